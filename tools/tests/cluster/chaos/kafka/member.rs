//! The only member of a classic group. Like librdkafka with its defaults, it begins at the end
//! wherever it gets no valid offset, and commits only partitions in which it has read.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use bytes::{BufMut, Bytes};
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::heartbeat::HeartbeatRequest;
use thalweg_protocol::kafka::join_group::{JoinGroupProtocol, JoinGroupRequest};
use thalweg_protocol::kafka::leave_group::{LeaveGroupRequest, LeavingMember};
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};
use thalweg_protocol::kafka::offset_fetch::{OffsetFetchRequest, OffsetFetchTopic};
use thalweg_protocol::kafka::sync_group::{MemberAssignment, SyncGroupRequest};
use thalweg_protocol::{BrokerId, Offset, PartitionIndex};
use tokio::time::sleep;

use super::progress::{GROUP, PlacedRecord, SharedProgress, TOPIC};
use super::router::{BACKOFF, REQUEST_TIMEOUT, Router, check};

/// The time until a killed member is removed, for which its successor waits.
const SESSION: Duration = Duration::from_secs(6);

/// The pause between two rounds of fetches.
const PAUSE: Duration = Duration::from_millis(200);

/// The timestamp that asks for the end of a partition.
const LATEST: i64 = -1;

/// A member from the start of its process to its end.
pub struct LatestMember<'a> {
    router: &'a mut Router,
    progress: &'a SharedProgress,
    coordinator: String,
    member_id: String,
    generation: i32,
    /// The assigned partitions. Those with `None` begin at the end.
    positions: BTreeMap<i32, Option<i64>>,
    /// The positions in the partitions in which the member has read since its last commit.
    uncommitted: BTreeMap<i32, i64>,
}

impl<'a> LatestMember<'a> {
    pub fn new(router: &'a mut Router, progress: &'a SharedProgress) -> Self {
        router.disconnect();
        Self {
            router,
            progress,
            coordinator: String::new(),
            member_id: String::new(),
            generation: -1,
            positions: BTreeMap::new(),
            uncommitted: BTreeMap::new(),
        }
    }

    /// Reads and commits once. Joins first, unless the member has an assignment.
    pub async fn poll(&mut self) -> io::Result<()> {
        let polled = self.try_poll().await;
        if polled.is_err() {
            self.positions.clear();
            self.uncommitted.clear();
        }
        sleep(if polled.is_ok() { PAUSE } else { BACKOFF }).await;
        polled
    }

    pub async fn leave(self) {
        let member = LeavingMember { member_id: self.member_id, ..Default::default() };
        let request = LeaveGroupRequest {
            group_id: GROUP.to_owned(),
            members: vec![member],
            ..Default::default()
        };
        // After a failure, the session ends the membership.
        drop(self.router.call(&self.coordinator, 3, &request).await);
    }

    async fn try_poll(&mut self) -> io::Result<()> {
        if self.positions.is_empty() {
            self.coordinator = self.router.find_coordinator().await?;
            self.join().await?;
            let partitions = self.router.refresh_metadata().await?;
            self.sync(partitions).await?;
            self.fetch_offsets(partitions).await?;
        }
        for (partition, position) in self.positions.clone() {
            if self.read(partition, position).await.is_err() {
                drop(self.router.refresh_metadata().await);
                self.heartbeat().await?;
            }
        }
        self.commit().await?;
        self.heartbeat().await
    }

    async fn join(&mut self) -> io::Result<()> {
        let protocol = JoinGroupProtocol { name: "range".to_owned(), metadata: subscription() };
        let session_timeout_ms = SESSION.as_millis().try_into().unwrap();
        let request = JoinGroupRequest {
            group_id: GROUP.to_owned(),
            session_timeout_ms,
            rebalance_timeout_ms: session_timeout_ms,
            member_id: self.member_id.clone(),
            protocol_type: "consumer".to_owned(),
            protocols: vec![protocol],
            ..Default::default()
        };
        let limit = SESSION + REQUEST_TIMEOUT;
        let joined = self.router.call_within(limit, &self.coordinator, 5, &request).await?;
        match joined.error_code {
            ErrorCode::UNKNOWN_MEMBER_ID => self.member_id.clear(),
            ErrorCode::NONE | ErrorCode::MEMBER_ID_REQUIRED => self.member_id = joined.member_id,
            _ => {}
        }
        self.generation = joined.generation_id;
        check(joined.error_code)
    }

    /// Assigns all partitions to this member.
    async fn sync(&mut self, partitions: i32) -> io::Result<()> {
        let member_id = self.member_id.clone();
        let own = MemberAssignment { member_id, assignment: assignment(partitions) };
        let request = SyncGroupRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            assignments: vec![own],
            ..Default::default()
        };
        check(self.router.call(&self.coordinator, 3, &request).await?.error_code)
    }

    async fn fetch_offsets(&mut self, partitions: i32) -> io::Result<()> {
        let partition_indexes = (0..partitions).map(PartitionIndex::new).collect();
        let topic =
            OffsetFetchTopic { name: TOPIC.to_owned(), partition_indexes, ..Default::default() };
        let topics = Some(vec![topic]);
        let request =
            OffsetFetchRequest { group_id: GROUP.to_owned(), topics, ..Default::default() };
        let response = self.router.call(&self.coordinator, 7, &request).await?;
        check(response.error_code)?;
        for found in &response.topics[0].partitions {
            check(found.error_code)?;
            let offset = found.committed_offset.get();
            self.positions.insert(found.partition_index.get(), (offset >= 0).then_some(offset));
        }
        Ok(())
    }

    async fn read(&mut self, partition: i32, position: Option<i64>) -> io::Result<()> {
        let position = match position {
            Some(position) => self.fetch(partition, position).await?,
            None => self.end_of(partition).await?,
        };
        self.positions.insert(partition, Some(position));
        self.progress.send_modify(|progress| progress.positions.extend([(partition, position)]));
        Ok(())
    }

    /// Returns the next position.
    async fn fetch(&mut self, partition: i32, position: i64) -> io::Result<i64> {
        let partitions = vec![FetchPartition {
            partition: PartitionIndex::new(partition),
            fetch_offset: Offset::new(position),
            partition_max_bytes: 1 << 20,
            ..Default::default()
        }];
        let topics = vec![FetchTopic { topic: TOPIC.to_owned(), partitions, ..Default::default() }];
        let request = FetchRequest { topics, ..Default::default() };
        let response = self.router.call_leader(partition, 11, &request).await?;
        check(response.error_code)?;
        let fetched = &response.responses[0].partitions[0];
        if fetched.error_code == ErrorCode::OFFSET_OUT_OF_RANGE {
            return self.end_of(partition).await;
        }
        check(fetched.error_code)?;
        let mut next = position;
        // Each batch has one record, so none begins before the position.
        for batch in BatchReader::new(fetched.records.clone().unwrap_or_default()) {
            for record in &batch.unwrap().records().unwrap() {
                let record = record.unwrap();
                let read = PlacedRecord::new(partition, record.offset.get(), record.value);
                self.progress.send_modify(|progress| progress.read.extend([read]));
                next = read.offset + 1;
                self.uncommitted.insert(partition, next);
            }
        }
        Ok(next)
    }

    async fn end_of(&mut self, partition: i32) -> io::Result<i64> {
        let partitions = vec![ListOffsetsPartition {
            partition_index: PartitionIndex::new(partition),
            timestamp: LATEST,
            ..Default::default()
        }];
        let topics = vec![ListOffsetsTopic { name: TOPIC.to_owned(), partitions }];
        let request =
            ListOffsetsRequest { replica_id: BrokerId::NONE, topics, ..Default::default() };
        let response = self.router.call_leader(partition, 5, &request).await?;
        let listed = &response.topics[0].partitions[0];
        check(listed.error_code)?;
        Ok(listed.offset.get())
    }

    async fn commit(&mut self) -> io::Result<()> {
        let offsets = std::mem::take(&mut self.uncommitted);
        let Some(&first) = offsets.values().next() else { return Ok(()) };
        let partitions = offsets.into_iter().map(|(partition, offset)| CommitPartition {
            partition_index: PartitionIndex::new(partition),
            committed_offset: Offset::new(offset),
            ..Default::default()
        });
        let partitions = partitions.collect();
        let topic = CommitTopic { name: TOPIC.to_owned(), partitions, ..Default::default() };
        let request = OffsetCommitRequest {
            group_id: GROUP.to_owned(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.member_id.clone(),
            topics: vec![topic],
            ..Default::default()
        };
        let response = self.router.call(&self.coordinator, 7, &request).await?;
        response.topics[0].partitions.iter().try_for_each(|it| check(it.error_code))?;
        self.progress.send_modify(|it| it.first_commit = it.first_commit.or(Some(first)));
        Ok(())
    }

    async fn heartbeat(&mut self) -> io::Result<()> {
        let request = HeartbeatRequest {
            group_id: GROUP.to_owned(),
            generation_id: self.generation,
            member_id: self.member_id.clone(),
            group_instance_id: None,
        };
        check(self.router.call(&self.coordinator, 3, &request).await?.error_code)
    }
}

/// The beginning of a subscription or an assignment: version 0, and a list with one topic.
fn header() -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.put_i16(0);
    bytes.put_i32(1);
    bytes.put_i16(TOPIC.len().try_into().unwrap());
    bytes.put_slice(TOPIC.as_bytes());
    bytes
}

fn without_user_data(mut bytes: Vec<u8>) -> Bytes {
    bytes.put_i32(-1);
    bytes.into()
}

fn subscription() -> Bytes {
    without_user_data(header())
}

fn assignment(partitions: i32) -> Bytes {
    let mut bytes = header();
    bytes.put_i32(partitions);
    (0..partitions).for_each(|partition| bytes.put_i32(partition));
    without_user_data(bytes)
}
