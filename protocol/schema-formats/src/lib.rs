//! Avro, Protobuf and JSON Schema: schemas and their records, without I/O.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! A [`SchemaWithReferences`] is the text of a schema with the texts that it refers to. It has
//! four uses:
//!
//! | type | use | checks of the schema |
//! |---|---|---|
//! | [`Schema`] | decodes a payload to JSON | only those that reading needs |
//! | [`ColumnSchema`] | decodes a payload to typed columns | only those that reading needs |
//! | [`Encoder`] | encodes that JSON, or the cells of a row | only those that writing needs |
//! | [`Definition`] | identity and compatibility, for a registry | all |
//!
//! Anybody can send any schema and any bytes, so time, memory and depth are bounded, and a failure
//! is a result like any other. Parsers and checks need the stack of [`on_compiler_thread`]; values
//! are decoded and encoded on any thread. No reference is ever fetched.

mod avro;
mod budget;
mod cells;
mod column_filler;
mod column_schema;
mod column_tree;
mod compiler;
mod cycle;
mod definition;
mod encoder;
mod error;
mod example;
mod finding;
mod framing;
mod json;
mod json_schema;
mod origin;
mod output;
mod path;
mod protobuf;
mod quantity;
mod read_back;
mod schema;
mod source;
#[cfg(test)]
mod tests;
mod times;
mod value;
mod walk;

pub use cells::{DecimalMark, TimeReader, ambiguity};
pub use column_filler::{ColumnSink, ColumnValue};
pub use column_schema::ColumnSchema;
pub use column_tree::{COLUMNS_MAX, ColumnTree, ColumnType, ScalarType};
pub use compiler::on_compiler_thread;
pub use definition::{Definition, SchemaIdentity};
pub use encoder::Encoder;
pub use error::cause;
pub use finding::{Incompatibility, Policy};
pub use framing::{
    KEY_SCHEMA_HEADER, SchemaId, SchemaKey, VALUE_SCHEMA_HEADER, may_be_coincidence, schema_id,
    split, split_header,
};
pub use origin::KeptAnnotations;
pub use output::{Annotations, Branch, Form};
pub use protobuf::protobuf_imports;
pub use quantity::{Quantity, QuantityComparison};
pub use schema::Schema;
pub use source::{
    IMPORTS_MAX, Import, SCHEMA_BYTES_MAX, SOURCE_BYTES_MAX, SchemaFormat, SchemaWithReferences,
};
