//! The measured brokers: a cluster that this run starts, or one that is already running.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use thalweg_client::admin::DeleteTopic;
use thalweg_client::{Admin, AdminError, Client, ClientBuilder, DescribedTopic, NewTopic};
use thalweg_command::broker::ChildBroker;
use thalweg_command::context::{self, CredentialOptions, Prompt};
use thalweg_launcher::process::ANY_PORT;
use thalweg_operations::advertised;
use thalweg_operations::failure::Failure;
use thalweg_runtime::process_cpu;

use super::counters::Counters;
use super::http_port::HttpPort;
use super::plan::Plan;

/// The setting with which embedded brokers leave some space on the disk.
const FREE_BYTES_MIN: &str = "storage.free_bytes_min=1GiB";

/// The subfolder with a folder for each embedded broker.
pub(super) const BROKERS: &str = "brokers";

#[derive(Clone, Debug, Args)]
pub(super) struct TargetArgs {
    /// Start a broker for this run, in a process and a temporary folder of its own
    #[arg(long, conflicts_with_all = ["broker", "context", "http", "CredentialOptions"])]
    embedded: bool,

    /// Number of brokers that --embedded starts as one cluster; each partition then has up to three
    /// replicas
    #[arg(long, value_name = "COUNT", default_value = "1", requires = "embedded", value_parser = clap::value_parser!(u8).range(1..=9))]
    brokers: u8,

    /// Addresses to connect to, separated by commas (default: as for the other commands)
    #[arg(long, value_name = "HOST:PORT[,…]")]
    broker: Option<String>,

    /// The name of a connection that was stored with `thalweg context add`
    #[arg(long, value_name = "NAME")]
    context: Option<String>,

    #[command(flatten)]
    credentials: Box<CredentialOptions>,

    /// The HTTP address of that broker, to read its metrics; without it the report lacks the
    /// broker's CPU time and flushes
    ///
    /// It uses the same TLS and login, unless it begins with `http://` or `https://`. The login
    /// needs the right to describe the cluster, and goes only to the host of a named broker.
    #[arg(long, value_name = "HOST:PORT")]
    http: Option<String>,

    /// How long to try before giving up
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = thalweg_command::wait::parse)]
    pub(super) timeout: Duration,

    /// Where to create the temporary folder for brokers and controls (default: on the disk of the
    /// current folder)
    #[arg(long, value_name = "FOLDER")]
    pub(super) data_dir: Option<PathBuf>,
}

#[derive(Debug)]
pub(super) struct Target {
    address: String,
    /// Has the options for TLS and the login, so that a password is asked for only once.
    secured: ClientBuilder,
    /// The HTTP ports of the brokers; empty if their metrics are unknown.
    http: Vec<HttpPort>,
    embedded: Vec<ChildBroker>,
    timeout: Duration,
    /// Whether this run created the topic, and so has to delete it.
    is_new_topic: bool,
}

/// CPU time and group commits of all brokers, in total or between two snapshots; `None` if unknown.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResourceUsage {
    pub(super) cpu_seconds: Option<f64>,
    pub(super) flushes: Option<f64>,
    pub(super) flushed_logs: Option<f64>,
}

impl Target {
    /// Connects to the brokers, or starts them with their data in `folder`.
    pub(super) async fn open(args: &TargetArgs, folder: &Path) -> Result<Self, Failure> {
        let (address, secured, http) = if args.embedded {
            (String::new(), Client::builder(), None)
        } else {
            let credentials = CredentialOptions::clone(&args.credentials);
            let used =
                context::in_use(args.broker.as_deref(), args.context.as_deref(), credentials)?;
            let login = used.credentials.login(Prompt::IfTerminal)?;
            let http = args.http.as_ref().map(|http| HttpPort::of(http, &used, login.clone()));
            (used.broker, used.credentials.apply_with(Client::builder(), login), http.transpose()?)
        };
        let mut target = Self {
            address,
            secured,
            http: Vec::from_iter(http),
            embedded: Vec::new(),
            timeout: args.timeout,
            is_new_topic: false,
        };
        if args.embedded {
            for number in 1..=args.brokers {
                target.start_broker(&folder.join(BROKERS).join(number.to_string())).await?;
            }
            let addresses = target.embedded.iter().map(|broker| broker.address.as_str());
            target.address = addresses.collect::<Vec<_>>().join(",");
        }
        Ok(target)
    }

    /// Starts a broker that joins the cluster of the first one.
    async fn start_broker(&mut self, folder: &Path) -> Result<(), Failure> {
        std::fs::create_dir_all(folder).map_err(|error| {
            Failure::failed(format!("cannot make {}: {error}", folder.display()))
        })?;
        let join = self.embedded.first().map(|first| format!("join={}", first.address));
        let settings: Vec<&str> = [FREE_BYTES_MIN].into_iter().chain(join.as_deref()).collect();
        let broker = ChildBroker::start(folder, ANY_PORT, ANY_PORT, &settings).await?;
        self.http.push(HttpPort::plain(&broker.http)?);
        self.embedded.push(broker);
        Ok(())
    }

    /// A client with its own connections.
    pub(super) fn client(&self) -> Result<Client, Failure> {
        Ok(self.builder().build()?)
    }

    fn builder(&self) -> ClientBuilder {
        advertised::watch(self.secured.clone(), &self.address)
            .client_name("thalweg-bench")
            .connect_timeout(self.timeout.min(Duration::from_secs(5)))
            .api_timeout(self.timeout)
    }

    /// Creates the topic if it does not exist, and returns whether it did. An existing one keeps
    /// its settings.
    pub(super) async fn create_topic(&mut self, plan: &mut Plan) -> Result<bool, Failure> {
        let admin = self.client()?.admin();
        let listed = admin.list_topics().await?;
        if !listed.iter().any(|topic| topic.name == plan.topic) {
            let mut topic = NewTopic::new(&plan.topic).partitions(plan.partitions);
            if let Some(durability) = plan.durability {
                topic = topic.config("durability", durability.name());
            }
            admin.create_topic(topic).await?;
            self.is_new_topic = true;
        }
        let described = admin.describe_topic(&plan.topic).await?;
        adopt(plan, &described)?;
        Ok(self.is_new_topic)
    }

    /// Deletes the topic if this run created it. Embedded brokers are deleted as a whole.
    pub(super) async fn delete_topic(&self, plan: &Plan) -> Result<(), Failure> {
        if self.is_new_topic && self.embedded.is_empty() {
            purge_topic(&self.client()?.admin(), &plan.topic).await?;
        }
        Ok(())
    }

    /// The sum over the brokers; `None` if their metrics are unknown.
    pub(super) async fn counters(&self) -> Result<Option<Counters>, Failure> {
        let mut counters: Option<Counters> = None;
        for http in &self.http {
            let read = Counters::read(http).await?;
            counters = Some(counters.unwrap_or_default().plus(read));
        }
        Ok(counters)
    }

    /// The usage since the brokers started.
    pub(super) async fn usage(&self) -> Result<ResourceUsage, Failure> {
        let counters = self.counters().await?;
        let of_metrics = counters.map(|counters| counters.cpu_seconds);
        let cpu_seconds = if self.embedded.is_empty() {
            of_metrics
        } else {
            let each = self.embedded.iter().map(|broker| process_cpu(broker.pid));
            // macOS has no `/proc`.
            each.sum::<Option<Duration>>().map(|time| time.as_secs_f64()).or(of_metrics)
        };
        Ok(ResourceUsage {
            cpu_seconds,
            flushes: counters.map(|counters| counters.flushes),
            flushed_logs: counters.map(|counters| counters.flushed_logs),
        })
    }

    /// Ends the embedded brokers.
    pub(super) fn end(self) -> Result<(), Failure> {
        // Their data is deleted, so they need no orderly shutdown.
        self.embedded.into_iter().try_for_each(ChildBroker::kill)
    }

    /// Adds the last log lines of the embedded brokers.
    pub(super) fn explain(&self, failure: Failure) -> Failure {
        let logs = self.embedded.iter().map(ChildBroker::log_end).filter(|log| !log.is_empty());
        let postscripts = logs.map(|log| format!("the broker's log ends:\n{log}"));
        postscripts.fold(failure, Failure::with_postscript)
    }
}

impl ResourceUsage {
    pub(super) fn since(self, earlier: Self) -> Self {
        let since = |now: Option<f64>, before: Option<f64>| Some(now? - before?);
        Self {
            cpu_seconds: since(self.cpu_seconds, earlier.cpu_seconds),
            flushes: since(self.flushes, earlier.flushes),
            flushed_logs: since(self.flushed_logs, earlier.flushed_logs),
        }
    }
}

/// Sets the plan to the topic's real settings.
fn adopt(plan: &mut Plan, topic: &DescribedTopic) -> Result<(), Failure> {
    use super::plan::BenchDurability;
    let setting = |key: &str| topic.configs.iter().find(|config| config.key == key);
    let found = match setting("durability").map(|config| config.value.as_str()) {
        Some("replicated") => BenchDurability::Replicated,
        _ => BenchDurability::Synced,
    };
    if plan.durability.is_some_and(|wanted| wanted != found) {
        return Err(Failure::usage(format!(
            "topic {} already exists with durability={}: choose another --topic, or omit --durability",
            plan.topic,
            found.name()
        )));
    }
    plan.durability = Some(found);
    plan.replicas = topic.replication_factor();
    plan.partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
    Ok(())
}

/// Bypasses the trash, in which the records of a measurement would only fill the disks.
pub(super) async fn purge_topic(admin: &Admin, name: &str) -> Result<(), AdminError> {
    admin.delete_topic(DeleteTopic::new(name).purge(true)).await.map(drop)
}
