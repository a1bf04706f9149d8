//! A case for each code, and the samples that other tests of verdicts share.

mod random;

use thalweg_client::TopicName;
use thalweg_config::REMOTE_STORAGE_ENABLE;
use thalweg_protocol::batch::HEADER_BYTES;
use thalweg_verdicts::Handling;
use thalweg_verdicts::table::backup::PRUNE;

use super::*;
use crate::backup::copy_times::CopyTimes;
use crate::backup::losses;
use crate::backup::manifest::{AccessFile, BackedUpGroup, GroupOffset};

const CLUSTER: ClusterId = ClusterId::from_bytes([1; 16]);

/// The topic `tN` for the number N.
pub(in crate::backup) fn topic(number: u8, partitions: Vec<BackedUpPartition>) -> BackedUpTopic {
    BackedUpTopic {
        name: TopicName::new(&format!("t{number}")).unwrap(),
        id: TopicId::from_bytes([number; 16]),
        replication_factor: 1,
        is_automatic: true,
        settings: BTreeMap::new(),
        defaults: BTreeMap::new(),
        partitions,
    }
}

/// The first partition of the topic.
pub(in crate::backup) fn name(topic: &BackedUpTopic) -> PartitionName<'_> {
    PartitionName::new(topic, PartitionIndex::new(0))
}

fn tiered(mut topic: BackedUpTopic) -> BackedUpTopic {
    topic.settings.insert(REMOTE_STORAGE_ENABLE.to_owned(), "true".to_owned());
    topic
}

fn manifest(topics: Vec<BackedUpTopic>) -> Manifest {
    Manifest {
        cluster: CLUSTER,
        run: 1,
        started_at: 0,
        topics,
        groups: Vec::new(),
        access: None,
        settings: BTreeMap::new(),
        earlier: Vec::new(),
        copy_times: CopyTimes::default(),
    }
}

/// A file with records.
fn file(offsets: Range<i64>) -> BackedUpSegment {
    BackedUpSegment {
        run: 1,
        base_offset: offsets.start,
        end_offset: offsets.end,
        bytes: 1_000,
        crc32c: 0,
    }
}

/// The file of a lost range.
fn gap(offsets: Range<i64>) -> BackedUpSegment {
    BackedUpSegment { bytes: HEADER_BYTES as u64, ..file(offsets) }
}

/// A copy of these offsets in one file.
fn copy(offsets: Range<i64>) -> BackedUpPartition {
    let empty = BackedUpPartition::empty(offsets.start, 0);
    BackedUpPartition { log_end: offsets.end, segments: vec![file(offsets)], ..empty }
}

/// The facts of a user who sees everything, in a cluster that has these topics.
fn inventory<'a>(former: Option<&'a Manifest>, topics: &[BackedUpTopic]) -> InventoryFacts<'a> {
    InventoryFacts {
        former,
        partition_counts: topics.iter().map(|topic| (topic.id, topic.partitions.len())).collect(),
        deleted_topics: BTreeSet::new(),
        is_without_remote: false,
        has_access: true,
        has_settings: true,
        hidden_groups: Vec::new(),
        hidden_topics: Ok(0),
        denied_groups: Vec::new(),
        mirror_with_transactions: None,
        may_read_schemas: true,
        unfinished_commits: BTreeSet::new(),
        inexact_queues: Vec::new(),
        missing_dead_letter_topics: Vec::new(),
    }
}

/// The facts of a log with these offsets, which agrees with its `former` copy.
fn log<'a>(
    topic: &'a BackedUpTopic,
    former: &'a BackedUpPartition,
    offsets: Range<i64>,
) -> LogFacts<'a> {
    LogFacts {
        name: name(topic),
        former: Some(former),
        wanted: offsets,
        is_without_remote: false,
        is_replaced: false,
    }
}

/// Also fills the template of each code, which fails if a finding lacks a detail.
#[track_caller]
fn check(verdict: &Verdict, expected: &[&Code]) {
    let ruling = verdict.rule(&[]);
    assert_eq!(verdict.codes(), expected, "{ruling:?}");
}

#[test]
fn only_an_update_is_refused_after_lost_metadata() {
    let former = manifest(Vec::new());
    let verdict = |former, has_lost_metadata, can_check_metadata| {
        let folder = "backup".to_owned();
        ClusterFacts { folder, former, cluster: CLUSTER, has_lost_metadata, can_check_metadata }
            .verdict()
    };
    let failed = || Err("timeout".to_owned());
    check(&verdict(Some(&former), Ok(false), true), &[]);
    check(&verdict(Some(&former), Ok(true), true), &[backup::LOST_METADATA]);
    check(&verdict(Some(&former), failed(), true), &[backup::UNCHECKED_UPDATE]);
    check(&verdict(Some(&former), failed(), false), &[backup::UNCHECKED_UPDATE]);
    check(&verdict(None, Ok(true), true), &[backup::OUTDATED_SETTINGS]);
    check(&verdict(None, failed(), true), &[backup::UNCHECKED_METADATA]);
    check(&verdict(None, failed(), false), &[]);
}

#[test]
fn no_option_accepts_another_cluster() {
    let former = manifest(Vec::new());
    let facts = ClusterFacts {
        folder: "backup".to_owned(),
        former: Some(&former),
        cluster: ClusterId::from_bytes([2; 16]),
        has_lost_metadata: Ok(false),
        can_check_metadata: true,
    };
    check(&facts.verdict(), &[backup::OTHER_CLUSTER]);
    assert_eq!(facts.verdict().rule(&[PRUNE]).refusals.len(), 1);
}

#[test]
fn missing_topics_and_partitions_need_prune() {
    let former = manifest(vec![topic(1, vec![copy(0..2), copy(0..2)]), topic(2, Vec::new())]);
    check(&inventory(Some(&former), &former.topics).verdict(), &[]);
    let verdict = inventory(Some(&former), &[topic(1, vec![copy(0..2)])]).verdict();
    check(&verdict, &[backup::MISSING_PARTITION, backup::MISSING_TOPIC]);
    assert!(verdict.names_record("t1", 1, 0) && !verdict.names_record("t1", 0, 0));
    assert_eq!(verdict.rule(&[]).refusals.len(), 2);
    assert_eq!(verdict.rule(&[PRUNE]).warnings.len(), 2);
}

#[test]
fn deleted_topic_is_judged_only_after_the_copy() {
    let former = manifest(vec![topic(1, vec![copy(0..2)])]);
    let deleted = &former.topics[0];
    let facts =
        InventoryFacts { deleted_topics: [deleted.id].into(), ..inventory(Some(&former), &[]) };
    check(&facts.verdict(), &[]);
    let verdict = of_deleted_topics(&[deleted]);
    check(&verdict, &[backup::DELETED_TOPIC]);
    assert!(verdict.names_record("t1", 0, 0) && verdict.rule(&[PRUNE]).refusals.is_empty());
}

#[test]
fn each_loss_that_prune_accepts_is_stated_as_a_fact() {
    let pruned = backup::ALL.iter().filter(|code| code.handling == Handling::RefuseWithout(PRUNE));
    for code in pruned {
        assert!(code.accepted.contains("this run gives up"), "{}", code.name);
    }
}

#[test]
fn only_a_copied_history_can_be_dropped() {
    let local = BackedUpPartition { remote_start: Some(0), ..copy(5..7) };
    let former = manifest(vec![
        topic(1, vec![copy(0..7)]),
        tiered(topic(2, vec![copy(0..7)])),
        tiered(topic(3, vec![local])),
    ]);
    let whole = inventory(Some(&former), &former.topics);
    check(&whole.verdict(), &[]);
    let verdict = InventoryFacts { is_without_remote: true, ..whole }.verdict();
    check(&verdict, &[backup::DROPPED_HISTORY]);
    assert!(verdict.names_record("t2", 0, 0));

    let verdict = of_manifest(&former, None);
    check(&verdict, &[backup::ONLY_IN_STORE]);
    assert!(verdict.names_record("t3", 0, 0));
}

#[test]
fn user_with_fewer_rights_needs_prune() {
    let former = Manifest {
        access: Some(AccessFile { crc32c: 0 }),
        settings: BTreeMap::from([("balance".to_owned(), "off".to_owned())]),
        ..manifest(Vec::new())
    };
    let facts = InventoryFacts {
        has_access: false,
        has_settings: false,
        hidden_groups: vec!["auditors".to_owned()],
        ..inventory(Some(&former), &[])
    };
    let expected = [backup::MISSING_USERS, backup::HIDDEN_GROUP, backup::HIDDEN_SETTINGS];
    check(&facts.verdict(), &expected);
    assert_eq!(facts.verdict().rule(&[]).refusals.len(), 3);
}

#[test]
fn backup_that_the_user_can_complete_is_refused() {
    let facts = InventoryFacts {
        has_access: false,
        has_settings: false,
        hidden_topics: Ok(2),
        unfinished_commits: BTreeSet::from([ProducerId::new(7)]),
        may_read_schemas: false,
        inexact_queues: vec!["mails".to_owned()],
        missing_dead_letter_topics: vec!["dead".to_owned()],
        ..inventory(None, &[])
    };
    let expected = [
        backup::UNFINISHED_COMMIT,
        backup::HIDDEN_SCHEMAS,
        backup::INEXACT_QUEUE,
        backup::MISSING_DEAD_LETTERS,
        backup::HIDDEN_TOPICS,
    ];
    check(&facts.verdict(), &expected);
    assert_eq!(facts.verdict().rule(&[PRUNE]).refusals.len(), 3);
    let accepted = ["unfinished-commit", "hidden-schemas", "hidden-topics"];
    assert!(facts.verdict().rule(&accepted).refusals.is_empty());

    let facts = InventoryFacts { hidden_topics: Err("denied".to_owned()), ..inventory(None, &[]) };
    check(&facts.verdict(), &[backup::UNCOUNTED_TOPICS]);
    assert_eq!(facts.verdict().rule(&[]).refusals.len(), 1);

    check(&of_cut(None), &[]);
    let verdict = of_cut(Some("topic totals was compacted".to_owned()));
    check(&verdict, &[backup::PARTIAL_TRANSACTIONS]);
    assert_eq!(verdict.rule(&[]).refusals.len(), 1);
}

#[test]
fn copy_is_kept_only_if_the_log_continues_it() {
    let topic = topic(1, Vec::new());
    let former = copy(2..6);
    let cases: [(_, _, &[&Code], _); 7] = [
        (2..9, false, &[], Some(2)),
        (4..6, false, &[], Some(4)),
        (0..9, false, &[], Some(2)),
        (6..9, false, &[], None),
        (7..9, false, &[], None),
        (2..5, false, &[backup::LOST_RECORDS], None),
        (2..9, true, &[backup::LOST_RECORDS], None),
    ];
    for (offsets, is_replaced, expected, kept_start) in cases {
        let facts = LogFacts { is_replaced, ..log(&topic, &former, offsets) };
        check(&facts.verdict(), expected);
        assert_eq!(facts.kept().map(|kept| kept.log_start), kept_start, "{:?}", facts.wanted);
    }
}

/// A broker has started from an older data folder, and has written other records at the offsets
/// that it had deleted.
#[test]
fn empty_copy_hides_no_earlier_records() {
    let topic = topic(1, Vec::new());
    let former = BackedUpPartition::empty(5, 0);
    assert!(log(&topic, &former, 0..9).kept().is_none());
}

#[test]
fn faults_of_reused_files_only_warn() {
    let topic = topic(1, Vec::new());
    check(&ReuseFacts::default().verdict(name(&topic)), &[]);
    let facts = ReuseFacts {
        comparison_failure: Some("timeout".to_owned()),
        has_damaged_file: true,
        lost_ranges: vec![1..2, 4..6],
    };
    let verdict = facts.verdict(name(&topic));
    let expected =
        [backup::LOST_RANGE, backup::LOST_RANGE, backup::UNCOMPARED_RECORDS, backup::DAMAGED_FILE];
    check(&verdict, &expected);
    assert!(verdict.rule(&[]).refusals.is_empty());
}

#[test]
fn lost_range_replaces_copied_records_only_with_prune() {
    let topic = topic(1, Vec::new());
    let former =
        BackedUpPartition { segments: vec![file(0..4), gap(4..5), file(5..8)], ..copy(2..8) };
    let skipped = [backup::DAMAGED_RECORDS, backup::LOST_RANGE];
    check(&of_damage(name(&topic), None, 3..4), &skipped);
    for not_copied in [1..2, 4..5, 8..9] {
        check(&of_damage(name(&topic), Some(&former), not_copied), &skipped);
    }
    let verdict = of_damage(name(&topic), Some(&former), 4..6);
    check(&verdict, &[backup::DAMAGED_RECORDS, backup::LAST_COPY, backup::LOST_RANGE]);
    assert_eq!(verdict.rule(&[backup::SKIP_DAMAGED]).refusals.len(), 1);
    assert!(verdict.rule(&[backup::SKIP_DAMAGED, PRUNE]).refusals.is_empty());
}

#[test]
fn each_lost_range_of_the_cluster_may_hit_a_last_copy() {
    let topic = topic(1, Vec::new());
    let former =
        BackedUpPartition { segments: vec![file(0..4), gap(4..5), file(5..8)], ..copy(2..8) };
    check(&of_last_copies(name(&topic), &former, &[1..2, 4..5, 8..9]), &[]);
    let verdict = of_last_copies(name(&topic), &former, &[4..5, 7..9]);
    check(&verdict, &[backup::LAST_COPY]);
    assert_eq!(verdict.rule(&[]).refusals.len(), 1);
    assert!(verdict.rule(&[PRUNE]).refusals.is_empty());
}

#[test]
fn compacted_copy_must_be_faster_than_tombstones_expire() {
    let topic = topic(1, Vec::new());
    check(&of_compacted_copy(name(&topic), 1_000, 1_000), &[]);
    check(&of_compacted_copy(name(&topic), 1_001, 1_000), &[backup::SLOW_COPY]);
}

#[test]
fn dropped_records_share_one_message() {
    let former = manifest(vec![topic(1, vec![copy(0..4), copy(0..4), copy(0..4)])]);
    let later = manifest(vec![topic(1, vec![copy(1..4), copy(0..9), copy(7..9)])]);
    check(&losses::verdict(&later, &later), &[]);
    let verdict = losses::verdict(&former, &later);
    check(&verdict, &[backup::DROPPED_RECORDS, backup::DROPPED_RECORDS]);
    let message = "the backup has dropped records that the cluster no longer has, in 2 partitions: \
                   t1:0 (offsets 0 to 0), t1:2 (offsets 0 to 3) [dropped-records]";
    assert_eq!(verdict.rule(&[]).warnings, [message]);
}

#[test]
fn only_processed_records_of_kafka_streams_are_no_loss() {
    for (name, group, offset, is_loss) in [
        ("app-words-repartition", "app", 7, false),
        ("app-orders-subscription-response-topic", "app", 9, false),
        ("app-words-repartition", "app", 6, true),
        ("app-words-repartition", "readers", 9, true),
        ("seats-repartition", "seats", 9, true),
        ("app-words", "app", 9, true),
    ] {
        let name = TopicName::new(name).unwrap();
        let with_offsets = |offsets| {
            manifest(vec![BackedUpTopic { name: name.clone(), ..topic(1, vec![copy(offsets)]) }])
        };
        let former = with_offsets(0..4);
        let mut later = with_offsets(7..9);
        let offsets = vec![GroupOffset {
            topic: name.clone(),
            partition: 0,
            offset,
            leader_epoch: 0,
            metadata: String::new(),
            commit_time: 0,
            entries: None,
        }];
        later.groups.push(BackedUpGroup { name: group.to_owned(), offsets, queue: None });
        let mut verdict = of_manifest(&later, Some(&former));
        verdict.extend(losses::verdict(&former, &later));
        let losses = [backup::UNCOPIED_RECORDS, backup::DROPPED_RECORDS];
        check(&verdict, if is_loss { &losses } else { &[] });
        assert!(verdict.rule(&[]).refusals.is_empty());
    }
}
