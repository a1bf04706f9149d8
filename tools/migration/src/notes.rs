//! Messages for the person who runs a copier, without repetitions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;
use thalweg_operations::clock::wall_clock;
use thalweg_protocol::TimestampMs;

/// Shorter trouble, such as an election, is not mentioned.
const PATIENCE_MS: i64 = 3_000;
const REPEAT_MS: i64 = 60_000;
/// Trouble has ended if it has not occurred for this long.
const CALM_MS: i64 = 45_000;
/// The most warnings that are remembered. After that, they may be printed again.
const WARNINGS_MAX: usize = 100_000;

/// Passes lines to a function that prints them. Cheap to clone.
#[derive(Clone)]
pub struct Notes {
    print: Arc<dyn Fn(&str) + Send + Sync>,
    printed: Arc<Mutex<Printed>>,
}

#[derive(Default)]
struct Printed {
    warnings: BTreeSet<String>,
    troubles: BTreeMap<&'static str, Trouble>,
}

#[derive(Clone, Copy)]
struct Trouble {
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
        let mut printed = self.printed.locked();
        if printed.warnings.len() >= WARNINGS_MAX {
            printed.warnings.clear();
        }
        if printed.warnings.insert(text.to_owned()) {
            self.note(&format!("warning: {text}"));
        }
    }

    /// Prints the failure of something that is retried: once it has lasted, and then every minute.
    pub(crate) fn trouble(&self, subject: &'static str, cause: &dyn Display) {
        let (now, mut printed) = (wall_clock(), self.printed.locked());
        let new = Trouble { last_at: now, due_at: now.plus(PATIENCE_MS) };
        let trouble = printed.troubles.entry(subject).or_insert(new);
        if now.since(trouble.last_at).abs() > CALM_MS {
            *trouble = new;
        }
        trouble.last_at = now;
        if now >= trouble.due_at {
            trouble.due_at = now.plus(REPEAT_MS);
            self.note(&format!("still trying to {subject}: {cause}"));
        }
    }
}
