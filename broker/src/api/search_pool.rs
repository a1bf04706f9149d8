//! The threads for searches, and the bounded queue before them.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::ErrorCode;
use tokio::sync::Semaphore;

use super::Failure;
use super::read_pool::ReadPool;
use crate::metrics::SearchMetrics;

/// Searches that run at a time.
const RUNNING_MAX: usize = 2;

/// Searches that wait for their turn. Further searches are refused.
const WAITING_MAX: usize = 64;

/// Runs searches in the order of their arrival, apart from the reads of fetches.
#[derive(Debug)]
pub(crate) struct SearchPool {
    threads: ReadPool,
    /// One permit for each search that runs or waits.
    admitted: Arc<Semaphore>,
    metrics: Arc<SearchMetrics>,
}

impl SearchPool {
    pub(crate) fn new(metrics: Arc<SearchMetrics>) -> Self {
        Self {
            threads: ReadPool::new(RUNNING_MAX, metrics.searches.clone()),
            admitted: Arc::new(Semaphore::new(RUNNING_MAX + WAITING_MAX)),
            metrics,
        }
    }

    pub(super) fn metrics(&self) -> &SearchMetrics {
        &self.metrics
    }

    /// Runs `search` on another thread. A search that still waits after `timeout` never runs.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        timeout: Duration,
        search: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let Ok(permit) = Arc::clone(&self.admitted).try_acquire_owned() else {
            let message = format!(
                "{WAITING_MAX} searches are waiting on this broker already; try again later"
            );
            return Err(Failure::new(ErrorCode::Overloaded, message));
        };
        let admitted = move || {
            let result = search();
            drop(permit);
            result
        };
        tokio::time::timeout(timeout, self.threads.run(admitted)).await.map_err(|_elapsed| {
            let message = format!(
                "the search has waited {timeout:?} for other searches or for the disk; try again later"
            );
            Failure::new(ErrorCode::TimedOut, message)
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Barrier, mpsc};

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;
    use crate::config::BrokerConfig;
    use crate::metrics::Metrics;

    const PATIENCE: Duration = Duration::from_mins(1);

    #[tokio::test]
    async fn queue_has_a_bound_and_a_deadline() {
        let pool = SearchPool::new(Arc::clone(&Metrics::new(&BrokerConfig::default()).search));
        let release = Arc::new(Barrier::new(RUNNING_MAX + 1));
        let mut searches = Vec::new();
        for number in 0..RUNNING_MAX + WAITING_MAX {
            let release = Arc::clone(&release);
            let search = move || {
                if number < RUNNING_MAX {
                    release.wait();
                }
                number
            };
            let mut search = Box::pin(pool.run(PATIENCE, search));
            assert!(search.as_mut().now_or_never().is_none(), "search {number} has not waited");
            searches.push(search);
        }
        let refused = pool.run(PATIENCE, || ()).await;
        // A search whose client has left frees its place.
        searches.pop();
        let (ran, runs) = mpsc::channel();
        let late = pool.run(Duration::from_millis(1), move || ran.send(())).await;
        release.wait();

        assert_eq!(refused.unwrap_err().code, ErrorCode::Overloaded);
        assert_eq!(late.unwrap_err().code, ErrorCode::TimedOut);
        let expected: Vec<_> = (0..searches.len()).map(Ok).collect();
        assert_eq!(join_all(searches).await, expected);
        assert_eq!(runs.try_recv(), Err(mpsc::TryRecvError::Disconnected));
    }
}
