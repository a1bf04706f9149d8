//! Loads and verifies the parts of one object, and caches trailers.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use thalweg_foundation::MutexExt;
use thalweg_protocol::{Offset, TopicPartition};
use thalweg_storage::checkpoint::Damage;
use thalweg_storage::object::{
    Block, BlockEntry, CATALOG_FOLDER, FOOTER_BYTES, ObjectName, ObjectRef, Trailer,
    partition_folder,
};

use super::error::RemoteError;
use crate::store::{Cause, Part, Store, StoreError};

/// A trailer that is loaded or being loaded.
type TrailerLoad = Shared<BoxFuture<'static, Result<Arc<Trailer>, RemoteError>>>;

pub(super) struct Loader {
    pub(super) store: Arc<dyn Store>,
    trailers: Mutex<Trailers>,
}

/// Drops the trailers that were not used for the longest time.
#[derive(Default)]
struct Trailers {
    bytes_max: usize,
    bytes: usize,
    uses: u64,
    /// Each load with the number of its last use, and its size.
    loads: BTreeMap<(TopicPartition, ObjectName), (TrailerLoad, u64, usize)>,
    by_use: BTreeMap<u64, (TopicPartition, ObjectName)>,
}

impl Trailers {
    fn remove(&mut self, key: &(TopicPartition, ObjectName)) -> Option<TrailerLoad> {
        let (load, used, bytes) = self.loads.remove(key)?;
        self.by_use.remove(&used);
        self.bytes -= bytes;
        Some(load)
    }

    fn insert(&mut self, key: (TopicPartition, ObjectName), load: TrailerLoad, bytes: usize) {
        (self.uses, self.bytes) = (self.uses + 1, self.bytes + bytes);
        self.loads.insert(key, (load, self.uses, bytes));
        self.by_use.insert(self.uses, key);
        while self.bytes > self.bytes_max
            && let Some((_, oldest)) = self.by_use.pop_first()
        {
            self.remove(&oldest);
        }
    }
}

impl Loader {
    pub(super) fn new(store: Arc<dyn Store>, bytes_max: usize) -> Self {
        Self { store, trailers: Mutex::new(Trailers { bytes_max, ..Trailers::default() }) }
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

    /// Whether the trailer is loaded or being loaded.
    pub(super) fn has_trailer(&self, partition: TopicPartition, object: &ObjectRef) -> bool {
        self.trailers.locked().loads.contains_key(&(partition, object.name))
    }

    pub(super) async fn block(
        &self,
        trailer: &Trailer,
        entry: &BlockEntry,
    ) -> Result<Block, RemoteError> {
        let key = trailer.object.name.key(trailer.partition);
        // The block must hold no more memory than its size. This copies the bytes only if they share their memory.
        let check =
            |bytes: Bytes| Block::new(trailer, entry, Vec::from(bytes).into_boxed_slice().into());
        load(&*self.store, key, entry.range.clone(), entry.offsets.clone(), check).await
    }

    /// Finds the object before `object` by its name, for the case that the list of `object` is damaged. Of several candidates,
    /// that of the latest leader was committed: no leader builds an object that ends at or below the remote end.
    pub(super) async fn predecessor(
        &self,
        partition: TopicPartition,
        object: &ObjectRef,
    ) -> Result<Option<Trailer>, StoreError> {
        let listing = self.store.list(&partition_folder(partition)).await?;
        let names = listing.objects.iter().filter_map(|it| ObjectName::parse(&it.name));
        let candidates =
            names.filter(|it| it.end == object.name.first && it.epoch <= object.name.epoch);
        let Some(name) = candidates.max_by_key(|it| it.epoch) else { return Ok(None) };
        let key = name.key(partition);
        let footer = self.store.get(&key, Part::Suffix(FOOTER_BYTES as u64)).await?;
        let Ok(length) = Trailer::length(&footer.bytes) else { return Ok(None) };
        let length = u64::from(length).min(footer.object_bytes);
        let trailer = Trailer::decode(&self.store.get(&key, Part::Suffix(length)).await?.bytes);
        Ok(trailer.ok().filter(|it| (it.partition, it.object.name) == (partition, name)))
    }
}

impl fmt::Debug for Loader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Loader").field("store", &self.store).finish_non_exhaustive()
    }
}

/// Refuses a trailer that belongs to another object.
pub(super) async fn load_trailer(
    store: &dyn Store,
    partition: TopicPartition,
    object: &ObjectRef,
) -> Result<Trailer, RemoteError> {
    let check = |bytes: Bytes| {
        let trailer = Trailer::decode(&bytes)?;
        if (trailer.partition, trailer.object) != (partition, *object) {
            let other = trailer.object.name.key(trailer.partition);
            return Err(Damage::Content(format!("it has the content of /{other}")));
        }
        Ok(trailer)
    };
    let range = object.bytes - u64::from(object.trailer_bytes)..object.bytes;
    load(store, object.name.key(partition), range, object.name.first..object.name.end, check).await
}

/// Loads a range of an object, and once more if `check` refuses the bytes. Damage costs the `offsets`.
pub(super) async fn load<T>(
    store: &dyn Store,
    key: String,
    range: Range<u64>,
    offsets: Range<Offset>,
    check: impl Fn(Bytes) -> Result<T, Damage>,
) -> Result<T, RemoteError> {
    let mut is_repeated = false;
    let problem = loop {
        let problem = match store.get(&key, Part::Range(range.clone())).await {
            Ok(content) => match check(content.bytes) {
                Ok(value) => return Ok(value),
                Err(damage) => damage.to_string(),
            },
            Err(error) if error.cause == Cause::Short => "it is too short".to_owned(),
            Err(error) if error.cause == Cause::Missing => {
                // In a wrong or unmounted store every object is missing. Consumers must not be told to skip them.
                if is_repeated && store.list(CATALOG_FOLDER).await?.objects.is_empty() {
                    return Err(StoreError { cause: Cause::NoCatalog, ..error }.into());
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
