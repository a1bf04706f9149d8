//! Each code of the way back, from its facts.

use thalweg_client::Offset;
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::way_back;

use super::Clusters;
use crate::audit::{Jobs, judge_causes};
use crate::inventory::Inventory;
use crate::source::{SourceError, SourceErrorKind};
use crate::tests::{
    FIRST, add_promoted, assert_codes, described_topic, jobs, own_setting, sample, source_topic,
};
use crate::way_back::verdict::{
    Reset, checked_offsets, judge_copies, judge_deletion, judge_group, judge_lists, judge_name,
    judge_queue, judge_reset, judge_setup, judge_start, old_offset,
};

fn check(clusters: &Clusters) -> Verdict {
    judge_copies(&clusters.bounds(), &clusters.compare(0))
}

fn group(clusters: &Clusters, committed: i64) -> Verdict {
    judge_group(&clusters.bounds(), &clusters.compare(committed))
}

fn denial() -> SourceError {
    SourceError::new(SourceErrorKind::Denied, "denied")
}

#[test]
fn failed_checks_are_findings() {
    assert_codes(judge_lists(&[]), &[]);
    let hidden = judge_causes("target", &["may not see 1 topic".to_owned()], "login");
    assert_codes(judge_lists(hidden.as_slice()), &[way_back::HIDDEN]);
    let setup = judge_setup(&source_topic("orders", 1), Err(denial()), &described_topic(1, &[]));
    assert_codes(setup, &[way_back::SETTINGS_UNREAD]);
    let mut verdict = Verdict::default();
    assert!(checked_offsets::<Vec<Offset>>("billing", Err(denial()), &mut verdict).is_empty());
    assert_codes(verdict, &[way_back::GROUP_UNREAD]);
}

#[test]
fn names_that_mirror_maker_leaves_out_are_named() {
    assert_codes(judge_name("international"), &[]);
    for name in ["__app", ".app", "state-internal", "state.internal"] {
        assert_codes(judge_name(name), &[way_back::INTERNAL_NAME]);
    }
}

#[test]
fn changes_of_a_topic_are_named() {
    let mut inventory = Inventory::default();
    add_promoted(&mut inventory, "orders", &[3]);
    let theirs = source_topic("orders", 2);
    assert_codes(judge_deletion(&inventory, &theirs), &[]);
    inventory.targets.clear();
    assert_codes(judge_deletion(&inventory, &theirs), &[way_back::TOPIC_DELETED_HERE]);
    let judge = |partitions, policy: &str| {
        let settings = vec![own_setting("cleanup.policy", "compact,delete")];
        let ours = described_topic(partitions, &[("cleanup.policy", policy)]);
        judge_setup(&theirs, Ok(settings), &ours)
    };
    assert_codes(judge(2, "delete,compact"), &[]);
    assert_codes(judge(1, "delete"), &[way_back::MORE_PARTITIONS, way_back::CLEANUP_DIFFERS]);
}

#[test]
fn only_a_source_that_keeps_less_refuses() {
    for (key, here, there, code) in [
        ("retention.ms", "-1", "1000", way_back::CLEANUP_DIFFERS),
        ("retention.bytes", "2000", "1000", way_back::CLEANUP_DIFFERS),
        ("cleanup.policy", "compact", "delete", way_back::CLEANUP_DIFFERS),
        ("retention.ms", "1000", "-1", way_back::SOURCE_KEEPS_MORE),
        ("retention.ms", "1000", "2000", way_back::SOURCE_KEEPS_MORE),
        ("cleanup.policy", "compact,delete", "compact", way_back::SOURCE_KEEPS_MORE),
    ] {
        let ours = described_topic(1, &[(key, here)]);
        let settings = Ok(vec![own_setting(key, there)]);
        assert_codes(judge_setup(&source_topic("orders", 1), settings, &ours), &[code]);
    }
}

#[test]
fn start_names_offsets_that_only_one_log_has() {
    let judge = |change: fn(&mut Clusters)| {
        let mut clusters = Clusters::new(&[5, 6], &[]);
        change(&mut clusters);
        judge_start(&clusters.bounds())
    };
    assert_codes(judge(|_| {}), &[]);
    let deleted = [way_back::DELETED_BEFORE_COPY, way_back::DELETED_ONLY_HERE];
    assert_codes(judge(|it| it.here.start = 4), &deleted);
    assert_codes(judge(|it| it.source.start = 1), &[way_back::DELETED_ONLY_THERE]);
    assert_codes(judge(|it| it.source.truncate(2)), &[way_back::SOURCE_SHORTER]);
    assert_codes(judge(|it| it.source.append(sample(9, 9))), &[way_back::RECORDS_ONLY_THERE]);
}

#[test]
fn copies_are_found_in_their_order() {
    assert_codes(check(&Clusters::new(&[5, 6], &[5, 6])), &[]);
    assert_codes(check(&Clusters::new(&[5, 6], &[6, 5])), &[way_back::RECORDS_MISSING]);
    assert_codes(check(&Clusters::new(&[5, 6], &[5, 5, 6])), &[way_back::REPEATED_RECORDS]);
    assert_codes(check(&Clusters::new(&[5, 6], &[5, 9, 6])), &[way_back::FOREIGN_RECORDS]);
    let mut clusters = Clusters::new(&[5], &[5]);
    clusters.source.append_aborted(sample(9, 9));
    assert_codes(check(&clusters), &[way_back::OFFSETS_UNCOMPARED]);
    clusters.source.remove(3);
    assert_codes(check(&clusters), &[way_back::REMOVED_THERE, way_back::RECORDS_MISSING]);
}

#[test]
fn deletion_during_the_comparison_hides_no_record() {
    let mut clusters = Clusters::new(&[5, 6], &[6]);
    let bounds = clusters.bounds();
    clusters.here.start = 4;
    let text = clusters.compare_within(&bounds, 0).unwrap_err().into_text();
    assert!(text.contains("deleted here during the comparison"), "{text}");
}

#[test]
fn compacted_source_must_have_the_last_values() {
    let mut clusters = Clusters { is_compacted: true, ..Clusters::new(&[], &[]) };
    for value in [1, 2, 3] {
        clusters.here.append(sample(7, value));
    }
    for value in [1, 1, 1, 2] {
        clusters.source.append(sample(7, value));
    }
    clusters.source.compact();
    assert_eq!(clusters.compare(0).missing, 1);
    assert_codes(check(&clusters), &[way_back::COMPACTED_THERE, way_back::RECORDS_MISSING]);
    clusters.source.append(sample(7, 3));
    assert_codes(check(&clusters), &[way_back::COMPACTED_THERE]);
    // Like an expired tombstone, this leaves no record of the key.
    clusters.here.remove(1);
    assert_eq!(clusters.compare(0).differing_keys, ["1"]);
    assert_codes(check(&clusters), &[way_back::COMPACTED_THERE, way_back::KEYS_DIFFER]);
}

#[test]
fn group_skips_no_record_that_may_be_a_deleted_copy() {
    let mut clusters = Clusters::new(&[4, 5], &[9, 5]);
    clusters.here.start = 4;
    assert_codes(group(&clusters, 4), &[]);
    assert_codes(group(&clusters, 5), &[way_back::GROUP_SKIPS]);
}

#[test]
fn group_may_skip_records_beyond_the_memory() {
    let clusters = Clusters::new(&[5, 6], &[5, 6]);
    let mut comparison = clusters.compare(5);
    comparison.found.overflow = Some(Offset::new(4));
    assert_codes(judge_group(&clusters.bounds(), &comparison), &[way_back::GROUP_MAY_SKIP]);
}

#[test]
fn only_a_group_behind_the_promotion_repeats_a_rescue() {
    let clusters = Clusters { source_start: 4, ..Clusters::new(&[9], &[9, 9]) };
    assert_codes(check(&clusters), &[way_back::RESCUED_RECORDS]);
    assert_codes(group(&clusters, 3), &[]);
    assert_codes(group(&clusters, 2), &[way_back::GROUP_REPEATS_RESCUED]);
}

#[test]
fn position_is_compared_with_the_offsets_of_the_source() {
    let judge = |log_start, committed| {
        judge_reset(&Reset {
            topic: "orders",
            partition: FIRST,
            position: Offset::new(5),
            log_start: Offset::new(log_start),
            committed: Some(Offset::new(committed)),
        })
    };
    assert_codes(judge(5, 5), &[]);
    assert_codes(judge(6, 6), &[way_back::POSITION_DELETED, way_back::GROUP_FURTHER_THERE]);
    assert_codes([old_offset("orders", FIRST, Offset::ZERO)], &[way_back::OLD_OFFSET_KEPT]);
}

#[test]
fn failed_export_is_not_taken_for_unfinished_jobs() {
    assert_codes(judge_queue("mail", Ok(vec![jobs(3, 3)])), &[]);
    assert_codes(judge_queue("mail", Ok(vec![jobs(3, 4)])), &[way_back::JOBS_UNFINISHED]);
    for exported in [
        Err("no coordinator".to_owned()),
        Ok(vec![Jobs { entries: None, reach: None, ..jobs(3, 3) }]),
        Ok(vec![Jobs { reach: None, ..jobs(3, 3) }]),
    ] {
        assert_codes(judge_queue("mail", exported), &[way_back::JOBS_UNREAD]);
    }
}
