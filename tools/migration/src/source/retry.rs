//! Brief retries of the entries of a request that fail separately.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::error::SourceError;

/// Long enough for a change of leaders, and short against a round of the copier.
const RETRY_TIME_MAX: Duration = Duration::from_secs(1);

const FIRST_PAUSE: Duration = Duration::from_millis(20);

pub(super) type Results<T> = Vec<Result<T, SourceError>>;

/// The pauses between the attempts. Each is twice as long as the last.
struct Backoff {
    deadline: Instant,
    pause: Duration,
}

impl Backoff {
    fn begin() -> Self {
        Self { deadline: Instant::now() + RETRY_TIME_MAX, pause: FIRST_PAUSE }
    }

    /// Waits for the next attempt. Returns false at once if there is no time for it.
    async fn wait(&mut self) -> bool {
        if Instant::now() + self.pause > self.deadline {
            return false;
        }
        sleep(self.pause).await;
        self.pause *= 2;
        true
    }
}

/// Repeats `attempt` for the keys whose error is retriable, or whose value is not final. Both
/// return their results in the order of their keys.
pub(super) async fn retrying<K: Clone, T, F: Future<Output = Results<T>>>(
    keys: &[K],
    is_final: fn(&T) -> bool,
    attempt: impl Fn(Vec<K>) -> F,
) -> Results<T> {
    let mut backoff = Backoff::begin();
    let mut results = attempt(keys.to_vec()).await;
    loop {
        let is_open = |index: &usize| match &results[*index] {
            Ok(value) => !is_final(value),
            Err(error) => error.is_retriable(),
        };
        let open: Vec<usize> = (0..keys.len()).filter(is_open).collect();
        if open.is_empty() || !backoff.wait().await {
            return results;
        }
        let repeated = open.iter().map(|index| keys[*index].clone()).collect();
        for (result, index) in attempt(repeated).await.into_iter().zip(open) {
            results[index] = result;
        }
    }
}
