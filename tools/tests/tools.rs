//! The tests of the built binary. They form one program, so that their common code is compiled and
//! linked once. Only `fuzz` is a program of its own, because it replaces the allocator.
//!
//! Each module with tests is a *suite*. Some suites keep the machine busy, some limit times, and
//! `hostile` raises the limit of open files. So `scripts/run-tests.sh` gives each suite a process
//! of its own. To run one by hand, name it in the filter: `--test tools -- crash::`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::print_stderr,
    unreachable_pub,
    reason = "tests fail by panicking"
)]

mod cli;
mod cluster;
mod crash;
mod damage;
mod faults;
mod hostile;
mod load;
mod marks;
mod month;
mod prometheus;
