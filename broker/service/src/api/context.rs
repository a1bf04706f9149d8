//! The properties of a request that come from its connection and header.

use std::sync::Arc;
use std::time::Duration;

use thalweg_auth::{Principal, Rights};
use thalweg_groups::{ClientConnection, ClientInfo, ConnectionNumber};
use thalweg_runtime::Monotonic;
use tokio_util::sync::CancellationToken;

use super::append_queue::AppendQueue;
use super::clients::ClientMeter;
use super::standing_fetch::StandingFetch;

/// The deadline and the origin of a request.
#[derive(Clone, Debug)]
pub struct Context {
    /// The name of the request in its protocol, for the audit log.
    pub request: &'static str,
    /// How long the client still waits for the response.
    pub timeout: Duration,
    /// The listener of the connection. Metadata responses contain the addresses of this listener.
    pub listener: Arc<str>,
    /// Higher for later connections, which reveals a request that arrives after its client has
    /// connected again.
    pub connection: ConnectionNumber,
    pub client: Arc<ClientInfo>,
    /// See [`ClientConnection::consumer_since`].
    pub consumer_since: Option<Monotonic>,
    /// See [`ClientConnection::commits_first_position`].
    pub commits_first_position: bool,
    pub rights: Arc<Rights>,
    /// Counts what the request writes, reads and creates.
    pub meter: ClientMeter,
    /// Whether the request may contain passwords: with TLS, on a loopback listener, or by
    /// `access.allow_cleartext`.
    pub is_confidential: bool,
    /// Cancelled when another response of the connection waits for this one. A long poll then ends
    /// with the data that it has.
    pub early_end: Option<CancellationToken>,
    /// The bytes that the client's quota allows a fetch or a search to read, if it has a quota. 0
    /// while the client is in debt.
    pub fetch_allowance: Option<usize>,
    /// The free memory for responses when the request arrived.
    pub response_room: usize,
    pub append_queue: AppendQueue,
    /// The time from the last response on the connection to the arrival of the request.
    pub silence: Duration,
    /// Whether further bytes have arrived behind the request.
    pub is_pipelined: bool,
    pub standing_fetch: StandingFetch,
}

impl Context {
    pub(crate) fn client_connection(&self) -> ClientConnection {
        ClientConnection {
            number: self.connection,
            client: Arc::clone(&self.client),
            consumer_since: self.consumer_since,
            commits_first_position: self.commits_first_position,
        }
    }

    /// The name of the client's user; `None` without a login or a certificate.
    pub fn user(&self) -> Option<&str> {
        let principal = &self.rights.identity().principal;
        (*principal != Principal::Anonymous).then(|| principal.name())
    }
}
