//! Encodes the JSON of keys and values with registered schemas. Never registers a schema.
//!
//! A missing key or value stays missing. A version whose id has two schemas is refused;
//! `thalweg schema add` registers its schema with a new id. If the topic's readers would look up
//! the id in another context, the command and the API warn, and the console refuses.
//!
//! Each context of the registry has its own ids. A record carries only the id, so its readers
//! choose the context by its topic.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use serde::de::IgnoredAny;
use serde_json::Value;
use thalweg_client::Client;
use thalweg_registry_client::{
    DecimalMark, Encoder, KEY_SCHEMA_HEADER, KeptAnnotations, Registry, SchemaId,
    VALUE_SCHEMA_HEADER, Version, VersionName, escaped, schema_id, split_context,
};
use tokio::sync::Mutex;

use super::draft::Draft;
use super::reencoded::Reencoded;
use crate::schemas::ambiguous_id;
use crate::text::read_time;
use crate::{Failure, FailureKind};

/// The most encoders that are kept for one client.
const CACHED_MAX: usize = 8;

const ENCODED_ALREADY: &str = "expected JSON, found bytes that have a schema already; \
    read the records as JSON with their registry, or copy them without naming a schema";

/// The schemas that a user has named.
#[derive(Clone, Debug, Default)]
pub struct SchemaOptions {
    pub key: Option<VersionName>,
    pub value: Option<VersionName>,
    /// The type within the value's schema, or without one, within the key's schema.
    pub message: Option<String>,
}

/// The forms in which the input has the key and the value of a record.
#[derive(Debug, Default)]
pub struct Spellings {
    pub(super) key: Spelling,
    pub(super) value: Spelling,
}

#[derive(Debug, Default)]
pub(super) enum Spelling {
    /// For a key also the content of a string.
    #[default]
    Json,
    /// JSON that was decoded with a schema.
    Printed(KeptAnnotations),
    /// A row of CSV as a JSON object, whose cells are all text.
    Row(Option<DecimalMark>),
    Cell(Option<DecimalMark>),
}

/// The default leaves keys and values as they are.
#[derive(Clone, Debug, Default)]
pub struct Encoders {
    key: Option<Arc<VersionEncoder>>,
    value: Option<Arc<VersionEncoder>>,
}

/// The encoders that one client has used last. Its lock lets the client compile one schema at a
/// time.
#[derive(Debug, Default)]
pub struct EncoderCache(Mutex<VecDeque<Arc<VersionEncoder>>>);

#[derive(Debug)]
struct VersionEncoder {
    name: VersionName,
    id: SchemaId,
    message: Option<String>,
    encoder: Encoder,
}

/// A key or a value for a person to edit.
#[derive(Debug)]
pub struct SchemaExample {
    pub json: String,
    /// The reason why the schema refuses the example as it is. No text is derived from a `pattern`.
    pub refusal: Option<String>,
}

impl SchemaExample {
    fn of(version: &VersionEncoder) -> Option<Self> {
        let json = version.encoder.example()?;
        let refusal = version.encoder.encode(version.id, json.as_bytes()).err();
        Some(Self { json, refusal })
    }
}

impl EncoderCache {
    /// Asks the cluster's registry each time, so that the latest version and the client's rights
    /// apply.
    pub async fn get(&self, client: &Client, options: &SchemaOptions) -> Result<Encoders, Failure> {
        let SchemaOptions { key, value, message } = options;
        if message.is_some() && key.is_none() && value.is_none() {
            return Err(Failure::usage("`--message` needs `--value-schema` or `--key-schema`"));
        }
        let registry = Registry::of_cluster(client.admin());
        let mut encoders = Encoders::default();
        if let Some(name) = key {
            let message = message.clone().filter(|_| value.is_none());
            encoders.key = Some(self.encoder(&registry, name, message).await?);
        }
        if let Some(name) = value {
            encoders.value = Some(self.encoder(&registry, name, message.clone()).await?);
        }
        Ok(encoders)
    }

    fn encoder<'a>(
        &'a self,
        registry: &'a Registry,
        name: &'a VersionName,
        message: Option<String>,
    ) -> BoxFuture<'a, Result<Arc<VersionEncoder>, Failure>> {
        Box::pin(async move {
            let version = named_version(registry, name).await?;
            let name = version.name();
            let unusable = |cause: String| {
                Failure::new(FailureKind::Invalid, format!("cannot encode with {name}: {cause}"))
            };
            let id = SchemaId::new(version.id);
            let id =
                id.ok_or_else(|| unusable(format!("a record cannot name id {}", version.id)))?;
            let mut cached = self.0.lock().await;
            if let Some(known) = cached
                .iter()
                .find(|entry| (&entry.name, entry.id, &entry.message) == (&name, id, &message))
            {
                return Ok(Arc::clone(known));
            }
            if let Some(fault) = ambiguous_id(registry, &version).await? {
                return Err(unusable(fault));
            }
            let source = registry.source(&version.subject, version.document).await?;
            let encoder = Encoder::compile(source, message.clone()).await.map_err(unusable)?;
            let encoder = encoder.reading_times(read_time);
            let encoder = Arc::new(VersionEncoder { name, id, message, encoder });
            cached.truncate(CACHED_MAX - 1);
            cached.push_front(Arc::clone(&encoder));
            Ok(encoder)
        })
    }
}

/// Follows an alias, but takes no namesake from another context.
async fn named_version(registry: &Registry, name: &VersionName) -> Result<Version, Failure> {
    let version: Version = registry.get(&name.path()).await?;
    if version.is_substitute_for(&name.subject) {
        let config = registry.find::<Value>(&format!("/config/{}", escaped(&name.subject))).await?;
        if !config.is_some_and(|config| config["alias"].is_string()) {
            let text = format!("there is no {name}; another context has {}", version.name());
            return Err(Failure::new(FailureKind::NotFound, text));
        }
    }
    Ok(version)
}

impl Encoders {
    /// Warns of each schema whose id the readers of the topic would look up in another context.
    pub async fn context_warnings(&self, client: &Client, topic: &str) -> Vec<String> {
        let registry = Registry::of_cluster(client.admin());
        let mut warnings = Vec::new();
        for (part, encoder) in [("key", &self.key), ("value", &self.value)] {
            if let Some(encoder) = encoder {
                warnings
                    .extend(encoder.context_warning(&registry, &format!("{topic}-{part}")).await);
            }
        }
        warnings
    }

    /// Names the schemas of key and value. `None` if there is neither.
    pub(super) fn names(&self) -> Option<String> {
        let name = |encoder: &Arc<VersionEncoder>| format!("{} {}", encoder.name, encoder.id);
        let names = [&self.key, &self.value].map(|encoder| encoder.as_ref().map(name));
        names.iter().any(Option::is_some).then(|| format!("{names:?}"))
    }

    pub fn key_example(&self) -> Option<SchemaExample> {
        self.key.as_deref().and_then(SchemaExample::of)
    }

    pub fn value_example(&self) -> Option<SchemaExample> {
        self.value.as_deref().and_then(SchemaExample::of)
    }

    pub(super) const fn encodes_keys(&self) -> bool {
        self.key.is_some()
    }

    pub(super) const fn encodes_values(&self) -> bool {
        self.value.is_some()
    }

    /// Whether the value's schema takes the cells below this heading as numbers.
    pub(super) fn has_numbers(&self, heading: &str) -> bool {
        self.value.as_ref().is_some_and(|value| value.encoder.has_numbers(heading))
    }

    pub(super) fn has_numeric_keys(&self) -> bool {
        self.key.as_ref().is_some_and(|key| key.encoder.is_number())
    }

    /// Leaves a missing key or value missing. Removes a header with another schema, which readers
    /// would prefer.
    pub fn apply(&self, draft: &mut Draft<'_>, spellings: &Spellings) -> Result<(), String> {
        if let (Some(encoder), Some(key)) = (&self.key, &mut draft.key) {
            let has_header = draft.headers.iter().any(|(name, _)| name == KEY_SCHEMA_HEADER);
            let encoded = encoder.encode_key(key, &spellings.key, has_header);
            let encoded = encoded.map_err(|cause| encoder.mismatch_message("key", &cause))?;
            if let Some(copy) = encoder.reencoded(key, &spellings.key, &encoded) {
                draft.possible_changes.extend(copy.possible_key_changes());
            }
            *key = Cow::Owned(encoded);
            draft.headers.retain(|(name, _)| name != KEY_SCHEMA_HEADER);
        }
        if let (Some(encoder), Some(value)) = (&self.value, &mut draft.value) {
            let encoded = encoder.encode(value, &spellings.value);
            let encoded = encoded.map_err(|cause| encoder.mismatch_message("value", &cause))?;
            if let Some(copy) = encoder.reencoded(value, &spellings.value, &encoded) {
                draft.possible_changes.extend(copy.possible_changes("value"));
            }
            *value = Cow::Owned(encoded);
            draft.headers.retain(|(name, _)| name != VALUE_SCHEMA_HEADER);
        }
        Ok(())
    }
}

impl VersionEncoder {
    /// `subject` is the subject with which readers ask for the id.
    async fn context_warning(&self, registry: &Registry, subject: &str) -> Option<String> {
        let Self { name, id, .. } = self;
        if name.subject == subject {
            return None;
        }
        let path = format!("/schemas/ids/{id}?subject={}", escaped(subject));
        let meaning = match registry.find::<Value>(&path).await.ok()? {
            Some(found) => {
                let is_foreign =
                    |other: &&str| split_context(other).0 != split_context(&name.subject).0;
                format!("the schema of {}", found["subject"].as_str().filter(is_foreign)?)
            }
            None => "no schema".to_owned(),
        };
        Some(format!(
            "for readers of this topic, the id {id} of {name} names {meaning}; \
             register the schema as {subject}, and publish with that subject"
        ))
    }

    fn reencoded<'a>(
        &'a self,
        json: &'a [u8],
        spelling: &'a Spelling,
        framed: &'a [u8],
    ) -> Option<Reencoded<'a>> {
        let Spelling::Printed(origin) = spelling else { return None };
        Some(Reencoded { encoder: &self.encoder, origin, json, framed })
    }

    fn mismatch_message(&self, part: &str, cause: &str) -> String {
        format!("the {part} does not fit {}: {cause}", self.name)
    }

    fn encode(&self, input: &[u8], spelling: &Spelling) -> Result<Vec<u8>, String> {
        let Self { encoder, id, .. } = self;
        match spelling {
            _ if schema_id(input).is_some() => Err(ENCODED_ALREADY.to_owned()),
            Spelling::Json => encoder.encode(*id, input),
            Spelling::Printed(origin) => encoder.encode_printed(*id, input, origin),
            Spelling::Row(mark) => encoder.encode_row(*id, input, *mark),
            Spelling::Cell(mark) => {
                let json = encoder.cell_json(&String::from_utf8_lossy(input), *mark)?;
                encoder.encode(*id, json.as_ref().map_or(input, String::as_bytes))
            }
        }
    }

    /// Keys from options and fields have no quotation marks, so a key that does not fit as JSON is
    /// tried as a string. A key that has had a schema, also in a header, gets no second try, which
    /// would change its type.
    fn encode_key(
        &self,
        key: &[u8],
        spelling: &Spelling,
        has_header: bool,
    ) -> Result<Vec<u8>, String> {
        if let Spelling::Printed(origin) = spelling {
            // A key has many valid encodings, but only the stored bytes reach its earlier records.
            let framed = self.encode(key, spelling)?;
            let is_same_key = self.encoder.reads_alike(&origin.stored, &framed);
            return Ok(if is_same_key { origin.stored.clone() } else { framed });
        }
        let had_schema = has_header || schema_id(key).is_some();
        // In a string, the number of a cell would be read without the decimal mark of its table.
        let is_number = matches!(spelling, Spelling::Cell(_)) && self.encoder.is_number();
        self.encode(key, spelling).or_else(|first_cause| {
            let Some(text) = str::from_utf8(key).ok().filter(|_| !had_schema && !is_number) else {
                return Err(first_cause);
            };
            let quoted = Value::from(text).to_string();
            let is_string = matches!(spelling, Spelling::Json)
                && serde_json::from_str::<IgnoredAny>(text).is_err();
            let encoded = self.encoder.encode(self.id, quoted.as_bytes());
            encoded.map_err(|cause| if is_string { cause } else { first_cause })
        })
    }
}
