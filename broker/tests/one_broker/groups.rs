//! Groups in a whole broker: offsets survive restarts, lag, and the internal topic that only the
//! broker writes.

use std::path::PathBuf;
use std::time::Duration;

use thalweg_client::{AlterTopic, Client, CommitOffset, NewTopic, Record};
use thalweg_config::BrokerConfig;
use thalweg_harness::{until, until_async};
use thalweg_protocol::{ErrorCode, Offset};
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, within};
use thalweg_units::ByteSize;

const INTERNAL: &str = "__consumer_offsets";

#[tokio::test]
async fn committed_offsets_survive_a_restart() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "events", 2, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for _ in 0..5 {
        let record = Record::to("events").partition(1).value("x");
        within(producer.send(record).await.unwrap()).await.unwrap();
    }
    let commit = CommitOffset::new("events", 1, Offset::new(3)).metadata("a note");
    within(client.admin().commit_group_offsets("g", [commit])).await.unwrap();
    for _ in 0..2 {
        let admin = fixture.client().admin();
        let committed = within(admin.group_offsets("g")).await.unwrap();
        assert_eq!(committed.len(), 1);
        assert_eq!((committed[0].offset, &*committed[0].metadata), (Offset::new(3), "a note"));
        let described = within(admin.describe_group("g")).await.unwrap().group;
        let partition = &described.offsets[0].partitions[0];
        assert_eq!((partition.lag_records, partition.high_watermark.get()), (2, 5));
        assert!(partition.lag_ms >= 0, "the next record has an age");
        drop(admin);
        fixture.stop();
        fixture.restart_with(|_| {});
    }
    let admin = fixture.client().admin();
    within(admin.delete_group("g")).await.unwrap();
    assert!(within(admin.list_groups(&[])).await.unwrap().groups.is_empty());
}

#[tokio::test]
async fn lag_is_zero_at_the_end_of_the_log() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "events", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    within(producer.send(Record::to("events").value("x")).await.unwrap()).await.unwrap();
    let admin = client.admin();
    let commit = CommitOffset::new("events", 0, Offset::new(1));
    within(admin.commit_group_offsets("g", [commit])).await.unwrap();
    let described = within(admin.describe_group("g")).await.unwrap().group;
    let partition = &described.offsets[0].partitions[0];
    assert_eq!((partition.lag_records, partition.lag_ms), (0, 0));
}

/// A group without members had no lag in a topic that was deleted and created again.
#[tokio::test]
async fn lag_begins_with_the_new_topic() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    for prefix in ["old", "new"] {
        create(&client, "events", 1, &[]).await;
        // A producer of the old topic would report that it was replaced.
        let producer = fixture.client().producer().build().await.unwrap();
        publish(&producer, "events", 0, &numbered(prefix, 3)).await;
        if prefix == "old" {
            let commit = CommitOffset::new("events", 0, Offset::new(3));
            within(admin.commit_group_offsets("g", [commit])).await.unwrap();
            within(admin.delete_topic("events")).await.unwrap();
        }
    }
    let lag = async {
        loop {
            let described = admin.describe_group("g").await.unwrap().group;
            if let Some(topic) = described.offsets.first() {
                return topic.partitions[0].lag_records;
            }
        }
    };
    assert_eq!(within(lag).await, 3);
}

#[tokio::test]
async fn offsets_topic_is_protected() {
    let fixture = Fixture::start();
    let client = fixture.client();
    let admin = client.admin();
    assert!(
        admin.create_topic(NewTopic::new(INTERNAL)).await.is_err(),
        "only the broker creates it"
    );
    create(&client, "events", 1, &[]).await;
    let commit = CommitOffset::new("events", 0, Offset::new(0));
    within(admin.commit_group_offsets("g", [commit])).await.unwrap();
    let described = admin.describe_topic(INTERNAL).await.unwrap();
    assert_eq!(described.partitions.len(), 50);
    assert!(admin.delete_topic(INTERNAL).await.is_err());
    assert!(admin.alter_topic(AlterTopic::new(INTERNAL).partitions(60)).await.is_err());
    let producer =
        client.producer().delivery_timeout(Duration::from_secs(2)).build().await.unwrap();
    let record = Record::to(INTERNAL).partition(0).key("k").value("forged");
    let refused = within(producer.send(record).await.unwrap()).await;
    assert!(refused.is_err(), "{refused:?}");
    let all = within(admin.group_offsets("g")).await.unwrap();
    assert_eq!(all.len(), 1, "other groups are unchanged");
}

#[tokio::test]
async fn invalid_commits_get_their_error_code() {
    let fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "events", 1, &[]).await;
    let admin = client.admin();
    let beyond = CommitOffset::new("events", 0, Offset::new(9));
    let refused = within(admin.commit_group_offsets("g", [beyond])).await.unwrap_err();
    assert!(refused.to_string().contains("beyond"), "{refused}");
    let nameless = CommitOffset::new("events", 0, Offset::new(0));
    let refused = within(admin.commit_group_offsets("", [nameless])).await.unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::InvalidGroup), "{refused}");
    assert!(within(admin.list_groups(&[])).await.unwrap().groups.is_empty());
}

const FIRST_SEGMENT: &str = "00000000000000000000.log";

/// The folder of the one partition that holds all groups.
pub fn groups_folder(fixture: &Fixture) -> PathBuf {
    let folders = std::fs::read_dir(fixture.data()).unwrap().map(|entry| entry.unwrap().path());
    let holds_groups = |folder: &PathBuf| {
        let metadata = std::fs::read_to_string(folder.join("partition.metadata"));
        metadata.is_ok_and(|text| text.contains(INTERNAL))
    };
    folders.into_iter().find(holds_groups).unwrap()
}

/// The last bytes of the file that holds all groups are those of the last commit.
fn damage_last_commit(fixture: &Fixture) {
    let log = groups_folder(fixture).join(FIRST_SEGMENT);
    let mut bytes = std::fs::read(&log).unwrap();
    *bytes.iter_mut().nth_back(3).unwrap() ^= 4;
    std::fs::write(&log, bytes).unwrap();
}

/// Groups in a damaged shard must not remain unavailable if the operator accepts the loss.
#[tokio::test]
async fn skip_damage_loads_the_remaining_groups() {
    let configure = |config: &mut BrokerConfig| config.groups.offsets_partitions = 1;
    let mut fixture = Fixture::start_with(configure);
    let client = fixture.client();
    create(&client, "events", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "events", 0, &numbered("v", 5)).await;
    for offset in [2, 4] {
        let commit = CommitOffset::new("events", 0, Offset::new(offset));
        within(client.admin().commit_group_offsets("g", [commit])).await.unwrap();
    }
    drop((producer, client));
    assert!(fixture.stop());
    damage_last_commit(&fixture);
    fixture.restart_with(configure);
    let (status, ready) = until_async("/readyz names the damage", async || {
        let (status, ready) = fixture.get("/readyz").await;
        ready.contains("groups of __consumer_offsets:0").then_some((status, ready))
    })
    .await;
    assert!(ready.contains("groups.skip_damage") && status == 200, "{ready}");
    assert!(fixture.stop());
    fixture.restart_with(|config| {
        configure(config);
        config.groups.skip_damage = true;
    });
    let committed = within(fixture.client().admin().group_offsets("g")).await.unwrap();
    assert_eq!(committed[0].offset, Offset::new(2), "the last commit is lost, and only that");
    assert!(!fixture.get("/readyz").await.1.contains("__consumer_offsets"));

    // The broker writes the remaining state again and deletes the damaged segment, so the setting
    // is no longer needed.
    let folder = groups_folder(&fixture);
    until("the damaged segment is deleted", || !folder.join(FIRST_SEGMENT).exists()).await;
    assert!(fixture.stop());
    fixture.restart_with(configure);
    let committed = within(fixture.client().admin().group_offsets("g")).await.unwrap();
    assert_eq!(committed[0].offset, Offset::new(2));
}

/// Regression: clients that committed only once got "loading" repeatedly, and never the reason.
#[tokio::test]
async fn group_that_cannot_be_written_names_full_disk() {
    let mut fixture = Fixture::start();
    create(&fixture.client(), "events", 1, &[]).await;
    let commit = || CommitOffset::new("events", 0, Offset::new(0));
    for has_groups in [false, true] {
        assert!(fixture.stop());
        fixture.restart_with(|config| {
            config.storage.free_bytes_min = Some(ByteSize::gib(1024 * 1024));
        });
        let address = fixture.broker().addresses()[0].to_string();
        let timeout = Duration::from_secs(1);
        let client = Client::builder().bootstrap(address).api_timeout(timeout).build().unwrap();
        let refused = async {
            loop {
                let refused =
                    client.admin().commit_group_offsets("g", [commit()]).await.unwrap_err();
                // On a stalled machine, the deadline may pass before the broker has responded.
                if refused.to_string().contains("storage.free_bytes_min") {
                    return;
                }
            }
        };
        within(refused).await;
        if !has_groups {
            assert!(fixture.stop());
            fixture.restart_with(|_| {});
            within(fixture.client().admin().commit_group_offsets("g", [commit()])).await.unwrap();
        }
    }
}
