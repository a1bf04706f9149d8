//! Backups of applications that keep running: a restore shows whole transactions, and the offsets
//! that belong to them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use thalweg_client::{Client, CommitOffset, Offset, Record, StartAt, Tls};
use thalweg_harness::{Broker, runtime, until_blocking};
use thalweg_protocol::native::ExportCommitsRequest;

use super::{Site, restore, values};
use crate::cli::access::Secured;

/// Each number is in all of these topics, or in none.
const ORDERS: [&str; 3] = ["a-orders", "m-orders", "z-orders"];

fn client_of(secured: &Secured, user: &str) -> Client {
    let password = std::fs::read_to_string(secured.path(&format!("{user}.password"))).unwrap();
    let builder = Client::builder().bootstrap(&secured.broker.address);
    let builder = builder.tls(Tls::new().ca_file(secured.path("ca.pem")));
    builder.password(user, password.trim()).build().unwrap()
}

/// The groups whose offsets of transactions this user gets.
async fn exported_groups(secured: &Secured, user: &str) -> BTreeSet<String> {
    let admin = client_of(secured, user).admin();
    let mut request = ExportCommitsRequest { from: Vec::new() };
    request.from = admin.export_commits(&request).await.unwrap().remove(0).ends;
    for start in &mut request.from {
        start.offset = Offset::ZERO;
    }
    let offsets = admin.export_commits(&request).await.unwrap().remove(0).offsets;
    offsets.into_iter().map(|offset| offset.group).collect()
}

async fn write_orders(client: Client, first: u64) {
    let mut producer = client.producer().transactional(format!("shop-{first}")).await.unwrap();
    for number in first..u64::MAX {
        let mut transaction = producer.begin().await.unwrap();
        for topic in ORDERS {
            transaction.send(Record::to(topic).value(&number.to_string())).await.unwrap();
        }
        transaction.commit().await.unwrap();
    }
}

/// Copies exactly once, as a group with the name of the `output`.
async fn copy(client: Client, input: &str, output: &str, copied: Arc<AtomicU64>) {
    let mut producer = client.producer().transactional(output).await.unwrap();
    let reading = client.consumer().group(output).subscribe([input]).start_at(StartAt::Earliest);
    let mut consumer = reading.manual_commit().build().await.unwrap();
    loop {
        let mut transaction = producer.begin_with(&mut consumer).await.unwrap();
        for _ in 0..3 {
            let record = transaction.consumer().next().await.unwrap().unwrap();
            transaction.send(Record::to(output).value(&record.value.unwrap())).await.unwrap();
        }
        transaction.commit().await.unwrap();
        copied.fetch_add(1, Ordering::Relaxed);
    }
}

fn sorted(lines: &str) -> Vec<&str> {
    let mut lines: Vec<_> = lines.lines().collect();
    lines.sort_unstable();
    lines
}

fn check_pipeline(broker: &Broker) {
    let [first, others @ ..] = ORDERS.map(|topic| values(broker, topic));
    assert!(!first.is_empty());
    for other in &others {
        assert_eq!(sorted(&first), sorted(other), "a transaction is incomplete");
    }
    for (input, output) in [("a-orders", "n-bills"), ("n-bills", "b-letters")] {
        let unread = broker.run(&["consume", input, "--group", output]).good().stdout;
        let continued = values(broker, output) + &unread;
        assert_eq!(continued, values(broker, input), "{output} repeats or skips records");
    }
}

/// The user has only the roles that the manual names.
#[test]
#[ignore = "slow: restores several backups of running applications"]
fn restore_shows_whole_transactions_with_their_offsets() {
    let secured = Secured::start();
    secured.add("backup", "--read * --monitor");
    for topic in ORDERS.into_iter().chain(["n-bills", "b-letters", "scratch"]) {
        secured.run(&format!("topic create {topic} --partitions 1")).good();
    }
    let applications = tokio::runtime::Runtime::new().unwrap();
    let client = applications.block_on(async { client_of(&secured, "admin") });
    let letters = Arc::new(AtomicU64::new(0));
    for first in [0, 1_000_000] {
        applications.spawn(write_orders(client.clone(), first));
    }
    applications.spawn(copy(client.clone(), "a-orders", "n-bills", Arc::default()));
    applications.spawn(copy(client, "n-bills", "b-letters", Arc::clone(&letters)));

    // Each deletion keeps the state of the run before.
    for _ in 0..5 {
        let before = letters.load(Ordering::Relaxed);
        until_blocking("a letter is written", || letters.load(Ordering::Relaxed) > before);
        secured.run("topic delete-records scratch --before end --yes").good();
        secured.run("produce scratch").good();
        let ran = secured.run_as("backup", "backup create backup --without-users").good();
        assert!(!ran.stderr.contains("warning"), "{ran:?}");
    }
    secured.add("billing", "--read a-orders --read n-bills --group n-bills");
    secured.add("mailing", "--read n-bills --group n-bills --group b-letters");
    for (user, group) in [("billing", "n-bills"), ("mailing", "b-letters")] {
        let groups = applications.block_on(exported_groups(&secured, user));
        assert_eq!(groups, BTreeSet::from([group.to_owned()]), "{user}");
    }
    drop(applications);
    for state in 1..=5 {
        secured.run(&format!("backup restore backup --state {state} --data-dir {state}")).good();
        check_pipeline(&Broker::start(&secured.path(&state.to_string())));
    }
}

#[test]
fn restored_group_skips_no_partition_without_a_commit() {
    let site = Site::start();
    site.run("topic create events --partitions 2").good();
    site.produce("events --partition 0", "read\n");
    runtime().block_on(async {
        let client = Client::builder().bootstrap(&site.broker.address).build().unwrap();
        let reading = client.consumer().group("readers").subscribe(["events"]);
        let mut consumer =
            reading.start_at(StartAt::Earliest).manual_commit().build().await.unwrap();
        consumer.next().await.unwrap().unwrap();
        consumer.commit_offsets([CommitOffset::new("events", 0, Offset::new(1))]).await.unwrap();
        consumer.close().await.unwrap();
    });
    site.produce("events --partition 1", "unread\n");
    site.run("backup create backup").good();
    restore(&site.path("backup"), &site.path("copy")).good();
    let copy = Broker::start(&site.path("copy"));
    let offsets = runtime().block_on(async {
        let client = Client::builder().bootstrap(&copy.address).build().unwrap();
        client.admin().group_offsets("readers").await.unwrap()
    });
    assert_eq!(offsets.iter().map(|it| it.offset.get()).collect::<Vec<_>>(), [1, 0]);
}
