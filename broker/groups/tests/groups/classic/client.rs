//! A simulated consumer with the classic protocol. Knows only what the responses contain.

use std::collections::BTreeMap;

use bytes::Bytes;
use fastrand::Rng;
use thalweg_groups::{
    ClassicHeartbeat, ClientInfo, Commit, CommitItem, FetchOffsets, GroupError, JoinGroup, Joined,
    LeaveGroup, Leaver, MemberProtocol, Request, ShardResponse, SyncGroup,
};
use thalweg_protocol::{GroupEpoch, LeaderEpoch, MemberEpoch, Offset, TopicId};

use crate::groups::world::topic_partition;

pub const GROUP: &str = "g";
pub const SESSION_MS: u32 = 2_000;
pub const REBALANCE_MS: u32 = 3_000;
const INTERVAL_MS: u64 = 500;

/// The next thing that a client does or waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClassicStep {
    Join,
    /// Fetch its assignment, and send these ones if it leads.
    Sync(Vec<(String, Bytes)>),
    /// Send heartbeats and commits.
    Work,
}

/// A request in transit.
#[derive(Clone, Debug)]
pub struct Ask {
    pub client: usize,
    /// The client's connection. Responses to an old one are lost.
    pub connection: u64,
    /// The number of the client's last request for offsets. Responses to earlier ones are outdated.
    fetches: u64,
    pub request: Request,
}

/// The response to an [`Ask`]. `None` means that the coordinator is loading.
#[derive(Clone, Debug)]
pub struct ClassicReply {
    pub ask: Ask,
    pub answer: Result<ShardResponse, Option<GroupError>>,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they change independently")]
pub struct ClassicClient {
    pub place: usize,
    pub instance: Option<String>,
    /// Whether it speaks a version in which new members learn their id first.
    learns_id: bool,
    topic: TopicId,
    pub member: String,
    pub generation: i32,
    pub step: ClassicStep,
    /// Its partitions with their positions, if known.
    pub reading: BTreeMap<i32, Option<i64>>,
    pub connection: u64,
    /// Whether a request for the current step is pending.
    is_waiting: bool,
    is_fetching: bool,
    fetches: u64,
    next_beat: u64,
    commit_at: u64,
    pub paused_until: u64,
    pub is_up: bool,
    ids: u64,
}

impl ClassicClient {
    pub fn new(place: usize, instance: Option<String>, learns_id: bool, topic: TopicId) -> Self {
        Self {
            place,
            instance,
            learns_id,
            topic,
            member: String::new(),
            generation: -1,
            step: ClassicStep::Join,
            reading: BTreeMap::new(),
            connection: 0,
            is_waiting: false,
            is_fetching: false,
            fetches: 0,
            next_beat: 0,
            commit_at: 0,
            paused_until: 0,
            is_up: false,
            ids: 0,
        }
    }

    /// The name under which it owns partitions: static members keep theirs after a restart.
    pub fn owner(&self) -> String {
        self.instance.clone().unwrap_or_else(|| self.member.clone())
    }

    pub fn start(&mut self) {
        self.is_up = true;
        self.reset();
    }

    pub const fn is_running(&self, now: u64) -> bool {
        self.is_up && self.paused_until <= now
    }

    /// Forgets its membership.
    fn reset(&mut self) {
        self.member.clear();
        self.join_again();
    }

    fn join_again(&mut self) {
        self.step = ClassicStep::Join;
        self.generation = -1;
        self.reading.clear();
        self.is_waiting = false;
        self.is_fetching = false;
        self.fetches += 1;
    }

    /// Opens a new connection. Repeats the request of the current step.
    pub fn reconnect(&mut self) {
        self.connection += 1;
        self.is_waiting = false;
        self.is_fetching = false;
    }

    fn ask(&self, request: Request) -> Ask {
        let client = self.place;
        let connection = self.connection;
        let fetches = self.fetches;
        Ask { client, connection, fetches, request }
    }

    pub fn leave(&mut self) -> Ask {
        let by_instance = self.instance.is_some();
        let member = if by_instance { String::new() } else { self.member.clone() };
        let leaver = Leaver { member, instance: self.instance.clone() };
        let leave = LeaveGroup { group: GROUP.to_owned(), members: vec![leaver] };
        self.is_up = false;
        self.ask(Request::Leave(leave))
    }

    /// The requests that are due.
    pub fn act(&mut self, now: u64, rng: &mut Rng) -> Vec<Ask> {
        let mut asks = Vec::new();
        if !self.is_running(now) {
            return asks;
        }
        if !self.is_waiting {
            let request = match &self.step {
                ClassicStep::Join => Some(self.join()),
                ClassicStep::Sync(assignments) => Some(self.sync(assignments.clone())),
                ClassicStep::Work => (self.next_beat <= now).then(|| self.heartbeat()),
            };
            if let Some(request) = request {
                self.is_waiting = true;
                self.next_beat = now + INTERVAL_MS;
                asks.push(self.ask(request));
            }
        }
        if self.step != ClassicStep::Work {
            return asks;
        }
        for position in self.reading.values_mut().flatten() {
            *position += rng.i64(0..20);
        }
        if self.reading.values().any(Option::is_none) && !self.is_fetching {
            self.is_fetching = true;
            asks.push(self.ask(self.fetch()));
        }
        if self.commit_at <= now {
            self.commit_at = now + rng.u64(200..2_000);
            asks.push(self.ask(self.commit()));
        }
        asks
    }

    fn join(&mut self) -> Request {
        self.ids += 1;
        Request::Join(Box::new(JoinGroup {
            group: GROUP.to_owned(),
            member: self.member.clone(),
            new_member: format!("m-{}-{}", self.place, self.ids),
            instance: self.instance.clone(),
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: REBALANCE_MS,
            protocol_type: "consumer".to_owned(),
            protocols: vec![MemberProtocol {
                name: "range".to_owned(),
                subscription: subscription(),
            }],
            learns_id: self.learns_id,
            can_skip_assignment: self.learns_id,
            client: ClientInfo::default(),
        }))
    }

    fn sync(&self, assignments: Vec<(String, Bytes)>) -> Request {
        Request::Sync(SyncGroup {
            group: GROUP.to_owned(),
            generation: GroupEpoch::new(self.generation),
            member: self.member.clone(),
            instance: self.instance.clone(),
            protocol_type: None,
            protocol: Some("range".to_owned()),
            assignments,
        })
    }

    fn heartbeat(&self) -> Request {
        Request::ClassicHeartbeat(ClassicHeartbeat {
            group: GROUP.to_owned(),
            generation: GroupEpoch::new(self.generation),
            member: self.member.clone(),
            instance: self.instance.clone(),
        })
    }

    fn fetch(&self) -> Request {
        let partitions = self.reading.keys().map(|partition| self.at(*partition)).collect();
        Request::FetchOffsets(FetchOffsets {
            group: GROUP.to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            partitions: Some(partitions),
            requires_stable: false,
            follows_names: false,
            log_ranges: Some(thalweg_groups::LogRanges::new()),
        })
    }

    fn commit(&self) -> Request {
        let item = |(partition, position): (&i32, &Option<i64>)| {
            Some(CommitItem {
                partition: self.at(*partition),
                offset: Offset::new((*position)?),
                leader_epoch: LeaderEpoch::new(0),
                metadata: String::new(),
            })
        };
        Request::Commit(Commit {
            group: GROUP.to_owned(),
            member: self.member.clone(),
            instance: self.instance.clone(),
            epoch: MemberEpoch::new(self.generation),
            is_strict: false,
            items: self.reading.iter().filter_map(item).collect(),
        })
    }

    /// A commit for partition 0 that no member sends.
    pub fn commit_from_outside(&self) -> Request {
        Request::Commit(Commit {
            group: GROUP.to_owned(),
            member: String::new(),
            instance: None,
            epoch: MemberEpoch::NONE,
            is_strict: false,
            items: vec![CommitItem {
                partition: self.at(0),
                offset: Offset::ZERO,
                leader_epoch: LeaderEpoch::new(0),
                metadata: String::new(),
            }],
        })
    }

    fn at(&self, partition: i32) -> thalweg_protocol::TopicPartition {
        topic_partition(self.topic, usize::try_from(partition).unwrap())
    }

    /// Processes a response.
    pub fn receive(&mut self, reply: &ClassicReply, partitions: i32, rng: &mut Rng) {
        match (&reply.ask.request, &reply.answer) {
            (Request::Commit(_) | Request::Leave(_), _) => {}
            (Request::FetchOffsets(_), _) if reply.ask.fetches != self.fetches => {}
            (Request::FetchOffsets(_), answer) => {
                self.is_fetching = false;
                let Ok(ShardResponse::Offsets(offsets)) = answer else { return };
                for (topic_partition, offset) in offsets {
                    let committed = offset.as_ref().unwrap().offset.get().max(0);
                    if let Some(position @ None) =
                        self.reading.get_mut(&topic_partition.partition.get())
                    {
                        *position = Some(committed);
                    }
                }
            }
            (_, Ok(ShardResponse::MemberId(id))) => {
                self.is_waiting = false;
                self.member.clone_from(id);
            }
            (_, Ok(ShardResponse::Joined(joined))) => self.joined(joined, partitions, rng),
            (_, Ok(ShardResponse::Synced(synced))) => {
                self.is_waiting = false;
                self.step = ClassicStep::Work;
                let (_, partitions) = decode(&synced.assignment);
                self.reading = partitions.into_iter().map(|partition| (partition, None)).collect();
            }
            (_, Ok(_) | Err(None)) => self.is_waiting = false,
            (_, Err(Some(GroupError::UnknownMember { .. }))) => self.reset(),
            (_, Err(Some(GroupError::FencedInstance { .. }))) => self.is_up = false,
            (_, Err(Some(GroupError::Rebalancing { .. } | GroupError::WrongGeneration { .. }))) => {
                self.join_again();
            }
            (request, Err(Some(other))) => panic!("{request:?}: {other}"),
        }
    }

    fn joined(&mut self, joined: &Joined, partitions: i32, rng: &mut Rng) {
        self.is_waiting = false;
        self.member.clone_from(&joined.member);
        self.generation = joined.generation.get();
        let count = joined.members.len();
        // Each computation differs, as with a sticky assignor: two for one generation must not mix.
        let first = rng.usize(..count.max(1));
        let part = |(place, member): (usize, &thalweg_groups::JoinedMember)| {
            let owns =
                |partition: &i32| (usize::try_from(*partition).unwrap() + first) % count == place;
            let owned: Vec<i32> = (0..partitions).filter(owns).collect();
            (member.member.clone(), encode(self.generation, &owned))
        };
        let assigns = !joined.skips_assignment;
        let members = joined.members.iter().enumerate().filter(|_| assigns);
        self.step = ClassicStep::Sync(members.map(part).collect());
    }
}

fn subscription() -> Bytes {
    Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\xff\xff\xff\xff")
}

/// A consumer's assignment, with its generation as user data.
pub fn encode(generation: i32, partitions: &[i32]) -> Bytes {
    let mut bytes = b"\0\0\0\0\0\x01\0\x01t".to_vec();
    bytes.extend(u32::try_from(partitions.len()).unwrap().to_be_bytes());
    bytes.extend(partitions.iter().flat_map(|partition| partition.to_be_bytes()));
    bytes.extend(4_i32.to_be_bytes());
    bytes.extend(generation.to_be_bytes());
    bytes.into()
}

/// The generation and the partitions of an assignment. One that the broker made has no generation.
pub fn decode(assignment: &Bytes) -> (Option<i32>, Vec<i32>) {
    let number = |from: usize| i32::from_be_bytes(assignment[from..from + 4].try_into().unwrap());
    if number(2) == 0 {
        return (None, Vec::new());
    }
    let count = usize::try_from(number(9)).unwrap();
    let partitions = (0..count).map(|place| number(13 + 4 * place)).collect();
    (Some(number(13 + 4 * count + 4)), partitions)
}
