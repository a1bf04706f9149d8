//! Renews the session of a token on the open connection, before the broker closes that.
//!
//! Moving to a new connection instead could reorder the requests in flight.

use std::future::pending;
use std::time::Duration;

use futures_util::future::FutureExt;
use thalweg_protocol::codec::Chunks;
use thalweg_protocol::native::{AuthenticateRequest, LoggedIn};
use thalweg_sasl::ClientLogin;
use tokio::time::{sleep, timeout};

use super::opening::opening_frame;
use crate::auth::{Token, TokenProvider};
use crate::clock::{Instant, millis, now};

/// The shortest time between two attempts. A provider may return the same token until it expires.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// Longer sessions are renewed as if they had this lifetime.
const LIFETIME_MAX: Duration = Duration::from_hours(24);

/// The schedule of one session's renewals.
pub(super) struct Renewal {
    provider: TokenProvider,
    /// The time limit for the provider.
    timeout: Duration,
    ends_at: Instant,
    /// Waits for the next attempt and then for the provider. Never ready while a request is in
    /// flight.
    next: Token,
}

impl Renewal {
    pub(super) fn new(provider: TokenProvider, session: &LoggedIn, timeout: Duration) -> Self {
        let mut renewal = Self { provider, timeout, ends_at: now(), next: pending().boxed() };
        renewal.renewed(session);
        renewal
    }

    /// Starts the schedule of the session that a login has begun.
    pub(super) fn renewed(&mut self, session: &LoggedIn) {
        let lifetime = session.lifetime_ms.map_or(Duration::ZERO, Duration::from_millis);
        self.ends_at = now() + lifetime.min(LIFETIME_MAX);
        self.schedule();
    }

    /// Plans an attempt after two thirds of the remaining time, if any remains.
    fn schedule(&mut self) {
        let remaining = self.ends_at.saturating_duration_since(now());
        if remaining.is_zero() {
            return;
        }
        let provider = self.provider.clone();
        let limit = self.timeout;
        let due = sleep((remaining / 3 * 2).max(PAUSE_MIN));
        self.next = Box::pin(async move {
            due.await;
            let token = timeout(limit, provider.token()).await;
            token.unwrap_or_else(|_| Err(format!("no token within {} ms", millis(limit))))
        });
    }

    /// Returns the next request when it is due. Cancel safe.
    pub(super) async fn request(&mut self) -> Chunks {
        loop {
            let token = self.next.as_mut().await;
            self.next = pending().boxed();
            match token {
                Ok(token) => {
                    let (login, token) = ClientLogin::bearer(&token);
                    let mechanism = login.mechanism().name().to_owned();
                    let request = AuthenticateRequest { mechanism, token: token.into() };
                    return opening_frame(&request, millis(self.timeout));
                }
                Err(error) => {
                    tracing::warn!(%error, "the token provider failed; retrying until the session ends");
                    self.schedule();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A session of 90 s whose provider fails `failures` times, and the seconds at which it was
    /// called.
    fn session(failures: usize) -> (Renewal, Arc<Mutex<Vec<u64>>>) {
        let calls = Arc::new(Mutex::new(Vec::new()));
        let started_at = now();
        let seen = calls.clone();
        let provider = TokenProvider::new(move || {
            let mut calls = seen.lock().unwrap();
            calls.push((now() - started_at).as_secs());
            std::future::ready(if calls.len() > failures {
                Ok("a.b.c".to_owned())
            } else {
                Err("down")
            })
        });
        let login = LoggedIn { user: "billing".to_owned(), lifetime_ms: Some(90_000) };
        (Renewal::new(provider, &login, SECOND), calls)
    }

    #[tokio::test(start_paused = true)]
    async fn failed_provider_is_asked_again_before_the_end() {
        let (mut renewal, calls) = session(2);
        renewal.request().await;
        assert_eq!(*calls.lock().unwrap(), [60, 80, 86]);
        assert!(timeout(900 * SECOND, renewal.request()).await.is_err(), "awaits the response");
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_end_with_the_session() {
        let (mut renewal, calls) = session(usize::MAX);
        assert!(timeout(900 * SECOND, renewal.request()).await.is_err());
        assert_eq!(calls.lock().unwrap().last(), Some(&90));
    }
}
