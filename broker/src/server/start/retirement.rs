//! The reason for which a broker stops by itself.

/// The cluster continues without this broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Retirement {
    /// An operator has drained and removed the broker. Nothing is wrong.
    Drained,
    /// The broker's data does not belong to the current state of its cluster, for this reason.
    Outdated(String),
}
