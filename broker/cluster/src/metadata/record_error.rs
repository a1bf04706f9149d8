//! Errors when decoding metadata records.

use thalweg_protocol::codec::DecodeError;

/// Why bytes cannot be decoded as a record.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The kind is unknown: a later release wrote it.
    #[error(
        "metadata record of unknown kind {kind} (version {version}): it was written by a later release; start that release"
    )]
    Kind { kind: u16, version: u16 },
    /// The version is unknown: a later release wrote it.
    #[error(
        "metadata record {name} has version {found}, this release knows 1 to {known}: it was written by a later release; start that release"
    )]
    Version {
        name: &'static str,
        found: u16,
        /// The newest version that this release supports.
        known: u16,
    },
    /// Kind, version or length cannot be read.
    #[error("head of a metadata record: {source}")]
    Head { source: DecodeError },
    /// The body does not match its kind and version.
    #[error("metadata record {name}, version {version}: {source}")]
    Body { name: &'static str, version: u16, source: DecodeError },
}
