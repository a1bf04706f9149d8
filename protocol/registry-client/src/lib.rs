//! Calls schema registries, and turns Avro, Protobuf and JSON Schema records into JSON with their
//! schemas.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! A [`Registry`] is the cluster's own, or another registry, which is only read. [`Decoder`] finds
//! the schema that a key or value names, takes it from its `cache` or from the registry, and lets
//! `thalweg_schema_formats` decode the payload. A value that cannot be decoded is a result like any
//! other.

mod cache;
mod decoder;
mod document;
mod error;
mod registry;
mod remote;

pub use decoder::{Decoded, DecodedParts, DecodedRecord, Decoder};
pub use document::{Document, Reference, Version, VersionName, escaped, split_context};
pub use error::{DecodeError, RegistryError};
pub use registry::{BoxFuture, ClusterClient, Registry};
pub use remote::{OptionsError, RegistryOptions};
pub use thalweg_schema_formats::{
    Annotations, Branch, DecimalMark, Encoder, Form, IMPORTS_MAX, KEY_SCHEMA_HEADER,
    KeptAnnotations, Quantity, QuantityComparison, SchemaFormat, SchemaId, SchemaKey,
    VALUE_SCHEMA_HEADER, ambiguity, may_be_coincidence, on_compiler_thread, protobuf_imports,
    schema_id,
};
