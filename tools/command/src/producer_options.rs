//! The values of the options that configure a producer.

use clap::ValueEnum;
use thalweg_client::{Acks, Compression};

/// When a record counts as delivered.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum AcksName {
    /// As soon as it is sent; it may get lost unnoticed
    None,
    /// When the leader has it in memory; a power failure may lose it
    Leader,
    /// When it is as durable as the topic requires: by default, on stable storage
    All,
}

/// Codecs, as option values.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum CompressionName {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl From<AcksName> for Acks {
    fn from(name: AcksName) -> Self {
        match name {
            AcksName::None => Self::None,
            AcksName::Leader => Self::Leader,
            AcksName::All => Self::All,
        }
    }
}

impl From<CompressionName> for Compression {
    fn from(name: CompressionName) -> Self {
        match name {
            CompressionName::None => Self::None,
            CompressionName::Gzip => Self::Gzip,
            CompressionName::Snappy => Self::Snappy,
            CompressionName::Lz4 => Self::Lz4,
            CompressionName::Zstd => Self::Zstd,
        }
    }
}
