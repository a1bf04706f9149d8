//! The transactions whose markers are not in the store yet.
//!
//! ```text
//!     |-- objects: A B --|-- only on the disks: C, marker of A, marker of B --|
//!                        ^ remote end
//! ```
//!
//! An object ends before the first open transaction, which may be before the markers of decided
//! transactions. A log that continues at the remote end has to write those markers again. Otherwise
//! a copy of the log would take the transactions for open.

use std::collections::BTreeMap;

use thalweg_protocol::batch::BatchHeader;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{ProducerEpoch, ProducerId, ProducerPair};

use super::trailer::Trailer;
use crate::producer::PendingMarker;

/// The transactions without a marker while an object is built. The outcome is known if an earlier
/// object has batches of the transaction.
pub(super) struct Unmarked(BTreeMap<ProducerId, Transaction>);

#[derive(Clone, Copy)]
struct Transaction {
    epoch: ProducerEpoch,
    outcome: Option<Marker>,
}

impl Unmarked {
    pub(super) fn after(earlier: &[PendingMarker]) -> Self {
        let known = earlier.iter().filter(|marker| **marker != PendingMarker::UNKNOWN_COMMITS);
        let entries = known.map(|&PendingMarker { pair, marker }| {
            (pair.id, Transaction { epoch: pair.epoch, outcome: Some(marker) })
        });
        Self(entries.collect())
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        let attributes = header.attributes;
        if attributes.is_control() && header.is_idempotent() {
            self.0.remove(&header.producer);
        } else if attributes.is_control() {
            // A seal ends all producers.
            self.0.clear();
        } else if attributes.is_transactional() {
            let begun = Transaction { epoch: header.producer_epoch, outcome: None };
            self.0.entry(header.producer).or_insert(begun);
        }
    }

    /// Leaves out the transactions whose outcome is unknown.
    pub(super) fn markers(&self, trailer: &Trailer) -> Vec<PendingMarker> {
        let markers = self.0.iter().filter_map(|(&id, &Transaction { epoch, outcome })| {
            let marker = outcome.or_else(|| trailer.outcome_at_end(id))?;
            Some(PendingMarker { pair: ProducerPair { id, epoch }, marker })
        });
        markers.collect()
    }
}
