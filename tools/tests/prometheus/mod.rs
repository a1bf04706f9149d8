//! Tests metrics, alerts and dashboard with a real Prometheus, which scrapes a broker under load.
//!
//! Results of PromQL queries must match the counts of the load. `promtool` checks the format of the
//! metrics and tests every alert. Queries of the dashboard and of the alerts may only use existing
//! metrics and labels, and must have values with only Kafka's clients. The table of the alerts in
//! `docs/operating/alerts.md` must be complete. The kinds in the list of problems must match the
//! alerts.
//!
//! `scripts/debian-package.sh` provides Prometheus.

mod commands;
mod documents;
mod group;
mod kafka_load;
mod problems;
mod promql;
pub mod queries;
mod rules;
mod scrape;
mod server;

use std::path::{Path, PathBuf};

use thalweg_harness::say;

fn project() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// One of the Prometheus programs, from `PATH` or from where `scripts/debian-package.sh` unpacks
/// it.
fn program(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let unpacked = project().join("target/prometheus/usr/bin");
    let found = std::env::split_paths(&path)
        .chain([unpacked])
        .map(|folder| folder.join(name))
        .find(|program| program.is_file());
    found.unwrap_or_else(|| panic!("{name} is missing; `make metrics-check` gets it"))
}
