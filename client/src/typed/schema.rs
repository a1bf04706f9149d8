//! The schema that a program has for a typed topic.

use thalweg_registry_client::Reference;
use thalweg_schema_formats::SchemaFormat;

/// The schema of a [`Format`](crate::Format). A text converts into it.
///
/// The first value that is sent registers the text under the subject `TOPIC-value`, unless that
/// subject has it already. Reading registers nothing.
///
/// ```
/// use thalweg_client::Schema;
///
/// let text = r#"{"type":"record","name":"Order","fields":[{"name":"price","type":"Money"}]}"#;
/// let schema = Schema::new(text).reference("Money", "money", 1).without_registering();
/// ```
#[derive(Clone, Debug)]
#[must_use = "a `Format` uses the schema"]
pub struct Schema {
    /// `None` for the subject's latest version.
    pub(super) text: Option<String>,
    pub(super) subject: Option<String>,
    pub(super) references: Vec<Reference>,
    pub(super) may_register: bool,
}

impl Schema {
    /// The text of an Avro schema, a `.proto` file or a JSON Schema.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: Some(text.into()), ..Self::latest() }
    }

    /// The subject's latest version at the time when the topic is opened, with its references.
    pub const fn latest() -> Self {
        Self { text: None, subject: None, references: Vec::new(), may_register: true }
    }

    /// Sets another subject than `TOPIC-value`, such as the name of the type.
    pub fn subject(self, subject: impl Into<String>) -> Self {
        Self { subject: Some(subject.into()), ..self }
    }

    /// Names the registered version of a schema that the text uses. `name` is the name of an Avro
    /// type, the path in a Protobuf import, or the URL in a `$ref`. Google's well-known types need
    /// no reference.
    pub fn reference(mut self, name: &str, subject: &str, version: i32) -> Self {
        self.references.push(Reference { name: name.into(), subject: subject.into(), version });
        self
    }

    /// Lets sending fail if the subject lacks this text, instead of registering the text.
    pub fn without_registering(self) -> Self {
        Self { may_register: false, ..self }
    }
}

impl From<&str> for Schema {
    fn from(text: &str) -> Self {
        Self::new(text)
    }
}

impl From<String> for Schema {
    fn from(text: String) -> Self {
        Self::new(text)
    }
}

/// A schema, with the way in which a format uses it.
pub(super) struct SchemaUse {
    pub(super) schema: Schema,
    pub(super) format: SchemaFormat,
    pub(super) message: Option<String>,
    /// Whether the type converts itself to a Protobuf message, instead of JSON.
    pub(super) is_prost: bool,
}
