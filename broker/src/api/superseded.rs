//! Checks whether another broker may lead a partition by now, although this one has not learned of it.

use thalweg_protocol::TopicPartition;

use super::Services;

/// Whether another broker may lead this partition by now, although this one has not learned of it: the controller does not
/// respond, or the disk blocks the metadata. A record that no other replica has could then be lost.
pub(super) fn may_have_other_leader(services: &Services, at: TopicPartition) -> bool {
    !services.lease.is_current() && may_be_superseded(services, &[at])
}

pub(super) fn may_be_superseded(services: &Services, partitions: &[TopicPartition]) -> bool {
    let now = services.clock.now();
    partitions.iter().any(|at| services.followers.may_be_superseded(*at, now))
}
