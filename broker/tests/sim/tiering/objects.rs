//! Compares the objects in the store with the committed records. Each object is read once, and
//! afterwards only compared with its former bytes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::batch::{AbortFilter, BatchReader};
use thalweg_protocol::{AbortedTransaction, Isolation, Offset, ProducerId, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::{AttachPoints, BlockRead, ObjectRef, Thinning, WholeObject};
use thalweg_tiering::{Chain, Objects};

use super::bucket::SimulatedBucket;
use crate::invariants::{CheckResult, Invariants, ensure};
use crate::records::{Record, RecordKind, records_of};

pub fn place_of(offset: Offset) -> usize {
    usize::try_from(offset.get()).unwrap()
}

#[derive(Debug)]
struct Verified {
    bytes: Bytes,
    /// The records below it were deleted, and not compared.
    start: Offset,
    /// `None` in a lost range, and in a gap of a mirror.
    last: Option<Record>,
}

/// A batch of a transaction, as an object shows it to a consumer.
#[derive(Debug)]
struct Shown {
    topic_partition: TopicPartition,
    offset: Offset,
    producer: ProducerId,
    is_visible: bool,
}

#[derive(Debug)]
pub struct StoredObjects {
    bucket: SimulatedBucket,
    /// Without a cache.
    objects: Objects,
    /// By key.
    verified: BTreeMap<String, Verified>,
    /// The batches whose markers are not committed yet.
    undecided: Vec<Shown>,
}

impl StoredObjects {
    pub fn new(bucket: &SimulatedBucket) -> Self {
        let objects = Objects::new(Arc::new(bucket.store.clone()), 0);
        Self { bucket: bucket.clone(), objects, verified: BTreeMap::new(), undecided: Vec::new() }
    }

    /// Forgets the objects that were deleted or overwritten. Returns whether there were any.
    pub fn forget_changed(&mut self) -> bool {
        let count = self.verified.len();
        let store = &self.bucket.store;
        self.verified.retain(|key, known| store.object(key).is_some_and(|it| it == known.bytes));
        self.verified.len() < count
    }

    /// The objects of a head, from its log start on.
    pub fn list(
        &self,
        topic_partition: TopicPartition,
        head: &Head,
    ) -> Result<Vec<ObjectRef>, String> {
        let Some(chain) = Chain::of(topic_partition, head) else { return Ok(Vec::new()) };
        self.bucket.inspect(self.objects.all(&chain)).map_err(|error| unreadable(&error))
    }

    /// Checks the objects of a head, and returns their last record. Only the offsets below
    /// `excused_end` may be lost.
    pub fn check(
        &mut self,
        (topic_partition, head): (TopicPartition, &Head),
        excused_end: Offset,
        invariants: &Invariants,
    ) -> Result<Option<Record>, String> {
        let objects = self.list(topic_partition, head)?;
        let mut last = None;
        let mut end =
            objects.first().map_or(head.log_start, |it| it.name.first.min(head.log_start));
        for object in objects {
            let name = object.name;
            let key = object.name.key(topic_partition);
            ensure(name.first == end, || format!("has a gap or an overlap at offset {end}"))?;
            end = name.end;
            let start = name.first.max(head.log_start);
            if self.verified.get(&key).is_none_or(|known| start < known.start) {
                ensure(!object.is_lost() || end <= excused_end, || {
                    format!("has lost the records of {name}, which nobody has deleted")
                })?;
                let bytes = self.bucket.store.object(&key).ok_or_else(|| unreadable(&name))?;
                let last = self.compare(topic_partition, object, start, invariants)?;
                self.verified.insert(key.clone(), Verified { bytes, start, last });
            }
            last = self.verified[&key].last;
        }
        Ok(last)
    }

    /// Checks that the objects of a head have no record that `thinning` names.
    pub fn check_lacks(
        &self,
        topic_partition: TopicPartition,
        head: &Head,
        thinning: &Thinning,
    ) -> CheckResult {
        let is_rewritten = |key: &str| {
            let whole = WholeObject::decode(self.bucket.store.object(key)?).ok()?;
            whole.thinned(thinning).unwrap()
        };
        for object in self.list(topic_partition, head)? {
            let key = object.name.key(topic_partition);
            ensure(is_rewritten(&key).is_none(), || format!("deleted records stay in {key}"))?;
        }
        Ok(())
    }

    /// Reads the object from the offset `from` on, and returns its last record.
    fn compare(
        &mut self,
        topic_partition: TopicPartition,
        object: ObjectRef,
        mut from: Offset,
        invariants: &Invariants,
    ) -> Result<Option<Record>, String> {
        let committed = invariants.committed(topic_partition);
        let erased = invariants.expected(topic_partition).map(|log| &log.erased);
        let may_be_erased =
            |it: &Record| erased.is_some_and(|all| all.contains_key(&(it.offset, it.epoch)));
        let name = object.name;
        let mut last = None;
        let chain = Chain {
            partition: topic_partition,
            log_start: name.first,
            last: object,
            attach_points: AttachPoints::NONE,
        };
        while from < name.end && !object.is_lost() {
            let below = name.end;
            let isolation = Isolation::ReadCommitted;
            let read = BlockRead { from, bytes_max: 1 << 20, below, at_least_one: true, isolation };
            let read = self.bucket.inspect(self.objects.read(&chain, &read));
            let read = read.map_err(|error| unreadable(&error))?;
            let batches = read.bytes().to_bytes().unwrap();
            let start = from;
            let skip_gaps = |from: Offset, shown: i64| {
                let later = committed.iter().skip(place_of(from));
                let gaps = later.take_while(|it| {
                    it.kind == RecordKind::Gap || it.offset < shown && may_be_erased(it)
                });
                from.plus(i64::try_from(gaps.count()).unwrap())
            };
            for record in records_of(&batches).filter(|it| it.offset >= start.get()) {
                from = skip_gaps(from, record.offset);
                let known = committed.get(place_of(from));
                ensure(known.is_some_and(|it| *it == record || it.is_unknown()), || {
                    format!("has {record:?} in the object {name}, but {known:?} is committed")
                })?;
                from = from.plus(1);
                last = Some(record);
            }
            let next = skip_gaps(from, read.next().get());
            if next.min(name.end) > from {
                from = next;
                last = None;
            }
            ensure(from > start, || format!("has no record at offset {from} in {name}"))?;
            self.note_transactions(topic_partition, batches, read.aborted());
        }
        Ok(last)
    }

    fn note_transactions(
        &mut self,
        topic_partition: TopicPartition,
        batches: Bytes,
        aborted: &[AbortedTransaction],
    ) {
        let mut filter = AbortFilter::new(aborted.iter().copied());
        for header in BatchReader::new(batches).map(|batch| batch.unwrap().header) {
            let is_visible = filter.admits(&header);
            if header.attributes.is_transactional() && !header.attributes.is_control() {
                let offset = header.base_offset;
                let producer = header.producer;
                self.undecided.push(Shown { topic_partition, offset, producer, is_visible });
            }
        }
    }

    /// Compares the transactions in the objects with the markers that were committed since the last
    /// call.
    pub fn check_outcomes(&mut self, invariants: &Invariants) -> CheckResult {
        for shown in std::mem::take(&mut self.undecided) {
            let later =
                invariants.committed(shown.topic_partition).iter().skip(place_of(shown.offset));
            let mut markers =
                later.take_while(|it| it.kind != RecordKind::Seal).filter_map(Record::marker);
            let marker = markers.find_map(|(id, marker)| (id == shown.producer).then_some(marker));
            match marker {
                Some(marker) => ensure(shown.is_visible == (marker == Marker::Commit), || {
                    format!("the store has another outcome than {marker:?}: {shown:?}")
                })?,
                None => self.undecided.push(shown),
            }
        }
        Ok(())
    }
}

fn unreadable(what: &impl std::fmt::Display) -> String {
    format!("needs an object that is missing or overwritten: {what}")
}
