//! Makes room for a new group at `groups.groups_max`, by deleting an unused group of any shard.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_groups::{GroupError, Name, Request, ShardResponse};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::error::CoordinatorError;
use super::router::Router;

/// This many groups may be created while a request waits in the queue of its shard.
const QUEUED_GROUPS_MAX: usize = 4_096;

/// The most groups that go for one request. Other requests may take the free places, and a user may
/// be beyond its share.
const EVICTIONS_MAX: usize = 16;

/// Cheap to clone; clones share their state.
#[derive(Clone, Debug)]
pub(super) struct Evictor {
    router: Router,
    /// Held during an eviction, because two requests would find the same group.
    turn: Arc<Mutex<()>>,
}

impl Evictor {
    pub(super) fn new(router: Router) -> Self {
        Self { router, turn: Arc::default() }
    }

    pub(super) fn may_need_room(&self, request: &Request) -> bool {
        let options = self.router.options();
        let groups = options.totals.groups.load(Ordering::Relaxed);
        groups + QUEUED_GROUPS_MAX >= options.groups.groups_max && request.may_create_group()
    }

    /// Queues the request at once, and repeats it after an eviction if there is no room.
    pub(super) fn ask_with_room(
        &self,
        request: Request,
        within: Duration,
    ) -> BoxFuture<'static, Result<ShardResponse, CoordinatorError>> {
        let first = self.router.ask(request.clone(), within);
        let this = self.clone();
        Box::pin(async move {
            let user = if let Request::OfUser(user, _) = &request { Some(user) } else { None };
            let mut answer = first.await;
            for _ in 0..EVICTIONS_MAX {
                if !matches!(answer, Err(CoordinatorError::Group(GroupError::TooManyGroups { .. })))
                    || timeout(within, this.evict(user, within)).await != Ok(true)
                {
                    break;
                }
                answer = this.router.ask(request.clone(), within).await;
            }
            answer
        })
    }

    /// Returns whether a group was found.
    async fn evict(&self, user: Option<&Name>, within: Duration) -> bool {
        let _turn = self.turn.lock().await;
        let find = Request::FindEvictable(user.cloned());
        let shards = self.router.loaded_shards();
        let asked =
            shards.map(|shard| self.router.ask_shard(shard.partition, find.clone(), within));
        let found = join_all(asked).await.into_iter().filter_map(|answer| match answer {
            Ok(ShardResponse::Evictable(found)) => found,
            _ => None,
        });
        let Some(first) = found.min() else { return false };
        self.router.ask(Request::Evict(user.cloned(), first), within).await.is_ok()
    }
}
