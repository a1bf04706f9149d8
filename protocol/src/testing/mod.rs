//! Descriptions and random values of the native messages; only with the feature `testing`.
//!
//! The macros that declare a message implement [`Describe`] and [`Sample`] for it. Tests generate
//! `docs/formats/native-messages.md` from the descriptions, and encode and decode the values.
//! Only a type with a handwritten encoding needs an entry in `samples` and in `shapes`.

mod description;
mod samples;
mod shapes;

pub use description::{Describe, Doc, Enumeration, Field, Sample, Shape, Struct, Variant};
pub(crate) use description::{describe_enum, describe_struct, doc_line};

pub use crate::error_code::ERROR_CODES;
