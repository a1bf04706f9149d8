//! Orders all copies of a partition to remove records.
//!
//! The leader binds the offsets to leader epochs, and the controller decides by the settings in
//! force. `replication/eraser.rs` carries the order out. The audit log gets only offsets: the
//! broker never learns the condition that has selected them.

use thalweg_cluster::request::OrderErasure;
use thalweg_cluster::{ERASURE_SINCE, NewErasure, Refusal};
use thalweg_partition::Partition;
use thalweg_protocol::native::{
    ERASED_RANGES_MAX, EraseRecordsRequest, EraseRecordsResponse, RangeToErase,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, TopicPartition};

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, topic_name};
use crate::api::remote::store::check_erasure;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, refuse_internal,
};

/// Further ranges get another line of the audit log.
const LINE_RANGES_MAX: usize = 100;

impl Call for EraseRecordsRequest {
    type Response = EraseRecordsResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        for operation in [Operation::Delete, Operation::Read] {
            if let Some(view) = guard.view_to_check(operation) {
                view.require_by_id(operation, self.topic)?;
            }
        }
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let order = prepare(&services, &self)?;
            Box::pin(check_erasure(&services, order.partition, context.timeout)).await?;
            let validate_only = self.validate_only;
            let mut audited = audit(&services, &context, &self);
            let request = OrderErasure { order, validate_only };
            let number =
                audited.check(services.metadata.execute(request, context.timeout).await)?;
            audited.conclude(std::iter::repeat_with(|| AuditedEffect::Stored));
            Ok(EraseRecordsResponse { number })
        })
    }
}

fn prepare(services: &Services, request: &EraseRecordsRequest) -> Result<NewErasure, Failure> {
    let found = services.metadata.image().metadata_version();
    if found < ERASURE_SINCE {
        return Err(Refusal::NotUpgraded { found, needed: ERASURE_SINCE }.into());
    }
    let topic_partition = TopicPartition::new(request.topic, request.partition);
    let partition = services.table.get(topic_partition)?;
    refuse_internal(services, &partition, "erased from")?;
    let log_start = partition.log_start();
    // This checks the leadership, which the log start needs, too.
    let (ranges, leader_epoch) = partition.ranges_to_erase(&request.ranges)?;
    check(&partition, &request.ranges).map_err(|reason| {
        let message = format!("{partition}: no records are erased, because {reason}");
        Failure::new(ErrorCode::InvalidRequest, message)
    })?;
    let log_start = log_start.min(partition.log_start()).min(partition.high_watermark());
    let now = services.clock.stamp();
    Ok(NewErasure { partition: topic_partition, leader_epoch, ranges, log_start, now })
}

fn check(partition: &Partition, ranges: &[RangeToErase]) -> Result<(), String> {
    if ranges.len() > ERASED_RANGES_MAX {
        let count = ranges.len();
        return Err(format!("the request has {count} ranges; send at most {ERASED_RANGES_MAX}"));
    }
    for &RangeToErase { start, end, leader_epoch } in ranges {
        if start < Offset::ZERO || end <= start || leader_epoch < LeaderEpoch::UNCHECKED {
            return Err(format!(
                "the range from {start} to below {end} in epoch {leader_epoch} is empty or negative"
            ));
        }
    }
    if partition.was_compacted() && !ranges.is_empty() {
        return Err(
            "the topic was compacted before, so other replicas may have older values that \
                    no search finds; set cleanup.policy=compact again, and erase by key"
                .to_owned(),
        );
    }
    Ok(())
}

fn audit(services: &Services, context: &Context, request: &EraseRecordsRequest) -> AuditedChanges {
    let name = topic_name(&services.metadata.image(), request.topic);
    let partition = request.partition;
    let line = |ranges: &[RangeToErase]| {
        let offsets: Vec<_> = ranges.iter().map(offsets_in_words).collect();
        format!("erase the records of partition {partition} at offsets {}", offsets.join(", "))
    };
    let mut lines: Vec<_> = request.ranges.chunks(LINE_RANGES_MAX).map(line).collect();
    if lines.is_empty() {
        lines.push(format!("erase the deleted records of partition {partition}"));
    }
    let intent = |detail| Intent::new(Operation::Delete, Resource::Topic(&name), detail);
    AuditedChanges::begin(context, request.validate_only, lines.into_iter().map(intent))
}

fn offsets_in_words(range: &RangeToErase) -> String {
    let last = range.end.plus(-1);
    if last == range.start { last.to_string() } else { format!("{}-{last}", range.start) }
}
