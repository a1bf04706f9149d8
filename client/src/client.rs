//! The client, which producers, consumers and admins share.
//!
//! Each module above this file adds the method that creates its handle: `Client::admin` is in
//! `admin.rs`, `Client::producer` in `producer/builder.rs`, and so on.

use std::fmt;
use std::sync::Arc;

use crate::config::{ClientBuilder, ClientOptions, check};
use crate::connection_events::ClientStats;
use crate::error::ConfigError;
use crate::router::{Router, Waiting};
use crate::tls::LoadedTls;

/// A client of a cluster. Creates producers, consumers and admins, which share its metadata and
/// connections. Cheap to clone; the connections close with the last handle.
///
/// ```
/// use thalweg_client::Client;
///
/// let client = Client::builder().bootstrap("broker-1:9092,broker-2:9092").build()?;
/// # Ok::<(), thalweg_client::ConfigError>(())
/// ```
#[derive(Clone)]
pub struct Client {
    router: Arc<Router>,
}

impl Client {
    /// The options of a new client.
    pub fn builder() -> ClientBuilder {
        ClientBuilder::default()
    }

    pub(crate) const fn new(router: Arc<Router>) -> Self {
        Self { router }
    }

    /// The operation that has waited longest for a response. An application can show it to explain
    /// a delay.
    ///
    /// Includes partitions that cannot be read, but not a producer's batches: see
    /// [`Producer::last_error`](crate::Producer::last_error).
    pub fn waiting(&self) -> Option<Waiting> {
        self.router.waits().longest()
    }

    /// The number of connections opened and lost so far by all clones of this client. Producers and
    /// consumers have their own statistics.
    pub fn stats(&self) -> ClientStats {
        self.router.options().events.stats()
    }

    pub(crate) const fn router(&self) -> &Arc<Router> {
        &self.router
    }
}

impl ClientBuilder {
    /// Checks the options and reads the files for TLS. The client connects at its first operation.
    pub fn build(self) -> Result<Client, ConfigError> {
        check(&self.options)?;
        let events = self.options.events.with_new_counters();
        let tls = self.tls.map(LoadedTls::load).transpose()?;
        let options = Arc::new(ClientOptions { events, tls, ..self.options });
        Ok(Client::new(Arc::new(Router::new(options))))
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("bootstrap", &self.router.options().bootstrap)
            .field("client_name", &self.router.options().client_name)
            .finish_non_exhaustive()
    }
}
