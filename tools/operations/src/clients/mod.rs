//! The clients of a cluster: who is connected, and who causes the load.
//!
//! The brokers count and rank. This module sums their lists, and turns counts into rates.

mod list;
mod shown;

pub(crate) use list::arranged;
pub use list::{CLI_CLIENT_ID, ClientList, ClientOrder, ClientSelection, Grouping, list, of_topic};
pub(crate) use shown::rate;
pub use shown::{ShownClient, ShownRefusal};
