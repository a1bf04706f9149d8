//! Asks the controller for what this broker's replicas still need after a restart, once the broker
//! is unfenced.
//!
//! A replica that was electable at the start is [recovering](super::log_reports). So it leads only
//! after the controller has compared its log end with that of a second replica.
//!
//! | replica | request |
//! |---|---|
//! | its partition waits for a comparison of logs, and the controller lacks its end | report the end |
//! | it is recovering, no second log has come for [`COMPARISON_WAIT`], and it is [intact](AfterRestart::is_intact) | elect it |
//! | its folder is missing because the disk is a copy from before the folder was created | copy it from the leader |
//! | its log has not opened for `heal_after_ms`, although its disk works | the same, while enough other replicas are in sync |
//!
//! A recovering replica that is not intact waits for a second log without a limit, and the operator
//! is told.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{
    Balance, ControllerRequest, Delta, Image, MetadataHandle, MetadataIndex,
    Partition as PartitionEntry, ReplicaReport,
};
use thalweg_partition::{Partition, PartitionTable};
use thalweg_protocol::{BrokerEpoch, BrokerId, DirectoryId, LeaderEpoch, TopicPartition};
use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::defects::{Defect, planted};

/// The time from the start for which an intact replica waits for a second log.
const COMPARISON_WAIT: Duration = Duration::from_secs(10);

/// The timeout of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a request that failed.
const PAUSE: Duration = Duration::from_millis(500);

/// One start of a broker whose logs are open.
#[derive(Debug)]
pub struct AfterRestart {
    epoch: BrokerEpoch,
    table: Arc<PartitionTable>,
    /// The metadata that was on the disk when this start began.
    stored: Arc<Image>,
    began: Monotonic,
    /// The image for which requests were made last, and which of the [waits](Self::waits) had ended
    /// then.
    last_requested: Option<(MetadataIndex, [bool; 2])>,
    /// The number of partitions for which the operator was last asked.
    blocked: usize,
    /// The image that `uncompared` describes.
    seen: Image,
    /// The replicas of this broker whose partitions wait for a comparison of logs.
    uncompared: BTreeSet<TopicPartition>,
}

/// A partition that has no leader until the logs of its recovering or unclean replicas are
/// compared.
struct Waiting<'a> {
    entry: &'a PartitionEntry,
    replica: Arc<Partition>,
}

impl AfterRestart {
    /// `epoch` is that of this start's registration; `stored` is the metadata that it found on the
    /// disk.
    pub fn new(
        epoch: BrokerEpoch,
        table: Arc<PartitionTable>,
        stored: Arc<Image>,
        now: Monotonic,
    ) -> Self {
        Self {
            epoch,
            table,
            stored,
            began: now,
            last_requested: None,
            blocked: 0,
            seen: Image::default(),
            uncompared: BTreeSet::new(),
        }
    }

    /// The remaining times until logs lead without a comparison, and until lost logs are replaced.
    fn waits(&self, image: &Image, now: Monotonic) -> [Duration; 2] {
        let waited = now.since(self.began);
        [COMPARISON_WAIT, image.settings().heal_after()].map(|wait| wait.saturating_sub(waited))
    }

    /// Submits the requests whenever they are due. Ends only with the metadata.
    pub async fn run(mut self, metadata: MetadataHandle, clock: Arc<dyn Clock>) {
        let mut newest = metadata.subscribe();
        let mut applied = self.table.watch_image_applied();
        let settled = self.table.watch_logs_settled();
        loop {
            let image = Arc::clone(&newest.borrow_and_update());
            // A replica that this image adds is not open before, and a replica that it deposes may
            // still grow.
            let is_applied =
                async { applied.wait_for(|it| *it >= image.index().get()).await.is_ok() };
            let mut is_done = tokio::time::timeout(PAUSE, is_applied).await == Ok(true);
            // A log that is still being opened may need a request, too.
            is_done &= *settled.borrow() >= image.index().get();
            let now = clock.now();
            let mut pause =
                self.waits(&image, now).into_iter().filter(|left| !left.is_zero()).min();
            for request in self.due(&image, now) {
                if let Err(error) = metadata.submit(request, REQUEST_TIMEOUT).await {
                    tracing::debug!(%error, "a request for restarted replicas failed; retrying");
                    is_done = false;
                }
            }
            if !is_done {
                self.failed();
                pause = Some(PAUSE);
            }
            tokio::select! {
                changed = newest.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(pause.unwrap_or_default()), if pause.is_some() => {}
            }
        }
    }

    /// The requests that are due. They are repeated only for another image, or after
    /// [`Self::failed`].
    pub fn due(&mut self, image: &Image, now: Monotonic) -> Vec<ControllerRequest> {
        let broker = self.table.me();
        let broker_epoch = self.epoch;
        let known = image.broker(broker).filter(|it| it.epoch == broker_epoch);
        let ended = self.waits(image, now).map(|left| left.is_zero());
        let [may_skip_comparison, may_heal] = ended;
        let state = Some((image.index(), ended));
        // The request that unfences this broker must come first: it names the logs that lack
        // records.
        if known.is_none_or(|broker| broker.fenced || broker.stopping)
            || self.last_requested == state
        {
            return Vec::new();
        }
        self.last_requested = state;
        self.note_changes(image);
        let (reported, unreported): (Vec<_>, Vec<_>) = self
            .waiting(image)
            .into_iter()
            .partition(|waiting| waiting.entry.reported_end(broker).is_some());
        let mut requests = Vec::new();
        if !unreported.is_empty() {
            let replicas = unreported.iter().map(|it| report(&it.replica)).collect();
            // The broker is unfenced already. The request only carries the reports.
            let fenced = false;
            requests.push(ControllerRequest::ChangeFence {
                broker,
                broker_epoch,
                fenced,
                replicas,
            });
        }
        if may_skip_comparison {
            requests.extend(self.end_waiting(reported));
        }
        let partitions = self.newer_than_disk(image);
        if !partitions.is_empty() {
            let count = partitions.len();
            tracing::warn!(count, "the disk is an older copy: copying the replicas that it lacks");
            requests.push(ControllerRequest::ReplaceLost { broker, partitions });
        } else if may_heal {
            requests.extend(self.rebuild_unopened(image));
        }
        requests
    }

    /// Notes that a request has failed, so that it is due again.
    pub const fn failed(&mut self) {
        self.last_requested = None;
    }

    /// Updates the set of uncompared replicas by the changes since the last call.
    fn note_changes(&mut self, image: &Image) {
        let me = self.table.me();
        let delta = Delta::between(&self.seen, image);
        for topic_partition in delta.partitions_changed.into_iter().chain(delta.partitions_deleted)
        {
            if image.partition(topic_partition).is_some_and(|entry| is_uncompared(entry, me)) {
                self.uncompared.insert(topic_partition);
            } else {
                self.uncompared.remove(&topic_partition);
            }
        }
        self.seen = image.clone();
    }

    fn waiting<'a>(&self, image: &'a Image) -> Vec<Waiting<'a>> {
        let waiting = self.uncompared.iter().filter_map(|topic_partition| {
            let entry = image.partition(*topic_partition)?;
            let replica = self.table.get(*topic_partition).ok()?;
            Some(Waiting { entry, replica })
        });
        waiting.collect()
    }

    /// The request to elect the intact replicas without a comparison. Logs the others.
    fn end_waiting(&mut self, mut waiting: Vec<Waiting<'_>>) -> Option<ControllerRequest> {
        let me = self.table.me();
        waiting.retain(|it| it.entry.is_electable(me));
        let (intact, blocked): (Vec<_>, Vec<_>) = waiting.into_iter().partition(|waiting| {
            self.is_intact(&waiting.replica) && waiting.entry.further_than(me).is_none()
        });
        if std::mem::replace(&mut self.blocked, blocked.len()) < blocked.len()
            && let Some(Waiting { entry, replica }) = blocked.first()
        {
            tracing::error!(
                partitions = blocked.len(),
                "partitions have no leader: the logs here may have lost acknowledged records, and wait for a comparison with \
                 other replicas. Start the brokers that are down. If they are gone for good, decide without them for each \
                 partition, for example: thalweg cluster elect {topic}:{index} --unclean",
                topic = replica.topic(),
                index = entry.index,
            );
        }
        let partitions: Vec<_> = intact.iter().map(|it| it.replica.topic_partition()).collect();
        if partitions.is_empty() {
            return None;
        }
        tracing::warn!(
            partitions = partitions.len(),
            "no other replica has come for a comparison; the logs here are intact, and lead without it"
        );
        Some(ControllerRequest::Elect { partitions, leader: me, unclean: false })
    }

    /// Whether a loss of records would have left a trace: the broker stopped cleanly or its page
    /// cache survived, and recovery truncated nothing. An earlier start that was never compared may
    /// have removed such a trace.
    fn is_intact(&self, replica: &Partition) -> bool {
        if planted(Defect::TrustUncomparedLog) {
            return true;
        }
        let before = self.stored.partition(replica.topic_partition());
        replica.reader().was_complete()
            && !replica.reader().was_truncated()
            && before.is_some_and(|entry| !entry.recovering.contains(&self.table.me()))
    }

    /// The replicas whose folders were created after the copy was taken from which this broker
    /// runs, and that have a leader.
    fn newer_than_disk(&self, image: &Image) -> Vec<(TopicPartition, LeaderEpoch)> {
        let me = self.table.me();
        let directory = |entry: &PartitionEntry| {
            Some(entry.replica(me)?.directory).filter(|id| *id != DirectoryId::NONE)
        };
        let older_copies = image.broker(me).map_or(&[][..], |known| &known.older_copies);
        let newer = self.table.unopened().into_iter().filter_map(|topic_partition| {
            let entry = image.partition(topic_partition)?;
            let id = directory(entry)?;
            let mut directories = self.table.directories().iter();
            let dir = directories.find(|it| it.dir().directory_id() == id)?.dir();
            // A copy that was taken since the last start is not among `older_copies`. It shows only
            // in its metadata, which lacks the replica, too.
            let was_known =
                self.stored.partition(topic_partition).is_some_and(|it| directory(it).is_some());
            let needs_copy = ![me, BrokerId::NONE].contains(&entry.leader)
                && (older_copies.contains(&id) || !was_known)
                && !dir.is_offline()
                && !dir.fs().exists(&dir.folder(topic_partition));
            needs_copy.then_some((topic_partition, entry.leader_epoch))
        });
        newer.collect()
    }

    /// The request for new replicas instead of logs that cannot be opened. The balancer heals only
    /// whole disks and brokers, because the controller knows of nothing else.
    fn rebuild_unopened(&self, image: &Image) -> Option<ControllerRequest> {
        let broker = self.table.me();
        let known = image.broker(broker)?;
        if image.settings().balance() == Balance::Off {
            return None;
        }
        let unopened = self.table.unopened().into_iter().filter_map(|topic_partition| {
            let topic = image.topic(topic_partition.topic)?;
            let entry = image.partition(topic_partition)?;
            let directory = entry.replica(broker)?.directory;
            let copies = entry.isr.iter().filter(|member| **member != broker).count();
            let is_due = directory != DirectoryId::NONE
                && !known.offline.contains(&directory)
                && copies >= topic.insync_replicas_min();
            is_due.then_some((topic_partition, entry.partition_epoch))
        });
        let partitions: Vec<_> = unopened.collect();
        if partitions.is_empty() {
            return None;
        }
        tracing::warn!(
            count = partitions.len(),
            "logs could not be opened for `heal_after_ms`: setting their files aside, and copying them from their leaders"
        );
        Some(ControllerRequest::RebuildInPlace { broker, partitions })
    }
}

fn is_uncompared(entry: &PartitionEntry, me: BrokerId) -> bool {
    // The report that has unfenced this broker lacks a replica whose directory was committed late.
    let is_unclean = entry.leader == BrokerId::NONE && entry.unclean.contains(&me);
    entry.replica(me).is_some() && (entry.awaits_comparison() || is_unclean)
}

fn report(replica: &Partition) -> ReplicaReport {
    let reader = replica.reader();
    let last_epoch = reader.latest_epoch().unwrap_or(LeaderEpoch::UNCHECKED);
    let log_end = reader.log_end();
    ReplicaReport {
        partition: replica.topic_partition(),
        last_epoch,
        log_end,
        lacks_records: false,
    }
}
