//! The errors with which the last attempts of unfinished jobs have ended, for operators.
//!
//! They are not saved, so a new leader knows none. Their number and their length are bounded.

use std::collections::VecDeque;

use thalweg_protocol::Offset;
use thalweg_protocol::native::JobError;

use crate::entries::Entries;

const ERRORS_MAX: usize = 256;
const MESSAGE_BYTES_MAX: usize = 200;

/// The most errors that are examined to make room for a new error.
const EXAMINED_MAX: usize = 8;

#[derive(Debug, Default)]
pub(crate) struct LastErrors(VecDeque<FailedAttempt>);

#[derive(Debug)]
struct FailedAttempt {
    offset: Offset,
    attempt: u16,
    message: Box<str>,
}

impl FailedAttempt {
    fn is_last(&self, entries: &Entries) -> bool {
        entries.get(self.offset).is_some_and(|entry| entry.attempts == self.attempt)
    }
}

impl LastErrors {
    /// Notes the error of a job's present attempt. It replaces only an outdated error, so that many
    /// short retries do not hide why a job has waited for long.
    pub(crate) fn note(&mut self, offset: Offset, message: &str, entries: &Entries) {
        let Some(entry) = entries.get(offset).filter(|_| !message.is_empty()) else { return };
        if self.0.len() < ERRORS_MAX || self.drop_outdated(entries) {
            let message = message.split_at(message.floor_char_boundary(MESSAGE_BYTES_MAX)).0.into();
            self.0.push_back(FailedAttempt { offset, attempt: entry.attempts, message });
        }
    }

    fn drop_outdated(&mut self, entries: &Entries) -> bool {
        for _ in 0..EXAMINED_MAX {
            match self.0.pop_front() {
                Some(oldest) if oldest.is_last(entries) => self.0.push_back(oldest),
                _ => return true,
            }
        }
        false
    }

    /// The errors of the jobs that have had no attempt since. An error may quote its record, so it
    /// is left out if that record may be erased.
    pub(crate) fn list(&self, entries: &Entries) -> impl Iterator<Item = JobError> {
        let exists =
            move |offset: Offset| entries.get(offset).is_some_and(|entry| !entry.may_be_erased);
        let last =
            self.0.iter().filter(move |failed| failed.is_last(entries) && exists(failed.offset));
        last.map(|failed| JobError { offset: failed.offset, message: failed.message.to_string() })
    }
}
