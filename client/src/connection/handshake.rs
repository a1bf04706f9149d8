//! Opens a connection: socket, TLS, preface, handshake and login; then starts its task.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{
    Api, ApiRange, HandshakeRequest, HandshakeResponse, PREFACE, Purpose,
};
use thalweg_tls::{Stream, connect_first};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout_at;

use super::Connection;
use super::io::{QUEUED_MAX, Task};
use super::login::log_in;
use super::opening::{Opening, opening_frame};
use super::renewal::Renewal;
use super::socket::set_options;
use crate::auth::Credentials;
use crate::clock::{millis, now};
use crate::config::ClientOptions;
use crate::connection_events::ConnectionEvents;
use crate::error::{CallError, SecurityProblem};

/// Connects, performs the handshake, logs in and starts the task, all within `connect_timeout`.
pub(crate) async fn open(
    address: &Arc<str>,
    purpose: Purpose,
    options: &ClientOptions,
) -> Result<Connection, CallError> {
    let deadline = now() + options.connect_timeout;
    // Boxed, because TLS and the login make this future large.
    let opening = Box::pin(async {
        if let Some(dialer) = &options.dialer {
            let stream = dialer.dial(address).await.map_err(|error| refused(address, &error))?;
            return open_on(stream, address, purpose, options).await;
        }
        let candidates =
            lookup_host(address.as_ref()).await.map_err(|error| refused(address, &error))?;
        let opened = open_first(candidates.collect(), address, purpose, options).await;
        if let (Err(error), Some(tls)) = (&opened, &options.tls)
            && let Some(SecurityProblem::UnknownCa | SecurityProblem::ClientCertificate) =
                error.security_problem()
        {
            tls.reload().await;
        }
        opened
    });
    let has_provider = matches!(options.credentials, Some(Credentials::Token(_)));
    let silent = if has_provider { " from the broker or the token provider" } else { "" };
    match timeout_at(deadline, opening).await {
        Ok(opened) => opened,
        Err(_) => Err(CallError::Connect {
            address: address.to_string(),
            reason: format!("no response within {} ms{silent}", millis(options.connect_timeout)),
        }),
    }
}

/// Connects to the first working address of a name.
async fn open_first(
    candidates: Vec<SocketAddr>,
    address: &Arc<str>,
    purpose: Purpose,
    options: &ClientOptions,
) -> Result<Connection, CallError> {
    let open = |candidate| open_at(candidate, address, purpose, options);
    let is_final = |error: &CallError| matches!(error, CallError::Security { .. });
    connect_first(candidates, open, is_final).await.unwrap_or_else(|| {
        let reason = "the name has no address".to_owned();
        Err(CallError::Connect { address: address.to_string(), reason })
    })
}

async fn open_at(
    candidate: SocketAddr,
    address: &Arc<str>,
    purpose: Purpose,
    options: &ClientOptions,
) -> Result<Connection, CallError> {
    let socket = TcpStream::connect(candidate).await.map_err(|error| refused(address, &error))?;
    let stream = match &options.tls {
        Some(tls) => tls.connect(address, socket).await?,
        None => Stream::plain(socket),
    };
    open_on(stream, address, purpose, options).await
}

async fn open_on(
    stream: Stream,
    address: &Arc<str>,
    purpose: Purpose,
    options: &ClientOptions,
) -> Result<Connection, CallError> {
    let socket = stream.socket();
    set_options(socket, options.request_timeout).map_err(|error| refused(address, &error))?;
    let is_loopback = socket.peer_addr().is_ok_and(|peer| peer.ip().to_canonical().is_loopback());
    let is_private = stream.is_encrypted() || is_loopback;
    let mut opening = Opening::new(address, stream);
    let asked_at = now();
    let hello = shake_hands(&mut opening, purpose, options).await?;
    let round_trip = now() - asked_at;
    let renewal = log_in(&mut opening, &hello, is_private, options).await?;
    opening.frames.set_bytes_max(options.response_bytes_max);
    Ok(start(opening, renewal, address, hello, round_trip, &options.events))
}

fn refused(address: &Arc<str>, error: &io::Error) -> CallError {
    CallError::Connect { address: address.to_string(), reason: error.to_string() }
}

async fn shake_hands(
    opening: &mut Opening<'_>,
    purpose: Purpose,
    options: &ClientOptions,
) -> Result<HandshakeResponse, CallError> {
    let request = HandshakeRequest {
        client_name: options.client_name.clone(),
        client_version: concat!("thalweg-client/", env!("CARGO_PKG_VERSION")).to_owned(),
        purpose,
        features: Vec::new(),
    };
    let frame = opening_frame(&request, millis(options.connect_timeout)).concat();
    let (header, body) = opening.exchange(&[&PREFACE[..], &frame[..]].concat()).await?;
    match header.error {
        Some(error) if error.code == ErrorCode::TlsRequired => Err(opening.tls_required()),
        Some(error) => Err(opening.failed(format!("{error} ({})", error.code))),
        None => opening.decode(body).and_then(|hello| check_release(opening.address, hello)),
    }
}

/// Refuses a broker that offers a request only in versions that this client has dropped.
fn check_release(address: &str, hello: HandshakeResponse) -> Result<HandshakeResponse, CallError> {
    let is_dropped = |offered: &ApiRange| {
        let api = Api::from_number(offered.api);
        api.is_some_and(|api| offered.version_max < api.range().version_min)
    };
    if hello.apis.iter().any(is_dropped) {
        let release = hello.broker_version;
        return Err(CallError::BrokerTooOld { address: address.to_owned(), release });
    }
    Ok(hello)
}

fn start(
    opening: Opening<'_>,
    renewal: Option<Renewal>,
    address: &Arc<str>,
    hello: HandshakeResponse,
    round_trip: Duration,
    events: &ConnectionEvents,
) -> Connection {
    // A broker that reports a limit of zero must not block the client.
    let in_flight_max = usize::try_from(hello.requests_in_flight_max)
        .unwrap_or(usize::MAX)
        .clamp(1, REQUESTS_IN_FLIGHT_MAX);
    let (sender, receiver) = mpsc::channel(QUEUED_MAX);
    let ended = Arc::new(AtomicBool::new(false));
    let task = Task::new(
        opening.frames,
        renewal,
        address.clone(),
        receiver,
        in_flight_max,
        ended.clone(),
        events.clone(),
    );
    tokio::spawn(task.run(opening.stream));
    Connection {
        address: address.clone(),
        hello,
        round_trip,
        outgoing: sender,
        permits: Arc::new(Semaphore::new(in_flight_max)),
        in_flight_max,
        correlation: AtomicU32::new(1),
        ended,
    }
}

/// More requests in flight would only queue in the broker.
const REQUESTS_IN_FLIGHT_MAX: usize = 1024;

#[cfg(test)]
mod tests {
    use thalweg_protocol::frame::response_frame;
    use thalweg_protocol::native::ResponseHeader;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::super::hello;
    use super::*;

    /// Accepts one client, like a broker.
    async fn answer(listener: TcpListener) {
        let (mut stream, _) = listener.accept().await.unwrap();
        let header = ResponseHeader::ok(0);
        for chunk in response_frame(&header, Some(&hello())) {
            stream.write_all(&chunk).await.unwrap();
        }
        std::future::pending::<()>().await;
    }

    /// Regression: a name whose first address did not respond could not be reached.
    #[tokio::test]
    async fn silent_address_does_not_hide_the_next() {
        let bind = || TcpListener::bind("127.0.0.1:0");
        // The kernel accepts the connection, but nothing responds.
        let silent = bind().await.unwrap();
        let alive = bind().await.unwrap();
        let refusing = bind().await.unwrap().local_addr().unwrap();
        let candidates = vec![refusing, silent.local_addr().unwrap(), alive.local_addr().unwrap()];
        tokio::spawn(answer(alive));
        let name = "broker.example:9092".into();
        let options = ClientOptions::default();
        let opened = open_first(candidates, &name, Purpose::Control, &options).await;
        assert!(opened.is_ok(), "{opened:?}");
        let refused = open_first(vec![refusing], &name, Purpose::Control, &options).await;
        assert!(matches!(refused, Err(CallError::Connect { .. })), "{refused:?}");
    }
}
