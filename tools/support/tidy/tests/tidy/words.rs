//! Finds unsafe code outside of its one file, words that no file may contain, and comments that
//! begin with a question word.

use crate::source::Source;

/// The only shipped file that may contain unsafe code.
const UNSAFE_FILE: &str = "broker/storage/src/fs/mmap.rs";

/// Finds other shipped files with unsafe code.
pub(crate) fn misplaced_unsafe(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files.iter().filter(|file| !file.is_test()) {
        for (number, line) in file.shipped().lines().enumerate() {
            let code = line.split("//").next().unwrap_or_default();
            let is_misplaced = code.contains("unsafe {") && file.path != UNSAFE_FILE;
            if is_misplaced || code.contains("unsafe impl") {
                complaints.push(format!(
                    "{}:{}: unsafe code; only {UNSAFE_FILE} may contain unsafe blocks, and no file unsafe impls",
                    file.path,
                    number + 1
                ));
            }
        }
    }
    complaints
}

/// Registry hosts and machine-specific paths. They are concatenated here so that this file does not
/// contain them.
fn forbidden_places() -> Vec<String> {
    vec![
        ["crates", ".io"].concat(),
        ["npm", "js.org"].concat(),
        ["py", "pi.org"].concat(),
        ["maven", ".org"].concat(),
        ["/ro", "ot/"].concat(),
        ["/wo", "rk/"].concat(),
        ["/ho", "me/"].concat(),
    ]
}

/// Finds texts that name a registry host or a machine-specific path.
pub(crate) fn places(files: &[Source]) -> Vec<String> {
    let places = forbidden_places();
    let mut complaints = Vec::new();
    for file in files {
        for (number, line) in file.text.lines().enumerate() {
            let named = places.iter().find(|place| line.contains(place.as_str()));
            complaints
                .extend(named.map(|place| format!("{}:{}: names {place}", file.path, number + 1)));
        }
    }
    complaints
}

/// Finds comments that describe a thing by a clause with a question word instead of naming it.
pub(crate) fn comments_without_noun(files: &[Source]) -> Vec<String> {
    const QUESTION_WORDS: [&str; 6] = ["Who", "What", "Whoever", "Whose", "Whom", "Whatever"];
    let mut complaints = Vec::new();
    for file in files {
        for (number, line) in file.text.lines().enumerate() {
            let Some(comment) = line.trim_start().strip_prefix("//") else { continue };
            let first = comment.trim_start_matches(['/', '!']).split_whitespace().next();
            if first.is_some_and(|word| QUESTION_WORDS.contains(&word)) {
                complaints.push(format!("{}:{}: begin with a noun: {line}", file.path, number + 1));
            }
        }
    }
    complaints
}

#[test]
fn comment_without_noun_is_found() {
    let of = |code: &str| comments_without_noun(&[Source::sample("client/src/a.rs", code)]).len();
    assert_eq!(of("    /// What follows the header."), 1);
    assert_eq!(of("//! Whoever waits for a response."), 1);
    assert_eq!(of("/// The bytes after the header.\nlet a = \"What\";"), 0);
}

#[test]
fn misplaced_unsafe_is_found() {
    let of = |path: &str, code: &str| misplaced_unsafe(&[Source::sample(path, code)]).len();
    assert_eq!(of("broker/storage/src/fs/os.rs", "fn f() { unsafe { g() } }"), 1);
    assert_eq!(of(UNSAFE_FILE, "fn f() { unsafe { g() } }"), 0);
    assert_eq!(of(UNSAFE_FILE, "unsafe impl Send for A {}"), 1);
}

#[test]
fn machine_specific_path_is_found() {
    let file = Source::sample("docs/a.md", &["run it in /wo", "rk/main"].concat());
    assert_eq!(places(&[file]).len(), 1);
}
