//! The coordinator's interface for the rest of the broker: maps groups to shards, and sends requests to them.

use std::future::Future;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use thalweg_protocol::{BrokerId, ErrorCode, PartitionIndex, TopicPartition};
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Semaphore, oneshot};

use super::counts::Totals;
use super::error::CoordinatorError;
use super::follow::{ShardHandle, Shared, follow};
use super::job::Job;
use super::lag::Lag;
use super::log_ends::AskLogEnds;
use super::queued::Queued;
use super::shard::QUEUE_MAX;
use super::shard_options::ShardOptions;
use crate::base::{Clock, Readiness, Tasks};
use crate::cluster::{MetadataError, MetadataHandle, NewTopic, OFFSETS_TOPIC};
use crate::config::BrokerConfig;
use crate::metrics::{CoordinatorMetrics, GroupSeries};
use crate::partition::{Table, refusal_of_all};
use thalweg_groups::{
    Answer, DescribedGroup, GroupFigures, GroupOptions, GroupState, ListedGroup, Request,
    check_group, shard_of,
};

/// The maximum number of shards that are loaded concurrently.
const LOADS_MAX: usize = 4;

/// The timeout for collecting the figures of a shard.
const FIGURES_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct CoordinatorOptions {
    pub config: Arc<BrokerConfig>,
    pub table: Arc<Table>,
    pub metadata: MetadataHandle,
    /// Returns the ends of logs that other brokers lead.
    pub leaders: Arc<dyn AskLogEnds>,
    pub clock: Arc<dyn Clock>,
    /// Runs the shards.
    pub control: Handle,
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

/// The coordinator of the groups whose shards are led here. Cheap to clone; clones share their state.
///
/// Each shard has a bounded queue. When it is full, requests fail immediately.
#[derive(Clone, Debug)]
pub struct Coordinator {
    shared: Arc<Shared>,
    lag: Lag,
}

/// The groups that are led here, as far as they are available.
#[derive(Debug, Default)]
pub struct Listing {
    /// The groups, by name.
    pub groups: Vec<ListedGroup>,
    /// The shards whose groups are missing, and the reasons.
    pub missing: Vec<(PartitionIndex, CoordinatorError)>,
}

/// Why a request was not queued.
enum NotQueued {
    /// `__consumer_offsets` does not exist yet.
    NoTopic(Box<Request>),
    Refused(CoordinatorError),
}

impl Coordinator {
    /// Starts the coordinator, which runs the shards that are led here according to the metadata.
    pub fn start(options: CoordinatorOptions) -> Self {
        let config = &options.config;
        let (data, clock) = (options.data.clone(), Arc::clone(&options.clock));
        let (table, metadata) = (Arc::clone(&options.table), options.metadata.clone());
        let lag = Lag::new(table, metadata, options.leaders, clock, data);
        let lag_interval = config.groups.lag_interval_ms.duration();
        let shard_options = ShardOptions {
            groups: Arc::new(GroupOptions::of(&config.groups)),
            cleanup_interval: config.groups.cleanup_interval_ms.duration(),
            skip_damage: config.groups.skip_damage,
            table: options.table,
            metadata: options.metadata,
            clock: options.clock,
            data: options.data,
            loads: Arc::new(Semaphore::new(LOADS_MAX)),
            tasks: options.tasks.clone(),
            readiness: options.readiness,
            totals: Arc::new(Totals::default()),
            metrics: options.metrics,
        };
        let (tasks, control) = (options.tasks, options.control);
        let shared = Arc::new(Shared {
            me: config.broker_id(),
            shards_at_creation: i32::try_from(config.groups.offsets_partitions).unwrap_or(50),
            options: shard_options,
            control: control.clone(),
            shards: RwLock::default(),
        });
        tasks.spawn("groups", &control, follow(Arc::clone(&shared)));
        let this = Self { shared, lag };
        tasks.spawn("group lag", &control, this.clone().show_lag(options.series, lag_interval));
        this
    }

    /// Queues a request for the group's shard immediately, so that requests of one connection are processed in order.
    /// The returned future waits for the response, at most for `timeout`, unless the group has its own deadline for it. While
    /// the shard is loading, the request stays in the queue for some seconds.
    pub fn ask(
        &self,
        request: Request,
        timeout: Duration,
    ) -> impl Future<Output = Result<Answer, CoordinatorError>> + Send + use<> {
        let has_own_deadline = request.has_own_deadline();
        let queued = self.enqueue(request);
        let this = self.clone();
        async move {
            let queued = match queued {
                Ok(queued) => queued,
                Err(NotQueued::Refused(error)) => return Err(error),
                Err(NotQueued::NoTopic(request)) => {
                    this.create_topic_and_enqueue(*request, timeout).await?
                }
            };
            queued.answer(timeout, has_own_deadline).await
        }
    }

    /// Adds the lag to the description of a group.
    pub async fn with_lag(&self, group: DescribedGroup) -> DescribedGroup {
        self.lag.of_group(group).await
    }

    /// Updates the metrics of all groups periodically.
    async fn show_lag(self, series: Arc<GroupSeries>, interval: Duration) {
        loop {
            tokio::time::sleep(interval).await;
            if !self.has_shards() {
                continue;
            }
            let (figures, is_whole) = self.figures(FIGURES_TIMEOUT).await;
            self.lag.show(figures, is_whole, Arc::clone(&series)).await;
        }
    }

    fn has_shards(&self) -> bool {
        self.shared.read(|shards| !shards.is_empty())
    }

    /// The groups of all shards that are led here. Shards that fail are reported as missing.
    pub fn list(
        &self,
        states: &[GroupState],
        timeout: Duration,
    ) -> impl Future<Output = Listing> + Send + use<> {
        let asked: Vec<_> = self.shared.read(|shards| {
            let ask = |shard: &ShardHandle| shard.ask(Request::List(states.to_vec())).ok();
            shards.iter().map(|(number, shard)| (*number, ask(shard))).collect()
        });
        async move {
            let mut listing = Listing::default();
            for (shard, queued) in asked {
                let answer = match queued {
                    Some(queued) => queued.answer(timeout, false).await,
                    None => Err(CoordinatorError::Overloaded { shard, waiting: QUEUE_MAX }),
                };
                match answer {
                    Ok(Answer::Listed(groups)) => listing.groups.extend(groups),
                    Ok(_) => listing.missing.push((shard, CoordinatorError::Reloading { shard })),
                    Err(error) => listing.missing.push((shard, error)),
                }
            }
            listing.groups.sort_by(|a, b| a.group.cmp(&b.group));
            listing.missing.sort_by_key(|(shard, _)| *shard);
            listing
        }
    }

    /// The group's shard and the broker that leads it. Creates `__consumer_offsets` if it does not exist.
    pub async fn leader_of(
        &self,
        group: &str,
        timeout: Duration,
    ) -> Result<(PartitionIndex, BrokerId), CoordinatorError> {
        check_group(group)?;
        self.create_offsets_topic(timeout).await?;
        let image = self.shared.image();
        let topic = image.topic_named(OFFSETS_TOPIC);
        let shard = shard_of(group, topic.map_or(1, |topic| topic.partitions.len()));
        let leader = topic.and_then(|topic| topic.partition(shard)).map(|entry| entry.leader);
        let doubted = self.shared.options.table.doubts().get();
        let is_disclaimed =
            topic.is_some_and(|it| doubted.is_disclaimed(TopicPartition::new(it.id, shard)));
        Ok((shard, leader.filter(|_| !is_disclaimed).unwrap_or(BrokerId::NONE)))
    }

    /// The figures of all groups that are led here, and whether they are complete: shards that are loading or busy are
    /// left out.
    pub async fn figures(&self, timeout: Duration) -> (Vec<GroupFigures>, bool) {
        let asked: Vec<_> = self.shared.read(|shards| {
            let ask = |shard: &ShardHandle| {
                let (reply, figures) = oneshot::channel();
                shard.ask_if_loaded(Job::Figures(reply)).map(|()| figures)
            };
            shards.values().map(ask).collect()
        });
        let (mut all, mut is_whole) = (Vec::new(), true);
        for figures in asked {
            let figures = async { figures?.await.ok()? };
            match tokio::time::timeout(timeout, figures).await {
                Ok(Some(figures)) => all.extend(figures),
                _ => is_whole = false,
            }
        }
        (all, is_whole)
    }

    fn enqueue(&self, request: Request) -> Result<Queued, NotQueued> {
        let image = self.shared.image();
        let Some(topic) = image.topic_named(OFFSETS_TOPIC) else {
            return Err(NotQueued::NoTopic(Box::new(request)));
        };
        let shard = shard_of(request.shard_key(), topic.partitions.len());
        let entry = topic.partition(shard);
        let leader = entry.map_or(BrokerId::NONE, |entry| entry.leader);
        // The shard's worker may outlive the leadership, and would answer with outdated offsets.
        let is_doubted =
            self.shared.options.table.doubts().contains(TopicPartition::new(topic.id, shard));
        if leader == BrokerId::NONE || is_doubted {
            return Err(NotQueued::Refused(CoordinatorError::NoLeader { shard }));
        }
        if leader != self.shared.me {
            return Err(NotQueued::Refused(CoordinatorError::NotCoordinator { shard, leader }));
        }
        if let Some(entry) = entry
            && !self.shared.has_worker(shard, entry.leader_epoch)
        {
            // The image is new. The request must get into the queue at once, before later ones of its connection.
            self.shared.update_workers();
        }
        let sent = self.shared.read(|shards| shards.get(&shard).map(|handle| handle.ask(request)));
        Err(NotQueued::Refused(match sent {
            Some(Ok(queued)) => return Ok(queued),
            Some(Err(TrySendError::Full(_))) => {
                CoordinatorError::Overloaded { shard, waiting: QUEUE_MAX }
            }
            // The leader has just changed.
            _ => CoordinatorError::Loading { shard },
        }))
    }

    async fn create_topic_and_enqueue(
        &self,
        request: Request,
        timeout: Duration,
    ) -> Result<Queued, CoordinatorError> {
        self.create_offsets_topic(timeout).await?;
        match self.enqueue(request) {
            Ok(queued) => Ok(queued),
            Err(NotQueued::Refused(error)) => Err(error),
            Err(NotQueued::NoTopic(_)) => {
                Err(CoordinatorError::Loading { shard: PartitionIndex::new(0) })
            }
        }
    }

    /// Creates `__consumer_offsets` if it does not exist.
    async fn create_offsets_topic(&self, timeout: Duration) -> Result<(), CoordinatorError> {
        let (image, options) = (self.shared.image(), &self.shared.options);
        if image.topic_named(OFFSETS_TOPIC).is_some() {
            return Ok(());
        }
        // In a cluster, the controller chooses brokers that have space.
        let is_alone = image.brokers().len() == 1;
        if is_alone && let Some((code, reason)) = refusal_of_all(options.table.directories()) {
            return Err(CoordinatorError::NoDirectory { code, reason });
        }
        let topic = NewTopic {
            name: OFFSETS_TOPIC.to_owned(),
            partitions: Some(self.shared.shards_at_creation),
            configs: vec![("cleanup.policy".to_owned(), "compact".to_owned())],
            internal: true,
            ..NewTopic::default()
        };
        let made = options.metadata.create_topics(vec![topic], false, timeout).await?;
        for result in made {
            match result {
                Ok(_) => {}
                // Another request has created it first.
                Err(refusal) if refusal.code() == ErrorCode::TopicExists => {}
                Err(refusal) => return Err(MetadataError::from(refusal).into()),
            }
        }
        Ok(())
    }
}
