//! Sends plain HTTP over a real socket, so that no client library hides the bytes.

use std::net::SocketAddr;

use axum::extract::ConnectInfo;
use thalweg_config::BrokerConfig;
use thalweg_runtime::SystemClock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::*;

struct Server {
    address: SocketAddr,
    readiness: Readiness,
    metrics: Arc<Metrics>,
    stop: CancellationToken,
    serving: tokio::task::JoinHandle<()>,
}

impl Server {
    async fn start() -> Self {
        Self::start_within(IDLE_MAX).await
    }

    async fn start_within(idle_max: Duration) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let readiness = Readiness::new();
        let metrics = Metrics::new(&BrokerConfig::default());
        let stop = CancellationToken::new();
        let sources = AdminSources::new(readiness.clone(), Arc::clone(&metrics), Arc::default());
        let tls = TlsAcceptor::off(Arc::new(SystemClock::new()), Arc::clone(&metrics.security));
        let access =
            HttpAccess::new(&BrokerConfig::default(), [127, 0, 0, 1].into(), Arc::default());
        let serving = tokio::spawn(serve_within(
            listener.into(),
            tls,
            access,
            sources,
            stop.clone(),
            idle_max,
        ));
        Self { address, readiness, metrics, stop, serving }
    }

    /// Returns the head and the body of the response.
    async fn ask(&self, path: &str, headers: &str) -> (String, String) {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        (head.to_owned(), body.to_owned())
    }
}

fn status(head: &str) -> &str {
    head.split(' ').nth(1).unwrap()
}

#[tokio::test]
async fn broker_is_alive_at_once_and_ready_without_reasons_against() {
    let server = Server::start().await;
    server.readiness.not_ready("start", "the broker is starting");
    assert_eq!(server.ask("/healthz", "").await.1, "alive\n");
    let (head, body) = server.ask("/readyz", "").await;
    assert_eq!(
        (status(&head), body.as_str()),
        ("503", "not ready\nstart: the broker is starting\n")
    );

    server.readiness.not_ready("log directory /data", "offline: a sync failed");
    server.readiness.ready("start");
    let (head, body) = server.ask("/readyz", "").await;
    let expected = "not ready\nlog directory /data: offline: a sync failed\n";
    assert_eq!((status(&head), body.as_str()), ("503", expected));

    server.readiness.ready("log directory /data");
    let (head, body) = server.ask("/readyz", "").await;
    assert_eq!((status(&head), body.as_str()), ("200", "ready\n"));
}

#[tokio::test]
async fn readiness_as_json() {
    let server = Server::start().await;
    server.readiness.not_ready("start", "the broker is starting");
    let json = r#"{"ready":false,"reasons":[{"part":"start","reason":"the broker is starting"}]}"#;
    for (path, headers) in
        [("/readyz?format=json", ""), ("/readyz", "Accept: application/json\r\n")]
    {
        let (head, body) = server.ask(path, headers).await;
        assert_eq!((status(&head), body.as_str()), ("503", json));
        assert!(head.to_lowercase().contains("content-type: application/json"), "{head}");
    }
    server.readiness.ready("start");
    let (head, body) = server.ask("/readyz?format=json", "").await;
    assert_eq!((status(&head), body.as_str()), ("200", r#"{"ready":true,"reasons":[]}"#));
}

#[tokio::test]
async fn starting_broker_does_not_say_that_it_can_stop() {
    let server = Server::start().await;
    let (head, body) = server.ask("/can-stop", "").await;
    let expected = "cannot stop\nproblem: this broker has not finished its start\n";
    assert_eq!((status(&head), body.as_str()), ("503", expected));
    let (_, body) = server.ask("/can-stop?format=json", "").await;
    assert!(body.starts_with(r#"{"ok":false,"problems":[{"code":"starting""#), "{body}");
}

#[tokio::test]
async fn metrics_have_content_type_of_prometheus() {
    let server = Server::start().await;
    server.readiness.not_ready("start", "the broker is starting");
    server.metrics.connections.accepted();
    let (head, body) = server.ask("/metrics", "").await;
    assert_eq!(status(&head), "200");
    assert!(head.contains("text/plain; version=0.0.4"), "{head}");
    assert!(body.contains("thalweg_connections 1\n") && body.contains("thalweg_ready 0\n"));
    server.readiness.ready("start");
    assert!(server.ask("/metrics", "").await.1.contains("thalweg_ready 1\n"));
}

#[tokio::test]
async fn unknown_path_lists_known_ones() {
    let server = Server::start().await;
    let (head, body) = server.ask("/", "").await;
    assert_eq!(status(&head), "404");
    assert!(body.contains("/healthz, /readyz and /metrics"), "{body}");
}

#[tokio::test]
async fn stops_despite_open_connection() {
    let server = Server::start().await;
    let mut idle = TcpStream::connect(server.address).await.unwrap();
    idle.write_all(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let mut first = [0; 15];
    idle.read_exact(&mut first).await.unwrap();
    assert_eq!(&first, b"HTTP/1.1 200 OK");
    server.stop.cancel();
    server.serving.await.unwrap();
    assert!(TcpStream::connect(server.address).await.is_err());
}

#[tokio::test]
async fn idle_connection_is_closed() {
    let server = Server::start_within(Duration::from_millis(20)).await;
    let mut slow = TcpStream::connect(server.address).await.unwrap();
    slow.write_all(b"GET /healthz HT").await.unwrap();
    let mut answer = Vec::new();
    // Ends when the server closes the connection, with or without a reset.
    let closed = tokio::time::timeout(Duration::from_secs(20), slow.read_to_end(&mut answer));
    let _ = closed.await.expect("it is still open");
    assert!(!answer.starts_with(b"HTTP/1.1 200"));
}

#[tokio::test]
async fn head_that_keeps_growing_is_closed() {
    let server = Server::start_within(Duration::from_millis(200)).await;
    let growing = "GET /healthz HTTP/1.1\r\nX-Slow: ";
    for earlier in ["", "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"] {
        let mut slow = TcpStream::connect(server.address).await.unwrap();
        slow.write_all(format!("{earlier}{growing}").as_bytes()).await.unwrap();
        let closed = tokio::time::timeout(Duration::from_secs(20), async {
            while slow.write_all(b"x").await.is_ok() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        });
        closed.await.expect("it is still open");
    }
}

/// 64 connections that send a byte now and then must not keep out others.
#[tokio::test]
async fn slow_clients_keep_nobody_out() {
    let server = Server::start().await;
    let mut strangers = Vec::new();
    for _ in 0..200 {
        let mut stranger = TcpStream::connect(server.address).await.unwrap();
        stranger.write_all(b"G").await.unwrap();
        strangers.push(stranger);
    }
    let asked = tokio::time::timeout(Duration::from_secs(20), server.ask("/healthz", ""));
    assert_eq!(asked.await.expect("nobody answers").1, "alive\n");
}

#[tokio::test]
async fn connection_is_not_idle_while_the_broker_is_busy() {
    let idle_max = Duration::from_millis(100);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
    let metrics = Metrics::new(&BrokerConfig::default());
    let tls = TlsAcceptor::off(Arc::new(SystemClock::new()), Arc::clone(&metrics.security));
    let slow = move |ConnectInfo(peer): ConnectInfo<HttpPeer>| async move {
        peer.while_busy(tokio::time::sleep(idle_max * 7 / 2)).await;
        "done"
    };
    let router = Router::new().route("/", get(slow));
    let router = router.into_make_service_with_connect_info::<HttpPeer>();
    let guarded = Guarded::new(listener.into(), tls, idle_max, 0);
    tokio::spawn(axum::serve(guarded, router).into_future());
    // The read ends because the connection is idle after the response.
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.ends_with("done"), "{answer:?}");
}

#[tokio::test]
async fn accepted_socket_sends_without_delay() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let _client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let (socket, address) = listener.accept().await.unwrap();
    let socket = socket.into_std().unwrap();
    let observed = socket.try_clone().unwrap();
    assert!(!observed.nodelay().unwrap());
    let metrics = Metrics::new(&BrokerConfig::default());
    let tls = TlsAcceptor::off(Arc::new(SystemClock::new()), Arc::clone(&metrics.security));
    let guarded = Guarded::new(listener.into(), tls, IDLE_MAX, 0);
    let _watched = guarded.watch(TcpStream::from_std(socket).unwrap(), address);
    assert!(observed.nodelay().unwrap());
}

#[tokio::test]
async fn pool_keeps_its_connections() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let metrics = Metrics::new(&BrokerConfig::default());
    let tls = TlsAcceptor::off(Arc::new(SystemClock::new()), Arc::clone(&metrics.security));
    let guarded = Guarded::new(listener.into(), tls, Duration::from_hours(1), 36);
    let router = Router::new().route("/", get(alive));
    tokio::spawn(axum::serve(guarded, router).into_future());
    let mut pool = Vec::new();
    for _ in 0..100 {
        pool.push(TcpStream::connect(address).await.unwrap());
    }
    // The newest first: its response shows that all are accepted.
    for stream in pool.iter_mut().rev() {
        stream.write_all(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n").await.unwrap();
        let mut first = [0; 15];
        stream.read_exact(&mut first).await.unwrap();
        assert_eq!(&first, b"HTTP/1.1 200 OK");
    }
}
