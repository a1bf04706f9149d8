//! Each code of the audit, from its facts.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use thalweg_client::access::{Acl, Operation, Pattern, ResourceKind};
use thalweg_client::admin::DescribedGroup;
use thalweg_client::{LeaderEpoch, Offset, TopicId};
use thalweg_operations::Failure;
use thalweg_operations::migration::{FindingKind, MigrationState};
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::verify;

use crate::audit::acls::AclFacts;
use crate::audit::moves::{GroupFacts, Moves};
use crate::audit::queues::{SettingsComparison, hidden_here, unreadable};
use crate::audit::rights::judge_causes;
use crate::audit::{Audit, Jobs, judge_promoted, listed_findings, uncopied};
use crate::inventory::{Inventory, InventoryAction, TargetTopicRole};
use crate::options::{Choice, NamePattern, Scope};
use crate::rules::{Rules, shown};
use crate::source::{Described, GroupKind, GroupOffsets, SourceError, SourceErrorKind};
use crate::tests::{
    FIRST, add_mirror, add_promoted, add_source, assert_codes, described_group, jobs, own_setting,
    source_group, source_offsets, topic_id,
};

const COPIED: LeaderEpoch = LeaderEpoch::COPIED;
/// The leader epoch of a consumer's commit.
const OWN: LeaderEpoch = LeaderEpoch::FIRST;

#[test]
fn each_topic_without_a_mirror_is_named() {
    let mut inventory = Inventory::default();
    add_mirror(&mut inventory, "mirror", 1);
    add_promoted(&mut inventory, "promoted", &[3]);
    assert_codes(uncopied(&inventory, &Scope::default()), &[]);
    add_promoted(&mut inventory, "deleted", &[3]);
    inventory.targets.remove("deleted");
    for name in ["new", "own", "_confluent-ksql", "_confluent-metrics"] {
        add_source(&mut inventory, name, 1);
    }
    inventory.targets.insert("own".to_owned(), (topic_id(), TargetTopicRole::Own));
    assert_codes(
        uncopied(&inventory, &Scope::default()),
        &[
            verify::DELETED_AFTER_PROMOTION,
            verify::NO_MIRROR,
            verify::NAME_TAKEN,
            verify::RESERVED_NAME,
            verify::VENDOR_TOPIC,
        ],
    );
}

#[test]
fn topic_outside_the_choices_of_copiers_is_named() {
    let mut inventory = Inventory::default();
    add_mirror(&mut inventory, "orders", 1);
    add_source(&mut inventory, "debug", 1);
    let choice =
        Choice { topics: vec![NamePattern::parse("orders").unwrap()], ..Choice::default() };
    assert_codes(uncopied(&inventory, &Scope::only(choice.clone())), &[]);
    let scope = Scope { stored: vec![choice], ..Scope::default() };
    assert_codes(uncopied(&inventory, &scope), &[verify::UNNAMED_TOPICS]);
}

fn records_left(inventory: &Inventory, source_ends: &[i64]) -> Audit {
    let ends: Vec<_> = source_ends.iter().copied().map(Offset::new).collect();
    let mut audit = Audit::default();
    judge_promoted(inventory, "orders", &ends, &mut audit);
    audit
}

#[test]
fn ranges_of_a_promoted_topic_are_listed_as_one_finding() {
    let mut inventory = Inventory::default();
    add_promoted(&mut inventory, "orders", &[3, 5]);
    assert_codes(records_left(&inventory, &[3, 5]).verdict, &[]);
    let audit = records_left(&inventory, &[4, 7]);
    assert_eq!(audit.records_left["orders"], 3);
    let listed = audit.findings();
    assert_eq!(listed.len(), 1);
    assert_eq!((listed[0].subject, listed[0].is_difference), (FindingKind::Records, true));
    let ranges = "partition 0 from offset 3 to 3, partition 1 from offset 5 to 6";
    assert!(listed[0].message.contains(ranges), "{listed:?}");
    assert_codes(audit.verdict, &[verify::RECORDS_LEFT; 2]);
}

#[test]
fn records_that_a_rescue_must_not_take_have_other_codes() {
    let mut inventory = Inventory::default();
    add_promoted(&mut inventory, "orders", &[3]);
    let mut replaced = inventory.clone();
    replaced.sources.get_mut("orders").unwrap().id = Some(TopicId::from_bytes([2; 16]));
    assert_codes(records_left(&replaced, &[1]).verdict, &[verify::SOURCE_REPLACED]);
    let mut deleted = inventory.clone();
    deleted.targets.clear();
    assert_codes(records_left(&deleted, &[4]).verdict, &[verify::RECORDS_OF_DELETED_TOPIC]);
    inventory.promoted.get_mut("orders").unwrap().is_going_back = true;
    add_source(&mut inventory, "mm2-offsets.thalweg.internal", 1);
    assert_codes(records_left(&inventory, &[]).verdict, &[verify::GOING_BACK]);
}

#[test]
fn hidden_things_are_listed_under_their_released_name() {
    assert_codes(judge_causes("source", &[], "login"), &[]);
    let causes = ["may not describe all topics".to_owned()];
    let verdict: Verdict = judge_causes("source", &causes, "login").into_iter().collect();
    let listed = listed_findings(&verdict).remove(0);
    assert_eq!((listed.subject, listed.name.as_str()), (FindingKind::List, "rights"));
    assert_codes(verdict, &[verify::HIDDEN]);
}

/// The group `billing`, which reads the topic `orders`.
struct Case {
    inventory: Inventory,
    state: MigrationState,
    kind: GroupKind,
    theirs: Result<GroupOffsets, SourceError>,
    exported: Vec<Jobs>,
}

impl Case {
    fn in_mirror(source_offset: i64) -> Self {
        let mut inventory = Inventory::default();
        add_mirror(&mut inventory, "orders", 1);
        Self {
            inventory,
            state: MigrationState::default(),
            kind: GroupKind::Consumer,
            theirs: Ok(source_offsets(source_offset)),
            exported: Vec::new(),
        }
    }

    fn promoted(mut self) -> Self {
        add_promoted(&mut self.inventory, "orders", &[9]);
        self
    }

    /// Makes the group a queue that has no entries in the source, and these jobs here.
    fn queue(mut self, ours: Jobs) -> Self {
        self.theirs.as_mut().unwrap().offsets[0].entries = Some(Bytes::new());
        Self { kind: GroupKind::Share, exported: vec![ours], ..self }
    }

    /// Also stores the changes, as a command does.
    fn audit(&mut self, ours: Option<&DescribedGroup>) -> Verdict {
        let actions: BTreeMap<_, _> =
            self.inventory.audited(&Scope::default()).into_iter().collect();
        let moves =
            Moves { inventory: &self.inventory, state: &self.state, source: "", actions: &actions };
        let group = source_group(self.kind);
        let theirs = self.theirs.clone();
        let facts = GroupFacts { group: &group, theirs, ours, exported: self.exported.clone() };
        let mut audit = Audit::default();
        moves.judge(&[facts], &[], &mut audit);
        for change in audit.changes.into_iter().chain(audit.equal_offsets) {
            self.state.apply(change);
        }
        audit.verdict
    }

    fn audit_at(&mut self, committed: i64, epoch: LeaderEpoch) -> Verdict {
        self.audit(Some(&described_group(committed, epoch)))
    }
}

#[test]
fn only_offsets_that_no_copier_cures_are_named() {
    assert_codes(Case::in_mirror(5).audit(None), &[]);
    assert_codes(Case::in_mirror(5).audit_at(3, COPIED), &[]);
    assert_codes(Case::in_mirror(5).audit_at(5, OWN), &[]);
    assert_codes(Case::in_mirror(5).audit_at(3, OWN), &[verify::GROUP_IN_BOTH]);
    assert_codes(Case::in_mirror(5).audit_at(7, OWN), &[verify::GROUP_AHEAD]);
    assert_codes(Case::in_mirror(5).promoted().audit_at(3, COPIED), &[verify::GROUP_BEHIND]);
    let mut uncopied = Case::in_mirror(5);
    uncopied.inventory.targets.clear();
    assert_codes(uncopied.audit(None), &[verify::GROUP_WITHOUT_MIRROR]);
}

#[test]
fn moved_group_must_not_go_on_in_the_source() {
    let mut case = Case::in_mirror(5);
    assert_codes(case.audit_at(5, COPIED), &[]);
    case.theirs = Ok(source_offsets(7));
    assert_codes(case.audit_at(7, OWN), &[verify::GROUP_IN_BOTH]);
}

#[test]
fn own_commit_needs_an_earlier_copy() {
    let mut case = Case::in_mirror(5);
    assert_codes(case.audit(None), &[]);
    assert_codes(case.audit_at(7, OWN), &[verify::GROUP_AHEAD, verify::GROUP_WITHOUT_COPY]);
}

#[test]
fn offsets_that_the_source_does_not_tell_are_named() {
    let mut case = Case::in_mirror(5);
    case.theirs = Ok(GroupOffsets::default());
    assert_codes(case.audit_at(5, COPIED), &[verify::OFFSETS_UNLISTED]);
    case.theirs = Err(SourceError::new(SourceErrorKind::Denied, "denied"));
    assert_codes(case.audit_at(5, COPIED), &[verify::GROUP_UNREAD]);
}

#[test]
fn withheld_queue_is_a_difference_only_in_a_mirror() {
    let unstable = vec![("orders".to_owned(), FIRST)];
    let theirs = Ok(GroupOffsets { offsets: Vec::new(), unstable });
    let mut case = Case { kind: GroupKind::Share, theirs, ..Case::in_mirror(0) };
    assert_codes(case.audit(None), &[verify::QUEUE_WITHHELD]);
    assert_codes(case.promoted().audit(None), &[verify::QUEUE_WITHHELD_ELSEWHERE]);
}

#[test]
fn jobs_that_may_run_twice_are_named() {
    let mut redriven = Case::in_mirror(5).promoted().queue(jobs(3, 5));
    assert_codes(redriven.audit_at(3, OWN), &[verify::JOBS_FINISHED_THERE]);
    let dead = Jobs { has_dead_entries: true, ..jobs(5, 5) };
    assert_codes(Case::in_mirror(5).queue(dead.clone()).audit_at(5, COPIED), &[]);
    let mut promoted = Case::in_mirror(5).promoted().queue(dead);
    assert_codes(promoted.audit_at(5, COPIED), &[verify::LETTERS_REDRIVEN_THERE]);
}

#[test]
fn setting_of_a_queue_is_pending_until_the_queue_moves() {
    let judge = |is_final, key: &str| {
        let ours = vec![("share.paused".to_owned(), "false".to_owned())];
        let comparison =
            SettingsComparison { queue: "mail", ours, is_final, is_pause_copied: false };
        let mut audit = Audit::default();
        comparison.judge(&own_setting(key, "true"), &mut audit);
        audit.verdict.into_iter().chain(audit.pending_setting)
    };
    assert_codes(judge(false, "share.paused"), &[verify::QUEUE_SETTING_PENDING]);
    assert_codes(judge(true, "share.paused"), &[verify::QUEUE_SETTING_KEPT]);
    assert_codes(judge(false, "share.novelty"), &[verify::QUEUE_SETTING_UNKNOWN]);
}

#[test]
fn unread_settings_are_a_difference_if_a_right_would_help() {
    let unread = |kind| [unreadable("mail", &SourceError::new(kind, "no settings"))];
    assert_codes(unread(SourceErrorKind::Denied), &[verify::QUEUE_SETTINGS_DENIED]);
    assert_codes(unread(SourceErrorKind::Unsupported), &[verify::QUEUE_SETTINGS_UNREAD]);
    assert_codes(
        [hidden_here("mail", Failure::failed("denied"))],
        &[verify::QUEUE_SETTINGS_HIDDEN],
    );
}

#[test]
fn acls_count_differently_after_a_promotion() {
    let orders = Pattern::literal(ResourceKind::Topic, "orders");
    let right = Acl::allow("intern", Operation::Read, orders.clone());
    let mut facts = AclFacts {
        theirs: BTreeSet::from([Acl::deny("shop", Operation::Write, orders)]),
        ours: BTreeSet::from([right.clone()]),
        copied: BTreeSet::from([right]),
        actions: vec![("orders".to_owned(), InventoryAction::Follow(topic_id()))],
        ..AclFacts::default()
    };
    assert_codes(facts.judge(), &[verify::ACL_MISSING, verify::ACL_REVOKED]);
    facts.has_promoted = true;
    assert_codes(facts.judge(), &[verify::ACL_MISSING, verify::ACL_REVOKED]);
    facts.actions[0].1 = InventoryAction::Promoted;
    assert_codes(facts.judge(), &[verify::DENIAL_ONLY_THERE, verify::ACL_ONLY_HERE]);
}

#[test]
fn each_omission_of_acls_has_its_reason() {
    let mut omissions = Vec::new();
    let denied = SourceError::new(SourceErrorKind::Denied, "denied");
    assert_eq!(shown::<Acl>(Err(denied), "ACLs", &mut omissions).unwrap(), None);
    let acl = Acl::allow("shop", Operation::Read, Pattern::literal(ResourceKind::Topic, "orders"));
    let listed = Described { items: vec![acl], left_out: vec!["it names no user".to_owned()] };
    let acls = shown(Ok(listed), "ACLs", &mut omissions).unwrap().map(BTreeSet::from_iter);
    omissions.extend(Rules::default().untaken_by_open_target());
    omissions.extend(Rules { acls, ..Rules::default() }.untaken_by_open_target());
    assert_codes(
        AclFacts { omissions, ..AclFacts::default() }.judge(),
        &[verify::ACLS_UNCOMPARED, verify::ACL_UNSUPPORTED, verify::TARGET_OPEN],
    );
}
