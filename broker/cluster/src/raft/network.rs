//! Sends the requests of this broker's Raft node to other voters.

use std::fmt::Debug;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, EntryPayload, RaftNetworkFactory, RaftNetworkV2};
use thalweg_protocol::codec::DecodeError;
use thalweg_runtime::Pauses;
use thalweg_runtime::transport::PeerError;
use tokio::time::Instant;

use super::messages::{AppendReply, SnapshotReply, VoteReply, VoterRequest, decode, encode};
use super::node_state::NodeState;
use super::snapshot_pieces::pieces;
use super::types::{ProposedChange, RaftEntry, RaftSnapshot, SnapshotData, Types, Vote};
use crate::metadata::entry_id::Term;
use crate::metadata::field::MetadataField;
use crate::metadata::voters::VoterId;

/// The largest changes in one request, in bytes; a single larger one is still sent.
const ENTRIES_BYTES_MAX: usize = 256 * 1024;

/// The time for another voter to sync a vote or entries, and to answer. The link notices a voter
/// that is gone much sooner.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Up to this size of the changes, the time of an answer depends on the voter's disk and not on the
/// bandwidth.
const TIMED_BYTES_MAX: usize = 4 * 1024;

/// The time for a response to a piece of a snapshot. After the last piece the receiver stores the
/// snapshot on its disk.
const PIECE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pauses after a voter was unreachable. The longest pause is the longest delay until a
/// returned voter is found.
const PAUSES: Pauses = Pauses::from_millis(50, 500);

/// Sends messages to voters. The implementation knows their addresses.
pub trait VoterLink: Debug + Send + Sync + 'static {
    /// Sends an encoded message to a voter and returns its encoded response. Ends by the timeout,
    /// to which a large message adds the time of its transfer. Small messages do not wait behind a
    /// large one.
    fn send(
        &self,
        to: VoterId,
        message: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, PeerError>>;
}

/// The voters that `openraft` can call.
#[derive(Clone, Debug)]
pub struct VoterNetwork {
    link: Arc<dyn VoterLink>,
    state: Option<Arc<NodeState>>,
}

/// One other voter.
#[derive(Debug)]
pub struct RemoteVoter {
    id: VoterId,
    network: VoterNetwork,
}

impl VoterNetwork {
    pub fn new(link: Arc<dyn VoterLink>) -> Self {
        Self { link, state: None }
    }

    /// Reports the answers of the other voters.
    #[must_use]
    pub(super) fn reporting_to(self, state: Arc<NodeState>) -> Self {
        Self { state: Some(state), ..self }
    }

    /// Shows a voter that the leader is alive, with a request that says nothing about the log.
    pub(super) async fn keep_alive(&self, to: VoterId, vote: Vote) {
        let request =
            AppendEntriesRequest { vote, prev_log_id: None, entries: vec![], leader_commit: None };
        // The heartbeats of `openraft` get the same refusals, and it acts on them.
        drop(self.remote(to).append(request).await);
    }

    fn remote(&self, id: VoterId) -> RemoteVoter {
        RemoteVoter { id, network: self.clone() }
    }
}

impl RaftNetworkFactory<Types> for VoterNetwork {
    type Network = RemoteVoter;

    async fn new_client(&mut self, target: VoterId, _node: &EmptyNode) -> RemoteVoter {
        self.remote(target)
    }
}

impl RemoteVoter {
    /// Sends a request, and converts the reply.
    async fn call<Reply: MetadataField, Response>(
        &self,
        request: VoterRequest,
        timeout: Duration,
        convert: impl FnOnce(Reply) -> Result<Response, DecodeError>,
    ) -> Result<Response, PeerError> {
        let reply = self.network.link.send(self.id, encode(&request), timeout).await?;
        let response = decode::<Reply>(reply, "response of a voter").and_then(convert);
        response.map_err(|error| PeerError::Broken {
            peer: self.id.to_string(),
            api: request.name(),
            reason: error.to_string(),
        })
    }

    async fn append(
        &self,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendResult<Types>, PeerError> {
        let bytes: usize = request.entries.iter().map(change_bytes).sum();
        let is_timed = !request.entries.is_empty() && bytes <= TIMED_BYTES_MAX;
        let previous = request.prev_log_id;
        let last = request.last_log_id();
        let convert = |reply: AppendReply| reply.result(previous, last);
        let request = VoterRequest::AppendEntries { request: request.into() };
        let began = Instant::now();
        let response = self.call(request, ANSWER_TIMEOUT, convert).await?;
        match response {
            Ok(_) => self.followed(is_timed.then(|| began.elapsed())),
            Err(AppendError::Conflict { .. }) => self.followed(None),
            Err(AppendError::HigherVote(_)) => {}
        }
        Ok(response)
    }

    /// Notes that the voter has accepted this node as leader or candidate. `stored_in` is the time
    /// of an answer that shows the speed of the voter's disk.
    fn followed(&self, stored_in: Option<Duration>) {
        if let Some(state) = &self.network.state {
            state.followed(self.id, stored_in);
        }
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: RaftSnapshot,
    ) -> Result<SnapshotResponse<Types>, PeerError> {
        for piece in pieces(vote, fastrand::u64(..), snapshot) {
            let request = VoterRequest::SendSnapshot { piece };
            let response: SnapshotResponse<Types> =
                self.call(request, PIECE_TIMEOUT, SnapshotReply::try_into).await?;
            if response.vote.leader_id.term > vote.leader_id.term {
                return Ok(response);
            }
        }
        Ok(SnapshotResponse::new(vote))
    }
}

/// `openraft` leaves the deadline of each call to this code. The one in its options suits neither
/// slow disks nor large entries.
impl RaftNetworkV2<Types> for RemoteVoter {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        // The result names the last entry that was sent, and `openraft` continues after it.
        request.entries.truncate(fitting(&request.entries));
        self.append(request).await.map_err(|error| failure(&error))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let term = Term::new(request.vote.leader_id.term);
        let request = VoterRequest::RequestVote { request: request.into() };
        let began = Instant::now();
        let response: Result<VoteResponse<Types>, _> =
            self.call(request, ANSWER_TIMEOUT, VoteReply::try_into).await;
        match &response {
            Ok(response) if response.vote_granted => self.followed(Some(began.elapsed())),
            Err(error @ PeerError::TimedOut { .. }) => {
                tracing::warn!(%error, "a vote has not arrived in time; check the voter's disk and the network");
            }
            // The link logs a voter that it cannot reach.
            Ok(_) | Err(_) => {}
        }
        if let Some(state) = &self.network.state {
            state.vote_ended(term);
        }
        response.map_err(|error| failure(&error))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => sent.map_err(|error| failure(&error)),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new((0..).map(|failures| PAUSES.after(failures))))
    }
}

/// The number of entries that fit into one request; at least one.
fn fitting(entries: &[RaftEntry]) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&RaftEntry| {
        bytes += change_bytes(entry);
        bytes <= ENTRIES_BYTES_MAX
    };
    entries.iter().take_while(fits).count().max(1)
}

fn change_bytes(entry: &RaftEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(ProposedChange(change)) => change.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// The error for `openraft`. After a timeout it calls the voter again at once, because the voter
/// may only be busy, and the timeout was pause enough. After all other errors it pauses, because
/// they can follow one another without any delay.
fn failure<E: From<NetworkError<Types>> + From<Unreachable<Types>>>(error: &PeerError) -> E {
    if matches!(error, PeerError::TimedOut { .. }) {
        NetworkError::<Types>::new(error).into()
    } else {
        Unreachable::<Types>::new(error).into()
    }
}

#[cfg(test)]
mod tests;
