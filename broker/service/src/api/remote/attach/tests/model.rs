//! Two clusters with one partition and one store, as plain lists of records.
//!
//! The model gives the facts that a broker would collect. Separately, it tells from the lists which
//! records an attach harms, without the code that forms the verdict.

use std::ops::Range;

use thalweg_cluster::{Attachment, ReplacedRange, estimate_replaced};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::{AttachPoint, ObjectRef};
use thalweg_verdicts::HistoryComparison;

use crate::api::remote::attach::facts::Facts;
use crate::tiering::{
    DifferenceSearch, HiddenRange, Hiding, LocalReplica, OwnLog, PartitionFacts, Standing,
    StoreComparison,
};

pub(super) const AT: TopicPartition =
    TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));

pub(super) const TOPIC: &str = "history";

pub(super) fn topic() -> TopicName {
    TopicName::new(TOPIC).unwrap()
}

/// Records at one offset are equal if one cluster has written them in one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Record {
    epoch: i32,
    writer: u64,
}

#[derive(Clone, Debug)]
pub(super) struct BucketOwner {
    writer: u64,
    /// By offset, including the records that were deleted.
    records: Vec<Record>,
    pub(super) objects: Vec<ObjectRef>,
    pub(super) head: Head,
    pub(super) local_start: i64,
    pub(super) epoch: i32,
    pub(super) has_transactions: bool,
}

impl BucketOwner {
    /// A cluster that has stored each of its records in an object of its own.
    pub(super) fn with_records(count: i64) -> Self {
        let mut cluster = Self {
            writer: 0,
            records: Vec::new(),
            objects: Vec::new(),
            head: Head::at(Offset::ZERO),
            local_start: 0,
            epoch: 0,
            has_transactions: false,
        };
        for _ in 0..count {
            cluster.store();
        }
        cluster
    }

    /// A cluster from a backup, or from a copy of the disk.
    pub(super) fn copy(&self) -> Self {
        Self { writer: self.writer + 1, ..self.clone() }
    }

    /// A new cluster that has attached the store.
    pub(super) fn successor(&self) -> Self {
        let end = self.head.remote_end;
        let epoch = self.epoch + 1_000;
        let last_epoch = self.head.last.map_or(LeaderEpoch::UNCHECKED, |last| last.name.epoch);
        let point = AttachPoint { end, last_epoch, next_epoch: LeaderEpoch::new(epoch) };
        let head = Head {
            saved_end: end,
            attach_points: self.head.attach_points.with(point),
            ..self.head
        };
        let mut successor =
            Self { head, local_start: end.get(), epoch, has_transactions: false, ..self.copy() };
        successor.records.truncate(usize::try_from(end.get()).unwrap());
        successor
    }

    pub(super) fn log_end(&self) -> i64 {
        i64::try_from(self.records.len()).unwrap()
    }

    pub(super) fn append(&mut self) {
        self.records.push(Record { epoch: self.epoch, writer: self.writer });
    }

    pub(super) fn upload(&mut self) {
        let first = self.head.remote_end.get();
        let end = self.log_end();
        if first < end {
            let mut object = ObjectRef::sample(first, end, self.epoch);
            object.name.random = self.writer;
            object.last_epoch = LeaderEpoch::new(self.record(end - 1).epoch);
            self.objects.push(object);
            self.head = Head { remote_end: Offset::new(end), last: Some(object), ..self.head };
        }
    }

    pub(super) fn write_catalog(&mut self) {
        self.head.saved_end = self.head.remote_end;
    }

    /// Appends a record, and has a catalog list it.
    pub(super) fn store(&mut self) {
        self.append();
        self.upload();
        self.write_catalog();
    }

    pub(super) fn delete_before(&mut self, offset: i64) {
        self.head = self.head.raised(Offset::new(offset));
        self.local_start = self.local_start.max(offset);
    }

    fn record(&self, offset: i64) -> Record {
        self.records[usize::try_from(offset).unwrap()]
    }

    fn object_at(&self, offset: i64) -> Option<ObjectRef> {
        let offset = Offset::new(offset);
        let contains = |object: &ObjectRef| (object.name.first..object.name.end).contains(&offset);
        self.objects.iter().copied().find(contains).filter(|_| offset >= self.head.log_start)
    }
}

/// The moment before `own` adopts the newest catalog of `owner`.
#[derive(Clone, Debug)]
pub(super) struct AdoptionWorld {
    pub(super) own: BucketOwner,
    pub(super) owner: BucketOwner,
    /// False for a restored cluster, whose partition waits for the attach.
    pub(super) is_served: bool,
    pub(super) missing_objects: Vec<ObjectRef>,
    pub(super) damaged_offsets: Vec<i64>,
    /// `None` if the answering broker has no replica.
    pub(super) standing: Option<Standing>,
    /// The log end of the answering broker's replica.
    pub(super) replica_end: i64,
    /// The number of offsets whose blocks can be read in time.
    pub(super) read_budget: i64,
}

impl AdoptionWorld {
    /// A single broker with an intact and fast store.
    pub(super) fn new(own: &BucketOwner, owner: &BucketOwner, is_served: bool) -> Self {
        Self {
            own: own.clone(),
            owner: owner.clone(),
            is_served,
            missing_objects: Vec::new(),
            damaged_offsets: Vec::new(),
            standing: Some(Standing::Sole),
            replica_end: own.log_end(),
            read_budget: 1_000,
        }
    }

    /// Whether the attach makes a readable record unreadable, or puts another record in its place.
    pub(super) fn loses(&self, offset: i64) -> bool {
        self.is_readable_before(offset) && self.read_after(offset) != Some(self.own.record(offset))
    }

    /// Whether a consumer that has passed the offset skips the owner's record there.
    pub(super) fn skips(&self, offset: i64) -> bool {
        self.is_served && self.differs_at(offset)
    }

    pub(super) fn differs_at(&self, offset: i64) -> bool {
        self.owner.object_at(offset).is_some()
            && self.owner.record(offset) != self.own.record(offset)
    }

    fn is_readable_before(&self, offset: i64) -> bool {
        let object = self.own.object_at(offset);
        let is_harmed = object == self.owner.object_at(offset) && self.read_store(offset).is_none();
        let is_missing = object.is_some_and(|object| self.missing_objects.contains(&object));
        offset >= self.own.local_start || (object.is_some() && !is_harmed && !is_missing)
    }

    fn read_after(&self, offset: i64) -> Option<Record> {
        if offset < self.owner.head.log_start.get() {
            None
        } else if offset >= self.kept_start(self.own.log_end()) {
            Some(self.own.record(offset))
        } else {
            self.read_store(offset)
        }
    }

    fn read_store(&self, offset: i64) -> Option<Record> {
        let object = self.owner.object_at(offset)?;
        let is_intact =
            !self.missing_objects.contains(&object) && !self.damaged_offsets.contains(&offset);
        is_intact.then(|| self.owner.record(offset))
    }

    /// The first offset that a leader with this log end keeps on its disk after the attach.
    fn kept_start(&self, log_end: i64) -> i64 {
        let local_start = self.own.local_start;
        let remote_end = self.owner.head.remote_end.get();
        let has_other_epoch = |last: ObjectRef| {
            local_start < remote_end
                && self.own.record(remote_end - 1).epoch != last.last_epoch.get()
        };
        if log_end < remote_end || self.owner.head.last.is_some_and(has_other_epoch) {
            i64::MAX
        } else if self.own.has_transactions {
            local_start.max(remote_end)
        } else {
            local_start
        }
    }

    pub(super) fn facts(&self) -> Facts {
        let stored = Head { saved_end: self.owner.head.remote_end, ..self.owner.head };
        let planned = estimate_replaced(Some(self.own.head), Some(stored), self.is_served);
        let replaced = planned.map(|Range { start, end }| ReplacedRange {
            topic: topic(),
            partition: AT.partition,
            start,
            end,
        });
        let replaced = Vec::from_iter(replaced);
        let plan = Attachment { is_adopted: true, replaced, ..Attachment::default() };
        Facts { plan, partitions: vec![self.partition_facts(stored)], ..Facts::default() }
    }

    fn partition_facts(&self, stored: Head) -> PartitionFacts {
        let keeps_records =
            !self.own.has_transactions && self.kept_start(self.replica_end) != i64::MAX;
        let offsets = Offset::new(self.own.local_start)..Offset::new(self.replica_end);
        let own = OwnLog {
            head: Some(self.own.head),
            is_tiered: true,
            is_served: self.is_served,
            replica: self.standing.map(|standing| LocalReplica {
                offsets,
                standing,
                keeps_records,
            }),
        };
        let to_read = own.offsets_to_read(&stored);
        let read_end = to_read.end.min(to_read.start.plus(self.read_budget));
        let missing = self.missing_objects.iter().map(|object| object.name.first..object.name.end);
        let damaged = self.damaged_offsets.iter().copied().map(Offset::new);
        let found = damaged.filter(|offset| (to_read.start..read_end).contains(offset));
        let below = own.below_log_start(&stored);
        let mut facts = PartitionFacts {
            topic: topic(),
            topic_partition: AT,
            stored,
            shared_end: Some(stored.remote_end),
            comparison: StoreComparison::default(),
            lacking: missing.chain(found.map(|offset| offset..offset.next())).collect(),
            unread: read_end..to_read.end,
            passes_cut: false,
            below_log_start: below
                .and_then(|offsets| HiddenRange::new(&topic(), AT, offsets, Hiding::Deleted)),
            own,
        };
        if !facts.own.shares_last_object(&stored) {
            facts.shared_end = self.shared_end();
            facts.comparison = self.compare(facts.own.overlap(&stored), keeps_records);
        }
        facts
    }

    fn shared_end(&self) -> Option<Offset> {
        let Some(last) = self.own.head.last else { return Some(Offset::ZERO) };
        let is_listed = self.owner.object_at(last.name.end.get() - 1) == Some(last);
        (is_listed && !self.missing_objects.contains(&last)).then_some(last.name.end)
    }

    fn compare(&self, overlap: Range<Offset>, keeps_records: bool) -> StoreComparison {
        let mut search = DifferenceSearch::new(overlap, keeps_records);
        while let Some(offset) = search.next_offset() {
            let history = match self.read_store(offset.get()) {
                Some(stored) if stored == self.own.record(offset.get()) => {
                    HistoryComparison::Shared
                }
                Some(_) => HistoryComparison::Parted,
                None => HistoryComparison::Unknown,
            };
            search.observe(offset, history);
        }
        search.found()
    }
}
