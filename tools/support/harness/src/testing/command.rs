//! Runs the built programs with a deadline.

use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use thalweg_launcher::process;

use super::wait::DEADLINE;

/// The path of a program that Cargo has built before the tests, such as `thalweg` or
/// `examples/admin`.
pub fn built(name: &str) -> PathBuf {
    let test = std::env::current_exe().unwrap();
    // A test is PROFILE/build/PACKAGE/HASH/out/NAME.
    let program = test.ancestors().nth(5).unwrap().join(name);
    assert!(program.exists(), "there is no {name}: run `cargo build --bins --examples` first");
    program
}

/// The built binary, without environment variables that could change its behaviour.
///
/// Its clusters start with the balancer off, so that replicas and leaders stay where a test expects
/// them. Moves and drains still work, and the setting `initial_balance=on` overrides this.
pub fn thalweg() -> Command {
    let mut command = program(&built("thalweg"));
    command.env("THALWEG_INITIAL_BALANCE", "off");
    command
}

/// Like [`thalweg`], for the binary of any release.
pub fn program(path: &Path) -> Command {
    let mut command = process::command(path);
    // Ignore the connection contexts of the user, too.
    command.env("XDG_CONFIG_HOME", "no-such-folder");
    command
}

/// The result of a command.
#[derive(Debug)]
pub struct Ran {
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Ran {
    /// Panics unless the command succeeded.
    pub fn good(self) -> Self {
        assert_eq!(self.code, 0, "{self:?}");
        self
    }

    /// Panics unless the command failed with this exit code and these texts on standard error.
    pub fn failed(self, code: i32, texts: &[&str]) -> Self {
        assert_eq!(self.code, code, "{self:?}");
        for text in texts {
            assert!(self.stderr.contains(text), "{text:?} is missing: {self:?}");
        }
        self
    }

    /// Parses standard output as one JSON document.
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The codes of a refusal, which `--output json` adds as the last line of standard error.
    pub fn refusal_codes(&self) -> Vec<String> {
        let line = self.stderr.lines().last().unwrap_or_default();
        let document: Value = serde_json::from_str(line).unwrap_or_default();
        serde_json::from_value(document["codes"].clone())
            .unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// Parses each line of standard output as a JSON document.
    pub fn json_lines(&self) -> Vec<Value> {
        self.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

/// Runs a command until it ends, with `input` as its standard input.
pub fn run(command: &mut Command, input: &[u8]) -> Ran {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let stdout = child.stdout.take().unwrap();
    let stderr = child.stderr.take().unwrap();
    let input = input.to_vec();
    // Ignore errors, because the command may end without reading its input.
    let writing = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let reading = [gather(stdout), gather(stderr)];
    let status = wait(&mut child);
    writing.join().unwrap();
    let [stdout, stderr] = reading.map(|text| text.recv_timeout(DEADLINE).unwrap());
    Ran { code: status.code().unwrap_or(-1), stdout, stderr }
}

fn gather(mut stream: impl Read + Send + 'static) -> mpsc::Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut bytes = Vec::new();
        stream.read_to_end(&mut bytes).unwrap();
        sender.send(String::from_utf8_lossy(&bytes).into_owned())
    });
    receiver
}

/// Waits for a process. Kills it if it does not end by the deadline.
pub fn wait(child: &mut Child) -> ExitStatus {
    let pid = Pid::from_child(child);
    let (done, ended) = mpsc::channel::<()>();
    let watch = std::thread::spawn(move || {
        let late = ended.recv_timeout(DEADLINE).is_err();
        if late {
            // The process has not been reaped, so its id cannot belong to another one.
            _ = kill_process(pid, Signal::KILL);
        }
        late
    });
    let status = child.wait().unwrap();
    _ = done.send(());
    assert!(!watch.join().unwrap(), "process {pid:?} did not end within {DEADLINE:?}");
    status
}
