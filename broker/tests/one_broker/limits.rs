//! Limits on connections, deadlines, slow readers, and health checks.

use thalweg_harness::raw::{Connection, greeting};
use thalweg_test::internal::one_broker::{Fixture, create, within};
use thalweg_units::Millis;

#[tokio::test]
async fn excess_connections_are_closed_immediately() {
    let fixture = Fixture::start_with(|config| config.limits.connections_per_address_max = 2);
    let first = Connection::greeted(&fixture.address()).await;
    let _second = Connection::greeted(&fixture.address()).await;
    Connection::connect(&fixture.address()).await.closed().await;
    drop(first);
    // The slot is free as soon as the broker has noticed the end of the first connection.
    within(async {
        loop {
            let mut raw = Connection::connect(&fixture.address()).await;
            // Until then the broker closes the new connection at any point.
            if raw.write(&greeting()).await.is_ok() {
                let answer = raw.answer::<thalweg_protocol::native::HandshakeResponse>().await;
                if answer.is_some() {
                    return;
                }
            }
        }
    })
    .await;
}

#[tokio::test]
async fn time_for_the_handshake_begins_with_the_first_byte() {
    let fixture = Fixture::start_with(|config| config.limits.handshake_ms_max = Millis::new(200));
    let mut silent = Connection::connect(&fixture.address()).await;
    for _ in 0..2 {
        let mut slow = Connection::connect(&fixture.address()).await;
        slow.write(b"THL").await.unwrap();
        slow.closed().await;
    }
    silent.write(&greeting()).await.unwrap();
    assert!(silent.answer::<thalweg_protocol::native::HandshakeResponse>().await.is_some());
}

#[tokio::test]
async fn silent_connection_is_closed_at_the_idle_limit() {
    let fixture = Fixture::start_with(|config| {
        config.limits.handshake_ms_max = Millis::new(50);
        config.limits.connection_idle_ms_max = Millis::new(100);
    });
    Connection::connect(&fixture.address()).await.closed().await;
}

#[tokio::test]
async fn idle_connection_is_closed() {
    let fixture =
        Fixture::start_with(|config| config.limits.connection_idle_ms_max = Millis::new(50));
    Connection::greeted(&fixture.address()).await.closed().await;
}

#[tokio::test]
async fn full_directory_makes_the_broker_not_ready() {
    let fixture = Fixture::start_with(|config| {
        config.storage.free_bytes_min = Some(thalweg_units::ByteSize::gib(1024 * 1024));
    });
    let (status, answer) = fixture.get("/readyz").await;
    assert_eq!(status, 503, "{answer}");
    assert!(answer.contains("read-only") && answer.contains("storage.free_bytes_min"), "{answer}");
}

#[tokio::test]
async fn stalled_frame_releases_its_memory() {
    let fixture = Fixture::start_with(|config| {
        config.limits.request_memory_bytes_max = thalweg_units::ByteSize::mib(1);
        config.limits.slow_reader_ms_max = Millis::new(300);
    });
    let client = fixture.client();
    create(&client, "shared", 1, &[]).await;
    let mut staller = Connection::greeted(&fixture.address()).await;
    staller.write(&(1_u32 << 20).to_be_bytes()).await.unwrap();
    staller.write(&[0; 10]).await.unwrap();
    // A request above the size that needs no reservation requires memory that the stalled client
    // holds.
    let producer = client.producer().build().await.unwrap();
    let large = "x".repeat(300_000);
    let receipt = producer.send(thalweg_client::Record::to("shared").value(&large)).await.unwrap();
    within(receipt).await.unwrap();
    staller.closed().await;
}
