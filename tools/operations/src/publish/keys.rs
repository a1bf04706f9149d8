//! Notices a record that misses the key which it should replace or delete in a compacted topic.
//!
//! Compaction compares bytes within one partition, and keys that print alike may differ in their
//! schema id or spelling. So each key is compared with a sample of the topic's keys, and the key
//! of a tombstone is also looked up. Where keys may have schemas, an incomplete sample is named.
//! Warnings have a limited time. The lookups for a refusal have none, but are made only where the
//! sample or a named partition gives cause.

use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{Client, RecordFilter};
use thalweg_protocol::murmur2::partition_for_key;
use thalweg_registry_client::KEY_SCHEMA_HEADER;

use super::check::TopicRules;
use super::draft::Draft;
use super::sample::{KeyEncoding, KeySample, KeySamples, SampledTopic};
use super::shape::LineFormat;
use super::tombstones::TombstoneRouter;
use crate::clock::Started;
use crate::remedy::PUBLISH_ANYWAY;
use crate::{Failure, FailureKind, values};

/// The time that searches may take in each `PERIOD`, and the wait for a sample.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The same for a service that names no key schema.
const PLAIN_WAIT_MAX: Duration = Duration::from_millis(250);
const PERIOD: Duration = Duration::from_secs(50);

/// The most keys of one input that are looked up, and that are remembered.
const LOOKUPS_MAX: usize = 20;
const SENT_MAX: usize = 100_000;

const INCOMPLETE: &str = "a part of the topic could not be searched";
const OUT_OF_TIME: &str = "searches have failed or used up their time";
const OTHER_ENCODING: &str = "in another encoding (schema id, schema header, or none)";
const OTHER_PARTITION: &str = "in other partitions than this partitioner (murmur2) gives them";
const ADVICE: &str = "copy the stored key and its partition, with key_base64 from `consume \
                      --format json`, or with \"Edit a copy\"";
const MOVE_ADVICE: &str = "send a tombstone for the key first, which reaches all its partitions, \
                           or name its partition";

/// The warning if a single record may miss the key that it should replace or delete.
pub async fn missed_key(
    client: &Client,
    shape: &LineFormat,
    draft: &Draft<'_>,
) -> Result<Option<String>, Failure> {
    let rules = TopicRules::fetch(client, shape).await?;
    let Some(mut check) = KeyCheck::new(client, shape, rules) else { return Ok(None) };
    let missed = check.tombstone_warning(draft, None).await?;
    let sample_warning = check.sample_warning(draft, None).await;
    Ok(missed
        .into_iter()
        .chain(sample_warning)
        .reduce(|first, second| format!("{first}; also, {second}")))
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

/// The warnings that an input has had.
#[derive(Debug, Default)]
struct NamedWarnings {
    sample: bool,
    partial_sample: bool,
    tombstone: bool,
}

/// For each partition that has a record of a key, whether the newest record has a value.
type KeyStates = BTreeMap<i32, bool>;

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts about an input")]
pub(super) struct KeyCheck {
    client: Client,
    topic: SampledTopic,
    partition: Option<i32>,
    routes_tombstones: bool,
    is_confirmed: bool,
    /// Finds keys in other partitions. `None` for a single partition, and after a failure.
    finder: Option<TombstoneRouter>,
    encodes_keys: bool,
    /// The header with the key's schema, if the options give it to every record.
    common_header: Option<String>,
    samples: KeySamples,
    /// Taken at the first key.
    sample: Option<Result<KeySample, String>>,
    /// Asked only if the sample is incomplete.
    may_have_key_subject: bool,
    named: NamedWarnings,
    /// Hashes of partition and key of the input's values, which a search may not see yet.
    sent: HashSet<u64>,
    /// Hashes of the keys of the input's tombstones, likewise.
    erased: HashSet<u64>,
    lookups: usize,
    time: SearchTime,
    /// A service that names no key schema waits only briefly, and is not told with each value
    /// that the sample is missing, unless the keys may have schemas.
    is_plain_service: bool,
}

impl KeyCheck {
    /// `None` if the topic has no key that a record could replace.
    pub(super) fn new(client: &Client, shape: &LineFormat, rules: TopicRules) -> Option<Self> {
        rules.may_have_keys.then(|| Self {
            client: client.clone(),
            topic: SampledTopic {
                name: shape.topic.clone(),
                id: rules.id,
                partitions: i32::try_from(rules.partitions).unwrap_or(i32::MAX),
            },
            partition: shape.partition,
            routes_tombstones: rules.routes_tombstones(shape),
            is_confirmed: shape.is_confirmed,
            finder: (rules.partitions > 1).then(|| TombstoneRouter::new(client, shape, rules)),
            encodes_keys: shape.encoders.encodes_keys(),
            common_header: shape
                .headers
                .iter()
                .find_map(|(name, value)| (name == KEY_SCHEMA_HEADER).then(|| value.clone())),
            samples: KeySamples::default(),
            sample: None,
            may_have_key_subject: false,
            named: NamedWarnings::default(),
            sent: HashSet::new(),
            erased: HashSet::new(),
            lookups: 0,
            time: SearchTime::default(),
            is_plain_service: false,
        })
    }

    /// Shares both with the client's other requests, so that a busy service is not slowed.
    pub(super) fn sharing(self, time: &SearchTime, samples: &KeySamples) -> Self {
        let is_plain_service = !self.encodes_keys;
        Self { time: time.clone(), samples: samples.clone(), is_plain_service, ..self }
    }

    const fn wait_max(&self) -> Duration {
        if self.is_plain_service { PLAIN_WAIT_MAX } else { WAIT_MAX }
    }

    fn take_sample(&mut self, is_optional: bool) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let wait_max = self.wait_max();
            let sampling = self.samples.get(&self.client, &self.topic, is_optional);
            let sample = sampling.finish(wait_max).await;
            let is_complete = sample.as_ref().is_ok_and(|sample| !sample.is_partial);
            if !is_complete && !self.encodes_keys {
                self.may_have_key_subject = self
                    .samples
                    .may_have_key_subject(&self.client, &self.topic.name, wait_max)
                    .await;
            }
            self.sample = Some(sample);
        })
    }

    fn encoding(&self, key: &[u8], draft: &Draft<'_>) -> KeyEncoding {
        let has_header = self.common_header.is_some() || draft.header(KEY_SCHEMA_HEADER).is_some();
        KeyEncoding::of(key, has_header, self.has_schema(draft))
    }

    const fn has_schema(&self, draft: &Draft<'_>) -> bool {
        self.encodes_keys || draft.meanings.key.is_some()
    }

    /// The hash under which `sent` has a value of this key.
    fn sent_hash(&self, key: &[u8], partition: i32) -> u64 {
        self.sent.hasher().hash_one((partition, key))
    }

    fn partition_of(&self, key: &[u8], kept: Option<i32>) -> i32 {
        let by_key = || partition_for_key(key, self.topic.partitions).get();
        kept.or(self.partition).unwrap_or_else(by_key)
    }

    /// Fails if the record would leave a value of its key behind. `kept` is the partition that the
    /// record keeps from its source.
    pub(super) async fn refuse_miss(
        &mut self,
        draft: &Draft<'_>,
        kept: Option<i32>,
    ) -> Result<(), Failure> {
        let Some(key) = draft.key.as_deref() else { return Ok(()) };
        if self.sample.is_none() {
            self.take_sample(draft.value.is_some() && self.is_plain_service).await;
        }
        let sample = self.sample.as_ref().and_then(|sample| sample.as_ref().ok());
        let sample = sample.filter(|_| !self.is_confirmed);
        if draft.value.is_some() {
            let is_placed_by_key = kept.or(self.partition).is_none();
            if is_placed_by_key && sample.is_some_and(|sample| sample.has_misplaced_key) {
                Box::pin(self.refuse_second_value(key)).await?;
            }
            return Ok(());
        }
        let is_foreign = sample.is_some_and(|it| !it.has_only(self.encoding(key, draft)));
        let partition = self.partition_of(key, kept);
        let hash = self.erased.hasher().hash_one(key);
        if !self.erased.contains(&hash) && !self.sent.contains(&self.sent_hash(key, partition)) {
            if self.partition.is_some()
                && let Some(states) = Box::pin(self.states_if_elsewhere(key)).await
            {
                self.missed(&states, partition, false)?;
            }
            if is_foreign {
                Box::pin(self.refuse_idle_tombstone(key)).await?;
            }
        }
        if self.erased.len() < SENT_MAX {
            self.erased.insert(hash);
        }
        Ok(())
    }

    async fn refuse_second_value(&mut self, key: &[u8]) -> Result<(), Failure> {
        if self.erased.contains(&self.erased.hasher().hash_one(key)) {
            return Ok(());
        }
        let own = self.partition_of(key, None);
        let states = self.states_if_elsewhere(key).await.unwrap_or_default();
        let missed = states.into_iter().filter(|(other, is_live)| *is_live && *other != own);
        let missed: Vec<_> = missed.map(|(other, _)| (self.topic.name.as_str(), other)).collect();
        if missed.is_empty() {
            return Ok(());
        }
        let cause = format!(
            "the record goes to partition {own}, so compaction would keep the old value of its key \
             in {} for ever",
            values::partitions(missed)
        );
        let failure = Failure::new(FailureKind::Conflict, cause);
        Err(failure.with_hint(MOVE_ADVICE).with_hint(PUBLISH_ANYWAY))
    }

    /// For a topic that has keys in another encoding than the tombstone's.
    async fn refuse_idle_tombstone(&self, key: &[u8]) -> Result<(), Failure> {
        let effect = match self.states(key).await {
            Ok(states) if states.values().any(|is_live| *is_live) => return Ok(()),
            Ok(_) => "the tombstone deletes nothing".to_owned(),
            Err(failure) => format!("the tombstone may delete nothing ({})", failure.into_text()),
        };
        let cause = format!("{effect}, and topic {} has keys {OTHER_ENCODING}", self.topic.name);
        Err(Failure::new(FailureKind::Conflict, cause).with_hint(ADVICE).with_hint(PUBLISH_ANYWAY))
    }

    /// `None` if the key has had no value in another partition than its record gets, or if that
    /// cannot be found out.
    async fn states_if_elsewhere(&mut self, key: &[u8]) -> Option<KeyStates> {
        let found = self.finder.as_mut()?.is_elsewhere(key).await;
        self.finder.take_if(|_| found.is_err());
        if found.ok()? { self.states(key).await.ok() } else { None }
    }

    /// Warns once.
    pub(super) async fn sample_warning(
        &mut self,
        draft: &Draft<'_>,
        kept: Option<i32>,
    ) -> Option<String> {
        let key = draft.key.as_deref().filter(|_| !self.named.sample)?;
        let is_optional = draft.value.is_some() && self.is_plain_service;
        if self.sample.is_none() {
            self.take_sample(is_optional).await;
        }
        let encoding = self.encoding(key, draft);
        let may_use_schemas =
            self.has_schema(draft) || encoding.shows_schema() || self.may_have_key_subject;
        let topic = &self.topic.name;
        let warning = match self.sample.as_ref()? {
            Ok(sample) => {
                let is_placed_by_key = draft.value.is_some() && kept.or(self.partition).is_none();
                let is_misplaced = sample.has_misplaced_key && is_placed_by_key;
                let which = match (sample.has_only(encoding), is_misplaced) {
                    // The key of a tombstone is looked up in the whole partition.
                    (true, false)
                        if sample.is_partial && may_use_schemas && draft.value.is_some() =>
                    {
                        return self.partial_warning();
                    }
                    (true, false) => return None,
                    (true, true) => OTHER_PARTITION.to_owned(),
                    (false, false) => OTHER_ENCODING.to_owned(),
                    (false, true) => format!("{OTHER_ENCODING}, and keys {OTHER_PARTITION}"),
                };
                format!(
                    "topic {topic} is compacted, and has keys {which}, which this record does not \
                     replace or delete; to reach such a key, {ADVICE}"
                )
            }
            Err(_) if (is_optional && !may_use_schemas) || self.named.tombstone => return None,
            Err(cause) => {
                format!("it was not checked how topic {topic} stores its keys: {cause}")
            }
        };
        self.named.sample = true;
        Some(warning)
    }

    /// Warns once. Later keys are still compared with the sample.
    fn partial_warning(&mut self) -> Option<String> {
        if self.named.partial_sample {
            return None;
        }
        self.named.partial_sample = true;
        Some(format!(
            "only the oldest and newest keys of the compacted topic {} were checked; the others \
             may be {OTHER_ENCODING}, which this record would not replace",
            self.topic.name
        ))
    }

    /// Warns once, and then looks up no more keys. Fails if the user has named a partition that
    /// lacks the key, while another partition has it.
    pub(super) async fn tombstone_warning(
        &mut self,
        draft: &Draft<'_>,
        kept: Option<i32>,
    ) -> Result<Option<String>, Failure> {
        let Some(key) = draft.key.as_deref() else { return Ok(None) };
        let partition = self.partition_of(key, kept);
        let hash = self.sent_hash(key, partition);
        if draft.value.is_some() && self.sent.len() < SENT_MAX {
            self.sent.insert(hash);
        }
        if draft.value.is_some() || self.named.tombstone || self.sent.contains(&hash) {
            return Ok(None);
        }
        let is_routed = self.routes_tombstones && kept.is_none();
        let warning = match self.look_up(key).await {
            Ok(states) => self.missed(&states, partition, is_routed)?,
            Err(_) if is_routed => None,
            Err(cause) => Some(format!(
                "it was not checked whether topic {} has this key: {cause}",
                self.topic.name
            )),
        };
        self.named.tombstone = warning.is_some();
        Ok(warning)
    }

    /// Judges a tombstone for `partition`. If it `is_routed`, it reaches the other partitions, too.
    fn missed(
        &self,
        states: &KeyStates,
        partition: i32,
        is_routed: bool,
    ) -> Result<Option<String>, Failure> {
        let topic = &self.topic.name;
        let is_reached = |other: i32| is_routed || other == partition;
        let deletes = states.iter().any(|(other, is_live)| *is_live && is_reached(*other));
        let missed = states.iter().filter(|(other, is_live)| **is_live && !is_reached(**other));
        let missed: Vec<_> = missed.map(|(other, _)| (topic.as_str(), *other)).collect();
        if !missed.is_empty() {
            let text = format!(
                "the tombstone for partition {partition} misses the key in {}; without a \
                 partition, it reaches all of them",
                values::partitions(missed)
            );
            let is_mistake = !deletes && self.partition.is_some();
            return if is_mistake {
                Err(Failure::new(FailureKind::Conflict, text))
            } else {
                Ok(Some(text))
            };
        }
        let place = if is_routed {
            format!("topic {topic}")
        } else {
            format!("partition {partition} of topic {topic}")
        };
        let cause = if deletes {
            return Ok(None);
        } else if states.keys().any(|other| is_reached(*other)) {
            format!("exactly these key bytes are deleted already in {place}")
        } else {
            format!("{place} has no value with exactly these key bytes; {ADVICE}")
        };
        Ok(Some(format!("the tombstone deletes nothing: {cause}")))
    }

    fn look_up<'a>(&'a mut self, key: &'a [u8]) -> BoxFuture<'a, Result<KeyStates, String>> {
        Box::pin(async move {
            if self.lookups == LOOKUPS_MAX {
                return Err(format!("only the first {LOOKUPS_MAX} keys are looked up"));
            }
            if self.sent.len() >= SENT_MAX {
                return Err(INCOMPLETE.to_owned());
            }
            self.lookups += 1;
            self.in_time(self.states(key)).await
        })
    }

    async fn in_time(
        &self,
        search: impl Future<Output = Result<KeyStates, Failure>>,
    ) -> Result<KeyStates, String> {
        let left = self.wait_max().saturating_sub(self.time.add(Duration::ZERO));
        if left.is_zero() {
            return Err(OUT_OF_TIME.to_owned());
        }
        let started = Started::now();
        let outcome = tokio::time::timeout(left, search).await;
        // A client without the right to read must not cause a denial with each request.
        self.time.add(if matches!(outcome, Ok(Ok(_))) { started.elapsed() } else { left });
        outcome.map_err(|_| OUT_OF_TIME.to_owned())?.map_err(Failure::into_text)
    }

    async fn states(&self, key: &[u8]) -> Result<KeyStates, Failure> {
        let builder = self.client.search(&self.topic.name, RecordFilter::new().key(key.to_vec()));
        let mut search = builder.hits_max(u64::MAX).bytes_max(u64::MAX).start().await?;
        let mut states = KeyStates::new();
        while let Some(page) = search.next().await {
            let page = page?;
            if let Some(newest) = page.hits.first() {
                states.entry(page.partition.get()).or_insert(newest.value.is_some());
            }
        }
        if search.is_complete() { Ok(states) } else { Err(Failure::failed(INCOMPLETE)) }
    }
}
