//! Compares the last committed value of each key in two compacted logs, by hashes.
//!
//! The comparison is about the offsets below an end that both logs have reached. A key with a
//! record from that end on is ignored, because either side may have compacted its older records.
//! Memory is bounded: a pass that meets too many keys leaves half of them to another pass.

use std::collections::{BTreeMap, HashMap, HashSet};

use thalweg_foundation::invariant;
use thalweg_foundation::invariants::Violation;
use thalweg_protocol::batch::control::{ControlRecord, Marker};
use thalweg_protocol::batch::{Batch, BatchError};
use thalweg_protocol::{Offset, ProducerId};

use crate::compare::{digest, key_hash};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Source,
    Mirror,
}

/// The keys whose hashes end in certain bits. The default is all keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeySlice {
    mask: u64,
    bits: u64,
}

impl KeySlice {
    pub(crate) const fn contains(self, key: u64) -> bool {
        key & self.mask == self.bits
    }

    /// Keeps half of the keys, and returns the other half.
    pub(crate) const fn split_off(&mut self) -> Self {
        let next_bit = self.mask + 1;
        self.mask |= next_bit;
        Self { mask: self.mask, bits: self.bits | next_bit }
    }
}

/// A record that decides the value of its key on one side only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct KeyDifference {
    pub offset: Offset,
    /// The side that has the record.
    pub side: Side,
    /// Whether the record is in a transaction that has ended in the source, but not in the mirror.
    pub is_open: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Value {
    offset: Offset,
    /// Zero for a tombstone.
    digest: u64,
}

#[derive(Debug, Default)]
struct Log {
    committed: HashMap<u64, Value>,
    /// The values of the transactions that have no marker below the end.
    open: BTreeMap<ProducerId, HashMap<u64, Value>>,
}

impl Log {
    fn live(&self, key: u64, start: Offset) -> Option<Value> {
        self.committed.get(&key).copied().filter(|value| value.digest != 0 && value.offset >= start)
    }

    fn end_transaction(&mut self, producer: ProducerId, marker: Marker) {
        let values = self.open.remove(&producer).filter(|_| marker == Marker::Commit);
        for (key, value) in values.into_iter().flatten() {
            let last = self.committed.entry(key).or_insert(value);
            if last.offset < value.offset {
                *last = value;
            }
        }
    }

    fn maps(&self) -> impl Iterator<Item = &HashMap<u64, Value>> {
        self.open.values().chain([&self.committed])
    }

    fn maps_mut(&mut self) -> impl Iterator<Item = &mut HashMap<u64, Value>> {
        self.open.values_mut().chain([&mut self.committed])
    }
}

/// One pass over both logs.
#[derive(Debug)]
pub struct KeyComparison {
    end: Offset,
    slice: KeySlice,
    keys_max: usize,
    logs: [Log; 2],
    ignored: HashSet<u64>,
    /// The first marker of each producer from the end on.
    later_markers: BTreeMap<ProducerId, Marker>,
    postponed: Vec<KeySlice>,
}

impl KeyComparison {
    /// Compares the keys of `slice` below `end`, and keeps at most about `keys_max` entries.
    pub fn new(end: Offset, slice: KeySlice, keys_max: usize) -> Self {
        Self {
            end,
            slice,
            keys_max,
            logs: Default::default(),
            ignored: HashSet::new(),
            later_markers: BTreeMap::new(),
            postponed: Vec::new(),
        }
    }

    /// Takes the next batch of a side. Each side is read up to the end that it has after the
    /// batches below the comparison's end were read.
    pub fn feed(&mut self, side: Side, batch: &Batch) -> Result<(), BatchError> {
        let header = &batch.header;
        let log = &mut self.logs[side as usize];
        if header.attributes.is_control() {
            match ControlRecord::from_batch(batch)? {
                Some(it) if header.base_offset < self.end => {
                    log.end_transaction(header.producer, it.marker);
                }
                Some(it) => drop(self.later_markers.entry(header.producer).or_insert(it.marker)),
                None => {}
            }
            return Ok(());
        }
        let values = if header.attributes.is_transactional() && header.base_offset < self.end {
            log.open.entry(header.producer).or_default()
        } else {
            &mut log.committed
        };
        for record in &batch.records()? {
            let record = record?;
            let Some(key) = record.key.map(key_hash).filter(|it| self.slice.contains(*it)) else {
                continue;
            };
            if record.offset >= self.end {
                self.ignored.insert(key);
            } else {
                let digest = record.value.map_or(0, |_| digest(header, &record).max(1));
                values.insert(key, Value { offset: record.offset, digest });
            }
        }
        while self.entries() > self.keys_max && self.slice.mask < u64::from(u32::MAX) {
            self.halve();
        }
        Ok(())
    }

    /// Visits all keys, so it is for tests and the simulator.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        let Self { end, slice, .. } = *self;
        for (key, value) in self.logs.iter().flat_map(Log::maps).flatten() {
            invariant!(slice.contains(*key), "a pass keeps only its own keys", key, slice);
            invariant!(value.offset < end, "values lie below the end", value, end);
        }
        for key in &self.ignored {
            invariant!(slice.contains(*key), "a pass ignores only its own keys", key, slice);
        }
        for other in &self.postponed {
            invariant!(!other.contains(slice.bits), "no key has two passes", other, slice);
        }
        Ok(())
    }

    fn entries(&self) -> usize {
        let maps = self.logs.iter().flat_map(Log::maps);
        self.ignored.len() + maps.map(HashMap::len).sum::<usize>()
    }

    fn halve(&mut self) {
        self.postponed.push(self.slice.split_off());
        let slice = self.slice;
        self.ignored.retain(|key| slice.contains(*key));
        for map in self.logs.iter_mut().flat_map(Log::maps_mut) {
            map.retain(|key, _| slice.contains(*key));
        }
    }

    /// Compares the records from `start` on, which is the higher log start after the pass. Returns
    /// the number of equal keys and the slices that need a pass of their own, or the first
    /// difference.
    pub fn finish(mut self, start: Offset) -> Result<(u64, Vec<KeySlice>), KeyDifference> {
        let [source, mirror] = &self.logs;
        self.ignored.extend(source.open.values().flat_map(HashMap::keys));
        let is_compared = |key: &&u64| !self.ignored.contains(key);
        let mut equal = 0;
        let mut differences = Vec::new();
        let only_ours = mirror.committed.keys().filter(|key| !source.committed.contains_key(key));
        for key in source.committed.keys().chain(only_ours).filter(is_compared) {
            let theirs = source.live(*key, start);
            let ours = mirror.live(*key, start);
            if theirs == ours {
                equal += u64::from(ours.is_some());
                continue;
            }
            let records = [(theirs, Side::Source), (ours, Side::Mirror)].into_iter();
            let records = records.filter_map(|(value, side)| {
                Some(KeyDifference { offset: value?.offset, side, is_open: false })
            });
            differences.extend(records.max());
        }
        // The keys of the source's open transactions are ignored. So the remaining keys are open
        // only in the mirror, which is harmless if an abort follows.
        for (producer, values) in &mirror.open {
            let is_aborted_later = self.later_markers.get(producer) == Some(&Marker::Abort);
            let stray =
                values.iter().filter(|(key, value)| is_compared(key) && value.offset >= start);
            let first = stray.map(|(_, it)| it.offset).min().filter(|_| !is_aborted_later);
            differences.extend(first.map(|offset| KeyDifference {
                offset,
                side: Side::Mirror,
                is_open: true,
            }));
        }
        differences.into_iter().min().map_or(Ok((equal, self.postponed)), Err)
    }
}

#[cfg(test)]
mod tests {
    use thalweg_foundation::invariants::panic_on_this_thread;

    use super::*;

    #[test]
    #[should_panic(expected = "a pass keeps only its own keys")]
    fn key_of_a_postponed_slice_is_a_violation() {
        panic_on_this_thread();
        let mut comparison = KeyComparison::new(Offset::new(1), KeySlice::default(), 4);
        comparison.halve();
        comparison.logs[0].committed.insert(1, Value { offset: Offset::ZERO, digest: 1 });
        comparison.check_invariants().unwrap();
    }
}
