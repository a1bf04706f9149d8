//! Checks and publishes the records of one client's requests.
//!
//! Requests with one small record share a producer. If a batch with the records of several requests
//! is refused, each request sends its record again with a producer of its own. So a request fails
//! only for its own record, and learns nothing about the others. Every other request has its
//! producer alone from the start.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, Delivered, Producer};

use super::body::Body;
use super::body_check::{CheckedBody, check_body};
use super::check::TopicRules;
use super::delivery::{BodyDelivery, ProducerUse, Publication, deliver};
use super::draft::Draft;
use super::keys::SearchTime;
use super::producers::{ProducerPool, Purpose};
use super::sample::KeySamples;
use super::schema_check::{RegistryCache, SchemaCheck};
use super::schemas::CopyCheck;
use super::shape::LineFormat;
use super::tombstones::TombstoneRouter;
use crate::Failure;
use crate::topics::TopicLookup;

/// The largest record that shares a producer. Larger records would gain little, and could fill the
/// producer's memory.
const SHARED_BYTES_MAX: usize = 16 * 1024;

/// Publishes records for one client, and waits until they are as durable as their topic requires.
#[derive(Debug, Default)]
pub struct Publisher {
    producers: ProducerPool,
    search_time: SearchTime,
    key_samples: KeySamples,
    registry: RegistryCache,
}

/// A body that has passed its checks.
#[derive(Clone, Copy)]
struct Outgoing<'a> {
    client: &'a Client,
    shape: &'a LineFormat,
    body: &'a Body,
    rules: TopicRules,
    sizes: CheckedBody,
}

impl Outgoing<'_> {
    fn purpose(&self) -> Purpose {
        Purpose::new(self.rules, self.sizes.largest_bytes)
    }
}

impl Publisher {
    /// Publishes the records of a body. After an error nothing is stored; records that fail later
    /// are listed in the result.
    pub async fn publish(
        &self,
        topics: &TopicLookup,
        shape: &LineFormat,
        body: &Body,
    ) -> Result<Publication, Failure> {
        shape.check()?;
        let client = topics.client();
        let rules = TopicRules::look_up(topics, shape).await?;
        let schemas = SchemaCheck::new(client, shape, rules).sharing(&self.registry);
        let checked = check_body(body, shape, rules, schemas).await?;
        let mut of_schemas = checked.warnings;
        of_schemas.extend(self.registry.context_warnings(client, shape).await);
        let outgoing = Outgoing { client, shape, body, rules, sizes: checked.result };
        let mut publication = match self.publish_shared(outgoing).await? {
            Some(publication) => publication,
            None => self.publish_alone(outgoing).await?,
        };
        publication.warnings.extend(of_schemas);
        Ok(publication)
    }

    /// `None` if nothing is stored, and the body needs a producer of its own.
    async fn publish_shared(&self, outgoing: Outgoing<'_>) -> Result<Option<Publication>, Failure> {
        let Some(bytes) = outgoing.sizes.single_bytes.filter(|it| *it <= SHARED_BYTES_MAX) else {
            return Ok(None);
        };
        let Some(share) = self.producers.join(outgoing.client, outgoing.purpose()).await? else {
            return Ok(None);
        };
        let delivery = self.send(share.producer(), ProducerUse::Shared, outgoing);
        let BodyDelivery { mut publication, has_refused_batch, has_send_fault } =
            share.wait_for(delivery).await?;
        if !has_send_fault {
            share.settle();
        }
        // The producer's statistics include the records of other requests.
        let totals = &mut publication.totals;
        totals.batches = totals.records;
        totals.sent_bytes = totals.records * bytes as u64;
        Ok((!has_refused_batch).then_some(publication))
    }

    async fn publish_alone(&self, outgoing: Outgoing<'_>) -> Result<Publication, Failure> {
        let producer = self.producers.take(outgoing.client, outgoing.purpose()).await?;
        let publication = self.send(&producer, ProducerUse::Alone, outgoing).await?.publication;
        if publication.failed.is_empty() {
            self.producers.keep(outgoing.purpose(), producer);
        }
        Ok(publication)
    }

    fn send<'a>(
        &'a self,
        producer: &'a Producer,
        producer_use: ProducerUse,
        Outgoing { client, shape, body, rules, .. }: Outgoing<'a>,
    ) -> BoxFuture<'a, Result<BodyDelivery, Failure>> {
        Box::pin(async move {
            let copy_check =
                CopyCheck::new(client, shape, rules).sharing(&self.search_time, &self.key_samples);
            let router = TombstoneRouter::new(client, shape, rules);
            let parts = body.parts(shape)?;
            Ok(deliver(producer, producer_use, shape, body, parts, copy_check, router).await)
        })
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
        let producer = self.producers.take(client, purpose).await?;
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
        self.producers.keep(purpose, producer);
        Ok(delivered)
    }
}
