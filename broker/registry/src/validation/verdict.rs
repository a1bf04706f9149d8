//! The result of comparing the records of a batch with the schemas of their topic.

use std::fmt;

use thalweg_schema_formats::SchemaKey;

use super::listing::Subjects;

/// The most records that a verdict names.
pub(super) const INDEXES_MAX: usize = 1_000;

/// The most different schemas that the keys of a batch may name, and the same for its values.
pub(super) const SCHEMAS_MAX: usize = 1_000;

/// A part of a record that can have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValidatedPart {
    Key,
    Value,
}

impl fmt::Display for ValidatedPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Key => "key",
            Self::Value => "value",
        })
    }
}

/// The reason why a key or value does not pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    NoSchemaId,
    /// The subjects of the topic lack the schema.
    UnknownSchema,
    TooManySchemas,
    /// The registry has not answered yet, so the record may be valid.
    Unchecked,
}

impl Reason {
    /// The name in metrics and responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoSchemaId => "no_schema_id",
            Self::UnknownSchema => "unknown_schema",
            Self::TooManySchemas => "too_many_schemas",
            Self::Unchecked => "unchecked",
        }
    }
}

/// The keys, or the values, of a batch that do not pass for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValidationFailure {
    pub part: ValidatedPart,
    pub reason: Reason,
    pub subjects: Subjects,
    /// The index of the first such record.
    pub first: i32,
    /// The schema that the first record names.
    pub schema: Option<SchemaKey>,
    pub records: u64,
    /// The number of all records in the batch.
    pub batch_records: u64,
    /// The indexes of the records, in no order. A large batch may have further records.
    pub(super) indexes: Vec<i32>,
}

/// Says what is wrong with the first record, and what to do. Shows nothing of the payload.
impl fmt::Display for ValidationFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { part, subjects, first, .. } = self;
        write!(f, "record {first}: the {part} ")?;
        match self.schema {
            Some(SchemaKey::Id(id)) => write!(f, "has schema id {id}, ")?,
            Some(SchemaKey::Guid(guid)) => write!(f, "has schema guid {guid}, ")?,
            None => {}
        }
        match self.reason {
            Reason::NoSchemaId => write!(
                f,
                "has no schema id, but the topic demands a schema of {subjects}; write it with a \
                 serializer that uses the schema registry"
            ),
            Reason::UnknownSchema => write!(
                f,
                "which is no version of {subjects}; register the schema for this topic, or check \
                 the serializer's registry and subject"
            ),
            Reason::TooManySchemas => write!(
                f,
                "names a further schema after {SCHEMAS_MAX} others in its batch; send smaller \
                 batches, or check the serializer"
            ),
            Reason::Unchecked => write!(f, "which the registry has not confirmed for {subjects}"),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BatchValidation {
    /// Ordered by their first records. Empty if the batch is valid.
    pub findings: Vec<ValidationFailure>,
}

impl BatchValidation {
    /// The first finding that no answer of the registry can change.
    pub fn fault(&self) -> Option<&ValidationFailure> {
        self.faults().next()
    }

    /// The first finding that awaits an answer of the registry.
    pub fn unchecked(&self) -> Option<&ValidationFailure> {
        self.findings.iter().find(|finding| finding.reason == Reason::Unchecked)
    }

    pub fn faults(&self) -> impl Iterator<Item = &ValidationFailure> {
        self.findings.iter().filter(|finding| finding.reason != Reason::Unchecked)
    }

    /// The ascending indexes of the invalid records: the first indexes, if there are many.
    pub fn invalid_indexes(&self) -> Vec<i32> {
        let mut indexes: Vec<_> = self.faults().flat_map(|it| &it.indexes).copied().collect();
        indexes.sort_unstable();
        indexes.dedup();
        indexes.truncate(INDEXES_MAX);
        indexes
    }
}
