//! Has the controller take the steps of a merge.

use thalweg_cluster::request::ChangeMerge;
use thalweg_cluster::{Image, MergeChange, Refusal, TopicSettings};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{ConfigEntry, MergeStep, MergeTopicRequest, MergeTopicResponse};
use tokio::time::Instant;

use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::topics::wait_for_image;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Resource, Services, Started,
};
use crate::replication::measure_usage;

impl Call for MergeTopicRequest {
    type Response = MergeTopicResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move { take_step(&services, &context, self).await })
    }
}

async fn take_step(
    services: &Services,
    context: &Context,
    MergeTopicRequest { topic, newer, step, hold }: MergeTopicRequest,
) -> Result<MergeTopicResponse, Failure> {
    let deadline = Instant::now() + context.timeout;
    let (change, action) = match step {
        MergeStep::Check | MergeStep::Begin => (MergeChange::Begin, "begin to copy"),
        MergeStep::Hold => (MergeChange::Hold, "stop the writes to"),
        MergeStep::Release => (MergeChange::Release { hold }, "allow the writes to"),
        MergeStep::Finish => (MergeChange::Finish { hold }, "restore it, and delete"),
        _ => return Err(Failure::new(ErrorCode::InvalidRequest, "the step is unknown")),
    };
    let image = services.metadata.image();
    let deleted = image.topic(topic).ok_or(Refusal::NotInTrash { id: topic })?;
    let name = deleted.public_name();
    let detail =
        format!("merge the deleted topic {name} (id={topic}): {action} the topic with id={newer}");
    let validate_only = step == MergeStep::Check;
    let mut audited =
        AuditedChanges::begin(context, validate_only, [Intent::on_cluster(detail.clone())]);
    // A single broker sends no reports of its usage, which the check of the room needs.
    if validate_only && image.brokers().len() == 1 {
        let incarnation = image.broker(services.table.me()).map_or(0, |me| me.incarnation);
        services.metadata.set_usage(measure_usage(&services.table, &image, incarnation));
    }
    let request = ChangeMerge { topic, newer, change, validate_only };
    audited.check(services.metadata.execute(request, context.timeout).await)?;
    // The renewal of a lease is no change.
    let mark_in = |image: &Image| {
        image.topic(topic).map(|topic| topic.merge().map(|it| (it.hold, it.lease.is_some())))
    };
    let has_changed = !validate_only && mark_in(&services.metadata.image()) != mark_in(&image);
    audited.conclude([AuditedEffect::stored_if(has_changed)]);
    if has_changed {
        tracing::info!("{detail}");
        wait_for_image(services, services.table.watch_image_applied(), deadline).await;
    }
    let current = services.metadata.image().hold_of(newer).filter(|(id, _)| *id == topic);
    let settings = TopicSettings::of(deleted, &services.defaults().topics()).sources.describe();
    let settings =
        settings.into_iter().map(|it| ConfigEntry { key: it.key.into(), value: it.value });
    Ok(MergeTopicResponse {
        hold: current.map_or(0, |(_, hold)| hold),
        replicas: u16::try_from(deleted.replication_factor()).unwrap_or(u16::MAX),
        settings: settings.collect(),
    })
}
