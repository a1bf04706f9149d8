//! Brokers of the earlier release and of this build run in one cluster, and can be downgraded until the metadata version is
//! raised.
//!
//! The tests with the earlier release are ignored, because they need its binary in `OLD_THALWEG`. `make upgrade-test` builds
//! that binary and runs them.

mod raising;
mod rolling;
mod securing;
mod starts;

use std::path::PathBuf;

use thalweg_harness::Ran;

/// The metadata versions of the earlier release and of this build.
const OLD_VERSION: u16 = 3;
const NEW_VERSION: u16 = thalweg_broker::cluster::METADATA_VERSION;

const STATUS: &[&str] = &["cluster", "status", "--output", "json", "--timeout", "1m"];
const UPGRADE: &[&str] = &["cluster", "upgrade", "--timeout", "1m"];

/// A broker of the earlier release says this when it finds metadata of a higher version.
const TOO_OLD: &str = "later release";

/// The binary of the earlier release.
fn old_program() -> PathBuf {
    let path = std::env::var_os("OLD_THALWEG");
    path.expect("OLD_THALWEG names no binary of the earlier release: run `make upgrade-test`")
        .into()
}

/// The metadata version in the output of [`STATUS`].
fn version(status: Ran) -> u16 {
    u16::try_from(status.good().json()["metadata_version"].as_u64().unwrap()).unwrap()
}
