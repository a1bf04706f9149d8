//! Creates one fetcher for each broker that leads partitions followed here, and maps partitions to fetchers.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, RwLock};

use thalweg_foundation::RwLockExt;
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, TopicPartition};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::fetcher::Fetcher;
use super::fetcher_options::FetcherOptions;
use super::inbox::Inbox;
use super::messages::SyncedEnd;
use crate::base::Tasks;
use crate::partition::FollowerEvents;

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

/// Starts the fetchers and assigns partitions to them.
pub(crate) struct Fetchers {
    options: FetcherOptions,
    reports: Arc<FollowerReports>,
    inboxes: HashMap<BrokerId, Arc<Inbox>>,
    runtime: Handle,
    tasks: Tasks,
    stop: CancellationToken,
}

impl fmt::Debug for Fetchers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fetchers").field("leaders", &self.inboxes.keys()).finish_non_exhaustive()
    }
}

impl Fetchers {
    /// Starts without partitions. The fetchers run on `runtime` until `stop`.
    pub(crate) fn new(
        options: FetcherOptions,
        reports: Arc<FollowerReports>,
        runtime: Handle,
        tasks: Tasks,
        stop: CancellationToken,
    ) -> Self {
        Self { options, reports, inboxes: HashMap::new(), runtime, tasks, stop }
    }

    /// Sets the brokers from which partitions are fetched; [`BrokerId::NONE`] stops fetching.
    pub(crate) fn follow(&mut self, followed: Vec<(TopicPartition, BrokerId)>) {
        for (at, leader) in followed {
            let inbox = (leader != BrokerId::NONE).then(|| self.inbox(leader));
            let mut inboxes = self.reports.inboxes.write_locked();
            let before = match &inbox {
                Some(inbox) => inboxes.insert(at, Arc::clone(inbox)),
                None => inboxes.remove(&at),
            };
            drop(inboxes);
            let is_same = |before: &Arc<Inbox>| {
                inbox.as_ref().is_some_and(|inbox| Arc::ptr_eq(inbox, before))
            };
            if let Some(before) = before.filter(|before| !is_same(before)) {
                before.update(|updates| _ = updates.followed.insert(at, false));
            }
            if let Some(inbox) = inbox {
                inbox.update(|updates| _ = updates.followed.insert(at, true));
            }
        }
    }

    /// The inbox of the fetcher for `leader`, which is started if it does not exist.
    fn inbox(&mut self, leader: BrokerId) -> Arc<Inbox> {
        let Self { options, runtime, tasks, stop, .. } = self;
        let start = || {
            let inbox = Arc::new(Inbox::default());
            let fetcher = Fetcher::new(leader, options.clone(), Arc::clone(&inbox));
            tasks.spawn("replica fetcher", runtime, fetcher.run(stop.clone()));
            inbox
        };
        Arc::clone(self.inboxes.entry(leader).or_insert_with(start))
    }
}
