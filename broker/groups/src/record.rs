//! The keyed records of a shard. The last record of each key is valid; one without a value deletes
//! the key.
//!
//! A key starts with its kind, a value with its version, each a `u16`.
//! `docs/formats/disk-format.md` describes them, and golden files pin them. Both kinds of groups
//! share kinds 1 and 2. Kinds 3 to 5 are for consumer groups, 6 to 8 for classic ones. Kinds 9 to
//! 12 are for transactions, and exist only from metadata version 4 on. Kinds 13 and 14 name
//! creators, and kinds 15 and 16 are the saves and the topics of a queue, from version 5 on.
//! Kind 17 is the departure of a group from a topic, from version 7 on. Kinds 18 to 20 are its
//! subscriptions, its starts and its first run, from version 9 on.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::native::Wire;
use thalweg_protocol::{ProducerId, TimestampMs, TopicId, TopicPartition};

use crate::classic::{
    StoredAssignment, StoredClassicMember, StoredGeneration, put_assignment, put_classic_member,
    put_generation, take_assignment, take_classic_member, take_generation,
};
use crate::partitions::Partitions;
use crate::pending_offsets::{
    LastMarker, PendingOffset, put_last_marker, put_pending, take_last_marker, take_pending,
};
use crate::queue::Save;
use crate::request::CommittedOffset;
use crate::starts::{Start, TopicSubscription};
use crate::stored::{
    Current, GUEST_VERSION, StoredGroup, StoredMember, put_current, put_group, put_i64, put_member,
    put_offset, put_partition, put_partitions, take_current, take_group, take_i64, take_member,
    take_offset, take_partition, take_partitions,
};
use crate::transaction::{StoredTransaction, put_transaction, take_transaction};

/// The name of a group, a member, a user or a topic, or a transactional id. Cheap to clone.
pub type Name = Arc<str>;

/// One record: its key, and the new value, or `None` if the key is deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardRecord {
    /// A committed offset of a group in a partition.
    Offset(Name, TopicPartition, Option<CommittedOffset>),
    /// A group.
    Group(Name, Option<StoredGroup>),
    /// A member: its properties and its subscription.
    Member(Name, Name, Option<StoredMember>),
    /// The partitions that a member will own once the others have released them.
    Target(Name, Name, Option<Partitions>),
    /// The partitions that a member owns.
    Current(Name, Name, Option<Current>),
    /// A classic member: its properties and its subscriptions.
    ClassicMember(Name, Name, Option<StoredClassicMember>),
    /// The assignment of a classic member.
    Assignment(Name, Name, Option<StoredAssignment>),
    /// The state of a classic group beside its members.
    Generation(Name, Option<StoredGeneration>),
    /// A transactional id.
    Transaction(Name, Option<StoredTransaction>),
    /// The offsets that unfinished transactions have committed for a group in a partition, oldest
    /// first.
    PendingOffsets(Name, TopicPartition, Option<Vec<PendingOffset>>),
    /// The last marker of a producer for the groups of this shard.
    LastMarker(ProducerId, Option<LastMarker>),
    /// Changes nothing. A coordinator that commits this record was not deposed before.
    Barrier,
    /// The user for whom a group counts.
    GroupCreator(Name, Option<Name>),
    /// The user for whom a transactional id counts.
    TransactionCreator(Name, Option<Name>),
    /// A save of a queue in a partition, by its slot.
    Save(Name, TopicPartition, u8, Option<Save>),
    /// The id of the topic with this name that a queue reads.
    QueueTopic(Name, Name, Option<TopicId>),
    /// The time at which a group left a topic in which it has offsets.
    Departure(Name, TopicId, Option<TimestampMs>),
    /// The subscription of a group to the topic with this name.
    Subscription(Name, Name, Option<TopicSubscription>),
    /// The start of a group in a partition without a commit.
    Start(Name, TopicPartition, Option<Start>),
    /// The time of the first commit of a group that has run only once.
    FirstRun(Name, Option<TimestampMs>),
}

/// Why a record cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The key or the value does not match its version.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// A later release wrote the value.
    #[error("a record of kind {kind} has version {version}, which only a later release knows")]
    Version { kind: u16, version: u16 },
}

const OFFSET: u16 = 1;
const GROUP: u16 = 2;
const MEMBER: u16 = 3;
const TARGET: u16 = 4;
const CURRENT: u16 = 5;
const CLASSIC_MEMBER: u16 = 6;
const ASSIGNMENT: u16 = 7;
const GENERATION: u16 = 8;
const TRANSACTION: u16 = 9;
const PENDING_OFFSETS: u16 = 10;
const LAST_MARKER: u16 = 11;
const BARRIER: u16 = 12;
const GROUP_CREATOR: u16 = 13;
const TRANSACTION_CREATOR: u16 = 14;
const SAVE: u16 = 15;
const QUEUE_TOPIC: u16 = 16;
const DEPARTURE: u16 = 17;
const SUBSCRIPTION: u16 = 18;
const START: u16 = 19;
const FIRST_RUN: u16 = 20;

/// The version of all values but those of guests.
const VERSION: u16 = 0;

impl ShardRecord {
    /// Whether it deletes its key.
    pub const fn is_tombstone(&self) -> bool {
        matches!(
            self,
            Self::Offset(_, _, None)
                | Self::Group(_, None)
                | Self::Member(_, _, None)
                | Self::Target(_, _, None)
                | Self::Current(_, _, None)
                | Self::ClassicMember(_, _, None)
                | Self::Assignment(_, _, None)
                | Self::Generation(_, None)
                | Self::Transaction(_, None)
                | Self::PendingOffsets(_, _, None)
                | Self::LastMarker(_, None)
                | Self::GroupCreator(_, None)
                | Self::TransactionCreator(_, None)
                | Self::Save(_, _, _, None)
                | Self::QueueTopic(_, _, None)
                | Self::Departure(_, _, None)
                | Self::Subscription(_, _, None)
                | Self::Start(_, _, None)
                | Self::FirstRun(_, None)
        )
    }

    /// Whether it changes the number of groups or transactional ids that count for a user.
    pub const fn changes_shares(&self) -> bool {
        matches!(self, Self::GroupCreator(..) | Self::TransactionCreator(..))
    }

    pub fn key(&self) -> Bytes {
        let mut writer = Writer::with_capacity(64);
        match self {
            Self::Offset(group, topic_partition, _) => {
                put_partition_key(&mut writer, OFFSET, group, *topic_partition);
            }
            Self::Group(group, _) => put_key(&mut writer, GROUP, group),
            Self::Member(group, member, _) => put_member_key(&mut writer, MEMBER, group, member),
            Self::Target(group, member, _) => put_member_key(&mut writer, TARGET, group, member),
            Self::Current(group, member, _) => put_member_key(&mut writer, CURRENT, group, member),
            Self::ClassicMember(group, member, _) => {
                put_member_key(&mut writer, CLASSIC_MEMBER, group, member);
            }
            Self::Assignment(group, member, _) => {
                put_member_key(&mut writer, ASSIGNMENT, group, member);
            }
            Self::Generation(group, _) => put_key(&mut writer, GENERATION, group),
            Self::Transaction(id, _) => put_key(&mut writer, TRANSACTION, id),
            Self::PendingOffsets(group, topic_partition, _) => {
                put_partition_key(&mut writer, PENDING_OFFSETS, group, *topic_partition);
            }
            Self::LastMarker(producer, _) => {
                writer.u16(LAST_MARKER);
                put_i64(&mut writer, producer.get());
            }
            Self::Save(group, topic_partition, slot, _) => {
                put_partition_key(&mut writer, SAVE, group, *topic_partition);
                writer.u8(*slot);
            }
            Self::QueueTopic(group, topic, _) => {
                put_key(&mut writer, QUEUE_TOPIC, group);
                writer.text(topic);
            }
            Self::Departure(group, topic, _) => {
                put_key(&mut writer, DEPARTURE, group);
                writer.put(topic.as_bytes());
            }
            Self::Subscription(group, topic, _) => {
                put_key(&mut writer, SUBSCRIPTION, group);
                writer.text(topic);
            }
            Self::Start(group, topic_partition, _) => {
                put_partition_key(&mut writer, START, group, *topic_partition);
            }
            Self::FirstRun(group, _) => put_key(&mut writer, FIRST_RUN, group),
            Self::Barrier => writer.u16(BARRIER),
            Self::GroupCreator(group, _) => put_key(&mut writer, GROUP_CREATOR, group),
            Self::TransactionCreator(id, _) => put_key(&mut writer, TRANSACTION_CREATOR, id),
        }
        writer.into_bytes()
    }

    /// The record's value; `None` deletes the key.
    pub fn value(&self) -> Option<Bytes> {
        let mut writer = Writer::with_capacity(64);
        let version = match self {
            Self::Member(_, _, Some(it)) if !it.classic_protocols.is_empty() => GUEST_VERSION,
            _ => VERSION,
        };
        writer.u16(version);
        match self {
            Self::Offset(_, _, value) => put_offset(&mut writer, value.as_ref()?),
            Self::Group(_, value) => put_group(&mut writer, value.as_ref()?),
            Self::Member(_, _, value) => put_member(&mut writer, value.as_ref()?),
            Self::Target(_, _, value) => put_partitions(&mut writer, value.as_ref()?),
            Self::Current(_, _, value) => put_current(&mut writer, value.as_ref()?),
            Self::ClassicMember(_, _, value) => put_classic_member(&mut writer, value.as_ref()?),
            Self::Assignment(_, _, value) => put_assignment(&mut writer, value.as_ref()?),
            Self::Generation(_, value) => put_generation(&mut writer, value.as_ref()?),
            Self::Transaction(_, value) => put_transaction(&mut writer, value.as_ref()?),
            Self::PendingOffsets(_, _, value) => put_pending(&mut writer, value.as_ref()?),
            Self::LastMarker(_, value) => put_last_marker(&mut writer, (*value)?),
            Self::Save(_, _, _, value) => value.as_ref()?.encode(&mut writer),
            Self::QueueTopic(_, _, id) => writer.put(id.as_ref()?.as_bytes()),
            Self::Departure(_, _, time) | Self::FirstRun(_, time) => {
                put_i64(&mut writer, (*time)?.get());
            }
            Self::Subscription(_, _, value) => (*value)?.encode(&mut writer),
            Self::Start(_, _, value) => (*value)?.encode(&mut writer),
            Self::Barrier => {}
            Self::GroupCreator(_, user) | Self::TransactionCreator(_, user) => {
                writer.text(user.as_ref()?);
            }
        }
        Some(writer.into_bytes())
    }

    /// Decodes a record. Returns `None` if the kind is unknown to this release.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, RecordError> {
        let mut key = Reader::new(key);
        let kind = key.u16("key.kind")?;
        if !(OFFSET..=FIRST_RUN).contains(&kind) {
            return Ok(None);
        }
        let mut value = value.map(|value| open(kind, value)).transpose()?;
        let record = match kind {
            TRANSACTION => {
                Self::Transaction(key.text("key.id")?.into(), take(&mut value, take_transaction)?)
            }
            LAST_MARKER => {
                let producer = ProducerId::new(take_i64(&mut key, "key.producer")?);
                Self::LastMarker(producer, take(&mut value, take_last_marker)?)
            }
            BARRIER => Self::Barrier,
            TRANSACTION_CREATOR => {
                Self::TransactionCreator(key.text("key.id")?.into(), take(&mut value, take_user)?)
            }
            _ => Self::of_group(kind, &mut key, &mut value)?,
        };
        key.finish("key")?;
        if let Some(value) = value {
            value.finish("value")?;
        }
        Ok(Some(record))
    }

    /// Decodes a record whose key begins with a group.
    fn of_group(
        kind: u16,
        key: &mut Reader,
        value: &mut Option<Reader>,
    ) -> Result<Self, DecodeError> {
        let group: Name = key.text("key.group")?.into();
        Ok(match kind {
            OFFSET => Self::Offset(group, take_partition(key)?, take(value, take_offset)?),
            GROUP => Self::Group(group, take(value, take_group)?),
            GROUP_CREATOR => Self::GroupCreator(group, take(value, take_user)?),
            GENERATION => Self::Generation(group, take(value, take_generation)?),
            SAVE => {
                let topic_partition = take_partition(key)?;
                let slot = key.u8("key.slot")?;
                Self::Save(
                    group,
                    topic_partition,
                    slot,
                    take(value, |it| Save::decode(it, "save"))?,
                )
            }
            QUEUE_TOPIC => {
                let id = take(value, |reader| reader.array("topic").map(TopicId::from_bytes))?;
                Self::QueueTopic(group, key.text("key.topic")?.into(), id)
            }
            DEPARTURE => {
                let topic = TopicId::from_bytes(key.array("key.topic")?);
                Self::Departure(group, topic, take(value, take_time)?)
            }
            SUBSCRIPTION => {
                let topic = key.text("key.topic")?.into();
                Self::Subscription(group, topic, take(value, TopicSubscription::decode)?)
            }
            START => Self::Start(group, take_partition(key)?, take(value, Start::decode)?),
            FIRST_RUN => Self::FirstRun(group, take(value, take_time)?),
            PENDING_OFFSETS => {
                Self::PendingOffsets(group, take_partition(key)?, take(value, take_pending)?)
            }
            _ => {
                let member: Name = key.text("key.member")?.into();
                match kind {
                    MEMBER => Self::Member(group, member, take(value, take_member)?),
                    TARGET => Self::Target(group, member, take(value, take_partitions)?),
                    CLASSIC_MEMBER => {
                        Self::ClassicMember(group, member, take(value, take_classic_member)?)
                    }
                    ASSIGNMENT => Self::Assignment(group, member, take(value, take_assignment)?),
                    _ => Self::Current(group, member, take(value, take_current)?),
                }
            }
        })
    }
}

fn open(kind: u16, value: Bytes) -> Result<Reader, RecordError> {
    let mut value = Reader::new(value);
    match value.u16("value.version")? {
        VERSION => Ok(value),
        GUEST_VERSION if kind == MEMBER => Ok(value.in_version(GUEST_VERSION)),
        version => Err(RecordError::Version { kind, version }),
    }
}

fn take<T>(
    value: &mut Option<Reader>,
    read: impl FnOnce(&mut Reader) -> Result<T, DecodeError>,
) -> Result<Option<T>, DecodeError> {
    value.as_mut().map(read).transpose()
}

fn take_time(reader: &mut Reader) -> Result<TimestampMs, DecodeError> {
    take_i64(reader, "time").map(TimestampMs::new)
}

fn take_user(reader: &mut Reader) -> Result<Name, DecodeError> {
    reader.text("creator.user").map(Name::from)
}

fn put_key(writer: &mut Writer, kind: u16, name: &str) {
    writer.u16(kind);
    writer.text(name);
}

fn put_partition_key(writer: &mut Writer, kind: u16, group: &str, topic_partition: TopicPartition) {
    put_key(writer, kind, group);
    put_partition(writer, topic_partition);
}

fn put_member_key(writer: &mut Writer, kind: u16, group: &str, member: &str) {
    put_key(writer, kind, group);
    writer.text(member);
}
