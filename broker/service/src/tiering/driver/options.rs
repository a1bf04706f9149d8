//! The parts of the broker that the tasks of tiering share, and their timer.

use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_cluster::{ControllerRequest, Image, MetadataHandle};
use thalweg_config::BrokerConfig;
use thalweg_metrics::{BackgroundMetrics, TieringMetrics};
use thalweg_partition::PartitionTable;
use thalweg_problems::Readiness;
use thalweg_runtime::Clock;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_tiering::{Cache, Objects};
use tokio::sync::watch;
use tokio::time::{Interval, MissedTickBehavior};

use crate::tiering::report::TieringReport;

/// The longest time between two looks at the logs and the image.
const TICK_MAX: Duration = Duration::from_secs(1);

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub struct TieringOptions {
    pub config: Arc<BrokerConfig>,
    pub table: Arc<PartitionTable>,
    pub metadata: MetadataHandle,
    /// `None` without `tiering.url`.
    pub objects: Option<Objects>,
    /// Has the same objects.
    pub cache: Option<Cache>,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<TieringMetrics>,
    pub upload_metrics: BackgroundMetrics,
    pub readiness: Readiness,
    pub report: Arc<Mutex<TieringReport>>,
    pub fault_log: Arc<LogRateLimiter>,
}

impl TieringOptions {
    /// The planners repeat a request until an image shows its effect.
    pub(super) async fn submit(&self, request: ControllerRequest) {
        let name = request.name();
        if let Err(error) = Box::pin(self.metadata.submit(request, REQUEST_TIMEOUT)).await {
            tracing::debug!(request = name, %error, "a request for tiered storage has failed");
        }
    }

    /// Whether to log that `work` has failed. A fault of the store affects all partitions.
    pub(super) fn is_new_fault(&self, work: &str, error: &dyn Display) -> bool {
        self.fault_log.is_new_fault(work, error, self.clock.now())
    }

    pub(super) fn ticks(&self) -> Ticks {
        let mut timer =
            tokio::time::interval(self.config.tiering.interval_ms.duration().min(TICK_MAX));
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let metadata = self.metadata.clone();
        let mut images = self.metadata.subscribe();
        images.mark_changed();
        Ticks { metadata, images, timer, is_idle: true }
    }
}

/// A timer that stands still while the cluster does not use a store. It looks at one new image for
/// each tick at most.
pub(super) struct Ticks {
    metadata: MetadataHandle,
    images: watch::Receiver<Arc<Image>>,
    timer: Interval,
    is_idle: bool,
}

impl Ticks {
    /// Waits for the next tick, and returns the image of that moment. May be cancelled.
    pub(super) async fn next(&mut self) -> Arc<Image> {
        while self.is_idle {
            drop(self.images.changed().await);
            // Mark the image as unseen again, in case the caller cancels the wait for the tick.
            self.images.mark_changed();
            self.timer.tick().await;
            let image = Arc::clone(&self.images.borrow_and_update());
            if image.uses_store() {
                self.is_idle = false;
                self.timer.reset_immediately();
            }
        }
        self.timer.tick().await;
        let image = self.metadata.image();
        self.is_idle = !image.uses_store();
        self.images.mark_changed();
        image
    }
}
