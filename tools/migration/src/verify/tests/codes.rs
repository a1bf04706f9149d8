//! Each code of `verify` beyond those of the audit, from its facts.

use std::collections::BTreeMap;

use thalweg_client::{LeaderEpoch, Offset, TopicId};
use thalweg_verdicts::table::verify;
use thalweg_verdicts::{Finding, Verdict};

use super::compare;
use crate::compare::MemoryLog;
use crate::inventory::Inventory;
use crate::options::{Choice, NamePattern, Scope};
use crate::settings::TranslatedSettings;
use crate::source::{GroupKind, Setting};
use crate::tests::{
    self, ModelLog, add_mirror, assert_codes, described_group, described_topic, own_setting,
    source_group, source_offsets, topic_id,
};
use crate::verify::groups::{GroupComparison, OurGroup, judge_groups};
use crate::verify::schemas::judge_ids;
use crate::verify::topics::{
    CopiedEnd, Copies, judge_mirror, judge_omissions, promoted_topic, source_topic,
};

/// The notes, or the difference.
fn findings(result: Result<Verdict, Finding>) -> Verdict {
    result.unwrap_or_else(|difference| Verdict::from_iter([difference]))
}

#[test]
fn mirror_must_match_its_topic_in_the_source() {
    assert_codes(source_topic(&Inventory::default(), "orders").err(), &[verify::TOPIC_GONE]);
    let judge = |partitions, theirs: &[Setting], ours: &[(&str, &str)]| {
        let settings = TranslatedSettings::of("orders", theirs, &[], false);
        let topic = tests::source_topic("orders", partitions);
        findings(judge_mirror(&topic, &described_topic(1, ours), &settings))
    };
    let retention = [own_setting("retention.ms", "1000")];
    assert_codes(judge(1, &retention, &[("retention.ms", "1000")]), &[]);
    assert_codes(judge(1, &retention, &[("retention.ms", "2000")]), &[verify::SETTING_DIFFERS]);
    assert_codes(judge(2, &[], &[]), &[verify::PARTITIONS_DIFFER]);
    let origin = format!("kafka/{}", TopicId::from_bytes([2; 16]));
    assert_codes(judge(1, &[], &[("mirror.source", origin.as_str())]), &[verify::TOPIC_RECREATED]);
    let own =
        [own_setting("min.insync.replicas", "2"), own_setting("remote.storage.enable", "true")];
    assert_codes(judge(1, &own, &[]), &[verify::SETTINGS_NOT_COPIED, verify::TIERED_ONLY_THERE]);
}

#[test]
fn first_differing_record_is_found() {
    let judge = |source: &ModelLog, mirror: &ModelLog, is_compacted| {
        findings(compare(source, mirror, is_compacted).map(|part| part.verdict))
    };
    let whole = ModelLog::of(&[1, 2, 3]);
    assert_codes(judge(&whole, &ModelLog::of(&[1, 2]), false), &[]);
    assert_codes(judge(&ModelLog::of(&[1, 2]), &whole, false), &[verify::MIRROR_LONGER]);
    assert_codes(judge(&whole, &ModelLog::of(&[1, 9, 3]), false), &[verify::RECORD_DIFFERS]);
    let mut gapped = whole.clone();
    gapped.remove(1);
    assert_codes(judge(&whole, &gapped, false), &[verify::RECORD_MISSING]);
    assert_codes(judge(&whole, &gapped, true), &[verify::KEY_DIFFERS]);
    assert_codes(judge(&gapped, &whole, false), &[verify::ONLY_IN_MIRROR]);
    let mut shortened = whole.clone();
    shortened.start = 2;
    assert_codes(judge(&whole, &shortened, false), &[verify::DELETED_HERE]);
    assert_codes(judge(&shortened, &ModelLog::of(&[1]), false), &[verify::DELETED_THERE]);
    assert_codes(judge(&shortened, &ModelLog::default(), false), &[]);
}

#[test]
fn copied_end_of_a_promoted_topic_is_judged() {
    let judge = |copies, is_passed_by_rescue| {
        let offset = Offset::new(5);
        let end = CopiedEnd { offset, is_passed_by_rescue, copies };
        end.judge(&MemoryLog::place())
    };
    assert_codes(judge(Ok(Copies::Equal), true), &[]);
    assert_codes(judge(Ok(Copies::OpenThere), false), &[verify::TRANSACTION_OPEN_THERE]);
    let diverged = || Ok(Copies::Diverged(Offset::ZERO));
    assert_codes(judge(diverged(), false), &[verify::DIVERGED]);
    assert_codes(judge(diverged(), true), &[verify::DIVERGED_BEFORE_RESCUE]);
    assert_codes(judge(Err("deleted".to_owned()), false), &[verify::COPIES_UNCOMPARED]);
}

#[test]
fn omissions_are_notes() {
    let mut inventory = Inventory::default();
    add_mirror(&mut inventory, "orders", 1);
    assert_codes(judge_omissions(&inventory, &Scope::default()), &[verify::NEVER_COMPARED]);
    let excluded = vec![NamePattern::parse("orders").unwrap()];
    let scope = Scope::only(Choice { excluded, skips_acls: true, ..Choice::default() });
    let mut verdict = judge_omissions(&inventory, &scope);
    verdict.add(promoted_topic("users"));
    assert!(verdict.rule(&[]).refusals.is_empty());
    let expected = [verify::LEFT_OUT, verify::LEFT_OUT, verify::NEVER_COMPARED, verify::PROMOTED];
    assert_codes(verdict, &expected);
}

#[test]
fn ids_with_two_meanings_are_named() {
    assert_codes(judge_ids(Ok(Vec::new())), &[]);
    assert_codes(judge_ids(Ok(vec!["1".to_owned()])), &[verify::SCHEMA_IDS_CLASH]);
    assert_codes(judge_ids(Err("denied".to_owned())), &[verify::SCHEMAS_UNCOMPARED]);
}

#[test]
fn group_is_equal_different_or_named() {
    let mirrors = BTreeMap::from([("orders".to_owned(), topic_id())]);
    let earlier = Verdict::default();
    let comparison = GroupComparison { mirrors: &mirrors, verdict: &earlier };
    let judge = |ours: Option<OurGroup>| {
        let group = source_group(GroupKind::Consumer);
        let agreement = comparison.compare(&group, &source_offsets(5), ours.as_ref());
        judge_groups(vec![(group.name, agreement)])
    };
    let ours = |committed, epoch, is_queue| {
        Some(OurGroup {
            described: described_group(committed, epoch),
            exported: Vec::new(),
            is_queue,
        })
    };
    let equal = judge(ours(5, LeaderEpoch::COPIED, false));
    assert_eq!(equal.equal.groups, 1);
    assert_codes(equal.verdict, &[]);
    for (ours, code) in [
        (None, verify::GROUP_MISSING),
        (ours(4, LeaderEpoch::COPIED, false), verify::COMMIT_DIFFERS),
        (ours(5, LeaderEpoch::COPIED, true), verify::GROUP_KIND_DIFFERS),
        (ours(5, LeaderEpoch::FIRST, false), verify::GROUPS_UNCOMPARED),
    ] {
        let part = judge(ours);
        assert_eq!(part.equal.groups, 0);
        assert_codes(part.verdict, &[code]);
    }
}
