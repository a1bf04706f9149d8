//! Sends the requests of this broker's Raft node to other voters.

use std::fmt::Debug;
use std::future::Future;
use std::iter::successors;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use openraft::error::{
    Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable,
};
use openraft::network::{Backoff, RPCOption};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{EmptyNode, Entry, EntryPayload, RaftNetwork, RaftNetworkFactory, Snapshot, Vote};
use thalweg_protocol::codec::DecodeError;

use super::messages::{AppendReply, SnapshotReply, VoteReply, VoterRequest, decode, encode};
use super::snapshot_pieces::pieces;
use super::types::{Change, LogId, Types};
use crate::cluster::field::Field;
use crate::cluster::voters::VoterId;
use crate::transport::PeerError;

/// The largest changes in one request, in bytes; a single larger one is still sent. The response must arrive within a
/// second, so a slow connection needs small requests.
const ENTRIES_BYTES_MAX: usize = 256 * 1024;

/// The time for a response to a piece of a snapshot. After the last piece the receiver stores the snapshot on its disk.
const PIECE_TIMEOUT: Duration = Duration::from_secs(30);

/// The pause after a voter was unreachable. It doubles with each further time.
const PAUSE_MIN: Duration = Duration::from_millis(50);

/// The longest pause, and so the longest delay until a returned voter is found.
const PAUSE_MAX: Duration = Duration::from_millis(500);

/// Sends messages to voters. The implementation knows their addresses.
pub trait VoterLink: Debug + Send + Sync + 'static {
    /// Sends an encoded message to a voter and returns its encoded response. Ends by the timeout.
    fn send(
        &self,
        to: VoterId,
        message: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, PeerError>>;
}

/// The voters that `openraft` can call.
#[derive(Clone, Debug)]
pub struct Network {
    link: Arc<dyn VoterLink>,
}

/// One other voter.
#[derive(Debug)]
pub struct RemoteVoter {
    id: VoterId,
    link: Arc<dyn VoterLink>,
}

impl Network {
    pub fn new(link: Arc<dyn VoterLink>) -> Self {
        Self { link }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = RemoteVoter;

    async fn new_client(&mut self, target: VoterId, _node: &EmptyNode) -> RemoteVoter {
        RemoteVoter { id: target, link: Arc::clone(&self.link) }
    }
}

impl RemoteVoter {
    /// Sends a request and converts the response, which arrives as a `Reply`.
    async fn call<Reply, Response>(
        &self,
        request: VoterRequest,
        timeout: Duration,
    ) -> Result<Response, PeerError>
    where
        Reply: Field,
        Response: TryFrom<Reply, Error = DecodeError>,
    {
        let reply = self.link.send(self.id, encode(&request), timeout).await?;
        let response = decode::<Reply>(reply, "response of a voter").and_then(Response::try_from);
        response.map_err(|error| PeerError::Broken {
            peer: self.id.to_string(),
            api: request.name(),
            reason: error.to_string(),
        })
    }

    async fn send_snapshot(
        &self,
        vote: Vote<VoterId>,
        snapshot: Snapshot<Types>,
    ) -> Result<SnapshotResponse<VoterId>, PeerError> {
        for piece in pieces(vote, fastrand::u64(..), snapshot) {
            let request = VoterRequest::SendSnapshot { piece };
            let response =
                self.call::<SnapshotReply, SnapshotResponse<_>>(request, PIECE_TIMEOUT).await?;
            if response.vote.leader_id.term > vote.leader_id.term {
                return Ok(response);
            }
        }
        Ok(SnapshotResponse::new(vote))
    }
}

impl RaftNetwork<Types> for RemoteVoter {
    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<VoterId>, RPCError<VoterId, EmptyNode, RaftError<VoterId>>>
    {
        let last = limit(&mut request.entries);
        let request = VoterRequest::AppendEntries { request: request.into() };
        let response = self.call::<AppendReply, _>(request, option.soft_ttl()).await;
        match response {
            Ok(AppendEntriesResponse::Success) if last.is_some() => {
                Ok(AppendEntriesResponse::PartialSuccess(last))
            }
            Ok(response) => Ok(response),
            Err(error) => Err(failure(&error)),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<VoterId>,
        option: RPCOption,
    ) -> Result<VoteResponse<VoterId>, RPCError<VoterId, EmptyNode, RaftError<VoterId>>> {
        let request = VoterRequest::RequestVote { request: request.into() };
        // The voter must sync its vote within this short time, so none of it is given away.
        let response = self.call::<VoteReply, _>(request, option.hard_ttl()).await;
        response.map_err(|error| failure(&error))
    }

    /// Sends the pieces of the snapshot. The timeout in the option is meant for `openraft`'s own way of sending them.
    async fn full_snapshot(
        &mut self,
        vote: Vote<VoterId>,
        snapshot: Snapshot<Types>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<VoterId>, StreamingError<Types, Fatal<VoterId>>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => sent.map_err(|error| failure(&error)),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(successors(Some(PAUSE_MIN), |last| Some((*last * 2).min(PAUSE_MAX))))
    }
}

/// Removes the entries that do not fit into one request. Returns the last one that remains, if others were removed.
fn limit(entries: &mut Vec<Entry<Types>>) -> Option<LogId> {
    let mut bytes = 0;
    let fits = |entry: &&Entry<Types>| {
        bytes += match &entry.payload {
            EntryPayload::Normal(Change(change)) => change.len(),
            EntryPayload::Blank | EntryPayload::Membership(_) => 0,
        };
        bytes <= ENTRIES_BYTES_MAX
    };
    let count = entries.iter().take_while(fits).count().max(1);
    if count >= entries.len() {
        return None;
    }
    entries.truncate(count);
    entries.last().map(|entry| entry.log_id)
}

/// The error for `openraft`. After a timeout it calls the voter again at once, because the voter may only be busy, and the
/// timeout was pause enough. After all other errors it pauses, because they can follow one another without any delay.
fn failure<E: From<NetworkError> + From<Unreachable>>(error: &PeerError) -> E {
    if matches!(error, PeerError::TimedOut { .. }) {
        NetworkError::new(error).into()
    } else {
        Unreachable::new(error).into()
    }
}

#[cfg(test)]
mod tests;
