//! Describes the moves and drains in the metadata, with the progress that the controller knows.

use std::time::Duration;

use thalweg_cluster::{BalanceReport, BlockedMove, Image, MoveProgress, Partition, Topic};
use thalweg_protocol::native::{
    self, BalancerState, DescribeMovesRequest, DescribeMovesResponse, DescribedDrain, DescribedMove,
};
use thalweg_protocol::{BrokerId, TopicPartition};

use crate::api::native_fields::{count, millis};
use crate::api::{Authorized, Call, Checked, Guard, Operation, Resource, Started, View};

/// The longest wait for the controller. The metadata alone still shows which partitions move.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(1);

impl Call for DescribeMovesRequest {
    type Response = DescribeMovesResponse;

    /// The view leaves out the moves of topics that the caller may not describe.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let wait = REPORT_WAIT_MAX.min(context.timeout / 2);
            let report = services.metadata.describe_balance(wait).await.ok();
            let image = services.metadata.image();
            let drains = image.draining().iter().map(|id| drain(&image, report.as_ref(), *id));
            let drains = drains.collect();
            let balance = Some(image.settings().balance().to_string());
            // Take the view after the report, so that the view is at least as new.
            let view = Guard::new(&services, &context).view();
            let moves = view.topics().flat_map(|topic| {
                let partitions = topic.partitions.iter();
                partitions.filter_map(|partition| described_move(topic, partition, report.as_ref()))
            });
            let moves = moves.collect();
            let balancer = report.map(|report| balancer(report, &view));
            Ok(DescribeMovesResponse { balance, moves, drains, balancer })
        })
    }
}

fn drain(image: &Image, report: Option<&BalanceReport>, broker: BrokerId) -> DescribedDrain {
    let replicas = image.partitions().filter(|(_, partition)| partition.replica(broker).is_some());
    let size = report.and_then(|report| report.log_bytes.iter().find(|(id, _)| *id == broker));
    DescribedDrain {
        broker,
        replicas: count(replicas.count()),
        log_bytes: size.map(|(_, bytes)| *bytes),
        // Includes the controller, because commands wait for this before they remove the broker.
        is_voter: image.votes_or_controls(broker),
    }
}

fn described_move(
    topic: &Topic,
    partition: &Partition,
    report: Option<&BalanceReport>,
) -> Option<DescribedMove> {
    let moving = partition.moving.as_ref()?;
    let progress =
        report.and_then(|report| report.progress(TopicPartition::new(topic.id, partition.index)));
    Some(DescribedMove {
        topic: topic.name.to_string(),
        partition: partition.index,
        from: moving.from.clone(),
        to: moving.to.clone(),
        reason: moving.reason.to_string(),
        total_bytes: progress.map_or(0, |it| it.bytes_total),
        remaining_bytes: progress.map_or(0, |it| it.bytes_left),
        bytes_per_second: progress.map_or(0, |it| it.bytes_per_second),
        remaining_ms: progress.and_then(MoveProgress::time_left).map(millis),
        waits_for: progress.and_then(|it| it.waits_for.clone()),
    })
}

fn balancer(report: BalanceReport, view: &View) -> BalancerState {
    let name = |topic_partition: TopicPartition| {
        Some(format!("{}:{}", view.topic(topic_partition.topic)?.name, topic_partition.partition))
    };
    let to_native = |blocked: BlockedMove| native::BlockedMove {
        reason: blocked.reason.to_string(),
        partitions: blocked.partitions,
        is_urgent: blocked.is_urgent,
        message: blocked.message,
        example: blocked.example.and_then(name),
    };
    BalancerState {
        activity: report.activity(),
        is_settled: report.is_settled(),
        queued: report.queued,
        pause: report.pause,
        replica_skew: report.replica_skew,
        leader_skew: report.leader_skew,
        blocked_moves: report.blocked_moves.into_iter().map(to_native).collect(),
    }
}
