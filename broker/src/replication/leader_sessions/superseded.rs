//! Detects whether another broker may already lead a partition, from the fetches of the followers:
//! a broker that fetches in this leader's epoch does not lead in a later one.

use thalweg_foundation::MutexExt;
use thalweg_protocol::TopicPartition;

use super::{LeaderSessions, lanes_of};
use crate::base::Monotonic;
use crate::cluster::LEASE_MAX;

impl LeaderSessions {
    /// Whether a leader may accept a write that no other replica confirms, as with `acks=1`.
    /// Without current metadata it may not have learned of another leader: the controller does not
    /// respond, or the disk blocks the metadata.
    pub fn may_write_alone(&self, at: TopicPartition, is_current: bool, now: Monotonic) -> bool {
        is_current || !self.may_be_superseded(at, now)
    }

    /// Whether a partition led by this broker may have had another leader for more than a second.
    /// This is excluded if every electable replica has fetched from here within that time.
    pub fn may_be_superseded(&self, at: TopicPartition, now: Monotonic) -> bool {
        let electable = self.table.ask(at, |partition| Ok(partition.electable_followers()));
        let Ok(Some((epoch, brokers))) = electable else { return false };
        let sessions = self.sessions.locked();
        brokers.iter().any(|broker| {
            let mut lanes = sessions.range(lanes_of(*broker));
            let since = lanes.find_map(|(_, session)| session.follows_since(at, epoch));
            since.is_none_or(|since| now.since(since) >= LEASE_MAX)
        })
    }
}
