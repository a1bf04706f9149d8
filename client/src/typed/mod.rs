//! Typed topics: the values of records as Rust types, in plain JSON or with a registry's schema.
//!
//! Owns the conversion between a type and the bytes of a value. Never skips a record that it cannot
//! decode. The codecs are those of `thalweg-schema-formats`, and the cache of writers' schemas is
//! that of `thalweg-registry-client`.

#[cfg(feature = "schemas")]
mod codec;
mod error;
mod finite;
mod format;
mod process;
#[cfg(feature = "schemas")]
mod schema;
mod topic;

pub use error::TopicError;
pub use format::Format;
pub use process::FromValue;
#[cfg(feature = "schemas")]
pub use schema::Schema;
pub use topic::TypedTopic;
