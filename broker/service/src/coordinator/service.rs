//! The coordinator's interface for the rest of the broker.
//!
//! The coordinator manages groups, transactions and the saved state of queues. Each name hashes to
//! a shard, whose leader handles its requests.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use futures_util::future::Either;
use thalweg_cluster::{Heartbeats, MetadataHandle, OFFSETS_TOPIC};
use thalweg_config::BrokerConfig;
use thalweg_groups::{
    DescribedGroup, DescribedTransaction, GroupFilter, GroupOptions, ListedGroup, Name, Request,
    ShardResponse, TransactionFilter, TransactionOptions, check_group, check_queue_name,
    check_transactional_id,
};
use thalweg_metrics::{CoordinatorMetrics, GroupSeries, TransactionMetrics};
use thalweg_partition::{PartitionTable, QueueHolds};
use thalweg_problems::Readiness;
use thalweg_protocol::{
    BrokerId, Offset, PartitionIndex, ProducerId, ProducerPair, TopicId, TopicPartition,
    TransactionNumber,
};
use thalweg_runtime::{Clock, Tasks};
use thalweg_tiering::Cache;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, broadcast, mpsc};

use super::calls::{CallShards, Calls};
use super::counts::ShardTotals;
use super::error::CoordinatorError;
use super::eviction::Evictor;
use super::figures::show_figures;
use super::follow::{LedShards, follow};
use super::holds::look_up_when_wanted;
use super::lag::{LagLookup, LagRounds};
use super::leader_offsets::LeaderOffsets;
use super::log_ends::AskLogEnds;
use super::messages::{ShardCall, ShardReply};
use super::outdated::refresh;
use super::router::Router;
use super::shard::QUEUE_MAX;
use super::shard_options::ShardOptions;
use super::transactions::{Orphans, Permits, send_markers};
use super::writer::RELEASED_MAX;

/// The maximum number of shards that are loaded concurrently.
const LOADS_MAX: usize = 4;

/// The wake-ups that wait for their queues. Further wake-ups replace the oldest.
const WAKES_MAX: usize = 1_024;

#[derive(Debug)]
pub struct CoordinatorOptions {
    pub config: Arc<BrokerConfig>,
    pub table: Arc<PartitionTable>,
    /// The store with its cache; `None` without `tiering.url`.
    pub cache: Option<Cache>,
    pub metadata: MetadataHandle,
    /// Knows whether the metadata is current. Without a lease, the metadata always counts as
    /// current.
    pub lease: Option<Arc<Heartbeats>>,
    /// Returns the ends of logs that other brokers lead.
    pub leaders: Arc<dyn AskLogEnds>,
    /// Reaches the shards and participants that other brokers lead.
    pub peers: Arc<dyn CallShards>,
    pub clock: Arc<dyn Clock>,
    /// Runs the shards, and collects their figures.
    pub runtime: Handle,
    /// Runs their reads and writes.
    pub data: Handle,
    /// Supervises their tasks.
    pub tasks: Tasks,
    /// Informed about a shard that is given up.
    pub readiness: Readiness,
    pub metrics: Arc<CoordinatorMetrics>,
    /// The metrics of single groups.
    pub series: Arc<GroupSeries>,
}

/// The coordinator of the groups and transactions whose shards are led here. Cheap to clone; clones
/// share their state.
///
/// Each shard has a bounded queue. When it is full, requests fail immediately.
#[derive(Clone, Debug)]
pub struct Coordinator {
    router: Router,
    calls: Calls,
    permits: Permits,
    lag: LagLookup,
    evictor: Evictor,
}

/// The groups or transactional ids that are led here, as far as they are available.
#[derive(Debug)]
pub struct CoordinatorListing<T = ListedGroup> {
    /// Sorted by name.
    pub entries: Vec<T>,
    /// The shards whose entries are missing, and the reasons.
    pub missing: Vec<(PartitionIndex, CoordinatorError)>,
}

impl Coordinator {
    /// Starts the coordinator, which runs the shards that are led here according to the metadata.
    pub fn start(options: CoordinatorOptions) -> Self {
        let config = &options.config;
        let data = options.data.clone();
        let clock = Arc::clone(&options.clock);
        let table = Arc::clone(&options.table);
        let metadata = options.metadata.clone();
        let leader_offsets =
            LeaderOffsets { table: Arc::clone(&table), leaders: Arc::clone(&options.leaders) };
        let lag =
            LagLookup::new(table, options.cache.clone(), metadata, options.leaders, clock, data);
        let (markers, released) = mpsc::channel(RELEASED_MAX);
        let mut groups = GroupOptions::of(&config.groups);
        let memory_share =
            config.memory_limit.and_then(|limit| usize::try_from(limit.bytes() / 16).ok());
        groups.save_bytes_max = groups.save_bytes_max.min(memory_share.unwrap_or(usize::MAX));
        let shard_options = ShardOptions {
            cache: options.cache.clone(),
            groups: Arc::new(groups),
            transactions: TransactionOptions::of(&config.transactions),
            cleanup_interval: config.groups.cleanup_interval_ms.duration(),
            skip_damage: config.groups.skip_damage,
            table: options.table,
            leader_offsets,
            metadata: options.metadata,
            lease: options.lease,
            clock: options.clock,
            data: options.data.clone(),
            loads: Arc::new(Semaphore::new(LOADS_MAX)),
            tasks: options.tasks.clone(),
            readiness: options.readiness,
            log_limiter: Arc::default(),
            growth: Arc::default(),
            totals: Arc::new(ShardTotals::default()),
            shares: Arc::default(),
            markers,
            wakes: broadcast::Sender::new(WAKES_MAX),
            frame_bytes_max: usize::try_from(config.limits.frame_bytes_max.bytes())
                .unwrap_or(usize::MAX),
            metrics: options.metrics,
        };
        let tasks = options.tasks;
        let runtime = options.runtime;
        let data = options.data;
        let shared = Arc::new(LedShards {
            me: config.broker_id(),
            shards_at_creation: i32::try_from(config.groups.offsets_partitions).unwrap_or(50),
            options: shard_options,
            runtime: runtime.clone(),
            shards: RwLock::default(),
        });
        tasks.spawn("groups", &runtime, follow(Arc::clone(&shared)));
        let router = Router::new(shared);
        let calls = Calls { router: router.clone(), peers: options.peers, schemas: Arc::default() };
        tasks.spawn("markers", &data, send_markers(calls.clone(), released));
        let holds = Arc::new(QueueHolds::default());
        router.options().table.wait_for_queues(&holds);
        tasks.spawn("queue holds", &runtime, look_up_when_wanted(calls.clone(), holds));
        let orphan_interval = config.transactions.orphan_check_interval_ms.duration();
        tasks.spawn("orphans", &data, Orphans::new(calls.clone()).run(orphan_interval));
        let lag_interval = config.groups.lag_interval_ms.duration();
        let rounds = LagRounds::new(lag.clone(), options.series, lag_interval);
        tasks.spawn("group lag", &runtime, show_figures(calls.clone(), rounds, lag_interval));
        let evictor = Evictor::new(router.clone());
        Self { router, permits: Permits::new(calls.clone()), calls, lag, evictor }
    }

    /// Queues a request for its shard immediately, so that requests of one connection are processed
    /// in order. The returned future waits for the response, at most for `timeout`, unless the
    /// group has its own deadline for it. While the shard is loading, the request stays in the
    /// queue for some seconds.
    pub fn ask(
        &self,
        request: Request,
        timeout: Duration,
    ) -> impl Future<Output = Result<ShardResponse, CoordinatorError>> + Send + use<> {
        if self.evictor.may_need_room(&request) {
            return Either::Right(self.evictor.ask_with_room(request, timeout));
        }
        Either::Left(self.router.ask(request, timeout))
    }

    /// Like [`Self::ask`], for the description or the export of `group`. Gives the leaders a short
    /// time to correct the outdated partitions of a queue; the answer marks those that remain.
    pub fn ask_current(
        &self,
        group: &str,
        request: Request,
        timeout: Duration,
    ) -> impl Future<Output = Result<ShardResponse, CoordinatorError>> + Send + use<> {
        let first = self.router.ask(request.clone(), timeout);
        let calls = self.calls.clone();
        let group = Name::from(group);
        async move { refresh(&calls, group, request, first.await?, timeout).await }
    }

    pub(crate) fn leader_offsets(&self) -> &LeaderOffsets {
        &self.router.options().leader_offsets
    }

    /// Adds the lag to the description of a group.
    pub async fn with_lag(&self, group: DescribedGroup) -> DescribedGroup {
        self.lag.of_group(group).await
    }

    /// The groups of all shards that are led here. Shards that fail are reported as missing.
    pub fn list(
        &self,
        filter: GroupFilter,
        timeout: Duration,
    ) -> impl Future<Output = CoordinatorListing> + Send + use<> {
        let take =
            |answer| if let ShardResponse::Listed(groups) = answer { Some(groups) } else { None };
        self.list_all(&Request::List(filter), timeout, take, |it| &it.group)
    }

    /// The transactional ids of all shards that are led here. Shards that fail are reported as
    /// missing.
    pub fn list_transactions(
        &self,
        filter: TransactionFilter,
        timeout: Duration,
    ) -> impl Future<Output = CoordinatorListing<DescribedTransaction>> + Send + use<> {
        let take =
            |answer| if let ShardResponse::Transactions(ids) = answer { Some(ids) } else { None };
        self.list_all(&Request::ListTransactions(filter), timeout, take, |it| &it.id)
    }

    fn list_all<T: Send>(
        &self,
        request: &Request,
        timeout: Duration,
        take: fn(ShardResponse) -> Option<Vec<T>>,
        name: fn(&T) -> &str,
    ) -> impl Future<Output = CoordinatorListing<T>> + Send + use<T> {
        let asked = self
            .router
            .each_shard(|shard| (shard.topic_partition.partition, shard.ask(request.clone()).ok()));
        async move {
            let mut listing = CoordinatorListing { entries: Vec::new(), missing: Vec::new() };
            for (shard, queued) in asked {
                let answer = match queued {
                    Some(queued) => queued.answer(timeout, false).await,
                    None => Err(CoordinatorError::Overloaded { shard, waiting: QUEUE_MAX }),
                };
                match answer.and_then(|answer| take(answer).ok_or(CoordinatorError::OtherAnswer)) {
                    Ok(entries) => listing.entries.extend(entries),
                    Err(error) => listing.missing.push((shard, error)),
                }
            }
            listing.entries.sort_unstable_by(|a, b| name(a).cmp(name(b)));
            listing.missing.sort_unstable_by_key(|(shard, _)| *shard);
            listing
        }
    }

    /// The group's shard and the broker that leads it. Creates `__consumer_offsets` if it does not
    /// exist.
    pub async fn leader_of(
        &self,
        group: &str,
        timeout: Duration,
    ) -> Result<(PartitionIndex, BrokerId), CoordinatorError> {
        check_group(group)?;
        self.router.leader_of(group, timeout).await
    }

    /// Like [`Self::leader_of`], for a transactional id.
    pub async fn leader_of_transaction(
        &self,
        id: &str,
        timeout: Duration,
    ) -> Result<(PartitionIndex, BrokerId), CoordinatorError> {
        self.check_transactions()?;
        check_transactional_id(id)?;
        self.router.leader_of(id, timeout).await
    }

    /// The participant that stands for a group in a transaction, which is the group's shard.
    pub async fn participant_of(
        &self,
        group: &str,
        timeout: Duration,
    ) -> Result<TopicPartition, CoordinatorError> {
        let (shard, _) = self.leader_of(group, timeout).await?;
        Ok(TopicPartition::new(self.router.offsets_topic(timeout).await?.id, shard))
    }

    /// Fails unless the cluster can serve transactions.
    pub fn check_transactions(&self) -> Result<(), CoordinatorError> {
        let image = self.router.image();
        // Only an earlier release can have stored this value.
        let durability =
            image.topic_named(OFFSETS_TOPIC).and_then(|it| it.configs.get("durability"));
        if durability.is_some_and(|durability| durability == "replicated") {
            return Err(CoordinatorError::NotSynced);
        }
        Ok(())
    }

    /// The number of the open transaction of `id`, which permits its first write to these
    /// participants. With `enlists`, they join the transaction; otherwise they must belong to it.
    /// The shard of `id` may be led by any broker.
    pub async fn permit(
        &self,
        id: &str,
        pair: ProducerPair,
        enlists: bool,
        participants: Vec<TopicPartition>,
        timeout: Duration,
    ) -> Result<TransactionNumber, CoordinatorError> {
        self.check_transactions()?;
        self.permits.get(id, pair, enlists, participants, timeout).await
    }

    pub(crate) fn cache(&self) -> Option<&Cache> {
        self.router.options().cache.as_ref()
    }

    /// The calls with which queues and validated topics reach other leaders.
    pub fn calls(&self) -> Calls {
        self.calls.clone()
    }

    /// The wake-ups for queues from now on, each with the partitions that are led here and have
    /// work.
    pub(crate) fn queue_wakes(&self) -> broadcast::Receiver<(String, Vec<TopicPartition>)> {
        self.router.options().wakes.subscribe()
    }

    /// The topics in which a queue has offsets or subscriptions. Its shard may be led by any
    /// broker.
    pub async fn topics_of(
        &self,
        group: &str,
        timeout: Duration,
    ) -> Result<Vec<TopicId>, CoordinatorError> {
        check_queue_name(group)?;
        let call = ShardCall::Topics { group: group.to_owned() };
        match self.calls.call_shard_of(group, call, timeout).await {
            Some(Ok(ShardReply::Topics(topics))) => Ok(topics),
            Some(other) => Err(other.err().unwrap_or(CoordinatorError::OtherAnswer)),
            None => Err(CoordinatorError::Loading {
                shard: self.router.leader_of(group, timeout).await?.0,
            }),
        }
    }

    /// Those of the partitions that a group other than `except` reads, each with the offset from
    /// which a successor repeats no work. That offset may lie beyond the log end. Fails unless
    /// every shard answers. Needs metadata version 9.
    pub(crate) async fn read_offsets(
        &self,
        except: &str,
        partitions: &[TopicPartition],
        timeout: Duration,
    ) -> Result<BTreeMap<TopicPartition, Offset>, CoordinatorError> {
        let call = |shards| ShardCall::FindReadOffsets {
            shards,
            except: except.to_owned(),
            partitions: partitions.to_vec(),
        };
        let mut furthest = BTreeMap::<TopicPartition, Offset>::new();
        for reply in self.calls.call_all_shards(call, timeout).await? {
            let ShardReply::ReadOffsets(offsets) = reply else {
                return Err(CoordinatorError::OtherAnswer);
            };
            for (partition, offset) in offsets {
                let known = furthest.entry(partition).or_insert(offset);
                *known = offset.max(*known);
            }
        }
        Ok(furthest)
    }

    /// Answers the call of another broker, which waits for `timeout`.
    pub async fn answer_peer(
        &self,
        call: ShardCall,
        timeout: Duration,
    ) -> Result<ShardReply, CoordinatorError> {
        self.calls.answer_peer(call, timeout).await
    }

    /// Aborts the producer's open transaction at a participant that is led here, if no shard knows
    /// that transaction. Returns whether it was aborted.
    pub async fn abort_orphan(
        &self,
        participant: TopicPartition,
        producer: ProducerId,
    ) -> Result<bool, CoordinatorError> {
        Orphans::new(self.calls.clone()).check(participant, producer).await
    }

    pub fn transaction_metrics(&self) -> &TransactionMetrics {
        &self.router.options().metrics.transactions
    }
}
