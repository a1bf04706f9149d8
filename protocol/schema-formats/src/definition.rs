//! A schema as a registry holds it: checked, with the text to store, and with an *identity*, a hash
//! by which the registry recognizes the same schema in another spelling.
//!
//! The checks refuse these schemas:
//!
//! - Avro: an undefined type; an invalid name; a name, field, symbol or branch that occurs twice; a
//!   record that contains itself without a union, array or map between. In a new schema also
//!   `{"type":{…}}` in the place of a type, which no Java client parses.
//! - Protobuf: a syntax error; an undefined type; two types with one name; two fields with one name
//!   or number.
//! - JSON Schema: a keyword with a value of the wrong kind; a `$ref` without a target; a `$ref`
//!   that leads back to itself without a property or an item between.
//!
//! JSON may have 128 levels, and a JSON Schema 100,000 subschemas. Protobuf may have 100 levels of
//! messages or of an option, and 30,000 names and options with all imports. A full name may have 1
//! KiB.
//!
//! The identity ignores the spelling:
//!
//! - Avro: white space, comments, the order of keys and aliases, short or full names, and
//!   `{"type":"int"}` for `"int"`.
//! - Protobuf: comments, text or descriptor, short or full names, derived JSON names, and the order
//!   of fields, enums, imports and options.
//! - JSON Schema: white space, the order of keys, and the spelling of numbers and strings.
//!
//! JSON is stored without white space and comments, a Protobuf text as it was sent, and a
//! descriptor as printed text. Normalized Avro has its attributes in one order, short names, and no
//! empty `doc` of a type. Normalized Protobuf is the printed text, with symbols sorted by number. A
//! normalized JSON Schema has sorted keys.

use std::fmt;

use sha2::{Digest as _, Sha256};

use crate::avro::AvroSchema;
use crate::finding::{Incompatibility, Policy};
use crate::json;
use crate::json_schema::JsonSchema;
use crate::protobuf::LinkedSchema;
use crate::source::{SchemaFormat, SchemaWithReferences};
use crate::value::Json;

/// Names and nodes take at most about this many times the memory of their text.
const MEMORY_FACTOR: usize = 64;

/// The full name of a Protobuf type or field is kept in up to this many places.
const NAME_COPIES: usize = 3;

/// Two spellings of a schema have the same identity. It may differ between releases, so it must
/// not be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SchemaIdentity([u8; 32]);

/// All methods but the plain getters need the stack of
/// [`on_compiler_thread`](crate::on_compiler_thread).
pub struct Definition {
    identity: SchemaIdentity,
    /// Has the text that a registry stores.
    source: SchemaWithReferences,
    model: Model,
}

enum Model {
    Avro(AvroSchema),
    Protobuf(LinkedSchema),
    Json(JsonSchema),
}

impl Definition {
    pub fn parse(source: &SchemaWithReferences) -> Result<Self, String> {
        source.check_size()?;
        if source.text.trim().is_empty() {
            return Err("the schema is empty".to_owned());
        }
        let (model, canonical, text) = match source.format {
            SchemaFormat::Avro => {
                let schema = AvroSchema::compile(source)?;
                let text = json::standard(&source.text)?;
                let canonical = schema.canonical(&text)?;
                (Model::Avro(schema), canonical, json::compact(&text))
            }
            SchemaFormat::Protobuf => {
                let (schema, printed) = LinkedSchema::compile(source)?;
                let text = if schema.was_descriptor() { &printed } else { &source.text }.clone();
                (Model::Protobuf(schema), printed, text)
            }
            SchemaFormat::Json => {
                let canonical = Json::parse_schema(&source.text)?.canonical();
                (Model::Json(JsonSchema::compile(source)?), canonical, json::compact(&source.text))
            }
        };
        let hash = Sha256::new().chain_update(source.format.name()).chain_update(canonical);
        Ok(Self {
            identity: SchemaIdentity(hash.finalize().into()),
            source: source.with_text(text),
            model,
        })
    }

    pub const fn format(&self) -> SchemaFormat {
        self.source.format
    }

    /// An upper estimate of its memory. A short text may have large patterns or long full names.
    pub fn memory_bytes(&self) -> usize {
        let beyond_text = match &self.model {
            Model::Avro(_) => 0,
            Model::Protobuf(schema) => NAME_COPIES * schema.name_bytes(),
            Model::Json(schema) => schema.graph_bytes(),
        };
        MEMORY_FACTOR * self.source.bytes() + beyond_text
    }

    /// Covers the format and the schema's own text, but not the texts that the schema refers to.
    pub const fn identity(&self) -> SchemaIdentity {
        self.identity
    }

    /// The identity of the same schema without references. A generated Avro class has the types of
    /// its references written out; the other formats have no such form.
    pub fn resolved_identity(&self) -> SchemaIdentity {
        let resolved = match &self.model {
            Model::Avro(schema) if !self.source.imports.is_empty() => schema.resolved(&self.source),
            _ => return self.identity,
        };
        let alone = resolved.map(|text| SchemaWithReferences {
            format: self.format(),
            text,
            imports: Vec::new(),
        });
        // No request can have a text that does not parse.
        alone.and_then(|source| Self::parse(&source)).map_or(self.identity, |it| it.identity)
    }

    /// The schema that a client means if it asks for normalization. The messages of a Protobuf
    /// schema may get other indexes, so a stored schema must never be normalized.
    pub fn normalized(&self) -> Result<Self, String> {
        let text = match &self.model {
            Model::Avro(schema) => schema.normalized(&self.source)?,
            Model::Protobuf(schema) => schema.normalized()?,
            Model::Json(_) => Json::parse_schema(self.text())?.sorted(),
        };
        Self::parse(&self.source.with_text(text)).map_err(|error| format!("normalized: {error}"))
    }

    /// For a Protobuf descriptor, the normalized text from which it was compiled. `None` unless
    /// that text gives nested messages other indexes, without making them ambiguous.
    ///
    /// Use it only to look up an existing version, and never store it: only our decoder reads a
    /// nested message under both indexes.
    pub fn uncompiled(&self) -> Option<Self> {
        let Model::Protobuf(schema) = &self.model else { return None };
        Self::parse(&self.source.with_text(schema.uncompiled()?)).ok()
    }

    /// Whether each Protobuf message has the same index in both schemas.
    pub fn has_indexes_of(&self, other: &Self) -> bool {
        match (&self.model, &other.model) {
            (Model::Protobuf(own), Model::Protobuf(other)) => own.has_indexes_of(other),
            _ => true,
        }
    }

    /// The text that a registry stores and serves.
    pub fn text(&self) -> &str {
        &self.source.text
    }

    /// The descriptor of a Protobuf schema, in Base64.
    pub fn serialized(&self) -> Option<&str> {
        if let Model::Protobuf(schema) = &self.model { Some(&schema.serialized) } else { None }
    }

    /// The text for a value of a registry's parameter `format`; `None` for the stored text.
    pub fn formatted(&self, format: &str) -> Result<Option<String>, String> {
        match (&self.model, format.to_ascii_lowercase().as_str()) {
            (Model::Avro(schema), "resolved") => schema.resolved(&self.source).map(Some),
            (Model::Protobuf(schema), "serialized") => Ok(Some(schema.serialized.clone())),
            (Model::Protobuf(schema), "ignore_extensions") => schema.without_extensions().map(Some),
            _ => Ok(None),
        }
    }

    /// Checks the rules for each new schema that stored and imported schemas may break.
    pub fn check_new(&self) -> Result<(), String> {
        if let Model::Avro(_) = self.model { AvroSchema::check_shape(self.text()) } else { Ok(()) }
    }

    /// Checks the defaults and names of an Avro schema, for the setting `validateNewSchemas`.
    pub fn validate(&self) -> Result<(), String> {
        if let Model::Avro(schema) = &self.model { schema.validate() } else { Ok(()) }
    }

    /// The fields of the outermost record, messages or object.
    pub fn field_names(&self) -> Vec<String> {
        match &self.model {
            Model::Avro(schema) => schema.field_names(),
            Model::Protobuf(schema) => schema.field_names(),
            Model::Json(schema) => schema.field_names(),
        }
    }

    /// The first reasons why a reader with this JSON Schema may refuse the records of a writer,
    /// although [`Self::check_reading`] finds none.
    pub fn reading_risks(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        match (&self.model, &writer.model) {
            (Model::Json(reader), Model::Json(writer)) => reader.reading_risks(writer, policy),
            _ => Vec::new(),
        }
    }

    /// The first reasons why a reader with this schema may fail on the records of a writer. The
    /// schemas are compatible if there is no reason.
    pub fn check_reading(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        match (&self.model, &writer.model) {
            (Model::Avro(reader), Model::Avro(writer)) => reader.check_reading(writer),
            (Model::Protobuf(reader), Model::Protobuf(writer)) => reader.check_reading(writer),
            (Model::Json(reader), Model::Json(writer)) => reader.check_reading(writer, policy),
            _ => {
                let reader = self.format();
                let writer = writer.format();
                let reason = format!("the reader's format is {reader}, and the writer's {writer}");
                vec![Incompatibility::incompatible(".", reason)]
            }
        }
    }
}

impl fmt::Debug for Definition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Definition").field(&self.format()).field(&self.text()).finish()
    }
}
