//! A connection to one broker. Requests are sent in order; responses arrive in any order and are
//! matched by correlation id.
//!
//! Owns TLS, the handshake and the login, the map of correlation ids, the limit of requests in
//! flight, and their deadlines. One task reads and writes; it ends with the last handle. Never
//! retries: that is up to callers.
//!
//! Invariants: every request gets exactly one outcome, at the latest at its deadline; after a
//! missed deadline the connection is closed, so that a late response cannot be taken for another
//! one; a response above the size limit is refused before memory is allocated for it.

mod handshake;
mod io;
mod login;
mod opening;
mod renewal;
mod socket;

use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::frame::{decode_body, request_frame};
use thalweg_protocol::native::{Api, HandshakeResponse, Request, RequestHeader, Tags};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

pub(crate) use handshake::open;

use crate::clock::{Instant, millis, now};
use crate::error::CallError;

/// The outcome of a request: the body of a successful response, not decoded yet.
type Answer = Result<Reader, CallError>;

/// A request on its way to the connection's task.
struct Outgoing {
    chunks: Chunks,
    correlation: u32,
    api: &'static str,
    started_at: Instant,
    deadline: Instant,
    /// Whether the broker responds. If not, the request is complete when it is written.
    answered: bool,
    answer: oneshot::Sender<Answer>,
    watcher: Option<Box<dyn Watcher>>,
    /// Held until the request is complete: limits the requests in flight.
    permit: OwnedSemaphorePermit,
}

/// Reads a response while it arrives in pieces.
pub(crate) trait Watcher: Send {
    /// Gets the version of the request before it is sent.
    fn begin(&mut self, version: u16);

    /// Gets the part of the response that has arrived, and its total `length`, both without the
    /// length field. Returns false when it needs no more.
    fn see(&mut self, arrived: &[u8], length: usize) -> bool;
}

/// A connection after its handshake.
#[derive(Debug)]
pub(crate) struct Connection {
    address: Arc<str>,
    hello: HandshakeResponse,
    outgoing: mpsc::Sender<Outgoing>,
    permits: Arc<Semaphore>,
    in_flight_max: usize,
    correlation: AtomicU32,
    /// Set by the task when it ends.
    ended: Arc<AtomicBool>,
}

impl Connection {
    /// Queues a request and returns a future for the response. Requests reach the broker in the
    /// order of these calls.
    pub(crate) fn begin<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
        answered: bool,
    ) -> Result<Pending<R>, CallError> {
        self.begin_watched(request, timeout, answered, None)
    }

    fn begin_watched<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
        answered: bool,
        mut watcher: Option<Box<dyn Watcher>>,
    ) -> Result<Pending<R>, CallError> {
        let api = R::API.name();
        let version = self.version(R::API, request.version_needed())?;
        if let Some(watcher) = &mut watcher {
            watcher.begin(version);
        }
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| CallError::Busy {
            address: self.address.to_string(),
            in_flight: self.in_flight_max,
        })?;
        // The ids stay odd when they wrap around, so that none is that of a login.
        let correlation = self.correlation.fetch_add(2, Ordering::Relaxed);
        let header = RequestHeader {
            api: R::API.number(),
            version,
            correlation,
            timeout_ms: millis(timeout),
            tags: Tags::default(),
        };
        let chunks = request_frame(&header, request);
        self.check_size(api, &chunks)?;
        let (sender, receiver) = oneshot::channel();
        let started_at = now();
        let outgoing = Outgoing {
            chunks,
            correlation,
            api,
            started_at,
            deadline: started_at + timeout + GRACE,
            answered,
            answer: sender,
            watcher,
            permit,
        };
        // The channel has as much capacity as there are permits.
        self.outgoing
            .try_send(outgoing)
            .map_err(|_| self.lost(api, "it was closed before the request was written", false))?;
        let address = self.address.clone();
        Ok(Pending { receiver, address, version, answered, request: PhantomData })
    }

    /// Sends a request and waits for its response, at most `timeout` plus a short grace period.
    pub(crate) async fn call<R: Request>(
        &self,
        request: &R,
        timeout: Duration,
        watcher: Option<Box<dyn Watcher>>,
    ) -> Result<R::Response, CallError> {
        self.begin_watched(request, timeout, true, watcher)?.await
    }

    pub(crate) fn is_live(&self) -> bool {
        !self.ended.load(Ordering::Acquire)
    }

    pub(crate) const fn hello(&self) -> &HandshakeResponse {
        &self.hello
    }

    /// The highest version that both sides support, if it is at least `needed`.
    fn version(&self, api: Api, needed: u16) -> Result<u16, CallError> {
        let ours = api.range();
        let theirs = self.hello.apis.iter().find(|theirs| theirs.api == ours.api);
        let shared = theirs.and_then(|theirs| {
            let version = ours.version_max.min(theirs.version_max);
            (version >= ours.version_min.max(theirs.version_min).max(needed)).then_some(version)
        });
        let address = || self.address.to_string();
        shared.ok_or_else(|| CallError::Unsupported { address: address(), api: api.name() })
    }

    fn check_size(&self, api: &'static str, chunks: &Chunks) -> Result<(), CallError> {
        let bytes = chunks.iter().map(bytes::Bytes::len).sum::<usize>();
        let bytes_max = usize::try_from(self.hello.frame_bytes_max).unwrap_or(usize::MAX);
        if bytes > bytes_max.saturating_add(4) {
            return Err(CallError::TooLarge {
                address: self.address.to_string(),
                api,
                bytes,
                bytes_max,
            });
        }
        Ok(())
    }

    fn lost(&self, api: &'static str, reason: &str, sent: bool) -> CallError {
        CallError::Lost { address: self.address.to_string(), api, reason: reason.to_owned(), sent }
    }
}

/// The grace period after a request's timeout: the broker's own timeout ends first, and its error
/// says more than a closed connection.
const GRACE: Duration = Duration::from_secs(1);

/// The future response to a request. Dropping it discards the response.
pub(crate) struct Pending<R> {
    receiver: oneshot::Receiver<Answer>,
    address: Arc<str>,
    version: u16,
    answered: bool,
    request: PhantomData<fn() -> R>,
}

impl<R: Request> Pending<R> {
    fn decode(
        &self,
        answer: Result<Answer, oneshot::error::RecvError>,
    ) -> Result<R::Response, CallError> {
        let api = R::API.name();
        let lost = |_| CallError::Lost {
            address: self.address.to_string(),
            api,
            reason: "the connection was closed".to_owned(),
            sent: true,
        };
        let reader = answer.map_err(lost)??;
        decode_body(reader.in_version(self.version)).map_err(|error| CallError::Undecodable {
            address: self.address.to_string(),
            api,
            reason: error.to_string(),
        })
    }

    /// Waits until a request without a response is written.
    pub(crate) async fn written(self) -> Result<(), CallError> {
        debug_assert!(!self.answered, "a request with a response is awaited instead");
        match self.receiver.await {
            Ok(answer) => answer.map(drop),
            Err(_) => Err(CallError::Lost {
                address: self.address.to_string(),
                api: R::API.name(),
                reason: "the connection was closed".to_owned(),
                sent: true,
            }),
        }
    }
}

impl<R: Request> Future for Pending<R> {
    type Output = Result<R::Response, CallError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.receiver).poll(context).map(|answer| self.decode(answer))
    }
}

#[cfg(test)]
mod test_peer;
#[cfg(test)]
mod tests;
#[cfg(test)]
pub(crate) use test_peer::{Reply, TestPeer, hello};
