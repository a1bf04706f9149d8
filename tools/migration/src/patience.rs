//! Lets a command outlast the loss of a broker.

use std::time::Duration;

use thalweg_operations::Failure;
use tokio::time::{Instant, sleep};

/// Much longer than either cluster needs to notice a lost broker, and to elect new leaders.
pub(crate) const PATIENCE: Duration = Duration::from_mins(2);

const PAUSE: Duration = Duration::from_millis(500);

/// Decides whether work that has failed is repeated. The time counts from the first failure.
#[derive(Default)]
pub(crate) struct Patience {
    deadline: Option<Instant>,
}

impl Patience {
    /// Waits for the next attempt, or returns the failure if it is final.
    pub(crate) async fn outlast(&mut self, failure: Failure) -> Result<(), Failure> {
        let now = Instant::now();
        if !failure.kind().is_retriable() || now >= *self.deadline.get_or_insert(now + PATIENCE) {
            return Err(failure);
        }
        sleep(PAUSE).await;
        Ok(())
    }
}

/// Repeats `work` while it fails because a broker is unavailable.
pub(crate) async fn patiently<T>(
    mut work: impl AsyncFnMut() -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut patience = Patience::default();
    loop {
        match work().await {
            Err(failure) => patience.outlast(failure).await?,
            result => return result,
        }
    }
}
