//! The first stage of a start: bind the sockets and respond to probes and health checks. Clients
//! can connect, but wait until the broker serves them.

use std::net::SocketAddr;
use std::sync::Arc;

use thalweg_auth::{Auth, AuthOptions};
use thalweg_config::BrokerConfig;
use thalweg_metrics::Metrics;
use thalweg_problems::Readiness;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::transport::PortListener;
use thalweg_runtime::{Clock, GuardedClock, SystemClock, Tasks};
use thalweg_storage::OpenFiles;
use thalweg_storage::fs::{FileSystem, RetryingFileSystem};
use tokio::runtime::Runtime;
use tokio::sync::SetOnce;
use tokio_util::sync::CancellationToken;

use super::directories::{count, descriptors_max, log_files_max};
use super::error::StartError;
use super::figures::show_limits;
use super::retirement::Retirement;
use super::runtimes::Runtimes;
use super::sockets::{Sockets, bind_all, listener_name};
use super::supervision::supervised;
use crate::server::capacity::connection_slots::ConnectionSlots;
use crate::server::capacity::limits::ConnectionLimits;
use crate::server::capacity::shortages::ShortageWaiter;
use crate::server::client_gate::ClientGate;
use crate::server::listener::{SURPLUS_MAX, accept};
use crate::server::listener_context::{ClientService, ListenerContext};
use crate::server::login_policy::LoginPolicy;
use crate::server::peers::{BrokerAccess, PeerSecurity};
use crate::server::requests::RequestCounts;
use crate::server::tls::TlsAcceptor;

/// The reason in `/readyz` while partitions are recovered.
pub(super) const RECOVERING: &str = "the broker is recovering its partitions";

/// A broker that listens and has not opened its log directories yet.
pub(super) struct Listening {
    pub(super) config: Arc<BrokerConfig>,
    pub(super) clock: Arc<dyn Clock>,
    /// The same clock, for the parts that change its state.
    pub(super) guarded_clock: Arc<GuardedClock>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) readiness: Readiness,
    pub(super) auth: Arc<Auth>,
    /// Cancelled when the broker stops.
    pub(super) stop: CancellationToken,
    /// Cancelled when it has stopped.
    pub(super) stop_http: CancellationToken,
    /// The runtime for data connections.
    pub(super) data: Runtime,
    /// The runtime for groups, transactions, administration and periodic work.
    pub(super) coordinator: Runtime,
    /// The runtime for accepting, heartbeats and the quorum.
    pub(super) control: Runtime,
    /// The runtime for the HTTP ports, if they serve the HTTP API or the schema registry.
    pub(super) http: Option<Runtime>,
    pub(super) sockets: Sockets,
    /// The address for metrics and health.
    pub(super) http_address: Option<SocketAddr>,
    pub(super) registry_address: Option<SocketAddr>,
    /// The tasks of connections.
    pub(super) connections: Tasks,
    /// A task for each HTTP port, which ends after its last response.
    pub(super) http_servers: Tasks,
    /// Set when the broker serves clients, which ends the wait of those that have connected.
    pub(super) clients: Arc<SetOnce<ClientService>>,
    pub(super) gate: Arc<ClientGate>,
    pub(super) brokers: Arc<BrokerAccess>,
    /// Set when this broker retires.
    pub(super) retired: Arc<SetOnce<Retirement>>,
}

impl Listening {
    /// Binds the sockets of the listeners. Returns them for [`Self::accept`].
    pub(super) fn bind(config: BrokerConfig) -> Result<(Self, Vec<PortListener>), StartError> {
        let config = Arc::new(config);
        let metrics = Metrics::new(&config);
        let Runtimes { data, coordinator, control } = Runtimes::start(&config)?;
        let guarded_clock = Arc::new(GuardedClock::new(Arc::new(SystemClock::new())));
        let clock: Arc<dyn Clock> = Arc::<GuardedClock>::clone(&guarded_clock);
        let stop = CancellationToken::new();
        let auth = Arc::new(Auth::start(&AuthOptions {
            config: Arc::clone(&config),
            clock: Arc::clone(&clock),
            metrics: Arc::clone(&metrics.security),
            tasks: supervised(&metrics),
            runtime: coordinator.handle().clone(),
            stop: stop.clone(),
        })?);
        let security = PeerSecurity::read::<StartError>(&config, Some(&auth.reloader))?;
        let (sockets, listeners) = bind_all(&config, &control)?;
        let incarnation = uuid::Uuid::new_v4().as_u64_pair().0;
        let brokers = BrokerAccess::new(security, incarnation, &metrics.connections);
        let readiness = Readiness::new();
        readiness.not_ready("start", RECOVERING);
        let listening = Self {
            clock,
            guarded_clock,
            readiness,
            auth,
            stop,
            stop_http: CancellationToken::new(),
            data,
            coordinator,
            control,
            http: None,
            sockets,
            http_address: None,
            registry_address: None,
            connections: supervised(&metrics),
            http_servers: supervised(&metrics),
            clients: Arc::new(SetOnce::new()),
            gate: Arc::default(),
            brokers: Arc::new(brokers),
            retired: Arc::default(),
            metrics,
            config,
        };
        Ok((listening, listeners))
    }

    /// Makes the calls of `fs` wait for descriptors. Returns the table of the open log files, too.
    pub(super) fn retrying_file_system(
        &self,
        fs: &Arc<dyn FileSystem>,
    ) -> (Arc<dyn FileSystem>, Arc<OpenFiles>) {
        let open_files = OpenFiles::new(log_files_max(&self.config));
        let waiter = ShortageWaiter::new(
            Arc::clone(&open_files),
            self.readiness.clone(),
            Arc::clone(&self.clock),
            self.stop.clone(),
        );
        (Arc::new(RetryingFileSystem::new(Arc::clone(fs), Arc::new(waiter))), open_files)
    }

    pub(super) fn accept(&self, listeners: Vec<PortListener>, contexts: Vec<ListenerContext>) {
        let tasks = supervised(&self.metrics);
        for (socket, context) in listeners.into_iter().zip(contexts) {
            tasks.spawn("accept", self.control.handle(), accept(socket, Arc::new(context)));
        }
    }

    /// The context of each listener.
    pub(super) fn contexts(&self) -> Result<Vec<ListenerContext>, StartError> {
        let limits = Arc::new(self.limits());
        show_limits(&limits, &self.metrics);
        let surplus = ConnectionSlots::new(SURPLUS_MAX);
        let requests = Arc::new(RequestCounts::new(&self.metrics));
        let log_limiter = Arc::new(LogRateLimiter::default());
        let mut contexts = Vec::new();
        for (place, (listener, at)) in self.sockets.iter().enumerate() {
            let tls = self.config.listener_tls(listener);
            contexts.push(ListenerContext {
                name: listener_name(place).into(),
                protocol: listener.protocol,
                tls: self.without_tls().with(&self.config, tls, at, &self.auth.reloader)?,
                logins: LoginPolicy::new(&self.config, self.config.logins(listener), at.ip()),
                clients: Arc::clone(&self.clients),
                brokers: Arc::clone(&self.brokers),
                authorizer: Arc::clone(&self.auth.authorizer),
                limits: Arc::clone(&limits),
                surplus: Arc::clone(&surplus),
                clock: Arc::clone(&self.clock),
                metrics: Arc::clone(&self.metrics.connections),
                log_limiter: Arc::clone(&log_limiter),
                requests: Arc::clone(&requests),
                waiting_consumers: Arc::default(),
                data: self.data.handle().clone(),
                coordinator: self.coordinator.handle().clone(),
                control: self.control.handle().clone(),
                connections: self.connections.clone(),
                stop: self.stop.clone(),
            });
        }
        Ok(contexts)
    }

    pub(super) fn without_tls(&self) -> TlsAcceptor {
        TlsAcceptor::off(Arc::clone(&self.clock), Arc::clone(&self.metrics.security))
    }

    /// The limits for clients, within the limits of the system for this process.
    fn limits(&self) -> ConnectionLimits {
        let log_files_max = log_files_max(&self.config);
        let limits = ConnectionLimits::of(
            &self.config.limits,
            &self.metrics.connections,
            descriptors_max(),
            log_files_max,
        );
        let wanted = count(self.config.limits.connections_max);
        let connections_max = limits.admission.connections_max();
        if connections_max < wanted {
            tracing::warn!(
                connections_max,
                wanted,
                log_files_max,
                "the system allows this process too few open files for all connections; raise its limit (ulimit -n)"
            );
        }
        limits
    }
}
