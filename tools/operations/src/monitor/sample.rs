//! The responses of all brokers at one moment.

use std::collections::BTreeMap;
use std::time::Duration;

use thalweg_client::admin::{ClientListing, ClusterDescription, DescribedGroup, Moves};
use thalweg_client::{BrokerId, DescribedTopic};

use super::queue::Queues;
use super::unknown::Unknown;
use crate::health::Health;
use crate::transactions::Holds;

/// The responses of one round of requests.
#[derive(Clone, Debug)]
pub struct Sample {
    /// When the responses arrived, as time since the first round began.
    pub at: Duration,
    pub cluster: ClusterDescription,
    /// The brokers that have not answered.
    pub silent: Vec<BrokerId>,
    pub topics: Vec<DescribedTopic>,
    /// The size in the store of each tiered topic, as far as it is known.
    pub remote_bytes: BTreeMap<String, u64>,
    /// The groups, or the reason why none are known: a coordinator may be loading while everything
    /// else works.
    pub groups: Result<Vec<DescribedGroup>, String>,
    /// The groups and shards that are missing, and why.
    pub groups_unknown: Vec<Unknown>,
    /// The figures of those groups that are queues.
    pub queues: Queues,
    /// The open transactions before which these groups stand.
    pub holds: Holds,
    /// `None` if the brokers cannot describe moves, or do not do so in time.
    pub moves: Option<Moves>,
    /// The heaviest clients; `None` if a broker cannot list them, or does not do so in time.
    pub clients: Option<ClientListing>,
}

/// The result of one round.
#[derive(Clone, Debug)]
pub enum RoundResult {
    Sample(Box<Sample>),
    /// The list of problems, which has rounds of its own, because it may take seconds.
    Health(Box<Health>),
    /// No broker answered.
    Silence {
        reason: String,
    },
}
