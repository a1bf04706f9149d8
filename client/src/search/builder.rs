//! The options of a search, and its start.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use thalweg_protocol::batch::Record;
use thalweg_protocol::filter::RecordFilter;
use thalweg_protocol::native::MetadataRequest;
use thalweg_protocol::{
    ErrorCode, Isolation, Offset, PartitionIndex, TimeRange, TopicId, TopicName,
};
use tokio::time::timeout;

use super::cursor::SearchCursor;
use super::handle::Search;
use super::plan::{SearchLimits, SearchPlan};
use super::request::{Query, Refinement};
use crate::client::Client;
use crate::consumer::StartAt;
use crate::error::{AdminError, ConfigError};
use crate::producer::partition_of_key;
use crate::record::Partition;
use crate::router::{Router, TargetBroker, only};

/// The wait for the ranges of all partitions together, which spares each partition its own lookups.
const RESOLVE_MAX: Duration = Duration::from_secs(2);

impl Client {
    /// Searches a topic for the records that match `filter`. Needs the right to read the topic.
    ///
    /// ```no_run
    /// use thalweg_client::RecordFilter;
    ///
    /// # async fn example(client: thalweg_client::Client)
    /// #     -> Result<(), thalweg_client::AdminError> {
    /// let mut search =
    ///     client.search("orders", RecordFilter::new().key("order-17")).start().await?;
    /// while let Some(page) = search.next().await {
    ///     let page = page?;
    ///     for hit in page.hits {
    ///         println!("{}/{} {:?}", page.partition, hit.offset, hit.value);
    ///     }
    /// }
    /// if !search.is_complete() {
    ///     println!("not searched: {:?}", search.gaps());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn search(&self, topic: impl Into<String>, filter: RecordFilter) -> SearchBuilder {
        SearchBuilder {
            router: Arc::clone(self.router()),
            topic: topic.into(),
            filter,
            isolation: Isolation::default(),
            start_at: StartAt::Earliest,
            stop_before: StartAt::Latest,
            partitions: None,
            cursor: None,
            refinement: None,
            transaction_wait: Duration::ZERO,
            limits: SearchLimits { hits_max: 100, bytes_max: 10 << 30 },
        }
    }
}

/// The options of a [`Search`].
#[derive(Clone, Debug)]
#[must_use = "`start` begins the search"]
pub struct SearchBuilder {
    router: Arc<Router>,
    topic: String,
    filter: RecordFilter,
    isolation: Isolation,
    start_at: StartAt,
    stop_before: StartAt,
    partitions: Option<Vec<PartitionIndex>>,
    cursor: Option<SearchCursor>,
    refinement: Option<Refinement>,
    transaction_wait: Duration,
    limits: SearchLimits,
}

impl SearchBuilder {
    /// Searches only these partitions. The default is all of them, even for a key: producers
    /// differ in how they choose partitions, and topics gain partitions.
    pub fn partitions(
        mut self,
        partitions: impl IntoIterator<Item = impl Into<Partition>>,
    ) -> Self {
        self.partitions = Some(partitions.into_iter().map(|it| it.into().0).collect());
        self
    }

    /// The oldest position to search in each partition. With a time, no older record is a hit.
    /// Default: the log start.
    pub const fn start_at(mut self, position: StartAt) -> Self {
        self.start_at = position;
        self
    }

    /// Searches only before this position in each partition. With a time, every older record is
    /// searched, wherever it is in the log, and no other. Default: the end of the log.
    pub const fn stop_before(mut self, position: StartAt) -> Self {
        self.stop_before = position;
        self
    }

    /// Whether to search the records of open and aborted transactions. By default the search sees
    /// the same records as a consumer: a partition ends where its oldest open transaction begins.
    pub const fn isolation(mut self, isolation: Isolation) -> Self {
        self.isolation = isolation;
        self
    }

    /// How long the search waits for open transactions that hold back records of the range.
    /// Records that are still held back then are a gap. Default: no wait.
    pub const fn transaction_wait(mut self, wait_max: Duration) -> Self {
        self.transaction_wait = wait_max;
        self
    }

    /// Stops at exactly this number of hits. Default: 100.
    pub const fn hits_max(mut self, hits: u64) -> Self {
        self.limits.hits_max = hits;
        self
    }

    /// Stops when the brokers have read about this number of bytes. Default: 10 GiB.
    pub const fn bytes_max(mut self, bytes: u64) -> Self {
        self.limits.bytes_max = bytes;
        self
    }

    /// Continues an earlier search with the same filter and range at its [`Search::cursor`]. The
    /// cursor chooses the partitions, and the limits count anew.
    pub fn resume(mut self, cursor: SearchCursor) -> Self {
        self.cursor = Some(cursor);
        self
    }

    /// Applies a condition that a broker cannot test, such as a field of a value with a schema.
    /// `refine` gets the hits of each response, and returns those to keep, in the same order. Only
    /// these count as hits.
    pub fn refine<F, R>(mut self, refine: F) -> Self
    where
        F: Fn(Vec<Record>) -> R + Send + Sync + 'static,
        R: Future<Output = Vec<Record>> + Send + 'static,
    {
        self.refinement = Some(Refinement(Arc::new(move |hits| refine(hits).boxed())));
        self
    }

    /// Checks the options, and looks up the topic and its offsets.
    pub async fn start(self) -> Result<Search, AdminError> {
        self.look_up().await
    }

    fn look_up(self) -> BoxFuture<'static, Result<Search, AdminError>> {
        Box::pin(async move {
            let topic = TopicName::new(&self.topic).map_err(ConfigError::from)?;
            self.filter.check().map_err(ConfigError::from)?;
            let operation = format!("search topic {topic}");
            let described = self.describe(&operation).await;
            let (topic_id, count) = described.map_err(|error| error.about_topic(&self.topic))?;
            if let Some(other) = self.cursor.as_ref().and_then(|cursor| cursor.topic)
                && other != topic_id
            {
                let message = format!(
                    "the cursor belongs to the topic with the id {other}, but {topic} has the id \
                     {topic_id}; search without the cursor"
                );
                return Err(AdminError::Refused {
                    operation,
                    code: ErrorCode::InvalidRequest,
                    message,
                    detail: None,
                });
            }
            let positions = self.positions(count).map_err(|partition| AdminError::Refused {
                operation,
                code: ErrorCode::UnknownPartition,
                detail: None,
                message: format!(
                    "topic {topic} has {count} partitions, there is no partition {partition}"
                ),
            })?;

            let Self { router, mut filter, isolation, refinement, limits, .. } = self;
            let start_at = self.start_at.fixed();
            let stop_before = self.stop_before.fixed();
            let times = TimeRange::new(start_at.time(), stop_before.time());
            filter.times = filter.times.intersection(times);
            let preferred = filter.key.as_ref().map(|key| partition_of_key(key, count));
            let preferred =
                preferred.and_then(|it| i32::try_from(it).ok()).map(PartitionIndex::new);
            let query = Query {
                router,
                topic,
                topic_id,
                filter,
                isolation,
                start_at,
                stop_before,
                refinement,
                transaction_wait: self.transaction_wait,
                has_waited_in_vain: AtomicBool::new(false),
                ranges: Mutex::default(),
            };
            // After a failure each partition resolves its own range, so only unavailable partitions
            // fail.
            let led: Vec<_> =
                positions.iter().copied().filter(|it| query.leader(it.0).is_some()).collect();
            drop(timeout(RESOLVE_MAX, query.resolve(&led)).await);
            Ok(Search::new(query, SearchPlan::new(positions, preferred, limits)))
        })
    }

    /// The topic's id and its number of partitions. Cached metadata might lack a new partition,
    /// and the search would wrongly count as complete.
    async fn describe(&self, operation: &str) -> Result<(TopicId, usize), AdminError> {
        let request = MetadataRequest { names: Some(vec![self.topic.clone()]), ids: Vec::new() };
        self.router
            .ask_cluster(operation, TargetBroker::Any, &request, |answer, _| {
                let topic = only(answer.topics)?;
                topic.error.map_or(Ok((topic.id, topic.partitions.len())), Err)
            })
            .await
    }

    /// The partitions to search among `count`, or else the first that does not exist.
    fn positions(
        &self,
        count: usize,
    ) -> Result<Vec<(PartitionIndex, Option<Offset>)>, PartitionIndex> {
        let existing = |(partition, end): (PartitionIndex, Option<Offset>)| {
            let exists = usize::try_from(partition.get()).is_ok_and(|index| index < count);
            if exists { Ok((partition, end)) } else { Err(partition) }
        };
        match (&self.cursor, &self.partitions) {
            (Some(cursor), _) => cursor.positions().map(existing).collect(),
            (None, Some(chosen)) => chosen.iter().map(|it| existing((*it, None))).collect(),
            (None, None) => Ok((0..i32::MAX)
                .take(count)
                .map(|index| (PartitionIndex::new(index), None))
                .collect()),
        }
    }
}
