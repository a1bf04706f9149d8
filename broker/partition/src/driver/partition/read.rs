//! The reads of clients from one partition: records from an offset on, offsets by time, ends of
//! epochs, searches, and the state of producers.
//!
//! To read records, a leader takes neither the `log` nor the `replica` lock: it uses only the log's
//! reader and the published high watermark.
//!
//! A tiered partition has its older records as objects in a store. Its
//! [head](thalweg_storage::Head) gives their range: from the log start to the remote end. The disk
//! begins at the local start. This file never calls the store: it returns a `RemoteRead` for the
//! caller to execute.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_metrics::TopicMetrics;
use thalweg_protocol::{
    AbortedTransaction, BrokerId, Isolation, LeaderEpoch, Offset, ProducerId, Sequence,
    TimestampMs, TopicPartition,
};
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::object::BlockRead;
use thalweg_storage::{
    DirState, Head, LogReader, LogSlice, OpenTransaction, Read, ReadError, RemotePiece,
    SearchRequest, SearchResult,
};
use tokio::time::Instant;

use super::Partition;
use crate::driver::empty_batches::{are_empty, without_empty};
use crate::driver::queries::{
    ActiveProducer, OffsetQuery, ReadFrom, ReadRequest, SearchSlice, TimestampOffset,
    end_of_records,
};
use crate::driver::watch::wait_until;
use crate::error::PartitionError;

/// A restart changes the leaders of thousands of partitions, so one line stands for all of them.
const LATE_READS_LOG_INTERVAL: Duration = Duration::from_mins(1);

/// No record has this offset, so it is no consumer's position. `backup create` reads there to learn
/// whether it has the right to read.
const PROBE_OFFSET: Offset = Offset::new(i64::MAX);

/// Maximum number of hits in one result.
const HITS_MAX: usize = 10_000;

/// A search ends with the hit with which the keys, values and headers of its hits reach this size.
const HIT_BYTES_MAX: usize = 1024 * 1024;

/// The result: slices of the log, which go to the socket without a copy.
#[derive(Debug)]
pub struct Fetched {
    /// Consumers read below it.
    pub high_watermark: Offset,
    /// With [`Isolation::ReadCommitted`], consumers read below it.
    pub last_stable_offset: Offset,
    /// The aborted transactions that have records in the result, by first offset. Empty for
    /// [`Isolation::ReadUncommitted`].
    pub aborted: Vec<AbortedTransaction>,
    /// The log start.
    pub log_start: Offset,
    /// The follower from which the consumer should read instead, as chosen by
    /// [`Partition::choose_read_replica`].
    pub preferred_replica: Option<BrokerId>,
    /// The offset below which this reader may read.
    readable_end: Offset,
    /// Boxed, because most partitions of a large fetch have no records.
    records: Option<Box<FetchedRecords>>,
}

#[derive(Debug)]
struct FetchedRecords {
    read: Read<LogSlice>,
    /// The batches to send, if some of `read` are left out.
    filtered: Option<LogSlice>,
    /// The read that the store has yet to serve. Until then, `read` is empty.
    remote: Option<Box<RemoteRead>>,
    /// Whether a follower has served a consumer.
    is_from_follower: bool,
    traffic: Arc<TopicMetrics>,
}

impl FetchedRecords {
    fn batches(&self) -> &LogSlice {
        self.filtered.as_ref().unwrap_or_else(|| self.read.bytes())
    }
}

impl Fetched {
    /// The high watermark or the last stable offset, by the isolation of the request.
    pub const fn readable_end(&self) -> Offset {
        self.readable_end
    }

    /// The same offsets, without the records.
    #[must_use]
    pub const fn without_records(&self) -> Self {
        Self { aborted: Vec::new(), records: None, ..*self }
    }

    /// The read that the store must serve. Until it is [filled](Self::fill), the result has no
    /// records.
    pub fn remote(&self) -> Option<&RemoteRead> {
        self.records.as_ref()?.remote.as_deref()
    }

    /// Takes the result of the [remote read](Self::remote).
    pub fn fill(&mut self, read: Read<LogSlice>) {
        let records = self.records.as_mut().expect("only a remote read is filled");
        self.aborted = read.aborted().to_vec();
        records.read = read;
        records.remote = None;
    }

    /// The size of the records.
    pub fn bytes(&self) -> usize {
        self.records.as_ref().map_or(0, |records| records.batches().len())
    }

    /// Whether the result, which was read at `offset`, ends before the readable end: at a limit of
    /// bytes, or at the end of a segment. A read that awaits the store has not ended yet.
    pub fn is_partial(&self, offset: Offset) -> bool {
        let next = self.records.as_ref().map_or(offset, |records| records.read.next());
        next < self.readable_end && self.remote().is_none()
    }

    /// The offset at which to read on, if compaction or an erasure has removed all records of these
    /// batches.
    pub fn next_if_emptied(&self) -> Option<Offset> {
        let FetchedRecords { read, filtered, .. } = self.records.as_deref()?;
        let is_emptied = match filtered {
            Some(batches) => batches.is_empty(),
            None => {
                !read.bytes().is_empty() && !read.begins_with_records() && are_empty(read.bytes())
            }
        };
        is_emptied.then(|| read.next())
    }

    /// Leaves out the batches that have no record for a reader at `offset`.
    pub fn drop_empty_batches(&mut self, offset: Offset) {
        if let Some(records) = &mut self.records {
            records.filtered = without_empty(records.read.bytes(), offset);
        }
    }

    /// The records as whole batches, unchanged from the log. Counts them as sent.
    pub fn into_records(self) -> LogSlice {
        let bytes = self.bytes() as u64;
        if let Some(FetchedRecords { read, is_from_follower, traffic, .. }) =
            self.records.as_deref()
        {
            traffic.fetched_bytes.increment(bytes);
            if *is_from_follower {
                traffic.follower_fetched_bytes.increment(bytes);
            }
            traffic.fetched_records.increment(read.span());
        }
        self.into_unsent_records()
    }

    /// The same for a queue, which reads ahead. Its records count as sent when they are
    /// [delivered](Partition::count_delivered).
    pub fn into_unsent_records(self) -> LogSlice {
        let Some(records) = self.records else { return LogSlice::default() };
        if records.read.was_cold() {
            records.traffic.cold_fetched_bytes.increment(records.read.bytes().len() as u64);
        }
        let FetchedRecords { filtered, read, .. } = *records;
        filtered.unwrap_or_else(|| read.into_bytes())
    }
}

/// A read that only the store can serve.
#[derive(Clone, Copy, Debug)]
pub struct RemoteRead {
    pub partition: TopicPartition,
    /// Its objects have the first offset of `read`.
    pub head: Head,
    pub leader_epoch: LeaderEpoch,
    pub read: BlockRead,
    /// The next offset that the disk has.
    local_next: Offset,
}

/// Records.
impl Partition {
    /// Counts records that a queue has sent to a worker.
    pub fn count_delivered(&self, bytes: u64, records: u64) {
        let traffic = &self.naming.load().traffic;
        traffic.fetched_bytes.increment(bytes);
        traffic.fetched_records.increment(records);
    }

    /// Reads committed records from an offset on. May block on the disk. If only the store has the
    /// records, the result names the [remote read](Fetched::remote) instead.
    pub fn fetch(&self, request: &ReadRequest) -> Result<Fetched, PartitionError> {
        self.fetch_by(request, |below| {
            let ReadRequest { offset, bytes_max, at_least_one, .. } = *request;
            let read = match request.isolation {
                Isolation::ReadUncommitted => LogReader::slice,
                Isolation::ReadCommitted => LogReader::slice_committed,
            };
            read(&self.reader, offset, bytes_max, below, at_least_one)
        })
    }

    /// Like [`Partition::fetch`], but returns `None` instead of blocking on the disk or verifying
    /// many records.
    pub fn fetch_now(&self, request: &ReadRequest) -> Result<Option<Fetched>, PartitionError> {
        let mut is_cold = false;
        let fetched = self.fetch_by(request, |below| {
            let ReadRequest { offset, bytes_max, at_least_one, .. } = *request;
            let read = match request.isolation {
                Isolation::ReadUncommitted => LogReader::read_nonblocking,
                Isolation::ReadCommitted => LogReader::read_committed_nonblocking,
            };
            let read = read(&self.reader, offset, bytes_max, below, at_least_one)?;
            is_cold = read.is_none();
            Ok(read.unwrap_or_else(|| Read::empty(offset)))
        })?;
        Ok((!is_cold).then_some(fetched))
    }

    fn fetch_by(
        &self,
        request: &ReadRequest,
        read: impl FnOnce(Offset) -> Result<Read<LogSlice>, ReadError>,
    ) -> Result<Fetched, PartitionError> {
        if request.from == ReadFrom::InSyncReplica
            && let Some(epoch) = self.serves_as_follower(request.leader_epoch)
        {
            let mut fetched = self.check_follower_read(epoch, self.read_records(request, read))?;
            fetched.records.iter_mut().for_each(|records| records.is_from_follower = true);
            return Ok(fetched);
        }
        self.check_serves(request.from, request.leader_epoch)?;
        self.read_records(request, read).inspect_err(|error| self.log_reader_ahead(request, error))
    }

    /// Logs the first reader whose position this log lacks. For a single broker, readers are the
    /// only witnesses of a start from an older copy of the data folder.
    #[cold]
    fn log_reader_ahead(&self, request: &ReadRequest, error: &PartitionError) {
        let is_ahead = match error {
            PartitionError::Truncated { .. } => true,
            PartitionError::OutOfRange { .. } => {
                request.offset > self.reader.log_end() && request.offset != PROBE_OFFSET
            }
            _ => false,
        };
        if is_ahead && request.from != ReadFrom::AnyReplica && self.repair_state.note_reader_ahead()
        {
            tracing::warn!(
                partition = %self, offset = %request.offset,
                "a consumer is ahead of this log: unless its position is wrong, records were lost, \
                 as after a start from an older copy of the data folder"
            );
        }
    }

    fn read_records(
        &self,
        request: &ReadRequest,
        read: impl FnOnce(Offset) -> Result<Read<LogSlice>, ReadError>,
    ) -> Result<Fetched, PartitionError> {
        self.check_history(request)?;
        let mut high_watermark = self.committed_end();
        if planted(Defect::ReadAboveHighWatermark) {
            high_watermark = self.reader.log_end();
        }
        let log_start = self.log_start();
        // A new leader's high watermark lags at first, so consumers may have read beyond it. Let
        // them wait.
        let mut waits = request.offset <= self.reader.log_end();
        if planted(Defect::RefuseAboveHighWatermark) {
            waits = false;
        }
        if request.offset < log_start || request.offset > high_watermark && !waits {
            return Err(self.out_of_range(request.offset));
        }
        let last_stable_offset = self.reader.last_stable_offset(high_watermark);
        let readable_end = readable_end(request.isolation, last_stable_offset, high_watermark);
        let wanted =
            request.offset < readable_end && (request.bytes_max > 0 || request.at_least_one);
        if wanted && request.from != ReadFrom::AnyReplica {
            self.check_is_current()?;
        }
        let (read, remote) = match wanted.then(|| read(readable_end)).transpose() {
            Ok(read) => (read, None),
            Err(error) => {
                let ReadRequest { offset: from, bytes_max, at_least_one, isolation, .. } = *request;
                let read =
                    BlockRead { from, bytes_max, below: readable_end, at_least_one, isolation };
                (Some(Read::empty(from)), Some(Box::new(self.remote_read(read, error)?)))
            }
        };
        let mut aborted = read.as_ref().map_or_else(Vec::new, |read| read.aborted().to_vec());
        if planted(Defect::FetchOmitsAborts) {
            aborted.clear();
        }
        let records = read.map(|read| {
            let traffic = Arc::clone(self.naming.load().traffic.figures());
            let filtered = None;
            Box::new(FetchedRecords { read, filtered, remote, is_from_follower: false, traffic })
        });
        Ok(Fetched {
            high_watermark,
            last_stable_offset,
            aborted,
            log_start,
            preferred_replica: None,
            readable_end,
            records,
        })
    }

    /// Detects that the reader's last record was truncated in this log since it was read: its epoch
    /// ends earlier here.
    fn check_history(&self, request: &ReadRequest) -> Result<(), PartitionError> {
        if request.last_epoch == LeaderEpoch::UNCHECKED || self.has_read_own_record(request) {
            return Ok(());
        }
        match self.reader.epoch_end(request.last_epoch) {
            Some(found)
                if (found.epoch < request.last_epoch || found.end < request.offset)
                    && !self.is_foreign(request.last_epoch) =>
            {
                Err(PartitionError::Truncated {
                    name: self.to_string(),
                    epoch: found.epoch,
                    end: found.end,
                })
            }
            _ => Ok(()),
        }
    }

    /// The head, if an unclean election may have truncated `epoch`, and only the objects can tell
    /// where it ends. The table of epochs begins at the local start.
    pub fn head_with_end_of(&self, epoch: LeaderEpoch) -> Option<Head> {
        let unclean_epoch = LeaderEpoch::new(self.unclean_epoch.load(Ordering::Acquire));
        if !(LeaderEpoch::FIRST..unclean_epoch).contains(&epoch) || self.is_foreign(epoch) {
            return None;
        }
        let head = self.head().filter(|head| head.log_start < self.reader.local_start())?;
        let is_on_disk = self.reader.epochs().entries().first().is_some_and(|it| it.epoch <= epoch);
        let reaches_remote_end = (LeaderEpoch::FIRST..=epoch).contains(&head.last?.last_epoch);
        (!is_on_disk && !reaches_remote_end).then_some(head)
    }

    /// Whether the reader's last record is a committed record of this leader. Most partitions of a
    /// large fetch are idle, and this check saves them the cache misses of the epoch table.
    fn has_read_own_record(&self, request: &ReadRequest) -> bool {
        self.role.has_led_below(request.last_epoch, request.offset)
            && request.offset <= self.high_watermark()
    }

    /// Whether the epoch is one of a mirror's source. It says nothing about this log.
    fn is_foreign(&self, epoch: LeaderEpoch) -> bool {
        if planted(Defect::LookUpForeignEpoch) {
            return false;
        }
        self.settings.load().mirror.is_foreign(epoch)
    }

    /// Turns to the store after `read` has failed on the disk with `error`. Only the head decides
    /// that an offset is out of range. It is read after the failure, so it has all records that
    /// local retention has deleted.
    fn remote_read(&self, read: BlockRead, error: ReadError) -> Result<RemoteRead, PartitionError> {
        let offset = read.from;
        let Some(head) = self.head() else { return Err(self.read_failed(error)) };
        let (local_next, is_deleted) = match error {
            ReadError::OutOfRange { log_start, .. } if offset < log_start => (log_start, true),
            ReadError::Corrupt { next_good, .. } if offset < head.remote_end => (next_good, false),
            error => return Err(self.read_failed(error)),
        };
        // The head of a follower may be older than its local start.
        let leader_epoch = self.check_leads(LeaderEpoch::UNCHECKED)?;
        if offset < head.log_start {
            return Err(self.out_of_range(offset));
        }
        if is_deleted && offset >= head.remote_end {
            // The disk has lost these records before their upload. A lost range will take their
            // place in the store.
            let path = self.reader.folder().to_owned();
            return Err(self.read_failed(ReadError::Corrupt {
                path,
                from: offset,
                next_good: local_next,
                is_lost: true,
            }));
        }
        Ok(RemoteRead { partition: self.topic_partition(), head, leader_epoch, read, local_next })
    }

    /// The error for a read that has failed in the store. A reader that skips a damaged object
    /// continues on the disk.
    pub fn remote_failed(&self, read: &RemoteRead, mut error: ReadError) -> PartitionError {
        if let ReadError::Corrupt { next_good, .. } = &mut error {
            *next_good = read.local_next.min(*next_good);
        }
        self.read_failed(error)
    }

    fn out_of_range(&self, offset: Offset) -> PartitionError {
        let log_start = self.log_start();
        let high_watermark = self.committed_end();
        PartitionError::OutOfRange { name: self.to_string(), offset, log_start, high_watermark }
    }

    fn read_failed(&self, error: ReadError) -> PartitionError {
        let name = self.to_string();
        if let ReadError::Corrupt { next_good, is_lost: true, .. } = error {
            self.repair_state.note_lost_mark(next_good);
        }
        match error {
            ReadError::Corrupt { from, .. } if self.may_repair(&error) => {
                PartitionError::Repairing { name, offset: from }
            }
            error => PartitionError::Read { name, error },
        }
    }
}

/// The replicas that may answer, and the offsets up to which they may.
///
/// A follower returns committed records or sends the consumer back to the leader. It never reports
/// an offset as out of range, truncated or damaged, because consumers then reset their position or
/// skip records.
impl Partition {
    /// The current leader epoch; an error if this replica may not answer, or if the request's epoch
    /// differs.
    fn check_serves(
        &self,
        from: ReadFrom,
        found: LeaderEpoch,
    ) -> Result<LeaderEpoch, PartitionError> {
        match self.check_leads(found) {
            // The error has an epoch only if this replica follows.
            Err(PartitionError::NotLeader { epoch, .. })
                if from == ReadFrom::AnyReplica && epoch != LeaderEpoch::UNCHECKED =>
            {
                let matches = found == LeaderEpoch::UNCHECKED || found == epoch;
                matches.then_some(epoch).ok_or_else(|| self.wrong_epoch(found, epoch))
            }
            checked => checked,
        }
    }

    /// Chooses the first of `candidates` that can serve a consumer at `offset`, if this replica
    /// leads. For the rest of the epoch, the followers are then informed of each commit at once.
    pub fn choose_read_replica(
        &self,
        mut candidates: impl Iterator<Item = BrokerId>,
        offset: Offset,
    ) -> Option<BrokerId> {
        // The followers may have the same damage, and only a leader reports damage.
        if self.is_damaged() {
            return None;
        }
        let replica = self.replica.lock().ok()?;
        let leader = replica.leader()?;
        let chosen = candidates.find(|broker| leader.may_redirect(*broker, offset))?;
        self.role.note_follower_read(leader.epoch());
        drop(replica);
        self.waiters.wake_replicas();
        Some(chosen)
    }

    /// Whether this replica leads, and has sent a consumer to a follower in its epoch.
    pub fn has_redirected(&self) -> bool {
        self.role.has_redirected()
    }

    /// The epoch in which this replica may serve a consumer as a follower. `known` is the
    /// consumer's leader epoch, or -1.
    fn serves_as_follower(&self, known: LeaderEpoch) -> Option<LeaderEpoch> {
        if self.leads_in(LeaderEpoch::FIRST) || self.role.is_joining() {
            return None;
        }
        let replica = self.replica.lock().ok()?;
        let follower = replica
            .follower()
            .filter(|follower| follower.is_compared() && !follower.is_halted())?;
        let epoch = follower.following().epoch;
        let is_new_epoch = self.role.had_follower_reads_before(epoch);
        // Store it under the lock, so that each later commit wakes the waiting consumers.
        self.role.note_follower_read(epoch);
        drop(replica);
        if is_new_epoch {
            self.log_late_reads();
        }
        (known == LeaderEpoch::UNCHECKED || known == epoch).then_some(epoch)
    }

    fn log_late_reads(&self) {
        static LOGGED: Mutex<Option<Instant>> = Mutex::new(None);
        let mut logged = LOGGED.locked();
        if logged.is_some_and(|time| time.elapsed() < LATE_READS_LOG_INTERVAL) {
            return;
        }
        *logged = Some(Instant::now());
        drop(logged);
        tracing::info!(
            first_partition = %self,
            "consumers of this follower may get records late until they ask the new leader"
        );
    }

    /// Accepts the result of a read that this follower began in `epoch`. Checks the role again,
    /// because the log may have been truncated during the read.
    fn check_follower_read<T>(
        &self,
        epoch: LeaderEpoch,
        read: Result<T, PartitionError>,
    ) -> Result<T, PartitionError> {
        let read = read.ok().filter(|_| self.serves_as_follower(epoch).is_some());
        read.ok_or_else(|| self.not_leader())
    }

    /// The high watermark for readers. A failed directory is trusted only up to its last sync.
    fn committed_end(&self) -> Offset {
        let high_watermark = self.high_watermark();
        match self.dir().state() {
            DirState::Offline { .. } => high_watermark.min(self.reader.synced_end()),
            _ => high_watermark,
        }
    }

    /// Whether the high watermark is known. At first, that of a new leader may be lower than that
    /// of its predecessor; it is known once it has passed the start of the epoch.
    pub fn knows_high_watermark(&self) -> bool {
        // A failed directory commits nothing more, but its synced records can still be read.
        self.role.reaches_epoch_start(self.high_watermark()) || self.dir().is_offline()
    }

    /// Waits until [`Partition::knows_high_watermark`]. The caller has to set a deadline.
    pub async fn high_watermark_known(self: &Arc<Self>) {
        wait_until(self, || self.knows_high_watermark()).await;
    }
}

/// Queries.
impl Partition {
    /// Finds an end of the log, or an offset by time among the records on the disk. May block on
    /// the disk.
    pub fn find_offset(
        &self,
        query: OffsetQuery,
        from: ReadFrom,
        isolation: Isolation,
        leader_epoch: LeaderEpoch,
    ) -> Result<TimestampOffset, PartitionError> {
        let current = self.check_serves(from, leader_epoch)?;
        if query.needs_high_watermark() && !self.knows_high_watermark() {
            return Err(PartitionError::HighWatermarkUnknown { name: self.to_string() });
        }
        let high_watermark = self.committed_end();
        let last_stable_offset = self.reader.last_stable_offset(high_watermark);
        let below = readable_end(isolation, last_stable_offset, high_watermark);
        let end = |offset| TimestampOffset {
            offset,
            timestamp: TimestampMs::NONE,
            leader_epoch: self.epoch_at(offset),
            next_epoch: self.reader.latest_epoch().is_none().then_some(current),
        };
        // The log start of a tiered partition rises before its records leave the disk.
        let offsets = self.log_start()..below;
        let found = match query {
            OffsetQuery::Earliest => return Ok(end(self.log_start())),
            OffsetQuery::LocalStart => {
                return Ok(end(self.log_start().max(self.reader.local_start())));
            }
            OffsetQuery::LastRemote => {
                let last = self.head().and_then(|head| head.last);
                return Ok(last.map_or(TimestampOffset::NOTHING, |last| TimestampOffset {
                    offset: last.name.end.plus(-1),
                    leader_epoch: last.last_epoch,
                    ..TimestampOffset::NOTHING
                }));
            }
            OffsetQuery::RemoteEnd => {
                return Ok(self
                    .head()
                    .map_or(TimestampOffset::NOTHING, |head| end(head.remote_end)));
            }
            OffsetQuery::Latest if from == ReadFrom::AnyReplica => {
                return Ok(end(self.reader.log_end()));
            }
            OffsetQuery::Latest => return Ok(end(below)),
            OffsetQuery::MaxTimestamp => self.reader.max_timestamp(offsets),
            OffsetQuery::AtOrAfter(time) => self.reader.offset_at_time(time, offsets),
            OffsetQuery::RecordAtOrAfter(time) => {
                self.reader.record_at_time(time, offsets, isolation)
            }
        };
        if let Err(ReadError::Corrupt { from, .. }) = &found {
            // Record the damage for its repair. The search has failed in any case.
            drop(self.reader.check_batch(*from));
        }
        let found = found.map_err(|error| self.read_failed(error))?;
        // The search skips damaged ranges, and one of them may have the record that it should find.
        let skipped_end = match (query, found) {
            (OffsetQuery::AtOrAfter(_) | OffsetQuery::RecordAtOrAfter(_), Some(found)) => {
                found.offset
            }
            _ => below,
        };
        let mut damaged = self.damage().into_iter().map(|range| range.from);
        if let Some(offset) =
            damaged.find(|offset| *offset < skipped_end && self.may_repair_at(*offset))
        {
            return Err(PartitionError::Repairing { name: self.to_string(), offset });
        }
        let found = found.map_or(TimestampOffset::NOTHING, TimestampOffset::from);
        // With rising times, the wanted record is lost in a damaged range that ends at the result.
        // A reader must meet that damage, and not begin behind it in silence.
        let mut before = self.damage().into_iter().filter(|range| range.next_good == skipped_end);
        Ok(match (query, before.next()) {
            (OffsetQuery::RecordAtOrAfter(_), Some(range)) if self.log_start() < skipped_end => {
                TimestampOffset { offset: range.from.max(self.log_start()), ..found }
            }
            _ => found,
        })
    }

    fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        self.reader.epoch_at(offset).unwrap_or(LeaderEpoch::UNCHECKED)
    }

    /// The largest epoch in the log that is not above `wanted`, and its end.
    pub fn epoch_end(
        &self,
        wanted: LeaderEpoch,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, PartitionError> {
        self.check_leads(leader_epoch)?;
        Ok(self.reader.epoch_end(wanted).map(|found| (found.epoch, found.end)))
    }

    /// Like [`Partition::epoch_end`], but the current epoch counts even before its first record,
    /// and so do earlier epochs of a log without records. `None` only for an epoch that has not
    /// begun, and for -1.
    ///
    /// An epoch of a mirror's source ends at the log end, so that a consumer that has stored it
    /// keeps its position.
    pub fn leadership_end(
        &self,
        wanted: LeaderEpoch,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<(LeaderEpoch, Offset)>, PartitionError> {
        let current = self.check_leads(leader_epoch)?;
        if !(LeaderEpoch::FIRST..=current).contains(&wanted) {
            return Ok(None);
        }
        // Read the log end first. Otherwise an earlier epoch of an empty log could end behind a new
        // record.
        let log_end = self.reader.log_end();
        let has_ended = wanted < current && !self.is_foreign(wanted);
        let found = self.reader.epoch_end(wanted).filter(|_| has_ended);
        Ok(Some(found.map_or((wanted, log_end), |found| (found.epoch, found.end))))
    }

    /// `readable_end`, which is the high watermark or the last stable offset, without the markers,
    /// aborted records and emptied batches just below it. A group that has committed this offset
    /// has read all records below `readable_end`. May block on the disk, but only in a log with
    /// transactions or erasures.
    pub fn records_end(&self, readable_end: Offset) -> Offset {
        let local_start = self.reader.local_start();
        let high_watermark = self.high_watermark();
        if !self.may_end_without_records() {
            return readable_end;
        }
        end_of_records(&self.reader, local_start..readable_end, high_watermark)
    }

    /// Searches from the newest offset down, until a limit is reached or `goes_on` returns false.
    /// Blocks on the disk. Ends at the local start, unless `remote` has the records below the end
    /// of the offsets.
    pub fn search(
        &self,
        search: &SearchSlice,
        remote: &[RemotePiece],
        goes_on: &dyn Fn() -> bool,
    ) -> Result<SearchResult, PartitionError> {
        let epoch = self.check_leads(search.leader_epoch)?;
        // With the low high watermark of a new leader, a result would claim to be complete without
        // the newest records.
        if !self.knows_high_watermark() {
            return Err(PartitionError::HighWatermarkUnknown { name: self.to_string() });
        }
        let mut request = SearchRequest::new(&search.filter, self.committed_end());
        request.offsets = search.offsets.clone();
        request.is_read_committed = search.isolation == Isolation::ReadCommitted;
        request.hits_max = search.hits_max.min(HITS_MAX);
        request.hit_bytes_max = HIT_BYTES_MAX;
        request.read_bytes_max = search.read_bytes_max;
        request.remote_start = self.head().map(|head| head.log_start);
        request.remote = remote;
        let result = self.reader.search(&request, goes_on);
        // Only a follower truncates. So if the epoch still holds, all hits are from one history.
        self.check_leads(epoch)?;
        result.map_err(|error| match error {
            // The search has chosen this offset itself, so the client has made no mistake.
            ReadError::OutOfRange { offset, .. } => {
                PartitionError::SearchInterrupted { name: self.to_string(), offset }
            }
            error => PartitionError::Read { name: self.to_string(), error },
        })
    }

    /// The producers whose state is remembered, by id. A follower knows those of the batches that
    /// it has copied. Waits for appends, unless the disk hangs: the thread also reads from other
    /// disks.
    pub fn active_producers(&self) -> Result<Vec<ActiveProducer>, PartitionError> {
        self.check_serves(ReadFrom::AnyReplica, LeaderEpoch::UNCHECKED)?;
        let mut log = self.lock_log_unless_hanging()?;
        let mut producers = ActiveProducer::all_of(self.open(&mut log)?);
        drop(log);
        producers.sort_unstable_by_key(|producer| producer.id);
        Ok(producers)
    }

    /// The last sequence of a producer in this log.
    pub fn last_sequence(&self, producer: ProducerId) -> Option<Sequence> {
        let log = self.log.lock().ok()?;
        let (_, batches) = log.as_ref()?.producers().batches(producer)?;
        batches.last().map(|batch| batch.last)
    }

    /// The open transactions, oldest first. Empty unless this replica leads, and in a mirror, whose
    /// source ends them.
    pub fn open_transactions(&self) -> Result<Vec<OpenTransaction>, PartitionError> {
        self.check_online()?;
        let are_ours = self.leads_in(LeaderEpoch::FIRST) && !self.is_mirror();
        Ok(if are_ours { self.reader.open_transactions() } else { Vec::new() })
    }
}

/// The offset below which a reader may read.
fn readable_end(
    isolation: Isolation,
    last_stable_offset: Offset,
    high_watermark: Offset,
) -> Offset {
    if planted(Defect::ReadAboveLastStable) {
        return high_watermark;
    }
    match isolation {
        Isolation::ReadUncommitted => high_watermark,
        // The log start of a follower may be above its high watermark for a moment, and then so is
        // the last stable offset.
        Isolation::ReadCommitted => last_stable_offset.min(high_watermark),
    }
}
