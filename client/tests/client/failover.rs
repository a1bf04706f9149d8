//! Proves that producers and consumers survive a change of leaders with a short delay: they find
//! the new leader without configuration, from any bootstrap address, and continue in order.
//!
//! How: several fake brokers on loopback, one of which is killed, paused or behind the others. No
//! test measures time: each waits for a condition, and the client's timeouts are longer than the
//! tests' limits.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::admin::ClusterId;
use thalweg_client::{
    Client, ConnectionEvent, Consumer, GroupEvent, Offset, Producer, Record, StartAt,
};
use thalweg_harness::until;
use tokio::sync::Semaphore;

use crate::support::FakeCluster;

/// A client with default options and the address of a single broker.
fn client(cluster: &FakeCluster) -> Client {
    Client::builder().bootstrap(cluster.address(0)).build().unwrap()
}

/// Publishes a record to partition 0 and awaits its receipt; fails long before the client's own
/// timeouts.
async fn publish(producer: &Producer, value: &str) -> Offset {
    let record = Record::to("events").partition(0).value(value);
    let delivered = async { producer.send(record).await.unwrap().await.unwrap() };
    let delivered = tokio::time::timeout(Duration::from_secs(20), delivered).await;
    delivered.unwrap_or_else(|_| panic!("{value} is not delivered in time")).offset
}

async fn reader(client: &Client) -> Consumer {
    client.consumer().topic("events", StartAt::Earliest).build().await.unwrap()
}

async fn read(consumer: &mut Consumer) -> String {
    let next = tokio::time::timeout(Duration::from_secs(20), consumer.next()).await;
    let record = next.expect("no record in time").unwrap().unwrap();
    String::from_utf8(record.value.unwrap().to_vec()).unwrap()
}

#[tokio::test]
async fn client_survives_its_only_bootstrap_broker() {
    let cluster = FakeCluster::start(3).await;
    cluster.create("events", 1);
    let producer = client(&cluster).producer().build().await.unwrap();
    assert_eq!(publish(&producer, "first").await, Offset::ZERO);
    for broker in [0, 1] {
        cluster.kill(broker);
        cluster.state().fence(broker);
        publish(&producer, &format!("without {broker}")).await;
    }
    assert_eq!(cluster.values("events", 0), [&b"first"[..], b"without 0", b"without 1"]);
}

/// Regression: the delays between metadata requests grew as long as those between attempts to reach
/// the dead leader.
#[tokio::test]
async fn metadata_is_refreshed_until_leader_is_alive() {
    let cluster = FakeCluster::start(3).await;
    cluster.create("events", 1);
    let producer = client(&cluster).producer().build().await.unwrap();
    publish(&producer, "first").await;
    let asked = cluster.state().metadata_requests;
    cluster.kill(0);
    let next = publish(&producer, "next");
    let electing = async {
        until("repeated metadata requests", || cluster.state().metadata_requests > asked + 5).await;
        cluster.state().fence(0);
    };
    let (offset, ()) = tokio::join!(next, electing);
    assert_eq!(offset, Offset::new(1));
}

/// Responses are delayed, as by a leader with a slow disk.
#[tokio::test]
async fn slow_leader_keeps_its_batches() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 1);
    let producer = client(&cluster).producer().build().await.unwrap();
    publish(&producer, "first").await;
    let gate = Arc::new(Semaphore::new(0));
    cluster.state().produce_gate = Some(gate.clone());
    let asked = cluster.state().metadata_requests;
    let next = publish(&producer, "slow");
    let answering = async {
        until("asking others", || cluster.state().metadata_requests > asked + 2).await;
        gate.add_permits(1);
    };
    let (offset, ()) = tokio::join!(next, answering);
    assert_eq!(offset, Offset::new(1));
    assert_eq!(cluster.state().produce_requests.len(), 2, "nothing was sent twice");
}

#[tokio::test]
async fn paused_leader_is_replaced_by_successor() {
    let cluster = FakeCluster::start(3).await;
    cluster.create("events", 1);
    let client = client(&cluster);
    let producer = client.producer().build().await.unwrap();
    let mut consumer = reader(&client).await;
    publish(&producer, "first").await;
    assert_eq!(read(&mut consumer).await, "first");
    cluster.pause(0);
    let asked = cluster.state().metadata_requests;
    let next = publish(&producer, "second");
    let electing = async {
        until("asking others", || cluster.state().metadata_requests > asked).await;
        cluster.state().fence(0);
    };
    tokio::join!(next, electing);
    assert_eq!(read(&mut consumer).await, "second");
    cluster.resume(0);
    publish(&producer, "third").await;
    assert_eq!(read(&mut consumer).await, "third");
    assert_eq!(cluster.values("events", 0), [&b"first"[..], b"second", b"third"]);
}

/// Regression: a reader at the log end failed after each change of leaders.
#[tokio::test]
async fn reader_tolerates_lagging_high_watermark() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 1);
    let client = client(&cluster);
    let producer = client.producer().build().await.unwrap();
    let mut consumer = reader(&client).await;
    for value in ["first", "second"] {
        publish(&producer, value).await;
        assert_eq!(read(&mut consumer).await, value);
    }
    {
        let mut state = cluster.state();
        state.lead("events", 0, 1);
        state.topics.get_mut("events").unwrap().partitions[0].lags_at = Some(1);
    }
    let refused = || cluster.state().topics["events"].partitions[0].refused_above;
    until("asking again", || refused() > 2).await;
    cluster.state().topics.get_mut("events").unwrap().partitions[0].lags_at = None;
    publish(&producer, "third").await;
    assert_eq!(read(&mut consumer).await, "third");
}

/// The broker is paused before any connection, so that connections are accepted but never answered.
#[tokio::test]
async fn new_producer_leaves_paused_leader() {
    let cluster = FakeCluster::start(3).await;
    cluster.create("events", 1);
    cluster.pause(0);
    let client = Client::builder().bootstrap([cluster.address(1), cluster.address(0)]);
    let client = client.connect_timeout(Duration::from_mins(1)).build().unwrap();
    let making = async {
        let producer = client.producer().build().await.unwrap();
        publish(&producer, "first").await
    };
    let electing = async {
        until("asking others", || cluster.state().metadata_requests > 2).await;
        cluster.state().fence(0);
    };
    let (offset, ()) = tokio::join!(making, electing);
    assert_eq!(offset, Offset::ZERO);
}

/// Regression: a member waited for a third of its session before it looked for another coordinator.
#[tokio::test]
async fn member_survives_change_of_coordinator() {
    for is_killed in [true, false] {
        let cluster = FakeCluster::start(3).await;
        cluster.create("events", 1);
        let client = client(&cluster);
        let producer = client.producer().build().await.unwrap();
        let lost = Arc::new(AtomicBool::new(false));
        let hears = lost.clone();
        let builder =
            client.consumer().group("g").subscribe(["events"]).start_at(StartAt::Earliest);
        let builder =
            builder.session_timeout(Duration::from_mins(1)).on_group_event(move |event| {
                let is_kept = matches!(event, GroupEvent::Assigned { .. });
                hears.fetch_or(!is_kept, Ordering::SeqCst);
            });
        let mut consumer = builder.build().await.unwrap();
        // Only the coordinator changes: it leads no other partition.
        cluster.state().lead("events", 0, 1);
        publish(&producer, "first").await;
        assert_eq!(read(&mut consumer).await, "first");
        let member = consumer.member_id();
        if is_killed {
            cluster.kill(0);
        } else {
            cluster.pause(0);
        }
        let commits = cluster.state().groups.commits;
        cluster.state().fence(0);
        let committed = tokio::time::timeout(Duration::from_secs(20), consumer.commit()).await;
        committed.expect("no commit in time").unwrap();
        assert!(cluster.state().groups.commits > commits);
        assert_eq!(consumer.member_id(), member);
        assert!(!lost.load(Ordering::SeqCst), "the partition was lost");
    }
}

/// For applications that count connections or show their state.
#[tokio::test]
async fn connection_events_are_reported() {
    let cluster = FakeCluster::start_with_events().await;
    let (sender, mut events) = tokio::sync::mpsc::unbounded_channel();
    let client = Client::builder()
        .bootstrap(cluster.address(0))
        .retry_backoff(Duration::from_millis(1), Duration::from_millis(10))
        .on_connection(move |event| drop(sender.send(event)))
        .build()
        .unwrap();
    let address = cluster.address(0);
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "first").await;
    assert_eq!(events.recv().await, Some(ConnectionEvent::Opened { address: address.clone() }));
    cluster.kill(0);
    let receipt = producer.send(Record::to("events").value("second")).await.unwrap();
    let mut lost = 0;
    let mut failed = 0;
    while failed == 0 {
        match events.recv().await.unwrap() {
            ConnectionEvent::Lost { .. } => lost += 1,
            ConnectionEvent::Failed { address: at, .. } => {
                assert_eq!(at, address);
                failed += 1;
            }
            _ => {}
        }
    }
    assert!(lost > 0, "the loss is reported before the failed attempt");
    let stats = client.stats();
    assert!(stats.connections_opened >= lost && stats.connections_lost >= lost, "{stats:?}");
    assert!(stats.connections_failed >= failed, "{stats:?}");
    cluster.restart(0).await;
    receipt.await.unwrap();
}

/// A broker without its disk has formed a new cluster. Its metadata must not replace that of the
/// others.
#[tokio::test]
async fn blank_broker_of_several_is_refused() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 1);
    let reasons = Arc::new(Mutex::new(Vec::new()));
    let failed = reasons.clone();
    let client = Client::builder()
        .bootstrap(cluster.address(0))
        .api_timeout(Duration::from_secs(1))
        .breaker(20, Duration::from_millis(20))
        .on_connection(move |event| {
            if let ConnectionEvent::Failed { reason, .. } = event {
                failed.lock().unwrap().push(reason);
            }
        })
        .build()
        .unwrap();
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "first").await;
    let new = ClusterId::random();
    cluster.kill(0);
    cluster.state().fence(0);
    cluster.state().membership.blank.insert(0, new);
    cluster.restart(0).await;
    publish(&producer, "second").await;
    cluster.kill(1);
    client.admin().list_topics().await.unwrap_err();
    let reasons = reasons.lock().unwrap();
    assert!(reasons.iter().any(|reason| reason.contains(&new.to_string())), "{reasons:?}");
}

#[tokio::test]
async fn replaced_cluster_is_an_error() {
    let cluster = FakeCluster::start(2).await;
    cluster.create("events", 1);
    let second = Duration::from_secs(1);
    let client = Client::builder()
        .bootstrap(cluster.address(0))
        .api_timeout(second)
        .breaker(20, Duration::from_millis(20))
        .build()
        .unwrap();
    let producer = client.producer().delivery_timeout(second).build().await.unwrap();
    publish(&producer, "first").await;
    let new = ClusterId::random();
    for (broker, id) in [(0, 0), (1, 1)] {
        cluster.kill(broker);
        cluster.state().membership.blank.insert(id, new);
    }
    for broker in [0, 1] {
        cluster.restart(broker).await;
    }
    let record = Record::to("events").partition(0).value("second");
    let unsent = producer.send(record).await.unwrap().await.unwrap_err().to_string();
    let unlisted = client.admin().list_topics().await.unwrap_err().to_string();
    for error in [unsent, unlisted] {
        assert!(error.contains(&format!("it belongs to cluster {new}")), "{error}");
    }
}

#[tokio::test]
async fn recreated_single_broker_is_followed() {
    let cluster = FakeCluster::start_with_events().await;
    let producer = client(&cluster).producer().build().await.unwrap();
    publish(&producer, "first").await;
    cluster.kill(0);
    cluster.state().membership.blank.insert(0, ClusterId::random());
    cluster.restart(0).await;
    publish(&producer, "second").await;
}
