//! The wire format of each field type, and the macro that declares messages.

use bytes::Bytes;

use crate::batch::control::Marker;
use crate::codec::{DecodeError, Reader, Writer};
use crate::{
    AbortedTransaction, BrokerEpoch, BrokerId, ClusterId, DirectoryId, ErrorCode, GroupEpoch,
    LeaderEpoch, MemberEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, ProducerPair,
    TimestampMs, TopicId, TopicPartition, TransactionNumber, encode_enum, encode_struct,
};

/// A type with a wire format.
pub trait Wire: Sized {
    /// The minimum size of a value in bytes; limits the counts of arrays.
    const BYTES_MIN: usize;

    /// Encodes the value.
    fn encode(&self, writer: &mut Writer);

    /// Decodes a value; `what` names the field in errors.
    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError>;
}

/// Declares a message or a part of one: the struct and its [`Wire`] format, which is its fields in
/// order. With the feature `testing`, it also gets a description and random values.
///
/// A field with `where version >= N` is encoded from version N on. In earlier versions it has its
/// default. After `without Debug;`, messages with secrets implement that trait themselves.
macro_rules! message {
    (@derive $traits:tt $(
        $(#[$($attribute:tt)*])*
        pub struct $name:ident {
            $(
                $(#[doc = $doc:literal])*
                pub $field:ident: $kind:ty $(where version >= $since:literal)?,
            )*
        }
    )+) => {$(
        $(#[$($attribute)*])*
        #[derive $traits]
        pub struct $name {
            $($(#[doc = $doc])* pub $field: $kind,)*
        }

        $crate::encode_struct! {
            $crate::native::Wire:
            $name { $($field: $kind $(= since $since else Default::default())?),* }
        }

        #[cfg(feature = "testing")]
        $crate::testing::describe_struct! {
            $(#[$($attribute)*])*
            $name { $($(#[doc = $doc])* pub $field: $kind $(= since $since)?,)* }
        }
    )+};
    (without Debug; $($structs:tt)+) => { message!(@derive (Clone, PartialEq, Eq) $($structs)+); };
    ($($structs:tt)+) => { message!(@derive (Clone, Debug, PartialEq, Eq) $($structs)+); };
}
pub(super) use message;

/// Unsigned integers, big-endian.
macro_rules! unsigned {
    ($($kind:ident: $bytes:literal),*) => {$(
        impl Wire for $kind {
            const BYTES_MIN: usize = $bytes;

            fn encode(&self, writer: &mut Writer) {
                writer.$kind(*self);
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                reader.$kind(what)
            }
        }
    )*};
}
unsigned!(u8: 1, u16: 2, u32: 4, u64: 8);

/// Signed integers, in two's complement.
macro_rules! signed {
    ($($kind:ident: $bytes:literal),*) => {$(
        impl Wire for $kind {
            const BYTES_MIN: usize = $bytes;

            fn encode(&self, writer: &mut Writer) {
                writer.put(&self.to_be_bytes());
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                reader.array(what).map($kind::from_be_bytes)
            }
        }
    )*};
}
signed!(i8: 1, i16: 2, i32: 4, i64: 8);

/// Newtypes over integers, encoded as the integer.
macro_rules! numbers {
    ($($name:ident($inner:ident)),* $(,)?) => {$(
        impl Wire for $name {
            const BYTES_MIN: usize = $inner::BYTES_MIN;

            fn encode(&self, writer: &mut Writer) {
                self.get().encode(writer);
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                $inner::decode(reader, what).map(Self::new)
            }
        }
    )*};
}
numbers! {
    BrokerEpoch(i64), BrokerId(i32), GroupEpoch(i32), LeaderEpoch(i32), MemberEpoch(i32),
    Offset(i64), PartitionIndex(i32), ProducerEpoch(i16), ProducerId(i64), TimestampMs(i64),
    TransactionNumber(i32),
}

/// UUIDs, encoded as 16 bytes.
macro_rules! uniques {
    ($($name:ident),*) => {$(
        impl Wire for $name {
            const BYTES_MIN: usize = 16;

            fn encode(&self, writer: &mut Writer) {
                writer.put(self.as_bytes());
            }

            fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
                reader.array(what).map(Self::from_bytes)
            }
        }
    )*};
}
uniques!(TopicId, DirectoryId, ClusterId);

impl Wire for bool {
    const BYTES_MIN: usize = 1;

    fn encode(&self, writer: &mut Writer) {
        writer.u8(u8::from(*self));
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        match reader.u8(what)? {
            0 => Ok(false),
            1 => Ok(true),
            found => Err(DecodeError::Value { what, found: i64::from(found) }),
        }
    }
}

encode_enum! { Wire: Marker as u8 { 0 => Abort, 1 => Commit } }

encode_struct! {
    Wire:
    AbortedTransaction { producer: ProducerId, first_offset: Offset }
    ProducerPair { id: ProducerId, epoch: ProducerEpoch }
    TopicPartition { topic: TopicId, partition: PartitionIndex }
}

impl<A: Wire, B: Wire> Wire for (A, B) {
    const BYTES_MIN: usize = A::BYTES_MIN + B::BYTES_MIN;

    fn encode(&self, writer: &mut Writer) {
        self.0.encode(writer);
        self.1.encode(writer);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        Ok((A::decode(reader, what)?, B::decode(reader, what)?))
    }
}

impl Wire for String {
    const BYTES_MIN: usize = 2;

    fn encode(&self, writer: &mut Writer) {
        writer.text(self);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.text(what)
    }
}

impl Wire for Bytes {
    const BYTES_MIN: usize = 4;

    fn encode(&self, writer: &mut Writer) {
        writer.bytes(self);
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.bytes(what)
    }
}

/// One byte: 1 if a value follows, 0 if not.
impl<T: Wire> Wire for Option<T> {
    const BYTES_MIN: usize = 1;

    fn encode(&self, writer: &mut Writer) {
        self.is_some().encode(writer);
        if let Some(value) = self {
            value.encode(writer);
        }
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        bool::decode(reader, what)?.then(|| T::decode(reader, what)).transpose()
    }
}

/// The maximum number of elements that are allocated in advance by an array's count.
const ELEMENTS_AT_ONCE_MAX: usize = 64;

/// A `u32` count, then the elements.
impl<T: Wire> Wire for Vec<T> {
    const BYTES_MIN: usize = 4;

    fn encode(&self, writer: &mut Writer) {
        writer.count(self.len());
        for element in self {
            element.encode(writer);
        }
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        const { assert!(T::BYTES_MIN > 0, "an element without bytes would leave its count unbounded") };
        let count = reader.count(T::BYTES_MIN, what)?;
        // Elements can be larger in memory than on the wire, so allocate as they are decoded.
        let mut elements = Self::with_capacity(count.min(ELEMENTS_AT_ONCE_MAX));
        for _ in 0..count {
            elements.push(T::decode(reader, what)?);
        }
        Ok(elements)
    }
}

message! {
    /// The reason why a topic or partition failed: a code for programs and a message for people.
    #[derive(thiserror::Error)]
    #[error("{message}")]
    pub struct ApiError {
        /// The error code; never 0.
        pub code: ErrorCode,
        /// A message for people: the attempt, its place and its values.
        pub message: String,
    }
}

impl ApiError {
    /// Creates an error.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// Whether the same request may succeed later.
    pub const fn is_temporary(&self) -> bool {
        self.code.is_retriable()
    }
}

impl Wire for ErrorCode {
    const BYTES_MIN: usize = 2;

    fn encode(&self, writer: &mut Writer) {
        writer.u16(self.number());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        match reader.u16(what)? {
            0 => Err(DecodeError::Value { what, found: 0 }),
            number => Ok(Self::from_number(number)),
        }
    }
}
