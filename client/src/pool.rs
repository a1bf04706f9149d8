//! The connections to all brokers: at most one for each broker and lane, opened when first needed.
//!
//! Owns the circuit breakers, which pause repeatedly failing brokers, and refuses brokers of
//! another cluster. Knows addresses, but not leaders.

mod binding;

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{Purpose, Request};

use crate::clock::{millis, now};
use crate::config::ClientOptions;
use crate::connection::{AnyRequest, Connection, EncodedResponseBody, Untyped, Watcher, open};
use crate::connection_events::ConnectionEvent;
use crate::error::CallError;
use crate::latency::Latency;
use crate::retry::Breaker;
use crate::tls::LoadedTls;

use binding::Binding;

/// How long a client that brokers have accepted before retries after a failure of TLS or the login.
/// A broker that has just started may not know a new user yet, or a certificate is being renewed.
const REFUSAL_GRACE: Duration = Duration::from_secs(2);

/// The purpose of a connection. Appends and long polls are separate, because a response of several
/// megabytes must not delay an acknowledgement, nor a queue of appends a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Lane {
    /// Metadata and administration.
    Control,
    /// Appends and other short requests to logs.
    Produce,
    /// Long polls and searches.
    Fetch,
}

impl Lane {
    const fn purpose(self) -> Purpose {
        match self {
            Self::Control => Purpose::Control,
            Self::Produce | Self::Fetch => Purpose::Data,
        }
    }
}

/// The connection for one broker and lane.
#[derive(Debug, Default)]
struct Slot {
    live: Mutex<Option<Arc<Connection>>>,
    /// Held by the task that connects, while others wait.
    connecting: tokio::sync::Mutex<()>,
    latency: Mutex<Latency>,
}

impl Slot {
    fn live(&self) -> Option<Arc<Connection>> {
        let live = lock(&self.live);
        live.as_ref().filter(|connection| connection.is_live()).cloned()
    }
}

type Slots = HashMap<Arc<str>, HashMap<Lane, Arc<Slot>>>;

/// The connections of one client.
#[derive(Debug)]
pub(crate) struct Pool {
    options: Arc<ClientOptions>,
    /// Locked before `slots`.
    binding: Mutex<Binding>,
    slots: Mutex<Slots>,
    breakers: Mutex<HashMap<Arc<str>, Breaker>>,
    /// Whether any broker has failed recently. Saves successful calls the lock.
    has_failures: AtomicBool,
    /// Whether any broker has ever accepted a connection.
    was_accepted: AtomicBool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Every change leaves the data consistent, so a panic elsewhere does no harm.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Pool {
    pub(crate) fn new(options: Arc<ClientOptions>) -> Self {
        Self {
            options,
            binding: Mutex::new(Binding::new()),
            slots: Mutex::default(),
            breakers: Mutex::default(),
            has_failures: AtomicBool::new(false),
            was_accepted: AtomicBool::new(false),
        }
    }

    /// The open connection, if there is one.
    pub(crate) fn live(&self, address: &Arc<str>, lane: Lane) -> Option<Arc<Connection>> {
        let slot = lock(&self.slots).get(address)?.get(&lane)?.clone();
        slot.live()
    }

    /// The open connection, or a new one.
    pub(crate) async fn connection(
        &self,
        address: &Arc<str>,
        lane: Lane,
    ) -> Result<Arc<Connection>, CallError> {
        let slot = self.slot(address, lane);
        match slot.live() {
            Some(live) => Ok(live),
            None => self.connect(address, lane, &slot).await,
        }
    }

    /// Opens the connection of a slot, unless another task is faster.
    fn connect<'a>(
        &'a self,
        address: &'a Arc<str>,
        lane: Lane,
        slot: &'a Slot,
    ) -> BoxFuture<'a, Result<Arc<Connection>, CallError>> {
        Box::pin(async move {
            let _connecting = slot.connecting.lock().await;
            if let Some(live) = slot.live() {
                return Ok(live);
            }
            self.check_breaker(address)?;
            let opened = open(address, lane.purpose(), &self.options).await;
            match opened.and_then(|connection| self.keep(address, slot, connection)) {
                Ok(connection) => {
                    self.accepted(address);
                    self.tell_opened(address, &connection);
                    Ok(connection)
                }
                Err(error) => {
                    let was_suspect = self.is_suspect(address);
                    let error = self.soften_refusal(address, error);
                    if was_suspect {
                        tracing::debug!(%error, "still no connection");
                    } else if error.final_refusal().is_some() {
                        tracing::warn!(%error, "no connection");
                    } else {
                        tracing::warn!(%error, "no connection; retrying as long as it is needed");
                    }
                    self.options.events.tell(ConnectionEvent::Failed {
                        address: address.to_string(),
                        reason: error.to_string(),
                    });
                    self.failed(address, &error);
                    Err(error)
                }
            }
        })
    }

    fn tell_opened(&self, address: &str, connection: &Connection) {
        let ClientOptions { events, credentials, tls, .. } = &*self.options;
        events.tell(ConnectionEvent::Opened { address: address.to_owned() });
        let has_identity =
            credentials.is_some() || tls.as_ref().is_some_and(LoadedTls::has_certificate);
        if !has_identity && connection.hello().login_mechanisms().next().is_some() {
            events.tell(ConnectionEvent::Anonymous { address: address.to_owned() });
        }
    }

    /// Notes that the broker has accepted TLS and the login.
    fn accepted(&self, address: &Arc<str>) {
        self.was_accepted.store(true, Ordering::Relaxed);
        if let Some(breaker) = lock(&self.breakers).get_mut(address) {
            breaker.refused_for(false, now());
        }
    }

    /// Turns a final failure of TLS or the login into one that is retried, for [`REFUSAL_GRACE`].
    fn soften_refusal(&self, address: &Arc<str>, error: CallError) -> CallError {
        let mut breakers = lock(&self.breakers);
        let breaker = breakers.entry(address.clone()).or_insert_with(|| self.breaker());
        let refused_for = breaker.refused_for(error.security_problem().is_some(), now());
        if self.was_accepted.load(Ordering::Relaxed)
            && refused_for.is_some_and(|it| it < REFUSAL_GRACE)
            && let CallError::Security { address, reason, .. } = error
        {
            return CallError::Handshake { address, reason };
        }
        error
    }

    /// Stores a new connection, unless its broker belongs to another cluster.
    fn keep(
        &self,
        address: &Arc<str>,
        slot: &Slot,
        connection: Connection,
    ) -> Result<Arc<Connection>, CallError> {
        let mut binding = lock(&self.binding);
        let found = connection.hello().cluster;
        let is_connected = |own| {
            let slots = lock(&self.slots);
            let mut live = slots.values().flat_map(HashMap::values).filter_map(|slot| slot.live());
            live.any(|connection| connection.hello().cluster == own)
        };
        binding.accept(found, is_connected).map_err(|own| CallError::Handshake {
            address: address.to_string(),
            reason: format!(
                "it belongs to cluster {found}, and this client uses cluster {own}; if that was \
                 replaced, restart the program"
            ),
        })?;
        let connection = Arc::new(connection);
        *lock(&slot.live) = Some(connection.clone());
        Ok(connection)
    }

    /// Notes the number of brokers in the metadata.
    pub(crate) fn note_brokers(&self, count: usize) {
        lock(&self.binding).note_brokers(count);
    }

    /// Adds a connection that the test made.
    #[cfg(test)]
    pub(crate) fn put(&self, address: &Arc<str>, lane: Lane, connection: Connection) {
        *lock(&self.slot(address, lane).live) = Some(Arc::new(connection));
    }

    /// Blocks new connections: callers wait until the test supplies one.
    #[cfg(test)]
    pub(crate) fn hold(&self, address: &Arc<str>, lane: Lane) {
        std::mem::forget(self.slot(address, lane).connecting.try_lock().unwrap());
    }

    /// Sends one request and reports the outcome to the circuit breaker.
    pub(crate) async fn call(
        &self,
        address: &Arc<str>,
        lane: Lane,
        request: &dyn AnyRequest,
        timeout: Duration,
    ) -> Result<Untyped, CallError> {
        let body = self.send(address, lane, request, timeout, None).await?;
        let answer = request.decode_response(body);
        self.note_decoded(address, answer.as_ref().err());
        answer
    }

    /// Like [`Self::call`] on the control connection, but `limit` includes the time to connect.
    pub(crate) async fn call_within<R: Request + Sync>(
        &self,
        address: &Arc<str>,
        request: &R,
        limit: Duration,
    ) -> Result<R::Response, CallError> {
        self.call_untyped_within(address, request, limit).await.map(Untyped::into_typed)
    }

    pub(crate) fn call_untyped_within<'a>(
        &'a self,
        address: &'a Arc<str>,
        request: &'a dyn AnyRequest,
        limit: Duration,
    ) -> BoxFuture<'a, Result<Untyped, CallError>> {
        Box::pin(async move {
            let call = self.call(address, Lane::Control, request, limit);
            tokio::time::timeout(limit, call).await.unwrap_or_else(|_| {
                self.suspect(address);
                let address = address.to_string();
                let waited_ms = u64::from(millis(limit));
                Err(CallError::TimedOut { address, api: request.api().name(), waited_ms })
            })
        })
    }

    /// The first half of [`Self::call`], with a watcher that reads the response while it arrives.
    /// The caller decodes the body, and then calls [`Self::note_decoded`].
    pub(crate) async fn send(
        &self,
        address: &Arc<str>,
        lane: Lane,
        request: &dyn AnyRequest,
        timeout: Duration,
        watcher: Option<Box<dyn Watcher>>,
    ) -> Result<EncodedResponseBody, CallError> {
        let connection = self.connection(address, lane).await?;
        let body = connection.call(request, timeout, watcher).await;
        body.inspect_err(|error| self.note_error(address, error))
    }

    /// Reports to the circuit breaker whether a response could be decoded.
    pub(crate) fn note_decoded(&self, address: &Arc<str>, error: Option<&CallError>) {
        match error {
            None => self.succeeded(address),
            Some(error) => self.note_error(address, error),
        }
    }

    /// Reports an error of an open connection to the circuit breaker.
    pub(crate) fn note_error(&self, address: &Arc<str>, error: &CallError) {
        match error {
            CallError::TimedOut { .. } | CallError::Undecodable { .. } => {
                self.failed(address, error);
            }
            CallError::Refused { error, .. } if error.code != ErrorCode::Overloaded => {
                self.succeeded(address);
            }
            _ => {}
        }
    }

    /// How long a response may take before it counts as late.
    pub(crate) fn overdue_after(&self, address: &Arc<str>, lane: Lane) -> Duration {
        lock(&self.slot(address, lane).latency).overdue_after()
    }

    /// Records the latency of a successful request.
    pub(crate) fn record(&self, address: &Arc<str>, lane: Lane, latency: Duration) {
        lock(&self.slot(address, lane).latency).record(latency);
    }

    /// Whether the broker has failed or was late since its last response. Other brokers are
    /// preferred then.
    pub(crate) fn is_suspect(&self, address: &str) -> bool {
        self.has_failures.load(Ordering::Relaxed) && lock(&self.breakers).contains_key(address)
    }

    /// Whether the broker has recovered: it has responded since, and its connection is open.
    pub(crate) fn is_back(&self, address: &Arc<str>) -> bool {
        !self.is_suspect(address) && self.live(address, Lane::Control).is_some()
    }

    /// Notes a late response. That does not count as a failure yet.
    pub(crate) fn suspect(&self, address: &Arc<str>) {
        let mut breakers = lock(&self.breakers);
        breakers.entry(address.clone()).or_insert_with(|| self.breaker());
        self.has_failures.store(true, Ordering::Relaxed);
    }

    /// Notes a response, which clears earlier failures.
    pub(crate) fn succeeded(&self, address: &Arc<str>) {
        if self.has_failures.load(Ordering::Relaxed) {
            let mut breakers = lock(&self.breakers);
            breakers.remove(address);
            self.has_failures.store(!breakers.is_empty(), Ordering::Relaxed);
        }
    }

    fn failed(&self, address: &Arc<str>, error: &CallError) {
        let mut breakers = lock(&self.breakers);
        let breaker = breakers.entry(address.clone()).or_insert_with(|| self.breaker());
        breaker.failed(error.clone(), now(), fastrand::f64());
        self.has_failures.store(true, Ordering::Relaxed);
    }

    fn breaker(&self) -> Breaker {
        Breaker::new(self.options.breaker_failures, self.options.breaker_rest)
    }

    fn check_breaker(&self, address: &Arc<str>) -> Result<(), CallError> {
        let mut breakers = lock(&self.breakers);
        let Some(breaker) = breakers.get_mut(address) else {
            return Ok(());
        };
        match breaker.resting(now()) {
            None => Ok(()),
            Some(_)
                if matches!(
                    breaker.last(),
                    CallError::Security { .. } | CallError::BrokerTooOld { .. }
                ) =>
            {
                Err(breaker.last().clone())
            }
            Some(rest) => Err(CallError::Resting {
                address: address.to_string(),
                failures: breaker.failures(),
                rest_ms: u64::try_from(rest.as_millis()).unwrap_or(u64::MAX),
                last: Box::new(breaker.last().clone()),
            }),
        }
    }

    fn slot(&self, address: &Arc<str>, lane: Lane) -> Arc<Slot> {
        let mut slots = lock(&self.slots);
        let lanes = slots.entry(address.clone()).or_default();
        lanes.entry(lane).or_default().clone()
    }

    /// Closes connections to addresses for which `is_alive` is false. Forgets failures of addresses
    /// for which `is_known` is false, too.
    pub(crate) fn retain(&self, is_alive: impl Fn(&str) -> bool, is_known: impl Fn(&str) -> bool) {
        lock(&self.slots).retain(|address, _| is_alive(address));
        lock(&self.breakers).retain(|address, _| is_alive(address) || is_known(address));
    }
}
