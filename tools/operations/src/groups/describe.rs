//! Describes and diagnoses a group.

use std::time::Duration;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::admin::{
    DescribedGroup, DescribedMember, DescribedOffset, DescribedTopicOffsets,
};
use thalweg_client::{Admin, AdminError, AssignedTopic, ErrorCode};
use tokio::time::timeout;

use super::lag::Lag;
use super::settings::{QueueSetting, QueueSettings};
use super::show;
use crate::cluster::FullDisks;
use crate::failure::Failure;
use crate::failure::LIST_GROUPS;
use crate::monitor::{
    Diagnosed, Followed, PartitionProblems, QueueFindings, QueueRecords, Queues, Status,
    correct_lag,
};
use crate::transactions::Holds;
use crate::values;

/// The time for finding the causes of a lag. A description is useful without them.
const CAUSES_MAX: Duration = Duration::from_secs(5);

/// A group with its diagnosis.
#[derive(Debug)]
pub struct Inspected {
    /// Includes the former topics, which lag and diagnosis leave out.
    pub group: DescribedGroup,
    pub lag: Lag,
    pub diagnosed: Diagnosed,
    /// For a queue, its settings or the reason why they are not known.
    pub settings: Option<Result<QueueSettings, String>>,
}

impl Inspected {
    /// All partitions, including those of former topics.
    pub fn partitions(&self) -> Vec<GroupPartition> {
        let mut followed = self.diagnosed.partitions.iter();
        let mut partitions = Vec::new();
        for topic in &self.group.offsets {
            let is_former = self.diagnosed.former_topics.contains(&topic.name);
            for offset in &topic.partitions {
                let figures = if is_former { None } else { followed.next() };
                partitions.push(shown_partition(topic, offset, figures));
            }
        }
        partitions
    }
}

/// Describes and diagnoses a group of any kind.
pub fn inspect<'a>(admin: &'a Admin, name: &'a str) -> BoxFuture<'a, Result<Inspected, Failure>> {
    Box::pin(async move {
        let mut details = admin.describe_group(name).await.map_err(with_topic_hint)?;
        correct_lag(&mut details);
        let group = details.group.clone();
        let is_queue = details.queue.is_some();
        let (read, mut queues) = Queues::split(vec![details]);
        let settings = if is_queue { Some(QueueSettings::find(admin, name).await) } else { None };
        let holds = find_causes(admin, &read, &mut queues).await;
        let read = read.first().unwrap_or(&group);
        let diagnosed = Diagnosed::once(read, &queues, &holds);
        let lag = Lag::of(read);
        Ok(Inspected { group, lag, diagnosed, settings })
    })
}

/// librdkafka does not join its group while its topic is misspelt.
fn with_topic_hint(error: AdminError) -> Failure {
    if error.code() != Some(ErrorCode::UnknownGroup) {
        return error.into();
    }
    let hint = "some consumers join only once their topic exists, so check its spelling";
    Failure::from(error).without_hints().with_hint(format!("{LIST_GROUPS}; {hint}"))
}

/// False for a group of another kind, and for an unknown group.
pub async fn is_queue(admin: &Admin, name: &str) -> Result<bool, Failure> {
    match admin.describe_queue(name).await {
        Err(error)
            if matches!(error.code(), Some(ErrorCode::GroupKind | ErrorCode::UnknownGroup)) =>
        {
            Ok(false)
        }
        described => Ok(described?.queue.is_some()),
    }
}

/// Returns the open transactions that hold back these groups, and adds full disks and lost locks to
/// the queues.
pub(super) async fn find_causes(
    admin: &Admin,
    groups: &[DescribedGroup],
    queues: &mut Queues,
) -> Holds {
    let of_queues = Box::pin(async {
        let full = if queues.have_lag() { Some(FullDisks::find(admin).await) } else { None };
        queues.find_causes(admin, full.as_ref().map_or(&[], FullDisks::brokers)).await;
    });
    tokio::join!(Holds::find(admin, groups, CAUSES_MAX), timeout(CAUSES_MAX, of_queues)).0
}

/// A group with its members and its offsets.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupDescription {
    pub group: String,
    /// `empty`, `assigning`, `reconciling` or `stable`.
    pub state: &'static str,
    pub status: Status,
    /// The status as a sentence for people.
    pub diagnosis: String,
    /// The figures behind the status, and what helps; null if there is nothing to add.
    pub advice: Option<String>,
    /// `consumer`, `classic` or `queue`.
    pub kind: &'static str,
    pub assignor: String,
    /// Rises when members, subscriptions or topics change.
    pub epoch: i32,
    /// Their number since the coordinator took over the group.
    pub rebalances: u64,
    /// The summed time that partitions had no owner, since the coordinator took over the group.
    pub stall_ms: u64,
    pub commits_per_minute: u64,
    /// The usual time that a record waits for its commit; null until the group has shown it.
    pub commit_interval_ms: Option<u64>,
    /// The lag of all partitions together; null unless it is known for every partition with an
    /// offset, and null for a group that has never committed.
    pub lag_records: Option<i64>,
    /// The largest lag of any partition in milliseconds; null in the same case.
    pub lag_ms: Option<i64>,
    /// The unfinished records of a queue, in the partitions whose lag is known; null for other
    /// groups.
    pub queue: Option<QueueRecords>,
    /// Null for other groups.
    pub queue_findings: Option<QueueFindings>,
    /// The number of its topics that the user may not describe. All figures leave them out.
    pub hidden_topics: u32,
    /// The settings of a queue; null for other groups, and if the user may not read them.
    pub settings: Option<Vec<QueueSetting>>,
    pub members: Vec<GroupMember>,
    pub partitions: Vec<GroupPartition>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupMember {
    pub member: String,
    /// The name of a static member.
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    pub epoch: i32,
    pub session_timeout_ms: u32,
    pub heartbeat_age_ms: u64,
    /// The topics that the member names, besides its pattern.
    pub subscribed: Vec<String>,
    pub pattern: Option<String>,
    pub owned: Vec<TopicPartitions>,
    /// The partitions that the member will own.
    pub target: Vec<TopicPartitions>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct TopicPartitions {
    pub topic: String,
    pub partitions: Vec<i32>,
}

/// A partition that a group reads or has read; unknown numbers are null.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupPartition {
    pub topic: String,
    pub partition: i32,
    /// Whether the group has left the topic. The group's lag and status then leave it out.
    pub is_former: bool,
    pub committed: Option<i64>,
    pub log_start: Option<i64>,
    pub high_watermark: Option<i64>,
    pub lag_records: Option<i64>,
    pub lag_ms: Option<i64>,
    /// The unfinished records of a queue; null for other groups.
    pub queue: Option<QueueRecords>,
    /// Null for other groups.
    pub queue_findings: Option<QueueFindings>,
    #[serde(flatten)]
    pub findings: PartitionProblems,
    /// The member's id.
    pub owner: Option<String>,
    /// Milliseconds since 1970.
    pub committed_at: Option<i64>,
    /// The commit metadata.
    pub metadata: String,
}

impl GroupDescription {
    pub fn of(inspected: Inspected) -> Self {
        let partitions = inspected.partitions();
        let Inspected { group, lag, diagnosed, settings } = inspected;
        let lag = Some(lag)
            .filter(|lag| diagnosed.status != Status::HiddenTopics && !lag.lacks_positions);
        Self {
            state: show::state(group.state),
            status: diagnosed.status,
            diagnosis: diagnosed.diagnosis.clone(),
            advice: diagnosed.advice(),
            commit_interval_ms: diagnosed.progress.commit_interval.map(values::ms),
            kind: show::kind(group.kind),
            epoch: group.epoch.get(),
            rebalances: group.rebalances,
            stall_ms: group.stall_ms,
            commits_per_minute: group.commits_per_minute,
            lag_records: lag.filter(|lag| lag.unknown == 0).map(|lag| lag.records),
            lag_ms: lag.and_then(|lag| lag.ms),
            queue: diagnosed.queue,
            queue_findings: diagnosed.queue_findings,
            hidden_topics: diagnosed.hidden_topics,
            settings: settings.and_then(Result::ok).map(|settings| settings.0),
            members: group.members.into_iter().map(shown_member).collect(),
            partitions,
            group: group.group,
            assignor: group.assignor,
        }
    }
}

fn shown_member(it: DescribedMember) -> GroupMember {
    GroupMember {
        member: it.member,
        instance: it.instance,
        client: it.client_name,
        host: it.host,
        epoch: it.epoch.get(),
        session_timeout_ms: it.session_timeout_ms,
        heartbeat_age_ms: it.heartbeat_age_ms,
        subscribed: it.subscription.names,
        pattern: it.subscription.pattern,
        owned: it.owned.into_iter().map(shown_topic).collect(),
        target: it.target.into_iter().map(shown_topic).collect(),
    }
}

fn shown_topic(topic: AssignedTopic) -> TopicPartitions {
    let partitions = topic.partitions.iter().map(|partition| partition.get()).collect();
    TopicPartitions { topic: topic.name, partitions }
}

/// `followed` is `None` in a former topic.
fn shown_partition(
    topic: &DescribedTopicOffsets,
    it: &DescribedOffset,
    followed: Option<&Followed>,
) -> GroupPartition {
    let known = |number: i64| (number >= 0).then_some(number);
    GroupPartition {
        topic: topic.name.clone(),
        is_former: followed.is_none(),
        partition: it.partition.get(),
        committed: known(it.committed.get()),
        log_start: known(it.log_start.get()),
        high_watermark: known(it.high_watermark.get()),
        lag_records: known(it.lag_records),
        lag_ms: known(it.lag_ms),
        queue: followed.and_then(|followed| followed.queue),
        queue_findings: followed.and_then(|followed| followed.queue_findings),
        findings: match followed {
            Some(followed) => followed.findings.clone(),
            None => PartitionProblems::of_former_topic(topic, it),
        },
        owner: (!it.owner.is_empty()).then(|| it.owner.clone()),
        committed_at: known(it.commit_time.get()),
        metadata: it.metadata.clone(),
    }
}
