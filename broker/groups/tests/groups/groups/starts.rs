//! Where members continue without a usable commit. Each case runs in both protocols.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use thalweg_groups::{
    ClientConnection, ClientInfo, Commit, CommitItem, CommittedOffset, ConnectionNumber,
    DeleteOffsets, FetchOffsets, GroupContext, GroupError, GroupOptions, Heartbeat, JoinGroup,
    LeaveGroup, Leaver, LogRange, LogRanges, MemberProtocol, Request, Round, ShardRecord,
    ShardResponse, ShardState, SyncGroup,
};
use thalweg_harness::histories::{self, GuaranteeResult};
use thalweg_harness::totals;
use thalweg_protocol::codec::Writer;
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TopicPartition};
use thalweg_runtime::Monotonic;

use super::rules::{Tester, heartbeat, join};
use super::sim::with_context;
use super::world::topic_partition;

const DAY_MS: u64 = 86_400_000;
const NONE: i64 = -1;
/// Stands for the error after which a client asks again.
const AGAIN: i64 = -88;

/// The only member of the group `g`, which reads the topic `t`, and the logs of that topic.
#[expect(clippy::struct_excessive_bools, reason = "independent facts about client and cluster")]
struct Reader {
    tester: Tester,
    is_classic: bool,
    /// The number of its runs, which is also that of its connection.
    run: u64,
    epoch: i32,
    /// The partitions that a cooperative member goes on reading while it joins.
    kept_partitions: usize,
    consumer_since: Option<Monotonic>,
    commits_first_position: bool,
    has_safe_defaults: bool,
    leaders_answer: bool,
    log_starts: BTreeMap<TopicPartition, i64>,
    lost: Vec<(i64, i64)>,
}

impl Reader {
    fn new(is_classic: bool) -> Self {
        let options = GroupOptions { initial_delay: Duration::ZERO, ..GroupOptions::default() };
        Self {
            tester: Tester::with(options),
            is_classic,
            run: 0,
            epoch: 0,
            kept_partitions: 0,
            consumer_since: None,
            commits_first_position: false,
            has_safe_defaults: true,
            leaders_answer: true,
            log_starts: BTreeMap::new(),
            lost: Vec::new(),
        }
    }

    /// Creates `t` with these log ends.
    fn create(&mut self, ends: &[i64]) {
        self.tester.now += 10;
        let id = self.tester.world.create("t", ends.len());
        let created = with_context(&self.tester.world, self.tester.now, |context| context.wall);
        self.tester.world.created.insert(id, created);
        *self.ends() = ends.to_vec();
        self.tester.now += 10;
        self.follow_topics();
    }

    fn grow(&mut self, ends: &[i64]) {
        let partitions = self.ends().len() + ends.len();
        self.ends().extend(ends);
        self.tester.world.grow("t", partitions);
        self.follow_topics();
    }

    fn follow_topics(&mut self) {
        let changes = self.tester.world.take_changes();
        self.step(|state, context| state.topics_changed(&changes, context));
    }

    fn ends(&mut self) -> &mut Vec<i64> {
        &mut self.tester.world.topics.get_mut("t").unwrap().ends
    }

    fn produce(&mut self, count: i64) {
        self.tester.world.produce(|| count);
    }

    fn partition(&self, index: usize) -> TopicPartition {
        topic_partition(self.tester.world.topics["t"].id, index)
    }

    fn delete_below(&mut self, index: usize, offset: i64) {
        self.log_starts.insert(self.partition(index), offset);
    }

    fn log_start(&self, partition: TopicPartition) -> i64 {
        self.log_starts.get(&partition).copied().unwrap_or(0)
    }

    fn ranges(&self, partitions: &[TopicPartition]) -> LogRanges {
        let range = |partition: &TopicPartition| {
            let high_watermark = Offset::new(self.tester.world.end(*partition)?);
            let log_start = Offset::new(self.log_start(*partition));
            Some((*partition, LogRange { log_start, high_watermark }))
        };
        partitions.iter().filter(|_| self.leaders_answer).filter_map(range).collect()
    }

    /// Runs a round as the driver does, and returns its last response.
    fn step(
        &mut self,
        round: impl FnOnce(&mut ShardState, &GroupContext<'_>) -> Round,
    ) -> Option<ShardResponse> {
        let has_safe_defaults = self.has_safe_defaults;
        let Tester { state, world, now, log, .. } = &mut self.tester;
        let mut round = with_context(world, *now, |context| {
            round(state, &GroupContext { has_safe_defaults, ..*context })
        });
        assert_eq!(state.violation(), None);
        log.append(&round.records);
        self.lost.extend(round.notices.lost_ranges.iter().map(|it| (it.first.get(), it.end.get())));
        for (group, partitions) in round.notices.wanted_ranges {
            let ranges = self.ranges(&partitions);
            let Tester { state, world, now, log, .. } = &mut self.tester;
            let noted = with_context(world, *now, |it| state.note_log_ranges(&group, &ranges, it));
            log.append(&noted.records);
        }
        let completed = round.completed.pop().map(|(_, answer)| answer);
        completed.or(round.answers.pop()).map(Result::unwrap)
    }

    fn ask_over(&mut self, connection: u64, request: Request) -> ShardResponse {
        let request = request.sent_over(|| ClientConnection {
            number: ConnectionNumber(connection),
            client: Arc::default(),
            consumer_since: self.consumer_since,
            commits_first_position: self.commits_first_position,
        });
        self.step(|state, context| state.round(vec![request], context)).unwrap()
    }

    fn ask(&mut self, request: Request) -> ShardResponse {
        self.ask_over(self.run, request)
    }

    fn member(&self) -> String {
        format!("m-{}", self.run)
    }

    fn start(&mut self) -> Vec<i64> {
        self.run += 1;
        self.epoch = 0;
        self.join("t");
        self.offsets()
    }

    /// Joins, or takes the partitions that have appeared since.
    fn join(&mut self, topic: &str) {
        let member = self.member();
        if !self.is_classic {
            let beat = Heartbeat { epoch: MemberEpoch::new(self.epoch), ..join(&member, &[topic]) };
            let beat = Heartbeat { owned: (self.epoch == 0).then(Vec::new), ..beat };
            let answer = self.ask(Request::Heartbeat(beat));
            let ShardResponse::Heartbeat(answer) = answer else { panic!("{answer:?}") };
            self.epoch = answer.epoch.get();
            return;
        }
        let kept = consumer_bytes(topic, Some(self.kept_partitions));
        // The kept partitions have the form of an assignment without its version.
        let subscription = [&consumer_bytes(topic, None)[..], &kept[2..]].concat().into();
        let answer = self.ask(Request::Join(Box::new(JoinGroup {
            group: "g".to_owned(),
            member: if self.epoch == 0 { String::new() } else { member.clone() },
            new_member: member.clone(),
            instance: None,
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 10_000,
            protocol_type: "consumer".to_owned(),
            protocols: vec![MemberProtocol { name: "range".to_owned(), subscription }],
            learns_id: false,
            can_skip_assignment: false,
            client: ClientInfo::default(),
        })));
        let ShardResponse::Joined(joined) = answer else { panic!("{answer:?}") };
        self.epoch = joined.generation.get();
        let partitions = self.tester.world.topics.get(topic).map_or(0, |it| it.ends.len());
        self.ask(Request::Sync(SyncGroup {
            group: "g".to_owned(),
            member: member.clone(),
            instance: None,
            generation: joined.generation,
            protocol_type: None,
            protocol: None,
            assignments: vec![(member, consumer_bytes(topic, Some(partitions)))],
        }));
    }

    fn stop(&mut self) {
        let member = self.member();
        self.ask(if self.is_classic {
            let members = vec![Leaver { member, instance: None }];
            Request::Leave(LeaveGroup { group: "g".to_owned(), members })
        } else {
            Request::Heartbeat(heartbeat(&member, -1))
        });
    }

    fn commit(&mut self, index: usize, offset: i64) {
        let item = CommitItem {
            partition: self.partition(index),
            offset: Offset::new(offset),
            leader_epoch: LeaderEpoch::FIRST,
            metadata: String::new(),
        };
        self.ask(Request::Commit(Commit {
            group: "g".to_owned(),
            member: self.member(),
            instance: None,
            epoch: MemberEpoch::new(self.epoch),
            is_strict: false,
            items: vec![item],
        }));
    }

    /// The offsets of all partitions, asked for without a member id, as librdkafka does.
    fn offsets_over(&mut self, connection: u64) -> Vec<i64> {
        let fetched = self.fetch(connection, Some(self.tester.world.all()));
        fetched.into_iter().map(|(_, offset)| offset).collect()
    }

    fn fetch(
        &mut self,
        connection: u64,
        partitions: Option<Vec<TopicPartition>>,
    ) -> Vec<(TopicPartition, i64)> {
        let mut fetch = FetchOffsets {
            group: "g".to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            partitions,
            requires_stable: true,
            follows_names: true,
            log_ranges: None,
        };
        loop {
            match self.ask_over(connection, Request::FetchOffsets(fetch.clone())) {
                ShardResponse::NeedsLogRanges(wanted) if fetch.log_ranges.is_none() => {
                    fetch.log_ranges = Some(self.ranges(&wanted));
                }
                ShardResponse::Offsets(offsets) => {
                    let offset = |result| match result {
                        Ok(CommittedOffset { offset, .. }) => offset.get(),
                        Err(GroupError::UnknownLogStart { .. }) => AGAIN,
                        Err(error) => panic!("{error}"),
                    };
                    return offsets
                        .into_iter()
                        .map(|(key, result)| (key, offset(result)))
                        .collect();
                }
                other => panic!("{other:?}"),
            }
        }
    }

    fn offsets(&mut self) -> Vec<i64> {
        self.offsets_over(self.run)
    }

    /// The offsets that a tool gets, which has the member's client id and address.
    fn listed(&mut self) -> Vec<i64> {
        self.offsets_over(u64::MAX)
    }

    /// The offsets of all partitions according to a tool that names none of them.
    fn listed_in_full(&mut self) -> Vec<i64> {
        let listed: BTreeMap<_, _> = self.fetch(u64::MAX, None).into_iter().collect();
        self.tester.world.all().iter().map(|it| listed.get(it).copied().unwrap_or(NONE)).collect()
    }

    fn described(&mut self) -> Vec<TopicPartition> {
        self.tester.describe().unwrap().offsets.iter().map(|it| it.partition).collect()
    }

    fn tick(&mut self) {
        self.step(|state, context| state.tick(context, context.now));
    }

    fn pass_days(&mut self, days: u64) {
        self.tester.now += days * DAY_MS;
        self.step(ShardState::clean);
    }
}

/// A subscription to one topic, or an assignment of its first partitions.
fn consumer_bytes(topic: &str, partitions: Option<usize>) -> Bytes {
    let mut writer = Writer::new();
    writer.u16(0);
    writer.count(1);
    writer.text(topic);
    if let Some(partitions) = partitions {
        writer.count(partitions);
        (0..partitions).for_each(|index| writer.count(index));
    }
    writer.u32(u32::MAX);
    writer.into_bytes()
}

fn in_both_protocols(case: fn(Reader)) {
    case(Reader::new(true));
    case(Reader::new(false));
}

#[test]
fn quiet_partition_is_read_after_a_restart_and_nine_days() {
    in_both_protocols(|mut reader| {
        reader.create(&[0, 0, 50]);
        assert_eq!(reader.start(), [0, 0, NONE]);
        reader.produce(1);
        reader.commit(0, 1);
        reader.stop();
        reader.produce(100);
        reader.pass_days(9);
        reader.tester.reload();
        assert_eq!(reader.listed(), [1, NONE, NONE]);
        assert_eq!(reader.start(), [1, 0, NONE], "the last partition has older records");
        assert_eq!(reader.listed(), [1, NONE, NONE]);
    });
}

#[test]
fn start_applies_once_the_older_records_are_deleted() {
    in_both_protocols(|mut reader| {
        reader.create(&[0, 50, 50, 50]);
        reader.start();
        reader.commit(0, 0);
        reader.stop();
        reader.produce(100);
        for (index, log_start) in [(1, 49), (2, 50), (3, 60)] {
            reader.delete_below(index, log_start);
        }
        assert_eq!(reader.start(), [0, NONE, 50, 60]);
        assert_eq!(reader.lost, [(50, 60)]);
    });
}

#[test]
fn added_partition_is_read_from_its_first_record() {
    in_both_protocols(|mut reader| {
        reader.create(&[50]);
        reader.start();
        reader.grow(&[100]);
        reader.join("t");
        assert_eq!(reader.offsets(), [NONE, 0], "the group runs, and has not committed");
        reader.commit(0, 50);
        reader.stop();
        reader.grow(&[100]);
        reader.tester.reload();
        assert_eq!(reader.start(), [50, 0, 0]);
    });
}

#[test]
fn awaited_topic_is_read_from_its_first_record() {
    in_both_protocols(|mut reader| {
        reader.start();
        reader.pass_days(9);
        reader.create(&[100, 100]);
        reader.join("t");
        assert_eq!(reader.offsets(), [0, 0]);
    });
}

#[test]
fn age_of_a_classic_consumer_shows_that_it_has_waited() {
    for (connects_first, notice_ms, expected) in
        [(true, 300_000, 0), (false, 300_000, NONE), (true, DAY_MS, NONE)]
    {
        let mut reader = Reader::new(true);
        let before = Monotonic::from_ms(reader.tester.now);
        reader.create(&[100]);
        let after = Monotonic::from_ms(reader.tester.now);
        reader.consumer_since = Some(if connects_first { before } else { after });
        reader.tester.now += notice_ms;
        assert_eq!(reader.start(), [expected], "{connects_first} {notice_ms}");
    }
}

#[test]
fn mirror_and_restored_topic_get_no_start() {
    in_both_protocols(|mut reader| {
        reader.create(&[100]);
        let id = reader.partition(0).topic;
        reader.tester.world.put_into_trash("t");
        reader.follow_topics();
        reader.start();
        reader.tester.world.restore(id, "t");
        reader.follow_topics();
        reader.join("t");
        assert_eq!(reader.offsets(), [NONE]);
    });
    in_both_protocols(|mut reader| {
        let id = reader.tester.world.create("t", 2);
        reader.tester.world.mirrors.insert(id);
        assert_eq!(reader.start(), [NONE, NONE]);
        reader.commit(0, 0);
        reader.stop();
        reader.produce(100);
        reader.tester.world.mirrors.clear();
        assert_eq!(reader.start(), [0, NONE], "the copied records are older than the group");
    });
}

#[test]
fn start_serves_one_assignment_until_the_first_commit() {
    in_both_protocols(|mut reader| {
        reader.create(&[0]);
        assert_eq!(reader.start(), [0]);
        reader.produce(100);
        assert_eq!(reader.offsets(), [0], "the same assignment");
        reader.tester.reload();
        assert_eq!(reader.offsets(), [NONE], "the new coordinator does not know the assignment");
        reader.stop();
        assert_eq!(reader.tester.state.stored(), [], "the group has ended");
        assert_eq!(reader.start(), [NONE]);
    });
    let mut reader = Reader::new(true);
    reader.create(&[0]);
    reader.start();
    reader.produce(100);
    reader.join("t");
    assert_eq!(reader.offsets(), [NONE], "the next generation");
}

#[test]
fn assignment_uses_a_start_up_even_if_its_member_seeks() {
    let mut reader = Reader::new(true);
    reader.create(&[0]);
    reader.run = 1;
    reader.join("t");
    reader.produce(100);
    reader.join("t");
    assert_eq!(reader.offsets(), [NONE]);
}

#[test]
fn listing_after_a_cooperative_rebalance_gets_the_commits() {
    let mut reader = Reader::new(true);
    reader.create(&[0, 0]);
    reader.start();
    reader.commit(0, 0);
    reader.kept_partitions = 2;
    reader.join("t");
    assert_eq!(reader.listed(), [0, NONE]);
}

#[test]
fn library_that_commits_its_first_position_gets_no_offset() {
    in_both_protocols(|mut reader| {
        reader.commits_first_position = true;
        reader.create(&[0, 0]);
        assert_eq!(reader.start(), [NONE, NONE]);
        reader.ends()[1] = 5;
        assert_eq!(reader.offsets(), [NONE, 0], "unless it would skip records");
    });
}

#[test]
fn commit_below_the_log_start_continues_there() {
    in_both_protocols(|mut reader| {
        reader.create(&[1_000, 1_000]);
        reader.start();
        reader.commit(0, 5);
        reader.commit(1, NONE);
        reader.stop();
        reader.delete_below(0, 10);
        reader.delete_below(1, 10);
        assert_eq!(reader.start(), [10, NONE]);
        assert_eq!(reader.listed(), [5, NONE]);
        reader.delete_below(0, 12);
        assert_eq!(reader.offsets(), [12, NONE]);
        assert_eq!(reader.offsets(), [12, NONE]);
        assert_eq!(reader.lost, [(5, 10), (10, 12)]);
        reader.tester.world.wants_errors = true;
        assert_eq!(reader.offsets(), [5, NONE]);
    });
}

#[test]
fn member_is_recognised_on_a_new_connection() {
    in_both_protocols(|mut reader| {
        reader.create(&[0]);
        reader.run = 1;
        reader.join("t");
        assert_eq!(reader.offsets_over(2), [0], "before it has asked over its own connection");
        reader.tester.now += 60_000;
        assert_eq!(reader.offsets_over(2), [NONE]);
        reader.commit(0, 0);
        reader.produce(9);
        reader.delete_below(0, 3);
        reader.tester.reload();
        assert_eq!(reader.offsets_over(2), [3], "at a new coordinator");
    });
}

#[test]
fn member_waits_a_minute_for_a_silent_leader() {
    in_both_protocols(|mut reader| {
        reader.create(&[0, 0]);
        reader.start();
        reader.commit(0, 0);
        reader.stop();
        reader.produce(100);
        reader.delete_below(0, 5);
        reader.leaders_answer = false;
        assert_eq!(reader.start(), [AGAIN, AGAIN]);
        reader.leaders_answer = true;
        assert_eq!(reader.offsets(), [5, 0]);
        reader.leaders_answer = false;
        assert_eq!(reader.offsets(), [AGAIN, AGAIN]);
        reader.tester.now += 60_000;
        assert_eq!(reader.offsets(), [0, 0]);
    });
}

#[test]
fn deleted_offsets_take_the_starts_along() {
    in_both_protocols(|mut reader| {
        reader.create(&[0, 0, 0]);
        reader.start();
        reader.commit(0, 0);
        reader.commit(1, 0);
        reader.stop();
        reader.grow(&[0]);
        reader.produce(100);
        let partitions = (1..4).map(|index| reader.partition(index)).collect();
        reader.ask(Request::DeleteOffsets(DeleteOffsets { group: "g".to_owned(), partitions }));
        assert_eq!(reader.listed_in_full(), [0, NONE, NONE, NONE]);
        assert_eq!(reader.start(), [0, NONE, NONE, NONE]);
    });
}

#[test]
fn starts_stay_after_the_group_has_left_their_topic() {
    let mut reader = Reader::new(true);
    reader.create(&[0, 0]);
    reader.start();
    reader.commit(0, 0);
    reader.tester.world.create("u", 1);
    reader.join("u");
    reader.produce(100);
    reader.pass_days(30);
    reader.join("t");
    assert_eq!(reader.offsets()[..2], [0, 0]);
}

#[test]
fn tools_see_an_idle_topic_until_the_group_leaves_it() {
    let mut reader = Reader::new(false);
    reader.create(&[0]);
    reader.tester.world.create("u", 1);
    let all = reader.tester.world.all();
    reader.run = 1;
    let joined = reader.ask(Request::Heartbeat(join("m-1", &["t", "u"])));
    let ShardResponse::Heartbeat(joined) = joined else { panic!("{joined:?}") };
    reader.epoch = joined.epoch.get();
    assert_eq!(reader.listed_in_full(), [NONE, NONE], "the group has not committed");
    reader.commit(0, 0);
    reader.stop();
    reader.produce(100);
    reader.tester.reload();
    assert_eq!(reader.listed_in_full(), [0, 0]);
    assert_eq!(reader.described(), all);
    reader.start();
    assert_eq!(reader.listed_in_full(), [0, NONE]);
    reader.stop();
    assert_eq!(reader.listed_in_full(), [0, NONE]);
    assert_eq!(reader.described(), [reader.partition(0)]);
}

#[test]
fn tools_see_a_topic_that_has_replaced_another() {
    in_both_protocols(|mut reader| {
        reader.create(&[50]);
        reader.start();
        reader.commit(0, 50);
        reader.stop();
        reader.tester.world.delete("t");
        reader.follow_topics();
        reader.create(&[100, 100]);
        assert_eq!(reader.listed_in_full(), [0, 0]);
    });
}

/// Lags and backups rely on this list, whatever the times of the records are.
#[test]
fn partition_added_during_a_stop_counts_as_unread() {
    in_both_protocols(|mut reader| {
        reader.create(&[50]);
        reader.start();
        reader.commit(0, 50);
        reader.stop();
        reader.grow(&[100]);
        let unread = reader.tester.describe().unwrap().readers.unread;
        assert_eq!(Vec::from_iter(unread), [reader.partition(1)]);
    });
}

#[test]
fn tools_see_no_start_of_a_group_that_never_had_members() {
    let mut reader = Reader::new(true);
    reader.create(&[50]);
    let partition = reader.partition(0);
    reader.tester.commit("", -1, partition, 5).unwrap();
    reader.pass_days(0);
    reader.grow(&[100]);
    assert_eq!(reader.listed_in_full(), [5, NONE]);
}

#[test]
fn nothing_new_is_stored_before_the_upgrade() {
    in_both_protocols(|mut reader| {
        reader.has_safe_defaults = false;
        reader.create(&[0, 0]);
        assert_eq!(reader.start(), [NONE, NONE]);
        reader.commit(0, 0);
        reader.pass_days(0);
        let is_new = |record: &ShardRecord| {
            use ShardRecord::{FirstRun, Start, Subscription};
            matches!(record, FirstRun(..) | Start(..) | Subscription(..))
        };
        assert!(!reader.tester.state.stored().iter().any(is_new));
        reader.has_safe_defaults = true;
        reader.pass_days(0);
        reader.stop();
        reader.produce(100);
        assert_eq!(reader.start(), [0, 0], "the running group has got its start");
    });
}

/// A running group with a commit in the first partition. The third one has older records.
fn group_before_the_upgrade(is_classic: bool) -> Reader {
    let mut reader = Reader::new(is_classic);
    reader.has_safe_defaults = false;
    reader.create(&[0, 0, 50]);
    reader.start();
    reader.commit(0, 0);
    reader
}

#[test]
fn existing_group_gets_its_starts_at_the_upgrade() {
    let upgrades: [fn(&mut Reader); 4] = [
        |reader| {
            reader.stop();
            reader.has_safe_defaults = true;
            reader.tick();
        },
        |reader| {
            reader.stop();
            reader.tester.reload();
            reader.has_safe_defaults = true;
            reader.tick();
        },
        |reader| {
            reader.has_safe_defaults = true;
            reader.stop();
        },
        |reader| {
            reader.has_safe_defaults = true;
            reader.tick();
            // These records would count as older if the group got its starts only when it stops.
            reader.produce(1);
            reader.stop();
        },
    ];
    for (case, upgrade) in upgrades.into_iter().enumerate() {
        for is_classic in [true, false] {
            let mut reader = group_before_the_upgrade(is_classic);
            upgrade(&mut reader);
            reader.produce(100);
            reader.tester.reload();
            assert_eq!(reader.listed_in_full(), [0, 0, NONE], "{case} {is_classic}");
            assert_eq!(reader.start(), [0, 0, NONE], "{case} {is_classic}");
            reader.delete_below(2, 50);
            assert_eq!(reader.offsets(), [0, 0, 50], "{case} {is_classic}");
        }
    }
}

#[test]
fn start_that_is_deleted_after_the_upgrade_stays_deleted() {
    for is_classic in [true, false] {
        let mut reader = group_before_the_upgrade(is_classic);
        reader.stop();
        reader.has_safe_defaults = true;
        reader.tick();
        assert_eq!(reader.listed_in_full(), [0, 0, NONE]);
        let partitions = vec![reader.partition(1)];
        reader.ask(Request::DeleteOffsets(DeleteOffsets { group: "g".to_owned(), partitions }));
        reader.tester.reload();
        reader.pass_days(1);
        reader.produce(100);
        assert_eq!(reader.start(), [0, NONE, NONE]);
    }
}

totals!(starts, unprovable, below_log_start);

/// A consumer that asks for the end, and commits only where it has read, runs again and again.
fn random_history(seed: u64, totals: &mut Totals) -> GuaranteeResult {
    let mut rng = Rng::with_seed(seed);
    let mut reader = Reader::new(rng.bool());
    let first_ends: Vec<i64> = (0..rng.usize(1..4)).map(|_| rng.i64(0..3) * 10).collect();
    reader.create(&first_ends);
    reader.start();
    reader.commit(0, first_ends[0]);
    // The first offset that the group is owed in each partition, and whether it has committed that.
    let mut owed: Vec<(i64, bool)> = (0..).zip(first_ends).map(|(n, end)| (end, n == 0)).collect();
    for _ in 0..20 {
        reader.stop();
        for _ in 0..rng.usize(..5) {
            let index = rng.usize(..owed.len());
            match rng.u32(..6) {
                0 => {
                    reader.grow(&[rng.i64(0..20)]);
                    owed.push((0, false));
                }
                1 => {
                    let log_start = reader.log_start(reader.partition(index));
                    let end = reader.ends()[index];
                    reader.delete_below(index, rng.i64(log_start..=end));
                }
                2 => reader.pass_days(9),
                3 => reader.tester.reload(),
                _ => reader.ends()[index] += rng.i64(1..10),
            }
        }
        let listed = reader.listed_in_full();
        for (index, offset) in reader.start().into_iter().enumerate() {
            let (first, is_committed) = owed[index];
            let log_start = reader.log_start(reader.partition(index));
            let is_provable = is_committed || log_start >= first;
            let expected = if is_provable { first.max(log_start) } else { NONE };
            if offset != expected {
                return Err(format!(
                    "partition {index} of {owed:?}: {offset} instead of {expected}"
                ));
            }
            // Tools see a position below the log start as it is, because it shows the loss.
            if listed[index] != if is_provable { first } else { NONE } {
                return Err(format!("partition {index} of {owed:?}: tools see {listed:?}"));
            }
            totals.starts += u64::from(is_provable && !is_committed);
            totals.unprovable += u64::from(!is_provable);
            totals.below_log_start += u64::from(first < log_start);
            let end = reader.ends()[index];
            if offset != NONE && offset < end && rng.bool() {
                owed[index] = (rng.i64(offset + 1..=end), true);
                reader.commit(index, owed[index].0);
            }
        }
    }
    Ok(())
}

#[test]
fn group_gets_its_records_and_no_older_record() {
    histories::run_all(200, random_history);
}
