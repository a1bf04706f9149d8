//! Loads and verifies the parts of one object, and caches trailers.
//!
//! Where the [list](thalweg_storage::object::ObjectList) of the earlier objects is unusable, the
//! previous object is searched by name (`names.rs`); those results are cached, too.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_safeguards::invariants::Violation;
use thalweg_safeguards::{MutexExt, invariant};
use thalweg_storage::checkpoint::CheckpointDamage;
use thalweg_storage::object::{
    AttachPoints, Block, BlockEntry, CATALOG_FOLDER, ObjectName, ObjectRef, Trailer,
    partition_folder,
};

use super::error::RemoteError;
use super::names;
use crate::checked::{Checked, Invariants, VISITED_MAX};
use crate::store::{ObjectRange, Store, StoreError, StoreErrorKind, StoreOperation};

/// The most results of searches by name that are kept.
const PREDECESSORS_MAX: usize = 16_384;

/// A trailer that is loaded or being loaded.
type TrailerLoad = Shared<BoxFuture<'static, Result<Arc<Trailer>, RemoteError>>>;

pub(super) struct Loader {
    pub(super) store: Arc<dyn Store>,
    trailers: Checked<Trailers>,
    /// A listing of a long history takes many requests.
    predecessors: Mutex<BTreeMap<Successor, Option<ObjectRef>>>,
}

/// An object whose predecessor was searched by name.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Successor {
    partition: TopicPartition,
    attach_points: AttachPoints,
    name: ObjectName,
}

struct CachedTrailer {
    load: TrailerLoad,
    /// Its key in `by_use`.
    last_use: u64,
    bytes: usize,
}

/// Drops the trailers that were not used for the longest time.
#[derive(Default)]
struct Trailers {
    bytes_max: usize,
    bytes: usize,
    uses: u64,
    loads: BTreeMap<(TopicPartition, ObjectName), CachedTrailer>,
    by_use: BTreeMap<u64, (TopicPartition, ObjectName)>,
}

impl Trailers {
    fn remove(&mut self, key: &(TopicPartition, ObjectName)) -> Option<TrailerLoad> {
        let CachedTrailer { load, last_use, bytes } = self.loads.remove(key)?;
        self.by_use.remove(&last_use);
        self.bytes -= bytes;
        Some(load)
    }

    fn insert(&mut self, key: (TopicPartition, ObjectName), load: TrailerLoad, bytes: usize) {
        self.uses += 1;
        self.bytes += bytes;
        self.loads.insert(key, CachedTrailer { load, last_use: self.uses, bytes });
        self.by_use.insert(self.uses, key);
        while self.bytes > self.bytes_max
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.remove(&oldest);
        }
    }
}

impl Invariants for Trailers {
    fn check_invariants(&self) -> Result<(), Violation> {
        let Self { bytes_max, bytes, .. } = *self;
        invariant!(bytes <= bytes_max, "trailers stay within their limit", bytes, bytes_max);
        let cached = self.loads.len();
        let ordered = self.by_use.len();
        invariant!(cached == ordered, "each trailer can be evicted", cached, ordered);
        if cached > VISITED_MAX {
            return Ok(());
        }

        let sizes: usize = self.loads.values().map(|trailer| trailer.bytes).sum();
        invariant!(bytes == sizes, "bytes = sizes of all trailers", bytes, sizes);
        for (key, CachedTrailer { last_use, .. }) in &self.loads {
            let is_ordered = self.by_use.get(last_use) == Some(key);
            invariant!(is_ordered, "trailers are ordered by their last use", key, last_use);
        }
        Ok(())
    }
}

impl Loader {
    pub(super) fn new(store: Arc<dyn Store>, bytes_max: usize) -> Self {
        let trailers = Checked::new(Trailers { bytes_max, ..Trailers::default() });
        Self { store, trailers, predecessors: Mutex::default() }
    }

    pub(super) fn check_invariants(&self) -> Result<(), Violation> {
        self.trailers.check_invariants()
    }

    /// Readers of the same trailer share its load.
    pub(super) async fn trailer(
        &self,
        partition: TopicPartition,
        object: ObjectRef,
    ) -> Result<Arc<Trailer>, RemoteError> {
        let key = (partition, object.name);
        let load = {
            let mut trailers = self.trailers.locked();
            let load = trailers.remove(&key).unwrap_or_else(|| {
                let store = Arc::clone(&self.store);
                async move { load_trailer(&*store, partition, &object).await.map(Arc::new) }
                    .boxed()
                    .shared()
            });
            // A decoded trailer is less than twice as large as its bytes.
            trailers.insert(key, load.clone(), 2 * object.trailer_bytes as usize + 512);
            load
        };
        let loaded = load.await;
        if loaded.is_err() {
            self.trailers.locked().remove(&key);
        }
        loaded
    }

    /// Call this when an object was stored again, which may have changed its trailer.
    pub(super) fn forget_trailer(&self, partition: TopicPartition, name: ObjectName) {
        self.trailers.locked().remove(&(partition, name));
    }

    pub(super) fn forget_trailers(&self, partition: TopicPartition) {
        let mut trailers = self.trailers.locked();
        let keys: Vec<_> =
            trailers.loads.keys().filter(|key| key.0 == partition).copied().collect();
        for key in &keys {
            trailers.remove(key);
        }
    }

    pub(super) fn forget_names(&self, partition: TopicPartition) {
        self.predecessors.locked().retain(|successor, _| successor.partition != partition);
    }

    /// Whether the trailer is loaded or being loaded.
    pub(super) fn has_trailer(&self, partition: TopicPartition, object: &ObjectRef) -> bool {
        self.trailers.locked().loads.contains_key(&(partition, object.name))
    }

    /// The object may have been rewritten since `trailer` was loaded. So bad bytes count as damage
    /// only if the store still has that trailer.
    pub(super) async fn block(
        &self,
        trailer: &Trailer,
        entry: &BlockEntry,
    ) -> Result<Block, RemoteError> {
        let block = load_block(&*self.store, trailer, entry).await;
        if entry.is_lost() || !matches!(block, Err(RemoteError::Damaged { .. })) {
            return block;
        }
        self.forget_trailer(trailer.partition, trailer.object.name);
        if planted(Defect::StaleTrailerIsDamage) {
            return block;
        }
        let current = match load_trailer(&*self.store, trailer.partition, &trailer.object).await {
            Ok(current) if current != *trailer => current,
            Err(error @ RemoteError::Store(_)) => return Err(error),
            _ => return block,
        };
        // A block with other offsets would let the reader skip records.
        let Some(entry) = current.blocks.iter().find(|it| it.offsets == entry.offsets) else {
            let key = trailer.object.name.key(trailer.partition);
            let detail = "it was stored again during the read";
            let cause = StoreErrorKind::Failed;
            return Err(StoreError::new(StoreOperation::Get, &key, cause, detail).into());
        };
        self.block_again(&current, entry).await
    }

    fn block_again<'a>(
        &'a self,
        trailer: &'a Trailer,
        entry: &'a BlockEntry,
    ) -> BoxFuture<'a, Result<Block, RemoteError>> {
        Box::pin(self.block(trailer, entry))
    }

    /// The last intact object before `successor`, by the names in the store.
    pub(super) async fn predecessor(
        &self,
        partition: TopicPartition,
        attach_points: &AttachPoints,
        successor: ObjectName,
    ) -> Result<Option<ObjectRef>, StoreError> {
        let key = Successor { partition, attach_points: *attach_points, name: successor };
        if let Some(known) = self.predecessors.locked().get(&key) {
            return Ok(*known);
        }
        let found = names::predecessor(&*self.store, partition, attach_points, successor).await?;
        let found = found.map(|trailer| trailer.object);
        let mut known = self.predecessors.locked();
        if known.len() >= PREDECESSORS_MAX {
            known.clear();
        }
        known.insert(key, found);
        Ok(found)
    }
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader").field("store", &self.store).finish_non_exhaustive()
    }
}

async fn load_block(
    store: &dyn Store,
    trailer: &Trailer,
    entry: &BlockEntry,
) -> Result<Block, RemoteError> {
    let key = trailer.object.name.key(trailer.partition);
    if entry.is_lost() {
        let problem = "it was stored again when these records were lost or deleted".to_owned();
        return Err(RemoteError::Damaged { key, offsets: entry.offsets.clone(), problem });
    }
    // The block must hold no more memory than its size. This copies the bytes only if they share
    // their memory.
    let check =
        |bytes: Bytes| Block::new(trailer, entry, Vec::from(bytes).into_boxed_slice().into());
    load(store, key, entry.range.clone(), entry.offsets.clone(), check).await
}

/// Refuses a trailer that belongs to another object.
pub(super) async fn load_trailer(
    store: &dyn Store,
    partition: TopicPartition,
    object: &ObjectRef,
) -> Result<Trailer, RemoteError> {
    let offsets = object.name.first..object.name.end;
    if object.is_hole() {
        let problem = "the folder has no intact object for these offsets".to_owned();
        return Err(RemoteError::Damaged { key: partition_folder(partition), offsets, problem });
    }
    let check = |bytes: Bytes| {
        let trailer = Trailer::decode(&bytes)?;
        let found = trailer.object;
        if (trailer.partition, found.name, found.bytes) != (partition, object.name, object.bytes) {
            let other = trailer.object.name.key(trailer.partition);
            return Err(CheckpointDamage::Content(format!("it has the content of /{other}")));
        }
        Ok(trailer)
    };
    let range = object.bytes - u64::from(object.trailer_bytes)..object.bytes;
    match load(store, object.name.key(partition), range, offsets, check).await {
        // An object that was stored again may have another size.
        Err(damaged @ RemoteError::Damaged { .. }) => {
            names::trailer_by_name(store, partition, object.name).await?.ok_or(damaged)
        }
        loaded => loaded,
    }
}

/// Loads a range of an object, and once more if `check` refuses the bytes. Damage costs the
/// `offsets`.
pub(super) async fn load<T>(
    store: &dyn Store,
    key: String,
    range: Range<u64>,
    offsets: Range<Offset>,
    check: impl Fn(Bytes) -> Result<T, CheckpointDamage>,
) -> Result<T, RemoteError> {
    let mut is_repeated = false;
    let problem = loop {
        let problem = match store.get(&key, ObjectRange::Range(range.clone())).await {
            Ok(content) => match check(content.bytes) {
                Ok(value) => return Ok(value),
                Err(damage) => damage.to_string(),
            },
            Err(error) if error.cause == StoreErrorKind::Short => "it is too short".to_owned(),
            Err(error) if error.cause == StoreErrorKind::Missing => {
                // In a wrong or unmounted store every object is missing. Consumers must not be told
                // to skip them.
                if is_repeated && store.list(CATALOG_FOLDER).await?.objects.is_empty() {
                    return Err(StoreError { cause: StoreErrorKind::NoCatalog, ..error }.into());
                }
                "it does not exist; an expiry rule of the bucket may have deleted it".to_owned()
            }
            Err(error) => return Err(error.into()),
        };
        if is_repeated {
            break problem;
        }
        is_repeated = true;
    };
    Err(RemoteError::Damaged { key, offsets, problem })
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{LeaderEpoch, PartitionIndex, TopicId};
    use thalweg_safeguards::invariants::panic_on_this_thread;

    use super::*;

    #[test]
    #[should_panic(expected = "each trailer can be evicted")]
    fn trailer_without_a_last_use_is_a_violation() {
        panic_on_this_thread();
        let partition = TopicPartition::new(TopicId::NONE, PartitionIndex::new(0));
        let name = ObjectName {
            first: Offset::ZERO,
            end: Offset::new(1),
            epoch: LeaderEpoch::FIRST,
            random: 0,
        };
        let load = std::future::pending::<Result<Arc<Trailer>, RemoteError>>();
        let mut trailers = Trailers { bytes_max: 100, ..Trailers::default() };
        trailers.insert((partition, name), load.boxed().shared(), 10);
        trailers.by_use.clear();
        trailers.check_invariants().unwrap();
    }
}
