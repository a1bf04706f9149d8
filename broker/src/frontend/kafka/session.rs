//! Fetch sessions: the broker remembers which partitions a client reads, so that requests and responses contain only changes.
//!
//! Pure. Each connection has at most one session, so no client can end that of another.
//!
//! | request (session id, epoch) | result |
//! |---|---|
//! | (0, -1) | no session |
//! | (any, 0) | a new session, which replaces the one before |
//! | (id, next epoch) | only changes |
//! | (id, -1) | the session ends |

use std::sync::Arc;

use thalweg_foundation::defects::{Defect, planted};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{
    DivergingEpoch, FetchPartition, FetchRequest, FetchTopic, FetchedPartition, FetchedTopic,
};
use thalweg_protocol::{BrokerId, Offset, TopicId, TopicName};

/// Partitions in a session. It takes about 100 bytes for each. Clients that read more get no session.
const PARTITIONS_MAX: usize = 1_000;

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
    /// The number of requests so far.
    requests: u64,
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

/// One request, for [`FetchSession::finish`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SessionRequest {
    /// For the response; 0 without a session.
    pub(super) session_id: i32,
    /// Whether the response contains only changes.
    is_incremental: bool,
    number: u64,
}

impl FetchSession {
    /// Begins a request. With a session, its topics become all that the client reads. `new_id` is the id of a session that
    /// begins now.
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
                if fits(request) {
                    (self.id, self.epoch, self.has_ids) = (new_id, 1, has_ids);
                    self.read(&request.topics);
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

    fn close(&mut self) {
        (self.id, self.partitions) = (0, Vec::new());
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
        for topic in &request.forgotten_topics_data {
            self.partitions.retain(|position| {
                !position.topic.is(&topic.topic, topic.topic_id)
                    || !topic.partitions.contains(&position.wanted.partition)
            });
        }
        self.read(&request.topics);
        request.topics = self.topics();
        if self.partitions.len() > PARTITIONS_MAX {
            // The response then says that there is no session any more.
            self.close();
        }
        Ok(())
    }

    /// Adds partitions, or changes their positions.
    fn read(&mut self, topics: &[FetchTopic]) {
        // Clients mostly name partitions in the order of the session, so the next one is near the last.
        let mut next = 0;
        for topic in topics {
            let mut shared = None;
            for wanted in &topic.partitions {
                let is_same = |position: &Position| {
                    position.wanted.partition == wanted.partition
                        && position.topic.is(&topic.topic, topic.topic_id)
                };
                let (before, after) = self.partitions.split_at(next.min(self.partitions.len()));
                let found = after.iter().position(is_same).map(|place| next + place);
                let found = found.or_else(|| before.iter().position(is_same));
                if let Some(position) = found.and_then(|found| self.partitions.get_mut(found)) {
                    position.wanted = wanted.clone();
                    next = found.unwrap_or_default() + 1;
                    continue;
                }
                let topic = shared.get_or_insert_with(|| {
                    Arc::new(Topic { name: topic.topic.clone(), id: topic.topic_id })
                });
                self.partitions.push(Position {
                    topic: Arc::clone(topic),
                    wanted: wanted.clone(),
                    told: None,
                    has_returned_records: false,
                });
            }
        }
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

    /// Removes what the client knows already from the response to `request`.
    pub(super) fn finish(&mut self, request: SessionRequest, topics: &mut Vec<FetchedTopic>) {
        // If another request has begun meanwhile, the positions are no longer those of this response.
        if self.id == 0 || request.number != self.requests {
            return;
        }
        let mut positions = self.partitions.iter_mut();
        for topic in &mut *topics {
            topic.partitions.retain(|fetched| {
                let is_new = positions.next().is_none_or(|position| position.tell(fetched));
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

/// Whether a session can take what a request adds and removes. Each entry is compared with the whole session, and names are
/// kept, also those of unknown topics.
fn fits(request: &FetchRequest) -> bool {
    let added = request.topics.iter().map(|topic| topic.partitions.len());
    let removed = request.forgotten_topics_data.iter().map(|topic| topic.partitions.len().max(1));
    added.sum::<usize>() <= PARTITIONS_MAX
        && removed.sum::<usize>() <= PARTITIONS_MAX
        && request.topics.iter().all(|topic| topic.topic.len() <= TopicName::CHARS_MAX)
}

impl Topic {
    fn is(&self, name: &str, id: TopicId) -> bool {
        self.id == id && self.name == name
    }
}

impl Position {
    /// Notes what a response tells about the partition. Returns whether that is new.
    fn tell(&mut self, fetched: &FetchedPartition) -> bool {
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
