//! The types with which `openraft` works, and their conversion to those of the metadata log.

use std::fmt;

use bytes::Bytes;
use futures_util::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::Fatal;
use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::vote::leader_id_std::{CommittedLeaderId, LeaderId};
use openraft::{EmptyNode, Membership, Raft};

use crate::metadata::entry_id::{EntryId, MetadataIndex, Term};
use crate::metadata::replay_error::ReplayError;
use crate::metadata::voters::{VoterId, Voters};

openraft::declare_raft_types!(
    /// Selects the types for `openraft`.
    pub Types:
        D = ProposedChange,
        R = Applied,
        NodeId = VoterId,
        Node = EmptyNode,
        // At most one leader in a term. The default allows several.
        LeaderId = LeaderId<u64, VoterId>,
);

/// The reason for which Raft's task has ended, if it has. A panic leaves the last metrics as they
/// were, and only closes their channel.
pub(super) fn failure<M: RaftStateMachine<Types>>(raft: &Raft<Types, M>) -> Option<Fatal<Types>> {
    let mut metrics = raft.metrics();
    let reported = metrics.borrow_and_update().running_state.clone().err();
    // Tokio would hide the end from a task that has used up its turn.
    let changed = tokio::task::unconstrained(metrics.changed()).now_or_never();
    reported.or(matches!(changed, Some(Err(_))).then_some(Fatal::Panicked))
}

/// A proposed change: the content of a metadata entry after its index and term, which are known
/// once Raft appends it.
#[derive(Clone, PartialEq, Eq)]
pub struct ProposedChange(pub Bytes);

/// The effect of a committed entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The image includes its changes.
    Changed(MetadataIndex),
    /// All brokers skip it, because another entry had changed the image since it was planned.
    Superseded,
    /// All brokers skip it, because it does not fit the image. The leader that proposed it has a
    /// bug.
    ReplayFailed { index: MetadataIndex, source: ReplayError },
}

/// An encoded image.
#[derive(Clone)]
pub struct SnapshotData {
    /// Names the last entry. The last piece of a transfer carries it.
    pub id: String,
    pub bytes: Bytes,
}

pub(super) type LogId = LogIdOf<Types>;
pub(super) type RaftEntry = EntryOf<Types>;
pub(super) type Vote = VoteOf<Types>;
pub(super) type StoredMembership = StoredMembershipOf<Types>;
pub(super) type RaftSnapshot = SnapshotOf<Types, SnapshotData>;
pub(super) type SnapshotMeta = SnapshotMetaOf<Types>;

/// The vote of a voter that has reached `term` without voting in it. Each vote of `openraft` names
/// a voter, so this one names one that does not exist. It yields to the leader of the term, but to
/// no candidate: the term is that of a committed entry, so it has had its leader.
pub(super) fn open_vote(term: Term) -> Vote {
    Vote::new(term.get(), VoterId::default())
}

/// The voter that has got the vote; `None` for an [`open_vote`].
pub(super) fn voted_for(vote: &Vote) -> Option<VoterId> {
    Some(vote.leader_id.voted_for).filter(|voter| *voter != VoterId::default())
}

/// The metadata index of an entry that Raft counts from 0.
pub(super) const fn metadata_index(raft_index: u64) -> MetadataIndex {
    MetadataIndex::new(raft_index.saturating_add(1))
}

/// Raft's id of an entry, or `None` for the position before the first.
pub(super) fn log_id(entry: EntryId) -> Option<LogId> {
    let index = entry.index.get().checked_sub(1)?;
    Some(LogId::new(CommittedLeaderId::new(entry.term.get()), index))
}

pub(super) const fn term(id: &LogId) -> Term {
    Term::new(id.leader_id.term)
}

/// The voters in the form of Raft, with the id of the entry that named them.
pub(super) fn membership(voters: &Voters) -> StoredMembership {
    let groups = voters.groups.iter().map(|group| group.iter().copied().collect()).collect();
    let learners = voters.learners.iter().copied();
    let named_by = EntryId { index: voters.named_by, term: voters.term, checksum: 0 };
    StoredMembership::new(log_id(named_by), Membership::new_with_defaults(groups, learners))
}

/// The voters that the entry `named_by` contains.
pub(super) fn voters(named_by: &LogId, membership: &Membership<VoterId, EmptyNode>) -> Voters {
    let groups = membership.get_joint_config().iter();
    Voters {
        named_by: metadata_index(named_by.index),
        term: term(named_by),
        groups: groups.map(|group| group.iter().copied().collect()).collect(),
        learners: membership.non_write_voter_ids().collect(),
    }
}

/// Omits the content, which may be secret: `openraft` logs its entries.
impl fmt::Display for ProposedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Change({} bytes)", self.0.len())
    }
}

impl fmt::Debug for ProposedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Debug for SnapshotData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Snapshot({}, {} bytes)", self.id, self.bytes.len())
    }
}

/// `openraft`'s own tests number their nodes.
impl From<u64> for VoterId {
    fn from(number: u64) -> Self {
        Self { number, ..Self::default() }
    }
}
