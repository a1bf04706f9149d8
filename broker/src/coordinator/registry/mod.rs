//! The driver of the schema registry, on the leader of `_schemas`.
//!
//! The first call of a leader epoch loads the state, which is dropped when that epoch ends. So an unused registry costs no
//! task and no memory. Reads run beside each other, and never wait for a parser or a commit.

mod driver;
mod error;
mod led;

pub(crate) use driver::{Handled, RegistryCall, SchemaRegistry};
pub(crate) use error::RegistryError;
pub(crate) use led::Leadership;
