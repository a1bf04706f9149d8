//! The clients of this broker, and their usage.
//!
//! A *client* is all connections with the same user, client id, address and library. The
//! [`ClientTable`] finds a connection's client once, and the handlers then count through its
//! [`ClientMeter`], which also feeds the metrics of the client's user.
//!
//! Invariants: the table has the clients with open connections, and a bounded number of others. A
//! closed client that has to make room stays in the sum of its user.

mod list;
mod meter;
mod name;
mod refused;
mod table;
#[cfg(test)]
mod tests;
mod usage;

pub use meter::{ClientMeter, ListedConnection};
pub use name::ClientName;
pub(super) use refused::{NotedRefusal, RefusalKind, lasting_refusals};
pub use table::ClientTable;
