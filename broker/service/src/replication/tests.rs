//! Two brokers that copy partitions from each other through [`FetchState`] and [`LeaderSessions`],
//! with real logs on simulated disks, on the test's own thread.

mod compacted;
mod damaged;
mod histories;
mod network;
mod sessions;
mod sync_waits;
