//! The question whether a caller has a right, by which pages choose the forms to offer.
//!
//! The answer protects nothing: the brokers check each request themselves.

use thalweg_client::access::Operation;

/// The subject of a right.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclResource<'a> {
    Cluster,
    /// The users, ACLs and quotas. They need rights on the cluster in every `access.mode`.
    Access,
    Topic(&'a str),
    /// At least one topic, which need not exist.
    AnyTopic,
    Group(&'a str),
    /// At least one group, which need not exist.
    AnyGroup,
}

/// The rights of the sender of one request.
pub trait CallerRights: Send + Sync {
    fn allows(&self, operation: Operation, resource: AclResource<'_>) -> bool;
}
