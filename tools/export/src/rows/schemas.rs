//! The schemas that the values of a topic name, each with the columns of its types.
//!
//! A row is written once, so only the registry's own answer may leave a record undecoded. An
//! unreachable registry and a missing right are errors.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use thalweg_operations::{Failure, FailureKind, clock};
use thalweg_protocol::TimestampMs;
use thalweg_protocol::batch::RecordRef;
use thalweg_registry_client::{
    DecodeError, Decoder, Registry, RegistryError, Version, VersionName, escaped,
};
use thalweg_schema_formats::{
    ColumnSchema, ColumnTree, SchemaFormat, SchemaId, SchemaKey, SchemaWithReferences,
    VALUE_SCHEMA_HEADER, may_be_coincidence, on_compiler_thread, split, split_header,
};

use super::pending::{PendingRows, ValueReading};

/// With more schemas, all are fetched again.
const SCHEMAS_MAX: usize = 1000;

/// The time for which a schema counts as missing, for the records from before the question.
const MISSING_MS: i64 = 1000;

/// The most requests in vain for ids that are higher than registries count. Binary values that
/// begin with a zero seem to have such ids.
const WRONG_GUESSES_MAX: usize = 100;

#[derive(Debug, thiserror::Error)]
pub enum RowsError {
    /// The same call may succeed later.
    #[error("{0}")]
    Unavailable(String),
    #[error("{}", .0.clone().into_text())]
    Failed(Failure),
}

impl From<Failure> for RowsError {
    fn from(failure: Failure) -> Self {
        if failure.kind() == FailureKind::Unavailable {
            return Self::Unavailable(failure.into_text());
        }
        Self::Failed(failure)
    }
}

impl From<RegistryError> for RowsError {
    fn from(error: RegistryError) -> Self {
        Failure::from(error).into()
    }
}

impl From<RowsError> for Failure {
    fn from(error: RowsError) -> Self {
        match error {
            RowsError::Unavailable(text) => Self::new(FailureKind::Unavailable, text),
            RowsError::Failed(failure) => failure,
        }
    }
}

/// The registry, and the schema for plain JSON.
#[derive(Clone)]
pub struct SchemaSource {
    decoder: Decoder,
    plain: Option<(u32, Arc<ColumnSchema>)>,
}

impl SchemaSource {
    /// `value_schema` is `SUBJECT` or `SUBJECT@VERSION`.
    pub async fn new(decoder: Decoder, value_schema: Option<&str>) -> Result<Self, RowsError> {
        let Some(text) = value_schema else { return Ok(Self { decoder, plain: None }) };
        let refused = |reason: &str| Failure::usage(format!("--value-schema {text}: {reason}"));
        let name = text.parse::<VersionName>().map_err(|reason| refused(&reason))?;
        let registry = decoder.registry().ok_or_else(|| refused("the registry is off"))?;
        let version = registry.version(&name, false).await?.ok_or_else(|| {
            refused("the registry has no such schema")
                .with_hint("`thalweg schema add SUBJECT FILE` adds a schema")
        })?;
        let format = version.document.format();
        if format != SchemaFormat::Json {
            return Err(refused(&format!("expected a JSON Schema, found {format}")).into());
        }
        let id = version.id;
        let schema = compile_version(registry, version).await?.map_err(|cause| refused(&cause))?;
        Ok(Self { decoder, plain: Some((id, schema)) })
    }
}

/// A value with a schema.
pub(super) struct NamedValue<'a> {
    /// `None` for plain JSON.
    key: Option<SchemaKey>,
    pub(super) schema_id: Option<u32>,
    payload: Cow<'a, [u8]>,
    /// Whether the value counts as one without a schema if the registry lacks that schema.
    is_guess: bool,
}

struct KnownSchema {
    schema: Result<Arc<ColumnSchema>, String>,
    /// The time of the question to which the registry has answered that the schema is missing.
    missing_at: Option<TimestampMs>,
    /// By the names of the types.
    trees: BTreeMap<String, Result<ColumnTree, String>>,
}

pub(super) struct TopicSchemas {
    source: SchemaSource,
    known: BTreeMap<Option<SchemaKey>, KnownSchema>,
    wrong_guesses: usize,
    /// The versions whose columns precede those of the records, and the types that have them.
    versions: Vec<Arc<ColumnSchema>>,
    types_of_versions: BTreeSet<String>,
}

impl TopicSchemas {
    pub(super) fn new(topic: &str, source: &SchemaSource) -> Self {
        Self {
            source: SchemaSource { decoder: source.decoder.for_topic(topic), ..source.clone() },
            known: BTreeMap::new(),
            wrong_guesses: 0,
            versions: Vec::new(),
            types_of_versions: BTreeSet::new(),
        }
    }

    /// Adds the columns of all versions of the topic's subject, if the user may list them. Those of
    /// a Protobuf message follow when a record has that type.
    pub(super) async fn add_versions(
        &mut self,
        topic: &str,
        rows: &mut PendingRows,
    ) -> Result<(), RowsError> {
        if let Some(registry) = self.source.decoder.registry() {
            let subject = format!("{topic}-value");
            let path = format!("/subjects/{}/versions", escaped(&subject));
            let numbers: Vec<i32> = match registry.get(&path).await {
                Err(error) if matches!(error.status(), Some(403 | 404 | 422)) => Vec::new(),
                numbers => numbers?,
            };
            for number in numbers {
                let name = VersionName::new(&subject, number);
                let Some(version) = registry.version(&name, true).await? else { continue };
                self.versions.extend(compile_version(registry, version).await?);
            }
        }
        self.versions.extend(self.source.plain.clone().map(|(_, schema)| schema));
        bind_versions(&self.versions, "", rows);
        self.types_of_versions.insert(String::new());
        Ok(())
    }

    /// As in Confluent's clients, a schema in a header takes precedence. `stored_id` is that of
    /// the record's row, if it has one: plain JSON keeps the version that it was exported with.
    pub(super) fn name<'a>(
        &self,
        record: &RecordRef<'a>,
        stored_id: Option<u32>,
    ) -> Option<NamedValue<'a>> {
        let value = record.value?;
        self.source.decoder.registry()?;
        let header = record.headers.last(VALUE_SCHEMA_HEADER).flatten().and_then(split_header);
        let (key, payload) = match (header, split(value)) {
            (Some((key, [])), _) => (Some(key), value.into()),
            (Some((key, indexes)), _) => (Some(key), [indexes, value].concat().into()),
            (None, Some((id, payload))) => (Some(SchemaKey::Id(id)), payload.into()),
            (None, None) => {
                let latest = self.source.plain.as_ref().map(|(id, _)| *id);
                let earlier = stored_id.filter(|id| Some(*id) != latest).and_then(SchemaId::new);
                (earlier.map(SchemaKey::Id), value.into())
            }
        };
        let schema_id = match key {
            Some(SchemaKey::Id(id)) => Some(id.get()),
            Some(SchemaKey::Guid(_)) => None,
            None => Some(self.source.plain.as_ref()?.0),
        };
        let is_guess = header.is_none() && may_be_coincidence(value);
        Some(NamedValue { key, schema_id, payload, is_guess })
    }

    /// Whether [`Self::fetch`] must precede [`Self::reading`] for a record with this time.
    pub(super) fn must_fetch(&self, value: &NamedValue<'_>, time: TimestampMs) -> bool {
        let is_outdated = |asked: TimestampMs| {
            time >= asked || clock::wall_clock().get() - asked.get() > MISSING_MS
        };
        let known = self.known.get(&value.key);
        known.is_none_or(|known| known.missing_at.is_some_and(is_outdated))
            && !(value.has_unlikely_id() && self.wrong_guesses >= WRONG_GUESSES_MAX)
    }

    /// Whether the registry has answered that it lacks the value's schema.
    pub(super) fn is_missing(&self, value: &NamedValue<'_>) -> bool {
        self.known.get(&value.key).is_some_and(|known| known.missing_at.is_some())
    }

    /// Whether the registry has had the schema of any value.
    pub(super) fn has_found_any(&self) -> bool {
        self.known.iter().any(|(key, known)| key.is_some() && known.missing_at.is_none())
    }

    pub(super) async fn fetch(&mut self, value: &NamedValue<'_>) -> Result<(), RowsError> {
        let asked = clock::wall_clock();
        let mut missing_at = None;
        let schema = match (value.key, &self.source.plain) {
            (None, Some((_, schema))) => Ok(Arc::clone(schema)),
            (None, None) => return Ok(()),
            (Some(key), _) => match self.source.decoder.value_source(key).await {
                Ok(source) => compile(source)
                    .await
                    .map_err(|cause| DecodeError::BadSchema { schema: key, cause }.to_string()),
                Err(error @ DecodeError::Unavailable { .. }) => {
                    return Err(RowsError::Unavailable(error.to_string()));
                }
                Err(error @ DecodeError::Missing { concerns_setup: true, .. }) => {
                    let hint = "an export needs `describe` on the topic whose subject has the \
                         schema; `--schema-registry off` stores the bytes of the values";
                    return Err(Failure::from_error(error).with_hint(hint).into());
                }
                Err(error) => {
                    missing_at = Some(asked);
                    self.wrong_guesses += usize::from(value.has_unlikely_id());
                    Err(error.to_string())
                }
            },
        };
        if self.known.len() == SCHEMAS_MAX {
            self.known.retain(|_, known| known.schema.is_ok());
        }
        if self.known.len() == SCHEMAS_MAX {
            self.known.clear();
        }
        self.known.insert(value.key, KnownSchema { schema, missing_at, trees: BTreeMap::new() });
        Ok(())
    }

    /// Adds the columns of the value's type to `rows` when that type first occurs.
    pub(super) fn reading<'a>(
        &'a mut self,
        value: &'a NamedValue<'_>,
        rows: &mut PendingRows,
    ) -> ValueReading<'a> {
        let known = self.known.get_mut(&value.key);
        let Some(known) = known.filter(|known| !(value.is_guess && known.missing_at.is_some()))
        else {
            return ValueReading::WithoutSchema;
        };
        let schema = match &known.schema {
            Ok(schema) => &**schema,
            Err(reason) => return ValueReading::Refused(reason),
        };
        let payload = &*value.payload;
        let Ok(type_name) = schema.type_name(payload) else {
            return ValueReading::Refused("the value names no message of its Protobuf schema");
        };
        if !known.trees.contains_key(type_name) {
            if self.types_of_versions.insert(type_name.to_owned()) {
                bind_versions(&self.versions, type_name, rows);
            }
            let tree = schema.tree(type_name).and_then(|tree| rows.bind(tree));
            known.trees.insert(type_name.to_owned(), tree);
        }
        match &known.trees[type_name] {
            Ok(tree) => ValueReading::Typed { schema, tree, payload },
            Err(reason) => ValueReading::Refused(reason),
        }
    }
}

impl NamedValue<'_> {
    fn has_unlikely_id(&self) -> bool {
        self.is_guess && matches!(self.key, Some(SchemaKey::Id(id)) if id.is_unlikely())
    }
}

fn bind_versions(versions: &[Arc<ColumnSchema>], type_name: &str, rows: &mut PendingRows) {
    for version in versions {
        // The reason for a failure appears in the rows that have this version.
        _ = version.tree(type_name).and_then(|tree| rows.bind(tree));
    }
}

/// The inner error says why the schema cannot be used.
async fn compile_version(
    registry: &Registry,
    version: Version,
) -> Result<Result<Arc<ColumnSchema>, String>, RegistryError> {
    Ok(compile(registry.source(&version.subject, version.document).await?).await)
}

async fn compile(source: SchemaWithReferences) -> Result<Arc<ColumnSchema>, String> {
    on_compiler_thread(move || ColumnSchema::new(&source).map(Arc::new)).await?
}
