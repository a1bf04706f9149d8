//! Checks that packages explain themselves: by their names, by how other packages import them, and
//! by what they contain.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::Visit;
use syn::{ItemExternCrate, ItemUse, UseTree, Visibility};

use crate::source::Source;

/// The released packages whose names do not follow from their folders.
const RELEASED_NAMES: [(&str, &str); 2] = [("tools", "thalweg"), ("tools/testing", "thalweg-test")];

/// The released re-export of a module.
const RELEASED_REEXPORT: (&str, &str) = ("client/src/lib.rs", "thalweg_protocol::access");

/// The folder of the programs that run Kafka's clients. They use no package of ours.
const FOREIGN_CLIENTS: &str = "tools/support/interop/";

/// Names that would fit any content.
const VAGUE_NAMES: [&str; 10] = [
    "base",
    "basics",
    "common",
    "core",
    "foundation",
    "helpers",
    "misc",
    "shared",
    "util",
    "utils",
];

/// The packages that nearly all others use, and the subjects that do not belong there.
const LOWEST_PACKAGES: [&str; 3] = ["broker/runtime/", "broker/safeguards/", "broker/units/"];
const HIGHER_SUBJECTS: [&str; 3] = ["group", "problem", "queue"];

/// Finds packages that are not named after their folders or their contents, and manifests that give
/// a package of ours a second name.
pub(crate) fn misnamed(texts: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in texts.iter().filter(|file| !file.path.starts_with(FOREIGN_CLIENTS)) {
        let renames = |line: &&str| line.replace(' ', "").contains("package=\"thalweg");
        if file.path.ends_with("Cargo.toml") {
            let lines = file.text.lines().filter(renames);
            complaints.extend(lines.map(|line| format!("{}: renames in `{line}`", file.path)));
        }
        if let Some(folder) = file.path.strip_suffix("/Cargo.toml") {
            complaints.extend(wrong_name(folder, &file.text));
        }
    }
    complaints
}

fn wrong_name(folder: &str, manifest: &str) -> Option<String> {
    let last = folder.rsplit('/').next().unwrap_or(folder);
    let released = RELEASED_NAMES.iter().find(|(released, _)| *released == folder);
    let expected = match released {
        Some((_, name)) => (*name).to_owned(),
        None => format!("thalweg-{}", last.replace('_', "-")),
    };
    if name_in(manifest, "[package]") != Some(expected.as_str()) {
        Some(format!("{folder}: the package must be called {expected}"))
    } else if name_in(manifest, "[lib]").is_some() {
        Some(format!("{folder}: the library must have the name of its package"))
    } else {
        VAGUE_NAMES
            .contains(&last)
            .then(|| format!("{folder}: name the package after its contents"))
    }
}

fn name_in<'a>(manifest: &'a str, header: &str) -> Option<&'a str> {
    let lines = manifest.lines().skip_while(|line| *line != header).skip(1);
    let mut lines = lines.take_while(|line| !line.starts_with('['));
    lines.find_map(|line| line.strip_prefix("name = ")?.split('"').nth(1))
}

/// Finds imports that give a package another name, or that let its modules pose as those of the
/// importing package, as in `crate::config`.
pub(crate) fn disguised(files: &[Source]) -> Vec<String> {
    let modules = public_modules(files);
    let mut complaints = Vec::new();
    for file in files {
        let mut imports = PackageImports::default();
        imports.visit_file(&syn::parse_file(&file.text).expect("the code compiles"));
        // All files of a package see what its root imports.
        let is_root = file.path.ends_with("/lib.rs") || file.path.ends_with("/main.rs");
        for PackageImport { path, is_renamed, is_reexport } in imports.0 {
            let is_package = path.len() == 1;
            let last = &path[path.len() - 1];
            let is_module = last == "*" || modules.contains(&(path[0].clone(), last.clone()));
            let poses = (is_package || is_module) && (is_root || is_reexport);
            let path = path.join("::");
            let is_released = (file.path.as_str(), path.as_str()) == RELEASED_REEXPORT;
            if is_package && is_renamed {
                complaints.push(format!("{}: imports {path} under another name", file.path));
            } else if poses && !is_released {
                complaints.push(format!("{}: {path} poses as a part of this package", file.path));
            }
        }
    }
    complaints
}

/// Each public module with its package, as code spells them.
fn public_modules(files: &[Source]) -> BTreeSet<(String, String)> {
    let mut modules = BTreeSet::new();
    for file in files {
        let Some((folder, _)) = file.path.split_once("/src/") else { continue };
        let released = RELEASED_NAMES.iter().find(|(released, _)| *released == folder);
        let last = folder.rsplit('/').next().unwrap_or(folder);
        let package = released.map_or(format!("thalweg-{last}"), |(_, name)| (*name).to_owned());
        for declaration in file.text.lines().filter_map(|line| line.strip_prefix("pub mod ")) {
            let name = declaration.trim_end_matches([';', ' ', '{']);
            modules.insert((package.replace('-', "_"), name.to_owned()));
        }
    }
    modules
}

/// An import from a package of ours.
struct PackageImport {
    /// Begins with the package. The last name of a glob is `*`.
    path: Vec<String>,
    is_renamed: bool,
    is_reexport: bool,
}

#[derive(Default)]
struct PackageImports(Vec<PackageImport>);

impl PackageImports {
    fn add_tree(&mut self, prefix: &[String], tree: &UseTree, is_reexport: bool) {
        let with = |name: String| [prefix, &[name]].concat();
        match tree {
            UseTree::Name(it) => self.add(with(it.ident.to_string()), false, is_reexport),
            UseTree::Rename(it) => self.add(with(it.ident.to_string()), true, is_reexport),
            UseTree::Glob(_) => self.add(with("*".to_owned()), false, is_reexport),
            UseTree::Path(it) => self.add_tree(&with(it.ident.to_string()), &it.tree, is_reexport),
            UseTree::Group(group) => {
                for item in &group.items {
                    self.add_tree(prefix, item, is_reexport);
                }
            }
        }
    }

    fn add(&mut self, mut path: Vec<String>, is_renamed: bool, is_reexport: bool) {
        path.retain(|name| name != "self");
        if path.first().is_some_and(|package| package.starts_with("thalweg")) {
            self.0.push(PackageImport { path, is_renamed, is_reexport });
        }
    }
}

impl Visit<'_> for PackageImports {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.add_tree(&[], &item.tree, !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_item_extern_crate(&mut self, item: &ItemExternCrate) {
        self.add(vec![item.ident.to_string()], item.rename.is_some(), true);
    }
}

/// Finds files and public types about queues, groups or problems in the lowest packages.
pub(crate) fn misplaced_subjects(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        if !LOWEST_PACKAGES.iter().any(|folder| file.path.starts_with(folder)) {
            continue;
        }
        let types = file.shipped().lines().filter_map(|line| {
            let kinds = ["pub struct ", "pub enum ", "pub trait ", "pub type "];
            let declaration = kinds.iter().find_map(|kind| line.strip_prefix(kind))?;
            declaration.split(|c: char| !c.is_alphanumeric()).next()
        });
        for name in types.chain([file.path.as_str()]) {
            if let Some(subject) =
                HIGHER_SUBJECTS.iter().find(|it| name.to_lowercase().contains(**it))
            {
                complaints
                    .push(format!("{}: {name} belongs to a package about {subject}s", file.path));
            }
        }
    }
    complaints
}

/// Finds TLS and Tokio among the packages that the tests of `thalweg-storage` may build.
pub(crate) fn heavy_storage_tests(lock_file: &str) -> Vec<String> {
    let mut dependencies: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for entry in lock_file.split("[[package]]\n").skip(1) {
        let name = entry.split('"').nth(1).expect("an entry begins with its name");
        let listed = entry.lines().filter_map(|line| line.strip_prefix(" \""));
        let names = listed.filter_map(|line| line.split(['"', ' ']).next());
        dependencies.entry(name).or_default().extend(names);
    }
    let mut complaints = Vec::new();
    let mut next = vec!["thalweg-storage"];
    while let Some(package) = next.pop() {
        for used in dependencies.remove(package).unwrap_or_default() {
            if ["rustls", "tokio"].contains(&used) {
                complaints.push(format!("the tests of storage build {used}, through {package}"));
            } else if used != "js-sys" {
                // The lock file also lists that package, which only WebAssembly needs.
                next.push(used);
            }
        }
    }
    complaints
}

/// Finds types in `broker/groups` that borrow all groups. A rule without a state of its own is a
/// function.
pub(crate) fn borrowers_of_groups(files: &[Source]) -> Vec<String> {
    // Only fields name the lifetime, in macros as well.
    let is_field = |line: &&str| {
        let line = line.trim_end_matches([',', ')', ';']);
        line.contains("&'") && line.ends_with(" Groups")
    };
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| file.path.starts_with("broker/groups/src/")) {
        let fields = file.shipped().lines().filter(is_field);
        let describe = |line: &str| format!("{}: a type borrows `{}`", file.path, line.trim());
        complaints.extend(fields.map(describe));
    }
    complaints
}

#[test]
fn wrong_name_of_a_package_is_found() {
    let count = |folder: &str, name: &str, rest: &str| {
        let manifest = format!("[package]\nname = \"{name}\"\n{rest}");
        misnamed(&[Source::sample(&format!("{folder}/Cargo.toml"), &manifest)]).len()
    };
    assert_eq!(count("broker/isr_model", "thalweg-isr-model", "[[bin]]\nname = \"x\""), 0);
    assert_eq!(count("tools/testing", "thalweg-test", ""), 0);
    assert_eq!(count("tools/registry-client", "thalweg-schemas", ""), 1);
    assert_eq!(count("broker/base", "thalweg-base", ""), 1);
    assert_eq!(count("client", "thalweg-client", "[lib]\nname = \"client\""), 1);
    assert_eq!(count("client", "thalweg-client", "wire = { package = \"thalweg-protocol\" }"), 1);
}

#[test]
fn disguised_package_is_found() {
    let count = |path, text| {
        let other = Source::sample("broker/runtime/src/lib.rs", "pub mod transport;");
        disguised(&[other, Source::sample(path, text)]).len()
    };
    for allowed in ["use thalweg_runtime::transport;", "pub use thalweg_runtime::Clock;"] {
        assert_eq!(count("broker/src/a.rs", allowed), 0, "{allowed}");
    }
    for refused in [
        "fn f() { use thalweg_runtime as base; }",
        "use thalweg_runtime::{self as base, Clock};",
        "extern crate thalweg_runtime as base;",
        "pub use thalweg_runtime;",
        "pub use thalweg_runtime::*;",
        "pub(crate) use thalweg_runtime::transport::{self, Host};",
    ] {
        assert_eq!(count("broker/src/a.rs", refused), 1, "{refused}");
    }
    assert_eq!(count("broker/src/lib.rs", "use thalweg_runtime::transport;"), 1);
}

#[test]
fn higher_subject_in_a_low_package_is_found() {
    let count = |path, text| misplaced_subjects(&[Source::sample(path, text)]).len();
    assert_eq!(count("broker/runtime/src/queue_format.rs", ""), 1);
    assert_eq!(count("broker/runtime/src/lag.rs", "pub struct GroupPosition {}"), 1);
    assert_eq!(count("broker/progress/src/queue_format.rs", ""), 0);
}

#[test]
fn tokio_in_the_tests_of_storage_is_found() {
    let entry = |name: &str, used: &str| {
        format!("[[package]]\nname = \"{name}\"\ndependencies = [\n \"{used}\",\n]\n")
    };
    let harness = entry("thalweg-harness", "tokio 1.0.0");
    let count = |used| heavy_storage_tests(&(entry("thalweg-storage", used) + &harness)).len();
    assert_eq!(count("thalweg-harness"), 1);
    assert_eq!(count("bytes"), 0);
}

#[test]
fn borrower_of_groups_is_found() {
    let count = |text| borrowers_of_groups(&[Source::sample("broker/groups/src/a.rs", text)]).len();
    assert_eq!(count("struct Queues<'a> {\n    groups: &'a mut Groups,\n}"), 1);
    assert_eq!(count("struct Limits<'a>(&'a Groups);"), 1);
    assert_eq!(count("fn start(\n    groups: &mut Groups,\n) {}"), 0);
}
