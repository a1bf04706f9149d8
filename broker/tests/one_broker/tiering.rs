//! Tiered topics with a folder as the store.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use thalweg_client::admin::{AttachRemote, ErasureRange, PartitionTiers};
use thalweg_client::{AlterTopic, Client, Compression, Record};
use thalweg_cluster::{Catalog, CatalogName};
use thalweg_config::{BrokerConfig, Text};
use thalweg_harness::until_async;
use thalweg_protocol::Offset;
use thalweg_storage::object::ObjectName;
use thalweg_test::internal::one_broker::{Fixture, create, numbered, publish, read, values};
use thalweg_units::Millis;

use crate::support::trash::{put_into_trash, restore};

fn start(store: &Path) -> Fixture {
    start_with_sweep_delay(store, Millis::new(100))
}

fn start_with_sweep_delay(store: &Path, delay: Millis) -> Fixture {
    Fixture::start_with(|config| configure(config, store, delay))
}

fn configure(config: &mut BrokerConfig, store: &Path, sweep_delay: Millis) {
    config.tiering.url = Some(Text(format!("file://{}", store.display())));
    config.tiering.interval_ms = Millis::new(100);
    config.tiering.upload_delay_ms = Millis::new(100);
    config.tiering.sweep_delay_ms = sweep_delay;
    config.storage.retention_check_interval_ms = Millis::new(100);
}

async fn tiers(client: &Client) -> Option<PartitionTiers> {
    client.admin().describe_tiers("old").await.ok()?.pop()
}

/// Creates the tiered topic `old`, and waits until a catalog has its 100 records.
async fn fill(client: &Client) {
    let settings = [
        ("remote.storage.enable", "true"),
        ("local.retention.bytes", "1"),
        ("segment.bytes", "16384"),
        ("max.message.bytes", "8192"),
    ];
    create(client, "old", 1, &settings).await;
    let producer =
        client.producer().compression(Compression::None).batch_bytes(2_000).build().await.unwrap();
    publish(&producer, "old", 0, &numbered(&"x".repeat(500), 100)).await;
    let saved = async || {
        tiers(client).await.and_then(|it| it.saved_end).is_some_and(|end| end.get() == 100)
    };
    until_async("the records are saved", saved).await;
}

fn count_objects(folder: &Path) -> usize {
    let paths = std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let paths = paths.filter(|path| !path.ends_with(thalweg_storage::object::CATALOG_FOLDER));
    paths.map(|path| if path.is_dir() { count_objects(&path) } else { 1 }).sum()
}

#[tokio::test]
async fn records_move_to_the_store_and_are_swept() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start(store.path());
    let client = fixture.client();
    fill(&client).await;
    let is_trimmed = async || tiers(&client).await.is_some_and(|it| it.local_start.get() > 0);
    until_async("segments leave the disk", is_trimmed).await;
    assert_eq!(tiers(&client).await.unwrap().log_start.get(), 0);
    assert!(client.admin().remote_status().await.unwrap().catalog.is_some());
    let verified = client.admin().verify_remote("old", 0, Offset::ZERO, true).await.unwrap();
    assert!(verified.objects > 0 && verified.damaged.is_empty(), "{verified:?}");
    assert!(count_objects(store.path()) > 0);
    assert_eq!(client.admin().delete_records("old", 0, 100).await.unwrap().get(), 100);
    until_async("the objects are swept", async || count_objects(store.path()) == 0).await;
}

/// The numbers of the records of [`fill`] that any file below `folder` has.
fn numbers_in(folder: &Path) -> BTreeSet<usize> {
    let mut found = BTreeSet::new();
    for path in std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
    {
        found.extend(numbers_in(&path));
        let content = std::fs::read(&path).unwrap_or_default();
        let content = String::from_utf8_lossy(&content);
        for rest in content.split(&"x".repeat(500)).skip(1) {
            let digits: String = rest.chars().take_while(char::is_ascii_digit).collect();
            found.extend(digits.parse::<usize>().ok());
        }
    }
    found
}

#[tokio::test]
async fn deleted_records_leave_the_first_object() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start(store.path());
    let client = fixture.client();
    fill(&client).await;
    assert_eq!(numbers_in(store.path()), (0..100).collect());
    client.admin().delete_records("old", 0, 41).await.unwrap();
    let kept = (41..100).collect();
    until_async("the records leave the store", async || numbers_in(store.path()) == kept).await;
    let verified = client.admin().verify_remote("old", 0, Offset::new(41), true).await.unwrap();
    assert!(verified.damaged.is_empty(), "{verified:?}");
}

#[tokio::test]
async fn upload_thins_its_first_batch_only_from_version_9() {
    for (version, first_stored) in [(8, 0), (9, 4)] {
        let store = tempfile::tempdir().unwrap();
        let fixture = Fixture::start_with(|config| {
            configure(config, store.path(), Millis::hours(1));
            config.initial_metadata_version = Some(version);
        });
        let client = fixture.client();
        create(&client, "old", 1, &[]).await;
        let builder = client.producer().compression(Compression::None);
        let producer = builder.linger(Duration::from_mins(1)).build().await.unwrap();
        for value in numbered(&"x".repeat(500), 10) {
            drop(producer.send(Record::to("old").partition(0).value(&value)).await.unwrap());
        }
        producer.flush().await.unwrap();
        client.admin().delete_records("old", 0, 4).await.unwrap();
        let tiered = AlterTopic::new("old").set("remote.storage.enable", "true");
        client.admin().alter_topic(tiered).await.unwrap();
        let saved =
            async || tiers(&client).await.and_then(|it| it.saved_end) == Some(Offset::new(10));
        until_async("the records are saved", saved).await;
        assert_eq!(numbers_in(store.path()), (first_stored..10).collect(), "version {version}");
    }
}

/// The file of the object with this offset.
fn object_with(folder: &Path, offset: i64) -> (PathBuf, ObjectName) {
    let named = |entry: std::fs::DirEntry| {
        let name = ObjectName::parse(entry.file_name().to_str()?)?;
        (name.first..name.end).contains(&Offset::new(offset)).then(|| (entry.path(), name))
    };
    folder.read_dir().unwrap().flatten().find_map(named).unwrap()
}

#[tokio::test]
async fn erasure_empties_the_store_without_the_sweep_delay() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start_with_sweep_delay(store.path(), Millis::hours(1));
    let client = fixture.client();
    fill(&client).await;
    let is_trimmed = async || tiers(&client).await.is_some_and(|it| it.local_start.get() > 20);
    until_async("segments leave the disk", is_trimmed).await;
    let id = client.admin().describe_topic("old").await.unwrap().id;
    let folder = store.path().join(format!("{id}/0"));
    // A deposed leader and a crash have left copies.
    let (file, name) = object_with(&folder, 20);
    let uncommitted = ObjectName { random: name.random ^ 1, ..name };
    for copy in [uncommitted.to_string(), format!("{name}#1")] {
        std::fs::copy(&file, folder.join(copy)).unwrap();
    }
    // This fills the cache.
    assert_eq!(read(&client, "old", 100).await.len(), 100);
    client.admin().delete_records("old", 0, 5).await.unwrap();

    let range =
        |offset| ErasureRange::new(Offset::new(offset)..Offset::new(offset + 1), Some(name.epoch));
    let number = client.admin().erase_records("old", id, 0, &[range(20), range(98)]).await.unwrap();
    let has_ended =
        async || client.admin().erasures(&[id]).await.unwrap().iter().any(|it| it.ended >= number);
    until_async("the order ends", has_ended).await;
    let kept: BTreeSet<usize> = (5..100).filter(|number| ![20, 98].contains(number)).collect();
    assert_eq!(numbers_in(store.path()), kept);
    let all = numbered(&"x".repeat(500), 100);
    let expected: Vec<_> = kept.iter().map(|number| all[*number].clone()).collect();
    assert_eq!(values(&read(&client, "old", kept.len()).await), expected);
    let verified = client.admin().verify_remote("old", 0, Offset::new(5), true).await.unwrap();
    assert!(verified.damaged.is_empty(), "{verified:?}");
}

#[tokio::test]
async fn cluster_that_only_reads_the_store_refuses_erasure() {
    let store = tempfile::tempdir().unwrap();
    let owner = start(store.path());
    fill(&owner.client()).await;
    let fixture = start(store.path());
    let client = fixture.client();
    client.admin().attach_remote(AttachRemote::new()).await.unwrap();
    let id = client.admin().describe_topic("old").await.unwrap().id;
    let refusal = client.admin().erase_records("old", id, 0, &[]).await.unwrap_err().to_string();
    assert!(refusal.contains("only reads the store"), "{refusal}");
}

#[tokio::test]
async fn new_cluster_takes_the_store_over() {
    let store = tempfile::tempdir().unwrap();
    let former = start(store.path());
    fill(&former.client()).await;
    drop(former);
    let fixture = start(store.path());
    let client = fixture.client();
    let how = || AttachRemote::new().take_over(true);
    assert_eq!(client.admin().validate_attach(how()).await.unwrap().created_topics.len(), 1);
    assert!(tiers(&client).await.is_none(), "a dry run changes nothing");
    assert!(client.admin().attach_remote(how()).await.unwrap().is_adopted);
    publish(&client.producer().build().await.unwrap(), "old", 0, &numbered("new", 1)).await;
    let saved = async || {
        tiers(&client).await.and_then(|it| it.saved_end).is_some_and(|end| end.get() == 101)
    };
    until_async("the offsets continue", saved).await;
    assert_eq!(tiers(&client).await.unwrap().log_start.get(), 0);
}

#[tokio::test]
async fn new_cluster_attaches_thinned_and_emptied_batches() {
    let store = tempfile::tempdir().unwrap();
    let former = start(store.path());
    let client = former.client();
    fill(&client).await;
    let id = client.admin().describe_topic("old").await.unwrap().id;
    client.admin().delete_records("old", 0, 1).await.unwrap();
    // A batch has at most four records, so the last range empties the end of the log.
    let ranges = [(20, 21), (90, 100)]
        .map(|(start, end)| ErasureRange::new(Offset::new(start)..Offset::new(end), None));
    let number = client.admin().erase_records("old", id, 0, &ranges).await.unwrap();
    let has_ended =
        async || client.admin().erasures(&[id]).await.unwrap().iter().any(|it| it.ended >= number);
    until_async("the order ends", has_ended).await;
    let has_log_start = |catalog: &Catalog| {
        catalog.image().tiering().heads().any(|(_, head)| head.log_start == Offset::new(1))
    };
    until_async("a catalog has the log start", async || has_catalog(store.path(), has_log_start))
        .await;
    drop(former);

    let fixture = start(store.path());
    let client = fixture.client();
    assert!(
        client.admin().attach_remote(AttachRemote::new().take_over(true)).await.unwrap().is_adopted
    );
    publish(&client.producer().build().await.unwrap(), "old", 0, &numbered("new", 1)).await;
    let kept: Vec<i64> = (1..20).chain(21..90).chain([100]).collect();
    let records = read(&client, "old", kept.len()).await;
    assert_eq!(records.iter().map(|it| it.offset.get()).collect::<Vec<_>>(), kept);
    let all = numbered(&"x".repeat(500), 100);
    assert_eq!(values(&records), [&all[1..20], &all[21..90], &numbered("new", 1)[..]].concat());
    let verified = client.admin().verify_remote("old", 0, Offset::new(1), true).await.unwrap();
    assert!(verified.damaged.is_empty(), "{verified:?}");
}

#[tokio::test]
async fn retention_raises_the_log_start_in_the_store() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start(store.path());
    let client = fixture.client();
    fill(&client).await;
    client.admin().alter_topic(AlterTopic::new("old").set("retention.ms", "1")).await.unwrap();
    let is_empty = async || tiers(&client).await.is_some_and(|it| it.log_start.get() == 100);
    until_async("the records expire", is_empty).await;
    until_async("the objects are swept", async || count_objects(store.path()) == 0).await;
}

#[tokio::test]
async fn switching_off_needs_consent_and_empties_the_store() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start(store.path());
    let client = fixture.client();
    fill(&client).await;
    let off = || AlterTopic::new("old").set("remote.storage.enable", "false");
    let refusal = client.admin().alter_topic(off()).await.unwrap_err().to_string();
    assert!(refusal.contains("remote.log.delete.on.disable"), "{refusal}");
    client.admin().alter_topic(off().set("remote.log.delete.on.disable", "true")).await.unwrap();
    until_async("the objects are swept", async || count_objects(store.path()) == 0).await;
}

fn has_catalog(store: &Path, is_wanted: impl Fn(&Catalog) -> bool) -> bool {
    let folder = store.join(thalweg_storage::object::CATALOG_FOLDER);
    let decode = |entry: std::fs::DirEntry| {
        let name = CatalogName::parse(entry.file_name().to_str()?)?;
        Catalog::decode(name, &std::fs::read(entry.path()).ok()?.into()).ok()
    };
    let mut catalogs = std::fs::read_dir(folder).unwrap().flatten().filter_map(decode);
    catalogs.any(|catalog| is_wanted(&catalog))
}

#[tokio::test]
async fn new_cluster_restores_a_topic_from_the_store() {
    let store = tempfile::tempdir().unwrap();
    let former = start(store.path());
    let client = former.client();
    fill(&client).await;
    let is_trimmed = async || tiers(&client).await.is_some_and(|it| it.local_start.get() > 0);
    until_async("segments leave the disk", is_trimmed).await;
    let topic = put_into_trash(&client, "old").await;
    let bytes = client.admin().list_trash().await.unwrap()[0].bytes;
    assert!(bytes >= 100 * 500, "the size lacks the records in the store: {bytes}");
    let has_deletion = async || has_catalog(store.path(), |it| it.image().has_trash());
    until_async("a catalog has the deletion", has_deletion).await;
    drop(former);

    let fixture = start(store.path());
    let client = fixture.client();
    client.admin().attach_remote(AttachRemote::new().take_over(true)).await.unwrap();
    assert!(tiers(&client).await.is_none(), "the deleted topic is back");
    restore(&client, topic, "renamed").await;
    assert_eq!(values(&read(&client, "renamed", 100).await), numbered(&"x".repeat(500), 100));
}

#[tokio::test]
async fn purge_frees_the_store() {
    let store = tempfile::tempdir().unwrap();
    let fixture = start(store.path());
    let client = fixture.client();
    fill(&client).await;
    let topic = put_into_trash(&client, "old").await;
    assert!(count_objects(store.path()) > 0);
    client.admin().purge_topic(topic).await.unwrap();
    until_async("the objects are swept", async || count_objects(store.path()) == 0).await;
}
