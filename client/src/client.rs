//! The client, which producers, consumers and admins share.
//!
//! `Client::producer` and `Client::consumer` are in `producer/builder.rs` and
//! `consumer/builder.rs`, `Client::search` is in `search/builder.rs`.

use std::fmt;
use std::sync::Arc;

use crate::admin::Admin;
use crate::config::{ClientBuilder, ClientOptions, check};
use crate::connection::ClientStats;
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

    fn with_options(options: Arc<ClientOptions>) -> Self {
        Self { router: Arc::new(Router::new(options)) }
    }

    /// Administration of topics, groups and the cluster.
    pub fn admin(&self) -> Admin {
        Admin::new(self.router.clone())
    }

    /// The operation that has waited longest for a response. An application can show it to explain
    /// a delay.
    ///
    /// Includes partitions that cannot be read, but not a producer's batches: see
    /// [`Producer::last_trouble`](crate::Producer::last_trouble).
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
        Ok(Client::with_options(Arc::new(ClientOptions { events, tls, ..self.options })))
    }
}

impl From<&Admin> for Client {
    /// The client whose connections and options the handle shares.
    fn from(admin: &Admin) -> Self {
        Self { router: Arc::clone(&admin.router) }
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
