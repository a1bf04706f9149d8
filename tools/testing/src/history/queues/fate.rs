//! The deliveries and the end of one record, and the rules that need no other record.

use std::time::Duration;

use thalweg_client::Verdict;

use super::anomaly::QueueAnomaly;
use super::attempt::{Attempt, SentVerdict};
use super::record::{QueuedRecord, RecordState};
use crate::history::operation::Outcome;

#[derive(Debug)]
pub(super) struct Fate<'a> {
    pub(super) record: &'a QueuedRecord,
    /// Ordered by their numbers.
    pub(super) attempts: Vec<&'a Attempt>,
    /// The time of its first dead letter.
    pub(super) dead: Option<Duration>,
}

impl Fate<'_> {
    /// The earliest time at which the record may have been finished; `None` if it is certainly
    /// unfinished.
    pub(super) fn finished(&self) -> Option<Duration> {
        if self.record.state != RecordState::Kept {
            return Some(Duration::ZERO);
        }
        let last = self.attempts.last().map(|attempt| attempt.number);
        let acceptances = self.attempts.iter().filter_map(|attempt| {
            let sent = attempt.verdict.filter(|it| it.verdict == Verdict::Accept)?;
            match sent.outcome {
                Outcome::Ok(_) => Some(sent.sent),
                // A later attempt shows that the acceptance has had no effect.
                Outcome::Unknown => (Some(attempt.number) == last).then_some(sent.sent),
                Outcome::Failed => None,
            }
        });
        acceptances.chain(self.dead).min()
    }

    pub(super) fn check(&self, attempts_max: u16, found: &mut Vec<QueueAnomaly>) {
        let QueuedRecord { at, mut due, state, .. } = *self.record;
        if state == RecordState::Aborted && !self.attempts.is_empty() {
            found.push(QueueAnomaly::Aborted { at });
        }
        let confirmed =
            self.attempts.iter().filter_map(|attempt| final_verdict(attempt, attempts_max)).min();
        let mut before = None;
        for attempt in &self.attempts {
            let Attempt { number, requested, received, verdict, .. } = **attempt;
            if let Some(confirmed) = confirmed.filter(|confirmed| *confirmed < requested) {
                found.push(QueueAnomaly::Resurrected { at, confirmed, requested });
            }
            if before.replace(number) == Some(number) {
                found.push(QueueAnomaly::Uncounted { at, number });
            } else if received < due {
                found.push(QueueAnomaly::Early { at, received, due });
            }
            if let Some(SentVerdict {
                verdict: Verdict::Release,
                delay,
                sent,
                outcome: Outcome::Ok(_),
            }) = verdict
            {
                due = due.max(sent.saturating_add(delay));
            }
        }
    }
}

/// The time at which a verdict was confirmed after which the record must not be delivered.
fn final_verdict(attempt: &Attempt, attempts_max: u16) -> Option<Duration> {
    let SentVerdict { verdict, outcome: Outcome::Ok(confirmed), .. } = attempt.verdict? else {
        return None;
    };
    let is_last = (1..=attempt.number).contains(&attempts_max);
    let is_final = matches!(verdict, Verdict::Accept | Verdict::Reject)
        || verdict == Verdict::Release && is_last;
    is_final.then_some(confirmed)
}
