//! The records that were read and are not finished, and which of them runs next. Pure.
//!
//! The records that must run one at a time form a *lane*. The first record of a lane is ready,
//! running or failed, and the others wait behind it. Among the partitions with a ready record, the
//! one with the fewest running records goes first, so that a slow partition cannot keep all
//! handlers. Within a partition the lowest offset goes first, so that commits advance.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::hash::BuildHasher;

use thalweg_protocol::Offset;

use crate::consumer::{ConsumedRecord, Work};

/// The records that a [`Process`](crate::Process) handles one at a time, in the order of their
/// offsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Order {
    /// The records of each partition.
    #[default]
    Partition,
    /// The records of each key of a topic. Records without a key have no order.
    Key,
    /// None: any records may run at the same time.
    Unordered,
}

/// A record from its reading to its end.
pub(super) struct OpenRecord {
    pub(super) record: ConsumedRecord,
    /// The consumer's buffer slot of its partition.
    pub(super) slot: usize,
    /// `None` in a transform, where the transaction commits.
    pub(super) work: Option<Work>,
    /// The number of failed attempts.
    pub(super) failures: u32,
    lane: Option<u64>,
}

impl OpenRecord {
    fn bytes(&self) -> usize {
        size_of::<Self>() + self.record.borrowed().payload_bytes()
    }
}

#[derive(Default)]
pub(super) struct PartitionBacklog {
    /// By offset and a running number: after a truncation of the log, offsets repeat.
    ready: BTreeMap<(Offset, u64), OpenRecord>,
    readied: u64,
    pub(super) running: usize,
    /// The records that wait for their next attempt, or for their dead letter.
    pub(super) failed: usize,
    /// The memory of all its open records.
    pub(super) bytes: usize,
    /// The highest offset that was passed to the handler.
    pub(super) last_started: Option<Offset>,
    /// Set when the partition is drained: no record from this offset on is started.
    pub(super) end: Option<Offset>,
}

pub(super) struct RecordBacklog {
    order: Order,
    /// The most failed records of a partition, before it starts no others. So an outage does not
    /// use up the attempts of all records that were read.
    failed_max: usize,
    /// By lane: the records behind the first one.
    lanes: HashMap<u64, VecDeque<OpenRecord>>,
    /// By slot.
    partitions: Vec<PartitionBacklog>,
    /// The slots with ready records, the longest waiting first.
    turns: VecDeque<usize>,
    bytes: usize,
    count: usize,
}

impl RecordBacklog {
    pub(super) fn new(order: Order, failed_max: usize) -> Self {
        Self {
            order,
            failed_max,
            lanes: HashMap::new(),
            partitions: Vec::new(),
            turns: VecDeque::new(),
            bytes: 0,
            count: 0,
        }
    }

    pub(super) const fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) const fn count(&self) -> usize {
        self.count
    }

    pub(super) fn partition(&mut self, slot: usize) -> &mut PartitionBacklog {
        if slot >= self.partitions.len() {
            self.partitions.resize_with(slot + 1, PartitionBacklog::default);
        }
        self.partitions.get_mut(slot).expect("the list was extended")
    }

    /// Keys with equal hashes share a lane, which only orders them more strictly.
    fn lane(&self, record: &ConsumedRecord, slot: usize) -> Option<u64> {
        match self.order {
            Order::Partition => Some(slot as u64),
            Order::Key => Some(self.lanes.hasher().hash_one((&record.topic, record.key.as_ref()?))),
            Order::Unordered => None,
        }
    }

    /// Whether no other record has to run before this new one.
    pub(super) fn is_next(&mut self, record: &ConsumedRecord, slot: usize) -> bool {
        if self.count == 0 {
            return true;
        }
        let is_blocked = self.lane(record, slot).is_some_and(|lane| self.lanes.contains_key(&lane));
        let failed_max = self.failed_max;
        let partition = self.partition(slot);
        !is_blocked && partition.ready.is_empty() && partition.failed < failed_max
    }

    /// Adds a new record. Returns it if it is the first of its lane.
    pub(super) fn add(
        &mut self,
        record: ConsumedRecord,
        slot: usize,
        work: Option<Work>,
    ) -> Option<OpenRecord> {
        let lane = self.lane(&record, slot);
        let open = OpenRecord { record, slot, work, failures: 0, lane };
        let bytes = open.bytes();
        self.bytes += bytes;
        self.count += 1;
        self.partition(slot).bytes += bytes;
        match lane.map(|lane| self.lanes.entry(lane)) {
            Some(Entry::Occupied(mut lane)) => {
                lane.get_mut().push_back(open);
                return None;
            }
            Some(Entry::Vacant(lane)) => drop(lane.insert(VecDeque::new())),
            None => {}
        }
        Some(open)
    }

    /// Lets the first record of a lane run.
    pub(super) fn make_ready(&mut self, open: OpenRecord) {
        let slot = open.slot;
        let partition = self.partition(slot);
        partition.readied += 1;
        partition.ready.insert((open.record.offset, partition.readied), open);
        if partition.ready.len() == 1 {
            self.turns.push_back(slot);
        }
    }

    pub(super) fn take_ready(&mut self) -> Option<OpenRecord> {
        let mut best: Option<(usize, usize)> = None;
        for (turn, slot) in self.turns.iter().enumerate() {
            let partition = self.partitions.get(*slot)?;
            if partition.failed < self.failed_max
                && best.is_none_or(|(_, fewest)| partition.running < fewest)
            {
                best = Some((turn, partition.running));
                if partition.running == 0 {
                    break;
                }
            }
        }
        let slot = self.turns.remove(best?.0)?;
        let ready = &mut self.partition(slot).ready;
        let (_, open) = ready.pop_first()?;
        if !ready.is_empty() {
            self.turns.push_back(slot);
        }
        Some(open)
    }

    /// Removes the first record of a lane, and makes the next one ready.
    pub(super) fn remove(&mut self, open: &OpenRecord) {
        self.uncount(open);
        let Some(lane) = open.lane else { return };
        match self.lanes.get_mut(&lane).and_then(VecDeque::pop_front) {
            Some(next) => self.make_ready(next),
            None => drop(self.lanes.remove(&lane)),
        }
    }

    fn uncount(&mut self, open: &OpenRecord) {
        let bytes = open.bytes();
        self.bytes -= bytes;
        self.count -= 1;
        self.partition(open.slot).bytes -= bytes;
    }

    /// Drops the waiting and ready records of a partition from `end` on. They stay unfinished.
    pub(super) fn truncate(&mut self, slot: usize, end: Offset) {
        let partition = self.partition(slot);
        if partition.end.is_some_and(|known| known <= end) {
            return;
        }
        partition.end = Some(end);
        if partition.bytes == 0 {
            return;
        }
        let ready = partition.ready.split_off(&(end, 0));
        if partition.ready.is_empty() {
            self.turns.retain(|other| *other != slot);
        }
        let mut dropped = Vec::new();
        for lane in self.lanes.values_mut() {
            for open in std::mem::take(lane) {
                if open.slot == slot && open.record.offset >= end {
                    dropped.push(open);
                } else {
                    lane.push_back(open);
                }
            }
        }
        for open in dropped {
            self.uncount(&open);
        }
        for open in ready.into_values() {
            self.remove(&open);
        }
    }
}
