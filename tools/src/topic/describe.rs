//! `thalweg topic describe`: shows partitions with offsets and sizes, and settings with their source.

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::{
    Admin, BrokerId, ConfigSource, DescribedPartition, DescribedTopic, PartitionIndex,
};

use super::list::TopicNames;
use crate::complete;
use crate::connect::Connect;
use crate::console::Console;
use crate::failure::Failure;
use crate::table::Table;
use crate::values;

/// Options of `thalweg topic describe`.
#[derive(Debug, Args)]
pub(crate) struct DescribeArgs {
    /// The topic's name
    #[arg(add = ArgValueCandidates::new(complete::topics))]
    name: String,
    /// Also show settings that have their default value
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    connect: Connect,
}

/// A topic in JSON.
#[derive(Serialize)]
struct Described {
    #[serde(flatten)]
    topic: TopicNames,
    internal: bool,
    replication_factor: usize,
    automatic_factor: bool,
    partitions: Vec<ShownPartition>,
    configs: Vec<ShownConfig>,
}

#[derive(Serialize)]
struct ShownPartition {
    partition: i32,
    leader: i32,
    leader_epoch: i32,
    replicas: Vec<i32>,
    isr: Vec<i32>,
    eligible: Vec<i32>,
    moving_to: Option<Vec<i32>>,
    pinned: bool,
    log_start: i64,
    high_watermark: i64,
    log_end: i64,
    log_bytes: i64,
    error: Option<String>,
}

#[derive(Serialize)]
struct ShownConfig {
    key: String,
    value: String,
    source: &'static str,
    doc: String,
}

pub(super) const MINIMUM: &str = "min.insync.replicas";

const fn source(source: ConfigSource) -> &'static str {
    match source {
        ConfigSource::Default => "default",
        ConfigSource::Topic => "topic",
        ConfigSource::Broker => "broker",
    }
}

impl DescribeArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let mut topic = admin.describe_topic(&self.name).await?;
        let insync_replicas_min = insync_replicas_min(&topic);
        if !self.all && !console.is_json() {
            // These decide when a write is acknowledged, so show their defaults, too.
            let is_replicated = topic.replication_factor() > 1;
            let is_vital = |key: &str| key == MINIMUM || (key == "durability" && is_replicated);
            topic.configs.retain(|it| it.source != ConfigSource::Default || is_vital(&it.key));
        }
        if console.is_json() {
            describe_json(topic, console)
        } else {
            let lagging = lagging(&admin, &topic).await;
            describe_table(topic, insync_replicas_min, &lagging, console)
        }
    }
}

/// The replicas that are far behind, if a partition has records that wait for one. Empty if no leader responds.
async fn lagging(admin: &Admin, topic: &DescribedTopic) -> Vec<(PartitionIndex, BrokerId)> {
    let waits = |it: &DescribedPartition| it.isr.len() > 1 && it.high_watermark < it.log_end;
    if !topic.partitions.iter().any(waits) {
        return Vec::new();
    }
    let names = Some(vec![topic.name.clone()]);
    let topics = admin.describe_replicas(names, true).await.unwrap_or_default();
    let mut lagging = Vec::new();
    for partition in topics.iter().flat_map(|topic| &topic.partitions) {
        let behind = partition.followers.iter().filter(|follower| !follower.in_sync);
        lagging.extend(behind.map(|follower| (partition.partition, follower.broker)));
    }
    lagging
}

fn describe_json(topic: DescribedTopic, console: &mut Console) -> Result<(), Failure> {
    let partition = |it: DescribedPartition| ShownPartition {
        partition: it.partition.get(),
        leader: it.leader.get(),
        leader_epoch: it.leader_epoch.get(),
        replicas: values::broker_numbers(&it.replicas),
        isr: values::broker_numbers(&it.isr),
        eligible: values::broker_numbers(&it.eligible),
        moving_to: it.moving.map(|moving| values::broker_numbers(&moving.to)),
        pinned: it.is_pinned,
        log_start: it.log_start.get(),
        high_watermark: it.high_watermark.get(),
        log_end: it.log_end.get(),
        log_bytes: it.log_bytes,
        error: it.error.map(|error| error.to_string()),
    };
    let replication_factor = topic.replication_factor();
    let configs = topic.configs.into_iter().map(|config| ShownConfig {
        key: config.key,
        value: config.value,
        source: source(config.source),
        doc: config.doc,
    });
    console.json(&Described {
        topic: TopicNames::new(topic.name, topic.id),
        internal: topic.internal,
        replication_factor,
        automatic_factor: topic.factor.is_some_and(|factor| factor.is_automatic),
        partitions: topic.partitions.into_iter().map(partition).collect(),
        configs: configs.collect(),
    })
}

/// The number of replicas that must be in sync for writes with `acks=all`.
pub(super) fn insync_replicas_min(topic: &DescribedTopic) -> usize {
    configured_minimum(topic).min(topic.replication_factor())
}

/// Warns if `min.insync.replicas` asks for more copies than the topic can have.
pub(super) fn note_minimum(topic: &DescribedTopic, console: &Console) {
    let (name, minimum, replicas) =
        (&topic.name, configured_minimum(topic), topic.replication_factor());
    if minimum > replicas {
        console.note(&format!(
            "warning: {MINIMUM}={minimum} counts as {replicas}, the number of replicas of topic {name}; \
             `thalweg topic alter {name} --replication-factor {minimum}` adds more"
        ));
    }
}

fn configured_minimum(topic: &DescribedTopic) -> usize {
    let minimum = topic.configs.iter().find(|config| config.key == MINIMUM);
    minimum.and_then(|config| config.value.parse().ok()).unwrap_or(1)
}

/// Describes the problem of a partition; empty if there is none.
fn trouble(
    it: &DescribedPartition,
    insync_replicas_min: usize,
    lagging: &[(PartitionIndex, BrokerId)],
) -> String {
    let list = |brokers: Vec<&BrokerId>| {
        brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    if it.leader == BrokerId::NONE {
        let able: Vec<_> = it.isr.iter().chain(&it.eligible).collect();
        return if able.is_empty() {
            "no leader".to_owned()
        } else {
            format!("no leader until broker {} is back", list(able).replace(", ", " or "))
        };
    }
    let mut trouble: Vec<String> = it.error.iter().map(ToString::to_string).collect();
    // A replica that a move adds is expected to be behind.
    let settled = it.moving.as_ref().map_or(&it.replicas, |moving| &moving.from);
    trouble.extend(it.moving.iter().map(|it| format!("moving to {}", values::brokers(&it.to))));
    let behind: Vec<_> = settled.iter().filter(|id| !it.isr.contains(id)).collect();
    if !behind.is_empty() {
        trouble.push(format!("not in sync: {}", list(behind)));
    }
    // While a topic grows, its minimum counts as the number of replicas that it has so far.
    let insync_replicas_min = insync_replicas_min.min(settled.len());
    if it.isr.len() < insync_replicas_min {
        let in_sync = it.isr.len();
        trouble.push(format!(
            "takes no acks=all writes: {in_sync} in sync, {insync_replicas_min} needed"
        ));
    }
    let members = it.isr.iter().filter(|id| lagging.contains(&(it.partition, **id)));
    let awaited: Vec<_> = members.collect();
    if !awaited.is_empty() {
        trouble.push(format!("acks=all writes wait for broker {}", list(awaited)));
    }
    trouble.join("; ")
}

/// Lines about the freedom that the balancer has with the topic.
fn placement(topic: &DescribedTopic) -> Vec<String> {
    let automatic = topic.factor.filter(|factor| factor.is_automatic).map(|factor| {
        format!("replication factor {}, automatic: it grows with the cluster", factor.replicas)
    });
    let pinned = topic.partitions.iter().filter(|it| it.is_pinned);
    let pinned = values::partitions(pinned.map(|it| (topic.name.as_str(), it.partition.get())));
    let pinned = (!pinned.is_empty()).then(|| {
        format!("pinned: {pinned}; `thalweg cluster move {} --unpin` leaves the placement to the balancer", topic.name)
    });
    automatic.into_iter().chain(pinned).collect()
}

fn describe_table(
    topic: DescribedTopic,
    insync_replicas_min: usize,
    lagging: &[(PartitionIndex, BrokerId)],
    console: &mut Console,
) -> Result<(), Failure> {
    console.line(&format!("topic {}   id {}\n", topic.name, topic.id))?;
    let heads = [
        "#partition",
        "#leader",
        "#?epoch",
        "replicas",
        "in sync",
        "?eligible",
        "#log start",
        "#high watermark",
        "#log end",
        "#size",
        "~trouble",
    ];
    let mut table = Table::new(&heads);
    let placement = placement(&topic);
    let known = |number: i64| if number < 0 { "-".to_owned() } else { number.to_string() };
    for it in topic.partitions {
        let trouble = trouble(&it, insync_replicas_min, lagging);
        table.row([
            it.partition.to_string(),
            known(it.leader.get().into()),
            it.leader_epoch.to_string(),
            values::brokers(&it.replicas),
            values::brokers(&it.isr),
            values::brokers(&it.eligible),
            known(it.log_start.get()),
            known(it.high_watermark.get()),
            known(it.log_end.get()),
            u64::try_from(it.log_bytes).map_or_else(|_| "-".to_owned(), values::size),
            trouble,
        ]);
    }
    console.table(&table)?;
    for line in placement {
        console.line(&format!("\n{line}"))?;
    }
    if !topic.configs.is_empty() {
        let mut table = Table::new(&["setting", "value", "from"]);
        for config in topic.configs {
            table.row([config.key, config.value, source(config.source).to_owned()]);
        }
        console.line("")?;
        console.table(&table)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use thalweg_client::{LeaderEpoch, Offset, ReplicaMove};

    use super::*;

    /// A partition on brokers 1, 2 and 3.
    fn partition(leader: i32, isr: &[i32], eligible: &[i32]) -> DescribedPartition {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId::new).collect();
        DescribedPartition {
            partition: PartitionIndex::new(0),
            leader: BrokerId::new(leader),
            leader_epoch: LeaderEpoch::new(1),
            replicas: ids(&[1, 2, 3]),
            isr: ids(isr),
            eligible: ids(eligible),
            log_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            log_end: Offset::ZERO,
            log_bytes: 0,
            error: None,
            moving: None,
            is_pinned: false,
        }
    }

    /// The text for a partition of which two replicas must be in sync.
    fn said(leader: i32, isr: &[i32], eligible: &[i32]) -> String {
        trouble(&partition(leader, isr, eligible), 2, &[])
    }

    #[test]
    fn new_replica_of_a_move_is_no_trouble() {
        let [from, to] = [[1, 2], [3, 2]].map(|ids| ids.map(BrokerId::new).to_vec());
        let moving = Some(ReplicaMove { from, to });
        let described = DescribedPartition { moving, ..partition(1, &[1, 2], &[]) };
        assert_eq!(trouble(&described, 2, &[]), "moving to 3,2");
        assert_eq!(trouble(&described, 3, &[]), "moving to 3,2");
    }

    #[test]
    fn trouble_names_the_brokers() {
        assert_eq!(said(1, &[1, 2, 3], &[]), "");
        assert_eq!(said(1, &[1, 2], &[]), "not in sync: 3");
        assert_eq!(said(-1, &[3], &[2]), "no leader until broker 3 or 2 is back");
        assert_eq!(said(-1, &[], &[]), "no leader");
        let alone = said(1, &[1], &[]);
        assert_eq!(alone, "not in sync: 2, 3; takes no acks=all writes: 1 in sync, 2 needed");
        let lagging = [2, 3].map(|id| (PartitionIndex::new(0), BrokerId::new(id)));
        let waiting = trouble(&partition(1, &[1, 2], &[]), 2, &lagging);
        assert_eq!(waiting, "not in sync: 3; acks=all writes wait for broker 2");
    }
}
