//! The settings of brokers and topics, and the source of each value.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! Owns the name, default, range and description of every setting, each in one place, and combines
//! file, environment and command line. Opens only the configuration file; `opened.rs` also looks
//! whether the data folders are new. The caller passes the process's environment and arguments.
//!
//! Invariant: every [`BrokerConfig`] and [`TopicConfig`] contains only values within their ranges.

mod applied_defaults;
mod broker;
mod budgets;
mod defaults;
mod description;
mod error;
mod file;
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
mod security;
mod setting;
mod tiering;
mod topic;
mod topic_description;
mod topic_entries;
mod topic_extras;
mod topic_mirror;
mod topic_protection;
mod topic_resolution;
mod topic_restrictions;
mod topic_rule;
mod topic_validation;
mod topic_values;
mod validate;
mod wanted_topic;

pub use applied_defaults::{AppliedDefaults, Disagreement};
pub use broker::{
    Balance, BrokerConfig, DISK_FULL_PERCENT, Limits, LogConfig, LogFormat, MetricsConfig,
    StorageConfig, TEST_DEFAULTS, default_free_bytes_min,
};
pub use defaults::{AUTO_CREATE_TOPICS, Defaults};
pub use description::{ConfiguredSetting, DeclaredSetting, SECTIONS};
pub use error::{ConfigError, ConfigErrors, SettingOrigin, TopicConfigError};
pub use group_settings::{
    DEAD_LETTER_COPY, DEAD_LETTER_ENABLE, DEAD_LETTER_TOPIC, EARLIEST_UNLESS_READ, GroupSettings,
    OffsetReset, QUEUE_AUTO_CREATED, QUEUE_OFFSET_RESET, QUEUE_PAUSED,
};
pub use groups::{GroupRetention, GroupsConfig, TransactionsConfig};
pub use http::{HttpApiMode, SchemaRegistryConfig, known_host, unknown_host_message};
pub use kafka::{
    HostFacts, KafkaSetting, Property, counterparts_table, is_named_properties, parse_properties,
};
pub use likely_seconds::LikelySeconds;
pub use listener::{Address, AddressError, Listener, Protocol, Voter};
pub use nearest::nearest;
pub use opened::{METADATA_FOLDER, OPENED_FILE};
pub use overlay::ConfigSources;
pub use security::{
    AccessConfig, AccessMode, AuditConfig, CertificateName, InlinePassword, KeyFiles,
    ListenerSecurity, LoginMethod, Logins, OidcConfig, Password, ServerTls, Text, TlsConfig,
    TlsMode, TrustFile, UserName,
};
pub use tiering::TieringConfig;
pub use topic::{REMOTE_STORAGE_ENABLE, TRASH_MS, TopicConfig};
pub use topic_description::{DescribedSetting, SettingSource, TopicSources};
pub use topic_entries::{ListEdit, TopicOverrides};
pub use topic_extras::{DELETION_PROTECTION, REGISTRY_TOPIC_SETTINGS, SCHEMA_REGISTRY};
pub use topic_mirror::{MirrorSettings, MirrorState};
pub use topic_protection::{asks_for_protection, is_protected, missing_for_protection};
pub use topic_restrictions::{Restriction, inherited_settings, restricting_keys, restrictions};
pub use topic_rule::{
    RuleDemand, SettingBound, SpaceLimit, TopicPattern, TopicRule, TopicRuleError,
};
pub use topic_validation::{
    SchemaValidation, SubjectStrategy, ValidationAction, is_subject_of, omitted_validation,
};
pub use topic_values::{
    CleanupPolicy, Durability, Ratio, SettingType, StoredCompression, TimestampType,
};
pub use wanted_topic::WantedTopic;
