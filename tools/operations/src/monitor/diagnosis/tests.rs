use thalweg_client::admin::QueueLimit;

use super::*;
use crate::monitor::group::PartitionProblems;

const STUCK: Option<Duration> = Some(Duration::from_secs(90));

/// Takes away the members, and every other sign of a reader.
fn abandoned(mut group: MonitoredGroup) -> MonitoredGroup {
    group.members.clear();
    group.state = GroupState::Empty.name();
    group.progress.absent_for = Some(Duration::ZERO);
    group
}

/// A stable group with one member, whose lag grows. Each partition is given by its lag and its
/// writes per second, and has old timestamps.
fn group(partitions: &[(i64, u64)]) -> MonitoredGroup {
    let followed = |(partition, &(lag, writes)): (i32, &(i64, u64))| Followed {
        topic: "events".to_owned(),
        partition,
        committed: Some(1),
        lag_records: Some(lag),
        lag_ms: Some(3_600_000),
        written_per_hour: writes * 3_600,
        written_per_second: Some(Rate::from_tenths(writes.cast_signed() * 10)),
        owner: Some(String::new()),
        ..Followed::default()
    };
    let mut group = MonitoredGroup {
        state: GroupState::Stable.name(),
        lag_records: Some(partitions.iter().map(|(lag, _)| lag).sum()),
        members: vec![MonitoredMember { session_timeout_ms: 45_000, ..MonitoredMember::default() }],
        partitions: (0..).zip(partitions).map(followed).collect(),
        ..MonitoredGroup::default()
    };
    group.progress.delay_limit = Duration::from_secs(20);
    group.progress.growth_per_hour = Some(36_000);
    group
}

fn held(age_ms: u64) -> PartitionProblems {
    let transactional_id = Some("batch-job".to_owned());
    let transaction_age_ms = Some(age_ms);
    PartitionProblems {
        is_held: true,
        transactional_id,
        transaction_age_ms,
        ..PartitionProblems::default()
    }
}

#[track_caller]
fn check(group: &MonitoredGroup, status: Status, partition: Option<i32>) {
    let (found, culprit) = decide(group);
    assert_eq!((found, culprit.map(|it| it.partition)), (status, partition));
}

#[test]
fn each_status_hides_the_later_ones() {
    let mut group = group(&[(600, 10), (600, 10), (600, 10)]);
    check(&group, Status::SlowConsumers, None);
    group.partitions[1].lag_records = Some(5_000);
    check(&group, Status::SlowConsumers, None);
    group.partitions[1].written_per_hour *= 5;
    check(&group, Status::HotPartition, Some(1));
    group.progress.growth_per_hour = None;
    check(&group, Status::Behind, None);
    group.progress.growth_per_hour = Some(-100);
    check(&group, Status::CatchingUp, None);
    for partition in &mut group.partitions {
        partition.lag_ms = Some(3_000);
    }
    check(&group, Status::KeepingUp, None);
    group.partitions[2].stuck_for = STUCK;
    check(&group, Status::StuckPartition, Some(2));
    group.partitions[0].findings = held(60_000);
    check(&group, Status::OpenTransaction, Some(0));
    group.state = GroupState::Reconciling.name();
    check(&group, Status::Rebalancing, None);
    group.progress.restarts = 3;
    check(&group, Status::StuckPartition, Some(2));
    group = abandoned(group);
    check(&group, Status::NoMembers, None);
    group.progress.usual_pause = Some(Duration::from_hours(1));
    check(&group, Status::BetweenRuns, None);
    group.progress.restarts = 0;
    for partition in &mut group.partitions {
        partition.lag_records = Some(0);
    }
    check(&group, Status::CaughtUp, None);
    group.partitions[0].lag_records = None;
    check(&group, Status::NoLeader, Some(0));
    group.partitions[1].findings.is_beyond_end = true;
    check(&group, Status::BeyondEnd, Some(1));
    group.partitions[2].findings.deleted_records = 900;
    check(&group, Status::RecordsDeleted, Some(2));
    for partition in &mut group.partitions {
        partition.topic.clear();
    }
    check(&group, Status::NoOffsets, None);
}

#[test]
fn old_timestamps_alone_do_not_make_a_group_slow() {
    let mut group = group(&[(50, 10), (0, 0)]);
    group.partitions[0].delay = Some(Duration::from_secs(5));
    check(&group, Status::KeepingUp, None);
}

#[test]
fn busy_group_keeps_up_also_right_after_a_commit() {
    check(&group(&[(0, 10)]), Status::KeepingUp, None);
    check(&group(&[(0, 0)]), Status::CaughtUp, None);
}

#[test]
fn only_partition_is_not_hot() {
    check(&group(&[(5_000, 10)]), Status::SlowConsumers, None);
}

#[test]
fn member_is_not_blamed_for_a_transaction() {
    let waiting = |findings| {
        let mut group = group(&[(100, 0)]);
        group.partitions[0].findings = findings;
        group.partitions[0].stuck_for = STUCK;
        Diagnosed::of(group).diagnosis
    };
    assert_eq!(waiting(held(200)), "The group keeps up");
    assert_eq!(
        waiting(held(120_000)),
        "Partition events:0 waits for transaction batch-job, open for 2 min"
    );
    let hidden = PartitionProblems { is_held: true, ..PartitionProblems::default() };
    assert_eq!(waiting(hidden), "Partition events:0 waits for an open transaction");
}

#[test]
fn advice_shows_the_figures_of_a_trend() {
    let advice = |growth| {
        let mut group = group(&[(6_200, 20)]);
        group.progress.growth_per_hour = Some(growth);
        Diagnosed::of(group).advice().unwrap()
    };
    assert_eq!(
        advice(-1_800_000),
        "Its lag shrinks by 500 records a second. At this pace, it is gone in 12.0 s."
    );
    assert!(advice(1_200).starts_with(
        "Producers write 1,200 records a minute, and the lag grows by 20 records a minute."
    ));
}

#[test]
fn advice_leads_past_a_record_on_which_members_fail() {
    for (restarts, stuck_for) in [(3, None), (3, STUCK), (0, STUCK)] {
        let mut group = group(&[(600, 10), (4, 10), (600, 10)]);
        group.group = "night shift".to_owned();
        group.progress.restarts = restarts;
        group.partitions[1].lag_ms = Some(7_200_000);
        group.partitions[1].high_watermark = Some(5);
        group.partitions[1].stuck_for = stuck_for;
        let advice = Diagnosed::of(group).advice().unwrap();
        for command in [
            "consume events --partition 1 --from 1 --until 5 --format json",
            "group reset 'night shift' --topic events:1 --to OFFSET --execute",
        ] {
            assert!(advice.contains(&format!("`thalweg {command}`")), "{advice}");
        }
        assert!(!advice.contains("auto.offset.reset"), "{advice}");
    }
}

#[test]
fn only_a_group_without_offsets_may_begin_at_the_end() {
    let mut group = group(&[(600, 10)]);
    group.progress.restarts = 3;
    group.partitions[0].committed = None;
    assert!(Diagnosed::of(group).advice().unwrap().contains("auto.offset.reset"));
}

#[test]
fn silent_owner_is_named_sooner_if_a_member_waits() {
    let mut group = group(&[(600, 10)]);
    group.members[0].heartbeat_age_ms = 10_000;
    check(&group, Status::SlowConsumers, None);
    group.has_waiting_member = true;
    check(&group, Status::SilentMember, Some(0));
    group.partitions[0].lag_records = Some(0);
    group.partitions[0].written_per_second = None;
    assert!(Diagnosed::of(group).advice().unwrap().contains("session expires in 35.0 s"));
}

#[test]
fn groups_sort_by_severity_and_then_by_records() {
    let left = |lag| abandoned(group(&[(lag, 0)]));
    let mut deleted = left(0);
    deleted.partitions[0].findings.deleted_records = 9;
    let sorted = [deleted, group(&[(44_168, 1)]), left(15), left(3), group(&[(0, 10)])];
    assert!(sorted.map(|it| Diagnosed::of(it).sort_key()).is_sorted_by(|a, b| a < b));
}

/// A queue with one member, and with these ready, locked, delayed, waiting and dead records in its
/// second partition.
fn queue([ready, locked, delayed, waiting, dead]: [u64; 5]) -> MonitoredGroup {
    let records = QueueRecords { ready, locked, delayed, waiting, dead };
    let mut group = group(&[(0, 0), (records.counts().iter().sum::<u64>().cast_signed(), 0)]);
    group.queue = Some(records);
    group.partitions[1].queue = Some(records);
    group.partitions[1].behind_keys = waiting;
    group.commits_per_minute = 10;
    group
}

#[test]
fn queue_that_finishes_nothing_does_not_keep_up() {
    let due = QueueFindings { oldest_due_ms: Some(300), ..QueueFindings::default() };
    for counts in [[1, 1, 0, 0, 0], [0, 1, 1, 0, 0], [3, 0, 0, 0, 0]] {
        let status = |commits_per_minute| {
            with_findings(MonitoredGroup { commits_per_minute, ..queue(counts) }, [due; 2]).status
        };
        assert_eq!(status(10), Status::KeepingUp, "{counts:?}");
        assert_eq!(status(0).severity(), Severity::Lagging, "{counts:?}");
    }
    check(
        &MonitoredGroup { commits_per_minute: 0, ..queue([0, 200, 0, 0, 0]) },
        Status::Working,
        None,
    );
    let found = Diagnosed::of(MonitoredGroup { commits_per_minute: 0, ..queue([5, 200, 0, 0, 0]) });
    assert!(found.diagnosis.ends_with("have finished nothing in the last minute"), "{found:?}");
}

#[test]
fn expired_locks_count_by_their_share() {
    let diagnose = |finished| {
        let mut queue = queue([0, 200, 0, 0, 0]);
        queue.lost_locks.expired = 200;
        queue.lost_locks.late = 1;
        queue.lost_locks.finished = finished;
        Diagnosed::of(queue)
    };
    let sentence = "200 locks expired in the last minutes, and 1 acknowledgement came too late";
    let failing = diagnose(1_800);
    assert_eq!((failing.status, &*failing.diagnosis), (Status::LocksExpire, sentence));
    assert!(failing.advice().unwrap().contains("--lock"));
    assert_eq!(failing.remarks(), [""; 0]);
    let busy = diagnose(1_801);
    assert_eq!(busy.status, Status::KeepingUp);
    assert!(busy.remarks()[0].starts_with(sentence));
}

#[test]
fn queue_is_judged_by_the_states_of_its_records() {
    check(&queue([0, 0, 0, 0, 0]), Status::CaughtUp, None);
    check(&queue([0, 3, 0, 0, 0]), Status::KeepingUp, None);
    check(&queue([0, 3, 1, 1, 0]), Status::KeepingUp, None);
    check(&queue([900, 3, 1, 50, 0]), Status::SlowConsumers, None);
    check(&queue([0, 3, 40, 7, 0]), Status::Delayed, Some(1));
    check(&queue([0, 0, 1, 900, 0]), Status::HeldByKey, Some(1));
    check(&queue([0, 30, 0, 900, 1]), Status::HeldByKey, Some(1));
    check(&queue([0, 0, 0, 900, 1]), Status::UnwrittenLetters, Some(1));
}

#[test]
fn recent_records_may_wait_in_a_working_queue() {
    let mut recent = queue([0, 1, 0, 900, 0]);
    recent.partitions[1].lag_ms = Some(500);
    check(&recent, Status::KeepingUp, None);
}

#[test]
fn queue_needs_workers_only_for_ready_records() {
    check(&abandoned(queue([5, 0, 0, 0, 0])), Status::NoMembers, None);
    check(&abandoned(queue([0, 0, 5, 0, 0])), Status::Delayed, Some(1));
    check(
        &MonitoredGroup { members: Vec::new(), ..queue([5, 0, 0, 0, 0]) },
        Status::SlowConsumers,
        None,
    );
}

#[test]
fn locks_alone_are_no_slow_workers() {
    let locked = |commits_per_minute| MonitoredGroup {
        commits_per_minute,
        ..abandoned(queue([4, 1, 0, 0, 0]))
    };
    check(&locked(0), Status::IdleLocks, None);
    // The workers may just have left.
    let young = Diagnosed::of(locked(1));
    assert_eq!(young.status, Status::Behind);
    assert!(young.advice().unwrap().contains("no members"));
}

/// Gives each partition of a queue its findings.
fn with_findings(mut queue: MonitoredGroup, findings: [QueueFindings; 2]) -> Diagnosed {
    queue.queue_findings = Some(findings.into_iter().sum());
    for (partition, findings) in queue.partitions.iter_mut().zip(findings) {
        partition.queue_findings = Some(findings);
    }
    Diagnosed::of(queue)
}

fn limited(limit: QueueLimit, limited_records: u64) -> QueueFindings {
    QueueFindings { limit: Some(limit), limited_records, ..QueueFindings::default() }
}

#[test]
fn each_limit_has_its_own_sentence_and_remedy() {
    let mut sentences = std::collections::BTreeSet::new();
    for limit in QueueLimit::ALL {
        let without_workers = abandoned(queue([3, 0, 9, 500, 0]));
        let found =
            with_findings(without_workers, [QueueFindings::default(), limited(*limit, 500)]);
        assert!(found.diagnosis.contains("500 records"), "{}", found.diagnosis);
        assert!(found.advice().unwrap().contains("`thalweg "), "{limit:?}");
        assert_eq!(found.remarks(), [""; 0]);
        assert!(sentences.insert(found.diagnosis));
    }
}

#[test]
fn lesser_limit_is_a_remark() {
    let limits = [limited(QueueLimit::Damage, 1), limited(QueueLimit::Locks, 500)];
    let found = with_findings(queue([0, 9, 0, 501, 0]), limits);
    assert_eq!(found.status, Status::Unreadable);
    assert_eq!(found.diagnosis, "1 record of events:0 is held up by a damaged batch");
    assert!(found.remarks()[0].contains("share.partition.max.record.locks"));
}

#[test]
fn queue_without_lag_names_what_has_not_succeeded() {
    let none = QueueFindings::default();
    let failures = QueueFindings { dead_jobs: 37, lost_jobs: 1, ..none };
    let failed = with_findings(queue([0; 5]), [failures, none]);
    assert_eq!(failed.status, Status::CaughtUp);
    assert!(failed.diagnosis.ends_with("but it has 37 dead jobs and 1 lost job"));
    assert!(failed.remarks()[0].contains("`thalweg queue redrive`"));
    assert!(failed.sort_key() < with_findings(queue([0; 5]), [none; 2]).sort_key());
    let busy = with_findings(queue([0, 3, 0, 0, 0]), [failures; 2]);
    assert_eq!(busy.diagnosis, "The queue keeps up, but it has 74 dead jobs and 2 lost jobs");
    let paused = with_findings(queue([0; 5]), [limited(QueueLimit::Paused, 0); 2]);
    assert_eq!(paused.diagnosis, "The queue is paused, and has no unfinished records");
    assert!(paused.advice().unwrap().contains("`thalweg queue resume`"));
}

#[test]
fn hidden_topics_are_not_taken_for_finished() {
    let partly = || MonitoredGroup { hidden_topics: 1, ..queue([0; 5]) };
    let found = Diagnosed::of(partly());
    assert!(found.diagnosis.ends_with("in the topics that you may describe"));
    assert!(found.remarks()[0].contains("leave out 1 topic"));
    check(&MonitoredGroup { partitions: Vec::new(), ..partly() }, Status::HiddenTopics, None);
}

#[test]
fn far_delay_does_not_make_a_queue_slow() {
    let status = |ms| {
        let due = QueueFindings { oldest_due_ms: Some(ms), ..QueueFindings::default() };
        with_findings(queue([20, 8, 1, 0, 0]), [QueueFindings::default(), due]).status
    };
    assert_eq!(status(300), Status::KeepingUp);
    assert_eq!(status(60_000), Status::SlowConsumers);
}

#[test]
fn graver_status_of_a_queue_hides_its_keys() {
    let mut queue = queue([2, 0, 1, 900, 0]);
    queue.partitions[1].stuck_for = STUCK;
    check(&queue, Status::StuckPartition, Some(1));
    queue.partitions[1].findings = held(60_000);
    check(&queue, Status::OpenTransaction, Some(1));
    queue.full_broker = Some(2);
    check(&queue, Status::FullDisk, None);
}

#[test]
fn queue_has_no_hot_partition() {
    let mut queue = queue([5_000, 1, 0, 0, 0]);
    queue.partitions[1].written_per_hour = 50_000;
    check(&queue, Status::SlowConsumers, None);
}

#[test]
fn group_with_copied_offsets_runs_at_the_source() {
    let copied = || MonitoredGroup { is_copied: true, ..group(&[(500, 10)]) };
    let absent = Diagnosed::of(MonitoredGroup { members: Vec::new(), ..copied() });
    assert_eq!((absent.status, absent.status.severity()), (Status::AtSource, Severity::Fine));
    assert_eq!(Diagnosed::of(copied()).status, Status::SlowConsumers);
}

#[test]
fn group_of_copiers_is_judged_by_its_commits() {
    let mut group = MonitoredGroup { group: PROGRESS_GROUP.to_owned(), ..group(&[(0, 0)]) };
    check(&group, Status::Unattended, None);
    group.commits_per_minute = 12;
    check(&group, Status::KeepingUp, None);
    assert!(Diagnosed::of(group).advice().unwrap().contains("migrate status"));
}

#[test]
fn stopped_group_may_run_on_a_schedule() {
    let unused_for = Some(Duration::from_hours(144));
    let stopped = MonitoredGroup { unused_for, ..abandoned(group(&[(600, 0)])) };
    assert!(Diagnosed::of(stopped).advice().unwrap().contains("runs on a schedule"));
}
