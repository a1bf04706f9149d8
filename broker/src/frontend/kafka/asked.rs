//! The topics and partitions of a request. Its response names them again, in the same order.
//!
//! A translation calls `topic` and `partition` while it builds the flat list of partitions for the
//! handler in `api`. `respond` then groups the handler's results by topic again.

use thalweg_protocol::kafka::{self, ApiKey, Request};
use thalweg_protocol::{ErrorCode, PartitionIndex, TopicId, TopicPartition};
use thalweg_service::api::{Failure, Hint, Operation, View};

use super::error::{kafka_error, known_in, report_internal};
use super::request::RequestContext;

/// The topics and partitions of a request.
#[derive(Debug)]
pub(super) struct RequestedPartitions {
    api: ApiKey,
    version: i16,
    /// The right that the request needs on each topic.
    operation: Operation,
    hides_internal: bool,
    topics: Vec<AskedTopic>,
    partitions: Vec<TopicPartition>,
}

/// A topic as the client named it: by its name, or in newer versions by its id.
#[derive(Debug)]
pub(super) struct AskedTopic {
    pub(super) name: String,
    pub(super) id: TopicId,
    /// The error of all its partitions, if they do not reach their handler.
    refusal: Option<Failure>,
    partition_count: usize,
}

/// The results of `api`, in the order of the request, or the error of the whole request.
pub(super) type Results<T> = Result<Vec<(TopicPartition, Result<T, Failure>)>, Failure>;

/// Why an entry failed.
#[derive(Debug)]
pub(super) struct Refused {
    pub(super) code: kafka::ErrorCode,
    pub(super) failure: Failure,
}

/// The entries of a response.
pub(super) struct Entries<T> {
    pub(super) topics: Vec<T>,
    /// The error code of each partition that failed, for the metrics.
    pub(super) error_codes: Vec<ErrorCode>,
}

impl RequestedPartitions {
    pub(super) const fn new<R: Request>(
        context: &RequestContext<'_, R>,
        operation: Operation,
    ) -> Self {
        let api = R::API;
        let version = context.version;
        Self {
            api,
            version,
            operation,
            hides_internal: false,
            topics: Vec::new(),
            partitions: Vec::new(),
        }
    }

    /// Refuses partitions of internal topics. Their records have a format of their own, which tools
    /// that parse Kafka's would misread.
    pub(super) fn hiding_internal_topics(self) -> Self {
        Self { hides_internal: true, ..self }
    }

    /// Adds a topic, and returns the id for the request to `api`. An unknown or refused topic has
    /// none, so its partitions have no effect there. A forbidden name is refused here, because
    /// `api` gets only ids and cannot check a name without one.
    pub(super) fn topic(&mut self, view: &View, name: String, id: TopicId) -> TopicId {
        let found = if id == TopicId::NONE {
            view.topic_named(self.operation, &name)
        } else {
            Ok(view.topic(id))
        };
        let (passed_id, refusal) = match found {
            Ok(Some(topic)) if self.hides_internal && topic.internal => {
                (TopicId::NONE, Some(view.refuse_internal(topic)))
            }
            Ok(topic) => (topic.map_or(id, |topic| topic.id), None),
            Err(denied) => (TopicId::NONE, Some(denied.shortened())),
        };
        // Some clients repeat the topic for each partition. As in Kafka, the response has it once.
        if self.topics.last().is_none_or(|last| (&last.name, last.id) != (&name, id)) {
            self.topics.push(AskedTopic { name, id, refusal, partition_count: 0 });
        }
        passed_id
    }

    /// Adds a partition to the last topic, which has this `id`.
    pub(super) fn partition(&mut self, id: TopicId, index: PartitionIndex) -> TopicPartition {
        let topic_partition = TopicPartition::new(id, index);
        self.partitions.push(topic_partition);
        if let Some(topic) = self.topics.last_mut() {
            topic.partition_count += 1;
        }
        topic_partition
    }

    /// Makes the entries of the response from one result for each partition. If the request failed
    /// as a whole, each entry has that error.
    pub(super) fn respond<T, P, E>(
        self,
        results: Results<T>,
        mut partition: impl FnMut(PartitionIndex, Result<T, Refused>) -> P,
        topic: impl Fn(AskedTopic, Vec<P>) -> E,
    ) -> Entries<E> {
        let api = self.api;
        let version = self.version;
        let all_failed = |failure: Failure| {
            let failure = failure.shortened();
            self.partitions
                .iter()
                .map(|topic_partition| (*topic_partition, Err(failure.clone())))
                .collect()
        };
        let has_failed = results.is_err();
        let mut results = results.unwrap_or_else(all_failed).into_iter();
        let mut error_codes = Vec::new();
        let respond = |asked: AskedTopic| {
            let partitions =
                results.by_ref().take(asked.partition_count).map(|(topic_partition, result)| {
                    // As in Kafka, a missing right on the transactional id comes before those on
                    // topics.
                    let is_denied = matches!(result, Err(Failure { hint: Hint::Denied(_), .. }));
                    let refusal = asked.refusal.clone().filter(|_| !has_failed && !is_denied);
                    let result = refusal
                        .map_or(result, Err)
                        .map_err(|failure| asked.refused(api, version, failure));
                    error_codes.extend(result.as_ref().err().map(|refused| refused.failure.code));
                    partition(topic_partition.partition, result)
                });
            let partitions = partitions.collect();
            topic(asked, partitions)
        };
        Entries { topics: self.topics.into_iter().map(respond).collect(), error_codes }
    }
}

impl AskedTopic {
    fn refused(&self, api: ApiKey, version: i16, failure: Failure) -> Refused {
        let failure = report_internal(failure);
        let is_unknown_id = failure.code == ErrorCode::UnknownTopic && self.id != TopicId::NONE;
        let code = if is_unknown_id {
            kafka::ErrorCode::UNKNOWN_TOPIC_ID
        } else {
            known_in(api, version, kafka_error(api, &failure))
        };
        Refused { code, failure }
    }
}

/// The code of an entry.
pub(super) fn code_of<T>(result: &Result<T, Refused>) -> kafka::ErrorCode {
    result.as_ref().err().map_or(kafka::ErrorCode::NONE, |refused| refused.code)
}
