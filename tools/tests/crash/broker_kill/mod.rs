//! Kills the real broker with `kill -9` under load, again and again, and checks that no
//! acknowledged record is lost, duplicated or reordered.
//!
//! One idempotent producer keeps publishing through all kills. In each round a second producer
//! publishes, too, and is dropped after the kill. The test fails as vacuous if too few kills happen
//! while records are in flight. At the end, all records are read and compared with the acknowledged
//! ones, and the files are verified offline.
//!
//! `N` is the number of kills (default 20). `SEED` varies the number of acknowledgements before
//! each kill.

#[cfg(feature = "defects")]
mod resent;
pub mod workload;

use std::time::Duration;

use thalweg_harness::{Broker, Turn, number, run, thalweg};
use thalweg_test::history::{Journal, assert_none, check_strictly};

use workload::{LASTING, TOPIC, client, start_load};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn kills_lose_and_duplicate_nothing() {
    let _turn = Turn::take();
    let kills = u32::try_from(number("N").unwrap_or(20)).unwrap();
    let mut random = fastrand::Rng::with_seed(number("SEED").unwrap_or(1));
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::start(&data);
    // With such small segments, some kills happen while a segment is rolled, and resent records may
    // be older than the latest producer snapshot.
    let settings = ["segment.bytes=4KiB", "max.message.bytes=4KiB"];
    let create = ["topic", "create", "load", "-p", "3", "-c", settings[0], "-c", settings[1]];
    broker.run(&create).good();

    let journal = Journal::start(&[TOPIC]);
    let mut in_load = 0;
    let mut given_up = 0;
    let lasting = start_load(&broker.address, &journal, LASTING).await;
    for round in 1..=kills {
        let fleeting = start_load(&broker.address, &journal, round).await;
        let wanted = lasting.acknowledged() + random.u64(20..400);
        lasting.reaches(wanted).await;
        fleeting.reaches(1).await;
        journal.check_problems();
        // This task wakes up right after an acknowledgement, when the broker has little to do. A
        // random delay of up to 3 ms varies the moment of the kill.
        tokio::time::sleep(Duration::from_micros(random.u64(0..3_000))).await;
        let in_flight_bytes = lasting.progress.total().in_flight_bytes;
        broker.kill();
        in_load += u32::from(in_flight_bytes > 0);
        given_up += fleeting.abandon().await.counts.acknowledged;
        broker = broker.restart();
    }
    let acknowledged = lasting.finish().await.counts.acknowledged + given_up;
    eprintln!(
        "{kills} kills, {in_load} of them with records in flight: {acknowledged} records acknowledged, {given_up} of them \
         by producers that were given up"
    );
    journal.check_problems();
    journal.read_to_end(&client(&broker.address)).await;
    assert_none(&journal.judge(check_strictly));
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    let verified = run(thalweg().args(["log", "verify"]).arg(&data), b"");
    assert_eq!(verified.code, 0, "{verified:?}");
    assert!(in_load * 10 >= kills * 9, "vacuous: too few kills while records were in flight");
}

#[cfg(feature = "defects")]
#[test]
#[ignore = "slow: runs real processes"]
fn defect_forget_producer_state() {
    let _turn = Turn::take();
    thalweg_harness::assert_caught(&[("forget-producer-state", "is stored twice")], |defect| {
        assert_none(&thalweg_harness::runtime().block_on(resent::kill_before_answer(defect)));
    });
}
