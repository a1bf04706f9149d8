//! Keeps the clients of recent callers, so that a request needs no new connections and logins.
//!
//! A caller that has had sessions is dropped with the last of them, which closes its connections.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::client::{Caller, CallerId};
use super::lines::Lines;
use super::sessions::Sessions;
use crate::error::HttpError;

/// A further caller replaces the caller who has been idle longest.
const CALLERS_MAX: usize = 64;

const IDLE_MAX: Duration = Duration::from_hours(1);

#[derive(Default)]
pub(crate) struct Callers {
    entries: Mutex<HashMap<CallerId, Entry>>,
    /// Outlast the entries, of which there may be fewer than callers who wait.
    lines: Lines,
}

struct Entry {
    caller: Caller,
    used: Instant,
    had_session: bool,
}

impl Callers {
    /// The credentials behind `id` must have been checked for this request.
    pub(super) fn get_or_create(
        &self,
        id: CallerId,
        now: Instant,
        create: impl FnOnce() -> Result<Caller, HttpError>,
    ) -> Result<Caller, HttpError> {
        let mut entries = self.entries();
        if let Some(entry) = entries.get_mut(&id) {
            entry.used = now;
            return Ok(entry.caller.clone());
        }
        let caller = create()?;
        if entries.len() >= CALLERS_MAX
            && let Some(idlest) = entries.iter().min_by_key(|(_, it)| it.used).map(|(id, _)| *id)
        {
            entries.remove(&idlest);
        }
        entries.insert(id, Entry { caller: caller.clone(), used: now, had_session: false });
        Ok(caller)
    }

    /// Makes the caller end with its last session.
    pub(super) fn note_session(&self, id: CallerId) {
        if let Some(entry) = self.entries().get_mut(&id) {
            entry.had_session = true;
        }
    }

    /// Drops the callers whose sessions have all ended.
    pub(crate) fn drop_logged_out(&self, sessions: &Sessions) {
        let logged_in = sessions.callers();
        let mut entries = self.entries();
        for (id, _) in entries.extract_if(|id, entry| entry.had_session && !logged_in.contains(id))
        {
            self.lines.remove_empty_of(id);
        }
    }

    pub(crate) const fn lines(&self) -> &Lines {
        &self.lines
    }

    pub(crate) fn expire(&self, now: Instant) {
        self.entries().retain(|_, entry| now < entry.used + IDLE_MAX);
        self.lines.remove_empty();
    }

    fn entries(&self) -> MutexGuard<'_, HashMap<CallerId, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
