//! Turns the ledger of a redrive into verdicts, whose codes are in [`redrive`].
//!
//! A finding about a job names the job's letter, as a record of the dead-letter topic. The report
//! shows commands beside stranded and possibly lost letters, so each group of these letters has a
//! verdict of its own.

use thalweg_verdicts::table::redrive;
use thalweg_verdicts::{Code, Finding, Subject, Verdict};

use super::ledger::{ByJob, Ledger, Stranding, positions};
use super::plan::SkipReason;
use crate::queues::partitions::JobPartition;
use crate::read::{Gap, RecordAddress};
use crate::values::{self, count};

/// Beyond this number of letters, a finding also names the offsets between its letters. A finding
/// for each scattered letter would exceed the memory that is reserved for the letter.
const EXACT_LETTERS_MAX: usize = 1_000;

/// All findings but those of [`of_stranded`] and [`of_possibly_lost`].
pub(super) fn of_run(ledger: &Ledger) -> Verdict {
    let mut verdict = of_gaps(ledger);
    verdict.extend(if ledger.is_executed { of_remaining(ledger) } else { of_dry_run(ledger) });
    verdict.extend(about(ledger, redrive::REPEATED, &ledger.repeated));
    verdict.extend(about(ledger, redrive::UNFINISHED, &ledger.unfinished));
    let comparison = ledger.comparison_failure.as_ref().map_or(Ok(()), Err);
    verdict.checked(redrive::UNCOMPARED, queue(ledger), comparison);
    if [redrive::FORGOTTEN, redrive::RESCUED].iter().any(|code| code.is_accepted(&ledger.given)) {
        verdict.extend(about(ledger, redrive::FORCED, &ledger.redriven));
    }
    if ledger.sources.is_paused && !ledger.redriven.is_empty() {
        verdict.add(Finding::new(redrive::PAUSED, queue(ledger)));
    }
    verdict
}

/// The partitions whose requests have failed, each with the cause of the first failure.
pub(super) fn of_failures(ledger: &Ledger) -> Verdict {
    let mut verdict = Verdict::default();
    if let Some(failure) = ledger.failed.values().next() {
        let cause = &failure.clone().without_hints().into_text();
        for source in ledger.failed.keys() {
            verdict.add(Finding::new(redrive::FAILED, partition(source)).with("cause", cause));
        }
    }
    verdict
}

/// The cause for these letters, and whether their copies could replace their jobs.
pub(super) fn of_stranded(ledger: &Ledger, stranding: &Stranding, letters: &ByJob) -> Verdict {
    let cause = match stranding.cause {
        SkipReason::Gone => redrive::GONE,
        SkipReason::Differs => redrive::DIFFERS,
        SkipReason::Newer => redrive::NEWER,
        SkipReason::TopicGone => redrive::TOPIC_GONE,
        SkipReason::Forgotten => redrive::FORGOTTEN,
        SkipReason::Rescued => redrive::RESCUED,
    };
    let mut codes = vec![cause];
    if !stranding.cause.yields_to_force() {
        codes.push(if stranding.has_copy { redrive::ONLY_COPY } else { redrive::NO_COPY });
    }
    let named = values::names(positions(letters));
    codes
        .into_iter()
        .flat_map(|code| about(ledger, code, letters.iter().map(|(_, letter)| letter)))
        .map(|finding| finding.with("topic", &stranding.topic).with("positions", &named))
        .collect()
}

/// The queue only counts its lost jobs, and remembers a stranded letter like a redriven letter. So
/// some jobs of these letters may have run.
pub(super) fn of_possibly_lost(ledger: &Ledger, letters: &ByJob) -> Verdict {
    let lost_jobs = ledger.sources.lost_jobs;
    let code = if lost_jobs > 0 { redrive::LOST_JOBS } else { redrive::DELETED_JOBS };
    let findings = about(ledger, code, letters.iter().map(|(_, letter)| letter));
    findings.into_iter().map(|it| it.with("lost_jobs", count(lost_jobs, "lost job"))).collect()
}

fn of_gaps(ledger: &Ledger) -> Verdict {
    let described = Gap::describe_all(&ledger.letter_topic, &ledger.gaps).join("; ");
    let unread = |gap: &Gap| {
        let subject = Subject::Records {
            topic: ledger.letter_topic.clone(),
            partition: gap.partition.unsigned_abs(),
            offsets: gap.start.unwrap_or(0)..gap.end.unwrap_or(i64::MAX),
        };
        Finding::new(redrive::UNREAD, subject).with("gaps", &described)
    };
    ledger.gaps.iter().map(unread).collect()
}

/// The jobs that are left for a repetition, and the reasons.
fn of_remaining(ledger: &Ledger) -> Verdict {
    let mut verdict = of_failures(ledger);
    verdict.extend(ledger.full.iter().map(|source| Finding::new(redrive::FULL, partition(source))));
    verdict.extend(about(ledger, redrive::STILL_DEAD, &ledger.still_dead));
    if ledger.sendable().next().is_some() {
        verdict.add(Finding::new(redrive::INTERRUPTED, queue(ledger)));
    }
    let pending = ledger.pending.values().flatten().map(|entry| &entry.letter);
    verdict.extend(about(ledger, redrive::REMAINING, pending.chain(&ledger.still_dead)));
    verdict
}

fn of_dry_run(ledger: &Ledger) -> Verdict {
    let mut verdict = Verdict::default();
    if ledger.pending_count() > 0 {
        verdict.add(Finding::new(redrive::UNASKED, queue(ledger)));
    }
    let hidden = ledger.pending.iter().filter(|(source, _)| !ledger.sources.all.contains(*source));
    let hidden = hidden.flat_map(|(_, entries)| entries).map(|entry| &entry.letter);
    verdict.extend(about(ledger, redrive::HIDDEN_TOPIC, hidden));
    if !redrive::RESCUED.is_accepted(&ledger.given) {
        let rescued = ledger.pending.values().flatten().filter(|entry| entry.is_rescued);
        let rescued: Vec<_> = rescued.map(|entry| entry.letter).collect();
        for finding in about(ledger, redrive::NEEDS_FORCE, &rescued) {
            verdict.add(finding.with("rescued_letters", count(rescued.len(), "rescued letter")));
        }
    }
    verdict
}

/// A finding for each run of consecutive letters, or for each partition if there are many letters.
/// The details `letters` and `jobs` count all letters, so that the findings share a message.
fn about<'a>(
    ledger: &Ledger,
    code: &'static Code,
    letters: impl IntoIterator<Item = &'a RecordAddress>,
) -> Verdict {
    let mut letters: Vec<RecordAddress> = letters.into_iter().copied().collect();
    letters.sort_unstable();
    let finding = |run: &[RecordAddress]| {
        let subject = Subject::Records {
            topic: ledger.letter_topic.clone(),
            partition: run[0].partition.unsigned_abs(),
            offsets: run[0].offset..run[run.len() - 1].offset.saturating_add(1),
        };
        Finding::new(code, subject)
            .with("letters", count(letters.len(), "letter"))
            .with("jobs", count(letters.len(), "job"))
    };
    let skips_gaps = letters.len() > EXACT_LETTERS_MAX;
    let is_same_run = |one: &RecordAddress, next: &RecordAddress| {
        one.partition == next.partition && (skips_gaps || one.offset + 1 == next.offset)
    };
    letters.chunk_by(is_same_run).map(finding).collect()
}

fn queue(ledger: &Ledger) -> Subject {
    Subject::Group(ledger.sources.group.clone())
}

fn partition(source: &JobPartition) -> Subject {
    Subject::Partition { topic: source.topic.clone(), partition: source.partition.unsigned_abs() }
}

#[cfg(test)]
mod tests;
