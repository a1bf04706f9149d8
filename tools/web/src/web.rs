//! The state that all handlers share.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use thalweg_operations::read::ReadRequest;
use thalweg_operations::{Failure, MemoryBudget};
use thalweg_registry_client::Decoder;
use tokio_util::sync::CancellationToken;

use crate::caller::{Caller, Callers, Sessions};
use crate::clock;
use crate::forms::FormResults;
use crate::options::{Access, Options, Provider};
use crate::turns::Turns;

/// The memory for the bodies of all requests.
const BODIES_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The memory for the newest and the received records of all requests. Separate, so that slow
/// readers cannot stop publishing.
const NEWEST_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The memory for the letters of all redrives, of which each takes about 100 bytes.
const LETTERS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The interval at which unused credentials and clients are dropped.
const EXPIRY_INTERVAL: Duration = Duration::from_mins(1);

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Web(Arc<State>);

struct State {
    options: Options,
    anonymous: Option<Caller>,
    callers: Callers,
    sessions: Sessions,
    form_results: FormResults,
    acknowledgements: Turns,
    body_budget: MemoryBudget,
    newest_budget: MemoryBudget,
    letters_budget: MemoryBudget,
}

impl Web {
    /// Must be called on a runtime.
    pub(crate) fn start(options: Options) -> Result<Self, Failure> {
        let anonymous = match &options.access {
            Access::Open(client) | Access::Token { client, .. } => {
                Some(Caller::shared(client.clone())?)
            }
            Access::Logins => None,
        };
        let web = Self(Arc::new(State {
            options,
            anonymous,
            callers: Callers::default(),
            sessions: Sessions::default(),
            form_results: FormResults::default(),
            acknowledgements: Turns::new(),
            body_budget: MemoryBudget::new(BODIES_BYTES_MAX),
            newest_budget: MemoryBudget::new(NEWEST_BYTES_MAX),
            letters_budget: MemoryBudget::new(LETTERS_BYTES_MAX),
        }));
        tokio::spawn(web.clone().expire_unused());
        Ok(web)
    }

    async fn expire_unused(self) {
        let pause = || self.stopping().run_until_cancelled(tokio::time::sleep(EXPIRY_INTERVAL));
        while pause().await.is_some() {
            self.sessions().expire(clock::now());
            self.form_results().expire(clock::now());
            self.callers().drop_logged_out(self.sessions());
            self.callers().expire(clock::now());
        }
    }

    pub(crate) fn options(&self) -> &Options {
        &self.0.options
    }

    pub(crate) fn allows_changes(&self) -> bool {
        self.options().read_only.is_none()
    }

    pub(crate) fn has_logins(&self) -> bool {
        matches!(self.options().access, Access::Logins)
    }

    /// The provider at which people may log in.
    pub(crate) fn provider(&self) -> Option<&Arc<dyn Provider>> {
        self.options().provider.as_ref().filter(|_| self.has_logins())
    }

    pub(crate) fn decoder(&self, caller: &Caller) -> Decoder {
        self.options().decoder.as_ref().unwrap_or(caller.decoder()).clone()
    }

    pub(crate) fn stopping(&self) -> &CancellationToken {
        &self.options().stopping
    }

    /// The caller of all requests, if nobody logs in.
    pub(crate) fn anonymous(&self) -> Option<Caller> {
        self.0.anonymous.clone()
    }

    pub(crate) fn callers(&self) -> &Callers {
        &self.0.callers
    }

    pub(crate) fn sessions(&self) -> &Sessions {
        &self.0.sessions
    }

    pub(crate) fn form_results(&self) -> &FormResults {
        &self.0.form_results
    }

    pub(crate) fn acknowledgements(&self) -> &Turns {
        &self.0.acknowledgements
    }

    /// All committed records of a topic, within the memory that the readers of this server share.
    pub(crate) fn read_request(&self, topic: &str) -> ReadRequest {
        ReadRequest { newest_budget: self.0.newest_budget.clone(), ..ReadRequest::new(topic) }
    }

    pub(crate) fn letters_budget(&self) -> &MemoryBudget {
        &self.0.letters_budget
    }

    pub(crate) fn records_budget(&self) -> &MemoryBudget {
        &self.0.newest_budget
    }

    pub(crate) fn body_budget(&self) -> &MemoryBudget {
        &self.0.body_budget
    }
}

impl FromRequestParts<Self> for Web {
    type Rejection = Infallible;

    async fn from_request_parts(_parts: &mut Parts, web: &Self) -> Result<Self, Infallible> {
        Ok(web.clone())
    }
}
