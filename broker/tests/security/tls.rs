//! TLS on listeners and on HTTP: each mode with each kind of client, the bytes of large responses,
//! and changes of the key files.

use std::time::{Duration, UNIX_EPOCH};

use thalweg_client::NewTopic;
use thalweg_config::{Address, BrokerConfig, TlsMode};
use thalweg_harness::http::Http;
use thalweg_harness::raw::Connection;
use thalweg_harness::{CapturedLog, until, until_async, within};
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic};
use thalweg_protocol::kafka::request_frame;
use thalweg_protocol::native::{MetadataRequest, Purpose};
use thalweg_protocol::{ErrorCode, Offset, PartitionIndex};
use thalweg_runtime::{Clock, SystemClock};
use thalweg_test::internal::cluster::{Cluster, publish_value, start};
use thalweg_tls::Cause;
use thalweg_tls::issuing::{Authority, Pem, always};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::security::sockets::{HOST, SocketKeys, cause, connect_tls, tls_config};

/// Starts one broker, and returns it with its address.
fn broker(change: impl FnOnce(BrokerConfig) -> BrokerConfig) -> (Cluster, Address) {
    let mut cluster = Cluster::start(0);
    cluster.start_with(1, change(cluster.config(1)));
    let address = cluster.address(1);
    (cluster, address)
}

/// Opens a native connection with TLS, up to the response to its handshake.
async fn open(at: &Address, ca: &Authority, own: Option<&Pem>) -> Result<Connection, Cause> {
    let mut raw = connect_tls(at, ca, own).await?;
    raw.handshake(Purpose::Control).await.map_err(cause)?.unwrap();
    Ok(raw)
}

async fn is_served(raw: &mut Connection) -> bool {
    raw.try_native(&MetadataRequest { names: None, ids: Vec::new() })
        .await
        .is_ok_and(|response| response.is_ok())
}

fn from_start(topic: String) -> FetchTopic {
    let partition = FetchPartition {
        partition: PartitionIndex::new(0),
        fetch_offset: Offset::new(0),
        partition_max_bytes: i32::MAX,
        ..Default::default()
    };
    FetchTopic { topic, partitions: vec![partition], ..Default::default() }
}

async fn logged(log: &CapturedLog, parts: &[&str]) {
    until(&format!("a line with {parts:?}"), || log.has_line(parts)).await;
}

#[tokio::test]
async fn each_mode_admits_its_clients() {
    use Cause::{CertificateRequired, NotTls, Rejected};
    let keys = SocketKeys::new();
    let other = Authority::new("other CA", always()).unwrap();
    let own = keys.ca.issue_client("alice", always()).unwrap();
    let foreign = other.issue_client("alice", always()).unwrap();
    let needs_tls = Some(ErrorCode::TlsRequired);
    for (mode, plain, with_tls) in [
        (TlsMode::Off, None, [Some(NotTls); 3]),
        (TlsMode::Optional, None, [None, None, Some(Rejected)]),
        (TlsMode::Required, needs_tls, [None, None, Some(Rejected)]),
        (TlsMode::Mutual, needs_tls, [Some(CertificateRequired), None, Some(Rejected)]),
    ] {
        let (_broker, at) =
            broker(|it| if mode == TlsMode::Off { it } else { keys.secure(it, mode) });
        for purpose in [Purpose::Data, Purpose::Broker] {
            let response =
                Connection::connect(&at.to_string()).await.handshake(purpose).await.unwrap();
            assert_eq!(response.err().map(|error| error.code), plain, "{mode}");
        }
        for (own, expected) in [None, Some(&own), Some(&foreign)].into_iter().zip(with_tls) {
            assert_eq!(open(&at, &keys.ca, own).await.err(), expected, "{mode}");
        }
    }
}

#[tokio::test]
async fn log_names_the_setting_that_helps() {
    let log = CapturedLog::of_process();
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|it| keys.secure(it, TlsMode::Mutual));
    let mut kafka = Connection::connect(&at.to_string()).await;
    let request = request_frame(0, 1, Some("plain"), &ApiVersionsRequest::default());
    kafka.write(&request.concat()).await.unwrap();
    kafka.closed().await;
    logged(&log, &[&kafka.name(), "security.protocol=SSL"]).await;
    let mut anonymous = connect_tls(&at, &keys.ca, None).await.unwrap();
    let name = anonymous.name();
    anonymous.handshake(Purpose::Data).await.unwrap_err();
    logged(&log, &[&name, "sent no certificate", "tls.mode"]).await;
}

#[tokio::test]
async fn client_that_keeps_trying_causes_one_warning() {
    let log = CapturedLog::of_process();
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|it| keys.secure(it, TlsMode::Required));
    let request = request_frame(0, 1, Some("plain"), &ApiVersionsRequest::default());
    let mut warned = Vec::new();
    // The connections stay, so that no other test gets their ports.
    let mut attempts = Vec::new();
    for _ in 0..3 {
        let mut kafka = Connection::connect(&at.to_string()).await;
        let name = kafka.name();
        kafka.write(&request.concat()).await.unwrap();
        kafka.closed().await;
        logged(&log, &[&name, "security.protocol=SSL"]).await;
        warned.push(log.has_line(&[&name, "security.protocol=SSL", "WARN"]));
        attempts.push(kafka);
    }
    assert_eq!(warned, [true, false, false]);
    drop(attempts);
}

#[tokio::test]
async fn mode_of_a_listener_does_not_apply_to_brokers() {
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|config| {
        let mut config = keys.secure(config, TlsMode::Required);
        config.listeners[0].security.tls = Some(TlsMode::Optional);
        config
    });
    Connection::connect(&at.to_string()).await.handshake(Purpose::Data).await.unwrap().unwrap();
    let refusal = Connection::connect(&at.to_string())
        .await
        .handshake(Purpose::Replica)
        .await
        .unwrap()
        .unwrap_err();
    assert_eq!(refusal.code, ErrorCode::TlsRequired);
}

/// The client sends all requests before it reads, so that both requests and responses wait within
/// the broker's stream.
#[tokio::test]
async fn fetches_have_the_same_bytes_with_and_without_tls() {
    const FETCHES: i32 = 40;
    let keys = SocketKeys::new();
    let (cluster, at) = broker(|it| keys.secure(it, TlsMode::Optional));
    let client = cluster.client();
    let mut random = fastrand::Rng::with_seed(1);
    let mut topics = Vec::new();
    for bytes in [10, 2_000, 300_000, 17_000] {
        let topic = format!("of-{bytes}");
        within(client.admin().create_topic(NewTopic::new(&topic).partitions(1))).await.unwrap();
        let value: String = (0..bytes).map(|_| random.alphanumeric()).collect();
        publish_value(&client, &topic, &value).await;
        topics.push(from_start(topic));
    }
    let fetch = FetchRequest { topics, ..Default::default() };
    let name = "c".repeat(200);
    let requests: Vec<_> =
        (0..FETCHES).flat_map(|id| request_frame(4, id, Some(&name), &fetch)).collect();
    let mut connections = [
        Connection::connect(&at.to_string()).await,
        connect_tls(&at, &keys.ca, None).await.unwrap(),
    ];
    for connection in &mut connections {
        connection.write(&requests.concat()).await.unwrap();
    }
    let [plain, tls] = &mut connections;
    for _ in 0..FETCHES {
        let plain = plain.receive().await.unwrap();
        let tls = tls.receive().await.unwrap();
        assert!(plain.len() > 200_000 && plain == tls, "{} and {} bytes", plain.len(), tls.len());
    }
}

/// Relays one connection to `broker`, with the client's bytes in pieces that end within TLS
/// records.
async fn relay_in_pieces(broker: &Address) -> Address {
    let listener = TcpListener::bind((HOST, 0)).await.unwrap();
    let relay = Address { port: listener.local_addr().unwrap().port(), ..broker.clone() };
    let broker = TcpStream::connect((HOST, broker.port)).await.unwrap();
    broker.set_nodelay(true).unwrap();
    tokio::spawn(async move {
        let (mut from_broker, mut to_broker) = broker.into_split();
        let (mut from_client, mut to_client) = listener.accept().await.unwrap().0.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_broker, &mut to_client).await });
        let mut piece = vec![0; 15_000];
        while let Ok(count @ 1..) = from_client.read(&mut piece).await {
            to_broker.write_all(&piece[..count]).await.unwrap();
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    });
    relay
}

/// The broker lets a large request gather in its socket. It must never wait for more bytes than the
/// client has yet to send.
#[tokio::test]
async fn requests_in_pieces_are_served_at_any_size() {
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|it| keys.secure(it, TlsMode::Required));
    let mut raw = open(&relay_in_pieces(&at).await, &keys.ca, None).await.unwrap();
    for count in (50..1_500).step_by(83) {
        let names = Some((0..count).map(|number| format!("{number:0200}")).collect());
        let response = raw.try_native(&MetadataRequest { names, ids: Vec::new() }).await;
        assert_eq!(response.unwrap().unwrap().topics.len(), count);
        assert!(is_served(&mut raw).await, "a small request after {count} names");
    }
}

/// A truncated file stands in for a failing disk: encrypting from its map would end this process
/// with `SIGBUS`.
#[tokio::test]
async fn lost_pages_of_a_response_end_only_its_connection() {
    let keys = SocketKeys::new();
    let (cluster, at) = broker(|it| keys.secure(it, TlsMode::Optional));
    let client = cluster.client();
    let value = "7".repeat(900_000);
    within(client.admin().create_topic(NewTopic::new("events").partitions(1))).await.unwrap();
    // More than the sockets can buffer.
    for _ in 0..16 {
        publish_value(&client, "events", &value).await;
    }
    let fetch = FetchRequest { topics: vec![from_start("events".into())], ..Default::default() };
    let mut raw = connect_tls(&at, &keys.ca, None).await.unwrap();
    raw.write(&request_frame(4, 1, None, &fetch).concat()).await.unwrap();
    let length = within(raw.stream.read_u32()).await.unwrap() as usize;
    assert!(length > 16 * value.len(), "{length}");

    for folder in std::fs::read_dir(&cluster.config(1).data_dirs[0]).unwrap() {
        let segment = folder.unwrap().path().join(format!("{:020}.log", 0));
        if segment.metadata().is_ok_and(|it| it.len() > 10_000_000) {
            std::fs::File::options().write(true).open(segment).unwrap().set_len(0).unwrap();
        }
    }
    assert!(within(raw.stream.read_exact(&mut vec![0; length])).await.is_err());
    assert!(is_served(&mut open(&at, &keys.ca, None).await.unwrap()).await);
}

#[tokio::test]
async fn new_certificate_leaves_connections_open() {
    let log = CapturedLog::of_process();
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|it| keys.secure(it, TlsMode::Required));
    let mut early = open(&at, &keys.ca, None).await.unwrap();
    let next = Authority::new("next CA", always()).unwrap();
    let renewed = next.issue_broker(&[HOST], always()).unwrap();

    keys.install(&Pem { key: next.pem().key.clone(), ..renewed.clone() });
    logged(&log, &["cannot reload", &at.to_string(), "tls.cert_file"]).await;
    open(&at, &keys.ca, None).await.unwrap();

    keys.write("ca.pem", &format!("{}{}", keys.ca.pem().certificate, next.pem().certificate));
    keys.install(&renewed);
    until_async("the new certificate", async || open(&at, &next, None).await.map(drop)).await;
    assert_eq!(open(&at, &keys.ca, None).await.err(), Some(Cause::UnknownIssuer));
    assert!(is_served(&mut early).await);
}

/// Under `mutual`, other brokers would refuse every new connection of this broker.
#[tokio::test]
async fn calls_to_brokers_do_not_take_an_expired_certificate() {
    let log = CapturedLog::of_process();
    let keys = SocketKeys::new();
    let _broker = broker(|it| keys.secure(it, TlsMode::Mutual));
    let past = always().start..always().start + Duration::from_hours(24);
    let expired = keys.ca.issue_broker(&[HOST], past).unwrap();
    let file = keys.write("broker.pem", &(expired.certificate + &expired.key));
    logged(&log, &["cannot reload", "calls to other brokers", file.to_str().unwrap()]).await;
}

#[tokio::test]
async fn revocation_closes_only_the_revoked_client() {
    let keys = SocketKeys::new();
    let crl = keys.write("crl.pem", &keys.ca.revoke(&[], always()).unwrap());
    let (_broker, at) = broker(|config| {
        let mut config = keys.secure(config, TlsMode::Mutual);
        config.tls.crl_file = Some(crl);
        config
    });
    let [alice, bob] = ["alice", "bob"].map(|user| keys.ca.issue_client(user, always()).unwrap());
    let mut of_alice = open(&at, &keys.ca, Some(&alice)).await.unwrap();
    let mut of_bob = open(&at, &keys.ca, Some(&bob)).await.unwrap();
    let revoked = keys.ca.revoke(&[bob.identity().unwrap().certificate()], always());
    keys.write("crl.pem", &revoked.unwrap());
    of_bob.closed().await;
    assert_eq!(open(&at, &keys.ca, Some(&bob)).await.err(), Some(Cause::Rejected));
    assert!(is_served(&mut of_alice).await);
}

#[tokio::test]
#[ignore = "slow: waits until a certificate has expired"]
async fn connection_ends_with_its_certificate() {
    let log = CapturedLog::of_process();
    let keys = SocketKeys::new();
    let (_broker, at) = broker(|it| keys.secure(it, TlsMode::Mutual));
    // On a busy machine, the certificate may expire before the handshake.
    let mut raw = until_async("a connection", async || {
        let now = Duration::from_millis(SystemClock::new().wall().get().try_into().unwrap());
        let valid = always().start..UNIX_EPOCH + now + Duration::from_secs(2);
        open(&at, &keys.ca, Some(&keys.ca.issue_client("alice", valid).unwrap())).await
    })
    .await;
    let name = raw.name();
    raw.closed().await;
    logged(&log, &[&name, "expired"]).await;
}

#[test]
fn unusable_key_files_fail_the_start() {
    let keys = SocketKeys::new();
    let cluster = Cluster::start(0);
    let error =
        || start(keys.secure(cluster.config(1), TlsMode::Required)).err().unwrap().to_string();
    let past = always().start..always().start + Duration::from_hours(24);
    keys.install(&keys.ca.issue_broker(&[HOST], past).unwrap());
    assert!(error().contains("tls.cert_file") && error().contains("expired"), "{}", error());
    keys.write("ca.pem", "no certificate");
    assert!(error().contains("ca_file") && error().contains("ca.pem"), "{}", error());
}

#[tokio::test]
async fn http_follows_the_mode_except_for_health_checks() {
    let keys = SocketKeys::new();
    let own = keys.ca.issue_client("prometheus", always()).unwrap();
    for (mode, metrics) in [
        (TlsMode::Optional, [200, 200, 200]),
        (TlsMode::Required, [403, 200, 200]),
        (TlsMode::Mutual, [403, 403, 200]),
    ] {
        let http_address = Some(Address::new(HOST, 0));
        let (cluster, _) = broker(|it| BrokerConfig { http_address, ..keys.secure(it, mode) });
        let at = cluster.http_address(1);
        // A client that stalls in its handshake delays nobody.
        let mut stalled = Connection::connect(&at.to_string()).await;
        stalled.write(&[0x16, 3]).await.unwrap();
        let plain = Http::at(&at.to_string());
        let encrypted = |own| plain.tls(tls_config(&keys.ca, own));
        let clients = [plain.clone(), encrypted(None), encrypted(Some(&own))];
        for (path, expected) in [("/metrics", metrics), ("/healthz", [200; 3])] {
            for (client, status) in clients.iter().zip(expected) {
                let reply = client.get(path);
                assert_eq!((reply.status, reply.is_complete), (status, true), "{mode}, {path}");
            }
        }
    }
}
