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
//! A partition is *active* or [*resting*](thalweg_service::api::fetch::Resting). Only the active
//! partitions are named to the handler, so a fetch costs what has changed. The partitions are read
//! in the order of their *turns*, and a partition that has returned records gets the last turn.
//!
//! A session holds up to `limits.request_elements_max` partitions. Large sessions share a quarter
//! of `limits.request_memory_bytes_max`, by default about 500,000 partitions. A client that finds
//! no room names all its partitions in each fetch, and the broker logs the setting.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{
    DivergingEpoch, FetchPartition, FetchRequest, FetchTopic, FetchedPartition, FetchedTopic,
    ForgottenTopic,
};
use thalweg_protocol::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_service::api::fetch::Resting;

/// The memory for a partition: more than an active partition takes, because the nodes of the tree
/// of resting partitions are not full.
const POSITION_BYTES: usize = size_of::<(RestingKey, Position)>() * 4 / 3;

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

/// The same as [`Key`], for a resting partition.
type RestingKey = (PartitionIndex, Arc<Topic>);

/// The session of one connection.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    /// 0 without a session.
    id: i32,
    /// The epoch of the next request.
    epoch: i32,
    /// Whether the client names topics by id.
    has_ids: bool,
    /// In the order of their turns.
    active: Vec<Position>,
    resting: BTreeMap<RestingKey, Position>,
    /// The handler's side of `resting`, from the last response.
    resumable: Option<Resting>,
    /// The highest turn so far.
    last_turn: u64,
    /// The memory of the topics, which only their positions keep alive.
    topic_bytes: usize,
    /// The number of requests so far.
    requests: u64,
    /// The number of the last request that may not open a session.
    refused_until: u64,
}

/// A partition that the client reads.
#[derive(Debug)]
struct Position {
    topic: Arc<Topic>,
    wanted: Wanted,
    turn: u64,
    /// Log start, last stable offset and high watermark in the last response.
    told: Option<[Offset; 3]>,
    has_returned_records: bool,
}

/// The fields of a [`FetchPartition`] that matter for a consumer.
#[derive(Clone, Copy, Debug)]
struct Wanted {
    partition: PartitionIndex,
    leader_epoch: LeaderEpoch,
    last_epoch: LeaderEpoch,
    offset: Offset,
    bytes_max: i32,
}

/// A topic as the client names it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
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

impl SessionRequest {
    pub(super) const fn is_incremental(self) -> bool {
        self.is_incremental
    }
}

impl FetchSession {
    /// Begins a request. With a session, `request.topics` is expanded from the changes to all
    /// active partitions. `new_id` is the id of a session that begins now.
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

    /// Takes the state with which the handler can cover the resting partitions. If the handler
    /// cannot, call [`name_all`](Self::name_all).
    pub(super) const fn take_resumable(&mut self) -> Option<Resting> {
        self.resumable.take()
    }

    /// Makes all partitions active, and expands the request that has just begun to them.
    pub(super) fn name_all(&mut self, request: &mut FetchRequest) {
        if !self.resting.is_empty() {
            self.active.extend(std::mem::take(&mut self.resting).into_values());
            self.active.sort_unstable_by_key(|position| position.turn);
            request.topics = self.topics();
        }
    }

    /// The turn of each partition in the expanded request.
    pub(super) fn turns(&self) -> Vec<u64> {
        self.active.iter().map(|position| position.turn).collect()
    }

    pub(super) fn size(&self) -> SessionSize {
        let partitions = self.active.len() + self.resting.len();
        SessionSize { partitions, bytes: partitions * POSITION_BYTES + self.topic_bytes }
    }

    /// Ends a session that does not fit. The response to the newest request tells the client.
    pub(super) fn refuse(&mut self) {
        self.close();
        self.refused_until = self.requests + REFUSED_REQUESTS;
    }

    fn close(&mut self) {
        self.id = 0;
        self.active = Vec::new();
        self.resting.clear();
        self.resumable = None;
        self.topic_bytes = 0;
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
        for topic in &request.topics {
            let indexes = topic.partitions.iter().map(|wanted| wanted.partition);
            self.activate(&topic.topic, topic.topic_id, indexes);
        }
        self.active.sort_by_key(|position| position.turn);
        self.add_or_update(&request.topics);
        request.topics = self.topics();
        Ok(())
    }

    /// Appends those of a topic's partitions that rest to the active partitions.
    fn activate(&mut self, name: &str, id: TopicId, indexes: impl Iterator<Item = PartitionIndex>) {
        if self.resting.is_empty() {
            return;
        }
        let topic = Arc::new(Topic { name: name.to_owned(), id });
        for index in indexes {
            self.active.extend(self.resting.remove(&(index, Arc::clone(&topic))));
        }
    }

    fn forget(&mut self, topics: &[ForgottenTopic]) {
        let mut keys = BTreeSet::<Key<'_>>::new();
        for topic in topics.iter().filter(|topic| topic.topic.len() <= TopicName::CHARS_MAX) {
            let key = |index: &PartitionIndex| (*index, topic.topic_id, topic.topic.as_str());
            keys.extend(topic.partitions.iter().map(key));
            self.activate(&topic.topic, topic.topic_id, topic.partitions.iter().copied());
        }
        for position in self.active.extract_if(.., |position| keys.contains(&position.key())) {
            self.topic_bytes -= Arc::into_inner(position.topic).map_or(0, |topic| topic.bytes());
        }
    }

    /// Adds partitions, or changes their positions, in one pass over the active partitions.
    fn add_or_update(&mut self, topics: &[FetchTopic]) {
        let mut named = BTreeMap::new();
        for topic in topics {
            for wanted in &topic.partitions {
                named.insert(key_of(topic, wanted), Named { wanted, is_known: Cell::new(false) });
            }
        }
        for position in &mut self.active {
            if let Some(entry) = named.get(&position.key()) {
                entry.is_known.set(true);
                position.wanted = Wanted::of(entry.wanted);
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
            for entry in added {
                self.last_turn += 1;
                self.active.push(Position {
                    topic: Arc::clone(&shared),
                    wanted: Wanted::of(entry.wanted),
                    turn: self.last_turn,
                    told: None,
                    has_returned_records: false,
                });
            }
            if Arc::strong_count(&shared) > 1 {
                self.topic_bytes += shared.bytes();
            }
        }
    }

    /// The active partitions. A topic whose partitions are apart occurs several times.
    fn topics(&self) -> Vec<FetchTopic> {
        let groups = self.active.chunk_by(|one, next| one.topic == next.topic);
        let topic = |group: &[Position]| FetchTopic {
            topic: group.first().map_or_default(|first| first.topic.name.clone()),
            topic_id: group.first().map_or(TopicId::NONE, |first| first.topic.id),
            partitions: group.iter().map(|position| position.wanted.to_message()).collect(),
        };
        groups.map(topic).collect()
    }

    /// The session id for the response to `request`.
    pub(super) const fn id_after(&self, request: SessionRequest) -> i32 {
        let was_closed = self.id == 0 && request.number == self.requests;
        if was_closed { 0 } else { request.session_id }
    }

    /// Removes what the client knows already from the response to `request`. The response has an
    /// entry for each active partition, and then for each woken partition.
    pub(super) fn finish(
        &mut self,
        request: SessionRequest,
        topics: &mut Vec<FetchedTopic>,
        resting: Option<Resting>,
    ) {
        // If another request has begun meanwhile, the positions are no longer those of this
        // response.
        if self.id == 0 || request.session_id != self.id || request.number != self.requests {
            return;
        }
        self.activate_woken(topics);
        *topics = self.news(std::mem::take(topics), request.is_incremental);
        if let Some(resting) = &resting {
            self.rest(&resting.turns);
        }
        self.resumable = resting;
        self.active.shrink_to(2 * self.active.len());
        self.active.sort_by_key(|position| position.turn);
        if planted(Defect::StarveOtherPartitions) {
            return;
        }
        // Others are read first next time, so that a large backlog does not keep them waiting.
        self.active.sort_by_key(|position| position.has_returned_records);
        for position in self.active.iter_mut().filter(|position| position.has_returned_records) {
            self.last_turn += 1;
            position.turn = self.last_turn;
        }
    }

    fn activate_woken(&mut self, topics: &[FetchedTopic]) {
        let mut named = self.active.len();
        for topic in topics {
            let woken = topic.partitions.get(named..).unwrap_or_default();
            named = named.saturating_sub(topic.partitions.len());
            if !woken.is_empty() {
                let indexes = woken.iter().map(|fetched| fetched.partition_index);
                self.activate(&topic.topic, topic.topic_id, indexes);
            }
        }
    }

    /// Notes a response, and returns the entries that the client gets, in the order of their turns.
    fn news(&mut self, mut topics: Vec<FetchedTopic>, is_incremental: bool) -> Vec<FetchedTopic> {
        let mut positions = self.active.iter_mut();
        let mut entries = Vec::new();
        for (place, topic) in topics.iter_mut().enumerate() {
            for fetched in std::mem::take(&mut topic.partitions) {
                // The request that opens a session may name a partition twice.
                let position = positions.next();
                let turn = position.as_ref().map_or(u64::MAX, |position| position.turn);
                let is_new = position.is_none_or(|position| position.note_response(&fetched));
                if is_new || !is_incremental {
                    entries.push((turn, place, fetched));
                }
            }
        }
        entries.sort_by_key(|(turn, ..)| *turn);
        let mut news: Vec<FetchedTopic> = Vec::new();
        for (_, place, fetched) in entries {
            let topic = &topics[place];
            match news.last_mut() {
                Some(last) if last.topic_id == topic.topic_id && last.topic == topic.topic => {
                    last.partitions.push(fetched);
                }
                _ => news.push(FetchedTopic { partitions: vec![fetched], ..topic.clone() }),
            }
        }
        news
    }

    /// Lets the partitions with these ascending `turns` rest.
    fn rest(&mut self, turns: &[u64]) {
        let rests = |position: &mut Position| turns.binary_search(&position.turn).is_ok();
        for position in self.active.extract_if(.., rests) {
            self.resting.insert((position.wanted.partition, Arc::clone(&position.topic)), position);
        }
    }
}

/// Whether a session can keep the names in a request, which include those of unknown topics.
fn fits(request: &FetchRequest) -> bool {
    request.topics.iter().all(|topic| topic.topic.len() <= TopicName::CHARS_MAX)
}

fn key_of<'a>(topic: &'a FetchTopic, wanted: &FetchPartition) -> Key<'a> {
    (wanted.partition, topic.topic_id, &topic.topic)
}

impl Wanted {
    const fn of(message: &FetchPartition) -> Self {
        Self {
            partition: message.partition,
            leader_epoch: message.current_leader_epoch,
            last_epoch: message.last_fetched_epoch,
            offset: message.fetch_offset,
            bytes_max: message.partition_max_bytes,
        }
    }

    fn to_message(self) -> FetchPartition {
        FetchPartition {
            partition: self.partition,
            current_leader_epoch: self.leader_epoch,
            last_fetched_epoch: self.last_epoch,
            fetch_offset: self.offset,
            partition_max_bytes: self.bytes_max,
            ..Default::default()
        }
    }
}

impl Topic {
    const fn bytes(&self) -> usize {
        TOPIC_BYTES + self.name.len()
    }
}

impl Position {
    fn key(&self) -> Key<'_> {
        (self.wanted.partition, self.topic.id, &self.topic.name)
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
