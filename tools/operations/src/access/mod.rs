//! Users and their rights.
//!
//! Owns the roles, which exist only here: the brokers store the plain ACLs that roles expand to.

mod acls;
mod roles;
mod users;

pub use acls::{ShownAcl, pattern, shown};
pub use roles::{Roles, blocking, is_own_prefix};
pub use users::{ListedUser, users};
