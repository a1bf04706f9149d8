//! Finds the places that may have records of some topics, and that no order of erasure covers.
//!
//! A replica checks its broker's disks before it confirms, and a leader the store. So the
//! *leftovers* are only the files that are kept for an operator, the disks and the store that
//! cannot be read, and what remains after a move, a purge, or the end of tiering or compaction.
//!
//! The metadata forgets the name of a purged topic once a namesake is purged, too. So the leftovers
//! of all purged topics are listed, each with its name if that is known.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use thalweg_cluster::{Image, Ownership, StoreProblem};
use thalweg_partition::{Directory, PartitionTable};
use thalweg_protocol::native::{DescribedLeftover, LeftoverKind};
use thalweg_protocol::{BrokerId, ErrorCode, PartitionIndex, TopicId, TopicPartition};
use thalweg_storage::object::{ObjectName, partition_folder};
use thalweg_storage::{LogDir, METADATA_FILE, PartitionMetadata};
use thalweg_tiering::{Chain, Objects, RemoteError, Store, StoreError, is_loss_mark};

use crate::api::remote::store::{in_time, objects, store_failed};
use crate::api::{Failure, Services};
use crate::tiering::find_ownership;

/// Stands for all partitions of a log directory, or of the store.
pub(in crate::api) const WHOLE_DIRECTORY: TopicPartition =
    TopicPartition::new(TopicId::NONE, PartitionIndex::new(-1));

const LISTINGS_AT_ONCE: usize = 8;

/// Blocks on the disks.
pub(super) fn on_disks(
    image: &Image,
    table: &PartitionTable,
    topics: &[TopicId],
) -> Vec<DescribedLeftover> {
    let offline = |path| leftover(image, LeftoverKind::OfflineDirectory, WHOLE_DIRECTORY, path);
    let mut found = Vec::new();
    for directory in table.directories() {
        let dir = directory.dir();
        let listed =
            (!dir.is_offline()).then(|| in_directory(image, directory, table.me(), topics));
        let listed = listed.and_then(Result::ok);
        found.extend(listed.unwrap_or_else(|| vec![offline(dir.path().display().to_string())]));
    }
    // A directory that was unusable at the start is not in the table.
    let registered = image.broker(table.me()).into_iter().flat_map(|me| &me.directories);
    let is_open = |id| table.directories().iter().any(|it| it.dir().directory_id() == id);
    let missing = registered.filter(|id| !is_open(**id));
    found.extend(missing.map(|id| offline(format!("the log directory with the id {id}"))));
    found.extend(once_compacted(image, table, topics));
    found
}

/// The followers of such a log may have values that no search finds on its leader.
fn once_compacted(
    image: &Image,
    table: &PartitionTable,
    topics: &[TopicId],
) -> Vec<DescribedLeftover> {
    let topics = topics.iter().filter_map(|id| image.topic(*id));
    let describe = |topic_partition| {
        let entry = image.partition(topic_partition)?;
        let partition = table.get(topic_partition).ok()?;
        let differs = entry.leader == table.me() && entry.replicas.len() > 1;
        let kind = LeftoverKind::FormerCompaction;
        (differs && partition.was_compacted())
            .then(|| leftover(image, kind, topic_partition, partition.to_string()))
    };
    topics.flat_map(|topic| topic.partition_ids()).filter_map(describe).collect()
}

fn in_directory(
    image: &Image,
    directory: &Directory,
    me: BrokerId,
    topics: &[TopicId],
) -> io::Result<Vec<DescribedLeftover>> {
    let dir = directory.dir();
    let at = |kind, topic_partition, path: &Path| {
        leftover(image, kind, topic_partition, path.display().to_string())
    };
    let mut found = Vec::new();
    let mut partitions = dir.stored_partitions()?;
    partitions.retain(|it| topics.contains(&it.topic) || is_purged(image, it.topic));
    for topic_partition in partitions {
        if image.partition(topic_partition).is_some_and(|entry| entry.replica(me).is_some()) {
            for path in dir.truncated_tails(topic_partition)? {
                found.push(at(LeftoverKind::TruncatedTail, topic_partition, &path));
            }
        } else if let Some(folder) = dir.any_folder_of(topic_partition) {
            found.push(at(LeftoverKind::FormerReplica, topic_partition, &folder));
        } else if !directory.erase_journal_below(dir.journal_mark(topic_partition)) {
            found.push(at(LeftoverKind::Journal, topic_partition, dir.path()));
        }
    }
    // Last, because the folder of a former replica may have been set aside meanwhile.
    for (topic_partition, path) in dir.folders()?.strays {
        let mut stray = at(LeftoverKind::StrayFolder, topic_partition, &path);
        if image.topic(topic_partition.topic).is_none() {
            // The metadata may have been lost, or may have forgotten the deletion.
            stray.former_name = stray.former_name.or_else(|| name_in_folder(dir, &path));
        } else if !topics.contains(&topic_partition.topic) {
            continue;
        }
        found.push(stray);
    }
    let journal = dir.damaged_journal();
    found.extend(journal.map(|it| at(LeftoverKind::DamagedJournal, WHOLE_DIRECTORY, &it)));
    Ok(found)
}

/// The name of the topic that a replica's folder has recorded.
pub(in crate::api) fn name_in_folder(dir: &LogDir, folder: &Path) -> Option<String> {
    let file = dir.fs().read_small(&folder.join(METADATA_FILE), PartitionMetadata::BYTES_MAX);
    Some(PartitionMetadata::decode(&file.ok()?).ok()?.name)
}

/// One leftover for each topic that has objects from before its purge or an end of its tiering.
pub(super) async fn in_store(
    services: &Services,
    image: &Image,
    topics: &[TopicId],
    timeout: Duration,
) -> Vec<DescribedLeftover> {
    if !image.uses_store() {
        return Vec::new();
    }
    match in_time(timeout, find_objects(services, image, topics)).await {
        Ok(partitions) => {
            let describe = |topic_partition: TopicPartition| {
                let path = format!("/{}", topic_partition.topic);
                leftover(image, LeftoverKind::Objects, topic_partition, path)
            };
            partitions.into_iter().map(describe).collect()
        }
        Err(failure) => {
            vec![leftover(image, LeftoverKind::UnreadableStore, WHOLE_DIRECTORY, failure.message)]
        }
    }
}

async fn find_objects(
    services: &Services,
    image: &Image,
    topics: &[TopicId],
) -> Result<Vec<TopicPartition>, Failure> {
    let objects = objects(services)?;
    let store = &**objects.store();
    let failed = |error| store_failed(&error);
    let folders = store.list("").await.map_err(failed)?.folders;
    let is_untiered =
        |id| topics.contains(&id) && image.topic(id).is_some_and(|it| !it.is_tiered());
    let mut stored: BTreeSet<TopicId> = folders.iter().filter_map(|it| it.parse().ok()).collect();
    stored.retain(|id| is_untiered(*id) || is_purged(image, *id));
    let mut listings = Vec::new();
    for topic in stored {
        listings.push(first_with_objects(store, topic));
    }
    let listings = stream::iter(listings).buffered(LISTINGS_AT_ONCE).boxed();
    let mut found: Vec<_> = listings.try_collect().await.map_err(failed)?;
    for topic in topics {
        let earlier = first_with_earlier_objects(objects, image, *topic).await;
        found.push(earlier.map_err(|it| Failure::new(ErrorCode::InvalidConfig, it.to_string()))?);
    }
    // An empty listing proves nothing if the folder is not mounted.
    let owner = find_ownership(store, &|| services.metadata.image()).await.map_err(failed)?.1;
    if owner == Ownership::Missing {
        let message = StoreProblem::NoCatalog.to_string();
        return Err(Failure::new(ErrorCode::InvalidConfig, message));
    }
    Ok(found.into_iter().flatten().collect())
}

async fn first_with_objects(
    store: &dyn Store,
    topic: TopicId,
) -> Result<Option<TopicPartition>, StoreError> {
    for index in store.list(&topic.to_string()).await?.folders {
        let Ok(index) = index.parse() else { continue };
        let topic_partition = TopicPartition::new(topic, PartitionIndex::new(index));
        let listing = store.list(&partition_folder(topic_partition)).await?;
        if !listing.object_sizes().is_empty() || !listing.temporary.is_empty() {
            return Ok(Some(topic_partition));
        }
    }
    Ok(None)
}

/// The partitions of a tiered topic whose last order has ended while tiering was off. No search
/// finds its records again, so a repeated erasure may give no order that would check the store.
pub(in crate::api) fn maybe_erased_without_store(
    image: &Image,
    topic: TopicId,
) -> Vec<TopicPartition> {
    let Some(topic) = image.topic(topic).filter(|it| it.is_tiered()) else { return Vec::new() };
    let was_erased = |topic_partition: &TopicPartition| {
        let ended = image.erasures().ended(*topic_partition);
        ended.last > 0 && !ended.with_store
    };
    topic.partition_ids().filter(was_erased).collect()
}

async fn first_with_earlier_objects(
    objects: &Objects,
    image: &Image,
    topic: TopicId,
) -> Result<Option<TopicPartition>, RemoteError> {
    let mut checks = Vec::new();
    for topic_partition in maybe_erased_without_store(image, topic) {
        checks.push(with_earlier_objects(objects, image, topic_partition));
    }
    let checks = stream::iter(checks).buffered(LISTINGS_AT_ONCE).boxed();
    let found: Vec<_> = checks.try_collect().await?;
    Ok(found.into_iter().flatten().next())
}

/// The partition, if it may have objects from before tiering was switched off. That begins a leader
/// epoch, so they are of an earlier epoch than all objects of the chain.
async fn with_earlier_objects(
    objects: &Objects,
    image: &Image,
    topic_partition: TopicPartition,
) -> Result<Option<TopicPartition>, RemoteError> {
    let Some(entry) = image.partition(topic_partition) else { return Ok(None) };
    let head = image.tiering().head(topic_partition);
    let in_chain = match head.and_then(|head| Chain::of(topic_partition, &head)) {
        Some(chain) => objects.uncached_view().all_with_holes(&chain).await?,
        None => Vec::new(),
    };
    let oldest = in_chain.iter().map(|it| it.name.epoch).min().unwrap_or(entry.leader_epoch);
    let folder = partition_folder(topic_partition);
    let listing = objects.store().list(&folder).await.map_err(RemoteError::Store)?;
    let files = listing.objects.iter().map(|listed| &listed.name).chain(&listing.temporary);
    let mut names = files.filter_map(|file| ObjectName::parse(file.split('#').next()?));
    Ok(names.any(|name| name.epoch < oldest && !is_loss_mark(&name)).then_some(topic_partition))
}

fn is_purged(image: &Image, topic: TopicId) -> bool {
    image.topic(topic).is_none() && image.was_deleted(topic)
}

fn leftover(
    image: &Image,
    kind: LeftoverKind,
    TopicPartition { topic, partition }: TopicPartition,
    path: String,
) -> DescribedLeftover {
    let name = is_purged(image, topic).then(|| image.last_name_of_deleted(topic)).flatten();
    DescribedLeftover { kind, topic, partition, former_name: name.map(ToString::to_string), path }
}
