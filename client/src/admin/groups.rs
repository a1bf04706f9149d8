//! Consumer groups: listing, description, deletion and reset.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::{BoxFuture, try_join_all};
use thalweg_protocol::native::{
    ApiError, CommitOffsetsRequest, CommitPartition, CommitTopic, DeleteGroupsRequest,
    DeleteOffsetsRequest, DescribeGroupsRequest, DescribedGroup, GroupCoordinator, GroupKind,
    GroupPartitions, GroupState, GroupTopicResult, ListGroupsRequest, ListGroupsResponse,
    ListedGroup, MissingShard, OffsetQuery,
};
use thalweg_protocol::{
    ErrorCode, Isolation, MemberEpoch, Offset, PartitionIndex, TopicId, TopicName,
};

use super::group_details::GroupDetails;
use super::{Admin, name};
use crate::consumer::{
    CommitError, CommitOffset, Committed, FailedCommit, GroupPartition, StartAt, committed_in,
    resolve,
};
use crate::error::{AdminError, ConsumeError};
use crate::record::Partition;
use crate::router::only;

/// The new position for a group's offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResetTo {
    /// A position in the log; [`StartAt::Committed`] keeps the current offset.
    At(StartAt),
    /// A number of offsets forward, or back if negative.
    By(i64),
}

/// The groups that the brokers know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing {
    /// The groups, sorted by name.
    pub groups: Vec<ListedGroup>,
    /// Shards of `__consumer_offsets` whose groups are missing in the list, with the reason.
    pub missing: Vec<MissingShard>,
}

impl GroupListing {
    /// The names of those groups that are queues.
    pub fn queues(&self) -> Vec<String> {
        let queues = self.groups.iter().filter(|listed| listed.kind == GroupKind::Queue);
        queues.map(|listed| listed.group.clone()).collect()
    }
}

/// The effect of a reset on one partition. [`Admin::commit_group_offsets`] applies it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedReset {
    /// The topic's name.
    pub topic: TopicName,
    /// The partition.
    pub partition: PartitionIndex,
    /// The current committed offset, if any.
    pub before: Option<Offset>,
    /// The new offset.
    pub after: Offset,
    /// The first readable offset.
    pub log_start: Offset,
    /// The offset after the last readable one.
    pub log_end: Offset,
}

impl From<&PlannedReset> for CommitOffset {
    fn from(planned: &PlannedReset) -> Self {
        Self::new(planned.topic.as_str(), planned.partition, planned.after)
    }
}

/// Consumer groups.
impl Admin {
    /// The coordinator of a group, whether or not the group exists.
    pub async fn find_coordinator(&self, group: &str) -> Result<GroupCoordinator, AdminError> {
        self.router.locate_coordinator(group).await
    }

    /// Lists the groups of all brokers, sorted by name, with one of the given states, or all if
    /// `states` is empty. Shards that are still loading are retried until the API timeout; those
    /// that stay unavailable are listed as missing.
    pub async fn list_groups(&self, states: &[GroupState]) -> Result<GroupListing, AdminError> {
        self.collect_groups(ListGroupsRequest { states: states.to_vec(), topic: None }).await
    }

    /// Like [`Self::list_groups`], for the groups that have an offset or an assigned partition in
    /// this topic. A broker of release 0.6.0 lists its other groups, too.
    pub async fn list_groups_of_topic(&self, topic: &str) -> Result<GroupListing, AdminError> {
        let topic = Some(topic.to_owned());
        self.collect_groups(ListGroupsRequest { states: Vec::new(), topic }).await
    }

    fn collect_groups(
        &self,
        request: ListGroupsRequest,
    ) -> BoxFuture<'_, Result<GroupListing, AdminError>> {
        Box::pin(async move {
            let lacks = |answer: &ListGroupsResponse| {
                let mut errors = answer.missing.iter().map(|shard| &shard.error);
                errors.find(|error| error.code.is_retriable()).cloned()
            };
            let answers =
                self.router.ask_every_broker("list groups", self.any(), &request, lacks).await?;
            let mut groups = Vec::new();
            let mut missing = Vec::new();
            for answer in answers {
                let queues = BTreeSet::from_iter(answer.queues);
                for mut listed in answer.groups {
                    if queues.contains(&listed.group) {
                        listed.kind = GroupKind::Queue;
                    }
                    groups.push(listed);
                }
                missing.extend(answer.missing);
            }
            groups.sort_by(|a, b| a.group.cmp(&b.group));
            // While a shard moves, two brokers may list its groups.
            groups.dedup_by(|a, b| a.group == b.group);
            missing.sort_by_key(|shard| shard.shard);
            Ok(GroupListing { groups, missing })
        })
    }

    /// Describes a group of any kind. The log ends come from the partitions' leaders; where one
    /// does not respond, the lag is -1.
    pub async fn describe_group(&self, group: &str) -> Result<GroupDetails, AdminError> {
        let mut described = self.ask_about(group).await?;
        self.add_lag(std::slice::from_mut(&mut described)).await;
        Ok(described)
    }

    pub(super) fn ask_about<'a>(
        &'a self,
        group: &'a str,
    ) -> BoxFuture<'a, Result<GroupDetails, AdminError>> {
        Box::pin(async move {
            let operation = format!("describe group {group}");
            let request = DescribeGroupsRequest { groups: vec![group.to_owned()] };
            self.router
                .ask_coordinator(&operation, group, &request, |answer, _| {
                    let details = only(GroupDetails::all_of(answer))?;
                    match details.group.error {
                        Some(error) => Err(error),
                        None => Ok(details),
                    }
                })
                .await
        })
    }

    /// Describes several groups in the given order, with one request to each coordinator. An
    /// unknown group is returned with its error.
    pub async fn describe_groups<S: AsRef<str>>(
        &self,
        groups: &[S],
    ) -> Result<Vec<GroupDetails>, AdminError> {
        let groups: Vec<_> = groups.iter().map(|group| group.as_ref().to_owned()).collect();
        self.ask_about_all(&groups).await
    }

    fn ask_about_all<'a>(
        &'a self,
        groups: &'a [String],
    ) -> BoxFuture<'a, Result<Vec<GroupDetails>, AdminError>> {
        Box::pin(async move {
            let mut by_coordinator: BTreeMap<Arc<str>, Vec<String>> = BTreeMap::new();
            for (group, address) in self.router.find_coordinators(groups).await {
                by_coordinator.entry(address).or_default().push(group);
            }
            let asked = by_coordinator.into_iter().map(|(address, groups)| async move {
                let request = DescribeGroupsRequest { groups };
                let Ok(answer) = self.router.ask_once(&address, &request).await else {
                    return Vec::new();
                };
                GroupDetails::all_of(answer)
            });
            let described = futures_util::future::join_all(asked).await.into_iter().flatten();
            let mut known: BTreeMap<String, GroupDetails> =
                described.map(|described| (described.group.group.clone(), described)).collect();
            // Retry the groups that are missing or failed temporarily.
            let each = groups.iter().map(|group| {
                let is_final = |found: &GroupDetails| {
                    found.group.error.as_ref().is_none_or(|error| !error.code.is_retriable())
                };
                let found = known.remove(group).filter(is_final);
                async move {
                    match found {
                        Some(found) => Ok(found),
                        None => match self.ask_about(group).await {
                            Err(AdminError::Refused { code, message, .. }) => {
                                Ok(GroupDetails::plain(missing(group, ApiError { code, message })))
                            }
                            other => other,
                        },
                    }
                }
            });
            let mut described = try_join_all(each).await?;
            self.add_lag(&mut described).await;
            Ok(described)
        })
    }

    /// Deletes a group with all its offsets. It must have no members.
    pub async fn delete_group(&self, group: &str) -> Result<(), AdminError> {
        let operation = format!("delete group {group}");
        let request = DeleteGroupsRequest { groups: vec![group.to_owned()] };
        self.router
            .ask_coordinator(&operation, group, &request, |answer, maybe_done| {
                match only(answer.groups)?.error {
                    // An earlier attempt deleted it, but the response was lost.
                    Some(error) if maybe_done && error.code == ErrorCode::UnknownGroup => Ok(()),
                    Some(error) => Err(error),
                    None => Ok(()),
                }
            })
            .await
    }

    /// Deletes the group's committed offsets of these partitions. No member of the group may be
    /// subscribed to the topic.
    pub async fn delete_group_offsets(
        &self,
        group: &str,
        topic: &str,
        partitions: impl IntoIterator<Item = impl Into<Partition>>,
    ) -> Result<(), AdminError> {
        let topic = name(topic)?;
        let operation = format!("delete offsets of group {group} in topic {topic}");
        let id = self.router.topic_id(&operation, &topic).await?;
        let partitions = partitions.into_iter().map(|one| one.into().0).collect();
        let topics = vec![GroupPartitions { topic: id, partitions }];
        let request = DeleteOffsetsRequest { group: group.to_owned(), topics };
        self.router
            .ask_coordinator(&operation, group, &request, |answer, _| {
                let results = only(answer.topics)?.partitions;
                let failed = results.into_iter().find_map(|one| {
                    let at = one.partition;
                    one.error.map(|error| (at, error))
                });
                match failed {
                    Some((at, error)) => {
                        let message = format!("partition {at}: {}", error.message);
                        Err(ApiError { code: error.code, message })
                    }
                    None => Ok(()),
                }
            })
            .await
    }

    /// All committed offsets of a group, by topic and partition.
    pub async fn group_offsets(&self, group: &str) -> Result<Vec<Committed>, AdminError> {
        let described = self.ask_about(group).await?;
        let mut committed = Vec::new();
        for topic in described.group.offsets {
            let Ok(name) = TopicName::new(&topic.name) else {
                continue;
            };
            let with_offset =
                topic.partitions.into_iter().filter(|one| one.committed != Offset::NONE);
            committed.extend(with_offset.map(|one| Committed {
                topic: name.clone(),
                partition: one.partition,
                offset: one.committed,
                leader_epoch: one.leader_epoch,
                metadata: one.metadata,
                time: one.commit_time,
            }));
        }
        Ok(committed)
    }

    /// Commits offsets for a group without being a member, for example to reset them. Refused while
    /// the group has members; the error names them. A queue takes only [`Self::reset_queue`].
    pub async fn commit_group_offsets(
        &self,
        group: &str,
        offsets: impl IntoIterator<Item = CommitOffset>,
    ) -> Result<(), CommitError> {
        let operation = format!("commit offsets of group {group}");
        let (topics, names) =
            self.commit_topics(&operation, offsets).await.map_err(lookup_error)?;
        let count = topics.iter().map(|topic| topic.partitions.len()).sum();
        if count == 0 {
            return Ok(());
        }
        let request = CommitOffsetsRequest {
            group: group.to_owned(),
            member: String::new(),
            epoch: MemberEpoch::NONE,
            topics,
            transaction: None,
        };
        let answered = self
            .router
            .ask_coordinator(&operation, group, &request, |answer, _| Ok(answer.topics))
            .await;
        commit_result(group, answered, &names, count)
    }

    /// The offsets by the ids of their topics, and the name of each id.
    pub(super) async fn commit_topics(
        &self,
        operation: &str,
        offsets: impl IntoIterator<Item = CommitOffset>,
    ) -> Result<(Vec<CommitTopic>, BTreeMap<TopicId, TopicName>), AdminError> {
        let mut topics: BTreeMap<(TopicId, TopicName), Vec<CommitPartition>> = BTreeMap::new();
        for wanted in offsets {
            let topic = name(&wanted.topic)?;
            let id = self.router.topic_id(operation, &topic).await?;
            topics.entry((id, topic)).or_default().push(CommitPartition {
                partition: wanted.partition,
                offset: wanted.offset,
                leader_epoch: wanted.leader_epoch,
                metadata: wanted.metadata,
            });
        }
        let names = topics.keys().cloned().collect();
        let topic = |((topic, _), partitions)| CommitTopic { topic, partitions };
        Ok((topics.into_iter().map(topic).collect(), names))
    }

    /// Computes the effect of a reset, for the given partitions of `topic` or for all. Offsets
    /// outside the log are moved to its nearer end.
    ///
    /// ```no_run
    /// # async fn example(admin: thalweg_client::Admin) -> Result<(), Box<dyn std::error::Error>> {
    /// use thalweg_client::admin::ResetTo;
    /// use thalweg_client::{CommitOffset, StartAt};
    ///
    /// let to = ResetTo::At(StartAt::Earliest);
    /// let planned = admin.plan_group_reset("alerts", "earthquakes", None, to).await?;
    /// for one in &planned {
    ///     println!("{}: {:?} -> {}", one.partition, one.before, one.after);
    /// }
    /// admin.commit_group_offsets("alerts", planned.iter().map(CommitOffset::from)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn plan_group_reset(
        &self,
        group: &str,
        topic: &str,
        partitions: Option<&[PartitionIndex]>,
        to: ResetTo,
    ) -> Result<Vec<PlannedReset>, AdminError> {
        self.plan_partitions(group, topic, partitions, to).await
    }

    fn plan_partitions<'a>(
        &'a self,
        group: &'a str,
        topic: &'a str,
        partitions: Option<&'a [PartitionIndex]>,
        to: ResetTo,
    ) -> BoxFuture<'a, Result<Vec<PlannedReset>, AdminError>> {
        Box::pin(async move {
            let topic = name(topic)?;
            let operation = format!("plan a reset of group {group} in topic {topic}");
            self.router.topic_id(&operation, &topic).await?;
            let all: Vec<PartitionIndex> = if let Some(partitions) = partitions {
                partitions.to_vec()
            } else {
                let image = self.router.image();
                let count = image.topics.get(&topic).map_or(0, |topic| topic.partitions.len());
                (0..i32::try_from(count).unwrap_or(i32::MAX)).map(PartitionIndex::new).collect()
            };
            let planned = all.into_iter().map(|partition| self.plan(group, &topic, partition, to));
            try_join_all(planned).await
        })
    }

    async fn plan(
        &self,
        group: &str,
        topic: &TopicName,
        partition: PartitionIndex,
        to: ResetTo,
    ) -> Result<PlannedReset, AdminError> {
        let router = &self.router;
        let before = committed_in(router, group, topic, partition).await?.map(|one| one.offset);
        let isolation = Isolation::ReadUncommitted;
        let find = |query| router.list_offset(topic, partition, query, isolation);
        let log_start = find(OffsetQuery::Earliest).await?.offset;
        let log_end = find(OffsetQuery::Latest).await?.offset;
        let wanted = match to {
            ResetTo::At(StartAt::Committed) => before.unwrap_or(log_start),
            ResetTo::At(start) => {
                resolve(router, topic, partition, start, isolation).await.map_err(admin_error)?
            }
            ResetTo::By(shift) => {
                let from = before.unwrap_or(log_start).get();
                Offset::new(from.saturating_add(shift))
            }
        };
        let after = wanted.max(log_start).min(log_end);
        Ok(PlannedReset { topic: topic.clone(), partition, before, after, log_start, log_end })
    }
}

/// Fails unless the coordinator has accepted all `count` offsets.
pub(super) fn commit_result(
    group: &str,
    answered: Result<Vec<GroupTopicResult>, AdminError>,
    names: &BTreeMap<TopicId, TopicName>,
    count: usize,
) -> Result<(), CommitError> {
    let mut failed = Vec::new();
    for topic in answered.map_err(|error| commit_error(group, error))? {
        let Some(name) = names.get(&topic.topic) else {
            continue;
        };
        for one in topic.partitions {
            if let Some(error) = one.error {
                let partition = GroupPartition { topic: name.clone(), partition: one.partition };
                failed.push(FailedCommit { partition, code: error.code, message: error.message });
            }
        }
    }
    if failed.is_empty() {
        return Ok(());
    }
    Err(CommitError::Partitions { group: group.to_owned(), failed, of: count })
}

fn missing(group: &str, error: ApiError) -> DescribedGroup {
    DescribedGroup {
        error: Some(error),
        group: group.to_owned(),
        kind: GroupKind::Consumer,
        state: GroupState::Empty,
        epoch: thalweg_protocol::GroupEpoch::new(-1),
        assignor: String::new(),
        members: Vec::new(),
        offsets: Vec::new(),
        rebalances: 0,
        stall_ms: 0,
        commits_per_minute: 0,
    }
}

pub(super) fn lookup_error(error: AdminError) -> CommitError {
    match error {
        AdminError::Config(error) => CommitError::Config(error),
        other => CommitError::Lookup(other),
    }
}

pub(super) fn commit_error(group: &str, error: AdminError) -> CommitError {
    let group = group.to_owned();
    match error {
        AdminError::Refused { code, message, detail, .. } => {
            CommitError::Refused { group, code, message, detail }
        }
        AdminError::Unreachable { waited_ms, last, .. } => {
            CommitError::Unreachable { group, waited_ms, last }
        }
        AdminError::Config(error) => CommitError::Config(error),
    }
}

/// Converts an error of a shared lookup to the admin's error type.
fn admin_error(error: ConsumeError) -> AdminError {
    match error {
        ConsumeError::Unreachable { operation, waited_ms, last } => {
            AdminError::Unreachable { operation, attempts: 1, waited_ms, last }
        }
        ConsumeError::Refused { operation, code, message, detail } => {
            AdminError::Refused { operation, code, message, detail }
        }
        ConsumeError::Config(error) => AdminError::Config(error),
        other => AdminError::Refused {
            operation: "find an offset".to_owned(),
            code: other.code().unwrap_or(ErrorCode::InvalidRequest),
            message: other.to_string(),
            detail: other.detail(),
        },
    }
}
