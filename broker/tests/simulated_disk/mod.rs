//! Planted defects in the broker must be detected. Also tests the effects of failed syncs and full
//! disks.
//!
//! A real partition, or a whole broker with a real client on loopback, runs on the simulated disk,
//! which loses unsynced data. Each scenario returns an error if something is wrong: the correct
//! build must pass it, and the same build with the defect must fail. A defect on one thread is
//! planted there; one in the threads of a broker is planted in a child process of this test binary.

mod acks;
mod burst;
mod cold;
mod covered;
mod failed_sync;
mod flushed;
mod folders;
mod full_disk;
mod groups;
mod journal;
mod lanes;
mod machine;
mod making;
mod one_partition;
mod partition;
mod pinned;
mod threads;
mod verdict;
mod whole;
