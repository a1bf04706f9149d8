//! Makes `fdatasync` fail in the real process. After that, no record may be acknowledged, the
//! directory must go offline and report the reason, synced records must stay readable, and only a
//! restart may make the directory writable again.

use thalweg_harness::shim::Shim;
use thalweg_harness::{Broker, runtime, say};

use super::traffic::{
    Ledger, client, create, holds, impatient, patient, publish, publish_many, read,
};

const TOPIC: &str = "synced";

/// How many times at most a record is sent that must be rejected.
const TRIES_MAX: u32 = 100;

#[test]
#[ignore = "slow: runs real processes"]
fn nothing_is_acknowledged_after_a_failed_sync() {
    let temp = tempfile::tempdir().unwrap();
    let shim = Shim::build();
    let runtime = runtime();
    let data = temp.path().join("data");
    let variables = shim.variables();
    let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let mut broker = Broker::start_set(&data, &[], &variables);
    let mut ledger = Ledger::new();
    let mut refused = 0;
    runtime.block_on(async {
        let client = client(&broker);
        create(&client, TOPIC, 1, &[]).await;
        publish_many(&client, TOPIC, 0, 200, 300, &mut ledger).await;
        shim.fail_syncs(true);
        let producer = impatient(&client).await;
        // On a slow machine, a producer may give up before its record reaches a sync.
        while shim.failed_syncs() == 0 || refused < 3 {
            let mut after = Ledger::new();
            let sent = publish(&producer, TOPIC, 0, b"after the failure", &mut after).await;
            assert!(sent.is_err(), "record {refused} was acknowledged after a failed sync");
            refused += 1;
            assert!(refused < TRIES_MAX, "vacuous: no sync has failed");
        }
    });
    let failed = shim.failed_syncs();
    // The disk works again, but nobody knows whether the data of the failed sync was written.
    shim.fail_syncs(false);
    runtime.block_on(async {
        let client = client(&broker);
        let producer = impatient(&client).await;
        let sent = publish(&producer, TOPIC, 0, b"too early", &mut Ledger::new()).await;
        assert!(sent.is_err(), "the broker accepts writes after a failed sync without a restart");
        holds(&read(&client, TOPIC, false).await, &ledger);
    });
    let (status, reasons) = broker.get("/readyz");
    assert_eq!(status, 503);
    assert!(reasons.contains("offline"), "{reasons}");
    broker.log_until("log directory is offline");
    let metrics = broker.metrics();
    assert!(metrics.sum("thalweg_log_directory_state", "offline") >= 1.0);
    assert!(metrics.sum("thalweg_sync_failures_total", "") >= 1.0);

    broker.stop();
    drop(broker);
    let broker = Broker::start_set(&data, &[], &[]);
    runtime.block_on(async {
        let client = client(&broker);
        let producer = patient(&client).await;
        publish(&producer, TOPIC, 0, b"after the restart", &mut ledger).await.unwrap();
        holds(&read(&client, TOPIC, false).await, &ledger);
    });
    let told = reasons.lines().nth(1).unwrap_or_default().trim().to_owned();
    say(&format!(
        "FAULTS failed sync: {failed} failed, none of {} records acknowledged after it, {} read back; /readyz said {told:?}",
        refused + 1,
        ledger.len()
    ));
}
