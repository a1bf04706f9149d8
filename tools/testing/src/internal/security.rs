//! Starts brokers with certificates, a cluster secret, an admin and an audit file.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use serde_json::Value;
use tempfile::TempDir;
use thalweg_broker::base::{ByteSize, Millis};
use thalweg_broker::config::{AccessMode, Address, BrokerConfig, Listener, TlsMode};
use thalweg_broker::{Broker, StartError};
use thalweg_harness::until;
use thalweg_storage::fs::{FileSystem, OsFileSystem};
use thalweg_tls::issuing::{Authority, always};

pub const ADMIN_PASSWORD: &str = "the password of the admin";

/// The settings and files of a broker, and the broker while it runs.
pub struct Secured {
    broker: Option<Broker>,
    /// Applies at the next start.
    pub config: BrokerConfig,
    /// Has signed `broker.pem`, which contains the key, too. Its own certificate is `ca.pem`.
    pub authority: Authority,
    folder: TempDir,
}

impl Secured {
    /// Prepares a broker without starting it. With TLS, `ca.pem` is also the CA of client certificates.
    pub fn new(tls: TlsMode, access: AccessMode) -> Self {
        let authority = Authority::new("test", always()).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mut secured = Self { broker: None, config: BrokerConfig::default(), authority, folder };
        let mut config = BrokerConfig {
            data_dirs: vec![secured.path("data")],
            listeners: vec![Listener::at(Address::new("127.0.0.1", 0))],
            http_address: Some(Address::new("127.0.0.1", 0)),
            cluster_secret_file: Some(secured.write("cluster.secret", "the secret of the cluster")),
            reload_interval_ms: Millis::new(20),
            ..BrokerConfig::default()
        };
        config.storage.free_bytes_min = ByteSize::mib(1);
        config.access.mode = Some(access);
        config.access.admin_password_file = Some(secured.write("admin.password", ADMIN_PASSWORD));
        config.audit.file = Some(secured.path("audit.log"));
        if tls != TlsMode::Off {
            let pem =
                secured.authority.issue_broker(&["127.0.0.1", "localhost"], always()).unwrap();
            config.tls.mode = Some(tls);
            config.tls.cert_file = Some(secured.write("broker.pem", &(pem.key + &pem.certificate)));
            config.tls.ca_file =
                Some(secured.write("ca.pem", &secured.authority.pem().certificate));
            config.tls.client_ca_file.clone_from(&config.tls.ca_file);
        }
        secured.config = config;
        secured
    }

    pub fn started(tls: TlsMode, access: AccessMode) -> Self {
        let mut secured = Self::new(tls, access);
        secured.start().unwrap();
        secured
    }

    pub fn start(&mut self) -> Result<(), StartError> {
        self.start_on(Arc::new(OsFileSystem))
    }

    /// Starts the broker with its data on `disk`.
    pub fn start_on(&mut self, disk: Arc<dyn FileSystem>) -> Result<(), StartError> {
        assert!(self.broker.is_none(), "the broker is running");
        let config = self.config.clone();
        // Use a new thread, because starting blocks.
        self.broker = Some(thread::spawn(move || Broker::start_on(&disk, config)).join().unwrap()?);
        Ok(())
    }

    pub fn stop(&mut self) {
        let broker = self.broker.take().unwrap();
        assert!(thread::spawn(|| broker.stop()).join().unwrap(), "the stop was not clean");
    }

    pub fn broker(&self) -> &Broker {
        self.broker.as_ref().unwrap()
    }

    pub fn address(&self) -> String {
        self.broker().addresses()[0].to_string()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Creates or replaces a file that only its owner may read, in one step.
    pub fn write(&self, name: &str, content: &str) -> PathBuf {
        let (new, path) = (self.path("new"), self.path(name));
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new);
        file.unwrap().write_all(content.as_bytes()).unwrap();
        fs::rename(new, &path).unwrap();
        path
    }

    /// The complete lines of the audit log so far.
    pub fn audit(&self) -> Vec<Value> {
        let text = fs::read_to_string(self.path("audit.log")).unwrap();
        let complete = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        complete.map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Waits for a line of the audit log with these fields.
    pub async fn audited(&self, fields: &[(&str, &str)]) -> Value {
        let has_fields = |line: &Value| fields.iter().all(|(name, value)| line[*name] == *value);
        let find = || self.audit().into_iter().find(has_fields).ok_or_else(|| self.audit());
        until(&format!("the audit log has {fields:?}"), find).await
    }
}

impl Drop for Secured {
    fn drop(&mut self) {
        let broker = self.broker.take();
        thread::spawn(|| drop(broker)).join().unwrap();
    }
}
