//! Transactions on the command line, against a real broker process: writing and reading them,
//! finding and aborting an open transaction, their files, and backups.

mod backup;
mod commands;
mod exports;
mod files;

use std::io::Write;
use std::process::{Child, Stdio};

use serde_json::Value;
use tempfile::TempDir;
use thalweg_harness::{Broker, Ran, until_blocking, wait};

/// A broker with the topic `events`.
fn started() -> (TempDir, Broker) {
    let (folder, broker) = super::command_line::broker();
    line(&broker, "topic create events --partitions 1").good();
    (folder, broker)
}

/// Runs a line of words.
fn line(broker: &Broker, words: &str) -> Ran {
    broker.run(&words.split(' ').collect::<Vec<_>>())
}

fn json(broker: &Broker, words: &str) -> Value {
    line(broker, &format!("{words} --output json")).good().json()
}

fn consumed(broker: &Broker) -> String {
    line(broker, "consume events").good().stdout
}

fn consumed_uncommitted(broker: &Broker) -> String {
    line(broker, "consume events --isolation read_uncommitted").good().stdout
}

/// Commits one value to `events`, and waits until it can be read: the marker follows the
/// acknowledgement.
fn commit(broker: &Broker, id: &str, value: &str) {
    broker.run_with(&["produce", "events", "--transaction", id], value.as_bytes()).good();
    until_blocking("the marker is written", || consumed(broker).contains(value));
}

/// Aborts a transaction with one value in `events`.
fn abort(broker: &Broker, id: &str, value: &str) {
    let _open = OpenProduce::start(broker, id, value);
    line(broker, &format!("transaction abort {id} --yes")).good();
}

/// `thalweg produce --transaction` while its input has not ended. It is killed on drop.
pub struct OpenProduce(Child);

impl OpenProduce {
    /// Returns when the value is stored in `events`.
    pub fn start(broker: &Broker, id: &str, value: &str) -> Self {
        let mut command = broker.command(&[
            "produce",
            "events",
            "--transaction",
            id,
            "--transaction-timeout",
            "10min",
        ]);
        let mut open = Self(command.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap());
        writeln!(open.0.stdin.as_mut().unwrap(), "{value}").unwrap();
        until_blocking("the record is stored", || consumed_uncommitted(broker).contains(value));
        open
    }

    /// Ends the input, and waits for the end of the command.
    pub fn finish(mut self) -> Ran {
        drop(self.0.stdin.take());
        self.ended()
    }

    fn ended(mut self) -> Ran {
        let code = wait(&mut self.0).code().unwrap();
        let stderr = std::io::read_to_string(self.0.stderr.take().unwrap()).unwrap();
        Ran { code, stdout: String::new(), stderr }
    }
}

impl Drop for OpenProduce {
    fn drop(&mut self) {
        // Both fail if the command has ended.
        _ = self.0.kill();
        _ = self.0.wait();
    }
}
