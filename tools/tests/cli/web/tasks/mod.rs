//! The console's pages of topics, records and groups, over real sockets: each form does what it
//! says, each shown command does the same, and hostile names and values stay text.

mod access;
mod ages;
mod diagnosis;
mod disks;
mod full_disk;
mod groups;
pub mod html;
mod jobs;
mod listing;
mod once;
mod overview;
pub mod problems;
mod queues;
mod readers;
mod records;
pub mod restrictions;
mod rights;
mod searches;
mod topic_previews;
mod topics;
mod trash;

use std::process::Command;

use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, Ran, built, run};

/// A broker with the topic `events` of one partition.
fn started() -> (TempDir, Broker, Http) {
    let (folder, broker) = crate::cli::command_line::broker();
    line(&broker, "topic create events --partitions 1").good();
    let http = Http::of(&broker);
    (folder, broker, http)
}

/// Runs a line of words.
fn line(broker: &Broker, words: &str) -> Ran {
    broker.run(&words.split(' ').collect::<Vec<_>>())
}

/// Publishes the records `0`, `1` and so on, all with the key `k`.
fn publish_numbers(broker: &Broker, count: usize) {
    let numbers: Vec<String> = (0..count).map(|number| number.to_string()).collect();
    broker.run_with(&["produce", "events", "--key", "k"], numbers.join("\n").as_bytes()).good();
}

/// Runs the last command that a page shows, in a shell.
fn run_shown(broker: &Broker, page: &str) -> Ran {
    let command = html::attributes(page, "data-copy").pop().expect("a command");
    assert!(command.contains(&format!("--broker {}", broker.address)), "{command}");
    let folder = built("thalweg").parent().unwrap().display().to_string();
    let mut shell = Command::new("/bin/sh");
    shell.env("PATH", folder).env_remove("THALWEG_BROKER");
    run(shell.env("XDG_CONFIG_HOME", "no-such-folder").args(["-c", &command]), b"")
}
