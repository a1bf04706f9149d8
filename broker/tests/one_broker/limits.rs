//! Limits on connections, deadlines, slow readers, and health checks.

use thalweg_broker::base::Millis;
use thalweg_test::internal::one_broker::{Fixture, create, within};
use tokio::io::AsyncWriteExt;

use crate::one_broker::bad_input::Raw;

#[tokio::test]
async fn excess_connections_are_closed_immediately() {
    let fixture = Fixture::start_with(|config| config.limits.connections_per_address_max = 2);
    let first = Raw::open(&fixture).await;
    let _second = Raw::open(&fixture).await;
    Raw::connect(&fixture).await.closed().await;
    drop(first);
    // The slot is free as soon as the broker has noticed the end of the first connection.
    within(async {
        loop {
            let mut raw = Raw::connect(&fixture).await;
            // Until then the broker closes the new connection at any point.
            let greeted = raw.stream.write_all(&thalweg_protocol::native::PREFACE).await;
            let handshake = crate::one_broker::bad_input::request(
                1,
                &crate::one_broker::bad_input::handshake(),
            );
            if greeted.is_ok() && raw.try_send(&handshake).await.is_ok() {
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
async fn connection_without_a_handshake_is_closed() {
    let fixture = Fixture::start_with(|config| config.limits.handshake_ms_max = Millis::new(50));
    let mut silent = Raw::connect(&fixture).await;
    silent.closed().await;
    let mut slow = Raw::connect(&fixture).await;
    slow.stream.write_all(b"THL").await.unwrap();
    slow.closed().await;
}

#[tokio::test]
async fn idle_connection_is_closed() {
    let fixture =
        Fixture::start_with(|config| config.limits.connection_idle_ms_max = Millis::new(50));
    Raw::open(&fixture).await.closed().await;
}

#[tokio::test]
async fn full_directory_makes_the_broker_not_ready() {
    let fixture = Fixture::start_with(|config| {
        config.storage.free_bytes_min = thalweg_broker::base::ByteSize::gib(1024 * 1024);
    });
    let (status, answer) = fixture.get("/readyz").await;
    assert_eq!(status, 503, "{answer}");
    assert!(answer.contains("read-only") && answer.contains("storage.free_bytes_min"), "{answer}");
}

#[tokio::test]
async fn stalled_frame_releases_its_memory() {
    let fixture = Fixture::start_with(|config| {
        config.limits.request_memory_bytes_max = thalweg_broker::base::ByteSize::mib(1);
        config.limits.slow_reader_ms_max = Millis::new(300);
    });
    let client = fixture.client();
    create(&client, "shared", 1, &[]).await;
    let mut staller = Raw::open(&fixture).await;
    staller.stream.write_all(&(1_u32 << 20).to_be_bytes()).await.unwrap();
    staller.stream.write_all(&[0; 10]).await.unwrap();
    // A request above the size that needs no reservation requires memory that the stalled client
    // holds.
    let producer = client.producer().build().await.unwrap();
    let large = "x".repeat(300_000);
    let receipt = producer.send(thalweg_client::Record::to("shared").value(&large)).await.unwrap();
    within(receipt).await.unwrap();
    staller.closed().await;
}
