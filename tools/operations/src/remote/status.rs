//! `thalweg remote status`: the state of the store of tiered topics. Sums up the reports of all
//! brokers, and derives problems and notes from them.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{PartitionTiers, RemoteStatus};
use thalweg_client::{Admin, DescribedTopic, TimestampMs};

use super::tiers::{hidden_note, is_on, is_tiered};
use crate::clock::wall_clock;
use crate::{Failure, values};

/// The store of tiered topics.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StoreStatus {
    /// The brokers that have answered.
    pub brokers: Vec<StoreOfBroker>,
    /// The last catalog that the cluster has written.
    pub catalog: Option<StoreCatalog>,
    /// The last sweep of a broker that is running.
    pub sweep: Option<StoreSweep>,
    /// The time for which nothing is deleted in the store any more, because of a take-over.
    pub hold_ms: Option<u64>,
    /// The tiered topics that the user may describe.
    pub topics: Vec<TieredTopic>,
    /// The number of other tiered topics.
    pub hidden_topics: u32,
    /// Everything that needs attention, each with its remedy.
    pub problems: Vec<String>,
    /// Harmless reasons why records wait or objects stay, and reminders.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StoreOfBroker {
    pub broker: i32,
    /// Its `tiering.url`.
    pub url: Option<String>,
    /// `ready`, `idle`, `starting`, `not-configured`, `failing`, `no-catalog` or `unknown-catalog`.
    pub state: String,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StoreCatalog {
    pub name: String,
    /// It also grows while nothing changes.
    pub age_ms: u64,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct StoreSweep {
    pub age_ms: u64,
    pub deleted_objects: u64,
    pub missing_objects: u64,
    pub unknown_folders: u64,
}

/// The sums over the partitions whose leaders have answered.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TieredTopic {
    pub topic: String,
    pub partitions: usize,
    /// The size on the leaders' disks.
    pub log_bytes: u64,
    /// The size in the store; `None` while it is unknown for a partition.
    pub remote_bytes: Option<u64>,
    /// The size of the records that wait for their upload.
    pub backlog_bytes: u64,
    /// How long the oldest of these records has waited.
    pub backlog_ms: u64,
}

pub fn status(admin: &Admin) -> BoxFuture<'_, Result<StoreStatus, Failure>> {
    Box::pin(async move {
        let remote = admin.remote_status().await?;
        let mut topics = admin.describe_topics().await?;
        topics.retain(is_tiered);
        Ok(StoreStatus::of(&remote, &topics, wall_clock()))
    })
}

impl StoreCatalog {
    pub(super) fn new(name: &str, time: TimestampMs, now: TimestampMs) -> Self {
        Self { name: name.to_owned(), age_ms: age_ms(time, now) }
    }
}

impl StoreStatus {
    fn of(remote: &RemoteStatus, topics: &[DescribedTopic], now: TimestampMs) -> Self {
        let brokers = remote.brokers.iter().map(|store| StoreOfBroker {
            broker: store.broker.get(),
            url: store.url.clone(),
            state: store.state.clone(),
        });
        let mut status = Self {
            brokers: brokers.collect(),
            catalog: remote
                .catalog
                .as_ref()
                .map(|catalog| StoreCatalog::new(&catalog.name, catalog.time, now)),
            sweep: remote.sweep.as_ref().map(|sweep| StoreSweep {
                age_ms: age_ms(sweep.time, now),
                deleted_objects: sweep.deleted_objects,
                missing_objects: sweep.missing_objects,
                unknown_folders: sweep.unknown_folders,
            }),
            hold_ms: remote.hold_end.map(|end| age_ms(now, end)).filter(|left| *left > 0),
            topics: Vec::new(),
            hidden_topics: remote.hidden_topics,
            problems: Vec::new(),
            notes: Vec::from_iter(hidden_note(remote.hidden_topics)),
        };
        status.judge_brokers(remote, !topics.is_empty() || remote.hidden_topics > 0);
        status.judge_sweep(remote);
        for topic in topics {
            let first = remote.partitions.partition_point(|it| it.topic < topic.name);
            let led = remote.partitions.iter().skip(first).take_while(|it| it.topic == topic.name);
            status.add_topic(topic, &led.collect::<Vec<_>>());
        }
        status.judge_uploads(remote);
        status
    }

    fn judge_brokers(&mut self, remote: &RemoteStatus, has_topics: bool) {
        if remote.awaiting_topics > 0 {
            self.problems.push(format!(
                "the leaders of {} wait until the store is attached: run `thalweg remote attach --take-over`, or for a \
                 drill leave out that option",
                values::count(remote.awaiting_topics, "tiered topic"),
            ));
        }
        if !has_topics && remote.brokers.iter().all(|it| it.url.is_none()) {
            self.notes.push(
                "no store is configured; tiered topics need tiering.url on all brokers".to_owned(),
            );
        } else {
            let problems = remote
                .brokers
                .iter()
                .filter_map(|store| Some((store.problem.as_deref()?, store.broker)));
            for (problem, brokers) in grouped(problems) {
                let noun = if brokers.len() == 1 { "broker" } else { "brokers" };
                self.problems.push(format!("{noun} {}: {problem}", values::brokers(&brokers)));
            }
        }
        if remote.brokers.iter().all(|it| it.state == "idle") {
            self.notes.push(
                "the brokers check the store as soon as a topic is tiered; if it has the topics of a lost cluster, \
                 `thalweg remote attach --dry-run` names them"
                    .to_owned(),
            );
        }
        self.problems.extend(remote.silent.iter().map(|(broker, reason)| {
            format!("broker {broker} does not answer, so its partitions are left out: {reason}")
        }));
    }

    fn judge_sweep(&mut self, remote: &RemoteStatus) {
        let Some(sweep) = &remote.sweep else { return };
        self.problems.extend(
            sweep.problem.iter().map(|problem| format!("the last sweep is incomplete: {problem}")),
        );
        if sweep.missing_objects > 0 {
            self.problems.push(format!(
                "the store lacks at least {}: remove any expiry rule of the bucket; `thalweg remote verify --records` names the objects",
                values::count(sweep.missing_objects, "object"),
            ));
        }
        if sweep.spared_objects > 0 {
            self.notes.push(format!(
                "the sweep leaves {} whose records this cluster deleted before it took the store over; to free them, delete \
                 the last catalog of the former owner",
                values::count(sweep.spared_objects, "object"),
            ));
        }
        if sweep.unknown_folders > 0 {
            self.notes.push(format!(
                "the sweep leaves {} of unknown topics in the store",
                values::count(sweep.unknown_folders, "folder"),
            ));
        }
    }

    fn add_topic(&mut self, topic: &DescribedTopic, led: &[&PartitionTiers]) {
        let name = &topic.name;
        let unknown = topic.partitions.len().saturating_sub(led.len());
        if unknown > 0 {
            self.problems.push(format!(
                "no leader has answered for {} of topic {name}; see `thalweg topic describe {topic}`",
                values::count(unknown, "partition"),
                topic = name,
            ));
        }
        if is_on(topic, "remote.log.copy.disable") {
            self.notes
                .push(format!("topic {name} uploads nothing, because of remote.log.copy.disable"));
        }
        let remote_bytes: Option<u64> = led.iter().map(|it| it.remote_bytes).sum();
        let waited = led.iter().map(|it| it.backlog_age).max().unwrap_or_default();
        self.topics.push(TieredTopic {
            topic: name.clone(),
            partitions: topic.partitions.len(),
            log_bytes: topic
                .partitions
                .iter()
                .filter_map(|partition| u64::try_from(partition.log_bytes).ok())
                .sum(),
            remote_bytes: remote_bytes.filter(|_| unknown == 0),
            backlog_bytes: led.iter().map(|it| it.backlog_bytes).sum(),
            backlog_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX),
        });
    }

    /// Reports the uploads that fail, and those that wait for a transaction. Quotes only the first
    /// error: if the store is down, all errors differ only in the object that they name.
    fn judge_uploads(&mut self, remote: &RemoteStatus) {
        let failing = || remote.partitions.iter().filter(|it| it.problem.is_some());
        if let Some(problem) = failing().find_map(|it| it.problem.as_deref()) {
            let partitions = values::partitions(failing().map(name_of));
            self.problems.push(format!("the uploads of {partitions} fail: {problem}"));
        }
        let held = remote.partitions.iter().filter_map(|tiers| {
            let (producer, first) = tiers.open_transaction?;
            (tiers.remote_end >= Some(first)).then(|| (producer.get(), name_of(tiers)))
        });
        self.notes.extend(grouped(held).into_iter().map(|(producer, partitions)| {
            format!(
                "the uploads of {} wait for a transaction of producer {producer}; see `thalweg transaction list`",
                values::partitions(partitions),
            )
        }));
    }
}

fn name_of(partition: &PartitionTiers) -> (&str, i32) {
    (&partition.topic, partition.partition.get())
}

fn grouped<K: Ord, V>(pairs: impl Iterator<Item = (K, V)>) -> BTreeMap<K, Vec<V>> {
    let mut groups = BTreeMap::<K, Vec<V>>::new();
    for (key, value) in pairs {
        groups.entry(key).or_default().push(value);
    }
    groups
}

pub(super) fn age_ms(time: TimestampMs, now: TimestampMs) -> u64 {
    u64::try_from(now.get().saturating_sub(time.get())).unwrap_or(0)
}
