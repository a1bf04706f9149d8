//! The modes of the balancer.

use super::security::words;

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
