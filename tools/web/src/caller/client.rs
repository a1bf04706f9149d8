//! The client of one set of credentials.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use thalweg_client::{Client, ClientBuilder, ConfigError};

use crate::error::HttpError;

/// The time within which a stream notices a new partition of its topic.
const STREAM_METADATA_AGE_MAX: Duration = Duration::from_secs(3);

/// The sender of a request, whose credentials have been checked. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Caller(Arc<State>);

struct State {
    user: Option<String>,
    builder: ClientBuilder,
    client: Client,
    /// At most one value of each type.
    cached: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

impl Caller {
    /// A caller who stands for everybody.
    pub(crate) fn shared(builder: ClientBuilder) -> Result<Self, ConfigError> {
        Self::new(None, builder)
    }

    pub(super) fn new(user: Option<String>, builder: ClientBuilder) -> Result<Self, ConfigError> {
        let client = builder.clone().build()?;
        Ok(Self(Arc::new(State { user, builder, client, cached: Mutex::default() })))
    }

    /// The client of all requests with these credentials.
    pub(crate) fn client(&self) -> &Client {
        &self.0.client
    }

    /// A client with connections of its own, because long polls would fill a shared connection.
    pub(crate) fn own_client(&self) -> Result<Client, HttpError> {
        Ok(self.0.builder.clone().metadata_age_max(STREAM_METADATA_AGE_MAX).build()?)
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.0.user.as_deref()
    }

    /// The one value of this type for these credentials. It must not contain the caller, or neither would ever be dropped.
    pub(crate) fn cached<T: Default + Send + Sync + 'static>(&self) -> Arc<T> {
        let mut cached = self.0.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cached.iter().find_map(|value| Arc::clone(value).downcast::<T>().ok());
        found.unwrap_or_else(|| {
            let value = Arc::new(T::default());
            cached.push(value.clone());
            value
        })
    }
}
