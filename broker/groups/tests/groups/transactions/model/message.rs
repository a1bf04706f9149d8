//! The nodes of the model, and their messages.

use thalweg_groups::{
    Answer, Confirmation, ConnectionNumber, EndMode, Enlistment, Outcome, TransactionRequest,
};
use thalweg_protocol::{ProducerId, ProducerPair, TopicPartition};

use crate::transactions::fixture::{partition, shard};

/// A replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    Coordinator,
    Partition(usize),
    /// The shard of the group.
    Offsets,
}

impl Place {
    pub const PARTICIPANTS: [Self; 3] = [Self::Partition(0), Self::Partition(1), Self::Offsets];

    pub fn of(participant: TopicPartition) -> Self {
        Self::PARTICIPANTS.into_iter().find(|place| place.participant() == participant).unwrap()
    }

    pub fn participant(self) -> TopicPartition {
        if let Self::Partition(index) = self { partition(index) } else { shard() }
    }
}

/// The leader of a log in one leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leader {
    pub place: Place,
    pub epoch: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Node {
    Leader(Leader),
    Client(usize),
}

/// Identifies a write for the checks: the index of its transaction, and its index within that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Item(pub usize, pub usize);

/// A batch for a partition, or an offset for the group.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    pub pair: ProducerPair,
    /// `Implicit` or `Verify`.
    pub mode: Enlistment,
    pub connection: ConnectionNumber,
    pub sequence: i32,
    pub item: Item,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Retriable,
    Final,
}

#[derive(Clone, Debug)]
pub enum Body {
    Request(TransactionRequest),
    Write(Write),
    Marker(Outcome),
    Confirm(Confirmation),
    CheckOrphan(ProducerId, TopicPartition),
    Response(Result<Answer, Refusal>),
}

/// The kinds of messages that the network may hold back for long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Enlist,
    End,
    Write,
    Marker,
    Confirm,
    Permit,
}

impl Body {
    pub const fn kind(&self) -> Option<Kind> {
        match self {
            Self::Request(TransactionRequest::Enlist { .. }) => Some(Kind::Enlist),
            Self::Request(TransactionRequest::End { .. }) => Some(Kind::End),
            Self::Write(_) => Some(Kind::Write),
            Self::Marker(_) => Some(Kind::Marker),
            Self::Confirm(_) => Some(Kind::Confirm),
            Self::Response(Ok(Answer::Permit(_))) => Some(Kind::Permit),
            _ => None,
        }
    }

    /// Whether only its connection shows that the request is late. The network never duplicates
    /// such a request.
    pub const fn is_bound_to_connection(&self) -> bool {
        matches!(
            self,
            Self::Request(
                TransactionRequest::Enlist { mode: Enlistment::Explicit(_), .. }
                    | TransactionRequest::End { mode: EndMode::KeepEpoch(_), .. }
            ) | Self::Write(Write { mode: Enlistment::Verify, .. })
        )
    }
}

/// Connects a response with its request.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    pub caller: Node,
    pub number: u64,
    /// The client whose request the call serves.
    pub client: Option<usize>,
}

#[derive(Clone, Debug)]
pub struct Message {
    pub to: Node,
    pub call: Call,
    pub body: Body,
}

impl Call {
    pub const fn respond(self, result: Result<Answer, Refusal>) -> Message {
        Message { to: self.caller, call: self, body: Body::Response(result) }
    }
}
