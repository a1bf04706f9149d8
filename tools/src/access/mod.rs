//! `thalweg user`, `acl` and `quota`: users, their rights and their limits.
//!
//! Owns the options and the output of these commands.

mod acl;
pub(crate) mod can;
pub(crate) mod change;
mod consent;
pub(crate) mod password;
mod quota;
mod resources;
pub(crate) mod user;

pub(crate) use acl::AclCommand;
pub(crate) use quota::QuotaCommand;
pub(crate) use user::UserCommand;
