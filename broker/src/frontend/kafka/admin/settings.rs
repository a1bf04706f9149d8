//! Shows settings under Kafka's names: those of topics with their sources, and those of this
//! broker.
//!
//! A *source* is a level at which a value is set, such as the topic or the broker. Kafka's
//! *synonyms* of a setting list its value at each source, beginning with the value that applies.

use thalweg_protocol::kafka::describe_configs::{ConfigSynonym, DescribedConfig};

use crate::api::configs::describe_configs::BrokerSettings;
use crate::base::Millis;
use crate::cluster::{ClusterSettings, Configs, TopicSettings};
use crate::config::{
    Address, AppliedDefaults, BrokerConfig, Defaults, DescribedSetting, SettingSource, SettingType,
};

/// The numbers of sources on the wire.
const TOPIC: i8 = 1;
const DYNAMIC_BROKER: i8 = 2;
const DYNAMIC_DEFAULT: i8 = 3;
const STATIC_BROKER: i8 = 4;
const DEFAULT: i8 = 5;
const GROUP: i8 = 8;

const AUTO_CREATE: &str = "auto.create.topics.enable";

/// Kafka's names for the broker's defaults of topic settings, if they differ.
const BROKER_NAMES: &[(&str, &str)] = &[
    ("cleanup.policy", "log.cleanup.policy"),
    ("delete.retention.ms", "log.cleaner.delete.retention.ms"),
    ("file.delete.delay.ms", "log.segment.delete.delay.ms"),
    ("flush.messages", "log.flush.interval.messages"),
    ("flush.ms", "log.flush.interval.ms"),
    ("index.interval.bytes", "log.index.interval.bytes"),
    ("local.retention.bytes", "log.local.retention.bytes"),
    ("local.retention.ms", "log.local.retention.ms"),
    ("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"),
    ("max.message.bytes", "message.max.bytes"),
    ("message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms"),
    ("message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms"),
    ("message.timestamp.type", "log.message.timestamp.type"),
    ("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio"),
    ("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms"),
    ("preallocate", "log.preallocate"),
    ("retention.bytes", "log.retention.bytes"),
    ("retention.ms", "log.retention.ms"),
    ("segment.bytes", "log.segment.bytes"),
    ("segment.index.bytes", "log.index.size.max.bytes"),
    ("segment.jitter.ms", "log.roll.jitter.ms"),
    ("segment.ms", "log.roll.ms"),
];

/// The number of a source on the wire.
pub(super) const fn source(source: SettingSource) -> i8 {
    match source {
        SettingSource::Topic => TOPIC,
        SettingSource::Cluster => DYNAMIC_DEFAULT,
        SettingSource::Broker => STATIC_BROKER,
        SettingSource::Default => DEFAULT,
    }
}

const fn kind(kind: SettingType) -> i8 {
    match kind {
        SettingType::Boolean => 1,
        SettingType::Text => 2,
        SettingType::Int => 3,
        SettingType::Long => 5,
        SettingType::Double => 6,
        SettingType::List => 7,
    }
}

/// Kafka's name for the broker's default of a topic setting.
fn broker_name(key: &str) -> &str {
    BROKER_NAMES.iter().find(|(topic, _)| *topic == key).map_or(key, |(_, broker)| broker)
}

/// The full name of the default that has this name among the settings of Kafka's brokers.
pub(super) fn default_name(kafka_name: &str) -> Option<String> {
    Defaults::names()
        .find(|name| Defaults::topic_key(name).map_or(AUTO_CREATE, broker_name) == kafka_name)
}

/// A setting of a topic.
pub(super) fn of_topic(setting: DescribedSetting) -> DescribedConfig {
    let first = (setting.source, setting.value.clone());
    let all = std::iter::once(first).chain(setting.fallbacks);
    let synonyms = all.map(|(from, value)| ConfigSynonym {
        name: if from == SettingSource::Topic { setting.key } else { broker_name(setting.key) }
            .to_owned(),
        value: Some(value),
        source: source(from),
    });
    DescribedConfig {
        name: setting.key.to_owned(),
        value: Some(setting.value),
        read_only: false,
        is_default: setting.source != SettingSource::Topic,
        config_source: source(setting.source),
        is_sensitive: false,
        synonyms: synonyms.collect(),
        config_type: kind(setting.kind),
        documentation: Some(setting.doc.to_owned()),
    }
}

/// A setting of a broker: Kafka's name, type, and the value.
type BrokerSetting = (&'static str, SettingType, fn(&BrokerConfig) -> String);

/// The settings that clients and user interfaces look up, besides the defaults for topics.
const BROKER_SETTINGS: &[BrokerSetting] = &[
    ("broker.id", SettingType::Int, |config| config.broker_id().to_string()),
    ("broker.rack", SettingType::Text, |config| config.rack.clone().unwrap_or_default()),
    ("broker.session.timeout.ms", SettingType::Int, |config| ms(config.broker_session_timeout_ms)),
    ("connections.max.idle.ms", SettingType::Long, |config| {
        ms(config.limits.connection_idle_ms_max)
    }),
    ("delete.topic.enable", SettingType::Boolean, |config| config.delete_topics.to_string()),
    ("fetch.max.bytes", SettingType::Int, |config| {
        config.limits.fetch_bytes_max.bytes().to_string()
    }),
    ("group.consumer.session.timeout.ms", SettingType::Int, |config| {
        ms(config.groups.consumer_session_timeout_ms)
    }),
    ("group.max.session.timeout.ms", SettingType::Int, |config| {
        ms(config.groups.session_timeout_ms_max)
    }),
    ("group.max.size", SettingType::Int, |config| config.groups.members_max.to_string()),
    ("group.min.session.timeout.ms", SettingType::Int, |config| {
        ms(config.groups.classic_session_timeout_ms_min)
    }),
    ("listeners", SettingType::List, |config| {
        listeners(config.listeners.iter().map(|listener| listener.address.clone()))
    }),
    ("log.cleaner.enable", SettingType::Boolean, |_| true.to_string()),
    ("log.dirs", SettingType::List, |config| {
        join(config.data_dirs.iter().map(|dir| dir.display()))
    }),
    ("max.connections", SettingType::Int, |config| config.limits.connections_max.to_string()),
    ("max.connections.per.ip", SettingType::Int, |config| {
        config.limits.connections_per_address_max.to_string()
    }),
    ("node.id", SettingType::Int, |config| config.broker_id().to_string()),
    ("num.partitions", SettingType::Int, |config| config.default_partitions.to_string()),
    ("offset.metadata.max.bytes", SettingType::Int, |config| {
        config.groups.metadata_bytes_max.to_string()
    }),
    ("offsets.retention.minutes", SettingType::Int, |config| {
        (config.groups.offsets_retention_ms.ms() / 60_000).to_string()
    }),
    ("offsets.topic.num.partitions", SettingType::Int, |config| {
        config.groups.offsets_partitions.to_string()
    }),
    ("replica.lag.time.max.ms", SettingType::Long, |config| ms(config.replica_lag_ms_max)),
    ("socket.request.max.bytes", SettingType::Int, |config| {
        config.limits.frame_bytes_max.bytes().to_string()
    }),
];

/// The settings of this broker: its own, which are read-only, the defaults and the throttles.
pub(super) fn of_broker(broker: BrokerSettings) -> Vec<DescribedConfig> {
    let BrokerSettings { config, defaults, replication_factor, endpoints, stored, stored_for_all } =
        broker;
    let built_in = BrokerConfig::default();
    let own = BROKER_SETTINGS.iter().map(|(name, kind, value)| {
        let is_default = value(&config) == value(&built_in);
        let from = if is_default { SettingSource::Default } else { SettingSource::Broker };
        read_only(name, value(&config), from, *kind)
    });
    let factor = replication_factor.to_string();
    let factor =
        read_only("default.replication.factor", factor, SettingSource::Default, SettingType::Int);
    let advertised =
        endpoints.into_iter().map(|endpoint| Address { host: endpoint.host, port: endpoint.port });
    let advertised = listeners(advertised);
    let advertised =
        read_only("advertised.listeners", advertised, SettingSource::Broker, SettingType::List);
    let of_topics =
        TopicSettings::sources_of_stored(&Configs::new(), replication_factor, &defaults);
    let creation = topic_creation(&defaults, built_in.auto_create_topics);
    let of_topics = of_topics.describe_for_kafka().into_iter().chain([creation]).map(of_default);
    let sources = [(DYNAMIC_BROKER, stored), (DYNAMIC_DEFAULT, stored_for_all)];
    let throttles = ClusterSettings::KAFKA_NAMES.iter().filter_map(|name| throttle(name, &sources));
    let mut configs: Vec<_> =
        own.chain([factor, advertised]).chain(of_topics).chain(throttles).collect();
    configs.sort_by(|a, b| a.name.cmp(&b.name));
    configs
}

/// A default for topics as a setting of the broker.
fn of_default(mut setting: DescribedSetting) -> DescribedConfig {
    let name = broker_name(setting.key).to_owned();
    let read_only = default_name(&name).is_none();
    // `flush.messages` follows `durability`, but cannot be set. Kafka's tools would send every
    // entry with a dynamic source back in their next AlterConfigs.
    if read_only && setting.source == SettingSource::Cluster {
        setting.source = SettingSource::Broker;
    }
    let is_default = setting.source == SettingSource::Default;
    DescribedConfig { name, read_only, is_default, ..of_topic(setting) }
}

/// The setting `auto_create_topics` with its sources, under Kafka's name.
fn topic_creation(defaults: &AppliedDefaults, built_in: bool) -> DescribedSetting {
    let of_broker = defaults.broker.auto_create_topics.filter(|value| *value != built_in);
    let set = [
        (SettingSource::Cluster, defaults.cluster.auto_create_topics),
        (SettingSource::Broker, of_broker),
    ];
    let set = set.into_iter().filter_map(|(source, value)| Some((source, value?.to_string())));
    let mut fallbacks: Vec<_> =
        set.chain([(SettingSource::Default, built_in.to_string())]).collect();
    let (source, value) = fallbacks.remove(0);
    let doc = "Whether a Kafka client creates a topic by using it.";
    DescribedSetting { key: AUTO_CREATE, value, source, fallbacks, kind: SettingType::Boolean, doc }
}

/// A throttle, if one of the sources sets it. The first source that does so applies.
fn throttle(name: &str, sources: &[(i8, Configs)]) -> Option<DescribedConfig> {
    let synonyms = sources.iter().filter_map(|(source, stored)| {
        let value = Some(stored.get(name)?.clone());
        Some(ConfigSynonym { name: name.to_owned(), value, source: *source })
    });
    let synonyms: Vec<_> = synonyms.collect();
    let ConfigSynonym { name, value, source } = synonyms.first()?.clone();
    Some(DescribedConfig {
        name,
        value,
        config_source: source,
        synonyms,
        config_type: kind(SettingType::Long),
        ..Default::default()
    })
}

/// The settings of a group: the session timeout of consumers, which is that of this broker, and its
/// `own` settings.
pub(super) fn of_group(config: &BrokerConfig, own: Vec<DescribedSetting>) -> Vec<DescribedConfig> {
    let timeout = config.groups.consumer_session_timeout_ms;
    let is_default = timeout == BrokerConfig::default().groups.consumer_session_timeout_ms;
    let from = if is_default { SettingSource::Default } else { SettingSource::Broker };
    let own = own.into_iter().map(of_topic).map(|mut config| {
        let synonyms = config.synonyms.iter_mut().map(|synonym| &mut synonym.source);
        for source in synonyms.chain([&mut config.config_source]).filter(|it| **it == TOPIC) {
            *source = GROUP;
        }
        config
    });
    let timeout = read_only("consumer.session.timeout.ms", ms(timeout), from, SettingType::Int);
    std::iter::once(timeout).chain(own).collect()
}

fn read_only(
    name: &str,
    value: String,
    from: SettingSource,
    value_type: SettingType,
) -> DescribedConfig {
    let synonym =
        ConfigSynonym { name: name.to_owned(), value: Some(value.clone()), source: source(from) };
    DescribedConfig {
        name: name.to_owned(),
        value: Some(value),
        read_only: true,
        is_default: from == SettingSource::Default,
        config_source: source(from),
        is_sensitive: false,
        synonyms: vec![synonym],
        config_type: kind(value_type),
        documentation: None,
    }
}

fn ms(time: Millis) -> String {
    time.ms().to_string()
}

fn listeners(addresses: impl Iterator<Item = Address>) -> String {
    join(addresses.map(|address| format!("PLAINTEXT://{address}")))
}

fn join(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}
