//! Finds the files of its own crate that each file uses.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};
use syn::{ItemMod, ItemUse, UseTree, Visibility};

use crate::source::Source;

/// The names in the path of a module or an item. An absolute path starts with the folder of its crate.
type Path = Vec<String>;

/// The files that each file uses. Tests, re-exports and the arguments of macros do not count.
pub(crate) fn imports(files: &[Source]) -> BTreeMap<&str, BTreeSet<&str>> {
    let shipped = files.iter().filter(|file| !file.is_test());
    let modules = shipped.filter_map(|file| Some((module_of(&file.path)?, file))).collect();
    let mut tree = Tree { modules, reexports: BTreeMap::new() };
    let mut used = Vec::new();
    for (module, file) in &tree.modules {
        let mut paths = Paths::default();
        paths.visit_file(&syn::parse_file(&file.text).expect("the code compiles"));
        for (path, reexported_as) in paths.0 {
            let Some(path) = tree.absolute(module, &path) else { continue };
            match reexported_as {
                Some(name) => drop(tree.reexports.insert(joined(module, &[name]), path)),
                None => used.push((file.path.as_str(), path)),
            }
        }
    }
    let mut imports: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (file, path) in used {
        imports.entry(file).or_default().extend(tree.file_of(&path).filter(|it| *it != file));
    }
    imports
}

fn module_of(file: &str) -> Option<Path> {
    let (package, inside) = file.strip_suffix(".rs")?.split_once("/src/")?;
    let names = inside.split('/').filter(|name| !["mod", "lib", "main"].contains(name));
    Some([package].into_iter().chain(names).map(str::to_owned).collect())
}

fn joined(first: &[String], rest: &[String]) -> Path {
    [first, rest].concat()
}

struct Tree<'a> {
    modules: BTreeMap<Path, &'a Source>,
    reexports: BTreeMap<Path, Path>,
}

impl<'a> Tree<'a> {
    /// `None` if the path does not start with a module of this crate.
    fn absolute(&self, module: &[String], path: &[String]) -> Option<Path> {
        let ups = path.iter().take_while(|name| *name == "super").count();
        match path[0].as_str() {
            "crate" => Some(joined(&module[..1], &path[1..])),
            "self" => Some(joined(module, &path[1..])),
            "super" => Some(joined(&module[..module.len() - ups], &path[ups..])),
            _ if self.modules.contains_key(&joined(module, &path[..1])) => {
                Some(joined(module, path))
            }
            _ => None,
        }
    }

    /// The file that defines an item.
    fn file_of(&self, path: &[String]) -> Option<&'a str> {
        let length = (1..=path.len()).rfind(|it| self.modules.contains_key(&path[..*it]))?;
        match path.get(..=length).and_then(|item| self.reexports.get(item)) {
            Some(original) => self.file_of(original),
            None => Some(&self.modules[&path[..length]].path),
        }
    }
}

/// The paths as they are written in a file, each with the name under which it is re-exported.
#[derive(Default)]
struct Paths(Vec<(Path, Option<String>)>);

impl Paths {
    fn add_tree(&mut self, prefix: &[String], tree: &UseTree, is_reexport: bool) {
        let with = |name: &syn::Ident| joined(prefix, &[name.to_string()]);
        let reexport = |name: &syn::Ident| is_reexport.then(|| name.to_string());
        match tree {
            UseTree::Path(path) => self.add_tree(&with(&path.ident), &path.tree, is_reexport),
            UseTree::Name(name) => self.0.push((with(&name.ident), reexport(&name.ident))),
            UseTree::Rename(name) => self.0.push((with(&name.ident), reexport(&name.rename))),
            UseTree::Glob(_) if is_reexport => {}
            UseTree::Glob(_) => self.0.push((prefix.to_vec(), None)),
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.add_tree(prefix, tree, is_reexport);
                }
            }
        }
    }
}

impl Visit<'_> for Paths {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.add_tree(&[], &item.tree, !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 {
            self.0.push((path.segments.iter().map(|it| it.ident.to_string()).collect(), None));
        }
        visit::visit_path(self, path);
    }

    /// Skips modules within the file, which are tests.
    fn visit_item_mod(&mut self, _: &ItemMod) {}

    /// Skips `pub(in …)`.
    fn visit_visibility(&mut self, _: &Visibility) {}
}
