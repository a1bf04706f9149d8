//! Totals over many histories with transactions.

use std::fmt;

#[derive(Clone, Copy, Debug, Default)]
pub struct TransactionTotals {
    pub commits: u64,
    pub aborts: u64,
    /// Of the aborts.
    pub timeouts: u64,
    pub fencings: u64,
    /// The number of requests that a coordinator held until the markers of the previous transaction
    /// were confirmed.
    pub waits: u64,
    /// The number of messages that were held across the end of a transaction.
    pub held: u64,
    /// The number of times that a replica was compared with a full replay.
    pub comparisons: u64,
}

impl TransactionTotals {
    pub fn add(&mut self, other: &Self) {
        self.commits += other.commits;
        self.aborts += other.aborts;
        self.timeouts += other.timeouts;
        self.fencings += other.fencings;
        self.waits += other.waits;
        self.held += other.held;
        self.comparisons += other.comparisons;
    }

    /// Fails if one of the events never happened, because the histories then prove nothing about
    /// it.
    pub fn assert_not_vacuous(&self) {
        let Self { commits, aborts, timeouts, fencings, waits, held, comparisons } = *self;
        let counts = [commits, aborts, timeouts, fencings, waits, held, comparisons];
        assert!(!counts.contains(&0), "vacuous: {self}");
    }
}

impl fmt::Display for TransactionTotals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { commits, aborts, timeouts, fencings, waits, held, comparisons } = self;
        write!(
            f,
            "transactions: {commits} commits, {aborts} aborts, of these {timeouts} timeouts; {fencings} fencings, {waits} requests that waited for markers, {held} messages held across an end, {comparisons} comparisons with a replay"
        )
    }
}
