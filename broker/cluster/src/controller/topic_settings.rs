//! The form in which the metadata stores a topic's settings.
//!
//! Most settings are stored as they were set. Two must not depend on the configuration of the
//! broker that reads them, because they decide when a record is committed and who has it:
//! `min.insync.replicas`, and `durability` if there are several replicas. Their names always hold
//! the value in force, and a second entry says where that value comes from:
//!
//! ```text
//! min.insync.replicas          1        in force: at most the number of replicas
//! min.insync.replicas:set      2        as it was set
//! durability                   synced   in force
//! durability:default           synced   the default when the topic was created, or when the
//!                                       setting was reset
//! ```
//!
//! Settings that were stored before metadata version 4 have no second entry, and are in normal
//! form. A value then counts as set if it differs from the default.

use thalweg_config::{
    AppliedDefaults, MirrorState, TopicConfig, TopicOverrides, TopicSources, missing_for_protection,
};
use thalweg_protocol::mirror::{MIRROR_END_EPOCH, MIRROR_SOURCE};

use super::Rules;
use crate::metadata::catalog::Catalog;
use crate::metadata::image::{Configs, Image, MIN_INSYNC_REPLICAS, Topic};

pub(super) const DURABILITY: &str = "durability";
pub(super) const FLUSH_MESSAGES: &str = "flush.messages";

/// The suffixes of the second entry.
const SET: &str = ":set";
const DEFAULT: &str = ":default";

/// The settings of a topic, separated by their sources.
#[derive(Clone, Debug)]
pub struct TopicSettings {
    pub sources: TopicSources,
}

impl TopicSettings {
    /// The settings of a topic that sets nothing, before it keeps any default.
    pub(super) fn new(topic_defaults: &TopicOverrides, internal: bool) -> Self {
        let broker =
            if internal { topic_defaults.for_internal_topics() } else { topic_defaults.clone() };
        Self { sources: TopicSources { broker, ..TopicSources::default() } }
    }

    /// Whether topics keep the default of this setting that they were created with.
    pub fn keeps_default(name: &str) -> bool {
        [MIN_INSYNC_REPLICAS, DURABILITY].contains(&name)
    }

    pub fn of(topic: &Topic, topic_defaults: &TopicOverrides) -> Self {
        Self::new(topic_defaults, topic.internal).read(&topic.configs, topic.replication_factor())
    }

    /// The settings of the catalog's topic `stored` once the cluster with this `image` has adopted
    /// the catalog. The former retention applies where the topic sets nothing. A
    /// `min.insync.replicas` that is derived from this cluster's replicas does not fall.
    pub fn adopted(
        catalog: &Catalog,
        stored: &Topic,
        image: &Image,
        topic_defaults: &TopicOverrides,
    ) -> Self {
        let mut settings = Self::of(stored, topic_defaults);
        let mut own = catalog.retention_under(topic_defaults);
        own.extend(Configs::clone(&settings.sources.own));
        own.extend(catalog.safer_settings(stored, image));
        // A catalog of this cluster that shows a mirror is older than the promotion. Undoing that
        // would leave our batches at offsets whose records a copier then skips.
        let state = image.topic(stored.id).map(|topic| topic.mirror().state);
        if let Some(MirrorState::Promoted { end_epoch }) = state
            && stored.is_mirror()
            && catalog.image().cluster() == image.cluster()
        {
            own.remove(MIRROR_SOURCE);
            own.insert(MIRROR_END_EPOCH.to_owned(), end_epoch.to_string());
            own.extend(missing_for_protection(topic_defaults, &own));
        }
        settings.sources.own = TopicOverrides::stored(own);
        if let Some(topic) = image.topic(stored.id).filter(|topic| topic.is_automatic()) {
            let current = Self::of(topic, topic_defaults);
            if current.derives_minimum() && settings.derives_minimum() {
                settings.raise_minimum(current.minimum());
            }
        }
        settings
    }

    /// The origins of a topic's settings, for a description.
    pub fn sources(topic: &Topic, defaults: &AppliedDefaults) -> TopicSources {
        defaults.attribute(Self::of(topic, &defaults.topics()).sources)
    }

    /// Like [`sources`](Self::sources), for a client's topic that has `stored` in the metadata.
    pub fn sources_of_stored(
        stored: &Configs,
        replicas: usize,
        defaults: &AppliedDefaults,
    ) -> TopicSources {
        defaults.attribute(Self::new(&defaults.topics(), false).read(stored, replicas).sources)
    }

    fn read(mut self, stored: &Configs, replicas: usize) -> Self {
        self.keep_defaults(replicas);
        let mut own = stored.clone();
        let kept = &mut self.sources.kept;
        for name in [MIN_INSYNC_REPLICAS, DURABILITY] {
            if let Some(default) = own.remove(&format!("{name}{DEFAULT}")) {
                own.remove(name);
                kept.insert(name.to_owned(), default);
            } else if let Some(set) = own.remove(&format!("{name}{SET}")) {
                own.insert(name.to_owned(), set);
            } else if own.get(name) == kept.get(name) {
                own.remove(name);
            }
        }
        kept.retain(|name, _| !own.contains_key(name));
        self.sources.own = TopicOverrides::stored(own);
        self
    }

    /// Fixes the defaults that a topic with `replicas` replicas must keep, unless it has them or
    /// sets them. A later change of the broker's defaults then changes no topic without the checks
    /// of `topic alter`.
    pub(super) fn keep_defaults(&mut self, replicas: usize) {
        let TopicSources { broker, kept, own, .. } = &mut self.sources;
        let minimum = broker.get(MIN_INSYNC_REPLICAS).cloned();
        let minimum = minimum.unwrap_or_else(|| Rules::insync_replicas_min(replicas).to_string());
        kept.entry(MIN_INSYNC_REPLICAS.to_owned()).or_insert(minimum);
        if replicas > 1 {
            let durability = TopicConfig::resolve(broker, &Configs::new()).durability;
            kept.entry(DURABILITY.to_owned()).or_insert_with(|| durability.to_string());
        }
        kept.retain(|name, _| !own.contains_key(name));
    }

    /// `min.insync.replicas` as it was set, or its default. It may exceed the number of replicas.
    pub fn minimum(&self) -> usize {
        usize::try_from(self.sources.resolve().min_insync_replicas).unwrap_or(1)
    }

    /// Whether the topic itself sets `min.insync.replicas`.
    pub(super) fn sets_minimum(&self) -> bool {
        self.sources.own.contains_key(MIN_INSYNC_REPLICAS)
    }

    /// Whether `min.insync.replicas` is derived from the number of replicas: neither the topic nor
    /// the broker sets it.
    pub(super) fn derives_minimum(&self) -> bool {
        !self.sets_minimum() && !self.sources.broker.contains_key(MIN_INSYNC_REPLICAS)
    }

    /// Replaces a lower `min.insync.replicas` by the default `minimum`.
    pub(super) fn raise_minimum(&mut self, minimum: usize) {
        if self.minimum() < minimum {
            let mut own = Configs::clone(&self.sources.own);
            own.remove(MIN_INSYNC_REPLICAS);
            self.sources.own = TopicOverrides::stored(own);
            self.sources.kept.insert(MIN_INSYNC_REPLICAS.to_owned(), minimum.to_string());
        }
    }

    /// The entries for the metadata. The `min.insync.replicas` in force is at most `minimum_max`.
    pub(super) fn to_stored(&self, minimum_max: usize) -> Configs {
        let TopicSources { kept, own, .. } = &self.sources;
        let mut stored = Configs::clone(own);
        for (name, in_force) in [
            (MIN_INSYNC_REPLICAS, self.minimum().min(minimum_max).to_string()),
            (DURABILITY, self.sources.resolve().durability.to_string()),
        ] {
            let set = own.get(name).map(|value| (SET, value));
            let origin = set.or_else(|| kept.get(name).map(|value| (DEFAULT, value)));
            let Some((suffix, value)) = origin else { continue };
            stored.insert(name.to_owned(), in_force);
            stored.insert(format!("{name}{suffix}"), value.clone());
        }
        stored
    }
}

/// Whether the topic has a `durability=replicated` from before metadata version 4, which may have
/// been set as `flush.messages`.
pub(super) fn is_replicated_without_origin(topic: &Topic) -> bool {
    let has = |suffix: &str| topic.configs.contains_key(&format!("{DURABILITY}{suffix}"));
    topic.configs.get(DURABILITY).is_some_and(|it| it == "replicated") && !has(SET) && !has(DEFAULT)
}
