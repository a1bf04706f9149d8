//! Compiled patterns of topic names, shared by all members that use them.
//!
//! Patterns come from untrusted clients. So matching takes linear time, the compiled size is
//! limited, and no pattern is compiled again when other members or topics come and go.

mod re2;

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use regex::{Regex, RegexBuilder};
use thalweg_protocol::TopicId;

/// The maximum length of a pattern, in bytes.
const PATTERN_BYTES_MAX: usize = 1_024;

/// The maximum size of a compiled pattern, in bytes.
const COMPILED_BYTES_MAX: usize = 256 * 1_024;

/// The minimum number of cached patterns before unused ones are removed.
const SWEEP_MIN: usize = 128;

/// A compiled pattern.
#[derive(Debug)]
pub(crate) struct Pattern {
    /// `None` matches nothing.
    regex: Option<Regex>,
}

impl Pattern {
    /// Replaces a pattern that an earlier release accepted and this one does not.
    pub(crate) const NOTHING: Self = Self { regex: None };

    /// Whether the pattern matches the whole name.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.regex.as_ref().is_some_and(|regex| regex.is_match(name))
    }
}

/// Cache of matching topics, keyed by the pattern's address, so that each pattern is matched only
/// once for all members and groups. Holding the `Arc` keeps the address from being reused.
pub(crate) type Matched = HashMap<*const Pattern, (Arc<Pattern>, Vec<TopicId>)>;

/// The patterns in use.
#[derive(Debug, Default)]
pub(crate) struct Patterns {
    kept: HashMap<String, Weak<Pattern>>,
    sweep_at: usize,
    /// The number of compilations.
    compiled: u64,
}

impl Patterns {
    /// Returns the pattern, and compiles it unless a member uses it already. An error contains the
    /// reason for people.
    pub(crate) fn compiled(&mut self, text: &str) -> Result<Arc<Pattern>, String> {
        if let Some(pattern) = self.kept.get(text).and_then(Weak::upgrade) {
            return Ok(pattern);
        }
        if text.len() > PATTERN_BYTES_MAX {
            let bytes = text.len();
            return Err(format!("it has {bytes} bytes, the maximum is {PATTERN_BYTES_MAX}"));
        }
        self.compiled += 1;
        let regex = compile(text).map_err(|error| error.to_string())?;
        let pattern = Arc::new(Pattern { regex: Some(regex) });
        if self.kept.len() >= self.sweep_at {
            self.kept.retain(|_, pattern| pattern.strong_count() > 0);
            self.sweep_at = 2 * self.kept.len() + SWEEP_MIN;
        }
        self.kept.insert(text.to_owned(), Arc::downgrade(&pattern));
        Ok(pattern)
    }

    pub(crate) const fn compilations(&self) -> u64 {
        self.compiled
    }
}

/// Accepts the syntax of `regex`, or else that of Kafka. In this order, no stored pattern changes
/// its meaning. An error quotes the pattern as it was written.
fn compile(pattern: &str) -> Result<Regex, regex::Error> {
    compile_whole(pattern).or_else(|error| compile_whole(&re2::rewrite(pattern)).or(Err(error)))
}

fn compile_whole(pattern: &str) -> Result<Regex, regex::Error> {
    let build = |text: &str| {
        let mut builder = RegexBuilder::new(text);
        builder.size_limit(COMPILED_BYTES_MAX).dfa_size_limit(COMPILED_BYTES_MAX).nest_limit(64);
        builder.build()
    };
    // Compile the pattern alone first, so that one like `x)|(y` cannot escape the group around it.
    build(pattern)?;
    build(&format!(r"\A(?:{pattern})\z"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_and_huge_patterns_are_refused() {
        let mut patterns = Patterns::default();
        for good in ["logs-.*", r"\w+\.(eu|us)\.events", "(?i)ORDERS.*", "[^.]+", r"\d{4}-\d{2}.*"]
        {
            assert!(patterns.compiled(good).is_ok(), "{good:?}");
        }
        for bad in ["(", "a{1000}{1000}", "(?P<x>a)(?P<x>b)", "x)|(y", &"a".repeat(2_000)] {
            assert!(patterns.compiled(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn patterns_of_kafka_keep_their_meaning() {
        for (pattern, matching, other) in [
            (r"orders[\w-.]*", "orders-eu.1", "orders/"),
            (r"[^\d-_]+", "a.b", "a-b"),
            (r"[\pL-.x-z-]+", "a-.", "1"),
            (r"[][:digit:]\s-\x61-\x{63}]+", "]1-b", "d"),
            (r"\Qshop.eu\E-\d{2,}", "shop.eu-12", "shopxeu-12"),
            (r"a|\Qb.)", "b.)", "bc"),
            ("orders|{env}|a{,2}", "a{,2}", "aa"),
            (r"\141\0561", "a.1", "ab1"),
            ("[[a]", "[", "b"),
            (r"\p{^L}", "1", "a"),
            (r"[\w.]{1,249}", "shop.eu", "shop-eu"),
        ] {
            let regex = compile(pattern).unwrap();
            assert!(regex.is_match(matching) && !regex.is_match(other), "{pattern}");
        }
        for bad in [r"(a)\1", r"\8", r"a\E", r"[\Qa\E]", r"[.-\w]", "[a-", "{2}", r"a\", "(?!a)b"] {
            assert!(compile(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn pattern_matches_whole_names() {
        let regex = compile("a|bc").unwrap();
        assert!(regex.is_match("a") && regex.is_match("bc"));
        assert!(!regex.is_match("ab") && !regex.is_match("abc"));
    }

    #[test]
    fn equal_patterns_are_compiled_once() {
        let mut patterns = Patterns::default();
        let one = patterns.compiled("a.*").unwrap();
        let other = patterns.compiled("a.*").unwrap();
        assert!(Arc::ptr_eq(&one, &other) && patterns.compilations() == 1);
        drop((one, other));
        patterns.compiled("a.*").unwrap();
        assert_eq!(patterns.compilations(), 2);
    }

    #[test]
    fn unused_patterns_are_dropped() {
        let mut patterns = Patterns::default();
        for number in 0..1_000 {
            patterns.compiled(&format!("p-{number}")).unwrap();
        }
        assert!(patterns.kept.len() <= SWEEP_MIN, "{} are kept", patterns.kept.len());
    }
}
