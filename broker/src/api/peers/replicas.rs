//! Handles the requests of brokers that follow partitions of this one.

use std::sync::Arc;

use futures_util::FutureExt;
use thalweg_protocol::{BrokerId, ErrorCode};
use tokio_util::sync::CancellationToken;

use super::{Request, Response, refuse};
use crate::api::list_offsets::{self, find};
use crate::api::{Failure, Response as AnyResponse, Started};
use crate::base::{Clock, run_blocking};
use crate::partition::Table;
use crate::replication::{LeaderSessions, ReplicaFetch, ReplicaRead};

pub(crate) struct ReplicaServer {
    pub(crate) table: Arc<Table>,
    pub(crate) sessions: Arc<LeaderSessions>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Cancelled when the broker stops. Fetches that wait for records end then.
    pub(crate) stop: CancellationToken,
}

/// Handles the requests on one connection.
pub(crate) struct FollowerSession {
    server: Arc<ReplicaServer>,
    /// The authenticated broker.
    follower: BrokerId,
}

impl ReplicaServer {
    pub(crate) fn connected(self: &Arc<Self>, follower: BrokerId) -> FollowerSession {
        FollowerSession { server: Arc::clone(self), follower }
    }

    async fn fetch(self: Arc<Self>, fetch: ReplicaFetch) -> Result<AnyResponse, Failure> {
        let fetched = tokio::select! {
            biased;
            fetched = self.sessions.fetch(&fetch, self.clock.as_ref()) => fetched,
            () = self.stop.cancelled() => {
                return Err(Failure::new(ErrorCode::ShuttingDown, "the broker is stopping"));
            }
        };
        match fetched {
            Ok(fetched) => Ok(AnyResponse::Peer(Response::ReplicaFetch(fetched))),
            Err(older) => Err(Failure::new(older.code(), older.to_string())),
        }
    }

    /// Reads records for another replica, where its own log or the leader's is damaged.
    async fn read(self: Arc<Self>, read: ReplicaRead) -> Result<AnyResponse, Failure> {
        let ReplicaRead { at, leader_epoch, from, bytes_max, .. } = read;
        let ask = move || {
            self.table
                .ask(at, |partition| partition.read_for_replica(leader_epoch, from, bytes_max))
        };
        Ok(AnyResponse::Peer(Response::ReplicaRead(run_blocking(ask).await?)))
    }
}

impl FollowerSession {
    /// Finds offsets for the coordinator of a group that reads partitions led here.
    pub(crate) fn find(&self, request: list_offsets::Request) -> Started {
        let table = Arc::clone(&self.server.table);
        let find = move || {
            let found = |item: &list_offsets::Item| (item.partition, find(&table, item));
            list_offsets::Response { items: request.items.iter().map(found).collect() }
        };
        Started::Pending(Box::pin(
            async move { Ok(AnyResponse::ListOffsets(run_blocking(find).await)) },
        ))
    }

    pub(crate) fn begin(&self, request: Request) -> Started {
        match request {
            Request::ReplicaFetch(fetch) if fetch.follower.broker == self.follower => {
                let mut fetching = Box::pin(Arc::clone(&self.server).fetch(fetch));
                // Poll once now, so that the fetches of a follower take effect in their order.
                match fetching.as_mut().now_or_never() {
                    Some(answer) => Started::Ready(answer),
                    None => Started::Pending(fetching),
                }
            }
            Request::ReplicaSynced(synced) if synced.follower.broker == self.follower => {
                self.server.sessions.synced(&synced, self.server.clock.now());
                Started::Ready(Ok(AnyResponse::Peer(Response::ReplicaSynced)))
            }
            Request::ReplicaRead(read) if read.follower.broker == self.follower => {
                Started::Pending(Box::pin(Arc::clone(&self.server).read(read)))
            }
            Request::ReplicaFetch(_) | Request::ReplicaRead(_) | Request::ReplicaSynced(_) => {
                let message = format!("broker {} fetches for itself only", self.follower);
                Started::Ready(Err(Failure::new(ErrorCode::NotAuthorized, message)))
            }
            Request::ClusterCall(_) => Started::Ready(Err(refuse(&request))),
        }
    }
}
