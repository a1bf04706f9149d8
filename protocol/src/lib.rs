//! Encoding and decoding of everything that Thalweg's brokers and clients exchange, and of records
//! on disk.
//!
//! This package is internal to Thalweg: any release may change its API, except for the items that
//! `thalweg-client` re-exports.
//!
//! Owns the record batch ([`batch`]), the native protocol ([`native`]), Kafka's protocol
//! ([`kafka`]), the frames of both ([`frame`]), users, ACLs and quotas as values ([`access`]), the
//! conditions of a search ([`filter`]), the offsets of an erasure ([`erasure`]), the escaping of
//! clients' texts ([`text`]), and the shared identifiers and error codes.
//! Never does I/O, reads a clock or awaits.
//!
//! Invariant: decoding never panics, and allocates no more than the received bytes justify.

#![warn(missing_docs)]

pub mod access;
pub mod batch;
pub mod codec;
mod declare;
pub mod erasure;
mod error_code;
pub mod filter;
pub mod frame;
mod id;
pub mod kafka;
pub mod mirror;
pub mod murmur2;
pub mod native;
mod offset;
pub mod streams;
#[cfg(feature = "testing")]
pub mod testing;
pub mod text;
mod time_range;
mod transaction;

pub use error_code::{ErrorCode, Retry};
pub use id::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, GroupEpoch, MemberEpoch, MemberId,
    PartitionIndex, ProducerEpoch, ProducerId, TopicId, TopicName, TopicNameError, TopicPartition,
};
pub use offset::{LeaderEpoch, Offset, Sequence, TimestampMs};
pub use time_range::TimeRange;
pub use transaction::{AbortedTransaction, Isolation, ProducerPair, TransactionNumber};

/// The header of a record that delays its delivery by a queue. Its value is a moment, such as
/// decimal milliseconds since 1970, or a time in RFC 3339.
pub const DELIVER_AT_HEADER: &str = "thalweg.deliver.at";
