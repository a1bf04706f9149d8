//! Samples the live keys of a compacted topic, to learn how its producers encode and place them.
//!
//! A sample is read in the background and shared by a client's requests, so that a slow topic does
//! not slow a service. A key counts as live unless the sample also has a later tombstone for it.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_client::{AdminError, Client, ErrorCode, RecordFilter, TopicId};
use thalweg_protocol::murmur2::partition_for_key;
use thalweg_registry_client::{KEY_SCHEMA_HEADER, Registry, SchemaId, schema_id};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::clock::Started;
use crate::read::{Direction, Positions, ReadRequest, Reason, RecordPage, page};
use crate::sorting::sort_by_key;
use crate::{Failure, FailureKind};

/// The number of records from each end of the topic.
const RECORDS: usize = 100;
const READ_TIME_MAX: Duration = Duration::from_secs(5);
/// A denial comes at once, whereas a permitted search may wait for other searches.
const DENIAL_WAIT_MAX: Duration = Duration::from_secs(1);

const AGE_MAX: Duration = Duration::from_secs(50);
/// Each new attempt without the right to read is a denial in the audit log.
const DENIAL_AGE_MAX: Duration = Duration::from_secs(100_000);

const TOO_SLOW: &str = "reading a sample takes too long";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Framing {
    Plain,
    Header,
    Id(SchemaId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct KeyEncoding {
    framing: Framing,
    /// A 64-bit integer may resemble any schema id.
    may_be_integer: bool,
}

impl KeyEncoding {
    /// `has_schema` says that a schema is known to have encoded the key.
    pub(super) fn of(key: &[u8], has_header: bool, has_schema: bool) -> Self {
        let id = schema_id(key).filter(|id| !id.is_unlikely());
        let is_text = key.iter().all(|byte| (b' '..=b'~').contains(byte));
        Self {
            framing: if has_header {
                Framing::Header
            } else {
                id.map_or(Framing::Plain, Framing::Id)
            },
            may_be_integer: key.len() == size_of::<i64>() && !is_text && !has_header && !has_schema,
        }
    }

    pub(super) fn shows_schema(self) -> bool {
        self.framing != Framing::Plain && !self.may_be_integer
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct KeySample {
    encodings: HashSet<KeyEncoding>,
    /// Whether a key is in another partition than our partitioner gives it.
    pub(super) has_misplaced_key: bool,
    /// Whether the topic has records that were not read.
    pub(super) is_partial: bool,
}

impl KeySample {
    pub(super) fn has_only(&self, new: KeyEncoding) -> bool {
        self.encodings.iter().all(|stored| stored.framing == new.framing)
            || (new.may_be_integer && self.encodings.iter().all(|stored| stored.may_be_integer))
    }

    async fn read(client: &Client, topic: &SampledTopic) -> Result<Self, Failure> {
        if let Ok(Err(error)) = timeout(DENIAL_WAIT_MAX, try_search(client, &topic.name)).await
            && error.code() == Some(ErrorCode::NotAuthorized)
        {
            return Err(error.into());
        }
        let request = ReadRequest::new(&topic.name);
        let oldest = page(client, &request, Direction::Newer, None, RECORDS).await?;
        let mut is_partial = has_gap(&oldest);
        let mut records = oldest.records;
        if let Some(starts) = &oldest.next {
            let newest = page(client, &request, Direction::Older, None, RECORDS).await?;
            is_partial |= has_gap(&newest);
            is_partial |= newest.next.as_ref().is_some_and(|ends| has_offsets(starts, ends));
            records.extend(newest.records);
        }
        sort_by_key(&mut records, |record| record.offset);
        let mut seen = HashSet::new();
        let mut live = Self { is_partial, ..Self::default() };
        let mut deleted = live.clone();
        for record in records.iter().rev() {
            let Some(key) = record.key.as_deref() else { continue };
            if seen.insert((record.partition, key)) {
                let sample = if record.value.is_some() { &mut live } else { &mut deleted };
                let has_header = record.headers.last(KEY_SCHEMA_HEADER).flatten().is_some();
                sample.encodings.insert(KeyEncoding::of(key, has_header, false));
                sample.has_misplaced_key |=
                    partition_for_key(key, topic.partitions) != record.partition;
            }
        }
        // Without a live key, only the deleted keys show how the unread keys are stored.
        Ok(if is_partial && live.encodings.is_empty() { deleted } else { live })
    }
}

/// Tests the right to read. Brokers report a denied fetch as a problem of its client, but not a
/// denied search.
async fn try_search(client: &Client, topic: &str) -> Result<(), AdminError> {
    let mut search = client.search(topic, RecordFilter::new()).hits_max(1).start().await?;
    search.next().await.transpose().map(drop)
}

fn has_gap(read: &RecordPage) -> bool {
    read.gaps.iter().any(|gap| gap.reason != Reason::Deleted)
}

/// Whether a partition has offsets between the two cursors.
fn has_offsets(starts: &Positions, ends: &Positions) -> bool {
    starts.0.iter().any(|(partition, start)| ends.0.get(partition).is_some_and(|end| start < end))
}

/// A topic that was replaced or has grown gets another sample.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SampledTopic {
    pub(super) name: String,
    pub(super) id: TopicId,
    pub(super) partitions: i32,
}

#[derive(Clone, Debug)]
pub(super) struct Sampling {
    started: Started,
    outcome: watch::Receiver<Result<KeySample, (FailureKind, String)>>,
}

impl Sampling {
    fn start(client: Client, topic: SampledTopic) -> Self {
        let (sender, outcome) =
            watch::channel(Err((FailureKind::Unavailable, TOO_SLOW.to_owned())));
        tokio::spawn(async move {
            if let Ok(read) = timeout(READ_TIME_MAX, KeySample::read(&client, &topic)).await {
                drop(sender.send(read.map_err(|failure| (failure.kind(), failure.into_text()))));
            }
        });
        Self { started: Started::now(), outcome }
    }

    fn is_denied(&self) -> bool {
        matches!(*self.outcome.borrow(), Err((FailureKind::Refused(ErrorCode::NotAuthorized), _)))
    }

    /// `wait_max` counts from the start of the reading, so later requests do not wait again.
    pub(super) async fn finish(mut self, wait_max: Duration) -> Result<KeySample, String> {
        let left = wait_max.saturating_sub(self.started.elapsed());
        if !left.is_zero() {
            let _ = timeout(left, self.outcome.changed()).await;
        }
        let outcome = self.outcome.borrow().clone();
        outcome.map_err(|(_, cause)| cause)
    }
}

/// The recent samples of one client.
#[derive(Clone, Debug, Default)]
pub(super) struct KeySamples {
    samples: Arc<Mutex<HashMap<SampledTopic, Sampling>>>,
    subjects: Arc<Mutex<KeySubjects>>,
}

/// For each topic, when the registry was asked, and whether it may have a subject for the keys.
type KeySubjects = HashMap<String, (Started, bool)>;

impl KeySamples {
    /// Whether the cluster's registry lists `TOPIC-key`, or the lookup fails. This needs no right
    /// to read. A late result counts only for later requests, so that a busy moment causes no
    /// warning about plain keys.
    pub(super) async fn may_have_key_subject(
        &self,
        client: &Client,
        topic: &str,
        wait_max: Duration,
    ) -> bool {
        let known = self.recent_subjects().get(topic).copied();
        if let Some((_, may_exist)) = known {
            return may_exist;
        }
        let registry = Registry::of_cluster(client.admin());
        let shared = self.clone();
        let name = topic.to_owned();
        let lookup = tokio::spawn(async move {
            let may_exist = registry.may_have_key_subject(&name).await;
            shared.recent_subjects().insert(name, (Started::now(), may_exist));
        });
        drop(timeout(wait_max, lookup).await);
        self.recent_subjects().entry(topic.to_owned()).or_insert_with(|| (Started::now(), false)).1
    }

    fn recent_subjects(&self) -> MutexGuard<'_, KeySubjects> {
        let mut subjects = self.subjects.lock().unwrap_or_else(PoisonError::into_inner);
        subjects.retain(|_, (asked, _)| asked.elapsed() < AGE_MAX);
        subjects
    }

    /// An old denial stands only if the sample `is_optional`.
    pub(super) fn get(&self, client: &Client, topic: &SampledTopic, is_optional: bool) -> Sampling {
        let is_current = |known: &Sampling, keeps_denial: bool| {
            let age_max = if keeps_denial && known.is_denied() { DENIAL_AGE_MAX } else { AGE_MAX };
            known.started.elapsed() < age_max
        };
        let mut samples = self.samples.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = samples.get(topic).filter(|known| is_current(known, is_optional)) {
            return known.clone();
        }
        samples.retain(|_, known| is_current(known, true));
        let sampling = Sampling::start(client.clone(), topic.clone());
        samples.insert(topic.clone(), sampling.clone());
        sampling
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn eight_bytes_show_a_schema_only_beside_other_keys() {
        let stored = |key: &[u8]| KeyEncoding::of(key, false, false);
        let sample =
            KeySample { encodings: [stored(b"\0\0\0\0\x07abc")].into(), ..KeySample::default() };
        assert!(sample.has_only(stored(&1_i64.to_be_bytes())));
        assert!(sample.has_only(stored(&1_700_000_000_000_i64.to_be_bytes())));
        assert!(sample.has_only(stored(b"\0\0\0\0\x07a")));
        assert!(!sample.has_only(stored(br#"{"id":1}"#)));
        assert!(!sample.has_only(KeyEncoding::of(b"\0\0\0\0\x08abc", false, true)));
        assert!(!sample.has_only(KeyEncoding::of(b"abc", true, false)));
    }
}
