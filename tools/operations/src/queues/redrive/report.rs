//! The result of a *redrive*, which runs the jobs of dead letters again, as JSON and in sentences.
//!
//! A letter is *stranded* if its job cannot run again. If it has a *copy* of the job's key and
//! value, the report suggests a command that publishes the copy as a new job.

use schemars::JsonSchema;
use serde::Serialize;

use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::publish::REPUBLISHED_MAX;
use crate::values::{self, count, shell_word};

const FORGOTTEN: &str = "the queue has forgotten its earlier redrives, for example by a reset, so a job could run twice";

const RESCUED: &str = "the job of a rescued letter has died in another cluster, and may have \
    succeeded here, so it could run twice";

const NEWER: &str =
    "is newer than the letter, so it is another job, unless its timestamp was in the future";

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
}

/// The reason why a redrive does not run a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    Gone,
    Differs,
    Newer,
    TopicGone,
    Forgotten,
    Rescued,
}

/// The properties that the letters of one [`StrandedLetters`] share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stranding {
    pub(super) topic: String,
    pub(super) cause: Cause,
    pub(super) has_copy: bool,
}

impl StrandedLetters {
    pub(super) fn new(stranding: Stranding, letter_topic: &str, letters: Vec<String>) -> Self {
        let Stranding { topic, cause, has_copy } = stranding;
        let is_forgotten = matches!(cause, Cause::Forgotten | Cause::Rescued);
        let (cause, why) = match cause {
            Cause::Forgotten => ("forgotten", FORGOTTEN.to_owned()),
            Cause::Rescued => ("forgotten", RESCUED.to_owned()),
            Cause::Gone => ("gone", format!("the original is no longer in topic {topic}")),
            Cause::Differs => {
                ("differs", format!("the record in topic {topic} differs from the letter"))
            }
            Cause::Newer => ("differs", format!("the unfinished job in topic {topic} {NEWER}")),
            Cause::TopicGone => {
                ("topic_gone", format!("topic {topic} was deleted, or has left the queue"))
            }
        };
        let positions = values::names(letters.iter().cloned());
        let remedy = if is_forgotten {
            format!("`thalweg queue redrive` with `--force` accepts that risk for {positions}")
        } else if has_copy {
            "After a reset or a deletion of the topic, the queue cannot tell whether an earlier redrive has run a job. \
             Publishing the copy makes a new job, which other readers of the topic see, too:".into()
        } else {
            format!("There is no copy to publish in {positions}")
        };
        let message =
            format!("{} cannot be redriven: {why}. {remedy}", count(letters.len(), "letter"));
        let republished = letters.chunks(REPUBLISHED_MAX).filter(|_| has_copy && !is_forgotten);
        let commands =
            republished.map(|chunk| republish_command(letter_topic, chunk, &topic)).collect();
        Self { topic, cause, has_copy, letters, message, commands }
    }
}

fn republish_command(letter_topic: &str, letters: &[String], topic: &str) -> String {
    format!(
        "thalweg republish {} {} --to {} --as-jobs",
        shell_word(letter_topic),
        letters.join(" "),
        shell_word(topic)
    )
}

impl RedriveReport {
    /// Derives `fulfilled` and `summary` from the other fields.
    pub(super) fn conclude(&mut self) {
        self.fulfilled = self.stranded.is_empty() && self.problems.is_empty();
        let letters = count(self.letters, "letter");
        let chosen =
            format!("{letters} of queue {} in topic {}", self.group, self.dead_letter_topic);
        let headline = if self.executed {
            format!("redrove {} from {chosen}", count(self.redriven, "job"))
        } else {
            format!("would redrive up to {} from {chosen}", count(self.remaining, "job"))
        };
        self.summary.insert(0, headline);
        let others = [
            (self.letters - self.jobs, "whose job has another letter"),
            (self.repeated, "with which an earlier redrive has dealt"),
            (self.unfinished, "whose job is unfinished, and runs anyway"),
        ];
        for (number, which) in others.into_iter().filter(|(number, _)| *number > 0) {
            self.summary.push(format!("left out {} {which}", count(number, "letter")));
        }
        if self.unfinished > 0 {
            let doubt = "in a topic that was created again, an unfinished job is not the job of an \
                         older letter; then repeat the redrive once that job is finished";
            self.summary.push(doubt.to_owned());
        }
        if !self.executed && self.remaining > 0 {
            let doubt = "only the redrive itself finds the letters that were redriven before, and the originals that are gone";
            self.summary.push(doubt.to_owned());
        }
    }

    /// The queue only counts its lost jobs, and remembers a stranded letter like a redriven letter.
    /// So some jobs of these `letters` may have run.
    pub(super) fn note_losses(&mut self, lost_jobs: u64, topic: &str, letters: &[String]) {
        let cause = if lost_jobs > 0 {
            format!("the queue has {}, and", count(lost_jobs, "lost job"))
        } else {
            "the originals are gone, and the queue".to_owned()
        };
        self.summary.push(format!(
            "{cause} cannot tell whether the jobs of these letters have run since their redrive; \
             publish only the copies of those that have neither run nor been published:"
        ));
        for chunk in letters.chunks(REPUBLISHED_MAX) {
            self.summary.push(republish_command(&self.dead_letter_topic, chunk, topic));
        }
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
