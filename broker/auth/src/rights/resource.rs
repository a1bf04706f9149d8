//! The things on which a caller can have rights.

use std::fmt;

use thalweg_protocol::access::{CLUSTER_NAME, NAME_BYTES_MAX, ResourceKind};

/// A resource, as a request names it. It need not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    Cluster,
    Topic(&'a str),
    Group(&'a str),
    TransactionalId(&'a str),
}

impl<'a> Resource<'a> {
    pub const fn kind(self) -> ResourceKind {
        match self {
            Self::Cluster => ResourceKind::Cluster,
            Self::Topic(_) => ResourceKind::Topic,
            Self::Group(_) => ResourceKind::Group,
            Self::TransactionalId(_) => ResourceKind::TransactionalId,
        }
    }

    /// The name by which ACLs refer to the resource.
    pub const fn name(self) -> &'a str {
        match self {
            Self::Cluster => CLUSTER_NAME,
            Self::Topic(name) | Self::Group(name) | Self::TransactionalId(name) => name,
        }
    }

    /// Such as `topic:orders`, for the audit log.
    pub fn label(self) -> String {
        format!("{}:{}", self.kind(), self.short_name())
    }

    /// The name for errors and the audit log. Requests may contain names of 32 KiB.
    fn short_name(self) -> &'a str {
        let name = self.name();
        &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
    }
}

impl fmt::Display for Resource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cluster => f.write_str("the cluster"),
            named => write!(f, "{} {:?}", named.kind(), named.short_name()),
        }
    }
}
