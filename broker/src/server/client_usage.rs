//! Counts one connection of a client in the metrics, and in the table of clients.
//!
//! The table needs the connection's user and library, which its first requests reveal. Until then,
//! those requests are only counted here. Java names its library after its login. So a connection is
//! listed as open from its login on, but its counts may wait for one further request.

use std::net::IpAddr;
use std::sync::Arc;

use thalweg_auth::{FormerPasswordFlag, LoginSession, Principal};
use thalweg_metrics::{KafkaRequests, OpenConnection};
use thalweg_protocol::kafka::ApiKey;
use thalweg_runtime::Monotonic;
use thalweg_service::api::{ClientMeter, ClientName, ClientTable, ListedConnection, Services};

use crate::frontend::{Frontend, IncomingRequest, RequestKind, Software};

pub(super) struct ClientUsage {
    /// Only in Kafka's protocol.
    kafka_requests: Option<KafkaRequests>,
    _connection: OpenConnection,
    table: Arc<ClientTable>,
    origin: ClientOrigin,
    former_password: FormerPasswordFlag,
    /// Whether a login may still change the user.
    awaits_user: bool,
    listed: Option<ListedConnection>,
    /// Whether the table has counted the opening of this connection.
    is_counted: bool,
    /// The requests that the table has not counted yet.
    uncounted_requests: u64,
    last_arrived: Monotonic,
}

/// The facts about a client that are known so far.
pub(super) struct ClientOrigin {
    /// `None` before a required login.
    pub(super) user: Option<Principal>,
    pub(super) client_id: String,
    pub(super) address: IpAddr,
    /// Empty until the client names it.
    pub(super) library: String,
}

impl ClientUsage {
    pub(super) fn new(
        services: &Services,
        frontend: Frontend,
        origin: ClientOrigin,
        awaits_user: bool,
    ) -> Self {
        let clients = &services.clients;
        let is_kafka = frontend == Frontend::Kafka;
        Self {
            kafka_requests: is_kafka.then(|| clients.kafka_requests()),
            _connection: if is_kafka { clients.kafka.open() } else { clients.native.open() },
            table: Arc::clone(&services.client_table),
            origin,
            former_password: FormerPasswordFlag::default(),
            awaits_user,
            listed: None,
            is_counted: false,
            uncounted_requests: 0,
            last_arrived: services.clock.now(),
        }
    }

    /// The user for whom the connection acts, unless it logs in as another.
    pub(super) const fn user(&self) -> Option<&Principal> {
        self.origin.user.as_ref()
    }

    /// Whether programs with this library commit their position if they find no offset, as Spring
    /// and Thalweg's own client do.
    pub(super) fn commits_first_position(&self) -> bool {
        self.kafka_requests.is_none() || self.origin.library.starts_with("apache-kafka-java/")
    }

    /// The connection has a session. It is listed with the request that has led to the session.
    pub(super) fn admitted(&mut self, session: &LoginSession) {
        if self.awaits_user {
            self.awaits_user = false;
            self.origin.user = Some(session.principal().clone());
            self.former_password = session.former_password();
        }
    }

    /// Counts a request, and replaces the connection's `meter` if the request reveals its client.
    pub(super) fn received(
        &mut self,
        request: &IncomingRequest,
        arrived: Monotonic,
        meter: &mut ClientMeter,
    ) {
        let mut is_renamed = false;
        if let Some(requests) = &mut self.kafka_requests {
            if let Some(Software { name, version }) = request.software.as_deref() {
                requests.named(name);
                // Some libraries name themselves only after their login. The first name stays.
                is_renamed = self.origin.library.is_empty();
                if is_renamed {
                    self.origin.library = format!("{name}/{version}");
                }
            }
            if let (Some(RequestKind::Kafka(api)), Some(version)) = (request.kind, request.version)
            {
                requests.received(api.name(), version);
            }
        }
        if self.is_counted && !is_renamed {
            return meter.requested(1, arrived);
        }
        self.uncounted_requests += 1;
        self.last_arrived = arrived;
        if self.awaits_user {
            return;
        }
        *meter = self.list();
        let is_login = request.kind == Some(RequestKind::Kafka(ApiKey::SaslAuthenticate));
        let awaits_library = is_login && self.origin.library.is_empty();
        if !awaits_library {
            self.count(meter);
        }
    }

    fn list(&mut self) -> ClientMeter {
        let ClientOrigin { user, client_id, address, library } = &self.origin;
        let user = user.as_ref().map_or(ClientName::NO_LOGIN, Principal::name);
        let name = ClientName::new(user, client_id, *address, library);
        let connection = self.table.add(name, self.former_password.clone());
        let meter = connection.meter();
        if let Some(former) = self.listed.replace(connection) {
            self.table.withdraw(former);
        }
        meter
    }

    fn count(&mut self, meter: &ClientMeter) {
        if !self.is_counted {
            self.is_counted = true;
            meter.connected();
        }
        meter.requested(std::mem::take(&mut self.uncounted_requests), self.last_arrived);
    }
}

/// A client that only connects, or whose logins fail, is a load, too.
impl Drop for ClientUsage {
    fn drop(&mut self) {
        if !self.is_counted {
            let meter = self.list();
            self.count(&meter);
        }
    }
}
