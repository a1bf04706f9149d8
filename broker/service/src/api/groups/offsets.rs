//! Commits, fetches and deletes the offsets of groups.

use std::sync::Arc;

use thalweg_groups::{Commit, CommittedOffset, DeleteOffsets, Each, FetchOffsets, ShardResponse};
use thalweg_protocol::{Offset, TopicPartition};

use super::ask::{ask, check_distinct, for_each, led_shards, refused};
use super::audit::{OffsetChange, audit_offsets};
use super::size::{OffsetsSize, check_repetitions};
use super::stale_commits::correct_stale_offsets;
use crate::api::{
    Authorized, Call, Checked, Context, Failure, Guard, Operation, Permit, Resource, Services,
    Started, View, Wait,
};
use crate::coordinator::CoordinatorError;

/// Fetches the offsets of each of these groups.
#[derive(Debug)]
pub struct FetchAllOffsets(pub Vec<FetchOffsets>);

/// One result for each partition, in the order of the request.
pub type EachPartition<T> = Vec<(TopicPartition, Result<T, Failure>)>;

impl Call for Commit {
    type Response = EachPartition<()>;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Read, Resource::Group(&self.group))?;
        Ok(guard.partitions(Operation::Read, &mut self.items, |item| item.partition, |each| each))
    }

    fn begin(
        mut self,
        Checked { services, context, .. }: Checked<Self>,
    ) -> Started<Self::Response> {
        correct_stale_offsets(&services, &mut self);
        let start =
            |commit| ask(&services, thalweg_groups::Request::Commit(commit), &context, done);
        if !self.member.is_empty() {
            return start(self);
        }
        let offsets = self.items.iter().map(|item| (item.partition, item.offset)).collect();
        audit_offsets(
            &services,
            &context,
            OffsetChange::Commit,
            self.group.clone(),
            offsets,
            || start(self),
        )
    }
}

impl Call for DeleteOffsets {
    type Response = EachPartition<()>;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require(Operation::Delete, Resource::Group(&self.group))?;
        Ok(guard.partitions(
            Operation::Read,
            &mut self.partitions,
            |topic_partition| *topic_partition,
            |each| each,
        ))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let start =
            |delete| ask(&services, thalweg_groups::Request::DeleteOffsets(delete), &context, done);
        let offsets = self
            .partitions
            .iter()
            .map(|topic_partition| (*topic_partition, Offset::NONE))
            .collect();
        audit_offsets(
            &services,
            &context,
            OffsetChange::Deletion,
            self.group.clone(),
            offsets,
            || start(self),
        )
    }
}

impl Call for FetchAllOffsets {
    /// One result for each group, in the order of the request.
    type Response = Vec<Result<EachPartition<CommittedOffset>, Failure>>;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let wants_all: Vec<_> = self.0.iter().map(|fetch| fetch.partitions.is_none()).collect();
        let follows_names = self.0.iter().all(|fetch| fetch.follows_names);
        let check = |fetch: &FetchOffsets| {
            guard.require(Operation::Describe, Resource::Group(&fetch.group))
        };
        let permit: Permit<Self::Response> =
            Permit::each(&mut self.0, check, |_, failure| Err(failure), |groups| groups);
        let Some(view) = guard.view_to_check(Operation::Describe) else { return Ok(permit) };
        Ok(permit.amended(move |groups| {
            for (group, wants_all) in groups.iter_mut().zip(wants_all) {
                if let Ok(offsets) = group {
                    withhold_offsets(&view, offsets, wants_all, follows_names);
                }
            }
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let checked = check_distinct("group", self.0.iter().map(|fetch| &fetch.group))
            .and_then(|()| check_repetitions(&self.0, &services.config));
        if let Err(failure) = checked {
            return Started::Ready(Err(failure));
        }
        let size = Arc::new(OffsetsSize::new(services.config.limits.answer_bytes_max));
        let all = for_each(self.0, move |fetch| {
            let answer = fetch_offsets(&services, &context, fetch);
            let size = Arc::clone(&size);
            async move {
                match answer.await {
                    Ok(ShardResponse::Offsets(items)) => size.add(&items).map(|()| each(items)),
                    other => Err(refused(other)),
                }
            }
        });
        Started::pending(async move { Ok(all.await) })
    }
}

/// Queues the request at once. Repeats it with the ranges of the logs if the shard needs them.
fn fetch_offsets(
    services: &Arc<Services>,
    context: &Context,
    fetch: FetchOffsets,
) -> impl Future<Output = Result<ShardResponse, CoordinatorError>> + use<> {
    let services = Arc::clone(services);
    let connection = context.client_connection();
    let timeout = context.timeout;
    let request =
        move |fetch| thalweg_groups::Request::FetchOffsets(fetch).sent_over(|| connection.clone());
    let first = services.groups.ask(request(fetch.clone()), timeout);
    async move {
        let partitions = match first.await? {
            ShardResponse::NeedsLogRanges(partitions) => partitions,
            answer => return Ok(answer),
        };
        let leaders = services.groups.leader_offsets();
        let log_ranges = Some(leaders.log_ranges(services.metadata.clone(), partitions).await);
        services.groups.ask(request(FetchOffsets { log_ranges, ..fetch }), timeout).await
    }
}

/// Refuses the offsets of topics that the caller may not describe, or omits them if the request
/// names no topics. Only a client that follows names gets offsets in the trash.
fn withhold_offsets(
    view: &View,
    offsets: &mut EachPartition<CommittedOffset>,
    wants_all: bool,
    follows_names: bool,
) {
    if wants_all {
        offsets.retain(|(topic_partition, _)| view.shows_id(topic_partition.topic));
        return;
    }
    for (topic_partition, offset) in offsets {
        if follows_names && view.shows_trashed(topic_partition.topic) {
            continue;
        }
        if let Err(failure) = view.require_by_id(Operation::Describe, topic_partition.topic) {
            *offset = Err(failure);
        }
    }
}

pub(in crate::api) fn done(answer: ShardResponse) -> Option<EachPartition<()>> {
    let ShardResponse::Done(items) = answer else { return None };
    Some(each(items))
}

fn each<T>(items: Each<T>) -> EachPartition<T> {
    items
        .into_iter()
        .map(|(topic_partition, result)| (topic_partition, result.map_err(Failure::from)))
        .collect()
}
