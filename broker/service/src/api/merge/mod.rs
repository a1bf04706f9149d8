//! The requests with which a client merges a topic in the trash with the newer topic of its name.

mod group;
mod partition;
mod topic;
