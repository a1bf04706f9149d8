//! An open connection to another broker. Requests leave in the order of the calls; responses arrive
//! in any order.
//!
//! A late response does not end a connection, because it may wait for a disk. Only silence does: a
//! connection for calls pings the other broker while no bytes arrive.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_cluster::ClusterCall;
use thalweg_protocol::codec::{Chunks, Reader};
use thalweg_protocol::frame::{FrameReader, decode_body, decode_response_header, request_frame};
use thalweg_protocol::native::{ClusterCallRequest, Request, RequestHeader, ResponseHeader, Tags};
use thalweg_runtime::transport::PeerError;
use thalweg_safeguards::MutexExt;
use thalweg_tls::{ReadHalf, Stream, WriteHalf};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use super::hello::PeerIdentity;
use super::versions::PeerVersions;

/// Requests in flight, unless a link allows more.
pub(super) const IN_FLIGHT_MAX: usize = 64;

/// The time for the answer to a ping, beyond two round trips. The checks round it up.
const PING_TIMEOUT: Duration = Duration::from_millis(700);

/// The interval of checks whether bytes have arrived. If none have while calls wait, a ping is
/// sent.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The time after which an idle connection is pinged, which also keeps it open.
const IDLE_MAX: Duration = Duration::from_secs(2);

/// The longest pause within a response that is transferred.
const STALLED_MAX: Duration = Duration::from_secs(5);

/// The broker at the other end.
#[derive(Debug)]
pub(super) struct Peer {
    pub(super) identity: PeerIdentity,
    /// The name under which it was called.
    pub(super) host: String,
    pub(super) address: SocketAddr,
    pub(super) versions: PeerVersions,
    /// The time that the handshake took.
    pub(super) round_trip: Duration,
}

/// An open connection. Its task owns the socket and ends when this is dropped.
#[derive(Debug)]
pub(super) struct PeerConnection {
    /// The broker and its address, for messages.
    name: String,
    in_flight: Arc<Semaphore>,
    calls: Arc<Calls>,
    /// An unused second connection to the same broker, for the next transfer. Without pings it is
    /// trusted only as long as this one.
    spare: Mutex<Option<Box<Self>>>,
}

/// The task that owns the socket.
pub(super) struct Driver {
    stream: Stream,
    frames: FrameReader,
    requests: mpsc::UnboundedReceiver<Chunks>,
    calls: Arc<Calls>,
    pings: bool,
}

/// The calls that wait for their responses.
#[derive(Debug)]
struct Calls {
    peer: Peer,
    /// Bounded by `in_flight`, apart from pings, of which each needs a read before the next one.
    requests: mpsc::UnboundedSender<Chunks>,
    state: Mutex<State>,
    /// Ends the task.
    abandon: Notify,
}

#[derive(Debug, Default)]
struct State {
    correlation: u32,
    waiting: HashMap<u32, Call>,
    /// Counts reads of the socket, to distinguish a late response from a silent broker.
    reads: u64,
    /// Why the connection has ended.
    closed: Option<String>,
}

#[derive(Debug)]
struct Call {
    answer: oneshot::Sender<(ResponseHeader, Reader)>,
    /// Held until the response arrives, even if the caller has given up: the other broker still
    /// works on the request.
    _in_flight: OwnedSemaphorePermit,
}

/// A request that waits for its response.
struct Sent {
    answer: oneshot::Receiver<(ResponseHeader, Reader)>,
    began: Instant,
    /// The number of reads when the request was sent.
    reads: u64,
}

impl PeerConnection {
    /// Creates a connection whose two sides have accepted each other, and the driver that the
    /// caller must spawn.
    pub(super) fn new(peer: Peer, stream: Stream, frames: FrameReader) -> (Self, Driver) {
        let name = format!("broker {} at {}", peer.identity.broker, peer.address);
        let (sender, requests) = mpsc::unbounded_channel();
        let (state, abandon) = Default::default();
        let calls = Arc::new(Calls { peer, requests: sender, state, abandon });
        let driver = Driver { stream, frames, requests, calls: Arc::clone(&calls), pings: false };
        let in_flight = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
        (Self { name, in_flight, calls, spare: Mutex::default() }, driver)
    }

    /// Sets the limit for requests in flight, before the first request.
    pub(super) fn set_in_flight_max(&mut self, in_flight_max: usize) {
        self.in_flight = Arc::new(Semaphore::new(in_flight_max));
    }

    pub(super) fn identity(&self) -> PeerIdentity {
        self.calls.peer.identity
    }

    pub(super) fn round_trip(&self) -> Duration {
        self.calls.peer.round_trip
    }

    pub(super) fn host(&self) -> &str {
        &self.calls.peer.host
    }

    pub(super) fn address(&self) -> SocketAddr {
        self.calls.peer.address
    }

    /// The broker and its address, for messages.
    pub(super) fn peer(&self) -> &str {
        &self.name
    }

    pub(super) fn take_spare(&self) -> Option<Self> {
        self.spare.locked().take().map(|spare| *spare).filter(Self::is_open)
    }

    pub(super) fn keep_spare(&self, spare: Self) {
        *self.spare.locked() = Some(Box::new(spare));
    }

    /// Whether calls can still be sent.
    pub(super) fn is_open(&self) -> bool {
        self.calls.state.locked().closed.is_none()
    }

    /// Sends a request and waits for its response.
    pub(super) async fn call<R: Request>(
        &self,
        request: &R,
        deadline: Instant,
    ) -> Result<R::Response, PeerError> {
        let mut sent = self.send(request, deadline).await?;
        match timeout_at(deadline, &mut sent.answer).await {
            Ok(answer) => self.read_answer::<R>(answer.ok()),
            Err(_elapsed) => Err(self.overdue::<R>(&sent)),
        }
    }

    /// Like [`call`](Self::call), on a connection that carries nothing else. `deadline` and
    /// `give_up` end only the wait for the first byte of the response. The rest may take as long as
    /// bytes arrive.
    pub(super) async fn transfer<R: Request>(
        &self,
        request: &R,
        deadline: Instant,
        give_up: impl Future<Output = ()>,
    ) -> Result<R::Response, PeerError> {
        let mut sent = self.send(request, deadline).await?;
        let reason = tokio::select! {
            answer = &mut sent.answer => return self.read_answer::<R>(answer.ok()),
            () = sleep_until(deadline) => None,
            () = give_up => Some("the first connection to that broker has ended".to_owned()),
        };
        let mut reads = sent.reads;
        while self.calls.reads() != reads {
            reads = self.calls.reads();
            if let Ok(answer) = timeout(STALLED_MAX, &mut sent.answer).await {
                return self.read_answer::<R>(answer.ok());
            }
        }
        Err(match reason {
            Some(reason) => {
                PeerError::Broken { peer: self.name.clone(), api: R::API.name(), reason }
            }
            None => self.overdue::<R>(&sent),
        })
    }

    /// Queues a request behind earlier ones.
    async fn send<R: Request>(&self, request: &R, deadline: Instant) -> Result<Sent, PeerError> {
        let began = Instant::now();
        let permit = timeout_at(deadline, Arc::clone(&self.in_flight).acquire_owned()).await;
        let Ok(Ok(permit)) = permit else {
            return Err(self.unsent("too many requests to it are in flight".to_owned()));
        };
        let (sender, answer) = oneshot::channel();
        let reads = self.calls.reads();
        let call = Call { answer: sender, _in_flight: permit };
        self.calls.send(request, Some(call), deadline).map_err(|reason| self.unsent(reason))?;
        Ok(Sent { answer, began, reads })
    }

    /// `answer` is `None` if the connection has ended.
    fn read_answer<R: Request>(
        &self,
        answer: Option<(ResponseHeader, Reader)>,
    ) -> Result<R::Response, PeerError> {
        let peer = self.name.clone();
        let api = R::API.name();
        let Some((header, body)) = answer else {
            let reason = self.calls.state.locked().closed.clone().unwrap_or_default();
            return Err(PeerError::Broken { peer, api, reason });
        };
        if let Some(error) = header.error {
            return Err(PeerError::Refused { peer, api, code: error.code, message: error.message });
        }
        let body = body.in_version(self.calls.peer.versions.of(R::API));
        decode_body(body).map_err(|error| PeerError::Broken {
            peer,
            api,
            reason: error.to_string(),
        })
    }

    fn overdue<R: Request>(&self, sent: &Sent) -> PeerError {
        let within = sent.began.elapsed();
        let has_had_ping = within > 2 * CHECK_INTERVAL + self.calls.ping_timeout();
        if has_had_ping && self.calls.reads() == sent.reads {
            // The broker or the network has failed, so the next call opens another connection.
            self.calls.abandon.notify_one();
        }
        PeerError::TimedOut { peer: self.name.clone(), api: R::API.name(), within }
    }

    fn unsent(&self, reason: String) -> PeerError {
        PeerError::Unreachable { peer: self.name.clone(), reason }
    }
}

impl Drop for PeerConnection {
    fn drop(&mut self) {
        self.calls.abandon.notify_one();
    }
}

impl Calls {
    fn reads(&self) -> u64 {
        self.state.locked().reads
    }

    fn ping_timeout(&self) -> Duration {
        PING_TIMEOUT + 2 * self.peer.round_trip
    }

    /// Numbers a request and queues it. Fails with the reason if the connection has ended.
    fn send<R: Request>(
        &self,
        request: &R,
        call: Option<Call>,
        deadline: Instant,
    ) -> Result<(), String> {
        let left = deadline.saturating_duration_since(Instant::now()).as_millis();
        let mut state = self.state.locked();
        if let Some(reason) = &state.closed {
            return Err(reason.clone());
        }
        state.correlation = state.correlation.wrapping_add(1);
        let header = RequestHeader {
            api: R::API.number(),
            version: self.peer.versions.of(R::API),
            correlation: state.correlation,
            timeout_ms: u32::try_from(left).unwrap_or(u32::MAX).max(1),
            tags: Tags::default(),
        };
        state.waiting.extend(call.map(|call| (header.correlation, call)));
        drop(state);
        // If the task has just ended, it has dropped the call, too, which the caller notices.
        let _ = self.requests.send(request_frame(&header, request));
        Ok(())
    }

    /// Passes a response to its call, if that still waits.
    fn answered(&self, header: ResponseHeader, body: Reader) {
        let call = self.state.locked().waiting.remove(&header.correlation);
        if let Some(call) = call {
            // The caller may have given up in the meantime.
            let _ = call.answer.send((header, body));
        }
    }

    /// Pings the other broker while nothing arrives, and returns if nothing arrives after a ping
    /// either. Counts checks and not time, so that a pause of this process is no silence of the
    /// other one.
    async fn until_silent(&self) {
        let mut reads = 0;
        let mut quiet = Duration::ZERO;
        let mut pinged = None;
        while pinged.is_none_or(|pinged: Duration| quiet < pinged + self.ping_timeout()) {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self.reads() != reads {
                reads = self.reads();
                quiet = Duration::ZERO;
                pinged = None;
                continue;
            }
            quiet += CHECK_INTERVAL;
            if pinged.is_none() && (quiet >= IDLE_MAX || !self.state.locked().waiting.is_empty()) {
                // Every broker answers this call from memory.
                let ping = ClusterCallRequest { body: ClusterCall::DescribeController.encode() };
                drop(self.send(&ping, None, Instant::now() + self.ping_timeout()));
                pinged = Some(quiet);
            }
        }
    }
}

impl Driver {
    /// Has the connection ping the other broker. Only for connections that carry small calls.
    pub(super) fn pinging(self) -> Self {
        Self { pings: true, ..self }
    }

    /// Sends and receives until the connection ends, then fails the calls that wait.
    pub(super) async fn run(self) {
        let Self { mut stream, frames, requests, calls, pings } = self;
        let (reader, writer) = stream.split();
        let silent = || "it did not answer in time".to_owned();
        let reason = tokio::select! {
            reason = receive(reader, frames, &calls) => reason,
            reason = send(writer, requests) => reason,
            () = calls.until_silent(), if pings => silent(),
            () = calls.abandon.notified() => silent(),
        };
        let mut state = calls.state.locked();
        state.closed = Some(reason);
        state.waiting.clear();
    }
}

async fn receive(mut reader: ReadHalf<'_>, mut frames: FrameReader, calls: &Calls) -> String {
    loop {
        match frames.next_frame() {
            Ok(Some(frame)) => match decode_response_header(frame) {
                Ok((header, body)) => calls.answered(header, body),
                Err(error) => return error.to_string(),
            },
            Ok(None) => match reader.read_buf(frames.buffer()).await {
                Ok(0) => return "it closed the connection".to_owned(),
                Ok(_) => calls.state.locked().reads += 1,
                Err(error) => return error.to_string(),
            },
            Err(error) => return error.to_string(),
        }
    }
}

async fn send(mut writer: WriteHalf<'_>, mut requests: mpsc::UnboundedReceiver<Chunks>) -> String {
    while let Some(request) = requests.recv().await {
        for chunk in request {
            if let Err(error) = writer.write_all(&chunk).await {
                return error.to_string();
            }
        }
        if let Err(error) = writer.flush().await {
            return error.to_string();
        }
    }
    "it is not used any more".to_owned()
}
