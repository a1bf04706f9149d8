//! Avro, Protobuf and JSON Schema: schemas and their records, without I/O.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! A key or value names its schema by an id (`framing`). A [`Schema`] is compiled from its
//! [`Source`], and decodes the payload (`avro`, `protobuf` and `json`).
//!
//! Any producer can write any bytes, so the time and memory for one value are bounded, and a value
//! that cannot be decoded is a result like any other. A field that does not fit its type is shown
//! raw, and spoils no other field.

mod avro;
mod error;
mod framing;
mod json;
mod output;
mod protobuf;
mod schema;
mod source;

pub use error::cause;
pub use framing::{SchemaId, may_be_coincidence, schema_id, split};
pub use output::Annotations;
pub use schema::Schema;
pub use source::{Import, SchemaFormat, Source};
