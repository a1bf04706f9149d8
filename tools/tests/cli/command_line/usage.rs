//! Wrong usage exits with code 2 and names the valid forms; failures exit with code 1 and advice.

use thalweg_harness::{ClosedPort, run, thalweg};

use super::broker;
use crate::cli::transcripts::play;

/// The subcommands that a help text lists: under `Commands:`, or at the top under several headings.
fn subcommands(help: &str, is_top: bool) -> Vec<&str> {
    let list = if is_top {
        help.split("\nOptions:\n").next()
    } else {
        help.split("\n\n").find(|section| section.starts_with("Commands:\n"))
    };
    let rows = list.unwrap_or_default().lines().filter_map(|line| line.strip_prefix("  "));
    // A line that continues a description is indented further, so its first word is empty.
    let names = rows.filter_map(|row| row.split(' ').next());
    names.filter(|name| !["", "help"].contains(name)).collect()
}

#[test]
fn help_and_version_are_no_errors() {
    let mut pending = vec![String::new()];
    let mut checked = 0;
    while let Some(command) = pending.pop() {
        let ran = run(thalweg().args(command.split_whitespace()).arg("--help"), b"").good();
        assert!(ran.stdout.contains(&format!("Usage: thalweg{command}")), "{ran:?}");
        let names = subcommands(&ran.stdout, command.is_empty());
        pending.extend(names.iter().map(|name| format!("{command} {name}")));
        checked += 1;
    }
    assert!(checked > 100, "the help lists only {checked} commands");
    let version = run(thalweg().arg("--version"), b"").good().stdout;
    assert_eq!(version, concat!("thalweg ", env!("RELEASE"), "\n"));
}

#[test]
fn help_lists_every_command_under_a_heading() {
    let help = run(thalweg().arg("--help"), b"").good().stdout;
    let (overview, _) = help.split_once("\nOptions:\n").unwrap();
    // The description and the usage come first.
    let sections: Vec<&str> = overview.split("\n\n").skip(2).collect();
    assert_eq!(sections.len(), 6, "a heading has lost its first command: {help}");
    let mut listed = Vec::new();
    for section in sections {
        let (heading, rows) = section.split_once('\n').unwrap();
        assert!(heading.ends_with(':'), "{help}");
        for row in rows.lines() {
            assert!(row.len() <= 80, "move details into a second paragraph: {row}");
            listed.extend(row.split_whitespace().next());
        }
    }

    // Without a command, an option brings an error that names all commands.
    let error = run(thalweg().arg("--verbose"), b"").stderr;
    let (_, names) = error.split_once("[subcommands: ").unwrap();
    let (names, _) = names.split_once(']').unwrap();
    let expected: Vec<&str> =
        names.split(", ").filter(|name| !["man", "help"].contains(name)).collect();
    assert_eq!(listed, expected);
}

#[test]
fn help_names_kafka_and_the_first_steps() {
    let help = run(thalweg().arg("--help"), b"").good().stdout;
    assert!(help.starts_with("A Kafka-compatible"), "{help}");
    assert!(help.contains("Where to begin:\n  thalweg demo --console"), "{help}");
}

#[test]
fn commands_accept_each_others_verbs() {
    for (noun, alias, verb) in [
        ("topic", "add", "create"),
        ("queue", "set", "alter"),
        ("schema", "describe", "show"),
        ("user", "delete", "remove"),
    ] {
        let help = run(thalweg().args([noun, alias, "--help"]), b"").good().stdout;
        assert!(help.contains(&format!("Usage: thalweg {noun} {verb}")), "{help}");
    }
}

#[test]
fn usage_errors_list_valid_values() {
    let (_folder, broker) = broker();
    play(&broker, "usage");
}

#[test]
fn unreachable_broker_is_explained() {
    let closed = ClosedPort::reserve();
    let address = &*closed.address;
    for command in [
        &["topic", "list"][..],
        &["cluster", "status"],
        &["consume", "x"],
        &["produce", "x"],
        &["topic", "describe", "x"],
    ] {
        let mut command_line = thalweg();
        command_line.args(command).args(["--broker", address, "--timeout", "300ms"]);
        let texts = [
            &*format!("error: nobody listens on {address} (tried for "),
            "hint: is a broker running there? `thalweg serve` starts one",
        ];
        run(&mut command_line, b"").failed(1, &texts);
    }
}

#[test]
fn short_timeout_without_unit_is_noted() {
    let closed = ClosedPort::reserve();
    let mut list = thalweg();
    list.args(["topic", "list", "--broker", &closed.address, "--timeout", "10"]);
    let texts = ["note: a time of 10 means 10 milliseconds; for seconds, write 10s"];
    run(&mut list, b"").failed(1, &texts);
}

#[test]
#[ignore = "slow: runs real processes"]
fn commands_report_retries() {
    // A server that accepts connections but never answers, like a suspended broker.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap().to_string();
    let closed = ClosedPort::reserve();
    for (address, why) in [(&closed.address, "nobody listens on"), (&silent, "no answer yet")] {
        for command in [&["topic", "list"][..], &["group", "list"], &["consume", "x"]] {
            let mut command_line = thalweg();
            command_line.args(command).args(["--broker", address, "--timeout", "2500ms"]);
            let ran = run(&mut command_line, b"");
            ran.failed(1, &["still trying after 2 s", why]);
        }
    }
}

#[test]
fn completions_are_scripts() {
    for (shell, text) in [
        ("bash", "-F _clap_complete_thalweg thalweg"),
        ("zsh", "#compdef thalweg"),
        ("fish", "complete --keep-order --exclusive --command thalweg"),
    ] {
        let ran = run(thalweg().args(["completions", shell]), b"").good();
        assert!(ran.stdout.contains(text), "{shell}");
    }
}

#[test]
fn missing_files_are_named() {
    let (_folder, broker) = broker();
    play(&broker, "missing-files");
}
