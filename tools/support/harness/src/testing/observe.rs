//! Observes the memory of a running broker through `/proc`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use super::broker::Broker;

/// The interval for polling.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A value from `/proc/<pid>/status` by its name, such as `RssAnon`. Memory is in KiB.
pub fn proc_status(pid: u32, name: &str) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))?;
    line.split_whitespace().next()?.parse().ok()
}

impl Broker {
    /// The memory without mapped files, in KiB. `None` if the process has ended.
    pub fn anonymous_kib(&self) -> Option<u64> {
        proc_status(self.pid(), "RssAnon")
    }
}

/// Continuously measures the anonymous memory of a process, and keeps the maximum.
pub struct Watch {
    largest_kib: Arc<AtomicU64>,
    ended: Arc<AtomicBool>,
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Watch {
    pub fn start(broker: &Broker) -> Self {
        let pid = broker.pid();
        let largest_kib = Arc::new(AtomicU64::new(0));
        let (stop, stopped) = channel();
        let largest = Arc::clone(&largest_kib);
        let ended = Arc::new(AtomicBool::new(false));
        let gone = Arc::clone(&ended);
        let thread = std::thread::spawn(move || {
            loop {
                match proc_status(pid, "RssAnon") {
                    Some(kib) => _ = largest.fetch_max(kib, Ordering::Relaxed),
                    None => gone.store(true, Ordering::Relaxed),
                }
                let waited = stopped.recv_timeout(POLL_INTERVAL);
                if waited != Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
                    return;
                }
            }
        });
        Self { largest_kib, ended, stop: Some(stop), thread: Some(thread) }
    }

    /// The maximum so far, in KiB. Panics if the process has ended.
    pub fn largest_kib(&self) -> u64 {
        assert!(!self.ended.load(Ordering::Relaxed), "the process is gone");
        self.largest_kib.load(Ordering::Relaxed)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        drop(self.stop.take());
        if let Some(thread) = self.thread.take() {
            drop(thread.join());
        }
    }
}
