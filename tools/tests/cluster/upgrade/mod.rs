//! Brokers of the previous release and of this build run in one cluster, and can be downgraded
//! until the metadata version is raised. Older metadata is migrated.
//!
//! The tests with the previous release are ignored, because they need its binary in `OLD_THALWEG`.
//! `make upgrade-test` builds it and runs them.

mod commands;
mod migration;
mod queues;
mod raising;
mod retention;
mod rolling;
mod securing;
mod standby;
mod starts;
mod status;
mod tiering;

use std::path::{Path, PathBuf};
use std::process::Command;

use thalweg_harness::{Ran, program, until};

use super::brokers::{BROKERS, Cluster, in_sync, voters};

/// The metadata version of the previous release.
const OLD_VERSION: u16 = thalweg_cluster::METADATA_VERSION_MIN;

/// The metadata version of this build.
const NEW_VERSION: u16 = thalweg_cluster::METADATA_VERSION;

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

fn serve(mut command: Command, data: &Path, listen: &str, options: &[&str]) -> Command {
    command.args(["serve", "--output", "json", "--http", "off", "--listen", listen]);
    command
        .args(["--set", "storage.free_bytes_min=1MiB"])
        .args(options)
        .arg("--data-dir")
        .arg(data);
    command
}

/// The command for a broker of the earlier release.
fn old(data: &Path, options: &[&str]) -> Command {
    serve(program(&old_program()), data, "127.0.0.1:0", options)
}

/// The metadata version in the output of [`STATUS`].
fn version(status: Ran) -> u16 {
    u16::try_from(status.good().json()["metadata_version"].as_u64().unwrap()).unwrap()
}

/// Restarts a broker with this binary, or with the built binary, and waits until its replicas of
/// these topics are in sync.
async fn restart(cluster: &mut Cluster, place: usize, program: Option<&Path>, topics: &[&str]) {
    cluster.stop_one(place);
    cluster.install(place, program);
    cluster.start_one(place);
    let admin = cluster.client().admin();
    voters(&admin).await;
    for topic in topics {
        in_sync(&admin, topic).await;
    }
}

/// Raises the metadata version, and waits until each broker knows it.
async fn raise_version(cluster: &mut Cluster) {
    until("the version is raised", || cluster.run(UPGRADE).code == 0).await;
    for place in 0..BROKERS {
        let broker = cluster.broker(place);
        until("each broker knows", || version(broker.run(STATUS)) == NEW_VERSION).await;
    }
}
