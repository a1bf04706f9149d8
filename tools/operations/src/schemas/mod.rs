//! The cluster's schema registry: its subjects, their changes, and the import of another registry.
//!
//! The registry decides on rights and compatibility. These functions only combine its calls.
//!
//! Settings and modes belong to a *scope*: the whole registry, a context, or a subject. A scope's
//! *own* values are those that it does not inherit.

mod add;
mod change;
mod comparison;
mod deletion;
mod failure;
mod import;
mod listing;
mod log;
mod modes;
mod snapshot;
mod subjects;
mod text;
mod topic;

pub use add::{
    Added, CheckBasis, CompatibilityReport, FormatName, NewSchema, add, check, reference,
};
pub use change::{
    CompatibilitySetting, Deleted, JsonPolicy, Mode, SettingChanges, SubjectSettings, Switch,
    delete, real_name, set, settings,
};
pub use clap::ValueEnum;
pub use deletion::SchemaDeletion;
pub use import::{Import, ImportReport};
pub use log::{SchemaLog, SchemaMismatch, SchemaRescue, schema_labels};
pub use subjects::{
    ShownVersion, SubjectSummary, schema_key, show, subjects, subjects_of_topic, summaries,
    version_of,
};
pub use text::{Change, difference, readable};
pub(crate) use topic::ambiguous_id;
pub use topic::{fault_warnings, is_registry_topic};
