//! Messages for the person who runs a copier, without repetitions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_operations::clock::wall_clock;
use thalweg_operations::migration::{FindingKind, MigrationFinding};
use thalweg_protocol::TimestampMs;
use thalweg_safeguards::MutexExt;
use tokio::time::Instant;

/// A shorter problem, such as an election, is not mentioned.
const NOTICE_AFTER_MS: i64 = 3_000;
const REPEAT_MS: i64 = 60_000;
/// A problem has ended if it has not occurred for this long.
const CALM_MS: i64 = 45_000;
/// The most warnings that are remembered. After that, they may be printed again.
const WARNINGS_MAX: usize = 100_000;
/// The shortest time before a message about a wait, for a new reason and for a known reason.
const NEW_REASON_PAUSE: Duration = Duration::from_secs(1);
const KNOWN_REASON_PAUSE: Duration = Duration::from_secs(15);

/// Passes lines to a function that prints them. Cheap to clone.
#[derive(Clone)]
pub struct Notes {
    print: Arc<dyn Fn(&str) + Send + Sync>,
    printed: Arc<Mutex<Printed>>,
}

#[derive(Default)]
struct Printed {
    warnings: BTreeSet<String>,
    problems: BTreeMap<&'static str, RepeatedProblem>,
}

#[derive(Clone, Copy)]
struct RepeatedProblem {
    last_at: TimestampMs,
    due_at: TimestampMs,
}

impl Notes {
    pub fn new(print: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { print: Arc::new(print), printed: Arc::default() }
    }

    pub fn note(&self, text: &str) {
        (self.print)(text);
    }

    /// Prints a warning, unless it was printed before.
    pub(crate) fn warn(&self, text: &str) {
        self.warn_once(text, text);
    }

    /// Prints a finding, unless one about the same thing was printed before. The offsets in its
    /// message may change.
    pub(crate) fn warn_of(&self, finding: &MigrationFinding) {
        let MigrationFinding { subject, name, is_difference, message, .. } = finding;
        match subject {
            FindingKind::Records | FindingKind::Group => {
                self.warn_once(&format!("{subject:?} {name} {is_difference}"), message);
            }
            _ => self.warn(message),
        }
    }

    pub(crate) fn warn_of_gap(&self, topic: &str) {
        self.warn(&format!(
            "topic {topic}: the source has deleted records before they were copied; \
             `thalweg migrate status` counts them"
        ));
    }

    fn warn_once(&self, key: &str, text: &str) {
        let mut printed = self.printed.locked();
        if printed.warnings.len() >= WARNINGS_MAX {
            printed.warnings.clear();
        }
        if printed.warnings.insert(key.to_owned()) {
            self.note(&format!("warning: {text}"));
        }
    }

    /// Prints the failure of something that is retried: once it has lasted, and then every minute.
    pub(crate) fn still_trying(&self, subject: &'static str, cause: &dyn Display) {
        let now = wall_clock();
        let mut printed = self.printed.locked();
        let new = RepeatedProblem { last_at: now, due_at: now.plus(NOTICE_AFTER_MS) };
        let problem = printed.problems.entry(subject).or_insert(new);
        if now.since(problem.last_at).abs() > CALM_MS {
            *problem = new;
        }
        problem.last_at = now;
        if now >= problem.due_at {
            problem.due_at = now.plus(REPEAT_MS);
            self.note(&format!("still trying to {subject}: {cause}"));
        }
    }
}

/// Chooses the reasons of a wait that are printed. With a running producer, the reason changes many
/// times a second, but mostly in its numbers.
pub(crate) struct WaitNotes {
    /// The printed reasons without their numbers. At most one reason is added in a second.
    known: BTreeSet<String>,
    printed_at: Instant,
}

impl WaitNotes {
    pub(crate) const fn new(now: Instant) -> Self {
        Self { known: BTreeSet::new(), printed_at: now }
    }

    /// Whether to print this reason now.
    pub(crate) fn admit(&mut self, reason: &str, now: Instant) -> bool {
        let words = reason
            .split(' ')
            .filter(|word| !word.starts_with(|first: char| first.is_ascii_digit()));
        let kind: String = words.collect();
        let pause = if self.known.contains(&kind) { KNOWN_REASON_PAUSE } else { NEW_REASON_PAUSE };
        let is_due = now >= self.printed_at + pause;
        if is_due {
            self.known.insert(kind);
            self.printed_at = now;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_with_other_numbers_is_repeated_rarely() {
        let start = Instant::now();
        let mut notes = WaitNotes::new(start);
        for (seconds, reason, is_printed) in [
            (0, "partition 0 of topic a1 is 5 records behind", false),
            (1, "partition 0 of topic a1 is 5 records behind", true),
            (2, "partition 1 of topic a1 is 1,200 records behind", false),
            (3, "partition 1 of topic a2 is 7 records behind", true),
            (17, "partition 2 of topic a1 is 9 records behind", false),
            (18, "partition 2 of topic a1 is 9 records behind", true),
        ] {
            let now = start + Duration::from_secs(seconds);
            assert_eq!(notes.admit(reason, now), is_printed, "after {seconds} s");
        }
    }
}
