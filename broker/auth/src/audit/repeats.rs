//! Decides which logins and denials get a line: the first of equal events in a period does, the others are counted.

use std::collections::BTreeMap;
use std::mem;

use super::event::{AuditOutcome, Entry};

/// Different events of one outcome in a period. Each outcome has its own bound, so that failed logins cannot hide denials.
pub(super) const EVENTS_MAX: usize = 5_000;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Seen {
    First,
    Repeat,
    /// The period has too many different events.
    Surplus,
}

/// The number of repeats of each event in the current period.
#[derive(Debug, Default)]
pub(super) struct Repeats(BTreeMap<AuditOutcome, BTreeMap<Entry, u64>>);

impl Repeats {
    pub(super) fn count(&mut self, entry: &Entry) -> Seen {
        let events = self.0.entry(entry.outcome).or_default();
        if let Some(repeats) = events.get_mut(entry) {
            *repeats += 1;
            Seen::Repeat
        } else if events.len() < EVENTS_MAX {
            events.insert(entry.clone(), 0);
            Seen::First
        } else {
            Seen::Surplus
        }
    }

    /// Begins a new period. Returns the events that were repeated in the last one.
    pub(super) fn end_period(&mut self) -> impl Iterator<Item = (Entry, u64)> + use<> {
        mem::take(&mut self.0).into_values().flatten().filter(|(_, repeats)| *repeats > 0)
    }
}
