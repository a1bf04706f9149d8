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
pub(super) struct Unmarked(BTreeMap<ProducerId, (ProducerEpoch, Option<Marker>)>);

impl Unmarked {
    pub(super) fn after(earlier: &[PendingMarker]) -> Self {
        let known = earlier.iter().filter(|marker| **marker != PendingMarker::UNKNOWN_COMMITS);
        Self(
            known
                .map(|pending| (pending.pair.id, (pending.pair.epoch, Some(pending.marker))))
                .collect(),
        )
    }

    pub(super) fn add(&mut self, header: &BatchHeader) {
        let attributes = header.attributes;
        if attributes.is_control() && header.is_idempotent() {
            self.0.remove(&header.producer);
        } else if attributes.is_control() {
            // A seal ends all producers.
            self.0.clear();
        } else if attributes.is_transactional() {
            self.0.entry(header.producer).or_insert((header.producer_epoch, None));
        }
    }

    /// Leaves out the transactions whose outcome is unknown.
    pub(super) fn markers(&self, trailer: &Trailer) -> Vec<PendingMarker> {
        let markers = self.0.iter().filter_map(|(&id, &(epoch, known))| {
            let marker = known.or_else(|| trailer.outcome_at_end(id))?;
            Some(PendingMarker { pair: ProducerPair { id, epoch }, marker })
        });
        markers.collect()
    }
}

impl Trailer {
    /// The producers whose aborted transactions begin before the end of this object, and end after
    /// it.
    pub fn aborted_at_end(&self) -> impl Iterator<Item = ProducerId> {
        let end = self.object.name.end;
        let open = self.aborts.iter().filter(move |abort| abort.marker_offset >= end);
        open.map(|abort| abort.producer)
    }

    /// The outcome of the producer's transaction that has no marker in this object; `None` if it is
    /// unknown.
    pub fn outcome_at_end(&self, id: ProducerId) -> Option<Marker> {
        let end = self.object.name.end;
        let is_doubted = self.doubts.iter().any(|doubt| doubt.producer == id && doubt.end > end);
        let is_aborted =
            self.aborts.iter().any(|abort| abort.producer == id && abort.marker_offset >= end);
        (!is_doubted).then_some(if is_aborted { Marker::Abort } else { Marker::Commit })
    }
}
