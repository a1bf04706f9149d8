//! Keeps the clients of recent callers, so that a request needs no new connections and logins.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::client::Caller;
use crate::error::HttpError;

/// A further caller replaces the caller who has been idle longest.
const CALLERS_MAX: usize = 64;

const IDLE_MAX: Duration = Duration::from_hours(1);

/// Equal for equal credentials. Not `Debug`, because it is a hash of a password.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct CallerId([u8; 32]);

impl CallerId {
    /// Each part is hashed separately, so that no character can move from a name to a password.
    pub(super) fn of(parts: &[&str]) -> Self {
        let add = |hash: Sha256, part: &&str| hash.chain_update(Sha256::digest(part));
        Self(parts.iter().fold(Sha256::new(), add).finalize().into())
    }
}

#[derive(Default)]
pub(crate) struct Callers(Mutex<HashMap<CallerId, Entry>>);

struct Entry {
    caller: Caller,
    used: Instant,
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
        entries.insert(id, Entry { caller: caller.clone(), used: now });
        Ok(caller)
    }

    pub(crate) fn expire(&self, now: Instant) {
        self.entries().retain(|_, entry| now < entry.used + IDLE_MAX);
    }

    fn entries(&self) -> MutexGuard<'_, HashMap<CallerId, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
