//! Describes how far followers are behind, for the partitions that this broker leads.

use std::sync::Arc;

use thalweg_protocol::{Offset, TopicPartition};

use crate::api::in_pool::answer_all;
use crate::api::named_topics::{by_name, check_size, count, size};
use crate::api::{
    Call, Checked, Context, Failure, Guard, Permit, Services, Started, Verdict, View, Wait,
};
use crate::cluster::{Partition as PartitionEntry, Topic};
use crate::partition::FollowerStatus;

#[derive(Debug)]
pub(crate) struct Request {
    /// Topic names; `None` for all topics.
    pub(crate) names: Option<Vec<String>>,
    /// Leave out partitions whose followers are all in sync.
    pub(crate) behind_only: bool,
}

/// The partitions that this broker leads, by topic.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) topics: Vec<(Arc<Topic>, Vec<LedPartition>)>,
}

#[derive(Debug)]
pub(crate) struct LedPartition {
    pub(crate) entry: Arc<PartitionEntry>,
    pub(crate) log_end: Offset,
    pub(crate) followers: Vec<FollowerStatus>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// Each topic needs the right to describe it: the handler finds topics through the view.
    fn rule(&mut self, _: &Guard<'_>) -> Verdict<Response> {
        Ok(Permit::whole())
    }

    fn begin(
        self,
        services: Arc<Services>,
        context: Context,
        _: Checked<Self>,
    ) -> Started<Response> {
        let topics = count(&services, self.names.as_deref());
        let view = Guard::new(&services, &context).view();
        answer_all(services, topics, move |services| answer(services, &view, &self))
    }
}

fn answer(services: &Services, view: &View, request: &Request) -> Result<Response, Failure> {
    let topics = by_name(view, request.names.as_deref());
    check_size(services, topics.iter().map(|topic| size(topic, 0)))?;
    let now = services.clock.now();
    let led = |topic: &Topic, entry: &Arc<PartitionEntry>| {
        let partition = services.table.get(TopicPartition::new(topic.id, entry.index)).ok()?;
        let led = LedPartition {
            entry: Arc::clone(entry),
            log_end: partition.reader().log_end(),
            followers: partition.followers(now),
        };
        let is_behind = led.followers.iter().any(|follower| !follower.is_in_sync(&entry.isr));
        let is_wanted = is_behind || !request.behind_only;
        (entry.leader == services.table.me() && is_wanted).then_some(led)
    };
    let describe = |topic: Arc<Topic>| {
        let partitions: Vec<_> =
            topic.partitions.iter().filter_map(|entry| led(&topic, entry)).collect();
        (!partitions.is_empty()).then_some((topic, partitions))
    };
    Ok(Response { topics: topics.into_iter().flatten().filter_map(describe).collect() })
}
