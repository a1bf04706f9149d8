//! The requests of one instance of a transactional id, in either version of the protocol.

use std::collections::BTreeMap;

use thalweg_groups::{
    ConnectionNumber, EndMode, Enlistment, FetchOffsets, GroupError, Request, ShardResponse,
    TransactionRequest, shard_of,
};
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ErrorCode, MemberEpoch, Offset, ProducerPair, Sequence, TopicPartition};

use super::calls::{CallBody, CallReply, Copied, Write, WriteContent};

/// The partitions of a history with transactions.
#[derive(Clone, Copy, Debug)]
pub struct TransactionLayout {
    pub input: TopicPartition,
    pub outputs: [TopicPartition; 2],
    pub shards: [TopicPartition; 2],
}

impl TransactionLayout {
    pub fn shard_of(&self, name: &str) -> TopicPartition {
        TopicPartition::new(self.shards[0].topic, shard_of(name, self.shards.len()))
    }
}

/// A transactional id, and the group for which it copies.
#[derive(Clone, Copy, Debug)]
pub struct Names {
    pub id: &'static str,
    pub group: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionStep {
    /// As a new instance if the session has no pair.
    Init,
    /// Fetches the group's stable offset.
    FetchOffset,
    ReadInput(Offset),
    /// Only with the old protocol.
    Enlist(TopicPartition),
    Write(TopicPartition, Vec<Copied>),
    CommitOffset(Offset),
    End(Marker),
}

#[derive(Debug)]
pub struct ProducerSession {
    pub names: Names,
    pub layout: TransactionLayout,
    /// Whether the client follows KIP-890: its writes enlist, and each end raises the epoch.
    pub is_new_protocol: bool,
    pub timeout_ms: i32,
    pub pair: Option<ProducerPair>,
    sequences: BTreeMap<TopicPartition, i32>,
}

impl ProducerSession {
    pub fn new(
        names: Names,
        layout: TransactionLayout,
        is_new_protocol: bool,
        timeout_ms: i32,
    ) -> Self {
        Self { names, layout, is_new_protocol, timeout_ms, pair: None, sequences: BTreeMap::new() }
    }

    /// The partition whose leader gets the step's request.
    pub fn target(&self, step: &SessionStep) -> TopicPartition {
        match step {
            SessionStep::Init | SessionStep::Enlist(_) | SessionStep::End(_) => {
                self.layout.shard_of(self.names.id)
            }
            SessionStep::FetchOffset | SessionStep::CommitOffset(_) => {
                self.layout.shard_of(self.names.group)
            }
            SessionStep::ReadInput(_) => self.layout.input,
            SessionStep::Write(topic_partition, _) => *topic_partition,
        }
    }

    /// Each request has its own connection, because the network may deliver it twice, which no real
    /// connection does.
    pub fn request(&self, step: &SessionStep, number: u64) -> CallBody {
        let Names { id, group } = self.names;
        let input = self.layout.input;
        let connection = ConnectionNumber(number);
        let enlists = self.is_new_protocol;
        let pair = || self.pair.unwrap();
        let ask = |request| CallBody::Shard(Request::Transaction(id.to_owned(), request));
        let write = |content| CallBody::Write(Write { id, pair: pair(), enlists, content });
        match *step {
            SessionStep::Init => {
                let Self { pair, timeout_ms, .. } = *self;
                ask(TransactionRequest::Init { pair, timeout_ms, fresh_id: None })
            }
            SessionStep::FetchOffset => CallBody::Shard(Request::FetchOffsets(FetchOffsets {
                group: group.to_owned(),
                member: String::new(),
                epoch: MemberEpoch::NONE,
                partitions: Some(vec![input]),
                requires_stable: true,
                follows_names: false,
                log_ranges: Some(thalweg_groups::LogRanges::new()),
            })),
            SessionStep::ReadInput(offset) => CallBody::Read(offset),
            SessionStep::Enlist(topic_partition) => {
                let mode = Enlistment::Explicit(connection);
                ask(TransactionRequest::Enlist {
                    pair: pair(),
                    participants: vec![topic_partition],
                    mode,
                })
            }
            SessionStep::Write(topic_partition, ref records) => {
                let sequence =
                    Sequence::new(self.sequences.get(&topic_partition).copied().unwrap_or(0));
                write(WriteContent::Batch(sequence, records.clone()))
            }
            SessionStep::CommitOffset(offset) => {
                write(WriteContent::Offset { group, input, offset, connection })
            }
            SessionStep::End(marker) => {
                let raises = EndMode::RaiseEpoch { fresh_id: None };
                let mode = if enlists { raises } else { EndMode::KeepEpoch(connection) };
                ask(TransactionRequest::End { pair: pair(), marker, mode })
            }
        }
    }

    /// Follows the reply to a step. Fails with the error of the reply's only item, if it has one.
    pub fn follow(&mut self, step: &SessionStep, reply: CallReply) -> Result<CallReply, ErrorCode> {
        match (step, &reply) {
            (_, CallReply::Shard(ShardResponse::Done(each))) => {
                each[0].1.as_ref().map_err(GroupError::code).copied()?;
            }
            (_, CallReply::Shard(ShardResponse::Offsets(each))) => {
                each[0].1.as_ref().map_err(GroupError::code)?;
            }
            (_, CallReply::Shard(ShardResponse::Producer(pair)))
                if self.is_new_protocol || *step == SessionStep::Init =>
            {
                self.pair = Some(*pair);
                self.sequences.clear();
            }
            (SessionStep::Write(topic_partition, records), _) => {
                *self.sequences.entry(*topic_partition).or_default() +=
                    i32::try_from(records.len()).unwrap();
            }
            _ => {}
        }
        Ok(reply)
    }
}

/// The offset in the reply to [`SessionStep::FetchOffset`]; `None` if the group has committed
/// nothing.
pub fn fetched_offset(reply: &CallReply) -> Option<i64> {
    let CallReply::Shard(ShardResponse::Offsets(each)) = reply else {
        panic!("no offset in {reply:?}")
    };
    Some(each[0].1.as_ref().unwrap().offset.get()).filter(|offset| *offset >= 0)
}
