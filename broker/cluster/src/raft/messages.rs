//! The messages between voters, in our own encoding, and their conversion from and to the types of
//! `openraft`.
//!
//! Values that `openraft` does not expect from a voter cannot be encoded, or are refused: requests
//! of a leader name it, and entries have no index, because each follows the previous one.

#![expect(unreachable_pub, reason = "the macros declare all encoded types as public")]

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::vote::leader_id_std::CommittedLeaderId;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};

use super::types::{
    self, LogId, ProposedChange, RaftEntry, RaftSnapshot, SnapshotData, SnapshotMeta,
    StoredMembership, Types, Vote,
};
use crate::metadata::entry_id::{EntryId, MetadataIndex, Term};
use crate::metadata::field::{MetadataField, fields, variants};
use crate::metadata::record::QUORUM_SINCE;
use crate::metadata::voters::{VoterId, Voters};

/// The metadata version in which messages are encoded: the first one with voters, which all voters
/// can read. A later one may only be sent once all of them support it.
const VERSION: u16 = QUORUM_SINCE;

variants! {
    /// A request of another voter.
    pub enum VoterRequest {
        AppendEntries {
            request: AppendEntries,
        } = 1,
        RequestVote {
            request: RequestVote,
        } = 2,
        SendSnapshot {
            piece: SnapshotPiece,
        } = 3,
    }

    /// The response to [`AppendEntries`].
    pub enum AppendReply {
        /// The log contains all entries.
        Appended = 1,
        /// The log contains the entries up to `last`.
        AppendedUpTo {
            last: LogPosition,
        } = 2,
        /// The log does not contain the previous entry.
        Conflict = 3,
        /// The receiver has voted in a later term.
        Outdated {
            vote: CurrentVote,
        } = 4,
    }

    /// The vote of a broker in its current term.
    #[derive(Copy)]
    pub enum CurrentVote {
        /// It has not voted yet.
        Open {
            term: Term,
        } = 1,
        /// For a candidate that has no majority, as far as the broker knows.
        Candidate {
            term: Term,
            voter: VoterId,
        } = 2,
        /// For the elected leader.
        Leader {
            term: Term,
            voter: VoterId,
        } = 3,
    }

    pub enum EntryContent {
        /// Changes nothing. Each new leader appends one, because it can only commit earlier entries
        /// together with one of its own term.
        Blank = 1,
        Change {
            change: Bytes,
        } = 2,
        Voters {
            voters: Voters,
        } = 3,
    }
}

fields! {
    /// The position of an entry in the log. Index 0 is before the first entry.
    #[derive(Copy, Default)]
    pub struct LogPosition {
        pub index: MetadataIndex,
        pub term: Term,
    }

    /// The entries after a position. A request without entries only shows that the leader is alive.
    pub struct AppendEntries {
        pub term: Term,
        pub leader: VoterId,
        pub previous: LogPosition,
        pub entries: Vec<LogEntry>,
        pub committed: LogPosition,
    }

    pub struct LogEntry {
        pub term: Term,
        pub content: EntryContent,
    }

    /// The request of a candidate for a vote.
    pub struct RequestVote {
        pub term: Term,
        pub candidate: VoterId,
        /// The end of the candidate's log.
        pub last: LogPosition,
    }

    pub struct VoteReply {
        pub vote: CurrentVote,
        pub is_granted: bool,
        /// The end of the voter's log.
        pub last: LogPosition,
    }

    /// A part of a snapshot. The parts are sent in order, each after the response to the previous
    /// one.
    pub struct SnapshotPiece {
        pub term: Term,
        pub leader: VoterId,
        /// A random number for each attempt to send a snapshot, so that parts of two snapshots are
        /// never combined.
        pub transfer: u64,
        /// The position of the first byte in the snapshot.
        pub from: u64,
        pub bytes: Bytes,
        /// Present in the last piece.
        pub end: Option<SnapshotEnd>,
    }

    pub struct SnapshotEnd {
        /// The last entry that the snapshot includes.
        pub last: LogPosition,
        pub voters: Voters,
        pub id: String,
    }

    pub struct SnapshotReply {
        pub vote: CurrentVote,
    }
}

pub(super) fn encode(message: &impl MetadataField) -> Bytes {
    let mut writer = Writer::new();
    writer.set_version(VERSION);
    writer.u16(VERSION);
    message.encode(&mut writer);
    writer.into_bytes()
}

/// Decodes a message that fills `bytes`. `what` names it in errors.
pub(super) fn decode<T: MetadataField>(bytes: Bytes, what: &'static str) -> Result<T, DecodeError> {
    let mut reader = Reader::new(bytes).in_version(VERSION);
    let version = reader.u16(what)?;
    if version != VERSION {
        return Err(DecodeError::Value { what, found: i64::from(version) });
    }
    let message = T::decode(&mut reader, what)?;
    reader.finish(what)?;
    Ok(message)
}

/// Refuses numbers so large that `openraft` cannot count on from them.
fn checked(number: u64, what: &'static str) -> Result<u64, DecodeError> {
    match i64::try_from(number) {
        Ok(_) => Ok(number),
        Err(_) => Err(DecodeError::Value { what, found: number.cast_signed() }),
    }
}

impl From<Option<LogId>> for LogPosition {
    fn from(id: Option<LogId>) -> Self {
        let position =
            |id: LogId| Self { index: types::metadata_index(id.index), term: types::term(&id) };
        id.map_or_default(position)
    }
}

impl TryFrom<LogPosition> for Option<LogId> {
    type Error = DecodeError;

    fn try_from(LogPosition { index, term }: LogPosition) -> Result<Self, DecodeError> {
        checked(index.get(), "LogPosition.index")?;
        checked(term.get(), "LogPosition.term")?;
        Ok(types::log_id(EntryId { index, term, checksum: 0 }))
    }
}

impl From<Vote> for CurrentVote {
    fn from(vote: Vote) -> Self {
        let term = Term::new(vote.leader_id.term);
        match types::voted_for(&vote) {
            None => Self::Open { term },
            Some(voter) if vote.committed => Self::Leader { term, voter },
            Some(voter) => Self::Candidate { term, voter },
        }
    }
}

impl TryFrom<CurrentVote> for Vote {
    type Error = DecodeError;

    fn try_from(vote: CurrentVote) -> Result<Self, DecodeError> {
        let checked = |term: Term| checked(term.get(), "CurrentVote.term");
        Ok(match vote {
            CurrentVote::Open { term } => types::open_vote(Term::new(checked(term)?)),
            CurrentVote::Candidate { term, voter } => Self::new(checked(term)?, voter),
            CurrentVote::Leader { term, voter } => Self::new_committed(checked(term)?, voter),
        })
    }
}

impl From<AppendEntriesRequest<Types>> for AppendEntries {
    fn from(request: AppendEntriesRequest<Types>) -> Self {
        let leader_id = request.vote.leader_id;
        Self {
            term: Term::new(leader_id.term),
            leader: leader_id.voted_for,
            previous: request.prev_log_id.into(),
            entries: request.entries.into_iter().map(LogEntry::from).collect(),
            committed: request.leader_commit.into(),
        }
    }
}

impl TryFrom<AppendEntries> for AppendEntriesRequest<Types> {
    type Error = DecodeError;

    fn try_from(request: AppendEntries) -> Result<Self, DecodeError> {
        let AppendEntries { term, leader, previous, entries, committed } = request;
        let vote = CurrentVote::Leader { term, voter: leader }.try_into()?;
        let prev_log_id = previous.try_into()?;
        let mut numbered = Vec::new();
        let mut earliest = previous.term;
        // Raft counts from 0, so the entry after the previous one has that one's metadata index.
        for (index, entry) in (previous.index.get()..).zip(entries) {
            if entry.term < earliest || entry.term > term {
                let found = entry.term.get().cast_signed();
                return Err(DecodeError::Value { what: "LogEntry.term", found });
            }
            earliest = entry.term;
            numbered.push(entry.at(index)?);
        }
        Ok(Self { vote, prev_log_id, entries: numbered, leader_commit: committed.try_into()? })
    }
}

impl From<RaftEntry> for LogEntry {
    fn from(entry: RaftEntry) -> Self {
        let content = match entry.payload {
            EntryPayload::Blank => EntryContent::Blank,
            EntryPayload::Normal(ProposedChange(change)) => EntryContent::Change { change },
            EntryPayload::Membership(membership) => {
                EntryContent::Voters { voters: types::voters(&entry.log_id, &membership) }
            }
        };
        Self { term: types::term(&entry.log_id), content }
    }
}

impl LogEntry {
    /// The entry with the index that Raft gives it.
    fn at(self, index: u64) -> Result<RaftEntry, DecodeError> {
        let payload = match self.content {
            EntryContent::Blank => EntryPayload::Blank,
            EntryContent::Change { change } => EntryPayload::Normal(ProposedChange(change)),
            EntryContent::Voters { voters } => {
                if voters.groups.is_empty() {
                    // Without a group, no majority would be needed for anything.
                    return Err(DecodeError::Value { what: "Voters.groups", found: 0 });
                }
                EntryPayload::Membership(membership(&voters)?.membership().clone())
            }
        };
        let leader_id = CommittedLeaderId::new(self.term.get());
        Ok(RaftEntry { log_id: LogId::new(leader_id, index), payload })
    }
}

fn membership(voters: &Voters) -> Result<StoredMembership, DecodeError> {
    if voters.groups.iter().any(Vec::is_empty) {
        return Err(DecodeError::Value { what: "voters in a group", found: 0 });
    }
    checked(voters.named_by.get(), "Voters.named_by")?;
    checked(voters.term.get(), "Voters.term")?;
    Ok(types::membership(voters))
}

impl From<AppendResult<Types>> for AppendReply {
    /// A node accepts all entries of a request, or none.
    fn from(result: AppendResult<Types>) -> Self {
        match result {
            Ok(_) => Self::Appended,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::Outdated { vote: vote.into() },
        }
    }
}

impl AppendReply {
    /// The result of a request with the entries after `previous`, up to `last`. Refuses a reply
    /// that does not fit the request.
    pub(super) fn result(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Result<AppendResult<Types>, DecodeError> {
        Ok(match self {
            Self::Appended => Ok(last),
            Self::AppendedUpTo { last: position } => {
                let stored: Option<LogId> = position.try_into()?;
                if !(previous..=last).contains(&stored) {
                    let found = position.index.get().cast_signed();
                    return Err(DecodeError::Value { what: "AppendedUpTo.last", found });
                }
                Ok(stored)
            }
            Self::Conflict => {
                let unfitting = DecodeError::Value { what: "position of a conflict", found: 0 };
                Err(AppendError::Conflict { log_id: previous.ok_or(unfitting)?, hint: None })
            }
            Self::Outdated { vote } => Err(AppendError::HigherVote(vote.try_into()?)),
        })
    }
}

impl From<VoteRequest<Types>> for RequestVote {
    fn from(request: VoteRequest<Types>) -> Self {
        let leader_id = request.vote.leader_id;
        Self {
            term: Term::new(leader_id.term),
            candidate: leader_id.voted_for,
            last: request.last_log_id.into(),
        }
    }
}

impl TryFrom<RequestVote> for VoteRequest<Types> {
    type Error = DecodeError;

    fn try_from(request: RequestVote) -> Result<Self, DecodeError> {
        let RequestVote { term, candidate, last } = request;
        let vote = CurrentVote::Candidate { term, voter: candidate };
        Ok(Self::new(vote.try_into()?, last.try_into()?))
    }
}

impl From<VoteResponse<Types>> for VoteReply {
    fn from(response: VoteResponse<Types>) -> Self {
        let VoteResponse { vote, vote_granted, last_log_id } = response;
        Self { vote: vote.into(), is_granted: vote_granted, last: last_log_id.into() }
    }
}

impl TryFrom<VoteReply> for VoteResponse<Types> {
    type Error = DecodeError;

    fn try_from(reply: VoteReply) -> Result<Self, DecodeError> {
        let VoteReply { vote, is_granted, last } = reply;
        let last_log_id = last.try_into()?;
        Ok(Self { vote: vote.try_into()?, vote_granted: is_granted, last_log_id })
    }
}

impl SnapshotPiece {
    /// The vote with which the sender leads.
    pub(super) fn vote(&self) -> Result<Vote, DecodeError> {
        CurrentVote::Leader { term: self.term, voter: self.leader }.try_into()
    }
}

impl From<&RaftSnapshot> for SnapshotEnd {
    fn from(RaftSnapshot { meta, snapshot }: &RaftSnapshot) -> Self {
        let voters = meta.last_membership.log_id().as_ref();
        let membership = meta.last_membership.membership();
        Self {
            last: meta.last_log_id.into(),
            voters: voters.map_or_default(|id| types::voters(id, membership)),
            id: snapshot.id.clone(),
        }
    }
}

impl SnapshotEnd {
    /// The snapshot with these bytes, which the leader of `term` has sent.
    pub(super) fn snapshot(&self, term: Term, bytes: Bytes) -> Result<RaftSnapshot, DecodeError> {
        if self.last.term > term {
            let found = self.last.term.get().cast_signed();
            return Err(DecodeError::Value { what: "SnapshotEnd.last", found });
        }
        let last_membership = membership(&self.voters)?;
        let meta = SnapshotMeta { last_log_id: self.last.try_into()?, last_membership };
        Ok(RaftSnapshot { meta, snapshot: SnapshotData { id: self.id.clone(), bytes } })
    }
}

impl From<SnapshotResponse<Types>> for SnapshotReply {
    fn from(response: SnapshotResponse<Types>) -> Self {
        Self { vote: response.vote.into() }
    }
}

impl TryFrom<SnapshotReply> for SnapshotResponse<Types> {
    type Error = DecodeError;

    fn try_from(reply: SnapshotReply) -> Result<Self, DecodeError> {
        reply.vote.try_into().map(Self::new)
    }
}

#[cfg(test)]
mod tests;
