//! Counts events of a queue, for the metrics.

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub accepted: u64,
    pub released: u64,
    pub rejected: u64,
    /// Locks that have expired, or have ended with their connection.
    pub expired: u64,
    pub returned: u64,
    /// Records that were finished as rejected or out of attempts.
    pub dead: u64,
    /// Unfinished offsets that retention has deleted.
    pub lost: u64,
    /// Deletions whose number of lost offsets is an estimate.
    pub estimated_losses: u64,
    pub rescanned_bytes: u64,
    pub paused_scans: u64,
}

impl Tally {
    pub(crate) const fn add(&mut self, other: &Self) {
        self.accepted += other.accepted;
        self.released += other.released;
        self.rejected += other.rejected;
        self.expired += other.expired;
        self.returned += other.returned;
        self.dead += other.dead;
        self.lost += other.lost;
        self.estimated_losses += other.estimated_losses;
        self.rescanned_bytes += other.rescanned_bytes;
        self.paused_scans += other.paused_scans;
    }
}
