//! Executes the I/O that the state machine of a queue asks for: reads of the log or the object
//! store, calls to the coordinator's shard that saves the queue's state, and appends of dead
//! letters.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{Heartbeats, ImageWatches, MetadataHandle};
use thalweg_config::{BrokerConfig, GroupSettings};
use thalweg_groups::{QueueCall, QueueReply};
use thalweg_metrics::CoordinatorMetrics;
use thalweg_partition::{Fetched, OffsetQuery, PartitionTable, ReadFrom};
use thalweg_protocol::batch::UNCOMPRESSED_BYTES_MAX;
use thalweg_protocol::native::ApiError;
use thalweg_protocol::{
    AbortedTransaction, BrokerId, ErrorCode, Isolation, Offset, TimestampMs, TopicName,
    TopicPartition,
};
use thalweg_queues::{Chunk, Letter, Letters, QueuePartitionId, Read, ReadBatches};
use thalweg_runtime::{Clock, ReadPool, Tasks};
use thalweg_tiering::{Cache, CacheUser};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::logs::{QueueRead, api_error, batches_of, read_for_queue};
use crate::coordinator::{Calls, CoordinatorError, ShardCall, ShardReply};
use crate::tiering::remote_reads;

/// The time for one attempt of a call.
const CALL_MAX: Duration = Duration::from_secs(5);

/// The time for which a read waits for the store. The load continues, while the queue partition
/// reads local records.
const LOAD_WAIT: Duration = Duration::from_millis(100);

/// The size up to which any thread of the pool decompresses a batch. Larger batches take turns.
const SMALL_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The batches that a read has found.
struct Undecoded {
    batches: ReadBatches,
    aborted: Vec<AbortedTransaction>,
}

impl Undecoded {
    /// Decodes the records from `from` on, or gives the batches back if they are large or damaged.
    fn decode_small(self, from: Offset) -> Result<Chunk, Self> {
        let small = Chunk::decode(from, self.batches.clone(), &self.aborted, SMALL_BYTES_MAX);
        small.map_err(|_| self)
    }
}

/// The state of a read after its first turn in the pool.
enum Begun {
    Decoded(Result<Chunk, Undecoded>),
    Remote(Fetched),
}

/// The parts of the broker that queues use.
#[derive(Debug)]
pub struct QueueOptions {
    pub config: Arc<BrokerConfig>,
    pub table: Arc<PartitionTable>,
    /// The store with its cache; `None` without `tiering.url`.
    pub cache: Option<Cache>,
    pub reads: ReadPool,
    pub metadata: MetadataHandle,
    pub watches: Arc<ImageWatches>,
    /// Knows when the metadata was last current.
    pub lease: Arc<Heartbeats>,
    pub clock: Arc<dyn Clock>,
    /// Runs the tasks of the queues.
    pub data: Handle,
    pub tasks: Tasks,
    pub metrics: Arc<CoordinatorMetrics>,
}

#[derive(Debug)]
pub(super) struct Executor {
    options: QueueOptions,
    calls: Calls,
    large_batch: Semaphore,
}

impl Executor {
    pub(super) const fn new(options: QueueOptions, calls: Calls) -> Self {
        Self { options, calls, large_batch: Semaphore::const_new(1) }
    }

    pub(super) const fn options(&self) -> &QueueOptions {
        &self.options
    }

    pub(super) async fn call(&self, call: QueueCall) -> Result<QueueReply, ApiError> {
        let group = call.group.clone();
        match self.calls.call_shard_of(&group, ShardCall::Queue { call }, CALL_MAX).await {
            Some(Ok(ShardReply::Queue(reply))) => Ok(reply),
            Some(other) => Err(refusal(other)),
            None => Err(ApiError::new(ErrorCode::NotCoordinator, "the shard has another leader")),
        }
    }

    pub(super) async fn read(&self, id: QueuePartitionId, read: Read) -> Result<Chunk, ApiError> {
        let table = Arc::clone(&self.options.table);
        let from = read.from;
        let read = move || {
            read_for_queue(&table, id, read).map(|read| match read {
                QueueRead::Local(batches, aborted) => {
                    Begun::Decoded(Undecoded { batches, aborted }.decode_small(from))
                }
                QueueRead::Remote(fetched) => Begun::Remote(fetched),
            })
        };
        let small = match self.options.reads.run(read).await? {
            Begun::Decoded(small) => small,
            Begun::Remote(fetched) => {
                let loaded = self.load(id.topic_partition, fetched).await?;
                self.options.reads.run(move || loaded.decode_small(from)).await
            }
        };
        let Undecoded { batches, aborted } = match small {
            Ok(chunk) => return Ok(chunk),
            Err(undecoded) => undecoded,
        };
        let _turn = self.large_batch.acquire().await;
        let decode = move || Chunk::decode(from, batches, &aborted, UNCOMPRESSED_BYTES_MAX);
        self.options.reads.run(decode).await.map_err(|error| {
            let message =
                format!("partition {}: the batch at offset {from}: {error}", id.topic_partition);
            ApiError::new(ErrorCode::Corrupt, message)
        })
    }

    /// Fails with `TimedOut` while the load from the store is under way.
    async fn load(
        &self,
        topic_partition: TopicPartition,
        mut fetched: Fetched,
    ) -> Result<Undecoded, ApiError> {
        let cache = self.options.cache.as_ref();
        let failed = |error| api_error(&error);
        let partition = self.options.table.get(topic_partition).map_err(failed)?;
        let fill = remote_reads::fill_waiting(cache, &partition, &mut fetched, CacheUser::Queue);
        let loading = |_| ApiError::new(ErrorCode::TimedOut, "the records are being loaded");
        timeout(LOAD_WAIT, fill).await.map_err(loading)?.map_err(failed)?;
        let (batches, aborted) = batches_of(&partition, fetched).map_err(failed)?;
        Ok(Undecoded { batches, aborted })
    }

    /// The offset of the first record with this time or a later one.
    pub(super) async fn find(
        &self,
        id: QueuePartitionId,
        time: TimestampMs,
    ) -> Result<Option<Offset>, ApiError> {
        let table = Arc::clone(&self.options.table);
        let failed = |error| api_error(&error);
        let query = OffsetQuery::AtOrAfter(time);
        let isolation = Isolation::ReadUncommitted;
        let find = move || {
            table.ask(id.topic_partition, |partition| {
                let local =
                    partition.find_offset(query, ReadFrom::Leader, isolation, id.leader_epoch)?;
                Ok((Arc::clone(partition), local))
            })
        };
        let (partition, local) = self.options.reads.run(find).await.map_err(failed)?;
        let cache = self.options.cache.as_ref();
        let now = Instant::now();
        let found = remote_reads::find_offset(cache, &partition, query, isolation, local, now);
        let found = found.await.map_err(failed)?;
        Ok(Some(found.offset).filter(|offset| *offset != Offset::NONE))
    }

    /// Appends letters to the partition whose number is that of their source, modulo the number of
    /// partitions.
    pub(super) async fn append_letters(
        &self,
        group: String,
        source: TopicPartition,
        topic: &TopicName,
        letters: Vec<Letter>,
    ) -> Result<(), ApiError> {
        let image = self.options.metadata.image();
        let invalid =
            |what| ApiError::new(ErrorCode::InvalidConfig, format!("topic {topic} {what}"));
        if !GroupSettings::of(image.group_configs().of(&group)).writes_letters {
            return Err(invalid(
                "takes no letters of this queue, whose creator may not write to it \
                 (errors.deadletterqueue.enable=false); name the topic with \
                 `thalweg queue alter QUEUE --dead-letter-topic TOPIC`",
            ));
        }
        let target = image
            .topic_named(topic.as_str())
            .ok_or_else(|| invalid("does not exist; create it"))?;
        if target.id == source.topic {
            return Err(invalid("is the topic of the records themselves; name another topic"));
        }
        let number = usize::try_from(source.partition.get()).unwrap_or(0);
        let entry = target.partitions.get(number % target.partitions.len().max(1));
        let entry = entry
            .filter(|it| it.leader != BrokerId::NONE)
            .ok_or_else(|| invalid("has no leader"))?;
        let topic = image.topic(source.topic).map_or_default(|it| it.public_name().to_string());
        let call = ShardCall::AppendLetters {
            target: TopicPartition::new(target.id, entry.index),
            letters: Letters { group, topic, partition: source.partition, letters },
        };
        match self.calls.call(entry.leader, call, CALL_MAX).await {
            Ok(ShardReply::Appended) => Ok(()),
            other => Err(refusal(other)),
        }
    }
}

fn refusal(reply: Result<ShardReply, CoordinatorError>) -> ApiError {
    let error = reply.err().unwrap_or(CoordinatorError::OtherAnswer);
    ApiError::new(error.code(), error.to_string())
}
