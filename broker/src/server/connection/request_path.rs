//! The path of one request through its connection: from a complete frame to a response in the send queue.
//!
//! Never waits and never uses the socket. A request that has to wait becomes pending or blocking, and the connection's loop
//! resumes it.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_protocol::ErrorCode;

use super::Connection;
use crate::api::groups::ClassicRequest;
use crate::api::{Context, Failure, Request, Response, Started};
use crate::frontend::Work;
use crate::metrics::Phase;
use crate::server::closed::Closed;
use crate::server::pending::{BlockingRequest, OpenRequest};
use crate::server::request_timer::RequestTimer;
use crate::server::response_memory::{encode_within, take_memory};
use crate::server::response_order::RequestSequence;
use crate::server::send_queue::UnsentResponse;

impl Connection {
    pub(super) fn begin(&mut self, frame: Bytes) -> Result<(), Closed> {
        let bytes = frame.len();
        let incoming = self.codec.decode(frame, self.limits.request_elements_max);
        let incoming = incoming.map_err(|error| self.violated(error))?;
        if let Some(usage) = &mut self.usage {
            usage.received(&incoming);
        }
        let kind = incoming.kind.map(|kind| self.requests.of(kind));
        let in_flight = self.metrics.request();
        let timer =
            RequestTimer::new(kind.map(Arc::clone), in_flight, self.arrived, self.clock.now());
        let is_exclusive = incoming.is_exclusive;
        match incoming.work {
            Work::Begin(request, encoder) => {
                let context = Context {
                    timeout: self.limits.request_timeout(incoming.timeout),
                    listener: Arc::clone(&self.listener),
                    client: Arc::clone(&self.client),
                    early_end: self.early_end.clone(),
                };
                let awaits_rebalance = matches!(
                    request,
                    Request::Classic(ClassicRequest::Join(_) | ClassicRequest::Sync(_))
                );
                let started = self.service.begin(request, context);
                let request = OpenRequest { encoder, timer, bytes, is_exclusive, awaits_rebalance };
                self.proceed(request, started)
            }
            Work::Refuse(failure, encoder) => {
                tracing::debug!(client = %self.peer, %failure, "request refused");
                if failure.code == ErrorCode::MalformedRequest {
                    self.metrics.malformed(self.codec.frontend().label());
                }
                let sequence = self.order.begin();
                let request =
                    OpenRequest { encoder, timer, bytes, is_exclusive, awaits_rebalance: false };
                self.respond(sequence, request, Err(failure))
            }
            Work::Respond(response) => {
                let memory = take_memory(&self.limits.memory.responses, &response)
                    .map_err(|failure| Closed::NoMemory(failure.message))?;
                let sequence = self.order.begin();
                self.send(sequence, UnsentResponse { response, timer, memory });
                Ok(())
            }
        }
    }

    pub(super) fn unblock(&mut self, started: Started) -> Result<(), Closed> {
        let Some(BlockingRequest { request, .. }) = self.blocking.take() else { return Ok(()) };
        self.memory.release();
        self.inactivity.reset();
        self.proceed(request, started)
    }

    fn proceed(&mut self, mut request: OpenRequest, started: Started) -> Result<(), Closed> {
        match started {
            Started::Ready(result) => {
                let sequence = self.order.begin();
                self.respond(sequence, request, result)?;
            }
            Started::Pending(response) => {
                request.timer.enter(Phase::Waiting, self.clock.now());
                if request.is_exclusive {
                    let started = Box::pin(async { Started::Ready(response.await) });
                    self.blocking = Some(BlockingRequest { request, started });
                } else {
                    self.pending.push(self.order.begin(), request, response);
                }
            }
            Started::Blocking(started) => {
                self.blocking = Some(BlockingRequest { request, started });
            }
            Started::NoResponse(result) => {
                let code = result.as_ref().err().map(|failure| failure.code);
                request.timer.responded(code.as_slice());
                request.timer.end(self.clock.now());
                result.map_err(|failure| Closed::Unanswerable(failure.message))?;
            }
        }
        Ok(())
    }

    pub(super) fn respond(
        &mut self,
        sequence: RequestSequence,
        request: OpenRequest,
        result: Result<Response, Failure>,
    ) -> Result<(), Closed> {
        let OpenRequest { encoder, mut timer, .. } = request;
        timer.enter(Phase::Sending, self.clock.now());
        let (response, memory) = encode_within(&self.limits.memory.responses, encoder, result)?;
        self.send(sequence, UnsentResponse { response, timer, memory });
        Ok(())
    }

    /// Queues a response, once the protocol allows that.
    fn send(&mut self, sequence: RequestSequence, mut response: UnsentResponse) {
        response.timer.responded(&response.response.error_codes);
        self.order.complete(sequence, response);
        while let Some(next) = self.order.next() {
            self.unsent.push(next);
        }
        if let Some(early_end) = &mut self.early_end
            && self.order.held().next().is_some()
        {
            // Later requests get another token: they do not delay this response.
            std::mem::take(early_end).cancel();
        }
    }
}
