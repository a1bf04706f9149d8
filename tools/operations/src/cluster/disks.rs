//! Tells what fills each disk. The parts of a disk are its topics, its journal, its reserved
//! blocks and all other files; together they are its used space.

use std::cmp::Reverse;

use clap::ValueEnum;
use futures_util::future::{BoxFuture, join_all};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::Admin;
use thalweg_client::admin::{
    ClusterOverview, DescribedBroker, DescribedDirectory, DiskContent, TopicSpace,
};

use super::single_broker::find_broker;
use crate::broker_state::Fullness;
use crate::sorting::{sort_by, sort_by_key};
use crate::{Failure, values};

/// The topics of a disk that a table names, unless all are wanted.
const LISTED_MAX: usize = 10;

/// The parts of a disk that a message names.
const NAMED_MAX: usize = 3;

/// The disks of the cluster.
#[derive(Clone, Debug, Default, Serialize, JsonSchema)]
pub struct DiskList {
    /// The fullest disk is the first.
    pub disks: Vec<ShownDisk>,
    /// One message for each broker whose disks or topics are missing.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ShownDisk {
    pub broker: i32,
    pub id: String,
    pub path: String,
    /// `online`, `read-only` or `offline`.
    pub state: String,
    /// Whether `thalweg cluster drain-disk` keeps replicas away from it.
    pub draining: bool,
    pub total_bytes: u64,
    pub free_bytes: u64,
    /// With less free space it accepts no records; null if the broker has not told it.
    pub free_bytes_min: Option<u64>,
    /// The time until the growth of its topics fills it, if that is expected within four hours.
    pub full_in_ms: Option<u64>,
    /// Its topics, and then the rest of its used space. Empty if the broker has not described them.
    pub parts: Vec<DiskPart>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DiskPart {
    pub kind: DiskPartKind,
    /// Null for `hidden`, `journal`, `reserved` and `other`.
    pub topic: Option<String>,
    /// The space that it takes. For topics, that includes preallocated blocks, and an estimate for
    /// folders and small files.
    pub disk_bytes: u64,
    /// The size of the records.
    pub log_bytes: u64,
    pub replicas: u32,
    /// The net change of `log_bytes` in about the last two minutes.
    pub growth_2min_bytes: i64,
    pub growth_30min_bytes: i64,
    /// The replicas of a named topic.
    pub partitions: Vec<PartitionSize>,
    /// The number of topics that a row of a table sums up; 0 for other parts.
    #[serde(skip)]
    summed_topics: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PartitionSize {
    pub partition: i32,
    /// The size of the records.
    pub log_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DiskPartKind {
    Topic,
    /// A topic that belongs to the brokers.
    Internal,
    /// A topic in the trash.
    Trash,
    /// All topics that the user may not describe.
    Hidden,
    Journal,
    /// Blocks that hold no file, but that the file system does not make available.
    Reserved,
    /// Indexes, metadata, stray folders, and the files of other programs.
    #[default]
    Other,
}

/// The order of a disk's topics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
pub enum DiskOrder {
    /// The largest topic first
    #[default]
    Size,
    /// The topic that has grown the fastest in either period first
    Growth,
}

/// The disks of one broker, or of all brokers.
pub fn disks(
    admin: &Admin,
    broker: Option<i32>,
    order: DiskOrder,
) -> BoxFuture<'_, Result<DiskList, Failure>> {
    Box::pin(async move {
        let overview = admin.overview().await?;
        let brokers = match broker {
            Some(id) => vec![find_broker(&overview, id)?],
            None => overview.cluster.brokers.iter().collect(),
        };
        Ok(DiskList::ask(&overview, brokers, order).await)
    })
}

impl DiskList {
    pub(crate) async fn ask(
        overview: &ClusterOverview,
        brokers: Vec<&DescribedBroker>,
        order: DiskOrder,
    ) -> Self {
        let asked: Vec<_> = brokers.iter().map(|broker| contents_of(overview, broker)).collect();
        let mut list = Self::default();
        for (broker, contents) in brokers.iter().zip(join_all(asked).await) {
            let contents = contents.unwrap_or_else(|reason| {
                let id = broker.id;
                list.warnings.push(format!("the topics on broker {id} are not shown: {reason}"));
                Vec::new()
            });
            for directory in &broker.directories {
                let content = contents.iter().find(|content| content.directory == directory.id);
                list.disks.push(ShownDisk::of(broker, directory, content, order));
            }
        }
        sort_by_key(&mut list.disks, |disk| Reverse(disk.fullness()));
        list
    }
}

async fn contents_of(
    overview: &ClusterOverview,
    broker: &DescribedBroker,
) -> Result<Vec<DiskContent>, String> {
    if overview.silent.contains(&broker.id) {
        return Err("it does not answer".to_owned());
    }
    overview.admin.disk_contents(broker).await.map_err(|error| Failure::from(error).into_text())
}

impl ShownDisk {
    fn of(
        broker: &DescribedBroker,
        directory: &DescribedDirectory,
        content: Option<&DiskContent>,
        order: DiskOrder,
    ) -> Self {
        let used_bytes = directory.total_bytes.saturating_sub(directory.free_bytes);
        // The logs of an offline directory are closed, and would count as other files.
        let content = content.filter(|_| directory.state != "offline");
        let parts = content.map(|content| {
            let topics = content.topics.iter().map(DiskPart::of).collect();
            let journal = DiskPart::without_topic(DiskPartKind::Journal, content.journal_bytes);
            let reserved = DiskPart::without_topic(DiskPartKind::Reserved, content.reserved_bytes);
            all_parts(topics, [journal, reserved], used_bytes, order)
        });
        Self {
            broker: broker.id.get(),
            id: directory.id.to_string(),
            path: directory.path.clone(),
            state: directory.state.clone(),
            draining: content.is_some_and(|content| content.is_draining),
            total_bytes: directory.total_bytes,
            free_bytes: directory.free_bytes,
            free_bytes_min: content.map(|content| content.free_bytes_min),
            full_in_ms: content.and_then(|content| content.full_in).map(values::ms),
            parts: parts.unwrap_or_default(),
        }
    }

    pub fn fullness(&self) -> Fullness {
        Fullness::new(&self.state, self.free_bytes, self.total_bytes)
    }

    /// Such as `92 % used, 8.00 GiB of 100 GiB free, full in about 3 h`.
    pub fn describe_space(&self) -> String {
        if self.total_bytes == 0 {
            return "its size is not known".to_owned();
        }
        let percent = self.fullness().used_percent;
        let free = values::size(self.free_bytes);
        let total = values::size(self.total_bytes);
        let forecast = match self.full_in_ms.map(|ms| ms / 60_000) {
            None => String::new(),
            Some(minutes @ ..120) => format!(", full in about {minutes} min"),
            Some(minutes) => format!(", full in about {} h", minutes / 60),
        };
        // On a large disk, the minimum changes nothing that a reader would notice.
        let minimum = self.free_bytes_min.filter(|minimum| *minimum > self.free_bytes / 10);
        let minimum = minimum.map(|bytes| format!(" ({} must stay free)", values::size(bytes)));
        let minimum = minimum.unwrap_or_default();
        format!("{percent} % used, {free} of {total} free{minimum}{forecast}")
    }

    /// The parts for a table. Unless `all` are wanted, the topics after the first ten are summed up
    /// by their kind.
    pub fn rows(&self, all: bool) -> Vec<DiskPart> {
        let (topics, others) =
            self.parts.split_at(self.parts.partition_point(|part| part.topic.is_some()));
        let (listed, rest) =
            topics.split_at(if all { topics.len() } else { topics.len().min(LISTED_MAX) });
        let kinds = [DiskPartKind::Topic, DiskPartKind::Trash, DiskPartKind::Internal];
        let sums = kinds.into_iter().filter_map(|kind| {
            rest.iter()
                .filter(|part| part.kind == kind)
                .cloned()
                .reduce(|sum, part| sum.plus(&part))
        });
        listed.iter().cloned().chain(sums).chain(others.iter().cloned()).collect()
    }

    /// The replicas with the names of their topics, the largest first. Topics in the trash are left
    /// out, because another topic may have the same name.
    pub fn replicas(&self) -> Vec<(&str, PartitionSize)> {
        let mut replicas = Vec::new();
        for part in self.parts.iter().filter(|part| part.kind != DiskPartKind::Trash) {
            let Some(topic) = part.topic.as_deref() else { continue };
            replicas.extend(part.partitions.iter().map(|size| (topic, *size)));
        }
        sort_by_key(&mut replicas, |(_, size)| Reverse(size.log_bytes));
        replicas
    }

    /// Names the largest parts, for a message. A part with less than a tenth of the largest topic
    /// is not to blame, and is left out. So are reserved blocks, which no deletion frees.
    pub(crate) fn describe_largest(&self) -> Option<String> {
        let of_topics = self.parts.iter().filter(|part| part.replicas > 0);
        let bytes_min = of_topics.map(|part| part.disk_bytes).max().unwrap_or(0) / 10;
        let mut parts: Vec<_> = self.parts.iter().filter(|it| it.disk_bytes > bytes_min).collect();
        parts.retain(|part| part.kind != DiskPartKind::Reserved);
        sort_by_key(&mut parts, |part| Reverse(part.disk_bytes));
        let named: Vec<_> = parts.into_iter().take(NAMED_MAX).map(DiskPart::describe).collect();
        (!named.is_empty()).then(|| format!("{} holds {}", self.path, named.join(", ")))
    }
}

/// Orders the topics, with the hidden ones last, and adds the rest of the used space.
fn all_parts(
    mut parts: Vec<DiskPart>,
    overhead: [DiskPart; 2],
    used_bytes: u64,
    order: DiskOrder,
) -> Vec<DiskPart> {
    sort_by(&mut parts, |left, right| left.topic.cmp(&right.topic));
    sort_by_key(&mut parts, |part| {
        let growth = if order == DiskOrder::Growth { part.fastest_growth() } else { 0 };
        (part.topic.is_none(), Reverse(growth), Reverse(part.disk_bytes))
    });
    parts.extend(overhead.into_iter().filter(|part| part.disk_bytes > 0));
    let known_bytes = parts.iter().map(|part| part.disk_bytes).fold(0, u64::saturating_add);
    parts
        .push(DiskPart::without_topic(DiskPartKind::Other, used_bytes.saturating_sub(known_bytes)));
    parts
}

impl DiskPart {
    fn without_topic(kind: DiskPartKind, disk_bytes: u64) -> Self {
        Self { kind, disk_bytes, ..Self::default() }
    }

    fn of(topic: &TopicSpace) -> Self {
        let kind = match topic {
            TopicSpace { name: None, .. } => DiskPartKind::Hidden,
            TopicSpace { is_trashed: true, .. } => DiskPartKind::Trash,
            TopicSpace { is_internal: true, .. } => DiskPartKind::Internal,
            _ => DiskPartKind::Topic,
        };
        let sizes = topic.partitions.iter();
        let sizes = sizes
            .map(|(partition, &log_bytes)| PartitionSize { partition: partition.get(), log_bytes });
        Self {
            kind,
            topic: topic.name.clone(),
            disk_bytes: topic.disk_bytes,
            log_bytes: topic.log_bytes,
            replicas: topic.replicas,
            growth_2min_bytes: topic.growth_2min_bytes,
            growth_30min_bytes: topic.growth_30min_bytes,
            partitions: sizes.collect(),
            summed_topics: 0,
        }
    }

    fn plus(&self, topic: &Self) -> Self {
        Self {
            kind: topic.kind,
            topic: None,
            disk_bytes: self.disk_bytes.saturating_add(topic.disk_bytes),
            log_bytes: self.log_bytes.saturating_add(topic.log_bytes),
            replicas: self.replicas.saturating_add(topic.replicas),
            growth_2min_bytes: self.growth_2min_bytes.saturating_add(topic.growth_2min_bytes),
            growth_30min_bytes: self.growth_30min_bytes.saturating_add(topic.growth_30min_bytes),
            partitions: Vec::new(),
            summed_topics: self.summed_topics.max(1) + 1,
        }
    }

    /// The higher of both rates, in bytes per 30 minutes.
    fn fastest_growth(&self) -> i64 {
        self.growth_2min_bytes.saturating_mul(30 / 2).max(self.growth_30min_bytes)
    }

    /// The topic's name, or words for another part.
    pub fn label(&self) -> String {
        let more = values::grouped(self.summed_topics);
        match (&self.topic, self.kind) {
            (Some(topic), _) => topic.clone(),
            (None, DiskPartKind::Topic) => format!("{more} more topics"),
            (None, DiskPartKind::Internal) => format!("{more} more internal topics"),
            (None, DiskPartKind::Trash) => format!("{more} more topics in the trash"),
            (None, DiskPartKind::Hidden) => "topics that you may not describe".to_owned(),
            (None, DiskPartKind::Journal) => "the journal".to_owned(),
            (None, DiskPartKind::Reserved) => "reserved by the file system".to_owned(),
            (None, DiskPartKind::Other) => "other files".to_owned(),
        }
    }

    /// Words for a topic that is not an ordinary one.
    pub const fn remark(&self) -> Option<&'static str> {
        match (&self.topic, self.kind) {
            (Some(_), DiskPartKind::Internal) => Some("internal"),
            (Some(_), DiskPartKind::Trash) => Some("in the trash"),
            _ => None,
        }
    }

    /// The share of a disk of this size.
    pub fn describe_share(&self, total_bytes: u64) -> String {
        match u128::from(self.disk_bytes) * 100 / u128::from(total_bytes.max(1)) {
            0 => "<1 %".to_owned(),
            percent => format!("{percent} %"),
        }
    }

    /// The growth in both periods, with signs; `None` for files, whose growth is not measured.
    pub fn describe_growth(&self) -> Option<[String; 2]> {
        let signed = |bytes: i64| match bytes {
            0 => "0".to_owned(),
            1.. => format!("+{}", values::size(bytes.unsigned_abs())),
            _ => format!("-{}", values::size(bytes.unsigned_abs())),
        };
        (self.replicas > 0).then(|| [self.growth_2min_bytes, self.growth_30min_bytes].map(signed))
    }

    /// Names the number of replicas if they, and not their records, take the space.
    fn describe(&self) -> String {
        let mut details = values::size(self.disk_bytes);
        if self.replicas > 1 && self.log_bytes < self.disk_bytes / 4 {
            details = format!("{details} for {}", values::count(self.replicas, "replica"));
        }
        let remark = self.remark().map_or_default(|remark| format!(", {remark}"));
        format!("{} ({details}{remark})", self.label())
    }
}

#[cfg(test)]
mod tests;
