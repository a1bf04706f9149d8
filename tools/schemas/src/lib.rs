//! Turns Avro, Protobuf and JSON Schema records into JSON, with the schemas of a registry.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! [`Decoder`] finds the schema id in a key or value (`framing`), takes the schema from its `cache`
//! or from the `registry`, and decodes the payload (`schema`, with `avro`, `protobuf` and `json`).
//!
//! Any producer can write any bytes, so the time and memory for one value are bounded, and a value
//! that cannot be decoded is a result like any other. A field that does not fit its type is shown
//! raw, and spoils no other field. This package never writes to a registry.

mod avro;
mod cache;
mod decoder;
mod error;
mod framing;
mod json;
mod output;
mod protobuf;
mod registry;
mod schema;
mod source;

pub use decoder::{Decoded, DecodedRecord, Decoder};
pub use error::DecodeError;
pub use framing::{SchemaId, may_be_coincidence, schema_id};
pub use output::Annotations;
pub use registry::{OptionsError, RegistryOptions};
pub use source::SchemaFormat;
