//! The path of one request through its connection: from a complete frame to a response in the send
//! queue.
//!
//! Never uses the socket, and waits only for a login. A request that has to wait becomes [pending
//! or blocking](super). The connection's loop resumes it.
//!
//! Some frames go through `screen` before `begin`: the requests of a login, the first request of a
//! session, and a request without a valid session.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_metrics::Phase;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::kafka::ApiKey;
use thalweg_runtime::Monotonic;
use thalweg_runtime::transport::is_closed_by_peer;
use thalweg_service::api::Context;
use thalweg_service::api::produce::keeps_connection;

use super::Connection;
use super::login::{Login, Screened};
use super::pending::OpenRequest;
use super::refusals::{log_limits, log_undecoded};
use super::request_timer::RequestTimer;
use super::response_memory::fit_within;
use super::response_order::RequestSequence;
use super::send_queue::UnsentResponse;
use super::standing_memory::{NotKept, charged_bytes};
use crate::frontend::kafka::{OLD_FORMAT_ADVICE, has_old_format};
use crate::frontend::native::ErrorEncoder;
use crate::frontend::{
    ConnectionCodec, EncodedResponse, ExchangeProgress, IncomingRequest, RequestKind, Work,
};
use crate::server::client_usage::ClientUsage;
use crate::server::closed::Closed;
use crate::server::waiting_consumers::is_for_group;

impl Connection {
    pub(super) fn begin(&mut self, frame: Bytes) -> Result<(), Closed> {
        let bytes = frame.len();
        let elements_max = self.limits.request_elements_max;
        let incoming = self.codec.decode(frame, elements_max, &self.rights, &self.meter);
        let incoming = incoming.map_err(|error| self.violated(error))?;
        self.begin_decoded(incoming, bytes)
    }

    pub(super) fn begin_decoded(
        &mut self,
        mut incoming: IncomingRequest,
        bytes: usize,
    ) -> Result<(), Closed> {
        if let Some(usage) = &mut self.usage {
            usage.received(&incoming, self.arrived, &mut self.meter);
        }
        if self.is_abandoned(&mut incoming.work) {
            return Ok(());
        }
        let kind = incoming.kind;
        self.consumer_since = self.consumer_since.filter(|_| is_for_group(kind));
        if !kind.is_some_and(RequestKind::is_produce) {
            // This request must find the earlier batches in their logs.
            self.flush_appends();
        }
        self.throttling.begun(kind, bytes, &self.meter);
        // A short fetch may take memory for each partition of its session while it waits.
        let bytes = bytes + self.charge_session(kind);
        let metrics = kind.map(|kind| Arc::clone(self.requests.of(kind)));
        let in_flight = self.metrics.request();
        let mut timer = RequestTimer::new(metrics, in_flight, self.arrived, self.clock.now());
        let is_exclusive = incoming.is_exclusive;
        match incoming.work {
            Work::Begin(mut exchange, errors) => {
                let context = Context {
                    request: incoming.kind.map_or("", RequestKind::name),
                    timeout: self.limits.request_timeout(incoming.timeout),
                    listener: Arc::clone(&self.listener),
                    connection: self.number,
                    client: Arc::clone(&self.client),
                    consumer_since: self.consumer_since,
                    commits_first_position: self
                        .usage
                        .as_ref()
                        .is_some_and(ClientUsage::commits_first_position),
                    rights: Arc::clone(&self.rights),
                    meter: self.meter.clone(),
                    is_confidential: self.is_confidential,
                    early_end: self.early_end.clone(),
                    fetch_allowance: self.throttling.fetch_allowance(kind),
                    response_room: self.limits.memory.responses.free(),
                    append_queue: self.append_queue.clone(),
                    silence: self.arrived.since(self.responded),
                    is_pipelined: self.frames.buffered_bytes() > 0,
                    standing_fetch: self.standing.fetch.clone(),
                };
                let awaits_rebalance = exchange.steps().awaits_rebalance();
                let progress = exchange.steps().begin(&self.service, context);
                let request = OpenRequest {
                    kind,
                    exchange,
                    errors,
                    timer,
                    bytes,
                    is_exclusive,
                    awaits_rebalance,
                };
                self.proceed(request, progress)
            }
            Work::Refuse(failure, errors) => {
                tracing::debug!(client = %self.peer, %failure, "request refused");
                log_undecoded(&failure, &self.peer, &self.log_limiter, &*self.clock);
                if failure.code == ErrorCode::MalformedRequest {
                    self.metrics.malformed(self.codec.frontend().label());
                }
                let sequence = self.order.begin();
                timer.enter(Phase::Sending, self.clock.now());
                self.send(sequence, errors.encode(failure), Some(errors), timer)
            }
            Work::Respond(response) => {
                self.log_old_format(kind, incoming.version);
                let sequence = self.order.begin();
                self.send(sequence, response, None, timer)
            }
        }
    }

    /// Whether this is a write that a quota has delayed until its client gave up. That client sends
    /// the batch again, so it would be stored twice.
    fn is_abandoned(&self, work: &mut Work) -> bool {
        let Work::Begin(exchange, _) = work else { return false };
        self.throttling.has_paused()
            && exchange.steps().is_awaited_write()
            && is_closed_by_peer(self.stream.socket())
    }

    /// Takes the memory for the session of a fetch, or closes the session. Returns the bytes for
    /// which the session counts.
    fn charge_session(&mut self, kind: Option<RequestKind>) -> usize {
        let ConnectionCodec::Kafka(codec) = &self.codec else { return 0 };
        if !matches!(kind, Some(RequestKind::Kafka(ApiKey::Fetch))) {
            return 0;
        }
        let size = codec.fetch_session_size();
        if let Err(reason) = self.standing.charge_session(size, &self.limits) {
            codec.refuse_fetch_session();
            self.log_not_kept(reason);
        }
        charged_bytes(size)
    }

    /// The refusal of an old produce request has no place for a message.
    fn log_old_format(&self, kind: Option<RequestKind>, version: Option<i16>) {
        if let Some((RequestKind::Kafka(api), version)) = kind.zip(version)
            && has_old_format(api, version)
            && self.log_limiter.permit_new(OLD_FORMAT_ADVICE, self.clock.now())
        {
            tracing::warn!(client = %self.peer, version, reason = OLD_FORMAT_ADVICE, "records refused");
        }
    }

    fn log_not_kept(&self, reason: NotKept) {
        if self.log_limiter.permit_new(&reason.to_string(), self.clock.now()) {
            tracing::warn!(client = %self.peer, %reason, "a limit makes fetches slower");
        }
    }

    /// Appends the queued batches, and charges the time for that to the connection's quota.
    pub(super) fn flush_appends(&mut self) {
        if self.append_queue.is_empty() {
            return;
        }
        let began = self.clock.now();
        self.append_queue.flush(&self.meter);
        self.throttling.handled(None, self.clock.now().since(began), &self.meter);
    }

    pub(super) fn unblock(&mut self, progress: ExchangeProgress) -> Result<(), Closed> {
        let Some(request) = self.blocking.take() else { return Ok(()) };
        self.memory.release();
        self.inactivity.reset();
        self.proceed(request, progress)
    }

    fn proceed(
        &mut self,
        mut request: OpenRequest,
        progress: ExchangeProgress,
    ) -> Result<(), Closed> {
        match progress {
            ExchangeProgress::Ready => {
                let sequence = self.order.begin();
                self.respond(sequence, request)?;
            }
            ExchangeProgress::Pending => {
                let now = self.end_handling(&request);
                request.timer.enter(Phase::Waiting, now);
                if request.is_exclusive {
                    self.blocking = Some(request);
                } else {
                    self.pending.push(self.order.begin(), request);
                }
            }
            ExchangeProgress::Blocking => self.blocking = Some(request),
            ExchangeProgress::NoResponse(result) => {
                let code = result.as_ref().err().map(|failure| failure.code);
                request.timer.responded(code.as_slice());
                log_limits(code.as_slice(), &self.peer, &self.log_limiter, &*self.clock);
                let now = self.end_handling(&request);
                request.timer.end(now);
                if !code.is_some_and(keeps_connection) {
                    result.map_err(|failure| Closed::Unanswerable(failure.message))?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn respond(
        &mut self,
        sequence: RequestSequence,
        request: OpenRequest,
    ) -> Result<(), Closed> {
        let now = self.end_handling(&request);
        let OpenRequest { kind, mut exchange, errors, mut timer, .. } = request;
        if exchange.steps().ends_with_session()
            && self.login.as_deref_mut().is_some_and(|login| login.close_if_ended(now))
        {
            // The client repeats the request on a new connection, if it can still log in.
            return Ok(());
        }
        self.responded = now;
        if let Err(reason) = self.standing.charge_fetch(&self.limits) {
            self.log_not_kept(reason);
        }
        timer.enter(Phase::Sending, now);
        let response = exchange
            .steps()
            .encode(&mut |bytes| self.throttling.responding(kind, bytes, &self.meter));
        self.send(sequence, response, errors, timer)
    }

    /// Charges the time for which a request has been handled, and returns the current time.
    fn end_handling(&mut self, request: &OpenRequest) -> Monotonic {
        let now = self.clock.now();
        self.throttling.handled(request.kind, request.timer.handling(now), &self.meter);
        now
    }

    /// Takes the memory for a response, and queues it once the protocol allows that.
    fn send(
        &mut self,
        sequence: RequestSequence,
        response: EncodedResponse,
        errors: Option<ErrorEncoder>,
        mut timer: RequestTimer,
    ) -> Result<(), Closed> {
        let (response, memory) = fit_within(&self.limits.memory.responses, response, errors)?;
        timer.responded(&response.error_codes);
        log_limits(&response.error_codes, &self.peer, &self.log_limiter, &*self.clock);
        self.order.complete(sequence, UnsentResponse { response, timer, memory });
        while let Some(next) = self.order.next() {
            self.unsent.push(next);
        }
        if let Some(early_end) = &mut self.early_end
            && self.order.held().next().is_some()
        {
            // Later requests get another token: they do not delay this response.
            std::mem::take(early_end).cancel();
        }
        Ok(())
    }

    /// Waits while a password or token is checked. The connection does nothing else meanwhile, so
    /// no later request can begin with the wrong rights.
    pub(super) async fn screen(&mut self, frame: Bytes) -> Result<(), Closed> {
        let Some(login) = &mut self.login else { return self.begin(frame) };
        let bytes = frame.len();
        let screened = login.screen(frame).await;
        self.frames.set_bytes_max(login.frame_bytes_max().unwrap_or(self.limits.frame_bytes_max));
        if let Some((usage, session)) = self.usage.as_mut().zip(login.session()) {
            usage.admitted(session);
        }
        if let Some(rights) = login.rights()
            && rights.identity() != self.rights.identity()
        {
            self.rights = Arc::new(rights);
        }
        if login.session().is_some() {
            self.throttling.follow(&self.service, self.rights.identity());
        }
        match screened {
            Screened::Passed(frame) => self.begin(frame),
            Screened::Answered(incoming) => self.begin_decoded(*incoming, bytes),
            Screened::Dropped => Ok(()),
        }
    }

    /// The next frame cannot be received.
    pub(super) fn refuse_frame(&self, error: impl std::fmt::Display) -> Closed {
        let awaits_login = self.login.as_deref().and_then(Login::frame_bytes_max).is_some();
        let hint = if awaits_login { " before a login, which this broker requires" } else { "" };
        self.violated(format!("{error}{hint}"))
    }
}

/// See [`Login::watch`]. Never ends without a login.
pub(super) async fn watch_login(login: Option<&mut Login>) -> Result<(), Closed> {
    match login {
        Some(login) => login.watch().await,
        None => std::future::pending().await,
    }
}
