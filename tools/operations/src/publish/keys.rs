//! Notices a record that misses the key which it should replace or delete in a compacted topic.
//!
//! Compaction compares bytes within one partition, and keys that print alike may differ in their
//! schema id or spelling. So the key of a tombstone is looked up. A value may well have a new key,
//! so its key is looked up only if it is encoded here, and stored keys have another schema id.

use std::collections::HashSet;
use std::hash::BuildHasher;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, RecordFilter};
use thalweg_protocol::murmur2::partition_for_key;
use thalweg_schemas::{SchemaId, VersionName, schema_id};

use super::check::TopicRules;
use super::draft::Draft;
use super::shape::Shape;
use crate::Failure;
use crate::clock::Started;

/// The time that searches may take in each `PERIOD`.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The same for a service that names no key schema.
const PLAIN_WAIT_MAX: Duration = Duration::from_millis(250);
const PERIOD: Duration = Duration::from_secs(50);

/// The most keys of one input that are looked up, and that are remembered.
const LOOKUPS_MAX: usize = 20;
const SENT_MAX: usize = 100_000;

const SAMPLE_COUNT: u64 = 100;

const INCOMPLETE: &str = "a part of the topic could not be searched";
const OUT_OF_TIME: &str = "searches have failed or used up their time";
const ADVICE: &str = "copy the stored key and its partition, with key_base64 from `consume \
                      --format json`, or with \"Edit a copy\"";

/// The warning if a single record may miss the key that it should replace or delete.
pub async fn missed_key(
    client: &Client,
    shape: &Shape,
    draft: &Draft<'_>,
) -> Result<Option<String>, Failure> {
    if draft.value.is_some() && !shape.encoders.encodes_keys() {
        return Ok(None);
    }
    let rules = TopicRules::fetch(client, shape).await?;
    let Some(mut check) = KeyCheck::new(client, shape, rules) else { return Ok(None) };
    Ok(check.warning(draft, None).await)
}

/// The start of the current period, and the time that searches have taken in it.
#[derive(Clone, Debug, Default)]
pub(super) struct SearchTime(Arc<Mutex<Option<(Started, Duration)>>>);

impl SearchTime {
    /// Returns the sum of the period.
    fn add(&self, time: Duration) -> Duration {
        let mut period = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        period.take_if(|(started, _)| started.elapsed() >= PERIOD);
        let (_, sum) = period.get_or_insert_with(|| (Started::now(), Duration::ZERO));
        *sum += time;
        *sum
    }
}

#[derive(Debug)]
pub(super) struct KeyCheck {
    client: Client,
    topic: String,
    partition: Option<i32>,
    partitions: i32,
    /// The version that encodes the keys.
    version: Option<(VersionName, SchemaId)>,
    /// Whether stored keys have another schema id, or none. Unknown until they are sampled.
    has_other_ids: Option<bool>,
    /// Hashes of partition and key of the input's values, which a search may not see yet.
    sent: HashSet<u64>,
    lookups: usize,
    time: SearchTime,
    wait_max: Duration,
}

impl KeyCheck {
    /// `None` if the topic has no key that a record could replace.
    pub(super) fn new(client: &Client, shape: &Shape, rules: TopicRules) -> Option<Self> {
        rules.may_have_keys.then(|| Self {
            client: client.clone(),
            topic: shape.topic.clone(),
            partition: shape.partition,
            partitions: i32::try_from(rules.partitions).unwrap_or(i32::MAX),
            version: shape.encoders.key_version(),
            has_other_ids: None,
            sent: HashSet::new(),
            lookups: 0,
            time: SearchTime::default(),
            wait_max: WAIT_MAX,
        })
    }

    /// Shares the time with the client's other requests, so that a busy service is not slowed.
    pub(super) fn sharing(self, time: &SearchTime) -> Self {
        let wait_max = if self.version.is_some() { WAIT_MAX } else { PLAIN_WAIT_MAX };
        Self { time: time.clone(), wait_max, ..self }
    }

    /// `kept` is the partition that the record keeps from its source.
    pub(super) async fn warning(&mut self, draft: &Draft<'_>, kept: Option<i32>) -> Option<String> {
        let key = draft.key.as_deref()?;
        let by_key = || partition_for_key(key, self.partitions).get();
        let partition = kept.or(self.partition).unwrap_or_else(by_key);
        let hash = self.sent.hasher().hash_one((partition, key));
        let outcome = if draft.value.is_some() {
            if self.sent.len() < SENT_MAX {
                self.sent.insert(hash);
            }
            if self.version.is_none() || self.has_other_ids == Some(false) {
                return None;
            }
            self.check_value(key, partition).await
        } else if self.sent.contains(&hash) {
            return None;
        } else {
            self.check_tombstone(key, partition).await
        };
        outcome.unwrap_or_else(|cause| {
            Some(format!("it was not checked whether topic {} has this key: {cause}", self.topic))
        })
    }

    fn check_tombstone<'a>(
        &'a mut self,
        key: &'a [u8],
        partition: i32,
    ) -> BoxFuture<'a, Result<Option<String>, String>> {
        Box::pin(async move {
            if self.look_up(key, partition).await? {
                return Ok(None);
            }
            if self.sent.len() >= SENT_MAX {
                return Err(INCOMPLETE.to_owned());
            }
            Ok(Some(format!(
                "the tombstone deletes nothing: partition {partition} of topic {} has no value \
                 with exactly these key bytes; {ADVICE}",
                self.topic
            )))
        })
    }

    fn check_value<'a>(
        &'a mut self,
        key: &'a [u8],
        partition: i32,
    ) -> BoxFuture<'a, Result<Option<String>, String>> {
        Box::pin(async move {
            let Some((name, id)) = self.version.clone() else { return Ok(None) };
            if self.has_other_ids.is_none() {
                self.has_other_ids = Some(self.in_time(self.finds_other_id(id)).await?);
            }
            if self.has_other_ids == Some(false) || self.look_up(key, partition).await == Ok(true) {
                return Ok(None);
            }
            Ok(Some(format!(
                "topic {} is compacted, and has keys with another schema id or none, which a key \
                 of {name} does not replace; unless the key is new, {ADVICE}",
                self.topic
            )))
        })
    }

    async fn look_up(&mut self, key: &[u8], partition: i32) -> Result<bool, String> {
        if self.lookups == LOOKUPS_MAX {
            return Err(format!("only the first {LOOKUPS_MAX} keys are looked up"));
        }
        self.lookups += 1;
        self.in_time(self.has_value(key, partition)).await
    }

    async fn in_time(
        &self,
        search: impl Future<Output = Result<bool, Failure>>,
    ) -> Result<bool, String> {
        let left = self.wait_max.saturating_sub(self.time.add(Duration::ZERO));
        if left.is_zero() {
            return Err(OUT_OF_TIME.to_owned());
        }
        let started = Started::now();
        let outcome = tokio::time::timeout(left, search).await;
        // A client without the right to read must not cause a denial with each request.
        self.time.add(if matches!(outcome, Ok(Ok(_))) { started.elapsed() } else { left });
        outcome.map_err(|_| OUT_OF_TIME.to_owned())?.map_err(Failure::into_text)
    }

    /// Only the newest record counts, and only with a value: an earlier tombstone may have missed.
    async fn has_value(&self, key: &[u8], partition: i32) -> Result<bool, Failure> {
        let builder = self.client.search(&self.topic, RecordFilter::new().key(key.to_vec()));
        let mut search = builder.partitions([partition]).hits_max(1).start().await?;
        while let Some(page) = search.next().await {
            if let Some(newest) = page?.hits.first() {
                return Ok(newest.value.is_some());
            }
        }
        if search.is_complete() { Ok(false) } else { Err(Failure::failed(INCOMPLETE)) }
    }

    async fn finds_other_id(&self, id: SchemaId) -> Result<bool, Failure> {
        let builder = self.client.search(&self.topic, RecordFilter::new());
        let mut search = builder.hits_max(SAMPLE_COUNT).start().await?;
        while let Some(page) = search.next().await {
            for hit in page?.hits {
                if hit.value.is_some() && hit.key.is_some_and(|key| schema_id(&key) != Some(id)) {
                    return Ok(true);
                }
            }
        }
        let has_sample = search.is_complete() || search.progress().hits > 0;
        if has_sample { Ok(false) } else { Err(Failure::failed(INCOMPLETE)) }
    }
}
