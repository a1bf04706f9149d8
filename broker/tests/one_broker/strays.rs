//! Partitions that an older copy of the metadata does not know: their folders are set aside, and
//! used again when the metadata has the partitions again.

use std::path::PathBuf;

use thalweg_client::{AlterTopic, Client};
use thalweg_harness::copy_folder;
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};

const TOPIC: &str = "events";

/// A stopped broker with three partitions and records in the last one, whose metadata is from
/// before the last two were added. Returns the path of the newest metadata, too.
async fn with_older_metadata() -> (Fixture, PathBuf) {
    let mut fixture = Fixture::start();
    create(&fixture.client(), TOPIC, 1, &[]).await;
    assert!(fixture.stop());
    let metadata = fixture.data().join("metadata");
    let [backup, newest] = ["backup", "newest"].map(|name| fixture.folder.path().join(name));
    copy_folder(&metadata, &backup);
    // Each start begins a new leader epoch, which the older metadata does not know.
    for _ in 0..3 {
        fixture.restart_with(|_| {});
        grow(&fixture.client()).await;
        publish_one(&fixture, "v").await;
        assert!(fixture.stop());
    }
    std::fs::rename(&metadata, &newest).unwrap();
    std::fs::rename(&backup, &metadata).unwrap();
    (fixture, newest)
}

async fn grow(client: &Client) {
    within(client.admin().alter_topic(AlterTopic::new(TOPIC).partitions(3))).await.unwrap();
}

async fn publish_one(fixture: &Fixture, value: &str) {
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, TOPIC, 2, &[value.to_owned()]).await;
    within(producer.close()).await.unwrap();
}

fn strays(fixture: &Fixture) -> usize {
    let entries = std::fs::read_dir(fixture.data()).unwrap();
    entries
        .filter(|it| it.as_ref().unwrap().path().extension().is_some_and(|it| it == "stray"))
        .count()
}

#[tokio::test]
async fn partitions_added_again_have_their_records() {
    let (mut fixture, newest) = with_older_metadata().await;
    fixture.restart_with(|_| {});
    assert_eq!(strays(&fixture), 2);
    grow(&fixture.client()).await;
    publish_one(&fixture, "later").await;
    let expected = ["v", "v", "v", "later"];
    assert_eq!(values(&read(&fixture.client(), TOPIC, 4).await), expected);
    assert_eq!(strays(&fixture), 0);
    // Neither a restart nor the newest metadata changes that.
    for restores_newest in [false, true] {
        assert!(fixture.stop());
        if restores_newest {
            let metadata = fixture.data().join("metadata");
            std::fs::remove_dir_all(&metadata).unwrap();
            std::fs::rename(&newest, &metadata).unwrap();
        }
        fixture.restart_with(|_| {});
        assert_eq!(values(&read(&fixture.client(), TOPIC, 4).await), expected);
        assert_eq!(strays(&fixture), 0);
    }
    publish_one(&fixture, "last").await;
    assert_eq!(values(&read(&fixture.client(), TOPIC, 5).await)[4], "last");
}

/// The older metadata is restored twice. The first time the partitions are added again and written
/// to.
#[tokio::test]
async fn folders_are_set_aside_twice() {
    let (mut fixture, _) = with_older_metadata().await;
    let metadata = fixture.data().join("metadata");
    let backup = fixture.folder.path().join("again");
    copy_folder(&metadata, &backup);
    fixture.restart_with(|_| {});
    grow(&fixture.client()).await;
    publish_one(&fixture, "later").await;
    assert!(fixture.stop());
    std::fs::remove_dir_all(&metadata).unwrap();
    std::fs::rename(&backup, &metadata).unwrap();
    fixture.restart_with(|_| {});
    assert_eq!(strays(&fixture), 2);
    grow(&fixture.client()).await;
    assert_eq!(values(&read(&fixture.client(), TOPIC, 4).await), ["v", "v", "v", "later"]);
}

/// A topic that is created again under the name of an unknown one has another id.
#[tokio::test]
async fn new_topic_begins_empty() {
    let mut fixture = Fixture::start();
    let metadata = fixture.data().join("metadata");
    let backup = fixture.folder.path().join("backup");
    assert!(fixture.stop());
    copy_folder(&metadata, &backup);
    fixture.restart_with(|_| {});
    create(&fixture.client(), TOPIC, 1, &[]).await;
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, TOPIC, 0, &numbered("old", 2)).await;
    drop(producer);
    assert!(fixture.stop());
    std::fs::remove_dir_all(&metadata).unwrap();
    std::fs::rename(&backup, &metadata).unwrap();
    fixture.restart_with(|_| {});
    create(&fixture.client(), TOPIC, 1, &[]).await;
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, TOPIC, 0, &numbered("new", 1)).await;
    assert_eq!(values(&read(&fixture.client(), TOPIC, 1).await), ["new0"]);
    assert_eq!(strays(&fixture), 1, "its folder is kept");
}
