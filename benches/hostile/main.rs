//! Measures how much other clients slow down a well-behaved producer. Needs a quiet machine.
//!
//! `make bench-hostile` runs all benchmarks, and `ONLY=frames` one of them. `MEASURE=latency` and
//! `MEASURE=speed` run only one part of `frames` and `readers`. The hostile clients are those of
//! the tests in `tools/tests/hostile`.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    clippy::disallowed_methods,
    clippy::print_stderr,
    dead_code,
    unreachable_pub,
    reason = "a benchmark fails by panicking, and uses only a part of the tests' code"
)]

mod backfill;
mod frames;
mod measure;
mod readers;

#[path = "../../tools/tests/hostile/attacker.rs"]
mod attacker;
#[path = "../../tools/tests/hostile/generator.rs"]
mod generator;
#[path = "../../tools/tests/hostile/good.rs"]
mod good;
#[path = "../../tools/tests/hostile/kinds.rs"]
mod kinds;
#[path = "../../tools/tests/hostile/stalled.rs"]
mod stalled;

use std::process::ExitCode;

const BENCHMARKS: [(&str, fn()); 3] =
    [("frames", frames::run), ("readers", readers::run), ("backfill", backfill::run)];

fn main() -> ExitCode {
    // Cargo adds `--bench`.
    let wanted: Vec<_> = std::env::args().skip(1).filter(|it| !it.starts_with("--")).collect();
    let names = BENCHMARKS.map(|(name, _)| name);
    if let Some(unknown) = wanted.iter().find(|name| !names.contains(&name.as_str())) {
        eprintln!("unknown benchmark `{unknown}`; expected one of: {}", names.join(", "));
        return ExitCode::FAILURE;
    }
    for (name, run) in BENCHMARKS {
        if wanted.is_empty() || wanted.iter().any(|it| it == name) {
            eprintln!("{name}:");
            run();
        }
    }
    ExitCode::SUCCESS
}
