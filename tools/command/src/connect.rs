//! Connects client commands to a broker.

use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use clap_complete::{ArgValueCandidates, CompletionCandidate};
use thalweg_client::{Client, ClientBuilder};
use thalweg_operations::FailureKind;
use thalweg_operations::clients::CLI_CLIENT_ID;
use thalweg_operations::failure::{self, Failure};
use thalweg_operations::{advertised, values};
use tokio::runtime::Handle;
use tokio::time::interval;

use crate::context::{self, Context, CredentialOptions, Prompt};
use crate::runtime::spawn;
use crate::stderr::note;
use crate::timeout_source::TimeoutSource;

/// Time without an answer after which the command prints that it is still trying.
const NOTICE_AFTER: Duration = Duration::from_secs(2);

/// The factor by which the time grows until the next such message.
const NOTICE_BACKOFF_FACTOR: u32 = 4;

/// The interval between checks for overdue answers.
const LOOK: Duration = Duration::from_millis(100);

/// Keeps a password from a prompt, too.
static FIRST_BUILDER: OnceLock<ClientBuilder> = OnceLock::new();

/// The options of the command's first client, for a question after the command has failed.
pub fn first_builder() -> Option<ClientBuilder> {
    FIRST_BUILDER.get().cloned()
}

/// The names of all contexts, for completion in a shell.
pub fn context_candidates() -> Vec<CompletionCandidate> {
    context::names().into_iter().map(CompletionCandidate::new).collect()
}

/// The options for the broker's address, the timeout, TLS and the login.
#[derive(Clone, Debug, Args)]
pub struct Connect {
    /// Broker addresses, separated by commas; one that answers is enough (default:
    /// `THALWEG_BROKER`, or else the context in use, or else 127.0.0.1:9092)
    #[arg(long, value_name = "HOST:PORT[,…]")]
    pub broker: Option<String>,

    /// The name of a connection that was stored with `thalweg context add` (default:
    /// `THALWEG_CONTEXT`)
    #[arg(long, value_name = "NAME", add = ArgValueCandidates::new(context_candidates))]
    pub context: Option<String>,

    #[command(flatten)]
    pub timeout_source: TimeoutSource,

    /// How long to try before giving up, such as 500ms or 1min
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = crate::wait::parse)]
    pub timeout: Duration,

    #[command(flatten)]
    pub credentials: Box<CredentialOptions>,
}

impl Connect {
    /// A client with these options, which connects with its first request. Called on a runtime, it
    /// also prints a message on standard error when an answer takes long.
    pub fn client(&self) -> Result<Client, Failure> {
        Self::build(self.builder()?)
    }

    /// Like [`Self::client`], for a command that has changed the options of [`Self::builder`].
    pub fn build(builder: ClientBuilder) -> Result<Client, Failure> {
        let client = builder.build()?;
        if Handle::try_current().is_ok() {
            spawn(tell_waits(client.clone()));
        }
        Ok(client)
    }

    /// The address and credentials that result from options, variables and contexts.
    pub fn in_use(&self) -> Result<Context, Failure> {
        let credentials = CredentialOptions::clone(&self.credentials);
        context::in_use(self.broker.as_deref(), self.context.as_deref(), credentials)
    }

    /// The options of a client, for a command that builds several.
    pub fn builder(&self) -> Result<ClientBuilder, Failure> {
        let Context { broker, credentials } = self.in_use()?;
        let builder = advertised::watch(Client::builder(), &broker).client_name(CLI_CLIENT_ID);
        let builder = credentials.apply(builder, Prompt::IfTerminal)?;
        let connect_timeout = self.timeout.min(Duration::from_secs(5));
        let builder = builder.connect_timeout(connect_timeout).api_timeout(self.timeout);
        let builder = builder.limit_stalls(self.timeout_source.is_given);
        _ = FIRST_BUILDER.get_or_init(|| builder.clone());
        Ok(builder)
    }
}

async fn tell_waits(client: Client) {
    let mut looks = interval(LOOK);
    let mut tell_after = NOTICE_AFTER;
    loop {
        looks.tick().await;
        match client.waiting() {
            None => tell_after = NOTICE_AFTER,
            Some(it) if it.waited >= tell_after => {
                let reason = it
                    .last
                    .as_ref()
                    .map_or_else(|| format!("no answer yet ({})", it.operation), failure::reason);
                let text = format!("still trying after {}: {reason}", values::span(it.waited));
                note(&Failure::quoting(FailureKind::Unavailable, &text).into_advised_text());
                tell_after = it.waited * NOTICE_BACKOFF_FACTOR;
            }
            Some(_) => {}
        }
    }
}
