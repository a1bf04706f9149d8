//! Users, their rights and their quotas.
//!
//! Owns the roles, which exist only here: the brokers store the plain ACLs that roles expand to.

mod acls;
mod alter;
mod hidden;
mod names;
mod no_effect;
mod quotas;
mod restriction;
mod roles;
mod user_changes;
mod users;

pub use acls::{ShownAcl, add_acls, canonical, pattern, remove_acls, shown};
pub use alter::alter;
pub(crate) use hidden::may_describe_any_topic;
pub use hidden::{denied_groups, forbidden_groups};
pub use names::{operation, token_group, topic_pattern, user_name};
pub use quotas::{
    Limit, ShownQuota, byte_rate, checked_quotas, group_quota_warning, quota_entity,
    quota_in_words, remove_quotas, set_quotas,
};
pub use restriction::{Restriction, RestrictionPreview};
pub use roles::{Roles, is_own_prefix};
pub use thalweg_sasl::generate_password;
pub use user_changes::{
    NewPassword, add_user, block, check_changeable, end_former_password, grant, refuse_overlap,
    remove_user, revoke, set_password, unblock,
};
pub use users::{ListedUser, users};
