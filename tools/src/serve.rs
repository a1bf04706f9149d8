//! `thalweg serve`: runs a broker from reading its options to its last sync.
//!
//! The main thread combines the settings, starts the broker, prints its addresses
//! (`BrokerAnnouncement`), and blocks until a `StopReason` arrives: from a signal, from the end of
//! the parent process, or because the cluster has retired this broker.
//!
//! A broker that joins another broker on the same machine needs other ports and another folder. The
//! `candidates` are the defaults for these, and are tried until a set is free.

mod add_one;
mod beside;
mod cgroup;
mod commands;
mod container;
mod provider;
mod secure;
mod stop;
mod systemd;
mod temporary;
mod web;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};

use clap::Args;
use clap::builder::BoolishValueParser;
use rustix::fs::Mode;
use rustix::net::sockopt::ipv6_v6only;
use rustix::net::{AddressFamily, SocketType, socket};
use rustix::process::{getppid, umask};
use serde::Serialize;
use thalweg_broker::{Broker, HttpApi, Retirement};
use thalweg_client::BrokerId;
use thalweg_cluster::Image;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_config::{
    Address, BrokerConfig, ConfigSources, HostFacts, LogFormat, TlsMode, is_named_properties,
};
use thalweg_operations::failure::Failure;
use thalweg_operations::text;
use thalweg_runtime::raise_open_files_max;

use self::beside::InstanceDefaults;
use self::stop::{StopReason, Watch};
use self::temporary::TemporaryFolder;
use crate::logging;
use crate::security::SecurityFolder;

/// Options of `thalweg serve`. Most stand for a setting of the configuration file.
#[derive(Debug, Args)]
#[command(after_help = "Settings come from the file, then the environment (THALWEG_NODE_ID, \
    THALWEG_STORAGE__FREE_BYTES_MIN, …), then the options: the later wins. Settings under Kafka's names \
    come before all of these.\n\
    SIGTERM and SIGINT stop in order: requests under way are answered, logs synced and marked clean. \
    A second signal stops at once.")]
pub(crate) struct ServeArgs {
    /// The configuration file: TOML, or Kafka's server.properties
    #[arg(long, value_name = "FILE", env = "THALWEG_CONFIG")]
    config: Option<PathBuf>,

    /// Also take settings from the variables of Kafka's container images, such as `KAFKA_LISTENERS`
    #[arg(long)]
    kafka_env: bool,

    /// Use the defaults for a container: data in /var/lib/thalweg/data, port 9092 for the host,
    /// 29092 for other containers, 9644 for metrics; includes --kafka-env
    #[arg(long, env = "THALWEG_CONTAINER", value_parser = BoolishValueParser::new())]
    container: bool,

    /// The address at which the container's port 9092 is published (default 127.0.0.1:9092);
    /// replaces the setting `listeners`
    #[arg(long, value_name = "HOST:PORT", env = "THALWEG_ADVERTISE")]
    #[arg(requires = "container", conflicts_with = "listen")]
    advertise: Option<Address>,

    /// Require TLS and logins. The first start creates a CA, a certificate and the admin's password
    /// in the folder (default ./thalweg-security); commands get a context in which they log in as
    /// admin
    #[arg(long, value_name = "FOLDER", num_args = 0..=1, default_missing_value = "thalweg-security")]
    secure: Option<PathBuf>,

    /// A folder for data; repeat the option for each disk (default ./thalweg-data)
    #[arg(long = "data-dir", value_name = "FOLDER")]
    data_dirs: Vec<PathBuf>,

    /// Address for clients; with port 0 the system chooses a free port (default 127.0.0.1:9092)
    #[arg(long = "listen", value_name = "HOST:PORT")]
    listen: Vec<String>,

    /// Address for the console, the HTTP API, metrics and health checks, or "off" (default
    /// 127.0.0.1:9644)
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,

    /// The registry with whose schemas the console and the HTTP API decode Avro, Protobuf and JSON
    /// Schema records, or off (default: the cluster's own registry)
    #[arg(long, value_name = "URL")]
    schema_registry: Option<String>,

    /// Join the cluster of these brokers, or form one with them if all are new and have the same
    /// list; without it the first start forms a cluster. On one machine, ports and folder are
    /// chosen
    #[arg(long, value_name = "HOST:PORT,…")]
    join: Option<String>,

    /// A file with the secret that all brokers of the cluster share; needed on several machines
    #[arg(long, value_name = "FILE")]
    cluster_secret_file: Option<PathBuf>,

    /// The rack or zone of this broker; replicas are spread over racks
    #[arg(long, value_name = "NAME")]
    rack: Option<String>,

    /// This broker's id in its cluster (default 1; assigned by the cluster when the broker joins
    /// one)
    #[arg(long, value_name = "NUMBER")]
    node_id: Option<String>,

    /// Names this broker alone, as ID@HOST:PORT, to keep it the only controller of the cluster that
    /// it forms
    #[arg(long, value_name = "ID@HOST:PORT,…")]
    voters: Option<String>,

    /// Any setting of the configuration file, such as `storage.free_bytes_min=2GiB`
    #[arg(long = "set", value_name = "KEY=VALUE")]
    settings: Vec<String>,

    /// Log only warnings, errors, and changes that you may want to undo, as `log.level=warn` does;
    /// the rest of the audit log then needs `audit.file`
    #[arg(short, long)]
    quiet: bool,

    #[command(flatten)]
    lifetime: LifetimeArgs,

    #[arg(skip)]
    temporary_folder: Option<TemporaryFolder>,
}

#[derive(Debug, Args)]
struct LifetimeArgs {
    /// Run a broker for a test: free ports, no delay for new groups, and data that is never
    /// synced and is deleted at the end. It prints one line with its addresses, and takes no
    /// settings from a file or the environment; includes --quiet
    #[arg(long, conflicts_with_all = ["data_dirs", "join", "secure", "kafka_env"])]
    temporary: bool,

    /// Stop when the process that has started the broker ends, even if that process is killed
    #[arg(long)]
    exit_with_parent: bool,

    /// Accept that the data is on no volume, and is deleted with the container
    #[arg(long, env = "THALWEG_WITHOUT_VOLUME", value_parser = BoolishValueParser::new())]
    without_volume: bool,
}

impl ServeArgs {
    /// Runs a broker until it is stopped.
    pub(crate) fn run(mut self, console: &mut Console) -> Result<(), Failure> {
        self.temporary_folder =
            self.lifetime.temporary.then(TemporaryFolder::create).transpose()?;
        let mut candidates = beside::candidates(self.join.as_deref());
        let config = self.config(candidates.next());
        // If the log is JSON, errors in the settings are logged as JSON, too.
        let log = if let Ok(config) = &config {
            config.log.clone()
        } else {
            // The file may be what cannot be read.
            let sources = self.sources(self.config.as_deref()).or_else(|_| self.sources(None));
            sources.map_or_default(|sources| sources.log())
        };
        let format = log.format;
        let logs = logging::for_broker(&log)
            .map_err(|error| Failure::usage(format!("log.level {:?}: {error}", log.level)));
        let result =
            logs.and(config).and_then(|config| self.run_until_stopped(config, candidates, console));
        match format {
            LogFormat::Human => result,
            LogFormat::Json => result.map_err(logged),
        }
    }

    fn run_until_stopped(
        &self,
        config: BrokerConfig,
        candidates: impl Iterator<Item = InstanceDefaults>,
        console: &mut Console,
    ) -> Result<(), Failure> {
        if let Err(error) = raise_open_files_max() {
            tracing::warn!(%error, "the limit of open files stays as it is");
        }
        // No file of a broker is for everybody. The group keeps what the inherited mask allows.
        umask(umask(Mode::RWXO) | Mode::RWXO);
        log_budgets(&config);
        let (stop, reasons) = mpsc::channel();
        let has_started = Arc::new(AtomicBool::new(false));
        self.watch(stop.clone(), Arc::clone(&has_started)).spawn()?;
        systemd::starting();
        let (config, broker) = self.start(config, candidates)?;
        has_started.store(true, Ordering::Release);
        let format = config.log.format;
        let listen = broker.addresses().to_vec();
        let secure = self.secure_folder()?;
        let join = add_one::command(&config, &listen, secure.as_ref().map(SecurityFolder::path));
        let (id, cluster) = broker.cluster().unzip();
        let security = secure.zip(cluster.as_ref()).map(|(folder, image)| {
            secure::introduce(&folder, &config, &listen, &image.cluster().to_string())
        });
        container::warn_of_missing_volume(&config);
        let clients = self.container.then(|| container::introduce(&config, &listen));
        let web = web::url(&config, broker.http_address());
        let listener = if self.container { container::published_listener(&config) } else { 0 };
        let addresses = || temporary::addresses(&config, &listen, listener, broker.http_address());
        let only_line = self.lifetime.temporary.then(addresses);
        let data_dirs = config.data_dirs;
        let ready = BrokerAnnouncement {
            broker: id.map(BrokerId::get),
            listen,
            http: broker.http_address(),
            registry: broker.registry_address(),
            console: web.clone().ok(),
            console_line: web.unwrap_or_else(|reason| format!("off: {reason}")),
            data_dirs,
            pid: std::process::id(),
            has_tls: config.tls.mode() != TlsMode::Off,
            cluster: cluster.map_or_default(|image| membership(id, &image)),
            join,
            clients: clients.unwrap_or_default(),
            security: security.unwrap_or_default(),
            only_line,
        };
        broker.when_retired(move |reason| drop(stop.send(StopReason::Retired(reason.clone()))));
        ready.announce(console, format)?;
        systemd::ready();
        // The thread that watches for signals never ends, so the default is only a safeguard.
        let reason =
            reasons.recv().unwrap_or(StopReason::Requested("the end of the watch for signals"));
        if let StopReason::Requested(reason) = reason {
            tracing::info!(reason, "stopping");
        }
        systemd::stopping();
        let is_clean = broker.stop();
        match reason {
            StopReason::Retired(Retirement::Outdated(reason)) => Err(Failure::failed(reason)),
            // No start follows, so it does not matter whether the stop was clean.
            StopReason::Retired(Retirement::Drained) => Ok(()),
            StopReason::Requested(_) if is_clean => {
                tracing::info!("stopped clean");
                Ok(())
            }
            StopReason::Requested(_) => Err(Failure::failed(
                "the stop was not clean: the next start recovers; the log says why",
            )),
        }
    }

    fn watch(&self, stop: mpsc::Sender<StopReason>, has_started: Arc<AtomicBool>) -> Watch {
        let parent = getppid().filter(|_| self.lifetime.exit_with_parent);
        let temporary_folder = self.temporary_folder.as_ref().map(|it| it.path().to_owned());
        Watch { stop, has_started, parent, temporary_folder }
    }

    /// Starts the broker. If another process uses the ports or the folder, tries the next defaults.
    fn start(
        &self,
        mut config: BrokerConfig,
        mut candidates: impl Iterator<Item = InstanceDefaults>,
    ) -> Result<(BrokerConfig, Broker), Failure> {
        loop {
            if let Some(folder) = self.secure_folder()? {
                secure::prepare(&folder, &config)?;
            }
            let decoder = RegistryArgs::of(&config).named_decoder()?;
            let routes = |api: HttpApi| {
                web::routes(&config, &api, decoder.clone()).map_err(Failure::into_text)
            };
            let error = match Broker::start_serving(config.clone(), &routes) {
                Ok(broker) => return Ok((config, broker)),
                Err(error) => error,
            };
            config = match candidates.next() {
                Some(defaults) if error.is_taken() => self.config(Some(defaults))?,
                _ if error.needs_decision() => return Err(Failure::usage(error.to_string())),
                _ => return Err(Failure::failed(error.to_string())),
            };
        }
    }

    fn secure_folder(&self) -> Result<Option<SecurityFolder>, Failure> {
        self.secure.as_deref().map(SecurityFolder::at).transpose()
    }

    /// Combines all settings; `defaults` replaces some of the built-in ones.
    fn config(&self, defaults: Option<InstanceDefaults>) -> Result<BrokerConfig, Failure> {
        let mut sources = self.sources(self.config.as_deref())?;
        if self.container {
            for (key, value) in container::defaults(&machine().name) {
                sources = sources.default_for("--container", key, value);
            }
        }
        for (key, value) in defaults.into_iter().flatten() {
            sources = sources.default_for("--join", key, value);
        }
        for (key, value) in self.secure_folder()?.iter().flat_map(secure::defaults) {
            sources = sources.default_for("--secure", key, value);
        }
        let config =
            BrokerConfig::load(&sources).map_err(|errors| Failure::usage(errors.to_string()))?;
        if let Some(folder) = &self.temporary_folder {
            folder.check(&config)?;
        }
        let data_dirs: Vec<_> = config.data_dirs.iter().map(|dir| absolute(dir)).collect();
        let LifetimeArgs { temporary, without_volume, .. } = self.lifetime;
        let needs_volume = self.container && !temporary && !without_volume;
        let without_volume =
            data_dirs.iter().find(|dir| needs_volume && container::lacks_volume(dir));
        Ok(BrokerConfig {
            folder_without_volume: without_volume.cloned(),
            data_dirs,
            cluster_secret_file: config.cluster_secret_file.as_deref().map(absolute),
            release: Some(env!("RELEASE").to_owned()),
            is_temporary: self.temporary_folder.is_some(),
            is_standalone: self.temporary_folder.is_some(),
            ..config
        })
    }

    fn sources(&self, file: Option<&Path>) -> Result<ConfigSources, Failure> {
        let shown = |path: &PathBuf| path.display().to_string();
        let secret = self.cluster_secret_file.as_ref().map(shown);
        let mut sources = match &self.temporary_folder {
            Some(folder) => on_this_machine(folder.sources(file)?),
            None => sources_of(file)?.with_kafka_variables(self.kafka_env || self.container),
        };
        if self.lifetime.temporary {
            // Nobody undoes the changes of a test.
            sources = sources.default_for("--temporary", "log.level", "warn,audit::change=off");
        } else if self.quiet {
            sources = sources.default_for("--quiet", "log.level", "warn");
        }
        let published = self.advertise.as_ref().map(|at| container::listeners(&machine().name, at));
        let folders: Vec<String> = self.data_dirs.iter().map(shown).collect();
        let flags = [
            ("--data-dir", "data_dirs", joined(&folders)),
            ("--listen", "listeners", joined(&self.listen)),
            ("--advertise", "listeners", published),
            ("--http", "http_address", self.http.clone()),
            ("--schema-registry", "schema_registry.url", self.schema_registry.clone()),
            ("--join", "join", self.join.clone()),
            ("--cluster-secret-file", "cluster_secret_file", secret),
            ("--rack", "rack", self.rack.clone()),
            ("--node-id", "node_id", self.node_id.clone()),
            ("--voters", "voters", self.voters.clone()),
        ];
        for (flag, key, value) in flags {
            if let Some(value) = value {
                sources = sources.flag(flag, key, value);
            }
        }
        Ok(self.settings.iter().fold(sources, ConfigSources::set))
    }
}

/// The sources of settings without the options: the file, and the environment.
pub(crate) fn sources_of(file: Option<&Path>) -> Result<ConfigSources, Failure> {
    let sources = on_this_machine(ConfigSources::new().environment(environment()));
    let Some(file) = file else { return Ok(sources) };
    let read = if is_named_properties(file) { text::read_properties } else { text::read_file };
    Ok(sources.text(file, read(file).map_err(|error| Failure::usage(error.into_text()))?))
}

fn on_this_machine(sources: ConfigSources) -> ConfigSources {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    sources.machine(machine()).memory_limit(cgroup::memory_limit()).cores(cores)
}

/// The values of a repeated option, separated by commas; `None` without the option.
fn joined(values: &[String]) -> Option<String> {
    (!values.is_empty()).then(|| values.join(","))
}

/// The environment without the variable that plants defects, which is not a setting.
fn environment() -> impl Iterator<Item = (String, String)> {
    let is_setting = |name: &String| !(cfg!(feature = "defects") && name == "THALWEG_DEFECT");
    // A variable that is not valid UTF-8 cannot be a setting.
    let texts = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    texts.filter(move |(name, _)| is_setting(name))
}

/// The path from the root, for people who do not know the working directory. It stays relative if
/// this user may not enter a parent of that directory.
fn absolute(path: &Path) -> PathBuf {
    let reachable = std::env::current_dir().and_then(std::fs::metadata);
    reachable.and_then(|_| std::path::absolute(path)).unwrap_or_else(|_| path.to_owned())
}

fn machine() -> HostFacts {
    let is_ipv6_only = socket(AddressFamily::INET6, SocketType::STREAM, None).and_then(ipv6_v6only);
    HostFacts {
        name: rustix::system::uname().nodename().to_string_lossy().into_owned(),
        is_dual_stack: is_ipv6_only == Ok(false),
    }
}

fn log_budgets(config: &BrokerConfig) {
    let Some(limit) = config.memory_limit else { return };
    tracing::info!(
        %limit,
        requests = %config.limits.request_memory_bytes_max,
        largest_request = %config.limits.frame_bytes_max,
        answers = %config.limits.answer_memory_bytes_max,
        compaction = %config.storage.compaction_memory_max,
        "the memory limit of the control group lowers the budgets"
    );
}

/// The announcement of a running broker, for programs.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct BrokerAnnouncement {
    /// The broker's number in its cluster.
    broker: Option<i32>,
    listen: Vec<SocketAddr>,
    http: Option<SocketAddr>,
    /// The address of `schema_registry.listen`.
    #[serde(skip_serializing_if = "Option::is_none")]
    registry: Option<SocketAddr>,
    /// The URL of the console, if it is served.
    console: Option<String>,
    data_dirs: Vec<PathBuf>,
    pid: u32,
    #[serde(skip)]
    has_tls: bool,
    /// The URL of the console, or the reason why there is none, for people.
    #[serde(skip)]
    console_line: String,
    /// Describes the cluster, for people.
    #[serde(skip)]
    cluster: String,
    /// The command with which other brokers join, for people.
    #[serde(skip)]
    join: String,
    /// The lines about `--container`, each with a line break before it, for people.
    #[serde(skip)]
    clients: String,
    /// The lines about `--secure`, each with a line break before it, for people.
    #[serde(skip)]
    security: String,
    /// The line of `--temporary`, on standard output, which replaces all lines for people.
    #[serde(skip)]
    only_line: Option<String>,
}

fn membership(id: Option<BrokerId>, image: &Image) -> String {
    let cluster = image.cluster();
    let controller = image.controller();
    if id == Some(controller) {
        format!("{cluster}, of which this is the controller")
    } else {
        format!("{cluster}, joined; the controller is broker {controller}")
    }
}

impl BrokerAnnouncement {
    /// Prints the announcement for people on standard error; with `--output json` then one line on
    /// standard output.
    fn announce(&self, console: &mut Console, format: LogFormat) -> Result<(), Failure> {
        if self.only_line.is_none() {
            self.tell_people(console, format);
        }
        if console.is_json() {
            console.json(self)?;
        } else if let Some(line) = &self.only_line {
            console.line(line)?;
        }
        Ok(console.flush()?)
    }

    fn tell_people(&self, console: &Console, format: LogFormat) {
        let listed: Vec<String> = self.listen.iter().map(ToString::to_string).collect();
        let listen = listed.join(", ");
        let scheme = if self.has_tls { "https" } else { "http" };
        let http = self.http.map_or("off".to_owned(), |at| format!("{scheme}://{at}/metrics"));
        let registry = self.registry.map(|at| format!("{scheme}://{at}"));
        if format == LogFormat::Json {
            tracing::info!(
                broker = self.broker,
                listen,
                console = self.console.as_deref(),
                metrics = http,
                registry,
                "ready"
            );
            return;
        }
        let registry = registry.map_or_default(|url| format!("\n  schemas  {url}"));
        let folders: Vec<String> =
            self.data_dirs.iter().map(|dir| dir.display().to_string()).collect();
        console.note(&format!(
            "thalweg {}, broker {}, listens on {listen}{}\n  data     {}\n  console  {}\n  metrics  {http}{registry}\n  \
             cluster  {}\n  add one  {}{}\n  stop with Ctrl-C",
            env!("RELEASE"),
            self.broker.unwrap_or_default(),
            self.clients,
            folders.join(", "),
            self.console_line,
            self.cluster,
            self.join,
            self.security
        ));
    }
}

/// For programs whose log is in JSON: logs the message, so that every line on standard error is
/// JSON.
fn logged(failure: Failure) -> Failure {
    let code = match failure {
        Failure::Failed(..) => 1,
        Failure::Usage(_) => 2,
        Failure::OutputClosed | Failure::Logged(_) => return failure,
    };
    tracing::error!("{}", failure.into_text());
    Failure::Logged(code)
}
