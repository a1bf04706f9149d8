//! The modes of the balancer, and its limit for disks.

use super::security::words;

/// The share of a disk's capacity for logs above which the balancer puts no replica there.
pub const DISK_FULL_PERCENT: u8 = 85;

words! {
    /// How much the balancer does without an operator. Each mode includes the modes before it.
    pub enum Balance {
        /// Finishes moves, and drains brokers.
        Off = "off",
        /// Adds missing replicas, replaces lost replicas, and elects preferred leaders.
        Heal = "heal",
        /// Evens out replicas and leaders over brokers, racks and disks.
        On = "on",
    }
}
