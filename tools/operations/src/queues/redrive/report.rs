//! The result of a redrive, as JSON and in sentences.
//!
//! The refusals of its verdict become `problems` or the messages of `stranded`, and the warnings
//! join the `summary`. If a stranded letter has a copy of its job, the report suggests a command
//! that publishes the copy as a new job.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_verdicts::Ruling;

use super::ledger::{ByJob, Ledger, Stranding, positions};
use super::plan::SkipReason;
use super::verdict;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::publish::REPUBLISHED_MAX;
use crate::values::{count, shell_word};

/// The result of a redrive. Each of its `jobs` is counted in `redriven`, `repeated`, `unfinished`,
/// `stranded` or `remaining`.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct RedriveReport {
    pub group: String,
    pub dead_letter_topic: String,
    /// False for a dry run, which asks no leader.
    pub executed: bool,
    /// Whether no letter is stranded, and there is no problem.
    pub fulfilled: bool,
    /// The chosen letters of this queue.
    pub letters: u64,
    /// Their jobs. A job has several letters if it has died again. Each job counts in one of the
    /// next five fields.
    pub jobs: u64,
    /// The jobs that this redrive has made ready.
    pub redriven: u64,
    /// The jobs with whose letters an earlier redrive has dealt.
    pub repeated: u64,
    /// The jobs that are not finished, and so run anyway.
    pub unfinished: u64,
    /// The jobs that are left for a repetition; in a dry run, those that would be sent.
    pub remaining: u64,
    /// The letters whose jobs a repetition would not run either. It may count them as `repeated`.
    pub stranded: Vec<StrandedLetters>,
    /// The counts as sentences for people.
    pub summary: Vec<String>,
    /// Sentences about the jobs that remain and the letters that were not read.
    pub problems: Vec<String>,
    /// The lines of `summary` that are commands to copy, and no sentences.
    #[serde(skip)]
    pub commands: Vec<String>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

/// Letters whose jobs cannot be redriven, for the same cause.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StrandedLetters {
    /// The topic of the jobs.
    pub topic: String,
    /// `gone`, `differs`, `topic_gone` or `forgotten`.
    pub cause: &'static str,
    /// Whether the letters have the keys and the values of their records.
    pub has_copy: bool,
    /// Their positions in the dead-letter topic, such as `0/4`.
    pub letters: Vec<String>,
    /// A sentence for people.
    pub message: String,
    /// The commands that publish the copies as new jobs.
    pub commands: Vec<String>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

impl StrandedLetters {
    fn new(ledger: &Ledger, stranding: &Stranding, letters: &ByJob) -> Self {
        let Stranding { topic, cause, has_copy } = stranding.clone();
        let needs_copies = has_copy && !cause.yields_to_force();
        let commands =
            if needs_copies { republish_commands(ledger, letters, &topic) } else { Vec::new() };
        let cause = match cause {
            SkipReason::Forgotten | SkipReason::Rescued => "forgotten",
            SkipReason::Gone => "gone",
            SkipReason::Differs | SkipReason::Newer => "differs",
            SkipReason::TopicGone => "topic_gone",
        };
        // The leaders have refused these letters, so no option applies any more.
        let Ruling { refusals, codes, .. } =
            verdict::of_stranded(ledger, stranding, letters).rule(&[]);
        let letters = positions(letters).collect();
        Self { topic, cause, has_copy, letters, message: refusals.join(". "), commands, codes }
    }
}

fn republish_commands(ledger: &Ledger, letters: &ByJob, topic: &str) -> Vec<String> {
    let command = |chunk: &[String]| {
        format!(
            "thalweg republish {source} {positions} --to {target} --as-jobs",
            source = shell_word(&ledger.letter_topic),
            positions = chunk.join(" "),
            target = shell_word(topic)
        )
    };
    let letters: Vec<_> = positions(letters).collect();
    letters.chunks(REPUBLISHED_MAX).map(command).collect()
}

impl RedriveReport {
    /// Fails if there is nothing to report but an error.
    pub(super) fn of(ledger: &Ledger) -> Result<Self, Failure> {
        let remaining = ledger.pending_count() + ledger.still_dead.len() as u64;
        if let Some(failure) = ledger.failed.values().next()
            && remaining == ledger.jobs
        {
            let Ruling { refusals, codes, .. } = verdict::of_failures(ledger).rule(&[]);
            return Err(failure.clone().map_text(|_| refusals.concat()).with_codes(codes));
        }
        let ruling = verdict::of_run(ledger).rule(&ledger.given);
        let stranded = ledger.stranded.iter();
        let mut report = Self {
            group: ledger.sources.group.clone(),
            dead_letter_topic: ledger.letter_topic.clone(),
            executed: ledger.is_executed,
            fulfilled: ledger.stranded.is_empty() && ruling.refusals.is_empty(),
            letters: ledger.letters,
            jobs: ledger.jobs,
            redriven: ledger.redriven.len() as u64,
            repeated: ledger.repeated.len() as u64,
            unfinished: ledger.unfinished.len() as u64,
            remaining,
            stranded: stranded
                .map(|(stranding, letters)| StrandedLetters::new(ledger, stranding, letters))
                .collect(),
            summary: Vec::new(),
            problems: ruling.refusals,
            commands: Vec::new(),
            codes: ruling.codes,
        };
        report.codes.extend(report.stranded.iter().flat_map(|letters| &letters.codes));
        report.summary = report.counts();
        report.summary.extend(ruling.warnings);
        for (topic, letters) in &ledger.possibly_lost {
            let Ruling { warnings, codes, .. } =
                verdict::of_possibly_lost(ledger, letters).rule(&[]);
            report.summary.extend(warnings);
            report.codes.extend(codes);
            let commands = republish_commands(ledger, letters, topic);
            report.summary.extend_from_slice(&commands);
            report.commands.extend(commands);
        }
        Ok(report)
    }

    /// The first sentences of the summary.
    fn counts(&self) -> Vec<String> {
        let letters = count(self.letters, "letter");
        let chosen =
            format!("{letters} of queue {} in topic {}", self.group, self.dead_letter_topic);
        let headline = if self.executed {
            format!("redrove {} from {chosen}", count(self.redriven, "job"))
        } else {
            format!("would redrive up to {} from {chosen}", count(self.remaining, "job"))
        };
        let mut sentences = vec![headline];
        if self.letters > self.jobs {
            let older = count(self.letters - self.jobs, "letter");
            sentences.push(format!("left out {older} whose job has another letter"));
        }
        sentences
    }

    /// Fails unless the redrive is fulfilled.
    pub fn check(&self) -> Result<(), Failure> {
        if self.fulfilled {
            return Ok(());
        }
        let mut causes = self.problems.clone();
        let stranded: usize = self.stranded.iter().map(|stranded| stranded.letters.len()).sum();
        if stranded > 0 {
            causes.insert(0, format!("{} cannot be redriven", count(stranded, "letter")));
        }
        Err(Failure::new(FailureKind::Conflict, causes.join("\n  ")))
    }
}
