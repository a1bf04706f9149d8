//! Notices fetches that make no progress although they get no error, so that the client's
//! `api_timeout` can limit them, too. The option `limit_stalls` asks for that.
//!
//! A partition *stalls* if its broker is silent, or returns none of the records that it has, as
//! while the store of a tiered topic hangs. A quota, a slow link and a suspension of this process
//! are no stalls.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_protocol::native::{ApiError, FetchedPartition};
use thalweg_protocol::{ErrorCode, Isolation, Offset};
use tokio::time::sleep;

use crate::config::ClientOptions;
use crate::connection::Watcher;
use crate::error::CallError;

/// Silence is measured in this many steps. A suspension of the process counts as one step.
const SILENCE_STEPS: u32 = 10;

/// Counts the pieces in which the large responses of one broker arrive. Clones share the count.
#[derive(Clone, Default)]
pub(super) struct Arrivals(Arc<AtomicU64>);

impl Arrivals {
    /// Counts the pieces of one response, and passes them on while `inner` wants them.
    pub(super) fn counting(&self, inner: Box<dyn Watcher>) -> Box<dyn Watcher> {
        Box::new(Counter { arrivals: self.clone(), inner: Some(inner) })
    }

    /// Completes when nothing has arrived for the `api_timeout`, after a long poll of `wait_max`.
    /// Never completes unless the client limits stalls.
    pub(super) async fn silence(&self, wait_max: Duration, options: &ClientOptions) {
        if !options.limits_stalls {
            pending::<()>().await;
        }
        sleep(wait_max).await;
        let mut silent_steps = 0;
        while silent_steps < SILENCE_STEPS {
            let before = self.0.load(Ordering::Relaxed);
            sleep(options.api_timeout / SILENCE_STEPS).await;
            let is_silent = self.0.load(Ordering::Relaxed) == before;
            silent_steps = if is_silent { silent_steps + 1 } else { 0 };
        }
        // Only the connection knows how long a quota pauses it, so its own deadline applies.
        if options.events.stats().throttled_ms > 0 {
            pending::<()>().await;
        }
    }
}

struct Counter {
    arrivals: Arrivals,
    inner: Option<Box<dyn Watcher>>,
}

impl Watcher for Counter {
    fn see(&mut self, arrived: &[u8], length: usize) -> bool {
        self.arrivals.0.fetch_add(1, Ordering::Relaxed);
        self.inner.take_if(|inner| !inner.see(arrived, length));
        true
    }
}

/// Whether the broker has records from `offset` on that it should send to this consumer.
pub(super) fn owes_records(
    fetched: &FetchedPartition,
    offset: Offset,
    isolation: Isolation,
) -> bool {
    let stable_end = fetched.last_stable.filter(|_| isolation == Isolation::ReadCommitted);
    fetched.preferred_replica.is_none() && offset < stable_end.unwrap_or(fetched.high_watermark)
}

/// The cause of a stall in which the broker responds.
pub(super) fn records_withheld() -> CallError {
    let message = "the broker has further records, but has not returned them in time; for a tiered \
                   topic, check the store with `thalweg remote status`";
    let error = ApiError::new(ErrorCode::TimedOut, message);
    CallError::Refused { address: "the leader".to_owned(), api: "Fetch", error }
}
