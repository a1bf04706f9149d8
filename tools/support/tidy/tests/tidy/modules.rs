//! Checks the dependencies between modules, the content of `mod.rs` files, and the opening docs of
//! files.

use crate::source::Source;

/// The modules of one package from the bottom up. Spaces separate the modules of a layer.
type Layers = &'static [&'static str];

/// The packages with layers inside. A module uses only itself and lower layers.
const LAYERS: &[(&str, Layers)] = &[
    (
        "broker/storage/src/",
        &[
            "fs primitives",
            "open_files producer state sync",
            "index",
            "segment",
            "journal",
            "log_dir",
            "error",
            "read",
            "log search",
            "compaction object",
            "recovery",
            "future",
        ],
    ),
    ("broker/runtime/src/", &["clock_trust governor", "metrics transport"]),
    ("broker/tiering/src/", &["store", "backend objects", "cache"]),
    ("broker/partition/src/", &["state disk", "driver", "background"]),
    ("broker/service/src/", &["tiering", "replication coordinator", "queues", "api"]),
    ("broker/src/", &["frontend", "server"]),
    (
        "client/src/",
        &[
            "attendance auth counter latency record system",
            "clock error",
            "connection_events metadata retry",
            "tls",
            "config",
            "connection",
            "pool",
            "router",
            "client",
            "consumer producer",
            "admin search transaction",
            "queue",
            "process",
            "typed",
        ],
    ),
];

/// Finds uses of the same or a higher layer.
pub(crate) fn layer_order(files: &[Source]) -> Vec<String> {
    LAYERS.iter().flat_map(|(folder, layers)| order_in(folder, layers, files)).collect()
}

/// Finds packages with layers of which no file was read.
pub(crate) fn unread_packages(files: &[Source]) -> Vec<String> {
    let is_read = |folder| files.iter().any(|file| file.path.starts_with(folder));
    let unread = LAYERS.iter().filter(|(folder, _)| !is_read(folder));
    unread.map(|(folder, _)| format!("no file of {folder} was read")).collect()
}

/// Finds frontends that name the metadata image. They get a `View` of it, which hides the topics
/// that a caller may not see.
pub(crate) fn images_in_frontends(files: &[Source]) -> Vec<String> {
    let is_frontend =
        |file: &&Source| file.path.starts_with("broker/src/frontend/") && !file.is_test();
    let names_image = |file: &&Source| {
        file.shipped().split(|c: char| !c.is_alphanumeric()).any(|word| word == "Image")
    };
    let found = files.iter().filter(is_frontend).filter(names_image);
    found.map(|file| format!("{}: names `Image`; use `api::View`", file.path)).collect()
}

fn order_in(folder: &str, layers: Layers, files: &[Source]) -> Vec<String> {
    let layer =
        |module: &str| layers.iter().position(|layer| layer.split(' ').any(|it| it == module));
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.is_test()) {
        let Some(inside) = file.path.strip_prefix(folder) else { continue };
        let module = inside.split(['/', '.']).next().unwrap_or(inside);
        // Every folder needs a layer. A file beside the folders is checked if it has one.
        if !inside.contains('/') && layer(module).is_none() {
            continue;
        }
        let Some(from) = layer(module) else {
            complaints.push(format!("{}: module {module} is in no layer", file.path));
            continue;
        };
        for used in modules_used(file.shipped()) {
            if used != module && layer(&used).is_some_and(|to| to >= from) {
                complaints
                    .push(format!("{}: {module} uses {used}, which is not below it", file.path));
            }
        }
    }
    complaints
}

/// The modules that a text uses through `crate::`, including grouped imports.
fn modules_used(text: &str) -> Vec<String> {
    let code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code: String = code.collect::<Vec<_>>().join("\n");
    let mut used = Vec::new();
    for (at, _) in code.match_indices("crate::") {
        let before = code[..at].chars().next_back();
        if before.is_some_and(|c| c == '$' || c.is_alphanumeric() || c == '_') {
            continue;
        }
        let name: String =
            code[at + 7..].chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
        used.push(name);
    }
    used.sort();
    used.dedup();
    used
}

/// Finds `mod.rs` files that contain more than docs, attributes, `mod` and `use`.
pub(crate) fn mod_files(files: &[Source]) -> Vec<String> {
    let mod_files = files.iter().filter(|file| file.path.ends_with("/mod.rs"));
    // `fs/mod.rs` may also define the trait that all its modules implement.
    let mod_files = mod_files.filter(|file| !file.path.ends_with("/fs/mod.rs") && !file.is_test());
    mod_files
        .flat_map(|file| {
            let strange = strange_lines(file.shipped());
            strange.into_iter().map(move |line| format!("{}: mod.rs contains {line:?}", file.path))
        })
        .collect()
}

fn strange_lines(text: &str) -> Vec<String> {
    let mut depth = 0_usize;
    let mut strange = Vec::new();
    for line in text.lines() {
        let code = line.trim();
        let opens = code.matches(['{', '[']).count();
        let closes = code.matches(['}', ']']).count();
        let begins = ["//", "#[", "#!", "mod ", "pub mod ", "pub(crate) mod ", "pub(super) mod "]
            .iter()
            .chain(&["use ", "pub use ", "pub(crate) use ", "pub(super) use ", "pub(in "])
            .any(|start| code.starts_with(start));
        if depth == 0 && !code.is_empty() && !begins {
            strange.push(code.to_owned());
        }
        if !code.starts_with("//") {
            depth = (depth + opens).saturating_sub(closes);
        }
    }
    strange
}

/// Finds files that do not start with a `//!` comment.
pub(crate) fn opening_docs(files: &[Source]) -> Vec<String> {
    let silent = files.iter().filter(|file| {
        !file.path.ends_with("/tests.rs") && !file.text.trim_start().starts_with("//!")
    });
    silent.map(|file| format!("{}: does not start with a //! comment", file.path)).collect()
}

#[test]
fn use_of_higher_or_same_layer_is_found() {
    let up = Source::sample("broker/service/src/replication/a.rs", "use crate::api::Failure;");
    let across = Source::sample(
        "broker/service/src/coordinator/a.rs",
        "fn f(l: &crate::replication::Lag) {}",
    );
    let down = Source::sample("broker/service/src/api/a.rs", "use crate::replication::Lag;");
    let homeless = Source::sample("broker/src/attic/a.rs", "");
    assert_eq!(layer_order(&[up, across, down, homeless]).len(), 3);
}

#[test]
fn storage_modules_use_lower_layers_only() {
    let up = Source::sample("broker/storage/src/segment/a.rs", "use crate::log::Log;");
    let down = Source::sample("broker/storage/src/log/a.rs", "use crate::segment::Segment;");
    assert_eq!(layer_order(&[up, down]).len(), 1);
}

#[test]
fn file_beside_the_folders_uses_lower_layers_only() {
    let up = Source::sample("client/src/client.rs", "use crate::admin::Admin;");
    let down = Source::sample("client/src/admin.rs", "use crate::client::Client;");
    let root = Source::sample("client/src/lib.rs", "pub use crate::admin::Admin;");
    assert_eq!(layer_order(&[up, down, root]).len(), 1);
}

#[test]
fn code_in_mod_file_is_found() {
    let mod_file = "//! Docs.\nmod a;\npub use a::{\n    B,\n};\nfn c() {}\n";
    assert_eq!(strange_lines(mod_file), ["fn c() {}"]);
}

#[test]
fn missing_opening_docs_are_found() {
    assert_eq!(opening_docs(&[Source::sample("client/src/a.rs", "fn a() {}")]).len(), 1);
}

#[test]
fn image_in_a_frontend_is_found() {
    let check = |path| images_in_frontends(&[Source::sample(path, "use thalweg_cluster::Image;")]);
    assert_eq!(check("broker/src/frontend/kafka/a.rs").len(), 1);
    assert_eq!(check("broker/service/src/api/a.rs").len(), 0);
}
