//! The answer to a question about a topic applies only to the topic that the question has shown.

use thalweg_harness::Broker;

use super::terminal::Terminal;
use crate::cli::command_line::moves::good;
use crate::cli::command_line::{broker, topic_state};

fn create(broker: &Broker, options: &str) {
    good(broker, &format!("topic create events {options}"));
    broker.run_with(&["produce", "events", "--key", "k"], b"1\n2\n3\n").good();
}

/// Runs `meanwhile` during the first question, and answers it with `consent`. Then gives `second`
/// as the answer to the repeated question, and returns the exit code.
fn answer_late(
    broker: &Broker,
    line: &str,
    meanwhile: impl FnOnce(),
    [consent, second]: [&str; 2],
) -> i32 {
    let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
    let mut terminal = Terminal::start(&mut broker.command(&words));
    let asks = |screen: &str| screen.contains("[y/N]") || screen.contains("go on:");
    let unwrapped = |screen: &str| screen.split_whitespace().collect::<Vec<_>>().join(" ");
    terminal.until(line, |screen| asks(&unwrapped(screen)));
    meanwhile();
    terminal.press(consent);
    terminal.until("the second question", |screen| {
        unwrapped(screen).split_once("Nothing was done yet").is_some_and(|(_, rest)| asks(rest))
    });
    terminal.press(second);
    terminal.end()
}

#[test]
#[ignore = "slow: runs many commands"]
fn commands_ask_again_about_a_newer_topic() {
    let (folder, broker) = broker();
    let file = folder.path().join("topics.toml");
    std::fs::write(&file, "[[topic]]\nname = \"events\"\nconfig.retention.ms = \"2h\"\n").unwrap();
    let apply = format!("topic apply {}", file.display());
    create(&broker, "-p 1");
    let replace = || {
        good(&broker, "topic delete events --purge --yes");
        create(&broker, "-p 1");
    };
    for (line, consent) in [
        ("topic delete events", "events\n"),
        ("topic delete-records events --before end", "events\n"),
        ("topic alter events -c retention.ms=2h", "y\n"),
        ("cluster set topic_defaults.retention.ms=2h", "y\n"),
        (apply.as_str(), "y\n"),
    ] {
        let mut newer = String::new();
        let meanwhile = || {
            replace();
            newer = topic_state(&broker, "events");
        };
        assert_eq!(answer_late(&broker, line, meanwhile, [consent, "\n"]), 1, "{line}");
        assert_eq!(topic_state(&broker, "events"), newer, "{line}");
    }
    let deletion = "topic delete-records events --before 2";
    assert_eq!(answer_late(&broker, deletion, replace, ["y\n"; 2]), 0);
    assert_eq!(good(&broker, "consume events"), "3\n");
}

#[test]
#[ignore = "slow: runs many commands"]
fn purge_and_merge_ask_again_after_a_change() {
    let (_folder, broker) = broker();
    create(&broker, "-p 1 -c retention.ms=2h");
    good(&broker, "topic delete events --yes");
    let delete_again = || {
        good(&broker, "trash restore events");
        good(&broker, "topic delete events --yes");
    };
    assert_eq!(answer_late(&broker, "trash purge events", delete_again, ["events\n", "\n"]), 1);

    create(&broker, "-p 1");
    let shorten = || drop(good(&broker, "topic alter events -c retention.ms=1h --yes"));
    let merge = "trash restore events --merge";
    assert_eq!(answer_late(&broker, merge, shorten, ["y\n", "\n"]), 1);
    assert!(good(&broker, "trash list").contains("events"));
}
