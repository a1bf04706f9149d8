//! The codes of an attach, for scripted histories and for single facts.

mod model;
mod random;

use std::ops::Range;

use thalweg_cluster::{Attachment, CatalogName, rule_on_attach};
use thalweg_protocol::{Offset, ProducerId, ProducerPair};
use thalweg_storage::object::PendingMarker;
use thalweg_verdicts::Code;
use thalweg_verdicts::table::attach::{self, ACCEPT_UNREAD, DISCARD_LOCAL};

use self::model::{AT, AdoptionWorld, BucketOwner, topic};
use super::discards_local;
use super::facts::{Adoption, Check, Facts, SchemaBlocker, SchemaFacts, TopicChanges, Unfinished};
use super::verdict::assess;
use crate::tiering::{HiddenRange, Hiding, KeptRecords, Standing};

fn codes(facts: &Facts) -> Vec<&'static Code> {
    assess(facts).verdict.codes()
}

/// The first replaced offset, and whether it is proven.
fn replaced_start(world: &AdoptionWorld) -> (i64, bool) {
    let replaced = assess(&world.facts()).replaced;
    (replaced[0].start.get(), replaced[0].is_proven)
}

fn refusal(facts: &Facts, given_options: &[&str]) -> Option<String> {
    rule_on_attach(&assess(facts).verdict, given_options).err().map(|refusal| refusal.to_string())
}

fn hidden(offsets: Range<i64>, cause: Hiding) -> HiddenRange {
    let offsets = Offset::new(offsets.start)..Offset::new(offsets.end);
    HiddenRange::new(&topic(), AT, offsets, cause).unwrap()
}

fn check<T>(result: Result<T, Unfinished>) -> Check<T> {
    Check { topic: topic(), topic_partition: AT, result }
}

/// A backup with two records, and a store with three records.
fn restored() -> AdoptionWorld {
    let mut original = BucketOwner::with_records(2);
    let backup = original.copy();
    original.store();
    AdoptionWorld::new(&backup, &original, false)
}

#[test]
fn short_log_cannot_fill_a_hole_in_the_store() {
    let mut world = restored();
    assert!(codes(&world.facts()).is_empty());
    world.damaged_offsets = vec![0];
    assert_eq!(codes(&world.facts()), [attach::DROPPED]);
    assert_eq!(assess(&world.facts()).hidden, [hidden(0..1, Hiding::Dropped)]);
}

#[test]
fn unread_blocks_need_their_own_option() {
    let facts = AdoptionWorld { read_budget: 1, ..restored() }.facts();
    assert_eq!(codes(&facts), [attach::UNREAD]);
    let text = refusal(&facts, &[DISCARD_LOCAL]).unwrap();
    assert!(text.contains("history:0 from offset 1 to 1"), "{text}");
    assert_eq!(refusal(&facts, &[ACCEPT_UNREAD]), None);
}

#[test]
fn one_refusal_names_all_losses_of_a_drill() {
    let mut original = BucketOwner::with_records(2);
    let mut drill = original.successor();
    original.store();
    let unused = AdoptionWorld::new(&drill, &original, true).facts();
    assert_eq!(codes(&unused), [attach::WRITABLE]);
    assert!(codes(&Facts { are_producers_stopped: true, ..unused }).is_empty());

    drill.append();
    original.delete_before(1);
    original.store();
    let facts = AdoptionWorld::new(&drill, &original, true).facts();
    assert_eq!(codes(&facts), [attach::REPLACED, attach::DELETED, attach::SKIPPING_CONSUMERS]);
    let text = refusal(&facts, &[ACCEPT_UNREAD]).unwrap();
    assert!(text.contains("in history:0 from offset 2 [replaced]. "), "{text}");
    assert!(text.contains("history:0 from offset 0 to 0"), "{text}");
    assert_eq!(refusal(&facts, &[DISCARD_LOCAL]), None);
    let text = refusal(&facts, &["replaced", "skipping-consumers"]).unwrap();
    assert!(text.contains("[deleted]") && !text.contains("[replaced]"), "{text}");
}

#[test]
fn code_of_an_adopted_catalog_gives_no_store_up() {
    assert!(discards_local(false, &["replaced"]) && !discards_local(true, &["replaced"]));
    assert!(discards_local(true, &["ignored-store"]) && discards_local(true, &[DISCARD_LOCAL]));
    assert!(!discards_local(false, &["abandoned", "ignored-store"]));
}

#[test]
fn deleted_records_of_a_drill_count_as_replaced() {
    let mut original = BucketOwner::with_records(1);
    let mut drill = original.successor();
    for _ in 0..2 {
        drill.append();
        original.store();
    }
    assert_eq!(replaced_start(&AdoptionWorld::new(&drill, &original, true)), (1, true));
    for before in [2, 3] {
        drill.delete_before(before);
        let world = AdoptionWorld::new(&drill, &original, true);
        assert_eq!(codes(&world.facts()), [attach::REPLACED, attach::SKIPPING_CONSUMERS]);
        assert_eq!(replaced_start(&world), (1, false));
    }
}

#[test]
fn deleted_records_beyond_the_catalog_leave_a_gap() {
    let original = BucketOwner::with_records(1);
    let mut drill = original.successor();
    drill.append();
    drill.append();
    drill.delete_before(2);
    let facts = AdoptionWorld::new(&drill, &original, true).facts();
    assert_eq!(codes(&facts), [attach::REPLACED, attach::GAP, attach::SKIPPING_CONSUMERS]);
    let warnings = assess(&facts).verdict.rule(&[DISCARD_LOCAL]).warnings;
    assert!(warnings[1].ends_with("attach a new cluster instead [gap]"), "{warnings:?}");
}

#[test]
fn replaced_range_begins_where_the_histories_part() {
    let mut original = BucketOwner::with_records(1);
    let mut second = original.successor();
    original.store();
    second.store();
    assert_eq!(replaced_start(&AdoptionWorld::new(&original, &second, true)), (1, true));
}

#[test]
fn other_records_in_the_same_epoch_need_a_comparison() {
    let mut original = BucketOwner::with_records(1);
    let mut older_disk = original.copy();
    older_disk.append();
    original.store();
    let mut world = AdoptionWorld::new(&older_disk, &original, true);
    assert_eq!(codes(&world.facts())[2..], [attach::CONFLICT]);
    assert!(refusal(&world.facts(), &[DISCARD_LOCAL, ACCEPT_UNREAD]).is_some());
    world.standing = None;
    assert_eq!(codes(&world.facts())[2..], [attach::UNCOMPARED]);
}

#[test]
fn lagging_replica_hides_no_deleted_record() {
    let mut original = BucketOwner::with_records(0);
    original.append();
    let backup = original.copy();
    original.delete_before(1);
    let world = AdoptionWorld::new(&backup, &original, false);
    let world = AdoptionWorld { standing: Some(Standing::Outside), replica_end: 0, ..world };
    assert_eq!(codes(&world.facts()), [attach::DELETED]);
}

#[test]
fn only_a_take_over_gives_objects_and_topics_up() {
    let facts = |take_over, skipped| Facts {
        take_over,
        plan: Attachment { skipped, ..Attachment::default() },
        abandoned: vec![hidden(2..4, Hiding::Abandoned)],
        ..Facts::default()
    };
    assert!(codes(&facts(false, vec![topic()])).is_empty());
    assert!(codes(&facts(false, Vec::new())).is_empty());
    assert_eq!(codes(&facts(true, Vec::new())), [attach::ABANDONED]);
    assert!(refusal(&facts(true, Vec::new()), &[DISCARD_LOCAL]).is_some());
    assert_eq!(refusal(&facts(true, Vec::new()), &["abandoned"]), None);
    assert_eq!(codes(&facts(true, vec![topic()])), [attach::DELETED_TOPIC]);
}

#[test]
fn incomplete_listing_is_a_finding() {
    let of = |result| codes(&Facts { listings: vec![check(result)], ..Facts::default() });
    assert!(of(Ok(vec![hidden(0..2, Hiding::Expired)])).is_empty());
    let overlapping = vec![hidden(2..4, Hiding::Missing), hidden(3..5, Hiding::Missing)];
    assert_eq!(of(Ok(overlapping)), [attach::MISSING]);
    assert_eq!(of(Err(Unfinished::TimedOut)), [attach::UNLISTED]);
    assert_eq!(of(Ok(vec![hidden(0..2, Hiding::Expired); 101])), [attach::UNLISTED]);
}

/// Also forms the messages, which fails if a finding lacks a detail.
fn adoption_codes(adoption: Adoption) -> Vec<&'static Code> {
    let verdict = assess(&Facts { adoption, ..Facts::default() }).verdict;
    let ruling = verdict.rule(&[]);
    assert_eq!(ruling.refusals.len() + ruling.warnings.len(), verdict.findings().len());
    verdict.codes()
}

#[test]
fn each_changed_setting_has_its_own_message() {
    let change = |setting: &str| (setting.to_owned(), "history from 1 to 2".to_owned());
    let topics = TopicChanges {
        lacks_retention: true,
        safer: vec!["history has retention.ms=-1".to_owned()],
        changed: vec![change("segment.ms"), change("segment.bytes")],
        grown: vec!["history has 3 instead of 1".to_owned()],
    };
    let expected = [
        attach::UNLIMITED_RETENTION,
        attach::SAFER_SETTING,
        attach::CHANGED_SETTING,
        attach::CHANGED_SETTING,
        attach::MORE_PARTITIONS,
    ];
    assert_eq!(adoption_codes(Adoption { topics, ..Adoption::default() }), expected);
}

#[test]
fn protected_records_in_an_open_cluster_are_a_finding() {
    let adoption = Adoption { opens_records: true, ..Adoption::default() };
    assert_eq!(adoption_codes(adoption), [attach::TARGET_OPEN]);
}

#[test]
fn records_beyond_the_catalog_are_kept_or_unchecked() {
    let kept = KeptRecords {
        starts: vec![(topic(), AT.partition, Offset::new(2))],
        unchecked: vec![(topic(), AT.partition)],
    };
    let found = adoption_codes(Adoption { kept, ..Adoption::default() });
    assert_eq!(found, [attach::KEPT, attach::KEPT_ELSEWHERE]);
}

#[test]
fn damaged_schemas_and_their_blocker_are_both_named() {
    for (blocker, code) in [
        (SchemaBlocker::OtherRegistry, attach::OTHER_SCHEMAS),
        (SchemaBlocker::ForeignTopic, attach::UNRESTORED_SCHEMAS),
        (SchemaBlocker::Conflict("id 1 is another schema".to_owned()), attach::SCHEMA_CONFLICT),
    ] {
        let damaged = vec![(CatalogName { number: 1, random: 9 }, "it does not exist".to_owned())];
        let schemas = SchemaFacts { damaged, blocker: Some(blocker), ..SchemaFacts::default() };
        let found = adoption_codes(Adoption { schemas, ..Adoption::default() });
        assert_eq!(found, [attach::DAMAGED_SCHEMAS, code]);
    }
}

#[test]
fn markers_matter_if_they_are_unknown_or_dropped() {
    let unknown = PendingMarker::UNKNOWN_COMMITS;
    let pair = ProducerPair { id: ProducerId::new(4), ..unknown.pair };
    let known = PendingMarker { pair, ..unknown };
    for (result, expected) in [
        (Ok(vec![known, unknown]), None),
        (Err(Unfinished::Failed), Some(attach::UNREAD_TRANSACTIONS)),
        (Err(Unfinished::TimedOut), Some(attach::SLOW_TRANSACTIONS)),
    ] {
        let markers = vec![check(result)];
        let found = adoption_codes(Adoption { markers, ..Adoption::default() });
        assert_eq!(found, Vec::from_iter(expected));
    }
}
