//! Runs `thalweg top` in a pseudo-terminal of 80 columns and 24 lines, presses keys, and reads the
//! resulting screen, while the broker is running, killed and restarted.

mod colours;
mod documents;
mod groups;
mod moves;
mod questions;
mod tables;
pub mod terminal;
mod topic_previews;
mod typing;

use rustix::process::Signal;
use thalweg_harness::member::MemberProcess;
use thalweg_harness::{Broker, ignores_hangup};

use terminal::Terminal;

fn traffic(broker: &Broker) {
    for topic in ["quakes", "alarms"] {
        broker.run(&["topic", "create", topic, "--partitions", "3"]).good();
    }
    broker.run_with(&["produce", "quakes"], b"one\ntwo\nthree\n").good();
}

#[test]
fn pages_are_sorted_filtered_opened_and_left() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let reader = ["consume", "quakes", "--group", "readers", "--from", "beginning", "--count", "3"];
    broker.run(&reader).good();
    let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
    top.until("both topics", |screen| screen.contains("quakes") && screen.contains("alarms"));
    top.press("/qua");
    top.until("the filter", |screen| screen.contains("filter: qua") && !screen.contains("alarms"));
    top.press("\r\r");
    top.until("partitions", |screen| screen.contains("topic quakes") && screen.contains("IN SYNC"));
    top.press("\x7f");
    top.until("all topics again", |screen| screen.contains("alarms"));
    top.press("4");
    top.until("brokers", |screen| {
        screen.contains("ADDRESS") && screen.contains("online") && screen.contains(&broker.address)
    });
    top.press("2");
    top.until("the group", |screen| screen.contains("readers") && screen.contains("BEHIND"));
    top.press("\r");
    top.until("its partitions", |screen| {
        ["group readers", "HEARTBEAT", "OWNER"].iter().all(|part| screen.contains(part))
    });
    top.press("q");
    assert_eq!(top.end(), 0);
    assert!(top.is_restored());
}

#[test]
fn page_of_a_queue_has_the_states_of_its_records() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    broker.run(&["queue", "create", "mail", "--topic", "quakes"]).good();
    let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
    top.until("a topic", |screen| screen.contains("quakes"));
    top.press("2");
    top.until("the queue", |screen| screen.contains("mail") && screen.contains("no-members"));
    top.press("\r");
    let parts =
        ["3 records are ready", "READY", "LOCKED", "DELAYED", "WAITING", "UNWRITTEN", "BEHIND"];
    let screen = top.until("its records", |screen| parts.iter().all(|part| screen.contains(part)));
    assert!(!screen.contains("OWN"), "{screen}");
    top.press("q");
    assert_eq!(top.end(), 0);
}

#[test]
fn screen_survives_a_killed_broker() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let command = &["top", "--interval", "100ms", "--timeout", "1s"];
    let mut top = Terminal::start(&mut broker.command(command));
    top.until("a topic", |screen| screen.contains("quakes"));
    broker.kill();
    top.until("silence", |screen| screen.contains("NO ANSWER") && screen.contains("quakes"));
    let _again = broker.restart();
    top.until("an answer", |screen| !screen.contains("NO ANSWER") && screen.contains("quakes"));
    top.signal(Signal::TERM);
    assert_eq!(top.end(), 0);
    assert!(top.is_restored());
}

/// Two members of a group, named by their instance ids.
pub fn members(broker: &Broker) -> [MemberProcess; 2] {
    let members = ["north", "south"].map(|name| {
        MemberProcess::start(
            broker,
            "quakes",
            "readers",
            &["--instance", name, "--session-timeout", "5m"],
        )
    });
    for member in &members {
        member.id();
    }
    members
}

#[test]
fn group_page_shows_partitions_of_members() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let [_north, mut south] = members(&broker);
    let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
    top.until("topics", |screen| screen.contains("quakes"));
    top.press("2");
    top.until("two members", |screen| {
        screen
            .lines()
            .any(|line| line.starts_with("readers") && line.split_whitespace().nth(2) == Some("2"))
    });
    top.press("\r");
    let owned = |screen: &str, name: &str| {
        let rows = screen.lines().filter(|line| line.starts_with("readers"));
        rows.filter(|line| line.trim_end().ends_with(name)).count()
    };
    let both = |screen: &str| owned(screen, "north") >= 1 && owned(screen, "south") >= 1;
    // A screen may arrive in several parts.
    let parts = ["MEMBER", "HEARTBEAT", "thalweg-cli", "127.0.0.1"];
    top.until("owners", |screen| both(screen) && parts.iter().all(|part| screen.contains(part)));
    // The partitions of an absent static member are reserved for it. Only a member that leaves for
    // good gives them to the other.
    assert_eq!(south.interrupt().code(), Some(0));
    top.press("q");
    assert_eq!(top.end(), 0);
}

#[test]
fn window_can_be_resized() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
    top.until("the keys below", |screen| screen.lines().nth(23).is_some_and(is_help));
    top.resize(10, 50);
    top.until("ten lines", |screen| {
        let is_readable = screen.contains("quakes") && screen.contains("BYTES/S");
        is_readable && screen.lines().nth(9).is_some_and(is_help)
    });
    top.resize(40, 120);
    top.until("forty lines", |screen| {
        let is_whole = screen.contains("quakes") && screen.contains("i internal");
        is_whole && screen.lines().nth(39).is_some_and(is_help)
    });
    // Smaller than is useful, but it must not crash.
    top.resize(2, 8);
    top.resize(24, 80);
    top.until("the old size", |screen| screen.lines().nth(23).is_some_and(is_help));
    top.press("q");
    assert_eq!(top.end(), 0);
    assert!(top.is_restored());
}

fn is_help(line: &str) -> bool {
    line.starts_with("q quit")
}

#[test]
fn terminal_is_restored_after_signals_and_panics() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let hangup = (!ignores_hangup()).then_some(Signal::HUP);
    for signal in [Signal::INT, Signal::TERM].into_iter().chain(hangup) {
        let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
        top.until("a topic", |screen| screen.contains("quakes"));
        top.signal(signal);
        assert_eq!(top.end(), 0, "{signal:?}");
        assert!(top.is_restored(), "{signal:?}");
    }
    let mut top = Terminal::start(&mut broker.command(&["top", "--interval", "100ms"]));
    top.until("a topic", |screen| screen.contains("quakes"));
    top.press("\x03");
    assert_eq!(top.end(), 0);
    assert!(top.is_restored());

    let mut breaking = broker.command(&["top", "--interval", "100ms"]);
    breaking.env("THALWEG_TOP_BREAKS", "yes");
    let mut top = Terminal::start(&mut breaking);
    assert_eq!(top.end(), 101, "a panic");
    assert!(top.is_restored());
    top.until("the panic's message", |screen| screen.contains("panicked at"));
}

#[test]
fn without_a_terminal_one_snapshot_is_printed() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    traffic(&broker);
    let table = broker.run(&["top", "--interval", "100ms"]).good().stdout;
    assert!(table.contains("quakes") && table.contains("ADDRESS"), "{table}");
    let json =
        broker.run(&["top", "--once", "--interval", "100ms", "--output", "json"]).good().json();
    let names: Vec<_> = json["topics"].as_array().unwrap().iter().map(|it| &it["topic"]).collect();
    assert!(names.contains(&&"quakes".into()), "{json}");
    broker.run(&["top", "--interval", "1ms"]).failed(2, &["at least 100ms"]);
}
