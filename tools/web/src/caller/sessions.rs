//! The sessions of the console. A session stands for credentials, so it has no rights of its own.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::client::CallerId;
use super::proof::Proof;

/// A further session replaces the idlest session of the same user, or else the idlest of all.
const SESSIONS_MAX: usize = 1024;

const IDLE_MAX: Duration = Duration::from_hours(1);

/// An open page refreshes itself, so its session is never idle.
const AGE_MAX: Duration = Duration::from_hours(12);

/// By their ids.
#[derive(Default)]
pub(crate) struct Sessions(Mutex<HashMap<String, Session>>);

struct Session {
    user: String,
    proof: Proof,
    began: Instant,
    used: Instant,
    /// Stops the streams that were opened in this session.
    ended: CancellationToken,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.ended.cancel();
    }
}

impl Session {
    fn is_valid(&self, now: Instant) -> bool {
        now < self.used + IDLE_MAX && now < self.began + AGE_MAX
    }
}

impl Sessions {
    pub(super) fn begin(&self, id: String, user: &str, proof: Proof, now: Instant) {
        let mut sessions = self.sessions();
        if sessions.len() >= SESSIONS_MAX {
            let rank = |session: &Session| (session.user != user, session.used);
            let evicted = sessions.iter().min_by_key(|(_, it)| rank(it)).map(|(id, _)| id.clone());
            sessions.remove(&evicted.unwrap_or_default());
        }
        let ended = CancellationToken::new();
        sessions.insert(id, Session { user: user.to_owned(), proof, began: now, used: now, ended });
    }

    /// The proof of a session, and a token that its end cancels.
    pub(super) fn resume(&self, id: &str, now: Instant) -> Option<(Proof, CancellationToken)> {
        let mut sessions = self.sessions();
        let session = sessions.get_mut(id).filter(|session| session.is_valid(now))?;
        session.used = now;
        Some((session.proof.clone(), session.ended.clone()))
    }

    pub(super) fn user(&self, id: &str) -> Option<String> {
        self.sessions().get(id).map(|session| session.user.clone())
    }

    /// The callers that have a session.
    pub(super) fn callers(&self) -> HashSet<CallerId> {
        self.sessions().values().map(|session| session.proof.caller_id()).collect()
    }

    pub(super) fn end(&self, id: &str) {
        self.sessions().remove(id);
    }

    pub(crate) fn expire(&self, now: Instant) {
        self.sessions().retain(|_, session| session.is_valid(now));
    }

    fn sessions(&self) -> MutexGuard<'_, HashMap<String, Session>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::now;
    use crate::credentials::RequestCredentials;

    fn proof() -> Proof {
        Proof::Given(RequestCredentials::Token("token".to_owned()))
    }

    #[test]
    fn session_ends_when_idle_or_old() {
        let sessions = Sessions::default();
        let began = now();
        for id in ["idle", "busy"] {
            sessions.begin(id.to_owned(), "a", proof(), began);
        }
        assert!(sessions.resume("idle", began + IDLE_MAX).is_none());
        let times = (1..100).map(|step| began + IDLE_MAX / 2 * step);
        let ended = times.into_iter().find(|time| sessions.resume("busy", *time).is_none());
        assert_eq!(ended, Some(began + AGE_MAX));
    }

    #[test]
    fn many_logins_end_no_session_of_another_user() {
        let sessions = Sessions::default();
        sessions.begin("first".to_owned(), "a", proof(), now());
        for id in 0..SESSIONS_MAX + 10 {
            sessions.begin(id.to_string(), "b", proof(), now());
        }
        assert_eq!(sessions.sessions().len(), SESSIONS_MAX);
        assert!(sessions.resume("first", now()).is_some());
    }
}
