//! Runs work that may wait for the disk.

use std::panic::resume_unwind;

/// Runs `work` on a blocking thread instead of an async worker. Propagates a panic to the caller.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(failed) => resume_unwind(failed.into_panic()),
    }
}
