//! Compares the mirrors with their source. Only reads, in both clusters.

mod all;
mod groups;
mod keys;
mod records;
mod result;
mod schemas;
#[cfg(test)]
mod tests;
mod topics;

pub use all::{VerifyProgress, verify};
pub(crate) use keys::compare_keys;
pub(crate) use records::{find_divergence, require_copies};
pub use result::Verified;
pub(crate) use schemas::read_schemas;
