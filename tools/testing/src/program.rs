//! Starts and stops one broker as a child process.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tempfile::NamedTempFile;
use thalweg_launcher::ClosedPort;
use thalweg_launcher::process::{Process, command, launch};

/// The longest wait for a start, long enough for a very busy machine.
const START_MAX: Duration = Duration::from_mins(4);

/// A `thalweg serve` that may be stopped. A drop kills the process.
#[derive(Debug)]
pub(crate) struct BrokerProgram {
    path: PathBuf,
    /// Stays reserved while the broker is stopped.
    pub(crate) port: ClosedPort,
    process: Option<Process>,
}

impl BrokerProgram {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, port: ClosedPort::reserve(), process: None }
    }

    /// Starts the broker unless it is running, and waits until it is ready. Of two settings with
    /// the same key, the later setting counts. Returns the address of a started broker.
    pub(crate) fn start(&mut self, settings: &[String]) -> Result<Option<String>, String> {
        if self.process.is_some() {
            return Ok(None);
        }
        let mut serve = command(&self.path);
        serve.args(["serve", "--output", "json", "--exit-with-parent"]);
        serve.args(settings.iter().flat_map(|setting| ["--set", setting]));
        let log = NamedTempFile::new().map_err(|error| format!("cannot make a log: {error}"))?;
        let (process, announcement) = launch(&mut serve, log.path()).map_err(|error| {
            let path = self.path.display();
            format!("cannot run {path}: {error}; install it, or set THALWEG_BIN to its path")
        })?;
        let addresses = announcement.wait(START_MAX).map_err(|line| {
            format!("{line}\n{}", fs::read_to_string(log.path()).unwrap_or_default())
        })?;
        self.process = Some(process);
        Ok(addresses.listen.into_iter().next())
    }

    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take()
            && process.signal(Signal::TERM).is_ok()
        {
            // Tests do not care whether the shutdown was clean.
            drop(process.wait());
        }
    }
}
