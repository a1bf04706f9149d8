//! A broker keeps to its limit of open files, and waits if it gets no descriptor.

use std::sync::Arc;

use thalweg_client::admin::DeleteTopic;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};

use crate::one_broker::metrics::ScrapedMetrics;

const TINY_SEGMENTS: (&str, &str) = ("segment.bytes", "1024");

#[tokio::test]
async fn broker_works_although_every_open_fails_once() {
    let disk = SimDisk::new(1);
    disk.refuse_each_open_once();
    let mut fixture =
        Fixture::start_on(Arc::new(disk.clone()), |config| config.storage.open_files_max = 2);
    let records = numbered(&"x".repeat(600), 10);
    let client = fixture.client();
    let producer = client.producer().build().await.unwrap();
    for topic in ["kept", "deleted"] {
        create(&client, topic, 2, &[TINY_SEGMENTS]).await;
        for record in records.chunks(1) {
            publish(&producer, topic, 0, record).await;
        }
    }
    within(client.admin().delete_topic(DeleteTopic::new("deleted").purge(true))).await.unwrap();
    drop((producer, client));
    fixture.abandon();
    fixture.restart_with(|_| {});
    assert_eq!(values(&read(&fixture.client(), "kept", records.len()).await), records);
    assert_eq!(fixture.broker().offline_partitions(), []);
    assert!(fixture.stop());
    assert!(disk.stats().opens_refused > 100, "{:?}", disk.stats());
}

/// Each partition has unsynced records, and a prepared file for its next segment.
#[tokio::test]
async fn unsynced_files_stay_within_the_limit() {
    const FILES_MAX: u32 = 8;
    const PARTITIONS: i32 = 40;
    let disk = Arc::new(SimDisk::new(1));
    let fixture = Fixture::start_on(disk, |config| config.storage.open_files_max = FILES_MAX);
    let client = fixture.client();
    create(&client, "many", PARTITIONS, &[TINY_SEGMENTS, ("durability", "replicated")]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..PARTITIONS {
        publish(&producer, "many", partition, &numbered("v", 1)).await;
        let open = ScrapedMetrics::now(&fixture).await.get("thalweg_open_log_files");
        // The preparer and the journal may be opening a file at this moment.
        assert!(open <= f64::from(FILES_MAX + 3), "{open} files after partition {partition}");
    }
}

/// Runs itself in a process of its own, because the limit applies to all tests of a process.
#[test]
fn test_brokers_outgrow_the_soft_limit_of_open_files() {
    const IS_LIMITED: &str = "HAS_FEW_OPEN_FILES";
    if std::env::var_os(IS_LIMITED).is_some() {
        let _brokers = [(); 3].map(|()| thalweg_test::TestBroker::start());
        return;
    }
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"ulimit -Sn 40 && exec "$0" outgrow_the_soft_limit"#]);
    shell.arg(std::env::current_exe().unwrap()).env(IS_LIMITED, "yes");
    let ran = thalweg_harness::run(&mut shell, b"").good();
    assert!(ran.stdout.contains("1 passed"), "{ran:?}");
}
