//! Assigns producer ids that belong to a user, from blocks that are reserved for that user.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::ProducerId;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::MetadataHandle;
use crate::controller::ProducerIdBlock;
use crate::metadata_error::MetadataError;
use crate::request::GrantProducerIds;

/// The longest time for which a producer waits for a block of its user.
const GRANT_WAIT_MAX: Duration = Duration::from_secs(3);

/// The number of users whose blocks are kept. One more user discards all blocks.
const USERS_MAX: usize = 10_000;

/// The age from which the rest of a block is not assigned. A partition with too many producers
/// discards the state of those that were idle for five minutes, and then accepts any first sequence
/// from lower ids. A new producer must not get such an id.
const BLOCK_AGE_MAX: Duration = Duration::from_mins(4);

/// The unused ids of a block, and the time of its reservation.
#[derive(Debug)]
struct DatedBlock {
    ids: ProducerIdBlock,
    reserved: Instant,
}

/// `None` until the first block of the user is reserved.
type CurrentBlock = Arc<Mutex<Option<DatedBlock>>>;

/// The current block of each user. A block is locked while its successor is reserved.
#[derive(Debug, Default)]
pub(super) struct UserBlocks(Mutex<HashMap<String, CurrentBlock>>);

impl UserBlocks {
    async fn of(&self, user: &str) -> CurrentBlock {
        let mut blocks = self.0.lock().await;
        if blocks.len() >= USERS_MAX && !blocks.contains_key(user) {
            blocks.clear();
        }
        Arc::clone(blocks.entry(user.to_owned()).or_default())
    }
}

impl MetadataHandle {
    /// Like [`producer_id`](Self::producer_id), but the id belongs to the user, if there is one. If
    /// the controller grants no block in time, the id belongs to nobody: producers must be able to
    /// start while the controller is away.
    pub fn producer_id_for<'a>(
        &'a self,
        user: Option<&'a str>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<ProducerId, MetadataError>> {
        Box::pin(async move {
            let Some(user) = user else {
                return self.producer_id(timeout).await;
            };
            let wait = GRANT_WAIT_MAX.min(timeout / 2);
            match tokio::time::timeout(wait, self.owned_id(user, wait)).await {
                Ok(Some(id)) => Ok(id),
                Ok(None) | Err(_) => self.producer_id(timeout.saturating_sub(wait)).await,
            }
        })
    }

    async fn owned_id(&self, user: &str, timeout: Duration) -> Option<ProducerId> {
        let block = self.user_blocks.of(user).await;
        let mut block = block.lock().await;
        if let Some(id) = take_fresh(&mut block, Instant::now()) {
            return Some(id);
        }
        let request = GrantProducerIds { broker: self.broker, user: user.to_owned() };
        let granted = self.execute(request, timeout).await.ok()?;
        block.insert(DatedBlock { ids: granted, reserved: Instant::now() }).ids.take()
    }

    /// Whether the id belongs to another user. An image that knows an id also knows its owner.
    pub fn is_foreign(&self, id: ProducerId, user: &str) -> bool {
        self.image.load().producer_owner(id).is_some_and(|owner| owner != user)
    }
}

fn take_fresh(block: &mut Option<DatedBlock>, now: Instant) -> Option<ProducerId> {
    let fresh = block.as_mut().filter(|block| now - block.reserved < BLOCK_AGE_MAX)?;
    fresh.ids.take()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_block_assigns_no_id() {
        let reserved = Instant::now();
        let mut block = Some(DatedBlock { ids: ProducerIdBlock::of(7..9), reserved });
        assert_eq!(take_fresh(&mut block, reserved), Some(ProducerId::new(7)));
        assert_eq!(take_fresh(&mut block, reserved + BLOCK_AGE_MAX), None);
    }
}
