//! Limits the length of test names.

use crate::source::Source;

const CHARACTERS_MAX: usize = 60;

/// Finds tests whose names are too long.
pub(crate) fn too_long(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        for name in test_names(&file.text).filter(|name| name.len() > CHARACTERS_MAX) {
            complaints.push(format!(
                "{}: the test name {name} has {} characters, the limit is {CHARACTERS_MAX}",
                file.path,
                name.len()
            ));
        }
    }
    complaints
}

/// The names of all functions with `#[test]` or `#[tokio::test]`, with or without arguments.
pub(crate) fn test_names(text: &str) -> impl Iterator<Item = &str> {
    let mut is_test = false;
    text.lines().filter_map(move |line| {
        let line = line.trim_start();
        if let Some(attribute) = line.strip_prefix("#[") {
            let attribute = attribute.strip_prefix("tokio::").unwrap_or(attribute);
            is_test |= attribute.starts_with("test]") || attribute.starts_with("test(");
            return None;
        }
        let (_, name) = line.split_once("fn ").filter(|_| is_test)?;
        is_test = false;
        name.split(['(', '<']).next()
    })
}

#[test]
fn long_test_name_is_found() {
    let long = "a".repeat(CHARACTERS_MAX + 1);
    let check = |attributes: &str, name: &str| {
        let text = format!("{attributes}\nasync fn {name}() {{\n}}\n");
        too_long(&[Source::sample("client/src/a.rs", &text)]).len()
    };
    for attributes in ["#[test]", "#[tokio::test]", "#[tokio::test(a = 1)]\n#[ignore = \"b\"]"] {
        assert_eq!(check(attributes, &long), 1, "{attributes}");
        assert_eq!(check(attributes, &long[1..]), 0, "{attributes}");
    }
    assert_eq!(check("#[cfg(test)]", &long), 0);
}
