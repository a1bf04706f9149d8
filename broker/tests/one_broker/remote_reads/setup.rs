//! A broker with a store, and single requests to it.

use std::path::PathBuf;

use tempfile::TempDir;
use thalweg_client::admin::AttachRemote;
use thalweg_client::{AlterTopic, Client, Compression, Producer};
use thalweg_config::{BrokerConfig, Text};
use thalweg_harness::raw::Connection;
use thalweg_harness::s3::{BUCKET, CREDENTIALS, S3Mock};
use thalweg_harness::{Metrics, until_async};
use thalweg_protocol::batch::{AbortFilter, BatchReader};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::fetch::{FetchPartition, FetchRequest, FetchTopic, FetchedPartition};
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::{AbortedTransaction, Offset, PartitionIndex};
use thalweg_test::internal::one_broker::{Fixture, create, within};
use thalweg_units::{ByteSize, Millis};

/// The tiered topic.
pub const OLD: &str = "old";

/// The memory of the cache.
pub const CACHE_MIB: u32 = 4;

/// Each of the largest records gets a batch of its own.
const BATCH_BYTES: usize = 110_000;

pub struct RemoteFixture {
    pub client: Client,
    pub fixture: Fixture,
    mock: Option<S3Mock>,
    /// The store, or the mock's credentials.
    pub folder: TempDir,
}

impl RemoteFixture {
    pub async fn with_folder(partitions: i32) -> Self {
        Self::start(None, partitions).await
    }

    pub async fn with_mock(partitions: i32) -> Self {
        Self::start(Some(S3Mock::start().unwrap()), partitions).await
    }

    /// The records of [`OLD`] stay on the disk until [`Self::evict`].
    async fn start(mock: Option<S3Mock>, partitions: i32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let fixture = Fixture::start_with(|config| configure(config, &folder, mock.as_ref()));
        let client = fixture.client();
        let settings = [("remote.storage.enable", "true"), ("retention.ms", "-1")];
        create(&client, OLD, partitions, &settings).await;
        Self { client, fixture, mock, folder }
    }

    /// Begins a leader epoch with an empty cache. `meanwhile` runs while the broker is stopped.
    pub async fn restart(&mut self, meanwhile: impl FnOnce(&Self)) {
        self.fixture.stop();
        meanwhile(self);
        self.fixture.restart_with(|config| configure(config, &self.folder, self.mock.as_ref()));
        self.client = self.fixture.client();
        until_async("the broker leads", async || self.try_list(OLD, -1).await.is_ok()).await;
    }

    /// Has a new cluster take the store over, which elects its leaders uncleanly.
    pub async fn replace_cluster(&mut self) {
        self.fixture.stop();
        self.fixture =
            Fixture::start_with(|config| configure(config, &self.folder, self.mock.as_ref()));
        self.client = self.fixture.client();
        self.client.admin().attach_remote(AttachRemote::new().take_over(true)).await.unwrap();
    }

    pub const fn mock(&self) -> &S3Mock {
        self.mock.as_ref().unwrap()
    }

    pub async fn producer(&self) -> Producer {
        let builder = self.client.producer().compression(Compression::None);
        builder.batch_bytes(BATCH_BYTES).build().await.unwrap()
    }

    pub async fn set(&self, key: &str, value: &str) {
        self.client.admin().alter_topic(AlterTopic::new(OLD).set(key, value)).await.unwrap();
    }

    /// Waits until a catalog has the offsets of each partition below `end`. Later records get an
    /// object of their own.
    pub async fn saved(&self, end: i64) {
        until_async("the records are saved", async || {
            let tiers = self.client.admin().describe_tiers(OLD).await.unwrap_or_default();
            !tiers.is_empty() && tiers.iter().all(|it| it.saved_end == Some(Offset::new(end)))
        })
        .await;
    }

    /// Waits until only the store has the offsets of each partition below `end`. Later records stay
    /// on the disk.
    pub async fn evict(&self, end: i64) {
        self.set("local.retention.ms", "1").await;
        until_async("the records leave the disk", async || {
            let tiers = self.client.admin().describe_tiers(OLD).await.unwrap_or_default();
            !tiers.is_empty() && tiers.iter().all(|it| it.local_start.get() >= end)
        })
        .await;
        self.set("remote.log.copy.disable", "true").await;
        self.set("local.retention.ms", "-1").await;
    }

    /// The objects of partition 0 in the folder, oldest first.
    pub fn objects(&self) -> Vec<PathBuf> {
        let mut found = files(self.folder.path().to_owned());
        found.retain(|path| path.parent().unwrap().ends_with("0"));
        found
    }

    pub async fn metric(&self, name: &str) -> f64 {
        Metrics::parse(&self.fixture.get("/metrics").await.1).sum(name, "")
    }

    pub async fn connect(&self) -> Connection {
        Connection::connect(&self.fixture.address()).await
    }

    /// One fetch of committed records that asks for no wait.
    pub async fn fetch_once(&self, offset: i64) -> FetchedPartition {
        let request = fetch(vec![topic(OLD, [(0, offset)])], 1 << 20);
        let response = within(self.connect().await.try_kafka(11, &request)).await;
        response.unwrap().responses.remove(0).partitions.remove(0)
    }

    /// The first response with records or an error.
    pub async fn fetch(&self, offset: i64) -> FetchedPartition {
        until_async("the fetch has a result", async || {
            let fetched = self.fetch_once(offset).await;
            (size(&fetched) > 0 || fetched.error_code != ErrorCode::NONE).then_some(fetched)
        })
        .await
    }

    /// The offset and the timestamp that `ListOffsets` returns.
    pub async fn list(&self, name: &str, timestamp: i64) -> (i64, i64) {
        self.try_list(name, timestamp).await.unwrap()
    }

    async fn try_list(&self, name: &str, timestamp: i64) -> Result<(i64, i64), ErrorCode> {
        let partition = ListOffsetsPartition { timestamp, ..Default::default() };
        let topics = vec![ListOffsetsTopic { name: name.to_owned(), partitions: vec![partition] }];
        let request = ListOffsetsRequest { topics, ..Default::default() };
        let response = within(self.connect().await.try_kafka(11, &request)).await;
        let listed = response.unwrap().topics.remove(0).partitions.remove(0);
        let is_good = listed.error_code == ErrorCode::NONE;
        if is_good { Ok((listed.offset.get(), listed.timestamp)) } else { Err(listed.error_code) }
    }
}

fn configure(config: &mut BrokerConfig, folder: &TempDir, mock: Option<&S3Mock>) {
    let tiering = &mut config.tiering;
    tiering.url = Some(Text(format!("file://{}", folder.path().display())));
    if let Some(mock) = mock {
        let credentials = folder.path().join("credentials");
        std::fs::write(&credentials, CREDENTIALS).unwrap();
        tiering.url = Some(Text(format!("s3://{BUCKET}/cluster")));
        tiering.endpoint = Some(Text(mock.endpoint()));
        tiering.credentials_file = Some(credentials);
    }
    tiering.interval_ms = Millis::new(50);
    tiering.upload_delay_ms = Millis::new(50);
    tiering.memory_bytes_max = ByteSize::mib((2 * CACHE_MIB).into());
    config.storage.retention_check_interval_ms = Millis::new(50);
    config.groups.offsets_partitions = 1;
    config.transactions.orphan_check_interval_ms = Millis::new(500);
}

/// All files below a path, in the order of their names.
pub fn files(path: PathBuf) -> Vec<PathBuf> {
    let Ok(entries) = std::fs::read_dir(&path) else { return vec![path] };
    let mut found: Vec<_> = entries.flat_map(|entry| files(entry.unwrap().path())).collect();
    found.sort();
    found
}

pub fn fetch(topics: Vec<FetchTopic>, max_bytes: i32) -> FetchRequest {
    FetchRequest { isolation_level: 1, max_bytes, topics, ..Default::default() }
}

/// These partitions, each with its offset.
pub fn topic(name: &str, positions: impl IntoIterator<Item = (i32, i64)>) -> FetchTopic {
    let partition = |(index, offset)| FetchPartition {
        partition: PartitionIndex::new(index),
        fetch_offset: Offset::new(offset),
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let partitions = positions.into_iter().map(partition).collect();
    FetchTopic { topic: name.to_owned(), partitions, ..Default::default() }
}

pub fn size(fetched: &FetchedPartition) -> usize {
    fetched.records.as_ref().map_or(0, bytes::Bytes::len)
}

/// The offsets of the committed records from `from` on, and the offset of the next fetch.
pub fn committed(fetched: &FetchedPartition, from: i64) -> (Vec<i64>, i64) {
    assert_eq!(fetched.error_code, ErrorCode::NONE, "offset {from}");
    let aborted = fetched.aborted_transactions.iter().flatten();
    let mut filter =
        AbortFilter::new(aborted.map(|it| AbortedTransaction {
            producer: it.producer_id,
            first_offset: it.first_offset,
        }));
    let mut offsets = Vec::new();
    let mut next = from;
    for batch in BatchReader::new(fetched.records.clone().unwrap_or_default()) {
        let header = batch.unwrap().header;
        next = header.next_offset().get();
        if filter.admits(&header) {
            offsets.extend(header.base_offset.get().max(from)..next);
        }
    }
    (offsets, next)
}
