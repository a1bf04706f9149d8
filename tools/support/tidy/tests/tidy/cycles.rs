//! Finds files that import each other, directly or through other files.
//!
//! A file and its child modules may do so, because they share one type and its private fields.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::imports;
use crate::source::Source;

type Files<'a> = BTreeSet<&'a str>;

/// Describes each cycle.
pub(crate) fn new_cycles(files: &[Source]) -> Vec<String> {
    let describe =
        |cycle: &Files<'_>| format!("these {} files import each other: {cycle:?}", cycle.len());
    cycles(files).iter().map(describe).collect()
}

fn cycles(files: &[Source]) -> BTreeSet<Files<'_>> {
    let imports = imports(files);
    let reached: BTreeMap<_, _> =
        imports.keys().map(|file| (*file, reachable(&imports, file))).collect();
    let mut cycles = BTreeSet::new();
    for (file, others) in &reached {
        let leads_back = |other: &&str| reached.get(*other).is_some_and(|back| back.contains(file));
        let cycle: Files<'_> = others.iter().copied().filter(leads_back).collect();
        if !is_one_module(&cycle) {
            cycles.insert(cycle);
        }
    }
    cycles
}

fn reachable<'a>(imports: &BTreeMap<&'a str, Files<'a>>, from: &'a str) -> Files<'a> {
    let mut reached = Files::new();
    let mut next = vec![from];
    while let Some(file) = next.pop() {
        next.extend(imports.get(file).into_iter().flatten().filter(|used| reached.insert(used)));
    }
    reached
}

/// Whether all files are one of them or its child modules.
fn is_one_module(files: &Files<'_>) -> bool {
    // `a.rs` sorts before `a/b.rs`.
    let folder = files.first().map_or_default(|parent| parent.replace(".rs", "/"));
    files.iter().skip(1).all(|child| child.starts_with(&folder))
}

#[test]
fn cycle_through_a_reexport_is_found() {
    let files = [
        Source::sample("x/src/m/mod.rs", "pub use a::{A, B as C};"),
        Source::sample("x/src/m/a.rs", "use super::{\n    b::{self, D},\n    e,\n};"),
        Source::sample("x/src/m/b.rs", "fn f() -> crate::m::C {}"),
        Source::sample("x/src/m/e.rs", "// use super::a::A;"),
    ];
    assert_eq!(cycles(&files), [["x/src/m/a.rs", "x/src/m/b.rs"].into()].into());
}

#[test]
fn cycle_through_an_imported_module_is_found() {
    let files = [
        Source::sample("x/src/lib.rs", "pub use m::*;"),
        Source::sample("x/src/m/mod.rs", "pub use a::A;"),
        Source::sample("x/src/m/a.rs", "use crate::b::B;"),
        Source::sample("x/src/b.rs", "use crate::m; struct B(m::A, crate::c::C);"),
        Source::sample("x/src/c.rs", "use crate::A;"),
    ];
    assert_eq!(cycles(&files), [["x/src/b.rs", "x/src/c.rs", "x/src/m/a.rs"].into()].into());
}

#[test]
fn child_module_may_use_its_parent() {
    let files = [
        Source::sample("x/src/a.rs", "use self::b::B;"),
        Source::sample("x/src/a/b.rs", "use super::A;"),
    ];
    assert_eq!(imports(&files).values().map(BTreeSet::len).sum::<usize>(), 2);
    assert_eq!(cycles(&files), [].into());
}
