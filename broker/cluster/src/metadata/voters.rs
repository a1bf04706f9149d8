//! The voters: the brokers of which a majority must store each metadata entry.

use std::fmt;

use thalweg_protocol::BrokerId;

use super::entry_id::{MetadataIndex, Term};
use super::field::fields;

fields! {
    /// A voter: a broker together with the metadata folder that it had when it became one. With a
    /// blank folder, the same broker is another voter, because it no longer has the entries and
    /// votes of the former one.
    #[derive(Copy, PartialOrd, Ord, Hash)]
    pub struct VoterId {
        pub broker: BrokerId,
        /// A random number that was created with the folder's vote.
        pub number: u64,
    }

    /// The voters, and the brokers that are about to become voters.
    #[derive(Default)]
    pub struct Voters {
        /// The metadata entry that named them, and its term.
        pub named_by: MetadataIndex,
        pub term: Term,
        /// The groups of which each needs a majority: one, or the old and the new ones while the
        /// voters change; none while one broker alone keeps the metadata.
        pub groups: Vec<Vec<VoterId>>,
        /// Brokers that receive the entries and do not vote yet.
        pub learners: Vec<VoterId>,
    }
}

impl Voters {
    /// All voters, each once, by broker.
    pub fn all(&self) -> Vec<VoterId> {
        let mut all: Vec<VoterId> = self.groups.iter().flatten().copied().collect();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The voter that runs on `broker`.
    pub fn of(&self, broker: BrokerId) -> Option<VoterId> {
        self.all().into_iter().find(|voter| voter.broker == broker)
    }

    /// The voter, if there is only one.
    pub fn only(&self) -> Option<VoterId> {
        let all = self.all();
        all.first().copied().filter(|_| all.len() == 1)
    }

    /// Whether the voters that satisfy the condition are a majority in each group.
    pub fn is_majority(&self, counts: impl Fn(&VoterId) -> bool) -> bool {
        let has_majority =
            |group: &Vec<VoterId>| 2 * group.iter().filter(|it| counts(it)).count() > group.len();
        self.is_quorum() && self.groups.iter().all(has_majority)
    }

    /// Whether a quorum keeps the metadata, and not one broker alone.
    pub const fn is_quorum(&self) -> bool {
        !self.groups.is_empty()
    }
}

impl Default for VoterId {
    fn default() -> Self {
        Self { broker: BrokerId::NONE, number: 0 }
    }
}

impl fmt::Display for VoterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "broker {}", self.broker)
    }
}
