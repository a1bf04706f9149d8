//! The shard of the queue: the real state machine, on a log that is compacted and torn.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use thalweg_groups::{
    ClusterTopics, Commit, CommitItem, CopiedItem, CopyOffsets, GroupContext, QueueCall,
    QueueReply, QueueStart, Request, Save, ShardRecord, ShardResponse, ShardState, TopicFacts,
    TransactionOptions,
};
use thalweg_protocol::{
    LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};
use thalweg_runtime::Monotonic;

pub const GROUP: &str = "jobs";
pub const AT: TopicPartition =
    TopicPartition::new(TopicId::from_bytes([7; 16]), PartitionIndex::new(0));
const FACTS: TopicFacts = TopicFacts { id: AT.topic, partitions: 1 };

pub struct Shard {
    state: ShardState,
    log: Vec<(Bytes, Option<Bytes>)>,
    metadata: Metadata,
}

/// The metadata of the shard's broker, which learns of a new leader only before a reset.
struct Metadata(LeaderEpoch);

impl Shard {
    pub fn new() -> Self {
        let mut shard =
            Self { state: empty(), log: Vec::new(), metadata: Metadata(LeaderEpoch::FIRST) };
        shard.load();
        shard.start(QueueStart::Create, Offset::ZERO, LeaderEpoch::UNCHECKED);
        shard
    }

    pub fn reset(&mut self, offset: Offset, epoch: LeaderEpoch, leader: LeaderEpoch) {
        self.metadata = Metadata(leader);
        self.start(QueueStart::Reset, offset, epoch);
    }

    /// The saves of the queue.
    pub fn export(&mut self) -> Vec<Save> {
        let answer =
            self.ask(Request::ExportQueue(GROUP.to_owned()), TimestampMs::new(0), usize::MAX);
        let ShardResponse::Exported(mut partitions) = answer else { panic!("{answer:?}") };
        partitions.remove(0).saves
    }

    /// The shard of a standby, which has copied this save.
    pub fn of_standby(save: Save) -> Self {
        let mut shard =
            Self { state: empty(), log: Vec::new(), metadata: Metadata(LeaderEpoch::FIRST) };
        shard.load();
        let items = vec![CopiedItem {
            partition: AT,
            offset: save.start,
            metadata: String::new(),
            replaces: None,
            save: Some(save),
        }];
        let copy = CopyOffsets { group: GROUP.to_owned(), is_queue: true, items };
        shard.ask(Request::CopyOffsets(copy), TimestampMs::new(0), usize::MAX);
        shard.load();
        shard
    }

    fn start(&mut self, start: QueueStart, offset: Offset, leader_epoch: LeaderEpoch) {
        let commit = Commit {
            group: GROUP.to_owned(),
            member: String::new(),
            instance: None,
            epoch: MemberEpoch::NONE,
            is_strict: false,
            items: vec![CommitItem {
                partition: AT,
                offset,
                leader_epoch,
                metadata: String::new(),
            }],
        };
        self.ask(Request::StartQueue(commit, start), TimestampMs::new(0), usize::MAX);
    }

    /// With `is_torn`, the shard fails after its first record, and does not reply.
    pub fn call(
        &mut self,
        call: QueueCall,
        wall: TimestampMs,
        is_torn: bool,
    ) -> Option<QueueReply> {
        let answer = self.ask(Request::Queue(call), wall, if is_torn { 1 } else { usize::MAX });
        let ShardResponse::Queue(reply) = answer else { panic!("{answer:?}") };
        if is_torn {
            self.load();
        }
        (!is_torn).then_some(reply)
    }

    fn ask(&mut self, request: Request, wall: TimestampMs, records_max: usize) -> ShardResponse {
        let mut round = self.state.round(vec![request], &self.metadata.context(wall));
        assert!(self.state.violation().is_none(), "{:?}", self.state.violation());
        self.log.extend(round.records.iter().take(records_max).map(|it| (it.key(), it.value())));
        round.answers.remove(0).unwrap()
    }

    pub fn compact_and_load(&mut self, random: &mut fastrand::Rng) {
        let last: BTreeMap<_, _> = self.log.iter().map(|(key, _)| key.clone()).zip(0..).collect();
        let cleaned = random.usize(..=self.log.len());
        let records = std::mem::take(&mut self.log).into_iter().enumerate();
        let kept = records.filter(|(index, (key, _))| *index >= cleaned || last[key] == *index);
        self.log = kept.map(|(_, record)| record).collect();
        self.load();
    }

    fn load(&mut self) {
        self.state = empty();
        for (key, value) in self.log.iter().cloned() {
            self.state.load(ShardRecord::decode(key, value).unwrap().unwrap());
        }
        let round = self.state.loaded(&self.metadata.context(TimestampMs::new(0)));
        self.log.extend(round.records.iter().map(|it| (it.key(), it.value())));
    }
}

fn empty() -> ShardState {
    ShardState::new(Arc::default(), TransactionOptions::default())
}

impl Metadata {
    fn context(&self, wall: TimestampMs) -> GroupContext<'_> {
        GroupContext {
            now: Monotonic::ZERO,
            wall,
            topics: self,
            groups_elsewhere: 0,
            members_elsewhere: 0,
            classic_bytes_elsewhere: 0,
            save_bytes_elsewhere: 0,
            transactional_ids_elsewhere: 0,
            other_shards: None,
            user: None,
            has_current_lease: true,
            has_safe_defaults: true,
            connection: None,
            uncertainty_ms: Some(0),
        }
    }
}

impl ClusterTopics for Metadata {
    fn named(&self, _: &str) -> Option<TopicFacts> {
        Some(FACTS)
    }

    fn with_id(&self, _: TopicId) -> Option<TopicFacts> {
        Some(FACTS)
    }

    fn name_of(&self, _: TopicId) -> Option<&str> {
        Some("work")
    }

    fn was_deleted(&self, _: TopicId) -> bool {
        false
    }

    fn each(&self, visit: &mut dyn FnMut(&str, TopicFacts)) {
        visit("work", FACTS);
    }

    fn has_acls(&self) -> bool {
        false
    }

    fn may_describe(&self, _: &str, _: &[String], _: IpAddr, _: TopicId) -> bool {
        true
    }

    fn leader_epoch(&self, _: TopicPartition) -> Option<LeaderEpoch> {
        Some(self.0)
    }

    fn log_end(&self, _: TopicPartition) -> Option<Offset> {
        None
    }
}
