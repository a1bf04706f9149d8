//! Decodes keys and values to JSON, and fetches their schemas when they first occur.
//!
//! A record names a schema in a header, or by Confluent's *framing*: a zero byte and a four-byte id
//! before the payload. A schema with its references must arrive within 10 s. References are also
//! followed to soft-deleted versions.
//!
//! A 64-bit integer from 16,777,216 on resembles the framing. So decoding a key of eight bytes, or
//! with an id of at least that number, is a *guess*: the key counts as binary, without a warning,
//! unless it fits its schema exactly. With the cluster's registry, the same holds for values,
//! except in a search, and the schema of such a key also needs a subject that suits its topic.
//!
//! After three wrong guesses, the registry is not asked about similar keys of that topic for ten
//! seconds. A search allows 100 wrong guesses; beyond them it is incomplete, and says so.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_protocol::batch::HeadersRef;
use thalweg_schema_formats::{
    Annotations, Form, KEY_SCHEMA_HEADER, Schema, SchemaFormat, SchemaId, SchemaKey,
    SchemaWithReferences, VALUE_SCHEMA_HEADER, may_be_coincidence, schema_id, split, split_header,
};
use tokio::time::{Instant, timeout};

use crate::cache::{Cache, KeyKind, Named};
use crate::document::RecordPart;
use crate::error::{DecodeError, RegistryError};
use crate::registry::{BoxFuture, ClusterClient, Registry};
use crate::remote::{OptionsError, RegistryOptions};

/// The longest wait for a schema with all its references.
const FETCH_MAX: Duration = Duration::from_secs(10);

/// The most wrong guesses about similar keys that may cause a request within ten seconds.
const WRONG_GUESSES_MAX: usize = 3;

/// The same for a search, which is incomplete if it leaves a key untried.
const SEARCH_WRONG_GUESSES_MAX: usize = 100;

/// The size of a payload and its JSON up to which decoding takes only microseconds.
const SMALL_BYTES_MAX: usize = 8 * 1024;

/// The parts of a record that are worth decoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodedParts {
    pub key: bool,
    pub value: bool,
}

impl Default for DecodedParts {
    fn default() -> Self {
        Self { key: true, value: true }
    }
}

/// A key or value that names a schema, in Confluent's framing or in a header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded {
    pub schema: SchemaKey,
    /// `None` if the schema is missing or unusable.
    pub format: Option<SchemaFormat>,
    /// One line of JSON, with every digit of its numbers.
    pub json: Result<String, DecodeError>,
    /// Empty if `json` is an error.
    pub annotations: Annotations,
}

/// The key and the value of a record, each if it names a schema.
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
    /// The topic of the records, if it is known.
    topic: Option<Arc<str>>,
    is_search: bool,
    parts: DecodedParts,
    form: Form,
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
        Ok(Self::of(Registry::remote(options)?))
    }

    /// Uses the cluster's registry, with the rights of this client.
    ///
    /// Nobody has said that the records use this registry. So bytes whose schema it lacks are no
    /// error, but count as bytes without a schema.
    pub fn of_cluster(client: impl ClusterClient) -> Self {
        Self::of(Registry::of_cluster(client))
    }

    fn of(registry: Registry) -> Self {
        let shared =
            Shared { registry, cache: Mutex::default(), fetching: tokio::sync::Mutex::new(()) };
        Self { shared: Some(Arc::new(shared)), ..Self::default() }
    }

    /// Lets [`Self::record`] skip the other parts, which then cause no request to the registry, and
    /// no error.
    #[must_use]
    pub fn only(self, parts: DecodedParts) -> Self {
        Self { parts, ..self }
    }

    /// Chooses the form of dates, times and decimals.
    #[must_use]
    pub fn in_form(self, form: Form) -> Self {
        Self { form, ..self }
    }

    /// A clone for the records of one topic, whose keys do not suffer from the integer keys of
    /// other topics. In the cluster's registry, the subjects of the topic decide the context of an
    /// id.
    #[must_use]
    pub fn for_topic(&self, topic: &str) -> Self {
        Self { topic: Some(topic.into()), ..self.clone() }
    }

    /// The same for a search. It tries more keys, and reports the others as
    /// [`DecodeError::NotTried`].
    #[must_use]
    pub fn for_search(&self, topic: &str) -> Self {
        Self { is_search: true, ..self.for_topic(topic) }
    }

    /// False without a registry, and if the cluster's registry is not in use.
    pub async fn may_have_schemas(&self) -> bool {
        let Some(shared) = &self.shared else { return false };
        shared.registry.may_have_schemas().await
    }

    pub fn uses_cluster(&self) -> bool {
        self.shared.as_ref().is_some_and(|it| it.registry.is_of_cluster())
    }

    /// Decodes the key and the value of a record. As in Confluent's clients, a schema in a header
    /// takes precedence.
    pub async fn record(
        &self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: HeadersRef<'_>,
    ) -> DecodedRecord {
        let named =
            [KEY_SCHEMA_HEADER, VALUE_SCHEMA_HEADER].map(|name| headers.last(name).flatten());
        self.key_and_value(key, value, named).await
    }

    /// Like [`Self::record`], with only the values of the key's and the value's schema header.
    pub async fn key_and_value(
        &self,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        [key_header, value_header]: [Option<&[u8]>; 2],
    ) -> DecodedRecord {
        let mut decoded = DecodedRecord::NONE;
        if let Some(key) = key.filter(|_| self.parts.key) {
            decoded.key = match key_header.and_then(split_header) {
                Some(header) => self.decode_as(RecordPart::Key, header, key).await,
                None => self.key(key, value).await,
            };
        }
        if let Some(value) = value.filter(|_| self.parts.value) {
            decoded.value = match value_header.and_then(split_header) {
                Some(header) => self.decode_as(RecordPart::Value, header, value).await,
                // Without a named registry, values may be integers as well as keys may.
                None if self.uses_cluster() && !self.is_search => {
                    self.guess(RecordPart::Value, value, None).await
                }
                None => self.decode(value).await,
            };
        }
        decoded
    }

    /// The schema that a value names, for a caller that decodes the value itself.
    pub async fn value_schema(&self, schema: SchemaKey) -> Result<Arc<Schema>, DecodeError> {
        let shared = self.shared.as_ref().ok_or(DecodeError::NotRegistered { schema })?;
        shared.schema(&self.named(RecordPart::Value, schema)).await
    }

    /// The text of the schema that a value names, with all its references. Each call asks the
    /// registry.
    pub async fn value_source(
        &self,
        schema: SchemaKey,
    ) -> Result<SchemaWithReferences, DecodeError> {
        let registry = self.registry().ok_or(DecodeError::NotRegistered { schema })?;
        let Named { owner, .. } = self.named(RecordPart::Value, schema);
        let fetch = async {
            let owner = owner.as_ref().map(|(topic, part)| (&**topic, *part));
            let (context, document) = registry.document(schema, owner).await?;
            registry.source(&context, document).await
        };
        let source = timeout(FETCH_MAX, fetch).await.map_err(|_elapsed| no_response(registry))?;
        source.map_err(|error| DecodeError::of(schema, &error, registry.is_of_cluster()))
    }

    pub fn registry(&self) -> Option<&Registry> {
        self.shared.as_ref().map(|shared| &shared.registry)
    }

    /// The [fields](Schema::declared_fields) that the schema of a decoded value declares.
    pub async fn declared_fields(&self, value: &Decoded) -> Vec<String> {
        let Some(shared) = &self.shared else { return Vec::new() };
        let schema = shared.schema(&self.named(RecordPart::Value, value.schema)).await;
        let type_name = value.annotations.type_name.as_deref();
        schema.map_or_default(|schema| schema.declared_fields(type_name))
    }

    /// Decodes a key, without decoding the value of its record.
    ///
    /// Many keys are integers, which [may resemble](may_be_coincidence) the framing. Such a
    /// key has a schema only if it fits that schema exactly, and causes only a few requests.
    pub async fn key(&self, key: &[u8], value: Option<&[u8]>) -> Option<Decoded> {
        self.guess(RecordPart::Key, key, value).await
    }

    /// Decodes bytes that may resemble the framing by chance; `None` if they count as binary. For a
    /// key, `value` is the value of its record.
    async fn guess(&self, part: RecordPart, bytes: &[u8], value: Option<&[u8]>) -> Option<Decoded> {
        if !may_be_coincidence(bytes) {
            return self.decode_part(part, bytes).await;
        }
        let shared = self.shared.as_ref()?;
        let (id, payload) = split(bytes)?;
        let schema = SchemaKey::Id(id);
        let named = self.named(part, schema);
        let value_schema = value.and_then(schema_id);
        let kind = KeyKind {
            topic: self.topic.clone(),
            // The ids in integer values differ from record to record.
            value_schema: value_schema.filter(|_| !value.is_some_and(may_be_coincidence)),
            magnitude: id.get().ilog2(),
        };
        let must_know = self.is_search && !id.is_unlikely();
        let guesses_max = if must_know { SEARCH_WRONG_GUESSES_MAX } else { WRONG_GUESSES_MAX };
        let needs_request = shared.cached(&named).is_none();
        if needs_request && shared.cache().wrong_guesses(&kind, Instant::now()) >= guesses_max {
            let json = Err(DecodeError::NotTried { schema });
            let annotations = Annotations::default();
            return must_know.then_some(Decoded { schema, format: None, json, annotations });
        }
        let decoded = shared.decode(&named, payload, self.form).await;
        let Annotations { type_name, raw_fields, .. } = &decoded.annotations;
        let has_type_of_value = type_name.is_some() && value_schema == Some(id);
        let has_schema = match &decoded.json {
            Ok(_) if !raw_fields.is_empty() || has_type_of_value => false,
            Ok(_) => part == RecordPart::Value || shared.is_key_schema(&kind, id).await,
            // Without the registry, nothing shows that the key is an integer.
            Err(error) => matches!(error, DecodeError::Unavailable { .. }),
        };
        if needs_request && !has_schema {
            shared.cache().insert_wrong_guess(kind, Instant::now());
        }
        has_schema.then_some(decoded)
    }

    /// Returns `None` without a registry, and for bytes that are not in Confluent's framing. Waits
    /// for the registry only if the schema is not cached and has not just failed.
    pub async fn decode(&self, bytes: &[u8]) -> Option<Decoded> {
        self.decode_part(RecordPart::Value, bytes).await
    }

    async fn decode_part(&self, part: RecordPart, bytes: &[u8]) -> Option<Decoded> {
        let shared = self.shared.as_ref()?;
        let (id, payload) = split(bytes)?;
        let named = self.named(part, SchemaKey::Id(id));
        self.reported(shared.decode(&named, payload, self.form).await)
    }

    /// The header has the indexes of a Protobuf message, which otherwise precede the payload.
    async fn decode_as(
        &self,
        part: RecordPart,
        header: (SchemaKey, &[u8]),
        payload: &[u8],
    ) -> Option<Decoded> {
        let shared = self.shared.as_ref()?;
        let (schema, indexes) = header;
        let payload = [indexes, payload].concat();
        self.reported(shared.decode(&self.named(part, schema), &payload, self.form).await)
    }

    fn named(&self, part: RecordPart, schema: SchemaKey) -> Named {
        let has_contexts = self.uses_cluster() && matches!(schema, SchemaKey::Id(_));
        Named {
            schema,
            owner: self.topic.clone().filter(|_| has_contexts).map(|topic| (topic, part)),
        }
    }

    /// Treats bytes whose schema the cluster's registry lacks as bytes without a schema. Only a
    /// search keeps the error, because it may miss a hit.
    fn reported(&self, decoded: Decoded) -> Option<Decoded> {
        let is_foreign = matches!(decoded.json, Err(DecodeError::NotRegistered { .. }));
        (self.is_search || !is_foreign).then_some(decoded)
    }
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let registry = self.shared.as_ref().map(|it| it.registry.to_string());
        f.debug_tuple("Decoder").field(&registry).finish()
    }
}

impl Shared {
    async fn decode(&self, named: &Named, payload: &[u8], form: Form) -> Decoded {
        let id = named.schema;
        let schema = self.schema(named).await;
        let format = schema.as_deref().ok().map(Schema::format);
        let decoded = schema.and_then(|schema| {
            schema
                .decode_as(form, payload)
                .map_err(|cause| DecodeError::BadPayload { schema: id, cause })
        });
        // A long run of records must not keep the other tasks of the thread waiting. Yielding
        // costs more than a small record, so such records yield only now and then.
        if decoded.as_ref().is_ok_and(|(json, _)| payload.len() + json.len() <= SMALL_BYTES_MAX) {
            tokio::task::coop::consume_budget().await;
        } else {
            tokio::task::yield_now().await;
        }
        let (json, annotations) = match decoded {
            Ok((json, annotations)) => (Ok(json), annotations),
            Err(error) => (Err(error), Annotations::default()),
        };
        Decoded { schema: id, format, json, annotations }
    }

    /// True also if that cannot be checked, because the key fits the schema.
    async fn is_key_schema(&self, kind: &KeyKind, id: SchemaId) -> bool {
        let Some(topic) = kind.topic.as_deref().filter(|_| self.registry.is_of_cluster()) else {
            return true;
        };
        let key = (kind.clone(), id);
        let known = self.cache().is_key_schema(&key, Instant::now());
        if let Some(fits) = known {
            return fits;
        }
        let lookup = Box::pin(self.registry.is_key_schema(id, topic, kind.value_schema));
        let fits = !matches!(timeout(FETCH_MAX, lookup).await, Ok(Ok(false)));
        self.cache().insert_key_schema(key, fits, Instant::now());
        fits
    }

    async fn schema(&self, named: &Named) -> Result<Arc<Schema>, DecodeError> {
        if let Some(known) = self.cached(named) {
            return known;
        }
        let loaded = timeout(FETCH_MAX, self.load(named)).await;
        loaded.unwrap_or_else(|_elapsed| Err(self.failed(named, no_response(&self.registry))))
    }

    /// Boxed, so that the rare fetch does not enlarge the future of every record.
    fn load<'a>(&'a self, named: &'a Named) -> BoxFuture<'a, Result<Arc<Schema>, DecodeError>> {
        Box::pin(async move {
            let _fetching = self.fetching.lock().await;
            if let Some(known) = self.cached(named) {
                return known;
            }
            let id = named.schema;
            let source = self.fetch(named).await.map_err(|error| {
                self.failed(named, DecodeError::of(id, &error, self.registry.is_of_cluster()))
            })?;
            let bytes = source.bytes();
            let schema = Schema::compile(source).await.map(Arc::new);
            let schema = schema.map_err(|cause| {
                self.failed(named, DecodeError::BadSchema { schema: id, cause })
            })?;
            self.cache().insert(named.clone(), Arc::clone(&schema), bytes);
            Ok(schema)
        })
    }

    async fn fetch(
        &self,
        Named { schema, owner }: &Named,
    ) -> Result<SchemaWithReferences, RegistryError> {
        let owner = owner.as_ref().map(|(topic, part)| (&**topic, *part));
        let (context, mut document) = self.registry.document(*schema, owner).await?;
        if document.format() == SchemaFormat::Json {
            // The payload is JSON already.
            document.references = None;
        }
        self.registry.source(&context, document).await
    }

    fn cached(&self, named: &Named) -> Option<Result<Arc<Schema>, DecodeError>> {
        self.cache().get(named, Instant::now())
    }

    fn failed(&self, named: &Named, error: DecodeError) -> DecodeError {
        self.cache().insert_failure(named.clone(), error.clone(), Instant::now());
        error
    }

    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn no_response(registry: &Registry) -> DecodeError {
    DecodeError::Unavailable { cause: format!("{registry}: no response within {FETCH_MAX:?}") }
}
