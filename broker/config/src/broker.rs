//! All settings of a broker, each declared once with its description, default and allowed values.
//!
//! The sample file `config/broker.toml` is generated from these tables, and a test compares it.

use std::path::PathBuf;

use thalweg_protocol::{BrokerId, ClusterId};
use thalweg_units::{ByteSize, Millis};

use super::groups::{GroupsConfig, TransactionsConfig};
use super::http::{HttpApiMode, SchemaRegistryConfig};
use super::listener::{Address, Listener, Voter};
use super::security::{AccessConfig, AuditConfig, OidcConfig, Text, TlsConfig, words};
use super::setting::{Allowed, Raw, Section, SettingKey, Value, settings};
use super::tiering::TieringConfig;
use super::topic_entries::TopicOverrides;
use super::wanted_topic::WantedTopic;

/// The number of the broker that forms a cluster, if none is configured.
const FIRST_BROKER: BrokerId = BrokerId::new(1);

/// The section with the topics' settings.
pub(crate) const TOPIC_DEFAULTS: &str = "topic_defaults";

settings! {
    /// All settings of one broker.
    pub struct BrokerConfig in "" {
        /// This broker's number in its cluster. It is unique, and a data folder belongs to the
        /// broker that first used it. Not set: 1 for the broker that forms the cluster; the others
        /// get the next free number when they join.
        node_id: Option<BrokerId> = None, Allowed::Form("a whole number from 0 to 2147483647");
        /// The cluster that this broker belongs to. Not set: determined at the first start and kept
        /// in the data folders. If it is set, the broker neither starts with another cluster's
        /// data nor forms a new cluster, so an empty or unmounted folder is noticed.
        cluster_id: Option<ClusterId> = None,
            Allowed::Form("a UUID such as 6f3f2e0c-7c2a-4a57-9d0b-0c7a2c1f5b11");
        /// Brokers of the cluster to join, each HOST:PORT; one that answers is enough. Empty: the
        /// first start forms a cluster. New brokers form one together if all have the same list,
        /// with their own addresses in it, and all of them run. After the first start a broker
        /// knows the others, and asks these only if none of them answers.
        join: Vec<Address> = Vec::new(),
            Allowed::Form("a list of addresses such as \"broker-1.example:9092\"");
        /// The file with the secret that all brokers of the cluster share; other brokers are
        /// rejected. Not set: brokers accept each other on this machine only.
        cluster_secret_file: Option<PathBuf> = None, Allowed::Form("the path of a file");
        /// A second secret that is accepted, and tried after the first, while the brokers move to a
        /// new secret. An empty file stands for brokers without a secret.
        cluster_secret_previous_file: Option<PathBuf> = None, Allowed::Form("the path of a file");
        /// How often the broker looks whether its certificates, secrets and password files have
        /// changed.
        reload_interval_ms: Millis = Millis::seconds(5), Allowed::Time(Millis::new(10), Millis::hours(1));
        /// The folders for the data, one per disk. The first also has the metadata. Each topic is
        /// spread over them, and replicas move away from a disk that becomes too full.
        data_dirs: Vec<PathBuf> = vec![PathBuf::from("./thalweg-data")],
            Allowed::Form("a list of one or more different folders");
        /// Where clients and other brokers connect. Each is
        /// [PROTOCOL://]HOST:PORT[?advertised=HOST:PORT], or a table with address, advertised and
        /// protocol. The protocol is "native", "kafka" (for existing Kafka clients) or "auto"
        /// (both). "advertised" is the address that clients connect to. Port 0 takes a free one.
        /// 127.0.0.1 includes `::1`, so that localhost works. A listener may have its own "tls"
        /// (the mode), certificate, key, client CAs and passwords, named as in the section `tls`,
        /// and a list of its only "logins":
        /// `HOST:PORT?tls=off&logins=SCRAM-SHA-512+anonymous`.
        listeners: Vec<Listener> = vec![Listener::at(Address::new("127.0.0.1", 9092))],
            Allowed::Form(
                "a list of one or more listeners such as \"127.0.0.1:9092\" or \
                 \"0.0.0.0:9092?advertised=broker-1.example:9092\"",
            );
        /// Where /healthz, /readyz, /metrics, the HTTP API and the console are served. It follows
        /// `tls.mode` and `access.mode`: without them, keep it on a private address. Port 0 takes a
        /// free one; "off" serves nothing.
        http_address: Option<Address> = Some(Address::new("127.0.0.1", 9644)),
            Allowed::Form("HOST:PORT such as \"127.0.0.1:9644\", or \"off\"");
        /// The callers who get the HTTP API and the console. "local": only this machine, and only
        /// if `http_address` and all listeners are loopback addresses. "read": everybody who can
        /// reach `http_address`, without changes. "write": with changes. Logins and rights apply in
        /// each case.
        http_api: HttpApiMode = HttpApiMode::Local, Allowed::OneOf(HttpApiMode::NAMES);
        /// Further host names under which the HTTP API and the console are reached, such as that of
        /// a proxy; on a loopback address also the metrics and health checks. IP addresses and
        /// localhost are always accepted, and unless `http_api` is "local", the advertised hosts.
        http_hosts: Vec<Text> = Vec::new(), Allowed::Form("a list of names such as \"console.example\"");
        /// The origins of other web pages that may use the HTTP API, each exactly as browsers send
        /// it. The console's cookie does not count for them.
        http_origins: Vec<Text> = Vec::new(),
            Allowed::Form("a list of origins such as \"https://shop.example\" or \"http://localhost:3000\"");
        /// The path below which a proxy serves the HTTP API and the console. The proxy may remove
        /// the path from its requests or keep it. Not set: the path in the header
        /// `X-Forwarded-Prefix`, if any.
        http_path_prefix: Option<String> = None, Allowed::Form("a path such as \"/thalweg\"");
        /// The rack or zone of this broker; the replicas of a partition are spread over racks.
        rack: Option<String> = None, Allowed::Form("a text of at most 249 characters");
        /// The time without a heartbeat after which a broker is fenced and others lead its
        /// partitions.
        broker_session_timeout_ms: Millis = Millis::seconds(2),
            Allowed::Time(Millis::new(500), Millis::minutes(10));
        /// How long a sick broker stays away from leaderships and ISRs after its last symptom. The
        /// time doubles with each relapse within an hour, up to thirty times this value. The
        /// controller's setting applies.
        quarantine_ms: Millis = Millis::seconds(30), Allowed::Time(Millis::new(0), Millis::hours(1));
        /// The time after which a replica that is behind its leader leaves the in-sync replicas
        /// (ISR). It stays while fewer than `min.insync.replicas` would be left: writes then wait
        /// for it.
        replica_lag_ms_max: Millis = Millis::seconds(10),
            Allowed::Time(Millis::new(500), Millis::hours(1));
        /// The maximum number of bytes that this broker copies per second for its replicas that are
        /// behind, from all leaders together; 0 means no limit. Live records always come first in
        /// each response. In-sync replicas are never slowed down.
        replica_catch_up_bytes_per_second_max: ByteSize = ByteSize::new(0),
            Allowed::Size(ByteSize::new(0), ByteSize::gib(64));
        /// The number of connections over which this broker copies from each other broker; 0
        /// chooses up to 4, by the cores and the number of brokers. Large clusters use fewer.
        replica_fetchers: u32 = 0, Allowed::Count(0, 8);
        /// The threads that append and read records; 0 means one for each core that the broker may
        /// use. Groups, transactions and administration get one further thread for every four.
        worker_threads: u32 = 0, Allowed::Count(0, 1_024);
        /// Normally empty. A broker that forms a cluster and names only itself here stays its only
        /// voter, until `thalweg cluster voters --set auto`. Later starts ignore it.
        voters: Vec<Voter> = Vec::new(),
            Allowed::Form("a list of voters such as \"1@broker-1.example:9092\"");
        /// The time for which all brokers must have run a release with a higher metadata version
        /// before the controller raises the cluster's. Until then any broker can be downgraded.
        /// With "never", only `thalweg cluster upgrade` raises the version, and the broker refuses
        /// to start with a version below 8.
        upgrade_delay_ms: Option<Millis> = Some(Millis::hours(24)),
            Allowed::Form("a time (such as 1500 or 12h), or \"never\"");
        /// The metadata version of a cluster that this broker forms; with version 8, brokers of
        /// release 0.6.0 can join. Not set: the highest version that all brokers of `join`
        /// support. Later starts ignore it.
        initial_metadata_version: Option<u16> = None, Allowed::Count(8, 9);
        /// The mode of the balancer in a cluster that this broker forms, until
        /// `thalweg cluster set balance=...` changes it. Data of release 0.1.0 gets at most
        /// "heal".
        initial_balance: Balance = Balance::On, Allowed::OneOf(Balance::NAMES);
        /// Partitions of a new topic, unless its creator chooses.
        default_partitions: u32 = 1, Allowed::Count(1, 10_000);
        /// Replicas of a new topic, unless its creator chooses. Not set: as many replicas as the
        /// cluster has brokers, but at most three. The value 1 is ignored with a warning, because
        /// in a cluster only its creator can give a topic a single replica.
        default_replication_factor: Option<u16> = None, Allowed::Count(1, 100);
        /// Whether a Kafka client creates a topic by using it. Thalweg's own clients never do.
        /// `thalweg cluster set auto_create_topics=...` overrides it on all brokers at once.
        auto_create_topics: bool = true, Allowed::Form("true or false");
        /// Whether clients can delete topics through this broker. Give all brokers the same value.
        delete_topics: bool = true, Allowed::Form("true or false");
        /// Topics that each start creates if they are missing, each
        /// `NAME:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]`. Topics that exist stay as they are.
        create_topics: Vec<WantedTopic> = Vec::new(),
            Allowed::Form("a list of NAME:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]] such as \"orders:6\" or \"accounts:1:3:compact\"");
        /// How long a broker continues to serve after it gets the signal to stop, while /readyz
        /// reports that it is stopping. Load balancers and Kubernetes need such a delay to send
        /// clients elsewhere in time.
        stop_delay_ms: Millis = Millis::new(0), Allowed::Time(Millis::new(0), Millis::hours(1));
        /// How long a stopping broker waits for requests in progress.
        drain_ms_max: Millis = Millis::seconds(10), Allowed::Time(Millis::new(0), Millis::hours(1));
    }
    with {
        /// Encryption for clients, between brokers and on the HTTP port.
        tls: TlsConfig,
        /// Logins and rights.
        access: AccessConfig,
        /// Logins with tokens.
        oidc: OidcConfig,
        /// The record of logins, denials and administrative changes.
        audit: AuditConfig,
        /// Limits that protect the broker from its clients.
        limits: Limits,
        /// Disks, files, and the threads that maintain them.
        storage: StorageConfig,
        /// The store for the older records of tiered topics.
        tiering: TieringConfig,
        /// Consumer groups and their committed offsets.
        groups: GroupsConfig,
        /// Transactions and the ids of their producers.
        transactions: TransactionsConfig,
        /// The port of the built-in schema registry, and another registry to decode records with.
        schema_registry: SchemaRegistryConfig,
        /// Log level and format.
        log: LogConfig,
        /// Limits on the number of metric series.
        metrics: MetricsConfig,
        /// Topic settings that apply to topics without their own.
        topic_defaults: TopicOverrides,
        /// Warnings about ignored settings, and about values that are probably mistakes. Logged at
        /// the start.
        warnings: Vec<String>,
        /// Whether access is open although Kafka's settings have an authorizer. The start notes
        /// that in the data folder.
        is_opened_as_in_kafka: bool,
        /// Whether a setting is given under Kafka's name. Such a broker has Kafka's defaults: it
        /// may be open to the network, and keep its data outside of a volume.
        has_kafka_settings: bool,
        /// A data folder that is deleted with the broker's container, unless the operator has
        /// accepted that.
        folder_without_volume: Option<PathBuf>,
        /// The refusal of a default for topics that looks like seconds, unless it is given under
        /// Kafka's name.
        default_in_seconds: Option<String>,
        /// The name of the release that the broker reports to the cluster, if the program knows
        /// more than the version of this library, such as its commit.
        release: Option<String>,
        /// The memory limit of the process, if it has lowered the default of a budget.
        memory_limit: Option<ByteSize>,
        /// Whether the broker belongs to a user's test, which deletes its data at the end. Such a
        /// broker never syncs. Only the code that owns the folder sets this; it must never become
        /// a setting.
        is_temporary: bool,
        /// Whether no other broker may join. Through `serve --temporary`, anybody could add an
        /// admin to the metadata that the other broker keeps.
        is_standalone: bool,
    }
}

settings! {
    /// Limits that protect the broker from its clients.
    pub struct Limits in "limits" {
        /// The largest request. The connection of a larger one is closed.
        frame_bytes_max: ByteSize = ByteSize::mib(100),
            Allowed::Size(ByteSize::kib(64), ByteSize::gib(1));
        /// The largest answer to one fetch, whatever the client asks for. A larger first batch is
        /// still sent whole.
        fetch_bytes_max: ByteSize = ByteSize::mib(55),
            Allowed::Size(ByteSize::kib(64), ByteSize::gib(1));
        /// Connections at a time, on all listeners together. A further connection evicts a
        /// connection that has sent nothing to a listener without logins, or else is closed.
        connections_max: u32 = 10_000, Allowed::Count(1, 1_000_000);
        /// Connections at a time from one address.
        connections_per_address_max: u32 = 8_000, Allowed::Count(1, 1_000_000);
        /// Connections at a time that have not finished their handshake; each may take 16 KiB of
        /// memory, or 128 KiB with TLS. A further one closes the one that has waited longest of the
        /// address that has the most.
        handshakes_max: u32 = 1_000, Allowed::Count(1, 1_000_000);
        /// The time after which a connection that has not finished its handshake and its login is
        /// closed. On a listener without logins, the time begins with the first byte.
        handshake_ms_max: Millis = Millis::seconds(10),
            Allowed::Time(Millis::new(10), Millis::hours(1));
        /// The time after which a connection without requests is closed.
        connection_idle_ms_max: Millis = Millis::minutes(10),
            Allowed::Time(Millis::new(10), Millis::hours(24 * 365));
        /// How long small writes may wait to share their sync and replication. They wait only while
        /// the cores are busy and many producers write; 0 switches the wait off.
        round_interval_ms_max: Millis = Millis::new(10),
            Allowed::Time(Millis::new(0), Millis::new(50));
        /// Requests in flight on one connection. At the limit, the broker stops reading from it.
        requests_in_flight_max: u32 = 64, Allowed::Count(1, 10_000);
        /// Bytes of requests in flight on one connection. At the limit, the broker stops reading
        /// from it. A single larger request is still accepted.
        bytes_in_flight_max: ByteSize = ByteSize::mib(32),
            Allowed::Size(ByteSize::kib(64), ByteSize::gib(16));
        /// Elements of all lists in one request: topics, partitions, names, settings. A request
        /// with more is refused. Requests of Kafka's protocol with settings of topics may have five
        /// times as many.
        request_elements_max: u32 = 250_000, Allowed::Count(1_000, 4_194_304);
        /// Memory for large requests while they arrive, on all connections together, and as much
        /// again for requests that wait for their answer. Without free memory, connections wait.
        /// Not set: at most an eighth of the memory limit of the broker's container or service, and
        /// then `frame_bytes_max` is no larger.
        request_memory_bytes_max: ByteSize = ByteSize::mib(256),
            Allowed::Size(ByteSize::mib(1), ByteSize::gib(1024));
        /// The largest answer that describes topics. A request for more is refused.
        answer_bytes_max: ByteSize = ByteSize::mib(64),
            Allowed::Size(ByteSize::mib(1), ByteSize::gib(1));
        /// Memory for large answers that clients have not read yet, on all connections together.
        /// Without free memory, the next one is an error instead. Records do not count: they are
        /// sent from the log. Not set: at most an eighth of the memory limit of the broker's
        /// container or service, and then `answer_bytes_max` is no larger.
        answer_memory_bytes_max: ByteSize = ByteSize::mib(256),
            Allowed::Size(ByteSize::mib(1), ByteSize::gib(1024));
        /// The time after which a connection is closed if its client reads nothing of an answer, or
        /// has not finished sending a frame.
        slow_reader_ms_max: Millis = Millis::seconds(30),
            Allowed::Time(Millis::new(10), Millis::hours(1));
        /// Topics in the cluster.
        topics_max: u32 = 20_000, Allowed::Count(1, 1_000_000);
        /// Partitions in the cluster, without their replicas.
        partitions_max: u32 = 200_000, Allowed::Count(1, 1_000_000);
        /// Idempotent producers and open transactions per partition. At the limit, a new producer
        /// replaces the producer that is idle longest, or has to retry if that producer has
        /// appended within the last 5 minutes. Producers whose transaction has ended do not count.
        producers_per_partition_max: u32 = 10_000, Allowed::Count(1, 1_000_000);
    }
}

settings! {
    /// Disks, files, and the threads that maintain them.
    pub struct StorageConfig in "storage" {
        /// The minimum free space on a disk. With less, its partitions are read-only until there is
        /// enough again. Groups, queues and open transactions go on, and may use up to seven
        /// eighths of this space. Not set: 1 GiB, or a tenth of the disk if that is less.
        free_bytes_min: Option<ByteSize> = None,
            Allowed::Size(ByteSize::mib(1), ByteSize::gib(1024 * 1024));
        /// Log files held open at a time; 0 means half of what the system allows this process.
        open_files_max: u32 = 0, Allowed::Count(0, 10_000_000);
        /// Log files mapped into memory at a time. Also limits those held open. Linux allows a
        /// process 65530 maps by default.
        maps_max: u32 = 32_768, Allowed::Count(64, 10_000_000);
        /// Threads per data folder that sync files to disk.
        flush_threads: u32 = 16, Allowed::Count(1, 256);
        /// The most space that the journal of each data folder takes. It lets one sync cover many
        /// partitions, and grows as needed; 0 switches it off.
        journal_bytes_max: ByteSize = ByteSize::mib(512),
            Allowed::Size(ByteSize::new(0), ByteSize::gib(2));
        /// Memory for copies of the newest small batches, which followers and consumers then read
        /// without system calls; 0 switches them off. Not set: at most a thirty-second of the
        /// memory limit of the broker's container or service.
        recent_batches_memory_max: ByteSize = ByteSize::mib(64),
            Allowed::Size(ByteSize::new(0), ByteSize::gib(64));
        /// How often recovery points and log starts are stored. A restart after a crash reads what
        /// came after them.
        checkpoint_interval_ms: Millis = Millis::seconds(1),
            Allowed::Time(Millis::new(10), Millis::minutes(10));
        /// How fast stored records are checked for damage, in bytes a second for all data folders
        /// together; 0 switches the checks off. Not set: fast enough for a pass in half of
        /// `scrub_interval_ms`, from 8 MiB up to 64 MiB for each data folder.
        scrub_bytes_per_second: Option<ByteSize> = None,
            Allowed::Size(ByteSize::new(0), ByteSize::gib(16));
        /// How often each log is checked for damage; less often if a pass takes longer.
        scrub_interval_ms: Millis = Millis::hours(7 * 24),
            Allowed::Time(Millis::new(10), Millis::hours(24 * 365));
        /// How often segments are checked against retention.ms and retention.bytes.
        retention_check_interval_ms: Millis = Millis::minutes(1),
            Allowed::Time(Millis::new(10), Millis::hours(24));
        /// How often the broker checks whether a compacted topic needs a run.
        compaction_check_interval_ms: Millis = Millis::seconds(15),
            Allowed::Time(Millis::new(10), Millis::hours(24));
        /// Memory for the keys of all compaction runs, 32 bytes each. A run waits for the memory
        /// that it needs, and takes several passes if all of it is too little. Not set: this much
        /// for every eight cores, up to 1 GiB, and at most a sixteenth of the memory limit of the
        /// broker's container or service.
        compaction_memory_max: ByteSize = ByteSize::mib(128),
            Allowed::Size(ByteSize::kib(64), ByteSize::gib(64));
        /// The most bytes that compaction reads and writes per second, together. Not set: eight
        /// times the bytes that compacted topics get, and at least 64 MiB.
        compaction_bytes_per_second_max: Option<ByteSize> = None,
            Allowed::Size(ByteSize::kib(64), ByteSize::gib(64));
        /// How fast records are read to index their keys, in bytes a second for all data folders
        /// together; 0 switches indexing off. A search scans the records that have no index. Not
        /// set: twice the bytes that topics get, and at least 64 MiB.
        key_index_bytes_per_second: Option<ByteSize> = None,
            Allowed::Size(ByteSize::new(0), ByteSize::gib(16));
        /// How often the broker looks for records whose keys are not indexed yet.
        key_index_interval_ms: Millis = Millis::seconds(10),
            Allowed::Time(Millis::new(10), Millis::hours(24));
    }
}

settings! {
    /// Log level and format.
    pub struct LogConfig in "log" {
        /// The lowest level that is logged, or levels by module, such as
        /// `info,thalweg_partition=debug`. `thalweg cluster log-level` changes it for a time,
        /// without a restart.
        level: String = "info".to_owned(),
            Allowed::Form(
                "error, warn, info, debug, trace or off, alone or as module=level, separated by commas",
            );
        /// Lines for people, or one JSON object per line.
        format: LogFormat = LogFormat::Human, Allowed::OneOf(&["human", "json"]);
    }
}

settings! {
    /// Limits on the number of metric series.
    pub struct MetricsConfig in "metrics" {
        /// Partitions with series of their own; the others count only in the sums.
        partition_series_max: u32 = 2_000, Allowed::Count(0, 1_000_000);
        /// Topics with series of their own; the others count together as "(other)".
        topic_series_max: u32 = 1_000, Allowed::Count(0, 1_000_000);
        /// Groups with series of their own. Groups with members come first, then queues, then the
        /// groups that were used last.
        group_series_max: u32 = 500, Allowed::Count(0, 1_000_000);
        /// Partitions of groups with series for their lag.
        group_partition_series_max: u32 = 2_000, Allowed::Count(0, 1_000_000);
        /// Users with series of their own; those who connect later count together as "(other)".
        user_series_max: u32 = 500, Allowed::Count(0, 1_000_000);
        /// Whether the histograms of a kind of request appear only at its first use. That saves
        /// thousands of series, but `rate` misses the requests before their first scrape.
        lazy_request_histograms: bool = true, Allowed::Form("true or false");
    }
}

/// All settings except those of topics, in the order of the sample file.
pub(crate) fn keys() -> Vec<SettingKey> {
    let mut keys = BrokerConfig::keys();
    keys.extend(TlsConfig::keys());
    keys.extend(AccessConfig::keys());
    keys.extend(OidcConfig::keys());
    keys.extend(AuditConfig::keys());
    keys.extend(Limits::keys());
    keys.extend(StorageConfig::keys());
    keys.extend(TieringConfig::keys());
    keys.extend(GroupsConfig::keys());
    keys.extend(TransactionsConfig::keys());
    keys.extend(SchemaRegistryConfig::keys());
    keys.extend(LogConfig::keys());
    keys.extend(MetricsConfig::keys());
    keys
}

/// Whether a name is that of a setting, or in the section for topics.
pub(crate) fn is_setting(name: &str) -> bool {
    name.starts_with(TOPIC_DEFAULTS) || keys().iter().any(|key| key.path() == name)
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum LogFormat {
    /// Lines for people.
    #[default]
    Human,
    /// One JSON object per line.
    Json,
}

impl Value for LogFormat {
    fn read(raw: &Raw) -> Option<Self> {
        match raw.text()? {
            "human" => Some(Self::Human),
            "json" => Some(Self::Json),
            _ => None,
        }
    }

    fn format_value(&self) -> String {
        match self {
            Self::Human => "\"human\"".to_owned(),
            Self::Json => "\"json\"".to_owned(),
        }
    }
}

impl BrokerConfig {
    /// This broker's number: the configured one, or that of a broker that forms a cluster. A broker
    /// that joins a cluster sets `node_id` to its assigned number before this is called.
    pub fn broker_id(&self) -> BrokerId {
        self.node_id.unwrap_or(FIRST_BROKER)
    }
}

impl Value for Option<BrokerId> {
    fn read(raw: &Raw) -> Option<Self> {
        if raw.text() == Some("") {
            return Some(None);
        }
        let number = i32::try_from(raw.integer()?).ok()?;
        (number >= 0).then(|| Some(BrokerId::new(number)))
    }

    fn format_value(&self) -> String {
        self.map_or_default(|id| id.to_string())
    }
}

impl Value for Option<u16> {
    fn read(raw: &Raw) -> Option<Self> {
        if raw.text() == Some("") { Some(None) } else { u16::read(raw).map(Some) }
    }

    fn format_value(&self) -> String {
        self.map_or_default(|number| number.to_string())
    }

    fn number(&self) -> Option<u64> {
        self.map(u64::from)
    }
}

impl Value for Option<ByteSize> {
    fn read(raw: &Raw) -> Option<Self> {
        if raw.text() == Some("") { Some(None) } else { ByteSize::read(raw).map(Some) }
    }

    fn format_value(&self) -> String {
        self.as_ref().map_or_default(ByteSize::format_value)
    }

    fn number(&self) -> Option<u64> {
        self.map(ByteSize::bytes)
    }
}

/// A time that may be endless.
impl Value for Option<Millis> {
    fn read(raw: &Raw) -> Option<Self> {
        if raw.text() == Some("never") { Some(None) } else { Millis::read(raw).map(Some) }
    }

    fn format_value(&self) -> String {
        self.as_ref().map_or_else(|| "\"never\"".to_owned(), Millis::format_value)
    }

    fn number(&self) -> Option<u64> {
        self.map(Millis::ms)
    }
}

impl Value for Option<ClusterId> {
    fn read(raw: &Raw) -> Option<Self> {
        let text = raw.text()?;
        if text.is_empty() {
            return Some(None);
        }
        let id: ClusterId = text.parse().ok()?;
        (id != ClusterId::NONE).then_some(Some(id))
    }

    fn format_value(&self) -> String {
        self.map_or_default(|id| format!("\"{id}\""))
    }
}

impl Value for Option<PathBuf> {
    fn read(raw: &Raw) -> Option<Self> {
        let text = raw.text()?;
        Some((!text.is_empty()).then(|| PathBuf::from(text)))
    }

    fn format_value(&self) -> String {
        self.as_ref().map_or_default(|path| format!("{:?}", path.display().to_string()))
    }
}

impl Value for Vec<PathBuf> {
    fn read(raw: &Raw) -> Option<Self> {
        let mut folders = Self::new();
        for item in raw.list()? {
            let folder = PathBuf::from(item.text().filter(|text| !text.is_empty())?);
            if folders.contains(&folder) {
                return None;
            }
            folders.push(folder);
        }
        (!folders.is_empty()).then_some(folders)
    }

    fn format_value(&self) -> String {
        let folders: Vec<String> =
            self.iter().map(|folder| format!("{:?}", folder.display().to_string())).collect();
        format!("[{}]", folders.join(", "))
    }
}

impl Value for Option<String> {
    fn read(raw: &Raw) -> Option<Self> {
        let text = raw.text()?;
        let fits = text.chars().count() <= 249 && !text.chars().any(char::is_control);
        fits.then(|| (!text.is_empty()).then(|| text.to_owned()))
    }

    fn format_value(&self) -> String {
        self.as_ref().map_or_default(|text| format!("{text:?}"))
    }
}

/// The log filter: levels, alone or by module.
impl Value for String {
    fn read(raw: &Raw) -> Option<Self> {
        const LEVELS: [&str; 6] = ["error", "warn", "info", "debug", "trace", "off"];
        let text = raw.text()?;
        let good = text.split(',').map(str::trim).all(|part| {
            let (module, level) = part.split_once('=').unwrap_or(("all", part));
            !module.trim().is_empty()
                && LEVELS.iter().any(|known| level.trim().eq_ignore_ascii_case(known))
        });
        good.then(|| text.to_owned())
    }

    fn format_value(&self) -> String {
        format!("{self:?}")
    }
}

/// The value of `storage.free_bytes_min` on a disk of this size, if the setting is not set.
pub fn default_free_bytes_min(disk_bytes: u64) -> ByteSize {
    ByteSize::mib(((disk_bytes / 10) >> 20).clamp(1, 1024))
}

/// The share of a disk's capacity for logs above which the balancer puts no replica there.
pub const DISK_FULL_PERCENT: u8 = 85;

words! {
    /// How much the balancer does without an operator. Each mode includes the modes before it.
    pub enum Balance {
        /// Finishes moves, and drains brokers.
        Off = "off",
        /// Adds missing replicas, replaces lost replicas, frees full disks, and elects leaders.
        Heal = "heal",
        /// Evens out replicas and leaders over brokers, racks and disks.
        On = "on",
    }
}

/// The defaults of a broker in a user's test: `thalweg serve --temporary` and `thalweg-test`.
/// Each setting whose default differs from that of a server, with its value.
pub const TEST_DEFAULTS: [(&str, &str); 7] = [
    ("listeners", "127.0.0.1:0"),
    ("http_address", "127.0.0.1:0"),
    ("storage.free_bytes_min", "1MiB"),
    // Clients that wait for records delay the stop by this time.
    ("drain_ms_max", "100ms"),
    ("groups.initial_delay_ms", "0ms"),
    // The first group, queue or transaction waits until these partitions are created.
    ("groups.offsets_partitions", "1"),
    ("topic_defaults.trash.ms", "0"),
];
