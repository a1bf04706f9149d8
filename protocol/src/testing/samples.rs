//! Random values of the types whose encoding is handwritten.

use bytes::Bytes;
use fastrand::Rng;

use super::description::Sample;
use crate::access::{
    Acl, AclFilter, Operation, Pattern, PatternFilter, PatternKind, Permission, Quota, QuotaEntity,
    QuotaKey, QuotaName, QuotaValue, ResourceKind, ScramCredential, ScramHash, Secret,
};
use crate::batch::{Batch, BatchBuilder, Compression, Headers};
use crate::filter::Operator;
use crate::native::{AccessChange, KeyPartitioning, OffsetQuery, ResponseHeader, Tags};
use crate::{
    BrokerEpoch, BrokerId, ClusterId, DirectoryId, ErrorCode, GroupEpoch, LeaderEpoch, MemberEpoch,
    Offset, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicId, TransactionNumber,
};

fn one_of<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

macro_rules! integers {
    ($($kind:ident),*) => {$(
        impl Sample for $kind {
            fn sample(rng: &mut Rng) -> Self {
                match rng.u8(0..4) {
                    0 => one_of(rng, &[0, 1, $kind::MIN, $kind::MAX]),
                    1 => rng.$kind(0..100),
                    _ => rng.$kind(..),
                }
            }
        }
    )*};
}
integers!(u8, u16, u32, u64, i8, i16, i32, i64);

macro_rules! numbers {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self::new(Sample::sample(rng))
            }
        }
    )*};
}
numbers!(
    BrokerEpoch,
    BrokerId,
    GroupEpoch,
    LeaderEpoch,
    MemberEpoch,
    Offset,
    PartitionIndex,
    ProducerEpoch,
    ProducerId,
    TimestampMs,
    TransactionNumber
);

macro_rules! uniques {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self::from_bytes(rng.u128(..).to_be_bytes())
            }
        }
    )*};
}
uniques!(TopicId, DirectoryId, ClusterId);

impl Sample for bool {
    fn sample(rng: &mut Rng) -> Self {
        rng.bool()
    }
}

impl Sample for String {
    fn sample(rng: &mut Rng) -> Self {
        // Characters of one to four bytes, and sometimes a text of nearly the maximum length.
        let length = if rng.u8(0..100) == 0 { 16_000 } else { rng.usize(0..12) };
        (0..length).map(|_| one_of(rng, &['a', 'Z', '.', 'ä', '水', '🌊', '\0'])).collect()
    }
}

impl Sample for Bytes {
    fn sample(rng: &mut Rng) -> Self {
        // Sizes around the limit above which ranges are shared instead of copied.
        let length = one_of(rng, &[0, 1, 7, 1000, 1023, 1024, 1025, 5000]);
        std::iter::repeat_with(|| rng.u8(..)).take(length).collect()
    }
}

impl<T: Sample> Sample for Option<T> {
    fn sample(rng: &mut Rng) -> Self {
        rng.bool().then(|| T::sample(rng))
    }
}

impl<T: Sample> Sample for Vec<T> {
    fn sample(rng: &mut Rng) -> Self {
        let count = rng.usize(0..5);
        (0..count).map(|_| T::sample(rng)).collect()
    }
}

macro_rules! listed {
    ($($name:ident),*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                one_of(rng, Self::ALL)
            }
        }
    )*};
}
listed!(Operation, ResourceKind, PatternKind, PatternFilter, Permission, ScramHash, QuotaKey);

impl Sample for Secret {
    fn sample(rng: &mut Rng) -> Self {
        Bytes::sample(rng).to_vec().into()
    }
}

impl Sample for QuotaName {
    fn sample(rng: &mut Rng) -> Self {
        Option::<String>::sample(rng).map_or(Self::Default, Self::Named)
    }
}

impl Sample for QuotaValue {
    fn sample(rng: &mut Rng) -> Self {
        Self::new(f64::from_bits(Sample::sample(rng)))
    }
}

impl Sample for AccessChange {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..7) {
            0 => Self::AddUser { user: Sample::sample(rng), password: Sample::sample(rng) },
            1 => Self::SetPassword { user: Sample::sample(rng), password: Sample::sample(rng) },
            2 => Self::RemoveUser { user: Sample::sample(rng) },
            3 => Self::AddAcl(Sample::sample(rng)),
            4 => Self::RemoveAcls(Sample::sample(rng)),
            5 => Self::SetQuota(Sample::sample(rng)),
            _ => Self::RemoveQuota { entity: Sample::sample(rng), key: Sample::sample(rng) },
        }
    }
}

impl Sample for OffsetQuery {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..4) {
            0 => Self::Earliest,
            1 => Self::Latest,
            2 => Self::MaxTimestamp,
            _ => Self::AtOrAfter(TimestampMs::new(rng.i64(0..))),
        }
    }
}

impl Sample for Operator {
    fn sample(rng: &mut Rng) -> Self {
        use Operator::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
        one_of(rng, &[Equal, NotEqual, Less, LessOrEqual, Greater, GreaterOrEqual])
    }
}

impl Sample for Headers {
    fn sample(rng: &mut Rng) -> Self {
        let name = String::sample(rng);
        let value = Option::<Bytes>::sample(rng);
        let headers = vec![(name.as_str(), value.as_deref()); rng.usize(0..3)];
        // Only a batch can encode headers.
        let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
        builder.try_append(TimestampMs::new(0), None, None, &headers).expect("the record fits");
        let batch = Batch::decode(&builder.build_unsequenced()).expect("the batch is valid");
        let records = batch.records().expect("the batch is not compressed");
        records.into_iter().find_map(Result::ok).expect("the batch has a record").headers
    }
}

impl Sample for ErrorCode {
    fn sample(rng: &mut Rng) -> Self {
        match rng.u8(0..4) {
            0 => Self::from_number(rng.u16(1..)),
            _ => one_of(rng, Self::ALL),
        }
    }
}

impl Sample for KeyPartitioning {
    fn sample(rng: &mut Rng) -> Self {
        if rng.bool() { Self::Murmur2Modulo } else { Self::Unknown(rng.u16(1..)) }
    }
}

impl Sample for Tags {
    fn sample(rng: &mut Rng) -> Self {
        let mut tags = Self::default();
        for _ in 0..rng.usize(0..4) {
            tags.push(Sample::sample(rng), Sample::sample(rng));
        }
        tags
    }
}

/// Creates random values for all fields of each struct. A missing field does not compile.
macro_rules! structs {
    ($($name:ident { $($field:ident),* $(,)? })*) => {$(
        impl Sample for $name {
            fn sample(rng: &mut Rng) -> Self {
                Self { $($field: Sample::sample(rng)),* }
            }
        }
    )*};
}
structs! {
    ResponseHeader { correlation, throttle_ms, error, login }
    Pattern { resource, kind, name }
    Acl { user, host, pattern, operation, permission }
    AclFilter { user, host, resource, name, pattern, operation, permission }
    ScramCredential { hash, iterations, salt, stored_key, server_key }
    QuotaEntity { user, client_id }
    Quota { entity, key, value }
}
