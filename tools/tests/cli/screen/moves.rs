//! On a terminal, a drain shows a progress bar, and commands ask before they delete copies.

use serde_json::json;
use thalweg_harness::Broker;

use super::terminal::Terminal;
use crate::cli::command_line::moves::{good, two_brokers, until_partitions};

fn start(broker: &Broker, line: &str) -> Terminal {
    let words: Vec<_> = line.split(' ').chain(["--timeout", "1m"]).collect();
    Terminal::start(&mut broker.command(&words))
}

#[test]
#[ignore = "slow: runs real processes"]
fn controller_is_drained_with_a_bar_and_removed() {
    let (_folder, mut first, mut second) = two_brokers();
    let planned = good(&first, "cluster drain 1 --dry-run");
    assert_eq!(planned, "could drain broker 1: 2 replicas would move\n");
    // The drain cannot end before the bar was seen.
    assert_eq!(second.stop(), 0);
    let mut terminal = start(&first, "cluster drain 1");
    terminal.until("the bar", |screen| screen.contains("%  2 replicas, "));
    let second = second.restart();
    terminal.until("the end", |screen| screen.contains("broker 1 is drained"));
    assert_eq!(terminal.end(), 0);

    assert_eq!(good(&second, "cluster remove 1"), "broker 1 is removed\n");
    assert_eq!(first.stop_after_signal(), 0);
    assert_eq!(good(&second, "consume events").lines().count(), 3);
}

#[test]
#[ignore = "slow: runs real processes"]
fn fewer_replicas_need_consent_on_a_terminal() {
    let (_folder, first, _second) = two_brokers();
    assert_eq!(start(&first, "topic alter events -r 2").end(), 0);
    good(&first, "cluster moves --wait");
    let answer = |line: &str, keys: &str| {
        let mut terminal = start(&first, line);
        terminal.until("the question", |screen| screen.contains("[y/N]"));
        terminal.press(keys);
        terminal.end()
    };
    until_partitions(&first, "moving_to", &json!([null, null]));
    assert_eq!(answer("topic alter events -r 1", "\n"), 1);
    assert_eq!(answer("cluster move events:0 --to 2", "n\n"), 1);
    until_partitions(&first, "replicas", &json!([[1, 2], [1, 2]]));
    assert_eq!(answer("cluster move events:0 --to 2", "y\n"), 0);
    until_partitions(&first, "replicas", &json!([[2], [1, 2]]));
    assert_eq!(start(&first, "cluster move events:1 --to 1 --yes").end(), 0);
    until_partitions(&first, "replicas", &json!([[2], [1]]));
}

#[test]
#[ignore = "slow: runs real processes"]
fn consent_to_a_move_does_not_cover_a_newer_topic() {
    let (_folder, first, _second) = two_brokers();
    good(&first, "topic create orders -p 1 -r 2");
    let mut terminal = start(&first, "cluster move orders:0 --to 2");
    terminal.until("the question", |screen| screen.contains("[y/N]"));
    good(&first, "topic delete orders --purge --yes");
    good(&first, "topic create orders -p 1 -r 2");
    terminal.press("y\n");
    terminal.until("another question", |screen| screen.matches("[y/N]").count() == 2);
    terminal.press("n\n");
    assert_eq!(terminal.end(), 1);
}
