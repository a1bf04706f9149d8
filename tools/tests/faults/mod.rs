//! Tests a real broker with faults of its machine: a full disk, a failed sync, flipped bits, a
//! stopped process, clock jumps, too few file descriptors and too little memory. No acknowledged
//! record may be lost, unaffected functions must keep working, and the broker must report what is
//! wrong.
//!
//! Each test checks that its fault really happened, and otherwise fails as vacuous.
//! `N` and `SEED` apply to the flipped bits.
#![allow(clippy::disallowed_methods, reason = "these tests wait for real time, and measure it")]

mod clients;
mod clock;
mod descriptors;
mod failed_sync;
mod flipped;
mod full_disk;
mod memory;
mod paused;
