//! All decoders of external data, with their names and initial inputs.

mod batch;
mod decoder;
mod filter;
mod folders;
mod kafka;
mod metadata;
mod object;
mod sasl;
mod shard;
mod storage;
mod wire;

pub use decoder::Decoder;
use thalweg_harness::golden;

/// All decoders.
pub fn all() -> Vec<Decoder> {
    let groups = [
        wire::all(),
        kafka::all(),
        sasl::all(),
        batch::all(),
        filter::all(),
        storage::all(),
        object::all(),
        metadata::all(),
        shard::all(),
        folders::all(),
    ];
    groups.into_iter().flatten().collect()
}
