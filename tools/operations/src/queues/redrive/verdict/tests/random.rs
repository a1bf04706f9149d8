//! Redrives the letters of random queues: the verdict names each job that does not run, and each
//! job that runs again after a success.
//!
//! The leaders are a model, which fails, forgets and fills up. The ground truth is the list of the
//! records that this model has made ready. `broker/queues/tests/model` tests the real leader.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;

use fastrand::Rng;
use thalweg_client::admin::JobOutcome;
use thalweg_client::{Offset, PartitionIndex};
use thalweg_harness::{histories, totals};

use super::{LETTER_TOPIC, empty_ledger, source, whole_verdict};
use crate::Failure;
use crate::queues::redrive::RedriveReport;
use crate::queues::redrive::ledger::Ledger;
use crate::queues::redrive::plan::LetterSummary;
use crate::read::{Gap, Reason, RecordAddress};

const REDRIVES: usize = 6;

totals! { healthy_redrives, errors, redriven_jobs, skipped_jobs, repeated_jobs }

/// The partition and the offset of a job. The queue has no partition 2.
type Position = (i32, i64);

struct Job {
    /// Unique for each record, and the checksum in its letters.
    id: NonZeroU64,
    is_unfinished: bool,
    has_succeeded: bool,
}

struct Letter {
    job: Position,
    record: NonZeroU64,
    is_rescued: bool,
    is_damaged: bool,
    /// The leader remembers a redrive of this letter.
    is_remembered: bool,
}

struct Queue {
    rng: Rng,
    is_healthy: bool,
    /// Without copies, nothing tells two records at one offset apart, so no record is replaced.
    has_copies: bool,
    jobs: BTreeMap<Position, Job>,
    letters: BTreeMap<RecordAddress, Letter>,
    /// The letters up to this offset are from before the last reset.
    forgotten_until: i64,
    last_record: NonZeroU64,
    last_letter: i64,
    /// The records that the current redrive has made ready, and whether each had succeeded before.
    revived: BTreeMap<NonZeroU64, bool>,
}

impl Queue {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        Self {
            is_healthy: rng.u8(..8) == 0,
            has_copies: rng.u8(..4) > 0,
            rng,
            jobs: BTreeMap::new(),
            letters: BTreeMap::new(),
            forgotten_until: 0,
            last_record: NonZeroU64::MIN,
            last_letter: 0,
            revived: BTreeMap::new(),
        }
    }

    fn has_fault(&mut self, one_in: u8) -> bool {
        !self.is_healthy && self.rng.u8(..one_in) == 0
    }

    fn add_job(&mut self, position: Position) {
        self.last_record = self.last_record.saturating_add(1);
        let job = Job { id: self.last_record, is_unfinished: true, has_succeeded: false };
        self.jobs.insert(position, job);
    }

    /// Adds jobs, lets workers finish some jobs, and harms the topic.
    fn work(&mut self) {
        for _ in 0..self.rng.u8(1..5) {
            let partition = if self.has_fault(12) { 2 } else { self.rng.i32(0..2) };
            self.add_job((partition, i64::try_from(self.last_record.get()).unwrap()));
        }
        let positions: Vec<_> = self.jobs.keys().copied().collect();
        for position in positions {
            if self.jobs[&position].is_unfinished && self.rng.u8(..4) > 0 {
                self.finish(position);
            }
            if self.has_fault(15) {
                self.jobs.remove(&position);
            } else if self.has_copies && self.has_fault(15) {
                self.add_job(position);
            }
        }
        if self.has_fault(4) {
            self.forgotten_until = self.last_letter;
            self.letters.values_mut().for_each(|letter| letter.is_remembered = false);
        }
    }

    /// The job succeeds or dies. The letter of a success can come from another cluster.
    fn finish(&mut self, position: Position) {
        let has_succeeded = self.rng.bool();
        let job = self.jobs.get_mut(&position).unwrap();
        job.is_unfinished = false;
        job.has_succeeded = has_succeeded;
        let record = job.id;
        if has_succeeded && !self.has_fault(4) {
            return;
        }
        self.last_letter += 1;
        let place = RecordAddress { partition: self.rng.i32(0..2), offset: self.last_letter };
        let letter = Letter {
            job: position,
            record,
            is_rescued: has_succeeded,
            is_damaged: self.has_fault(20),
            is_remembered: false,
        };
        self.letters.insert(place, letter);
    }

    /// The leader's outcome for a letter.
    fn answer(&mut self, place: RecordAddress, is_forced: bool) -> JobOutcome {
        if self.has_fault(15) {
            return if self.rng.bool() { JobOutcome::Full } else { JobOutcome::Dead };
        }
        let letter = self.letters.get_mut(&place).unwrap();
        let outcome = match self.jobs.get_mut(&letter.job) {
            _ if letter.is_remembered => return JobOutcome::Repeated,
            _ if letter.is_rescued && !is_forced => return JobOutcome::Forgotten,
            None => JobOutcome::Gone,
            Some(job) if job.is_unfinished => return JobOutcome::Unfinished,
            Some(job) if job.id != letter.record => JobOutcome::Differs,
            // The real leader never revives a job unasked that may have succeeded.
            Some(job)
                if !is_forced && (job.has_succeeded || place.offset <= self.forgotten_until) =>
            {
                return JobOutcome::Forgotten;
            }
            Some(job) => {
                job.is_unfinished = true;
                self.revived.insert(job.id, job.has_succeeded);
                JobOutcome::Changed
            }
        };
        letter.is_remembered = true;
        outcome
    }

    /// Reads the letters after this offset, as the driver does.
    fn read(&self, after: i64, is_forced: bool) -> Ledger {
        let given = Vec::from_iter(is_forced.then_some("--force"));
        let mut ledger = Ledger { given, ..empty_ledger() };
        let mut entries: BTreeMap<i32, Vec<LetterSummary>> = BTreeMap::new();
        for (&place, letter) in self.letters.iter().filter(|(place, _)| place.offset > after) {
            if letter.is_damaged {
                let offsets = Offset::new(place.offset)..Offset::new(place.offset + 1);
                let partition = PartitionIndex::new(place.partition);
                ledger.gaps.push(Gap::new(partition, offsets, Reason::Damaged));
                continue;
            }
            let (partition, job) = letter.job;
            let checksum = if self.has_copies { letter.record.get() } else { 0 };
            let mut entry = LetterSummary::sample(place, job, place.offset, checksum);
            entry.is_rescued = letter.is_rescued;
            entries.entry(partition).or_default().push(entry);
        }
        for (partition, entries) in entries {
            ledger.add(source(partition), entries, &BTreeSet::new());
        }
        ledger
    }

    /// Sends the letters in small requests, as the driver does. A response may get lost.
    fn send(&mut self, ledger: &mut Ledger) {
        while !self.has_fault(20) {
            let Some((source, entries)) = ledger.sendable().next() else { return };
            let source = source.clone();
            let batch = entries.iter().take(3);
            let outcomes: Vec<_> =
                batch.map(|entry| self.answer(entry.letter, ledger.forces(entry))).collect();
            if self.has_fault(12) {
                ledger.fail(source, Failure::failed("timeout"));
            } else {
                ledger.record(&source, outcomes, None);
            }
        }
    }

    /// Judges a redrive of the letters after this offset.
    fn judge(&self, ledger: &Ledger, after: i64, totals: &mut Totals) -> Result<(), String> {
        let verdict = whole_verdict(ledger);
        if self.is_healthy && !verdict.findings().is_empty() {
            return Err(format!("a healthy redrive has findings: {verdict:?}"));
        }
        let mut chosen = BTreeSet::new();
        let mut named = BTreeSet::new();
        for (place, letter) in self.letters.iter().filter(|(place, _)| place.offset > after) {
            chosen.insert(letter.record);
            if verdict.names_record(LETTER_TOPIC, place.partition.unsigned_abs(), place.offset) {
                named.insert(letter.record);
            }
        }
        for record in chosen {
            let (total, harm) = match self.revived.get(&record) {
                None => (&mut totals.skipped_jobs, "is skipped"),
                Some(true) => (&mut totals.repeated_jobs, "runs twice"),
                Some(false) => {
                    totals.redriven_jobs += 1;
                    continue;
                }
            };
            *total += 1;
            if !named.contains(&record) {
                return Err(format!("record {record} {harm} silently: {verdict:?}"));
            }
        }
        Ok(())
    }
}

/// Each job counts once.
fn check_counts(report: &RedriveReport) -> Result<(), String> {
    let stranded: usize = report.stranded.iter().map(|stranded| stranded.letters.len()).sum();
    let counted = report.redriven + report.repeated + report.unfinished + report.remaining;
    if counted + stranded as u64 == report.jobs {
        return Ok(());
    }
    Err(format!("the counts do not add up: {report:?}"))
}

fn run_history(seed: u64, totals: &mut Totals) -> Result<(), String> {
    let mut queue = Queue::new(seed);
    for _ in 0..REDRIVES {
        // A healthy redrive chooses only the new letters.
        let after = if queue.has_fault(2) { 0 } else { queue.last_letter };
        queue.work();
        queue.revived.clear();
        let is_forced = queue.has_fault(3);
        let mut ledger = queue.read(after, is_forced);
        queue.send(&mut ledger);
        queue.judge(&ledger, after, totals)?;
        totals.healthy_redrives += u64::from(queue.is_healthy);
        match RedriveReport::of(&ledger) {
            Ok(report) => check_counts(&report)?,
            Err(_) => totals.errors += 1,
        }
    }
    Ok(())
}

#[test]
fn verdict_names_every_skipped_or_repeated_job() {
    histories::run_all(300, run_history);
}
