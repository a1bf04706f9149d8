//! Fetch sessions: the broker remembers which partitions a client reads, so that requests and
//! responses contain only changes.
//!
//! Pure. Each connection has at most one session, so no client can end that of another.
//! The connection charges the [size](FetchSession::size) of its session, and closes a session that
//! does not fit.
//!
//! | request (session id, epoch) | result |
//! |---|---|
//! | (0, -1) | no session |
//! | (any, 0) | a new session, which replaces the one before |
//! | (id, next epoch) | only changes |
//! | (id, -1) | the session ends |
//!
//! A session holds up to `limits.request_elements_max` partitions. Large sessions share a quarter
//! of `limits.request_memory_bytes_max`, by default about 600,000 partitions. A client that finds
//! no room names all its partitions in each fetch, and the broker logs the setting.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{
    DivergingEpoch, FetchPartition, FetchRequest, FetchTopic, FetchedPartition, FetchedTopic,
    ForgottenTopic,
};
use thalweg_protocol::{BrokerId, Offset, PartitionIndex, TopicId, TopicName};

/// The memory for a topic beside its name, with the counters of its `Arc` and two allocations.
const TOPIC_BYTES: usize = size_of::<Topic>() + 48;

/// After a refusal, a connection gets no session for this many requests. The client would otherwise
/// open a session again with every request.
const REFUSED_REQUESTS: u64 = 16;

/// The size of a fetch session.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SessionSize {
    pub(crate) partitions: usize,
    pub(crate) bytes: usize,
}

/// A partition as the client names it. The number comes first, because it is compared fastest.
type Key<'a> = (PartitionIndex, TopicId, &'a str);

/// The session of one connection.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    /// 0 without a session.
    id: i32,
    /// The epoch of the next request.
    epoch: i32,
    /// Whether the client names topics by id.
    has_ids: bool,
    /// In the order in which they are read.
    partitions: Vec<Position>,
    /// The memory of `partitions`.
    bytes: usize,
    /// The number of requests so far.
    requests: u64,
    /// The number of the last request that may not open a session.
    refused_until: u64,
}

/// A partition that the client reads.
#[derive(Debug)]
struct Position {
    topic: Arc<Topic>,
    wanted: FetchPartition,
    /// Log start, last stable offset and high watermark in the last response.
    told: Option<[Offset; 3]>,
    has_returned_records: bool,
}

/// A topic as the client names it.
#[derive(Debug, PartialEq, Eq)]
struct Topic {
    name: String,
    id: TopicId,
}

/// A partition in a request.
struct Named<'a> {
    wanted: &'a FetchPartition,
    /// Whether the session has it already.
    is_known: Cell<bool>,
}

/// One request, for [`FetchSession::finish`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SessionRequest {
    /// 0 without a session.
    session_id: i32,
    /// Whether the response contains only changes.
    is_incremental: bool,
    number: u64,
}

impl FetchSession {
    /// Begins a request. With a session, `request.topics` is expanded from the changes to all
    /// partitions of the session. `new_id` is the id of a session that begins now.
    pub(super) fn begin(
        &mut self,
        request: &mut FetchRequest,
        has_ids: bool,
        new_id: i32,
    ) -> Result<SessionRequest, ErrorCode> {
        self.requests += 1;
        match request.session_epoch {
            1.. => self.update(request, has_ids)?,
            0 => {
                self.close();
                if fits(request) && self.requests > self.refused_until {
                    self.id = new_id;
                    self.epoch = 1;
                    self.has_ids = has_ids;
                    self.add_or_update(&request.topics);
                }
            }
            _ if request.session_id == self.id => self.close(),
            _ => {}
        }
        Ok(SessionRequest {
            session_id: if request.session_epoch < 0 { 0 } else { self.id },
            is_incremental: request.session_epoch > 0,
            number: self.requests,
        })
    }

    pub(super) const fn size(&self) -> SessionSize {
        SessionSize { partitions: self.partitions.len(), bytes: self.bytes }
    }

    /// Ends a session that does not fit. The response to the newest request tells the client.
    pub(super) fn refuse(&mut self) {
        self.close();
        self.refused_until = self.requests + REFUSED_REQUESTS;
    }

    fn close(&mut self) {
        self.id = 0;
        self.partitions = Vec::new();
        self.bytes = 0;
    }

    /// Applies the changes in a request.
    fn update(&mut self, request: &mut FetchRequest, has_ids: bool) -> Result<(), ErrorCode> {
        if self.id == 0 || request.session_id != self.id {
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        }
        let mut is_next = request.session_epoch == self.epoch;
        if planted(Defect::IgnoreSessionEpoch) {
            is_next = true;
        }
        if !is_next {
            return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
        }
        if has_ids != self.has_ids {
            return Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
        }
        if !fits(request) {
            // The client then begins again with all its partitions, and gets no session.
            self.close();
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        }
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        self.forget(&request.forgotten_topics_data);
        self.add_or_update(&request.topics);
        request.topics = self.topics();
        Ok(())
    }

    fn forget(&mut self, topics: &[ForgottenTopic]) {
        let mut keys = BTreeSet::<Key<'_>>::new();
        for topic in topics.iter().filter(|topic| topic.topic.len() <= TopicName::CHARS_MAX) {
            let key = |index: &PartitionIndex| (*index, topic.topic_id, topic.topic.as_str());
            keys.extend(topic.partitions.iter().map(key));
        }
        if !keys.is_empty() {
            self.partitions.retain(|position| !keys.contains(&position.key()));
            self.measure();
        }
    }

    /// Adds partitions, or changes their positions, in one pass over the session.
    fn add_or_update(&mut self, topics: &[FetchTopic]) {
        let mut named = BTreeMap::new();
        for topic in topics {
            for wanted in &topic.partitions {
                named.insert(key_of(topic, wanted), Named { wanted, is_known: Cell::new(false) });
            }
        }
        for position in &mut self.partitions {
            if let Some(entry) = named.get(&position.key()) {
                entry.is_known.set(true);
                position.wanted = entry.wanted.clone();
            }
        }
        named.retain(|_, entry| !entry.is_known.get());
        if named.is_empty() {
            return;
        }
        for topic in topics {
            let shared = Arc::new(Topic { name: topic.topic.clone(), id: topic.topic_id });
            let added =
                topic.partitions.iter().filter_map(|wanted| named.remove(&key_of(topic, wanted)));
            self.partitions.extend(added.map(|entry| Position {
                topic: Arc::clone(&shared),
                wanted: entry.wanted.clone(),
                told: None,
                has_returned_records: false,
            }));
        }
        self.measure();
    }

    fn measure(&mut self) {
        self.partitions.shrink_to_fit();
        self.bytes = self.partitions.iter().map(Position::bytes).sum();
    }

    /// All that the client reads. A topic whose partitions are apart occurs several times.
    fn topics(&self) -> Vec<FetchTopic> {
        let groups = self.partitions.chunk_by(|one, next| one.topic == next.topic);
        let topic = |group: &[Position]| FetchTopic {
            topic: group.first().map(|first| first.topic.name.clone()).unwrap_or_default(),
            topic_id: group.first().map_or(TopicId::NONE, |first| first.topic.id),
            partitions: group.iter().map(|position| position.wanted.clone()).collect(),
        };
        groups.map(topic).collect()
    }

    /// The session id for the response to `request`.
    pub(super) const fn id_after(&self, request: SessionRequest) -> i32 {
        let was_closed = self.id == 0 && request.number == self.requests;
        if was_closed { 0 } else { request.session_id }
    }

    /// Removes what the client knows already from the response to `request`.
    pub(super) fn finish(&mut self, request: SessionRequest, topics: &mut Vec<FetchedTopic>) {
        // If another request has begun meanwhile, the positions are no longer those of this
        // response.
        if self.id == 0 || request.number != self.requests {
            return;
        }
        let mut positions = self.partitions.iter_mut();
        for topic in &mut *topics {
            topic.partitions.retain(|fetched| {
                let is_new =
                    positions.next().is_none_or(|position| position.note_response(fetched));
                is_new || !request.is_incremental
            });
        }
        topics.retain(|topic| !topic.partitions.is_empty());
        if planted(Defect::StarveOtherPartitions) {
            return;
        }
        // Others are read first next time, so that a large backlog does not keep them waiting.
        self.partitions.sort_by_key(|position| position.has_returned_records);
    }
}

/// Whether a session can keep the names in a request, which include those of unknown topics.
fn fits(request: &FetchRequest) -> bool {
    request.topics.iter().all(|topic| topic.topic.len() <= TopicName::CHARS_MAX)
}

fn key_of<'a>(topic: &'a FetchTopic, wanted: &FetchPartition) -> Key<'a> {
    (wanted.partition, topic.topic_id, &topic.topic)
}

impl Position {
    fn key(&self) -> Key<'_> {
        (self.wanted.partition, self.topic.id, &self.topic.name)
    }

    /// Its memory, with its part of the topic.
    fn bytes(&self) -> usize {
        let topic_bytes = TOPIC_BYTES + self.topic.name.len();
        size_of::<Self>() + topic_bytes.div_ceil(Arc::strong_count(&self.topic))
    }

    /// Notes what a response tells about the partition. Returns whether that is new.
    fn note_response(&mut self, fetched: &FetchedPartition) -> bool {
        let has_failed = fetched.error_code != ErrorCode::NONE;
        let ends =
            Some([fetched.log_start_offset, fetched.last_stable_offset, fetched.high_watermark]);
        let is_new = has_failed
            || ends != self.told
            || fetched.diverging_epoch != DivergingEpoch::default()
            || fetched.preferred_read_replica != BrokerId::NONE;
        self.told = ends.filter(|_| !has_failed);
        self.has_returned_records =
            fetched.records.as_ref().is_some_and(|records| !records.is_empty());
        if planted(Defect::OmitBacklog) {
            return is_new;
        }
        is_new || self.has_returned_records
    }
}

#[cfg(test)]
mod tests;
