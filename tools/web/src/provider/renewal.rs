//! Keeps the token of a session current. An ID token often lasts only five minutes.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use tokio::time::Instant;

use super::tokens::Tokens;
use crate::clock;
use crate::error::HttpError;
use crate::options::Provider;

/// The time between two attempts while the provider is unavailable.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// An ID token that the session's requests renew after half of its lifetime.
pub(crate) struct RenewedToken {
    provider: Arc<dyn Provider>,
    subject: String,
    current: Mutex<String>,
    /// Locked during a renewal, because a provider may end the login if a refresh token is used
    /// twice.
    renewal: tokio::sync::Mutex<Renewal>,
}

enum Renewal {
    Planned {
        refresh_token: String,
        since: Instant,
        after: Duration,
    },
    /// The provider has sent no refresh token, so the session ends with its ID token.
    Impossible,
    Refused(HttpError),
}

impl Renewal {
    fn plan(refresh_token: String, after: Duration) -> Self {
        Self::Planned { refresh_token, since: clock::now(), after }
    }
}

impl RenewedToken {
    pub(crate) fn new(provider: Arc<dyn Provider>, tokens: Tokens) -> Self {
        let Tokens { id_token, refresh_token, subject, lifetime, .. } = tokens;
        let renewal =
            refresh_token.map_or(Renewal::Impossible, |token| Renewal::plan(token, lifetime / 2));
        Self { provider, subject, current: Mutex::new(id_token), renewal: renewal.into() }
    }

    pub(crate) fn current(&self) -> String {
        self.current.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Fails once the provider has refused a renewal, as it does for a person who has left.
    pub(crate) async fn renew_if_due(self: &Arc<Self>) -> Result<(), HttpError> {
        // In a task of its own, so that a cancelled request cannot lose the new refresh token.
        let token = Arc::clone(self);
        let renewed = tokio::spawn(async move { token.renew().await }).await;
        renewed.unwrap_or(Ok(()))
    }

    async fn renew(&self) -> Result<(), HttpError> {
        let mut renewal = self.renewal.lock().await;
        if let Renewal::Planned { refresh_token, since, after } = &*renewal
            && clock::now().duration_since(*since) >= *after
        {
            *renewal = self.refresh(refresh_token.clone()).await;
        }
        match &*renewal {
            Renewal::Refused(error) => Err(error.clone()),
            Renewal::Planned { .. } | Renewal::Impossible => Ok(()),
        }
    }

    async fn refresh(&self, refresh_token: String) -> Renewal {
        let grant = [("grant_type", "refresh_token"), ("refresh_token", refresh_token.as_str())];
        let response = self.provider.tokens(&grant).await;
        match response.map(|json| Tokens::parse(&json, self.provider.client_id())) {
            Ok(Ok(tokens)) if tokens.subject == self.subject => {
                *self.current.lock().unwrap_or_else(PoisonError::into_inner) = tokens.id_token;
                Renewal::plan(tokens.refresh_token.unwrap_or(refresh_token), tokens.lifetime / 2)
            }
            Ok(Ok(_)) => Renewal::Refused(HttpError::unauthorized(
                "the provider's new token is for another user; log in again",
            )),
            // A provider need not renew ID tokens.
            Ok(Err(_)) => Renewal::Impossible,
            Err(error) if error.status == StatusCode::UNAUTHORIZED => Renewal::Refused(error),
            Err(_) => Renewal::plan(refresh_token, RETRY_PAUSE),
        }
    }
}
