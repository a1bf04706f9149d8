//! The figures of one moment, computed from the newest sample and the history. `thalweg top --once`
//! prints them as JSON.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{DescribedBroker, Moves};
use thalweg_client::{DescribedPartition, DescribedTopic};

use super::diagnosis::Diagnosed;
use super::history::SampleHistory;
use super::sample::Sample;
use crate::broker_state::{BrokerState, Fullness, ShownState, directory_problem};
use crate::clients::{self, ClientSelection, ShownClient};
use crate::migration::mirror_source;
use crate::rate::{Rate, sum};
use crate::remote::is_tiered;
use crate::topics::{RecordCount, out_of_sync};

/// Everything that `thalweg top` and the console show.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Figures {
    pub cluster: String,
    #[serde(skip)]
    pub controller: i32,
    pub partitions_leaderless: u32,
    pub partitions_under_replicated: u32,
    partitions_moving: Option<usize>,
    /// The difference between the brokers with the most and the fewest replicas.
    replica_skew: Option<u32>,
    leader_skew: Option<u32>,
    /// Programs get them from `cluster moves`.
    #[serde(skip)]
    pub moves: Option<Moves>,
    pub brokers: Vec<MonitoredBroker>,
    pub topics: Vec<MonitoredTopic>,
    pub groups: Vec<Diagnosed>,
    /// The heaviest clients, in their order; `None` if a broker cannot list them.
    pub clients: Option<Vec<ShownClient>>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct MonitoredBroker {
    pub broker: i32,
    pub address: String,
    pub version: String,
    /// True for a broker that does not answer, or that the cluster no longer lists.
    pub is_gone: bool,
    #[serde(flatten)]
    pub health: ShownState,
    /// The state in words.
    #[serde(skip)]
    pub state: String,
    pub leaders: u32,
    pub replicas: u32,
    /// Records per second into the partitions that it leads.
    pub records_per_second: Option<Rate>,
    /// This field and the next are sums over all its disks.
    pub free_bytes: u64,
    pub total_bytes: u64,
    /// Its disk that fills first; null if no size is known.
    pub fullest_disk: Option<FullestDisk>,
    #[serde(skip)]
    pub disks: usize,
    /// Open connections of clients, by protocol.
    pub native_connections: u32,
    pub kafka_connections: u32,
    /// The first log directory that is not online, and the reason.
    pub trouble: Option<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct FullestDisk {
    pub path: String,
    pub free_bytes: u64,
    pub total_bytes: u64,
    #[serde(skip)]
    pub fullness: Fullness,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct MonitoredTopic {
    pub topic: String,
    pub internal: bool,
    #[serde(skip)]
    pub is_mirror: bool,
    #[serde(skip)]
    pub is_tiered: bool,
    pub records: i64,
    /// The same for people, who must not take the offsets of a compacted topic for records.
    #[serde(skip)]
    pub record_count: RecordCount,
    pub log_bytes: i64,
    /// The size in the store; absent without tiering, and while it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote_bytes: Option<u64>,
    pub records_per_second: Option<Rate>,
    pub bytes_per_second: Option<Rate>,
    /// The bytes that clients read, in about the last ten seconds.
    pub read_bytes_per_second: Option<Rate>,
    pub partitions: Vec<MonitoredPartition>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct MonitoredPartition {
    pub partition: i32,
    pub leader: i32,
    pub leader_epoch: i32,
    pub isr: Vec<i32>,
    /// The number of in-sync replicas.
    pub in_sync: usize,
    pub replicas: usize,
    /// Replicas that a move adds do not count.
    #[serde(skip)]
    pub is_under_replicated: bool,
    #[serde(skip)]
    pub is_moving: bool,
    pub log_start: i64,
    pub high_watermark: i64,
    pub log_bytes: i64,
    pub records_per_second: Option<Rate>,
    pub bytes_per_second: Option<Rate>,
    /// The reason why the answering broker does not know the log.
    pub error: Option<String>,
}

/// The rates into some partitions; `None` before the second sample.
#[derive(Clone, Copy, Debug)]
pub struct Writes {
    pub records: Option<Rate>,
    pub bytes: Option<Rate>,
}

impl Figures {
    /// Computes the figures. `seen` contains every broker that has ever answered, by id.
    pub(super) fn of(
        sample: &Sample,
        groups: Vec<Diagnosed>,
        seen: &BTreeMap<i32, DescribedBroker>,
        history: &SampleHistory,
    ) -> Self {
        let topics: Vec<MonitoredTopic> =
            sample.topics.iter().map(|it| topic(it, sample, history)).collect();
        let balancer = sample.moves.as_ref().and_then(|moves| moves.balancer.as_ref());
        Self {
            cluster: sample.cluster.cluster.to_string(),
            controller: sample.cluster.controller.get(),
            partitions_leaderless: sample.cluster.partitions_leaderless,
            partitions_under_replicated: sample.cluster.partitions_under_replicated,
            partitions_moving: sample.moves.as_ref().map(|it| it.moves.len()),
            replica_skew: balancer.map(|it| it.replica_skew),
            leader_skew: balancer.map(|it| it.leader_skew),
            moves: sample.moves.clone(),
            brokers: seen.values().map(|it| broker(it, sample, &topics)).collect(),
            topics,
            groups,
            clients: sample.clients.as_ref().map(|listing| {
                clients::arranged(listing.clients.clone(), &ClientSelection::default())
            }),
        }
    }

    pub fn topic(&self, name: &str) -> Option<&MonitoredTopic> {
        self.topics.iter().find(|it| it.topic == name)
    }

    /// The groups that lists show by default.
    pub fn groups_in_use(&self) -> impl Iterator<Item = &Diagnosed> {
        self.groups.iter().filter(|group| !group.is_long_unused)
    }

    pub fn group(&self, name: &str) -> Option<&Diagnosed> {
        self.groups.iter().find(|it| it.group == name)
    }

    /// Whether a broker or a partition is visibly unwell.
    pub fn show_problem(&self) -> bool {
        let is_unwell =
            |broker: &MonitoredBroker| broker.state != "gone" && broker.health.health != "online";
        self.partitions_leaderless + self.partitions_under_replicated > 0
            || self.brokers.iter().any(is_unwell)
    }

    /// Whether partitions move, or the brokers differ by more than one replica or leader.
    pub fn is_unbalanced(&self) -> bool {
        self.partitions_moving > Some(0) || self.replica_skew.max(self.leader_skew) > Some(1)
    }

    /// The skew and the balancer's activity in one line.
    pub fn balance(&self) -> String {
        match &self.moves {
            Some(Moves { balance: Some(balance), balancer: Some(it), .. }) => format!(
                "skew: replicas {}, leaders {}   balance={balance}: {}",
                it.replica_skew, it.leader_skew, it.activity
            ),
            Some(Moves { balance: None, .. }) => "moves need a higher metadata version".to_owned(),
            _ => "the state of the balancer is not known".to_owned(),
        }
    }

    /// The rates into the chosen partitions, without internal topics, to which each commit of a
    /// group writes.
    pub fn user_writes(&self, is_chosen: impl Fn(&MonitoredPartition) -> bool) -> Writes {
        let topics = self.topics.iter().filter(|topic| !topic.internal);
        let chosen: Vec<&MonitoredPartition> =
            topics.flat_map(|topic| &topic.partitions).filter(|it| is_chosen(it)).collect();
        let idle = chosen.is_empty().then(Rate::default);
        Writes {
            records: sum(chosen.iter().map(|it| it.records_per_second)).or(idle),
            bytes: sum(chosen.iter().map(|it| it.bytes_per_second)).or(idle),
        }
    }

    /// Records per second into all topics together.
    pub fn records_per_second(&self) -> Option<Rate> {
        sum(self.topics.iter().map(|it| it.records_per_second))
    }

    /// Bytes per second that clients read from all topics together.
    pub fn read_bytes_per_second(&self) -> Option<Rate> {
        let rates = self.topics.iter().filter_map(|it| it.read_bytes_per_second);
        self.clients.is_some().then(|| rates.sum())
    }

    /// Bytes per second into all topics together.
    pub fn bytes_per_second(&self) -> Option<Rate> {
        sum(self.topics.iter().map(|it| it.bytes_per_second))
    }
}

fn broker(it: &DescribedBroker, sample: &Sample, topics: &[MonitoredTopic]) -> MonitoredBroker {
    let is_listed = sample.cluster.brokers.iter().any(|listed| listed.id == it.id);
    let answers = is_listed && !sample.silent.contains(&it.id);
    let state = BrokerState::of(it, answers);
    let led = topics.iter().flat_map(|topic| &topic.partitions);
    let led = led.filter(|partition| partition.leader == it.id.get());
    let broken = it.directories.iter().find(|directory| directory.state != "online");
    MonitoredBroker {
        broker: it.id.get(),
        address: format!("{}:{}", it.host, it.port),
        version: it.version.clone(),
        is_gone: !answers,
        health: ShownState::of(it, answers),
        state: if is_listed { state.to_string() } else { "gone".to_owned() },
        leaders: it.leaders,
        replicas: it.replicas,
        records_per_second: sum(led.map(|partition| partition.records_per_second)),
        free_bytes: it.directories.iter().map(|directory| directory.free_bytes).sum(),
        total_bytes: it.directories.iter().map(|directory| directory.total_bytes).sum(),
        fullest_disk: fullest_disk(it),
        disks: it.directories.len(),
        native_connections: it.native_connections,
        kafka_connections: it.kafka_connections,
        trouble: broken.map(directory_problem),
    }
}

fn fullest_disk(broker: &DescribedBroker) -> Option<FullestDisk> {
    let measured = broker.directories.iter().filter(|directory| directory.total_bytes > 0);
    let disks = measured.map(|directory| FullestDisk {
        path: directory.path.clone(),
        free_bytes: directory.free_bytes,
        total_bytes: directory.total_bytes,
        fullness: Fullness::new(&directory.state, directory.free_bytes, directory.total_bytes),
    });
    disks.max_by_key(|disk| (disk.fullness, Reverse(disk.free_bytes)))
}

fn topic(it: &DescribedTopic, sample: &Sample, history: &SampleHistory) -> MonitoredTopic {
    let partitions: Vec<MonitoredPartition> =
        it.partitions.iter().map(|one| partition(it, one, history)).collect();
    let log_bytes = partitions.iter().map(|it| it.log_bytes.max(0)).sum();
    MonitoredTopic {
        topic: it.name.clone(),
        internal: it.internal,
        is_mirror: mirror_source(it).is_some(),
        is_tiered: is_tiered(it),
        records: partitions.iter().map(|log| (log.high_watermark - log.log_start).max(0)).sum(),
        record_count: RecordCount::of(it),
        log_bytes,
        remote_bytes: sample.remote_bytes.get(&it.name).copied(),
        records_per_second: sum(partitions.iter().map(|it| it.records_per_second)),
        bytes_per_second: sum(partitions.iter().map(|it| it.bytes_per_second)),
        read_bytes_per_second: sample.clients.as_ref().map(|listing| {
            clients::rate(listing.topics.get(&it.name).map_or(0, |usage| usage.read_bytes))
        }),
        partitions,
    }
}

fn partition(
    topic: &DescribedTopic,
    it: &DescribedPartition,
    history: &SampleHistory,
) -> MonitoredPartition {
    let growth = history.log(topic, it.partition);
    let error = it.error.as_ref().map(|error| error.message.clone());
    MonitoredPartition {
        partition: it.partition.get(),
        leader: it.leader.get(),
        leader_epoch: it.leader_epoch.get(),
        isr: it.isr.iter().map(|id| id.get()).collect(),
        in_sync: it.isr.len(),
        replicas: it.replicas.len(),
        is_under_replicated: out_of_sync(it).next().is_some(),
        is_moving: it.moving.is_some(),
        log_start: it.log_start.get(),
        high_watermark: it.high_watermark.get(),
        log_bytes: it.log_bytes,
        records_per_second: growth.map(|it| it.records),
        bytes_per_second: growth.map(|it| it.bytes),
        error,
    }
}
