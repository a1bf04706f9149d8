//! A consumer's part in a transaction: its positions are committed, or it returns to the committed
//! ones.

use std::sync::{Arc, OnceLock};

use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::native::TransactionalWriter;

use super::super::commit::CommitError;
use super::super::committer::Committer;
use super::super::fetch_buffer::Activity;
use super::super::group::CommitItem;
use super::Consumer;
use crate::error::ConsumeError;

/// The outcome of a transaction whose commit was requested. Its producer sets it once it is known.
pub(crate) type CommitOutcome = Arc<OnceLock<Marker>>;

/// The positions of a consumer that differ from its committed offsets.
#[derive(Debug)]
pub(crate) struct Positions {
    committer: Committer,
    items: Vec<CommitItem>,
}

impl Positions {
    pub(crate) const fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    /// Adds the positions to the open transaction of `writer`.
    pub(crate) async fn send(&self, writer: TransactionalWriter) -> Result<(), CommitError> {
        self.committer.send(self.items.clone(), Some(writer)).await
    }
}

impl Consumer {
    /// Whether the consumer has a group, to which it never commits by itself.
    pub(crate) fn commits_manually(&self) -> bool {
        self.group.is_some() && self.options.group.auto_commit.is_none()
    }

    /// The positions to commit. Fails if they do not cover all records that were returned, or if
    /// they cover unfinished work.
    pub(crate) fn positions(&self) -> Result<Positions, CommitError> {
        if self.has_lost_records {
            let group = self.options.group.group.clone().unwrap_or_default();
            let message = "it has lost a partition after it read records of it".to_owned();
            return Err(CommitError::NotMember { group, message });
        }
        let buffer = self.shared.buffer();
        let partitions = self.cursors.iter().zip(&buffer.partitions);
        let mut items = Vec::new();
        for (cursor, state) in partitions.filter(|(cursor, _)| cursor.has_uncommitted()) {
            let offset = cursor.progress.declare_done(cursor.position);
            if offset < cursor.position {
                return Err(CommitError::Unfinished { partition: state.group_partition(), offset });
            }
            items.push(cursor.commit_item(state.id, offset));
        }
        Ok(Positions { committer: self.committer(), items })
    }

    /// Notes that the commit of a transaction with these positions is about to be requested.
    pub(crate) fn await_commit_outcome(&mut self, positions: Positions, outcome: CommitOutcome) {
        self.committing = Some((positions.items, outcome));
    }

    /// Ends the consumer's part in a transaction. Without a requested commit it is aborted.
    pub(crate) fn leave_transaction(&mut self) {
        if self.committing.is_some() {
            // While the outcome is unknown, each attempt to read reports that.
            let _ = self.apply_commit_outcome();
        } else {
            self.rewind();
        }
    }

    /// Applies the outcome of a requested commit, if there is one. Fails while it is unknown.
    pub(crate) fn apply_commit_outcome(&mut self) -> Result<(), ConsumeError> {
        let Some((items, outcome)) = &self.committing else {
            return Ok(());
        };
        match outcome.get().copied().ok_or(ConsumeError::TransactionUnknown)? {
            Marker::Commit => {
                for item in items {
                    if let Some(progress) = &item.progress {
                        progress.commit(item.offset);
                    }
                }
            }
            Marker::Abort => self.rewind(),
        }
        self.committing = None;
        Ok(())
    }

    /// Returns to the committed offsets. Only this member commits while it owns a partition, so it
    /// need not ask the coordinator.
    fn rewind(&mut self) {
        self.has_lost_records = false;
        for slot in 0..self.cursors.len() {
            let moved = self.cursors.get(slot).filter(|cursor| cursor.has_uncommitted());
            if let Some(cursor) = moved {
                let stable = cursor.progress.stable();
                cursor.progress.restart(stable);
                let is_paused = self.activity(slot) == Some(Activity::Paused);
                self.restart(slot, stable, is_paused);
            }
        }
    }
}
