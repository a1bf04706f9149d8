//! Moves long requests from the worker threads to the read pool: those that may wait for the disk
//! for each item, and those with very many items.

use std::sync::Arc;

use super::{Failure, Services, Started};

/// Items that a worker thread may handle while other connections wait.
pub(super) const ITEMS_AT_ONCE: usize = 1_000;

/// Items that a thread of the pool handles before it takes work of other requests.
const ITEMS_IN_TURN: usize = 256;

/// Handles a request with few items at once, and one with many in the read pool.
pub(super) fn answer_all<T: Send + 'static>(
    services: Arc<Services>,
    item_count: usize,
    answer: impl FnOnce(&Services) -> Result<T, Failure> + Send + 'static,
) -> Started<T> {
    if item_count <= ITEMS_AT_ONCE {
        return Started::Ready(answer(&services));
    }
    let pool = services.reads.clone();
    Started::pending(async move { pool.run(move || answer(&services)).await })
}

/// Handles the items in the read pool, in order and some hundreds at a time. Requests with many
/// items take turns, because the pool has few threads and all cold reads need them.
pub(super) async fn answer_in_turns<I, T>(
    services: Arc<Services>,
    items: Vec<I>,
    answer: impl Fn(&Services, &[I]) -> Vec<T> + Copy + Send + 'static,
) -> Vec<T>
where
    I: Send + 'static,
    T: Send + 'static,
{
    let mut answers = Vec::with_capacity(items.len());
    let mut items = items.into_iter();
    loop {
        let turn: Vec<I> = items.by_ref().take(ITEMS_IN_TURN).collect();
        if turn.is_empty() {
            return answers;
        }
        let services = Arc::clone(&services);
        let pool = services.reads.clone();
        answers.extend(pool.run(move || answer(&services, &turn)).await);
    }
}
