//! Turns Avro, Protobuf and JSON Schema records into JSON, with the schemas of a registry.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! [`Decoder`] finds the schema id in a key or value, takes the schema from its `cache` or from the
//! `registry`, and lets `thalweg_schema_formats` decode the payload. A value that cannot be decoded
//! is a result like any other. This package never writes to a registry.

mod cache;
mod decoder;
mod error;
mod registry;

pub use decoder::{Decoded, DecodedRecord, Decoder};
pub use error::DecodeError;
pub use registry::{OptionsError, RegistryOptions};
pub use thalweg_schema_formats::{
    Annotations, SchemaFormat, SchemaId, may_be_coincidence, schema_id,
};
