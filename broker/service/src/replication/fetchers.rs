//! Maps the followed partitions to fetchers: one for each lane to each leading broker.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, RwLock};

use thalweg_cluster::MetadataHandle;
use thalweg_partition::FollowerEvents;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use thalweg_runtime::Tasks;
use thalweg_safeguards::RwLockExt;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::fetch_lane::{FetchLane, LanePolicy};
use super::fetcher::{Fetcher, LeaderLag};
use super::fetcher_options::FetcherOptions;
use super::inbox::Inbox;
use super::messages::SyncedEnd;

/// The inbox of the fetcher of each followed partition.
#[derive(Debug, Default)]
pub(crate) struct FollowerReports {
    inboxes: RwLock<HashMap<TopicPartition, Arc<Inbox>>>,
}

impl FollowerReports {
    /// Has the fetcher of a followed partition look at the state of its repair again.
    pub(super) fn repair_changed(&self, partition: TopicPartition) {
        let inboxes = self.inboxes.read_locked();
        if let Some(inbox) = inboxes.get(&partition) {
            inbox.update(|updates| _ = updates.followed.insert(partition, true));
        }
    }
}

impl FollowerEvents for FollowerReports {
    fn synced(&self, partition: TopicPartition, epoch: LeaderEpoch, synced_end: Offset) {
        let inboxes = self.inboxes.read_locked();
        if let Some(inbox) = inboxes.get(&partition) {
            let end = SyncedEnd { leader_epoch: epoch, offset: synced_end };
            inbox.update(|updates| _ = updates.synced.insert(partition, end));
        }
    }
}

/// The lanes to one leading broker.
struct LeaderLanes {
    /// Never changes, so that no partition changes its lane.
    count: u8,
    /// The inboxes of the fetchers that were started.
    inboxes: HashMap<FetchLane, Arc<Inbox>>,
    lag: Arc<LeaderLag>,
}

/// Starts the fetchers and assigns partitions to them.
pub(crate) struct Fetchers {
    options: FetcherOptions,
    reports: Arc<FollowerReports>,
    policy: LanePolicy,
    metadata: MetadataHandle,
    leaders: HashMap<BrokerId, LeaderLanes>,
    runtime: Handle,
    tasks: Tasks,
    stop: CancellationToken,
}

impl fmt::Debug for Fetchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fetchers").field("leaders", &self.leaders.keys()).finish_non_exhaustive()
    }
}

impl Fetchers {
    /// Starts without partitions. The fetchers run on `runtime` until `stop`.
    pub(crate) fn new(
        options: FetcherOptions,
        reports: Arc<FollowerReports>,
        configured_lanes: u32,
        metadata: MetadataHandle,
        runtime: Handle,
        tasks: Tasks,
        stop: CancellationToken,
    ) -> Self {
        let cores = runtime.metrics().num_workers();
        let policy = LanePolicy { configured: configured_lanes, cores };
        Self { options, reports, policy, metadata, leaders: HashMap::new(), runtime, tasks, stop }
    }

    /// Sets the brokers from which partitions are fetched; [`BrokerId::NONE`] stops fetching.
    pub(crate) fn follow(&mut self, followed: Vec<(TopicPartition, BrokerId)>) {
        for (topic_partition, leader) in followed {
            let inbox = (leader != BrokerId::NONE).then(|| self.inbox(topic_partition, leader));
            let mut inboxes = self.reports.inboxes.write_locked();
            let before = match &inbox {
                Some(inbox) => inboxes.insert(topic_partition, Arc::clone(inbox)),
                None => inboxes.remove(&topic_partition),
            };
            drop(inboxes);
            let is_same = |before: &Arc<Inbox>| {
                inbox.as_ref().is_some_and(|inbox| Arc::ptr_eq(inbox, before))
            };
            if let Some(before) = before.filter(|before| !is_same(before)) {
                before.update(|updates| _ = updates.followed.insert(topic_partition, false));
            }
            if let Some(inbox) = inbox {
                inbox.update(|updates| _ = updates.followed.insert(topic_partition, true));
            }
        }
    }

    /// The inbox of the fetcher for `topic_partition` on `leader`, which is started if it does not
    /// exist.
    fn inbox(&mut self, topic_partition: TopicPartition, leader: BrokerId) -> Arc<Inbox> {
        let Self { options, policy, metadata, leaders, runtime, tasks, stop, .. } = self;
        let LeaderLanes { count, inboxes, lag } = leaders.entry(leader).or_insert_with(|| {
            let image = metadata.image();
            LeaderLanes {
                count: policy.count(image.brokers().len()),
                inboxes: HashMap::new(),
                lag: Arc::new(LeaderLag::new(options.metrics.lag_behind(leader))),
            }
        });
        let lane = FetchLane::of_partition(topic_partition, *count);
        let start = || {
            let inbox = Arc::new(Inbox::default());
            let fetcher =
                Fetcher::new(leader, lane, options.clone(), Arc::clone(&inbox), Arc::clone(lag));
            tasks.spawn("replica fetcher", runtime, fetcher.run(stop.clone()));
            inbox
        };
        Arc::clone(inboxes.entry(lane).or_insert_with(start))
    }
}
