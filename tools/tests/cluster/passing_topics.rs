//! A test suite creates, uses and deletes thousands of topics on a broker with the default
//! settings. It meets no limit, and the trash empties by itself.

use std::fs::{self, File};
use std::path::Path;

use futures_util::future::join_all;
use thalweg_client::{Client, NewTopic, Producer, Record};
use thalweg_harness::{Broker, DEADLINE, runtime, until_blocking};

const TOPICS: usize = 5_000;

/// The tests that run at the same time.
const TOPICS_AT_ONCE: usize = 100;

/// More than the ten minutes for which the trash keeps a young topic, and less than `trash.ms`.
const SKIPPED_SECONDS: u64 = 3_600;

async fn create_use_and_delete(client: &Client, producer: &Producer, number: usize) {
    let admin = client.admin();
    let name = format!("test-{number}");
    admin.create_topic(NewTopic::new(&name)).await.unwrap();
    producer.send(Record::to(&name).value("x")).await.unwrap().await.unwrap();
    admin.delete_topic(&name).await.unwrap();
}

/// The folders of partitions, including those that are being removed.
fn folder_count(data: &Path) -> usize {
    let names = fs::read_dir(data).unwrap().map(|entry| entry.unwrap().file_name());
    names.filter(|name| name.to_string_lossy().trim_end_matches(".deleted").ends_with("-0")).count()
}

#[test]
#[ignore = "slow: creates 5,000 topics"]
fn thousands_of_test_topics_pass_through_the_trash() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let clock = File::create(folder.path().join("skipped-seconds")).unwrap();
    let machine = [("STAGED_MACHINE", folder.path().to_str().unwrap())];
    let mut broker = Broker::start_set(&data, &[], &machine);
    let runtime = runtime();
    let _entered = runtime.enter();
    let builder = Client::builder().bootstrap(&broker.address).api_timeout(DEADLINE);
    let client = builder.build().unwrap();
    for first in (0..TOPICS).step_by(TOPICS_AT_ONCE) {
        let producer = runtime.block_on(client.producer().build()).unwrap();
        let numbers = first..first + TOPICS_AT_ONCE;
        let tests = numbers.map(|number| create_use_and_delete(&client, &producer, number));
        runtime.block_on(join_all(tests));
    }
    let admin = client.admin();
    assert!(runtime.block_on(admin.list_topics()).unwrap().is_empty());
    // On a very slow machine, the first topics have expired already.
    assert!(runtime.block_on(admin.list_trash()).unwrap().len() >= TOPICS_AT_ONCE);
    assert!(folder_count(&data) >= TOPICS_AT_ONCE);

    clock.set_len(SKIPPED_SECONDS).unwrap();
    // Each step has its own deadline.
    for left in (0..TOPICS).step_by(500).rev() {
        until_blocking("the folders are removed", || folder_count(&data) <= left);
    }
    assert!(runtime.block_on(admin.list_trash()).unwrap().is_empty());
    assert_eq!(broker.stop(), 0);
}
