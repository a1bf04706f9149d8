//! A schema as a registry returns it.

use std::fmt;

use serde::Deserialize;

/// The language of a schema. Registries leave it out for Avro.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum SchemaFormat {
    #[default]
    Avro,
    Protobuf,
    Json,
}

impl SchemaFormat {
    /// The name in JSON output.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Avro => "avro",
            Self::Protobuf => "protobuf",
            Self::Json => "json",
        }
    }
}

impl fmt::Display for SchemaFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Avro => "Avro",
            Self::Protobuf => "Protobuf",
            Self::Json => "JSON Schema",
        })
    }
}

/// The text of a schema, with all schemas that it refers to.
#[derive(Debug)]
pub struct Source {
    pub format: SchemaFormat,
    pub text: String,
    /// Each import comes after the imports that it refers to.
    pub imports: Vec<Import>,
}

/// A schema that another schema refers to.
#[derive(Debug)]
pub struct Import {
    /// The name of an Avro type, or the path of a Protobuf file.
    pub name: String,
    pub text: String,
}

impl Source {
    pub fn bytes(&self) -> usize {
        self.text.len() + self.imports.iter().map(|import| import.text.len()).sum::<usize>()
    }
}
