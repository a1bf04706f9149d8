//! An answer to a command of groups applies only to the group that its question has shown.

use super::terminal::Terminal;
use crate::cli::command_line::broker;
use crate::cli::command_line::moves::good;

#[test]
fn commands_ask_again_if_a_group_was_used_meanwhile() {
    let (_folder, broker) = broker();
    good(&broker, "topic create events --partitions 1");
    broker.run_with(&["produce", "events"], b"1\n2\n3\n").good();
    for (line, question, answer, refusal) in [
        ("group delete alerts", "to go on:", "alerts\n", "Nothing was done yet"),
        (
            "group delete-offsets alerts --topic events",
            "to go on:",
            "alerts\n",
            "Nothing was done yet",
        ),
        ("queue create alerts --topic events", "[y/N]", "y\n", "Nothing was done yet"),
        ("group prune --unused-for 0s", "[y/N]", "y\n", "has changed since it was listed"),
    ] {
        good(&broker, "group reset alerts --topic events --to 1 --execute");
        let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
        let mut terminal = Terminal::start(&mut broker.command(&words));
        let shows = |screen: &str, text: &str| {
            screen.split_whitespace().collect::<Vec<_>>().join(" ").contains(text)
        };
        terminal.until(line, |screen| shows(screen, question));
        good(&broker, "group reset alerts --to 2 --execute");
        terminal.press(answer);
        terminal.until(refusal, |screen| shows(screen, refusal));
        if !line.starts_with("group prune") {
            terminal.press("\n");
        }
        assert_eq!(terminal.end(), 1, "{line}");
        assert!(good(&broker, "group describe alerts --export -").contains("events,0,2"), "{line}");
    }
}
