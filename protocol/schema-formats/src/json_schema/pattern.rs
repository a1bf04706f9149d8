//! The regular expressions of a schema. They match without backtracking, so they cannot refer back;
//! a value or a change that depends on such a pattern is undecided.

use std::collections::HashMap;
use std::sync::Arc;

use regex::{Regex, RegexBuilder};

use super::lookaround::Lookaround;
use crate::budget::StepBudget;
use crate::error::short;

/// These limits bound the time and the memory for the patterns of one schema.
const PATTERNS_MAX: usize = 1000;
const TEXT_BYTES_MAX: usize = 64 * 1024;
const DFA_CACHE_BYTES_MAX: usize = 128 * 1024;

/// A Unicode property, such as `\p{L}`, takes as long to compile as this much text.
const PROPERTY_BYTES: usize = 256;

/// The sizes that are tried in turn. At worst, each byte of a text visits the whole program.
const SIZES: [Size; 3] = [
    Size { compiled_bytes: 8 * 1024, steps_per_byte: 1, patterns_max: PATTERNS_MAX },
    Size { compiled_bytes: 128 * 1024, steps_per_byte: 8, patterns_max: 200 },
    Size { compiled_bytes: 4 * 1024 * 1024, steps_per_byte: 64, patterns_max: 8 },
];

struct Size {
    compiled_bytes: usize,
    steps_per_byte: usize,
    patterns_max: usize,
}

enum Compiled {
    Linear(Arc<Regex>, &'static Size),
    /// Has an expression for each character class of the pattern.
    Lookaround(Lookaround, Vec<Arc<Regex>>),
}

#[derive(Default)]
pub(super) struct Patterns {
    /// `None` for a pattern that does not compile.
    compiled: HashMap<String, Option<Compiled>>,
    text_bytes: usize,
    /// The attempts for each of the sizes.
    attempts: [usize; SIZES.len()],
}

impl Patterns {
    pub(super) fn add(&mut self, pattern: &str) {
        if !self.compiled.contains_key(pattern) {
            let compiled = self.compile(pattern);
            self.compiled.insert(pattern.to_owned(), compiled);
        }
    }

    /// An upper estimate of their memory.
    pub(super) fn bytes(&self) -> usize {
        let sizes = SIZES.iter().map(|size| size.compiled_bytes + DFA_CACHE_BYTES_MAX);
        sizes.zip(self.attempts).map(|(bytes, attempts)| bytes * attempts).sum()
    }

    fn compile(&mut self, pattern: &str) -> Option<Compiled> {
        let properties = pattern.matches(r"\p").chain(pattern.matches(r"\P")).count();
        let text_bytes = self.text_bytes + pattern.len() + properties * PROPERTY_BYTES;
        if text_bytes > TEXT_BYTES_MAX {
            return None;
        }
        self.text_bytes = text_bytes;
        if let Some(parsed) = Lookaround::parse(pattern) {
            let classes = parsed.classes.iter().map(|it| self.class(it)).collect::<Option<_>>()?;
            return Some(Compiled::Lookaround(parsed, classes));
        }
        let mut builder = RegexBuilder::new(&translate(pattern)?);
        builder.dfa_size_limit(DFA_CACHE_BYTES_MAX);
        for (size, attempts) in SIZES.iter().zip(&mut self.attempts) {
            if *attempts >= size.patterns_max {
                return None;
            }
            *attempts += 1;
            match builder.size_limit(size.compiled_bytes).build() {
                Err(regex::Error::CompiledTooBig(_)) => {}
                built => return Some(Compiled::Linear(Arc::new(built.ok()?), size)),
            }
        }
        None
    }

    fn class(&mut self, class: &str) -> Option<Arc<Regex>> {
        self.add(class);
        let Some(Compiled::Linear(regex, _)) = self.compiled.get(class)? else { return None };
        Some(Arc::clone(regex))
    }

    /// The caller notices an exhausted budget, and then ignores all results.
    pub(super) fn is_match(
        &self,
        pattern: &str,
        text: &str,
        budget: &mut StepBudget,
    ) -> Result<bool, String> {
        budget.spend_bytes(pattern.len());
        let Some(Some(compiled)) = self.compiled.get(pattern) else {
            return Err(format!(
                "the pattern {:?} refers back, has flags, or is invalid or too large",
                short(pattern)
            ));
        };
        Ok(match compiled {
            Compiled::Linear(regex, size) => {
                budget.spend(text.len() * size.steps_per_byte) && regex.is_match(text)
            }
            Compiled::Lookaround(parsed, classes) => parsed.is_match(classes, text, budget),
        })
    }
}

/// From the syntax of ECMAScript, in which digits and words are ASCII, and classes do not nest.
/// `None` for flags such as `(?i)`, which can take long to compile.
fn translate(pattern: &str) -> Option<String> {
    let mut translated = String::new();
    let mut is_in_class = false;
    let mut chars = pattern.chars();
    while let Some(char) = chars.next() {
        match (char, is_in_class) {
            ('\\', _) => match chars.next() {
                Some('d') => translated.push_str("[0-9]"),
                Some('D') => translated.push_str("[^0-9]"),
                Some('w') => translated.push_str("[0-9A-Za-z_]"),
                Some('W') => translated.push_str("[^0-9A-Za-z_]"),
                Some('b') => translated.push_str(if is_in_class { r"\x08" } else { r"(?-u:\b)" }),
                Some(literal @ ('<' | '>')) => translated.push(literal),
                other => translated.extend(std::iter::once('\\').chain(other)),
            },
            ('(', false) if has_flags(chars.as_str()) => return None,
            ('[' | '&' | '~', true) => translated.extend(['\\', char]),
            _ => {
                is_in_class = char == '[' || (is_in_class && char != ']');
                translated.push(char);
            }
        }
    }
    Some(translated)
}

fn has_flags(group: &str) -> bool {
    group.strip_prefix('?').is_some_and(|rest| !rest.starts_with([':', '<', 'P']))
}
