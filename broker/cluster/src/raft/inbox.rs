//! Hands the messages of other voters to this broker's Raft node, and encodes its responses.

use std::fmt;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use openraft::Raft;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, VoteRequest};
use openraft::storage::RaftStateMachine;
use thalweg_protocol::codec::DecodeError;
use thalweg_safeguards::MutexExt;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::log_store::RaftLog;
use super::messages::{
    AppendReply, SnapshotPiece, SnapshotReply, VoteReply, VoterRequest, decode, encode,
};
use super::node_state::NodeState;
use super::snapshot_pieces::{IncomingSnapshot, PieceError, SNAPSHOT_BYTES_MAX};
use super::state_machine::CommittedEntries;
use super::types::{SnapshotData, Types, failure};

/// The messages that may wait for the node, which stands still while its disk hangs. Further ones
/// are refused. Fewer than a connection may have in flight, so that other calls still pass.
const WAITING_MAX: usize = 48;

/// Hands messages of other voters to this broker's node.
pub struct Inbox<M: RaftStateMachine<Types> = CommittedEntries> {
    raft: Raft<Types, M>,
    /// After a panic the pieces no longer fit, and the leader starts anew.
    snapshot: Mutex<IncomingSnapshot>,
    waiting: Semaphore,
    state: Option<Arc<NodeState>>,
}

/// Why a message of another voter got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InboxError {
    #[error("cannot decode the message of another voter: {0}")]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Piece(#[from] PieceError),
    #[error("{WAITING_MAX} messages wait for the disk of this voter")]
    Busy,
    /// The broker's log says more.
    #[error("this voter has stopped: {0}")]
    Stopped(String),
}

impl<M: RaftStateMachine<Types, SnapshotData = SnapshotData>> Inbox<M> {
    pub fn new(raft: Raft<Types, M>) -> Self {
        let snapshot = Mutex::new(IncomingSnapshot::new(SNAPSHOT_BYTES_MAX));
        Self { raft, snapshot, waiting: Semaphore::new(WAITING_MAX), state: None }
    }

    /// Reports each message of the leader, and each vote that is granted.
    #[must_use]
    pub(super) fn reporting_to(self, state: Arc<NodeState>) -> Self {
        Self { state: Some(state), ..self }
    }

    /// Handles one message and returns the encoded response.
    pub async fn receive(&self, message: Bytes) -> Result<Bytes, InboxError> {
        match decode(message, "message of another voter")? {
            VoterRequest::AppendEntries { request } => {
                Ok(encode(&self.append(request.try_into()?).await?))
            }
            VoterRequest::RequestVote { request } => {
                Ok(encode(&self.vote(request.try_into()?).await?))
            }
            VoterRequest::SendSnapshot { piece } => {
                if let Some(state) = self.state_if_current(piece.term.get()) {
                    state.leader_seen();
                }
                let _waiting = self.admit()?;
                let response = self.receive_piece(piece).await?;
                Ok(encode(&SnapshotReply::from(response)))
            }
        }
    }

    async fn append(
        &self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendReply, InboxError> {
        if !request.entries.is_empty() {
            // The leader sends entries only after it has sent or given up a snapshot.
            self.snapshot.locked().clear();
        }
        if let Some(state) = self.state_if_current(request.vote.leader_id.term) {
            state.leader_seen();
            let is_keep_alive = request.entries.is_empty()
                && request.prev_log_id.is_none()
                && request.leader_commit.is_none();
            // Answer a keep-alive without the node, which may be waiting for its disk. That is
            // safe: the log has each vote before it is granted, so this voter has granted no later
            // vote.
            if is_keep_alive && state.log(RaftLog::vote) == Some(Some(request.vote)) {
                return Ok(AppendReply::Appended);
            }
        }
        let _waiting = self.admit()?;
        Ok(self.raft.append_entries(request).await?.into())
    }

    async fn vote(&self, mut request: VoteRequest<Types>) -> Result<VoteReply, InboxError> {
        let _waiting = self.admit()?;
        // The lease of `openraft` is far longer than ours, and is waived by naming the vote that
        // holds it. That skips no other check: the candidate needs a later term and all entries.
        request.leadership_transfer_from = self.state.as_deref().and_then(NodeState::expired_vote);
        let response = self.raft.vote(request).await?;
        if let Some(state) = self.state.as_ref().filter(|_| response.vote_granted) {
            // An election of this voter would depose the winner before its first message arrives.
            state.leader_replaced();
        }
        Ok(response.into())
    }

    fn admit(&self) -> Result<SemaphorePermit<'_>, InboxError> {
        self.waiting.try_acquire().map_err(|_full| InboxError::Busy)
    }

    /// The state of the node, unless a term after `term` is known.
    fn state_if_current(&self, term: u64) -> Option<&NodeState> {
        let known = self.raft.metrics().borrow_watched().vote.leader_id.term;
        // A node that has failed must not keep this broker from copying the metadata.
        let is_current = failure(&self.raft).is_none() && known <= term;
        self.state.as_deref().filter(|_| is_current)
    }

    async fn receive_piece(
        &self,
        piece: SnapshotPiece,
    ) -> Result<SnapshotResponse<Types>, InboxError> {
        let own = self.raft.metrics().borrow_watched().vote;
        if own.leader_id.term > piece.term.get() {
            // The sender no longer leads. It must not replace the snapshot of its successor.
            return Ok(SnapshotResponse::new(own));
        }
        let snapshot = self.snapshot.locked().add(&piece)?;
        let (Some(bytes), Some(end)) = (snapshot, &piece.end) else {
            return Ok(SnapshotResponse::new(own));
        };
        let vote = piece.vote()?;
        let snapshot = end.snapshot(piece.term, bytes)?;
        let installed = self.raft.install_full_snapshot(vote, snapshot).await;
        installed.map_err(|error| InboxError::Stopped(error.to_string()))
    }
}

impl From<RaftError<Types>> for InboxError {
    fn from(error: RaftError<Types>) -> Self {
        Self::Stopped(error.to_string())
    }
}

impl<M: RaftStateMachine<Types>> fmt::Debug for Inbox<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Inbox").finish_non_exhaustive()
    }
}
