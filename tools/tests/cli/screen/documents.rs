//! The screens in `docs/operating/` must match real ones, which are captured here while records are
//! published and two members read them. Only numbers may differ. `BLESS=1` updates the document.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use thalweg_harness::{Broker, until_blocking};

use super::members;
use super::terminal::Terminal;

fn document(screen: &str) -> PathBuf {
    let page = if screen == "describe" { "groups.md" } else { "monitoring.md" };
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../docs/operating").join(page)
}

/// The lines in the document before and after a screen.
fn marks(name: &str) -> (String, &'static str) {
    (format!("<!-- screen: {name} -->\n```text\n"), "```\n")
}

fn shown(text: &str, name: &str) -> String {
    let (begin, end) = marks(name);
    let (_, rest) = text.split_once(&begin).unwrap_or_else(|| panic!("no screen {name}"));
    rest.split_once(end).unwrap().0.to_owned()
}

/// Removes empty lines and trailing spaces.
fn compact(screen: &str) -> String {
    let lines = screen.lines().map(str::trim_end).filter(|line| !line.is_empty());
    lines.flat_map(|line| [line, "\n"]).collect()
}

/// The words of each line, with the same placeholder for all numbers with units and all member ids.
fn shape(screen: &str) -> Vec<Vec<&str>> {
    let mut lines: Vec<_> = screen.lines().map(words).collect();
    // Sort the lines, because rows are ordered by their numbers.
    lines.sort();
    lines
}

fn words(line: &str) -> Vec<&str> {
    const UNITS: [&str; 9] = ["B", "KiB", "MiB", "GiB", "B/s", "KiB/s", "MiB/s", "ms", "s"];
    line.split_whitespace().filter(|word| !UNITS.contains(word)).map(sign).collect()
}

/// The shape of a word, which does not depend on numbers, nor on the partition after a topic's
/// name, which is random.
fn sign(word: &str) -> &str {
    let unsigned = word.trim_start_matches(['+', '-']);
    let is_id = word.len() == 8 && word.chars().all(|one| one.is_ascii_hexdigit());
    if is_id || unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return "#";
    }
    word.split_once(':').map_or(word, |(name, _)| name)
}

/// Whether this screen matches the document. It does not while it is still being drawn or the group
/// is rebalancing. With `BLESS=1`, any screen matches.
fn is_shown(name: &str, screen: &str) -> bool {
    let text = std::fs::read_to_string(document(name)).unwrap();
    std::env::var_os("BLESS").is_some() || shape(&shown(&text, name)) == shape(&compact(screen))
}

fn check(name: &str, screen: &str) {
    let screen = compact(screen);
    let text = std::fs::read_to_string(document(name)).unwrap();
    let before = shown(&text, name);
    if std::env::var_os("BLESS").is_some() {
        let (begin, end) = marks(name);
        let old = format!("{begin}{before}{end}");
        let new = format!("{begin}{screen}{end}");
        std::fs::write(document(name), text.replace(&old, &new)).unwrap();
        return;
    }
    assert_eq!(shape(&before), shape(&screen), "BLESS=1 takes over the new screen:\n{screen}");
}

/// Stops the publisher when it is dropped, even if the test fails.
struct Ends<'a>(&'a AtomicBool);

impl Drop for Ends<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Publishes small amounts repeatedly until `has_ended` is set.
fn publish(broker: &Broker, has_ended: &AtomicBool) {
    let lines = "an event of a few words\n".repeat(500);
    while !has_ended.load(Ordering::Relaxed) {
        broker.run_with(&["produce", "quakes"], lines.as_bytes()).good();
    }
}

#[test]
fn documented_screens_are_current() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    for (topic, partitions) in [("quakes", "4"), ("alarms", "1")] {
        broker.run(&["topic", "create", topic, "--partitions", partitions]).good();
    }
    broker.run_with(&["produce", "alarms"], b"one\ntwo\n").good();
    let _members = members(&broker);
    let has_ended = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let _ends = Ends(&has_ended);
        scope.spawn(|| publish(&broker, &has_ended));
        let mut top = Terminal::start(&mut broker.command(&["top"]));
        let topics = top.until("rates, as in the document (BLESS=1 takes over others)", |screen| {
            let busy = |line: &str| {
                line.starts_with("quakes") && !line.contains(" 0.0 ") && !line.contains(" - ")
            };
            screen.lines().any(busy) && is_shown("topics", screen)
        });
        top.press("2");
        let groups = top.until("the group, as in the document", |screen| {
            let told = |line: &str| line.starts_with("readers") && !line.contains(" - ");
            screen.lines().any(told) && is_shown("groups", screen)
        });
        top.press("\r");
        let group = top.until("owners, as in the document", |screen| {
            let rows =
                screen.lines().filter(|line| line.starts_with("readers")).collect::<Vec<_>>();
            let owned =
                |name: &str| rows.iter().filter(|row| row.trim_end().ends_with(name)).count() == 2;
            let told = rows.iter().all(|row| !row.contains(" - "));
            owned("north") && owned("south") && told && is_shown("group", screen)
        });
        let command = ["group", "describe", "readers"];
        let described = until_blocking("a group at rest, as in the document", || {
            let described = broker.run(&command).good().stdout;
            let is_at_rest = described.contains("stable") && !described.contains("->");
            let described = format!("$ thalweg {}\n{described}", command.join(" "));
            (is_at_rest && is_shown("describe", &described)).then_some(described)
        });
        check("describe", &described);
        check("topics", &topics);
        check("groups", &groups);
        check("group", &group);
    });
}
