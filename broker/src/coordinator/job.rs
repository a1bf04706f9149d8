//! The entries of a shard's queue.

use tokio::sync::oneshot;

use super::writer::Reply;
use thalweg_groups::{GroupFigures, Request, TransactionFigures};

/// An entry in a shard's queue.
#[derive(Debug)]
pub(super) enum Job {
    Ask(Box<Request>, Reply),
    /// Requests the figures for the metrics; the result is `None` while the shard is loading.
    Figures(oneshot::Sender<Option<ShardFigures>>),
}

#[derive(Debug)]
pub(super) struct ShardFigures {
    pub(super) groups: Vec<GroupFigures>,
    pub(super) transactions: TransactionFigures,
}
