//! A connection to one broker. Requests are sent in order; responses arrive in any order and are
//! matched by correlation id.
//!
//! Owns TLS, the handshake and the login, the map of correlation ids, the limit of requests in
//! flight, and their deadlines. One task reads and writes; it ends with the last handle. Never
//! retries: that is up to callers.
//!
//! Requests above the broker's limit wait in a queue, in the order of their arrival. Their time
//! counts from when they leave that queue. A request may also have a limit for that wait.
//!
//! Invariants: every request gets exactly one outcome, at the latest at its deadline; after a
//! missed deadline the connection is closed, so that a late response cannot be taken for another
//! one; a response above the size limit is refused before memory is allocated for it.

mod handshake;
mod io;
mod login;
mod message;
mod opening;
mod renewal;
mod socket;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::native::{Api, HandshakeResponse, RequestHeader, Tags};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

pub(crate) use handshake::open;
pub(crate) use message::{AnyRequest, EncodedResponseBody, Untyped};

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
    /// The time at which the request fails unsent if it still waits for its turn.
    wait_end: Option<Instant>,
    /// Whether the broker responds. If not, the request is complete when it is written.
    answered: bool,
    answer: oneshot::Sender<Answer>,
    watcher: Option<Box<dyn Watcher>>,
    /// Held by a call until it is complete: limits the calls in flight.
    permit: Option<OwnedSemaphorePermit>,
}

/// Reads a response while it arrives in pieces.
pub(crate) trait Watcher: Send {
    /// Gets the part of the response that has arrived, and its total `length`, both without the
    /// length field. Returns false when it needs no more.
    fn see(&mut self, arrived: &[u8], length: usize) -> bool;
}

/// A connection after its handshake.
#[derive(Debug)]
pub(crate) struct Connection {
    address: Arc<str>,
    hello: HandshakeResponse,
    /// The duration of the handshake. No disk is involved, so it shows the distance to the broker.
    round_trip: Duration,
    outgoing: mpsc::Sender<Outgoing>,
    permits: Arc<Semaphore>,
    in_flight_max: usize,
    correlation: AtomicU32,
    /// Set by the task when it ends.
    ended: Arc<AtomicBool>,
}

impl Connection {
    /// Queues a request and returns its pending response. Requests reach the broker in the
    /// order of these calls.
    ///
    /// The request waits for its turn if the broker's limit is reached, so the caller must limit
    /// its own requests. All producers of a client share the connection: if it refused their
    /// requests, those with responses would take every free place, and the others would starve.
    /// After a wait of `wait_max`, the request fails as busy, and is never sent.
    pub(crate) fn begin(
        &self,
        request: &dyn AnyRequest,
        wait_max: Duration,
        timeout: Duration,
        answered: bool,
    ) -> Result<Pending, CallError> {
        self.enqueue(request, Some(wait_max), timeout, answered, None, None)
    }

    fn enqueue(
        &self,
        request: &dyn AnyRequest,
        wait_max: Option<Duration>,
        timeout: Duration,
        answered: bool,
        watcher: Option<Box<dyn Watcher>>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Result<Pending, CallError> {
        let api = request.api().name();
        let version = self.version(request.api())?;
        // The ids stay odd when they wrap around, so that none is that of a login.
        let correlation = self.correlation.fetch_add(2, Ordering::Relaxed);
        let header = RequestHeader {
            api: request.api().number(),
            version,
            correlation,
            timeout_ms: millis(timeout),
            tags: Tags::default(),
        };
        let chunks = request.frame(&header);
        self.check_size(api, &chunks)?;
        let (sender, receiver) = oneshot::channel();
        let started_at = now();
        let outgoing = Outgoing {
            chunks,
            correlation,
            api,
            started_at,
            deadline: started_at + timeout + GRACE,
            wait_end: wait_max.map(|wait_max| started_at + wait_max),
            answered,
            answer: sender,
            watcher,
            permit,
        };
        self.outgoing.try_send(outgoing).map_err(|error| match error {
            TrySendError::Full(_) => self.busy(),
            TrySendError::Closed(_) => {
                lost(&self.address, api, "it was closed before the request was written", false)
            }
        })?;
        let address = self.address.clone();
        Ok(Pending { receiver, address, api, version, answered })
    }

    /// Sends a request and waits for its response. Once the request has left the queue, that takes
    /// at most `timeout` plus a short grace period. Fails at once if the calls in flight alone
    /// reach the broker's limit of requests.
    pub(crate) async fn call(
        &self,
        request: &dyn AnyRequest,
        timeout: Duration,
        watcher: Option<Box<dyn Watcher>>,
    ) -> Result<EncodedResponseBody, CallError> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| self.busy())?;
        self.enqueue(request, None, timeout, true, watcher, Some(permit))?.body().await
    }

    fn busy(&self) -> CallError {
        CallError::Busy { address: self.address.to_string(), in_flight: self.in_flight_max }
    }

    pub(crate) fn is_live(&self) -> bool {
        !self.ended.load(Ordering::Acquire)
    }

    pub(crate) const fn hello(&self) -> &HandshakeResponse {
        &self.hello
    }

    pub(crate) const fn round_trip(&self) -> Duration {
        self.round_trip
    }

    /// The highest version that both sides support.
    fn version(&self, api: Api) -> Result<u16, CallError> {
        let ours = api.range();
        let theirs = self.hello.apis.iter().find(|theirs| theirs.api == ours.api);
        let shared = theirs.and_then(|theirs| {
            let version = ours.version_max.min(theirs.version_max);
            (version >= ours.version_min.max(theirs.version_min)).then_some(version)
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
}

/// The grace period after a request's timeout: the broker's own timeout ends first, and its error
/// says more than a closed connection.
const GRACE: Duration = Duration::from_secs(1);

/// The future response to a request. Dropping it discards the response.
pub(crate) struct Pending {
    receiver: oneshot::Receiver<Answer>,
    address: Arc<str>,
    api: &'static str,
    version: u16,
    answered: bool,
}

impl Pending {
    /// Waits for the response.
    pub(crate) async fn body(self) -> Result<EncodedResponseBody, CallError> {
        let Self { receiver, address, api, version, .. } = self;
        let Ok(answer) = receiver.await else {
            return Err(lost(&address, api, "the connection was closed", true));
        };
        Ok(EncodedResponseBody { reader: answer?.in_version(version), address })
    }

    /// Waits until a request without a response is written.
    pub(crate) async fn written(self) -> Result<(), CallError> {
        debug_assert!(!self.answered, "a request with a response is awaited instead");
        self.body().await.map(drop)
    }
}

fn lost(address: &str, api: &'static str, reason: &str, sent: bool) -> CallError {
    CallError::Lost { address: address.to_owned(), api, reason: reason.to_owned(), sent }
}

#[cfg(test)]
mod test_peer;
#[cfg(test)]
mod tests;
#[cfg(test)]
pub(crate) use test_peer::{Responder, TestPeer, hello};
