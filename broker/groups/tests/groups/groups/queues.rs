//! The shard's side of queues: topics that are created again, and the memory for saves.

use bytes::Bytes;
use thalweg_groups::{
    Basis, Commit, CommitItem, DeleteOffsets, GroupContext, GroupOptions, Heartbeat, MemberRole,
    QueueCall, QueueReply, QueueStart, QueueStarts, QueueStep, Request, Save, ShardRecord,
    ShardResponse, StepOutcome,
};
use thalweg_progress::QueueProgress;
use thalweg_protocol::{LeaderEpoch, MemberEpoch, Offset, TopicId, TopicPartition};

use super::rules::{Tester, commit_by, heartbeat, join};
use super::sim::with_context;
use super::world::topic_partition;

const OPEN: QueueStep = QueueStep::Open { leader_epoch: LeaderEpoch::FIRST, may_add_topic: false };

pub type QueueEvent = (&'static str, fn(&mut Tester));

/// Everything that may happen in a shard between the deletion of a topic and the next open.
pub const EVENTS: [QueueEvent; 5] = [
    ("nothing", |_| {}),
    ("a tick", Tester::look),
    ("a load", Tester::reload),
    ("a compaction and a load", |tester| {
        tester.state = tester.log.load(&tester.options, true);
        let round = with_context(&tester.world, tester.now, |it| tester.state.loaded(it));
        tester.log.append(&round.records);
    }),
    ("the expiry of offsets", |tester| {
        tester.clean();
        tester.wait(120_000);
        tester.clean();
    }),
];

/// Opens the partition, and returns a snapshot without entries at offset 5 that follows its state.
pub fn next_save(tester: &mut Tester, partition: TopicPartition, id: u64) -> Save {
    Save {
        id,
        follows: open(tester, partition).unwrap(),
        leader_epoch: LeaderEpoch::FIRST,
        slot: 0,
        start: Offset::new(5),
        end_epoch: LeaderEpoch::FIRST,
        epochs: Vec::new(),
        lock_ms: 0,
        progress: QueueProgress::at(Offset::new(5)),
        entries: Bytes::new(),
    }
}

/// Creates the topic `t` with one partition, and the queue `g` at its offset 5.
pub fn create_queue(tester: &mut Tester) -> TopicId {
    let topic = tester.topic("t", 1);
    let item = CommitItem {
        partition: topic_partition(topic, 0),
        offset: Offset::new(5),
        leader_epoch: LeaderEpoch::UNCHECKED,
        metadata: String::new(),
    };
    let commit = Commit {
        group: "g".to_owned(),
        member: String::new(),
        instance: None,
        epoch: MemberEpoch::NONE,
        is_strict: true,
        items: vec![item],
    };
    tester.ask(Request::StartQueue(commit, QueueStart::Create)).unwrap();
    topic
}

pub fn call(partition: TopicPartition, step: QueueStep) -> Request {
    Request::Queue(QueueCall { group: "g".to_owned(), steps: vec![(partition, step)] })
}

fn reply(answer: ShardResponse) -> QueueReply {
    let ShardResponse::Queue(reply) = answer else { panic!("{answer:?}") };
    reply
}

/// `None` if the topic does not belong to the queue.
pub fn open(tester: &mut Tester, partition: TopicPartition) -> Option<Basis> {
    match reply(tester.ask(call(partition, OPEN)).unwrap()).outcomes.remove(0) {
        StepOutcome::Opened { state } => Some(state.basis),
        StepOutcome::ForeignTopic => None,
        other => panic!("{other:?}"),
    }
}

#[test]
fn topic_that_is_created_again_starts_at_its_first_record() {
    for (before, between, after) in
        EVENTS.into_iter().flat_map(|a| EVENTS.map(|b| EVENTS.map(|c| (a, b, c)))).flatten()
    {
        let mut tester = Tester::new();
        create_queue(&mut tester);
        for partitions in [3, 2] {
            tester.world.delete("t");
            before.1(&mut tester);
            between.1(&mut tester);
            let topic = tester.topic("t", partitions);
            after.1(&mut tester);
            let basis = open(&mut tester, topic_partition(topic, partitions - 1));
            let events = [before.0, between.0, after.0];
            assert!(
                matches!(basis, Some(Basis::Commit { offset: Offset::ZERO, .. })),
                "{events:?}"
            );
            assert_eq!(
                tester.ask(Request::Topics("g".to_owned())),
                Ok(ShardResponse::Topics(vec![topic]))
            );
        }
    }
}

#[test]
fn workers_learn_of_the_new_topic_without_an_open() {
    for (event, happen) in &EVENTS[1..] {
        let mut tester = Tester::new();
        create_queue(&mut tester);
        tester.world.delete("t");
        tester.reload();
        let topic = tester.topic("t", 1);
        happen(&mut tester);
        assert_eq!(tester.committed(topic_partition(topic, 0)).offset, Offset::ZERO, "{event}");
    }
}

#[test]
fn topic_that_has_left_the_queue_does_not_come_back() {
    for (event, happen) in EVENTS {
        let mut tester = Tester::new();
        let partitions = vec![topic_partition(create_queue(&mut tester), 0)];
        tester
            .ask(Request::DeleteOffsets(DeleteOffsets { group: "g".to_owned(), partitions }))
            .unwrap();
        tester.world.delete("t");
        let topic = tester.topic("t", 1);
        happen(&mut tester);
        assert_eq!(open(&mut tester, topic_partition(topic, 0)), None, "{event}");
    }
}

#[test]
fn deleted_queue_leaves_no_record() {
    let mut tester = Tester::new();
    create_queue(&mut tester);
    assert!(tester.state.stored().iter().any(|it| matches!(it, ShardRecord::QueueTopic(..))));
    tester.ask(Request::Delete("g".to_owned())).unwrap();
    assert_eq!(tester.log.load(&tester.options, true).stored(), []);
}

#[test]
fn saves_of_all_shards_share_their_memory() {
    let mut tester =
        Tester::with(GroupOptions { save_bytes_max: 1_000, ..GroupOptions::default() });
    let partition = topic_partition(create_queue(&mut tester), 0);
    let cases = [(0, 0, false), (1_000, 0, true), (0, 1_000, true), (100, 100, false)];
    for (id, (bytes, save_bytes_elsewhere, is_full)) in (0..).zip(cases) {
        let save = Save { entries: vec![0; bytes].into(), ..next_save(&mut tester, partition, id) };
        let requests = vec![call(partition, QueueStep::Save { save })];
        let mut round = with_context(&tester.world, tester.now, |context| {
            tester.state.round(requests, &GroupContext { save_bytes_elsewhere, ..*context })
        });
        let expected = QueueReply { outcomes: vec![StepOutcome::Confirmed], is_full };
        assert_eq!(reply(round.answers.remove(0).unwrap()), expected);
    }
}

#[test]
fn queue_has_no_former_topics() {
    let mut tester = Tester::new();
    let topic = create_queue(&mut tester);
    tester.topic("other", 1);
    tester.ask(Request::QueueHeartbeat(join("a", &["other"]), MemberRole::ShareConsumer)).unwrap();
    tester.now += 30 * 24 * 3_600_000;
    tester.clean();
    assert!(tester.describe().unwrap().former_topics.is_empty());
    assert_eq!(tester.committed(topic_partition(topic, 0)).offset, Offset::new(5));
}

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

fn listed_queue(tester: &mut Tester) -> QueueStarts {
    match tester.ask(Request::ListQueueStarts) {
        Ok(ShardResponse::QueueStarts(mut queues)) => queues.remove(0),
        other => panic!("{other:?}"),
    }
}

#[test]
fn queue_is_abandoned_after_a_week_without_workers() {
    let mut tester = Tester::new();
    let partition = topic_partition(create_queue(&mut tester), 0);
    assert_eq!(listed_queue(&mut tester).starts, [(partition, Offset::new(5))]);
    tester.wait(6 * DAY_MS);
    assert_eq!(listed_queue(&mut tester).abandoned_in_ms, DAY_MS);
    tester.ask(Request::QueueHeartbeat(join("m", &["t"]), MemberRole::Worker)).unwrap();
    assert_eq!(listed_queue(&mut tester).abandoned_in_ms, 7 * DAY_MS);
    tester.wait(60_000);
    tester.wait(7 * DAY_MS);
    assert_eq!(listed_queue(&mut tester).abandoned_in_ms, 0);
}

#[test]
fn workers_get_a_day_after_a_long_stop() {
    let mut tester = Tester::new();
    create_queue(&mut tester);
    tester.now += 30 * DAY_MS;
    tester.reload();
    assert_eq!(listed_queue(&mut tester).abandoned_in_ms, DAY_MS);
}

/// Stands for the end of any log.
const END: i64 = i64::MAX;

/// How far the groups other than `group` have read each of the partitions.
fn read_besides(
    tester: &mut Tester,
    group: &str,
    partitions: &[TopicPartition],
) -> Vec<Option<i64>> {
    let answer = tester.ask(Request::FindReadOffsets(group.to_owned(), partitions.to_vec()));
    let Ok(ShardResponse::ReadOffsets(offsets)) = answer else { panic!("{answer:?}") };
    let read = |wanted: &TopicPartition| {
        offsets.iter().find(|(partition, _)| partition == wanted).map(|(_, offset)| offset.get())
    };
    partitions.iter().map(read).collect()
}

#[test]
fn only_another_group_in_use_reads_a_topic() {
    let mut tester = Tester::new();
    let partitions = ["a", "b", "c"].map(|name| topic_partition(tester.topic(name, 1), 0));
    tester.commit("", MemberEpoch::NONE.get(), partitions[0], 3).unwrap();
    assert_eq!(read_besides(&mut tester, "new", &partitions), [Some(3), None, None]);
    assert_eq!(read_besides(&mut tester, "g", &partitions), [None, None, None]);
    tester.wait(7 * DAY_MS);
    assert_eq!(read_besides(&mut tester, "new", &partitions), [None, None, None]);
    tester.beat(Heartbeat { group: "other".to_owned(), ..join("m", &["b"]) }).unwrap();
    assert_eq!(read_besides(&mut tester, "new", &partitions), [None, Some(END), None]);
}

#[test]
fn only_a_stopped_group_leaves_a_backlog_to_its_successor() {
    let mut tester = Tester::new();
    let topic = tester.topic("t", 2);
    let partitions = [topic_partition(topic, 0), topic_partition(topic, 1)];
    let read = |tester: &mut Tester| read_besides(tester, "new", &partitions);
    let epoch = tester.beat(join("m", &["t"])).unwrap().epoch;
    tester.commit("m", epoch.get(), partitions[0], 3).unwrap();
    assert_eq!(read(&mut tester), [Some(END), Some(END)], "the group runs");
    tester.wait(10);
    tester.beat(heartbeat("m", -1)).unwrap();
    assert_eq!(read(&mut tester), [Some(3), Some(END)], "one position is unknown");
    for (group, offset) in [("ahead", 7), ("behind", 1)] {
        tester.ask(commit_by(group, "", MemberEpoch::NONE, partitions[0], offset)).unwrap();
    }
    assert_eq!(read(&mut tester)[0], Some(7), "the furthest group counts");
    tester.wait(10);
    tester.ask(commit_by("behind", "", MemberEpoch::NONE, partitions[0], 2)).unwrap();
    assert_eq!(read(&mut tester)[0], Some(END), "a consumer commits without being a member");

    let mut tester = Tester::new();
    let partition = topic_partition(create_queue(&mut tester), 0);
    assert_eq!(read_besides(&mut tester, "new", &[partition]), [Some(END)], "a queue");
}
