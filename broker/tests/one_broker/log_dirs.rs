//! Log directories that are locked, foreign, missing or read-only.

use thalweg_client::admin::DeleteTopic;
use thalweg_client::{AlterTopic, ConsumeError, ErrorCode, NewTopic, StartAt};
use thalweg_config::Address;
use thalweg_harness::raw::Connection;
use thalweg_harness::{copy_folder, until};
use thalweg_protocol::native;
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};
use thalweg_units::ByteSize;

use crate::one_broker::bad_input::request;

#[tokio::test]
async fn second_broker_on_the_same_folder_is_refused() {
    let fixture = Fixture::start();
    let error = fixture.try_start(|_| {}).map(drop).unwrap_err().to_string();
    assert!(error.contains("data") && error.contains("in use by another process"), "{error}");
}

#[tokio::test]
async fn port_in_use_is_explained() {
    let fixture = Fixture::start();
    let port = fixture.broker().addresses()[0].port();
    let error = fixture
        .try_start(|config| config.listeners[0].address = Address::new("127.0.0.1", port))
        .map(drop)
        .unwrap_err()
        .to_string();
    assert!(error.contains(&port.to_string()) && error.contains("another port"), "{error}");
}

#[tokio::test]
async fn foreign_folder_is_refused() {
    let mut fixture = Fixture::start();
    assert!(fixture.stop());
    let other_node =
        fixture.try_start(|config| config.node_id = Some(thalweg_client::BrokerId::new(7)));
    let error = other_node.map(drop).unwrap_err().to_string();
    assert!(error.contains('7'), "{error}");
    let stranger = tempfile::tempdir().unwrap();
    std::fs::write(stranger.path().join("holiday.jpg"), b"not a log").unwrap();
    let error = fixture
        .try_start(|config| config.data_dirs = vec![stranger.path().to_owned()])
        .map(drop)
        .unwrap_err()
        .to_string();
    assert!(error.contains("holiday.jpg"), "{error}");
    assert_eq!(std::fs::read(stranger.path().join("holiday.jpg")).unwrap(), b"not a log");
}

#[tokio::test]
async fn missing_partition_folder_is_not_recreated() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "two", 2, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "two", 0, &numbered("v", 10)).await;
    drop((producer, client));
    assert!(fixture.stop());
    let folder = std::fs::read_dir(fixture.data())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.to_string_lossy().ends_with("-0"))
        .unwrap();
    std::fs::remove_dir_all(&folder).unwrap();
    fixture.restart_with(|_| {});
    assert_eq!(fixture.broker().offline_partitions().len(), 1);
    let described = fixture.client().admin().describe_topic("two").await.unwrap();
    let error = described.partitions[0].error.as_ref().unwrap();
    assert!(error.message.contains("missing"), "{error}");
    assert!(described.partitions[1].error.is_none());
    assert!(!folder.exists(), "an unmounted disk must not become an empty partition");
}

#[tokio::test]
async fn partitions_spread_over_log_directories() {
    let fixture = Fixture::start_with(|config| {
        let first = config.data_dirs[0].clone();
        config.data_dirs.push(first.with_file_name("second"));
    });
    create(&fixture.client(), "spread", 10, &[]).await;
    let count = |folder: &str| {
        let entries = std::fs::read_dir(fixture.folder.path().join(folder)).unwrap();
        let name = |entry: std::io::Result<std::fs::DirEntry>| {
            entry.unwrap().file_name().to_string_lossy().into_owned()
        };
        // The name of a partition's folder consists of a UUID, a hyphen and a number.
        entries.map(name).filter(|name| name.len() > 36 && name.matches('-').count() == 5).count()
    };
    assert_eq!((count("data"), count("second")), (5, 5));
}

#[tokio::test]
async fn full_disk_refuses_writes_but_not_reads() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "kept", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "kept", 0, &numbered("v", 10)).await;
    drop((producer, client));
    assert!(fixture.stop());
    // Require more free space than any disk has, so that the directory is read-only from the start.
    fixture.restart_with(|config| config.storage.free_bytes_min = Some(ByteSize::gib(1024 * 1024)));
    let client = fixture.client();
    assert_eq!(read(&client, "kept", 10).await.len(), 10);
    // The producer retries until its timeout. On a stalled machine this may pass without a
    // response, so try again.
    let refused = async {
        loop {
            let timeout = std::time::Duration::from_millis(500);
            let producer = client.producer().delivery_timeout(timeout).build().await.unwrap();
            let record = thalweg_client::Record::to("kept").value("x");
            let receipt = producer.send(record).await.unwrap();
            if receipt.await.unwrap_err().to_string().contains("storage full") {
                return;
            }
        }
    };
    within(refused).await;
}

#[tokio::test]
async fn no_topic_without_space() {
    let mut fixture = Fixture::start();
    create(&fixture.client(), "kept", 1, &[]).await;
    assert!(fixture.stop());
    fixture.restart_with(|config| config.storage.free_bytes_min = Some(ByteSize::gib(1024 * 1024)));
    let admin = fixture.client().admin();
    let created = within(admin.create_topic(NewTopic::new("new"))).await.map(drop);
    let grown = within(admin.alter_topic(AlterTopic::new("kept").partitions(2))).await;
    for refused in [created, grown] {
        let error = refused.unwrap_err();
        assert_eq!(error.code(), Some(ErrorCode::StorageFull), "{error}");
        let told = error.to_string();
        assert!(told.contains("storage.free_bytes_min is 1.00 PiB"), "{told}");
    }
    assert!(!within(admin.create_topic_if_missing(NewTopic::new("kept"))).await.unwrap());
    assert_eq!(within(admin.list_topics()).await.unwrap().len(), 1);
    assert_eq!(within(admin.describe_topic("kept")).await.unwrap().partitions.len(), 1);
}

#[tokio::test]
async fn full_disk_refuses_only_the_topic_that_grows() {
    let mut fixture = Fixture::start();
    for name in ["grown", "shortened"] {
        create(&fixture.client(), name, 1, &[]).await;
    }
    assert!(fixture.stop());
    fixture.restart_with(|config| config.storage.free_bytes_min = Some(ByteSize::gib(1024 * 1024)));
    let admin = fixture.client().admin();
    within(admin.validate_alter(AlterTopic::new("grown").partitions(2))).await.unwrap_err();
    let retention = "987654321";
    let change = |name: &str, partitions| native::AlterTopic {
        name: name.to_owned(),
        partitions,
        configs: vec![native::ConfigChange {
            key: "retention.ms".to_owned(),
            value: Some(retention.to_owned()),
        }],
        replication_factor: None,
    };
    let topics = vec![change("grown", Some(2)), change("shortened", None)];
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(1, &native::AlterTopicsRequest { topics, validate_only: false })).await;
    let (_, response) = raw.answer::<native::AlterTopicsResponse>().await.unwrap();
    let results = response.unwrap().topics;
    assert_eq!(results[0].error.as_ref().unwrap().code, ErrorCode::StorageFull);
    assert_eq!(results[1].error, None);
    for (name, is_changed) in [("grown", false), ("shortened", true)] {
        let topic = within(admin.describe_topic(name)).await.unwrap();
        assert_eq!(topic.configs.iter().any(|config| config.value == retention), is_changed);
    }
}

#[tokio::test]
async fn next_start_removes_a_deleted_topic() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "gone", 1, &[]).await;
    let folder = partition_folder(&fixture);
    let copy = fixture.folder.path().join("copy");
    copy_folder(&folder, &copy);
    client.admin().delete_topic(DeleteTopic::new("gone").purge(true)).await.unwrap();
    // The topic is deleted when the response arrives, its folder shortly after.
    until("the folder is deleted", || !folder.exists()).await;
    drop(client);
    assert!(fixture.stop());
    // Simulate a process that ended in between.
    copy_folder(&copy, &folder);
    fixture.restart_with(|_| {});
    assert!(!folder.exists(), "the folder still has a replica's name");
    let name = folder.file_name().unwrap().to_str().unwrap().to_owned();
    let is_left = || {
        let mut entries = std::fs::read_dir(folder.parent().unwrap()).unwrap();
        entries.any(|entry| entry.unwrap().file_name().to_str().unwrap().starts_with(&name))
    };
    until("its files are deleted", || !is_left()).await;
}

/// The metadata is restored from a backup, and later replaced with the newest version.
#[tokio::test]
async fn older_metadata_deletes_nothing() {
    let mut fixture = Fixture::start();
    create(&fixture.client(), "old", 1, &[]).await;
    assert!(fixture.stop());
    let metadata = fixture.data().join("metadata");
    let [backup, newest] = ["backup", "newest"].map(|name| fixture.folder.path().join(name));
    copy_folder(&metadata, &backup);
    fixture.restart_with(|_| {});
    create(&fixture.client(), "new", 1, &[]).await;
    for topic in ["old", "new"] {
        let producer = fixture.client().producer().build().await.unwrap();
        publish(&producer, topic, 0, &numbered("v", 10)).await;
    }
    assert!(fixture.stop());

    std::fs::rename(&metadata, &newest).unwrap();
    std::fs::rename(&backup, &metadata).unwrap();
    fixture.restart_with(|_| {});
    let producer = fixture.client().producer().build().await.unwrap();
    publish(&producer, "old", 0, &numbered("later", 1)).await;
    drop(producer);
    let topics = fixture.client().admin().list_topics().await.unwrap();
    assert!(topics.iter().all(|topic| topic.name != "new"), "{topics:?}");
    assert!(fixture.stop());

    std::fs::remove_dir_all(&metadata).unwrap();
    std::fs::rename(&newest, &metadata).unwrap();
    fixture.restart_with(|_| {});
    let expected = numbered("v", 10);
    assert_eq!(values(&read(&fixture.client(), "new", 10).await), expected);
    let old = values(&read(&fixture.client(), "old", 11).await);
    assert_eq!(old, [expected, numbered("later", 1)].concat());
}

#[tokio::test]
async fn folder_without_data_files_keeps_its_offsets() {
    let mut fixture = Fixture::start();
    let client = fixture.client();
    create(&client, "emptied", 1, &[]).await;
    let producer = client.producer().build().await.unwrap();
    publish(&producer, "emptied", 0, &numbered("v", 10)).await;
    drop((producer, client));
    let folder = partition_folder(&fixture);
    assert!(fixture.stop());
    std::fs::remove_file(folder.join("00000000000000000000.log")).unwrap();
    fixture.restart_with(|_| {});
    let consumer = fixture.client().consumer().topic("emptied", StartAt::Earliest).build();
    let mut consumer = within(consumer).await.unwrap();
    let error = within(consumer.next()).await.unwrap().unwrap_err();
    let ConsumeError::Corrupt { next_good, .. } = error else { panic!("{error:?}") };
    assert_eq!(next_good.get(), 10);
}

fn partition_folder(fixture: &Fixture) -> std::path::PathBuf {
    let entries = std::fs::read_dir(fixture.data()).unwrap();
    let mut paths = entries.map(|entry| entry.unwrap().path());
    paths.find(|path| path.to_string_lossy().ends_with("-0")).unwrap()
}

#[tokio::test]
async fn only_replica_on_an_older_disk_is_a_warning() {
    let mut fixture = Fixture::start();
    let [second, older] = ["second", "older"].map(|name| fixture.folder.path().join(name));
    assert!(fixture.stop());
    fixture.restart_with(|config| config.data_dirs.push(second.clone()));
    let client = fixture.client();
    create(&client, "two", 2, &[]).await;
    let producer = client.producer().build().await.unwrap();
    for partition in 0..2 {
        publish(&producer, "two", partition, &numbered("v", 1)).await;
    }
    drop((producer, client));
    assert!(fixture.stop());
    copy_folder(&second, &older);
    for (disk, is_older) in [(second, false), (older, true)] {
        fixture.restart_with(|config| config.data_dirs.push(disk));
        let overview = fixture.client().admin().overview().await.unwrap();
        let problems = overview.problems(None).await.unwrap().problems;
        let warns = problems.iter().any(|problem| problem.code == "broker-restoring");
        assert_eq!(warns, is_older, "{problems:?}");
        drop(overview);
        assert!(fixture.stop());
    }
}
