//! Proves that record batches round-trip with every codec, that malformed input is refused within
//! the memory limit, and that the format on disk and on the wire does not change.
//!
//! How: random records (`round_trip`); flipped bits, truncation, bombs and forged numbers
//! (`hostile`); each rule broken separately (`check`); files of other releases and programs
//! (`golden`).

mod check;
mod golden;
mod hostile;
mod round_trip;
mod sample;
