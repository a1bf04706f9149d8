//! The facts of a redrive: the state of each letter that it has chosen. Does no I/O.
//!
//! Invariant: each of these letters is in exactly one of `pending`, `redriven`, `repeated`,
//! `unfinished`, `still_dead` and `stranded`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use thalweg_client::Offset;
use thalweg_client::admin::JobOutcome;
use thalweg_verdicts::table::redrive;

use super::plan::{self, LetterSummary, SkipReason};
use crate::queues::partitions::{JobPartition, JobPartitions};
use crate::read::{Gap, RecordAddress};
use crate::{Failure, FailureKind};

/// The offset of each job with the position of its letter. The report sorts by that offset, so that
/// the commands that it suggests keep the order of a key.
pub(super) type ByJob = BTreeSet<(Offset, RecordAddress)>;

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) sources: JobPartitions,
    pub(super) letter_topic: String,
    /// The codes and the option that accept findings.
    pub(super) given: Vec<&'static str>,
    /// False for a dry run.
    pub(super) is_executed: bool,
    /// The offsets that may have letters, and were not read.
    pub(super) gaps: Vec<Gap>,
    /// The number of letters that were read, including the older letters of a job.
    pub(super) letters: u64,
    pub(super) jobs: u64,

    /// The letters without an outcome, by the partitions of their jobs.
    pub(super) pending: BTreeMap<JobPartition, VecDeque<LetterSummary>>,
    pub(super) redriven: Vec<RecordAddress>,
    pub(super) repeated: Vec<RecordAddress>,
    /// The letters at whose offsets the leaders have unfinished jobs, which may be other jobs.
    pub(super) unfinished: BTreeSet<RecordAddress>,
    /// The letters that their leaders have not recorded as written.
    pub(super) still_dead: Vec<RecordAddress>,
    pub(super) stranded: BTreeMap<Stranding, ByJob>,

    /// The `unfinished` letters that are not yet compared with their jobs.
    pub(super) uncompared: BTreeMap<JobPartition, Vec<LetterSummary>>,
    pub(super) comparison_failure: Option<String>,
    /// The `repeated` letters with copies whose records may be deleted, by the jobs' topic.
    pub(super) possibly_lost: BTreeMap<String, ByJob>,
    /// The partitions that have no room for further jobs.
    pub(super) full: BTreeSet<JobPartition>,
    pub(super) failed: BTreeMap<JobPartition, Failure>,
}

/// The properties that a group of *stranded* letters shares. Not even a repetition of the redrive
/// would run the job of such a letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stranding {
    pub(super) topic: String,
    pub(super) cause: SkipReason,
    pub(super) has_copy: bool,
}

impl Ledger {
    /// Adds all letters of one partition's jobs. [`plan::prepare`] explains `read_starts`.
    pub(super) fn add(
        &mut self,
        source: JobPartition,
        mut entries: Vec<LetterSummary>,
        read_starts: &BTreeSet<RecordAddress>,
    ) {
        self.letters += entries.len() as u64;
        plan::prepare(&mut entries, read_starts);
        self.jobs += entries.len() as u64;
        // A topic that is not listed may only be hidden. Its leader then names the missing right.
        if self.sources.all.contains(&source) || self.sources.hidden_topics > 0 {
            self.pending.insert(source, entries.into());
            return;
        }
        for entry in &entries {
            self.strand(&source, SkipReason::TopicGone, entry);
        }
    }

    /// Whether the user accepts that the job of this letter may run twice.
    pub(super) fn forces(&self, entry: &LetterSummary) -> bool {
        let risk = if entry.is_rescued { redrive::RESCUED } else { redrive::FORGOTTEN };
        risk.is_accepted(&self.given)
    }

    /// The pending letters of the partitions that take further requests.
    pub(super) fn sendable(
        &self,
    ) -> impl Iterator<Item = (&JobPartition, &VecDeque<LetterSummary>)> {
        self.pending.iter().filter(|(source, entries)| {
            !entries.is_empty() && !self.full.contains(source) && !self.failed.contains_key(source)
        })
    }

    pub(super) fn pending_count(&self) -> u64 {
        self.pending.values().map(|entries| entries.len() as u64).sum()
    }

    /// The outcomes are those of the first pending letters of the partition. `log_start` is the log
    /// start of that partition, if it is known.
    pub(super) fn record(
        &mut self,
        source: &JobPartition,
        outcomes: Vec<JobOutcome>,
        log_start: Option<Offset>,
    ) {
        let mut entries = self.pending.remove(source).unwrap_or_default();
        for outcome in outcomes {
            let Some(entry) = entries.pop_front() else { break };
            match outcome {
                JobOutcome::Changed => self.redriven.push(entry.letter),
                JobOutcome::Repeated => self.add_repeated(source, &entry, log_start),
                JobOutcome::Unfinished => {
                    self.unfinished.insert(entry.letter);
                    self.uncompared.entry(source.clone()).or_default().push(entry);
                }
                JobOutcome::Gone => self.strand(source, SkipReason::Gone, &entry),
                JobOutcome::Differs => self.strand(source, SkipReason::Differs, &entry),
                JobOutcome::Forgotten => self.strand(source, SkipReason::Forgotten, &entry),
                JobOutcome::Dead => self.still_dead.push(entry.letter),
                JobOutcome::Full => {
                    self.full.insert(source.clone());
                    entries.push_back(entry);
                }
                other => {
                    let text = format!("the leader reports {other:?} for letter {}", entry.letter);
                    self.fail(source.clone(), Failure::new(FailureKind::Conflict, text));
                    entries.push_back(entry);
                }
            }
        }
        self.pending.insert(source.clone(), entries);
    }

    /// Sends no further letters to this partition.
    pub(super) fn fail(&mut self, source: JobPartition, failure: Failure) {
        self.failed.insert(source, failure);
    }

    /// Strands a letter that is new to the ledger, has just left `pending`, or is `unfinished`.
    pub(super) fn strand(
        &mut self,
        source: &JobPartition,
        cause: SkipReason,
        entry: &LetterSummary,
    ) {
        self.unfinished.remove(&entry.letter);
        let cause =
            if entry.is_rescued && !self.forces(entry) { SkipReason::Rescued } else { cause };
        let stranding =
            Stranding { topic: source.topic.clone(), cause, has_copy: entry.has_copy() };
        self.stranded.entry(stranding).or_default().insert((entry.job, entry.letter));
    }

    fn add_repeated(
        &mut self,
        source: &JobPartition,
        entry: &LetterSummary,
        log_start: Option<Offset>,
    ) {
        self.repeated.push(entry.letter);
        let may_be_gone = log_start.map_or(self.sources.lost_jobs > 0, |start| entry.job < start);
        if may_be_gone && entry.has_copy() {
            let letters = self.possibly_lost.entry(source.topic.clone()).or_default();
            letters.insert((entry.job, entry.letter));
        }
    }
}

/// The positions of the letters, such as `0/4`, in the order of their jobs.
pub(super) fn positions(letters: &ByJob) -> impl Iterator<Item = String> {
    letters.iter().map(|(_, letter)| letter.to_string())
}
