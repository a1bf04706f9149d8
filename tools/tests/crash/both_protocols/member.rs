//! A member of a classic group: joins, reads its partitions from the committed offsets on, and
//! commits.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use thalweg_harness::DEADLINE;
use thalweg_harness::raw::Connection;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest, JoinGroupResponse};
use thalweg_protocol::kafka::leave_group::{LeaveGroupRequest, LeavingMember};
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_fetch::{OffsetFetchRequest, OffsetFetchTopic};
use thalweg_protocol::kafka::sync_group::{MemberAssignment, SyncGroupRequest};
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_test::history::{Action, Journal, Outcome, Reader, RecordId, TopicPartition};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::pause;
use crate::crash::broker_kill::workload::TOPIC;

pub const GROUP: &str = "kafka";
const PARTITIONS: [u8; 3] = [0, 1, 2];

/// Responses after which a member joins again, or looks for its coordinator.
const RETRIABLE: [ErrorCode; 7] = [
    ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode::COORDINATOR_NOT_AVAILABLE,
    ErrorCode::NOT_COORDINATOR,
    ErrorCode::REBALANCE_IN_PROGRESS,
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::MEMBER_ID_REQUIRED,
    ErrorCode::NOT_LEADER_OR_FOLLOWER,
];

/// Fails if the member has to begin again. Any other error is a fault of the broker: no member here
/// is ever late.
fn check(error_code: ErrorCode) -> io::Result<()> {
    if RETRIABLE.contains(&error_code) {
        return Err(io::Error::other(format!("error {error_code}")));
    }
    assert_eq!(error_code, ErrorCode::NONE);
    Ok(())
}

pub struct KafkaMember {
    stop: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl KafkaMember {
    pub fn start(address: &str, journal: &Journal) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let reading = Reading {
            address: address.to_owned(),
            stop: Arc::clone(&stop),
            journal: journal.clone(),
            reader: journal.reader(Some(GROUP)),
            member_id: String::new(),
            was_admitted: false,
        };
        Self { stop, task: tokio::spawn(reading.run()) }
    }

    /// Whether the member has failed; `finish` then reports the reason.
    pub fn has_failed(&self) -> bool {
        self.task.is_finished()
    }

    pub async fn finish(self) {
        self.stop.store(true, Ordering::Release);
        timeout(DEADLINE, self.task).await.unwrap().unwrap();
    }
}

struct Reading {
    address: String,
    stop: Arc<AtomicBool>,
    journal: Journal,
    reader: Reader,
    member_id: String,
    /// Whether the member has been in a generation.
    was_admitted: bool,
}

impl Reading {
    fn add(&self, partition: i32, start: Duration, action: Action) {
        self.journal.add(TopicPartition { topic: TOPIC, partition }, start, action);
    }

    async fn run(mut self) {
        while self.take_part().await.is_err() {
            pause().await;
        }
    }

    /// Joins, and reads until the member is stopped.
    async fn take_part(&mut self) -> io::Result<()> {
        let mut connection = Connection::try_connect(&self.address).await?;
        loop {
            let joined = self.join(&mut connection).await?;
            let owned = self.sync(&mut connection, &joined).await?;
            let mut positions = self.positions(&mut connection, &owned).await?;
            loop {
                if self.stop.load(Ordering::Acquire) {
                    return self.leave(&mut connection).await;
                }
                self.read(&mut connection, &mut positions).await?;
                let generation_id = joined.generation_id;
                self.commit(&mut connection, generation_id, &positions).await?;
                let heartbeat = HeartbeatRequest {
                    group_id: GROUP.to_owned(),
                    generation_id,
                    member_id: self.member_id.clone(),
                    group_instance_id: None,
                };
                let beat = connection.try_kafka(3, &heartbeat).await?.error_code;
                if beat == ErrorCode::REBALANCE_IN_PROGRESS {
                    break;
                }
                check(beat)?;
            }
        }
    }

    async fn join(&mut self, connection: &mut Connection) -> io::Result<JoinGroupResponse> {
        let protocol = JoinGroupProtocol { name: "each".to_owned(), metadata: Bytes::new() };
        let request = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms: 45_000,
            rebalance_timeout_ms: 60_000,
            member_id: self.member_id.clone(),
            // Not `consumer`, so that subscriptions and assignments may have any form.
            protocol_type: "reader".to_owned(),
            protocols: vec![protocol],
            ..Default::default()
        };
        let joined = connection.try_kafka(5, &request).await?;
        if joined.error_code == ErrorCode::UNKNOWN_MEMBER_ID && !self.was_admitted {
            // The broker was killed before the member joined with its new id, which only memory
            // had.
            self.member_id.clear();
            return Err(io::Error::other("a new id is needed"));
        }
        self.member_id.clone_from(&joined.member_id);
        check(joined.error_code)?;
        self.was_admitted = true;
        Ok(joined)
    }

    /// Returns the member's partitions. The leader distributes them.
    async fn sync(
        &self,
        connection: &mut Connection,
        joined: &JoinGroupResponse,
    ) -> io::Result<Bytes> {
        let count = joined.members.len();
        let assignment = |(place, member_id): (usize, &String)| {
            let own = PARTITIONS.iter().copied().filter(|it| usize::from(*it) % count == place);
            MemberAssignment { member_id: member_id.clone(), assignment: own.collect() }
        };
        let members = joined.members.iter().map(|member| &member.member_id);
        let request = SyncGroupRequest {
            group_id: GROUP.to_owned(),
            generation_id: joined.generation_id,
            member_id: self.member_id.clone(),
            assignments: members.enumerate().map(assignment).collect(),
            ..Default::default()
        };
        let synced = connection.try_kafka(3, &request).await?;
        check(synced.error_code)?;
        Ok(synced.assignment)
    }

    /// The committed offsets.
    async fn positions(
        &self,
        connection: &mut Connection,
        owned: &[u8],
    ) -> io::Result<BTreeMap<i32, i64>> {
        let partition_indexes = owned.iter().map(|it| PartitionIndex::new((*it).into())).collect();
        let topic =
            OffsetFetchTopic { name: TOPIC.to_owned(), partition_indexes, ..Default::default() };
        let group_id = GROUP.to_owned();
        let topics = Some(vec![topic]);
        let request = OffsetFetchRequest { group_id, topics, ..Default::default() };
        let start = self.journal.now();
        let response = connection.try_kafka(5, &request).await?;
        check(response.error_code)?;
        let mut positions = BTreeMap::new();
        for found in response.topics.iter().flat_map(|topic| &topic.partitions) {
            check(found.error_code)?;
            let partition = found.partition_index.get();
            let offset = found.committed_offset.get();
            let committed = (offset >= 0).then_some(offset);
            let offset = offset.max(0);
            self.add(partition, start, Action::FetchCommitted { group: GROUP, offset: committed });
            self.add(partition, start, Action::Begin { reader: self.reader, offset });
            positions.insert(partition, offset);
        }
        Ok(positions)
    }

    async fn read(
        &self,
        connection: &mut Connection,
        positions: &mut BTreeMap<i32, i64>,
    ) -> io::Result<()> {
        let partition = |(partition, offset): (&i32, &i64)| FetchPartition {
            partition: PartitionIndex::new(*partition),
            fetch_offset: Offset::new(*offset),
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let partitions = positions.iter().map(partition).collect();
        let topic = FetchTopic { topic: TOPIC.to_owned(), partitions, ..Default::default() };
        let max_wait_ms = 50;
        let min_bytes = 1;
        let topics = vec![topic];
        let request = FetchRequest { max_wait_ms, min_bytes, topics, ..Default::default() };
        let response = connection.try_kafka(11, &request).await?;
        for fetched in response.responses.iter().flat_map(|topic| &topic.partitions) {
            check(fetched.error_code)?;
            let partition = fetched.partition_index.get();
            let position = positions.get_mut(&partition).unwrap();
            for batch in BatchReader::new(fetched.records.clone().unwrap()) {
                let stored = batch.unwrap().records().unwrap();
                let records = stored.iter().map(|record| record.unwrap());
                let records = records.map(|it| (it.offset.get(), RecordId::of(it.value)));
                // The first batch may begin before the position.
                let records: Vec<_> = records.skip_while(|it| it.0 < *position).collect();
                *position = records.last().map_or(*position, |last| last.0 + 1);
                let poll = Action::Poll { reader: self.reader, records };
                self.add(partition, self.journal.now(), poll);
            }
        }
        Ok(())
    }

    async fn commit(
        &self,
        connection: &mut Connection,
        generation: i32,
        positions: &BTreeMap<i32, i64>,
    ) -> io::Result<()> {
        let partition = |(partition, offset): (&i32, &i64)| CommitPartition {
            partition_index: PartitionIndex::new(*partition),
            committed_offset: Offset::new(*offset),
            ..Default::default()
        };
        let partitions = positions.iter().map(partition).collect();
        let topic = CommitTopic { name: TOPIC.to_owned(), partitions, ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: GROUP.to_owned(),
            generation_id_or_member_epoch: generation,
            member_id: self.member_id.clone(),
            topics: vec![topic],
            ..Default::default()
        };
        let start = self.journal.now();
        let response = connection.try_kafka(7, &request).await?;
        for committed in response.topics.iter().flat_map(|topic| &topic.partitions) {
            check(committed.error_code)?;
            let partition = committed.partition_index.get();
            let offset = positions[&partition];
            let outcome = Outcome::Ok(());
            self.add(partition, start, Action::Commit { group: GROUP, offset, outcome });
        }
        Ok(())
    }

    async fn leave(&self, connection: &mut Connection) -> io::Result<()> {
        let member = LeavingMember { member_id: self.member_id.clone(), ..Default::default() };
        let request = LeaveGroupRequest {
            group_id: GROUP.to_owned(),
            members: vec![member],
            ..Default::default()
        };
        check(connection.try_kafka(3, &request).await?.error_code)
    }
}
