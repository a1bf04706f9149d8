//! Lists, restores and purges the topics in the trash. `topics.rs` puts them there.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_cluster::request::{RestoreTopic, TrashTopics};
use thalweg_cluster::{
    ControllerRequest, Image, Purge, PurgeReason, Refusal, RestoreOrder, Topic, TopicSelector,
    Trashed,
};
use thalweg_groups::{DescribedGroup, ShardResponse};
use thalweg_protocol::native::{
    ListTrashRequest, ListTrashResponse, PurgeTopicRequest, RestoreTopicRequest, TrashEntry,
};
use thalweg_protocol::{ErrorCode, TopicId, TopicPartition};
use thalweg_safeguards::MutexExt;
use tokio::time::Instant;

use super::audit::{AuditedChanges, AuditedEffect, Intent};
use super::groups::{for_each, refused};
use super::in_pool::answer_all;
use super::native_fields::count;
use super::topics::wait_for_image;
use super::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started,
};
use crate::replication::{measure_trash, purge_detail};

impl Call for ListTrashRequest {
    type Response = ListTrashResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let view = guard.view();
        Ok(Permit::whole().amended(move |response: &mut ListTrashResponse| {
            response.topics.retain(|topic| view.shows(&topic.name));
            response.is_restore_denied = !view.allows(Operation::Alter, Resource::Cluster);
        }))
    }

    fn begin(self, Checked { services, .. }: Checked<Self>) -> Started<Self::Response> {
        let partitions = services.metadata.image().partition_count();
        answer_all(services, partitions, move |services| Ok(list(services, self.assumed)))
    }
}

fn list(services: &Services, assumed: Option<TopicId>) -> ListTrashResponse {
    let current = services.metadata.image();
    let after_deletion = assumed.and_then(|id| after_deletion(services, &current, id));
    let image = after_deletion.map_or_else(|| Arc::clone(&current), Arc::new);
    let disks = measure_trash(&services.table, &image);
    let purges = services.purger.due_on(&image, &disks, false);
    let due: BTreeSet<_> = purges.iter().map(|purge| purge.topic).collect();
    let entry = |(topic, trashed): (&Arc<Topic>, &Trashed)| TrashEntry {
        topic: topic.id,
        name: trashed.name.to_string(),
        deleted: trashed.deleted,
        expiry: trashed.expiry,
        partitions: count(topic.partitions.len()),
        bytes: disks.iter().filter_map(|disk| disk.bytes.get(&topic.id)).sum::<u64>()
            + stored_bytes(services, &image, topic),
        is_space_needed: due.contains(&topic.id),
    };
    let topics = image.trash().map(entry).collect();
    ListTrashResponse { metadata_index: current.index().get(), topics, is_restore_denied: false }
}

/// The metadata after the deletion of a topic; `None` if the deletion would be refused.
fn after_deletion(services: &Services, image: &Image, id: TopicId) -> Option<Image> {
    let topics = vec![TopicSelector::Id { id }];
    let request = ControllerRequest::from(TrashTopics { topics, now: services.clock.stamp() });
    let (records, _) = request.plan(image, &services.purger.rules, &mut || 0).ok()?;
    image.with_entry(image.index().next(), image.term(), &records).ok()
}

/// The size in the store of the topic's partitions that this broker leads. Until a leader has
/// measured a partition, the size includes its expired objects.
fn stored_bytes(services: &Services, image: &Image, topic: &Topic) -> u64 {
    let report = services.tiering.locked();
    let is_led = |id: &TopicPartition| {
        image.partition(*id).is_some_and(|it| it.leader == services.table.me())
    };
    let size = |id| {
        let uploaded_bytes = image.tiering().head(id)?.uploaded_bytes;
        Some(report.remote_bytes.get(&id).copied().unwrap_or(uploaded_bytes))
    };
    topic.partition_ids().filter(is_led).filter_map(size).sum()
}

impl Call for RestoreTopicRequest {
    /// The result of the restore.
    type Response = Result<(), Failure>;

    /// The ACLs of the former name may have passed to other users since the deletion.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.whole(Operation::Alter, Resource::Cluster)
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move { Ok(check_and_restore(&services, &context, self).await) })
    }
}

async fn check_and_restore(
    services: &Services,
    context: &Context,
    request: RestoreTopicRequest,
) -> Result<(), Failure> {
    let RestoreTopicRequest { topic: id, name, displaced_name, check_groups_only } = request;
    let image = services.metadata.image();
    let topic = match image.topic(id) {
        Some(topic) => topic,
        // The metadata of this broker may lag, and the controller will check the id.
        None if check_groups_only => return Ok(()),
        None => return Err(Refusal::NotInTrash { id }.into()),
    };
    let name = name.unwrap_or_else(|| topic.public_name().to_string());
    check_groups(services, context, &name, &newer_namesakes(&image, topic, &name)).await?;
    // A repeated request finds the topic restored.
    if topic.is_trashed() {
        check_readers(services, &name, id)?;
    }
    if check_groups_only {
        return Ok(());
    }
    restore(services, context, topic, RestoreOrder { topic: id, name, displaced_name }).await
}

/// The topics, live or in the trash, that have had `name` since the deletion of `restored`.
fn newer_namesakes(image: &Image, restored: &Topic, name: &str) -> BTreeSet<TopicId> {
    let deleted = restored.trashed.as_ref().map(|trashed| trashed.deleted);
    let in_trash = image.trash().filter(|(_, trashed)| {
        trashed.name.as_str() == name && deleted.is_some_and(|deleted| trashed.deleted >= deleted)
    });
    let namesakes = in_trash.map(|(topic, _)| topic).chain(image.topic_named(name));
    namesakes.map(|topic| topic.id).filter(|id| *id != restored.id).collect()
}

/// Refuses the name while a member of a group on this broker may have a position in one of the
/// `namesakes`. Kafka's consumers commit by name, so they would overwrite the restored offsets.
async fn check_groups(
    services: &Services,
    context: &Context,
    name: &str,
    namesakes: &BTreeSet<TopicId>,
) -> Result<(), Failure> {
    if namesakes.is_empty() {
        return Ok(());
    }
    let timeout = context.timeout;
    let listing = services.groups.list(thalweg_groups::GroupFilter::default(), timeout).await;
    if let Some((_, error)) = listing.missing.into_iter().next() {
        return Err(error.into());
    }
    let with_members = listing.entries.into_iter().filter(|group| group.members > 0);
    let groups: Vec<String> = with_members.map(|group| group.group).collect();
    let coordinator = services.groups.clone();
    let describe = move |group| coordinator.ask(thalweg_groups::Request::Describe(group), timeout);
    for answer in for_each(groups, describe).await {
        match answer {
            Ok(ShardResponse::Described(group)) if reads(&group, name, namesakes) => {
                let message = format!(
                    "group {:?} has members that read a newer topic {name}, and would overwrite the restored offsets: stop \
                     them first, or restore the topic under another name",
                    group.group
                );
                return Err(Failure::new(ErrorCode::GroupNotEmpty, message));
            }
            Ok(ShardResponse::Described(_)) => {}
            // The group was deleted meanwhile.
            Err(error) if error.code() == ErrorCode::UnknownGroup => {}
            other => return Err(refused(other)),
        }
    }
    Ok(())
}

/// Refuses the name while a Kafka consumer on this broker has a position in another topic of that
/// name, even if that topic is purged, or the consumer is no member of a group.
fn check_readers(services: &Services, name: &str, restored: TopicId) -> Result<(), Failure> {
    let Some(client) = services.namesake_readers.find(name, restored) else { return Ok(()) };
    let message = format!(
        "consumer {client} reads a newer topic {name}, and would skip records of the restored topic: stop the \
         consumers of that topic first, or restore the topic under another name"
    );
    Err(Failure::new(ErrorCode::GroupNotEmpty, message))
}

fn reads(group: &DescribedGroup, name: &str, namesakes: &BTreeSet<TopicId>) -> bool {
    let mut subscribed = group.members.iter().flat_map(|member| &member.subscription.names);
    let is_read =
        |topic: TopicId| namesakes.contains(&topic) && !group.former_topics.contains(&topic);
    subscribed.any(|topic| topic == name)
        || (!group.members.is_empty() && group.offsets.iter().any(|it| is_read(it.partition.topic)))
}

async fn restore(
    services: &Services,
    context: &Context,
    topic: &Topic,
    order: RestoreOrder,
) -> Result<(), Failure> {
    let deadline = Instant::now() + context.timeout;
    let image = services.metadata.image();
    let RestoreOrder { topic: id, name, displaced_name } = order.clone();
    let displaced = image.topic_named(&name).zip(displaced_name).map(|(newer, new_name)| {
        format!(", and rename the topic with id={} to {new_name}", newer.id)
    });
    let displaced = displaced.unwrap_or_default();
    let former = topic.public_name();
    let detail = format!("restore the deleted topic {former} (id={id}) as {name}{displaced}");
    let mut audited = AuditedChanges::begin(context, false, [Intent::on_cluster(detail)]);
    audited.check(services.metadata.execute(RestoreTopic { order }, context.timeout).await)?;
    audited.conclude([AuditedEffect::stored_if(topic.is_trashed())]);
    if topic.is_trashed() {
        tracing::info!(topic = %name, %id, "restored a topic from the trash{displaced}");
    }
    wait_for_image(services, services.table.watch_image_applied(), deadline).await;
    Ok(())
}

impl Call for PurgeTopicRequest {
    /// The result of the purge.
    type Response = Result<(), Failure>;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let Err(failure) = guard.view().require_in_trash(Operation::Delete, self.topic) else {
            return Ok(Permit::whole());
        };
        // The handler gets no topic, and the refusal replaces its result.
        self.topic = TopicId::NONE;
        Ok(Permit::whole().amended(move |result: &mut Self::Response| *result = Err(failure)))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let deadline = Instant::now() + context.timeout;
            let id = self.topic;
            let image = services.metadata.image();
            let Some(trashed) = image.topic(id).and_then(|topic| topic.trashed.clone()) else {
                return Ok(Err(Refusal::NotInTrash { id }.into()));
            };
            let purge = Purge { topic: id, trashed, reason: PurgeReason::Request };
            let resource = Resource::Topic(purge.trashed.name.as_str());
            let intent = Intent::new(Operation::Delete, resource, purge_detail(&purge));
            let mut audited = AuditedChanges::begin(&context, false, [intent]);
            let purges = [purge];
            let results = audited.check(services.purger.purge(&purges, context.timeout).await)?;
            audited.conclude(
                results.iter().map(|result| AuditedEffect::of(result, |()| AuditedEffect::Stored)),
            );
            wait_for_image(&services, services.table.watch_logs_settled(), deadline).await;
            Ok(results.into_iter().try_for_each(|result| result.map_err(Failure::from)))
        })
    }
}
