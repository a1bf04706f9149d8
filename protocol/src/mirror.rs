//! The names and numbers that brokers and copiers of mirrors share.
//!
//! A mirror is a read-only copy of a topic of another cluster, at the same offsets.

/// The topic in which copiers keep their state.
pub const MIGRATION_TOPIC: &str = "__thalweg_migration";

/// The setting that names the source of a mirror. The topic is a mirror while it has this setting.
pub const MIRROR_SOURCE: &str = "mirror.source";

/// The setting with the first leader epoch of all partitions. Lower epochs are those of the source.
pub const MIRROR_FIRST_EPOCH: &str = "mirror.first.epoch";

/// The setting with the leader epoch that the promotion has started in all partitions.
pub const MIRROR_END_EPOCH: &str = "mirror.end.epoch";

/// The settings that only the creation and the promotion of a mirror change.
pub const MIRROR_SETTINGS: [&str; 3] = [MIRROR_END_EPOCH, MIRROR_FIRST_EPOCH, MIRROR_SOURCE];

/// Added to a leader epoch if clients may know later ones, as after a recovery or in a mirror: more
/// epochs than can have started unseen.
pub const EPOCHS_SKIPPED: i32 = 1_000_000;

/// The most offsets by which one append extends a mirror. A segment covers at most 2^31 offsets.
pub const GAP_MAX: i64 = 1 << 41;
