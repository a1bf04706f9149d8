//! Unpacks a recording, and starts brokers on it.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;

use tempfile::TempDir;
use thalweg_harness::{Broker, ClosedPort, golden, run, say, thalweg};

use super::expected::Expected;
use super::session::{ADMIN_PASSWORD, Session};

const ARCHIVES: &str = "tools/tests/golden/recordings";
const SUFFIX: &str = ".tar.xz";
const CLUSTER_SECRET: &str = "the-secret-of-the-brokers-that-open-a-recording";

/// A recording in a temporary folder, with a free port for each of its brokers.
pub struct Recording {
    pub expected: Expected,
    ports: Vec<ClosedPort>,
    /// Brokers call their former addresses, where no other program may answer.
    _former_ports: Vec<ClosedPort>,
    /// Stays if a test fails.
    folder: TempDir,
}

/// Brokers that are ready. They are killed on drop.
pub struct ReadyBrokers {
    pub brokers: Vec<Broker>,
    pub session: Session,
}

impl Recording {
    /// The names of all recordings, such as `0.3.0-cluster-killed`.
    pub fn names() -> Vec<String> {
        let entries = fs::read_dir(golden::folder(ARCHIVES)).unwrap();
        let files = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> =
            files.filter_map(|file| file.strip_suffix(SUFFIX).map(str::to_owned)).collect();
        names.sort();
        names
    }

    pub fn unpack(name: &str) -> Self {
        let folder = tempfile::Builder::new().prefix(&format!("{name}-")).tempdir().unwrap();
        let archive = golden::folder(ARCHIVES).join(format!("{name}{SUFFIX}"));
        run(Command::new("tar").arg("-xJf").arg(archive).arg("-C").arg(folder.path()), b"").good();
        for (file, text) in [("admin", ADMIN_PASSWORD), ("secret", CLUSTER_SECRET)] {
            let path = folder.path().join(file);
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        }
        let text = fs::read(folder.path().join("expected.json")).unwrap();
        let expected: Expected = serde_json::from_slice(&text).unwrap();
        let reserve = |port: &u16| {
            ClosedPort::bind(*port).unwrap_or_else(|error| panic!("port {port}: {error}"))
        };
        Self {
            ports: expected.ports.iter().map(|_| ClosedPort::reserve()).collect(),
            _former_ports: expected.ports.iter().map(reserve).collect(),
            expected,
            folder,
        }
    }

    pub fn broker_count(&self) -> usize {
        self.ports.len()
    }

    /// A file or folder in the recording, such as `backup`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The data folder with the metadata of the broker with this index, from 0.
    pub fn data(&self, index: usize) -> PathBuf {
        self.path(&self.expected.data_folders[index][0])
    }

    pub fn address(&self, index: usize) -> &str {
        &self.ports[index].address
    }

    fn addresses(&self) -> String {
        (0..self.broker_count()).map(|index| self.address(index)).collect::<Vec<_>>().join(",")
    }

    /// Runs commands against all brokers.
    pub fn session(&self) -> Session {
        Session::new(self.addresses(), self.expected.is_secured)
    }

    /// Makes the binary of any release serve the data of the broker with this index.
    pub fn serve(&self, binary: Command, index: usize) -> Command {
        let mut command = self.serve_at(binary, self.address(index));
        for folder in &self.expected.data_folders[index] {
            command.arg("--data-dir").arg(self.path(folder));
        }
        if self.broker_count() > 1 {
            command.args(["--join", &self.addresses()]);
        }
        command
    }

    fn serve_at(&self, mut command: Command, address: &str) -> Command {
        command.args(["serve", "--output", "json", "--http", "off", "--listen", address]);
        let mut settings = vec!["storage.free_bytes_min=1MiB".to_owned()];
        let mut set_path = |start: &str, name: &str| {
            settings.push(format!("{start}{}", self.path(name).display()));
        };
        if self.expected.store.is_some() {
            set_path("tiering.url=file://", "store");
        }
        if self.expected.is_secured {
            set_path("access.admin_password_file=", "admin");
            set_path("cluster_secret_file=", "secret");
            settings.push("access.mode=enforce".to_owned());
        }
        command.args(settings.iter().flat_map(|setting| ["--set", setting]));
        command
    }

    /// Starts the broker with this index, and does not wait until it is ready.
    pub fn launch(&self, command: &mut Command, index: usize) -> Broker {
        Broker::launch(command, &self.data(index))
    }

    /// Starts all brokers together with this build, and waits until they are ready.
    pub fn start(&self) -> ReadyBrokers {
        self.start_with(&[])
    }

    /// Like [`Self::start`], with these environment variables.
    pub fn start_with(&self, variables: &[(&str, String)]) -> ReadyBrokers {
        let launch = |index| {
            self.launch(self.serve(thalweg(), index).envs(variables.iter().cloned()), index)
        };
        let mut brokers: Vec<Broker> = (0..self.broker_count()).map(launch).collect();
        brokers.iter_mut().for_each(Broker::wait_until_ready);
        ReadyBrokers { brokers, session: self.session() }
    }

    /// Starts a single broker of another cluster in this folder, with the recording's store.
    pub fn start_other(&self, folder: &str, variables: &[(&str, String)]) -> ReadyBrokers {
        let data = self.path(folder);
        let mut command = self.serve_at(thalweg(), "127.0.0.1:0");
        command.arg("--data-dir").arg(&data).envs(variables.iter().cloned());
        let broker = Broker::spawn(&mut command, &data);
        let session = Session::new(broker.address.clone(), self.expected.is_secured);
        ReadyBrokers { brokers: vec![broker], session }
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.folder.disable_cleanup(true);
            say(&format!("data and logs of the brokers stay in {}", self.folder.path().display()));
        }
    }
}
