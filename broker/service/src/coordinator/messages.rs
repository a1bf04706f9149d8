//! The calls between shards and partitions, and their encoding, which
//! `docs/formats/native-messages.md` specifies.

use bytes::Bytes;
use thalweg_groups::{QueueCall, QueueReply, QueueStarts, TransactionOutcome};
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::native::Wire;
use thalweg_protocol::{
    LeaderEpoch, Offset, PartitionIndex, ProducerEpoch, ProducerId, ProducerPair, TopicId,
    TopicPartition, TransactionNumber, encode_enum, encode_struct,
};
use thalweg_queues::Letters;
use thalweg_registry::validation::{Listings, Question};

const WHAT: &str = "shard_call";

/// A call to the leader of shards or of participants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardCall {
    /// Asks the shard of `id` for the number of its open transaction. Unless the call `enlists` the
    /// participants, they must belong to the transaction already.
    Permit { id: String, pair: ProducerPair, enlists: bool, participants: Vec<TopicPartition> },
    /// Writes the marker of one transaction to participants. Names the sending shard with its
    /// leader epoch.
    WriteMarkers {
        shard: PartitionIndex,
        shard_epoch: LeaderEpoch,
        outcome: TransactionOutcome,
        participants: Vec<TopicPartition>,
    },
    /// Asks these shards whether they know a transaction of each producer with its participant.
    CheckOrphans { shards: Vec<PartitionIndex>, suspects: Vec<(ProducerId, TopicPartition)> },
    /// Opens and saves queue partitions in the shard of their queue.
    Queue { call: QueueCall },
    /// Appends dead letters to a partition, and waits for their commit.
    AppendLetters { target: TopicPartition, letters: Letters },
    /// Asks the shard of a group for its topics.
    Topics { group: String },
    /// Has the leader of these partitions open them for a queue.
    Wake { group: String, partitions: Vec<TopicPartition> },
    /// Asks the leader of `_schemas` for the schemas of validated topics.
    ListSchemas { questions: Vec<Question> },
    /// Asks these shards for the starts of all their queues. Needs metadata version 9.
    ListQueueStarts { shards: Vec<PartitionIndex> },
    /// Asks these shards how far groups other than `except` have read the partitions. Needs
    /// metadata version 9.
    FindReadOffsets { shards: Vec<PartitionIndex>, except: String, partitions: Vec<TopicPartition> },
}

/// The reply to the call in the same position of [`ShardCall`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardReply {
    Permit(TransactionNumber),
    /// The participants that have committed the marker. The others are left out.
    Marked(Vec<Marked>),
    /// For each suspect, whether any of the shards knows it.
    Known(Vec<bool>),
    Queue(QueueReply),
    Appended,
    Topics(Vec<TopicId>),
    Woken,
    Schemas(Listings),
    QueueStarts(Vec<QueueStarts>),
    /// Has a partition once for each shard in which a group reads it.
    ReadOffsets(Vec<(TopicPartition, Offset)>),
}

/// A participant that has committed a marker, with what it then knows about the producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marked {
    pub participant: TopicPartition,
    pub last_number: TransactionNumber,
    pub last_epoch: ProducerEpoch,
}

encode_enum! {
    Wire: ShardCall as u8 {
        1 => Permit { id, pair, enlists, participants },
        2 => WriteMarkers { shard, shard_epoch, outcome, participants },
        3 => CheckOrphans { shards, suspects },
        4 => Queue { call },
        5 => AppendLetters { target, letters },
        6 => Topics { group },
        7 => Wake { group, partitions },
        8 => ListSchemas { questions },
        9 => ListQueueStarts { shards },
        10 => FindReadOffsets { shards, except, partitions },
    }
}

encode_enum! {
    Wire: ShardReply as u8 {
        1 => Permit(number),
        2 => Marked(participants),
        3 => Known(suspects),
        4 => Queue(reply),
        5 => Appended,
        6 => Topics(topics),
        7 => Woken,
        8 => Schemas(listings),
        9 => QueueStarts(queues),
        10 => ReadOffsets(offsets),
    }
}

encode_struct! {
    Wire: Marked {
        participant: TopicPartition, last_number: TransactionNumber, last_epoch: ProducerEpoch,
    }
}

impl ShardCall {
    pub fn encode(&self) -> Bytes {
        encode_body(self)
    }

    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        decode_body(body)
    }
}

impl ShardReply {
    pub fn encode(&self) -> Bytes {
        encode_body(self)
    }

    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        decode_body(body)
    }
}

fn encode_body(message: &impl Wire) -> Bytes {
    let mut writer = Writer::new();
    message.encode(&mut writer);
    writer.into_bytes()
}

fn decode_body<T: Wire>(body: Bytes) -> Result<T, DecodeError> {
    let mut reader = Reader::new(body);
    let message = T::decode(&mut reader, WHAT)?;
    reader.finish(WHAT).map(|()| message)
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use thalweg_groups::{Basis, QueueStep, StepOutcome};
    use thalweg_protocol::batch::control::Marker;
    use thalweg_queues::Letter;
    use thalweg_registry::validation::{Revision, SubjectSchemas};

    use super::*;

    const PAIR: ProducerPair =
        ProducerPair { id: ProducerId::new(7), epoch: ProducerEpoch::new(2) };
    const NUMBER: TransactionNumber = TransactionNumber::new(9);

    fn partition() -> TopicPartition {
        TopicPartition::new(TopicId::from_bytes([0xaa; 16]), PartitionIndex::new(3))
    }

    /// `hex` has `P` for the partition. Shorter and longer bodies must be refused.
    fn check<T: Debug + PartialEq>(
        message: &T,
        encode: fn(&T) -> Bytes,
        decode: fn(Bytes) -> Result<T, DecodeError>,
        hex: &str,
    ) {
        let hex = hex.replace('P', &format!("{}00000003", "aa".repeat(16))).replace(' ', "");
        let byte = |start| u8::from_str_radix(&hex[start..start + 2], 16).unwrap();
        let bytes: Bytes = (0..hex.len()).step_by(2).map(byte).collect();
        assert_eq!(encode(message), bytes);
        assert_eq!(&decode(bytes.clone()).unwrap(), message);
        assert!((0..bytes.len()).all(|length| decode(bytes.slice(..length)).is_err()));
        assert!(decode([&bytes[..], &[0]].concat().into()).is_err());
    }

    #[test]
    fn calls_keep_their_bytes() {
        let check = |call, hex| check(&call, ShardCall::encode, ShardCall::decode, hex);
        let id = "x".to_owned();
        let shard = PartitionIndex::new(4);
        check(
            ShardCall::Permit { id, pair: PAIR, enlists: true, participants: vec![partition()] },
            "01 0001 78 0000000000000007 0002 01 00000001 P",
        );
        let outcome = TransactionOutcome { pair: PAIR, number: NUMBER, marker: Marker::Commit };
        let shard_epoch = LeaderEpoch::new(5);
        let participants = vec![partition()];
        check(
            ShardCall::WriteMarkers { shard, shard_epoch, outcome, participants },
            "02 00000004 00000005 0000000000000007 0002 00000009 01 00000001 P",
        );
        check(
            ShardCall::CheckOrphans { shards: vec![shard], suspects: vec![(PAIR.id, partition())] },
            "03 00000001 00000004 00000001 0000000000000007 P",
        );
    }

    #[test]
    fn calls_of_queues_keep_their_bytes() {
        let check_call = |call, hex| check(&call, ShardCall::encode, ShardCall::decode, hex);
        let group = || "g".to_owned();
        let topic_partition = partition();
        let open = QueueStep::Open { leader_epoch: LeaderEpoch::new(5), may_add_topic: true };
        let steps = vec![
            (topic_partition, open),
            (topic_partition, QueueStep::Compare { basis: Basis::Save { id: 6 } }),
        ];
        check_call(
            ShardCall::Queue { call: QueueCall { group: group(), steps } },
            "04 0001 67 00000002 P 00 00000005 01 P 01 00 0000000000000006",
        );
        let steps = vec![(topic_partition, QueueStep::Idle { members: vec!["m".to_owned()] })];
        check_call(
            ShardCall::Queue { call: QueueCall { group: group(), steps } },
            "04 0001 67 00000001 P 03 00000001 0001 6d",
        );
        let letter = Letter { offset: Offset::new(8), attempts: 2, message: group(), record: None };
        let letters = Letters {
            group: group(),
            topic: group(),
            partition: topic_partition.partition,
            letters: vec![letter],
        };
        check_call(
            ShardCall::AppendLetters { target: topic_partition, letters },
            "05 P 0001 67 0001 67 00000003 00000001 0000000000000008 0002 0001 67 00",
        );
        check_call(ShardCall::Topics { group: group() }, "06 0001 67");
        check_call(
            ShardCall::Wake { group: group(), partitions: vec![topic_partition] },
            "07 0001 67 00000001 P",
        );

        let check_reply = |reply, hex| check(&reply, ShardReply::encode, ShardReply::decode, hex);
        let outcomes = vec![StepOutcome::Confirmed, StepOutcome::Refused, StepOutcome::Postponed];
        check_reply(
            ShardReply::Queue(QueueReply { outcomes, is_full: true }),
            "04 00000003 01 02 03 01",
        );
        let hurry = QueueReply { outcomes: vec![StepOutcome::Hurry], is_full: false };
        check_reply(ShardReply::Queue(hurry), "04 00000001 05 00");
        check_reply(ShardReply::Appended, "05");
        check_reply(ShardReply::Woken, "07");
        check_reply(ShardReply::Topics(Vec::new()), "06 00000000");
    }

    #[test]
    fn questions_about_readers_keep_their_bytes() {
        let shards = || vec![PartitionIndex::new(4)];
        let call = ShardCall::ListQueueStarts { shards: shards() };
        check(&call, ShardCall::encode, ShardCall::decode, "09 00000001 00000004");
        let partitions = vec![partition()];
        let except = "g".to_owned();
        let call = ShardCall::FindReadOffsets { shards: shards(), except, partitions };
        let hex = "0a 00000001 00000004 0001 67 00000001 P";
        check(&call, ShardCall::encode, ShardCall::decode, hex);
        let starts = vec![(partition(), Offset::new(8))];
        let reply = ShardReply::ReadOffsets(starts.clone());
        check(&reply, ShardReply::encode, ShardReply::decode, "0a 00000001 P 0000000000000008");
        let queue = QueueStarts { group: "g".to_owned(), abandoned_in_ms: 7, starts };
        let hex = "09 00000001 0001 67 0000000000000007 00000001 P 0000000000000008";
        check(&ShardReply::QueueStarts(vec![queue]), ShardReply::encode, ShardReply::decode, hex);
    }

    #[test]
    fn listings_of_schemas_keep_their_bytes() {
        let topic = partition().topic;
        let revision = Revision { topic, epoch: LeaderEpoch::new(3), end: Offset::new(9) };
        let question = Question { name: "t-".to_owned(), is_prefix: true, known: Some(revision) };
        let call = ShardCall::ListSchemas { questions: vec![question] };
        let hex = "08 00000001 0002 742d 01 01 P 0000000000000009";
        check(&call, ShardCall::encode, ShardCall::decode, hex);
        let changed = vec![None, Some(SubjectSchemas { ids: vec![7], guids: vec![(1, 2)] })];
        let reply = ShardReply::Schemas(Listings { revision, is_mirror: false, changed });
        let hex = "08 P 0000000000000009 00 00000002 00 01 00000001 00000007 \
                   00000001 0000000000000001 0000000000000002";
        check(&reply, ShardReply::encode, ShardReply::decode, hex);
    }

    #[test]
    fn replies_keep_their_bytes() {
        let check = |reply, hex| check(&reply, ShardReply::encode, ShardReply::decode, hex);
        check(ShardReply::Permit(NUMBER), "01 00000009");
        let marked =
            Marked { participant: partition(), last_number: NUMBER, last_epoch: PAIR.epoch };
        check(ShardReply::Marked(vec![marked]), "02 00000001 P 00000009 0002");
        check(ShardReply::Known(vec![true, false]), "03 00000002 01 00");
    }
}
