//! Mirrors, the read-only copies of another cluster's topics: appends at the same offsets, and the
//! promotion.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use thalweg_protocol::native::{
    ApiError, AppendMirroredRequest, MetadataRequest, MetadataResponse, MirroredEnds,
    MirroredPartition, PromoteTopicsRequest, PromotedTopic, Request, TopicMetadata,
};
use thalweg_protocol::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, Retry, TopicId, TopicName};

use super::Admin;
use crate::clock::now;
use crate::error::{AdminError, CallError};
use crate::metadata::CachedMetadata;
use crate::pool::Lane;
use crate::router::{BrokerCall, BrokerRole, LedPartition, TargetBroker};

/// The most partitions in one request. It is below the lowest `limits.request_elements_max`.
const PARTITIONS_MAX: usize = 512;

/// The size of the batches from which a request takes no further partition.
const REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// An append for [`Admin::append_mirrored`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MirrorAppend {
    /// The mirror's name.
    pub topic: TopicName,
    /// Its id, so that a later topic of the same name is not written instead.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The offset at which the mirror must end. Only an append that adds nothing may leave it open.
    pub expected_end: Option<Offset>,
    /// Whole batches of the source with rising offsets. Empty batches fill the gaps before them.
    pub batches: Bytes,
    /// The offset up to which empty batches follow.
    pub fill_to: Option<Offset>,
}

impl MirrorAppend {
    /// An append that adds nothing. It confirms that the topic is still a mirror, and returns its
    /// ends.
    pub const fn new(topic: TopicName, topic_id: TopicId, partition: PartitionIndex) -> Self {
        Self {
            topic,
            topic_id,
            partition,
            expected_end: None,
            batches: Bytes::new(),
            fill_to: None,
        }
    }

    /// Sets the offset at which the mirror must end.
    #[must_use]
    pub const fn at(mut self, expected_end: Offset) -> Self {
        self.expected_end = Some(expected_end);
        self
    }

    /// Sets the batches.
    #[must_use]
    pub fn batches(self, batches: Bytes) -> Self {
        Self { batches, ..self }
    }

    /// Extends the mirror to this offset. One append covers at most 2^41 offsets.
    #[must_use]
    pub const fn fill_to(mut self, end: Offset) -> Self {
        self.fill_to = Some(end);
        self
    }
}

/// The offsets of a mirror after an append was committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MirrorEnds {
    /// The first offset that can be read.
    pub log_start: Offset,
    /// The end of this append.
    pub log_end: Offset,
    /// The end of the committed records. Only another copier can have raised it above `log_end`.
    pub high_watermark: Offset,
    /// The last stable offset.
    pub last_stable: Offset,
    /// In a tiered topic, the bytes below the last stable offset that may not leave the disk yet.
    pub unsaved_bytes: u64,
    /// Whether a promotion would append a control record, the seal, because the source had
    /// idempotent producers.
    pub needs_seal: Option<bool>,
}

/// The failure of a [`MirrorAppend`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MirrorError {
    /// The append is a repetition, or another copier was faster. Nothing was written.
    #[error("the mirror ends at offset {log_end}, not at the expected end")]
    UnexpectedEnd {
        /// The end of the leader's log, which may not be committed.
        log_end: Offset,
    },
    /// The topic was promoted, or has never been a mirror.
    #[error("the topic is no mirror")]
    NotMirror,
    /// Any other failure. The batches may be in the log.
    #[error(transparent)]
    Failed(CallError),
}

impl MirrorError {
    /// Whether the same append may succeed later.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Failed(error) if error.is_temporary())
    }
}

/// The appends for one leader, with their places among the results.
struct LeaderRequest {
    address: Arc<str>,
    places: Vec<usize>,
    partitions: Vec<MirroredPartition>,
    bytes: usize,
}

/// Mirrors. [`NewTopic::mirror_of`](crate::NewTopic::mirror_of) creates one.
impl Admin {
    /// Appends batches of the source to mirrors, and waits until they are committed. Returns a
    /// result for each append, in their order. Needs the right to alter the cluster.
    ///
    /// Unlike other operations, this makes only one attempt: after any failure, the caller has to
    /// compare the mirror with its source again.
    pub async fn append_mirrored(
        &self,
        appends: &[MirrorAppend],
    ) -> Vec<Result<MirrorEnds, MirrorError>> {
        let image = self.image_for(appends).await;
        let mut results = Vec::with_capacity(appends.len());
        let mut by_leader: BTreeMap<Arc<str>, Vec<LeaderRequest>> = BTreeMap::new();
        for (place, append) in appends.iter().enumerate() {
            let leader = image.as_ref().map_err(Clone::clone).and_then(|it| leader_of(it, append));
            let error = match leader {
                Ok((address, epoch)) => {
                    let requests = by_leader.entry(address.clone()).or_default();
                    add(requests, address, place, append, epoch);
                    // The result of the request replaces this error below.
                    CallError::NoLeader
                }
                Err(error) => error,
            };
            results.push(Err(MirrorError::Failed(error)));
        }
        let sent = by_leader.into_values().flatten().map(|request| self.send(request));
        for (place, result) in join_all(sent).await.into_iter().flatten() {
            results[place] = result;
        }
        let may_have_moved = |result: &Result<_, _>| match result {
            Err(MirrorError::Failed(error)) => error.retry() != Retry::Never,
            _ => false,
        };
        if let Ok(image) = image
            && results.iter().any(may_have_moved)
        {
            // If the refresh fails, the next append reports the error.
            let _ = self.router.refresh(image.version).await;
        }
        results
    }

    /// The metadata, which is refreshed if it lacks a topic or a partition.
    async fn image_for(&self, appends: &[MirrorAppend]) -> Result<Arc<CachedMetadata>, CallError> {
        let image = self.router.image();
        let mut lacks_any = false;
        for append in appends {
            let topic = image.topics.get(&append.topic).filter(|it| it.id == append.topic_id);
            if topic.is_none_or(|topic| topic.leadership(append.partition).is_none()) {
                self.router.metadata().want(&append.topic);
                lacks_any = true;
            }
        }
        if lacks_any {
            self.router.refresh(image.version).await?;
        }
        Ok(self.router.image())
    }

    async fn send(&self, request: LeaderRequest) -> Vec<(usize, Result<MirrorEnds, MirrorError>)> {
        let LeaderRequest { address, places, partitions, .. } = request;
        let led = |mirrored: &MirroredPartition| LedPartition {
            topic: mirrored.topic,
            partition: mirrored.partition,
            epoch: mirrored.leader_epoch,
        };
        let led: Vec<_> = partitions.iter().map(led).collect();
        let call = BrokerCall {
            address: &address,
            lane: Lane::Produce,
            role: BrokerRole::Leader(&led),
            timeout: self.router.options().request_timeout,
            wait_max: Duration::ZERO,
            watcher: None,
        };
        let error = match self.router.call(call, &AppendMirroredRequest { partitions }).await {
            Ok(answer) if answer.partitions.len() == places.len() => {
                let results = answer.partitions.into_iter().map(|it| result_of(it, &address));
                return places.into_iter().zip(results).collect();
            }
            Ok(answer) => CallError::Undecodable {
                address: address.to_string(),
                api: AppendMirroredRequest::API.name(),
                reason: format!(
                    "it has {} results, expected {}",
                    answer.partitions.len(),
                    places.len()
                ),
            },
            Err(error) => error,
        };
        places.into_iter().map(|place| (place, Err(MirrorError::Failed(error.clone())))).collect()
    }

    /// Like [`Self::delete_records`], but only in the topic with this id. A copier may stall until
    /// another topic has the mirror's name.
    pub async fn delete_mirrored(
        &self,
        topic: &TopicName,
        topic_id: TopicId,
        partition: PartitionIndex,
        before: Offset,
    ) -> Result<Offset, AdminError> {
        self.delete_below(topic, Some(topic_id), partition, before).await
    }

    /// Turns mirrors into topics that accept writes, and aborts their open transactions. Does not
    /// ask whether they have all records of their sources. Needs the right to alter the cluster.
    ///
    /// Returns a result for each topic, in their order, once all its leaders accept writes. A topic
    /// that is promoted already succeeds.
    pub async fn promote_topics<S: AsRef<str>>(
        &self,
        topics: &[S],
    ) -> Result<Vec<Result<(), AdminError>>, AdminError> {
        let names = topics.iter().map(|name| name.as_ref().to_owned()).collect();
        let request = PromoteTopicsRequest { names };
        let promoted = self
            .router
            .ask_cluster("promote mirrors", TargetBroker::Controller, &request, |it, _| {
                Ok(it.topics)
            })
            .await?;
        let described = self.await_brokers(&promoted).await?;
        let mut late = self.await_leaders(&described).await;
        let result = |topic: PromotedTopic| match topic.error {
            Some(error) => {
                Err(AdminError::refused(&format!("promote topic {}", topic.name), error))
            }
            None => late.remove(&topic.name).map_or(Ok(()), Err),
        };
        Ok(promoted.into_iter().map(result).collect())
    }

    /// Waits until all brokers know the promotions, because their coordinators refuse mirrors.
    async fn await_brokers(
        &self,
        promoted: &[PromotedTopic],
    ) -> Result<Vec<TopicMetadata>, AdminError> {
        let promoted = promoted.iter().filter(|topic| topic.error.is_none());
        let epochs: BTreeMap<_, _> =
            promoted.map(|topic| (topic.name.clone(), topic.end_epoch)).collect();
        let request =
            MetadataRequest { names: Some(epochs.keys().cloned().collect()), ids: Vec::new() };
        let lacks = |answer: &MetadataResponse| {
            let is_late = |topic: &TopicMetadata| {
                topic
                    .partitions
                    .iter()
                    .any(|partition| Some(&partition.leader_epoch) < epochs.get(&topic.name))
            };
            let message = "the broker does not know the promotion yet";
            answer
                .topics
                .iter()
                .any(is_late)
                .then(|| ApiError::new(ErrorCode::UnknownLeaderEpoch, message))
        };
        let operation = "wait until all brokers know the promotion";
        let mut answers =
            self.router.ask_every_broker(operation, TargetBroker::Any, &request, lacks).await?;
        Ok(answers.pop().map_or_default(|answer| answer.topics))
    }

    /// Waits until no leader takes its partition for a mirror. Returns the topics with a late
    /// leader.
    async fn await_leaders(&self, topics: &[TopicMetadata]) -> BTreeMap<String, AdminError> {
        let mut probes = Vec::new();
        for topic in topics {
            let Ok(name) = TopicName::new(&topic.name) else { continue };
            probes.extend(
                topic
                    .partitions
                    .iter()
                    .map(|listed| MirrorAppend::new(name.clone(), topic.id, listed.partition)),
            );
        }
        let started_at = now();
        let mut backoff = self.router.backoff();
        let mut attempts = 0;
        loop {
            attempts += 1;
            let results = self.append_mirrored(&probes).await;
            let late = probes.into_iter().zip(results).filter_map(|(probe, result)| match result {
                Err(MirrorError::NotMirror) => None,
                Err(MirrorError::Failed(error)) => Some((probe, error)),
                _ => Some((probe, CallError::NoLeader)),
            });
            let late: Vec<_> = late.collect();
            let waited = now() - started_at;
            if late.iter().all(|(_, error)| error.retry() == Retry::Never)
                || waited >= self.router.options().api_timeout
            {
                let failure = |(MirrorAppend { topic, partition, .. }, error)| {
                    let operation =
                        format!("wait for partition {partition} of the promoted topic {topic}");
                    (topic.to_string(), AdminError::after(&operation, attempts, waited, error))
                };
                return late.into_iter().map(failure).collect();
            }
            probes = late.into_iter().map(|(probe, _)| probe).collect();
            tokio::time::sleep(backoff.soon(fastrand::f64())).await;
        }
    }
}

/// The address and the epoch of the leader.
fn leader_of(
    image: &CachedMetadata,
    append: &MirrorAppend,
) -> Result<(Arc<str>, LeaderEpoch), CallError> {
    let Some(topic) = image.topics.get(&append.topic).filter(|it| it.id == append.topic_id) else {
        let unknown = || {
            let message =
                format!("there is no topic {} with the id {}", append.topic, append.topic_id);
            ApiError::new(ErrorCode::UnknownTopic, message)
        };
        let error = image.denied.get(&append.topic).cloned().unwrap_or_else(unknown);
        return Err(refusal("the cluster", error));
    };
    let leadership = topic.leadership(append.partition).ok_or(CallError::NoLeader)?;
    let address = image.address(leadership.leader).ok_or(CallError::NoLeader)?;
    Ok((Arc::clone(address), leadership.epoch))
}

/// Adds an append to the last request for its leader, or to a new one.
fn add(
    requests: &mut Vec<LeaderRequest>,
    address: Arc<str>,
    place: usize,
    append: &MirrorAppend,
    leader_epoch: LeaderEpoch,
) {
    let bytes = append.batches.len();
    let has_room = |request: &mut LeaderRequest| {
        request.places.len() < PARTITIONS_MAX && request.bytes + bytes <= REQUEST_BYTES_MAX
    };
    let empty = || LeaderRequest { address, places: Vec::new(), partitions: Vec::new(), bytes: 0 };
    let mut request = requests.pop_if(has_room).unwrap_or_else(empty);
    request.bytes += bytes;
    request.places.push(place);
    request.partitions.push(MirroredPartition {
        topic: append.topic_id,
        partition: append.partition,
        leader_epoch,
        expected_end: append.expected_end.unwrap_or(Offset::NONE),
        fill_to: append.fill_to.unwrap_or(Offset::NONE),
        batches: append.batches.clone(),
    });
    requests.push(request);
}

fn result_of(ends: MirroredEnds, address: &str) -> Result<MirrorEnds, MirrorError> {
    let MirroredEnds {
        error,
        log_start,
        log_end,
        high_watermark,
        last_stable,
        unsaved_bytes,
        needs_seal,
    } = ends;
    let Some(error) = error else {
        return Ok(MirrorEnds {
            log_start,
            log_end,
            high_watermark,
            last_stable,
            unsaved_bytes,
            needs_seal,
        });
    };
    Err(match error.code {
        ErrorCode::UnexpectedEnd => MirrorError::UnexpectedEnd { log_end },
        ErrorCode::NotMirror => MirrorError::NotMirror,
        _ => MirrorError::Failed(refusal(address, error)),
    })
}

fn refusal(address: &str, error: ApiError) -> CallError {
    CallError::Refused {
        address: address.to_owned(),
        api: AppendMirroredRequest::API.name(),
        error,
    }
}
