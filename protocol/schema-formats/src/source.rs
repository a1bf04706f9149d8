//! A schema as a registry returns it.

use std::fmt;

use serde::{Deserialize, Serialize};

pub const SCHEMA_BYTES_MAX: usize = 1024 * 1024;

/// The largest size of a schema together with its imports.
pub const SOURCE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The most schemas that one schema refers to, directly or not.
pub const IMPORTS_MAX: usize = 100;

/// The language of a schema. Registries leave it out for Avro.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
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

    /// Whether this value of a registry's parameter `format` changes the text of a schema.
    pub fn has_rendering(self, format: &str) -> bool {
        matches!(
            (self, format.to_ascii_lowercase().as_str()),
            (Self::Avro, "resolved") | (Self::Protobuf, "serialized" | "ignore_extensions")
        )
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaWithReferences {
    pub format: SchemaFormat,
    pub text: String,
    /// Each import comes after the imports that it refers to.
    pub imports: Vec<Import>,
}

/// A schema that another schema refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Import {
    /// The name of an Avro type, the path of a Protobuf file, or the URL in a `$ref`.
    pub name: String,
    pub text: String,
}

impl SchemaWithReferences {
    pub(crate) fn with_text(&self, text: String) -> Self {
        Self { format: self.format, text, imports: self.imports.clone() }
    }

    pub fn bytes(&self) -> usize {
        self.text.len() + self.imports.iter().map(|import| import.text.len()).sum::<usize>()
    }

    pub fn check_size(&self) -> Result<(), String> {
        let own = self.text.len();
        let all = self.bytes();
        let imports = self.imports.len();
        if own > SCHEMA_BYTES_MAX {
            Err(format!("the schema has {own} bytes, and the limit is {SCHEMA_BYTES_MAX}"))
        } else if all > SOURCE_BYTES_MAX {
            Err(format!(
                "the schema and its references have {all} bytes, and the limit is {SOURCE_BYTES_MAX}"
            ))
        } else if imports > IMPORTS_MAX {
            Err(format!("the schema refers to {imports} schemas, and the limit is {IMPORTS_MAX}"))
        } else {
            Ok(())
        }
    }
}
