//! Writes numbered lines to `thalweg produce`, and checks that `thalweg consume` prints each of
//! them once and in order per key.

use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

/// The number of lines per second.
pub const RATE: u64 = 5_000;

/// The interval between two writes.
const PAUSE: Duration = Duration::from_millis(10);

/// The number of keys. The key of a line depends on its number.
const KEYS: u64 = 100;

/// Writes lines at a steady rate. If the command is slow, the missing lines follow later.
pub struct Feed {
    count: Arc<AtomicU64>,
    stop: Sender<()>,
    thread: JoinHandle<u64>,
}

impl Feed {
    pub fn start(mut stdin: ChildStdin) -> Self {
        let count = Arc::new(AtomicU64::new(0));
        let (stop, stopped) = channel();
        let fed = Arc::clone(&count);
        let feed = move || {
            let started = Instant::now();
            let mut next = 0;
            while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                let due = u64::try_from(started.elapsed().as_millis()).unwrap() * RATE / 1_000;
                let line = |number| format!("{{\"key\":{},\"number\":{number}}}\n", number % KEYS);
                stdin.write_all((next..due).map(line).collect::<String>().as_bytes()).unwrap();
                fed.store(due, Ordering::Relaxed);
                next = due;
            }
            next
        };
        Self { count, stop, thread: std::thread::spawn(feed) }
    }

    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// Ends the input, and returns the number of lines.
    pub fn stop(self) -> u64 {
        self.stop.send(()).unwrap();
        self.thread.join().unwrap()
    }
}

/// Checks lines when they arrive.
pub struct Lines {
    count: Arc<AtomicU64>,
    is_right: Arc<AtomicBool>,
    thread: JoinHandle<Vec<String>>,
}

impl Lines {
    pub fn read(stdout: ChildStdout) -> Self {
        let count = Arc::new(AtomicU64::new(0));
        let is_right = Arc::new(AtomicBool::new(true));
        let read = Arc::clone(&count);
        let right = Arc::clone(&is_right);
        let check = move || {
            let mut next: Vec<u64> = (0..KEYS).collect();
            let mut found = Vec::new();
            for line in BufReader::new(stdout).lines() {
                let line: Value = serde_json::from_str(&line.unwrap()).unwrap();
                let number = line["number"].as_u64().unwrap();
                let expected = &mut next[usize::try_from(number % KEYS).unwrap()];
                if number != *expected {
                    found.push(format!("line {number} came where {expected} was due"));
                    right.store(false, Ordering::Relaxed);
                }
                *expected = number + KEYS;
                read.fetch_add(1, Ordering::Relaxed);
            }
            found
        };
        Self { count, is_right, thread: std::thread::spawn(check) }
    }

    /// `Some` once this number of lines has arrived, or when an error was found, which ends the
    /// wait.
    pub fn reach(&self, count: u64) -> Option<()> {
        let is_there = self.count.load(Ordering::Relaxed) >= count;
        (is_there || !self.is_right.load(Ordering::Relaxed)).then_some(())
    }

    /// Call this after the end of the command: returns the number of lines that have arrived, and
    /// the errors.
    pub fn finish(self) -> (u64, Vec<String>) {
        let found = self.thread.join().unwrap();
        (self.count.load(Ordering::Relaxed), found)
    }
}
