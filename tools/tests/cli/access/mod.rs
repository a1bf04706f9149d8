//! Client commands against a secured broker process: connecting and its failures, users, ACLs,
//! quotas, the list of clients and the status.

mod apply;
mod clients;
mod connecting;
mod log_level;
mod passwords;
mod quotas;
mod refusals;
mod report;
mod team_file;
mod twenty_teams;
mod users;

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;
use thalweg_harness::http::Http;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, Ran, run, thalweg};
use thalweg_tls::client_config;
use thalweg_tls::issuing::{Authority, always};

pub const ADMIN_PASSWORD: &str = "the-admins-canary";

/// A broker with a certificate and an admin, and a context for that admin. Commands run in the
/// folder of its files.
pub struct Secured {
    pub broker: Broker,
    pub authority: Authority,
    folder: TempDir,
    settings: Vec<String>,
}

fn write(folder: &TempDir, name: &str, content: &[u8]) -> String {
    let path = folder.path().join(name);
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    options.open(&path).unwrap().write_all(content).unwrap();
    path.to_str().unwrap().to_owned()
}

fn start_broker(data: &Path, settings: &[String], variables: &[(&str, &str)]) -> Broker {
    Broker::start_set(data, &settings.iter().map(String::as_str).collect::<Vec<_>>(), variables)
}

impl Secured {
    /// Requires TLS and enforces rights.
    pub fn start() -> Self {
        Self::start_set("required", "enforce")
    }

    pub fn start_set(tls_mode: &str, access_mode: &str) -> Self {
        Self::start_with(&[format!("tls.mode={tls_mode}"), format!("access.mode={access_mode}")])
    }

    pub fn start_with(settings: &[String]) -> Self {
        Self::start_with_variables(settings, &[])
    }

    fn start_with_variables(settings: &[String], variables: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let authority = Authority::new("test", always()).unwrap();
        let pem = authority.issue_broker(&["127.0.0.1"], always()).unwrap();
        let files = [
            ("tls.cert_file", "broker.pem", pem.certificate + &pem.key),
            ("tls.ca_file", "ca.pem", authority.pem().certificate.clone()),
            ("tls.client_ca_file", "ca.pem", authority.pem().certificate.clone()),
            ("cluster_secret_file", "secret", thalweg_sasl::generate_password()),
            ("access.admin_password_file", "admin.password", format!("{ADMIN_PASSWORD}\n")),
        ];
        let files = files
            .map(|(key, name, text)| format!("{key}={}", write(&folder, name, text.as_bytes())));
        let settings = [&files[..], settings].concat();
        let broker = start_broker(&folder.path().join("data"), &settings, variables);
        let secured = Self { broker, authority, folder, settings };
        secured.use_context("here");
        secured
    }

    /// Replaces the broker by one with the same settings and another data folder.
    pub fn switch_to(&mut self, data: &Path) {
        self.broker = start_broker(data, &self.settings, &[]);
        self.use_context("there");
    }

    fn use_context(&self, name: &str) {
        let login = "--ca-file ca.pem --user admin --password-file admin.password";
        self.run(&format!("context add {name} --broker {} {login}", self.broker.address)).good();
        self.run(&format!("context use {name}")).good();
    }

    /// The path of a file in the folder in which commands run.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes a file that only its owner can read.
    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        write(&self.folder, name, content.as_ref());
    }

    /// The command for a line of words.
    pub fn command(&self, line: &str) -> Command {
        let mut command = thalweg();
        command.current_dir(self.folder.path()).env("XDG_CONFIG_HOME", self.folder.path());
        command.args(line.split_whitespace());
        command
    }

    /// Runs a command with one line of input.
    pub fn run(&self, line: &str) -> Ran {
        run(&mut self.command(line), b"hello\n")
    }

    /// Runs a command as a user that [`Self::add`] has added. It fails the test if it waits for its
    /// timeout.
    pub fn run_as(&self, user: &str, line: &str) -> Ran {
        self.run(&format!("{line} --user {user} --password-file {user}.password --timeout 1h"))
    }

    /// Adds a user with these roles.
    pub fn add(&self, user: &str, roles: &str) {
        self.run(&format!("user add {user} {roles} --settings-dir .")).good();
    }

    /// A connection in Kafka's protocol and without TLS, as a user that [`Self::add`] has added.
    pub async fn kafka_as(&self, user: &str) -> Connection {
        Connection::kafka_login(&self.broker.address, user, &self.password_of(user)).await
    }

    /// A session of the console, as a user that [`Self::add`] has added.
    pub fn browser_of(&self, user: &str) -> Http {
        self.https().logged_in(user, &self.password_of(user))
    }

    /// The password of a user that [`Self::add`] has added.
    pub fn password_of(&self, user: &str) -> String {
        let password = std::fs::read_to_string(self.path(&format!("{user}.password"))).unwrap();
        password.trim().to_owned()
    }

    /// An HTTP client with TLS, and without a login.
    pub fn https(&self) -> Http {
        Http::of(&self.broker).tls(client_config(&self.authority.trust(), None))
    }
}
