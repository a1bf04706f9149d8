//! Runs the built binary: starts, kills and stops brokers, and runs commands with a deadline.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use rustix::net::sockopt::set_socket_reuseaddr;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, getsockname, socket_with};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

pub mod ask;
pub mod image;
pub mod member;
pub mod observe;
pub mod shim;

/// The timeout for each step of a test, long enough for very busy machines: on two cores with eighteen busy threads,
/// `promtool` took more than a minute to test the alerts.
pub const DEADLINE: Duration = Duration::from_mins(4);

/// The interval for polling.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The built binary, without environment variables that could change its behaviour.
pub fn thalweg() -> Command {
    program(Path::new(env!("CARGO_BIN_EXE_thalweg")))
}

/// Like [`thalweg`], for the binary of any release.
pub fn program(path: &Path) -> Command {
    let mut command = Command::new(path);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("THALWEG_") {
            command.env_remove(name);
        }
    }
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

    /// Parses each line of standard output as a JSON document.
    pub fn json_lines(&self) -> Vec<Value> {
        self.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }
}

/// Runs a command until it ends, with `input` as its standard input.
pub fn run(command: &mut Command, input: &[u8]) -> Ran {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let (mut stdin, stdout, stderr) =
        (child.stdin.take().unwrap(), child.stdout.take().unwrap(), child.stderr.take().unwrap());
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
    let pid = pid(child);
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

fn pid(child: &Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id()).unwrap()).unwrap()
}

/// A running broker.
#[derive(Debug)]
pub struct Broker {
    child: Child,
    data: PathBuf,
    /// The planted defect, which is kept after a restart.
    defect: Option<String>,
    /// The first of `addresses`, where clients connect.
    pub address: String,
    pub addresses: Vec<String>,
    /// The address of metrics and health checks.
    pub http: String,
    /// Reserves the ports while the broker is down.
    ports: Option<Arc<[ClosedPort; 2]>>,
}

impl Broker {
    /// Starts a broker on free ports, with its data in `data`.
    pub fn start(data: &Path) -> Self {
        Self::start_on(data, Arc::new(closed_ports()), None)
    }

    /// Starts a broker with a planted defect.
    pub fn start_with_defect(data: &Path, defect: &str) -> Self {
        Self::start_on(data, Arc::new(closed_ports()), Some(defect))
    }

    /// Starts the broker again with the same data and ports.
    pub fn restart(&self) -> Self {
        self.restart_with(self.defect.as_deref())
    }

    /// Starts the broker again with the same data and ports, and with this planted defect or none.
    pub fn restart_with(&self, defect: Option<&str>) -> Self {
        let ports = self.ports.clone().expect("the broker was started on reserved ports");
        Self::start_on(&self.data, ports, defect)
    }

    /// Starts a broker on free ports with these settings and environment variables.
    pub fn start_set(data: &Path, settings: &[&str], variables: &[(&str, &str)]) -> Self {
        let ports = closed_ports();
        let mut command = thalweg();
        command
            .envs(variables.iter().copied())
            .args(["serve", "--output", "json", "--set", "storage.free_bytes_min=1MiB"])
            .args(["--listen", &ports[0].address, "--http", &ports[1].address])
            .args(settings.iter().flat_map(|setting| ["--set", setting]))
            .arg("--data-dir")
            .arg(data);
        let mut started = Self::spawn(&mut command, data);
        started.ports = Some(Arc::new(ports));
        started
    }

    fn start_on(data: &Path, ports: Arc<[ClosedPort; 2]>, defect: Option<&str>) -> Self {
        let mut command = thalweg();
        command.envs(defect.map(|defect| ("THALWEG_DEFECT", defect)));
        command
            .args(["serve", "--output", "json", "--set", "storage.free_bytes_min=1MiB"])
            .args(["--listen", &ports[0].address, "--http", &ports[1].address, "--data-dir"])
            .arg(data);
        let mut started = Self::spawn(&mut command, data);
        started.defect = defect.map(str::to_owned);
        started.ports = Some(ports);
        started
    }

    /// Starts a broker with this command, and waits until it is ready.
    pub fn spawn(command: &mut Command, data: &Path) -> Self {
        let mut broker = Self::launch(command, data);
        broker.wait_until_ready();
        broker
    }

    /// Starts a broker with this command. Its addresses are empty until [`Self::wait_until_ready`] returns.
    pub fn launch(command: &mut Command, data: &Path) -> Self {
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(data.with_extension("broker.log"))
            .unwrap();
        let child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(log).spawn().unwrap();
        let (address, addresses, http) = Default::default();
        Self { child, data: data.to_owned(), defect: None, address, addresses, http, ports: None }
    }

    /// Waits until a launched broker prints its addresses.
    pub fn wait_until_ready(&mut self) {
        let stdout = self.child.stdout.take().unwrap();
        let (sender, line) = mpsc::channel();
        std::thread::spawn(move || {
            let mut line = String::new();
            BufReader::new(stdout).read_line(&mut line).map(|_| sender.send(line))
        });
        let line = line.recv_timeout(DEADLINE).unwrap_or_default();
        let Ok(ready) = serde_json::from_str::<Value>(&line) else {
            panic!("the broker said {line:?} instead of its addresses; its log: {}", self.log());
        };
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        self.addresses = ready["listen"].as_array().unwrap().iter().map(text).collect();
        (self.address, self.http) = (self.addresses[0].clone(), text(&ready["http"]));
    }

    /// Waits until the broker's log contains this text. The log is written in the background, so the text may appear late.
    pub fn log_until(&self, text: &str) {
        let (_ends, wait) = mpsc::channel::<()>();
        for _ in 0..DEADLINE.as_millis() / POLL_INTERVAL.as_millis() {
            if self.log().contains(text) {
                return;
            }
            // Nothing is ever sent on this channel, so this waits for the polling interval.
            _ = wait.recv_timeout(POLL_INTERVAL);
        }
        panic!("{text:?} is not in the log: {}", self.log());
    }

    /// The broker's log so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.data.with_extension("broker.log")).unwrap()
    }

    /// Sends SIGKILL and waits for the end of the process.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends SIGTERM and returns the exit code.
    pub fn stop(&mut self) -> i32 {
        self.signal(Signal::TERM);
        wait(&mut self.child).code().unwrap_or(-1)
    }

    /// Waits for the end of the process after a signal. Returns the exit code.
    pub fn stop_after_signal(&mut self) -> i32 {
        wait(&mut self.child).code().unwrap_or(-1)
    }

    /// Sends a signal to the broker.
    pub fn signal(&self, signal: Signal) {
        kill_process(pid(&self.child), signal).unwrap();
    }

    /// Runs a client command against this broker.
    pub fn run(&self, args: &[&str]) -> Ran {
        self.run_with(args, b"")
    }

    /// Runs a client command with this standard input.
    pub fn run_with(&self, args: &[&str], input: &[u8]) -> Ran {
        run(&mut self.command(args), input)
    }

    /// A client command against this broker.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = thalweg();
        command.env("THALWEG_BROKER", &self.address).args(args);
        command
    }

    /// The number of records in a topic, from its high watermarks.
    pub fn records(&self, topic: &str) -> i64 {
        let describe = ["topic", "describe", topic, "--output", "json", "--timeout", "1m"];
        let described = self.run(&describe).good().json();
        let partitions = described["partitions"].as_array().unwrap();
        partitions.iter().filter_map(|it| it["high_watermark"].as_i64()).sum()
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        // The process may have ended already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Whether this process and its children ignore the end of their terminal, as with `nohup`.
pub fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap();
    u64::from_str_radix(ignored.trim(), 16).unwrap() & 1 == 1
}

/// Bypasses the capture of test output, so that the line also appears when the test passes.
pub fn say(line: &str) {
    let line = format!("{}\n", line.trim_end());
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}

/// A number from an environment variable that scales a test.
pub fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

/// A reserved local address. Only a program that is explicitly given this address listens on it.
#[derive(Debug)]
pub struct ClosedPort {
    pub address: String,
    /// Bound but not listening, so that no other program is assigned the port.
    _socket: OwnedFd,
}

/// One port for clients, and one for metrics and health checks.
pub fn closed_ports() -> [ClosedPort; 2] {
    [ClosedPort::reserve(), ClosedPort::reserve()]
}

impl ClosedPort {
    pub fn reserve() -> Self {
        let flags = SocketFlags::CLOEXEC;
        let socket = socket_with(AddressFamily::INET, SocketType::STREAM, flags, None).unwrap();
        // Programs that also set this option can listen on the port explicitly, but the system does not assign it to anyone.
        set_socket_reuseaddr(&socket, true).unwrap();
        bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = SocketAddrV4::try_from(getsockname(&socket).unwrap()).unwrap();
        Self { address: address.to_string(), _socket: socket }
    }
}

/// A lock that lets only one test of the program run at a time.
pub struct Turn(MutexGuard<'static, ()>);

impl Turn {
    /// Waits for the lock, which is released on drop.
    pub fn take() -> Self {
        static TURN: Mutex<()> = Mutex::new(());
        Self(TURN.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
