//! Checks the manifests of the packages.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The folders of the packages, each with the packages that it may depend on, without their prefix
/// `thalweg-` and separated by spaces.
const ORDER: &[(&str, &str)] = &[
    ("protocol", ""),
    ("protocol/sasl", "protocol"),
    ("protocol/tls", "protocol"),
    ("protocol/download", "tls"),
    ("protocol/schema-formats", ""),
    ("protocol/registry-client", "protocol tls download schema-formats"),
    ("protocol/verdicts", ""),
    ("client", "protocol sasl tls schema-formats registry-client"),
    ("broker/safeguards", ""),
    ("broker/units", "protocol"),
    ("broker/storage", "protocol safeguards units"),
    ("broker/config", "protocol safeguards units"),
    ("broker/problems", "protocol safeguards"),
    ("broker/progress", "protocol units config"),
    ("broker/runtime", "protocol safeguards units problems"),
    ("broker/metrics", "protocol safeguards config progress runtime"),
    ("broker/tiering", "protocol tls safeguards storage runtime metrics"),
    ("broker/groups", "protocol safeguards units config progress runtime"),
    ("broker/queues", "protocol safeguards config progress runtime groups"),
    ("broker/registry", "protocol schema-formats safeguards"),
    (
        "broker/cluster",
        "protocol verdicts safeguards units storage config problems runtime metrics",
    ),
    (
        "broker/partition",
        "protocol safeguards units storage config progress problems runtime metrics",
    ),
    ("broker/auth", "protocol sasl tls download safeguards units config runtime metrics cluster"),
    (
        "broker/service",
        "protocol sasl schema-formats verdicts safeguards units storage config problems progress \
         runtime metrics tiering groups queues registry cluster partition auth",
    ),
    (
        "broker",
        "protocol sasl tls safeguards units storage config problems runtime metrics tiering \
         groups queues cluster partition auth service",
    ),
    ("tools/launcher", "protocol tls download"),
    ("tools/support/scenarios", "safeguards"),
    ("tools/support/harness", "protocol tls storage launcher scenarios"),
    (
        "tools/testing",
        "sasl tls client units storage config runtime cluster broker launcher harness",
    ),
    (
        "tools/operations",
        "protocol sasl tls verdicts client safeguards units config problems progress \
         registry-client",
    ),
    (
        "tools/migration",
        "protocol sasl tls verdicts client safeguards config runtime queues operations",
    ),
    ("tools/web", "protocol client units config registry-client operations"),
    ("tools/command", "tls client config tiering launcher registry-client operations"),
    ("tools/bench", "protocol tls client safeguards config runtime launcher operations command"),
    ("tools/demo", "client safeguards launcher registry-client operations command"),
    (
        "tools/export",
        "protocol tls schema-formats verdicts client safeguards units tiering registry-client \
         operations command",
    ),
    (
        "tools",
        "protocol sasl tls verdicts client safeguards units storage config problems runtime \
         metrics tiering groups cluster auth service broker launcher registry-client operations \
         migration web command bench demo",
    ),
];

/// The folder of the packages that serve only our own tests.
const SUPPORT: &str = "tools/support/";

/// Finds dependencies that violate this order, and shipped packages that have no place in it.
pub(crate) fn package_order(root: &Path) -> Vec<String> {
    let mut complaints = unordered(&manifest_of(root, "."));
    for (folder, allowed) in ORDER {
        complaints.extend(forbidden(folder, &manifest_of(root, folder), allowed));
    }
    complaints
}

fn unordered(workspace: &str) -> Vec<String> {
    let lines = workspace.lines().skip_while(|line| *line != "members = [").skip(1);
    let members = lines.map_while(|line| line.split('"').nth(1));
    let shipped = members.filter(|folder| !folder.starts_with(SUPPORT) && *folder != "benches");
    shipped
        .filter(|folder| ORDER.iter().all(|(listed, _)| listed != folder))
        .map(|folder| format!("{folder} has no place in the order of packages"))
        .collect()
}

fn forbidden(name: &str, manifest: &str, allowed: &str) -> Vec<String> {
    own_dependencies(manifest)
        .into_keys()
        .filter(|key| !allowed.split(' ').any(|allowed| allowed == key))
        .map(|key| format!("{name} depends on {key}, which is above it in the order"))
        .collect()
}

/// Finds shipped packages that depend on a package below `tools/support/`.
pub(crate) fn support_in_product(root: &Path) -> Vec<String> {
    let is_support = |name: &str| root.join(SUPPORT).join(name).is_dir();
    let mut complaints = Vec::new();
    for (folder, _) in ORDER.iter().filter(|(folder, _)| !folder.starts_with(SUPPORT)) {
        complaints.extend(used_support(folder, &manifest_of(root, folder), is_support));
    }
    complaints
}

fn used_support(folder: &str, manifest: &str, is_support: impl Fn(&str) -> bool) -> Vec<String> {
    let mut dependencies = own_dependencies(manifest);
    // Only the feature `internal`, for our own tests, switches these dependencies on.
    if folder == "tools/testing" {
        dependencies.retain(|_, declaration| !declaration.contains("optional = true"));
    }
    dependencies
        .into_keys()
        .filter(|name| is_support(name))
        .map(|name| format!("{folder} is shipped, but depends on {SUPPORT}{name}"))
        .collect()
}

/// The declarations of our own packages that a build without tests needs on any platform, by their
/// names without the prefix `thalweg-`.
fn own_dependencies(manifest: &str) -> BTreeMap<String, String> {
    let is_header = |line: &&str| {
        line.starts_with('[') && line.ends_with("dependencies]") && !line.contains("dev-")
    };
    let headers = manifest.lines().filter(is_header);
    headers
        .flat_map(|header| section(manifest, header))
        .filter_map(|(key, value)| Some((key.strip_prefix("thalweg-")?.to_owned(), value)))
        .collect()
}

fn manifest_of(root: &Path, folder: &str) -> String {
    fs::read_to_string(root.join(folder).join("Cargo.toml")).expect("a manifest")
}

/// Finds packages with unsafe code whose lints differ from the workspace's in more than
/// `unsafe_code`.
pub(crate) fn repeated_lints(root: &Path) -> Vec<String> {
    let workspace = manifest_of(root, ".");
    let of = |folder| differences(&workspace, folder, &manifest_of(root, folder));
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
    assert_eq!(forbidden("client", manifest, "protocol").len(), 1);
}

#[test]
fn package_outside_the_order_is_found() {
    let workspace = "members = [\n\"client\",\n\"tools/attic\",\n\"tools/support/tidy\",\n]\n";
    assert_eq!(unordered(workspace), ["tools/attic has no place in the order of packages"]);
}

#[test]
fn support_in_a_shipped_package_is_found() {
    let count = |folder: &str, header: &str, declaration: &str| {
        let manifest = format!("{header}\nthalweg-harness = {declaration}\n");
        used_support(folder, &manifest, |name| name == "harness").len()
    };
    let always = "{ workspace = true }";
    let optional = "{ workspace = true, optional = true }";
    assert_eq!(count("tools", "[dependencies]", always), 1);
    assert_eq!(count("tools", "[target.'cfg(unix)'.dependencies]", optional), 1);
    assert_eq!(count("tools", "[dev-dependencies]", always), 0);
    assert_eq!(count("tools/testing", "[dependencies]", always), 1);
    assert_eq!(count("tools/testing", "[dependencies]", optional), 0);
}

#[test]
fn missing_lint_is_found() {
    let workspace = "[workspace.lints.rust]\nunsafe_code = \"forbid\"\n[workspace.lints.clippy]\npanic = \"deny\"\n";
    let storage = "[lints.rust]\nunsafe_code = \"deny\"\n[lints.clippy]\n";
    assert_eq!(differences(workspace, "storage", storage).len(), 1);
}
