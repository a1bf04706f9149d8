//! Proves that the native protocol matches its document and test vectors, and that malformed input
//! is handled.
//!
//! `golden` decodes and encodes the vectors in `tests/golden/native`, and `values` pins what they
//! mean; `random` encodes and decodes thousands of random messages; `ranges` tests single fields;
//! `hostile` truncates and changes vectors and measures the allocations of decoding; `cost`
//! measures those of valid messages; `generated` writes parts of `docs/formats/native-*.md`, and
//! `document` compares their handwritten parts with the code.

mod cost;
mod document;
mod generated;
mod golden;
mod hostile;
mod random;
mod ranges;
mod values;
mod vectors;
mod whole;
