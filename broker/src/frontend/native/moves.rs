//! Translates requests about moves, drains and the cluster's settings.

use thalweg_protocol::TopicPartition;
use thalweg_protocol::native::{self, MoveAction};

use super::request::{Decoded, RequestContext, Translate};
use crate::api::View;
use crate::api::cluster::{cluster_settings, drain_broker};
use crate::api::native_fields::{count, millis, split};
use crate::api::replicas::describe_moves;
use crate::api::replicas::move_replicas::{self, Action};
use crate::cluster::{BalanceReport, MoveProgress, Obstacle, Partition, Topic};
use crate::frontend::{Reply, error_codes};

impl Translate for native::MoveReplicasRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let convert = |asked: native::PartitionMove| move_replicas::Move {
            topic: asked.topic,
            partition: asked.partition,
            action: match asked.action {
                MoveAction::Start => Action::To(asked.to),
                MoveAction::Cancel => Action::Cancel,
                MoveAction::Unpin => Action::Unpin,
            },
        };
        let request = move_replicas::Request {
            moves: self.moves.into_iter().map(convert).collect(),
            keeps_factor: false,
            validate_only: self.validate_only,
        };
        context.change(request, moved)
    }
}

fn moved(response: move_replicas::Moved) -> Reply<native::MoveReplicasResponse> {
    let codes = error_codes(&response.items);
    let moves = response.items.into_iter().map(|(asked, result)| {
        let (changed, error) = split(result);
        let move_replicas::Move { topic, partition, .. } = asked;
        native::MovedPartition { topic, partition, error, changed: changed.unwrap_or(false) }
    });
    Reply::new(codes, native::MoveReplicasResponse { moves: moves.collect() })
}

impl Translate for native::DescribeMovesRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        context.read(describe_moves::Request, described)
    }
}

fn described(response: describe_moves::Response) -> Reply<native::DescribeMovesResponse> {
    let describe_moves::Response { view, balance, report, drains } = response;
    let moves = view.topics().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.filter_map(|partition| described_move(topic, partition, report.as_ref()))
    });
    let drains = drains.into_iter().map(|drain| native::DescribedDrain {
        broker: drain.broker,
        replicas: count(drain.replicas),
        log_bytes: drain.log_bytes,
        is_voter: drain.is_voter,
    });
    let message = native::DescribeMovesResponse {
        balance: balance.map(|balance| balance.to_string()),
        moves: moves.collect(),
        drains: drains.collect(),
        balancer: report.map(|report| balancer(report, &view)),
    };
    Reply::new(Vec::new(), message)
}

fn described_move(
    topic: &Topic,
    partition: &Partition,
    report: Option<&BalanceReport>,
) -> Option<native::DescribedMove> {
    let moving = partition.moving.as_ref()?;
    let progress =
        report.and_then(|it| it.progress(TopicPartition::new(topic.id, partition.index)));
    Some(native::DescribedMove {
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

fn balancer(report: BalanceReport, view: &View) -> native::BalancerState {
    let name =
        |it: TopicPartition| Some(format!("{}:{}", view.topic(it.topic)?.name, it.partition));
    let obstacle = |obstacle: Obstacle| native::Obstacle {
        reason: obstacle.reason.to_string(),
        partitions: obstacle.partitions,
        is_urgent: obstacle.is_urgent,
        message: obstacle.message,
        example: obstacle.example.and_then(name),
    };
    native::BalancerState {
        activity: report.activity(),
        is_settled: report.is_settled(),
        queued: report.queued,
        pause: report.pause,
        replica_skew: report.replica_skew,
        leader_skew: report.leader_skew,
        obstacles: report.obstacles.into_iter().map(obstacle).collect(),
    }
}

impl Translate for native::DrainBrokerRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let Self { broker, cancel, validate_only } = self;
        context.change(drain_broker::Request { broker, cancel, validate_only }, |()| {
            Reply::new(Vec::new(), native::DrainBrokerResponse {})
        })
    }
}

impl Translate for native::ClusterSettingsRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> Decoded {
        let changes = self.changes.into_iter().map(|change| (change.key, change.value)).collect();
        context.change(cluster_settings::Request { changes }, |settings| {
            let settings = settings.into_iter().map(|setting| native::ClusterSetting {
                key: setting.name,
                value: setting.value,
                is_default: setting.is_default,
            });
            Reply::new(Vec::new(), native::ClusterSettingsResponse { settings: settings.collect() })
        })
    }
}
