//! The rules of classic groups, each tested by a few requests. Names say what the client does.

mod mixed;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use thalweg_groups::{
    ClassicHeartbeat, ClientInfo, Commit, CommitItem, ConnectionNumber, DeleteOffsets,
    DescribedGroup, GroupContext, GroupError, GroupKind, GroupOptions, GroupState, JoinGroup,
    Joined, LeaveGroup, Leaver, MemberProtocol, PendingId, Request, Round, ShardResponse,
    ShardState, SyncGroup, Synced, TransactionOptions, TransactionalCommit,
};
use thalweg_protocol::{
    ErrorCode, GroupEpoch, LeaderEpoch, MemberEpoch, Offset, ProducerEpoch, ProducerId,
    ProducerPair, TopicId, TransactionNumber,
};

use super::client::{decode, encode};
use crate::groups::checks::ShardLog;
use crate::groups::rules::{heartbeat as native_heartbeat, join as native_join};
use crate::groups::sim::with_context;
use crate::groups::world::{TopicWorld, topic_partition};

type Outcome = Result<ShardResponse, GroupError>;

/// A coordinator that gets single requests.
struct Tester {
    state: ShardState,
    world: TopicWorld,
    topic: TopicId,
    now: u64,
    log: ShardLog,
    options: Arc<GroupOptions>,
    completed: BTreeMap<PendingId, Outcome>,
}

impl Tester {
    fn new() -> Self {
        Self::with(GroupOptions { initial_delay: Duration::ZERO, ..GroupOptions::default() })
    }

    fn with(options: GroupOptions) -> Self {
        let options = Arc::new(options);
        let mut world = TopicWorld::default();
        let topic = world.create("t", 4);
        let state = ShardState::new(Arc::clone(&options), TransactionOptions::default());
        let log = ShardLog::default();
        Self { state, world, topic, now: 1_000, log, options, completed: BTreeMap::new() }
    }

    fn keep(&mut self, round: Round) -> Vec<Outcome> {
        self.log.append(&round.records);
        for (id, outcome) in round.completed {
            assert!(self.completed.insert(id, outcome).is_none(), "{id:?} is completed twice");
        }
        round.answers
    }

    fn ask(&mut self, request: Request) -> Outcome {
        let round = with_context(&self.world, self.now, |c| self.state.round(vec![request], c));
        self.keep(round).remove(0)
    }

    /// Asks, and returns the response even if it came after all joins of the round.
    fn answer(&mut self, request: Request) -> Outcome {
        match self.ask(request)? {
            ShardResponse::Pending(id) => self.response(id),
            answer => Ok(answer),
        }
    }

    fn response(&mut self, id: PendingId) -> Outcome {
        self.completed.remove(&id).unwrap_or_else(|| panic!("{id:?} is still pending"))
    }

    fn pending(&mut self, request: Request) -> PendingId {
        match self.ask(request) {
            Ok(ShardResponse::Pending(id)) if !self.completed.contains_key(&id) => id,
            other => panic!("not pending: {other:?}"),
        }
    }

    fn joined(&mut self, id: PendingId) -> Joined {
        match self.response(id) {
            Ok(ShardResponse::Joined(joined)) => joined,
            other => panic!("{other:?}"),
        }
    }

    fn join(&mut self, join: JoinGroup) -> Joined {
        match self.answer(Request::Join(Box::new(join))) {
            Ok(ShardResponse::Joined(joined)) => joined,
            other => panic!("{other:?}"),
        }
    }

    fn begin_join(&mut self, join: JoinGroup) -> PendingId {
        self.pending(Request::Join(Box::new(join)))
    }

    fn refused(&mut self, join: JoinGroup) -> GroupError {
        self.ask(Request::Join(Box::new(join))).unwrap_err()
    }

    fn sync(&mut self, member: &Joined, assignments: Vec<(String, Bytes)>) -> Synced {
        match self.answer(sync(member, assignments)) {
            Ok(ShardResponse::Synced(synced)) => synced,
            other => panic!("{other:?}"),
        }
    }

    fn beat(&mut self, member: &Joined) -> Result<(), GroupError> {
        self.ask(heartbeat(member)).map(|_| ())
    }

    fn wait(&mut self, ms: u64) {
        self.now += ms;
        let round = with_context(&self.world, self.now, |c| self.state.tick(c, c.now));
        self.keep(round);
    }

    fn abandon(&mut self, id: PendingId) {
        let round = with_context(&self.world, self.now, |c| self.state.abandon(&[id], c));
        self.keep(round);
    }

    fn reload(&mut self) {
        self.state = self.log.load(&self.options, true);
        let records = with_context(&self.world, self.now, |c| self.state.loaded(c).records);
        self.log.append(&records);
    }

    fn describe(&mut self) -> DescribedGroup {
        match self.ask(Request::Describe("g".to_owned())) {
            Ok(ShardResponse::Described(group)) => *group,
            other => panic!("{other:?}"),
        }
    }

    fn commit_of(&self, member: &str, generation: i32, offset: i64) -> Commit {
        let item = CommitItem {
            partition: topic_partition(self.topic, 0),
            offset: Offset::new(offset),
            leader_epoch: LeaderEpoch::new(3),
            metadata: "note".to_owned(),
        };
        Commit {
            group: "g".to_owned(),
            member: member.to_owned(),
            instance: None,
            epoch: MemberEpoch::new(generation),
            is_strict: false,
            items: vec![item],
        }
    }

    fn commit(&mut self, member: &str, generation: i32, offset: i64) -> Result<(), GroupError> {
        self.done(Request::Commit(self.commit_of(member, generation, offset)))
    }

    fn commit_in_transaction(&mut self, commit: Commit) -> Result<(), GroupError> {
        let pair = ProducerPair { id: ProducerId::new(1), epoch: ProducerEpoch::new(0) };
        let permit = TransactionNumber::new(1);
        let connection = ConnectionNumber(1);
        let commit = TransactionalCommit { commit, pair, permit, connection };
        self.done(Request::CommitInTransaction(Box::new(commit)))
    }

    /// The result for the first partition of a request.
    fn done(&mut self, request: Request) -> Result<(), GroupError> {
        match self.ask(request)? {
            ShardResponse::Done(mut items) => items.remove(0).1,
            other => panic!("{other:?}"),
        }
    }

    fn leave(&mut self, member: &str, instance: Option<&str>) -> Result<(), GroupError> {
        let instance = instance.map(str::to_owned);
        let members = vec![Leaver { member: member.to_owned(), instance }];
        match self.ask(Request::Leave(LeaveGroup { group: "g".to_owned(), members }))? {
            ShardResponse::Left(mut left) => left.remove(0),
            other => panic!("{other:?}"),
        }
    }

    /// A stable group of a leader with partition 0 and a follower with partition 1.
    fn two(&mut self, first: JoinGroup, second: JoinGroup) -> (Joined, Joined) {
        let leader = self.join(first.clone());
        let second = self.begin_join(second);
        let again = JoinGroup { member: leader.member, ..first };
        let leader = self.join(again);
        let follower = self.joined(second);
        assert_eq!((leader.members.len(), follower.members.len()), (2, 0));
        let parts = vec![
            (leader.member.clone(), encode(leader.generation.get(), &[0])),
            (follower.member.clone(), encode(leader.generation.get(), &[1])),
        ];
        self.sync(&leader, parts);
        self.sync(&follower, Vec::new());
        (leader, follower)
    }
}

fn subscription(topics: &[&str]) -> Bytes {
    let mut bytes = vec![0, 0, 0, 0, 0, u8::try_from(topics.len()).unwrap()];
    for topic in topics {
        bytes.extend([0, u8::try_from(topic.len()).unwrap()]);
        bytes.extend(topic.as_bytes());
    }
    bytes.extend([0xff; 4]);
    bytes.into()
}

fn protocol(name: &str, topics: &[&str]) -> MemberProtocol {
    MemberProtocol { name: name.to_owned(), subscription: subscription(topics) }
}

/// The join of a new member by an old client, which is admitted at once.
fn join(id: &str) -> JoinGroup {
    JoinGroup {
        group: "g".to_owned(),
        member: String::new(),
        new_member: id.to_owned(),
        instance: None,
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![protocol("range", &["t"])],
        learns_id: false,
        can_skip_assignment: false,
        client: ClientInfo::default(),
    }
}

fn rejoin(member: &Joined) -> JoinGroup {
    JoinGroup { member: member.member.clone(), ..join("unused") }
}

fn static_join(id: &str, instance: &str) -> JoinGroup {
    JoinGroup { instance: Some(instance.to_owned()), learns_id: true, ..join(id) }
}

fn sync(member: &Joined, assignments: Vec<(String, Bytes)>) -> Request {
    Request::Sync(SyncGroup {
        group: "g".to_owned(),
        generation: member.generation,
        member: member.member.clone(),
        instance: None,
        protocol_type: Some(member.protocol_type.clone()),
        protocol: Some(member.protocol.clone()),
        assignments,
    })
}

fn heartbeat(member: &Joined) -> Request {
    Request::ClassicHeartbeat(ClassicHeartbeat {
        group: "g".to_owned(),
        generation: member.generation,
        member: member.member.clone(),
        instance: None,
    })
}

#[test]
fn new_member_joins_again_with_the_id_it_gets() {
    let mut tester = Tester::new();
    let first = JoinGroup { learns_id: true, ..join("a") };
    assert_eq!(
        tester.ask(Request::Join(Box::new(first.clone()))),
        Ok(ShardResponse::MemberId("a".to_owned()))
    );
    let joined = tester.join(JoinGroup { member: "a".to_owned(), ..first });
    assert_eq!((joined.member.as_str(), joined.leader.as_str()), ("a", "a"));
    assert_eq!(joined.generation, GroupEpoch::new(1));
}

#[test]
fn slow_new_member_keeps_its_id_for_a_session() {
    let mut tester = Tester::new();
    let first = JoinGroup { learns_id: true, ..join("a") };
    tester.ask(Request::Join(Box::new(first.clone()))).unwrap();
    tester.wait(9_900);
    tester.join(JoinGroup { member: "a".to_owned(), ..first.clone() });
    let late = JoinGroup { new_member: "b".to_owned(), ..first };
    tester.ask(Request::Join(Box::new(late.clone()))).unwrap();
    tester.wait(10_000);
    let refused = tester.refused(JoinGroup { member: "b".to_owned(), ..late });
    assert_eq!(refused.code(), ErrorCode::UnknownMember);
}

/// Otherwise each member that starts would cost the others one more rebalance.
#[test]
fn rebalance_waits_for_members_that_have_only_an_id() {
    let mut tester = Tester::new();
    let other = JoinGroup { learns_id: true, ..join("b") };
    tester.ask(Request::Join(Box::new(other.clone()))).unwrap();
    let first = tester.begin_join(join("a"));
    let other = tester.join(JoinGroup { member: "b".to_owned(), ..other });
    assert_eq!(tester.joined(first).generation, other.generation);
}

#[test]
fn first_rebalance_waits_for_more_members() {
    let mut tester = Tester::with(GroupOptions::default());
    let first = tester.begin_join(join("a"));
    tester.wait(2_000);
    let second = tester.begin_join(join("b"));
    tester.wait(2_000);
    assert!(tester.completed.is_empty(), "each new member extends the wait");
    tester.wait(1_000);
    let first = tester.joined(first);
    let second = tester.joined(second);
    assert_eq!((first.generation.get(), second.generation.get()), (1, 1));
    tester.begin_join(join("c"));
    tester.begin_join(rejoin(&first));
    tester.ask(Request::Join(Box::new(rejoin(&second)))).unwrap();
    assert_eq!(tester.completed.len(), 3, "later rebalances do not wait");
}

#[test]
fn only_the_leader_gets_the_members() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    let members: Vec<&str> = leader.members.iter().map(|member| member.member.as_str()).collect();
    assert_eq!(members, ["a", "b"]);
    assert_eq!(leader.members[0].subscription, subscription(&["t"]), "not one byte differs");
    assert_eq!(follower.leader, "a");
}

#[test]
fn followers_wait_for_the_leaders_assignment() {
    let mut tester = Tester::new();
    let leader = tester.join(join("a"));
    let follower = tester.begin_join(join("b"));
    let leader = tester.join(rejoin(&leader));
    let follower = tester.joined(follower);
    let waiting = tester.pending(sync(&follower, Vec::new()));
    assert_eq!(tester.describe().state, GroupState::Reconciling);
    let part = Bytes::from_static(b"any bytes");
    tester.sync(&leader, vec![("b".to_owned(), part.clone()), ("gone".to_owned(), part.clone())]);
    let Ok(ShardResponse::Synced(synced)) = tester.response(waiting) else { panic!() };
    assert_eq!((synced.assignment, synced.protocol.as_str()), (part.clone(), "range"));
    assert_eq!(tester.sync(&follower, Vec::new()).assignment, part, "it may ask again");
}

#[test]
fn omitted_member_gets_an_assignment_that_can_be_parsed() {
    let mut tester = Tester::new();
    let leader = tester.join(join("a"));
    assert_eq!(decode(&tester.sync(&leader, Vec::new()).assignment), (None, Vec::new()));
    let mut tester = Tester::new();
    let worker = JoinGroup { protocol_type: "connect".to_owned(), ..join("a") };
    let leader = tester.join(worker);
    assert_eq!(tester.sync(&leader, Vec::new()).assignment, Bytes::new());
}

#[test]
pub fn heartbeats_commits_and_syncs_in_each_state() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    let generation = leader.generation.get();
    // Stable
    assert_eq!(tester.beat(&follower), Ok(()));
    assert_eq!(tester.commit("b", generation, 5), Ok(()));
    // PreparingRebalance: members save their progress before they join again.
    let rebalancing = GroupError::Rebalancing { group: "g".to_owned() };
    let first = tester.begin_join(rejoin(&leader));
    assert_eq!(tester.beat(&follower), Err(rebalancing.clone()));
    assert_eq!(tester.answer(sync(&follower, Vec::new())), Err(rebalancing.clone()));
    assert_eq!(tester.commit("b", generation, 6), Ok(()));
    // CompletingRebalance
    let follower = tester.join(rejoin(&follower));
    let leader = tester.joined(first);
    assert_eq!(tester.beat(&follower), Ok(()));
    assert_eq!(tester.commit("b", generation + 1, 7), Err(rebalancing));
    assert_eq!(
        tester.commit("b", generation, 7).unwrap_err().code(),
        ErrorCode::IllegalGeneration,
        "an old generation cannot commit"
    );
    tester.sync(&leader, Vec::new());
    assert_eq!(tester.commit("b", generation + 1, 7), Ok(()));
}

#[test]
fn session_is_renewed_during_a_rebalance() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    tester.begin_join(rejoin(&leader));
    for _ in 0..3 {
        tester.wait(7_000);
        assert_eq!(tester.beat(&follower).unwrap_err().code(), ErrorCode::RebalanceInProgress);
    }
    // The leader has sent no heartbeat: its join is pending.
    assert_eq!(tester.join(rejoin(&follower)).generation, GroupEpoch::new(3));
}

#[test]
fn wrong_claims_get_their_own_error() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), join("b"));
    let mut other = leader.clone();
    other.generation = GroupEpoch::new(1);
    assert_eq!(tester.beat(&other).unwrap_err().code(), ErrorCode::IllegalGeneration);
    other.member = "c".to_owned();
    assert_eq!(tester.beat(&other).unwrap_err().code(), ErrorCode::UnknownMember);
    assert_eq!(tester.commit("", -1, 5).unwrap_err().code(), ErrorCode::GroupNotEmpty);
    let unlike = JoinGroup { protocols: vec![protocol("sticky", &["t"])], ..join("c") };
    assert_eq!(tester.refused(unlike).code(), ErrorCode::GroupKind);
    let unlike = JoinGroup { protocol_type: "connect".to_owned(), ..join("c") };
    assert_eq!(tester.refused(unlike).code(), ErrorCode::GroupKind);
    for session_timeout_ms in [5_999, 1_800_001] {
        let refused = tester.refused(JoinGroup { session_timeout_ms, ..join("c") });
        assert_eq!(refused.code(), ErrorCode::InvalidSessionTimeout);
    }
    assert_eq!(tester.beat(&leader), Ok(()), "nothing has changed");
}

#[test]
fn protocol_that_most_members_prefer_is_chosen() {
    let mut tester = Tester::new();
    let with = |id: &str, names: &[&str]| {
        let protocols = names.iter().map(|name| protocol(name, &["t"])).collect();
        JoinGroup { protocols, ..join(id) }
    };
    let first = tester.join(with("a", &["range", "sticky", "own"]));
    assert_eq!(first.protocol, "range");
    tester.begin_join(with("b", &["sticky", "range"]));
    tester.begin_join(with("c", &["other", "sticky", "range"]));
    let again = JoinGroup { member: "a".to_owned(), ..with("a", &["own", "range", "sticky"]) };
    assert_eq!(tester.join(again).protocol, "sticky");
}

#[test]
fn follower_that_missed_its_response_causes_no_rebalance() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    let again = tester.join(rejoin(&follower));
    assert_eq!(again.generation, follower.generation);
    assert_eq!(tester.beat(&leader), Ok(()));
    // The leader joins again when a topic has grown.
    tester.begin_join(rejoin(&leader));
    assert!(tester.beat(&follower).is_err());
}

#[test]
fn member_with_another_subscription_causes_a_rebalance() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    let protocols = vec![protocol("range", &["t", "u"])];
    tester.begin_join(JoinGroup { protocols, ..rejoin(&follower) });
    assert_eq!(tester.beat(&leader).unwrap_err().code(), ErrorCode::RebalanceInProgress);
}

#[test]
fn member_that_does_not_join_again_is_removed() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    let waiting = tester.begin_join(rejoin(&leader));
    for _ in 0..3 {
        tester.wait(9_000);
        assert!(tester.beat(&follower).is_err());
    }
    assert!(tester.completed.is_empty());
    tester.wait(3_000);
    assert_eq!(tester.joined(waiting).members.len(), 1);
    assert_eq!(tester.beat(&follower).unwrap_err().code(), ErrorCode::UnknownMember);
}

#[test]
fn leader_that_does_not_assign_is_removed() {
    let mut tester = Tester::new();
    let leader = tester.join(join("a"));
    let follower = tester.begin_join(join("b"));
    let leader = tester.join(rejoin(&leader));
    let follower = tester.joined(follower);
    let waiting = tester.pending(sync(&follower, Vec::new()));
    for _ in 0..4 {
        tester.wait(7_500);
        let _ = tester.beat(&leader);
    }
    assert_eq!(tester.response(waiting).unwrap_err().code(), ErrorCode::RebalanceInProgress);
    assert_eq!(tester.join(rejoin(&follower)).leader, "b");
}

#[test]
fn silent_member_expires_and_the_others_rebalance() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), join("b"));
    tester.wait(6_000);
    assert_eq!(tester.beat(&leader), Ok(()));
    tester.wait(4_000);
    assert!(tester.beat(&leader).is_err());
    assert_eq!(tester.join(rejoin(&leader)).members.len(), 1);
}

#[test]
fn static_member_returns_without_a_rebalance() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), static_join("b", "one"));
    // Its subscription also names the partitions that its old process owned.
    let mut bytes = subscription(&["t"]).to_vec();
    bytes.extend(b"owned partitions");
    let protocols = vec![MemberProtocol { name: "range".to_owned(), subscription: bytes.into() }];
    let client = ClientInfo { name: "restarted".to_owned(), host: "new-host".to_owned() };
    let back = JoinGroup { session_timeout_ms: 300_000, protocols, ..static_join("c", "one") };
    let back = tester.join(JoinGroup { client, ..back });
    assert_eq!((back.generation, back.member.as_str()), (follower.generation, "c"));
    assert_eq!(decode(&tester.sync(&back, Vec::new()).assignment).1, [1]);
    assert_eq!(tester.beat(&leader), Ok(()));
    let fenced = heartbeat(&follower);
    let Request::ClassicHeartbeat(fenced) = fenced else { panic!() };
    let fenced = ClassicHeartbeat { instance: Some("one".to_owned()), ..fenced };
    let fenced = tester.ask(Request::ClassicHeartbeat(fenced)).unwrap_err();
    assert_eq!(fenced.code(), ErrorCode::InstanceInUse);
    assert_eq!(tester.describe().members[1].session_timeout_ms, 300_000, "the new one applies");
    assert_eq!(tester.describe().members[1].client.host, "new-host");
    tester.reload();
    assert_eq!(tester.describe().members[1].client.host, "new-host", "it is stored");
    assert_eq!(decode(&tester.sync(&back, Vec::new()).assignment).1, [1]);
}

#[test]
fn static_leader_returns_and_keeps_the_assignment() {
    for can_skip_assignment in [true, false] {
        let mut tester = Tester::new();
        let (_, follower) = tester.two(static_join("a", "one"), join("b"));
        let back = JoinGroup { can_skip_assignment, ..static_join("c", "one") };
        let back = tester.join(back);
        assert_eq!(back.skips_assignment, can_skip_assignment);
        // An older client must not think that it leads, because it would assign again.
        assert_eq!(back.leader == "c", can_skip_assignment);
        assert_eq!(decode(&tester.sync(&back, Vec::new()).assignment).1, [0]);
        assert_eq!(tester.beat(&follower), Ok(()));
    }
}

#[test]
fn static_member_returns_with_other_topics() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), static_join("b", "one"));
    let protocols = vec![protocol("range", &["t", "u"])];
    tester.begin_join(JoinGroup { protocols, ..static_join("c", "one") });
    assert!(tester.beat(&leader).is_err());
    let next = tester.join(rejoin(&leader));
    let ids: Vec<&str> = next.members.iter().map(|member| member.member.as_str()).collect();
    assert_eq!(ids, ["a", "c"]);
}

#[test]
fn newer_process_with_the_same_instance_id_wins() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), static_join("b", "one"));
    let protocols = vec![protocol("range", &["t", "u"])];
    let old = tester.begin_join(JoinGroup { protocols, ..static_join("c", "one") });
    let new = tester.begin_join(static_join("d", "one"));
    assert_eq!(tester.response(old).unwrap_err().code(), ErrorCode::InstanceInUse);
    tester.join(rejoin(&leader));
    assert_eq!(tester.joined(new).member, "d");
}

#[test]
fn absent_static_member_keeps_its_place_for_a_session() {
    let mut tester = Tester::new();
    let away = JoinGroup { session_timeout_ms: 60_000, ..static_join("b", "one") };
    let (leader, _) = tester.two(join("a"), away);
    let waiting = tester.begin_join(rejoin(&leader));
    tester.wait(30_000);
    let leader = tester.joined(waiting);
    assert_eq!(leader.members.len(), 2, "the leader assigns partitions to it");
    tester.sync(&leader, Vec::new());
    for _ in 0..3 {
        tester.wait(9_000);
        assert_eq!(tester.beat(&leader), Ok(()));
    }
    tester.wait(3_000);
    assert_eq!(tester.beat(&leader).unwrap_err().code(), ErrorCode::RebalanceInProgress);
}

#[test]
fn static_member_leaves_by_its_instance_id() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), static_join("b", "one"));
    assert_eq!(tester.leave("", Some("two")).unwrap_err().code(), ErrorCode::UnknownMember);
    assert_eq!(tester.leave("a", Some("one")).unwrap_err().code(), ErrorCode::InstanceInUse);
    assert_eq!(tester.leave("", Some("one")), Ok(()));
    assert!(tester.beat(&leader).is_err());
    assert_eq!(tester.leave("a", None), Ok(()));
    assert_eq!(tester.state.groups().count(), 0, "a group without members and offsets is removed");
}

#[test]
fn lost_connection_withdraws_a_join() {
    let mut tester = Tester::new();
    let leader = tester.join(join("a"));
    let ghost = tester.begin_join(join("b"));
    tester.abandon(ghost);
    // Nobody knows the id of the other member, so the rebalance does not wait for it.
    assert_eq!(tester.join(rejoin(&leader)).members.len(), 1);
    // A member that knows its id can return.
    let known = JoinGroup { learns_id: true, ..join("c") };
    tester.ask(Request::Join(Box::new(known.clone()))).unwrap();
    let known = JoinGroup { member: "c".to_owned(), ..known };
    let lost = tester.begin_join(known.clone());
    tester.abandon(lost);
    let leader = tester.begin_join(rejoin(&leader));
    tester.join(known);
    assert_eq!(tester.joined(leader).members.len(), 2);
}

#[test]
fn empty_group_takes_the_kind_of_the_next_member() {
    let mut tester = Tester::new();
    assert_eq!(tester.commit("", -1, 5), Ok(()));
    let member = tester.join(join("a"));
    tester.sync(&member, Vec::new());
    let native = || Request::Heartbeat(native_join("n", &["t"]));
    tester.leave("a", None).unwrap();
    assert_eq!(tester.describe().state, GroupState::Empty);
    let Ok(ShardResponse::Heartbeat(beat)) = tester.ask(native()) else { panic!() };
    assert!(beat.epoch.get() > member.generation.get(), "epochs continue");
    let described = tester.describe();
    assert_eq!((described.kind, described.offsets.len()), (GroupKind::Consumer, 4));
    assert_eq!(described.offsets[0].committed.offset, Offset::new(5), "offsets stay");
    tester.ask(Request::Heartbeat(native_heartbeat("n", -1))).unwrap();
    let again = tester.join(join("a"));
    assert!(again.generation.get() > beat.epoch.get());
    tester.reload();
    assert_eq!(tester.describe().kind, GroupKind::Classic);
}

#[test]
fn group_continues_after_a_reload_in_each_state() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    // Stable
    tester.reload();
    assert_eq!(tester.beat(&leader), Ok(()));
    assert_eq!(decode(&tester.sync(&follower, Vec::new()).assignment).1, [1]);
    // PreparingRebalance: a member has left, and its partition must not stay without an owner.
    tester.leave("a", None).unwrap();
    tester.reload();
    assert_eq!(tester.beat(&follower).unwrap_err().code(), ErrorCode::RebalanceInProgress);
    let follower = tester.join(rejoin(&follower));
    assert_eq!(follower.leader, "b");
    // CompletingRebalance
    tester.reload();
    assert_eq!(tester.describe().state, GroupState::Reconciling);
    let generation = follower.generation.get();
    let part = vec![("b".to_owned(), encode(generation, &[0, 1]))];
    assert_eq!(decode(&tester.sync(&follower, part).assignment).1, [0, 1]);
}

/// As kafka-go and kafkajs do while the broker is away.
#[test]
fn client_that_dropped_its_id_continues_within_a_session() {
    for dropped in [1, 2] {
        let mut tester = Tester::new();
        let (leader, _) = tester.two(join("a"), join("b"));
        tester.reload();
        let successor = tester.begin_join(join("c"));
        tester.begin_join(if dropped == 1 { rejoin(&leader) } else { join("d") });
        tester.wait(6_666);
        assert!(tester.completed.is_empty());
        tester.wait(1);
        assert_eq!(tester.joined(successor).generation.get(), leader.generation.get() + 1);
    }
}

#[test]
fn absent_static_member_is_not_replaced_by_a_new_one() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), static_join("b", "i"));
    tester.reload();
    tester.begin_join(join("c"));
    tester.begin_join(rejoin(&leader));
    tester.wait(9_999);
    assert!(tester.completed.is_empty());
}

#[test]
fn member_without_a_clear_successor_keeps_its_session() {
    type Case = fn(&mut Tester, &Joined) -> JoinGroup;
    fn from(name: &str, host: &str) -> JoinGroup {
        JoinGroup { client: ClientInfo { name: name.into(), host: host.into() }, ..join("c") }
    }
    let cases: [(&str, Case); 4] = [
        ("another name", |_, _| from("other", "")),
        ("another address", |_, _| from("", "other")),
        ("a static member joins", |_, _| static_join("c", "instance")),
        ("it has reconnected", |tester, follower| {
            tester.beat(follower).unwrap();
            join("c")
        }),
    ];
    for (name, case) in cases {
        let mut tester = Tester::new();
        let (leader, follower) = tester.two(join("a"), join("b"));
        tester.reload();
        let new = case(&mut tester, &follower);
        tester.begin_join(new);
        tester.begin_join(rejoin(&leader));
        tester.wait(9_999);
        assert_eq!(tester.join(rejoin(&follower)).member, "b", "{name}");
    }
}

#[test]
fn one_new_member_replaces_neither_of_two_absent_ones() {
    let mut tester = Tester::new();
    let (leader, follower) = tester.two(join("a"), join("b"));
    tester.reload();
    tester.begin_join(join("c"));
    tester.wait(9_999);
    tester.begin_join(rejoin(&follower));
    assert_eq!(tester.join(rejoin(&leader)).members.len(), 3);
}

/// After a crash between two batches of one round, some members have an assignment that nobody
/// knows.
#[test]
pub fn half_of_an_assignment_is_replaced() {
    let mut tester = Tester::new();
    let leader = tester.join(join("a"));
    let follower = tester.begin_join(join("b"));
    let leader = tester.join(rejoin(&leader));
    let follower = tester.joined(follower);
    let generation = leader.generation.get();
    let parts = |first: i32, second: i32| {
        vec![
            ("a".to_owned(), encode(generation, &[first])),
            ("b".to_owned(), encode(generation, &[second])),
        ]
    };
    tester.sync(&leader, parts(0, 1));
    tester.log.records.pop();
    tester.reload();
    let waiting = tester.pending(sync(&follower, Vec::new()));
    assert_eq!(
        decode(&tester.sync(&leader, parts(1, 0)).assignment).1,
        [1],
        "a torn assignment is replaced"
    );
    let Ok(ShardResponse::Synced(synced)) = tester.response(waiting) else { panic!() };
    assert_eq!(decode(&synced.assignment).1, [0]);
}

#[test]
fn sizes_of_groups_are_limited() {
    let options =
        GroupOptions { initial_delay: Duration::ZERO, members_max: 2, ..GroupOptions::default() };
    let mut tester = Tester::with(options);
    tester.join(join("a"));
    let new = JoinGroup { learns_id: true, ..join("b") };
    tester.ask(Request::Join(Box::new(new))).unwrap();
    assert_eq!(tester.refused(join("c")).code(), ErrorCode::GroupFull, "reserved ids count, too");
    let large = MemberProtocol { name: "range".to_owned(), subscription: vec![0; 600_000].into() };
    let refused = tester.refused(JoinGroup { protocols: vec![large], ..join("c") });
    assert!(refused.to_string().contains("600000 bytes"), "{refused}");
}

/// Clients wait and try again after this error.
#[test]
fn memory_of_all_groups_is_limited() {
    let mut tester = Tester::new();
    let round = with_context(&tester.world, tester.now, |context| {
        let context = GroupContext { classic_bytes_elsewhere: 256 * 1024 * 1024, ..*context };
        tester.state.round(vec![Request::Join(Box::new(join("a")))], &context)
    });
    assert_eq!(tester.keep(round).remove(0).unwrap_err().code(), ErrorCode::Overloaded);
    tester.join(join("a"));
}

#[test]
fn description_reads_the_bytes_of_consumers() {
    let mut tester = Tester::new();
    let (leader, _) = tester.two(join("a"), join("b"));
    let described = tester.describe();
    assert_eq!(
        (described.assignor.as_str(), described.protocol_type.as_str()),
        ("range", "consumer")
    );
    let owners: Vec<&str> = described.offsets.iter().map(|offset| offset.owner.as_str()).collect();
    assert_eq!(owners, ["a", "b", "", ""]);
    assert_eq!(described.members[0].subscription.names, ["t"]);
    let classic = described.members[0].classic.as_ref().unwrap();
    assert_eq!(classic.assignment, encode(leader.generation.get(), &[0]));
    let delete =
        DeleteOffsets { group: "g".to_owned(), partitions: vec![topic_partition(tester.topic, 0)] };
    let Ok(ShardResponse::Done(deleted)) = tester.ask(Request::DeleteOffsets(delete)) else {
        panic!()
    };
    assert!(deleted[0].1.is_err(), "members read the topic");
    // Workers of another type may send any bytes.
    let mut tester = Tester::new();
    let protocols =
        vec![MemberProtocol { name: "v1".to_owned(), subscription: Bytes::from_static(b"?") }];
    let worker = JoinGroup { protocol_type: "connect".to_owned(), protocols, ..join("a") };
    let worker = tester.join(worker);
    tester.sync(&worker, vec![("a".to_owned(), Bytes::from_static(b"??"))]);
    assert_eq!(tester.describe().offsets.len(), 0);
}

#[test]
fn transaction_commits_offsets_during_a_rebalance() {
    let mut tester = Tester::new();
    tester.join(join("a"));
    let plain = tester.commit("a", 1, 5);
    assert!(matches!(plain, Err(GroupError::Rebalancing { .. })), "{plain:?}");
    assert_eq!(tester.commit_in_transaction(tester.commit_of("a", 1, 5)), Ok(()));
    tester.begin_join(join("b"));
    assert_eq!(tester.commit_in_transaction(tester.commit_of("a", 1, 6)), Ok(()));
}

#[test]
fn transaction_of_an_earlier_generation_commits_no_offset() {
    let mut tester = Tester::new();
    tester.two(join("a"), join("b"));
    let written = tester.state.stored();
    let earlier = tester.commit_in_transaction(tester.commit_of("a", 1, 5));
    assert!(matches!(earlier, Err(GroupError::WrongGeneration { .. })), "{earlier:?}");
    let unknown = tester.commit_in_transaction(tester.commit_of("c", 2, 5));
    assert!(matches!(unknown, Err(GroupError::UnknownMember { .. })), "{unknown:?}");
    assert_eq!(tester.state.stored(), written);
    assert_eq!(tester.commit_in_transaction(tester.commit_of("a", 2, 5)), Ok(()));
    // Older clients name no member.
    assert_eq!(tester.commit_in_transaction(tester.commit_of("", -1, 6)), Ok(()));
}

#[test]
fn transaction_of_a_replaced_instance_commits_no_offset() {
    let mut tester = Tester::new();
    let first = tester.join(static_join("a", "i"));
    tester.sync(&first, vec![(first.member.clone(), encode(1, &[0]))]);
    let second = tester.join(static_join("b", "i"));
    let [replaced, current] = [first, second].map(|it| Commit {
        instance: Some("i".to_owned()),
        ..tester.commit_of(&it.member, it.generation.get(), 5)
    });
    let refused = tester.commit_in_transaction(replaced);
    assert!(matches!(refused, Err(GroupError::FencedInstance { .. })), "{refused:?}");
    assert_eq!(tester.commit_in_transaction(current), Ok(()));
}

#[test]
fn only_offsets_of_former_topics_expire_with_members() {
    type Change = fn(&mut Tester, JoinGroup);
    let cases: [(&str, bool, Change); 5] = [
        ("left", false, |tester, other| drop(tester.join(other))),
        ("unknown protocol", true, |tester, other| {
            tester.join(JoinGroup { protocol_type: "connect".to_owned(), ..other });
        }),
        ("assigned without a subscription", true, |tester, other| {
            let leader = tester.join(other);
            tester.sync(&leader, vec![("a".to_owned(), encode(1, &[0]))]);
        }),
        ("a reader is joining", true, |tester, other| {
            tester.join(other);
            tester.begin_join(join("b"));
        }),
        ("pending", true, |tester, other| {
            tester.join(other);
            tester.commit_in_transaction(tester.commit_of("", -1, 6)).unwrap();
        }),
    ];
    for (name, is_kept, change) in cases {
        let mut tester = Tester::with(GroupOptions {
            initial_delay: Duration::ZERO,
            offsets_retention: Some(Duration::from_hours(7 * 24)),
            ..GroupOptions::default()
        });
        tester.world.create("other", 1);
        tester.commit("", -1, 5).unwrap();
        let protocols = vec![protocol("range", &["other"])];
        change(&mut tester, JoinGroup { protocols, ..join("a") });
        tester.now += 8 * 24 * 3_600_000;
        with_context(&tester.world, tester.now, |context| tester.state.clean(context));
        let offsets = tester.describe().offsets;
        let has_offset = offsets.iter().any(|it| it.committed.offset == Offset::new(5));
        assert_eq!(has_offset, is_kept, "{name}");
    }
}
