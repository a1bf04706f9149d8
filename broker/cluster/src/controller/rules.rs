//! Limits and defaults for the controller's decisions, taken from the broker's configuration.

use std::collections::BTreeMap;

use thalweg_config::{BrokerConfig, Defaults, TopicOverrides};
use thalweg_protocol::{BrokerId, ProducerId};

use crate::metadata::cluster_settings::Balance;
use crate::metadata::image::{Image, Topic};
use crate::metadata::record::METADATA_VERSION;
use crate::usage::{BrokerFullness, UsageReports};

/// The maximum number of partitions of one topic.
const PARTITIONS_PER_TOPIC_MAX: i32 = 10_000;

/// The largest default replication factor. Requests may ask for more.
const REPLICATION_FACTOR_DEFAULT_MAX: usize = 3;

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Rules {
    /// The number of partitions if the request does not specify it; at least 1.
    pub partitions_default: i32,
    /// The replication factor if the request does not specify it; `None` derives it from the number
    /// of brokers.
    pub replication_factor_default: Option<usize>,
    /// The number of brokers in the `join` list while the cluster is being formed; 0 if there is no
    /// such list.
    pub brokers_listed: usize,
    /// The maximum number of topics, including internal ones.
    pub topics_max: usize,
    /// The maximum number of partitions of one topic.
    pub partitions_per_topic_max: i32,
    /// The maximum number of partitions of all topics together.
    pub partitions_max: usize,
    /// Defaults for topic settings.
    pub topic_defaults: TopicOverrides,
    /// Whether the broker has a `tiering.url`, without which it could write no catalog.
    pub has_store: bool,
    /// Whether the broker has a `schema_registry.url`, and so uses another schema registry.
    pub has_other_registry: bool,
    /// Whether the broker belongs to a test, and accepts no other broker.
    pub is_standalone: bool,
    /// False if the broker's settings choose open access.
    pub needs_access_choice: bool,
    /// The first producer id if the cluster is new.
    pub producer_id_first: ProducerId,
    /// The metadata version if the cluster is new.
    pub metadata_version_first: u16,
    /// The mode of the balancer if the cluster is new. Metadata from before the balancer gets at
    /// most [`Balance::Heal`].
    pub balance_first: Balance,
    /// How full the brokers are, as the balancer has last measured. The metadata has no sizes.
    pub fullness: BTreeMap<BrokerId, BrokerFullness>,
    /// The sizes against which ordered copies are checked.
    pub usage: UsageReports,
}

impl Rules {
    pub fn of(config: &BrokerConfig) -> Self {
        let limits = &config.limits;
        Self {
            partitions_default: i32::try_from(config.default_partitions).unwrap_or(i32::MAX),
            replication_factor_default: config
                .default_replication_factor
                .map(usize::from)
                .filter(|factor| *factor > 1),
            brokers_listed: 0,
            topics_max: usize::try_from(limits.topics_max).unwrap_or(usize::MAX),
            partitions_per_topic_max: PARTITIONS_PER_TOPIC_MAX,
            partitions_max: usize::try_from(limits.partitions_max).unwrap_or(usize::MAX),
            topic_defaults: config.topic_defaults.clone(),
            has_store: config.tiering.url.is_some(),
            has_other_registry: config.schema_registry.url.is_some(),
            is_standalone: config.is_standalone,
            needs_access_choice: !config.chooses_open_access(),
            producer_id_first: ProducerId::new(0),
            metadata_version_first: config.initial_metadata_version.unwrap_or(METADATA_VERSION),
            balance_first: config.initial_balance,
            fullness: BTreeMap::new(),
            usage: UsageReports::default(),
        }
    }

    /// These rules with the defaults for topics that apply in `image`, in place of the broker's.
    #[must_use]
    pub(crate) fn with_defaults_of(&self, image: &Image) -> Self {
        let own = Defaults { auto_create_topics: None, topics: self.topic_defaults.clone() };
        Self { topic_defaults: image.settings().applied_defaults(&own).topics(), ..self.clone() }
    }

    /// The default replication factor in a cluster of `brokers` brokers.
    pub fn replication_factor(&self, brokers: usize) -> usize {
        self.replication_factor_default.unwrap_or(brokers.clamp(1, REPLICATION_FACTOR_DEFAULT_MAX))
    }

    /// The number of replicas up to which the balancer fills the partitions of a topic.
    pub fn wanted_factor(&self, image: &Image, topic: &Topic) -> usize {
        if !topic.is_automatic() {
            return topic.replication_factor();
        }
        let brokers = image.brokers().len() - image.draining().len();
        self.replication_factor(brokers).min(brokers).max(topic.replication_factor())
    }

    /// The default `min.insync.replicas`. With three replicas, one may be offline.
    pub(super) const fn insync_replicas_min(replication_factor: usize) -> usize {
        if replication_factor > 2 { 2 } else { 1 }
    }
}

impl Default for Rules {
    /// The rules of a default configuration with open access.
    fn default() -> Self {
        Self { needs_access_choice: false, ..Self::of(&BrokerConfig::default()) }
    }
}
