//! All settings of a topic, each declared once with Kafka's name, description, type, default and
//! range.
//!
//! A value comes from the topic itself, or from the `topic_defaults` of the cluster or of the
//! brokers, or from this table.

use std::collections::BTreeMap;

use super::setting::Raw;
use super::topic_mirror::MirrorSettings;
use super::topic_validation::SchemaValidation;
use super::topic_values::{
    CleanupPolicy, Durability, Ratio, SettingType, SettingUnit, StoredCompression, TimestampType,
    TopicValue,
};

pub(crate) const DURABILITY: &str = "durability";

/// The setting that makes a topic tiered.
pub const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";

/// The setting that says how long a deleted topic can be restored.
pub const TRASH_MS: &str = "trash.ms";

/// The smallest `segment.bytes`, as in Kafka 3.
pub(crate) const SEGMENT_BYTES_MIN: i64 = 14;

/// The declaration of one topic setting.
pub(crate) struct TopicKey {
    pub(crate) name: &'static str,
    pub(crate) kind: SettingType,
    pub(crate) unit: SettingUnit,
    /// Its description, as one line.
    pub(crate) summary: &'static str,
    /// The allowed values, in words.
    pub(crate) allowed: &'static str,
    /// Reads and checks a value, and returns it in normal form.
    pub(crate) normal: fn(&Raw) -> Option<String>,
    /// The default, in the format of Kafka's tools.
    pub(crate) default: fn() -> String,
    /// Whether the setting decides when data is removed, so that the brokers must agree on its
    /// default (`applied_defaults.rs`). A negative number then means no limit.
    pub(crate) removes_data: bool,
}

/// Declares the topic settings.
macro_rules! topic_settings {
    ($(
        $(#[doc = $doc:literal])+
        $field:ident: $type:ty = $key:literal, $default:expr, $unit:ident $range:expr, $allowed:literal
        $(, removes_data: $removes_data:literal)?;
    )*) => {
        /// The effective settings of one topic: its own, or the broker's, or the defaults.
        #[derive(Clone, Debug, PartialEq)]
        pub struct TopicConfig {
            $( $(#[doc = $doc])+ pub $field: $type, )*
            pub mirror: MirrorSettings,
            /// `None` unless the topic demands registered schemas.
            pub validation: Option<SchemaValidation>,
        }

        impl Default for TopicConfig {
            fn default() -> Self {
                Self { $( $field: $default, )* mirror: MirrorSettings::default(), validation: None }
            }
        }

        /// All topic settings, ordered by name.
        pub(crate) const TOPIC_KEYS: &[TopicKey] = &[$(
            TopicKey {
                name: $key,
                kind: <$type as TopicValue>::TYPE,
                unit: SettingUnit::$unit,
                summary: concat!($($doc),+),
                allowed: $allowed,
                normal: |raw| {
                    let value = read::<$type>(raw, SettingUnit::$unit, $range.into())?;
                    Some(value.text())
                },
                default: || TopicValue::text(&TopicConfig::default().$field),
                removes_data: false $(|| $removes_data)?,
            },
        )*];

        impl TopicConfig {
            /// Applies `entries`. Values that are invalid in this release are ignored.
            pub(crate) fn overlay(&mut self, entries: &BTreeMap<String, String>) {
                for (key, value) in entries {
                    let raw = Raw::Loose(value.clone());
                    match key.as_str() {
                        $(
                            $key => if let Some(value) = read(&raw, SettingUnit::$unit, $range.into()) {
                                self.$field = value;
                            },
                        )*
                        _ => {}
                    }
                }
            }

            /// The value of the setting `key` in the format of Kafka's tools.
            pub(crate) fn text(&self, key: &str) -> Option<String> {
                match key {
                    $( $key => Some(TopicValue::text(&self.$field)), )*
                    _ => None,
                }
            }
        }
    };
}

/// The minimum and the maximum allowed number.
#[derive(Clone, Copy)]
struct Bounds(i64, i64);

impl From<(i64, i64)> for Bounds {
    fn from((min, max): (i64, i64)) -> Self {
        Self(min, max)
    }
}

const ANY: (i64, i64) = (i64::MIN, i64::MAX);
const I32_MAX: i64 = 2_147_483_647;
const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

fn read<V: TopicValue>(raw: &Raw, unit: SettingUnit, bounds: Bounds) -> Option<V> {
    let within = |number: i64| (bounds.0..=bounds.1).contains(&number);
    V::read(raw, unit).filter(|value| value.number().is_none_or(within))
}

topic_settings! {
    /// How old records are removed: "delete" deletes segments by age and size, "compact" keeps the
    /// last record of each key, and "" keeps all records.
    cleanup_policy: CleanupPolicy = "cleanup.policy", CleanupPolicy::Delete, Count ANY,
        "\"delete\", \"compact\", \"compact,delete\" or \"\"", removes_data: true;
    /// The level for compression.type=gzip: 1 is fast, 9 is small; -1 means 6.
    compression_gzip_level: i32 = "compression.gzip.level", -1, Count (-1, 9),
        "a whole number from -1 to 9";
    /// The codec in which batches are stored and sent on. By default they stay as the producer
    /// compressed them, which costs nothing. Otherwise the broker compresses those again that have
    /// another codec.
    compression_type: StoredCompression = "compression.type", StoredCompression::Producer,
        Count ANY, "\"producer\", \"uncompressed\", \"gzip\", \"snappy\", \"lz4\" or \"zstd\"";
    /// The level for compression.type=zstd: higher ones are slower and make batches smaller. Those
    /// above 19 need too much memory, so the broker uses 19 instead.
    compression_zstd_level: i32 = "compression.zstd.level", 3, Count (-131_072, 22),
        "a whole number from -131072 to 22";
    /// How long a compacted topic keeps tombstones, in ms.
    delete_retention_ms: i64 = "delete.retention.ms", DAY_MS, Ms (0, i64::MAX),
        "a time of 0 ms or more (such as 86400000 or 1d)", removes_data: true;
    /// When acks=all is acknowledged: once every in-sync replica has synced the batch to disk, or
    /// has it in memory as in Kafka. In a synced topic, Kafka's acks=1 means acks=all.
    durability: Durability = "durability", Durability::Synced, Count ANY,
        "\"synced\" or \"replicated\"";
    /// The longest time until a record is on disk with durability=replicated, in ms. It is never
    /// more than 5 seconds.
    flush_ms: i64 = "flush.ms", i64::MAX, Ms (0, i64::MAX),
        "a time of 0 ms or more (such as 1000 or 1s)";
    /// Bytes of log for each index entry. Smaller values make reads faster and indexes larger.
    index_interval_bytes: u32 = "index.interval.bytes", 4_096, Bytes (0, I32_MAX),
        "a size from 0 to 2147483647 bytes (such as 4096 or 4KiB)";
    /// The size above which a tiered partition's oldest segments leave the disks once they are in
    /// the store, in bytes; -2 means the value of retention.bytes, and -1 no limit.
    local_retention_bytes: i64 = "local.retention.bytes", -2, Bytes (-2, i64::MAX),
        "a size of 0 bytes or more (such as 10GiB), -1 for no bound, or -2 for retention.bytes";
    /// The time since its last append after which a segment of a tiered topic leaves the disks once
    /// it is in the store, in ms; -2 means the value of retention.ms, and -1 no limit.
    local_retention_ms: i64 = "local.retention.ms", -2, Ms (-2, i64::MAX),
        "a time of 0 ms or more (such as 3600000 or 1h), -1 for no bound, or -2 for retention.ms";
    /// The longest time until an outdated record is removed, however small the uncompacted share of
    /// the log is, in ms. The default stands for seven days after `min.compaction.lag.ms`.
    max_compaction_lag_ms: i64 = "max.compaction.lag.ms", i64::MAX, Ms (1, i64::MAX),
        "a time of 1 ms or more (such as 86400000 or 1d)", removes_data: true;
    /// The largest batch that a producer may send, in bytes, as it is stored. It must also fit into
    /// a segment and into a request (`limits.frame_bytes_max`).
    max_message_bytes: u32 = "max.message.bytes", 1_048_588, Bytes (0, I32_MAX),
        "a size from 0 to 2147483647 bytes (such as 1048588 or 1MiB)";
    /// Records with timestamps further ahead of the broker's clock are refused, in ms. Only for
    /// `CreateTime`.
    message_timestamp_after_max_ms: i64 = "message.timestamp.after.max.ms", HOUR_MS, Ms (0, i64::MAX),
        "a time of 0 ms or more (such as 3600000 or 1h)";
    /// Records with timestamps further behind the broker's clock are refused, in ms. Only for
    /// `CreateTime`. The default accepts all.
    message_timestamp_before_max_ms: i64 = "message.timestamp.before.max.ms", i64::MAX,
        Ms (0, i64::MAX), "a time of 0 ms or more (such as 604800000 or 7d)";
    /// Whether timestamps are the producer's, or the broker's at the append.
    message_timestamp_type: TimestampType = "message.timestamp.type", TimestampType::CreateTime,
        Count ANY, "\"CreateTime\" or \"LogAppendTime\"";
    /// The uncompacted share of a log's bytes at which it is compacted.
    min_cleanable_dirty_ratio: Ratio = "min.cleanable.dirty.ratio", Ratio(0.5), Count ANY,
        "a number from 0 to 1";
    /// The minimum time for which compaction keeps a record, in ms.
    min_compaction_lag_ms: i64 = "min.compaction.lag.ms", 0, Ms (0, i64::MAX),
        "a time of 0 ms or more (such as 60000 or 1min)", removes_data: true;
    /// The minimum number of in-sync replicas for acks=all. With fewer, such batches are refused,
    /// and in a synced topic also those with Kafka's acks=1. If it is set nowhere, a new topic with
    /// three or more replicas gets 2. A value above the number of replicas counts as that number.
    min_insync_replicas: i32 = "min.insync.replicas", 1, Count (1, I32_MAX),
        "a whole number from 1 to 2147483647";
    /// Whether disk blocks for segments are preallocated, in growing steps.
    preallocate: bool = "preallocate", true, Count ANY, "true or false";
    /// How long an idle idempotent producer is remembered, in ms.
    producer_id_expiration_ms: i64 = "producer.id.expiration.ms", DAY_MS, Ms (1, i64::MAX),
        "a time of 1 ms or more (such as 86400000 or 1d)", removes_data: true;
    /// Whether a tiered topic stops its uploads. Its records in the store stay readable until they
    /// expire.
    remote_log_copy_disable: bool = "remote.log.copy.disable", false, Count ANY, "true or false";
    /// Whether tiering may be switched off, which deletes the records that are only in the store.
    remote_log_delete_on_disable: bool = "remote.log.delete.on.disable", false, Count ANY,
        "true or false";
    /// Whether the topic is tiered: its records are copied to the store that `tiering.url` names,
    /// and the disks keep only the newest. As a default, it applies only to new topics that can be
    /// tiered, and is stored in them.
    remote_storage_enable: bool = "remote.storage.enable", false, Count ANY, "true or false";
    /// The size above which a partition's oldest records are deleted, in bytes; a negative number
    /// means no limit.
    retention_bytes: i64 = "retention.bytes", -1, Bytes ANY,
        "a size of 0 bytes or more (such as 10GiB), or -1 for no bound", removes_data: true;
    /// How long a record is kept, in ms, from the later of its timestamp and its append; -1 means
    /// no limit. It is deleted at most a tenth of this time and three minutes later.
    retention_ms: i64 = "retention.ms", 7 * DAY_MS, Ms (-1, i64::MAX),
        "a time of 0 ms or more (such as 604800000 or 7d), or -1 for no bound", removes_data: true;
    /// The size at which a segment is closed and the next one started, in bytes.
    segment_bytes: u32 = "segment.bytes", 1_073_741_824, Bytes (SEGMENT_BYTES_MIN, I32_MAX),
        "a size from 14 to 2147483647 bytes (such as 1073741824 or 1GiB)";
    /// The age at which a segment is closed and the next one started, in ms. Retention closes
    /// segments earlier if it needs to.
    segment_ms: i64 = "segment.ms", 7 * DAY_MS, Ms (1, i64::MAX),
        "a time of 1 ms or more (such as 604800000 or 7d)";
    /// The longest time for which a deleted topic can be restored from the trash, in ms; 0 makes
    /// its deletion final. A younger topic stays as long as it has existed, but at least ten
    /// minutes. A full disk ends the time early.
    trash_ms: i64 = "trash.ms", DAY_MS, Ms (0, i64::MAX),
        "a time of 0 ms or more (such as 86400000 or 1d)", removes_data: true;
    /// Accepted for Kafka's tools, without effect. `thalweg cluster elect --unclean` elects a
    /// leader that may lack records.
    unclean_leader_election_enable: bool = "unclean.leader.election.enable", false, Count ANY,
        "true or false";
}
