//! Changes users, ACLs and quotas.

use super::wire::message;
use super::{Api, Request, Wire};
use crate::access::{Acl, AclFilter, Quota, QuotaEntity, QuotaKey, Secret};
use crate::codec::{DecodeError, Reader, Writer};

message! {
    /// Requests changes; they are applied in order, all together or not at all.
    pub struct AlterAccessRequest {
        /// The changes.
        pub changes: Vec<AccessChange>,
        /// Check only; change nothing.
        pub validate_only: bool,
    }

    /// The result of all changes.
    pub struct AlterAccessResponse {
        /// The ACLs that filters have selected.
        pub removed_acls: Vec<Acl>,
        /// A broker has the changes once it has applied the metadata up to this index.
        pub metadata_index: u64,
    }
}

/// One change to users, ACLs or quotas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AccessChange {
    /// Adds a user that does not exist yet.
    AddUser {
        /// Its name.
        user: String,
        /// Its password, in UTF-8. The broker stores only keys that it derives.
        password: Secret,
    },
    /// Replaces the password of a user that exists.
    SetPassword {
        /// Its name.
        user: String,
        /// Its new password, in UTF-8.
        password: Secret,
    },
    /// Removes a user's password, ACLs and quotas.
    RemoveUser {
        /// Its name.
        user: String,
    },
    /// Adds an ACL, unless it exists.
    AddAcl(Acl),
    /// Removes the ACLs that the filter selects, if there are any.
    RemoveAcls(AclFilter),
    /// Adds or replaces a quota.
    SetQuota(Quota),
    /// Removes a quota, if it exists.
    RemoveQuota {
        /// The clients.
        entity: QuotaEntity,
        /// The quantity.
        key: QuotaKey,
    },
}

/// A `u8` for the kind of change, then its fields.
impl Wire for AccessChange {
    const BYTES_MIN: usize = 3;

    fn encode(&self, writer: &mut Writer) {
        match self {
            Self::AddUser { user, password } => {
                writer.u8(0);
                user.encode(writer);
                password.encode(writer);
            }
            Self::SetPassword { user, password } => {
                writer.u8(1);
                user.encode(writer);
                password.encode(writer);
            }
            Self::RemoveUser { user } => {
                writer.u8(2);
                user.encode(writer);
            }
            Self::AddAcl(acl) => {
                writer.u8(3);
                acl.encode(writer);
            }
            Self::RemoveAcls(filter) => {
                writer.u8(4);
                filter.encode(writer);
            }
            Self::SetQuota(quota) => {
                writer.u8(5);
                quota.encode(writer);
            }
            Self::RemoveQuota { entity, key } => {
                writer.u8(6);
                entity.encode(writer);
                key.encode(writer);
            }
        }
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        Ok(match reader.u8(what)? {
            0 => Self::AddUser { user: reader.text(what)?, password: Wire::decode(reader, what)? },
            1 => Self::SetPassword {
                user: reader.text(what)?,
                password: Wire::decode(reader, what)?,
            },
            2 => Self::RemoveUser { user: reader.text(what)? },
            3 => Self::AddAcl(Wire::decode(reader, what)?),
            4 => Self::RemoveAcls(Wire::decode(reader, what)?),
            5 => Self::SetQuota(Wire::decode(reader, what)?),
            6 => Self::RemoveQuota {
                entity: Wire::decode(reader, what)?,
                key: Wire::decode(reader, what)?,
            },
            found => return Err(DecodeError::Value { what, found: found.into() }),
        })
    }
}

impl Request for AlterAccessRequest {
    const API: Api = Api::AlterAccess;
    type Response = AlterAccessResponse;
}
