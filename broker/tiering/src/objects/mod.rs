//! Storing, finding, reading and verifying the objects of a partition.
//!
//! Uses no clock and starts no task. Over a store that replies at once every future is ready at
//! once, so the simulator runs this code unchanged.
//!
//! The loads of lists, trailers and blocks return boxed futures, so that the packages above do not
//! compile them again.

mod damage;
mod error;
mod loader;
mod names;
mod pending;
mod queries;
mod search;
mod times;
mod walk;
mod writer;

pub use damage::KnownDamage;
pub use error::RemoteError;
pub use names::{is_loss_mark, loss_mark, object_names, object_sizes};
pub(crate) use queries::check_range;
pub use queries::{Depth, Objects, Oldest};
pub use search::RemoteSearch;
pub use walk::Chain;
pub use writer::ObjectWriter;
