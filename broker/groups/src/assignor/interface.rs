//! The interface of assignors.

use std::collections::BTreeMap;
use std::fmt::Debug;

use thalweg_protocol::TopicId;

use crate::partitions::Partitions;
use crate::record::Name;

/// A member, as input for an assignor.
#[derive(Debug)]
pub struct Candidate<'a> {
    pub member: &'a Name,
    /// The instance id of a static member.
    pub instance: Option<&'a str>,
    /// The existing topics to which it is subscribed, in ascending order.
    pub topics: &'a [TopicId],
    /// Its previous target.
    pub before: &'a Partitions,
}

/// Assigns partitions to members.
pub trait Assignor: Debug + Send + Sync {
    /// The name by which members select it.
    fn name(&self) -> &'static str;

    /// Returns the new target of each candidate, in their order. `topics` contains the number of
    /// partitions of each topic that has a subscriber.
    fn assign(
        &self,
        candidates: &[Candidate<'_>],
        topics: &BTreeMap<TopicId, usize>,
    ) -> Vec<Partitions>;
}
