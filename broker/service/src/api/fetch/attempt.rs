//! Reads the partitions of a fetch. Most partitions of a large fetch are idle, so a partition
//! without records is read again only after it has changed.
//!
//! An *item* is one partition entry of the request. The woken partitions of a session become items,
//! too, with the [places](crate::api::standing_fetch) behind those of the request. An item is idle
//! if its offset is at the readable end. Records in the store of tiered topics are *loaded* into a
//! cache in the background.

use std::cell::Cell;

use thalweg_partition::{Fetched, Partition, PartitionError, PartitionTable, ReadRequest};
use thalweg_protocol::{ErrorCode, LeaderEpoch, TopicPartition};
use thalweg_tiering::{Cache, CacheUser};

use super::{FetchItem, Request, Response};
use crate::api::in_pool::ITEMS_AT_ONCE;
use crate::api::standing_fetch::{
    Position, ResponseClaim, StandingFetch, WatchedPartitions, Woken,
};
use crate::api::superseded::refuse_uncertain_leadership;
use crate::api::{Context, Failure, Guard, Operation, Services};
use crate::tiering::remote_reads;

/// The number of reads without records after which a fetch returns their last batches.
const EMPTIED_READS_MAX: usize = 1_000;

/// The latest read of each partition of a request.
pub(super) struct FetchAttempt {
    watched: Box<WatchedPartitions>,
    items: Vec<(TopicPartition, Result<Fetched, Failure>)>,
    links: Vec<Link>,
    /// The items that the request does not name.
    woken: Vec<FetchItem>,
    /// The places of the items that the next update reads: all that are not known to be idle.
    active: Vec<usize>,
    bytes: usize,
    failed: bool,
    cache: Option<Cache>,
    remote: Remote,
}

/// The part of the store in the latest reads. Later variants take precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Remote {
    Unused,
    /// A partition waits for a load, whose end counts as a change.
    Loading,
    /// A partition has records from the store. They end with their block, however long the fetch
    /// waits.
    Served,
}

/// Leads from a changed partition to all its places in the request, since a client may name a
/// partition several times.
#[derive(Clone, Copy)]
enum Link {
    /// The item's partition is not watched yet.
    Missing,
    First,
    After(usize),
}

/// Reads one partition. Returns `None` if the read would have to wait for the disk and must not.
type Reading = fn(&Partition, &ReadRequest) -> Result<Option<Fetched>, PartitionError>;

impl FetchAttempt {
    /// An attempt that has read nothing yet.
    pub(super) fn new(request: &Request, mut watched: Box<WatchedPartitions>) -> Self {
        let count = request.items.len();
        let mut items = Vec::with_capacity(count);
        let mut links = Vec::with_capacity(count);
        let mut active = Vec::new();
        // A notification comes a moment after its change, so a fetch that does not wait reads
        // everything.
        let waits = request.waits();
        for (place, item) in request.items.iter().enumerate() {
            let named = watched.name(item.partition, place);
            links.push(named.map_or(Link::Missing, |(_, earlier)| Link::after(earlier)));
            let idle =
                named.filter(|_| waits).and_then(|named| named.0.idle_at(position(request, item)));
            active.extend(idle.is_none().then_some(place));
            // A placeholder: the item is active, so the first update replaces it.
            let unread = || Failure::new(ErrorCode::Internal, String::new());
            items.push((item.partition, idle.ok_or_else(unread)));
        }
        let cache = None;
        let remote = Remote::Unused;
        let woken = Vec::new();
        Self { watched, items, links, woken, active, bytes: 0, failed: false, cache, remote }
    }

    /// Lets the attempt read records that only the store has.
    pub(super) fn with_cache(self, cache: Option<Cache>) -> Self {
        Self { cache, ..self }
    }

    /// Returns false if the reads would wait for the disk, or keep a worker thread from other
    /// connections for long. Then the attempt is incomplete until
    /// [`update_blocking`](Self::update_blocking).
    pub(super) fn update_now(&mut self, table: &PartitionTable, request: &Request) -> bool {
        self.add_changed(table, request);
        self.active.len() <= ITEMS_AT_ONCE && self.update(table, request, Partition::fetch_now)
    }

    pub(super) fn update_blocking(&mut self, table: &PartitionTable, request: &Request) {
        self.add_changed(table, request);
        let is_read =
            self.update(table, request, |partition, wanted| partition.fetch(wanted).map(Some));
        assert!(is_read, "a read that may block covers every partition");
    }

    fn add_changed(&mut self, table: &PartitionTable, request: &Request) {
        // Partitions that another broker may lead by now are read again, so that they are refused.
        let uncertain = table.uncertain_leaderships().get();
        let changed = self.watched.take_changed(uncertain.partitions.iter().copied());
        for woken in changed.woken {
            self.active.push(self.items.len());
            self.add_woken(woken);
        }
        for mut place in changed.places {
            self.active.push(place);
            while let Link::After(earlier) = self.links[place] {
                self.active.push(earlier);
                place = earlier;
            }
        }
        self.active
            .sort_unstable_by_key(|&place| (item_at(request, &self.woken, place).turn, place));
        self.active.dedup();
    }

    fn add_woken(&mut self, woken: Woken) {
        let Woken { topic_partition, position, claim, fetched } = woken;
        self.watched.name(topic_partition, self.items.len());
        self.links.push(Link::First);
        self.items.push((topic_partition, Ok(fetched)));
        self.woken.push(FetchItem {
            partition: topic_partition,
            leader_epoch: position.leader_epoch,
            last_epoch: position.last_epoch,
            offset: position.offset,
            bytes_max: claim.bytes_max,
            turn: claim.turn,
            preferred_replica: position.preferred_replica,
        });
    }

    /// Returns false if `reading` returns `None` for a partition.
    fn update(&mut self, table: &PartitionTable, request: &Request, reading: Reading) -> bool {
        self.bytes = 0;
        self.failed = false;
        self.remote = Remote::Unused;
        for index in 0..self.active.len() {
            let place = self.active[index];
            let Some(outcome) = self.read(table, request, place, reading).transpose() else {
                return false;
            };
            match &outcome {
                Ok(fetched) => self.bytes += fetched.bytes(),
                Err(_) => self.failed = true,
            }
            self.items[place].1 = outcome;
        }
        self.active.retain(|&place| {
            let item = item_at(request, &self.woken, place);
            !self.items[place].1.as_ref().is_ok_and(|fetched| is_idle(&item, fetched))
        });
        true
    }

    fn read(
        &mut self,
        table: &PartitionTable,
        request: &Request,
        place: usize,
        reading: Reading,
    ) -> Result<Option<Fetched>, Failure> {
        let item = &item_at(request, &self.woken, place);
        let wanted = self.wanted(request, item);
        let remote = Cell::new(self.remote);
        let fetched = table.ask(item.partition, |partition| {
            let slot = self.watched.watch(partition);
            if !remote_reads::check_history(self.cache.as_ref(), partition, &wanted, || {
                slot.waker()
            })? {
                remote.set(remote.get().max(Remote::Loading));
                // No records until the store has shown that the reader's position is valid.
                return reading(partition, &only_offsets(partition, wanted));
            }
            // A follower does not notify its readers of all changes that end its service, so only a
            // leader remembers an idle result.
            let leads = partition.leads_in(LeaderEpoch::FIRST);
            let read = |wanted: &ReadRequest| -> Result<Option<Fetched>, PartitionError> {
                let Some(mut fetched) = reading(partition, wanted)? else { return Ok(None) };
                let is_remote = fetched.remote().is_some();
                if is_remote {
                    let cache = self.cache.as_ref();
                    let user = CacheUser::Consumer;
                    remote_reads::fill(cache, partition, &mut fetched, user, &slot.waker())?;
                }
                if !request.accepts_empty_batches {
                    fetched.drop_empty_batches(wanted.offset);
                }
                if fetched.remote().is_some() {
                    remote.set(remote.get().max(Remote::Loading));
                } else if is_remote && fetched.bytes() > 0 {
                    remote.set(Remote::Served);
                }
                Ok(Some(fetched))
            };
            let fetched = match read(&wanted)? {
                Some(first) if request.accepts_gaps => skip_emptied(wanted, read, first)?,
                first => first,
            };
            Ok(fetched.map(|mut fetched| {
                fetched.preferred_replica = item.preferred_replica;
                if leads && is_idle(item, &fetched) {
                    slot.set_idle(position(request, item), &fetched);
                }
                fetched
            }))
        });
        self.remote = remote.get();
        if matches!(self.links[place], Link::Missing)
            && let Some((_, earlier)) = self.watched.name(item.partition, place)
        {
            self.links[place] = Link::after(earlier);
        }
        let fetched = fetched?;
        // Committed records are valid whoever leads now, but later ones may be on another broker.
        if fetched.as_ref().is_some_and(|fetched| is_idle(item, fetched)) {
            refuse_uncertain_leadership(table, item.partition)?;
        }
        Ok(fetched)
    }

    /// The read for an item, within the bytes that the earlier items have left.
    fn wanted(&self, request: &Request, item: &FetchItem) -> ReadRequest {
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

    /// Waits until an update may have another result.
    pub(super) async fn changed(&self) {
        self.watched.changed().await;
    }

    /// Whether the fetch has no reason to wait.
    pub(super) fn is_final(&self, request: &Request) -> bool {
        let has_enough = self.bytes >= request.bytes_min || request.wait_max.is_zero();
        self.failed
            || matches!(self.remote, Remote::Served)
            || has_enough && !self.awaits_load()
            || self.is_at_limit(request)
    }

    /// Whether a limit keeps further records out of the response, so that a wait would only delay
    /// the next fetch. One partition with a backlog suffices, even if others are idle.
    fn is_at_limit(&self, request: &Request) -> bool {
        // After a response without records, the client would send the same fetch again at once.
        if self.bytes == 0 {
            return false;
        }
        let mut full_items = 0;
        for &place in &self.active {
            let item = item_at(request, &self.woken, place);
            let Ok(fetched) = &self.items[place].1 else { continue };
            if fetched.is_partial(item.offset) {
                return true;
            }
            full_items += usize::from(fetched.bytes() >= item.bytes_max);
        }
        let are_all_full = full_items == self.items.len() && !self.watched.has_resting();
        are_all_full || self.bytes >= request.bytes_max
    }

    /// Whether the fetch has no records, but will have after a load from the store.
    pub(super) const fn awaits_load(&self) -> bool {
        self.bytes == 0 && matches!(self.remote, Remote::Loading)
    }

    pub(super) fn into_response(mut self, request: &Request, standing: &StandingFetch) -> Response {
        let resting = request.session.as_ref().map(|session| {
            let turns = self.rest_idle_items(request);
            let bookmark = standing.bookmark(&self.watched);
            Box::new(session.resting(turns, request.isolation, bookmark))
        });
        standing.keep(self.watched);
        Response { items: self.items, resting }
    }

    /// Returns the turns of the items that rest now. A failed item never rests.
    fn rest_idle_items(&mut self, request: &Request) -> Vec<u64> {
        let mut turns = Vec::new();
        for (item, (topic_partition, result)) in
            request.items.iter().chain(&self.woken).zip(&self.items)
        {
            let claim = ResponseClaim { turn: item.turn, bytes_max: item.bytes_max };
            if result.is_ok() && self.watched.rest(*topic_partition, position(request, item), claim)
            {
                turns.push(item.turn);
            }
        }
        turns
    }

    /// Checks the rights again, because records may have arrived after a revocation.
    pub(super) fn into_late_response(
        mut self,
        request: &Request,
        services: &Services,
        context: &Context,
    ) -> Response {
        if let Some(view) = Guard::new(services, context).view_to_check_again() {
            if request.session.as_ref().is_some_and(|session| !session.began_with(&view)) {
                for woken in self.watched.wake_all() {
                    self.add_woken(woken);
                }
            }
            for (topic_partition, result) in &mut self.items {
                if let Err(failure) = view.require_by_id(Operation::Read, topic_partition.topic) {
                    *result = Err(failure);
                }
            }
        }
        self.into_response(request, &context.standing_fetch)
    }
}

impl Link {
    fn after(earlier: Option<usize>) -> Self {
        earlier.map_or(Self::First, Self::After)
    }
}

fn item_at(request: &Request, woken: &[FetchItem], place: usize) -> FetchItem {
    match place.checked_sub(request.items.len()) {
        Some(index) => woken[index],
        None => request.items[place],
    }
}

const fn position(request: &Request, item: &FetchItem) -> Position {
    let FetchItem { offset, leader_epoch, last_epoch, preferred_replica, .. } = *item;
    Position { offset, leader_epoch, last_epoch, isolation: request.isolation, preferred_replica }
}

/// A read that returns no records, and does not judge the position of the reader.
fn only_offsets(partition: &Partition, wanted: ReadRequest) -> ReadRequest {
    ReadRequest {
        last_epoch: LeaderEpoch::UNCHECKED,
        offset: partition.high_watermark(),
        bytes_max: 0,
        at_least_one: false,
        ..wanted
    }
}

/// Whether the partition has no records for the item.
fn is_idle(item: &FetchItem, fetched: &Fetched) -> bool {
    item.offset >= fetched.readable_end()
}

/// Reads on while `fetched` has no records, or returns `None` if `reading` does. A read ends with
/// its segment, and compaction may empty many segments. librdkafka takes each response without
/// records for a record that is too large, and reports an error from the eleventh on.
fn skip_emptied(
    wanted: ReadRequest,
    reading: impl Fn(&ReadRequest) -> Result<Option<Fetched>, PartitionError>,
    mut fetched: Fetched,
) -> Result<Option<Fetched>, PartitionError> {
    let mut reads = 0;
    while let Some(offset) = fetched.next_if_emptied().filter(|it| *it < fetched.readable_end()) {
        // Only with the empty batches can the client fetch from that offset itself.
        let can_go_on = fetched.bytes() > 0;
        if can_go_on && reads >= EMPTIED_READS_MAX {
            break;
        }
        reads += 1;
        match reading(&ReadRequest { offset, last_epoch: LeaderEpoch::UNCHECKED, ..wanted }) {
            Ok(Some(further)) => fetched = further,
            Err(_) if can_go_on => break,
            other => return other,
        }
    }
    Ok(Some(fetched))
}

#[cfg(test)]
mod tests;
