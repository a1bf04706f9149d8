//! Names in URLs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A name as one segment of a path.
///
/// Browsers and curl remove the segments `.` and `..` even if they are percent-encoded, and an
/// empty segment matches no route. These names get a `~` in front, as do the names that would look
/// the same afterwards.
pub(crate) fn segment(name: &str) -> String {
    let prefix = if needs_prefix(name) { "~" } else { "" };
    format!("{prefix}{}", utf8_percent_encode(name, RESERVED))
}

/// The name in a segment whose percent-encoding is decoded already.
pub(crate) fn name(segment: &str) -> &str {
    segment.strip_prefix('~').filter(|name| needs_prefix(name)).unwrap_or(segment)
}

fn needs_prefix(name: &str) -> bool {
    matches!(name.trim_start_matches('~'), "" | "." | "..")
}

pub(crate) fn with_query(path: &str, pairs: &[(&str, &str)]) -> String {
    if pairs.is_empty() {
        return path.to_owned();
    }
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
    format!("{path}?{query}")
}

/// The target of a redirect if it stays on this site, and otherwise the first page.
pub(crate) fn local(target: &str) -> &str {
    // Browsers read a backslash as a slash, and skip tabs and line breaks.
    let is_plain = target.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && target.starts_with('/') && !target.starts_with("//") { target } else { "/" }
}

#[cfg(test)]
mod tests {
    use percent_encoding::percent_decode_str;

    use super::*;

    #[test]
    fn names_survive_a_path() {
        for original in ["a", "", ".", "..", "...", "~", "~..", "~a", "a/../b", "%2F", "ä ?#\n"] {
            let segment = segment(original);
            assert!(!matches!(&*segment, "" | "." | "..") && !segment.contains(['/', '?', '#']));
            assert_eq!(name(&percent_decode_str(&segment).decode_utf8().unwrap()), original);
        }
    }

    #[test]
    fn redirects_stay_on_this_site() {
        assert_eq!(local("/topics?q=a"), "/topics?q=a");
        for target in ["", "https://a.test", "//a.test", "/\\a.test", "/\t/a.test", "/ä"] {
            assert_eq!(local(target), "/", "{target:?}");
        }
    }
}
