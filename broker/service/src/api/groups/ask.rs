//! Asks the coordinator about one group or transactional id, or about many.

use std::collections::HashSet;

use futures_util::stream::{self, StreamExt};
use thalweg_cluster::OFFSETS_TOPIC;
use thalweg_groups::{GroupError, ShardResponse, TransactionError};
use thalweg_protocol::{ErrorCode, TopicPartition};

use crate::api::{Context, Failure, Hint, Services, Started};
use crate::coordinator::CoordinatorError;

/// Groups that one request asks about at the same time. A request with thousands of names must not
/// fill the queues that heartbeats of other groups need.
const ASKED_MAX: usize = 64;

/// One result for each name, in the order of the request.
pub(crate) type EachGroup<T> = Vec<(String, Result<T, Failure>)>;

/// Asks one question. `take` makes the response from the kind of answer that the question gets.
pub(in crate::api) fn ask<T>(
    services: &Services,
    question: thalweg_groups::Request,
    context: &Context,
    take: impl FnOnce(ShardResponse) -> Option<T> + Send + 'static,
) -> Started<T> {
    let question = with_user(question, context.user());
    let question = question.sent_over(|| context.client_connection());
    let answer = services.groups.ask(question, context.timeout);
    Started::pending(async move { take(answer.await?).ok_or_else(other_answer) })
}

/// Names the user for whom a new group or transactional id counts.
pub(in crate::api) fn with_user(
    question: thalweg_groups::Request,
    user: Option<&str>,
) -> thalweg_groups::Request {
    match user {
        Some(user) => question.sent_by(user),
        None => question,
    }
}

fn other_answer() -> Failure {
    CoordinatorError::OtherAnswer.into()
}

pub(in crate::api) fn refused(answer: Result<ShardResponse, CoordinatorError>) -> Failure {
    answer.err().map_or_else(other_answer, Failure::from)
}

/// The shards that this broker leads. Requests that only read their state depend on their newest
/// records.
pub(in crate::api) fn led_shards<C>(_: &C, services: &Services) -> Vec<TopicPartition> {
    let image = services.metadata.image();
    let me = services.config.broker_id();
    let Some(topic) = image.topic_named(OFFSETS_TOPIC) else { return Vec::new() };
    let led = topic.partitions.iter().filter(|partition| partition.leader == me);
    led.map(|partition| TopicPartition::new(topic.id, partition.index)).collect()
}

/// Refuses names that occur more than once. Otherwise a short request could demand a very large
/// response.
pub(in crate::api) fn check_distinct<'a>(
    kind: &str,
    mut names: impl Iterator<Item = &'a String>,
) -> Result<(), Failure> {
    let mut seen = HashSet::new();
    let Some(name) = names.find(|name| !seen.insert(name.as_str())) else { return Ok(()) };
    let message = format!("{kind} {name:?} is named twice; name each {kind} once");
    Err(Failure::new(ErrorCode::InvalidRequest, message))
}

/// Asks about each group, a limited number at a time. The first requests are in their queues when
/// this returns.
pub(in crate::api) fn for_each<T, A: Future>(
    groups: Vec<T>,
    ask: impl Fn(T) -> A,
) -> impl Future<Output = Vec<A::Output>> {
    let mut groups = groups.into_iter();
    let begun: Vec<A> = groups.by_ref().take(ASKED_MAX).map(&ask).collect();
    stream::iter(begun.into_iter().chain(groups.map(ask))).buffered(ASKED_MAX).collect()
}

impl From<GroupError> for Failure {
    fn from(error: GroupError) -> Self {
        let is_late = matches!(error, GroupError::Transaction(TransactionError::OldConnection));
        let hint = if is_late { Hint::OldConnection } else { Hint::Nothing };
        Self::new(error.code(), error.to_string()).with(hint)
    }
}

impl From<CoordinatorError> for Failure {
    fn from(error: CoordinatorError) -> Self {
        match error {
            CoordinatorError::Group(error) => error.into(),
            error => Self::new(error.code(), error.to_string()),
        }
    }
}
