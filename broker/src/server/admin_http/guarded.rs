//! Accepts a bounded number of HTTP connections, and closes those that are idle.
//!
//! Each connection has a *connection slot*. When all slots are taken, a new connection evicts an
//! older connection. Requests to the HTTP API *vacate* their slots, because `permits.rs` limits
//! them instead.
//!
//! Without these limits, clients that send a byte now and then could occupy all connections and
//! keep out health checks. The handshake of TLS runs in the task of its connection, under the same
//! limits.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::extract::Request;
use axum::extract::connect_info::{ConnectInfo, Connected};
use axum::middleware::Next;
use axum::response::Response;
use axum::serve::IncomingStream;
use futures_util::future::BoxFuture;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_runtime::transport::PortListener;
use thalweg_runtime::{Clock, SystemClock};
use thalweg_safeguards::MutexExt;
use thalweg_tls::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep};

use super::permits::WaitPermit;
use crate::server::capacity::connection_slots::{ConnectionSlot, ConnectionSlots, Vacated};
use crate::server::closed::Closed;
use crate::server::tls::{Channel, TlsAcceptor};

/// The slots that every port has, however few descriptors there are.
const SLOTS_MIN: usize = 64;

/// The pause after a failed accept, for example without free descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Accepts connections and closes those that are idle or evicted.
pub(super) struct Guarded {
    listener: PortListener,
    tls: TlsAcceptor,
    slots: Arc<ConnectionSlots>,
    idle_max: Duration,
    clock: SystemClock,
    log_limiter: Arc<LogRateLimiter>,
}

impl Guarded {
    /// Closes connections on which no byte moves for `idle_max`. Each of the `pool_descriptors`
    /// adds a slot.
    pub(super) fn new(
        listener: PortListener,
        tls: TlsAcceptor,
        idle_max: Duration,
        pool_descriptors: usize,
    ) -> Self {
        let slots = ConnectionSlots::new(SLOTS_MIN + pool_descriptors);
        let clock = SystemClock::new();
        Self { listener, tls, slots, idle_max, clock, log_limiter: Arc::default() }
    }

    pub(super) fn watch(&self, socket: TcpStream, address: SocketAddr) -> Watched {
        // With Nagle's algorithm, the end of a streamed response waits 40 ms for the client's
        // delayed acknowledgement. A socket that refuses the option is closed already.
        drop(socket.set_nodelay(true));
        let slot = Arc::new(self.slots.occupy(address.ip()));
        let tls = self.tls.clone();
        let clock = self.clock;
        let limiter = Arc::clone(&self.log_limiter);
        let opening = async move {
            let accepted = tls.accept(socket).await;
            if let Err(Closed::Tls(reason)) = &accepted
                && let Some(suppressed) = limiter.permit(clock.now())
            {
                tracing::warn!(peer = %address, %reason, suppressed, "HTTP connection closed");
            }
            accepted.ok()
        };
        let own = Arc::clone(&slot);
        Watched {
            state: State::Opening(Box::pin(opening)),
            idle: Box::pin(tokio::time::sleep(self.idle_max)),
            idle_max: self.idle_max,
            has_request_begun: false,
            peer: HttpPeer {
                address,
                slot,
                channel: Arc::default(),
                is_busy: Arc::default(),
                wait_permit: WaitPermit::default(),
                vacated: Arc::default(),
            },
            revoked: Box::pin(async move { own.evicted().await }),
        }
    }
}

impl axum::serve::Listener for Guarded {
    type Io = Watched;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Watched, SocketAddr) {
        loop {
            match self.listener.accept().await {
                Ok((socket, address)) => {
                    let watched = self.watch(socket, address);
                    // Let earlier connections read their requests first: that protects them from
                    // eviction.
                    tokio::task::yield_now().await;
                    return (watched, address);
                }
                Err(error) => {
                    let is_new = self.log_limiter.is_new_fault("accept", &error, self.clock.now());
                    thalweg_runtime::warn_or_debug!(is_new, %error, "cannot accept an HTTP connection; trying again");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

/// A connection that fails when no byte moves for `idle_max`, when the head of a request takes
/// longer than that, when it is evicted, or when its client's certificate is no longer valid.
pub(super) struct Watched {
    state: State,
    idle: Pin<Box<Sleep>>,
    idle_max: Duration,
    /// Set from the first byte of a request until its response begins.
    has_request_begun: bool,
    peer: HttpPeer,
    revoked: BoxFuture<'static, ()>,
}

enum State {
    /// Before the first byte, or in the handshake of TLS.
    Opening(BoxFuture<'static, Option<(Stream, Channel)>>),
    Open(Stream),
    Failed,
}

impl Watched {
    /// Polls `transfer` once the stream is open, until the deadline or the revocation.
    fn transfer<T>(
        &mut self,
        task: &mut Context<'_>,
        transfer: impl FnOnce(Pin<&mut Stream>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let State::Opening(opening) = &mut self.state
            && let Poll::Ready(opened) = opening.as_mut().poll(task)
        {
            self.state =
                opened.map_or(State::Failed, |(stream, channel)| self.open(stream, channel));
        }
        // Before the transfer, which a client that keeps sending never leaves pending.
        if !matches!(self.state, State::Failed) && self.revoked.as_mut().poll(task).is_ready() {
            self.state = State::Failed;
        }
        let moved = match &mut self.state {
            State::Opening(_) => Poll::Pending,
            State::Open(stream) => transfer(Pin::new(stream), task),
            State::Failed => Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into())),
        };
        if moved.is_ready() {
            return moved;
        }
        loop {
            ready!(self.idle.as_mut().poll(task));
            if !self.peer.is_busy.load(Ordering::Relaxed) {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            self.postpone_deadline();
        }
    }

    fn open(&mut self, stream: Stream, channel: Channel) -> State {
        let channel = self.peer.channel.get_or_init(|| channel).clone();
        let slot = Arc::clone(&self.peer.slot);
        self.revoked = Box::pin(async move {
            tokio::select! {
                () = slot.evicted() => {}
                _ = channel.until_invalid() => {}
            }
        });
        State::Open(stream)
    }

    fn postpone_deadline(&mut self) {
        self.idle.as_mut().reset(Instant::now() + self.idle_max);
    }
}

/// The connection of a request.
#[derive(Clone, Debug)]
pub(super) struct HttpPeer {
    pub(super) address: SocketAddr,
    slot: Arc<ConnectionSlot>,
    /// Set before the first request is read.
    channel: Arc<OnceLock<Channel>>,
    /// Set while the client waits for the broker.
    is_busy: Arc<AtomicBool>,
    /// Held by the connection of a queue's worker from its first wait for jobs.
    pub(super) wait_permit: WaitPermit,
    /// Keeps a connection with that permit out of the slots between its requests.
    vacated: Arc<Mutex<Option<Vacated>>>,
}

impl HttpPeer {
    pub(super) fn channel(&self) -> Channel {
        self.channel.get().cloned().unwrap_or_default()
    }

    /// Keeps the connection from counting as idle during `work`, whose waits need their own
    /// deadlines. Otherwise a slow publication would lose the response that says which records are
    /// stored.
    pub(super) async fn while_busy<T>(&self, work: impl Future<Output = T>) -> T {
        self.is_busy.store(true, Ordering::Relaxed);
        let result = work.await;
        self.is_busy.store(false, Ordering::Relaxed);
        result
    }

    pub(super) fn vacate_slot(&self) -> Vacated {
        self.vacated.locked().take().unwrap_or_else(|| self.slot.vacate())
    }

    /// Keeps the slot vacated if the connection has the permit of a worker, and otherwise returns
    /// the guard.
    pub(super) fn stay_out_if_permitted(&self, vacated: Vacated) -> Option<Vacated> {
        if !self.wait_permit.is_held() {
            return Some(vacated);
        }
        *self.vacated.locked() = Some(vacated);
        None
    }
}

impl Connected<IncomingStream<'_, Guarded>> for HttpPeer {
    fn connect_info(stream: IncomingStream<'_, Guarded>) -> Self {
        stream.io().peer.clone()
    }
}

/// Protects the connection from eviction while its request is handled.
pub(super) async fn protect_slot(
    ConnectInfo(peer): ConnectInfo<HttpPeer>,
    request: Request,
    next: Next,
) -> Response {
    let _guard = peer.slot.protect();
    next.run(request).await
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = ready!(self.transfer(task, |stream, task| stream.poll_read(task, buffer)));
        // Only the first bytes count, or a head could grow for ever. A body has the deadline of its
        // handler.
        if !self.has_request_begun {
            self.has_request_begun = true;
            self.postpone_deadline();
        }
        Poll::Ready(result)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = ready!(self.transfer(task, |stream, task| stream.poll_write(task, bytes)));
        self.has_request_begun = false;
        self.postpone_deadline();
        Poll::Ready(result)
    }

    fn poll_flush(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Nothing is written before the first request. Only a read may end the opening, or nothing
        // would wake that read.
        if !matches!(self.state, State::Open(_)) {
            return Poll::Ready(Ok(()));
        }
        self.transfer(task, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !matches!(self.state, State::Open(_)) {
            return Poll::Ready(Ok(()));
        }
        self.transfer(task, AsyncWrite::poll_shutdown)
    }
}
