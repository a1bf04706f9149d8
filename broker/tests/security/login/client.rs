//! The client library against secured brokers: restarts and expired tokens fail no send, and a
//! change of access applies on all brokers when it returns.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use thalweg_client::access::{Acl, AclFilter, Operation, Pattern};
use thalweg_client::admin::AccessChange;
use thalweg_client::{Acks, Client, NewTopic, Record, Tls};
use thalweg_config::{AccessMode, TlsMode};
use thalweg_harness::{until_async, within};
use thalweg_test::internal::cluster::{Cluster, publish, read, read_values};
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};

use super::wire::{admin_client, token, with_issuer};
use crate::security::sockets::SocketKeys;

/// A client whose tokens have this lifetime. Its provider fails while `is_down` is set.
/// Before it come the broker, which has the topic `events`, and a client of the admin.
async fn with_tokens(lifetime: Duration, is_down: Arc<AtomicBool>) -> (Secured, Client, Client) {
    let (broker, signer) = with_issuer(AccessMode::Report);
    let admin = admin_client(&broker);
    admin.admin().create_topic(NewTopic::new("events").partitions(1)).await.unwrap();
    let provider = move || {
        let is_up = !is_down.load(Ordering::Relaxed);
        std::future::ready(
            is_up.then(|| token(&signer, "ada", lifetime)).ok_or("the issuer is down"),
        )
    };
    let builder = Client::builder().bootstrap(broker.address());
    let builder = builder.tls(Tls::new().ca_file(broker.path("ca.pem"))).token_provider(provider);
    (broker, admin, builder.build().unwrap())
}

#[tokio::test]
#[ignore = "slow: outlasts a token"]
async fn renewed_token_keeps_the_connections() {
    let lifetime = Duration::from_secs(9);
    let (_broker, admin, client) = with_tokens(lifetime, Arc::default()).await;
    // Without idempotence, a closed connection could fail a send.
    let producer = client.producer().acks(Acks::Leader).build().await.unwrap();
    publish(&producer, 0..1).await;
    let end = tokio::time::Instant::now() + lifetime * 11 / 10;
    let mut sent = 1;
    while tokio::time::Instant::now() < end {
        publish(&producer, sent..sent + 1).await;
        sent += 1;
    }
    assert_eq!(client.stats().connections_lost, 0);
    assert!(read(&admin, sent).await.into_iter().eq(0..sent));
}

#[tokio::test]
#[ignore = "slow: outlasts a token"]
async fn expired_token_fails_no_send() {
    let is_down = Arc::new(AtomicBool::new(false));
    let (_broker, admin, client) = with_tokens(Duration::from_secs(3), is_down.clone()).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, 0..1).await;
    is_down.store(true, Ordering::Relaxed);
    let mut receipts = Vec::new();
    until_async("the broker closes a connection, and the next finds no token", async || {
        let value = (receipts.len() + 1).to_string();
        receipts.push(producer.send(Record::to("events").value(&value)).await.unwrap());
        client.stats().connections_lost > 0 && client.stats().connections_failed > 0
    })
    .await;
    is_down.store(false, Ordering::Relaxed);
    let sent = receipts.len() + 1;
    for receipt in receipts {
        within(receipt).await.unwrap();
    }
    assert!(read(&admin, sent).await.into_iter().eq(0..sent));
}

/// Starts a broker that requires TLS and enforces access.
fn start(cluster: &mut Cluster, keys: &SocketKeys, number: u16) {
    let mut config = keys.secure(cluster.config(number), TlsMode::Required);
    config.cluster_secret_file = Some(keys.write("secret", "the secret of the cluster"));
    config.access.admin_password_file = Some(keys.write("admin.password", ADMIN_PASSWORD));
    config.access.mode = Some(AccessMode::Enforce);
    cluster.start_with(number, config);
}

fn client(
    cluster: &Cluster,
    keys: &SocketKeys,
    number: u16,
    (user, password): (&str, &str),
) -> Client {
    let tls = Tls::new().ca_file(keys.write("clients.pem", &keys.ca.pem().certificate));
    let builder = Client::builder().bootstrap(cluster.address(number).to_string());
    builder.tls(tls).password(user, password).build().unwrap()
}

#[tokio::test]
async fn restart_fails_no_send() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start(0);
    start(&mut cluster, &keys, 1);
    let client = client(&cluster, &keys, 1, ("admin", ADMIN_PASSWORD));
    client.admin().create_topic(NewTopic::new("events").partitions(1)).await.unwrap();
    let producer = client.producer().build().await.unwrap();
    // Larger than the buffers of TLS.
    let values: Vec<String> = (0..10).map(|digit: u8| digit.to_string().repeat(500_000)).collect();
    let mut receipts = Vec::new();
    for (index, value) in values.iter().enumerate() {
        receipts.push(producer.send(Record::to("events").value(value)).await.unwrap());
        match index {
            2 => within(producer.flush()).await.unwrap(),
            4 => assert!(cluster.stop_broker(1)),
            7 => start(&mut cluster, &keys, 1),
            _ => {}
        }
    }
    for receipt in receipts {
        within(receipt).await.unwrap();
    }
    assert!(client.stats().connections_lost > 0);
    assert_eq!(read_values(&client, "events", values.len()).await, values);
}

#[tokio::test]
async fn new_user_is_known_to_all_brokers_at_once() {
    let keys = SocketKeys::new();
    let mut cluster = Cluster::start_with_sole_controller(0);
    for number in 1..=3 {
        start(&mut cluster, &keys, number);
    }
    let admin = client(&cluster, &keys, 1, ("admin", ADMIN_PASSWORD)).admin();
    let acl = Acl::allow("ada", Operation::Describe, Pattern::cluster());
    let user = AccessChange::AddUser { user: "ada".to_owned(), password: "sesame".into() };
    let altered = admin.alter_access(vec![user, AccessChange::AddAcl(acl.clone())]).await.unwrap();
    assert_eq!(altered.lagging, []);
    for number in 1..=3 {
        assert!(cluster.image(number).access().user("ada").is_some(), "broker {number}");
    }
    let ada = client(&cluster, &keys, 3, ("ada", "sesame")).admin();
    assert_eq!(ada.list_acls(AclFilter::default()).await.unwrap(), [acl]);

    assert!(cluster.stop_broker(2));
    let brokers = admin.security_status().await.unwrap();
    let callers: Vec<_> =
        brokers.iter().map(|it| it.status.as_ref().ok().map(|it| &*it.caller)).collect();
    assert_eq!(callers, [Some("admin"), None, Some("admin")]);
}
