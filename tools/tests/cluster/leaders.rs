//! Leaders fail one after the other, under load on topics of each kind.

use fastrand::Rng;
use thalweg_harness::{number, run, say, thalweg};

use super::brokers::{BROKERS, Cluster, lead};
use super::faults::{Fault, leader};
use super::readers::Readers;
use super::stored::check;
use super::workload::{TOPICS, create_topics, start_load};

/// The number of faults without `N`.
const FAULTS: u64 = 10;

const COMPACTION_RUNS: &str = "thalweg_compaction_runs_total";

/// Compact often, so that faults also happen during compaction runs.
const SETTINGS: &[&str] = &["storage.compaction_check_interval_ms=200"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn failing_leaders_lose_nothing() {
    let mut random = Rng::with_seed(number("SEED").unwrap_or(1));
    let mut cluster = Cluster::start(SETTINGS);
    let client = cluster.client();
    let admin = client.admin();
    create_topics(&client, &TOPICS).await;
    let load = start_load(&client, &TOPICS).await;
    let readers = Readers::start(&client, load.journal());
    load.goes_on().await;
    for (number, fault) in (1..=number("N").unwrap_or(FAULTS)).zip(Fault::ALL.into_iter().cycle()) {
        let victim = leader(&admin, &TOPICS, &mut random).await;
        cluster.strike_in_flight(fault, victim).await;
        load.goes_on().await;
        say(&format!("{number}: broker {} {fault:?} with a batch in flight", victim + 1));
        cluster.mend(fault, victim);
    }
    let sent = load.finish().await.journal;
    readers.finish().await;
    for place in 0..BROKERS {
        // Consumers read from leaders, so this checks the copy of each broker.
        lead(&admin, &TOPICS, place).await;
        check(&client, &sent).await;
    }
    let runs = (0..BROKERS).map(|place| cluster.broker(place).metrics().sum(COMPACTION_RUNS, ""));
    assert!(runs.sum::<f64>() > 0.0, "vacuous: nothing was compacted");
    cluster.stop();
    for place in 0..BROKERS {
        run(thalweg().args(["log", "verify"]).arg(cluster.data(place)), b"").good();
    }
}
