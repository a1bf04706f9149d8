//! The schemas that were fetched, and the recent failures. Never reads a clock.
//!
//! A schema id never changes its meaning, so a schema stays until its space is needed. A failure
//! stays briefly: long enough that a topic's records do not each cause a request or a timeout.
//!
//! The cache holds 1,000 schemas with 16 MiB of text, and a failure for 10 s. With the cluster's
//! registry, each login has a cache, and an id counts for each of its topics.
//!
//! It also counts *wrong guesses*: requests for keys that seemed to begin with a schema id, but
//! were binary data such as integers. The decoder stops asking after a few.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use thalweg_schema_formats::{Schema, SchemaId, SchemaKey};
use tokio::time::Instant;

use crate::document::RecordPart;
use crate::error::DecodeError;

const SCHEMAS_MAX: usize = 1000;
/// Counts the text of the schemas.
const BYTES_MAX: usize = 16 * 1024 * 1024;
const FAILURES_MAX: usize = 1000;
const FAILURE_LIFETIME: Duration = Duration::from_secs(10);

/// A schema as a record names it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Named {
    pub(crate) schema: SchemaKey,
    /// The topic and the part of the record, if their subject decides the meaning of an id.
    pub(crate) owner: Option<(Arc<str>, RecordPart)>,
}

/// The keys that share a limit of wrong guesses, so that integer keys do not use up the guesses of
/// other keys.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct KeyKind {
    /// The topic, if the caller knows it.
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) value_schema: Option<SchemaId>,
    /// The logarithm of the id. The ids in integers are mostly far from those that a registry has
    /// assigned.
    pub(crate) magnitude: u32,
}

#[derive(Default)]
pub(crate) struct Cache {
    /// Each record looks here, and comparing a few ids is faster than hashing a topic.
    schemas: BTreeMap<Named, Arc<Schema>>,
    /// The ids with their sizes. The oldest schema is evicted first.
    order: VecDeque<(Named, usize)>,
    bytes: usize,
    /// Kept apart, so that binary values with random ids evict no schema. The key `None` stands
    /// for the whole registry.
    failures: HashMap<Option<Named>, (Instant, DecodeError)>,
    /// The expiry and the number of requests for keys that have turned out to have no schema.
    wrong_guesses: HashMap<KeyKind, (Instant, usize)>,
    /// The expiry, and whether such keys may have the schema. Subjects can be added at any time.
    key_schemas: HashMap<(KeyKind, SchemaId), (Instant, bool)>,
}

impl Cache {
    /// `None` if the registry has to be asked.
    pub(crate) fn get(&self, id: &Named, now: Instant) -> Option<Result<Arc<Schema>, DecodeError>> {
        if let Some(schema) = self.schemas.get(id) {
            return Some(Ok(Arc::clone(schema)));
        }
        let mut failures =
            [Some(id.clone()), None].into_iter().filter_map(|key| self.failures.get(&key));
        failures.find(|(expiry, _)| now < *expiry).map(|(_, error)| Err(error.clone()))
    }

    pub(crate) fn insert(&mut self, id: Named, schema: Arc<Schema>, bytes: usize) {
        if self.schemas.insert(id.clone(), schema).is_none() {
            self.order.push_back((id, bytes));
            self.bytes += bytes;
        }
        while (self.order.len() > SCHEMAS_MAX || self.bytes > BYTES_MAX)
            && let Some((oldest, bytes)) = self.order.pop_front()
        {
            self.schemas.remove(&oldest);
            self.bytes -= bytes;
        }
    }

    pub(crate) fn insert_failure(&mut self, id: Named, error: DecodeError, now: Instant) {
        if self.failures.len() >= FAILURES_MAX {
            self.failures.clear();
        }
        let key = (!matches!(error, DecodeError::Unavailable { .. })).then_some(id);
        self.failures.insert(key, (now + FAILURE_LIFETIME, error));
    }

    /// The number of wrong guesses within the lifetime of a failure.
    pub(crate) fn wrong_guesses(&self, kind: &KeyKind, now: Instant) -> usize {
        let recent = self.wrong_guesses.get(kind).filter(|(expiry, _)| now < *expiry);
        recent.map_or(0, |(_, count)| *count)
    }

    pub(crate) fn is_key_schema(&self, key: &(KeyKind, SchemaId), now: Instant) -> Option<bool> {
        self.key_schemas.get(key).filter(|(expiry, _)| now < *expiry).map(|(_, fits)| *fits)
    }

    pub(crate) fn insert_key_schema(&mut self, key: (KeyKind, SchemaId), fits: bool, now: Instant) {
        if self.key_schemas.len() >= FAILURES_MAX {
            self.key_schemas.clear();
        }
        self.key_schemas.insert(key, (now + FAILURE_LIFETIME, fits));
    }

    pub(crate) fn insert_wrong_guess(&mut self, kind: KeyKind, now: Instant) {
        self.wrong_guesses.retain(|_, (expiry, _)| now < *expiry);
        if self.wrong_guesses.len() >= FAILURES_MAX {
            self.wrong_guesses.clear();
        }
        self.wrong_guesses.entry(kind).or_insert((now + FAILURE_LIFETIME, 0)).1 += 1;
    }
}

#[cfg(test)]
mod tests {
    use thalweg_schema_formats::schema_id;

    use super::*;

    fn id(number: usize) -> Named {
        let id = schema_id(&(number as u64).to_be_bytes()[3..]).unwrap();
        Named { schema: SchemaKey::Id(id), owner: None }
    }

    #[test]
    fn oldest_schemas_are_evicted_by_count_and_size() {
        let mut cache = Cache::default();
        let now = Instant::now();
        for number in 1..=SCHEMAS_MAX + 1 {
            cache.insert(
                id(number),
                Arc::new(Schema::Json { title: None, properties: Vec::new() }),
                1,
            );
        }
        assert!(cache.get(&id(1), now).is_none() && cache.get(&id(2), now).is_some());
        cache.insert(
            id(1),
            Arc::new(Schema::Json { title: None, properties: Vec::new() }),
            BYTES_MAX - 1,
        );
        assert_eq!((cache.schemas.len(), cache.bytes), (2, BYTES_MAX));
    }

    #[test]
    fn wrong_guesses_count_for_their_topic_and_expire() {
        let mut cache = Cache::default();
        let now = Instant::now();
        let kind =
            |topic: &str| KeyKind { topic: Some(topic.into()), value_schema: None, magnitude: 0 };
        cache.insert_wrong_guess(kind("own"), now);
        cache.insert_wrong_guess(kind("own"), now);
        assert_eq!(["own", "other"].map(|topic| cache.wrong_guesses(&kind(topic), now)), [2, 0]);
        assert_eq!(cache.wrong_guesses(&kind("own"), now + FAILURE_LIFETIME), 0);
    }

    #[test]
    fn failures_expire_and_evict_no_schema() {
        let mut cache = Cache::default();
        let now = Instant::now();
        cache.insert(id(1), Arc::new(Schema::Json { title: None, properties: Vec::new() }), 1);
        for number in 2..3 * FAILURES_MAX {
            let error = DecodeError::Missing {
                schema: id(number).schema,
                cause: String::new(),
                concerns_setup: false,
            };
            cache.insert_failure(id(number), error, now);
            assert!(matches!(cache.get(&id(number), now), Some(Err(_))));
            assert!(cache.get(&id(number + 1), now).is_none());
            assert!(cache.failures.len() <= FAILURES_MAX);
        }
        cache.insert_failure(id(2), DecodeError::Unavailable { cause: String::new() }, now);
        assert!(matches!(cache.get(&id(1), now), Some(Ok(_))));
        assert!(matches!(cache.get(&id(9999), now), Some(Err(_))));
        assert!(cache.get(&id(9999), now + FAILURE_LIFETIME).is_none());
    }
}
