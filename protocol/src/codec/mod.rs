//! Bounds-checked cursors over bytes: the only place with byte arithmetic.
//!
//! Owns [`Reader`], [`Writer`] and the variable-length integers. Never allocates by a decoded
//! number before checking that the announced bytes are there.

mod in_order;
mod reader;
pub mod varint;
mod writer;

pub use reader::{DecodeError, ELEMENTS_MAX, Reader};
pub use writer::{Chunks, Writer};
