//! All that the verdict of an attach rests on, as plain values.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use thalweg_cluster::{Attachment, Catalog, CatalogName, Image, TopicSettings};
use thalweg_config::TopicOverrides;
use thalweg_protocol::{Offset, PartitionIndex, TopicName, TopicPartition};
use thalweg_registry::Registry;
use thalweg_storage::object::PendingMarker;
use thalweg_verdicts::Subject;

use crate::tiering::{HiddenRange, KeptRecords, PartitionFacts};

#[derive(Default)]
pub(super) struct Facts {
    pub(super) take_over: bool,
    /// Whether the user has confirmed that no producer writes, by accepting `writable`.
    pub(super) are_producers_stopped: bool,
    /// The result of the dry run at the controller, which knows only the heads.
    pub(super) plan: Attachment,
    pub(super) partitions: Vec<PartitionFacts>,
    /// The records that the newest catalog lists, and that the continued catalog lacks.
    pub(super) abandoned: Vec<HiddenRange>,
    /// The expired, missing and abandoned records that the names of the objects show.
    pub(super) listings: Vec<Check<Vec<HiddenRange>>>,
    pub(super) adoption: Adoption,
}

/// A search in the objects of one partition.
pub(super) struct Check<T> {
    pub(super) topic: TopicName,
    pub(super) topic_partition: TopicPartition,
    pub(super) result: Result<T, Unfinished>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Unfinished {
    #[error("a request to the store has failed")]
    Failed,
    #[error("the time has run out")]
    TimedOut,
    #[error("there are too many ranges")]
    TooLong,
}

/// The facts that only an adopted catalog has. The default has no findings.
#[derive(Default)]
pub(super) struct Adoption {
    pub(super) topics: TopicChanges,
    pub(super) schemas: SchemaFacts,
    pub(super) kept: KeptRecords,
    /// The markers that the objects show, if the catalog is too old to list them.
    pub(super) markers: Vec<Check<Vec<PendingMarker>>>,
    /// Whether the catalog's cluster is protected, and this broker checks no rights.
    pub(super) opens_records: bool,
}

#[derive(Default)]
pub(super) struct SchemaFacts {
    /// The newer copies that are damaged or missing, each with the reason.
    pub(super) damaged: Vec<(CatalogName, String)>,
    pub(super) blocker: Option<SchemaBlocker>,
    /// The schemas in the store, unless there is a blocker.
    pub(super) restorable: Option<Arc<Registry>>,
    /// The number of their versions that this cluster lacks.
    pub(super) missing_versions: usize,
}

pub(super) enum SchemaBlocker {
    /// The store has no schemas, and the catalog's cluster had another registry than this cluster.
    OtherRegistry,
    /// `_schemas` is a mirror, or does not belong to the built-in registry.
    ForeignTopic,
    /// An id or a version has another schema here.
    Conflict(String),
}

/// The differences between this cluster's topics and those of the catalog, in words.
#[derive(Default)]
pub(super) struct TopicChanges {
    /// Whether the catalog lacks the default retention of its cluster.
    pub(super) lacks_retention: bool,
    /// The settings that stay against the catalog.
    pub(super) safer: Vec<String>,
    /// The name of each setting that changes, with its topic and both values.
    pub(super) changed: Vec<(String, String)>,
    /// The topics that have more partitions here.
    pub(super) grown: Vec<String>,
}

impl<T> Check<T> {
    pub(super) fn subject(&self) -> Subject {
        partition_subject(&self.topic, self.topic_partition.partition)
    }
}

impl Adoption {
    /// In the form of an order.
    pub(super) fn pending_markers(&self) -> Vec<(TopicPartition, Vec<PendingMarker>)> {
        let found = self.markers.iter().filter_map(|check| {
            let markers = check.result.as_ref().ok().filter(|markers| !markers.is_empty())?;
            Some((check.topic_partition, markers.clone()))
        });
        found.collect()
    }
}

impl TopicChanges {
    pub(super) fn of(catalog: &Catalog, image: &Image, defaults: &TopicOverrides) -> Self {
        let mut changes = Self { lacks_retention: !catalog.tells_retention(), ..Self::default() };
        for stored in catalog.image().tiered_topics() {
            let Some(topic) = image.topic(stored.id) else { continue };
            let name = &topic.name;
            for (setting, value) in catalog.safer_settings(stored, image) {
                changes.safer.push(format!("{name} has {setting}={value}"));
            }
            let before = values_of(&TopicSettings::of(topic, defaults));
            let after = values_of(&TopicSettings::adopted(catalog, stored, image, defaults));
            let added = after.keys().filter(|setting| !before.contains_key(*setting));
            for setting in before.keys().chain(added) {
                let old = before.get(setting).map_or("unset", String::as_str);
                let new = after.get(setting).map_or("unset", String::as_str);
                if old != new {
                    changes.changed.push((setting.clone(), format!("{name} from {old} to {new}")));
                }
            }
            let own = topic.partitions.len();
            let listed = stored.partitions.len();
            if own > listed {
                changes.grown.push(format!("{name} has {own} instead of {listed}"));
            }
        }
        changes
    }
}

fn values_of(settings: &TopicSettings) -> BTreeMap<String, String> {
    let described = settings.sources.describe().into_iter();
    described.map(|setting| (setting.key.to_owned(), setting.value)).collect()
}

pub(super) fn partition_subject(topic: &TopicName, partition: PartitionIndex) -> Subject {
    Subject::Partition { topic: topic.to_string(), partition: partition.get().cast_unsigned() }
}

pub(super) fn records_subject(
    topic: &TopicName,
    partition: PartitionIndex,
    offsets: &Range<Offset>,
) -> Subject {
    Subject::Records {
        topic: topic.to_string(),
        partition: partition.get().cast_unsigned(),
        offsets: offsets.start.get()..offsets.end.get(),
    }
}
