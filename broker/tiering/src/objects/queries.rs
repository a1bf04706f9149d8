//! `Objects` finds, reads and verifies the objects of tiered partitions.
//!
//! A `Chain` names a partition's last object, through which all others are found. A
//! [hole](thalweg_storage::object::ObjectRef::hole) stands for offsets without an intact object.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, TimeRange, TimestampMs, TopicPartition};
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{
    Block, BlockEntry, BlockRead, ObjectList, ObjectName, ObjectRef, Trailer,
};
use thalweg_storage::{EpochEnd, LogSlice, Read, ReadError, TimedOffset};

use super::damage::KnownDamage;
use super::error::RemoteError;
use super::loader::{Loader, load, load_trailer};
use super::names::predecessor;
use super::times;
use super::walk::{Chain, Walk};
use super::writer::ObjectWriter;
use crate::store::{ConditionSupport, ObjectRange, Store, StoreError, StoreErrorKind};

/// The most blocks that one step of the search for an epoch's end tries to read.
const PROBES_MAX: usize = 16;

/// The most blocks that the verification of one object reads at a time.
const BLOCKS_AT_ONCE: usize = 4;

/// The result of the search for an epoch's end.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredEpochEnd {
    pub(crate) found: EpochEnd,
    /// Whether unreadable records were counted, so that the true end may be lower.
    pub(crate) is_guess: bool,
}

/// The objects in a store. Cheap to clone; clones share their cache of trailers.
#[derive(Clone, Debug)]
pub struct Objects {
    loader: Arc<Loader>,
    damage: Arc<KnownDamage>,
    support: Arc<ConditionSupport>,
}

/// The inputs of retention.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Oldest {
    /// Up to 256 consecutive objects, from the object with the log start on.
    pub objects: Vec<ObjectRef>,
    /// The size of the batches in all later objects.
    pub later_bytes: u64,
    pub later_objects: u64,
}

impl Oldest {
    /// The size of all batches in the store.
    pub fn bytes(&self) -> u64 {
        self.objects.iter().map(|object| object.batch_bytes).sum::<u64>() + self.later_bytes
    }
}

/// The part of an object that is verified.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Trailer,
    /// All bytes.
    Records,
}

impl Objects {
    pub fn new(store: Arc<dyn Store>, trailer_bytes_max: usize) -> Self {
        let loader = Arc::new(Loader::new(store, trailer_bytes_max));
        Self { loader, damage: Arc::default(), support: Arc::default() }
    }

    /// The same objects without the cache of trailers, which would hide damage.
    #[must_use]
    pub fn uncached_view(&self) -> Self {
        Self { loader: Arc::new(Loader::new(Arc::clone(self.store()), 0)), ..self.clone() }
    }

    pub fn known_damage(&self) -> &KnownDamage {
        &self.damage
    }

    pub fn store(&self) -> &Arc<dyn Store> {
        &self.loader.store
    }

    /// Checks the accounts of the cache of trailers.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        self.loader.check_invariants()
    }

    pub fn writer(&self) -> ObjectWriter {
        ObjectWriter { loader: Arc::clone(&self.loader), support: Arc::clone(&self.support) }
    }

    /// Drops the cached trailers of a partition whose objects were rewritten.
    pub fn forget(&self, partition: TopicPartition) {
        self.loader.forget_trailers(partition);
        self.loader.forget_names(partition);
    }

    /// Whether the store still lacks the last record that `mark` reports as lost (see `loss_mark`).
    /// False if that record is outside the chain.
    pub async fn confirms_loss(
        &self,
        chain: &Chain,
        mark: &ObjectName,
    ) -> Result<bool, RemoteError> {
        let last = mark.end.plus(-1);
        if !chain.contains(last) {
            return Ok(false);
        }
        match self.uncached_view().block_with(chain, last).await {
            Ok(_) | Err(RemoteError::Lost { .. }) => Ok(false),
            Err(RemoteError::Damaged { .. }) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Whether an object of which a listing shows `bytes` is truncated or overwritten. An object
    /// that was stored again may have another size than its list has, so its trailer decides.
    pub async fn has_wrong_size(
        &self,
        chain: &Chain,
        object: &ObjectRef,
        bytes: u64,
    ) -> Result<bool, RemoteError> {
        if bytes == object.bytes {
            return Ok(false);
        }
        match self.verify(chain.partition, chain.log_start, object, Depth::Trailer).await {
            Err(RemoteError::Damaged { .. }) => Ok(true),
            verified => verified.map(|()| false),
        }
    }

    /// The largest leader epoch that is not above `wanted`, and its end. Unreadable records count
    /// as records of `wanted` unless a block before them has a later epoch, so damage never passes
    /// as a truncation.
    pub(crate) async fn epoch_end(
        &self,
        chain: &Chain,
        wanted: LeaderEpoch,
    ) -> Result<StoredEpochEnd, StoreError> {
        // A binary search over the blocks: the epoch ends between `found.end` and `later`.
        let mut found = EpochEnd { epoch: wanted, end: chain.log_start };
        let mut later = chain.last.name.end;
        let mut is_guess = false;
        while found.end < later {
            let middle = found.end.plus((later.get() - found.end.get()) / 2);
            let (block, damage_end) = self.last_readable(chain, found.end, middle).await?;
            let from = found.end;
            for header in block.iter().flat_map(|block| block.headers_from(from)) {
                if header.leader_epoch > wanted {
                    later = later.min(header.base_offset);
                    break;
                }
                found = EpochEnd { epoch: header.leader_epoch, end: header.next_offset() };
            }
            if (found.end..later).contains(&middle) {
                // No readable batch has this offset.
                found.end = middle.next();
                if let Some(end) = damage_end {
                    found = EpochEnd { epoch: wanted, end: end.max(found.end) };
                    is_guess = true;
                }
            }
        }
        Ok(StoredEpochEnd { found, is_guess })
    }

    /// Searches backwards from `last` to `first` for a readable block. Also returns the end of the
    /// damage at `last`, if there is any.
    async fn last_readable(
        &self,
        chain: &Chain,
        first: Offset,
        last: Offset,
    ) -> Result<(Option<Block>, Option<Offset>), StoreError> {
        let mut probe = last;
        let mut damage_end = None;
        for _ in 0..PROBES_MAX {
            let block = self.block_with(chain, probe).await;
            let offsets = match block.inspect_err(|error| self.damage.note(chain.partition, error))
            {
                Ok(block) => return Ok((Some(block), damage_end)),
                Err(RemoteError::Store(error)) => return Err(error),
                Err(RemoteError::Damaged { offsets, .. } | RemoteError::Lost { offsets, .. }) => {
                    offsets
                }
            };
            damage_end = damage_end.or(Some(offsets.end));
            let start = offsets.start.min(probe);
            if start <= first {
                break;
            }
            probe = start.plus(-1);
        }
        Ok((None, damage_end))
    }

    /// Reads the trailer from the store, never from a cache.
    pub fn stored_trailer<'a>(
        &'a self,
        partition: TopicPartition,
        object: &'a ObjectRef,
    ) -> BoxFuture<'a, Result<Trailer, RemoteError>> {
        Box::pin(load_trailer(&**self.store(), partition, object))
    }

    /// The list that the next object gets.
    pub fn list_after<'a>(
        &'a self,
        chain: &'a Chain,
    ) -> BoxFuture<'a, Result<ObjectList, RemoteError>> {
        Box::pin(async move {
            if chain.last.name.first <= chain.log_start {
                return Ok(ObjectList::default().with(chain.last));
            }
            // A cached list may name objects that were lost, and have been replaced.
            match self.stored_trailer(chain.partition, &chain.last).await {
                // Damaged objects must not stop all later uploads. A list may begin at any object.
                Err(RemoteError::Damaged { .. }) => {
                    let before = predecessor(
                        &**self.store(),
                        chain.partition,
                        &chain.attach_points,
                        chain.last.name,
                    )
                    .await?;
                    let before =
                        before.filter(|trailer| trailer.object.name.end == chain.last.name.first);
                    Ok(before.map_or_default(|trailer| trailer.list()).with(chain.last))
                }
                loaded => Ok(loaded?.list()),
            }
        })
    }

    /// The list for an object that begins at `first`, within the chain.
    pub async fn list_before(
        &self,
        chain: &Chain,
        first: Offset,
    ) -> Result<ObjectList, RemoteError> {
        if first <= chain.log_start {
            return Ok(ObjectList::default());
        }
        let before = Walk::new(&self.loader, chain, first.plus(-1)).next().await?;
        match before.filter(|object| !object.is_hole() && object.name.end == first) {
            Some(last) => self.list_after(&Chain { last, ..*chain }).await,
            None => Ok(ObjectList::default()),
        }
    }

    pub async fn oldest(&self, chain: &Chain) -> Result<Oldest, RemoteError> {
        let mut walk = Walk::new(&self.loader, chain, chain.log_start);
        let mut oldest =
            Oldest { objects: walk.next().await?.into_iter().collect(), ..Oldest::default() };
        for entry in walk.ahead.iter().rev() {
            if entry.level == 0 && oldest.later_objects == 0 && oldest.objects.len() < 256 {
                oldest.objects.push(entry.last);
            } else {
                oldest.later_bytes += entry.batch_bytes;
                oldest.later_objects += entry.objects;
            }
        }
        Ok(oldest)
    }

    /// All objects from the log start on. Fails if a list is damaged, so that the sweep never
    /// relies on a guess.
    pub async fn all(&self, chain: &Chain) -> Result<Vec<ObjectRef>, RemoteError> {
        self.below(chain, chain.last.name.end).await
    }

    /// Like [`all`](Self::all), for the objects that end at or below `end`.
    pub async fn below(&self, chain: &Chain, end: Offset) -> Result<Vec<ObjectRef>, RemoteError> {
        Walk::new(&self.loader, chain, chain.log_start).strict().collect_below(end).await
    }

    /// Like [`all`](Self::all), but names replace damaged lists. The result may have holes.
    pub async fn all_with_holes(&self, chain: &Chain) -> Result<Vec<ObjectRef>, RemoteError> {
        self.loader.forget_names(chain.partition);
        Walk::new(&self.loader, chain, chain.log_start).collect_below(chain.last.name.end).await
    }

    /// The trailer of the object with `offset`, which must lie between the log start and the remote
    /// end.
    pub fn find<'a>(
        &'a self,
        chain: &'a Chain,
        offset: Offset,
    ) -> BoxFuture<'a, Result<Arc<Trailer>, RemoteError>> {
        Box::pin(async move {
            assert!(chain.contains(offset), "offset {offset} is not in {chain:?}");
            let mut object = Walk::new(&self.loader, chain, offset).next().await?;
            if object.is_some_and(|object| object.is_hole()) {
                // Somebody may have put the missing objects back.
                self.loader.forget_names(chain.partition);
                object = Walk::new(&self.loader, chain, offset).next().await?;
            }
            self.loader.trailer(chain.partition, object.expect("objects leave no gap")).await
        })
    }

    /// Looks at `count` objects from `from` on, and returns the first offset of each whose trailer
    /// is not cached.
    pub(crate) async fn uncached(&self, chain: &Chain, from: Offset, count: u64) -> Vec<Offset> {
        let mut walk = Walk::new(&self.loader, chain, from);
        let mut offsets = Vec::new();
        for _ in 0..count {
            // The reader will get the error when it arrives there.
            let Ok(Some(object)) = walk.next().await else { break };
            if !self.loader.has_trailer(chain.partition, &object) {
                offsets.push(object.name.first);
            }
        }
        offsets
    }

    /// Loads a block for this read alone. Brokers use the [`Cache`](crate::Cache).
    pub async fn read(&self, chain: &Chain, read: &BlockRead) -> Result<Read<LogSlice>, ReadError> {
        check_range(chain, read.from)?;
        let block = self.block_with(chain, read.from).await;
        block.map_err(|error| error.into_read_error(read.from))?.read(read)
    }

    /// Loads the block with `offset`, which the chain must contain.
    pub async fn block_with(&self, chain: &Chain, offset: Offset) -> Result<Block, RemoteError> {
        let trailer = self.find(chain, offset).await?;
        let entry =
            trailer.blocks_from(offset).first().ok_or_else(|| RemoteError::lost(&trailer))?;
        self.block(&trailer, entry).await
    }

    pub fn block<'a>(
        &'a self,
        trailer: &'a Trailer,
        entry: &'a BlockEntry,
    ) -> BoxFuture<'a, Result<Block, RemoteError>> {
        Box::pin(self.loader.block(trailer, entry))
    }

    /// Fails with the first error that [`find_errors`](Self::find_errors) returns.
    pub async fn verify(
        &self,
        partition: TopicPartition,
        from: Offset,
        object: &ObjectRef,
        depth: Depth,
    ) -> Result<(), RemoteError> {
        let errors = self.find_errors(partition, from, object, depth).await;
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Like [`verify`](Self::verify), but ignores the damage that is known to be beyond repair.
    pub async fn verify_repairable(
        &self,
        partition: TopicPartition,
        from: Offset,
        object: &ObjectRef,
        depth: Depth,
    ) -> Result<(), RemoteError> {
        let mut errors = self.find_errors(partition, from, object, depth).await;
        errors.retain(|error| !self.damage.is_beyond_repair(partition, error));
        errors.into_iter().next().map_or(Ok(()), Err)
    }

    /// Reads the object from the store, never from a cache, and returns all its damage from the
    /// offset `from` on. A failure of the store ends the search, and is among the errors.
    pub async fn find_errors(
        &self,
        partition: TopicPartition,
        from: Offset,
        object: &ObjectRef,
        depth: Depth,
    ) -> Vec<RemoteError> {
        let trailer = match self.stored_trailer(partition, object).await {
            Ok(trailer) => trailer,
            Err(error) => return vec![error],
        };
        let mut errors = Vec::new();
        for entries in trailer.blocks_from(from).chunks(BLOCKS_AT_ONCE) {
            let mut reads = Vec::new();
            for entry in entries {
                if depth == Depth::Records || entry.is_lost() {
                    reads.push(self.block(&trailer, entry));
                }
            }
            let blocks = join_all(reads).await;
            errors.extend(blocks.into_iter().filter_map(Result::err));
            if errors.iter().any(|error| matches!(error, RemoteError::Store(_))) {
                return errors;
            }
        }
        let Some(keys) = trailer.keys.filter(|_| depth == Depth::Records) else { return errors };
        // A damaged index costs no offset, because searches then scan the object.
        let name = object.name;
        let check = |run: Bytes| keys.verify(&run);
        let index =
            load(&**self.store(), name.key(partition), keys.range(), name.end..name.end, check);
        errors.extend(index.await.err());
        errors
    }

    pub(crate) async fn offset_at_time<F: Future<Output = Result<Arc<Block>, ReadError>>>(
        &self,
        chain: &Chain,
        time: TimestampMs,
        consumer: Option<Isolation>,
        block_at: impl Fn(Offset) -> F,
    ) -> Result<Option<TimedOffset>, ReadError> {
        times::first_at(&self.loader, chain, time, consumer, block_at).await
    }

    /// See [`times::candidates_end`].
    pub(super) async fn candidates_end(
        &self,
        chain: &Chain,
        offsets: &Range<Offset>,
        times: TimeRange,
    ) -> Result<Offset, RemoteError> {
        times::candidates_end(&self.loader, chain, offsets, times).await
    }

    pub(crate) async fn max_timestamp<F: Future<Output = Result<Arc<Block>, ReadError>>>(
        &self,
        chain: &Chain,
        block_at: impl Fn(Offset) -> F,
    ) -> Result<Option<TimedOffset>, ReadError> {
        times::largest(&self.loader, chain, block_at).await
    }

    /// The base offsets of the object's batches that may have one of the `wanted` keys, in rising
    /// order. `None` if the object must be scanned, because its index is absent or damaged.
    pub async fn batches_with_keys(
        &self,
        trailer: &Trailer,
        wanted: &[Bytes],
    ) -> Result<Option<Vec<Offset>>, StoreError> {
        let Some(keys) = trailer.keys else { return Ok(None) };
        let object = trailer.object.name.key(trailer.partition);
        let lookup = async {
            let [key] = wanted else {
                let run = self.store().get(&object, ObjectRange::Range(keys.range())).await?;
                return Ok(keys.batches(wanted, &run.bytes).ok());
            };
            let slot = self.store().get(&object, ObjectRange::Range(keys.slot_range(key))).await?;
            let Ok(bucket) = keys.bucket(key, &slot.bytes) else { return Ok(None) };
            let entries = match bucket.range() {
                range if range.is_empty() => Bytes::new(),
                range => self.store().get(&object, ObjectRange::Range(range)).await?.bytes,
            };
            Ok::<_, StoreError>(bucket.batches(&entries).ok())
        };
        match lookup.await {
            // The scan reports the damage.
            Err(error)
                if matches!(error.cause, StoreErrorKind::Missing | StoreErrorKind::Short) =>
            {
                Ok(None)
            }
            found => found,
        }
    }
}

/// Only the bounds in the metadata decide that an offset is out of range, never a missing object.
pub(crate) fn check_range(chain: &Chain, offset: Offset) -> Result<(), ReadError> {
    if chain.contains(offset) {
        return Ok(());
    }
    Err(ReadError::OutOfRange { offset, log_start: chain.log_start, log_end: chain.last.name.end })
}
