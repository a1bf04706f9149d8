//! Decodes handwritten and hostile values with the schemas of a stand-in for a registry.
//!
//! `make schema-registry` does the same with a real registry and real serializers.
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod avro;
mod json;
mod keys;
mod oracles;
mod protobuf;
mod registry;
mod support;
