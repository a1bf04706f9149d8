//! Requests about users, ACLs and quotas.

mod disabled;

pub(crate) use disabled::Disabled;
