//! A simulated client that is a member: it sends heartbeats, reads, commits, and releases
//! partitions, and knows only what the responses contain.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use thalweg_groups::{
    ClientInfo, Commit, CommitItem, FetchOffsets, GroupError, Heartbeat, HeartbeatAnswer, Request,
    ShardResponse, Subscription, Viewer,
};
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TopicPartition};

use super::world::TopicWorld;

pub const GROUP: &str = "g";
pub const SESSION_MS: u32 = 6_000;
pub const DRAIN_MS: u32 = 5_000;
const INTERVAL_MS: u64 = 1_000;
const GIVE_UP_MS: u64 = 2_500;

/// A request in transit, with the client, its incarnation, and the number of the request.
#[derive(Clone, Debug)]
pub struct PendingRequest {
    pub client: usize,
    pub life: u64,
    pub number: u64,
    pub request: Request,
}

/// A response in transit.
#[derive(Clone, Debug)]
pub struct ReplyInTransit {
    pub ask: PendingRequest,
    pub answer: Result<ShardResponse, Option<GroupError>>,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they change independently")]
pub struct GroupClient {
    pub place: usize,
    pub instance: Option<String>,
    pub subscription: Subscription,
    /// Whether it behaves like a Kafka consumer: it reports its partitions only after its target
    /// has changed or a heartbeat has failed, releases partitions only after its last commit, and
    /// ignores those of topics that no longer exist when it gets them.
    pub is_kafka: bool,
    /// The last target of a Kafka consumer.
    known: BTreeSet<TopicPartition>,
    /// Whether a Kafka consumer has sent the last commit of the partitions that it will release.
    has_committed: bool,
    /// The number of starts. Each one has its own member id.
    pub life: u64,
    pub epoch: MemberEpoch,
    /// The partitions that it reads, with the positions if known.
    pub reading: BTreeMap<TopicPartition, Option<i64>>,
    /// The partitions that it will release, with the times.
    draining: BTreeMap<TopicPartition, u64>,
    /// Whether the next heartbeat contains its partitions.
    sends_owned: bool,
    asked: u64,
    /// The pending heartbeat, and the time since which it is pending.
    beat: Option<(u64, u64)>,
    /// The current request for offsets. Older ones are ignored.
    fetch: Option<(u64, u64)>,
    commit_at: u64,
    next_beat: u64,
    pub paused_until: u64,
    pub is_up: bool,
    /// The time at which the last commit of this member arrives. They remain in order, because they
    /// use one connection.
    pub commit_arrives: u64,
    pub drain_ms_max: u64,
}

impl GroupClient {
    pub fn new(place: usize, instance: Option<String>, subscription: Subscription) -> Self {
        Self {
            place,
            instance,
            subscription,
            is_kafka: false,
            known: BTreeSet::new(),
            has_committed: false,
            life: 0,
            epoch: MemberEpoch::JOIN,
            reading: BTreeMap::new(),
            draining: BTreeMap::new(),
            sends_owned: true,
            asked: 0,
            beat: None,
            fetch: None,
            commit_at: 0,
            next_beat: 0,
            paused_until: 0,
            is_up: false,
            commit_arrives: 0,
            drain_ms_max: 3_000,
        }
    }

    pub fn member(&self) -> String {
        format!("member-{}-{}", self.place, self.life)
    }

    /// Starts again without any state.
    pub fn start(&mut self, now: u64) {
        self.life += 1;
        self.epoch = MemberEpoch::JOIN;
        self.reading.clear();
        self.draining.clear();
        self.known.clear();
        self.has_committed = false;
        self.sends_owned = true;
        self.beat = None;
        self.fetch = None;
        self.next_beat = now;
        self.commit_arrives = 0;
        self.is_up = true;
    }

    pub fn die(&mut self) {
        self.is_up = false;
        self.reading.clear();
        self.draining.clear();
    }

    pub fn is_running(&self, now: u64) -> bool {
        self.is_up && self.paused_until <= now
    }

    fn ask(&mut self, request: Request) -> PendingRequest {
        self.asked += 1;
        PendingRequest { client: self.place, life: self.life, number: self.asked, request }
    }

    pub fn heartbeat(&self, epoch: MemberEpoch) -> Heartbeat {
        let joins = epoch == MemberEpoch::JOIN;
        let reports = self.sends_owned && (!self.is_kafka || self.draining.is_empty());
        Heartbeat {
            group: GROUP.to_owned(),
            member: self.member(),
            instance: self.instance.clone(),
            epoch,
            session_timeout_ms: SESSION_MS,
            drain_timeout_ms: DRAIN_MS,
            names: joins.then(|| self.subscription.names.clone()),
            pattern: joins.then(|| self.subscription.pattern.clone().unwrap_or_default()),
            assignor: None,
            owned: reports.then(|| self.reading.keys().copied().collect()),
            client: ClientInfo::default(),
            viewer: Viewer::Unrestricted,
        }
    }

    /// Leaves, permanently or temporarily, without waiting for the response.
    pub fn leave(&mut self, epoch: MemberEpoch) -> PendingRequest {
        let request = Request::Heartbeat(self.heartbeat(epoch));
        let ask = self.ask(request);
        self.die();
        ask
    }

    /// Performs the actions that are due, and returns the requests to send.
    pub fn act(&mut self, now: u64, world: &TopicWorld, rng: &mut Rng) -> Vec<PendingRequest> {
        let mut asks = Vec::new();
        if !self.is_running(now) {
            return asks;
        }
        self.read(world, rng);
        // Commit drained partitions before releasing them.
        let mut done: Vec<_> = self
            .draining
            .iter()
            .filter(|(_, when)| **when <= now)
            .map(|(topic_partition, _)| *topic_partition)
            .collect();
        let commits = if done.is_empty() { self.commit_at <= now } else { !self.has_committed };
        if commits && self.epoch > MemberEpoch::JOIN {
            self.commit_at = now + rng.u64(200..3_000);
            asks.extend(self.commit());
        }
        if self.is_kafka && !done.is_empty() {
            let has_committed = std::mem::replace(&mut self.has_committed, true);
            if has_committed && self.commit_arrives <= now {
                self.has_committed = false;
            } else {
                done.clear();
            }
        }
        for topic_partition in done {
            self.draining.remove(&topic_partition);
            self.reading.remove(&topic_partition);
            self.sends_owned = true;
            self.next_beat = now;
        }
        if self.fetch.is_none_or(|(_, since)| now > since + GIVE_UP_MS) {
            asks.extend(self.fetch(now));
        }
        if self.beat.is_some_and(|(_, since)| now > since + GIVE_UP_MS) {
            self.beat = None;
            self.sends_owned |= self.is_kafka;
        }
        if self.beat.is_none() && self.next_beat <= now {
            self.next_beat = now + INTERVAL_MS;
            let heartbeat = self.heartbeat(self.epoch);
            self.sends_owned &= !self.is_kafka || heartbeat.owned.is_none();
            let ask = self.ask(Request::Heartbeat(heartbeat));
            self.beat = Some((ask.number, now));
            asks.push(ask);
        }
        asks
    }

    fn read(&mut self, world: &TopicWorld, rng: &mut Rng) {
        for (topic_partition, position) in &mut self.reading {
            if let (Some(position), Some(end)) = (position, world.end(*topic_partition)) {
                *position = (*position + rng.i64(0..20)).min(end);
            }
        }
    }

    fn commit(&mut self) -> Option<PendingRequest> {
        let item = |(topic_partition, position): (&TopicPartition, &Option<i64>)| {
            Some(CommitItem {
                partition: *topic_partition,
                offset: Offset::new((*position)?),
                leader_epoch: LeaderEpoch::new(0),
                metadata: String::new(),
            })
        };
        let items: Vec<_> = self.reading.iter().filter_map(item).collect();
        let member = self.member();
        let epoch = self.epoch;
        let group = GROUP.to_owned();
        let instance = None;
        let is_strict = !self.is_kafka;
        let commit = Commit { group, member, instance, epoch, is_strict, items };
        (!commit.items.is_empty()).then(|| self.ask(Request::Commit(commit)))
    }

    fn fetch(&mut self, now: u64) -> Option<PendingRequest> {
        let unknown: Vec<_> = self
            .reading
            .iter()
            .filter(|(_, p)| p.is_none())
            .map(|(topic_partition, _)| *topic_partition)
            .collect();
        if unknown.is_empty() || self.epoch <= MemberEpoch::JOIN {
            return None;
        }
        let member = self.member();
        let epoch = self.epoch;
        let fetch = FetchOffsets {
            group: GROUP.to_owned(),
            member,
            epoch,
            partitions: Some(unknown),
            requires_stable: false,
            follows_names: false,
            log_ranges: Some(thalweg_groups::LogRanges::new()),
        };
        let ask = self.ask(Request::FetchOffsets(fetch));
        self.fetch = Some((ask.number, now));
        Some(ask)
    }

    /// Processes a response.
    pub fn receive(&mut self, reply: ReplyInTransit, now: u64, world: &TopicWorld, rng: &mut Rng) {
        let PendingRequest { life, number, request, .. } = reply.ask;
        if life != self.life || !self.is_running(now) {
            return;
        }
        match (request, reply.answer) {
            (Request::Heartbeat(_), answer) => {
                if self.beat.is_none_or(|(waited, _)| waited != number) {
                    return;
                }
                self.beat = None;
                match answer {
                    Ok(ShardResponse::Heartbeat(answer)) => self.answered(answer, now, world, rng),
                    Ok(_) => panic!("another answer"),
                    Err(Some(
                        GroupError::UnknownMember { .. } | GroupError::FencedMemberEpoch { .. },
                    )) => self.start(now),
                    Err(_) => {
                        self.next_beat = now + 300;
                        self.sends_owned |= self.is_kafka;
                    }
                }
            }
            (Request::FetchOffsets(_), answer) => {
                if self.fetch.is_none_or(|(waited, _)| waited != number) {
                    return;
                }
                self.fetch = None;
                let Ok(ShardResponse::Offsets(offsets)) = answer else { return };
                for (topic_partition, offset) in offsets {
                    let committed = offset.unwrap().offset.get().max(0);
                    if let Some(position @ None) = self.reading.get_mut(&topic_partition) {
                        *position = Some(committed);
                    }
                }
            }
            _ => {}
        }
    }

    fn answered(&mut self, answer: HeartbeatAnswer, now: u64, world: &TopicWorld, rng: &mut Rng) {
        self.epoch = answer.epoch;
        self.sends_owned &= self.is_kafka;
        let Some(target) = answer.target else { return };
        let is_named = |topic_partition: &TopicPartition| {
            !self.is_kafka
                || self.reading.contains_key(topic_partition)
                || world.end(*topic_partition).is_some()
        };
        let target: BTreeSet<TopicPartition> = target
            .into_iter()
            .flat_map(|topic| {
                topic.partitions.into_iter().map(move |p| TopicPartition::new(topic.topic, p))
            })
            .filter(is_named)
            .collect();
        if self.is_kafka && std::mem::replace(&mut self.known, target.clone()) == target {
            return;
        }
        // Respond to each target with the owned partitions, so that both sides agree.
        self.sends_owned = true;
        self.next_beat = now;
        for topic_partition in self.reading.keys().copied().collect::<Vec<_>>() {
            if !target.contains(&topic_partition) {
                let when = now + rng.u64(0..=self.drain_ms_max);
                self.draining.entry(topic_partition).or_insert(when);
            }
        }
        if self.draining.keys().any(|topic_partition| !target.contains(topic_partition)) {
            self.next_beat = now + INTERVAL_MS;
        }
        for topic_partition in target {
            // Continue to read partitions that are returned before they were released.
            self.draining.remove(&topic_partition);
            if let Entry::Vacant(place) = self.reading.entry(topic_partition) {
                place.insert(None);
                // A response in transit may be from an earlier time when it read this partition.
                self.fetch = None;
            }
        }
    }
}
