//! Producers with a new transactional id for each transaction, as in Flink's sink, at the limits.

use thalweg_harness::{CapturedLog, until_async};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_units::Millis;

use super::producer::{OK, RawProducer, TV2, VERSIONS};
use crate::kafka::bad_input::metrics;
use crate::kafka::groups::start_with;

#[tokio::test]
async fn only_open_transactions_fill_a_partition() {
    let log = CapturedLog::of_process();
    let fixture = start_with(|config| config.limits.producers_per_partition_max = 1).await;
    for (checkpoint, version) in VERSIONS.enumerate() {
        let mut producer =
            RawProducer::start(&fixture, &format!("sink-{checkpoint}"), version).await;
        producer.send(0, "v").await;
        assert_eq!(producer.commit().await, OK);
        // An init waits for the markers.
        assert_eq!(producer.init().await, OK);
    }
    RawProducer::start(&fixture, "open", TV2).await.send(0, "v").await;
    let mut refused = RawProducer::start(&fixture, "refused", TV2).await;
    for _ in 0..3 {
        let code = refused.produce(&refused.batch(0, "v")).await;
        assert_eq!(code, ErrorCode::NOT_ENOUGH_REPLICAS, "clients send the batch again");
    }
    // One line is about the limit, and one about the client. Repetitions add none.
    assert_eq!(log.text().matches("limits.producers_per_partition_max").count(), 2);
}

#[tokio::test]
async fn finished_ids_expire_early_in_any_shard() {
    let fixture = start_with(|config| {
        config.transactions.ids_max = 2;
        config.transactions.id_idle_ms_min = Millis::new(1);
    })
    .await;
    for checkpoint in 0..8 {
        let id = format!("sink-{checkpoint}");
        until_async("room for the id", async || {
            let code = RawProducer::connect(&fixture, &id, TV2).await.init().await;
            (code == OK).then_some(()).ok_or(code)
        })
        .await;
    }
    let metrics = metrics(&fixture).await;
    let name = "thalweg_transactional_ids_expired_early_total ";
    let expired = metrics.lines().find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok());
    assert!(expired >= Some(6), "{expired:?}");
}
