//! Finds codes in the table of verdicts that no test names.

use std::collections::HashSet;

use crate::source::Source;

const TABLE: &str = "protocol/verdicts/src/table/";

/// The tests of this package name codes only as samples.
const TIDY: &str = "tools/support/tidy/";

/// Finds each code that no test names with its file, as in `rescue::NAME`.
pub(crate) fn untested(files: &[Source]) -> Vec<String> {
    let named: HashSet<(&str, &str)> = files
        .iter()
        .filter(|file| !file.path.starts_with(TIDY))
        .flat_map(|file| test_code(file).lines())
        .filter(|line| line.contains("::") && !line.trim_start().starts_with("//"))
        .flat_map(|line| line.split(|sign: char| !sign.is_alphanumeric() && !":_".contains(sign)))
        .filter_map(last_two_names)
        .collect();
    let codes: Vec<_> = files.iter().flat_map(declared_codes).collect();
    assert!(!codes.is_empty(), "{TABLE} declares no code");
    let complaint = |(module, constant): (&str, &str)| {
        format!("{TABLE}{module}.rs: no test names {module}::{constant}")
    };
    codes.into_iter().filter(|code| !named.contains(code)).map(complaint).collect()
}

/// The whole text of a test file. Of another file, the text from its first test module on.
fn test_code(file: &Source) -> &str {
    if file.is_test() {
        return &file.text;
    }
    let starts = file.text.match_indices("#[cfg(test)]\n");
    let mut rests = starts.map(|(start, _)| &file.text[start..]);
    // The code after the declaration `mod tests;` belongs to the product.
    let opens_module = |line: &str| line.contains("mod ") && line.ends_with('{');
    rests.find(|rest| rest.lines().nth(1).is_some_and(opens_module)).unwrap_or_default()
}

/// The module and the constant of a path such as `table::rescue::NAME`.
fn last_two_names(path: &str) -> Option<(&str, &str)> {
    let (modules, constant) = path.rsplit_once("::")?;
    Some((modules.rsplit(':').next()?, constant))
}

/// The module and the constant of each row such as `NAME = "name", …` in a file of the table.
fn declared_codes(file: &Source) -> Vec<(&str, &str)> {
    let module = file.path.strip_prefix(TABLE).and_then(|name| name.strip_suffix(".rs"));
    let Some(module) = module else { return Vec::new() };
    let is_capital = |sign: char| sign.is_ascii_uppercase() || sign.is_ascii_digit() || sign == '_';
    let assignments = file.shipped().lines().filter_map(|line| line.trim().split_once(" ="));
    let constants = assignments.map(|(name, _)| name).filter(|name| name.chars().all(is_capital));
    constants.map(|constant| (module, constant)).collect()
}

#[test]
fn code_without_a_test_is_found() {
    let check = |path, code| {
        let rows = "const HINT: &str = \"\";\n    LATE_KEY = \"late-key\", Lost, Warn,\n";
        let table = Source::sample(&format!("{TABLE}way_back.rs"), rows);
        untested(&[table, Source::sample(path, code)]).len()
    };
    assert_eq!(check("tools/tests/a.rs", "[table::way_back::LATE_KEY]"), 0);
    assert_eq!(check("tools/src/a.rs", "#[cfg(test)]\nmod tests {\nway_back::LATE_KEY.name"), 0);
    for code in ["way_back::LATE_KEY", "#[cfg(test)]\nmod tests;\nway_back::LATE_KEY"] {
        assert_eq!(check("tools/src/a.rs", code), 1, "{code}");
    }
    for code in ["// way_back::LATE_KEY", "way_back::LATE_KEYS", "rescue::LATE_KEY", "LATE_KEY"] {
        assert_eq!(check("tools/tests/a.rs", code), 1, "{code}");
    }
}
