//! The calls between brokers about transactions, and their encoding, which `docs/native-protocol.md` specifies.

use bytes::Bytes;
use thalweg_groups::Outcome;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::native::Wire;
use thalweg_protocol::{
    LeaderEpoch, PartitionIndex, ProducerEpoch, ProducerId, ProducerPair, TopicPartition,
    TransactionNumber,
};

/// The first byte of a call and of its reply.
const PERMIT: u8 = 1;
const WRITE_MARKERS: u8 = 2;
const CHECK_ORPHANS: u8 = 3;

const WHAT: &str = "shard_call";

/// A call to the leader of shards or of participants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardCall {
    /// Asks the shard of `id` for the number of its open transaction. Unless the call `enlists` the participants, they must
    /// belong to the transaction already.
    Permit { id: String, pair: ProducerPair, enlists: bool, participants: Vec<TopicPartition> },
    /// Writes the marker of one transaction to participants. Names the sending shard with its leader epoch.
    WriteMarkers {
        shard: PartitionIndex,
        shard_epoch: LeaderEpoch,
        outcome: Outcome,
        participants: Vec<TopicPartition>,
    },
    /// Asks these shards whether they know a transaction of each producer with its participant.
    CheckOrphans { shards: Vec<PartitionIndex>, suspects: Vec<(ProducerId, TopicPartition)> },
}

/// The reply to the call in the same position of [`ShardCall`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardReply {
    Permit(TransactionNumber),
    /// The participants that have committed the marker. The others are left out.
    Marked(Vec<Marked>),
    /// For each suspect, whether any of the shards knows it.
    Known(Vec<bool>),
}

/// A participant that has committed a marker, with what it then knows about the producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marked {
    pub participant: TopicPartition,
    pub last_number: TransactionNumber,
    pub last_epoch: ProducerEpoch,
}

impl ShardCall {
    pub fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        match self {
            Self::Permit { id, pair, enlists, participants } => {
                writer.u8(PERMIT);
                id.encode(&mut writer);
                encode_pair(pair, &mut writer);
                enlists.encode(&mut writer);
                encode_list(participants, &mut writer, encode_partition);
            }
            Self::WriteMarkers { shard, shard_epoch, outcome, participants } => {
                writer.u8(WRITE_MARKERS);
                shard.encode(&mut writer);
                shard_epoch.encode(&mut writer);
                encode_pair(&outcome.pair, &mut writer);
                outcome.number.get().encode(&mut writer);
                (outcome.marker == Marker::Commit).encode(&mut writer);
                encode_list(participants, &mut writer, encode_partition);
            }
            Self::CheckOrphans { shards, suspects } => {
                writer.u8(CHECK_ORPHANS);
                shards.encode(&mut writer);
                encode_list(suspects, &mut writer, |(producer, participant), writer| {
                    producer.encode(writer);
                    encode_partition(participant, writer);
                });
            }
        }
        writer.into_bytes()
    }

    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(body);
        let call = match reader.u8(WHAT)? {
            PERMIT => Self::Permit {
                id: decode(&mut reader)?,
                pair: decode_pair(&mut reader)?,
                enlists: decode(&mut reader)?,
                participants: decode_list(&mut reader, decode_partition)?,
            },
            WRITE_MARKERS => Self::WriteMarkers {
                shard: decode(&mut reader)?,
                shard_epoch: decode(&mut reader)?,
                outcome: Outcome {
                    pair: decode_pair(&mut reader)?,
                    number: TransactionNumber::new(decode(&mut reader)?),
                    marker: if decode(&mut reader)? { Marker::Commit } else { Marker::Abort },
                },
                participants: decode_list(&mut reader, decode_partition)?,
            },
            CHECK_ORPHANS => Self::CheckOrphans {
                shards: decode(&mut reader)?,
                suspects: decode_list(&mut reader, |reader| {
                    Ok((decode(reader)?, decode_partition(reader)?))
                })?,
            },
            kind => return Err(DecodeError::Value { what: WHAT, found: kind.into() }),
        };
        reader.finish(WHAT).map(|()| call)
    }
}

impl ShardReply {
    pub fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        match self {
            Self::Permit(number) => {
                writer.u8(PERMIT);
                number.get().encode(&mut writer);
            }
            Self::Marked(marked) => {
                writer.u8(WRITE_MARKERS);
                encode_list(marked, &mut writer, |marked, writer| {
                    encode_partition(&marked.participant, writer);
                    marked.last_number.get().encode(writer);
                    marked.last_epoch.encode(writer);
                });
            }
            Self::Known(known) => {
                writer.u8(CHECK_ORPHANS);
                known.encode(&mut writer);
            }
        }
        writer.into_bytes()
    }

    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(body);
        let reply = match reader.u8(WHAT)? {
            PERMIT => Self::Permit(TransactionNumber::new(decode(&mut reader)?)),
            WRITE_MARKERS => Self::Marked(decode_list(&mut reader, |reader| {
                Ok(Marked {
                    participant: decode_partition(reader)?,
                    last_number: TransactionNumber::new(decode(reader)?),
                    last_epoch: decode(reader)?,
                })
            })?),
            CHECK_ORPHANS => Self::Known(decode(&mut reader)?),
            kind => return Err(DecodeError::Value { what: WHAT, found: kind.into() }),
        };
        reader.finish(WHAT).map(|()| reply)
    }
}

fn decode<T: Wire>(reader: &mut Reader) -> Result<T, DecodeError> {
    T::decode(reader, WHAT)
}

fn encode_list<T>(items: &[T], writer: &mut Writer, encode: impl Fn(&T, &mut Writer)) {
    writer.count(items.len());
    for item in items {
        encode(item, writer);
    }
}

fn decode_list<T>(
    reader: &mut Reader,
    decode: impl Fn(&mut Reader) -> Result<T, DecodeError>,
) -> Result<Vec<T>, DecodeError> {
    (0..reader.count(1, WHAT)?).map(|_| decode(reader)).collect()
}

fn encode_pair(pair: &ProducerPair, writer: &mut Writer) {
    pair.id.encode(writer);
    pair.epoch.encode(writer);
}

fn decode_pair(reader: &mut Reader) -> Result<ProducerPair, DecodeError> {
    Ok(ProducerPair { id: decode(reader)?, epoch: decode(reader)? })
}

fn encode_partition(at: &TopicPartition, writer: &mut Writer) {
    at.topic.encode(writer);
    at.partition.encode(writer);
}

fn decode_partition(reader: &mut Reader) -> Result<TopicPartition, DecodeError> {
    Ok(TopicPartition::new(decode(reader)?, decode(reader)?))
}

#[cfg(test)]
mod tests {
    use std::fmt::Debug;

    use thalweg_protocol::TopicId;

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
        let (id, shard) = ("x".to_owned(), PartitionIndex::new(4));
        check(
            ShardCall::Permit { id, pair: PAIR, enlists: true, participants: vec![partition()] },
            "01 0001 78 0000000000000007 0002 01 00000001 P",
        );
        let outcome = Outcome { pair: PAIR, number: NUMBER, marker: Marker::Commit };
        let (shard_epoch, participants) = (LeaderEpoch::new(5), vec![partition()]);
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
    fn replies_keep_their_bytes() {
        let check = |reply, hex| check(&reply, ShardReply::encode, ShardReply::decode, hex);
        check(ShardReply::Permit(NUMBER), "01 00000009");
        let marked =
            Marked { participant: partition(), last_number: NUMBER, last_epoch: PAIR.epoch };
        check(ShardReply::Marked(vec![marked]), "02 00000001 P 00000009 0002");
        check(ShardReply::Known(vec![true, false]), "03 00000002 01 00");
    }
}
