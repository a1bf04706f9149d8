//! A case for each code of a rescue.

use thalweg_operations::schemas::SchemaRescue;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{Offset, PartitionIndex};
use thalweg_verdicts::table::rescue;
use thalweg_verdicts::{Code, Verdict};

use super::pair::{Pair, PairedCluster};
use crate::audit::judge_causes;
use crate::compare::NumberedRecord;
use crate::rescue::coverage::{RescueBounds, RescueCoverage};
use crate::rescue::facts::{Aftermath, Facts, Mismatches, SchemaFacts};
use crate::rescue::verdict::{judge, judge_aftermath};

const PRODUCER: i64 = 7;

/// A record whose time is its value.
fn record(key: u32, value: u32) -> NumberedRecord {
    NumberedRecord { key: Some(key), value: Some(value), time_ms: i64::from(value) }
}

/// A promoted topic with two copied records.
fn failed_over(is_compacted: bool) -> Pair {
    let mut source = PairedCluster::default();
    source.write(&[record(8, 1), record(9, 2)], None);
    Pair::fail_over(source, is_compacted)
}

/// The source has late records with the keys 1 and 2, at the offsets 2 and 3.
fn with_late_records(is_compacted: bool) -> Pair {
    let mut pair = failed_over(is_compacted);
    pair.source.write(&[record(1, 10), record(2, 20)], None);
    pair
}

/// Also fills the sentences, which fails for a missing detail.
#[track_caller]
fn assert_codes(verdict: &Verdict, expected: &[&Code]) {
    let expected: Vec<_> = expected.iter().map(|code| code.name).collect();
    let found: Vec<_> = verdict.codes().iter().map(|code| code.name).collect();
    let ruling = verdict.rule(&[]);
    assert_eq!(found, expected, "{ruling:?}");
}

#[track_caller]
fn check(pair: &Pair, expected: &[&Code]) -> Vec<String> {
    let verdict = judge(&pair.facts().unwrap());
    assert_codes(&verdict, expected);
    verdict.report().warnings
}

/// Changes the facts of a healthy rescue.
#[track_caller]
fn check_changed(change: impl FnOnce(&mut Facts), expected: &[&Code]) {
    let mut facts = with_late_records(false).facts().unwrap();
    change(&mut facts);
    assert_codes(&judge(&facts), expected);
}

fn values_here(pair: &Pair) -> Vec<u32> {
    pair.target.committed().filter_map(|written| written.sample.value).collect()
}

#[test]
fn plain_late_records_are_taken_once_without_a_finding() {
    let mut pair = with_late_records(false);
    for _ in 0..2 {
        check(&pair, &[]);
        pair.rescue();
        assert_eq!(values_here(&pair), [1, 2, 10, 20]);
    }
}

#[test]
fn rescue_begins_where_the_histories_differ() {
    let mut pair = failed_over(false);
    pair.source = PairedCluster::default();
    pair.source.write(&[record(8, 1), record(1, 10)], None);
    assert!(check(&pair, &[rescue::DIVERGED])[0].contains("differ from offset 1 on"));
    pair.rescue();
    assert_eq!(values_here(&pair), [1, 2, 10]);
}

#[test]
fn deleted_copies_are_not_compared() {
    let mut pair = failed_over(false);
    pair.target.log.start = Offset::new(2);
    let warnings = check(&pair, &[rescue::COPIES_UNCOMPARED]);
    assert!(warnings[0].contains("has deleted those below offset 2"), "{warnings:?}");
}

#[test]
fn open_transaction_waits_for_a_later_rescue() {
    let mut pair = with_late_records(false);
    pair.source.write(&[record(3, 30)], Some(PRODUCER));
    assert!(check(&pair, &[rescue::UNSTABLE])[0].contains("from offset 4 on"));
    pair.rescue();
    pair.source.end_transaction(PRODUCER, Marker::Commit);
    check(&pair, &[rescue::TRANSACTIONS_IN_PARTS]);
    pair.rescue();
    assert_eq!(values_here(&pair), [1, 2, 10, 20, 30]);
}

#[test]
fn deleted_late_records_are_named() {
    let mut pair = with_late_records(false);
    pair.source.log.start = Offset::new(3);
    assert!(check(&pair, &[rescue::DELETED])[0].ends_with("up to offset 2 [deleted]"));
}

/// The failover has aborted a transaction with the keys 1 and 2, which the source has committed.
/// The key 1 has a newer copied value.
fn with_spanning_transaction(is_compacted: bool) -> Pair {
    let mut source = PairedCluster::default();
    source.write(&[record(1, 10)], Some(PRODUCER));
    source.write(&[record(2, 20)], Some(PRODUCER));
    source.write(&[record(1, 30)], None);
    let mut pair = Pair::fail_over(source, is_compacted);
    pair.source.end_transaction(PRODUCER, Marker::Commit);
    pair
}

#[test]
fn superseded_value_of_a_transaction_is_left_out() {
    let mut pair = with_spanning_transaction(true);
    check(&pair, &[rescue::SUPERSEDED, rescue::ABORTED_COPIES, rescue::TRANSACTIONS_IN_PARTS]);
    pair.rescue();
    assert_eq!(values_here(&pair), [30, 20]);
}

#[test]
fn transaction_may_lack_its_deleted_beginning() {
    let mut pair = with_spanning_transaction(false);
    pair.source.log.start = Offset::new(2);
    check(&pair, &[rescue::BEGINNING_DELETED]);
}

#[test]
fn skip_must_match_the_offset_of_a_group() {
    let mut pair = with_late_records(false);
    pair.group_offset = Some(Offset::new(3));
    let warnings = check(&pair, &[rescue::PROCESSED]);
    assert!(warnings[0].ends_with("after offset 2 of partition 0 [processed]"), "{warnings:?}");
    pair.skipped_end = Offset::new(3);
    check(&pair, &[rescue::SKIPPED]);
    pair.skipped_end = Offset::new(4);
    let warnings = check(&pair, &[rescue::SKIPPED, rescue::SKIPS_UNFINISHED]);
    assert!(warnings[1].contains("from offset 3 to 3"), "{warnings:?}");
}

#[test]
fn repeated_content_harms_only_without_compaction() {
    for (is_compacted, code) in [(false, rescue::REPEATED), (true, rescue::REPEATED_VALUES)] {
        let mut pair = with_late_records(is_compacted);
        pair.target.write(&[NumberedRecord { time_ms: 99, ..record(1, 10) }], None);
        check(&pair, &[code]);
    }
}

#[test]
fn record_with_the_same_time_may_have_come_from_here() {
    let mut pair = with_late_records(false);
    pair.target.write(&[record(2, 20)], None);
    check(&pair, &[rescue::REPEATED, rescue::RETURNED]);
}

#[test]
fn mirror_maker_matters_only_if_originals_may_be_removed() {
    let mut pair = with_late_records(false);
    pair.has_mirror_maker = true;
    check(&pair, &[]);
    pair.target.log.start = Offset::new(1);
    check(&pair, &[rescue::ORIGINALS_REMOVED]);
}

#[test]
fn second_rescue_replaces_only_rescued_values() {
    let mut pair = with_late_records(true);
    pair.rescue();
    pair.source.write(&[record(1, 30), record(2, 40)], None);
    check(&pair, &[]);
    pair.target.write(&[record(2, 50)], None);
    let warnings = check(&pair, &[rescue::REPLACES_VALUES]);
    assert!(warnings[0].contains(r#"1 key, such as "2""#), "{warnings:?}");
}

#[test]
fn second_rescue_knows_the_beginning_of_a_transaction() {
    let mut pair = with_spanning_transaction(true);
    pair.rescue();
    pair.source.write(&[record(2, 40)], None);
    check(&pair, &[]);
    // An application repeats a copied record that no rescue has appended.
    pair.target.write(&[record(1, 30)], None);
    pair.source.write(&[record(1, 50)], None);
    check(&pair, &[rescue::REPLACES_VALUES]);
}

#[test]
fn open_transaction_here_settles_no_key() {
    let mut pair = with_late_records(true);
    pair.target.write(&[record(1, 30)], None);
    pair.target.write(&[NumberedRecord { time_ms: 99, ..record(1, 10) }], Some(PRODUCER));
    check(&pair, &[rescue::REPLACES_VALUES, rescue::REPEATED_VALUES]);
    pair.target.end_transaction(PRODUCER, Marker::Commit);
    check(&pair, &[rescue::REPEATED_VALUES]);
}

#[test]
fn key_whose_tombstone_may_be_gone_comes_back() {
    let mut pair = failed_over(true);
    pair.source.write(&[record(1, 10)], None);
    pair.target.write(&[NumberedRecord { value: None, ..record(1, 20) }], None);
    check(&pair, &[rescue::REPLACES_VALUES]);
    pair.target.log.remove_batch(Offset::new(2));
    check(&pair, &[rescue::REVIVES_KEYS]);
    pair.target.write(&[NumberedRecord { time_ms: 99, ..record(1, 10) }], None);
    check(&pair, &[rescue::REPEATED_VALUES]);
}

#[test]
fn gap_in_the_source_may_hide_a_tombstone() {
    let mut pair = with_late_records(true);
    pair.source.write(&[record(1, 30)], None);
    pair.source.log.remove_batch(Offset::new(2));
    check(&pair, &[rescue::SOURCE_COMPACTED]);
}

#[test]
fn settings_here_may_not_suit_the_records() {
    let mut pair = with_late_records(false);
    pair.settings.retention.ms = Some(1);
    check(&pair, &[]);
    pair.settings.retention.bytes = Some(1);
    pair.settings.has_more_partitions = true;
    check(&pair, &[rescue::EXCEEDS_RETENTION, rescue::MORE_PARTITIONS]);
}

#[test]
fn other_topic_matters_only_with_late_records() {
    for code in [rescue::OTHER_TOPIC, rescue::FORMER_MIRROR] {
        check_changed(|facts| facts.other_topic = Some(code), &[code]);
    }
    let mut facts = failed_over(false).facts().unwrap();
    facts.other_topic = Some(rescue::OTHER_TOPIC);
    assert_codes(&judge(&facts), &[]);
}

#[test]
fn incomplete_checks_are_findings() {
    let change = |facts: &mut Facts| {
        facts.hidden.extend(judge_causes("source", &["may not list the ACLs".to_owned()], "login"));
        facts.deliveries = Err("timeout".to_owned());
        let late = facts.partitions[0].late.as_mut().unwrap();
        late.keys.is_incomplete = true;
        late.origin = Err("damage".to_owned());
    };
    let expected = [
        rescue::HIDDEN,
        rescue::KEYS_UNCOMPARED,
        rescue::ORIGINALS_UNCOMPARED,
        rescue::GROUPS_UNCOMPARED,
    ];
    check_changed(change, &expected);
}

#[test]
fn each_kind_of_schema_mismatch_has_its_code() {
    let used = |is_listed, mismatches| {
        move |facts: &mut Facts| {
            facts.schemas = Some(SchemaFacts { is_listed, command: "schema import", mismatches });
        }
    };
    check_changed(used(true, Ok(Mismatches::default())), &[]);
    check_changed(used(false, Ok(Mismatches::default())), &[rescue::NO_SCHEMAS_TOPIC]);
    check_changed(used(true, Err("timeout".to_owned())), &[rescue::SCHEMAS_UNCOMPARED]);
    let names = || vec!["id 1 (orders-value@1)".to_owned()];
    let none = Mismatches::default;
    for (mismatches, code) in [
        (Mismatches { taken: names(), ..none() }, rescue::SCHEMAS_TAKEN),
        (Mismatches { missing: names(), ..none() }, rescue::SCHEMAS_MISSING),
        (Mismatches { ambiguous: names(), ..none() }, rescue::TAKEN_FOR_NUMBERS),
        (Mismatches { superseded: names(), ..none() }, rescue::KEY_SCHEMAS_SUPERSEDED),
    ] {
        check_changed(used(true, Ok(mismatches)), &[code]);
    }
}

#[test]
fn mixed_encodings_are_refused() {
    let mix = |facts: &mut Facts| facts.mixed_encodings = Some("no schema, id 1".to_owned());
    check_changed(mix, &[rescue::MIXED_ENCODINGS]);
}

#[test]
fn import_names_its_versions_and_its_limit() {
    let mut import = SchemaRescue::default();
    import.conflicts.push(("id 1".to_owned(), "its id is taken".to_owned()));
    import.additions.push(("id 2".to_owned(), "lib@2".to_owned()));
    let expected = [rescue::VERSION_LEFT_OUT, rescue::VERSION_ADDED, rescue::ONLY_NEW_VERSIONS];
    check_changed(|facts| facts.import = Some(import), &expected);
}

#[test]
fn second_pass_has_findings_of_its_own() {
    let grown =
        RescueCoverage::new(RescueBounds { log_end: Offset::new(1), ..RescueBounds::default() });
    let mut aftermath = Aftermath {
        coverages: vec![(PartitionIndex::new(0), grown)],
        mixed_encodings: Ok(Some("no schema, id 1".to_owned())),
        status_refreshed: Ok(()),
    };
    let verdict = judge_aftermath("orders", &aftermath);
    assert_codes(&verdict, &[rescue::UNSTABLE, rescue::MIXED_MEANWHILE]);
    aftermath.coverages.clear();
    aftermath.mixed_encodings = Err("timeout".to_owned());
    aftermath.status_refreshed = Err("timeout".to_owned());
    let verdict = judge_aftermath("orders", &aftermath);
    assert_codes(&verdict, &[rescue::ENCODINGS_UNCOMPARED, rescue::STATUS_OUTDATED]);
}
