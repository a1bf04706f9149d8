//! Child processes, above all brokers: signalled through their handles, and never left behind.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::Duration;

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use serde::Deserialize;

/// The address with which the system chooses a free port.
pub const ANY_PORT: &str = "127.0.0.1:0";

/// A child process. Dropping this kills and reaps it.
#[derive(Debug)]
pub struct Process(Child);

impl Process {
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        command.spawn().map(Self)
    }

    /// Sends a signal to a process that is not reaped yet, so that no other process has its id.
    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        kill_process(Pid::from_child(&self.0), signal)?;
        if signal == Signal::STOP {
            self.await_suspension()?;
        }
        Ok(())
    }

    /// Until one thread has handled SIGSTOP, the other threads still answer requests. The wait
    /// ends after two seconds, because a thread cannot stop while it waits for a stalled disk.
    #[expect(clippy::disallowed_methods, reason = "`waitid` has no deadline")]
    fn await_suspension(&self) -> io::Result<()> {
        let states = WaitIdOptions::STOPPED | WaitIdOptions::EXITED;
        let options = states | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        for _ in 0..1_000 {
            if waitid(WaitId::Pid(Pid::from_child(&self.0)), options)?.is_some() {
                break;
            }
            std::thread::sleep(Duration::from_millis(2));
        }
        Ok(())
    }

    /// Sends SIGKILL and waits for the end of the process.
    pub fn kill(&mut self) -> io::Result<()> {
        self.0.kill()?;
        self.0.wait().map(drop)
    }
}

impl Deref for Process {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // After a normal end there is nothing left to kill.
        drop(self.kill());
    }
}

/// A command that ignores the environment variables of the user's own broker.
pub fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("THALWEG_") {
            command.env_remove(name);
        }
    }
    command
}

/// Adds the arguments that start a broker with its data in `data`, on these addresses and with
/// these settings.
pub fn serve(command: &mut Command, data: &Path, listen: &str, http: &str, settings: &[&str]) {
    command
        .args(["serve", "--output", "json"])
        .args(settings.iter().flat_map(|setting| ["--set", setting]))
        .args(["--listen", listen, "--http", http, "--data-dir"])
        .arg(data);
}

/// Starts a broker that prints JSON. Its log is appended to the file `log`.
pub fn launch(command: &mut Command, log: &Path) -> io::Result<(Process, Announcement)> {
    let log = File::options().create(true).append(true).open(log)?;
    let mut process =
        Process::spawn(command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log))?;
    let stdout = process.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let (sender, first_line) = mpsc::sync_channel(1);
    std::thread::Builder::new().spawn(move || {
        let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
        drop(sender.send(lines.next().unwrap_or_default()));
        // Read on, so that later output of the broker causes no error.
        lines.for_each(drop);
    })?;
    Ok((process, Announcement { line: Mutex::new(first_line) }))
}

/// The line that a broker prints when it is ready.
#[derive(Debug)]
pub struct Announcement {
    /// In a mutex only so that threads can share the owner.
    line: Mutex<mpsc::Receiver<String>>,
}

/// The addresses on which a broker listens.
#[derive(Debug, Deserialize)]
pub struct Addresses {
    /// For clients.
    pub listen: Vec<String>,
    /// For metrics and health checks.
    pub http: Option<String>,
}

impl Announcement {
    /// Blocks until the broker is ready. The error is the line that it printed instead, or empty.
    pub fn wait(self, time_max: Duration) -> Result<Addresses, String> {
        let line = self.line.into_inner().unwrap_or_else(PoisonError::into_inner);
        let line = line.recv_timeout(time_max).unwrap_or_default();
        serde_json::from_str(&line).map_err(|_| line)
    }
}
