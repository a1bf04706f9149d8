//! Replicas move between the log directories of one broker.

use std::fs;
use std::path::{Path, PathBuf};

use thalweg_client::admin::{AlterCluster, RestoreTopic};
use thalweg_client::{Admin, BrokerId, CommitOffset, Offset, PartitionIndex, Record};
use thalweg_config::BrokerConfig;
use thalweg_harness::{copy_folder, until, until_async};
use thalweg_test::internal::one_broker::{
    Fixture, create, numbered, publish, read, values, within,
};

const BROKER: BrokerId = BrokerId::new(1);
const TOPIC: &str = "events";
const RECORDS: usize = 50;

fn with_second(config: &mut BrokerConfig) {
    config.data_dirs.push(config.data_dirs[0].with_file_name("second"));
}

/// A broker with the directories `data` and `second`. The only partition of its topic has records,
/// and is in `data`.
pub struct TwoDisks {
    pub fixture: Fixture,
}

impl TwoDisks {
    pub async fn start() -> Self {
        let mut fixture = Fixture::start();
        create(&fixture.client(), TOPIC, 1, &[]).await;
        let producer = fixture.client().producer().build().await.unwrap();
        publish(&producer, TOPIC, 0, &numbered("v", RECORDS)).await;
        within(producer.close()).await.unwrap();
        assert!(fixture.stop());
        fixture.restart_with(with_second);
        Self { fixture }
    }

    fn admin(&self) -> Admin {
        self.fixture.client().admin()
    }

    pub fn path(&self, name: &str) -> String {
        self.fixture.folder.path().join(name).display().to_string()
    }

    /// The folders of partitions in a directory, also those of copies.
    fn folders(&self, name: &str) -> Vec<PathBuf> {
        let paths = fs::read_dir(self.path(name)).unwrap().map(|entry| entry.unwrap().path());
        paths.filter(|path| path.file_name().unwrap().len() > 36).collect()
    }

    async fn order(&self, name: &str) -> Result<(), String> {
        let partitions = [(TOPIC.to_owned(), PartitionIndex::new(0))];
        let ordered = within(self.admin().move_to_disk(BROKER, &self.path(name), partitions)).await;
        ordered.map_err(|error| error.to_string())
    }

    async fn move_to(&self, name: &str) {
        self.order(name).await.unwrap();
        self.await_moves().await;
    }

    pub async fn await_moves(&self) {
        let admin = self.admin();
        until_async("the moves have ended", async || {
            let found = admin.disk_moves_of(BROKER).await.unwrap();
            found.moves.is_empty() && found.drains.iter().all(|drain| drain.replicas == 0)
        })
        .await;
    }

    /// At one byte per second, no move ends.
    pub async fn throttle(&self, bytes_per_second: u64) {
        let change = AlterCluster::new()
            .set("replica_catch_up_bytes_per_second_max", bytes_per_second.to_string());
        within(self.admin().alter_cluster(change)).await.unwrap();
    }

    async fn begin_endless_move(&self) {
        self.throttle(1).await;
        self.order("second").await.unwrap();
        until("the copy has begun", || !self.folders("second").is_empty()).await;
    }

    async fn assert_records(&self, count: usize) {
        let records = read(&self.fixture.client(), TOPIC, count).await;
        assert_eq!(values(&records), numbered("v", count));
    }

    async fn assert_only_in(&self, name: &str, other: &str) {
        until("one folder is left", || self.folders(other).is_empty()).await;
        assert_eq!(self.folders(name).len(), 1);
        self.assert_records(RECORDS).await;
    }
}

#[tokio::test]
async fn producer_loses_and_repeats_nothing_during_moves() {
    let mut disks = TwoDisks::start().await;
    let producer = disks.fixture.client().producer().build().await.unwrap();
    let mut count = RECORDS;
    for target in ["second", "data", "second"] {
        let mut receipts = Vec::new();
        let sending = async {
            loop {
                let value = format!("v{count}");
                let record = Record::to(TOPIC).partition(0).value(&value);
                receipts.push(producer.send(record).await.unwrap());
                count += 1;
                tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            }
        };
        tokio::select! {
            () = disks.move_to(target) => {}
            () = sending => {}
        }
        for receipt in receipts {
            within(receipt).await.unwrap();
        }
    }
    drop(producer);
    disks.assert_only_in("second", "data").await;
    disks.fixture.abandon();
    disks.fixture.restart_with(with_second);
    disks.assert_records(count).await;
}

#[tokio::test]
async fn order_survives_a_restart() {
    let mut disks = TwoDisks::start().await;
    disks.begin_endless_move().await;
    assert!(disks.fixture.stop());
    disks.fixture.restart_with(with_second);
    disks.throttle(0).await;
    disks.await_moves().await;
    disks.assert_only_in("second", "data").await;
}

#[tokio::test]
async fn order_to_the_own_disk_cancels_a_move() {
    let disks = TwoDisks::start().await;
    disks.begin_endless_move().await;
    disks.move_to("data").await;
    disks.assert_only_in("data", "second").await;
}

#[tokio::test]
async fn order_to_stay_does_not_outlast_a_drain() {
    let disks = TwoDisks::start().await;
    disks.move_to("second").await;
    until("the source is deleted", || disks.folders("data").is_empty()).await;
    disks.throttle(1).await;
    within(disks.admin().drain_disk(BROKER, &disks.path("second"))).await.unwrap();
    until("the copy has begun", || !disks.folders("data").is_empty()).await;
    disks.order("second").await.unwrap();
    disks.throttle(0).await;
    disks.await_moves().await;
    disks.assert_only_in("data", "second").await;
}

#[tokio::test]
async fn order_to_a_failed_disk_rests_until_its_repair() {
    let mut disks = TwoDisks::start().await;
    disks.begin_endless_move().await;
    // The next write of the copy fails, and takes its directory offline.
    fs::rename(&disks.folders("second")[0], disks.path("taken")).unwrap();
    disks.throttle(0).await;
    disks.await_moves().await;
    disks.assert_only_in("data", "second").await;

    disks.fixture.abandon();
    disks.fixture.restart_with(with_second);
    disks.await_moves().await;
    disks.assert_only_in("second", "data").await;
}

#[tokio::test]
async fn topic_in_the_trash_moves_and_is_restored() {
    let disks = TwoDisks::start().await;
    disks.begin_endless_move().await;
    let id = within(disks.admin().describe_topic(TOPIC)).await.unwrap().id;
    within(disks.admin().delete_topic(TOPIC)).await.unwrap();
    disks.throttle(0).await;
    disks.await_moves().await;
    within(disks.admin().restore_topic(RestoreTopic::new(id))).await.unwrap();
    disks.assert_only_in("second", "data").await;
}

#[tokio::test]
async fn drained_disk_can_be_removed() {
    let mut disks = TwoDisks::start().await;
    disks.move_to("second").await;
    let commit = |group: u8| {
        let admin = disks.admin();
        let offsets = [CommitOffset::new(TOPIC, 0, Offset::new(group.into()))];
        async move { admin.commit_group_offsets(&format!("g{group}"), offsets).await.unwrap() }
    };
    for group in 0..8 {
        within(commit(group)).await;
    }
    assert!(disks.folders("second").len() > 1, "vacuous: no shard of groups has to move");
    within(disks.admin().drain_disk(BROKER, &disks.path("second"))).await.unwrap();
    create(&disks.fixture.client(), "later", 2, &[]).await;
    disks.await_moves().await;
    assert!(disks.order("second").await.unwrap_err().contains("--cancel"));
    for _ in 0..2 {
        for group in 0..8 {
            let offsets = within(disks.admin().group_offsets(&format!("g{group}"))).await.unwrap();
            assert_eq!(offsets[0].offset, Offset::new(group));
        }
        disks.assert_records(RECORDS).await;
        assert_eq!(disks.fixture.broker().offline_partitions(), []);
        assert_eq!(disks.fixture.get("/readyz").await.0, 200);
        assert!(disks.fixture.stop());
        drop(fs::remove_dir_all(disks.path("second")));
        disks.fixture.restart_with(|_| {});
    }
}

#[tokio::test]
async fn disk_with_the_metadata_is_drained_as_advised() {
    let mut disks = TwoDisks::start().await;
    let first = disks.path("data");
    let refusal = within(disks.admin().drain_disk(BROKER, &first)).await.unwrap_err().to_string();
    assert!(refusal.contains("move the folder `metadata`"), "{refusal}");

    assert!(disks.fixture.stop());
    fs::rename(disks.path("data/metadata"), disks.path("second/metadata")).unwrap();
    disks.fixture.restart_with(|config| {
        with_second(config);
        config.data_dirs.reverse();
    });
    within(disks.admin().drain_disk(BROKER, &first)).await.unwrap();
    disks.await_moves().await;
    assert!(disks.fixture.stop());
    fs::remove_dir_all(first).unwrap();
    let second = PathBuf::from(disks.path("second"));
    disks.fixture.restart_with(|config| config.data_dirs = vec![second]);
    disks.assert_records(RECORDS).await;
    assert_eq!(disks.fixture.get("/readyz").await.0, 200);
}

#[tokio::test]
async fn metadata_from_before_a_move_finds_the_replica() {
    let mut disks = TwoDisks::start().await;
    assert!(disks.fixture.stop());
    let [metadata, older] = ["data/metadata", "older"].map(|name| disks.path(name));
    copy_folder(Path::new(&metadata), Path::new(&older));
    disks.fixture.restart_with(with_second);
    disks.move_to("second").await;
    assert!(disks.fixture.stop());
    fs::remove_dir_all(&metadata).unwrap();
    fs::rename(older, metadata).unwrap();
    disks.fixture.restart_with(with_second);
    disks.assert_records(RECORDS).await;
}

#[tokio::test]
async fn refusals_name_the_cause() {
    let disks = TwoDisks::start().await;
    let refusal = disks.order("third").await.unwrap_err();
    assert!(refusal.contains(&disks.path("second")), "{refusal}");
}
