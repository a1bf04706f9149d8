//! Describes and diagnoses a group.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, AssignedTopic, DescribedGroup, DescribedMember, DescribedOffset};

use super::lag::Lag;
use super::show;
use crate::monitor::{Diagnosed, Findings, Followed, Status};
use crate::transactions::Holds;

/// The time for finding open transactions. A description is useful without them.
pub(super) const HOLDS_MAX: Duration = Duration::from_secs(5);

/// Diagnoses a group by its description, and by the transactions that are open in its partitions.
pub async fn diagnose(admin: &Admin, group: &DescribedGroup) -> Diagnosed {
    Diagnosed::once(group, &Holds::find(admin, std::slice::from_ref(group), HOLDS_MAX).await)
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
    pub kind: &'static str,
    pub assignor: String,
    pub epoch: i32,
    pub rebalances: u64,
    /// The summed time that partitions had no owner, since the coordinator took over the group.
    pub stall_ms: u64,
    pub commits_per_minute: u64,
    /// The lag of all partitions together; null unless it is known for every partition with an offset.
    pub lag_records: Option<i64>,
    /// The largest lag of any partition in milliseconds; null in the same case.
    pub lag_ms: Option<i64>,
    pub members: Vec<GroupMember>,
    pub partitions: Vec<GroupPartition>,
}

#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupMember {
    pub member: String,
    pub instance: Option<String>,
    pub client: String,
    pub host: String,
    pub epoch: i32,
    pub session_timeout_ms: u32,
    pub heartbeat_age_ms: u64,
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

/// A partition that a group reads; unknown numbers are null.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct GroupPartition {
    pub topic: String,
    pub partition: i32,
    pub committed: Option<i64>,
    pub log_start: Option<i64>,
    pub high_watermark: Option<i64>,
    /// The released name of `high_watermark`.
    pub log_end: Option<i64>,
    pub lag_records: Option<i64>,
    pub lag_ms: Option<i64>,
    #[serde(flatten)]
    pub findings: Findings,
    /// The member's id.
    pub owner: Option<String>,
    /// Milliseconds since 1970.
    pub committed_at: Option<i64>,
    pub metadata: String,
}

impl GroupDescription {
    pub fn of(group: DescribedGroup, diagnosed: &Diagnosed) -> Self {
        let lag = Lag::of(&group);
        let offsets = group.offsets.iter().flat_map(|topic| &topic.partitions);
        let partitions = offsets.zip(&diagnosed.partitions).map(shown_partition).collect();
        Self {
            state: show::state(group.state),
            status: diagnosed.status,
            diagnosis: diagnosed.diagnosis.clone(),
            kind: show::kind(group.kind),
            epoch: group.epoch.get(),
            rebalances: group.rebalances,
            stall_ms: group.stall_ms,
            commits_per_minute: group.commits_per_minute,
            lag_records: (lag.unknown == 0).then_some(lag.records),
            lag_ms: lag.ms,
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

fn shown_partition((it, followed): (&DescribedOffset, &Followed)) -> GroupPartition {
    let known = |number: i64| (number >= 0).then_some(number);
    GroupPartition {
        topic: followed.topic.clone(),
        partition: it.partition.get(),
        committed: known(it.committed.get()),
        log_start: known(it.log_start.get()),
        high_watermark: known(it.high_watermark.get()),
        log_end: known(it.high_watermark.get()),
        lag_records: known(it.lag_records),
        lag_ms: known(it.lag_ms),
        findings: followed.findings.clone(),
        owner: (!it.owner.is_empty()).then(|| it.owner.clone()),
        committed_at: known(it.commit_time.get()),
        metadata: it.metadata.clone(),
    }
}
