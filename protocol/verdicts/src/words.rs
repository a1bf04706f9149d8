//! Fills templates, and shortens lists.

use std::fmt::Display;

/// The most items that a message names.
const NAMED_MAX: usize = 10;

/// Joins the first ten items with commas, and counts the others.
pub fn shortened_list(items: impl IntoIterator<Item = impl Display>) -> String {
    let mut items = items.into_iter();
    let mut named: Vec<_> = items.by_ref().take(NAMED_MAX).map(|item| item.to_string()).collect();
    if let more @ 1.. = items.count() {
        named.push(format!("and {more} more"));
    }
    named.join(", ")
}

/// Replaces each `{name}` of the template. Braces within a value stay text.
pub(crate) fn fill<'a>(template: &str, value_of: impl Fn(&str) -> Option<&'a str>) -> String {
    let mut filled = String::new();
    let mut rest = template;
    while let Some((text, after_brace)) = rest.split_once('{')
        && let Some((name, after_name)) = after_brace.split_once('}')
    {
        let value = value_of(name);
        debug_assert!(value.is_some(), "the finding lacks the detail {name} of: {template}");
        filled.push_str(text);
        filled.push_str(value.unwrap_or(name));
        rest = after_name;
    }
    filled + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_shortened() {
        assert_eq!(shortened_list(0..0), "");
        assert!(shortened_list(0..10).ends_with("8, 9"));
        assert!(shortened_list(0..12).ends_with("9, and 2 more"));
    }

    #[test]
    fn braces_of_a_value_stay_text() {
        let filled = fill("group {group} is {state}.", |name| match name {
            "group" => Some("{state}"),
            _ => Some("active"),
        });
        assert_eq!(filled, "group {state} is active.");
    }
}
