//! The responses of all brokers at one moment.

use std::time::Duration;

use thalweg_client::{BrokerId, ClusterDescription, DescribedGroup, DescribedTopic, Moves};

use super::unknown::Unknown;

/// The responses of one round of requests.
#[derive(Clone, Debug)]
pub(super) struct Sample {
    /// When the responses arrived, as time since the command started.
    pub(super) at: Duration,
    pub(super) cluster: ClusterDescription,
    /// The brokers that have not answered.
    pub(super) silent: Vec<BrokerId>,
    pub(super) topics: Vec<DescribedTopic>,
    /// The groups, or the reason why none are known: a coordinator may be loading while everything else works.
    pub(super) groups: Result<Vec<DescribedGroup>, String>,
    /// The groups and shards that are missing, and why.
    pub(super) groups_unknown: Vec<Unknown>,
    /// `None` if the brokers cannot describe moves, or do not do so in time.
    pub(super) moves: Option<Moves>,
}

/// The result of one round.
#[derive(Clone, Debug)]
pub(super) enum RoundResult {
    Sample(Box<Sample>),
    /// No broker answered.
    Silence {
        reason: String,
    },
}
