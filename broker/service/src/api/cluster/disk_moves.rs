//! Orders moves between the log directories of this broker, drains a directory, and describes both.

use std::sync::Arc;

use thalweg_protocol::native::{
    DescribeDiskMovesRequest, DescribeDiskMovesResponse, DescribedDiskDrain, DescribedDiskMove,
    MoveBetweenDisksRequest, MoveBetweenDisksResponse, NamedReplica,
};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_storage::LogDir;

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent, listed, partition_name};
use crate::api::in_pool::answer_all;
use crate::api::native_fields::count;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Resource, Services, Started,
};
use crate::replication::{DiskDrain, DiskMoveProgress, DiskMoveRefusal};

/// Orders replicas into log directories, by their paths. Each replica succeeds or fails separately.
#[derive(Debug)]
pub struct OrderEach(pub Vec<(String, Vec<NamedReplica>)>);

/// The result for each replica, in the order of the request.
pub type OrderResults = Vec<Result<(), DiskMoveRefusal>>;

impl From<DiskMoveRefusal> for Failure {
    fn from(refusal: DiskMoveRefusal) -> Self {
        Self::new(DiskMoveRefusal::CODE, refusal.to_string())
    }
}

impl Call for OrderEach {
    type Response = OrderResults;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<OrderResults> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<OrderResults> {
        // `usize::MAX` items always run in the read pool, which may wait for the disk.
        answer_all(services, usize::MAX, move |services| {
            let dirs = self.0.iter();
            Ok(dirs.flat_map(|(path, named)| order_each(services, &context, path, named)).collect())
        })
    }
}

fn order_each(
    services: &Services,
    context: &Context,
    path: &str,
    named: &[NamedReplica],
) -> OrderResults {
    let moves = &services.disk_moves;
    let target = match moves.directory(path) {
        Ok(target) => target,
        Err(refusal) => return vec![Err(shortened(refusal)); named.len()],
    };
    let found: Vec<_> = named.iter().map(|it| moves.replica(&it.topic, it.partition)).collect();
    let replicas: Vec<_> = found.iter().flatten().copied().collect();
    let ordered = order(services, context, &replicas, target);
    found.into_iter().map(|found| found.and_then(|_| ordered.clone())).collect()
}

/// Each replica repeats the refusal, and the path in the request may be long.
fn shortened(mut refusal: DiskMoveRefusal) -> DiskMoveRefusal {
    if let DiskMoveRefusal::UnknownFolder { path, .. } = &mut refusal {
        path.clear();
    }
    refusal
}

fn order(
    services: &Services,
    context: &Context,
    replicas: &[TopicPartition],
    target: &Arc<LogDir>,
) -> Result<(), DiskMoveRefusal> {
    if replicas.is_empty() {
        return Ok(());
    }
    services.disk_moves.order(replicas, target)?;
    let image = services.metadata.image();
    let names = listed(replicas.iter().map(|replica| partition_name(&image, *replica)));
    audit(context, format!("move {names} into {}", target.path().display()));
    Ok(())
}

fn audit(context: &Context, detail: String) {
    AuditedChanges::begin(context, false, [Intent::on_cluster(detail)])
        .conclude([AuditedEffect::Stored]);
}

impl Call for MoveBetweenDisksRequest {
    type Response = MoveBetweenDisksResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        answer_all(services, usize::MAX, move |services| {
            let Self { broker, directory, replicas, drain } = self;
            let me = services.table.me();
            let invalid = |message: String| Err(Failure::new(ErrorCode::InvalidRequest, message));
            if services.metadata.image().broker(broker).is_none() {
                return invalid(format!("there is no broker {broker}"));
            }
            if broker != me {
                return invalid(format!(
                    "this is broker {me}; send the request to broker {broker}"
                ));
            }
            if drain.is_some() && !replicas.is_empty() {
                return invalid("name replicas or change the drain, but not both".to_owned());
            }
            let moves = &services.disk_moves;
            let dir = moves.directory(&directory)?;
            let found = replicas.iter().map(|it| moves.replica(&it.topic, it.partition));
            order(services, &context, &found.collect::<Result<Vec<_>, _>>()?, dir)?;
            if let Some(drains) = drain {
                moves.set_draining(dir, drains)?;
                let verb = if drains { "start" } else { "cancel" };
                audit(&context, format!("{verb} the drain of {}", dir.path().display()));
            }
            Ok(MoveBetweenDisksResponse {})
        })
    }
}

impl Call for DescribeDiskMovesRequest {
    type Response = DescribeDiskMovesResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Describe, Resource::Cluster)
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Self::Response> {
        answer_all(services, usize::MAX, move |services| {
            let moves = services.disk_moves.moves().into_iter();
            Ok(DescribeDiskMovesResponse {
                moves: moves.filter_map(|progress| describe_move(services, progress)).collect(),
                drains: services.disk_moves.drains().into_iter().map(describe_drain).collect(),
            })
        })
    }
}

fn describe_move(services: &Services, progress: DiskMoveProgress) -> Option<DescribedDiskMove> {
    let image = services.metadata.image();
    Some(DescribedDiskMove {
        topic: image.topic(progress.partition.topic)?.public_name().to_string(),
        partition: progress.partition.partition,
        from: progress.from.path().display().to_string(),
        to: progress.to.path().display().to_string(),
        reason: progress.reason.name().to_owned(),
        total_bytes: progress.total_bytes,
        remaining_bytes: progress.remaining_bytes,
        waits_for: progress.waits_for,
    })
}

fn describe_drain(drain: DiskDrain) -> DescribedDiskDrain {
    DescribedDiskDrain {
        directory: drain.dir.path().display().to_string(),
        replicas: count(drain.replicas),
        bytes: drain.bytes,
        waits_for: drain.waits_for,
    }
}
