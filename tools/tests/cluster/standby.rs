//! Three brokers follow a source through two copiers, while brokers of both clusters and the copiers are killed. `verify` passes,
//! and after a failover under load no reader is held back and no group is beyond its log.

use std::fs::File;
use std::process::Stdio;
use std::time::Duration;

use thalweg_client::{Client, CommitOffset, NewTopic, OffsetQuery, Record};
use thalweg_harness::process::Process;
use thalweg_harness::{Broker, number, say, thalweg, until_async, until_blocking};
use tokio::time::sleep;

use crate::brokers::{Cluster, in_sync, place, voters};

/// Its values are its offsets.
const COUNTED: &str = "counted";
/// A compacted topic with committed and aborted transactions.
const LEDGER: &str = "ledger";
const GROUP: &str = "readers";
const PAUSE: Duration = Duration::from_millis(20);

/// Writes one record after the other, and commits each for the group.
async fn count(client: Client) {
    let producer =
        client.producer().delivery_timeout(Duration::from_mins(10)).build().await.unwrap();
    for number in 0_i64.. {
        let value = number.to_string();
        let receipt = producer.send(Record::to(COUNTED).value(&value)).await.unwrap();
        assert_eq!(receipt.await.unwrap().offset.get(), number);
        let offset = CommitOffset::new(COUNTED, 0, number + 1);
        drop(client.admin().commit_group_offsets(GROUP, [offset]).await);
        sleep(PAUSE).await;
    }
}

/// Runs transactions until one fails.
async fn transact(client: &Client) -> Option<()> {
    let mut producer = client.producer().transactional("books").await.ok()?;
    for number in 0_u32.. {
        let mut transaction = producer.begin().await.ok()?;
        let (key, value) = ((number % 7).to_string(), number.to_string());
        transaction.send(Record::to(LEDGER).key(&key).value(&value)).await.ok()?;
        transaction.flush().await.ok()?;
        sleep(PAUSE).await;
        if number % 3 == 0 {
            transaction.abort().await.ok()?;
        } else {
            transaction.commit().await.ok()?;
        }
    }
    None
}

/// Waits until the copier follows, because a start fails while a cluster is down.
fn start_copier(standby: &Cluster, source: &Broker) -> Process {
    let path = standby.folder().join("copiers.log");
    let log = File::options().create(true).append(true).open(&path).unwrap();
    let starts = || std::fs::read_to_string(&path).unwrap().matches("following 2 topics").count();
    let (mut command, target, before) = (thalweg(), standby.addresses(), starts());
    command.args(["migrate", "--timeout", "1m", "--from", &source.address, "--broker", &target]);
    let copier = Process::spawn(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log));
    until_blocking("the copier has started", || starts() > before);
    copier.unwrap()
}

/// Waits until the standby has a record that the source has got after this call.
async fn follows(source: &Client, standby: &Client) {
    let end =
        async |client: &Client| client.admin().list_offset(COUNTED, 0, OffsetQuery::Latest).await;
    let now = until_async("the source answers", async || end(source).await).await.offset;
    until_async("the standby follows", async || end(standby).await.is_ok_and(|it| it.offset > now))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn standby_follows_through_kills_and_takes_over() {
    let mut standby = Cluster::start(&["groups.offsets_partitions=2"]);
    let mut source = Broker::start(&standby.folder().join("source"));
    let (ours, theirs) =
        (standby.client(), Client::builder().bootstrap(&source.address).build().unwrap());
    voters(&ours.admin()).await;
    let ledger = NewTopic::new(LEDGER).partitions(1).config("cleanup.policy", "compact");
    theirs.admin().create_topic(ledger.config("segment.ms", "1000")).await.unwrap();
    theirs.admin().create_topic(NewTopic::new(COUNTED).partitions(1)).await.unwrap();
    let (counter, client) = (tokio::spawn(count(theirs.clone())), theirs.clone());
    let books = tokio::spawn(async move {
        while transact(&client).await.is_none() {
            sleep(PAUSE).await;
        }
    });
    let mut copiers = [start_copier(&standby, &source), start_copier(&standby, &source)];
    follows(&theirs, &ours).await;

    for kill in 0..usize::try_from(number("N").unwrap_or(3)).unwrap() {
        let leader = in_sync(&ours.admin(), COUNTED).await.partitions[0].leader;
        match kill % 5 {
            1 | 4 => {
                let copier = &mut copiers[kill % 2];
                assert!(copier.try_wait().unwrap().is_none(), "a copier has ended by itself");
                copier.kill().unwrap();
                *copier = start_copier(&standby, &source);
            }
            2 => {
                source.kill();
                source = source.restart();
            }
            _ => {
                let place = place(leader);
                standby.kill(place);
                follows(&theirs, &ours).await;
                standby.start_one(place);
            }
        }
        follows(&theirs, &ours).await;
        say(&format!("the standby follows after kill {}", kill + 1));
    }
    until_async("the group is copied", async || {
        ours.admin().group_offsets(GROUP).await.is_ok_and(|it| !it.is_empty())
    })
    .await;
    let verify =
        ["migrate", "verify", "--skip", "groups", "--timeout", "1m", "--output", "json", "--from"];
    let verified = standby.run(&[&verify[..], &[&source.address]].concat()).good().json();
    assert!(verified["records"].as_u64() > Some(0) && verified["partitions"] == 2, "{verified}");

    assert!(!counter.is_finished(), "the writer has failed");
    source.kill();
    counter.abort();
    books.abort();
    standby.run(&["migrate", "promote", "--all", "--force", "--yes", "--timeout", "1m"]).good();
    check_takeover(&standby, &ours).await;
}

async fn check_takeover(standby: &Cluster, client: &Client) {
    let admin = client.admin();
    let read = standby.run(&["consume", COUNTED, "--timeout", "1m"]).good().stdout;
    let values: Vec<i64> = read.lines().map(|line| line.parse().unwrap()).collect();
    assert!(values.iter().copied().eq((0..).take(values.len())), "{values:?}");
    let committed = admin.group_offsets(GROUP).await.unwrap()[0].offset.get();
    assert!(0 < committed && committed <= values[values.len() - 1] + 1, "{committed}");

    let mut producer = client.producer().transactional("books").await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(Record::to(LEDGER).key("last").value("after the failover")).await.unwrap();
    transaction.commit().await.unwrap();
    until_async("no transaction holds readers back", async || {
        standby
            .run(&["consume", LEDGER, "--timeout", "1m"])
            .stdout
            .ends_with("after the failover\n")
    })
    .await;
}
