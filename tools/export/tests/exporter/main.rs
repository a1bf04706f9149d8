//! Runs the exporter against real brokers, and reads its tables back.
//!
//! The brokers are processes of the binary `thalweg`, which must be built beside the exporter.
//! Depending on the broker's package would compile it a second time.
#![allow(clippy::unwrap_used, clippy::panic, unreachable_pub, reason = "tests fail by panicking")]

mod awkward;
mod erasure;
mod failures;
mod following;
mod histories;
mod lake;
mod ordinary;
mod seeded;
mod single_file;
mod verification;

// The topics that every reader of `thalweg` must pass.
#[path = "../../../tests/cli/awkward/model.rs"]
mod model;
#[expect(dead_code, reason = "the other readers need more")]
#[path = "../../../tests/cli/awkward/site.rs"]
mod site;
