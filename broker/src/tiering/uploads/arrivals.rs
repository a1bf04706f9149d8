//! The times at which a leader has first seen its records. The timestamps of records are the
//! producers' choice, so they cannot tell how long a record has waited.

use std::collections::VecDeque;

use thalweg_protocol::Offset;

use crate::base::Monotonic;

const SAMPLES_MAX: usize = 64;

/// Ends of ranges of offsets, each with a time that is not later than the first sight of the range.
#[derive(Debug, Default)]
pub(super) struct Arrivals(VecDeque<(Offset, Monotonic)>);

impl Arrivals {
    /// Notes that the records below `end` have arrived, and forgets those below `start`.
    pub(super) fn note(&mut self, start: Offset, end: Offset, now: Monotonic) {
        self.0.retain(|(known, _)| *known > start);
        if end > self.0.back().map_or(start, |(known, _)| *known) {
            self.0.push_back((end, now));
        }
        if self.0.len() > SAMPLES_MAX {
            self.merge_closest();
        }
    }

    /// Joins the two ranges that have arrived within the shortest time.
    fn merge_closest(&mut self) {
        let span = |place: &usize| self.0[place + 2].1.since(self.0[*place].1);
        let Some(place) = (0..self.0.len() - 2).min_by_key(span) else { return };
        if let Some((end, _)) = self.0.remove(place + 1) {
            self.0[place].0 = end;
        }
    }

    /// `None` if the offset has not arrived.
    pub(super) fn time_of(&self, offset: Offset) -> Option<Monotonic> {
        self.0.iter().find(|(end, _)| *end > offset).map(|(_, time)| *time)
    }
}
