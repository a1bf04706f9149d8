//! A coordinator with one shard on the simulated disk, called without a connection.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{MetadataHandle, NewTopic};
use thalweg_config::BrokerConfig;
use thalweg_groups::{
    ClientInfo, Commit, CommitItem, DescribedGroup, FetchOffsets, GroupOptions, Groups, Heartbeat,
    HeartbeatAnswer, Request, ShardRecord, ShardResponse, Viewer, shard_of,
};
use thalweg_harness::{Gate, until_blocking};
use thalweg_metrics::Metrics;
use thalweg_partition::{
    Directory, Flusher, FlusherThreads, Leadership, Naming, NoPeers, Partition, PartitionParts,
    PartitionSettings, PartitionTable, Preparer, PreparerWorker, ProposedMember, Replica,
};
use thalweg_problems::Readiness;
use thalweg_protocol::batch::BatchReader;
use thalweg_protocol::{
    BrokerEpoch, BrokerId, LeaderEpoch, MemberEpoch, Offset, PartitionIndex, TimestampMs,
    TopicName, TopicPartition,
};
use thalweg_runtime::{Clock, SystemClock, Tasks};
use thalweg_service::coordinator::{
    CallShards, Coordinator, CoordinatorError, CoordinatorListing, CoordinatorOptions,
};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use thalweg_storage::{DirectoryOwner, Log, LogDir, LogDirOptions, OpenFiles, PartitionMetadata};
use thalweg_units::Millis;
use tokio::runtime::{Builder, Runtime};

use super::clock::FaultyClock;

pub const TIMEOUT: Duration = Duration::from_secs(20);

const NOW: TimestampMs = TimestampMs::new(1_700_000_000_000);

pub struct OneShard {
    pub coordinator: Coordinator,
    pub clock: Arc<FaultyClock>,
    pub partition: Arc<Partition>,
    pub metrics: Arc<Metrics>,
    pub tasks: Tasks,
    pub readiness: Readiness,
    /// The partition that members read.
    pub events: TopicPartition,
    /// Another topic's partition, with its log on a disk of its own.
    pub output: Arc<Partition>,
    pub output_syncs: Gate,
    pub leadership: Leadership,
    metadata: MetadataHandle,
    table: Arc<PartitionTable>,
    gate: Gate,
    workers: Vec<(FlusherThreads, PreparerWorker)>,
    runtimes: Vec<Runtime>,
    own: Runtime,
}

fn runtime(name: &str, threads: usize) -> Runtime {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(threads).thread_name(name).enable_all().build().unwrap()
}

/// An open log with its background threads.
struct Opened {
    partition: Arc<Partition>,
    directory: Arc<Directory>,
    gate: Gate,
    flusher: FlusherThreads,
    preparer: PreparerWorker,
}

impl Opened {
    fn new(
        config: &BrokerConfig,
        metrics: &Metrics,
        tasks: &Tasks,
        name: &str,
        topic_partition: TopicPartition,
    ) -> Self {
        let disk = SimDisk::new(1);
        let owner = DirectoryOwner { node: config.broker_id(), cluster: None };
        let options =
            LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(16) };
        let fs: Arc<dyn FileSystem> = Arc::new(disk.clone());
        let dir = LogDir::open(fs, Path::new("/data"), &owner, options).unwrap();
        let figures = metrics.directory(dir.path());
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::new());
        let syncs = Arc::clone(&figures.syncs);
        let (flusher, flushing) = Flusher::start(&dir, 1, clock, syncs, tasks).unwrap();
        let (preparer, preparing) = Preparer::start(tasks).unwrap();
        let topic = TopicName::new(name).unwrap();
        let compact = BTreeMap::from([("cleanup.policy".to_owned(), "compact".to_owned())]);
        let settings = PartitionSettings::of_topic(config, &compact);
        let stored = PartitionMetadata { topic: topic_partition.topic, name: topic.to_string() };
        let log = Log::create(&dir, topic_partition, &stored, settings.log.clone(), NOW).unwrap();
        let directory = Arc::new(Directory::new(dir, flusher, preparer, figures));
        let member =
            ProposedMember { broker: config.broker_id(), broker_epoch: BrokerEpoch::new(1) };
        let partition = Arc::new(Partition::new(PartitionParts {
            topic_partition,
            naming: Naming::new(&topic, topic_partition.partition, metrics),
            log,
            replica: Replica::new(member, settings.durability),
            settings,
            directory: Arc::clone(&directory),
            high_watermark: Offset::ZERO,
            isr_requests: Arc::new(NoPeers),
            follower_events: Arc::new(NoPeers),
        }));
        let gate = Gate::before("flusher", &disk);
        Self { partition, directory, gate, flusher: flushing, preparer: preparing }
    }
}

impl OneShard {
    pub fn start() -> Self {
        Self::among(1)
    }

    /// The shard of group `g` among `shards` shards. The logs of the others are never opened.
    pub fn among(shards: i32) -> Self {
        Self::start_with(shards, |_| {})
    }

    pub fn start_with(shards: i32, configure: impl FnOnce(&mut BrokerConfig)) -> Self {
        let own = runtime("test", 1);
        let workers = runtime("coordinator", 2);
        let data = runtime("data", 2);
        let mut config = BrokerConfig::default();
        config.groups.initial_delay_ms = Millis::new(0);
        config.groups.lag_interval_ms = Millis::new(3_600_000);
        configure(&mut config);
        let config = Arc::new(config);
        let broker = config.broker_id();
        let metadata = own.block_on(metadata(broker, shards));
        let at = |name: &str, number| {
            let image = metadata.image();
            let topic = image.topic_named(name).unwrap();
            let found = topic.partition(number).unwrap();
            (TopicPartition::new(topic.id, found.index), found.leader_epoch)
        };
        let number = shard_of("g", usize::try_from(shards).unwrap());
        let (events, _) = at("events", PartitionIndex::new(0));
        let (shard, epoch) = at("__consumer_offsets", number);

        let metrics = Metrics::new(&config);
        let clock = Arc::new(FaultyClock::new());
        let tasks = Tasks::new(|_| {});
        let readiness = Readiness::new();
        let leadership = Leadership::sole(broker, epoch);
        let opened = Opened::new(&config, &metrics, &tasks, "__consumer_offsets", shard);
        let (output, _) = at("output", PartitionIndex::new(0));
        let output = Opened::new(&config, &metrics, &tasks, "output", output);
        output.partition.lead(&leadership, clock.now()).unwrap();
        opened.partition.lead(&leadership, clock.now()).unwrap();
        let table = Arc::new(PartitionTable::new(broker, vec![opened.directory, output.directory]));
        table.insert(Arc::clone(&output.partition));
        table.insert(Arc::clone(&opened.partition));

        let coordinator = Coordinator::start(CoordinatorOptions {
            cache: None,
            config,
            table: Arc::clone(&table),
            metadata: metadata.clone(),
            lease: None,
            leaders: Arc::new(NoPeers),
            peers: Arc::new(NoPeers),
            clock: clock.clone(),
            runtime: workers.handle().clone(),
            data: data.handle().clone(),
            tasks: tasks.clone(),
            readiness: readiness.clone(),
            metrics: Arc::clone(&metrics.coordinator),
            series: Arc::clone(&metrics.groups),
        });
        let shard = Self {
            coordinator,
            clock,
            partition: opened.partition,
            metrics,
            tasks,
            readiness,
            events,
            leadership,
            metadata,
            table,
            gate: opened.gate,
            output: output.partition,
            output_syncs: output.gate,
            workers: vec![(opened.flusher, opened.preparer), (output.flusher, output.preparer)],
            runtimes: vec![workers, data],
            own,
        };
        until_blocking("the shard is served", || shard.committed().is_ok());
        shard
    }

    /// Opens the log of the shard of this group, on a disk of its own.
    pub fn open_shard_of(&mut self, group: &str) {
        let image = self.metadata.image();
        let topic = image.topic_named("__consumer_offsets").unwrap();
        let shard = TopicPartition::new(topic.id, shard_of(group, topic.partitions.len()));
        assert_ne!(shard, self.partition.topic_partition(), "{group} has the shard of g");
        let config = BrokerConfig::default();
        let opened = Opened::new(&config, &self.metrics, &self.tasks, "__consumer_offsets", shard);
        opened.partition.lead(&self.leadership, self.clock.now()).unwrap();
        self.table.insert(opened.partition);
        self.workers.push((opened.flusher, opened.preparer));
        until_blocking("the other shard is served", || self.list().missing.is_empty());
    }

    /// Starts the coordinator of another broker, which leads nothing and calls this broker through
    /// `peers`.
    pub fn other_broker(&self, peers: Arc<dyn CallShards>) -> Coordinator {
        let config = BrokerConfig { node_id: Some(BrokerId::new(2)), ..BrokerConfig::default() };
        let metrics = Metrics::new(&config);
        Coordinator::start(CoordinatorOptions {
            cache: None,
            table: Arc::new(PartitionTable::new(config.broker_id(), Vec::new())),
            config: Arc::new(config),
            metadata: self.metadata.clone(),
            lease: None,
            leaders: Arc::new(NoPeers),
            peers,
            clock: self.clock.clone(),
            runtime: self.own.handle().clone(),
            data: self.own.handle().clone(),
            tasks: Tasks::new(|_| {}),
            readiness: Readiness::new(),
            metrics: Arc::clone(&metrics.coordinator),
            series: Arc::clone(&metrics.groups),
        })
    }

    /// Queues a request for the shard, and returns the task that waits for the response.
    pub fn begin(
        &self,
        request: Request,
    ) -> tokio::task::JoinHandle<Result<ShardResponse, CoordinatorError>> {
        self.begin_within(request, TIMEOUT)
    }

    pub fn begin_within(
        &self,
        request: Request,
        timeout: Duration,
    ) -> tokio::task::JoinHandle<Result<ShardResponse, CoordinatorError>> {
        self.own.spawn(self.coordinator.ask(request, timeout))
    }

    pub fn end(
        &self,
        asked: tokio::task::JoinHandle<Result<ShardResponse, CoordinatorError>>,
    ) -> Result<ShardResponse, CoordinatorError> {
        self.own.block_on(asked).unwrap()
    }

    pub fn ask(&self, request: Request) -> Result<ShardResponse, CoordinatorError> {
        self.end(self.begin(request))
    }

    pub fn commit(&self, offset: i64) -> Result<(), CoordinatorError> {
        self.ask(self.commit_of(offset)).map(|answer| match answer {
            ShardResponse::Done(items) => {
                assert!(items.iter().all(|(_, item)| item.is_ok()), "{items:?}");
            }
            other => panic!("{other:?}"),
        })
    }

    pub fn commit_of(&self, offset: i64) -> Request {
        self.commit_by("g", offset)
    }

    pub fn commit_by(&self, group: &str, offset: i64) -> Request {
        let item = CommitItem {
            partition: self.events,
            offset: Offset::new(offset),
            leader_epoch: LeaderEpoch::new(0),
            metadata: String::new(),
        };
        let member = String::new();
        let epoch = MemberEpoch::NONE;
        let group = group.to_owned();
        let items = vec![item];
        Request::Commit(Commit { group, member, instance: None, epoch, is_strict: true, items })
    }

    /// The committed offset according to the coordinator.
    pub fn committed(&self) -> Result<i64, CoordinatorError> {
        self.ask(self.fetch_by("g")).map(Self::fetched_offset)
    }

    pub fn fetch_by(&self, group: &str) -> Request {
        Request::FetchOffsets(FetchOffsets {
            group: group.to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            partitions: Some(vec![self.events]),
            requires_stable: false,
            follows_names: false,
            log_ranges: None,
        })
    }

    pub fn fetched_offset(answer: ShardResponse) -> i64 {
        match answer {
            ShardResponse::Offsets(offsets) => offsets[0].1.as_ref().unwrap().offset.get(),
            other => panic!("{other:?}"),
        }
    }

    /// The committed offset, once the shard is available.
    pub fn committed_at_last(&self) -> i64 {
        until_blocking("the shard is served again", || self.committed().is_ok());
        self.committed().unwrap()
    }

    /// The committed offset according to the log.
    pub fn logged(&self) -> i64 {
        let reader = self.partition.reader();
        let mut groups = Groups::new(Arc::new(GroupOptions::default()));
        let mut at = Offset::ZERO;
        while at < reader.log_end() {
            let read = reader.read(at, 1 << 20, reader.log_end(), true).unwrap();
            at = read.next();
            for batch in BatchReader::new(read.into_bytes()) {
                for record in batch.unwrap().records().unwrap() {
                    let record = record.unwrap();
                    let known = ShardRecord::decode(record.key.unwrap(), record.value).unwrap();
                    groups.load(known.unwrap());
                }
            }
        }
        let offsets = groups.stored().into_iter().find_map(|record| match record {
            ShardRecord::Offset(_, topic_partition, Some(offset))
                if topic_partition == self.events =>
            {
                Some(offset.offset.get())
            }
            _ => None,
        });
        offsets.unwrap_or(-1)
    }

    pub fn heartbeat(epoch: MemberEpoch) -> Request {
        let names = vec!["events".to_owned()];
        Request::Heartbeat(Heartbeat {
            group: "g".to_owned(),
            member: "m".to_owned(),
            instance: None,
            epoch,
            session_timeout_ms: 6_000,
            drain_timeout_ms: 0,
            names: (epoch == MemberEpoch::JOIN).then_some(names),
            pattern: None,
            assignor: None,
            owned: None,
            client: ClientInfo::default(),
            viewer: Viewer::Unrestricted,
        })
    }

    pub fn beat(&self, epoch: MemberEpoch) -> Result<HeartbeatAnswer, CoordinatorError> {
        self.ask(Self::heartbeat(epoch)).map(|answer| match answer {
            ShardResponse::Heartbeat(answer) => answer,
            other => panic!("{other:?}"),
        })
    }

    pub fn describe(&self) -> Result<DescribedGroup, CoordinatorError> {
        self.ask(Request::Describe("g".to_owned())).map(|answer| match answer {
            ShardResponse::Described(group) => *group,
            other => panic!("{other:?}"),
        })
    }

    pub fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.own.block_on(future)
    }

    pub fn list(&self) -> CoordinatorListing {
        self.own.block_on(self.coordinator.list(thalweg_groups::GroupFilter::default(), TIMEOUT))
    }

    /// Ends the leadership of the shard's log.
    pub fn resign(&self) {
        self.partition.resign();
    }

    pub fn lead(&self) {
        self.partition.lead(&self.leadership, self.clock.now()).unwrap();
    }

    pub fn hold_syncs(&self) {
        self.gate.close();
    }

    pub fn let_sync(&self) {
        self.gate.open();
    }

    /// The value of a metric in `/metrics`.
    pub fn metric(&self, series: &str) -> f64 {
        let text = self.metrics.render();
        let number = |line: &str| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok();
        text.lines().find_map(number).unwrap_or_default()
    }
}

impl Drop for OneShard {
    fn drop(&mut self) {
        self.clock.release();
        self.let_sync();
        self.output_syncs.open();
        for runtime in self.runtimes.drain(..) {
            runtime.shutdown_background();
        }
        for (flusher, preparer) in self.workers.drain(..) {
            flusher.stop();
            preparer.stop();
        }
    }
}

/// The metadata of a broker that leads these shards, one topic to read and one to write.
async fn metadata(broker: BrokerId, shards: i32) -> MetadataHandle {
    let metadata = crate::support::metadata::metadata(broker, TIMEOUT).await;
    let topic = |name: &str, partitions, internal| NewTopic {
        name: name.to_owned(),
        partitions: Some(partitions),
        internal,
        ..NewTopic::default()
    };
    let topics = vec![
        topic("events", 1, false),
        topic("output", 1, false),
        topic("__consumer_offsets", shards, true),
    ];
    for made in metadata.create_topics(topics, false, TIMEOUT).await.unwrap() {
        made.unwrap();
    }
    metadata
}
