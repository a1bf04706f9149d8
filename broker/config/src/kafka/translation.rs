//! Translates all of Kafka's settings, and reports those that are refused or ignored.
//!
//! `given` has the settings under Kafka's names. Each is taken out when it is used, and the rest is
//! reported as ignored. `own` has the settings under Thalweg's names, which take precedence.

use thalweg_protocol::BrokerId;

use super::counterparts::{COUNTERPARTS, Counterpart};
use super::given::KafkaSettings;
use super::listeners::{HostFacts, KafkaListeners};
use super::quorum::{KafkaControllers, check_roles, check_zookeeper};
use super::security::translate_security;
use super::topics::understood_topics;
use super::variables::has_effect;
use crate::broker::{BrokerConfig, Limits};
use crate::error::ConfigError;
use crate::listener::Listener;
use crate::setting::{Collected, Raw, SourceSetting};

const QUOTAS: &str = "clients have only the quotas of `thalweg quota`";

/// A limit or feature of Kafka that Thalweg lacks. It is no protection against clients without
/// rights, so it causes only a warning.
struct LostLimit {
    name: &'static str,
    /// The value that changes nothing.
    unlimited: &'static str,
    /// The behaviour of Thalweg, for the warning.
    consequence: &'static str,
}

const fn lost(name: &'static str, unlimited: &'static str, consequence: &'static str) -> LostLimit {
    LostLimit { name, unlimited, consequence }
}

const LOST_LIMITS: &[LostLimit] = &[
    lost("client.quota.callback.class", "", QUOTAS),
    lost("log.cleaner.enable", "true", "topics with cleanup.policy=compact are compacted"),
    lost(
        "max.connection.creation.rate",
        "2147483647",
        "the rate of new connections is not limited",
    ),
    lost(
        "max.connections.per.ip.overrides",
        "",
        "all addresses have the same limit of connections",
    ),
    lost("quota.consumer.default", "9223372036854775807", QUOTAS),
    lost("quota.producer.default", "9223372036854775807", QUOTAS),
    lost(
        "remote.log.storage.system.enable",
        "false",
        "Kafka's plugins are not used, and topics can be tiered only with tiering.url",
    ),
];

/// Adds the counterparts of `given` to `collected`, except those that `own` sets under Thalweg's
/// names.
///
/// `may_open` says whether an authorizer that allows everyone may leave access open.
pub(crate) fn translate(
    given: KafkaSettings,
    own: &[SourceSetting],
    machine: &HostFacts,
    may_open: bool,
    collected: &mut Collected,
) {
    collected.has_kafka_settings = given.iter().any(|property| has_effect(&property.name));
    let mut translation = Translation { given, own, machine, collected };
    if let Err(error) = translation.network(may_open) {
        translation.collected.errors.push(error);
    }
    translation.counterparts();
    translation.make_room_for_requests();
    translation.check_folder();
    let Translation { given, collected, .. } = translation;
    for LostLimit { name, unlimited, consequence } in LOST_LIMITS {
        if let Some(property) = given.get(name)
            && !property.value.eq_ignore_ascii_case(unlimited)
        {
            collected.warnings.push(format!("{}: despite {name}, {consequence}", property.origin));
        }
    }
    collected.warnings.extend(given.ignored());
}

struct Translation<'a> {
    given: KafkaSettings,
    own: &'a [SourceSetting],
    machine: &'a HostFacts,
    collected: &'a mut Collected,
}

impl Translation<'_> {
    /// The value of a setting that is given under Thalweg's name.
    fn own(&self, key: &str) -> Option<&Raw> {
        self.own.iter().rfind(|setting| setting.key == key).map(|setting| &setting.raw)
    }

    /// Whether a setting is given under Thalweg's name, and not empty.
    fn has_own(&self, key: &str) -> bool {
        let is_empty = |raw: &Raw| raw.text() == Some("") || raw.list() == Some(Vec::new());
        self.own(key).is_some_and(|raw| !is_empty(raw))
    }

    /// Translates the settings that have a counterpart each. A setting that another one overrides
    /// remains as ignored.
    fn counterparts(&mut self) {
        let mut applied = Vec::new();
        for &Counterpart { kafkas: name, ours: key, conversion, .. } in COUNTERPARTS {
            let is_set = self.own(key).is_some() || applied.iter().any(|(_, set)| *set == key);
            let Some(property) = self.given.get(name).filter(|_| !is_set) else { continue };
            let raw = if key == "create_topics" {
                let partitions = self.default_partitions();
                Ok(understood_topics(property, &partitions, &mut self.collected.warnings))
            } else {
                conversion.apply(property, key, &mut self.collected.warnings)
            };
            match raw {
                Ok(raw) => self.collected.settings.push(property.sets(key, raw)),
                Err(error) => self.collected.errors.push(error),
            }
            applied.push((name, key));
        }
        for (name, _) in applied {
            self.given.take(name);
        }
    }

    /// The number of partitions of a topic that names none.
    fn default_partitions(&self) -> String {
        let own = self.own("default_partitions").and_then(Raw::integer).map(|it| it.to_string());
        let kafkas = || self.given.get("num.partitions").map(|it| it.value.clone());
        own.or_else(kafkas)
            .unwrap_or_else(|| BrokerConfig::default().default_partitions.to_string())
    }

    /// Raises the memory for requests to the largest request, because Kafka has no such limit by
    /// default.
    fn make_room_for_requests(&mut self) {
        let memory = Limits::default().request_memory_bytes_max.bytes();
        let settings = &mut self.collected.settings;
        let larger = settings.iter().find(|setting| {
            let bytes = setting.raw.integer().and_then(|bytes| u64::try_from(bytes).ok());
            setting.key == "limits.frame_bytes_max" && bytes > Some(memory)
        });
        if let Some(frame) = larger.cloned() {
            let key = "limits.request_memory_bytes_max".to_owned();
            settings.push(SourceSetting { key, ..frame });
        }
    }

    /// Warns if Kafka's settings describe a broker without its folder. Each image has a default of
    /// its own, at which a volume may be mounted.
    fn check_folder(&mut self) {
        let is_translated = |key: &str| {
            self.collected
                .settings
                .iter()
                .any(|setting| setting.key == key && setting.alias.is_some())
        };
        if is_translated("listeners")
            && !is_translated("data_dirs")
            && self.own("data_dirs").is_none()
        {
            let warning = "log.dirs is not set, so the data is in Thalweg's default folder and not in that of \
                Kafka or its image: in a container, mount the volume at /var/lib/thalweg, or set KAFKA_LOG_DIRS \
                to the folder at which it is mounted";
            self.collected.warnings.push(warning.to_owned());
        }
    }

    /// Translates listeners with their security, and the quorum to `join`.
    fn network(&mut self, may_open: bool) -> Result<(), ConfigError> {
        check_roles(&mut self.given)?;
        let mut listeners = self.take_listeners()?;
        translate_security(
            &mut self.given,
            listeners.as_mut(),
            self.own,
            may_open,
            self.collected,
        )?;
        let quorum = KafkaControllers::take(&mut self.given)?;
        if quorum.is_none() && !self.has_own("join") {
            self.collected.warnings.extend(check_zookeeper(&self.given)?);
        }
        let controller = match &quorum {
            Some(quorum) => self.join(quorum, listeners.as_ref())?,
            None => None,
        };
        if let Some(KafkaListeners { source, for_clients, .. }) = listeners {
            let all = for_clients.iter().map(|it| &it.listener).chain(&controller);
            let tables = Raw::List(all.map(Listener::to_table).collect());
            self.collected.settings.push(source.sets("listeners", tables));
        }
        Ok(())
    }

    /// Thalweg's own listeners replace `host.name` and `port`, which then remain as ignored,
    /// whatever their values are.
    fn take_listeners(&mut self) -> Result<Option<KafkaListeners>, ConfigError> {
        let names: &[&str] = if self.has_own("listeners") { &["host.name", "port"] } else { &[] };
        let replaced: Vec<_> = names.iter().filter_map(|name| self.given.take(name)).collect();
        let default_host = self.default_host();
        let listeners = KafkaListeners::take(&mut self.given, self.machine, default_host);
        for property in replaced {
            self.given.insert(property);
        }
        listeners
    }

    /// The host on which the broker listens if no setting names a host: this machine, or in a
    /// container all addresses.
    fn default_host(&self) -> &'static str {
        let default = self.collected.settings.iter().rfind(|it| it.key == "listeners");
        let is_on_network =
            default.and_then(|it| it.raw.text()).is_some_and(|it| it.starts_with("0.0.0.0:"));
        if is_on_network { "" } else { "127.0.0.1" }
    }

    /// Sets `join`, unless this node is the only voter. Returns the controller listener if other
    /// brokers may need it.
    fn join(
        &mut self,
        quorum: &KafkaControllers,
        listeners: Option<&KafkaListeners>,
    ) -> Result<Option<Listener>, ConfigError> {
        let own_address = quorum.own_address(&self.ids(), listeners, self.machine);
        let controller = listeners.and_then(|it| it.controller.clone()).map(|controller| {
            let listener = controller.listener;
            let listed = own_address.filter(|address| !address.is_unspecified()).cloned();
            Listener { advertised: listed.or(listener.advertised), ..listener }
        });
        let has_secret = self.has_own("cluster_secret_file");
        let is_only_voter = quorum.addresses().eq(own_address);
        if is_only_voter {
            // With a secret, nodes that are only brokers may come and join this one.
            return Ok(controller.filter(|_| has_secret));
        }
        if self.has_own("join") {
            return Ok(controller);
        }
        if self.own("join").is_some() {
            let problem = "names other nodes, and an empty `join` would make this broker a cluster of its own: \
                remove one of the two";
            return Err(quorum.source.error(problem));
        }
        if own_address.is_some() && (controller.is_none() || self.own("listeners").is_some()) {
            return Err(quorum.source.error(
                "names the controller listeners of several nodes, and this broker opens none: keep it in Kafka's \
                 `listeners`, or set `join` (THALWEG_JOIN) on all brokers to the list of their addresses",
            ));
        }
        if !has_secret && let Some(remote) = quorum.addresses().find(|it| !it.is_loopback()) {
            return Err(quorum.source.error(&format!(
                "names a cluster with {remote}, and brokers on several machines need a common secret: give each \
                 the same file of at least 16 bytes with --cluster-secret-file (THALWEG_CLUSTER_SECRET_FILE)"
            )));
        }
        let addresses = quorum.addresses().map(|address| Raw::Text(address.to_string()));
        self.collected.settings.push(quorum.source.sets("join", Raw::List(addresses.collect())));
        Ok(controller)
    }

    /// The ids under which the voters may list this node, in the order of their precedence.
    fn ids(&self) -> Vec<BrokerId> {
        let own = self.own("node_id").and_then(Raw::integer).and_then(|id| id.try_into().ok());
        let kafkas = ["node.id", "broker.id"].map(|name| self.given.get(name)?.value.parse().ok());
        let kafkas = kafkas.into_iter().flatten().next();
        own.into_iter().chain(kafkas).map(BrokerId::new).collect()
    }
}
