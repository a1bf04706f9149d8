//! Checks the manifests of the packages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The folders of the packages, each with the packages that it may depend on, without their prefix
/// `thalweg-`.
const ORDER: &[(&str, &[&str])] = &[
    ("protocol", &[]),
    ("protocol/sasl", &["protocol"]),
    ("protocol/tls", &[]),
    ("protocol/download", &["tls"]),
    ("protocol/schemas", &[]),
    ("protocol/verdicts", &[]),
    ("client", &["protocol", "sasl", "tls"]),
    ("broker/foundation", &[]),
    ("broker/storage", &["protocol", "foundation"]),
    ("broker/base", &["protocol", "foundation"]),
    ("broker/metrics", &["protocol", "foundation", "base"]),
    ("broker/tiering", &["protocol", "tls", "foundation", "storage", "base", "metrics"]),
    ("broker/groups", &["protocol", "foundation", "base"]),
    ("broker/queues", &["protocol", "foundation", "base", "groups"]),
    ("broker/registry", &["protocol", "schema-formats", "foundation"]),
    ("broker/cluster", &["protocol", "foundation", "storage", "base", "metrics"]),
    ("broker/partition", &["protocol", "foundation", "storage", "base", "metrics"]),
    (
        "broker/auth",
        &["protocol", "sasl", "tls", "download", "foundation", "base", "metrics", "cluster"],
    ),
    (
        "broker/service",
        &[
            "protocol",
            "sasl",
            "schema-formats",
            "verdicts",
            "foundation",
            "storage",
            "base",
            "metrics",
            "groups",
            "queues",
            "registry",
            "cluster",
            "auth",
            "partition",
            "tiering",
        ],
    ),
    (
        "broker",
        &[
            "protocol",
            "sasl",
            "tls",
            "foundation",
            "storage",
            "base",
            "metrics",
            "groups",
            "queues",
            "cluster",
            "auth",
            "partition",
            "tiering",
            "service",
        ],
    ),
    ("tools/support/harness", &["protocol", "tls", "foundation", "storage"]),
    ("tools/testing", &["sasl", "tls", "storage", "broker", "client", "harness"]),
    ("tools/registry-client", &["protocol", "tls", "download", "schema-formats", "client"]),
    ("tools/operations", &["protocol", "sasl", "tls", "base", "client", "schemas", "verdicts"]),
    (
        "tools/migration",
        &[
            "protocol",
            "sasl",
            "tls",
            "foundation",
            "base",
            "queues",
            "client",
            "operations",
            "verdicts",
        ],
    ),
    ("tools/web", &["protocol", "sasl", "tls", "client", "schemas", "operations"]),
    (
        "tools",
        &[
            "protocol",
            "sasl",
            "tls",
            "foundation",
            "storage",
            "tiering",
            "broker",
            "client",
            "test",
            "harness",
            "schemas",
            "operations",
            "migration",
            "web",
            "verdicts",
        ],
    ),
];

/// Finds dependencies that violate this order.
pub(crate) fn package_order(root: &Path) -> Vec<String> {
    let mut complaints = Vec::new();
    for (folder, allowed) in ORDER {
        let manifest =
            fs::read_to_string(root.join(folder).join("Cargo.toml")).expect("a manifest");
        complaints.extend(forbidden(folder, &manifest, allowed));
    }
    complaints
}

fn forbidden(name: &str, manifest: &str, allowed: &[&str]) -> Vec<String> {
    let shipped = section(manifest, "[dependencies]");
    let ours = shipped.keys().filter_map(|key| key.strip_prefix("thalweg-"));
    ours.filter(|key| !allowed.contains(key))
        .map(|key| format!("{name} depends on {key}, which is above it in the order"))
        .collect()
}

/// Finds packages with unsafe code whose lints differ from the workspace's in more than
/// `unsafe_code`.
pub(crate) fn repeated_lints(root: &Path) -> Vec<String> {
    let read = |file: &str| fs::read_to_string(root.join(file)).expect("a manifest");
    let workspace = read("Cargo.toml");
    let of = |folder| differences(&workspace, folder, &read(&format!("{folder}/Cargo.toml")));
    ["broker/storage", "benches"].into_iter().flat_map(of).collect()
}

fn differences(workspace: &str, folder: &str, manifest: &str) -> Vec<String> {
    let mut complaints = Vec::new();
    for table in ["rust", "clippy"] {
        let mut theirs = section(workspace, &format!("[workspace.lints.{table}]"));
        let mut ours = section(manifest, &format!("[lints.{table}]"));
        if theirs.is_empty() {
            complaints.push(format!("the workspace has no lints.{table}"));
        }
        theirs.remove("unsafe_code");
        if ours.remove("unsafe_code").is_some_and(|level| level != "\"deny\"") {
            complaints.push(format!("{folder} must deny unsafe_code"));
        }
        if theirs != ours {
            complaints.push(format!("lints.{table} of {folder} differ from the workspace's"));
        }
    }
    complaints
}

/// The `key = value` lines of one table.
fn section(manifest: &str, header: &str) -> BTreeMap<String, String> {
    let lines = manifest.lines().skip_while(|line| line.trim() != header).skip(1);
    let lines = lines.take_while(|line| !line.starts_with('['));
    lines
        .filter(|line| !line.trim_start().starts_with('#'))
        .filter_map(|line| line.split_once('='))
        .map(|(key, value)| {
            let key = key.trim().trim_end_matches(".workspace");
            (key.to_owned(), value.trim().to_owned())
        })
        .collect()
}

#[test]
fn upward_dependency_is_found() {
    let manifest = "[dependencies]\nthalweg-broker.workspace = true\nbytes.workspace = true\n";
    assert_eq!(forbidden("client", manifest, &["protocol"]).len(), 1);
}

#[test]
fn missing_lint_is_found() {
    let workspace = "[workspace.lints.rust]\nunsafe_code = \"forbid\"\n[workspace.lints.clippy]\npanic = \"deny\"\n";
    let storage = "[lints.rust]\nunsafe_code = \"deny\"\n[lints.clippy]\n";
    assert_eq!(differences(workspace, "storage", storage).len(), 1);
}
