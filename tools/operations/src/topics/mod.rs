//! Lists, describes, creates, changes and deletes topics, and deletes old records.
//!
//! Only the broker decides which topics and settings are valid.

mod alter;
mod count;
mod create;
mod delete;
mod describe;
mod effect;
mod existing;
mod health;
mod holds;
mod key_order;
mod known;
mod list;
mod loss;
mod pattern;
mod protection;
pub(crate) mod settings;
mod units;
mod validation;

pub use alter::{Factor, TopicChange, TopicDone, alter};
pub use count::RecordCount;
pub use create::{CreationOptions, TopicCreation, TopicRequest, create, create_all};
pub use delete::{
    DeletedRange, DeletionOptions, DeletionPreview, NewStart, TopicDeletion, TopicDeletionPreview,
    delete, delete_records, plan_deletion, space_warnings,
};
pub use describe::{PartitionDescription, TopicDescription, TopicSetting, source_name};
pub use effect::Losses;
pub use health::{check_warnings, lagging, out_of_sync, partition_problems, placement};
pub use key_order::moved_keys_note;
pub use known::{KnownTopics, TopicLookup};
pub(crate) use list::prefix_of;
pub use list::{
    ListedTopic, TopicContent, TopicNames, TopicSummary, count_hidden, is_pattern, list,
    list_with_store, select,
};
pub(crate) use loss::losses_of_letters;
pub use loss::{MergeEffects, losses, losses_by_defaults, losses_by_offset, merge_effects};
pub use pattern::{ChosenTopics, TopicRegex};
pub use protection::{has_protection, refuse_protected, retention_to_keep};
pub use settings::{MINIMUM, insync_replicas_min, refuse_seconds, seconds_refusal};
pub use units::{Quantity, readable_value, typed_value};
pub use validation::{Demands, InvalidClient, Validation};
