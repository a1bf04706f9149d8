//! A catalog: the copy of the topics' metadata that the controller writes to the store.
//!
//! It has the format of a snapshot, with only the cluster's id, topics, deleted topic ids,
//! [heads](thalweg_storage::Head), the defaults that decide how long records are kept, and its own
//! name. It has no brokers, users or ACLs, and only tells whether the cluster has any. An object is
//! *saved* once a written catalog lists it, so within a catalog all objects count as saved.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_config::{
    DELETION_PROTECTION, Defaults, TopicConfig, TopicOverrides, asks_for_protection,
    missing_for_protection,
};
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_protocol::{BrokerId, LeaderEpoch, TopicPartition};
use thalweg_storage::Head;

use super::cluster_settings::{ClusterSettings, SettingEdit};
use super::entry_id::EntryId;
use super::image::{Configs, Image, Topic};
use super::record::{PENDING_MARKERS_SINCE, SAFE_DEFAULTS_SINCE};
use super::tiering::{CatalogName, KnownCatalog, StoreClaim, Tiering};
use crate::log::stored::{decode_snapshot, encode_snapshot};
use crate::log::stored_error::StoredError;

/// The setting that a catalog has if its cluster has users, ACLs or quotas.
const PROTECTED: &str = "protected";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Catalog {
    label: KnownCatalog,
    image: Image,
}

/// Why a catalog cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} in the store cannot be read: {reason}", name.key())]
pub struct CatalogError {
    name: CatalogName,
    reason: String,
}

impl Catalog {
    pub fn of(image: &Image, label: KnownCatalog) -> Self {
        let mut tiering = Tiering::default();
        for (topic_partition, head) in image.tiering.heads() {
            tiering.set_head(topic_partition, Some(saved(head)));
            tiering.set_pending_markers(
                topic_partition,
                image.tiering.pending_markers(topic_partition),
            );
        }
        tiering.set_claim(StoreClaim { written: Some(label), ..StoreClaim::default() });
        let image = Image {
            cluster: image.cluster,
            metadata_version: image.metadata_version,
            topics: image.topics.clone(),
            deleted: Arc::clone(&image.deleted),
            settings: Arc::new(catalog_settings(image)),
            tiering,
            ..Image::default()
        };
        Self { label, image }
    }

    /// The oldest copy of the schemas that explains all its records.
    pub fn schemas_copy(&self) -> Option<CatalogName> {
        self.image.tiering.claim().schemas_copy
    }

    #[must_use]
    pub fn with_schemas_copy(&self, schemas_copy: Option<CatalogName>) -> Self {
        let mut image = self.image.clone();
        image.tiering.set_claim(StoreClaim { schemas_copy, ..self.image.tiering.claim().clone() });
        Self { label: self.label, image }
    }

    pub fn encode(&self) -> Bytes {
        let index = self.image.index();
        let term = self.image.term();
        encode_snapshot(&self.image, EntryId { index, term, checksum: 0 })
    }

    /// Reads the object that the store has under `name`.
    pub fn decode(name: CatalogName, bytes: &Bytes) -> Result<Self, CatalogError> {
        let refuse = |reason| CatalogError { name, reason };
        let image = decode_snapshot(bytes).map_err(|error| refuse(in_words(error)))?.image;
        let label = image.tiering.claim().written.filter(|label| label.name == name);
        let label = label.ok_or_else(|| refuse("it was written under another name".to_owned()))?;
        if let Some((topic_partition, _)) =
            image.tiering.heads().find(|(_, head)| !head.is_consistent())
        {
            return Err(refuse(format!(
                "the head of partition {topic_partition} contradicts itself"
            )));
        }
        Ok(Self { label, image })
    }

    /// Its name and time.
    pub const fn label(&self) -> KnownCatalog {
        self.label
    }

    /// Its topics and heads.
    pub const fn image(&self) -> &Image {
        &self.image
    }

    /// The defaults of its cluster for retention. A catalog of 0.3.0 lacks them.
    fn defaults(&self) -> Option<TopicOverrides> {
        Some(self.image.settings().defaults(BrokerId::NONE).topics).filter(|it| !it.is_empty())
    }

    /// Whether its heads have their pending markers. Otherwise only the objects show them.
    pub const fn lists_markers(&self) -> bool {
        self.image.metadata_version >= PENDING_MARKERS_SINCE
    }

    /// Whether its cluster had users, ACLs or quotas. No catalog tells before metadata version 9.
    pub fn is_protected(&self) -> bool {
        self.image.settings().get(BrokerId::NONE, PROTECTED).is_some()
    }

    /// Whether it tells how long a topic that sets nothing keeps its records.
    pub fn tells_retention(&self) -> bool {
        self.defaults().is_some()
    }

    /// The defaults under which its topics continue. If the retention is unknown, they keep all
    /// records.
    pub fn defaults_in_force(&self) -> TopicOverrides {
        let unlimited = [("retention.ms".to_owned(), "-1".to_owned())];
        self.defaults().unwrap_or_else(|| TopicOverrides::stored(unlimited.into()))
    }

    /// The settings with which a topic that sets nothing keeps its records under `defaults` as it
    /// did in the catalog's cluster.
    pub(crate) fn retention_under(&self, defaults: &TopicOverrides) -> Configs {
        let current = retention_of(defaults);
        let mut settings = retention_of(&self.defaults_in_force());
        settings.retain(|name, value| current.get(name) != Some(value));
        settings
    }

    /// The settings in `image` that protect records better than those of the catalog's topic
    /// `stored`: higher limits of retention, the protection, and the lack of a consent to delete.
    /// An attachment keeps them, because an operator may have chosen them since.
    pub fn safer_settings(&self, stored: &Topic, image: &Image) -> Configs {
        let Some(topic) = image.topic(stored.id) else { return Configs::new() };
        let defaults = topic_defaults(image);
        let own = TopicConfig::resolve(&defaults, &topic.configs);
        let former = TopicConfig::resolve(&self.defaults_in_force(), &stored.configs);
        // A negative value means no limit.
        let bound = |limit: i64| u64::try_from(limit).unwrap_or(u64::MAX);
        let mut safer = Configs::new();
        for (name, limit, former_limit) in [
            ("retention.bytes", own.retention_bytes, former.retention_bytes),
            ("retention.ms", own.retention_ms, former.retention_ms),
        ] {
            // A default from before the topic was tiered says nothing about the store.
            let applies = topic.is_tiered() || topic.configs.contains_key(name);
            if applies && bound(limit) > bound(former_limit) {
                safer.insert(name.to_owned(), limit.to_string());
            }
        }
        let consents =
            TopicConfig::resolve(&defaults, &stored.configs).remote_log_delete_on_disable;
        if consents && !own.remote_log_delete_on_disable {
            safer.insert("remote.log.delete.on.disable".to_owned(), "false".to_owned());
        }
        if asks_for_protection(&topic.configs) && !stored.configs.contains_key(DELETION_PROTECTION)
        {
            safer.insert(DELETION_PROTECTION.to_owned(), "true".to_owned());
            let mut adopted = Configs::clone(&stored.configs);
            adopted.extend(safer.clone());
            safer.extend(missing_for_protection(&self.defaults_in_force(), &adopted));
        }
        safer
    }

    /// The leader epoch of a partition; `None` if the catalog lacks the partition.
    pub fn leader_epoch(&self, topic_partition: TopicPartition) -> Option<LeaderEpoch> {
        self.image.partition(topic_partition).map(|partition| partition.leader_epoch)
    }

    /// Whether a new catalog of `image` would tell an attachment or a sweep nothing new. Replicas
    /// and ISRs do not count.
    pub fn is_current(&self, image: &Image) -> bool {
        let epochs = |topic: &Topic| -> Vec<LeaderEpoch> {
            topic.partitions.iter().map(|partition| partition.leader_epoch).collect()
        };
        let is_same = |(old, new): (&Arc<Topic>, &Arc<Topic>)| {
            old.name == new.name
                && old.configs == new.configs
                && old.factor == new.factor
                && epochs(old) == epochs(new)
        };
        let mut changed = image.changed_topics(&self.image);
        let heads =
            image.tiering.heads().map(|(topic_partition, head)| (topic_partition, saved(head)));
        image.tiering.claim().written == Some(self.label)
            && self.image.deleted == image.deleted
            && *self.image.settings == catalog_settings(image)
            && changed.all(|topic| topic.old.zip(topic.new).is_some_and(is_same))
            && self.image.tiering.heads().eq(heads)
    }
}

/// The settings that decide which records a topic keeps if it sets nothing.
fn retention_of(defaults: &TopicOverrides) -> Configs {
    TopicConfig::resolve(defaults, &Configs::new()).retention()
}

fn topic_defaults(image: &Image) -> TopicOverrides {
    let of_controller = image.settings().defaults(image.controller());
    image.settings().applied_defaults(&of_controller).topics()
}

/// The defaults for retention that are in force, from the cluster and from the brokers' files, as
/// settings of the cluster; and [`PROTECTED`].
fn catalog_settings(image: &Image) -> ClusterSettings {
    let topics = TopicOverrides::stored(retention_of(&topic_defaults(image)));
    let mut settings = ClusterSettings::default();
    for (name, value) in (Defaults { auto_create_topics: None, topics }).entries() {
        settings.apply(&SettingEdit { broker: BrokerId::NONE, name, value: Some(value) });
    }
    if image.metadata_version >= SAFE_DEFAULTS_SINCE && !image.access().is_empty() {
        let value = Some(true.to_string());
        settings.apply(&SettingEdit { broker: BrokerId::NONE, name: PROTECTED.to_owned(), value });
    }
    settings
}

impl Image {
    /// The topic of the built-in schema registry, if the store gets its schemas.
    pub fn stored_registry(&self) -> Option<&Arc<Topic>> {
        self.topic_named(SCHEMAS_TOPIC).filter(|topic| topic.is_registry())
    }

    /// Whether the catalog that was begun last lists new records whose schemas the store may lack.
    pub fn catalog_awaits_schemas(&self) -> bool {
        let claim = self.tiering.claim();
        self.stored_registry().is_some()
            && claim.begun.last().is_some_and(|last| claim.schemas_stored != Some(last.name))
            && self
                .tiering
                .heads()
                .any(|(_, head)| head.last.is_some() && head.saved_end < head.begun_end)
    }
}

/// The head as a catalog stores it.
const fn saved(head: Head) -> Head {
    Head { begun_end: head.remote_end, saved_end: head.remote_end, suspicion: None, ..head }
}

fn in_words(error: StoredError) -> String {
    match error {
        StoredError::Damaged { reason, .. } => reason,
        StoredError::Format { found } => {
            format!("a later release has written it, in format {found}")
        }
        StoredError::Record { source, .. } => source.to_string(),
        StoredError::Replay { source, .. } => source.to_string(),
    }
}
