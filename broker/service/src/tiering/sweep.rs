//! Deletes the objects that no catalog will need again. Only the controller sweeps, from a catalog
//! that it has written.
//!
//! The [heads](thalweg_storage::Head) in that catalog tell which objects are needed. During the
//! hold after a [take-over](super::take_overs), no records are swept.
//!
//! | object | decision |
//! |---|---|
//! | any, during the hold after a take-over | keep |
//! | a [take-over](super::take_overs) has spared it | keep |
//! | the catalog lists it, from the log start on | keep |
//! | above the log start, while a listed object is missing: it may have the last copy of those records | keep |
//! | of a later leader epoch than the catalog's | keep |
//! | of the catalog's epoch, from the remote end on: the leader may still commit it | keep |
//! | any other, also of a deleted topic | delete |
//!
//! Such an object is never needed again, so a late request or a deposed controller does no harm. Of
//! the catalogs and of the copies of the schemas, the newest few stay. Unknown folders are only
//! counted.
//!
//! The object with the log start loses its deleted records, by the same rules. A temporary file is
//! deleted once two sweeps of the whole store have seen it, or many sweeps for orders. Reads no
//! clock and starts no task.

mod partition;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::{Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};
use thalweg_safeguards::invariant;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{
    CATALOG_FOLDER, ObjectName, SCHEMAS_FOLDER, Thinning, partition_folder,
};
use thalweg_tiering::{Chain, Objects, RemoteError, Store, StoreError};

#[cfg(test)]
pub(super) use self::partition::is_decided;
use thalweg_cluster::{
    Catalog, CatalogName, ControllerRequest, ERASURE_SINCE, ErasedCopy, Image, Ownership,
};

use self::partition::{Examined, examine};
use super::catalogs::{find_ownership, names_in, read_catalog, store_catalog};
use super::take_overs::TakeOvers;
use super::thinning::{ObjectThinner, ThinningThread};

/// The number of catalogs, and of copies of the schemas, that stay up to the catalog of a sweep.
pub const VERSIONS_KEPT: usize = 4;

/// The deletions after one check of the newest catalog.
const BATCH_MAX: usize = 256;

const DELETIONS_AT_ONCE: usize = 8;

/// The sweeps for orders that must see a temporary file before it counts as abandoned. They come
/// seconds apart, and a slow write takes minutes.
const SIGHTINGS_MIN: u32 = 60;

#[derive(Clone, Copy, Debug)]
pub struct SweepOptions {
    /// How long nothing is deleted after a take-over.
    pub hold: Duration,
    /// Every so many sweeps list a partition even if it can have no needless objects.
    pub listing_period: usize,
    pub thread: ThinningThread,
}

/// The part of the store that a sweep visits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SweepScope {
    All,
    /// The partitions whose orders wait for the store. Such a sweep needs no delay.
    Orders,
    /// A topic whose old objects an erasure waits for, also without the delay.
    Topic(TopicId),
}

impl SweepScope {
    /// The partitions of [`Orders`](Self::Orders).
    pub fn ordered(image: &Image) -> impl Iterator<Item = TopicPartition> {
        let partitions = image.erasures().orders().map(|(topic_partition, _)| topic_partition);
        partitions.filter(|partition| image.awaited_copies(*partition).contains(&ErasedCopy::Store))
    }
}

/// The result of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sweep {
    pub deleted_objects: u64,
    /// The objects that have lost their deleted records, and their new size.
    pub rewritten_objects: u64,
    pub rewritten_bytes: u64,
    /// Objects that the catalog lists, and that the store lacks.
    pub missing_objects: u64,
    /// The partitions of the missing objects.
    pub incomplete: Vec<TopicPartition>,
    pub spared_objects: u64,
    pub unknown_folders: u64,
    /// Why it has ended early, or skipped a partition or an object.
    pub problem: Option<String>,
}

impl Sweep {
    /// The request that makes the disks keep the records of the incomplete partitions.
    pub fn report(&self, image: &Image) -> Option<ControllerRequest> {
        let mut partitions = self.incomplete.clone();
        // Leave out the partitions that are reported already: after a new report, the check that
        // their leader has begun could no longer clear the suspicion.
        partitions.retain(|topic_partition| {
            image.tiering().head(*topic_partition).is_some_and(|head| head.suspicion.is_none())
        });
        let is_news = !partitions.is_empty();
        is_news.then_some(ControllerRequest::SuspectObjects { partitions, reads_records: false })
    }
}

/// The sweeps of one controller. Drop it after a cancelled sweep.
#[derive(Debug)]
pub struct Sweeper {
    options: SweepOptions,
    take_overs: TakeOvers,
    /// Whether the hold applied when the current or last sweep began.
    was_held: bool,
    /// The partitions in which the last sweep has left nothing to do.
    examined: BTreeMap<TopicPartition, Examined>,
    /// Whether the metadata version allowed rewrites when the current or last sweep began.
    may_rewrite: bool,
    /// The catalogs from which sweeps without the delay have worked. An older catalog lists objects
    /// that they have deleted.
    ahead: BTreeMap<TopicPartition, CatalogName>,
    /// The temporary files in the last listing of each partition that had any, with their
    /// sightings.
    temporary: BTreeMap<TopicPartition, BTreeMap<String, u32>>,
}

impl Sweeper {
    pub fn new(options: SweepOptions) -> Self {
        Self {
            options,
            take_overs: TakeOvers::default(),
            was_held: false,
            examined: BTreeMap::new(),
            may_rewrite: false,
            ahead: BTreeMap::new(),
            temporary: BTreeMap::new(),
        }
    }

    /// The end of the hold after the last take-over before the catalog `own`, which may have
    /// passed.
    pub async fn hold_end(
        &mut self,
        store: &dyn Store,
        own: CatalogName,
    ) -> Result<Option<TimestampMs>, StoreError> {
        if !self.take_overs.is_current(own) {
            self.take_overs = TakeOvers::read(store, own).await?;
        }
        Ok(self.take_overs.hold_end(self.options.hold))
    }

    /// Sweeps the store once. `image` returns the current metadata. Without a time, a hold
    /// continues.
    ///
    /// Boxed, so that it is compiled once, and not for each caller.
    pub fn sweep<'a>(
        &'a mut self,
        objects: &'a Objects,
        catalog: &'a Catalog,
        image: &'a (dyn Fn() -> Arc<Image> + Sync),
        now: Option<TimestampMs>,
        scope: SweepScope,
    ) -> BoxFuture<'a, Sweep> {
        Box::pin(async move {
            let is_held = match self.hold_end(&**objects.store(), catalog.label().name).await {
                Ok(end) => end.is_some_and(|end| now.is_none_or(|now| now < end)),
                Err(error) => {
                    return Sweep { problem: Some(error.to_string()), ..Sweep::default() };
                }
            };
            let may_rewrite = image().metadata_version() >= ERASURE_SINCE;
            if (self.was_held, self.may_rewrite) != (is_held, may_rewrite) {
                self.examined.clear();
            }
            self.was_held = is_held;
            self.may_rewrite = may_rewrite;
            let batch = Vec::new();
            let mut run = Run {
                sweeper: self,
                objects,
                catalog,
                image,
                scope,
                batch,
                result: Sweep::default(),
            };
            let swept = match scope {
                SweepScope::All => run.sweep_store().await,
                SweepScope::Orders => run.sweep_ordered().await,
                SweepScope::Topic(id) => run.sweep_requested(id).await,
            };
            if let Err(problem) = swept {
                run.result.problem = Some(problem);
            }
            for deletion in std::mem::take(&mut run.batch) {
                run.postpone(&deletion);
            }
            run.result
        })
    }

    /// Holds after each sweep. Visits all partitions, so only tests and the simulator call it.
    pub fn check_invariants(&self) -> Result<(), Violation> {
        let SweepOptions { hold, listing_period, .. } = self.options;
        let has_hold = self.take_overs.hold_end(hold).is_some();
        invariant!(has_hold || !self.was_held, "only a take-over holds the sweep", hold);
        for (topic_partition, examined) in &self.examined {
            examined.check_invariants(*topic_partition, listing_period)?;
        }
        self.take_overs.check_invariants()
    }
}

struct Deletion {
    key: String,
    partition: Option<TopicPartition>,
}

/// The state of one sweep.
struct Run<'a> {
    sweeper: &'a mut Sweeper,
    objects: &'a Objects,
    catalog: &'a Catalog,
    image: &'a (dyn Fn() -> Arc<Image> + Sync),
    scope: SweepScope,
    /// The deletions that have not succeeded yet.
    batch: Vec<Deletion>,
    result: Sweep,
}

impl Run<'_> {
    async fn sweep_store(&mut self) -> Result<(), String> {
        self.check_ownership().await?;
        if let Err(error) = self.mend_catalog().await {
            self.result.problem = Some(error.to_string());
        }
        let saved = self.catalog.image();
        self.sweeper
            .examined
            .retain(|topic_partition, _| saved.partition(*topic_partition).is_some());
        self.sweeper.ahead.retain(|_, name| *name > self.catalog.label().name);
        self.sweep_versions(CATALOG_FOLDER).await?;
        // The whole folder of a tiered topic may be missing.
        let mut topics: BTreeSet<_> = saved.tiered_topics().map(|topic| topic.id).collect();
        for folder in self.objects.store().list("").await.map_err(in_words)?.folders {
            match (folder.as_str(), folder.parse::<TopicId>()) {
                (CATALOG_FOLDER, _) => {}
                (SCHEMAS_FOLDER, _) => self.sweep_versions(SCHEMAS_FOLDER).await?,
                (_, Ok(topic)) => topics.extend([topic]),
                (_, Err(_)) => self.result.unknown_folders += 1,
            }
        }
        for topic in topics {
            self.sweep_topic(topic).await?;
        }
        self.flush().await
    }

    async fn sweep_ordered(&mut self) -> Result<(), String> {
        self.check_ownership().await?;
        let ordered: Vec<_> = SweepScope::ordered(&(self.image)()).collect();
        for topic_partition in ordered {
            self.sweep_ahead(topic_partition).await?;
        }
        self.flush().await
    }

    async fn sweep_requested(&mut self, id: TopicId) -> Result<(), String> {
        self.check_ownership().await?;
        let saved = self.catalog.image();
        if let Some(topic) = saved.topic(id) {
            for topic_partition in topic.partition_ids() {
                self.sweep_ahead(topic_partition).await?;
            }
        } else if saved.was_deleted(id) {
            self.sweep_deleted(id).await?;
        }
        self.flush().await
    }

    async fn sweep_ahead(&mut self, topic_partition: TopicPartition) -> Result<(), String> {
        self.sweeper.examined.remove(&topic_partition);
        self.sweeper.ahead.insert(topic_partition, self.catalog.label().name);
        self.sweep_partition(topic_partition).await
    }

    /// A quiet cluster writes no further catalog, so it must not keep a damaged one.
    async fn mend_catalog(&self) -> Result<(), StoreError> {
        let store = &**self.objects.store();
        let Some(Err(damage)) = read_catalog(store, self.catalog.label().name).await? else {
            return Ok(());
        };
        tracing::warn!(%damage, "writing the catalog again");
        store_catalog(store, self.catalog.label().name, self.catalog.encode()).await
    }

    /// Sweeps a folder whose objects have the names of catalogs.
    async fn sweep_versions(&mut self, folder: &str) -> Result<(), String> {
        let own = self.catalog.label().name;
        let mut names = names_in(&**self.objects.store(), folder).await.map_err(in_words)?;
        names.retain(|name| *name <= own);
        let older = names.len().saturating_sub(VERSIONS_KEPT);
        for (name, next) in names.iter().zip(names.iter().skip(1)).take(older) {
            let is_held = self.sweeper.was_held && name.era() < own.era();
            let is_last_of_era = name.era() < next.era();
            let is_kept = folder == CATALOG_FOLDER && self.sweeper.take_overs.keeps(*name);
            if !is_held && !is_last_of_era && !is_kept {
                self.delete(Deletion { key: format!("{folder}/{name}"), partition: None }).await?;
            }
        }
        Ok(())
    }

    async fn sweep_topic(&mut self, id: TopicId) -> Result<(), String> {
        let saved = self.catalog.image();
        if let Some(topic) = saved.topic(id) {
            for topic_partition in topic.partition_ids() {
                if !self.sweeper.ahead.contains_key(&topic_partition) {
                    self.sweep_partition(topic_partition).await?;
                }
            }
        } else if saved.was_deleted(id) {
            self.sweep_deleted(id).await?;
        } else {
            let now = (self.image)();
            let is_newer = now.topic(id).is_some() || now.was_deleted(id);
            self.result.unknown_folders += u64::from(!is_newer);
        }
        Ok(())
    }

    async fn sweep_deleted(&mut self, topic: TopicId) -> Result<(), String> {
        let store = &**self.objects.store();
        for index in store.list(&topic.to_string()).await.map_err(in_words)?.folders {
            let Ok(index) = index.parse() else { continue };
            let topic_partition = TopicPartition::new(topic, PartitionIndex::new(index));
            if self.scope != SweepScope::All {
                self.sweeper.ahead.insert(topic_partition, self.catalog.label().name);
            }
            let listing = store.list(&partition_folder(topic_partition)).await.map_err(in_words)?;
            self.delete_objects(topic_partition, listing.object_sizes().into_keys().collect())
                .await?;
            self.delete_temporary(topic_partition, listing.temporary).await?;
        }
        Ok(())
    }

    async fn sweep_partition(&mut self, topic_partition: TopicPartition) -> Result<(), String> {
        let last = self.sweeper.examined.remove(&topic_partition);
        let last = last.filter(|last| !last.is_listing_due(self.sweeper.options.listing_period));
        let findings =
            examine(self.objects, self.catalog, topic_partition, last).await.map_err(in_words)?;
        self.result.missing_objects += findings.missing_objects;
        self.result.incomplete.extend((findings.missing_objects > 0).then_some(topic_partition));
        self.result.problem = findings.problem.or(self.result.problem.take());
        self.sweeper.examined.extend(findings.examined.map(|examined| (topic_partition, examined)));
        let swept = async {
            self.delete_objects(topic_partition, findings.needless).await?;
            self.delete_temporary(topic_partition, findings.temporary).await?;
            match findings.to_thin {
                Some(chain) => self.thin_first(&chain).await,
                None => Ok(()),
            }
        };
        let swept = swept.await;
        if swept.is_err() {
            self.sweeper.examined.remove(&topic_partition);
        }
        swept
    }

    /// Removes the records below the log start from the first object.
    async fn thin_first(&mut self, chain: &Chain) -> Result<(), String> {
        let Sweeper { was_held, may_rewrite, options, .. } = *self.sweeper;
        if was_held || !may_rewrite || chain.log_start == Offset::ZERO {
            return Ok(());
        }
        let partition = chain.partition;
        let first = match self.objects.find(chain, chain.log_start).await {
            Ok(trailer) => trailer.object,
            Err(RemoteError::Store(error)) => return Err(in_words(error)),
            // The comparison with the listing reports a missing object.
            Err(_) => return Ok(()),
        };
        if self.sweeper.take_overs.spares_part(partition, &first.name) {
            return Ok(());
        }
        let thinning = Thinning::below(chain.log_start);
        let thinner =
            ObjectThinner { objects: self.objects, partition, thinning, thread: options.thread };
        let thinned = match thinner.has_named(&first).await {
            Ok(false) => return Ok(()),
            Ok(true) => {
                self.check_ownership().await?;
                thinner.rewrite(&first).await
            }
            Err(error) => Err(error),
        };
        match thinned {
            Ok(bytes) => {
                self.result.rewritten_objects += u64::from(bytes.is_some());
                self.result.rewritten_bytes += bytes.unwrap_or(0);
            }
            Err(RemoteError::Store(error)) if error.is_transient() => return Err(in_words(error)),
            Err(error) => {
                self.result.problem = Some(format!("deleted records stay in the store: {error}"));
                self.sweeper.examined.remove(&partition);
            }
        }
        Ok(())
    }

    /// A file that few sweeps have seen may belong to a write that is under way.
    async fn delete_temporary(
        &mut self,
        topic_partition: TopicPartition,
        files: Vec<String>,
    ) -> Result<(), String> {
        let earlier = self.sweeper.temporary.remove(&topic_partition).unwrap_or_default();
        let weight = match self.scope {
            SweepScope::All => SIGHTINGS_MIN / 2,
            SweepScope::Orders | SweepScope::Topic(_) => 1,
        };
        let seen = files.into_iter().map(|file| {
            let sightings = earlier.get(&file).copied().unwrap_or(0) + weight;
            (file, sightings)
        });
        let (old, new): (BTreeMap<_, _>, BTreeMap<_, _>) =
            seen.partition(|(_, sightings)| *sightings >= SIGHTINGS_MIN);
        if !new.is_empty() {
            self.sweeper.examined.remove(&topic_partition);
            self.sweeper.temporary.insert(topic_partition, new);
        }
        for file in old.into_keys() {
            let key = format!("{}/{file}", partition_folder(topic_partition));
            self.delete(Deletion { key, partition: Some(topic_partition) }).await?;
        }
        Ok(())
    }

    async fn delete_objects(
        &mut self,
        topic_partition: TopicPartition,
        names: Vec<ObjectName>,
    ) -> Result<(), String> {
        for name in names {
            if self.sweeper.take_overs.spares(topic_partition, &name) {
                self.result.spared_objects += 1;
                // The next sweep counts them again.
                self.sweeper.examined.remove(&topic_partition);
            } else if !self.sweeper.was_held {
                self.delete(Deletion {
                    key: name.key(topic_partition),
                    partition: Some(topic_partition),
                })
                .await?;
            }
        }
        Ok(())
    }

    async fn delete(&mut self, deletion: Deletion) -> Result<(), String> {
        self.batch.push(deletion);
        if self.batch.len() >= BATCH_MAX { self.flush().await } else { Ok(()) }
    }

    async fn flush(&mut self) -> Result<(), String> {
        if !self.batch.is_empty() {
            self.check_ownership().await?;
        }
        while !self.batch.is_empty() {
            let count = self.batch.len().min(DELETIONS_AT_ONCE);
            let next: Vec<_> = self.batch.drain(..count).collect();
            let requests: Vec<_> =
                next.iter().map(|object| self.objects.store().delete(&object.key)).collect();
            let mut outage = None;
            for (deletion, deleted) in next.iter().zip(join_all(requests).await) {
                let Err(error) = deleted else {
                    self.result.deleted_objects += 1;
                    continue;
                };
                self.postpone(deletion);
                // After another error the sweep goes on: a retention policy of the bucket may hold
                // only this object.
                self.result.problem = Some(error.to_string());
                outage = outage.or(error.is_transient().then_some(error));
            }
            outage.map_or(Ok(()), |error| Err(in_words(error)))?;
        }
        Ok(())
    }

    /// Leaves a deletion to the next sweep.
    fn postpone(&mut self, deletion: &Deletion) {
        if let Some(topic_partition) = deletion.partition {
            self.sweeper.examined.remove(&topic_partition);
        }
    }

    async fn check_ownership(&self) -> Result<(), String> {
        let found = find_ownership(&**self.objects.store(), self.image).await;
        if found.map_err(in_words)?.1 == Ownership::Owner {
            return Ok(());
        }
        Err("the newest catalog in the store is not this cluster's".to_owned())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "an argument of `map_err`")]
fn in_words(error: StoreError) -> String {
    error.to_string()
}

#[cfg(test)]
mod tests {
    use thalweg_safeguards::invariants::panic_on_this_thread;

    use super::*;

    #[test]
    #[should_panic(expected = "only a take-over holds the sweep")]
    fn hold_without_a_take_over_is_a_violation() {
        panic_on_this_thread();
        let options = SweepOptions {
            hold: Duration::from_secs(1),
            listing_period: 1,
            thread: ThinningThread::Current,
        };
        Sweeper { was_held: true, ..Sweeper::new(options) }.check_invariants().unwrap();
    }
}
