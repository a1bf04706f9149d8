//! The controller's decisions: turn an image and a request into records, or refuse the request.
//!
//! Pure functions without clock, files or random numbers; the caller passes new ids. They have no
//! side effects: the records take effect when the log contains them and `replay` applies them.

mod access;
mod attachment;
mod brokers;
mod cluster_settings;
mod configs;
mod coordinators;
mod defaults;
mod directories;
mod drain;
mod election;
mod erasure;
mod factor;
mod group_configs;
mod heads;
mod isr;
mod manual_placement;
mod merge;
mod mirrors;
mod move_requests;
mod moves;
mod new_cluster;
mod omissions;
mod partition_draft;
mod placement;
mod plan;
mod producer_ids;
mod protection;
mod recovery;
mod refusal;
mod registration;
mod registry_topic;
mod removal;
mod replicas;
mod restoration;
mod rules;
mod space_stops;
#[cfg(test)]
mod tests;
mod topic_requests;
mod topic_rules;
mod topic_settings;
mod topics;
mod trash;
mod unhealthy;
mod versions;
mod voters;

pub use access::{ACLS_MAX, ACLS_REMOVED_MAX, AccessEdit, EDITS_MAX, QUOTAS_MAX, USERS_MAX};
pub use attachment::{AttachOrder, Attachment, ReplacedRange, estimate_replaced, rule_on_attach};
pub use brokers::{CreatedReplica, ReplicaReport};
pub use directories::DirectoryChange;
pub use election::is_healthy;
pub use erasure::{ErasureConfirmation, NewErasure};
pub use heads::{Extension, StartRaise};
pub use isr::{IsrChange, IsrMember, RemovalReason};
pub use merge::MergeChange;
pub use move_requests::{MoveAction, MoveOrder};
pub use moves::{MoveWait, check_finish};
pub use new_cluster::plan_new_cluster;
pub use omissions::{check_omitted_defaults, inherit_from_trash};
pub use producer_ids::{ProducerIdBlock, first_producer_id};
pub use protection::check_unprotected;
pub use recovery::recover;
pub use refusal::{Each, Refusal};
pub use registration::{RegisteredDirectory, Registration};
pub use removal::BrokerRemoval;
pub use restoration::{RestoredCluster, RestoredTopic, plan_restoration};
pub use rules::Rules;
pub use topic_requests::{
    CreatedTopic, NewTopic, OFFSETS_TOPIC, SettingChange, TopicChange, TopicSelector,
};
pub use topic_settings::TopicSettings;
pub use trash::{Deletion, RestoreOrder};
pub use unhealthy::may_join_isr;
pub use versions::{UpgradeTimer, check_upgrade};
pub use voters::VoterSelection;

pub(crate) use access::{alter_access, check_edit_count};
pub(crate) use attachment::attach;
pub(crate) use brokers::{
    assign_directories, change_fence, fence_together, register_directory, report_directories, stop,
};
pub(crate) use cluster_settings::change_settings;
pub(crate) use defaults::report_defaults;
pub(crate) use directories::change_directories;
pub(crate) use drain::{check_drained, drain};
pub(crate) use erasure::{confirm_erasures, order_erasure};
pub(crate) use group_configs::change_group_configs;
pub(crate) use heads::{
    begin_catalog, clear_suspicions, confirm_catalog, confirm_schemas, extend, raise_starts,
    report_store, restart_uploads, suspect,
};
pub(crate) use isr::change_isr;
pub(crate) use merge::{change_merge, check_merge_room};
pub(crate) use mirrors::promote;
pub(crate) use move_requests::{finish_moves, move_replicas};
pub(crate) use plan::ControllerPlan;
pub(crate) use producer_ids::{grant, reserve};
pub(crate) use registration::{PlannedRegistration, is_older_copy, predecessor, register};
pub(crate) use removal::remove_broker;
pub(crate) use replicas::{elect, elect_leaders, rebuild, rebuild_in_place, replace_lost};
pub(crate) use space_stops::report_space_stops;
pub(crate) use topic_rules::breaches;
pub(crate) use topics::{FactorChange, alter, create, delete};
pub(crate) use trash::{purge, put_into_trash, remove_expiries, restore_within_rules};
pub(crate) use unhealthy::report_sickness;
pub(crate) use versions::upgrade;
pub(crate) use voters::choose_voters;
