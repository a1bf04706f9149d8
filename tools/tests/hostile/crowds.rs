//! Thousands of connections: how much memory each takes, that connections above the limit are
//! refused, and that clients without a handshake cannot keep others out.

use std::io;
use std::time::{Duration, Instant};

use rustix::process::{Resource, getrlimit, setrlimit};
use thalweg_harness::observe::Watch;
use thalweg_harness::raw::{BlockingConnection, greeting};
use thalweg_harness::{Broker, Metrics, number, runtime, say};
use thalweg_protocol::frame::HANDSHAKE_BYTES_MAX;
use thalweg_protocol::native::{AuthenticateRequest, DescribeTopicsRequest};

use super::generator::{request, sentinel};
use super::good;

/// The default number of connections. `CONNECTIONS` sets another.
const CONNECTIONS: u64 = 2_000;

/// The memory limit for a connection without a handshake.
const STRANGER_KIB_MAX: u64 = 16;

/// The memory limit for an idle connection.
const IDLE_KIB_MAX: u64 = 24;

const CLOSED: &str = "thalweg_connections_closed_total";

/// For tests that count connections exactly. The console's sampler opens its own after ten seconds.
const NO_CONSOLE: &str = "http_api=off";

/// The requested number of connections, reduced to what the file descriptor limit of this process
/// allows.
fn connections() -> usize {
    let wanted = number("CONNECTIONS").unwrap_or(CONNECTIONS);
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = limit.maximum;
    setrlimit(Resource::Nofile, limit).unwrap();
    // The rest is for log files and other open files of both processes.
    let allowed = limit.current.map_or(wanted, |files| files.saturating_sub(2_500));
    if allowed < wanted {
        say(&format!(
            "CROWDS: {allowed} connections instead of {wanted}: the system allows no more"
        ));
    }
    usize::try_from(wanted.min(allowed)).unwrap()
}

/// Starts a broker that accepts this many connections and waits long for their handshakes.
fn roomy(temp: &tempfile::TempDir, name: &str, count: usize) -> Broker {
    let settings = [
        format!("limits.connections_max={count}"),
        format!("limits.connections_per_address_max={count}"),
        format!("limits.handshakes_max={count}"),
        "limits.handshake_ms_max=5m".to_owned(),
        "storage.open_files_max=2000".to_owned(),
        NO_CONSOLE.to_owned(),
        "log.level=error".to_owned(),
    ];
    let settings: Vec<&str> = settings.iter().map(String::as_str).collect();
    Broker::start_set(&temp.path().join(name), &settings, &[])
}

fn counted(metrics: &Metrics, name: &str, wanted: usize) -> bool {
    metrics.sum(name, "") >= f64::from(u32::try_from(wanted).unwrap())
}

/// Opens this many connections and returns how much memory each added to the broker, in KiB.
fn cost_of_each(
    broker: &Broker,
    count: usize,
    figure: &str,
    open: impl Fn() -> io::Result<BlockingConnection>,
) -> (Vec<BlockingConnection>, u64) {
    // The first connections also allocate shared memory, such as thread stacks and tables.
    let mut held: Vec<BlockingConnection> = (0..50).map(|_| open().unwrap()).collect();
    broker.metrics_until("the first connections are there", |now| counted(now, figure, 50));
    let before_kib = broker.anonymous_kib().unwrap();
    held.extend((50..count).map(|_| open().unwrap()));
    broker.metrics_until("all connections are there", |now| counted(now, figure, count));
    let watch = Watch::start(broker);
    broker.metrics();
    let after_kib = watch.largest_kib().max(broker.anonymous_kib().unwrap());
    let added_kib = after_kib.saturating_sub(before_kib);
    (held, added_kib.div_ceil(u64::try_from(count - 50).unwrap()))
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn connection_without_handshake_uses_little_memory() {
    let temp = tempfile::tempdir().unwrap();
    let count = connections();
    let broker = roomy(&temp, "data", count);
    // The largest input allowed before the handshake, without its last byte.
    let mut largest = greeting()[..6].to_vec();
    let length = u32::try_from(HANDSHAKE_BYTES_MAX).unwrap();
    largest.extend(length.to_be_bytes());
    largest.resize(6 + 4 + HANDSHAKE_BYTES_MAX - 1, 0);
    let (held, each_kib) = cost_of_each(&broker, count, "thalweg_connections_in_handshake", || {
        let mut raw = BlockingConnection::connect(&broker.address)?;
        raw.send(&largest)?;
        Ok(raw)
    });
    let received = broker.metrics_until("the bytes have arrived", |now| {
        now.sum("thalweg_received_bytes_total", "")
            >= f64::from(u32::try_from(count * largest.len()).unwrap())
    });
    let each_kib = each_kib.max(
        broker.anonymous_kib().unwrap().saturating_sub(20_000) / u64::try_from(count).unwrap(),
    );
    assert!(received.sum("thalweg_connections", "") > 0.0);
    say(&format!(
        "CROWDS: {} connections without a handshake, each with {} bytes sent: {each_kib} KiB each",
        held.len(),
        largest.len()
    ));
    assert!(each_kib <= STRANGER_KIB_MAX, "{each_kib} KiB each");
}

/// A request that fills the receive buffer, with a small response.
fn large_request() -> Vec<u8> {
    let unknown = vec![b'x'; 60_000];
    request(1, &AuthenticateRequest { mechanism: "none".to_owned(), token: unknown.into() })
}

#[test]
#[ignore = "slow: runs real processes"]
fn thousands_of_idle_connections_are_held() {
    let temp = tempfile::tempdir().unwrap();
    let count = connections();
    let broker = roomy(&temp, "data", count);
    let asked = large_request();
    // Send a request on each connection first, because a buffer takes no memory until it is written
    // to.
    let open = || {
        let mut raw = BlockingConnection::greeted(&broker.address)?;
        raw.send(&asked)?;
        assert!(raw.answer()?.is_some(), "the connection was closed");
        Ok(raw)
    };
    let (mut held, each_kib) = cost_of_each(&broker, count, "thalweg_connections", open);
    say(&format!("CROWDS: {} idle connections, {each_kib} KiB each", held.len()));
    assert!(each_kib <= IDLE_KIB_MAX, "{each_kib} KiB each");

    let mut refused = BlockingConnection::connect(&broker.address).unwrap();
    refused.closed().unwrap();
    let metrics = broker.metrics();
    assert!(
        metrics.sum(CLOSED, "connections_max") >= 1.0,
        "the refusal was not counted with its reason"
    );

    // All other connections still work, and a closed one makes room for a new one.
    for raw in held.iter_mut().step_by(100) {
        raw.send(&sentinel()).unwrap();
        assert!(raw.answer().unwrap().is_some());
    }
    drop(held.pop());
    broker.metrics_until("the connection is closed", |now| now.sum(CLOSED, "\"client\"") >= 1.0);
    open().unwrap();
}

#[test]
fn refused_connections_are_logged_with_their_setting() {
    for setting in ["limits.connections_max", "limits.connections_per_address_max"] {
        let temp = tempfile::tempdir().unwrap();
        let limit = format!("{setting}=2");
        let broker = Broker::start_set(&temp.path().join("data"), &[&limit, NO_CONSOLE], &[]);
        let opened: Vec<_> =
            (0..12).filter_map(|_| BlockingConnection::greeted(&broker.address).ok()).collect();
        assert!(opened.len() <= 2);
        let message = "a limit refuses connections";
        broker.log_until(message);
        let log = broker.log();
        let lines: Vec<_> = log.lines().filter(|line| line.contains(message)).collect();
        assert!(matches!(lines[..], [line] if line.contains(setting)), "{log}");
    }
}

#[test]
fn refused_requests_are_logged_with_their_setting() {
    let temp = tempfile::tempdir().unwrap();
    let settings = ["limits.request_elements_max=1000", NO_CONSOLE];
    let broker = Broker::start_set(&temp.path().join("data"), &settings, &[]);
    let mut raw = BlockingConnection::greeted(&broker.address).unwrap();
    let names = Some(vec!["events".to_owned(); 1_001]);
    raw.send(&request(1, &DescribeTopicsRequest { names })).unwrap();
    assert!(raw.answer().unwrap().unwrap().error.is_some());
    broker.log_until("a limit refuses requests");
    assert!(broker.log().contains("limits.request_elements_max"));
}

#[test]
fn unfinished_handshakes_keep_no_client_out() {
    let temp = tempfile::tempdir().unwrap();
    // A client gives up before idle strangers are disconnected, so it must get in without waiting
    // for that.
    let settings = ["limits.handshakes_max=100", "limits.handshake_ms_max=5m", "log.level=error"];
    let broker = Broker::start_set(&temp.path().join("data"), &settings, &[]);
    let runtime = runtime();
    let mut slowest = Duration::ZERO;
    let mut strangers: Vec<BlockingConnection> = Vec::new();
    for _ in 0..20 {
        // Twice as many connections as may be in their handshake. Each sends the first byte of the
        // preface and nothing more.
        for _ in 0..200 {
            let mut raw = BlockingConnection::connect(&broker.address).unwrap();
            drop(raw.send(b"T"));
            strangers.push(raw);
        }
        let began = Instant::now();
        let client = good::client(&broker);
        runtime.block_on(client.admin().list_topics()).unwrap();
        slowest = slowest.max(began.elapsed());
        strangers.truncate(500);
    }
    let metrics = broker.metrics();
    let evicted = metrics.sum(CLOSED, "handshakes_max");
    say(&format!(
        "CROWDS: {evicted} strangers made room for others; a client took {} ms at most to come in",
        slowest.as_millis()
    ));
    assert!(evicted > 1_000.0, "vacuous: the limit of handshakes was never reached");
}

#[test]
fn silent_connections_keep_no_client_out() {
    for limit in ["connections_max", "connections_per_address_max", "handshakes_max"] {
        let temp = tempfile::tempdir().unwrap();
        let setting = format!("limits.{limit}=20");
        let settings = [&setting, "limits.handshake_ms_max=5m", NO_CONSOLE, "log.level=error"];
        let broker = Broker::start_set(&temp.path().join("data"), &settings, &[]);
        let mut earlier = BlockingConnection::greeted(&broker.address).unwrap();
        let connect = |_| BlockingConnection::connect(&broker.address).unwrap();
        let _silent: Vec<_> = (0..50).map(connect).collect();
        broker.metrics_until("all places are taken", |now| now.sum(CLOSED, limit) >= 30.0);
        runtime().block_on(good::client(&broker).admin().list_topics()).unwrap();
        earlier.send(&sentinel()).unwrap();
        assert!(earlier.answer().unwrap().is_some(), "{limit} has evicted a client");
    }
}

#[test]
fn connection_with_half_a_frame_is_closed() {
    let temp = tempfile::tempdir().unwrap();
    let settings = ["limits.slow_reader_ms_max=300ms", NO_CONSOLE];
    let broker = Broker::start_set(&temp.path().join("data"), &settings, &[]);
    let mut raw = BlockingConnection::greeted(&broker.address).unwrap();
    raw.send(&[0, 0, 1, 0, 7]).unwrap();
    raw.closed().unwrap();
    broker.metrics_until("it is counted", |now| {
        now.sum(CLOSED, "slow_frame") >= 1.0 && now.sum("thalweg_connections", "") < 1.0
    });
    broker.log_until("the rest of a frame did not arrive");
    broker.log_until("suppressed=0");
}
