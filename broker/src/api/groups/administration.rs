//! Lists, describes and deletes groups.

use std::sync::Arc;

use thalweg_protocol::PartitionIndex;

use super::ask::{EachGroup, check_distinct, for_each, led_shards, refused};
use crate::api::{Call, Context, Failure, Services, Started, Wait};
use crate::coordinator::{self, Answer, DescribedGroup, GroupState, ListedGroup};

/// Lists the groups in one of these states; an empty list means all states.
#[derive(Debug)]
pub(crate) struct List(pub(crate) Vec<GroupState>);

#[derive(Debug)]
pub(crate) struct Describe(pub(crate) Vec<String>);

#[derive(Debug)]
pub(crate) struct Delete(pub(crate) Vec<String>);

impl Call for List {
    /// The groups, and the shards that could not list theirs.
    type Response = (Vec<ListedGroup>, Vec<(PartitionIndex, Failure)>);
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn begin(self, services: Arc<Services>, context: Context) -> Started<Self::Response> {
        let listing = services.groups.list(&self.0, context.timeout);
        Started::pending(async move {
            let listing = listing.await;
            let missing = listing.missing.into_iter().map(|(shard, error)| (shard, error.into()));
            Ok((listing.groups, missing.collect()))
        })
    }
}

impl Call for Describe {
    type Response = EachGroup<DescribedGroup>;
    const WAIT: Wait<Self> = Wait::ForLeadership(led_shards);

    fn begin(self, services: Arc<Services>, context: Context) -> Started<Self::Response> {
        if let Err(failure) = check_distinct(self.0.iter()) {
            return Started::Ready(Err(failure));
        }
        let all = for_each(self.0, move |name| {
            let (question, groups) =
                (coordinator::Request::Describe(name.clone()), services.groups.clone());
            let answer = groups.ask(question, context.timeout);
            async move {
                let described = match answer.await {
                    Ok(Answer::Described(group)) => Ok(groups.with_lag(*group).await),
                    other => Err(refused(other)),
                };
                (name, described)
            }
        });
        Started::pending(async move { Ok(all.await) })
    }
}

impl Call for Delete {
    type Response = EachGroup<()>;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, services: Arc<Services>, context: Context) -> Started<EachGroup<()>> {
        let all = for_each(self.0, move |name| {
            let answer =
                services.groups.ask(coordinator::Request::Delete(name.clone()), context.timeout);
            async move {
                let deleted = match answer.await {
                    Ok(Answer::Deleted) => Ok(()),
                    other => Err(refused(other)),
                };
                (name, deleted)
            }
        });
        Started::pending(async move { Ok(all.await) })
    }
}
