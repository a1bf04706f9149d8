//! Finds the files of its own crate that each file uses.

use std::collections::{BTreeMap, BTreeSet};

use syn::visit::{self, Visit};
use syn::{ItemMod, ItemUse, UseTree, Visibility};

use crate::source::Source;

/// The names in the path of a module or an item. An absolute path starts with the folder of its
/// crate.
type Path = Vec<String>;

/// The files that each file uses. Tests, re-exports and the arguments of macros do not count.
pub(crate) fn imports(files: &[Source]) -> BTreeMap<&str, BTreeSet<&str>> {
    let shipped = files.iter().filter(|file| !file.is_test());
    let modules = shipped.filter_map(|file| Some((module_of(&file.path)?, file))).collect();
    let mut tree = Tree { modules, imported: BTreeMap::new(), globs: BTreeMap::new() };
    let mut used = Vec::new();
    for (module, file) in &tree.modules {
        let mut mentions = Mentions::default();
        mentions.visit_file(&syn::parse_file(&file.text).expect("the code compiles"));
        for Mention { path, imported_as, is_reexport } in mentions.0 {
            let Some(path) = tree.absolute(module, &path) else { continue };
            match imported_as {
                Some(name) => drop(tree.imported.insert(joined(module, &[name]), path.clone())),
                None if is_reexport => drop(tree.globs.insert(module.clone(), path.clone())),
                None => {}
            }
            used.extend((!is_reexport).then_some((file.path.as_str(), path)));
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
    /// The original of each name that a module imports.
    imported: BTreeMap<Path, Path>,
    /// The module whose items a module re-exports with `*`.
    globs: BTreeMap<Path, Path>,
}

impl<'a> Tree<'a> {
    /// `None` if the path does not start with a module of this crate.
    fn absolute(&self, module: &[String], path: &[String]) -> Option<Path> {
        let ups = path.iter().take_while(|name| *name == "super").count();
        match path[0].as_str() {
            "crate" => Some(joined(&module[..1], &path[1..])),
            "self" => Some(joined(module, &path[1..])),
            "super" => Some(joined(&module[..module.len() - ups], &path[ups..])),
            _ => {
                let first = joined(module, &path[..1]);
                let is_ours =
                    self.modules.contains_key(&first) || self.imported.contains_key(&first);
                is_ours.then(|| joined(module, path))
            }
        }
    }

    /// The file that defines an item.
    fn file_of(&self, path: &[String]) -> Option<&'a str> {
        let length = (1..=path.len()).rfind(|it| self.modules.contains_key(&path[..*it]))?;
        let (module, item) = path.split_at(length);
        let original = item.first().and_then(|_| self.imported.get(&path[..=length]));
        match (original, self.globs.get(module)) {
            (Some(original), _) => self.file_of(&joined(original, &item[1..])),
            (None, Some(source)) => self.file_of(&joined(source, item)),
            (None, None) => Some(&self.modules[module].path),
        }
    }
}

/// A path as it is written in a file.
struct Mention {
    path: Path,
    /// `None` outside of `use`, and for `*`.
    imported_as: Option<String>,
    is_reexport: bool,
}

#[derive(Default)]
struct Mentions(Vec<Mention>);

impl Mentions {
    fn add_tree(&mut self, prefix: &[String], tree: &UseTree, is_reexport: bool) {
        let with = |name: &syn::Ident| joined(prefix, &[name.to_string()]);
        let (path, imported_as) = match tree {
            UseTree::Name(it) if it.ident == "self" => (prefix.to_vec(), prefix.last().cloned()),
            UseTree::Name(it) => (with(&it.ident), Some(it.ident.to_string())),
            UseTree::Rename(it) => (with(&it.ident), Some(it.rename.to_string())),
            UseTree::Glob(_) => (prefix.to_vec(), None),
            UseTree::Path(it) => return self.add_tree(&with(&it.ident), &it.tree, is_reexport),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|it| self.add_tree(prefix, it, is_reexport));
            }
        };
        self.0.push(Mention { path, imported_as, is_reexport });
    }
}

impl Visit<'_> for Mentions {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.add_tree(&[], &item.tree, !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if path.segments.len() > 1 {
            let path = path.segments.iter().map(|it| it.ident.to_string()).collect();
            self.0.push(Mention { path, imported_as: None, is_reexport: false });
        }
        visit::visit_path(self, path);
    }

    /// Skips modules within the file. Nearly all of them are tests.
    fn visit_item_mod(&mut self, _: &ItemMod) {}

    /// Skips `pub(in …)`.
    fn visit_visibility(&mut self, _: &Visibility) {}
}
