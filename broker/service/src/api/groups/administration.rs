//! Lists, describes and deletes groups.

use std::collections::BTreeSet;
use std::sync::Arc;

use thalweg_groups::{
    AssignedTopic, DescribedGroup, GroupFilter, GroupKind, ListedGroup, ShardResponse,
};
use thalweg_protocol::PartitionIndex;

use super::ask::{EachGroup, check_distinct, for_each, led_shards, refused};
use super::audit::delete_audited;
use crate::api::queues::forget_defaults;
use crate::api::{
    Authorized, Call, Checked, Failure, Guard, Operation, Permit, Resource, Started, View, Wait,
};

#[derive(Debug, Default)]
pub struct List(pub GroupFilter);

#[derive(Debug)]
pub struct Describe(pub Vec<String>);

#[derive(Debug)]
pub struct Delete(pub Vec<String>);

impl Call for List {
    /// The groups, and the shards that could not list theirs.
    type Response = (Vec<ListedGroup>, Vec<(PartitionIndex, Failure)>);
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let view = guard.view();
        let sees_cluster = view.allows(Operation::Describe, Resource::Cluster);
        // A description does not show that a group reads a hidden topic, so a list must not either.
        let hides_topic = self.0.topic.as_ref().is_some_and(|topic| !view.shows(topic));
        Ok(Permit::whole().amended(move |(groups, _): &mut Self::Response| {
            if hides_topic {
                groups.clear();
            }
            groups.retain(|listed| {
                let group = Resource::Group(&listed.group);
                view.allows(Operation::Describe, group)
                    || (sees_cluster && !view.denies(Operation::Describe, group))
            });
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        let listing = services.groups.list(self.0, context.timeout);
        Started::pending(async move {
            let listing = listing.await;
            let missing = listing.missing.into_iter().map(|(shard, error)| (shard, error.into()));
            Ok((listing.entries, missing.collect()))
        })
    }
}

impl Call for Describe {
    type Response = EachGroup<DescribedGroup>;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        let permit = guard.groups(Operation::Describe, &mut self.0);
        let Some(view) = guard.view_to_check(Operation::Describe) else { return Ok(permit) };
        Ok(permit.amended(move |groups| {
            for (_, described) in groups {
                if let Ok(group) = described
                    && let Err(failure) = withhold_topics(&view, group)
                {
                    *described = Err(failure);
                }
            }
        }))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        if let Err(failure) = check_distinct("group", self.0.iter()) {
            return Started::Ready(Err(failure));
        }
        let all = for_each(self.0, move |name| {
            let question = thalweg_groups::Request::Describe(name.clone());
            let groups = services.groups.clone();
            let answer = groups.ask_current(&name, question, context.timeout);
            async move {
                let described = match answer.await {
                    Ok(ShardResponse::Described(group)) => Ok(groups.with_lag(*group).await),
                    other => Err(refused(other)),
                };
                (name, described)
            }
        });
        Started::pending(async move { Ok(all.await) })
    }
}

/// Removes the topics that the caller may not describe. As in Kafka, fails instead if the broker
/// has assigned such a topic to a member. The subscriptions and assignments of classic members are
/// opaque, and stay as the members have sent them.
fn withhold_topics(view: &View, group: &mut DescribedGroup) -> Result<(), Failure> {
    if group.kind == GroupKind::Consumer {
        let assigned =
            group.members.iter().flat_map(|member| member.owned.iter().chain(&member.target));
        // A deleted topic has no name any more.
        for topic in assigned.filter(|topic| !topic.name.is_empty()) {
            view.require_concealed(Operation::Describe, &topic.name, "a topic of this group")?;
        }
    }
    let is_shown = |topic: &AssignedTopic| topic.name.is_empty() || view.shows(&topic.name);
    for member in &mut group.members {
        member.subscription.names.retain(|name| view.shows(name));
        member.owned.retain(is_shown);
        member.target.retain(is_shown);
    }
    let hidden = group.offsets.extract_if(.., |offset| !view.shows(&offset.topic));
    // A deleted topic has no name any more.
    let hidden: BTreeSet<_> = hidden.map(|it| it.topic).filter(|name| !name.is_empty()).collect();
    group.hidden_topics = hidden.len();
    let shown: BTreeSet<_> = group.offsets.iter().map(|offset| offset.partition.topic).collect();
    group.former_topics.retain(|topic| shown.contains(topic));
    group.missing_topics.retain(|name| view.shows(name));
    if let Some(progress) = &mut group.progress {
        progress.partitions.retain(|partition| shown.contains(&partition.topic));
        if group.hidden_topics > 0 {
            // These figures include the hidden topics.
            progress.growth_per_hour = None;
            progress.uncommitted_records = 0;
        }
    }
    Ok(())
}

impl Call for Delete {
    type Response = EachGroup<()>;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<EachGroup<()>> {
        Ok(guard.groups(Operation::Delete, &mut self.0))
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<EachGroup<()>> {
        let all = for_each(self.0, move |name| {
            let deleted = delete_audited(&services, &context, &name);
            let services = Arc::clone(&services);
            let context = context.clone();
            async move {
                let deleted = deleted.response().await;
                if deleted.is_ok() {
                    forget_defaults(&services, &context, &name).await;
                }
                (name, deleted)
            }
        });
        Started::pending(async move { Ok(all.await) })
    }
}
