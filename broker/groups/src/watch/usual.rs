//! The usual length of something that recurs.

use std::time::Duration;

const KEPT: usize = 4;

/// From this number of samples on, the longest sample counts as an exception.
const ESTABLISHED_MIN: usize = 3;

/// The last few lengths.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct UsualLength {
    /// The newest first; zero where there is no sample yet.
    samples: [Duration; KEPT],
    count: usize,
}

impl UsualLength {
    pub(super) fn add(&mut self, length: Duration) {
        let [first, second, third, _] = self.samples;
        self.samples = [length, first, second, third];
        self.count = KEPT.min(self.count + 1);
    }

    pub(super) const fn count(&self) -> usize {
        self.count
    }

    pub(super) const fn is_established(&self) -> bool {
        self.count >= ESTABLISHED_MIN
    }

    /// The second longest sample, so that one incident does not become a habit. The longest sample
    /// until there are enough.
    pub(super) fn get(&self) -> Duration {
        let mut sorted = self.samples;
        sorted.sort_unstable();
        let [.., second, longest] = sorted;
        if self.is_established() { second } else { longest }
    }
}
