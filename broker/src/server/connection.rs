//! One connection after its handshake: receives requests, begins them in their order, and sends
//! each response when it is ready.
//!
//! A request that has to wait is *pending* if later requests may begin meanwhile, and *blocking* if
//! they may not. This file has the loop; `connection/request_path.rs` takes each request from its
//! frame to its response.
//!
//! One task does all of it, and reads nothing while too many requests or bytes are in flight. When
//! the connection ends, requests that have begun are still carried out, but get no response.

mod inactivity;
mod login;
mod pending;
mod refusals;
mod request_path;
mod request_timer;
mod response_memory;
mod response_order;
mod send_queue;
mod standing_memory;
mod throttling;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_auth::{CallerIdentity, Principal, Rights};
use thalweg_groups::{ClientInfo, ConnectionNumber};
use thalweg_metrics::ConnectionMetrics;
use thalweg_protocol::frame::FrameReader;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::transport::LowWatermark;
use thalweg_runtime::{Clock, Monotonic};
use thalweg_service::api::{AppendQueue, ClientMeter, Service};
use thalweg_tls::Stream;
use tokio::io::AsyncReadExt;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use self::inactivity::{Awaited, Inactivity};
use self::login::Login;
use self::pending::{OpenRequest, PendingRequests, unblocked};
use self::request_path::watch_login;
use self::response_order::ResponseOrder;
use self::send_queue::{PINNED_MAX, SendQueue, UnsentResponse};
use self::standing_memory::StandingMemory;
use self::throttling::Throttling;
use super::capacity::admission::Admitted;
use super::capacity::limits::{COPIED_BYTES_MAX, ConnectionLimits};
use super::capacity::memory::FrameMemory;
use super::client_usage::ClientUsage;
use super::closed::Closed;
use super::handshake::{Opened, Peer};
use super::listener_context::ListenerContext;
use super::requests::RequestCounts;
use super::waiting_consumers::WaitingConsumers;
use crate::frontend::{ConnectionCodec, ExchangeProgress};

/// After requests of this many bytes in a row, other connections get their turn.
const TURN_BYTES: usize = 256 * 1024;

/// The most plaintext in one record of TLS.
const TLS_RECORD_BYTES_MAX: usize = 16 * 1024;

/// How soon to check again whether there is memory for another pending request. Other connections
/// free it without notice.
const MEMORY_CHECK_PERIOD: Duration = Duration::from_millis(100);

/// The number of the next connection.
static NEXT_NUMBER: AtomicU64 = AtomicU64::new(1);

/// A connection after its handshake.
pub(super) struct Connection {
    number: ConnectionNumber,
    stream: Stream,
    low_watermark: LowWatermark,
    codec: ConnectionCodec,
    frames: FrameReader,
    /// Memory for the frame that is being received.
    memory: FrameMemory,
    /// When bytes were last received. No bytes are received while a complete frame waits, so this
    /// is its arrival.
    arrived: Monotonic,
    /// When the last response was ready.
    responded: Monotonic,
    /// The request that keeps others from beginning, such as one with a large compressed batch that
    /// is not appended yet.
    blocking: Option<OpenRequest>,
    /// The batches of consecutive produce requests, which are appended together. Empty whenever the
    /// connection waits.
    append_queue: AppendQueue,
    /// The state that is kept between fetches, and its share of the memory.
    standing: StandingMemory,
    pending: PendingRequests,
    order: ResponseOrder<UnsentResponse>,
    /// Asks waiting requests to respond early, because a later response is held up behind them. Set
    /// only if the protocol orders responses.
    early_end: Option<CancellationToken>,
    unsent: SendQueue,
    inactivity: Inactivity,
    throttling: Throttling,
    peer: Peer,
    client: Arc<ClientInfo>,
    /// `None` once the connection has served other work than a group.
    consumer_since: Option<Monotonic>,
    waiting_consumers: Arc<WaitingConsumers>,
    /// `None` for another broker, and on a broker without security.
    login: Option<Box<Login>>,
    /// Those of an anonymous client until the login, which lets no request use them.
    rights: Arc<Rights>,
    /// Whether the client may send passwords.
    is_confidential: bool,
    listener: Arc<str>,
    service: Service,
    clock: Arc<dyn Clock>,
    requests: Arc<RequestCounts>,
    metrics: Arc<ConnectionMetrics>,
    log_limiter: Arc<LogRateLimiter>,
    /// `None` for another broker.
    usage: Option<ClientUsage>,
    /// Counts nothing until `usage` knows the client.
    meter: ClientMeter,
    limits: Arc<ConnectionLimits>,
    /// Counts the connection as open until it is dropped.
    _admitted: Admitted,
}

impl Connection {
    pub(super) fn new(
        stream: Stream,
        opened: Opened,
        service: Service,
        limits: Arc<ConnectionLimits>,
        listener: &ListenerContext,
    ) -> Self {
        let Opened { codec, mut frames, response, peer, admitted, usage, login_context, .. } =
            opened;
        let is_confidential = login_context.as_ref().is_some_and(|it| it.is_confidential);
        let login = match (&service, login_context) {
            (Service::Client(services), Some(login_context)) => {
                let stop = listener.stop.clone();
                Some(Box::new(Login::new(services, login_context, codec.frontend(), &limits, stop)))
            }
            _ => None,
        };
        let before_login = login.as_deref().and_then(Login::frame_bytes_max);
        frames.set_bytes_max(before_login.unwrap_or(limits.frame_bytes_max));
        // A listener on `[::]` sees IPv4 clients at mapped addresses.
        let host = peer.address.ip().to_canonical().to_string();
        let client = ClientInfo { name: peer.name.clone(), host };
        let identity = CallerIdentity::new(Principal::Anonymous, peer.address.ip(), &peer.name);
        // The user of a certificate may owe a pause before its first request has made it known.
        let principal = usage.as_ref().and_then(ClientUsage::user).cloned();
        let debtor = CallerIdentity {
            principal: principal.unwrap_or(Principal::Anonymous),
            ..identity.clone()
        };
        let connected_since =
            listener.waiting_consumers.connected_since(&client, listener.clock.now());
        let inactivity = Inactivity::new(Arc::clone(&limits), codec.reads_when_asked());
        Self {
            number: ConnectionNumber(NEXT_NUMBER.fetch_add(1, Ordering::Relaxed)),
            stream,
            low_watermark: LowWatermark::default(),
            frames,
            memory: limits.memory.frame(),
            arrived: listener.clock.now(),
            responded: listener.clock.now(),
            blocking: None,
            append_queue: AppendQueue::default(),
            standing: StandingMemory::default(),
            pending: PendingRequests::new(Arc::clone(&limits.memory.pending)),
            order: ResponseOrder::new(codec.keeps_order()),
            early_end: codec.keeps_order().then(CancellationToken::new),
            codec,
            unsent: SendQueue::new(response),
            inactivity,
            throttling: Throttling::new(&service, &debtor),
            peer,
            consumer_since: Some(connected_since),
            waiting_consumers: Arc::clone(&listener.waiting_consumers),
            client: Arc::new(client),
            login,
            is_confidential,
            rights: Arc::new(listener.authorizer.rights(identity)),
            listener: Arc::clone(&listener.name),
            service,
            clock: Arc::clone(&listener.clock),
            requests: Arc::clone(&listener.requests),
            metrics: Arc::clone(&listener.metrics),
            log_limiter: Arc::clone(&listener.log_limiter),
            usage,
            meter: ClientMeter::default(),
            limits,
            _admitted: admitted,
        }
    }

    /// The socket for the `ClientGate`, with which a sick broker closes it from another thread.
    pub(super) fn socket(&self) -> Arc<OwnedWriteHalf> {
        self.stream.shared_socket()
    }

    /// Serves the client until the connection has to end, and returns the reason. `invalidated`
    /// ends when the client's certificate is no longer valid.
    pub(super) async fn serve(
        mut self,
        stop: &CancellationToken,
        invalidated: impl Future<Output = Closed>,
    ) -> Closed {
        let closed = tokio::select! {
            biased;
            closed = invalidated => {
                if let Some(login) = &self.login {
                    login.audit_end(&closed);
                }
                closed
            }
            Err(closed) = self.run(stop) => closed,
        };
        if let (Closed::Idle(_), Some(since)) = (&closed, self.consumer_since) {
            self.waiting_consumers.note_idle(&self.client, since, self.clock.now());
        }
        self.stream.close();
        closed
    }

    async fn run(&mut self, stop: &CancellationToken) -> Result<Infallible, Closed> {
        // Reset only after it has elapsed, or for an earlier deadline. A reset for every request
        // would each time wake the thread that waits for the next timer.
        let mut alarm = std::pin::pin!(sleep_until(self.deadline()));
        // Kept for the whole loop, because all connections share the list in which it waits.
        let mut stopped = std::pin::pin!(stop.cancelled());
        loop {
            let begun = self.begin_received(stop).await;
            self.flush_appends();
            begun?;
            let is_stopping = stop.is_cancelled();
            let writes = !self.unsent.is_empty() || self.stream.split().1.needs_flush();
            if !self.is_busy()
                && !writes
                && let Some(closed) = self.reason_to_close(is_stopping)
            {
                return Err(closed);
            }
            let reads = self.may_begin() && !is_stopping;
            let has_memory = self.memory.covers(self.frames.announced_bytes());
            let is_frame_awaited = reads && has_memory && self.frames.buffered_bytes() > 0;
            self.inactivity.watch_frame(is_frame_awaited);
            if is_frame_awaited {
                self.raise_low_watermark();
            } else {
                self.low_watermark.lower(self.stream.socket())?;
            }
            let deadline = self.deadline();
            if alarm.is_elapsed() || deadline < alarm.deadline() {
                alarm.as_mut().reset(deadline);
            }
            let (reader, mut writer) = self.stream.split();
            tokio::select! {
                // Earlier branches free what later ones take: slots and memory for requests.
                biased;
                // First, so that no request begins after a revocation.
                watched = watch_login(self.login.as_deref_mut()) => watched?,
                // Before writing, so that one write can take many responses.
                Some(finished) = self.pending.next(), if !self.pending.is_empty() => {
                    if let ExchangeProgress::NoResponse(Err(failure)) = finished.progress {
                        return Err(Closed::Unanswerable(failure.message));
                    }
                    if finished.request.awaits_rebalance {
                        // Otherwise the wait would count as time in which the client has not read
                        // the response.
                        self.inactivity.reset();
                    }
                    self.respond(finished.sequence, finished.request)?;
                }
                // Before reading, so that a client that only sends cannot delay its own responses.
                written = self.unsent.write_some(&mut writer, &*self.clock, &self.metrics), if writes => {
                    self.metrics.sent_bytes.increment(written? as u64);
                    self.inactivity.reset();
                }
                // The requests behind a large compressed batch begin when it has been checked and
                // appended.
                progress = unblocked(&mut self.blocking), if self.blocking.is_some() => {
                    self.unblock(progress)?;
                }
                // A large frame is received only with memory from the budget of all connections.
                () = self.memory.take(self.frames.announced_bytes()), if reads && !has_memory => {}
                // Past the limits for requests in flight the client's bytes stay in the socket:
                // that slows it down.
                ready = reader.readable(), if reads && has_memory => {
                    ready?;
                    self.receive()?;
                }
                // The loop then begins no more requests, and ends when all responses have been
                // sent.
                () = stopped.as_mut(), if !is_stopping => {}
                // Closes the connection of a client that is idle, or that keeps memory or disk
                // space by reading too slowly.
                () = alarm.as_mut() => self.check_deadlines()?,
            }
        }
    }

    /// The reason to close a connection that has sent all its responses.
    fn reason_to_close(&mut self, is_stopping: bool) -> Option<Closed> {
        let by_login = self.login.as_deref_mut().and_then(Login::take_closing);
        by_login.or_else(|| is_stopping.then_some(Closed::Stopping))
    }

    /// Avoids a wake-up for each packet of an incomplete frame: with TLS, librdkafka sends each
    /// record by itself.
    fn raise_low_watermark(&mut self) {
        // Bytes below the watermark do not count as activity, so the frame's own deadline must come
        // first.
        if self.stream.is_encrypted() && self.limits.frame_max <= self.limits.idle_max {
            // The stream may have taken most of a TLS record from the socket, and cannot decrypt it
            // yet.
            let taken_bytes = self.frames.buffered_bytes() + TLS_RECORD_BYTES_MAX;
            let awaited_bytes = self.frames.announced_bytes().saturating_sub(taken_bytes);
            self.low_watermark.raise(self.stream.socket(), awaited_bytes);
        }
    }

    /// Receives what the socket has, and returns false if it has nothing. The buffer exists only
    /// while something is in it.
    fn receive(&mut self) -> Result<bool, Closed> {
        self.low_watermark.lower(self.stream.socket())?;
        self.frames.reserve_frame();
        // `try_read_buf` would ask the socket once more after a read that did not fill the buffer.
        // This one knows that such a read has emptied the socket.
        let Some(count) = self.stream.read_buf(self.frames.buffer()).now_or_never() else {
            return Ok(false);
        };
        let count = count?;
        if count == 0 {
            return Err(Closed::ByClient);
        }
        self.metrics.received_bytes.increment(count as u64);
        self.inactivity.reset();
        self.arrived = self.clock.now();
        Ok(true)
    }

    /// Receives more without waiting, if queued batches may share their write or their sync with
    /// the next request.
    fn receive_for_queued_appends(&mut self, stop: &CancellationToken) -> Result<bool, Closed> {
        let has_memory = self.memory.covers(self.frames.announced_bytes());
        if self.append_queue.is_empty() || !has_memory || stop.is_cancelled() {
            return Ok(false);
        }
        // As in the loop, so that no request begins after a revocation.
        match watch_login(self.login.as_deref_mut()).now_or_never() {
            Some(watched) => watched.map(|()| false),
            None => self.receive(),
        }
    }

    /// Begins all requests that were received, as far as the limits allow.
    async fn begin_received(&mut self, stop: &CancellationToken) -> Result<(), Closed> {
        let mut begun_bytes = 0;
        while self.may_begin() {
            if self.throttling.awaits_debt(self.codec.frontend(), self.frames.peek()) {
                break;
            }
            let frame = self.frames.next_frame().map_err(|error| self.refuse_frame(error));
            let Some(frame) = frame? else {
                if self.receive_for_queued_appends(stop)? {
                    continue;
                }
                break;
            };
            self.inactivity.frame_ended();
            // A fetch in a session has a short frame, but may cause work for all partitions of the
            // session.
            begun_bytes += frame.len() + self.standing.session_bytes();
            if self.login.as_ref().is_none_or(|login| login.lets_pass(&frame, self.arrived)) {
                self.begin(frame)?;
            } else {
                self.flush_appends();
                // Boxed, so that the task of every connection does not grow by the state of a
                // login.
                Box::pin(self.screen(frame)).await?;
            }
            if self.blocking.is_none() {
                self.memory.release();
            }
            if begun_bytes > TURN_BYTES {
                begun_bytes = 0;
                self.flush_appends();
                tokio::task::yield_now().await;
            }
        }
        if self.frames.buffered_bytes() == 0 {
            self.frames.release();
        }
        Ok(())
    }

    /// Whether the limits allow another request. Unread responses count, too: otherwise a client
    /// that never reads would decide how much memory its responses take.
    fn may_begin(&self) -> bool {
        let limits = &self.limits;
        let mut count = self.unsent.count();
        let mut bytes = self.unsent.bytes();
        let mut copied_bytes = self.unsent.copied_bytes();
        for held in self.order.held() {
            count += 1;
            bytes += held.response.bytes;
            copied_bytes += held.response.copied_bytes;
        }
        self.blocking.is_none()
            && !self.login.as_deref().is_some_and(Login::is_closing)
            && self.throttling.paused_until().is_none()
            && self.pending.has_room()
            && self.pending.count() + count < limits.requests_in_flight_max
            && self.pending.bytes() + bytes < limits.bytes_in_flight_max
            && copied_bytes < COPIED_BYTES_MAX
    }

    /// The client has violated its protocol.
    const fn violated(&self, reason: String) -> Closed {
        Closed::Protocol(self.codec.frontend(), reason)
    }

    /// Whether requests have no response yet.
    fn is_busy(&self) -> bool {
        self.blocking.is_some() || !self.pending.is_empty()
    }

    fn awaited(&self) -> Awaited {
        Awaited {
            unsent_bytes: self.unsent.bytes(),
            is_busy: self.is_busy(),
            awaits_rebalance: self.pending.awaits_rebalance(),
        }
    }

    /// When to run the loop again even if nothing happens.
    fn deadline(&self) -> Instant {
        let inactive = self.inactivity.deadline(self.awaited());
        let memory = (!self.pending.has_room()).then(|| Instant::now() + MEMORY_CHECK_PERIOD);
        [memory, self.throttling.paused_until(), self.unsent.pin_check_at()]
            .into_iter()
            .flatten()
            .fold(inactive, Instant::min)
    }

    fn check_deadlines(&mut self) -> Result<(), Closed> {
        // While the client does not read, no more requests are received: the large buffer is not
        // needed.
        self.frames.release();
        if self.unsent.pins_needed_space() {
            return Err(Closed::PinsDeleted(PINNED_MAX));
        }
        if self.throttling.paused_until().is_some() {
            // The client is not to blame for a pause.
            self.inactivity.reset();
            self.throttling.resume_if_due();
        }
        self.inactivity.check(self.awaited())
    }
}
