//! Finds words that once stood for several things each, and that are no terms of the field.

use crate::source::Source;

const THIS_FILE: &str = "tools/support/tidy/tests/tidy/private_words.rs";

/// The beginnings of the refused words, each with words that may say what is meant.
const PRIVATE_WORDS: &[(&str, &str)] = &[
    ("ailment", "reason, error"),
    ("applicant", "client, login context"),
    ("course", "scenario, coverage, values over time"),
    ("doubt", "untrusted clock, uncertain leadership, unknown outcome, ambiguous, warning"),
    ("flaw", "problem"),
    ("hinder", "block, delay"),
    ("hindrance", "blocker, reason"),
    ("impatien", "short timeout"),
    ("likeness", "compared parts, strictness"),
    ("misfit", "mismatch, diverged, error"),
    ("obstacle", "blocker, reason"),
    ("patien", "timeout, retry"),
    ("seam", "attach point, boundary"),
    ("setback", "error"),
    ("survey", "scan, round, overview"),
    ("trouble", "problem, error, fault"),
    ("upkeep", "maintenance"),
];

/// The released names, in the forms in which files use them.
const RELEASED_NAMES: &[&str] =
    &["--sort trouble", "sort=trouble", "GroupOrder::Trouble", "Sort::Trouble", "\"~trouble\""];

/// The beginnings of released words, each with the beginnings of the paths that may use the word in
/// its released meaning.
const RELEASED_WORDS: &[(&str, &[&str])] = &[
    // A log directory that is full or hangs, or whose broker is in quarantine.
    (
        "troubled",
        &[
            "broker/cluster/",
            "broker/service/src/replication/log_reports.rs",
            "broker/src/",
            "broker/tests/sim/broker/process.rs",
            "docs/formats/",
            "docs/internals/replication.md",
            "protocol/src/native/describe_cluster.rs",
            "tools/operations/src/broker_state.rs",
            "tools/operations/src/cluster/status.rs",
            "tools/support/harness/src/testing/samples.rs",
        ],
    ),
    // An order of groups, a column, and a field of the JSON of `top`.
    (
        "trouble",
        &[
            "docs/reference/commands.md",
            "docs/reference/json-output.md",
            "docs/start/three-brokers.md",
            "tools/operations/src/groups/list.rs",
            "tools/operations/src/monitor/figures.rs",
            "tools/src/top/pages.rs",
            "tools/web/src/pages/broker.rs",
            "tools/web/src/pages/groups.rs",
        ],
    ),
];

/// An ordinary word that begins like a private word.
const ORDINARY_WORD: &str = "troubleshoot";

/// The publisher of the demo's events.
const PROPER_NAME: &str = "U.S. Geological Survey";

/// Finds private words in the names and the texts of Rust and Markdown files.
pub(crate) fn used(files: &[Source]) -> Vec<String> {
    let mut complaints = Vec::new();
    for file in files {
        let path = file.path.as_str();
        if path == THIS_FILE || !matches!(path.rsplit('.').next(), Some("rs" | "md")) {
            continue;
        }
        complaints.extend(complaint(path, path).map(|complaint| format!("{path}: {complaint}")));
        for (line, number) in file.text.lines().zip(1..) {
            // The changelog quotes the names that a release has replaced.
            let step = if path == "CHANGELOG.md" { 2 } else { 1 };
            let line = line.split('`').step_by(step).collect::<Vec<_>>().join("`");
            complaints
                .extend(complaint(path, &line).map(|text| format!("{path}:{number}: {text}")));
        }
    }
    complaints
}

fn complaint(path: &str, line: &str) -> Option<String> {
    let lowercase = line.to_ascii_lowercase();
    let mut candidates = PRIVATE_WORDS.iter().filter(|(stem, _)| lowercase.contains(stem));
    candidates.find_map(|(stem, alternatives)| {
        let exceptions = RELEASED_NAMES.iter().chain([&PROPER_NAME]);
        let rest = exceptions.fold(line.to_owned(), |rest, name| rest.replace(name, " "));
        let word = words(&rest)
            .into_iter()
            .find(|word| word.starts_with(stem) && !is_allowed(path, word))?;
        Some(format!("replace the private word \"{word}\", for example by: {alternatives}"))
    })
}

fn is_allowed(path: &str, word: &str) -> bool {
    let released = RELEASED_WORDS.iter().filter(|(stem, _)| word.starts_with(stem));
    let mut allowed_paths = released.flat_map(|(_, paths)| *paths);
    word.starts_with(ORDINARY_WORD) || allowed_paths.any(|allowed| path.starts_with(allowed))
}

/// The words in lower case. An identifier is split at its underscores and its capital letters.
fn words(text: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for character in text.chars() {
        if character.is_ascii_uppercase() && previous.is_ascii_lowercase() {
            spaced.push(' ');
        }
        spaced.push(character.to_ascii_lowercase());
        previous = character;
    }
    spaced.split(|character: char| !character.is_ascii_alphabetic()).map(str::to_owned).collect()
}

#[test]
fn private_word_is_found_in_each_form() {
    let count = |path: &str, text: &str| used(&[Source::sample(path, text)]).len();
    for code in ["struct ClockDoubt;", "const JOIN_PATIENCE: u8 = 1;", "// A seam.", "is_doubted"] {
        assert_eq!(count("client/src/a.rs", code), 1, "{code}");
    }
    assert_eq!(count("client/src/upkeep.rs", ""), 1);
    assert_eq!(count("README.md", "In doubt, keep it.\nAn impatient client."), 2);
    assert_eq!(count("README.md", "The Redoubt Volcano has no recourse."), 0);
    assert_eq!(count("CHANGELOG.md", "`Admin::survey` is gone.\nA survey is gone."), 1);
    assert_eq!(count("scripts/a.sh", "PATIENCE=20"), 0);
}

#[test]
fn released_word_stays_in_the_files_of_its_meaning() {
    let count = |path: &str, text: &str| used(&[Source::sample(path, text)]).len();
    assert_eq!(count("broker/cluster/src/a.rs", "broker.troubled.is_empty()"), 0);
    assert_eq!(count("broker/cluster/src/a.rs", "type DirectoryTrouble = ();"), 1);
    assert_eq!(count("broker/cluster/src/a.rs", "struct Obstacles;"), 1);
    assert_eq!(count("broker/storage/src/a.rs", "struct TroubledLogs;"), 1);
    assert_eq!(count("docs/troubleshoot/index.md", "# Troubleshooting"), 0);
}

#[test]
fn released_name_excuses_only_itself() {
    let count = |code: &str| used(&[Source::sample("client/src/a.rs", code)]).len();
    assert_eq!(count("let order = GroupOrder::Trouble;"), 0);
    assert_eq!(count("let trouble = GroupOrder::Trouble;"), 1);
}
