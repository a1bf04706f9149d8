//! Hands the messages of other voters to this broker's Raft node, and encodes its responses.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use openraft::error::RaftError;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse};
use openraft::{Raft, Snapshot, Vote};
use thalweg_protocol::codec::DecodeError;

use super::messages::{
    AppendReply, CurrentVote, SnapshotPiece, SnapshotReply, VoteReply, VoterRequest, decode, encode,
};
use super::snapshot_pieces::{IncomingSnapshot, PieceError, SNAPSHOT_BYTES_MAX};
use super::types::Types;
use crate::cluster::voters::VoterId;

/// Hands messages of other voters to this broker's node.
pub struct Inbox {
    raft: Raft<Types>,
    snapshot: Mutex<IncomingSnapshot>,
    on_leader: Box<dyn Fn() + Send + Sync>,
}

/// Why a message of another voter got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InboxError {
    #[error("cannot decode the message of another voter: {0}")]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Piece(#[from] PieceError),
    /// The broker's log says more.
    #[error("this voter has stopped: {0}")]
    Stopped(String),
}

impl Inbox {
    pub fn new(raft: Raft<Types>) -> Self {
        let snapshot = Mutex::new(IncomingSnapshot::new(SNAPSHOT_BYTES_MAX));
        Self { raft, snapshot, on_leader: Box::new(|| {}) }
    }

    /// Calls `on_leader` for each message of the leader, and for each vote that is granted.
    #[must_use]
    pub fn reporting_leader(self, on_leader: impl Fn() + Send + Sync + 'static) -> Self {
        Self { on_leader: Box::new(on_leader), ..self }
    }

    /// Handles one message and returns the encoded response.
    pub async fn receive(&self, message: Bytes) -> Result<Bytes, InboxError> {
        match decode(message, "message of another voter")? {
            VoterRequest::AppendEntries { request } => {
                if !request.entries.is_empty() {
                    // The leader sends entries only after it has sent or given up a snapshot.
                    self.snapshot().clear();
                }
                let request: AppendEntriesRequest<Types> = request.try_into()?;
                if self.is_current(request.vote.leader_id.term) {
                    (self.on_leader)();
                }
                let response = self.raft.append_entries(request).await?;
                Ok(encode(&AppendReply::from(response)))
            }
            VoterRequest::RequestVote { request } => {
                let response = self.raft.vote(request.try_into()?).await?;
                if response.vote_granted {
                    // An election of this voter would depose the winner before its first message arrives.
                    (self.on_leader)();
                }
                Ok(encode(&VoteReply::from(response)))
            }
            VoterRequest::SendSnapshot { piece } => {
                if self.is_current(piece.term.get()) {
                    (self.on_leader)();
                }
                let response = self.receive_piece(piece).await?;
                Ok(encode(&SnapshotReply::from(response)))
            }
        }
    }

    /// Whether no leader of a term after `term` is known.
    fn is_current(&self, term: u64) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        // A node that has failed must not keep this broker from copying the metadata.
        metrics.running_state.is_ok() && metrics.vote.leader_id.term <= term
    }

    async fn receive_piece(
        &self,
        piece: SnapshotPiece,
    ) -> Result<SnapshotResponse<VoterId>, InboxError> {
        let own = self.raft.metrics().borrow().vote;
        if own.leader_id.term > piece.term.get() {
            // The sender no longer leads. It must not replace the snapshot of its successor.
            return Ok(SnapshotResponse::new(own));
        }
        let snapshot = self.snapshot().add(&piece)?;
        let (Some(snapshot), Some(end)) = (snapshot, piece.end) else {
            return Ok(SnapshotResponse::new(own));
        };
        let vote: Vote<VoterId> =
            CurrentVote::Leader { term: piece.term, voter: piece.leader }.try_into()?;
        let snapshot = Snapshot { meta: end.try_into()?, snapshot: Box::new(snapshot) };
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        installed.map_err(|error| InboxError::Stopped(error.to_string()))
    }

    fn snapshot(&self) -> MutexGuard<'_, IncomingSnapshot> {
        // After a panic the pieces no longer fit, and the leader starts anew.
        self.snapshot.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl From<RaftError<VoterId>> for InboxError {
    fn from(error: RaftError<VoterId>) -> Self {
        Self::Stopped(error.to_string())
    }
}

impl fmt::Debug for Inbox {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}
