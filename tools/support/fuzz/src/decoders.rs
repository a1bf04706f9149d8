//! The decoders of the seeded runs that work in memory.

#[path = "../../../tests/fuzz/decoders/batch.rs"]
mod batch;
#[path = "../../../tests/fuzz/decoders/decoder.rs"]
mod decoder;
#[path = "../../harness/src/testing/golden.rs"]
mod golden;
#[path = "../../../tests/fuzz/decoders/kafka.rs"]
mod kafka;
#[path = "../../../tests/fuzz/decoders/object.rs"]
mod object;
#[path = "../../../tests/fuzz/decoders/sasl.rs"]
mod sasl;
#[path = "../../../tests/fuzz/decoders/storage.rs"]
mod storage;
#[path = "../../../tests/fuzz/decoders/wire.rs"]
mod wire;

pub use decoder::Decoder;

/// All decoders.
pub fn all() -> Vec<Decoder> {
    [wire::all(), kafka::all(), sasl::all(), batch::all(), storage::all(), object::all()]
        .into_iter()
        .flatten()
        .collect()
}
