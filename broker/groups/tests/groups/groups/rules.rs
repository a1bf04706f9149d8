//! The rules of groups, each tested by a few requests.

use std::sync::Arc;
use std::time::Duration;

use thalweg_groups::{
    ClientInfo, Commit, CommitItem, CommittedOffset, DeleteOffsets, DescribedGroup, FetchOffsets,
    GroupContext, GroupError, GroupOptions, GroupState, Heartbeat, HeartbeatAnswer, Request, Round,
    ShardRecord, ShardResponse, ShardState, TransactionOptions, Viewer,
};
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TopicId, TopicPartition};

use super::checks::ShardLog;
use super::sim::with_context;
use super::world::{TopicWorld, topic_partition};

/// A coordinator that gets single requests.
pub struct Tester {
    pub state: ShardState,
    pub world: TopicWorld,
    pub now: u64,
    pub log: ShardLog,
    pub options: Arc<GroupOptions>,
}

impl Tester {
    pub fn new() -> Self {
        Self::with(GroupOptions::default())
    }

    /// A coordinator at which unused offsets expire after a week.
    pub fn with_retention() -> Self {
        let offsets_retention = Some(Duration::from_hours(7 * 24));
        Self::with(GroupOptions { offsets_retention, ..GroupOptions::default() })
    }

    pub fn with(options: GroupOptions) -> Self {
        let options = Arc::new(options);
        let state = ShardState::new(Arc::clone(&options), TransactionOptions::default());
        Self { state, world: TopicWorld::default(), now: 1_000, log: ShardLog::default(), options }
    }

    pub fn topic(&mut self, name: &str, partitions: usize) -> TopicId {
        let id = self.world.create(name, partitions);
        self.world.produce(|| 1_000);
        id
    }

    fn keep(&mut self, round: Round) -> Vec<Result<ShardResponse, GroupError>> {
        self.log.append(&round.records);
        round.answers
    }

    pub fn ask(&mut self, request: Request) -> Result<ShardResponse, GroupError> {
        let round = with_context(&self.world, self.now, |m| self.state.round(vec![request], m));
        self.keep(round).remove(0)
    }

    pub fn beat(&mut self, beat: Heartbeat) -> Result<HeartbeatAnswer, GroupError> {
        match self.ask(Request::Heartbeat(beat))? {
            ShardResponse::Heartbeat(answer) => Ok(answer),
            other => panic!("{other:?}"),
        }
    }

    pub fn wait(&mut self, ms: u64) {
        self.now += ms;
        let round = with_context(&self.world, self.now, |m| self.state.tick(m, m.now));
        self.keep(round);
    }

    pub fn look(&mut self) {
        let changes = self.world.take_changes();
        let round = with_context(&self.world, self.now, |m| self.state.topics_changed(&changes, m));
        self.keep(round);
    }

    pub fn clean(&mut self) {
        let round = with_context(&self.world, self.now, |m| self.state.clean(m));
        self.keep(round);
    }

    pub fn reload(&mut self) {
        self.state = self.log.load(&self.options, false);
        let records = with_context(&self.world, self.now, |m| self.state.loaded(m).records);
        self.log.append(&records);
    }

    pub fn commit(
        &mut self,
        member: &str,
        epoch: i32,
        topic_partition: TopicPartition,
        offset: i64,
    ) -> Result<(), GroupError> {
        match self.ask(commit_by("g", member, MemberEpoch::new(epoch), topic_partition, offset))? {
            ShardResponse::Done(mut items) => items.remove(0).1,
            other => panic!("{other:?}"),
        }
    }

    pub fn committed(&mut self, topic_partition: TopicPartition) -> CommittedOffset {
        let fetch = FetchOffsets {
            group: "g".to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            partitions: Some(vec![topic_partition]),
            requires_stable: false,
            follows_names: false,
            log_ranges: Some(thalweg_groups::LogRanges::new()),
        };
        match self.ask(Request::FetchOffsets(fetch)) {
            Ok(ShardResponse::Offsets(mut offsets)) => offsets.remove(0).1.unwrap(),
            other => panic!("{other:?}"),
        }
    }

    pub fn describe(&mut self) -> Result<DescribedGroup, GroupError> {
        match self.ask(Request::Describe("g".to_owned()))? {
            ShardResponse::Described(group) => Ok(*group),
            other => panic!("{other:?}"),
        }
    }
}

pub fn commit_by(
    group: &str,
    member: &str,
    epoch: MemberEpoch,
    partition: TopicPartition,
    offset: i64,
) -> Request {
    let item = CommitItem {
        partition,
        offset: Offset::new(offset),
        leader_epoch: LeaderEpoch::new(3),
        metadata: "note".to_owned(),
    };
    let group = group.to_owned();
    let member = member.to_owned();
    Request::Commit(Commit {
        group,
        member,
        instance: None,
        epoch,
        is_strict: true,
        items: vec![item],
    })
}

pub fn heartbeat(member: &str, epoch: i32) -> Heartbeat {
    Heartbeat {
        group: "g".to_owned(),
        member: member.to_owned(),
        instance: None,
        epoch: MemberEpoch::new(epoch),
        session_timeout_ms: 10_000,
        drain_timeout_ms: 5_000,
        names: None,
        pattern: None,
        assignor: None,
        owned: None,
        client: ClientInfo::default(),
        viewer: Viewer::Unrestricted,
    }
}

pub fn join(member: &str, names: &[&str]) -> Heartbeat {
    let names = names.iter().map(|name| (*name).to_owned()).collect();
    Heartbeat { names: Some(names), owned: Some(Vec::new()), ..heartbeat(member, 0) }
}

pub fn static_join(member: &str, instance: &str) -> Heartbeat {
    Heartbeat { instance: Some(instance.to_owned()), ..join(member, &["t"]) }
}

pub fn owns(member: &str, epoch: i32, owned: &[TopicPartition]) -> Heartbeat {
    Heartbeat { owned: Some(owned.to_vec()), ..heartbeat(member, epoch) }
}

/// The partitions of a target.
pub fn target(answer: &HeartbeatAnswer) -> Option<Vec<TopicPartition>> {
    let topics = answer.target.as_ref()?.iter();
    let all = topics.flat_map(|t| t.partitions.iter().map(|p| TopicPartition::new(t.topic, *p)));
    Some(all.collect())
}

#[test]
fn partition_moves_after_its_release() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let answer = tester.beat(join("a", &["t"])).unwrap();
    assert_eq!(target(&answer), Some(vec![topic_partition(t, 0), topic_partition(t, 1)]));
    let a = answer.epoch.get();
    assert_eq!(
        target(
            &tester.beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)])).unwrap()
        ),
        None
    );
    let b = tester.beat(join("b", &["t"])).unwrap();
    assert_eq!(target(&b), Some(vec![]), "nothing is free yet");
    let answered = tester.beat(heartbeat("a", a)).unwrap();
    assert_eq!(target(&answered), Some(vec![topic_partition(t, 0)]));
    assert!(answered.epoch.get() > a);
    let still = owns("a", answered.epoch.get(), &[topic_partition(t, 0), topic_partition(t, 1)]);
    tester.beat(still).unwrap();
    assert_eq!(target(&tester.beat(owns("b", b.epoch.get(), &[])).unwrap()), None);
    assert_eq!(tester.describe().unwrap().state, GroupState::Reconciling);
    tester.beat(owns("a", answered.epoch.get(), &[topic_partition(t, 0)])).unwrap();
    let given = tester.beat(heartbeat("b", b.epoch.get())).unwrap();
    assert_eq!(target(&given), Some(vec![topic_partition(t, 1)]));
    assert_eq!(tester.describe().unwrap().state, GroupState::Stable);
}

/// A description without this partition would suggest that the group has no lag there.
#[test]
fn description_of_a_partition_being_moved() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)])).unwrap();
    tester.beat(join("b", &["t"])).unwrap();
    let a = tester.beat(heartbeat("a", a)).unwrap().epoch.get();
    tester.beat(owns("a", a, &[topic_partition(t, 0)])).unwrap();
    let described = tester.describe().unwrap().offsets;
    let owners: Vec<_> = described.iter().map(|it| (it.partition, it.owner.as_str())).collect();
    assert_eq!(owners, [(topic_partition(t, 0), "a"), (topic_partition(t, 1), "")]);
}

#[test]
pub fn old_report_does_not_confirm_a_revocation() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let late = owns("a", a, &[]);
    tester.beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)])).unwrap();
    let b = tester.beat(join("b", &["t"])).unwrap().epoch.get();
    tester.beat(heartbeat("a", a)).unwrap();
    tester.beat(late).unwrap();
    let waiting = tester.beat(heartbeat("b", b)).unwrap();
    assert_eq!(target(&waiting), Some(vec![]), "a still reads it");
}

/// Kafka's consumers report their partitions only after a change or a failed heartbeat. One that
/// never heard of a partition would not notice that it has to release it.
#[test]
pub fn lost_assignment_is_repeated_before_its_revocation() {
    let mut tester = Tester::new();
    let topic = tester.topic("t", 2);
    let range = |member| Heartbeat { assignor: Some("range".to_owned()), ..join(member, &["t"]) };
    let first = tester.beat(range("b")).unwrap();
    let second = tester.beat(range("c")).unwrap();
    let first = tester
        .beat(owns("b", first.epoch.get(), &[topic_partition(topic, 0), topic_partition(topic, 1)]))
        .unwrap();
    tester.beat(owns("b", first.epoch.get(), &[topic_partition(topic, 0)])).unwrap();
    let lost = tester.beat(heartbeat("c", second.epoch.get())).unwrap();
    assert_eq!((target(&lost), lost.epoch), (Some(vec![topic_partition(topic, 1)]), second.epoch));
    // The partitions of `b` and `c` go to `a` and `b`.
    tester.beat(range("a")).unwrap();
    let repeated = tester.beat(owns("c", second.epoch.get(), &[])).unwrap();
    assert_eq!(
        (target(&repeated), repeated.epoch),
        (target(&lost), lost.epoch),
        "a lost assignment is repeated"
    );
    // A client that cannot use a partition never reports it, and loses it all the same.
    let revoked = tester.beat(owns("c", second.epoch.get(), &[])).unwrap();
    assert!(revoked.epoch > lost.epoch, "{revoked:?}");
}

/// librdkafka ignores partitions of a topic whose name it never learned, and then has nothing to
/// release.
#[test]
fn deleted_partitions_are_released_without_a_report() {
    let mut tester = Tester::new();
    let kept = tester.topic("kept", 1);
    tester.topic("deleted", 1);
    let joined = tester.beat(join("a", &["kept", "deleted", "later"])).unwrap();
    tester.beat(owns("a", joined.epoch.get(), &[topic_partition(kept, 0)])).unwrap();
    tester.world.delete("deleted");
    let later = tester.topic("later", 1);
    tester.look();
    let revoked = tester.beat(heartbeat("a", joined.epoch.get())).unwrap();
    assert!(revoked.epoch > joined.epoch && !revoked.is_settled, "{revoked:?}");
    assert_eq!(target(&revoked), None, "the client sees no change");
    let given = tester.beat(heartbeat("a", revoked.epoch.get())).unwrap();
    assert!(
        given.is_settled && target(&given).unwrap().contains(&topic_partition(later, 0)),
        "{given:?}"
    );
}

/// The metadata of a new coordinator may be older than a topic, and targets may be older than a
/// deletion.
#[test]
fn partition_without_a_topic_has_one_owner() {
    for is_deleted in [false, true] {
        let mut tester = Tester::new();
        let t = tester.topic("t", 2);
        let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
        tester.beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)])).unwrap();
        let b = tester.beat(join("b", &["t"])).unwrap().epoch.get();
        let a = tester.beat(heartbeat("a", a)).unwrap().epoch.get();
        let topic = tester.world.topics["t"].clone();
        if is_deleted {
            tester.world.delete("t");
        } else {
            tester.world.topics.clear();
        }
        tester.beat(heartbeat("a", a)).unwrap();
        let waiting = tester.beat(heartbeat("b", b)).unwrap();
        assert_eq!(target(&waiting), Some(vec![]), "a still reads it: {is_deleted}");
        if !is_deleted {
            tester.world.topics.insert("t".to_owned(), topic);
            tester.beat(owns("a", a, &[topic_partition(t, 0)])).unwrap();
            let given = tester.beat(heartbeat("b", b)).unwrap();
            assert_eq!(target(&given), Some(vec![topic_partition(t, 1)]));
        }
    }
}

#[test]
pub fn drain_timeout_fences_the_member() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let b = tester.beat(join("b", &["t"])).unwrap().epoch.get();
    let answered = tester
        .beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)]))
        .unwrap()
        .epoch
        .get();
    for _ in 0..4 {
        tester.wait(1_000);
        tester.beat(owns("a", answered, &[topic_partition(t, 0), topic_partition(t, 1)])).unwrap();
    }
    tester.wait(1_100);
    let gone = tester.beat(heartbeat("a", answered));
    assert!(
        matches!(gone, Err(GroupError::UnknownMember { .. })),
        "the drain timeout fences: {gone:?}"
    );
    let given = tester.beat(owns("b", b, &[])).unwrap();
    assert_eq!(target(&given), Some(vec![topic_partition(t, 0), topic_partition(t, 1)]));
}

#[test]
fn fenced_member_cannot_commit() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    assert_eq!(tester.commit("a", a, topic_partition(t, 0), 5), Ok(()));
    tester.wait(10_001);
    let b = tester.beat(join("b", &["t"])).unwrap().epoch.get();
    let refused = tester.commit("a", a, topic_partition(t, 0), 9);
    assert!(matches!(refused, Err(GroupError::UnknownMember { .. })), "{refused:?}");
    assert_eq!(tester.commit("b", b, topic_partition(t, 0), 7), Ok(()));
    assert_eq!(tester.committed(topic_partition(t, 0)).offset, Offset::new(7));
}

#[test]
pub fn commit_in_an_old_epoch_can_be_retried() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.beat(join("b", &["t"])).unwrap();
    let answered = tester
        .beat(owns("a", a, &[topic_partition(t, 0), topic_partition(t, 1)]))
        .unwrap()
        .epoch
        .get();
    let stale = tester.commit("a", a, topic_partition(t, 0), 5);
    assert!(
        matches!(stale, Err(GroupError::StaleMemberEpoch { .. })),
        "an old epoch cannot commit: {stale:?}"
    );
    let future = tester.commit("a", answered + 1, topic_partition(t, 0), 5);
    assert!(matches!(future, Err(GroupError::FencedMemberEpoch { .. })), "{future:?}");
    // The member still owns a revoked partition until it has released it.
    assert_eq!(tester.commit("a", answered, topic_partition(t, 1), 5), Ok(()));
}

#[test]
fn invalid_commits_are_refused() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let refused = |tester: &mut Tester, p, offset| tester.commit("", -1, p, offset).unwrap_err();
    let beyond = refused(&mut tester, topic_partition(t, 0), 1_001);
    assert!(matches!(beyond, GroupError::OffsetBeyondEnd { .. }));
    assert_eq!(beyond.to_string(), "t:0: offset 1001 is beyond the end of the log, 1000");
    let negative = refused(&mut tester, topic_partition(t, 0), -1);
    assert!(matches!(negative, GroupError::InvalidRequest { .. }));
    assert_eq!(negative.to_string(), "group \"g\": t:0: offset -1 is below 0");
    let unknown = refused(&mut tester, topic_partition(t, 1), 0);
    assert!(matches!(unknown, GroupError::UnknownPartition { .. }));
    assert_eq!(unknown.to_string(), "t:1: the topic has no such partition");
    let nothing = topic_partition(TopicId::NONE, 0);
    assert!(matches!(refused(&mut tester, nothing, 0), GroupError::UnknownTopic { .. }));
    assert_eq!(tester.state.groups().count(), 0, "a refused commit leaves no group behind");
    let item = CommitItem {
        partition: topic_partition(t, 0),
        offset: Offset::new(1),
        leader_epoch: LeaderEpoch::new(0),
        metadata: "x".repeat(4_097),
    };
    let group = "g".to_owned();
    let member = String::new();
    let epoch = MemberEpoch::NONE;
    let items = vec![item];
    let commit = Commit { group, member, instance: None, epoch, is_strict: true, items };
    let Ok(ShardResponse::Done(items)) = tester.ask(Request::Commit(commit)) else { panic!() };
    assert!(matches!(items[0].1, Err(GroupError::MetadataTooLarge { bytes: 4_097, .. })));
}

#[test]
fn only_members_commit_to_an_active_group() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    assert_eq!(tester.commit("", -1, topic_partition(t, 0), 10), Ok(()));
    assert_eq!(tester.committed(topic_partition(t, 0)).metadata, "note");
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    match tester.commit("", -1, topic_partition(t, 0), 3) {
        Err(GroupError::NotEmpty { members, .. }) => assert!(members[0].starts_with('a')),
        other => panic!("{other:?}"),
    }
    let not_owned = tester.commit("a", a, topic_partition(t, 0), 12);
    assert_eq!(not_owned, Ok(()));
    tester.beat(heartbeat("a", -1)).unwrap();
    assert_eq!(tester.commit("", -1, topic_partition(t, 0), 3), Ok(()), "a reset");
}

#[test]
pub fn member_commits_only_owned_partitions() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let b = tester.beat(join("b", &["t"])).unwrap().epoch.get();
    let refused = tester.commit("b", b, topic_partition(t, 1), 12);
    assert!(
        matches!(refused, Err(GroupError::NotOwned { .. })),
        "only the owner commits: {refused:?}"
    );
    assert_eq!(tester.commit("a", a, topic_partition(t, 1), 12), Ok(()));
}

#[test]
fn static_member_returns_to_its_partitions() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    tester.beat(static_join("a1", "a")).unwrap();
    let b = tester.beat(static_join("b1", "b")).unwrap();
    let before = tester.describe().unwrap().rebalances;
    tester.beat(heartbeat("a1", -2)).unwrap();
    tester.wait(9_000);
    tester.beat(heartbeat("b1", b.epoch.get())).unwrap();
    let back = tester.beat(static_join("a2", "a")).unwrap();
    assert_eq!(target(&back), Some(vec![topic_partition(t, 0)]), "b got the other half");
    assert_eq!(tester.describe().unwrap().rebalances, before, "nothing was reassigned");
    let old = tester.beat(heartbeat("a1", back.epoch.get()));
    assert!(matches!(old, Err(GroupError::UnknownMember { .. })), "{old:?}");
}

#[test]
fn absent_static_member_loses_its_partitions() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 2);
    tester.beat(static_join("a1", "a")).unwrap();
    let b = tester.beat(static_join("b1", "b")).unwrap().epoch.get();
    tester.beat(heartbeat("a1", -2)).unwrap();
    tester.wait(5_000);
    tester.beat(owns("b1", b, &[topic_partition(t, 1)])).unwrap();
    tester.wait(5_001);
    let all = tester.beat(heartbeat("b1", b)).unwrap();
    assert_eq!(target(&all), Some(vec![topic_partition(t, 0), topic_partition(t, 1)]));
}

#[test]
fn static_member_with_lost_tombstones_takes_no_partition() {
    let mut tester = Tester::new();
    tester.topic("t", 1);
    tester.beat(static_join("a1", "a")).unwrap();
    tester.beat(heartbeat("a1", -2)).unwrap();
    tester.wait(10_001);
    tester.beat(join("b", &["t"])).unwrap();
    tester.log.records.retain(|(_, value)| value.is_some());
    tester.reload();
    assert_eq!(target(&tester.beat(static_join("a2", "a")).unwrap()), Some(vec![]));
}

#[test]
pub fn live_instance_cannot_be_taken_over() {
    let mut tester = Tester::new();
    tester.topic("t", 2);
    tester.beat(static_join("a1", "a")).unwrap();
    let second = tester.beat(static_join("a2", "a"));
    assert!(
        matches!(second, Err(GroupError::InstanceInUse { .. })),
        "a live instance stays: {second:?}"
    );
    tester.wait(10_001);
    tester.beat(static_join("a2", "a")).unwrap();
}

#[test]
fn patterns_follow_created_and_deleted_topics() {
    let mut tester = Tester::new();
    let one = tester.topic("logs-1", 1);
    tester.topic("other", 1);
    let pattern = Some("logs-.*".to_owned());
    let joined = tester.beat(Heartbeat { pattern, ..join("a", &[]) }).unwrap();
    assert_eq!(target(&joined), Some(vec![topic_partition(one, 0)]));
    let two = tester.topic("logs-2", 1);
    tester.look();
    let answered = tester.beat(owns("a", joined.epoch.get(), &[topic_partition(one, 0)])).unwrap();
    assert_eq!(target(&answered), Some(vec![topic_partition(one, 0), topic_partition(two, 0)]));
    tester.world.delete("logs-1");
    tester.look();
    let answered = tester
        .beat(owns("a", answered.epoch.get(), &[topic_partition(one, 0), topic_partition(two, 0)]))
        .unwrap();
    assert_eq!(target(&answered), Some(vec![topic_partition(two, 0)]));
}

#[test]
pub fn offsets_expire_after_the_group_is_empty() {
    let mut tester = Tester::with(GroupOptions {
        offsets_retention: Some(Duration::from_secs(100)),
        offsets_retention_overrides: vec![("other*".to_owned(), Duration::from_secs(1))],
        ..GroupOptions::default()
    });
    let t = tester.topic("t", 1);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.commit("a", a, topic_partition(t, 0), 5).unwrap();
    for _ in 0..100 {
        tester.wait(2_000);
        tester.beat(heartbeat("a", a)).unwrap();
        tester.clean();
    }
    assert_eq!(
        tester.committed(topic_partition(t, 0)).offset,
        Offset::new(5),
        "a live group keeps its offsets"
    );
    tester.beat(heartbeat("a", -1)).unwrap();
    tester.wait(99_000);
    tester.clean();
    assert_eq!(tester.committed(topic_partition(t, 0)).offset, Offset::new(5));
    tester.wait(2_000);
    let paused = with_context(&tester.world, tester.now, |context| {
        tester.state.clean(&GroupContext { uncertainty_ms: None, ..*context })
    });
    assert_eq!(paused.records, [], "nothing expires by a clock that may be wrong");
    let delayed = with_context(&tester.world, tester.now, |context| {
        tester.state.clean(&GroupContext { uncertainty_ms: Some(6_000), ..*context })
    });
    assert_eq!(delayed.records, [], "the offsets are too old only by the later time");
    let cut_off = with_context(&tester.world, tester.now, |context| {
        tester.state.clean(&GroupContext { has_current_lease: false, ..*context })
    });
    assert_eq!(cut_off.records, [], "the topic may be in the trash by now");
    tester.clean();
    assert_eq!(tester.committed(topic_partition(t, 0)), CommittedOffset::NONE);
    assert_eq!(tester.state.groups().count(), 0, "nothing is left of the group");
}

#[test]
fn offsets_are_deleted_with_their_topic() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    tester.commit("", -1, topic_partition(t, 0), 5).unwrap();
    tester.world.delete("t");
    tester.clean();
    assert_eq!(
        tester.committed(topic_partition(t, 0)).offset,
        Offset::new(5),
        "the metadata may lag behind"
    );
    tester.now += 60_000;
    tester.clean();
    assert_eq!(tester.state.groups().count(), 0);
}

#[test]
fn offsets_outlast_a_loss_of_metadata() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    tester.commit("", -1, topic_partition(t, 0), 5).unwrap();
    tester.world.topics.remove("t");
    tester.world.may_be_incomplete = true;
    tester.clean();
    tester.now += 60_000;
    tester.clean();
    assert_eq!(tester.committed(topic_partition(t, 0)).offset, Offset::new(5));
}

#[test]
fn empty_groups_are_removed() {
    let mut tester = Tester::new();
    tester.topic("t", 1);
    for number in 0..1_000 {
        let member = format!("m-{number}");
        let group = format!("g-{number}");
        tester.beat(Heartbeat { group: group.clone(), ..join(&member, &["t"]) }).unwrap();
        tester.beat(Heartbeat { group, ..heartbeat(&member, -1) }).unwrap();
    }
    assert_eq!(tester.state.groups().count(), 0);
    assert_eq!(tester.log.load(&tester.options, true).groups().count(), 0);
}

#[test]
fn groups_and_members_are_limited() {
    let options = GroupOptions { members_max: 3, groups_max: 2, ..GroupOptions::default() };
    let mut tester = Tester::with(options);
    tester.topic("t", 1);
    for member in ["a", "b", "c"] {
        tester.beat(join(member, &["t"])).unwrap();
    }
    let full = tester.beat(join("d", &["t"]));
    assert!(matches!(full, Err(GroupError::GroupFull { members: 3, .. })), "{full:?}");
    tester.beat(Heartbeat { group: "h".to_owned(), ..join("a", &["t"]) }).unwrap();
    let many = tester.beat(Heartbeat { group: "i".to_owned(), ..join("a", &["t"]) });
    assert!(matches!(many, Err(GroupError::TooManyGroups { groups: 2, .. })), "{many:?}");
    assert_eq!(tester.describe().unwrap().members.len(), 3, "other members are unchanged");
}

#[test]
fn invalid_heartbeats_are_explained() {
    let mut tester = Tester::new();
    tester.topic("t", 1);
    let mut code = |beat: Heartbeat| format!("{:?}", tester.beat(beat).unwrap_err().code());
    assert_eq!(code(Heartbeat { group: String::new(), ..join("a", &["t"]) }), "InvalidGroup");
    assert_eq!(code(Heartbeat { group: "x".repeat(32_768), ..join("a", &["t"]) }), "InvalidGroup");
    assert_eq!(code(join("", &["t"])), "InvalidRequest");
    assert_eq!(code(join("a", &["no/name"])), "InvalidRequest");
    assert_eq!(code(heartbeat("a", 0)), "InvalidRequest");
    assert_eq!(code(heartbeat("a", -7)), "InvalidRequest");
    assert_eq!(code(Heartbeat { session_timeout_ms: 1, ..join("a", &["t"]) }), "InvalidRequest");
    assert_eq!(
        code(Heartbeat { assignor: Some("x".to_owned()), ..join("a", &["t"]) }),
        "InvalidRequest"
    );
    let pattern = Some("(".to_owned());
    assert_eq!(code(Heartbeat { pattern, ..join("a", &[]) }), "InvalidPattern");
    assert_eq!(code(heartbeat("a", 3)), "UnknownMember");
    assert_eq!(tester.state.groups().count(), 0);
}

#[test]
fn active_groups_cannot_be_deleted() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 1);
    let u = tester.topic("u", 1);
    tester.commit("", -1, topic_partition(u, 0), 2).unwrap();
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    tester.commit("a", a, topic_partition(t, 0), 1).unwrap();
    let refused = tester.ask(Request::Delete("g".to_owned()));
    assert!(matches!(refused, Err(GroupError::NotEmpty { .. })), "{refused:?}");
    let partitions = vec![topic_partition(t, 0), topic_partition(u, 0)];
    let delete = DeleteOffsets { group: "g".to_owned(), partitions };
    let Ok(ShardResponse::Done(items)) = tester.ask(Request::DeleteOffsets(delete)) else {
        panic!()
    };
    let subscribed = items[0].1.as_ref().unwrap_err();
    assert!(matches!(subscribed, GroupError::Subscribed { .. }));
    let answered = "group \"g\" has members and is subscribed to topic t; stop them first";
    assert_eq!(subscribed.to_string(), answered);
    assert_eq!(items[1].1, Ok(()));
    tester.beat(heartbeat("a", -1)).unwrap();
    assert_eq!(tester.ask(Request::Delete("g".to_owned())), Ok(ShardResponse::Deleted));
    let unknown = tester.ask(Request::Delete("g".to_owned()));
    assert!(matches!(unknown, Err(GroupError::UnknownGroup { .. })));
    assert_eq!(tester.log.load(&tester.options, true).groups().count(), 0);
}

#[test]
fn load_restarts_sessions_without_a_rebalance() {
    let mut tester = Tester::new();
    let t = tester.topic("t", 4);
    let a = tester.beat(join("a", &["t"])).unwrap().epoch.get();
    let all = [
        topic_partition(t, 0),
        topic_partition(t, 1),
        topic_partition(t, 2),
        topic_partition(t, 3),
    ];
    tester.beat(owns("a", a, &all)).unwrap();
    tester.wait(9_000);
    let before = tester.state.stored();
    tester.reload();
    assert_eq!(tester.state.stored(), before);
    tester.wait(9_000);
    tester.beat(owns("a", a, &all)).unwrap();
    assert!(!before.iter().any(|record| matches!(record, ShardRecord::Offset(..))));
}

/// An incomplete round may leave a member without its epoch. It must be removed, because its
/// partitions go to another member.
#[test]
fn incomplete_member_is_removed_by_the_load() {
    let mut tester = Tester::new();
    tester.topic("t", 2);
    tester.beat(join("a", &["t"])).unwrap();
    let member = "a".into();
    tester.log.append(&[ShardRecord::Current("g".into(), member, None)]);
    tester.reload();
    assert_eq!(tester.state.groups().count(), 0);
}

#[test]
fn members_choose_the_assignor() {
    let mut tester = Tester::new();
    tester.topic("t", 2);
    tester.beat(join("a", &["t"])).unwrap();
    assert_eq!(tester.describe().unwrap().assignor, "sticky");
    tester.beat(Heartbeat { assignor: Some("range".to_owned()), ..join("b", &["t"]) }).unwrap();
    assert_eq!(tester.describe().unwrap().assignor, "range");
}
