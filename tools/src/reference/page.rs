//! A page of `docs/reference` with a generated region, and the Markdown in that region. The
//! exporter's tests compile this file, too.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub(super) struct ReferencePage {
    path: PathBuf,
    text: String,
    region: Range<usize>,
}

impl ReferencePage {
    pub(super) fn read(name: &str) -> Self {
        let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
        let root = folders.find(|folder| folder.join("docs").is_dir()).expect("the manual");
        let path = root.join(format!("docs/reference/{name}.md"));
        let text = fs::read_to_string(&path).unwrap();
        let marker = format!("<!-- generated: {name} -->\n");
        let start = text.find(&marker).expect("the marker before the region") + marker.len();
        let end = text.find("\n<!-- /generated -->").expect("the marker after the region");
        Self { path, text, region: start..end }
    }

    pub(super) fn generated(&self) -> &str {
        &self.text[self.region.clone()]
    }

    /// Fails unless the region has this text. With `BLESS=1`, writes the text instead.
    pub(super) fn compare(mut self, expected: &str) {
        if std::env::var_os("BLESS").is_some() {
            self.text.replace_range(self.region, expected);
            return fs::write(self.path, self.text).unwrap();
        }
        let found = self.generated();
        let difference = found.lines().zip(expected.lines()).find(|(page, code)| page != code);
        let is_current = found == expected;
        assert!(
            is_current,
            "{} is outdated; run `make reference`: {difference:#?}",
            self.path.display()
        );
    }
}

/// Joins the lines of a text, and escapes the signs of Markdown outside of backticks.
pub(super) fn prose(text: &str) -> String {
    let mut escaped = String::new();
    let mut is_code = false;
    for sign in text.split_whitespace().collect::<Vec<_>>().join(" ").chars() {
        is_code ^= sign == '`';
        if !is_code && matches!(sign, '\\' | '*' | '<') {
            escaped.push('\\');
        }
        escaped.push(sign);
    }
    escaped
}

/// Adds the full stop that help texts leave out.
pub(super) fn sentence(text: &str) -> String {
    if text.is_empty() || text.ends_with(['.', ':']) { text.to_owned() } else { format!("{text}.") }
}

/// Lists names in backticks.
pub(super) fn codes(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let names: Vec<_> = names.into_iter().map(|name| format!("`{}`", name.as_ref())).collect();
    names.join(", ")
}

/// A table after an empty line; nothing if there are no rows.
pub(super) fn table<const N: usize>(
    heading: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let line = |row: [String; N]| row.map(|cell| prose(&cell).replace('|', "\\|")).join(" | ");
    let lines: Vec<_> = rows.into_iter().map(line).collect();
    if lines.is_empty() {
        return String::new();
    }
    format!("\n| {} |\n{}|\n| {} |\n", heading.join(" | "), "|---".repeat(N), lines.join(" |\n| "))
}

#[test]
fn cells_are_escaped() {
    let rows = [["`a|<b>`".to_owned(), "'*' or\n<c>".to_owned()]];
    assert_eq!(table(["x", "y"], rows), "\n| x | y |\n|---|---|\n| `a\\|<b>` | '\\*' or \\<c> |\n");
}
