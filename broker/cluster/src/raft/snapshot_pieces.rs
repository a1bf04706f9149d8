//! Snapshots on their way between voters: divided into pieces by the leader, and combined again by
//! the receiver.

use bytes::{Bytes, BytesMut};

use super::messages::{SnapshotEnd, SnapshotPiece};
use super::types::{RaftSnapshot, Vote};
use crate::log::appended_file::position;
use crate::metadata::entry_id::Term;

/// The size of a piece. Heartbeats on the same connection wait for at most one piece.
pub(super) const PIECE_BYTES: usize = 1024 * 1024;

/// The largest snapshot: a broker would not read a larger one from its disk either.
pub(super) const SNAPSHOT_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The pieces of a snapshot, at least one. `transfer` is a random number.
pub(super) fn pieces(
    vote: Vote,
    transfer: u64,
    snapshot: RaftSnapshot,
) -> impl Iterator<Item = SnapshotPiece> {
    let term = Term::new(vote.leader_id.term);
    let leader = vote.leader_id.voted_for;
    let end = SnapshotEnd::from(&snapshot);
    let bytes = snapshot.snapshot.bytes;
    (0..bytes.len().max(1)).step_by(PIECE_BYTES).map(move |from| {
        let to = bytes.len().min(from + PIECE_BYTES);
        SnapshotPiece {
            term,
            leader,
            transfer,
            from: position(from),
            bytes: bytes.slice(from..to),
            end: (to == bytes.len()).then(|| end.clone()),
        }
    })
}

/// The pieces of one snapshot that have arrived.
#[derive(Debug)]
pub(super) struct IncomingSnapshot {
    bytes_max: usize,
    transfer: u64,
    bytes: BytesMut,
}

/// Why a piece was refused. The leader then starts anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PieceError {
    #[error("a piece of a snapshot starts at byte {found}, but {expected} bytes have arrived")]
    Gap { expected: u64, found: u64 },
    #[error("a snapshot of the metadata is larger than {bytes_max} bytes")]
    TooLarge { bytes_max: usize },
}

impl IncomingSnapshot {
    /// Nothing has arrived yet. A snapshot larger than `bytes_max` is refused.
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, transfer: 0, bytes: BytesMut::new() }
    }

    /// Adds a piece. Returns the whole snapshot after the last one. A first piece replaces
    /// everything that has arrived before: its sender has given up the earlier attempt, or another
    /// leader has been elected.
    pub(super) fn add(&mut self, piece: &SnapshotPiece) -> Result<Option<Bytes>, PieceError> {
        if piece.from == 0 {
            *self = Self { transfer: piece.transfer, ..Self::new(self.bytes_max) };
        }
        let is_same = self.transfer == piece.transfer;
        let expected = if is_same { position(self.bytes.len()) } else { 0 };
        if piece.from != expected {
            return Err(PieceError::Gap { expected, found: piece.from });
        }
        if piece.bytes.len() > self.bytes_max - self.bytes.len() {
            self.clear();
            return Err(PieceError::TooLarge { bytes_max: self.bytes_max });
        }
        self.bytes.extend_from_slice(&piece.bytes);
        Ok(piece.end.is_some().then(|| std::mem::take(&mut self.bytes).freeze()))
    }

    /// Frees the memory of a snapshot whose remaining pieces will not arrive.
    pub(super) fn clear(&mut self) {
        self.bytes = BytesMut::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::voters::{VoterId, Voters};

    /// A piece of 10 bytes.
    fn piece(transfer: u64, from: u64, is_last: bool) -> SnapshotPiece {
        let end = SnapshotEnd { last: None.into(), voters: Voters::default(), id: String::new() };
        SnapshotPiece {
            term: Term::FIRST,
            leader: VoterId::default(),
            transfer,
            from,
            bytes: Bytes::from(vec![u8::try_from(transfer).unwrap(); 10]),
            end: is_last.then_some(end),
        }
    }

    #[test]
    fn pieces_are_combined_in_order() {
        let mut incoming = IncomingSnapshot::new(100);
        assert_eq!(incoming.add(&piece(1, 0, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 10, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 20, true)), Ok(Some(vec![1; 30].into())));
        assert_eq!(incoming.add(&piece(2, 0, true)), Ok(Some(vec![2; 10].into())));
    }

    #[test]
    fn first_piece_starts_anew() {
        let mut incoming = IncomingSnapshot::new(100);
        assert_eq!(incoming.add(&piece(1, 0, false)), Ok(None));
        assert_eq!(incoming.add(&piece(2, 0, false)), Ok(None));
        let gap = |expected, found| Err(PieceError::Gap { expected, found });
        assert_eq!(incoming.add(&piece(1, 10, true)), gap(0, 10), "of the replaced snapshot");
        assert_eq!(incoming.add(&piece(2, 10, true)), Ok(Some(vec![2; 20].into())));
    }

    #[test]
    fn repeated_and_missing_pieces_are_refused() {
        let mut incoming = IncomingSnapshot::new(100);
        let gap = |expected, found| Err(PieceError::Gap { expected, found });
        assert_eq!(incoming.add(&piece(0, 10, true)), gap(0, 10));
        assert_eq!(incoming.add(&piece(1, 0, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 10, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 10, false)), gap(20, 10));
        assert_eq!(incoming.add(&piece(1, 30, false)), gap(20, 30));
        incoming.clear();
        assert_eq!(incoming.add(&piece(1, 20, true)), gap(0, 20));
    }

    #[test]
    fn too_large_snapshot_is_refused() {
        let mut incoming = IncomingSnapshot::new(20);
        assert_eq!(incoming.add(&piece(1, 0, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 10, false)), Ok(None));
        assert_eq!(incoming.add(&piece(1, 20, true)), Err(PieceError::TooLarge { bytes_max: 20 }));
        assert!(incoming.bytes.is_empty(), "the memory is freed");
        assert_eq!(incoming.add(&piece(1, 0, true)), Ok(Some(vec![1; 10].into())));
    }
}
