//! The descriptions of the types whose encoding is handwritten.

use bytes::Bytes;

use super::description::{Describe, Shape};
use crate::access::{Acl, AclFilter, Operation, Quota, ResourceKind, ScramHash, Secret};
use crate::batch::Headers;
use crate::filter::Operator;
use crate::native::{AccessChange, KeyPartitioning, OffsetQuery, Tags};
use crate::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, ErrorCode, GroupEpoch, LeaderEpoch, MemberEpoch,
    Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicId, TransactionNumber,
};

/// Gives types their names in the specification.
macro_rules! plain {
    ($($name:literal: $($kind:ident),+;)+) => {$($(
        impl Describe for $kind {
            const SHAPE: &'static Shape = &Shape::Plain($name);
        }
    )+)+};
}

plain! {
    "bool": bool;
    "u8": u8, Operation, Operator, ResourceKind, ScramHash;
    "u16": u16, ErrorCode, KeyPartitioning;
    "u32": u32;
    "u64": u64;
    "i8": i8;
    "i16": i16, ProducerEpoch;
    "i32": i32, BrokerId, GroupEpoch, LeaderEpoch, MemberEpoch, PartitionIndex, TransactionNumber;
    "i64": i64, BrokerEpoch, Offset, OffsetQuery, ProducerId, TimestampMs;
    "text": String;
    "bytes": Bytes, Headers, Secret;
    "uuid": ClusterId, DirectoryId, TopicId;
    "tags": Tags;
    "acl": Acl;
    "filter": AclFilter;
    "quota": Quota;
    "change": AccessChange;
}

impl<T: Describe> Describe for Option<T> {
    const SHAPE: &'static Shape = &Shape::Optional(T::SHAPE);
}

impl<T: Describe> Describe for Vec<T> {
    const SHAPE: &'static Shape = &Shape::List(T::SHAPE);
}
