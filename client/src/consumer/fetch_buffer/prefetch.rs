//! Prefetching: requests the data after a response while that response is still arriving.
//!
//! ```text
//!     40 41 42 43 44 45 46 47 48 | 49 50 51 52
//!     ^ fetch offset               ^ prefetch       40 to 48 are arriving, 49 is requested
//! ```
//!
//! The start offset tells the two fetches of a partition apart: data is accepted only if it begins
//! at `fetch_offset`, so a prefetch counts only after the response before it was accepted.

use thalweg_protocol::{LeaderEpoch, Offset};

use super::{Activity, PartitionState};

/// The offset after the response that is arriving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Prefetch {
    /// Known, not requested yet.
    Known { next: Offset, epoch: LeaderEpoch },
    /// A fetch from this offset is in flight.
    Requested { next: Offset },
}

/// Whether to prefetch while responses are arriving: only if the application keeps up with the
/// broker, and only if the response is sure to fit. For a slower application, prefetching would
/// touch more memory for the first time and push the buffered data out of the processor's cache.
pub(crate) const fn should_prefetch(
    buffered_bytes: usize,
    free_bytes: usize,
    fetch_bytes_max: usize,
) -> bool {
    buffered_bytes <= fetch_bytes_max / 4 && free_bytes / 2 >= fetch_bytes_max
}

impl PartitionState {
    /// Notes that the arriving response ends with a record of `epoch` below `next`. Returns whether
    /// that is new.
    pub(crate) fn prefetch_from(
        &mut self,
        generation: u64,
        next: Offset,
        epoch: LeaderEpoch,
    ) -> bool {
        let is_awaited = self.generation == generation && self.in_flight == Some(generation);
        if !is_awaited || self.prefetch.is_some() || next <= self.fetch_offset {
            return false;
        }
        self.prefetch = Some(Prefetch::Known { next, epoch });
        true
    }

    /// The offset to prefetch from, if it is known and wanted.
    pub(crate) fn next_prefetch(&self) -> Option<(Offset, LeaderEpoch)> {
        match self.prefetch {
            Some(Prefetch::Known { next, epoch })
                if self.activity == Activity::Reading
                    && self.in_flight == Some(self.generation)
                    && self.stop.is_none_or(|stop| next < stop) =>
            {
                Some((next, epoch))
            }
            _ => None,
        }
    }

    /// Notes that a fetch from `offset` was sent. A fetch that was planned before a seek does not
    /// count: its response is discarded, so the partition would wait forever.
    pub(crate) fn fetch_sent(&mut self, generation: u64, offset: Offset) {
        if self.generation != generation {
            return;
        }
        if self.in_flight == Some(self.generation) {
            self.prefetch = Some(Prefetch::Requested { next: offset });
        } else {
            self.in_flight = Some(self.generation);
        }
    }

    /// Notes that the fetch from `from` has ended. Returns false if it was a prefetch whose
    /// preceding response has not been accepted: its data would leave a gap.
    pub(crate) fn fetch_ended(&mut self, from: Offset) -> bool {
        if from != self.fetch_offset {
            self.prefetch = None;
            return false;
        }
        self.in_flight = None;
        true
    }

    /// After the data was accepted, makes the prefetch the current fetch, if it begins at the new
    /// fetch offset.
    pub(crate) fn promote_prefetch(&mut self, generation: u64) {
        let prefetch = self.prefetch.take();
        if self.generation != generation {
            return;
        }
        match prefetch {
            Some(Prefetch::Requested { next }) if next == self.fetch_offset => {
                self.in_flight = Some(self.generation);
            }
            // The prefetch began elsewhere: discard its data.
            Some(Prefetch::Requested { .. }) => self.invalidate(),
            Some(Prefetch::Known { .. }) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{PartitionIndex, TopicId, TopicName};

    use super::*;

    const EPOCH: LeaderEpoch = LeaderEpoch::new(3);

    fn at(offset: i64) -> Offset {
        Offset::new(offset)
    }

    /// A partition at offset 40 whose fetch is in flight.
    fn asked() -> PartitionState {
        let topic = TopicName::new("events").unwrap();
        let mut state =
            PartitionState::new(&topic, TopicId::NONE, PartitionIndex::new(0), at(40), None);
        state.fetch_sent(0, at(40));
        assert_eq!((state.in_flight, state.prefetch), (Some(0), None));
        state
    }

    /// The same while its response is arriving; the data after it is requested.
    fn prefetching() -> PartitionState {
        let mut state = asked();
        assert!(state.prefetch_from(0, at(49), EPOCH));
        assert_eq!(state.next_prefetch(), Some((at(49), EPOCH)));
        state.fetch_sent(0, at(49));
        assert_eq!(
            (state.next_prefetch(), state.needs_fetch()),
            (None, false),
            "both are in flight"
        );
        state
    }

    #[test]
    fn prefetch_becomes_current_fetch() {
        let mut state = prefetching();
        assert!(state.fetch_ended(at(40)));
        state.fetch_offset = at(49);
        state.promote_prefetch(0);
        assert_eq!((state.generation, state.in_flight, state.prefetch), (0, Some(0), None));
        assert!(!state.needs_fetch());
        assert!(state.prefetch_from(0, at(60), EPOCH), "its own response can be prefetched behind");
    }

    /// Responses may arrive in any order; accepting the later one first would skip records.
    #[test]
    fn early_prefetch_is_discarded() {
        let mut state = prefetching();
        assert!(!state.fetch_ended(at(49)));
        assert_eq!(state.in_flight, Some(0), "the first fetch is still in flight");
        assert!(state.fetch_ended(at(40)));
        state.fetch_offset = at(49);
        state.promote_prefetch(0);
        assert!(state.needs_fetch(), "the prefetch is repeated");
    }

    #[test]
    fn prefetch_from_wrong_offset_is_stale() {
        for stands_at in [40, 45, 50] {
            let mut state = prefetching();
            assert!(state.fetch_ended(at(40)));
            state.fetch_offset = at(stands_at);
            state.promote_prefetch(0);
            assert_eq!((state.generation, state.prefetch), (1, None), "at {stands_at}");
            assert!(state.needs_fetch());
        }
    }

    #[test]
    fn prefetch_needs_fast_reader_and_memory() {
        let mib = |count: usize| count * 1024 * 1024;
        assert!(should_prefetch(0, mib(62), mib(16)));
        assert!(should_prefetch(mib(4), mib(32), mib(16)));
        assert!(!should_prefetch(mib(4) + 1, mib(60), mib(16)), "the reader is slower");
        assert!(!should_prefetch(0, mib(32) - 1, mib(16)), "too little memory");
        assert!(!should_prefetch(0, 0, usize::MAX));
    }

    #[test]
    fn unsent_prefetch_is_an_ordinary_fetch() {
        let mut state = asked();
        assert!(state.prefetch_from(0, at(49), EPOCH));
        assert!(state.fetch_ended(at(40)));
        state.fetch_offset = at(49);
        state.promote_prefetch(0);
        assert_eq!((state.generation, state.prefetch), (0, None));
        assert!(state.needs_fetch());
    }

    #[test]
    fn prefetch_offset_is_accepted_once() {
        let mut state = asked();
        assert!(!state.prefetch_from(0, at(40), EPOCH), "no progress");
        assert!(!state.prefetch_from(1, at(49), EPOCH), "another generation");
        assert!(state.prefetch_from(0, at(49), EPOCH));
        assert!(!state.prefetch_from(0, at(60), EPOCH), "already known");
        state.stop = Some(at(49));
        assert_eq!(state.next_prefetch(), None, "reading ends there");
        state.invalidate();
        assert_eq!((state.prefetch, state.next_prefetch()), (None, None));
        assert!(!state.prefetch_from(0, at(49), EPOCH), "after a seek");
    }
}
