//! Finds terms that are defined twice. A comment defines a term by writing it in italics.
//!
//! The glossary defines its terms for all packages. Any other term has one definition in each
//! package, because a comment cannot link to every other package.

use std::collections::BTreeMap;

use crate::source::Source;

pub(crate) const GLOSSARY: &str = "docs/reference/glossary.md";

/// The comments in this folder become the specification of the protocol, which stands alone.
const WIRE_MESSAGES: &str = "protocol/src/native/";

/// The beginnings of paths whose comments still repeat definitions. This list may only shrink.
const EXCEPTIONS: &[&str] = &[
    "broker/cluster/src/controller/attachment.rs",
    "broker/service/src/api/remote/attach",
    "broker/service/src/tiering/hidden.rs",
    "broker/service/src/tiering/replaced.rs",
    "tools/operations/src/remote/attach.rs",
];

/// Finds definitions of terms that the glossary or the same package has defined already.
pub(crate) fn defined_twice(files: &[Source], glossary: &str) -> Vec<String> {
    let in_glossary = terms(&glossary.replace("**", "*"));
    let mut defining_files = BTreeMap::new();
    let mut complaints = Vec::new();
    for file in files {
        let path = file.path.as_str();
        let Some((package, _)) = path.split_once("/src/") else { continue };
        let is_exception = EXCEPTIONS.iter().any(|beginning| path.starts_with(beginning));
        if file.is_test() || path.starts_with(WIRE_MESSAGES) || is_exception {
            continue;
        }
        for term in terms(&comments(&file.text)) {
            let earlier = if in_glossary.contains(&term) {
                Some(GLOSSARY)
            } else {
                defining_files.insert((package, term.clone()), path)
            };
            complaints.extend(earlier.map(|earlier| {
                format!("{path}: {earlier} defines \"{term}\", too; link to it, or add a qualifier")
            }));
        }
    }
    complaints
}

/// The text of all comments as one line, because a term may continue in the next line.
fn comments(code: &str) -> String {
    let lines = code.lines().filter_map(|line| line.trim_start().strip_prefix("//"));
    lines.flat_map(|line| [" ", line.trim_start_matches(['/', '!']).trim()]).collect()
}

/// The terms in italics, in lower case and in the singular.
fn terms(text: &str) -> Vec<String> {
    let pieces: Vec<_> = text.split('*').collect();
    let is_letter = |character: char| character.is_ascii_alphabetic();
    let is_in_term = |character: char| is_letter(character) || " -'".contains(character);
    let is_term = |window: &&[&str]| {
        let [before, inside, after] = window else { return false };
        before.ends_with([' ', '(', '['])
            && inside.starts_with(is_letter)
            && inside.ends_with(is_letter)
            && inside.chars().all(is_in_term)
            && !after.starts_with(is_letter)
    };
    pieces.windows(3).filter(is_term).map(|window| singular(&window[1].to_lowercase())).collect()
}

fn singular(term: &str) -> String {
    match term.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => term.strip_suffix('s').unwrap_or(term).to_owned(),
    }
}

#[test]
fn second_definition_is_found() {
    let count = |path: &str, code: &str| {
        let first = Source::sample("client/src/a.rs", "//! A *list entry* is one line.");
        let glossary = "- **mirror**: A copy of its *source*.";
        defined_twice(&[first, Source::sample(path, code)], glossary).len()
    };
    assert_eq!(count("client/src/b.rs", "/// The *list\n/// entries* are lines."), 1);
    assert_eq!(count("client/src/b.rs", "// *Runs* are sorted. A *run* is short."), 1);
    assert_eq!(count("tools/src/b.rs", "//! A *mirror* has a *source*."), 2);
    assert_eq!(count("tools/src/b.rs", "//! A *list entry* is one line."), 0);
    assert_eq!(count("client/src/b.rs", "//! A *log entry* has a [list entry](crate::a)."), 0);
    assert_eq!(count("client/src/b.rs", "// The size is 2 * mirror * 3.\nlet a = *source*2;"), 0);
    assert_eq!(count("protocol/src/native/b.rs", "/// A *mirror* is a copy."), 0);
}
