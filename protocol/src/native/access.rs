//! The wire format of the types of [`crate::access`]. The metadata stores them in this form, too.

use super::wire::{ApiError, Wire};
use crate::access::{
    AccessError, Acl, AclFilter, Operation, Pattern, PatternFilter, PatternKind, Permission, Quota,
    QuotaEntity, QuotaKey, QuotaName, QuotaValue, ResourceKind, ScramCredential, ScramHash, Secret,
};
use crate::codec::{DecodeError, Reader, Writer};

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

/// Structs, encoded as their fields in order.
macro_rules! structs {
    ($($name:ident: $bytes_min:literal { $($field:ident),* })*) => {$(
        impl Wire for $name {
            const BYTES_MIN: usize = $bytes_min;

            fn encode(&self, writer: &mut Writer) {
                $(self.$field.encode(writer);)*
            }

            fn decode(reader: &mut Reader, _what: &'static str) -> Result<Self, DecodeError> {
                Ok(Self {$(
                    $field: Wire::decode(reader, concat!(stringify!($name), ".", stringify!($field)))?
                ),*})
            }
        }
    )*};
}
structs! {
    Pattern: 4 { resource, kind, name }
    Acl: 10 { user, host, pattern, operation, permission }
    AclFilter: 7 { user, host, resource, name, pattern, operation, permission }
    ScramCredential: 17 { hash, iterations, salt, stored_key, server_key }
    QuotaEntity: 2 { user, client_id }
    Quota: 11 { entity, key, value }
}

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

/// An optional text, which is absent for the default.
impl Wire for QuotaName {
    const BYTES_MIN: usize = 1;

    fn encode(&self, writer: &mut Writer) {
        matches!(self, Self::Named(_)).encode(writer);
        if let Self::Named(name) = self {
            name.encode(writer);
        }
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        Ok(Option::<String>::decode(reader, what)?.map_or(Self::Default, Self::Named))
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
