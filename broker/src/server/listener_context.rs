//! The parts of the broker that a listener passes to its connections.

use std::sync::Arc;

use thalweg_auth::Authorizer;
use thalweg_config::Protocol;
use thalweg_metrics::ConnectionMetrics;
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::{Clock, Tasks};
use thalweg_service::api::Services;
use tokio::runtime::Handle;
use tokio::sync::SetOnce;
use tokio_util::sync::CancellationToken;

use super::capacity::connection_slots::ConnectionSlots;
use super::capacity::limits::ConnectionLimits;
use super::client_gate::ClientGate;
use super::login_policy::LoginPolicy;
use super::peers::BrokerAccess;
use super::requests::RequestCounts;
use super::tls::TlsAcceptor;
use super::waiting_consumers::WaitingConsumers;
use crate::frontend::ShareSessions;

/// The parts of the broker that connections of one listener use.
#[derive(Clone)]
pub(super) struct ListenerContext {
    /// Metadata responses contain the addresses of the listener with this name.
    pub(super) name: Arc<str>,
    pub(super) protocol: Protocol,
    pub(super) tls: TlsAcceptor,
    pub(super) logins: LoginPolicy,
    /// Set when the broker has started and serves clients.
    pub(super) clients: Arc<SetOnce<ClientService>>,
    pub(super) brokers: Arc<BrokerAccess>,
    pub(super) authorizer: Arc<Authorizer>,
    /// The limits for clients.
    pub(super) limits: Arc<ConnectionLimits>,
    /// Connections beyond the limits for clients. Their first request is still read, because it may
    /// be from a broker.
    pub(super) surplus: Arc<ConnectionSlots>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) metrics: Arc<ConnectionMetrics>,
    /// Limits the log lines about connections that end badly.
    pub(super) log_limiter: Arc<LogRateLimiter>,
    pub(super) requests: Arc<RequestCounts>,
    pub(super) waiting_consumers: Arc<WaitingConsumers>,
    /// The runtime for data connections.
    pub(super) data: Handle,
    /// The runtime for calls between brokers.
    pub(super) control: Handle,
    /// The runtime for the control connections of clients.
    pub(super) coordinator: Handle,
    /// The tasks of all connections, so that a stop can wait for them.
    pub(super) connections: Tasks,
    /// Cancelled when the connections have to finish.
    pub(super) stop: CancellationToken,
}

impl ListenerContext {
    /// Whether the broker turns new clients away.
    pub(super) fn is_gate_shut(&self) -> bool {
        self.clients.get().is_some_and(|service| service.gate.is_shut())
    }
}

/// The parts of a started broker that connections of clients use.
#[derive(Clone)]
pub(super) struct ClientService {
    pub(super) identity: BrokerIdentity,
    pub(super) services: Arc<Services>,
    pub(super) gate: Arc<ClientGate>,
    pub(super) share_sessions: Arc<ShareSessions>,
}

/// The identity that the broker sends to every client.
#[derive(Clone, Copy, Debug)]
pub(super) struct BrokerIdentity {
    pub(super) cluster: ClusterId,
    pub(super) broker: BrokerId,
    pub(super) broker_epoch: BrokerEpoch,
}

impl BrokerIdentity {
    /// For a broker that has not read its metadata yet.
    pub(super) const UNKNOWN: Self = Self {
        cluster: ClusterId::NONE,
        broker: BrokerId::NONE,
        broker_epoch: BrokerEpoch::new(-1),
    };
}
