//! Mirrors through the native protocol. The test takes the place of the copier.

mod offsets;
mod records;
