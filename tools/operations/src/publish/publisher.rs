//! Lends a producer to each request that publishes.
//!
//! A request has its producer alone, so that its records never share a refused batch with those of
//! another request. Producers are used again, because each needs an id from the controller and
//! leaves state in every partition that it writes to.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_client::{Client, Delivered, Producer, TopicId};

use super::body::Body;
use super::body_check::check_body;
use super::check::TopicRules;
use super::delivery::{Publication, deliver};
use super::draft::Draft;
use super::keys::SearchTime;
use super::sample::KeySamples;
use super::schema_check::{SchemaCheck, SubjectCache};
use super::schemas::CopyCheck;
use super::shape::LineFormat;
use super::tombstones::TombstoneRouter;
use crate::Failure;

/// The most idle producers. Beyond that, the producer that was idle longest is dropped.
const IDLE_MAX: usize = 64;

/// The size of a batch unless a record needs more.
const BATCH_BYTES: usize = 1024 * 1024;

/// The memory of a producer, in addition to one batch.
const MEMORY_BYTES: usize = 16 * 1024 * 1024;

/// Longer than an election, and shorter than the time after which a silent HTTP connection is
/// closed.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// The time in which another replica takes over from a leader whose disk is full.
const HANDOVER_MAX: Duration = Duration::from_secs(2);

/// Publishes records for one client, and waits until they are as durable as their topic requires.
#[derive(Debug, Default)]
pub struct Publisher {
    idle: Mutex<VecDeque<(Purpose, Producer)>>,
    search_time: SearchTime,
    key_samples: KeySamples,
    subjects: SubjectCache,
}

/// The requests that a producer suits. A producer remembers its topic, so a topic that was replaced
/// or has grown gets another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Purpose {
    topic: TopicId,
    partitions: usize,
    batch_bytes: usize,
    is_replicated: bool,
}

impl Purpose {
    fn new(rules: TopicRules, largest_bytes: usize) -> Self {
        let batch_bytes = largest_bytes.next_power_of_two().max(BATCH_BYTES);
        let TopicRules { id: topic, partitions, is_replicated, .. } = rules;
        Self { topic, partitions, batch_bytes, is_replicated }
    }
}

impl Publisher {
    /// Publishes the records of a body. After an error nothing is stored; records that fail later
    /// are listed in the result.
    pub async fn publish(
        &self,
        client: &Client,
        shape: &LineFormat,
        body: &Body,
    ) -> Result<Publication, Failure> {
        shape.check()?;
        let rules = TopicRules::fetch(client, shape).await?;
        let schemas = SchemaCheck::new(client, shape, rules).sharing(&self.subjects);
        let checked = check_body(body, shape, rules, schemas).await?;
        let purpose = Purpose::new(rules, checked.result);
        let mut of_schemas = checked.warnings;
        of_schemas.extend(shape.encoders.context_warnings(client, &shape.topic).await);
        let producer = self.take(client, purpose).await?;
        let copy_check =
            CopyCheck::new(client, shape, rules).sharing(&self.search_time, &self.key_samples);
        let router = TombstoneRouter::new(client, shape, rules);
        let parts = body.parts(shape)?;
        let mut publication = deliver(&producer, shape, body, parts, copy_check, router).await;
        publication.warnings.extend(of_schemas);
        if publication.failed.is_empty() {
            self.keep(purpose, producer);
        }
        Ok(publication)
    }

    /// Publishes one record. Of a tombstone for several partitions, returns the last copy.
    pub async fn publish_one(
        &self,
        client: &Client,
        topic: &str,
        partition: Option<i32>,
        draft: &Draft<'_>,
    ) -> Result<Delivered, Failure> {
        let shape = LineFormat { partition, ..LineFormat::new(topic) };
        let rules = TopicRules::fetch(client, &shape).await?;
        let purpose = Purpose::new(rules, rules.check(&shape, draft)?);
        let producer = self.take(client, purpose).await?;
        let mut router = TombstoneRouter::new(client, &shape, rules);
        let mut partitions = BTreeSet::new();
        if let Some(key) = router.key_of(draft) {
            partitions = router.partitions(key).await?;
        }
        let last = partitions.pop_last();
        for partition in partitions {
            producer.send(shape.record(draft, Some(partition))).await?.await?;
        }
        let delivered = producer.send(shape.record(draft, last)).await?.await?;
        self.keep(purpose, producer);
        Ok(delivered)
    }

    async fn take(&self, client: &Client, purpose: Purpose) -> Result<Producer, Failure> {
        if let Some(producer) = self.take_idle(purpose) {
            return Ok(producer);
        }
        let builder = client
            .producer()
            // A cancelled request must neither hold memory nor race with its repetition.
            .discard_on_drop()
            .batch_bytes(purpose.batch_bytes)
            .memory_bytes_max(MEMORY_BYTES + purpose.batch_bytes)
            .delivery_timeout(DELIVERY_TIMEOUT)
            .storage_full_timeout(if purpose.is_replicated { HANDOVER_MAX } else { Duration::ZERO })
            .send_timeout(DELIVERY_TIMEOUT);
        Ok(builder.build().await?)
    }

    fn take_idle(&self, purpose: Purpose) -> Option<Producer> {
        let mut idle = self.idle();
        let index = idle.iter().rposition(|(suits, _)| *suits == purpose)?;
        idle.remove(index).map(|(_, producer)| producer)
    }

    fn keep(&self, purpose: Purpose, producer: Producer) {
        let mut idle = self.idle();
        if idle.len() >= IDLE_MAX {
            idle.pop_front();
        }
        idle.push_back((purpose, producer));
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<(Purpose, Producer)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
