//! The producers of one client's requests.
//!
//! Producers are used again, because each needs an id from the controller and leaves state in every
//! partition that it writes to. A request either borrows a producer for itself, or joins the
//! producer that the requests for a topic share, so that their records form batches.

use std::collections::{HashMap, VecDeque};
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_client::{Client, Producer, TopicId};
use thalweg_safeguards::MutexExt;
use tokio::time::timeout;

use super::check::TopicRules;
use crate::Failure;

/// The most idle producers. Beyond that, the producer that was idle longest is dropped.
const IDLE_MAX: usize = 64;

/// The most shared producers. Beyond that, any of them is dropped.
const SHARED_MAX: usize = 256;

/// The size of a batch unless a record needs more.
const BATCH_BYTES: usize = 1024 * 1024;

/// The memory of a producer, in addition to one batch.
const MEMORY_BYTES: usize = 16 * 1024 * 1024;

/// Longer than an election, and shorter than the time after which a silent HTTP connection is
/// closed.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The time in which another replica takes over from a leader whose disk is full.
const HANDOVER_MAX: Duration = Duration::from_secs(2);

/// No request joins a producer in which another request has waited this long. A batch has the
/// deadline of its first record, so a later record would lose that part of its own time.
const JOINED_WAIT_MAX: Duration = Duration::from_secs(1);

/// The requests that a producer suits. A producer remembers its topic, so a topic that was replaced
/// or has grown gets another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Purpose {
    topic: TopicId,
    partitions: usize,
    batch_bytes: usize,
    is_replicated: bool,
}

impl Purpose {
    pub(super) fn new(rules: TopicRules, largest_bytes: usize) -> Self {
        let batch_bytes = largest_bytes.next_power_of_two().max(BATCH_BYTES);
        let TopicRules { id: topic, partitions, is_replicated, .. } = rules;
        Self { topic, partitions, batch_bytes, is_replicated }
    }

    async fn build(self, client: &Client) -> Result<Producer, Failure> {
        let builder = client
            .producer()
            // A cancelled request must neither hold memory nor race with its repetition.
            .discard_on_drop()
            .batch_bytes(self.batch_bytes)
            .memory_bytes_max(MEMORY_BYTES + self.batch_bytes)
            .delivery_timeout(DELIVERY_TIMEOUT)
            .storage_full_timeout(if self.is_replicated { HANDOVER_MAX } else { Duration::ZERO })
            .send_timeout(DELIVERY_TIMEOUT);
        Ok(builder.build().await?)
    }
}

#[derive(Debug, Default)]
pub(super) struct ProducerPool {
    idle: Mutex<VecDeque<(Purpose, Producer)>>,
    shared: Mutex<HashMap<Purpose, Arc<SharedProducer>>>,
}

impl ProducerPool {
    /// A producer for one request alone.
    pub(super) async fn take(
        &self,
        client: &Client,
        purpose: Purpose,
    ) -> Result<Producer, Failure> {
        match self.take_idle(purpose) {
            Some(producer) => Ok(producer),
            None => purpose.build(client).await,
        }
    }

    fn take_idle(&self, purpose: Purpose) -> Option<Producer> {
        let mut idle = self.idle.locked();
        let index = idle.iter().rposition(|(suits, _)| *suits == purpose)?;
        idle.remove(index).map(|(_, producer)| producer)
    }

    /// Takes back a producer whose records were all stored.
    pub(super) fn keep(&self, purpose: Purpose, producer: Producer) {
        let mut idle = self.idle.locked();
        if idle.len() >= IDLE_MAX {
            idle.pop_front();
        }
        idle.push_back((purpose, producer));
    }

    /// `None` while a request is overdue in the shared producer.
    pub(super) async fn join(
        &self,
        client: &Client,
        purpose: Purpose,
    ) -> Result<Option<ProducerShare<'_>>, Failure> {
        let existing = self.shared.locked().get(&purpose).cloned();
        let shared = match existing {
            Some(shared) => shared,
            None => self.share(purpose, purpose.build(client).await?),
        };
        let is_open = shared.overdue.load(Ordering::Relaxed) == 0;
        Ok(is_open.then(|| ProducerShare { pool: self, purpose, shared, is_settled: false }))
    }

    /// Returns the producer of another request, if that request was faster.
    fn share(&self, purpose: Purpose, producer: Producer) -> Arc<SharedProducer> {
        let mut all = self.shared.locked();
        if all.len() >= SHARED_MAX
            && let Some(other) = all.keys().copied().find(|other| *other != purpose)
        {
            all.remove(&other);
        }
        let new = || Arc::new(SharedProducer { producer, overdue: AtomicUsize::new(0) });
        Arc::clone(all.entry(purpose).or_insert_with(new))
    }
}

#[derive(Debug)]
struct SharedProducer {
    producer: Producer,
    /// The number of requests that have waited for more than [`JOINED_WAIT_MAX`].
    overdue: AtomicUsize,
}

/// The part of one request in a shared producer. Unless it is settled, the producer may still hold
/// a record of this request. It then leaves the pool, and is dropped with its last request.
#[derive(Debug)]
pub(super) struct ProducerShare<'a> {
    pool: &'a ProducerPool,
    purpose: Purpose,
    shared: Arc<SharedProducer>,
    is_settled: bool,
}

impl ProducerShare<'_> {
    pub(super) fn producer(&self) -> &Producer {
        &self.shared.producer
    }

    /// Waits for the delivery of the request's record.
    pub(super) async fn wait_for<T>(&self, delivery: impl Future<Output = T>) -> T {
        let mut delivery = pin!(delivery);
        if let Ok(delivered) = timeout(JOINED_WAIT_MAX, &mut delivery).await {
            return delivered;
        }
        self.shared.overdue.fetch_add(1, Ordering::Relaxed);
        let delivered = delivery.await;
        self.shared.overdue.fetch_sub(1, Ordering::Relaxed);
        delivered
    }

    /// The record was stored or refused, and the producer holds nothing of it.
    pub(super) fn settle(mut self) {
        self.is_settled = true;
    }
}

impl Drop for ProducerShare<'_> {
    fn drop(&mut self) {
        if self.is_settled {
            return;
        }
        let mut all = self.pool.shared.locked();
        if all.get(&self.purpose).is_some_and(|shared| Arc::ptr_eq(shared, &self.shared)) {
            all.remove(&self.purpose);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PURPOSE: Purpose = Purpose {
        topic: TopicId::NONE,
        partitions: 1,
        batch_bytes: BATCH_BYTES,
        is_replicated: false,
    };

    /// A producer that lived on would store the record after those of later requests.
    #[tokio::test]
    async fn producer_of_a_cancelled_request_is_dropped() {
        // No record is sent, so no broker has to answer.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let client = Client::builder().bootstrap(address.as_str()).build().unwrap();
        let pool = ProducerPool::default();
        let join = async || pool.join(&client, PURPOSE).await.unwrap().unwrap();

        let cancelled = join().await;
        let cancelled_later = join().await;
        let producer = Arc::downgrade(&cancelled.shared);
        drop(cancelled);
        let next = join().await;
        let replacement = Arc::downgrade(&next.shared);
        assert!(!replacement.ptr_eq(&producer));
        next.settle();

        drop(cancelled_later);
        assert_eq!([producer.strong_count(), replacement.strong_count()], [0, 1]);
        drop(join().await);
        assert_eq!(replacement.strong_count(), 0, "no further request is needed");
    }
}
