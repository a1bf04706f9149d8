//! Waits for a condition that sends no notification.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

/// Calls `check` until it returns a value. `None` after `time_max`.
pub async fn poll<T>(time_max: Duration, mut check: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    let polling = async {
        loop {
            if let Some(found) = check().await {
                return found;
            }
            sleep(pause_after(began.elapsed())).await;
        }
    };
    timeout(time_max, polling).await.ok()
}

/// The pause before the next check. It grows, so that a short wait ends promptly and a long wait
/// costs little.
pub fn pause_after(waited: Duration) -> Duration {
    (waited / 10).clamp(Duration::from_millis(1), Duration::from_millis(20))
}
