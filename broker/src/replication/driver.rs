//! The thread that passes images to the [`Assignment`], and its results to the controller and the fetchers.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, OptionFuture};
use thalweg_protocol::{BrokerEpoch, BrokerId};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::assignment::{Assignment, AssignmentOptions};
use super::catch_up_rate::CatchUpRate;
use super::fetch_state::FetchOptions;
use super::fetcher_options::FetcherOptions;
use super::fetchers::{Fetchers, FollowerReports};
use super::figures::show_figures;
use super::healer::Healer;
use super::isr_requests::IsrRequestQueue;
use super::leaders::Leaders;
use crate::base::{Clock, Tasks};
use crate::cluster::{ControllerRequest, MetadataHandle};
use crate::config::BrokerConfig;
use crate::metrics::Metrics;
use crate::partition::{Follower, Member, Table};

/// The timeout of one request to the controller.
const METADATA_TIMEOUT: Duration = Duration::from_secs(30);

/// The maximum number of logs that are opened or created concurrently. They mostly wait for the disk, which completes
/// concurrent syncs together.
const THREADS_MAX: usize = 16;

/// The wait if nothing has to be retried.
const QUIET: Duration = Duration::from_hours(1);

/// The pause before a retry. Writing resumes automatically when the disk has space again.
const RETRY: Duration = Duration::from_secs(1);

pub(crate) struct ReplicationOptions {
    pub(crate) broker: BrokerId,
    /// The epoch of its registration.
    pub(crate) epoch: BrokerEpoch,
    pub(crate) config: Arc<BrokerConfig>,
    pub(crate) table: Arc<Table>,
    pub(crate) metadata: MetadataHandle,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) metrics: Arc<Metrics>,
    /// The connections to the leaders.
    pub(crate) leaders: Arc<dyn Leaders>,
    /// Runs requests to the controller.
    pub(crate) control: Handle,
    /// Runs the fetchers.
    pub(crate) data: Handle,
    /// Supervises the fetchers.
    pub(crate) tasks: Tasks,
    /// Stops the fetchers.
    pub(crate) stop: CancellationToken,
}

/// Applies metadata images on its own thread.
pub(crate) struct AssignmentDriver {
    broker: BrokerId,
    assignment: Assignment,
    metadata: MetadataHandle,
    fetchers: Fetchers,
    catch_up: Arc<CatchUpRate>,
    /// The running request to commit directories. Images are applied meanwhile.
    assigning: Option<BoxFuture<'static, ()>>,
    /// Whether an image that was applied meanwhile requires another request.
    assigns_again: bool,
}

/// The event that ended a wait.
enum Next {
    Image,
    Assigned,
    Time,
    Stop,
}

impl AssignmentDriver {
    pub(crate) fn new(options: ReplicationOptions) -> Self {
        let ReplicationOptions { broker, epoch, config, table, metadata, clock, metrics, .. } =
            options;
        show_figures(&metadata, &metrics, &table, &clock);
        let reports = Arc::new(FollowerReports::default());
        let rate = config.replica_catch_up_bytes_per_second_max.get();
        let catch_up = Arc::new(CatchUpRate::new(rate));
        let fetcher = FetcherOptions {
            me: Follower { broker, epoch },
            leaders: options.leaders,
            table: Arc::clone(&table),
            clock: Arc::clone(&clock),
            metrics: Arc::clone(&metrics.replication),
            fetch: FetchOptions::default(),
            catch_up: Arc::clone(&catch_up),
        };
        let (data, tasks, stop) = (options.data, options.tasks, options.stop);
        let isr_requests = Arc::new(IsrRequestQueue::default());
        let leader = Member { broker, broker_epoch: epoch };
        let asking = Arc::clone(&isr_requests).run(leader, metadata.clone(), Arc::clone(&clock));
        let (until, control) = (stop.clone(), &options.control);
        let asking = async move { until.run_until_cancelled(asking).await };
        drop(tasks.spawn("isr reporter", control, asking));
        let healer = Healer::new(fetcher.clone(), metadata.clone(), Arc::clone(&reports), &stop);
        drop(tasks.spawn("healer", &data, healer.run()));
        let fetchers = Fetchers::new(fetcher, Arc::clone(&reports), data, tasks, stop);
        let assignment = Assignment::new(AssignmentOptions {
            broker,
            epoch,
            config,
            table,
            clock,
            metrics,
            isr_requests,
            follower_events: reports,
            threads_max: THREADS_MAX,
        });
        let (assigning, assigns_again) = (None, false);
        Self { broker, assignment, metadata, fetchers, catch_up, assigning, assigns_again }
    }

    /// Opens every partition that the current image assigns to this broker, and creates missing ones. Blocks.
    pub(crate) fn open_all(&mut self, runtime: &Handle) {
        self.apply();
        if let Some(assigning) = self.assigning.take() {
            runtime.block_on(assigning);
            self.apply();
        }
    }

    /// Applies images until the broker stops. Blocks.
    pub(crate) fn run(mut self, runtime: &Handle, stop: &CancellationToken) {
        let mut newest = self.metadata.subscribe();
        // An image may have arrived since the logs were opened.
        newest.mark_changed();
        loop {
            let patience = if self.assignment.remove_deleted() {
                // Remove the next folder immediately, unless an event is waiting.
                Duration::ZERO
            } else if self.assignment.is_pending() {
                RETRY
            } else {
                QUIET
            };
            let is_under_way = self.assigning.is_some();
            let next = runtime.block_on(async {
                let assigning = OptionFuture::from(self.assigning.as_mut());
                tokio::select! {
                    biased;
                    () = stop.cancelled() => Next::Stop,
                    changed = newest.changed() => if changed.is_ok() { Next::Image } else { Next::Stop },
                    _ = assigning, if is_under_way => Next::Assigned,
                    () = tokio::time::sleep(patience) => Next::Time,
                }
            });
            match next {
                Next::Stop => return,
                Next::Assigned => {
                    self.assigning = None;
                    if std::mem::take(&mut self.assigns_again) {
                        self.apply();
                    }
                }
                Next::Time if patience != RETRY => {}
                Next::Image | Next::Time => self.apply(),
            }
        }
    }

    fn apply(&mut self) {
        let image = self.metadata.image();
        self.catch_up.adopt(&image, self.broker);
        let plan = self.assignment.take_roles(&image);
        self.fetchers.follow(self.assignment.take_followed());
        let Some(plan) = plan else { return };
        let requests = self.assignment.change_folders(&image, &plan);
        self.fetchers.follow(self.assignment.take_followed());
        let is_under_way = self.assigning.is_some();
        self.assigns_again = is_under_way && !requests.is_empty();
        if !is_under_way && !requests.is_empty() {
            self.assigning = Some(submit(self.metadata.clone(), requests));
        }
    }
}

/// Commits the directories of new replicas. Failed requests are repeated later. A refused replica was deleted or has another
/// leader epoch meanwhile, which the next image shows.
fn submit(metadata: MetadataHandle, requests: Vec<ControllerRequest>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        for request in requests {
            if let Err(error) = metadata.submit(request, METADATA_TIMEOUT).await {
                tracing::error!(%error, "the directories of new replicas are not committed; trying again");
            }
        }
    })
}
