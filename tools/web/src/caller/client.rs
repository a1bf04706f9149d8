//! The client of one set of credentials.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

use axum::http::StatusCode;
use futures_util::future::BoxFuture;
use sha2::{Digest, Sha256};
use thalweg_client::access::Operation;
use thalweg_client::{Client, ClientBuilder, ConfigError};
use thalweg_operations::read::RangeReader;
use thalweg_registry_client::Decoder;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::error::HttpError;
use crate::rights::{AclResource, CallerRights};

/// Becomes ready, with the reason, when a stream has to end early.
pub(crate) type Interruption = BoxFuture<'static, HttpError>;

/// Equal for equal credentials. Not `Debug`, because it is a hash of a password.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(crate) struct CallerId([u8; 32]);

impl CallerId {
    /// Each part is hashed separately, so that no character can move from a name to a password.
    pub(crate) fn of(parts: &[&str]) -> Self {
        let add = |hash: Sha256, part: &&str| hash.chain_update(Sha256::digest(part));
        Self(parts.iter().fold(Sha256::new(), add).finalize().into())
    }
}

/// The sender of a request, whose credentials have been checked. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Caller {
    state: Arc<State>,
    /// `None` if the request belongs to no session of the console.
    session_ended: Option<CancellationToken>,
    /// As of this request. `None` if they are not known.
    rights: Option<Arc<dyn CallerRights>>,
}

struct State {
    id: CallerId,
    user: Option<String>,
    login_options: Vec<String>,
    builder: ClientBuilder,
    client: Client,
    page_client: Client,
    /// Not shared, because its cache has only the schemas that this caller may read.
    decoder: Decoder,
    /// At most one value of each type.
    cached: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
    dropped: CancellationToken,
    _cancels_dropped: DropGuard,
}

impl Caller {
    /// A caller who stands for everybody.
    pub(crate) fn shared(builder: ClientBuilder) -> Result<Self, ConfigError> {
        Self::new(CallerId::default(), None, Vec::new(), builder)
    }

    pub(super) fn new(
        id: CallerId,
        user: Option<String>,
        login_options: Vec<String>,
        builder: ClientBuilder,
    ) -> Result<Self, ConfigError> {
        let client = builder.clone().build()?;
        let page_client = builder.clone().build()?;
        let decoder = Decoder::of_cluster(client.admin());
        let dropped = CancellationToken::new();
        let state = Arc::new(State {
            id,
            user,
            login_options,
            builder,
            client,
            page_client,
            decoder,
            cached: Mutex::default(),
            _cancels_dropped: dropped.clone().drop_guard(),
            dropped,
        });
        Ok(Self { state, session_ended: None, rights: None })
    }

    pub(super) fn in_session(self, session_ended: Option<CancellationToken>) -> Self {
        Self { session_ended, ..self }
    }

    pub(super) fn with_rights(self, rights: Arc<dyn CallerRights>) -> Self {
        Self { rights: Some(rights), ..self }
    }

    /// Also true if the rights are not known.
    pub(crate) fn has_right(&self, operation: Operation, resource: AclResource<'_>) -> bool {
        self.rights.as_ref().is_none_or(|rights| rights.allows(operation, resource))
    }

    pub(crate) fn id(&self) -> CallerId {
        self.state.id
    }

    /// The stop of the server, or the end of the caller's session.
    pub(crate) fn interruption(&self, stopping: &CancellationToken) -> Interruption {
        let stopping = stopping.clone();
        let ended = self.session_ended.clone().unwrap_or_default();
        Box::pin(async move {
            if stopping.run_until_cancelled(ended.cancelled()).await.is_some() {
                return HttpError::unauthorized("the session has ended; log in again");
            }
            let message = "this server is stopping; continue at another broker, or later";
            HttpError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", message)
        })
    }

    /// Cancelled when the cache and the last request have dropped this caller. A task that has a
    /// clone of its client must end then, or the connections would stay open.
    pub(crate) fn dropped(&self) -> CancellationToken {
        self.state.dropped.clone()
    }

    /// The client of all requests with these credentials.
    pub(crate) fn client(&self) -> &Client {
        &self.state.client
    }

    /// The client of all pages of records that are read with these credentials. A quota pauses a
    /// whole connection, so reading and publishing must not share one.
    pub(crate) fn page_client(&self) -> &Client {
        &self.state.page_client
    }

    /// A client with connections of its own, because long polls would fill a shared connection.
    pub(crate) fn own_client(&self) -> Result<Client, HttpError> {
        Ok(self.state.builder.clone().metadata_age_max(RangeReader::METADATA_AGE_MAX).build()?)
    }

    /// Decodes with the cluster's registry.
    pub(crate) fn decoder(&self) -> &Decoder {
        &self.state.decoder
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.state.user.as_deref()
    }

    /// The words with which a command logs in as this caller. They contain no secret.
    pub(crate) fn login_options(&self) -> &[String] {
        &self.state.login_options
    }

    /// The one value of this type for these credentials. It must not contain the caller, or neither
    /// would ever be dropped.
    pub(crate) fn cached<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut cached = self.state.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cached.iter().find_map(|value| Arc::clone(value).downcast::<T>().ok());
        found.unwrap_or_else(|| {
            let value = Arc::new(T::default());
            cached.push(value.clone());
            value
        })
    }
}
