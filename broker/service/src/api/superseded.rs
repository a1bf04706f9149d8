//! Checks whether another broker may lead a partition by now, although this one has not learned of
//! it.

use thalweg_protocol::{ErrorCode, TopicPartition};

use super::{Failure, Services};
use crate::partition::Table;

/// Whether a record that no other replica has could be lost, because another broker may lead this
/// partition by now.
pub(super) fn may_have_other_leader(services: &Services, at: TopicPartition) -> bool {
    !services.followers.may_write_alone(at, services.lease.is_current(), services.clock.now())
}

pub(super) fn may_be_superseded(services: &Services, partitions: &[TopicPartition]) -> bool {
    let now = services.clock.now();
    partitions.iter().any(|at| services.followers.may_be_superseded(*at, now))
}

/// Sends the client to another broker if the leadership has been in doubt for seconds.
pub(super) fn refuse_doubted(table: &Table, at: TopicPartition) -> Result<(), Failure> {
    if !table.doubts().contains(at) {
        return Ok(());
    }
    let partition = table.get(at)?;
    let message = format!(
        "{partition}: another broker may lead by now, because this broker has been out of touch with the controller \
         and with a replica for seconds; ask another broker for the leader"
    );
    Err(Failure::new(ErrorCode::NotLeader, message))
}
