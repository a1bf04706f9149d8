//! One broker for a user's test.

use std::path::{Path, PathBuf};

use tempfile::TempDir;
use thalweg_client::{Client, ClientBuilder, Tls};
use thalweg_config::TEST_DEFAULTS;
#[cfg(feature = "embedded")]
use thalweg_config::{BrokerConfig, ConfigSources};

use crate::clients::{build_client, client_builder};
use crate::keys::Keys;
#[cfg(feature = "embedded")]
use crate::node::Node;
use crate::program::BrokerProgram;

/// A running broker. On drop, it stops and its data is deleted.
///
/// Like `thalweg serve --temporary`, it never syncs, and lets every client manage users, ACLs and
/// quotas unless it is secured. Its data survives [`stop`](Self::stop) and
/// [`resume`](Self::resume). With the setting `data_dirs`, it is an ordinary broker.
///
/// Without the feature `embedded`, each start [runs a program](Self::start_program): the one that
/// the variable `THALWEG_BIN` names, or else `thalweg` from the `PATH`.
#[derive(Debug)]
pub struct TestBroker {
    #[cfg(feature = "embedded")]
    pub(crate) node: Node,
    /// Runs the broker instead of `node`.
    program: Option<BrokerProgram>,
    address: String,
    settings: Vec<String>,
    folder: TempDir,
    /// Only a secured broker has keys.
    keys: Option<Keys>,
}

impl TestBroker {
    /// Starts a broker with the settings of `thalweg serve --temporary`.
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// Starts a broker with these settings, written as for `thalweg serve --set`:
    /// `"limits.connections_max=3"`.
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn start_with(settings: &[&str]) -> Self {
        Self::launch(default_program(), settings, None)
    }

    /// Starts a broker that requires TLS and logins, with a CA of its own. [`client`](Self::client)
    /// logs in as `admin`, who can add users and ACLs.
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn start_secure() -> Self {
        Self::start_secure_with(&[])
    }

    /// Like [`start_secure`](Self::start_secure), with settings as for
    /// [`start_with`](Self::start_with).
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn start_secure_with(settings: &[&str]) -> Self {
        let keys = Keys::create().unwrap_or_else(|error| panic!("cannot make the keys: {error}"));
        Self::launch(default_program(), settings, Some(keys))
    }

    /// Like [`start_with`](Self::start_with), but runs this `thalweg` program as a child process,
    /// such as the release that runs in production. It is an ordinary broker, which syncs its data.
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn start_program(path: impl Into<PathBuf>, settings: &[&str]) -> Self {
        Self::launch(Some(path.into()), settings, None)
    }

    fn launch(program: Option<PathBuf>, settings: &[&str], keys: Option<Keys>) -> Self {
        let folder = tempfile::tempdir()
            .unwrap_or_else(|error| panic!("cannot make a temporary folder: {error}"));
        let settings = settings.iter().map(ToString::to_string).collect();
        let program = program.map(BrokerProgram::new);
        let address = program.as_ref().map_or("127.0.0.1:0", |program| &program.port.address);
        let mut broker = Self {
            #[cfg(feature = "embedded")]
            node: Node::default(),
            address: address.to_owned(),
            program,
            settings,
            folder,
            keys,
        };
        broker.resume();
        broker
    }

    /// The address of the broker: `127.0.0.1` with a port that the system has chosen.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Creates a client for this broker. If the broker is secured, the client logs in as `admin`.
    pub fn client(&self) -> Client {
        match self.admin_password() {
            Some(password) => self.client_as("admin", password),
            None => build_client(self.client_builder()),
        }
    }

    /// Creates a client that logs in to a secured broker as this user.
    pub fn client_as(&self, user: &str, password: &str) -> Client {
        build_client(self.client_builder().password(user, password))
    }

    /// A client's builder with this broker's address and CA, but without a login.
    pub fn client_builder(&self) -> ClientBuilder {
        let builder = client_builder(self.address());
        match self.ca_file() {
            Some(ca_file) => builder.tls(Tls::new().ca_file(ca_file)),
            None => builder,
        }
    }

    /// The PEM file with the CA of a secured broker, for other clients.
    pub fn ca_file(&self) -> Option<PathBuf> {
        self.keys.as_ref().map(Keys::ca_file)
    }

    /// The password of the user `admin` of a secured broker.
    pub fn admin_password(&self) -> Option<&str> {
        self.keys.as_ref().map(Keys::admin_password)
    }

    /// The folder with the broker's data.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Stops the broker and keeps its data. Clients see an outage until [`resume`](Self::resume).
    pub fn stop(&mut self) {
        if let Some(program) = &mut self.program {
            program.stop();
        }
        #[cfg(feature = "embedded")]
        if self.node.is_running() {
            // Tests do not care whether the shutdown was clean.
            self.node.stop();
        }
    }

    /// Starts the broker again with the same address and data. Does nothing if it is running.
    ///
    /// # Panics
    /// If the broker cannot be started. The message contains the reason.
    pub fn resume(&mut self) {
        let defaults = self.defaults().into_iter().map(|(key, value)| format!("{key}={value}"));
        let settings: Vec<_> = defaults.chain(self.settings.clone()).collect();
        if let Some(program) = &mut self.program {
            let started = program.start(&settings);
            let address =
                started.unwrap_or_else(|error| panic!("the broker does not start: {error}"));
            if let Some(address) = address {
                self.address = address;
            }
        }
        #[cfg(feature = "embedded")]
        if self.program.is_none() && !self.node.is_running() {
            let started = self.node.start(self.config());
            started.unwrap_or_else(|error| panic!("the broker does not start: {error}"));
            self.address = self.node.broker().addresses()[0].to_string();
        }
    }

    /// The settings that the test may override. Later entries override earlier entries.
    fn defaults(&self) -> Vec<(&'static str, String)> {
        let folder = self.folder.path().display().to_string();
        let places = [("data_dirs", folder.as_str()), ("listeners", self.address())];
        let defaults =
            TEST_DEFAULTS.into_iter().chain(places).map(|(key, value)| (key, value.into()));
        defaults.chain(self.keys.iter().flat_map(Keys::settings)).collect()
    }

    #[cfg(feature = "embedded")]
    fn config(&self) -> BrokerConfig {
        let sources =
            self.defaults().into_iter().fold(ConfigSources::new(), |sources, (setting, value)| {
                sources.default_for("thalweg-test", setting, value)
            });
        let sources = self.settings.iter().fold(sources, ConfigSources::set);
        let config = BrokerConfig::load(&sources)
            .unwrap_or_else(|error| panic!("these settings are not valid: {error}"));
        // A folder that the settings name outlives the test.
        let is_temporary = config.data_dirs == [self.folder()];
        BrokerConfig { is_temporary, ..config }
    }
}

/// `None` stands for the broker that is compiled in.
fn default_program() -> Option<PathBuf> {
    let installed = || std::env::var_os("THALWEG_BIN").unwrap_or_else(|| "thalweg".into()).into();
    (!cfg!(feature = "embedded")).then(installed)
}

impl Drop for TestBroker {
    fn drop(&mut self) {
        self.stop();
    }
}
