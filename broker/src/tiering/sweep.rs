//! Deletes the objects that no catalog will need again. Only the controller sweeps, from a catalog that it has written.
//!
//! | object | decision |
//! |---|---|
//! | the catalog lists it, from the log start on | keep |
//! | of a later leader epoch than the catalog's | keep |
//! | of the catalog's epoch, from the remote end on: the leader may still commit it | keep |
//! | any other, also of a deleted topic, and each older catalog | delete |
//!
//! Such an object is never needed again, so a late request or a deposed controller does no harm. Unknown folders and missing
//! objects are only counted. Reads no clock and starts no task.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use thalweg_remote::{Chain, Listing, Objects};
use thalweg_storage::Head;
use thalweg_storage::object::{CATALOG_FOLDER, ObjectName, partition_folder};

use super::catalogs::find_ownership;
use crate::cluster::{Catalog, CatalogName, Image, Ownership};

/// The deletions after one check of the newest catalog.
const BATCH_MAX: usize = 256;

const DELETIONS_AT_ONCE: usize = 8;

/// The result of a sweep.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sweep {
    pub deleted_objects: u64,
    /// Objects that the catalog lists, and that the store lacks.
    pub missing_objects: u64,
    pub unknown_folders: u64,
    /// Why it has ended early, or skipped a partition or an object.
    pub problem: Option<String>,
}

/// Sweeps the whole store once. `image` returns the current metadata.
pub async fn sweep(
    objects: &Objects,
    catalog: &Catalog,
    image: &(dyn Fn() -> Arc<Image> + Sync),
) -> Sweep {
    let mut sweeper =
        Sweeper { objects, catalog, image, batch: Vec::new(), result: Sweep::default() };
    if let Err(problem) = sweeper.run().await {
        sweeper.result.problem = Some(problem);
    }
    sweeper.result
}

struct Sweeper<'a> {
    objects: &'a Objects,
    catalog: &'a Catalog,
    image: &'a (dyn Fn() -> Arc<Image> + Sync),
    /// The keys that wait for their deletion.
    batch: Vec<String>,
    result: Sweep,
}

impl Sweeper<'_> {
    async fn run(&mut self) -> Result<(), String> {
        self.check_ownership().await?;
        let own = self.catalog.label().name;
        for listed in self.list(CATALOG_FOLDER).await?.objects {
            if let Some(older) = CatalogName::parse(&listed.name).filter(|name| *name < own) {
                self.delete(older.key()).await?;
            }
        }
        for folder in self.list("").await?.folders {
            if let Ok(topic) = folder.parse() {
                self.sweep_topic(topic, &folder).await?;
            } else if folder != CATALOG_FOLDER {
                self.result.unknown_folders += 1;
            }
        }
        self.flush().await
    }

    async fn sweep_topic(&mut self, topic: TopicId, folder: &str) -> Result<(), String> {
        let saved = self.catalog.image();
        let is_deleted = saved.topic(topic).is_none();
        if is_deleted && !saved.was_deleted(topic) {
            let now = (self.image)();
            let is_newer = now.topic(topic).is_some() || now.was_deleted(topic);
            self.result.unknown_folders += u64::from(!is_newer);
            return Ok(());
        }
        for index in self.list(folder).await?.folders {
            let Ok(index) = index.parse() else { continue };
            let at = TopicPartition::new(topic, PartitionIndex::new(index));
            let listed = self.list(&partition_folder(at)).await?.objects;
            let mut names: Vec<_> =
                listed.iter().filter_map(|it| ObjectName::parse(&it.name)).collect();
            if !is_deleted {
                names = self.needless(at, names).await;
            }
            for name in names {
                self.delete(name.key(at)).await?;
            }
        }
        Ok(())
    }

    /// Reads the list of the partition only if the names do not show which objects it has.
    async fn needless(
        &mut self,
        at: TopicPartition,
        mut names: Vec<ObjectName>,
    ) -> Vec<ObjectName> {
        let Some(epoch) = self.catalog.leader_epoch(at) else { return Vec::new() };
        let head = self.catalog.image().tiering().head(at).unwrap_or(Head::at(Offset::ZERO));
        names.retain(|name| is_decided(name, epoch, &head));
        let Some(chain) = Chain::of(at, &head) else { return names };
        let is_inside =
            |name: &&ObjectName| name.end > head.log_start && name.first < head.remote_end;
        let mut needed: BTreeSet<ObjectName> = names.iter().filter(is_inside).copied().collect();
        if !is_chain(&needed, &chain) {
            let listed = match self.objects.all(&chain).await {
                Ok(listed) => listed,
                Err(error) => {
                    self.result.problem = Some(format!("partition {at} is skipped: {error}"));
                    return Vec::new();
                }
            };
            let missing = listed.iter().filter(|object| !needed.contains(&object.name));
            self.result.missing_objects += missing.count() as u64;
            needed = listed.iter().map(|object| object.name).collect();
        }
        names.retain(|name| !needed.contains(name));
        names
    }

    async fn list(&self, folder: &str) -> Result<Listing, String> {
        self.objects.store().list(folder).await.map_err(|error| error.to_string())
    }

    async fn delete(&mut self, key: String) -> Result<(), String> {
        self.batch.push(key);
        if self.batch.len() >= BATCH_MAX { self.flush().await } else { Ok(()) }
    }

    async fn flush(&mut self) -> Result<(), String> {
        let keys = std::mem::take(&mut self.batch);
        if !keys.is_empty() {
            self.check_ownership().await?;
        }
        for keys in keys.chunks(DELETIONS_AT_ONCE) {
            let requests: Vec<_> =
                keys.iter().map(|key| self.objects.store().delete(key)).collect();
            for deleted in join_all(requests).await {
                match deleted {
                    Ok(()) => self.result.deleted_objects += 1,
                    Err(error) if error.is_transient() => return Err(error.to_string()),
                    // A retention policy of the bucket may hold only this object.
                    Err(error) => self.result.problem = Some(error.to_string()),
                }
            }
        }
        Ok(())
    }

    async fn check_ownership(&self) -> Result<(), String> {
        let found = find_ownership(&**self.objects.store(), self.image).await;
        if found.map_err(|it| it.to_string())?.1 == Ownership::Owner {
            return Ok(());
        }
        Err("the newest catalog in the store is not this cluster's".to_owned())
    }
}

/// Whether an object can no longer join a head that has this epoch and remote end.
pub(super) fn is_decided(name: &ObjectName, epoch: LeaderEpoch, head: &Head) -> bool {
    let mut is_passed = name.first < head.remote_end;
    if planted(Defect::SweepPending) {
        is_passed = true;
    }
    let mut is_of_epoch = name.epoch == epoch;
    if planted(Defect::SweepLaterEpochs) {
        is_of_epoch = true;
    }
    name.epoch < epoch || is_of_epoch && is_passed
}

/// Whether the names lead from the log start to the last object, without a gap or an overlap.
fn is_chain(names: &BTreeSet<ObjectName>, chain: &Chain) -> bool {
    names.first().is_some_and(|first| first.first <= chain.log_start)
        && names.last() == Some(&chain.last.name)
        && names.iter().zip(names.iter().skip(1)).all(|(one, next)| one.end == next.first)
}
