//! The files of `thalweg security init`, and the brokers, clients and commands that use them.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use tempfile::TempDir;
use thalweg_client::{Client, ClientBuilder, Tls};
use thalweg_harness::{run, thalweg};
use thalweg_launcher::proxy::ProxyNetwork;
use thalweg_tls::{ClientConfig, Trust, client_config};

/// All brokers have one host, and so share their files.
const HOST: &str = "127.0.0.1";

#[derive(Clone)]
pub struct Keys(Arc<TempDir>);

impl Keys {
    /// Runs the command with these further options.
    pub fn init(options: &[&str]) -> Self {
        let keys = Self(Arc::new(tempfile::tempdir().unwrap()));
        let mut init = thalweg();
        init.env("XDG_CONFIG_HOME", keys.0.path()).args(["security", "init"]).arg(keys.folder());
        run(init.args(["--hosts", HOST]).args(options), b"").good();
        keys
    }

    pub fn folder(&self) -> PathBuf {
        self.0.path().join("keys")
    }

    pub fn file_of_brokers(&self, name: &str) -> PathBuf {
        self.folder().join(HOST).join(name)
    }

    /// The settings of a broker that requires TLS, logins and rights, and the cluster secret from
    /// other brokers.
    pub fn settings(&self) -> Vec<String> {
        let files = [
            ("cluster_secret_file", "cluster.secret"),
            ("tls.cert_file", "broker.pem"),
            ("tls.ca_file", "ca.pem"),
            ("access.admin_password_file", "admin.password"),
        ];
        let files =
            files.map(|(key, name)| format!("{key}={}", self.file_of_brokers(name).display()));
        ["tls.mode=required", "access.mode=enforce"]
            .map(String::from)
            .into_iter()
            .chain(files)
            .collect()
    }

    /// Lets plain clients reach the brokers behind these proxies.
    pub fn add_tls(&self, network: &ProxyNetwork) {
        network.add_tls(self.tls());
    }

    /// The TLS of a raw connection.
    pub fn tls(&self) -> Arc<ClientConfig> {
        let trust = Trust::read(&self.file_of_brokers("ca.pem"), None).unwrap();
        client_config(&trust, None)
    }

    /// A client with TLS, but without a login yet.
    pub fn client(&self, addresses: &str) -> ClientBuilder {
        let tls = Tls::new().ca_file(self.file_of_brokers("ca.pem"));
        Client::builder().bootstrap(addresses).tls(tls)
    }

    pub fn admin(&self, addresses: &str) -> Client {
        let password = std::fs::read_to_string(self.file_of_brokers("admin.password")).unwrap();
        self.client(addresses).password("admin", password.trim()).build().unwrap()
    }

    /// Adds the login of the admin to a client command.
    pub fn log_in(&self, command: &mut Command) {
        command.args(["--user", "admin", "--ca-file"]).arg(self.file_of_brokers("ca.pem"));
        command.arg("--password-file").arg(self.file_of_brokers("admin.password"));
    }
}
