//! Connections between brokers: TLS in each mix of modes, two secrets, and proofs that are meant
//! for another connection.
//!
//! The proofs are computed here as `docs/formats/native-protocol.md` describes them.

use std::net::SocketAddr;

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;
use thalweg_broker::{RecoverError, StoppedBroker};
use thalweg_client::NewTopic;
use thalweg_config::{AccessMode, Address, BrokerConfig, TlsMode};
use thalweg_harness::raw::{Connection, handshake, kafka_frame, native_frame};
use thalweg_harness::{CapturedLog, until, until_async, within};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_protocol::kafka::sasl_handshake::SaslHandshakeRequest;
use thalweg_protocol::native::{AuthenticateRequest, PREFACE, ProbeRequest, Purpose};
use thalweg_test::internal::cluster::{Cluster, in_sync, read_values, start, voters_until};
use thalweg_test::internal::security::ADMIN_PASSWORD;
use thalweg_tls::issuing::{Authority, always};
use thalweg_units::Millis;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};

use crate::security::sockets::{HOST, SocketKeys, connect_tls};

const OLD: &str = "the old secret of the test";
const NEW: &str = "the new secret of the test";

/// Authenticates as a joining broker that expects the broker `expected`. An empty secret stands for
/// none.
async fn authenticate(
    raw: &mut Connection,
    secret: &str,
    expected: i32,
    binding: &[u8],
) -> Result<(), ErrorCode> {
    let mechanism = if secret.is_empty() { "cluster-loopback" } else { "cluster-secret" };
    let mut round = async |token: Bytes| {
        let request = AuthenticateRequest { mechanism: mechanism.to_owned(), token };
        raw.native(&request).await.map(|response| response.token).map_err(|error| error.code)
    };
    let hello =
        [&[0; 16][..], &[0xff; 4], &[7; 8], &[0; 4], &expected.to_be_bytes(), &[9; 16]].concat();
    let theirs = round(hello.clone().into()).await?;
    let proof = |label: &[u8]| {
        let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).unwrap();
        mac.update(&[label, &hello, &theirs, binding].concat());
        Bytes::copy_from_slice(&mac.finalize().into_bytes())
    };
    assert_eq!(round(proof(b"thalweg caller")).await?, proof(b"thalweg broker"));
    Ok(())
}

async fn call_in_plain(at: &Address, secret: &str, expected: i32) -> Result<(), ErrorCode> {
    let mut raw = Connection::connect(&at.to_string()).await;
    raw.handshake(Purpose::Broker).await.unwrap().unwrap();
    authenticate(&mut raw, secret, expected, &[]).await
}

/// Connects from another address than the brokers have.
async fn connect_as_stranger(at: &Address) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(SocketAddr::from(([127, 0, 0, 2], 0))).unwrap();
    socket.connect(SocketAddr::from(([127, 0, 0, 1], at.port))).await.unwrap()
}

fn with_secrets(
    keys: &SocketKeys,
    mut config: BrokerConfig,
    secret: &str,
    previous: Option<&str>,
) -> BrokerConfig {
    let file = |secret: &str| keys.write(&format!("secret {secret}"), secret);
    config.cluster_secret_file = (!secret.is_empty()).then(|| file(secret));
    config.cluster_secret_previous_file = previous.map(file);
    config
}

/// Sets the mode between brokers. Clients need no TLS.
fn with_tls(keys: &SocketKeys, config: BrokerConfig, mode: TlsMode) -> BrokerConfig {
    let mut config = keys.secure(config, mode);
    if mode == TlsMode::Off {
        config.tls = BrokerConfig::default().tls;
    } else {
        config.listeners[0].security.tls = Some(TlsMode::Optional);
    }
    config
}

/// Replicates a large record in each direction, which needs calls and fetches from both brokers.
async fn replicate(cluster: &Cluster) {
    let client = cluster.client();
    let value = "7".repeat(500_000);
    let topic = NewTopic::new("events").partitions(2).replication_factor(2);
    within(client.admin().create_topic(topic.config("min.insync.replicas", "2"))).await.unwrap();
    in_sync(&client, 2).await;
    let producer = client.producer().build().await.unwrap();
    for partition in [0, 1] {
        let record = thalweg_client::Record::to("events").partition(partition).value(&value);
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
    assert_eq!(read_values(&client, "events", 2).await, [value.clone(), value]);
}

/// A process at the address of the stopped broker 2 could pass its callers on to broker 1, and then
/// act in their name.
#[tokio::test]
async fn proof_for_another_broker_is_refused() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    cluster.start_with(1, with_secrets(&keys, cluster.config(1), NEW, None));
    let at = cluster.address(1);
    assert_eq!(call_in_plain(&at, NEW, 1).await, Ok(()));
    assert_eq!(call_in_plain(&at, NEW, -1).await, Ok(()));
    assert_eq!(call_in_plain(&at, NEW, 2).await, Err(ErrorCode::NotAuthorized));
}

/// While a broker restarts, the others look for it at each address of `join`.
#[tokio::test]
async fn search_for_another_broker_causes_no_warning() {
    let log = CapturedLog::of_process();
    let cluster = Cluster::start(1);
    let mut raw = Connection::connect(&cluster.address(1).to_string()).await;
    raw.handshake(Purpose::Broker).await.unwrap().unwrap();
    let name = raw.name();
    authenticate(&mut raw, "", 2, &[]).await.unwrap_err();
    until("the end is logged", || log.has_line(&[&name, "not broker 2"])).await;
    assert!(!log.has_line(&[&name, "not broker 2", "WARN"]));
}

#[tokio::test]
async fn proof_over_tls_fits_one_connection_and_purpose() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    let config = with_secrets(&keys, cluster.config(1), NEW, None);
    cluster.start_with(1, keys.secure(config, TlsMode::Required));
    let call = async |binding: fn([u8; 32]) -> Vec<u8>| {
        let mut raw = connect_tls(&cluster.address(1), &keys.ca, None).await.unwrap();
        raw.handshake(Purpose::Broker).await.unwrap().unwrap();
        let binding = binding(raw.stream.channel_binding().unwrap());
        authenticate(&mut raw, NEW, 1, &binding).await
    };
    let refused = Err(ErrorCode::AuthenticationFailed);
    assert_eq!(call(|own| [&[2][..], &own].concat()).await, Ok(()));
    assert_eq!(call(|own| [&[4][..], &own].concat()).await, refused, "another purpose");
    assert_eq!(call(|_| [&[2][..], &[0; 32]].concat()).await, refused, "another connection");
    assert_eq!(call(|_| Vec::new()).await, refused, "a plain connection");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn connections_of_one_host_do_not_evict_a_broker() {
    let mut cluster = Cluster::start(0);
    let mut config = cluster.config(1);
    config.limits.handshakes_max = 4;
    cluster.start_with(1, config);
    let at = cluster.address(1);
    let mut broker = Connection::connect(&at.to_string()).await;
    let mut silent = Vec::new();
    for _ in 0..8 {
        silent.push(connect_as_stranger(&at).await);
    }
    assert_eq!(within(silent[0].peek(&mut [0])).await.unwrap(), 0, "the oldest is evicted");
    broker.handshake(Purpose::Broker).await.unwrap().unwrap();
    broker.native(&ProbeRequest {}).await.unwrap();
}

/// The first bytes of connections that never log in: silence, the start of TLS, a wrong password,
/// and a broker without a proof.
fn fruitless_openings() -> [Vec<u8>; 4] {
    let mechanism = kafka_frame(1, &SaslHandshakeRequest { mechanism: "PLAIN".to_owned() });
    let auth_bytes = "\0admin\0a wrong password".to_owned().into();
    let password = kafka_frame(1, &SaslAuthenticateRequest { auth_bytes });
    let claim = handshake(Purpose::Broker);
    [
        Vec::new(),
        vec![0x16, 3, 3, 1, 0],
        [mechanism.concat(), password.concat()].concat(),
        [PREFACE.to_vec(), native_frame(0, &claim).concat()].concat(),
    ]
}

async fn until_unfenced(cluster: &Cluster, count: usize) {
    let unfenced = || cluster.image(1).brokers().filter(|broker| !broker.fenced).count();
    until("all brokers are unfenced", || unfenced() == count).await;
}

/// The limits are a tenth of the defaults, so that the test needs few descriptors. No connection
/// reaches its deadline.
#[tokio::test]
#[cfg_attr(target_os = "linux", ignore = "slow: opens 5,000 connections")]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn flood_from_one_host_keeps_out_no_user_and_no_broker() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    let start_broker = |cluster: &mut Cluster, number| {
        let mut config = with_secrets(&keys, cluster.config(number), NEW, None);
        config.access.mode = Some(AccessMode::Enforce);
        config.access.admin_password_file = Some(keys.write("admin", ADMIN_PASSWORD));
        config.broker_session_timeout_ms = Millis::seconds(10);
        config.limits.handshake_ms_max = Millis::minutes(5);
        config.limits.handshakes_max = 100;
        config.limits.connections_per_address_max = 100;
        cluster.start_with(number, keys.secure(config, TlsMode::Optional));
    };
    start_broker(&mut cluster, 1);
    start_broker(&mut cluster, 2);
    until_unfenced(&cluster, 2).await;
    let at = cluster.address(1);
    let openings = fruitless_openings();
    for round in 0..25 {
        let mut flood = Vec::new();
        for _ in 0..200 {
            let mut socket = connect_as_stranger(&at).await;
            // The broker may have closed the connection already.
            drop(socket.write_all(&openings[round % openings.len()]).await);
            flood.push(socket);
        }
        Connection::kafka_login(&at.to_string(), "admin", ADMIN_PASSWORD).await;
        assert!(cluster.image(1).brokers().all(|broker| !broker.fenced), "round {round}");
        if round == 23 {
            start_broker(&mut cluster, 3);
            until_unfenced(&cluster, 3).await;
        }
    }
}

#[tokio::test]
async fn secrets_follow_their_files() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    let mut config = keys.secure(cluster.config(1), TlsMode::Optional);
    config.cluster_secret_file = Some(keys.write("current", OLD));
    config.cluster_secret_previous_file = Some(keys.write("previous", ""));
    cluster.start_with(1, config);
    let at = cluster.address(1);
    let accepts = async |expected: [bool; 3]| {
        let mut found = Vec::new();
        for secret in ["", OLD, NEW] {
            found.push(call_in_plain(&at, secret, 1).await.is_ok());
        }
        if found == expected { Ok(()) } else { Err(found) }
    };
    accepts([true, true, false]).await.unwrap();
    keys.write("previous", NEW);
    until_async("both secrets", async || accepts([false, true, true]).await).await;
    keys.write("current", NEW);
    until_async("only the new secret", async || accepts([false, false, true]).await).await;
}

#[tokio::test]
async fn enforce_accepts_no_broker_without_a_secret() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    let mut config = with_secrets(&keys, cluster.config(1), NEW, Some(""));
    config.access.mode = Some(AccessMode::Enforce);
    config.access.admin_password_file = Some(keys.write("admin", "a password of the test"));
    cluster.start_with(1, config);
    let at = cluster.address(1);
    assert_eq!(call_in_plain(&at, "", 1).await, Err(ErrorCode::AuthenticationFailed));
    assert_eq!(call_in_plain(&at, NEW, 1).await, Ok(()));
}

/// The pairs of settings that meet during the rolling restarts of a migration, and of a change of
/// the secret.
#[tokio::test]
#[ignore = "slow: starts four clusters"]
async fn neighbouring_steps_of_a_migration_work_together() {
    use TlsMode::{Off, Optional, Required};
    for pair in [
        [(Off, "", None), (Optional, NEW, Some(""))],
        [(Off, OLD, None), (Optional, NEW, Some(OLD))],
        [(Optional, NEW, Some("")), (Required, NEW, None)],
        [(Required, NEW, Some(OLD)), (Required, OLD, None)],
    ] {
        let keys = SocketKeys::new();
        let mut cluster = Cluster::start(0);
        for (number, (mode, secret, previous)) in (1..).zip(pair) {
            let config = with_secrets(&keys, cluster.config(number), secret, previous);
            cluster.start_with(number, with_tls(&keys, config, mode));
        }
        replicate(&cluster).await;
    }
}

#[tokio::test]
async fn broker_shows_its_certificate_when_it_is_demanded() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    for (number, mode) in (1..).zip([TlsMode::Mutual, TlsMode::Required, TlsMode::Mutual]) {
        cluster.start_with(number, keys.secure(cluster.config(number), mode));
    }
    assert_eq!(cluster.image(3).brokers().count(), 3);
}

#[tokio::test]
async fn certificate_error_never_falls_back_to_plain() {
    let keys = SocketKeys::new();
    let strange = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    keys.install(&keys.ca.issue_broker(&["other.example"], always()).unwrap());
    cluster.start_with(1, keys.secure(cluster.config(1), TlsMode::Optional));
    for (keys, setting) in [(&keys, "the host that it advertises"), (&strange, "tls.ca_file")] {
        let error = start(keys.secure(cluster.config(2), TlsMode::Optional)).err().unwrap();
        assert!(error.to_string().contains(setting), "{error}");
    }
}

#[tokio::test]
async fn required_and_off_refuse_each_other() {
    for [first, second] in [[TlsMode::Required, TlsMode::Off], [TlsMode::Off, TlsMode::Required]] {
        let keys = SocketKeys::new();
        let mut cluster = Cluster::start(0);
        cluster.start_with(1, with_tls(&keys, cluster.config(1), first));
        let error = start(with_tls(&keys, cluster.config(2), second)).err().unwrap();
        assert!(error.to_string().contains("tls.mode = \"optional\""), "{error}");
        if second == TlsMode::Required {
            assert!(error.to_string().contains("security init --migrate"), "{error}");
        }
    }
}

/// The brokers resolve the names of `join` themselves, and must still check the certificates
/// against the names.
#[tokio::test]
async fn cluster_forms_with_certificates_for_names_only() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    keys.install(&keys.ca.issue_broker(&["localhost"], always()).unwrap());
    let join = [1, 2].map(|number| Address::new("localhost", cluster.reserve(number).port));
    let configs = [1, 2].map(|number| {
        let mut config = with_tls(&keys, cluster.config(number), TlsMode::Required);
        config.listeners[0].advertised = Some(join[usize::from(number) - 1].clone());
        (number, BrokerConfig { join: join.to_vec(), ..config })
    });
    cluster.start_all_with(configs.into());
    replicate(&cluster).await;
}

#[tokio::test]
#[ignore = "slow: starts two brokers"]
async fn brokers_follow_a_change_of_the_ca() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    cluster.start_with(1, with_tls(&keys, cluster.config(1), TlsMode::Required));
    let next = Authority::new("next CA", always()).unwrap();
    keys.write("ca.pem", &next.pem().certificate);
    keys.install(&next.issue_broker(&[HOST], always()).unwrap());
    let at = cluster.address(1);
    until_async("the new CA", async || connect_tls(&at, &next, None).await.map(drop)).await;
    cluster.start_with(2, with_tls(&keys, cluster.config(2), TlsMode::Required));
    replicate(&cluster).await;
}

#[tokio::test]
#[ignore = "slow: starts three brokers"]
async fn recovery_asks_the_other_brokers_over_tls() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    for number in 1..=3 {
        cluster.start_with(number, with_tls(&keys, cluster.config(number), TlsMode::Required));
    }
    voters_until(&cluster.client(), 3).await;
    let config = with_tls(&keys, cluster.config(3), TlsMode::Required);
    cluster.stop_broker(3);
    let folder = &config.data_dirs[0];
    let error = StoppedBroker::open(folder, None).unwrap().recover_alone().await.unwrap_err();
    assert!(matches!(error, RecoverError::NotAsked { .. }), "{error}");
    let error =
        StoppedBroker::open_with(folder, &config).unwrap().recover_alone().await.unwrap_err();
    assert!(!matches!(error, RecoverError::NotAsked { .. }), "{error}");
}
