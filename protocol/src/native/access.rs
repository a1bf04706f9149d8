//! The wire format of the types of [`crate::access`]. The metadata stores them in this form, too.

use super::wire::{ApiError, Wire};
use crate::access::{
    AccessError, Acl, AclFilter, Operation, Pattern, PatternFilter, PatternKind, Permission, Quota,
    QuotaEntity, QuotaKey, QuotaName, QuotaValue, ResourceKind, ScramCredential, ScramHash, Secret,
};
use crate::codec::{DecodeError, Reader, Writer};
use crate::{encode_enum, encode_struct};

/// Enums, encoded as their number.
macro_rules! choices {
    ($($name:ident),*) => {$(
        impl Wire for $name {
            const BYTES_MIN: usize = 1;

            fn encode(&self, writer: &mut Writer) {
                writer.u8(self.number());
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                let number = reader.u8(what)?;
                Self::from_number(number).ok_or(DecodeError::Value { what, found: number.into() })
            }
        }
    )*};
}
choices!(Operation, ResourceKind, PatternKind, PatternFilter, Permission, ScramHash, QuotaKey);

encode_struct! {
    Wire:
    Pattern { resource: ResourceKind, kind: PatternKind, name: String }
    Acl {
        user: String, host: String, pattern: Pattern, operation: Operation, permission: Permission,
    }
    AclFilter {
        user: Option<String>, host: Option<String>, resource: Option<ResourceKind>,
        name: Option<String>, pattern: PatternFilter, operation: Option<Operation>,
        permission: Option<Permission>,
    }
    ScramCredential {
        hash: ScramHash, iterations: u32, salt: Vec<u8>, stored_key: Secret, server_key: Secret,
    }
    QuotaEntity { user: Option<QuotaName>, client_id: Option<QuotaName> }
    Quota { entity: QuotaEntity, key: QuotaKey, value: QuotaValue }
}

encode_enum! { Wire: QuotaName as u8 { 0 => Default, 1 => Named(name) } }

/// As `bytes`.
impl Wire for Secret {
    const BYTES_MIN: usize = 4;

    fn encode(&self, writer: &mut Writer) {
        writer.count(self.expose().len());
        writer.put(self.expose());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.bytes(what).map(|bytes| Self::from(&bytes[..]))
    }
}

/// A double of IEEE 754.
impl Wire for QuotaValue {
    const BYTES_MIN: usize = 8;

    fn encode(&self, writer: &mut Writer) {
        writer.u64(self.get().to_bits());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.u64(what).map(f64::from_bits).map(Self::new)
    }
}

impl From<AccessError> for ApiError {
    fn from(error: AccessError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}
