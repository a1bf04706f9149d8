//! The settings of brokers and topics, and the source of each value.
//!
//! Owns the name, default, range and description of every setting, each in one place, and combines
//! file, environment and command line. Opens only the configuration file; `opened.rs` also looks
//! whether the data folders are new. The caller passes the process's environment and arguments.
//!
//! Invariant: every [`BrokerConfig`] and [`TopicConfig`] contains only values within their ranges.

mod applied_defaults;
mod balance;
mod broker;
mod budgets;
mod declared;
mod defaults;
mod description;
mod disagreement;
mod error;
mod file;
mod for_tests;
mod group_settings;
mod groups;
mod http;
mod kafka;
mod likely_seconds;
mod listener;
mod nearest;
mod opened;
mod overlay;
mod protection;
mod sample;
mod security;
mod setting;
mod tiering;
mod topic;
mod topic_description;
mod topic_entries;
mod topic_extras;
mod topic_mirror;
mod topic_resolution;
mod topic_values;
mod transactions;
mod validate;
mod wanted_topic;

pub use applied_defaults::AppliedDefaults;
pub use balance::{Balance, DISK_FULL_PERCENT};
pub use broker::{BrokerConfig, Limits, LogConfig, LogFormat, MetricsConfig, StorageConfig};
pub use declared::DeclaredSetting;
pub use defaults::{AUTO_CREATE_TOPICS, Defaults};
pub use description::ConfiguredSetting;
pub use disagreement::Disagreement;
pub use error::{ConfigError, ConfigErrors, Origin, TopicConfigError};
pub use for_tests::TEST_DEFAULTS;
pub use group_settings::{
    DEAD_LETTER_COPY, DEAD_LETTER_TOPIC, GroupSettings, OffsetReset, QUEUE_PAUSED,
};
pub use groups::{GroupRetention, GroupsConfig};
pub use http::{HttpApiMode, SchemaRegistryConfig};
pub use kafka::{Machine, Property, counterparts_table, is_named_properties, parse_properties};
pub use likely_seconds::LikelySeconds;
pub use listener::{Address, AddressError, Listener, Protocol, Voter};
pub use opened::{METADATA_FOLDER, OPENED_FILE};
pub use overlay::Sources;
pub use sample::SECTIONS;
pub use security::{
    AccessConfig, AccessMode, AuditConfig, CertificateName, InlinePassword, KeyFiles,
    ListenerSecurity, Login, Logins, OidcConfig, Password, ServerTls, Text, TlsConfig, TlsMode,
    TrustFile, UserName,
};
pub use tiering::TieringConfig;
pub use topic::{REMOTE_STORAGE_ENABLE, TopicConfig};
pub use topic_description::{DescribedSetting, SettingSource, TopicSources};
pub use topic_entries::{ListEdit, TopicOverrides};
pub use topic_extras::{REGISTRY_TOPIC_SETTINGS, SCHEMA_REGISTRY};
pub use topic_mirror::{MirrorSettings, MirrorState};
pub use topic_values::{
    CleanupPolicy, Durability, Ratio, SettingType, StoredCompression, TimestampType,
};
pub use transactions::TransactionsConfig;
pub use wanted_topic::WantedTopic;
