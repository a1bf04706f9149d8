//! The task of one queue: passes events to its state machine, and starts its effects.
//!
//! The `QueueWorkerTask` here is the broker's task, and not a client that receives records. The
//! effects are responses, reads of the log, calls to the shard that saves the queue's state, and
//! appends of dead letters.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use thalweg_cluster::{ImagePart, ImageWatch, MetadataIndex};
use thalweg_config::GroupSettings;
use thalweg_groups::QueueReply;
use thalweg_partition::CommitWatcher;
use thalweg_protocol::native::{ApiError, QueueLostLocks};
use thalweg_protocol::{ErrorCode, Offset, TopicPartition};
use thalweg_queues::{
    Chunk, Delivery, Memory, Queue, QueueContext, QueueEffect, QueueLimits, QueueMemberId,
    QueuePartitionId, Request, RequestId, Response,
};
use thalweg_runtime::Monotonic;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::invariants::Violation;
use tokio::sync::{mpsc, oneshot};

use super::effects::{Executor, QueueOptions};
use super::logs::LedLogs;
use super::lost_locks::LostLocks;
use super::reports;

/// The most messages between two steps.
const MESSAGES_AT_ONCE: usize = 1_024;

type Reply = oneshot::Sender<Result<Response, ApiError>>;

#[derive(Debug)]
pub(super) enum QueueWorkerMessage {
    Request(RequestId, Request, Reply),
    Wake(Vec<TopicPartition>),
    EndWait(RequestId),
    Abandon(RequestId),
    Unsent(Vec<(TopicPartition, Delivery)>),
    LoseSession(QueueMemberId),
}

/// The result of an effect.
enum Done {
    Call(Result<QueueReply, ApiError>),
    Read(QueuePartitionId, Result<Chunk, ApiError>),
    Find(QueuePartitionId, Result<Option<Offset>, ApiError>),
    Letters(QueuePartitionId, Result<(), ApiError>),
}

/// The state that the tasks of all queues share.
#[derive(Debug)]
pub(super) struct Workers {
    /// By the name of their queue.
    pub(super) running: Mutex<HashMap<String, mpsc::Sender<QueueWorkerMessage>>>,
    executor: Executor,
    memory: Arc<Memory>,
    lost_locks: Mutex<LostLocks>,
}

impl Workers {
    pub(super) fn new(executor: Executor) -> Self {
        let limit = executor.options().config.memory_limit;
        let bytes_max = limit.and_then(|limit| usize::try_from(limit.bytes() / 8).ok());
        let memory = Memory::new(bytes_max.unwrap_or(usize::MAX).min(Memory::BYTES_DEFAULT));
        Self { running: Mutex::default(), executor, memory, lost_locks: Mutex::default() }
    }

    pub(super) fn lost_locks(&self, group: String) -> Option<QueueLostLocks> {
        self.lost_locks.locked().of(group, self.executor.options().clock.now())
    }

    fn watch(&self, group: &str, partitions: Vec<TopicPartition>) -> Watched {
        let QueueOptions { table, watches, .. } = self.executor.options();
        let logs = CommitWatcher::new(
            partitions
                .iter()
                .filter_map(|topic_partition| table.get(*topic_partition).ok())
                .collect(),
        );
        let topics =
            partitions.iter().map(|topic_partition| ImagePart::Topic(topic_partition.topic));
        let metadata = watches.watch(topics.chain([ImagePart::GroupSettings(group.into())]));
        Watched { partitions, logs, metadata }
    }
}

/// The partitions of a queue, and its registrations for changes.
struct Watched {
    partitions: Vec<TopicPartition>,
    logs: CommitWatcher,
    metadata: ImageWatch,
}

pub(super) struct QueueWorkerTask {
    workers: Arc<Workers>,
    group: String,
    queue: Queue,
    settings: Arc<GroupSettings>,
    /// The index of the metadata from which the settings were taken.
    settings_index: Option<MetadataIndex>,
    replies: HashMap<RequestId, Reply>,
    effects: FuturesUnordered<BoxFuture<'static, Done>>,
    watched: Watched,
    log_limiter: LogRateLimiter,
}

impl QueueWorkerTask {
    pub(super) fn spawn(
        workers: &Arc<Workers>,
        group: String,
        messages: mpsc::Receiver<QueueWorkerMessage>,
    ) {
        let options = workers.executor.options();
        let seed = uuid::Uuid::new_v4().as_u64_pair().1;
        let worker = Self {
            workers: Arc::clone(workers),
            queue: Queue::with_memory(group.clone(), seed, Arc::clone(&workers.memory)),
            watched: workers.watch(&group, Vec::new()),
            group,
            settings: Arc::default(),
            settings_index: None,
            replies: HashMap::new(),
            effects: FuturesUnordered::new(),
            log_limiter: LogRateLimiter::default(),
        };
        options.tasks.spawn("queue", &options.data, worker.run(messages));
    }

    /// After a violation, the waiting requests fail, and the next request starts a task that opens
    /// the saved state.
    async fn run(mut self, mut inbox: mpsc::Receiver<QueueWorkerMessage>) {
        let mut messages = Vec::new();
        let mut done = Vec::new();
        let mut pause = Duration::ZERO;
        loop {
            tokio::select! {
                biased;
                _ = inbox.recv_many(&mut messages, MESSAGES_AT_ONCE) => {}
                Some(result) = self.effects.next() => done.push(result),
                () = self.watched.logs.changed() => {}
                () = self.watched.metadata.changed() => {}
                () = tokio::time::sleep(pause) => {}
            }
            while let Some(Some(result)) = self.effects.next().now_or_never() {
                done.push(result);
            }
            match self.step(&mut messages, &mut done) {
                Ok(Some(next)) => pause = next,
                Ok(None) => {
                    // Requests are sent under this lock, so none arrives between check and removal.
                    let mut running = self.workers.running.locked();
                    if inbox.is_empty() {
                        running.remove(&self.group);
                        return;
                    }
                }
                Err(violation) => {
                    tracing::error!(
                        queue = self.group,
                        "a queue drops its state: {violation}; report this bug with the broker's log"
                    );
                    return;
                }
            }
        }
    }

    /// Returns the time until the next step; `None` if the queue is idle.
    fn step(
        &mut self,
        messages: &mut Vec<QueueWorkerMessage>,
        done: &mut Vec<Done>,
    ) -> Result<Option<Duration>, Violation> {
        let workers = Arc::clone(&self.workers);
        let options = workers.executor.options();
        // Both times are read first, so that the image is at least as new.
        let now = options.clock.now();
        let confirmed = options.lease.confirmed();
        let image = options.metadata.image();
        if self.settings_index != Some(image.index()) {
            let settings = GroupSettings::of(image.group_configs().of(&self.group));
            if self.settings_index.is_some() && settings.lock_duration > self.settings.lock_duration
            {
                workers.lost_locks.locked().restart(&self.group, now);
            }
            self.settings = Arc::new(settings);
            self.settings_index = Some(image.index());
        }
        let settings = Arc::clone(&self.settings);
        let window_min = options.config.groups.share_window_min as usize;
        let context = QueueContext {
            now,
            wall: options.clock.wall(),
            settings: &settings,
            // A single broker sends no heartbeats, and no other broker changes its metadata.
            settings_confirmed: if image.brokers().len() == 1 { Some(now) } else { confirmed },
            lends_members: image.brokers().len() > 1,
            limits: QueueLimits { window_min, ..QueueLimits::DEFAULT },
            logs: &LedLogs {
                table: &options.table,
                image: &image,
                isolation: settings.isolation(),
            },
        };
        done.drain(..).for_each(|result| self.complete(result, &context));
        messages.drain(..).for_each(|message| self.take(message, &context));
        for effect in self.queue.step(&context)? {
            self.start(effect);
        }
        let tally = self.queue.take_tally();
        reports::warn(&self.log_limiter, &self.group, &tally, options, &context);
        reports::count(&self.group, &tally, &workers.lost_locks, options, context.now);
        // A log or the image may have changed before the registration, so look again at once.
        let pause = |next: Monotonic| next.since(context.now);
        let next = self.queue.next_step(&context).map(pause);
        Ok(if self.watch() { next.map(|_| Duration::ZERO) } else { next })
    }

    fn take(&mut self, message: QueueWorkerMessage, context: &QueueContext<'_>) {
        match message {
            QueueWorkerMessage::Request(id, request, reply) => {
                self.replies.insert(id, reply);
                self.queue.request(id, request, context);
            }
            QueueWorkerMessage::Wake(partitions) => self.queue.wake(&partitions, context),
            QueueWorkerMessage::EndWait(id) => self.queue.end_wait(id),
            QueueWorkerMessage::Abandon(id) => {
                self.replies.remove(&id);
                self.queue.abandon(id);
            }
            QueueWorkerMessage::Unsent(deliveries) => {
                for (topic_partition, delivery) in deliveries {
                    self.queue.on_unsent(topic_partition, &delivery);
                }
            }
            QueueWorkerMessage::LoseSession(member) => self.queue.lose_session(&member, context),
        }
    }

    fn complete(&mut self, result: Done, context: &QueueContext<'_>) {
        match result {
            Done::Call(reply) => self.queue.on_reply(reply, context),
            Done::Read(id, chunk) => {
                if let Err(error) = &chunk
                    && error.code == ErrorCode::StorageOffline
                    && self.log_limiter.is_new("reads", context.now)
                {
                    tracing::warn!(queue = self.group, %error, "cannot read records of a queue; retrying");
                }
                self.queue.on_read(id, chunk, context);
            }
            Done::Find(id, found) => self.queue.on_found(id, found),
            Done::Letters(id, written) => {
                if let Err(error) = &written {
                    self.workers.executor.options().metrics.queues.letter_failures.increment(1);
                    if self.log_limiter.is_new("letters", context.now) {
                        tracing::warn!(queue = self.group, %error, "cannot write dead letters; their records hold back their keys; retrying");
                    }
                }
                self.queue.on_letters(id, written.is_ok(), context);
            }
        }
    }

    fn start(&mut self, effect: QueueEffect) {
        let workers = || Arc::clone(&self.workers);
        self.effects.push(match effect {
            QueueEffect::Respond(id, response) => {
                // Sending fails if the client has just gone. Its locks expire then.
                return drop(self.replies.remove(&id).map(|reply| reply.send(response)));
            }
            QueueEffect::Call(call) => {
                let workers = workers();
                Box::pin(async move { Done::Call(workers.executor.call(call).await) })
            }
            QueueEffect::Read(id, read) => {
                let workers = workers();
                Box::pin(async move { Done::Read(id, workers.executor.read(id, read).await) })
            }
            QueueEffect::Find(id, time) => {
                let workers = workers();
                Box::pin(async move { Done::Find(id, workers.executor.find(id, time).await) })
            }
            QueueEffect::AppendLetters(id, topic, letters) => {
                let workers = workers();
                let group = self.group.clone();
                Box::pin(async move {
                    Done::Letters(
                        id,
                        workers
                            .executor
                            .append_letters(group, id.topic_partition, &topic, letters)
                            .await,
                    )
                })
            }
        });
    }

    /// Registers for changes of the queue's partitions. Returns whether the set of partitions has
    /// changed.
    fn watch(&mut self) -> bool {
        if self.queue.partitions().eq(self.watched.partitions.iter().copied()) {
            return false;
        }
        self.watched = self.workers.watch(&self.group, self.queue.partitions().collect());
        true
    }
}
