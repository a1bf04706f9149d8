//! Three broker processes, each behind a proxy. Only one test at a time can have them.

use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;
use thalweg_client::admin::{DescribedVoter, LeaderChoice};
use thalweg_client::{Admin, AdminError, BrokerId, Client, DescribedTopic};
use thalweg_harness::shim::Shim;
use thalweg_harness::{
    Broker, ClosedPort, Ran, Turn, program, run, say, thalweg, until, until_async,
};
use thalweg_launcher::proxy::{Backend, Direction, Peer, ProxyNetwork};

use super::keys::Keys;

pub const BROKERS: usize = 3;

/// The index of the broker that forms the cluster, and is its first controller.
pub const CONTROLLER: usize = 0;

/// Brokers 1 to 3, with the indexes 0 to 2.
pub struct Cluster {
    brokers: Vec<Option<Broker>>,
    network: ProxyNetwork,
    /// The data folder and the log file of each broker.
    files: Vec<(PathBuf, PathBuf)>,
    /// The settings of all brokers.
    settings: Vec<String>,
    /// The configuration file of all brokers of this build.
    config: Option<PathBuf>,
    /// The configuration file of the brokers of another release.
    release_config: Option<PathBuf>,
    /// The keys with which clients and commands log in, if the brokers require that.
    keys: Option<Keys>,
    /// One for each broker, or none.
    shims: Vec<Shim>,
    /// The binary with which each broker starts, if it is not the built binary.
    programs: Vec<Option<PathBuf>>,
    /// Deleted with the brokers, unless a test fails.
    folder: Option<TempDir>,
    /// With several clusters at a time, two cores would be too slow for meaningful results.
    _turn: Turn,
}

impl Cluster {
    /// Starts three brokers with these settings.
    pub fn start(settings: &[&str]) -> Self {
        Self::start_logging(None, settings, Vec::new(), None)
    }

    /// Starts three brokers with the binary of another release.
    pub fn start_release(program: &Path) -> Self {
        Self::start_release_with(program, &[])
    }

    /// Like [`Self::start_release`], with settings that only this start of these brokers has.
    pub fn start_release_with(program: &Path, settings: &[&str]) -> Self {
        let mut cluster = Self::start_logging(None, settings, Vec::new(), Some(program));
        cluster.settings.clear();
        cluster
    }

    /// Starts three brokers whose syncs and clocks a [`Shim`] controls, with their data in these
    /// folders or in temporary ones.
    pub fn start_with_shims(data: Option<&[PathBuf]>, settings: &[&str]) -> Self {
        Self::start_logging(data, settings, (0..BROKERS).map(|_| Shim::build()).collect(), None)
    }

    /// Starts three brokers with their logs in a temporary folder.
    fn start_logging(
        data: Option<&[PathBuf]>,
        settings: &[&str],
        shims: Vec<Shim>,
        program: Option<&Path>,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let files = (0..BROKERS).map(|place| {
            let log = folder.path().join(format!("broker-{}", id(place)));
            (data.map_or(&log, |data| &data[place]).clone(), log)
        });
        let mut cluster = Self::start_all(files.collect(), settings, shims, program);
        cluster.folder = Some(folder);
        cluster
    }

    /// Starts three brokers with these data folders and log files.
    pub fn start_on(files: Vec<(PathBuf, PathBuf)>, settings: &[&str]) -> Self {
        Self::start_all(files, settings, Vec::new(), None)
    }

    fn start_all(
        files: Vec<(PathBuf, PathBuf)>,
        settings: &[&str],
        shims: Vec<Shim>,
        program: Option<&Path>,
    ) -> Self {
        let mut cluster = Self {
            brokers: (0..BROKERS).map(|_| None).collect(),
            network: ProxyNetwork::new(BROKERS).unwrap(),
            files,
            settings: settings.iter().map(ToString::to_string).collect(),
            config: None,
            release_config: None,
            keys: None,
            shims,
            programs: vec![program.map(Path::to_owned); BROKERS],
            folder: None,
            _turn: Turn::take(),
        };
        (0..BROKERS).for_each(|place| cluster.start_one(place));
        cluster
    }

    /// Chooses the binary for the next starts of a broker; `None` is the built binary.
    pub fn install(&mut self, place: usize, program: Option<&Path>) {
        self.programs[place] = program.map(Path::to_owned);
    }

    /// Chooses the configuration file for the next starts of the brokers of this build.
    pub fn configure(&mut self, config: PathBuf) {
        self.config = Some(config);
    }

    /// Chooses the configuration file for the next starts of the brokers of another release.
    pub fn configure_release(&mut self, config: PathBuf) {
        self.release_config = Some(config);
    }

    /// Lets clients and commands log in as the admin of brokers that have the settings of these
    /// keys.
    pub fn log_in(&mut self, keys: Keys) {
        keys.add_tls(&self.network);
        self.keys = Some(keys);
    }

    pub const fn keys(&self) -> Option<&Keys> {
        self.keys.as_ref()
    }

    /// Starts the broker with this index, for the first time or again.
    pub fn start_one(&mut self, place: usize) {
        let broker = Broker::spawn(&mut self.serve(place, "127.0.0.1:0"), &self.files[place].1);
        let backend = Backend { pid: broker.pid(), address: broker.address.parse().unwrap() };
        self.network.set(place, Some(backend));
        self.brokers[place] = Some(broker);
    }

    /// Starts these brokers again at the same time. Their proxies are open from the beginning,
    /// because no voter becomes ready before a majority has reached each other.
    pub fn start_together(&mut self, places: &[usize]) {
        let _ports = self.launch(places);
        for place in places {
            self.broker(*place).wait_until_ready();
        }
    }

    /// Like [`Self::start_together`], but does not wait. Keep the ports until the brokers listen.
    pub fn launch(&mut self, places: &[usize]) -> Vec<ClosedPort> {
        let ports: Vec<ClosedPort> = places.iter().map(|_| ClosedPort::reserve()).collect();
        for (&place, port) in places.iter().zip(&ports) {
            let broker =
                Broker::launch(&mut self.serve(place, &port.address), &self.files[place].1);
            let backend = Backend { pid: broker.pid(), address: port.address.parse().unwrap() };
            self.network.set(place, Some(backend));
            self.brokers[place] = Some(broker);
        }
        ports
    }

    /// The command for a broker that listens on `address`, behind its proxy.
    pub fn serve(&self, place: usize, address: &str) -> Command {
        self.serve_at(place, address, "127.0.0.1:0")
    }

    /// Like [`Self::serve`], with this address for HTTP.
    pub fn serve_at(&self, place: usize, address: &str, http: &str) -> Command {
        let listener = format!("listeners={address}?advertised={}", self.network.address(place));
        let mut command = self.programs[place].as_deref().map_or_else(thalweg, program);
        // A planted defect must make tests fail.
        command.envs(std::env::var("DEFECT").map(|defect| ("THALWEG_DEFECT", defect)));
        command.envs(self.shims.get(place).into_iter().flat_map(Shim::variables));
        command.args(["serve", "--output", "json", "--http", http]);
        command.args(["--set", "storage.free_bytes_min=1MiB", "--set", &listener]);
        if self.programs[place].is_none() {
            // Tests fail the same broker again and again.
            command.args(["--set", "quarantine_ms=0"]);
        }
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        let config =
            if self.programs[place].is_none() { &self.config } else { &self.release_config };
        command.args(config.iter().flat_map(|file| [Path::new("--config"), file]));
        if place != CONTROLLER {
            command.args(["--join", &self.network.address(CONTROLLER)]);
        }
        command.arg("--data-dir").arg(self.data(place));
        command
    }

    /// Sends SIGKILL, and waits for the end of the process.
    pub fn kill(&mut self, place: usize) {
        // From now on the proxy port refuses connections. Open connections end with the process.
        self.network.set(place, None);
        self.broker(place).kill();
        self.brokers[place] = None;
    }

    /// Sends SIGKILL to all brokers at the same moment, and waits for their ends.
    pub fn kill_all(&mut self) {
        (0..BROKERS).for_each(|place| self.broker(place).signal(Signal::KILL));
        (0..BROKERS).for_each(|place| self.kill(place));
    }

    /// Sends SIGTERM, and waits for the end of the process.
    pub fn stop_one(&mut self, place: usize) {
        assert_eq!(self.broker(place).stop(), 0, "{}", self.log(place));
        self.network.set(place, None);
        self.brokers[place] = None;
    }

    /// Holds back the acknowledgements of these brokers, and waits until there is one: its batch is
    /// then stored, but still in flight for its producer.
    pub async fn hold_acknowledgements(&self, places: &[usize]) {
        let held = || places.iter().map(|place| self.network.held(*place)).sum::<u64>();
        let before = held();
        self.network.hold(places);
        until("a batch is in flight", || held() > before).await;
    }

    /// Delivers the held acknowledgements of running brokers.
    pub fn release_acknowledgements(&self) {
        self.network.hold(&[]);
    }

    /// Sends SIGSTOP: the process is suspended, but its connections stay open.
    pub fn pause(&mut self, place: usize) {
        self.broker(place).signal(Signal::STOP);
    }

    /// Sends SIGCONT.
    pub fn resume(&mut self, place: usize) {
        self.broker(place).signal(Signal::CONT);
    }

    /// Isolates a broker from clients and brokers.
    pub fn isolate(&self, place: usize) {
        self.network.isolate(place, &[Peer::Client]);
    }

    /// Blocks data in these directions only; none of them restores the whole network.
    pub fn block(&self, directions: &[Direction]) {
        self.network.block(directions);
    }

    /// Blocks a broker's port for these callers, as a firewall does. Its own connections work.
    /// [`Self::block`] ends this.
    pub fn block_port(&self, place: usize, callers: &[Peer]) {
        self.network.block_port(place, callers);
    }

    /// Lets another broker answer at the address of one that is down.
    pub fn redirect(&mut self, place: usize, other: usize) {
        let other = self.broker(other);
        let backend = Backend { pid: other.pid(), address: other.address.parse().unwrap() };
        self.network.set(place, Some(backend));
    }

    pub fn settings(&self) -> impl Iterator<Item = &str> {
        self.settings.iter().map(String::as_str)
    }

    pub fn shim(&self, place: usize) -> &Shim {
        &self.shims[place]
    }

    /// The address at which clients and brokers reach a broker.
    pub fn address(&self, place: usize) -> String {
        self.network.address(place)
    }

    /// Sends SIGTERM to one broker after the other.
    pub fn stop(&mut self) {
        for place in (0..BROKERS).rev() {
            assert_eq!(self.broker(place).stop(), 0, "{}", self.log(place));
        }
    }

    pub fn broker(&mut self, place: usize) -> &mut Broker {
        self.brokers[place].as_mut().unwrap()
    }

    /// The folder with the logs of all brokers.
    pub fn folder(&self) -> &Path {
        self.files[0].1.parent().unwrap()
    }

    /// The log of a broker, including all its restarts.
    pub fn log(&self, place: usize) -> String {
        std::fs::read_to_string(self.files[place].1.with_extension("broker.log")).unwrap()
    }

    pub fn data(&self, place: usize) -> &Path {
        &self.files[place].0
    }

    /// The addresses of all brokers, so that a client finds the cluster even if some are down.
    pub fn addresses(&self) -> String {
        self.network.addresses()
    }

    /// A client command for this cluster.
    pub fn command(&self, args: &[&str]) -> Command {
        command(&self.addresses(), self.keys(), args)
    }

    /// Runs a client command to its end.
    pub fn run(&self, args: &[&str]) -> Ran {
        run(&mut self.command(args), b"")
    }

    pub fn client(&self) -> Client {
        let open =
            || Client::builder().bootstrap(self.addresses()).client_name("test").build().unwrap();
        self.keys().map_or_else(open, |keys| keys.admin(&self.addresses()))
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let (true, Some(folder)) = (std::thread::panicking(), self.folder.take()) {
            say(&format!("data and logs of the brokers stay in {}", folder.keep().display()));
        }
    }
}

/// A client command for the brokers at these addresses. With keys, it logs in as the admin.
pub fn command(addresses: &str, keys: Option<&Keys>, args: &[&str]) -> Command {
    let mut command = thalweg();
    command.env("THALWEG_BROKER", addresses).args(args);
    if let Some(keys) = keys {
        keys.log_in(&mut command);
    }
    command
}

/// All topics with their replicas, except the topics of the coordinators.
pub async fn all_topics(admin: &Admin) -> Result<Vec<DescribedTopic>, AdminError> {
    let mut topics = Vec::new();
    for listed in admin.list_topics().await?.iter().filter(|it| it.name != "__consumer_offsets") {
        topics.push(admin.describe_topic_metadata(&listed.name).await?);
    }
    Ok(topics)
}

/// Waits until three brokers vote and answer, so that any one of them may fail.
pub async fn voters(admin: &Admin) {
    let votes = |it: &&DescribedVoter| it.role != "learner" && it.state == "online";
    // A request may go to a broker that has just failed.
    until_async("all brokers vote", async || {
        admin.voters().await.is_ok_and(|it| it.voters.iter().filter(votes).count() == BROKERS)
    })
    .await;
}

/// The folder of a topic's only partition.
pub fn folder_of(data: &Path, topic: &str) -> PathBuf {
    let folders = std::fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path());
    let is_topics = |folder: &PathBuf| {
        let metadata = std::fs::read(folder.join("partition.metadata")).unwrap_or_default();
        String::from_utf8_lossy(&metadata).contains(topic)
    };
    folders.into_iter().find(is_topics).unwrap()
}

/// The index of a broker.
pub fn place(broker: BrokerId) -> usize {
    usize::try_from(broker.get() - 1).unwrap()
}

/// The id of the broker with this index.
pub fn id(place: usize) -> BrokerId {
    BrokerId::new(i32::try_from(place + 1).unwrap())
}

/// Makes one broker the leader of all partitions of these topics.
pub async fn lead(admin: &Admin, topics: &[&str], place: usize) {
    for topic in topics {
        for partition in in_sync(admin, topic).await.partitions {
            let choice = LeaderChoice::Broker(id(place));
            // A stall may have taken the broker out of the ISR for a moment.
            let elect = async || admin.elect_leader(topic, partition.partition, choice).await;
            until_async("the broker is elected", elect).await;
        }
    }
}

/// Waits until every replica of a topic is in sync.
pub async fn in_sync(admin: &Admin, topic: &str) -> DescribedTopic {
    topic_until(admin, topic, "in sync on all brokers", |it| {
        it.partitions.iter().all(|it| it.isr.len() == BROKERS && it.leader.get() > 0)
    })
    .await
}

/// Waits until a topic satisfies the condition.
pub async fn topic_until(
    admin: &Admin,
    topic: &str,
    what: &str,
    holds: impl Fn(&DescribedTopic) -> bool,
) -> DescribedTopic {
    // A request may go to the broker that has just failed.
    until_async(&format!("{topic} is {what}"), async || match admin.describe_topic(topic).await {
        Ok(described) if holds(&described) => Ok(described),
        other => Err(other),
    })
    .await
}
