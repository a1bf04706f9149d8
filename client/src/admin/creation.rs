//! Creates topics, with one request for many.

use futures_util::future::BoxFuture;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{self, ApiError, CreateTopicsRequest, CreateTopicsResponse};

use super::Admin;
use super::topic::{CreatedTopic, NewTopic};
use crate::error::AdminError;
use crate::router::TargetBroker;

/// The partitions that one request creates, unless its only topic has more. All of them must be
/// served within one timeout.
const PARTITIONS_MAX: i32 = 1000;

/// A topic counts as at least this number of partitions, because the brokers' default is unknown.
const PARTITIONS_ASSUMED: i32 = 5;

/// The final outcome for one topic.
enum TopicOutcome {
    Created(CreatedTopic),
    /// An earlier attempt created it, but the response was lost.
    CreatedEarlier,
    Refused(ApiError),
}

/// The creation of topics.
impl Admin {
    /// Creates a topic.
    pub async fn create_topic(&self, topic: NewTopic) -> Result<CreatedTopic, AdminError> {
        self.create(vec![topic], false).await.remove(0)
    }

    /// Creates a topic unless it exists; an existing topic is not changed. Returns whether it was
    /// created.
    pub async fn create_topic_if_missing(&self, topic: NewTopic) -> Result<bool, AdminError> {
        match self.create_topic(topic).await {
            Ok(_) => Ok(true),
            Err(error) if error.code() == Some(ErrorCode::TopicExists) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns the result that [`Self::create_topic`] would have, without creating the topic.
    pub async fn validate_topic(&self, topic: NewTopic) -> Result<CreatedTopic, AdminError> {
        self.create(vec![topic], true).await.remove(0)
    }

    /// Creates topics of different names, with one request for many. Each succeeds or fails on its
    /// own; the results are in the given order.
    pub async fn create_topics(
        &self,
        topics: Vec<NewTopic>,
    ) -> Vec<Result<CreatedTopic, AdminError>> {
        self.create(topics, false).await
    }

    /// Returns the results that [`Self::create_topics`] would have, without creating a topic.
    pub async fn validate_topics(
        &self,
        topics: Vec<NewTopic>,
    ) -> Vec<Result<CreatedTopic, AdminError>> {
        self.create(topics, true).await
    }

    fn create(
        &self,
        topics: Vec<NewTopic>,
        validate_only: bool,
    ) -> BoxFuture<'_, Vec<Result<CreatedTopic, AdminError>>> {
        Box::pin(async move {
            let count = topics.len();
            let mut results = Vec::with_capacity(count);
            for topics in by_request(topics) {
                let request = CreateTopicsRequest { topics, validate_only };
                let mut outcomes: Vec<_> = request.topics.iter().map(|_| None).collect();
                let asked = self.ask_controller(&request, &mut outcomes).await;
                for (topic, outcome) in request.topics.iter().zip(outcomes) {
                    results.push(match (outcome, &asked) {
                        (Some(outcome), _) => self.conclude(&topic.name, outcome).await,
                        (None, Err(error)) => Err(error.clone()),
                        (None, Ok(())) => unreachable!("an accepted response settles each topic"),
                    });
                }
                // Each further request would wait for the same timeout.
                if let Err(error) = asked {
                    results.resize(count, Err(error));
                    break;
                }
            }
            results
        })
    }

    /// Repeats the request until each topic has its outcome.
    async fn ask_controller(
        &self,
        request: &CreateTopicsRequest,
        outcomes: &mut [Option<TopicOutcome>],
    ) -> Result<(), AdminError> {
        let operation = match request.topics.as_slice() {
            [topic] => operation(&topic.name),
            topics => format!("create {} topics", topics.len()),
        };
        let judge =
            |answer, maybe_done| settle(outcomes, answer, maybe_done && !request.validate_only);
        self.router.ask_cluster(&operation, TargetBroker::Controller, request, judge).await
    }

    async fn conclude(
        &self,
        name: &str,
        outcome: TopicOutcome,
    ) -> Result<CreatedTopic, AdminError> {
        let topic = match outcome {
            TopicOutcome::Created(topic) => return Ok(topic),
            TopicOutcome::Refused(error) => {
                return Err(AdminError::refused(&operation(name), error));
            }
            TopicOutcome::CreatedEarlier => self.describe_topic(name).await?,
        };
        let replicas = topic.replication_factor();
        Ok(CreatedTopic {
            name: topic.name,
            id: topic.id,
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            replication_factor: i16::try_from(replicas).unwrap_or(i16::MAX),
        })
    }
}

fn operation(name: &str) -> String {
    format!("create topic {name}")
}

fn by_request(topics: Vec<NewTopic>) -> Vec<Vec<native::NewTopic>> {
    let mut requests: Vec<Vec<_>> = Vec::new();
    let mut room = 0;
    for NewTopic { wire } in topics {
        let partitions = wire.partitions.max(PARTITIONS_ASSUMED);
        match requests.last_mut() {
            Some(request) if partitions <= room => request.push(wire),
            _ => {
                requests.push(vec![wire]);
                room = PARTITIONS_MAX;
            }
        }
        room -= partitions;
    }
    requests
}

/// Notes the final outcomes of one attempt. The error is that of a topic which needs another
/// attempt. `maybe_done` tells that an earlier attempt may have created topics.
fn settle(
    outcomes: &mut [Option<TopicOutcome>],
    answer: CreateTopicsResponse,
    maybe_done: bool,
) -> Result<(), ApiError> {
    if answer.topics.len() != outcomes.len() {
        let found = answer.topics.len();
        let message = format!("the response has {found} results, expected {}", outcomes.len());
        return Err(ApiError::new(ErrorCode::Internal, message));
    }
    let mut retried = None;
    for (outcome, topic) in outcomes.iter_mut().zip(answer.topics) {
        let native::CreatedTopic { name, error, id, partitions, replication_factor } = topic;
        match error {
            None => {
                let topic = CreatedTopic { name, id, partitions, replication_factor };
                *outcome = Some(TopicOutcome::Created(topic));
            }
            Some(_) if outcome.is_some() => {}
            Some(error) if maybe_done && error.code == ErrorCode::TopicExists => {
                *outcome = Some(TopicOutcome::CreatedEarlier);
            }
            // An operator has to free space first.
            Some(error) if error.code.is_retriable() && error.code != ErrorCode::StorageFull => {
                retried.get_or_insert(error);
            }
            Some(error) => *outcome = Some(TopicOutcome::Refused(error)),
        }
    }
    retried.map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::TopicId;

    use super::*;

    fn answer(codes: [Option<ErrorCode>; 3]) -> CreateTopicsResponse {
        let topic = |code: Option<ErrorCode>| native::CreatedTopic {
            name: String::new(),
            error: code.map(|code| ApiError::new(code, "")),
            id: TopicId::NONE,
            partitions: 1,
            replication_factor: 1,
        };
        CreateTopicsResponse { topics: codes.map(topic).into() }
    }

    #[test]
    fn retry_keeps_the_outcomes_of_the_first_attempt() {
        let exists = Some(ErrorCode::TopicExists);
        let mut outcomes = [None, None, None];
        let first = answer([None, exists, Some(ErrorCode::TimedOut)]);
        assert_eq!(settle(&mut outcomes, first, false).unwrap_err().code, ErrorCode::TimedOut);
        settle(&mut outcomes, answer([exists; 3]), true).unwrap();
        assert!(matches!(
            outcomes,
            [
                Some(TopicOutcome::Created(_)),
                Some(TopicOutcome::Refused(_)),
                Some(TopicOutcome::CreatedEarlier)
            ]
        ));
    }

    #[test]
    fn large_topics_get_requests_of_their_own() {
        let topics = [1, 900, 200, 5000, 1, -1].map(|count| NewTopic::new("t").partitions(count));
        let sizes: Vec<_> = by_request(topics.into()).iter().map(Vec::len).collect();
        assert_eq!(sizes, [2, 1, 1, 2]);
    }
}
