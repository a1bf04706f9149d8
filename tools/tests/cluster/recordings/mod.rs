//! The stored data of every release opens whole in this build.
//!
//! A *recording* is an archive in `tools/tests/golden/recordings/`, which
//! `scripts/record-release.py` has made with the binary of a release. It has the data folders of
//! one broker or of three, their backup, their store, and a list of all that the script has
//! written. The tests compare with that list, and need no earlier binary.
//!
//! `RECORDING` limits the tests to the recordings whose names contain its text.

mod expected;
mod jobs;
mod recording;
mod session;
mod stored;
mod upgrade;

pub use recording::{ReadyBrokers, Recording};
