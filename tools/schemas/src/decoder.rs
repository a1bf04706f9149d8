//! Decodes keys and values, and fetches their schemas when they first occur.

use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_schema_formats::{
    Annotations, Schema, SchemaFormat, SchemaId, may_be_coincidence, schema_id, split,
};
use tokio::time::{Instant, timeout};

use crate::cache::{Cache, KeyKind};
use crate::error::DecodeError;
use crate::registry::{OptionsError, Registry, RegistryOptions};

/// The longest wait for a schema with all its references.
const FETCH_MAX: Duration = Duration::from_secs(10);

/// The most requests within the lifetime of a failure for keys of one kind that turn out to have no schema.
const WRONG_GUESSES_MAX: usize = 3;

/// The same for a search, which is incomplete if it leaves a key untried.
const SEARCH_WRONG_GUESSES_MAX: usize = 100;

/// A key or value in Confluent's framing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded {
    pub schema: SchemaId,
    /// `None` if the schema is missing or unusable.
    pub format: Option<SchemaFormat>,
    /// One line of JSON, with every digit of its numbers.
    pub json: Result<String, DecodeError>,
    /// Empty if `json` is an error.
    pub annotations: Annotations,
}

/// The key and the value of a record, each if it is in Confluent's framing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DecodedRecord {
    pub key: Option<Decoded>,
    pub value: Option<Decoded>,
}

impl DecodedRecord {
    /// A record without schemas.
    pub const NONE: Self = Self { key: None, value: None };

    pub fn key_json(&self) -> Option<&str> {
        self.key.as_ref()?.json.as_deref().ok()
    }

    pub fn value_json(&self) -> Option<&str> {
        self.value.as_ref()?.json.as_deref().ok()
    }

    /// The name of the value's type.
    pub fn value_type(&self) -> Option<&str> {
        self.value.as_ref()?.annotations.type_name.as_deref()
    }

    /// The value's error, or else the key's.
    pub fn error(&self) -> Option<&DecodeError> {
        self.value.iter().chain(&self.key).find_map(|decoded| decoded.json.as_ref().err())
    }
}

/// Turns keys and values into JSON. Clones share their cache. The default has no registry, and
/// decodes nothing.
#[derive(Clone, Default)]
pub struct Decoder {
    shared: Option<Arc<Shared>>,
    /// The hash of the topic's name, if it is known.
    topic: Option<u64>,
    is_search: bool,
}

struct Shared {
    registry: Registry,
    cache: Mutex<Cache>,
    /// Held during a fetch: the registry gets one request at a time, and readers that need the
    /// same schema cause one fetch.
    fetching: tokio::sync::Mutex<()>,
}

impl Decoder {
    /// Reads the files of the options, and blocks meanwhile. Does not contact the registry.
    pub fn new(options: &RegistryOptions) -> Result<Self, OptionsError> {
        let registry = Registry::new(options)?;
        let shared =
            Shared { registry, cache: Mutex::default(), fetching: tokio::sync::Mutex::new(()) };
        Ok(Self { shared: Some(Arc::new(shared)), ..Self::default() })
    }

    /// A clone for the records of one topic, whose keys do not suffer from the integer keys of other topics.
    #[must_use]
    pub fn for_topic(&self, topic: &str) -> Self {
        let topic = Some(BuildHasherDefault::<DefaultHasher>::new().hash_one(topic));
        Self { topic, ..self.clone() }
    }

    /// The same for a search. It tries more keys, and reports the others as [`DecodeError::NotTried`].
    #[must_use]
    pub fn for_search(&self, topic: &str) -> Self {
        Self { is_search: true, ..self.for_topic(topic) }
    }

    pub const fn has_registry(&self) -> bool {
        self.shared.is_some()
    }

    /// Decodes the key and the value of a record; see [`Self::key`] and [`Self::decode`].
    pub async fn record(&self, key: Option<&[u8]>, value: Option<&[u8]>) -> DecodedRecord {
        DecodedRecord {
            key: self.key(key.unwrap_or_default(), value).await,
            value: self.decode(value.unwrap_or_default()).await,
        }
    }

    /// Decodes a key, without decoding the value of its record.
    ///
    /// Many keys are integers, which [may resemble](may_be_coincidence) the framing. Such a
    /// key has a schema only if it fits that schema exactly, and causes only a few requests.
    pub async fn key(&self, key: &[u8], value: Option<&[u8]>) -> Option<Decoded> {
        if !may_be_coincidence(key) {
            return self.decode(key).await;
        }
        let (shared, id) = (self.shared.as_ref()?, schema_id(key)?);
        let value_schema = value.and_then(schema_id);
        let kind = KeyKind {
            topic: self.topic,
            // The ids in integer values differ from record to record.
            value_schema: value_schema.filter(|_| !value.is_some_and(may_be_coincidence)),
            magnitude: id.get().ilog2(),
        };
        let must_know = self.is_search && !id.is_unlikely();
        let guesses_max = if must_know { SEARCH_WRONG_GUESSES_MAX } else { WRONG_GUESSES_MAX };
        let is_guess = shared.cached(id).is_none();
        if is_guess && shared.cache().wrong_guesses(kind, Instant::now()) >= guesses_max {
            let (json, annotations) =
                (Err(DecodeError::NotTried { schema: id }), Annotations::default());
            return must_know.then_some(Decoded { schema: id, format: None, json, annotations });
        }
        let decoded = self.decode(key).await?;
        let Annotations { type_name, raw_fields, .. } = &decoded.annotations;
        let has_type_of_value = type_name.is_some() && value_schema == Some(id);
        let has_schema = match &decoded.json {
            Ok(_) => raw_fields.is_empty() && !has_type_of_value,
            // Without the registry, nothing shows that the key is an integer.
            Err(error) => matches!(error, DecodeError::Unavailable { .. }),
        };
        if is_guess && !has_schema {
            shared.cache().insert_wrong_guess(kind, Instant::now());
        }
        has_schema.then_some(decoded)
    }

    /// Returns `None` without a registry, and for bytes that are not in Confluent's framing. Waits
    /// for the registry only if the schema is not cached and has not just failed.
    pub async fn decode(&self, bytes: &[u8]) -> Option<Decoded> {
        let shared = self.shared.as_ref()?;
        let (id, payload) = split(bytes)?;
        // A long run of records must not keep the other tasks of the thread waiting.
        tokio::task::yield_now().await;
        let schema = shared.schema(id).await;
        let format = schema.as_deref().ok().map(Schema::format);
        let decoded = schema.and_then(|schema| {
            schema.decode(payload).map_err(|cause| DecodeError::BadPayload { schema: id, cause })
        });
        let (json, annotations) = match decoded {
            Ok((json, annotations)) => (Ok(json), annotations),
            Err(error) => (Err(error), Annotations::default()),
        };
        Some(Decoded { schema: id, format, json, annotations })
    }
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Decoder").field(&self.shared.as_ref().map(|it| &it.registry.url)).finish()
    }
}

impl Shared {
    async fn schema(&self, id: SchemaId) -> Result<Arc<Schema>, DecodeError> {
        if let Some(known) = self.cached(id) {
            return known;
        }
        // Boxed, so that the rare fetch does not enlarge the future of every record.
        timeout(FETCH_MAX, Box::pin(self.load(id))).await.unwrap_or_else(|_elapsed| {
            let cause = format!("{}: no response within {FETCH_MAX:?}", self.registry.url);
            Err(self.failed(id, DecodeError::Unavailable { cause }))
        })
    }

    async fn load(&self, id: SchemaId) -> Result<Arc<Schema>, DecodeError> {
        let _fetching = self.fetching.lock().await;
        if let Some(known) = self.cached(id) {
            return known;
        }
        let source = self.registry.fetch(id).await.map_err(|error| self.failed(id, error))?;
        let bytes = source.bytes();
        let schema = Schema::compile(source).await.map(Arc::new);
        let schema = schema
            .map_err(|cause| self.failed(id, DecodeError::BadSchema { schema: id, cause }))?;
        self.cache().insert(id, Arc::clone(&schema), bytes);
        Ok(schema)
    }

    fn cached(&self, id: SchemaId) -> Option<Result<Arc<Schema>, DecodeError>> {
        self.cache().get(id, Instant::now())
    }

    fn failed(&self, id: SchemaId, error: DecodeError) -> DecodeError {
        self.cache().insert_failure(id, error.clone(), Instant::now());
        error
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
