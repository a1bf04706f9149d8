//! Remembers from one fetch of a connection to the next which partitions are *idle*: without
//! records at the consumer's position.
//!
//! A consumer names the same partitions again and again, and most of them are idle. So the watches
//! for their changes outlast a fetch, and the result for an idle partition is repeated without a
//! visit to that partition.
//!
//! ```text
//!     unknown -> idle:    a read finds no records
//!     idle    -> unknown: the partition reports a change, or five seconds have passed
//!     any     -> gone:    no fetch has named the partition for long, or the connection has no
//!                         memory left
//! ```
//!
//! A *place* is the index of a partition's entry in the fetch request.
//!
//! Knows nothing of rights, which each fetch checks anew. Invariant: an idle result equals the
//! result of another read.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::task::Waker;
use std::time::Duration;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{BrokerId, Isolation, LeaderEpoch, Offset, TopicPartition};
use tokio::time::Instant;

use crate::partition::{Changes, Fetched, Partition, Watch, Watched};

/// A partition is forgotten if this many fetches in a row have not named it.
const UNNAMED_FETCHES_MAX: u64 = 256;

/// All partitions are read again after this time, so that a change without a notification would
/// only be late.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The memory for one partition: its slot, its entry in the index, and its registration.
const PARTITION_BYTES: usize = size_of::<Slot>() + 128;

/// The state of a connection between its fetches. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct StandingFetch(Arc<Mutex<Option<Box<WatchedPartitions>>>>);

impl StandingFetch {
    /// Takes the state for one fetch. A fetch that overlaps another fetch of its connection begins
    /// without knowledge.
    #[expect(clippy::unnecessary_box_returns, reason = "the same box comes back after the fetch")]
    pub(super) fn take(&self) -> Box<WatchedPartitions> {
        let mut watched = self.0.locked().take().unwrap_or_default();
        watched.fetches += 1;
        let now = Instant::now();
        if watched.trusted_until.is_none_or(|until| until <= now) {
            watched.trusted_until = Some(now + IDLE_MAX);
            watched.slots.iter_mut().for_each(|slot| slot.idle = None);
        }
        watched
    }

    /// Keeps the state of a fetch that has ended.
    pub(super) fn keep(&self, mut watched: Box<WatchedPartitions>) {
        if watched.fetches.is_multiple_of(UNNAMED_FETCHES_MAX) {
            watched.forget_unnamed();
        }
        *self.0.locked() = Some(watched);
    }

    /// The memory of the state; `None` if there is no state, or a fetch has taken it.
    pub(crate) fn memory_bytes(&self) -> Option<usize> {
        self.0.locked().as_ref().map(|watched| watched.slots.capacity() * PARTITION_BYTES)
    }

    pub(crate) fn clear(&self) {
        *self.0.locked() = None;
    }
}

/// The parts of a request that decide the result for a partition without records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) offset: Offset,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) last_epoch: LeaderEpoch,
    pub(super) isolation: Isolation,
    pub(super) preferred_replica: Option<BrokerId>,
}

#[derive(Debug, Default)]
pub(super) struct WatchedPartitions {
    changes: Arc<Changes>,
    slots: Vec<Slot>,
    index: HashMap<TopicPartition, usize>,
    /// The slot that was found last.
    cursor: usize,
    /// The number of the present fetch.
    fetches: u64,
    /// The end of all idle results.
    trusted_until: Option<Instant>,
}

/// One partition on this broker.
#[derive(Debug)]
pub(super) struct Slot {
    at: TopicPartition,
    watch: Watch,
    idle: Option<(Position, Fetched)>,
    /// The last fetch that has named the partition, and the last place in that fetch.
    named: (u64, usize),
}

impl Slot {
    /// The result of a read at `position`, if the partition is known to have no records there.
    pub(super) fn idle_at(&self, position: Position) -> Option<Fetched> {
        let (_, fetched) = self.idle.as_ref().filter(|(known, _)| *known == position)?;
        Some(fetched.without_records())
    }

    /// Ends the wait in [`WatchedPartitions::changed`].
    pub(super) fn waker(&self) -> Waker {
        self.watch.waker()
    }

    pub(super) fn set_idle(&mut self, position: Position, fetched: &Fetched) {
        self.idle = Some((position, fetched.without_records()));
    }

    /// Returns the place at which the same fetch has named the partition before.
    fn name(&mut self, fetch: u64, place: usize) -> Option<usize> {
        let (earlier_fetch, earlier_place) = std::mem::replace(&mut self.named, (fetch, place));
        (earlier_fetch == fetch).then_some(earlier_place)
    }
}

impl WatchedPartitions {
    /// Waits until a partition may have changed.
    pub(super) async fn changed(&self) {
        self.changes.woken().await;
    }

    /// Notes that the present fetch names a watched partition at `place`. Also returns the previous
    /// place of the same partition.
    pub(super) fn name(
        &mut self,
        at: TopicPartition,
        place: usize,
    ) -> Option<(&Slot, Option<usize>)> {
        let fetch = self.fetches;
        let slot = self.find(at)?;
        let earlier = slot.name(fetch, place);
        Some((slot, earlier))
    }

    /// Has the next change of the partition reported. Call this before each read.
    pub(super) fn watch(&mut self, partition: &Arc<Partition>) -> &mut Slot {
        let at = partition.at();
        let watch = || Watch::new(partition, Watched::Commits, &self.changes);
        let index = *self.index.entry(at).or_insert_with(|| {
            self.slots.push(Slot { at, watch: watch(), idle: None, named: (0, 0) });
            self.slots.len() - 1
        });
        let slot = &mut self.slots[index];
        if !slot.watch.is_of(partition) {
            slot.watch = watch();
        }
        slot.watch.rearm();
        slot.idle = None;
        slot
    }

    /// Ends the idleness of the partitions that have changed, and of the `doubted` partitions,
    /// which another broker may lead by now. Returns the last place of each in the present fetch.
    pub(super) fn take_changed(
        &mut self,
        doubted: impl Iterator<Item = TopicPartition>,
    ) -> Vec<usize> {
        let fetch = self.fetches;
        let mut places = Vec::new();
        for at in self.changes.take().into_iter().chain(doubted) {
            let Some(slot) = self.find(at) else { continue };
            slot.idle = None;
            places.extend((slot.named.0 == fetch).then_some(slot.named.1));
        }
        places
    }

    /// Clients keep the order of their partitions, or rotate it. So the next slot is tried before
    /// the index.
    fn find(&mut self, at: TopicPartition) -> Option<&mut Slot> {
        let is_next = self.slots.get(self.cursor + 1).is_some_and(|next| next.at == at);
        self.cursor = if is_next { self.cursor + 1 } else { *self.index.get(&at)? };
        self.slots.get_mut(self.cursor)
    }

    fn forget_unnamed(&mut self) {
        let count = self.slots.len();
        let fetch = self.fetches;
        self.slots.retain(|slot| fetch - slot.named.0 < UNNAMED_FETCHES_MAX);
        if self.slots.len() < count {
            self.slots.shrink_to_fit();
            self.index = self.slots.iter().zip(0..).map(|(slot, index)| (slot.at, index)).collect();
        }
    }
}
