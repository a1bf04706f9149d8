//! Accepts connections, reads their handshakes, and moves each one to the runtime for its purpose.
//!
//! The runtime for *data* serves appends and reads; those for *control* and for the
//! coordinator never touch a log.
//! A sick broker shuts its gate (`client_gate.rs`), and then serves only control connections. Until
//! its handshake, a connection has a slot from which newer connections may evict it. On a listener
//! without logins, the time for the handshake begins with the first byte.
//!
//! Accepts as soon as the broker listens, so that other brokers can probe it. Clients wait until
//! the broker has started. Accepts on the runtime for control, so that a broker of a cluster still
//! answers probes and votes after it has noticed that a disk blocks all other threads.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use thalweg_config::TlsMode;
use thalweg_metrics::ConnectionMetrics;
use thalweg_protocol::native::Purpose;
use thalweg_runtime::transport::{PortListener, prepare};
use thalweg_service::api::Service;
use thalweg_storage::fs::Resource;
use thalweg_tls::Stream;
use tokio::net::TcpStream;

use super::capacity::admission::{Admitted, Refused};
use super::capacity::connection_slots::ConnectionSlot;
use super::capacity::limits::ConnectionLimits;
use super::closed::Closed;
use super::connection::Connection;
use super::handshake::{Greeting, Opened, greet};
use super::listener_context::ListenerContext;
use super::peers::accept_broker;

/// The pause after a failed accept, for example without free descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// Connections beyond the limits for clients that may send their first request.
pub(super) const SURPLUS_MAX: usize = 16;

/// The time for a connection beyond the limits for clients to send its first request.
const SURPLUS_HANDSHAKE_MAX: Duration = Duration::from_secs(1);

/// Accepts until the broker stops.
pub(super) async fn accept(socket: PortListener, listener: Arc<ListenerContext>) {
    loop {
        let accepted = tokio::select! {
            accepted = socket.accept() => accepted,
            () = listener.stop.cancelled() => return,
        };
        match accepted {
            Ok((stream, address)) => take(stream, address, &listener),
            Err(error) => {
                let lacking = Resource::of_descriptor_error(&error);
                let reason = lacking.map_or_else(|| error.to_string(), |it| it.to_string());
                if listener.log_limiter.is_new(&reason, listener.clock.now()) {
                    tracing::warn!("cannot accept a connection, and keeps trying: {reason}");
                }
                tokio::time::sleep(ACCEPT_RETRY).await;
            }
        }
    }
}

/// Starts the task of a new connection.
pub(super) fn take(stream: TcpStream, address: SocketAddr, listener: &Arc<ListenerContext>) {
    let counted = Counted::new(&listener.metrics, address.ip());
    // The limits for clients do not apply to brokers. Only the first request shows which of the two
    // it is, so even a connection beyond the limits may send one.
    let admitted = listener.limits.admission.admit(address.ip());
    let slots = if admitted.is_ok() { &listener.limits.handshakes } else { &listener.surplus };
    let slot = slots.occupy(address.ip());
    // The gate may be shut because no thread of the runtime for data is free.
    let is_shut = listener.is_gate_shut();
    let runtime = if is_shut { &listener.coordinator } else { &listener.data };
    let stream = stream.into_std();
    let context = Arc::clone(listener);
    let task = async move {
        match stream.and_then(TcpStream::from_std) {
            Ok(stream) => serve(stream, address, admitted, slot, is_shut, context, counted).await,
            Err(error) => report(&context, counted, &address, &Closed::Socket(error)),
        }
    };
    listener.connections.spawn("connection", runtime, task);
}

/// Counts a connection as open until it is dropped, then as closed, exactly once.
struct Counted {
    metrics: Arc<ConnectionMetrics>,
    host: IpAddr,
    reason: &'static str,
}

impl Counted {
    fn new(metrics: &Arc<ConnectionMetrics>, host: IpAddr) -> Self {
        metrics.accepted();
        // The reason if the task panics, or if a stop does not wait for it any longer.
        Self { metrics: Arc::clone(metrics), host, reason: "dropped" }
    }

    fn end(mut self, reason: &'static str) {
        self.reason = reason;
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.metrics.closed(self.reason);
    }
}

async fn serve(
    socket: TcpStream,
    address: SocketAddr,
    mut admitted: Result<Admitted, Refused>,
    slot: ConnectionSlot,
    is_shut: bool,
    listener: Arc<ListenerContext>,
    counted: Counted,
) {
    let handshake = listener.metrics.handshake();
    if let Err(error) = prepare(&socket, listener.limits.admission.open_connections()) {
        return report(&listener, counted, &address, &Closed::Socket(error));
    }
    let within = match admitted {
        Ok(_) => listener.limits.handshake_max,
        Err(_) => SURPLUS_HANDSHAKE_MAX.min(listener.limits.handshake_max),
    };
    let opening = async {
        if let Ok(admitted) = &mut admitted {
            tolerate_silence(&socket, admitted, &slot, &listener).await?;
        }
        greet(socket, address, within, &listener).await
    };
    let greeted = tokio::select! {
        greeted = opening => greeted,
        () = slot.evicted() => Err(Closed::MadeRoom),
        () = listener.stop.cancelled() => Err(Closed::Stopping),
    };
    drop((slot, handshake));
    let is_shut = is_shut || listener.is_gate_shut();
    // Boxed: a task is as large as its largest state, and connections before their handshake should
    // stay small.
    match (greeted, admitted) {
        (Ok((_, greeting)), _) if is_shut && !is_for_control(greeting.purpose) => {
            report(&listener, counted, &greeting.peer, &Closed::TurnedAway);
        }
        (Ok((stream, greeting)), admitted) if greeting.purpose.is_between_brokers() => {
            drop(admitted);
            Box::pin(serve_broker(stream, greeting, listener, counted)).await;
        }
        (Ok((stream, greeting)), Ok(admitted)) => {
            Box::pin(serve_client(stream, greeting, admitted, listener, counted)).await;
        }
        (Err(closed), Ok(_)) => report(&listener, counted, &address, &closed),
        (_, Err(refused)) => {
            log_refusal(&listener, address, refused);
            counted.end(refused.label());
        }
    }
}

/// On a listener without logins, waits for the first byte as long as for any request. Some clients
/// connect at their start, and send nothing before their first record.
async fn tolerate_silence(
    socket: &TcpStream,
    admitted: &mut Admitted,
    slot: &ConnectionSlot,
    listener: &ListenerContext,
) -> Result<(), Closed> {
    if !listener.logins.has_no_logins() || listener.tls.mode() == TlsMode::Mutual {
        return Ok(());
    }
    let silence_max = listener.limits.idle_max.max(listener.limits.handshake_max);
    let mut first_byte = [0];
    let waiting = tokio::time::timeout(silence_max, socket.peek(&mut first_byte));
    let waited = admitted.while_silent(waiting).await.map_err(Closed::EvictedSilent)?;
    waited.map_err(|_elapsed| Closed::Idle(silence_max))??;
    slot.renew();
    Ok(())
}

/// The client sees only a closed socket, so the log must name the setting.
fn log_refusal(listener: &ListenerContext, address: SocketAddr, refused: Refused) {
    if listener.log_limiter.permit_new(refused.label(), listener.clock.now()) {
        let setting = refused.setting();
        tracing::warn!(%address, reason = %refused, setting, "a limit refuses connections");
    } else {
        tracing::debug!(%address, reason = %refused, "connection refused");
    }
}

/// Serves a client once the broker has started.
async fn serve_client(
    stream: Stream,
    greeting: Greeting,
    admitted: Admitted,
    listener: Arc<ListenerContext>,
    counted: Counted,
) {
    let service = tokio::select! {
        biased;
        service = listener.clients.wait() => service,
        closed = closed_by_client(stream.socket()) => return report(&listener, counted, &greeting.peer, &closed),
        () = tokio::time::sleep(listener.limits.idle_max) => {
            return report(&listener, counted, &greeting.peer, &Closed::Idle(listener.limits.idle_max));
        }
        () = listener.stop.cancelled() => {
            return report(&listener, counted, &greeting.peer, &Closed::Stopping);
        }
    };
    let purpose = greeting.purpose;
    let opened = greeting.open(service, &listener, admitted);
    let service = Service::Client(Arc::clone(&service.services));
    let ready = Ready { opened, service, limits: Arc::clone(&listener.limits), purpose };
    run_for_purpose(stream, ready, listener, counted).await;
}

/// Serves another broker once it has authenticated itself.
async fn serve_broker(
    mut stream: Stream,
    greeting: Greeting,
    listener: Arc<ListenerContext>,
    counted: Counted,
) {
    let purpose = greeting.purpose;
    let peer = greeting.peer.clone();
    let limits = Arc::clone(listener.brokers.limits(purpose));
    let slot = limits.handshakes.occupy(peer.address.ip());
    let accepted = tokio::select! {
        accepted = accept_broker(&mut stream, greeting, &listener.brokers) => accepted,
        () = slot.evicted() => Err(Closed::MadeRoom),
        () = listener.stop.cancelled() => Err(Closed::Stopping),
    };
    drop(slot);
    let (opened, service) = match accepted {
        Ok(accepted) => accepted,
        Err(closed) => return report(&listener, counted, &peer, &closed),
    };
    run_for_purpose(stream, Ready { opened, service, limits, purpose }, listener, counted).await;
}

/// Whether a connection is served apart from the runtime for data, so that no log delays it.
const fn is_for_control(purpose: Purpose) -> bool {
    matches!(purpose, Purpose::Control | Purpose::Broker | Purpose::Joining)
}

async fn run_for_purpose(
    stream: Stream,
    ready: Ready,
    listener: Arc<ListenerContext>,
    counted: Counted,
) {
    if is_for_control(ready.purpose) {
        leave_data(stream, ready, listener, counted);
    } else {
        run(stream, ready, listener, counted).await;
    }
}

/// Waits until the client closes its connection before the broker has started.
async fn closed_by_client(socket: &TcpStream) -> Closed {
    match socket.peek(&mut [0]).await {
        Ok(0) => Closed::ByClient,
        // The client has already sent requests. Its end is seen after they are read.
        Ok(_) => std::future::pending().await,
        Err(error) => Closed::Socket(error),
    }
}

/// A connection that can be served.
struct Ready {
    opened: Opened,
    service: Service,
    limits: Arc<ConnectionLimits>,
    purpose: Purpose,
}

/// Serves a broker on the runtime for control, and a client on that of the coordinator: the size of
/// its requests must not delay heartbeats.
fn leave_data(stream: Stream, ready: Ready, listener: Arc<ListenerContext>, counted: Counted) {
    let stream = match stream.detach() {
        Ok(stream) => stream,
        Err(error) => {
            return report(&listener, counted, &ready.opened.peer, &Closed::Socket(error));
        }
    };
    let is_broker = ready.purpose.is_between_brokers();
    let runtime = if is_broker { listener.control.clone() } else { listener.coordinator.clone() };
    let connections = listener.connections.clone();
    let task = async move {
        match stream.attach() {
            Ok(stream) => run(stream, ready, listener, counted).await,
            Err(error) => report(&listener, counted, &ready.opened.peer, &Closed::Socket(error)),
        }
    };
    connections.spawn("connection", &runtime, task);
}

async fn run(stream: Stream, ready: Ready, listener: Arc<ListenerContext>, counted: Counted) {
    let Ready { opened, service, limits, purpose } = ready;
    let peer = opened.peer.clone();
    let channel = opened.channel.clone();
    let connection = Connection::new(stream, opened, service, limits, &listener);
    let is_gated = !is_for_control(purpose) && !purpose.is_between_brokers();
    let gate = listener.clients.get().filter(|_| is_gated).map(|service| &service.gate);
    let pass = gate.map(|gate| gate.pass(connection.socket()));
    // Only a client's connection ends with its certificate: brokers are authenticated by the
    // cluster secret.
    let is_rechecked = channel.has_certificate() && !purpose.is_between_brokers();
    let invalidated = async {
        if !is_rechecked {
            std::future::pending::<()>().await;
        }
        listener.tls.explain(&channel.until_invalid().await)
    };
    let closed = connection.serve(&listener.stop, invalidated).await;
    let closed =
        if pass.is_some_and(|pass| pass.is_revoked()) { Closed::TurnedAway } else { closed };
    report(&listener, counted, &peer, &closed);
}

fn report(
    listener: &ListenerContext,
    counted: Counted,
    peer: &dyn std::fmt::Display,
    closed: &Closed,
) {
    let host = counted.host;
    counted.end(closed.label());
    match closed {
        Closed::ByClient
        | Closed::Stopping
        | Closed::TurnedAway
        | Closed::OtherBroker(_)
        | Closed::Idle(_)
        | Closed::SessionEnded(_)
        | Closed::Socket(_) => {
            tracing::debug!(%peer, reason = %closed, "connection closed");
        }
        _ => {
            if let Closed::Protocol(frontend, _) = closed {
                listener.metrics.malformed(frontend.label());
            }
            let now = listener.clock.now();
            // With a wrong setting, the other side tries again several times a second.
            let is_new = match closed {
                Closed::NotAccepted(reason) => listener.log_limiter.is_new(reason, now),
                Closed::Tls(_) | Closed::Login(_) => {
                    listener.log_limiter.is_new(&format!("{host}: {closed}"), now)
                }
                _ => true,
            };
            if !is_new {
                tracing::debug!(%peer, reason = %closed, "connection closed");
            } else if let Some(suppressed) = listener.log_limiter.permit(now) {
                tracing::warn!(%peer, reason = %closed, suppressed, "connection closed");
            }
        }
    }
}
