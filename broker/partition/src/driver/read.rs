//! Reads from one partition: records from an offset on, offsets by time, ends of epochs.
//!
//! A leader takes no lock of the partition: it uses only the log's reader and the published high
//! watermark.

use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_metrics::TopicMetrics;
use thalweg_protocol::batch::{BatchHeader, HEADER_BYTES};
use thalweg_protocol::{AbortedTransaction, BrokerId, Isolation, LeaderEpoch, Offset, TimestampMs};
use thalweg_storage::object::BlockRead;
use thalweg_storage::{DirState, LogReader, LogSlice, Read, ReadError, TimedOffset};

use super::partition::Partition;
use super::partition::RemoteRead;
use super::repair_state::end;
use crate::error::PartitionError;

/// The bytes that are copied at a time to look at the headers of emptied batches.
const HEADERS_PIECE_BYTES: usize = 8 * 1024;

/// The replicas that may answer a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadFrom {
    Leader,
    /// For consumers in this broker's rack. A follower serves them while it is in the ISR and its
    /// history matches.
    InSyncReplica,
    /// For tools that compare replicas. A follower has the records below the high watermark that it
    /// knows.
    AnyReplica,
}

/// A read request.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    pub from: ReadFrom,
    pub isolation: Isolation,
    /// The leader epoch that the reader knows, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The epoch of the last record that the reader has, or -1.
    pub last_epoch: LeaderEpoch,
    /// The first offset to read.
    pub offset: Offset,
    /// Maximum number of bytes to return.
    pub bytes_max: usize,
    /// Whether to return the first batch even if it is larger.
    pub at_least_one: bool,
}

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
    /// The read that the store has yet to serve. Until then, `read` is empty.
    remote: Option<Box<RemoteRead>>,
    /// Whether a follower has served a consumer.
    is_from_follower: bool,
    traffic: Arc<TopicMetrics>,
}

/// The offset to find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetQuery {
    /// The log start.
    Earliest,
    /// The high watermark or the last stable offset, by the isolation. The log end if [any
    /// replica](ReadFrom::AnyReplica) may answer.
    Latest,
    /// The record with the largest timestamp.
    MaxTimestamp,
    /// The first record or marker with this timestamp or a later one, as in Kafka.
    AtOrAfter(TimestampMs),
    /// The same among the records that a consumer gets.
    RecordAtOrAfter(TimestampMs),
    /// The first offset that can be read without the store.
    LocalStart,
    /// The last offset in the store; -1 without objects.
    LastRemote,
    /// The first offset that is not uploaded yet; -1 without a head.
    RemoteEnd,
}

impl OffsetQuery {
    /// Whether a new leader must know the high watermark before it answers.
    pub const fn needs_high_watermark(self) -> bool {
        !matches!(self, Self::Earliest | Self::LocalStart | Self::LastRemote | Self::RemoteEnd)
    }
}

/// An offset found by time; -1 for both if no record is recent enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Found {
    pub offset: Offset,
    /// The record's timestamp; -1 for the ends of the log.
    pub timestamp: TimestampMs,
    /// The epoch of the record, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The current leader epoch if the log has never had a record, from which the epoch could come.
    pub next_epoch: Option<LeaderEpoch>,
}

impl Found {
    const NOTHING: Self = Self {
        offset: Offset::NONE,
        timestamp: TimestampMs::NONE,
        leader_epoch: LeaderEpoch::UNCHECKED,
        next_epoch: None,
    };
}

impl From<TimedOffset> for Found {
    fn from(TimedOffset { offset, timestamp, leader_epoch }: TimedOffset) -> Self {
        Self { offset, timestamp, leader_epoch, next_epoch: None }
    }
}

impl Partition {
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
        self.read_records(request, read)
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
            let traffic = Arc::clone(self.traffic.figures());
            Box::new(FetchedRecords { read, remote, is_from_follower: false, traffic })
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

    pub(super) fn out_of_range(&self, offset: Offset) -> PartitionError {
        let log_start = self.log_start();
        let high_watermark = self.committed_end();
        PartitionError::OutOfRange { name: self.to_string(), offset, log_start, high_watermark }
    }

    /// Finds an end of the log, or an offset by time among the records on the disk. May block on
    /// the disk.
    pub fn find_offset(
        &self,
        query: OffsetQuery,
        from: ReadFrom,
        isolation: Isolation,
        leader_epoch: LeaderEpoch,
    ) -> Result<Found, PartitionError> {
        let current = self.check_serves(from, leader_epoch)?;
        if query.needs_high_watermark() && !self.knows_high_watermark() {
            return Err(PartitionError::HighWatermarkUnknown { name: self.to_string() });
        }
        let high_watermark = self.committed_end();
        let last_stable_offset = self.reader.last_stable_offset(high_watermark);
        let below = readable_end(isolation, last_stable_offset, high_watermark);
        let end = |offset| Found {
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
                return Ok(last.map_or(Found::NOTHING, |last| Found {
                    offset: last.name.end.plus(-1),
                    leader_epoch: last.last_epoch,
                    ..Found::NOTHING
                }));
            }
            OffsetQuery::RemoteEnd => {
                return Ok(self.head().map_or(Found::NOTHING, |head| end(head.remote_end)));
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
        Ok(found.map_or(Found::NOTHING, Found::from))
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

    /// The current leader epoch; an error if this replica may not answer, or if the request's epoch
    /// differs.
    pub(crate) fn check_serves(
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

    /// Whether the epoch is one of a mirror's source. It says nothing about this log.
    fn is_foreign(&self, epoch: LeaderEpoch) -> bool {
        if planted(Defect::LookUpForeignEpoch) {
            return false;
        }
        self.settings.load().mirror.is_foreign(epoch)
    }

    /// Whether the reader's last record is a committed record of this leader. Most partitions of a
    /// large fetch are idle, and this check saves them the cache misses of the epoch table.
    fn has_read_own_record(&self, request: &ReadRequest) -> bool {
        self.role.has_led_below(request.last_epoch, request.offset)
            && request.offset <= self.high_watermark()
    }

    /// The high watermark for readers. A failed directory is trusted only up to its last sync.
    pub(super) fn committed_end(&self) -> Offset {
        let high_watermark = self.high_watermark();
        match self.dir().state() {
            DirState::Offline { .. } => high_watermark.min(self.reader.synced_end()),
            _ => high_watermark,
        }
    }

    fn epoch_at(&self, offset: Offset) -> LeaderEpoch {
        self.reader.epoch_at(offset).unwrap_or(LeaderEpoch::UNCHECKED)
    }

    pub(super) fn read_failed(&self, error: ReadError) -> PartitionError {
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
        self.records.as_ref().map_or(0, |records| records.read.bytes().len())
    }

    /// The offset at which to read on, if compaction has removed all records of these batches.
    pub fn next_if_emptied(&self) -> Option<Offset> {
        let read = &self.records.as_ref()?.read;
        if read.bytes().is_empty() || read.begins_with_records() {
            return None;
        }
        let mut position = 0;
        while position < read.bytes().len() {
            let piece = read.bytes().copy(position..position + HEADERS_PIECE_BYTES).ok()?;
            let mut passed = 0;
            // The next piece begins with the first header that this piece does not hold whole.
            while passed == 0 || passed + HEADER_BYTES <= piece.len() {
                let header = BatchHeader::decode(&piece[passed..]).ok();
                passed += header.filter(|it| it.record_count == 0)?.total_bytes().max(HEADER_BYTES);
            }
            position += passed;
        }
        Some(read.next())
    }

    /// The records as whole batches, unchanged from the log. Counts them as sent.
    pub fn into_records(self) -> LogSlice {
        let Some(records) = self.records else { return LogSlice::default() };
        let FetchedRecords { read, is_from_follower, traffic, .. } = *records;
        let bytes = read.bytes().len() as u64;
        traffic.fetched_bytes.increment(bytes);
        if read.was_cold() {
            traffic.cold_fetched_bytes.increment(bytes);
        }
        if is_from_follower {
            traffic.follower_fetched_bytes.increment(bytes);
        }
        traffic.fetched_records.increment(read.span());
        read.into_bytes()
    }
}
