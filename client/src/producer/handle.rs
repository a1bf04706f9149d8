//! The handle of a producer.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use thalweg_protocol::native::{Acks, DescribeTopicsRequest};
use thalweg_protocol::{ProducerPair, TopicName};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout_at;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::accumulator::{Accumulator, Blocked};
use super::metrics::ProducerMetrics;
use super::options::ProducerOptions;
use super::receipt::{Receipt, Receipts, SendAllError, all_done};
use super::sender::{Failures, Sender, SenderCommand};
use super::stats::ProducerStats;
use crate::client::Client;
use crate::clock::{Instant, millis, now};
use crate::error::{CallError, ConfigError, DeliveryError, FlushError, SendError};
use crate::record::Record;
use crate::router::{Router, TargetBroker, UNKNOWN_TOPIC_GRACE};

/// Publishes records: in order for each partition and exactly once, despite failures.
///
/// Cheap to clone; all clones share batches and memory. After the last clone is dropped, the
/// producer delivers its remaining records in the background. The end of the runtime or the process
/// loses them, so await [`Self::close`] before `main` returns.
///
/// Records that cannot be delivered are counted in [`Self::stats`], and logged as a warning at most
/// every ten seconds.
///
/// ```no_run
/// # async fn example(client: thalweg_client::Client) -> Result<(), Box<dyn std::error::Error>> {
/// use thalweg_client::Record;
///
/// let producer = client.producer().build().await?;
/// for line in ["one", "two", "three"] {
///     // Waits only while the memory limit is reached. The receipt may be dropped.
///     drop(producer.send(Record::to("events").value(line)).await?);
/// }
/// producer.flush().await?; // now all three are stored, or the error says how many are not
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Producer {
    shared: Arc<Shared>,
}

struct Shared {
    router: Arc<Router>,
    options: ProducerOptions,
    accumulator: Arc<Accumulator>,
    failures: Arc<Failures>,
    commands: mpsc::Sender<SenderCommand>,
    /// Tells the sender's task when the last handle is dropped.
    _stop: DropGuard,
}

/// The capacity of the command queue.
const COMMANDS_MAX: usize = 16;

impl Producer {
    pub(crate) fn start(client: &Client, options: ProducerOptions) -> Self {
        let router = client.router().clone();
        let accumulator = Arc::new(Accumulator::new(&options));
        let failures = Arc::new(Failures::default());
        let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
        let stop = CancellationToken::new();
        let sender = Sender::new(
            router.clone(),
            options.clone(),
            accumulator.clone(),
            failures.clone(),
            receiver,
            stop.clone(),
        );
        tokio::spawn(sender.run());
        Self {
            shared: Arc::new(Shared {
                router,
                options,
                accumulator,
                failures,
                commands,
                _stop: stop.drop_guard(),
            }),
        }
    }

    /// Makes all later batches belong to the transaction of `pair`. No batch may be unresolved.
    pub(crate) async fn begin_transaction(&self, pair: ProducerPair) {
        let (reply, done) = oneshot::channel();
        // The sender's task ends only after this handle.
        if self.shared.commands.send(SenderCommand::BeginTransaction(pair, reply)).await.is_ok() {
            let _ = done.await;
        }
    }

    /// Appends a record to a batch. Waits only while the memory limit is reached, and for the
    /// topic's metadata the first time. The receipt resolves to the record's offset.
    ///
    /// Records of one partition are stored in the order of these calls.
    pub async fn send(&self, record: Record<'_>) -> Result<Receipt, SendError> {
        match self.shared.accumulator.try_append(&record)? {
            Ok(receipt) => Ok(receipt),
            Err(_) => self.shared.send_slowly(&record).await,
        }
    }

    /// Appends many records in order, like repeated calls of [`Self::send`] but faster: consecutive
    /// records for one partition share one lock. Records of concurrent callers may be stored in
    /// between.
    ///
    /// An error has the index of the first record that was not accepted, and the receipts of the
    /// records before it, which will be delivered.
    // Boxed: with the iterator's type in the future, the compiler cannot prove that a task is
    // `Send` if a closure borrows the records.
    pub fn send_all<'a, 'r: 'a>(
        &'a self,
        records: impl IntoIterator<Item = Record<'r>, IntoIter: Send + 'a>,
    ) -> Pin<Box<dyn Future<Output = Result<Receipts, SendAllError>> + Send + 'a>> {
        let mut records = records.into_iter();
        Box::pin(async move {
            let mut receipts = Receipts::default();
            match self.shared.append_all(&mut records, &mut receipts).await {
                Ok(()) => Ok(receipts),
                Err(error) => Err(SendAllError::new(receipts, error)),
            }
        })
    }

    /// Appends a record without waiting. `None` means that the record was not accepted and
    /// [`Self::send`] would wait, so call that next. Only `send` looks a new topic up.
    pub fn try_send(&self, record: &Record<'_>) -> Result<Option<Receipt>, SendError> {
        Ok(self.shared.accumulator.try_append(record)?.ok())
    }

    /// Statistics of the producer: deliveries, retries, batches in flight. Cheap: reads a few
    /// counters.
    ///
    /// ```no_run
    /// # async fn example(producer: thalweg_client::Producer) {
    /// let stats = producer.stats();
    /// println!("{} records stored, {} retries", stats.records, stats.retries);
    /// # }
    /// ```
    pub fn stats(&self) -> ProducerStats {
        self.shared.accumulator.counters.read(self.memory_bytes())
    }

    /// A handle from which another task can read [the statistics](Self::stats), also after the
    /// producer has ended.
    pub fn metrics(&self) -> ProducerMetrics {
        ProducerMetrics::new(&self.shared.router.options().client_name, &self.shared.accumulator)
    }

    /// The error of the latest failed attempt to deliver a batch, even if a later attempt
    /// succeeded. Useful to report when records wait for unusually long.
    pub fn last_error(&self) -> Option<DeliveryError> {
        self.shared.accumulator.counters.last_error()
    }

    /// The size of the buffered records, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.shared.accumulator.memory.used()
    }

    /// Sends all buffered records and waits until every earlier record was delivered or has failed,
    /// at most until the delivery timeout.
    ///
    /// Returns the failures since the last flush, whether or not their receipts were awaited.
    /// Clones share these failures, and only one flush reports each. Tasks that flush at the same
    /// time learn the fate of their own records from the receipts.
    pub async fn flush(&self) -> Result<(), FlushError> {
        self.shared.flush().await
    }

    /// Refuses further records, also from clones, and waits as [`Self::flush`] does.
    pub async fn close(self) -> Result<(), FlushError> {
        self.shared.accumulator.close();
        self.shared.flush().await
    }
}

impl Shared {
    async fn append_all(
        &self,
        records: &mut (dyn Iterator<Item = Record<'_>> + Send),
        receipts: &mut Receipts,
    ) -> Result<(), SendError> {
        while let Some(waiting) = self.accumulator.try_append_all(records, receipts)? {
            let receipt = self.send_slowly(&waiting).await?;
            receipts.add(&receipt.outcome, receipt.delta);
        }
        Ok(())
    }

    async fn flush(&self) -> Result<(), FlushError> {
        let (reply, outcomes) = oneshot::channel();
        if self.commands.send(SenderCommand::Flush(reply)).await.is_ok()
            && let Ok(outcomes) = outcomes.await
        {
            all_done(outcomes).await;
        } else {
            // The sender's task has ended with its runtime. A transaction must not commit then.
            self.failures.add(0, &SendError::Closed);
        }
        self.failures.take().map_or(Ok(()), Err)
    }

    /// Waits for the topic or for memory. Boxed, to keep the future of the common case small.
    fn send_slowly<'a>(
        &'a self,
        record: &'a Record<'_>,
    ) -> BoxFuture<'a, Result<Receipt, SendError>> {
        Box::pin(async move {
            let started_at = now();
            let deadline = started_at + self.options.send_timeout;
            loop {
                match self.accumulator.try_append(record)? {
                    Ok(receipt) => return Ok(receipt),
                    Err(Blocked::TopicUnknown) => {
                        self.find_topic(record, started_at, deadline).await?;
                    }
                    Err(Blocked::MemoryFull) => {
                        let wake = || self.accumulator.wake.notify_one();
                        let attempt = || match self.accumulator.try_append(record) {
                            Ok(Err(Blocked::MemoryFull)) => None,
                            other => Some(other),
                        };
                        let waiting = self.accumulator.memory.wait_for(deadline, wake, attempt);
                        match waiting.await {
                            Some(Ok(Ok(receipt))) => return Ok(receipt),
                            Some(Ok(Err(_))) => {}
                            Some(Err(error)) => return Err(error),
                            None => return Err(self.memory_full(started_at)),
                        }
                    }
                }
            }
        })
    }

    fn memory_full(&self, started_at: Instant) -> SendError {
        SendError::MemoryFull {
            waited_ms: u64::from(millis(now() - started_at)),
            memory_bytes_max: self.accumulator.memory.bytes_max(),
        }
    }

    /// Looks up the record's topic.
    async fn find_topic(
        &self,
        record: &Record<'_>,
        started_at: Instant,
        deadline: Instant,
    ) -> Result<(), SendError> {
        let name = TopicName::new(record.topic).map_err(ConfigError::from)?;
        let no_metadata = |last| SendError::NoMetadata {
            topic: name.to_string(),
            waited_ms: u64::from(millis(now() - started_at)),
            last,
        };
        let mut found =
            self.router.topic(&name, deadline, UNKNOWN_TOPIC_GRACE).await.map_err(no_metadata)?;
        let is_beyond = |count: usize| {
            let wanted = record.partition.map(|wanted| usize::try_from(wanted.get()));
            wanted.is_some_and(|wanted| wanted.is_ok_and(|wanted| wanted >= count))
        };
        // The cached metadata may lack recently added partitions.
        if found.as_ref().is_some_and(|topic| is_beyond(topic.partitions.len())) {
            let seen = self.router.image().version;
            self.router.refresh(seen).await.map_err(no_metadata)?;
            found = self.router.image().topics.get(&name).cloned();
        }
        let Some(topic) = found else {
            return Err(SendError::UnknownTopic { topic: name.to_string() });
        };
        let partitions = topic.partitions.len();
        if let Some(partition) = record.partition
            && (partition.get() < 0 || is_beyond(partitions))
        {
            return Err(SendError::UnknownPartition {
                topic: name.to_string(),
                partition,
                partitions,
            });
        }
        if partitions == 0 {
            return Err(no_metadata(CallError::NoLeader));
        }
        // Without responses, refusals cannot show the limit. In a transaction they come too late,
        // because the parts of a refused batch would need a new epoch.
        let needs_limit = self.options.acks == Acks::None || self.options.is_transactional();
        let batch_bytes_max =
            if needs_limit { self.batch_bytes_max(&name, deadline).await } else { None };
        self.accumulator.update_topic(&topic);
        if let Some(bytes) = batch_bytes_max {
            self.accumulator.limit_batches(&name, bytes);
        }
        Ok(())
    }

    /// The largest batch that the topic's settings allow; `None` if no broker responds in time.
    async fn batch_bytes_max(&self, name: &TopicName, deadline: Instant) -> Option<usize> {
        let request = DescribeTopicsRequest { names: Some(vec![name.to_string()]) };
        let operation = format!("get the settings of topic {name}");
        let described =
            self.router.ask_cluster(&operation, TargetBroker::Any, &request, |answer, _| {
                Ok(answer.topics)
            });
        let topics = timeout_at(deadline, described).await.ok()?.ok()?;
        let settings = topics.iter().flat_map(|topic| &topic.configs);
        let limits = settings.filter(|setting| {
            ["max.message.bytes", "segment.bytes"].contains(&setting.key.as_str())
        });
        limits.filter_map(|setting| setting.value.parse().ok()).min()
    }
}

impl fmt::Debug for Producer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Producer")
            .field("options", &self.shared.options)
            .field("memory_bytes", &self.memory_bytes())
            .finish_non_exhaustive()
    }
}
