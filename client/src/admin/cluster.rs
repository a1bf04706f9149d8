//! Replicas: their lag, leaders, stray folders and rebuilds.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use thalweg_protocol::native::{
    ApiError, BrokerEndpoint, DescribeClusterRequest, DescribeReplicasRequest,
    DescribeTopicsRequest, DescribedBroker, DescribedPartition, DescribedTopic,
    ElectLeadersRequest, Elected, Election, MetadataRequest, RebuildReplicasRequest,
    RebuildReplicasResponse, ReplicatedTopic, Request, ResumeExpiryRequest, StrayId, StrayReplica,
    StrayReplicasRequest,
};
use thalweg_protocol::{BrokerId, ErrorCode, Offset, PartitionIndex, TopicId};

use super::Admin;
use crate::connection::{AnyRequest, Untyped};
use crate::error::{AdminError, CallError};
use crate::metadata::address;
use crate::record::Partition;
use crate::router::{TargetBroker, only};

/// The broker to elect as leader of a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LeaderChoice {
    /// The first replica in the partition's list that has all committed records.
    #[default]
    Preferred,
    /// This broker, if it has all committed records. It also becomes the preferred leader,
    /// and the partition is pinned, so that the balancer keeps it.
    Broker(BrokerId),
    /// This broker, even if it lacks acknowledged records, which are lost then. Only for a
    /// partition without a leader.
    Unclean(BrokerId),
}

/// A replica that its broker cannot use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfflineReplica {
    /// The broker that has the replica.
    pub broker: BrokerId,
    /// The topic's name.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The reason, which names the missing or unusable disk, folder or log.
    pub reason: String,
}

/// The time limit for one of several brokers: a paused broker must not delay the results of the
/// others.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(2);

/// The response of one broker.
pub(super) type Answer<R> = (BrokerId, Result<<R as Request>::Response, CallError>);

type UntypedAnswer = (BrokerId, Result<Untyped, CallError>);

impl Admin {
    /// The lag of followers behind their leaders; of all topics if `names` is `None`. Partitions
    /// whose leader does not respond are missing.
    pub async fn describe_replicas(
        &self,
        names: Option<Vec<String>>,
        behind_only: bool,
    ) -> Result<Vec<ReplicatedTopic>, AdminError> {
        let request = DescribeReplicasRequest { names, behind_only };
        let mut topics: HashMap<TopicId, ReplicatedTopic> = HashMap::new();
        for (_, answer) in self.ask_all(&request).await? {
            for found in answer.map_or_else(|_| Vec::new(), |answer| answer.topics) {
                match topics.get_mut(&found.topic) {
                    Some(known) => known.partitions.extend(found.partitions),
                    None => drop(topics.insert(found.topic, found)),
                }
            }
        }
        let mut topics: Vec<_> = topics.into_values().collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        for topic in &mut topics {
            topic.partitions.sort_by_key(|partition| partition.partition);
        }
        Ok(topics)
    }

    /// The brokers as they describe themselves, with log directories and connections. Brokers that
    /// do not respond are missing.
    pub async fn describe_brokers(&self) -> Result<Vec<DescribedBroker>, AdminError> {
        let answers = self.ask_all(&DescribeClusterRequest {}).await?;
        let own = |(id, answer): Answer<DescribeClusterRequest>| {
            answer.ok()?.brokers.into_iter().find(|broker| broker.id == id)
        };
        Ok(answers.into_iter().filter_map(own).collect())
    }

    /// Moves the leadership of a partition, or elects a leader if it has none.
    pub async fn elect_leader(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
        choice: LeaderChoice,
    ) -> Result<Elected, AdminError> {
        let partition: PartitionIndex = partition.into().0;
        let operation = format!("elect a leader for partition {partition} of topic {topic}");
        let (leader, unclean) = match choice {
            LeaderChoice::Preferred => (BrokerId::NONE, false),
            LeaderChoice::Broker(broker) => (broker, false),
            LeaderChoice::Unclean(broker) => (broker, true),
        };
        let refused = |error: ApiError| AdminError::refused(&operation, error);
        let described = self.describe_topic(topic).await?;
        let last = described.partitions.len().saturating_sub(1);
        if !described.partitions.iter().any(|it| it.partition == partition) {
            let message = format!("topic {topic} has partitions 0 to {last}");
            return Err(refused(ApiError::new(ErrorCode::UnknownPartition, message)));
        }
        let elections = vec![Election { topic: described.id, partition, leader, unclean }];
        let request = ElectLeadersRequest { elections };
        let elected = self
            .router
            .ask_cluster(&operation, TargetBroker::Controller, &request, |answer, _| {
                let elected = only(answer.elections)?;
                match &elected.error {
                    // A retry would find the same replicas.
                    Some(error) if error.code == ErrorCode::LeaderNotAvailable => {
                        Ok(Err(error.clone()))
                    }
                    Some(error) => Err(error.clone()),
                    None => Ok(Ok(elected)),
                }
            })
            .await?;
        elected.map_err(refused)
    }

    /// The state of each replica of a partition, as reported by its own broker; `None` for brokers
    /// that do not respond.
    pub async fn describe_copies(
        &self,
        topic: &str,
        partition: impl Into<Partition>,
    ) -> Result<Vec<(BrokerId, Option<DescribedPartition>)>, AdminError> {
        let partition = partition.into().0;
        let known = self.describe_topic(topic).await?.partitions;
        let replicas = known.into_iter().find(|it| it.partition == partition);
        let request = DescribeTopicsRequest { names: Some(vec![topic.to_owned()]) };
        let mut answers: HashMap<_, _> = self.ask_all(&request).await?.into_iter().collect();
        let copy = |broker| {
            let mut topics = answers.remove(&broker)?.ok()?.topics;
            let found = topics.pop()?.partitions.into_iter().find(|it| it.partition == partition);
            Some((broker, found?))
        };
        let brokers = replicas.map_or_else(Vec::new, |it| it.replicas);
        let mut copies: HashMap<_, _> = brokers.iter().copied().filter_map(copy).collect();
        Ok(brokers.into_iter().map(|broker| (broker, copies.remove(&broker))).collect())
    }

    /// Stray partition folders, which the metadata does not know, by broker; `None` for brokers
    /// that do not respond.
    pub async fn stray_replicas(
        &self,
    ) -> Result<Vec<(BrokerId, Option<Vec<StrayReplica>>)>, AdminError> {
        let answers = self.ask_all(&StrayReplicasRequest { remove: Vec::new() }).await?;
        let strays = |(id, answer): Answer<StrayReplicasRequest>| {
            (id, answer.ok().map(|answer| answer.replicas))
        };
        Ok(answers.into_iter().map(strays).collect())
    }

    /// Removes stray folders on every broker that has them. Returns the outcome for each.
    pub async fn remove_stray_replicas(
        &self,
        remove: Vec<StrayId>,
    ) -> Result<Vec<(BrokerId, StrayReplica)>, AdminError> {
        let request = StrayReplicasRequest { remove };
        let answers = self.ask_all(&request).await?;
        let answered = answers.into_iter().filter_map(|(id, answer)| Some((id, answer.ok()?)));
        let asked = |replica: &StrayReplica| {
            let id = StrayId { topic: replica.topic, partition: replica.partition };
            request.remove.contains(&id)
        };
        let removed = answered.flat_map(|(id, answer)| {
            answer.replicas.into_iter().filter(asked).map(move |replica| (id, replica))
        });
        Ok(removed.collect())
    }

    /// Replicas of these topics whose disk, folder or log is missing or unusable, as reported by
    /// their own brokers; of all topics if `names` is `None`. Brokers that do not respond are
    /// missing.
    pub async fn offline_replicas(
        &self,
        names: Option<Vec<String>>,
    ) -> Result<Vec<OfflineReplica>, AdminError> {
        let mut offline = Vec::new();
        for (broker, answer) in self.ask_all(&DescribeTopicsRequest { names }).await? {
            for topic in answer.map_or_else(|_| Vec::new(), |answer| answer.topics) {
                let own = topic.partitions.into_iter().filter(|it| it.replicas.contains(&broker));
                offline.extend(own.filter_map(|replica| {
                    let error =
                        replica.error.filter(|error| error.code == ErrorCode::StorageOffline)?;
                    let topic = topic.name.clone();
                    let partition = replica.partition;
                    Some(OfflineReplica { broker, topic, partition, reason: error.message })
                }));
            }
        }
        Ok(offline)
    }

    /// Makes a broker copy its lost replicas from their leaders: those whose disk, folder or log is
    /// missing or unusable.
    pub async fn rebuild_replicas(
        &self,
        broker: BrokerId,
    ) -> Result<RebuildReplicasResponse, AdminError> {
        let operation = format!("rebuild the replicas of broker {broker}");
        let request = RebuildReplicasRequest { broker };
        self.router
            .ask_cluster(&operation, TargetBroker::Broker(broker), &request, |answer, _| Ok(answer))
            .await
    }

    /// Confirms that a broker's clock is right, so that records, offsets and producers expire by
    /// age again after the clock has jumped. Returns whether the broker had paused. The broker
    /// refuses while its clock differs from those of the other brokers.
    pub async fn resume_expiry(&self, broker: BrokerId) -> Result<bool, AdminError> {
        let operation = format!("resume the expiry of broker {broker}");
        let request = ResumeExpiryRequest { broker };
        self.router
            .ask_cluster(&operation, TargetBroker::Broker(broker), &request, |answer, _| {
                Ok(answer.resumed)
            })
            .await
    }

    /// Replaces offsets and sizes, which come from the broker that responded, by those of each
    /// partition's leader.
    pub(super) fn ask_leaders<'a>(
        &'a self,
        request: &'a DescribeTopicsRequest,
        topics: &'a mut [DescribedTopic],
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let is_elsewhere = |partition: &DescribedPartition| {
                partition.replicas.len() > 1
                    || (partition.log_end == Offset::NONE && partition.leader != BrokerId::NONE)
            };
            if !topics.iter().flat_map(|topic| &topic.partitions).any(is_elsewhere) {
                return;
            }
            // Where a leader does not respond, the values of the first broker remain.
            let Ok(answers) = self.ask_all(request).await else { return };
            let mut led: HashMap<(TopicId, PartitionIndex), DescribedPartition> = HashMap::new();
            for (broker, answer) in answers {
                for topic in answer.map_or_else(|_| Vec::new(), |answer| answer.topics) {
                    let own = topic.partitions.into_iter().filter(|it| it.leader == broker);
                    led.extend(own.map(|described| ((topic.id, described.partition), described)));
                }
            }
            for topic in topics {
                for partition in &mut topic.partitions {
                    if let Some(found) = led.remove(&(topic.id, partition.partition)) {
                        *partition = found;
                    }
                }
            }
        })
    }

    /// Sends a request to all live brokers in parallel.
    pub(super) async fn ask_all<R: Request + Sync>(
        &self,
        request: &R,
    ) -> Result<Vec<Answer<R>>, AdminError> {
        let answers = self.ask_all_untyped(request).await?;
        let typed = |(broker, answer): UntypedAnswer| {
            (broker, answer.map(Untyped::into_typed::<R::Response>))
        };
        Ok(answers.into_iter().map(typed).collect())
    }

    fn ask_all_untyped<'a>(
        &'a self,
        request: &'a dyn AnyRequest,
    ) -> BoxFuture<'a, Result<Vec<UntypedAnswer>, AdminError>> {
        Box::pin(async move {
            let brokers_only = MetadataRequest { names: Some(Vec::new()), ids: Vec::new() };
            let brokers = self
                .router
                .ask_cluster("list the brokers", self.any(), &brokers_only, |answer, _| {
                    Ok(answer.brokers)
                })
                .await?;
            let timeout = self.router.options().request_timeout.min(ANSWER_MAX);
            let ask = |broker: BrokerEndpoint| async move {
                let address = address(&broker.host, broker.port);
                (
                    broker.id,
                    self.router.pool().call_untyped_within(&address, request, timeout).await,
                )
            };
            let is_asked =
                |broker: &BrokerEndpoint| self.any().includes(&address(&broker.host, broker.port));
            let answers = join_all(brokers.into_iter().filter(is_asked).map(ask)).await;
            // Callers take a broker with an error for silent, which would hide a missing right.
            for (_, answer) in &answers {
                if let Err(CallError::Refused { api, error, .. }) = answer
                    && error.code == ErrorCode::NotAuthorized
                {
                    return Err(AdminError::refused(&api.replace('_', " "), error.clone()));
                }
            }
            Ok(answers)
        })
    }
}
