//! Removals need current settings, all replicas begin at the same record, and deleted bytes go.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use thalweg_protocol::batch::{BatchBuilder, BatchHeader, Compression};
use thalweg_protocol::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence};
use thalweg_runtime::{Clock, ManualClock};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{CheckedBatch, CompactionError, CompactionOptions, CompactionRequest, Head};

use super::node::{NOW, ReplicaNode, leadership};
use super::pair;
use crate::background::maintenance::Rounds;
use crate::{
    HistoryCheck, Leadership, MaintenanceOptions, PartitionSettings, PartitionTable, QueueHolds,
    ReplicaDurability, TopicHold,
};

const MINUTE: Duration = Duration::from_mins(1);

fn alter(node: &ReplicaNode, change: impl FnOnce(&mut PartitionSettings)) {
    let mut settings = PartitionSettings::clone(&node.partition.settings());
    change(&mut settings);
    node.partition.alter(settings).unwrap();
}

fn keep_for(node: &ReplicaNode, retention_ms: Option<i64>) {
    alter(node, |settings| settings.log.retention_ms = retention_ms);
}

/// The only replica, with the values `value 0` to `value 2` of one key, each in its own batch.
fn sole() -> ReplicaNode {
    let node = ReplicaNode::new(1, ReplicaDurability::Synced);
    node.lead_by(&Leadership::sole(node.me.broker, LeaderEpoch::new(1)));
    for number in 0..3 {
        let mut builder = BatchBuilder::new(Compression::None, 1024);
        let value = format!("value {number}");
        builder.try_append(NOW, Some(b"key"), Some(value.as_bytes()), &[]).unwrap();
        let bytes = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
        let batch = CheckedBatch::new(BatchHeader::decode(&bytes).unwrap(), bytes);
        node.partition.append(&batch, LeaderEpoch::UNCHECKED, true, NOW).unwrap();
    }
    node.sync();
    node
}

/// The switch for the currency of the node's settings. They are not current at first.
fn confirmation(node: &ReplicaNode) -> Arc<AtomicBool> {
    let is_current = Arc::new(AtomicBool::new(false));
    let checked = Arc::clone(&is_current);
    node.partition.dir().check_settings_by(move || checked.load(Ordering::Relaxed));
    is_current
}

fn maintenance(node: &ReplicaNode) -> Rounds {
    let directory = node.partition.directory();
    let table = PartitionTable::new(node.me.broker, vec![Arc::clone(directory)]);
    table.insert(Arc::clone(&node.partition));
    let options = MaintenanceOptions { checkpoint_interval: MINUTE, retention_interval: MINUTE };
    let clock: Arc<dyn Clock> = Arc::clone(&node.clock) as _;
    Rounds::new(options, &Arc::new(table), directory, &clock)
}

fn log_start(node: &ReplicaNode) -> i64 {
    node.partition.reader().local_start().get()
}

fn stores(node: &ReplicaNode, text: &str) -> bool {
    let files = node.disk.list(node.partition.reader().folder()).unwrap();
    files.iter().any(|file| {
        String::from_utf8_lossy(&node.disk.read_small(file, usize::MAX).unwrap()).contains(text)
    })
}

#[test]
fn retention_waits_for_current_settings_and_resumes() {
    let node = sole();
    let is_current = confirmation(&node);
    keep_for(&node, Some(1));
    let mut rounds = maintenance(&node);
    node.clock.advance(MINUTE);
    rounds.round();
    node.partition.retain_exactly(&*node.clock).unwrap();
    assert_eq!(log_start(&node), 0);
    is_current.store(true, Ordering::Relaxed);
    rounds.round();
    assert_eq!(log_start(&node), 3, "without waiting for another interval");
}

/// The only replica, whose records are all past a default retention, and the holds that it obeys.
fn overdue_with_queues() -> (ReplicaNode, Arc<QueueHolds>) {
    let node = sole();
    keep_for(&node, Some(1));
    alter(&node, |settings| settings.has_default_retention = true);
    let holds = Arc::clone(node.partition.directory().queue_holds.get_or_init(Arc::default));
    node.clock.advance(MINUTE);
    (node, holds)
}

/// Publishes a lookup in which queues hold the node's partition from these offsets on.
fn hold_from(node: &ReplicaNode, holds: &QueueHolds, starts: &[i64]) {
    let partition = node.partition.topic_partition();
    let hold = |start: &i64| TopicHold {
        queue: format!("from {start}"),
        starts: [(partition.partition, Offset::new(*start))].into(),
        ends_in: None,
    };
    let by_topic = [(partition.topic, starts.iter().map(hold).collect())];
    holds.publish(node.clock.now(), Some(Arc::new(by_topic.into())));
}

/// Applies retention in the usual way and as on a full disk, and returns the log start.
fn retain(node: &ReplicaNode) -> i64 {
    node.partition.clean(&*node.clock).unwrap();
    node.partition.retain_exactly(&*node.clock).unwrap();
    log_start(node)
}

#[test]
fn default_retention_stops_at_the_slowest_queue() {
    let (node, holds) = overdue_with_queues();
    hold_from(&node, &holds, &[2, 1]);
    assert_eq!(retain(&node), 1);
    assert!(node.partition.held_bytes() > 0);
    hold_from(&node, &holds, &[]);
    assert_eq!(retain(&node), 3);
    assert_eq!(node.partition.held_bytes(), 0);
}

#[test]
fn default_retention_needs_a_recent_and_complete_lookup() {
    let (node, holds) = overdue_with_queues();
    assert_eq!(retain(&node), 0, "no lookup yet");
    holds.publish(node.clock.now(), None);
    assert_eq!(retain(&node), 0, "a shard has not answered");
    hold_from(&node, &holds, &[]);
    node.clock.advance(MINUTE);
    assert_eq!(retain(&node), 0, "the lookup is old");

    let mut rounds = maintenance(&node);
    rounds.round();
    hold_from(&node, &holds, &[]);
    rounds.round();
    assert_eq!(log_start(&node), 3, "without waiting for another interval");
}

#[test]
fn retention_that_was_set_waits_for_no_queue() {
    let by_age: fn(&mut PartitionSettings) = |settings| settings.has_default_retention = false;
    for set in [by_age, |settings| settings.log.retention_bytes = Some(0)] {
        let (node, holds) = overdue_with_queues();
        hold_from(&node, &holds, &[0]);
        alter(&node, set);
        assert_eq!(retain(&node), 3);
    }
}

/// Changes the options of a compaction that has begun, and returns the result of the run.
fn compact_while(change: impl Fn(&ReplicaNode, &AtomicBool)) -> Result<(), CompactionError> {
    let node = sole();
    let is_current = confirmation(&node);
    is_current.store(true, Ordering::Relaxed);
    alter(&node, |settings| settings.log.compaction = Some(CompactionOptions::default()));
    node.partition.close_segment(NOW, true).unwrap();
    node.sync();
    let request = node.partition.compaction_request(Some(NOW), NOW);
    let request = CompactionRequest { memory_bytes_max: 1 << 16, ..request };
    let mut pace = |_| {
        change(&node, &is_current);
        true
    };
    let result = node.partition.compact(&request, &mut pace);
    assert_eq!(stores(&node, "value 0"), result.is_err(), "{result:?}");
    result.map(drop)
}

#[test]
fn compaction_ends_if_the_settings_keep_more() {
    let former = CompactionOptions::default();
    let rows = [
        (None, false),
        (Some(CompactionOptions { lag_ms_min: 1, ..former }), false),
        (Some(CompactionOptions { delete_retention_ms: i64::MAX, ..former }), false),
        (Some(CompactionOptions { delete_retention_ms: 1, dirty_ppm_min: 1, ..former }), true),
    ];
    for (options, goes_on) in rows {
        let result = compact_while(|node, _| alter(node, |it| it.log.compaction = options));
        let has_ended = matches!(result, Err(CompactionError::SettingsChanged));
        assert_eq!([result.is_ok(), !has_ended], [goes_on; 2], "{options:?}: {result:?}");
    }
}

#[test]
fn compaction_ends_without_a_confirmation() {
    let result = compact_while(|_, is_current| is_current.store(false, Ordering::Relaxed));
    assert!(matches!(result, Err(CompactionError::SettingsUnconfirmed)), "{result:?}");
}

/// The follower has deleted all three records by itself, and the leader has this ISR.
fn follower_with_later_start(isr: &[i32]) -> (ReplicaNode, ReplicaNode) {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    (0..3).for_each(|sequence| drop(leader.append(sequence).unwrap()));
    for _ in 0..3 {
        follower.fetch(&leader);
    }
    keep_for(&follower, Some(1));
    follower.partition.retain_exactly(&ManualClock::new(NOW.plus(2))).unwrap();
    assert_eq!(log_start(&follower), 3, "vacuous");
    leader.lead_by(&leadership(1, 1, isr));
    (leader, follower)
}

#[test]
fn follower_copies_the_records_that_its_leader_keeps() {
    let (leader, follower) = follower_with_later_start(&[1]);
    assert_eq!(follower.fetch(&leader), HistoryCheck::StartOver { at: Offset::ZERO });
    assert!(leader.told.proposals.lock().unwrap().is_empty(), "it must not join yet");
    assert_eq!(follower.fetch(&leader), HistoryCheck::Matches);
    assert_eq!([log_start(&follower), follower.log_end()], [0, 3]);
}

#[test]
fn follower_keeps_its_log_if_the_missing_records_are_due() {
    // The leader's clock may be a little behind.
    for age_ms in [95_000, 200_000] {
        let (leader, follower) = follower_with_later_start(&[1]);
        keep_for(&leader, Some(100_000));
        leader.clock.advance(Duration::from_millis(age_ms));
        assert_eq!(follower.fetch(&leader), HistoryCheck::Matches, "{age_ms}");
    }
}

#[test]
fn tiered_follower_copies_what_the_store_lacks() {
    for (remote_end, starts_over) in [(2, true), (3, false)] {
        let (leader, follower) = follower_with_later_start(&[1]);
        let head = Head { remote_end: Offset::new(remote_end), ..Head::at(Offset::ZERO) };
        leader.partition.set_head(Some(head));
        assert_eq!(follower.fetch(&leader) != HistoryCheck::Matches, starts_over, "{remote_end}");
    }
}

#[test]
fn follower_in_sync_never_drops_its_log_for_its_start() {
    let (leader, follower) = follower_with_later_start(&[1, 2]);
    assert_eq!(follower.fetch(&leader), HistoryCheck::Matches);
    leader.partition.clean(&*leader.clock).unwrap();
    assert_eq!(log_start(&leader), 0, "the leader deletes only by its own settings");
}

#[test]
fn leader_deletes_due_records_that_a_follower_lacks() {
    let (leader, follower) = pair(ReplicaDurability::Replicated);
    for sequence in 0..40 {
        leader.append_value(sequence, &[7; 900]).unwrap();
        follower.fetch(&leader);
    }
    follower.fetch(&leader);
    for node in [&leader, &follower] {
        alter(node, |settings| settings.log.retention_bytes = Some(10_000));
    }
    leader.partition.clean(&*leader.clock).unwrap();
    assert_eq!(log_start(&leader), 0, "vacuous: a disk with space keeps whole segments");
    follower.partition.retain_exactly(&*follower.clock).unwrap();
    follower.fetch(&leader);
    leader.partition.clean(&*leader.clock).unwrap();
    assert!(log_start(&leader) > 0 && log_start(&leader) == log_start(&follower));
}

#[test]
fn deleted_bytes_go_within_a_day_without_a_retention() {
    for (before, deleted) in [(1, "value 0"), (3, "value 2")] {
        let node = sole();
        keep_for(&node, None);
        let mut rounds = maintenance(&node);
        let mut pass_hours = |hours| {
            for _ in 0..hours {
                node.clock.advance(Duration::from_hours(1));
                rounds.round();
            }
        };
        pass_hours(1);
        node.partition.delete_below(Some(Offset::new(before))).unwrap();
        assert!(stores(&node, deleted), "vacuous");
        pass_hours(24);
        assert!(!stores(&node, deleted));
        assert_eq!(stores(&node, "value 1"), before == 1);
    }
}

#[test]
fn stopped_partition_frees_its_bytes_within_seconds() {
    let remedies: [fn(&ReplicaNode); 3] = [
        |node| assert!(node.partition.delete_below(Some(Offset::new(15))).is_ok()),
        |node| assert!(node.partition.delete_below(None).is_ok()),
        |node| keep_for(node, Some(1)),
    ];
    for (remedy, is_stopped) in remedies.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let node = sole();
        keep_for(&node, None);
        for sequence in 0..20 {
            node.append_value(sequence, &[0; 10_000]).unwrap();
        }
        node.sync();
        let mut rounds = maintenance(&node);
        node.clock.advance(MINUTE);
        rounds.round();
        node.partition.set_space_stop(is_stopped.then(|| "it floods".to_owned()));
        let mut bytes_after_seconds = || {
            for _ in 0..10 {
                node.clock.advance(Duration::from_secs(1));
                rounds.round();
            }
            node.partition.reader().bytes_on_disk()
        };
        assert!(bytes_after_seconds() > 200_000, "a stop deletes nothing");
        remedy(&node);
        assert_eq!(bytes_after_seconds() < 100_000, is_stopped);
    }
}
