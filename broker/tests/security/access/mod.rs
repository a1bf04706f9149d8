//! Managing users, ACLs and quotas in both protocols: the answers, the errors, and the audit log.

mod acls;
mod forwarding;
mod native;
mod quotas;
mod refusals;
mod setup;
mod status;
mod users;
