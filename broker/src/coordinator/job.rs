//! The entries of a shard's queue.

use tokio::sync::oneshot;

use super::writer::Reply;
use thalweg_groups::{GroupFigures, Request};

/// An entry in a shard's queue.
#[derive(Debug)]
pub(super) enum Job {
    Ask(Box<Request>, Reply),
    /// Requests the figures of all groups; the result is `None` while the shard is loading.
    Figures(oneshot::Sender<Option<Vec<GroupFigures>>>),
}
