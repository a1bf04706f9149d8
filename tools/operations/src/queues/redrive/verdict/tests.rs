//! A case for each code.

mod random;

use std::collections::BTreeSet;

use thalweg_client::admin::JobOutcome;
use thalweg_client::{Offset, PartitionIndex};

use super::*;
use crate::queues::partitions::JobPartitions;
use crate::queues::redrive::RedriveReport;
use crate::queues::redrive::plan::LetterSummary;
use crate::read::Reason;
use crate::{Failure, FailureKind};

const LETTER_TOPIC: &str = "dead";

fn source(partition: i32) -> JobPartition {
    JobPartition { topic: "jobs".to_owned(), partition }
}

/// An executed redrive without letters, of a queue with the partitions 0 and 1.
fn empty_ledger() -> Ledger {
    let all = BTreeSet::from([source(0), source(1)]);
    Ledger {
        sources: JobPartitions { group: "mail".to_owned(), all, ..JobPartitions::default() },
        letter_topic: LETTER_TOPIC.to_owned(),
        is_executed: true,
        ..Ledger::default()
    }
}

/// The letter at this offset of partition 0, with a copy of the job at the same offset.
fn letter(offset: i64) -> LetterSummary {
    LetterSummary::sample(RecordAddress { partition: 0, offset }, offset, 0, 1)
}

fn rescued(offset: i64) -> LetterSummary {
    let mut entry = letter(offset);
    entry.is_rescued = true;
    entry
}

fn with_letter(mut ledger: Ledger, partition: i32, entry: LetterSummary) -> Ledger {
    ledger.add(source(partition), vec![entry], &BTreeSet::new());
    ledger
}

fn with_outcome(ledger: Ledger, entry: LetterSummary, outcome: JobOutcome) -> Ledger {
    let mut ledger = with_letter(ledger, 0, entry);
    ledger.record(&source(0), vec![outcome], None);
    ledger
}

#[test]
fn many_scattered_letters_share_a_finding() {
    let repeated =
        (0..5_000).map(|number| RecordAddress { partition: 0, offset: 2 * number }).collect();
    let verdict = of_run(&Ledger { repeated, ..empty_ledger() });
    assert_eq!(verdict.codes(), [redrive::REPEATED]);
    assert!(verdict.names_record(LETTER_TOPIC, 0, 9_998));
}

/// All findings that the report shows.
fn whole_verdict(ledger: &Ledger) -> Verdict {
    let mut verdict = of_run(ledger);
    for (stranding, letters) in &ledger.stranded {
        verdict.extend(of_stranded(ledger, stranding, letters));
    }
    for letters in ledger.possibly_lost.values() {
        verdict.extend(of_possibly_lost(ledger, letters));
    }
    verdict
}

/// Also fills the template of each code, which fails if a finding lacks a detail.
#[track_caller]
fn check(ledger: &Ledger, expected: &[&Code]) {
    let verdict = whole_verdict(ledger);
    let ruling = verdict.rule(&[]);
    assert_eq!(verdict.codes(), expected, "{ruling:?}");
}

#[test]
fn each_outcome_has_its_codes() {
    let cases: [(JobOutcome, &[&Code], bool); 8] = [
        (JobOutcome::Changed, &[], true),
        (JobOutcome::Repeated, &[redrive::REPEATED], true),
        (JobOutcome::Unfinished, &[redrive::UNFINISHED], true),
        (JobOutcome::Gone, &[redrive::GONE, redrive::ONLY_COPY], false),
        (JobOutcome::Differs, &[redrive::DIFFERS, redrive::ONLY_COPY], false),
        (JobOutcome::Forgotten, &[redrive::FORGOTTEN], false),
        (JobOutcome::Dead, &[redrive::STILL_DEAD, redrive::REMAINING], false),
        (JobOutcome::Full, &[redrive::FULL, redrive::REMAINING], false),
    ];
    for (outcome, expected, is_fulfilled) in cases {
        let ledger = with_outcome(empty_ledger(), letter(0), outcome);
        check(&ledger, expected);
        assert_eq!(RedriveReport::of(&ledger).unwrap().fulfilled, is_fulfilled, "{outcome:?}");
    }
}

#[test]
fn only_a_copy_can_be_published() {
    check(&with_letter(empty_ledger(), 2, letter(0)), &[redrive::TOPIC_GONE, redrive::ONLY_COPY]);
    let bare = LetterSummary::sample(RecordAddress { partition: 0, offset: 4 }, 0, 0, 0);
    let ledger = with_outcome(empty_ledger(), bare, JobOutcome::Gone);
    check(&ledger, &[redrive::GONE, redrive::NO_COPY]);
    let report = RedriveReport::of(&ledger).unwrap();
    let message = "1 letter cannot be redriven: the original is no longer in topic jobs [gone]. \
                   There is no copy to publish in 0/4 [no-copy]";
    assert_eq!(report.stranded[0].message, message);
    assert_eq!(report.stranded[0].codes, ["gone", "no-copy"].into());
    assert!(report.codes.is_superset(&report.stranded[0].codes));
    assert!(report.stranded[0].commands.is_empty());
}

#[test]
fn unfinished_job_is_compared_with_its_letter() {
    let mut ledger = with_outcome(empty_ledger(), letter(0), JobOutcome::Unfinished);
    ledger.comparison_failure = Some("timeout".to_owned());
    check(&ledger, &[redrive::UNFINISHED, redrive::UNCOMPARED]);
    assert!(!RedriveReport::of(&ledger).unwrap().fulfilled);
    ledger.given = vec!["uncompared"];
    assert!(RedriveReport::of(&ledger).unwrap().fulfilled);
    ledger.comparison_failure = None;
    ledger.strand(&source(0), SkipReason::Newer, &letter(0));
    check(&ledger, &[redrive::NEWER, redrive::ONLY_COPY]);
}

#[test]
fn rescued_letter_is_redriven_only_by_force() {
    check(&with_outcome(empty_ledger(), rescued(0), JobOutcome::Forgotten), &[redrive::RESCUED]);
    let forced = Ledger { given: vec![redrive::FORCE], ..empty_ledger() };
    let ledger = with_outcome(forced, rescued(0), JobOutcome::Changed);
    check(&ledger, &[redrive::FORCED]);
    assert!(RedriveReport::of(&ledger).unwrap().fulfilled);
}

#[test]
fn accepted_code_forces_only_its_own_letters() {
    let forced = |given| {
        let ledger = Ledger { given: vec![given], ..empty_ledger() };
        [letter(0), rescued(0)].map(|entry| ledger.forces(&entry))
    };
    assert_eq!(forced("forgotten"), [true, false]);
    assert_eq!(forced("rescued"), [false, true]);
    assert_eq!(forced(redrive::FORCE), [true, true]);
}

#[test]
fn dry_run_says_what_it_cannot_know() {
    let dry_run = || Ledger { is_executed: false, ..empty_ledger() };
    check(&dry_run(), &[]);
    let mut ledger = with_letter(dry_run(), 0, rescued(0));
    check(&ledger, &[redrive::UNASKED, redrive::NEEDS_FORCE]);
    ledger.given = vec!["rescued"];
    check(&ledger, &[redrive::UNASKED]);
    ledger.sources.hidden_topics = 1;
    let ledger = with_letter(ledger, 2, letter(1));
    check(&ledger, &[redrive::UNASKED, redrive::HIDDEN_TOPIC]);
    assert!(RedriveReport::of(&ledger).unwrap().fulfilled);
}

#[test]
fn failure_without_any_outcome_is_an_error() {
    let fail = |ledger: Ledger| {
        let mut ledger = with_letter(ledger, 1, letter(1));
        ledger.fail(source(1), Failure::new(FailureKind::Unavailable, "timeout"));
        check(&ledger, &[redrive::FAILED, redrive::REMAINING]);
        RedriveReport::of(&ledger)
    };
    let failure = fail(empty_ledger()).unwrap_err();
    assert_eq!(failure.kind(), FailureKind::Unavailable);
    assert_eq!(failure.codes(), ["failed"].into());
    assert_eq!(failure.into_text(), "cannot redrive the jobs in jobs:1: timeout [failed]");
    let report = fail(with_outcome(empty_ledger(), letter(0), JobOutcome::Changed)).unwrap();
    assert_eq!((report.redriven, report.remaining, report.problems.len()), (1, 1, 2));
}

#[test]
fn unread_and_unsent_letters_are_named() {
    let mut ledger = with_letter(empty_ledger(), 0, letter(0));
    let damaged = Offset::new(3)..Offset::new(5);
    ledger.gaps.push(Gap::new(PartitionIndex::new(0), damaged, Reason::Damaged));
    check(&ledger, &[redrive::UNREAD, redrive::INTERRUPTED, redrive::REMAINING]);
    let verdict = of_run(&ledger);
    let named: Vec<_> = (0..9).filter(|&at| verdict.names_record(LETTER_TOPIC, 0, at)).collect();
    assert_eq!(named, [0, 3, 4]);
}

#[test]
fn job_lost_after_a_redrive_leads_to_its_letter() {
    let repeated = |lost_jobs, log_start: Option<i64>| {
        let mut ledger = with_letter(empty_ledger(), 0, letter(3));
        ledger.sources.lost_jobs = lost_jobs;
        ledger.record(&source(0), vec![JobOutcome::Repeated], log_start.map(Offset::new));
        ledger
    };
    check(&repeated(1, Some(3)), &[redrive::REPEATED]);
    check(&repeated(0, Some(4)), &[redrive::REPEATED, redrive::DELETED_JOBS]);
    check(&repeated(1, None), &[redrive::REPEATED, redrive::LOST_JOBS]);
    let RedriveReport { summary, commands, .. } = RedriveReport::of(&repeated(1, Some(4))).unwrap();
    assert!(summary[2].starts_with("the queue has 1 lost job"), "{summary:?}");
    assert_eq!(summary[3], "thalweg republish dead 0/3 --to jobs --as-jobs");
    assert_eq!(commands, summary[3..]);
}

#[test]
fn paused_queue_is_mentioned() {
    let mut ledger = with_outcome(empty_ledger(), letter(0), JobOutcome::Changed);
    ledger.sources.is_paused = true;
    check(&ledger, &[redrive::PAUSED]);
}
