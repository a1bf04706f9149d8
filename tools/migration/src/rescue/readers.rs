//! Finds the groups and queues that would repeat rescued records, or miss skipped records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use thalweg_client::{Offset, PartitionIndex};
use thalweg_operations::Failure;
use thalweg_operations::values::count;
use thalweg_queues::UnfinishedJobs;

use crate::audit::reach;
use crate::compare::Place;
use crate::inventory::{of_source, source_groups};
use crate::source::{GroupKind, Source};

/// A group or queue of the source in one partition.
struct Readership {
    name: String,
    is_queue: bool,
    partition: PartitionIndex,
    unfinished: UnfinishedJobs,
    /// The first and the last of its unfinished records that the rescue leaves out.
    missed: Option<(Offset, Offset)>,
    /// The offset from which it has got no record.
    end: Offset,
}

/// The late records that a group or queue has got.
#[derive(Default)]
struct Delivered {
    records: u64,
    last_offsets: BTreeMap<PartitionIndex, Offset>,
}

#[derive(Default)]
pub(super) struct Readers {
    theirs: Vec<Readership>,
    /// By whether it is a queue, and by name, the late records that a reader has got.
    delivered: BTreeMap<(bool, String), Delivered>,
    /// By partition, the offset of the last committed record that is left out.
    last_skipped: BTreeMap<PartitionIndex, Offset>,
}

impl Readers {
    pub(super) async fn find(source: &Source, topic: &str) -> Result<Self, Failure> {
        let groups = source_groups(source).await.map_err(|error| of_source(&error))?;
        let mut readers = Vec::new();
        for (group, read) in groups.iter().zip(source.group_offsets(&groups).await) {
            let read = read.map_err(|error| of_source(&error))?;
            let is_queue = group.kind == GroupKind::Share;
            let reader = |partition, unfinished, end| Readership {
                name: group.name.clone(),
                is_queue,
                partition,
                unfinished,
                missed: None,
                end,
            };
            for stored in read.offsets.iter().filter(|it| it.topic == topic) {
                let end = stored.entries.as_ref().and_then(|entries| reach(stored.offset, entries));
                // A queue that exports no entries may have finished any later job.
                let assumed = if is_queue { Offset::new(i64::MAX) } else { stored.offset };
                let exported = stored.entries.as_ref().and_then(UnfinishedJobs::of_export);
                let unfinished =
                    exported.unwrap_or_else(|| UnfinishedJobs::all_from(stored.offset));
                readers.push(reader(stored.partition, unfinished, end.unwrap_or(assumed)));
            }
            // An open transaction hides the offset, so the group may have read all or nothing.
            for (_, partition) in read.unstable.iter().filter(|(name, _)| name == topic) {
                let unfinished = UnfinishedJobs::all_from(Offset::ZERO);
                readers.push(reader(*partition, unfinished, Offset::new(i64::MAX)));
            }
        }
        Ok(Self { theirs: readers, ..Self::default() })
    }

    pub(super) fn note_skipped(&mut self, place: &Place, offset: Offset, key: Option<&[u8]>) {
        self.last_skipped.insert(place.at.partition, offset);
        for reader in &mut self.theirs {
            if reader.partition == place.at.partition && reader.unfinished.contains(offset, key) {
                let first = reader.missed.map_or(offset, |(first, _)| first);
                reader.missed = Some((first, offset));
            }
        }
    }

    /// Takes the ascending offsets of records that the rescue would append.
    pub(super) fn note_taken(&mut self, place: &Place, taken: &[Offset]) {
        for reader in self.theirs.iter().filter(|reader| reader.partition == place.at.partition) {
            if let got @ 1.. = taken.partition_point(|offset| *offset < reader.end) {
                let key = (reader.is_queue, reader.name.clone());
                let delivered = self.delivered.entry(key).or_default();
                delivered.records += got as u64;
                delivered.last_offsets.insert(reader.partition, taken[got - 1]);
            }
        }
    }

    /// Names the readers that have not finished the `skipped` records, once all batches are fed.
    /// `ours` are the readers of the promoted topic.
    pub(super) fn judge_skip(
        &self,
        place: &Place,
        skipped: &Range<Offset>,
        ours: Vec<String>,
        hazards: &mut Vec<String>,
    ) {
        let partition = place.at.partition;
        let last = self.last_skipped.get(&partition).copied();
        let Some(last) = last.filter(|last| skipped.contains(last)) else { return };
        let all: BTreeSet<String> =
            self.theirs.iter().map(|it| it.name.clone()).chain(ours).collect();
        for name in all {
            let reader = self
                .theirs
                .iter()
                .find(|reader| reader.name == name && reader.partition == partition);
            let missed = reader.map_or(Some((skipped.start, last)), |reader| reader.missed);
            let Some((first, last)) = missed else { continue };
            let first = first.max(skipped.start);
            if first <= last {
                hazards.push(format!(
                    "{place}: group or queue {name} has not finished all skipped records from \
                     offset {first} to {last}, and would never get them here; finish them in the \
                     source, or copy them"
                ));
            }
        }
    }

    pub(super) fn judge(&self, hazards: &mut Vec<String>) {
        for ((is_queue, name), Delivered { records, last_offsets }) in &self.delivered {
            let kind = if *is_queue { "queue" } else { "group" };
            let offsets: Vec<_> = last_offsets
                .iter()
                .map(|(partition, offset)| format!("offset {offset} of partition {partition}"))
                .collect();
            hazards.push(format!(
                "{kind} {name} has processed up to {} of this rescue in the source, and would \
                 repeat that here; it has got none of them after {}",
                count(*records, "record"),
                offsets.join(", ")
            ));
        }
    }
}
