//! The decoders of the seeded runs that work in memory.

#[path = "../../tools/tests/fuzz/decoders/batch.rs"]
mod batch;
#[path = "../../tools/tests/fuzz/decoders/decoder.rs"]
mod decoder;
#[path = "../../tools/harness/src/testing/golden.rs"]
mod golden;
#[path = "../../tools/tests/fuzz/decoders/kafka.rs"]
mod kafka;
#[path = "../../tools/tests/fuzz/decoders/object.rs"]
mod object;
#[path = "../../tools/tests/fuzz/decoders/sasl.rs"]
mod sasl;
#[path = "../../tools/tests/fuzz/decoders/storage.rs"]
mod storage;
#[path = "../../tools/tests/fuzz/decoders/wire.rs"]
mod wire;

pub use decoder::Decoder;

/// All decoders.
pub fn all() -> Vec<Decoder> {
    [wire::all(), kafka::all(), sasl::all(), batch::all(), storage::all(), object::all()]
        .into_iter()
        .flatten()
        .collect()
}
