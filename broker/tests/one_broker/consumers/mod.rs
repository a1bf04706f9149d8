//! Real members of real groups: consumers of the client with one broker in this process, over real
//! sockets and files. Covers what unit tests of members and coordinator cannot: wiring, order on a
//! connection, restarts.
//!
//! Each test has its own broker, on free ports, in a temporary folder, with frequent heartbeats.

mod commits;
mod lives;
mod members;
mod processing;
mod random_faults;
mod sharing;
mod sight;
