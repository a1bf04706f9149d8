//! Searches a topic for the records to erase, and keeps only what identifies them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use thalweg_client::{Client, Isolation, Offset, PartitionIndex, RecordRef};

use crate::find::{FindProgress, FindRequest, FindSummary, Finder, Hit, SearchKey};
use crate::read::selection::borrowed;
use crate::{Failure, Fingerprint};

/// The sample of keys reads the oldest records, which may be in the store.
const SAMPLE_TIME_MAX: Duration = Duration::from_mins(1);

/// The result of the search in one topic.
#[derive(Default)]
pub(super) struct TopicMatches {
    pub(super) partitions: BTreeMap<PartitionIndex, PartitionMatches>,
    /// `None` for positions.
    pub(super) summary: Option<FindSummary>,
    /// Whether it is unknown if the keys have a schema.
    pub(super) has_failed_sample: bool,
}

/// The hits in one partition.
#[derive(Debug, Default)]
pub(super) struct PartitionMatches {
    /// The offset of each hit, with the fingerprint of its content.
    pub(super) records: BTreeMap<Offset, Fingerprint>,
    /// The stored keys of the hits, if the search has no other condition than whole keys.
    pub(super) keys: BTreeMap<Bytes, KeyHistory>,
    /// The number of hits that have more than a key.
    pub(super) values: u64,
}

/// The records of a key in one partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyHistory {
    /// Whether the newest record has nothing but the key.
    ends_with_tombstone: bool,
    has_value: bool,
}

/// Collects the hits of all topics, to point out conditions that may be misspelt.
#[derive(Default)]
pub(super) struct MatchTally {
    has_hits: bool,
    /// The stored keys. A key with a schema may have several.
    keys: BTreeSet<Bytes>,
}

impl MatchTally {
    pub(super) fn add(&mut self, found: &TopicMatches) {
        self.has_hits |= !found.partitions.is_empty();
        self.keys.extend(found.partitions.values().flat_map(|it| it.keys.keys().cloned()));
    }

    pub(super) fn hint(&self, conditions: &FindRequest) -> Option<String> {
        let found = self.keys.len();
        let fact = match &conditions.key {
            _ if !self.has_hits => "no record matches".to_owned(),
            Some(SearchKey::AnyOf(listed))
                if conditions.has_only_keys() && found < listed.len() =>
            {
                format!("the search has found at most {found} of the {} keys", listed.len())
            }
            _ => return None,
        };
        Some(format!("{fact}; unless you repeat an erasure, look for typos and stray spaces"))
    }
}

impl KeyHistory {
    /// A stored tombstone may be aborted. A needless one would keep the key for longer.
    pub(super) const fn needs_tombstone(self, may_have_transactions: bool) -> bool {
        !self.ends_with_tombstone || (self.has_value && may_have_transactions)
    }
}

impl PartitionMatches {
    /// The hits of a partition arrive newest first.
    fn add(&mut self, record: &RecordRef<'_>, keeps_keys: bool) {
        self.records.insert(record.offset, fingerprint(record));
        let has_value = record.value.is_some() || !record.headers.is_empty();
        self.values += u64::from(has_value);
        if let Some(key) = record.key.filter(|_| keeps_keys) {
            let newest = KeyHistory { ends_with_tombstone: !has_value, has_value };
            self.keys.entry(Bytes::copy_from_slice(key)).or_insert(newest).has_value |= has_value;
        }
    }
}

pub(super) fn fingerprint(record: &RecordRef<'_>) -> Fingerprint {
    let headers: Vec<_> = record.headers.iter().map(|header| (header.key, header.value)).collect();
    Fingerprint::of(&(record.timestamp.get(), record.key, record.value, headers))
}

/// Searches all records, also those of open and aborted transactions.
pub(super) async fn search(
    client: &Client,
    topic: &str,
    conditions: &FindRequest,
    on_progress: &(dyn Fn(&str, FindProgress) + Sync),
) -> Result<TopicMatches, Failure> {
    let request = FindRequest {
        topic: topic.to_owned(),
        hits_max: u64::MAX,
        bytes_max: u64::MAX,
        resume: None,
        isolation: Isolation::ReadUncommitted,
        with_groups: false,
        ..conditions.clone()
    };
    let mut finder = Finder::start_with_sample_time(client, &request, SAMPLE_TIME_MAX).await?;
    let mut found = BTreeMap::<_, PartitionMatches>::new();
    while let Some(hits) = finder.next().await? {
        for Hit { record, .. } in &hits {
            let matches = found.entry(record.partition).or_default();
            matches.add(&borrowed(record), request.has_only_keys());
        }
        on_progress(topic, finder.progress());
    }
    Ok(TopicMatches {
        partitions: found,
        summary: Some(finder.summary()),
        has_failed_sample: finder.has_failed_sample(),
    })
}
