//! Reads the partitions of a fetch. Most partitions of a large fetch are idle, so a fetch that waits reads such a partition again
//! only after the partition has changed.

use std::sync::Arc;

use thalweg_protocol::{LeaderEpoch, TopicPartition};

use super::{Item, Request, Response};
use crate::api::in_pool::ITEMS_AT_ONCE;
use crate::api::superseded::refuse_doubted;
use crate::api::{Context, Failure, Guard, Operation, Services};
use crate::partition::{Fetched, Partition, PartitionError, ReadRequest, Table};

/// The number of reads without records after which a fetch returns their last batches.
const EMPTIED_READS_MAX: usize = 1_000;

/// The latest read of each partition of a request.
pub(super) struct Attempt {
    items: Vec<(TopicPartition, Result<Fetched, Failure>)>,
    /// One for each item; `None` if its partition is not here.
    sources: Vec<Option<Source>>,
    bytes: usize,
    failed: bool,
}

/// A partition, and its [count of changes](Partition::changes_for_readers) before a read.
struct Source {
    partition: Arc<Partition>,
    changes: u64,
}

/// Reads one partition. Returns `None` if the read would have to wait for the disk and must not.
type Reading = fn(&Partition, &ReadRequest) -> Result<Option<Fetched>, PartitionError>;

impl Attempt {
    /// An attempt that has read nothing yet.
    pub(super) fn new(request: &Request) -> Self {
        let count = request.items.len();
        Self {
            items: Vec::with_capacity(count),
            sources: Vec::with_capacity(count),
            bytes: 0,
            failed: false,
        }
    }

    /// Returns false if the reads would wait for the disk, or keep a worker thread from other connections for long. Then the
    /// attempt is incomplete until [`update_blocking`](Self::update_blocking).
    pub(super) fn update_now(&mut self, table: &Table, request: &Request) -> bool {
        request.items.len() <= ITEMS_AT_ONCE && self.update(table, request, Partition::fetch_now)
    }

    pub(super) fn update_blocking(&mut self, table: &Table, request: &Request) {
        let is_read =
            self.update(table, request, |partition, wanted| partition.fetch(wanted).map(Some));
        assert!(is_read, "a read that may block covers every partition");
    }

    /// Returns false if `reading` returns `None` for a partition.
    fn update(&mut self, table: &Table, request: &Request, reading: Reading) -> bool {
        (self.bytes, self.failed) = (0, false);
        for (index, item) in request.items.iter().enumerate() {
            if self.is_still_idle(index, item) && !table.doubts().contains(item.partition) {
                continue;
            }
            let (wanted, mut source) = (self.wanted(request, item), None);
            let outcome = table.ask(item.partition, |partition| {
                let changes = partition.changes_for_readers();
                source = Some(Source { partition: Arc::clone(partition), changes });
                Ok(match reading(partition, &wanted)? {
                    Some(first) if request.accepts_gaps => {
                        skip_emptied(partition, wanted, reading, first)
                    }
                    first => first,
                })
            });
            let Some(outcome) = outcome.transpose() else { return false };
            let outcome = outcome.map_err(Failure::from).and_then(|mut fetched| {
                // Committed records are valid whoever leads now, but later ones may be on another broker.
                if item.offset >= fetched.readable_end() {
                    refuse_doubted(table, item.partition)?;
                }
                fetched.preferred_replica = item.preferred_replica;
                Ok(fetched)
            });
            match &outcome {
                Ok(fetched) => self.bytes += fetched.bytes(),
                Err(_) => self.failed = true,
            }
            if index < self.items.len() {
                (self.items[index].1, self.sources[index]) = (outcome, source);
            } else {
                self.items.push((item.partition, outcome));
                self.sources.push(source);
            }
        }
        true
    }

    /// Whether the partition had no records for the item, and has not changed since.
    fn is_still_idle(&self, index: usize, item: &Item) -> bool {
        let (Some((_, Ok(fetched))), Some(Some(source))) =
            (self.items.get(index), self.sources.get(index))
        else {
            return false;
        };
        item.offset >= fetched.readable_end()
            && source.partition.changes_for_readers() == source.changes
    }

    /// The read for an item, within the bytes that the earlier items have left.
    fn wanted(&self, request: &Request, item: &Item) -> ReadRequest {
        // A consumer that is sent to a follower gets no records, but its position is checked.
        let is_served = item.preferred_replica.is_none();
        let left = if is_served { request.bytes_max.saturating_sub(self.bytes) } else { 0 };
        ReadRequest {
            from: request.from,
            isolation: request.isolation,
            leader_epoch: item.leader_epoch,
            last_epoch: item.last_epoch,
            offset: item.offset,
            bytes_max: item.bytes_max.min(left),
            at_least_one: is_served && request.at_least_one && self.bytes == 0,
        }
    }

    pub(super) fn partitions(&self) -> Vec<Arc<Partition>> {
        let mut partitions = Vec::with_capacity(self.sources.len());
        partitions.extend(self.sources.iter().flatten().map(|it| Arc::clone(&it.partition)));
        partitions
    }

    /// Whether the fetch has no reason to wait.
    pub(super) const fn is_final(&self, request: &Request) -> bool {
        self.failed || self.bytes >= request.bytes_min || request.wait_max.is_zero()
    }

    pub(super) fn into_response(self) -> Response {
        Response { items: self.items }
    }

    /// Checks the rights again, because records may have arrived after a revocation.
    pub(super) fn into_late_response(mut self, services: &Services, context: &Context) -> Response {
        if context.rights.is_restricted() {
            let view = Guard::new(services, context).view();
            for (at, result) in &mut self.items {
                if let Err(failure) = view.require_by_id(Operation::Read, at.topic) {
                    *result = Err(failure);
                }
            }
        }
        self.into_response()
    }
}

/// Reads on while `fetched` has no records, or returns `None` if `reading` does. A read ends with its segment, and compaction
/// may empty many segments. librdkafka takes each response without records for a record that is too large, and reports an error
/// from the eleventh on.
fn skip_emptied(
    partition: &Partition,
    wanted: ReadRequest,
    reading: Reading,
    mut fetched: Fetched,
) -> Option<Fetched> {
    for _ in 0..EMPTIED_READS_MAX {
        let next = fetched.next_if_emptied().filter(|next| *next < fetched.readable_end());
        let Some(offset) = next else { break };
        let wanted = ReadRequest { offset, last_epoch: LeaderEpoch::UNCHECKED, ..wanted };
        // The client gets the error when it fetches from that offset.
        let Ok(further) = reading(partition, &wanted) else { break };
        fetched = further?;
    }
    Some(fetched)
}
