//! The pages that show and change users, ACLs and quotas.

mod acls;
mod frame;
mod new_user;
mod quotas;
mod roles;
mod user;
mod users;

pub(super) use users::routes;
