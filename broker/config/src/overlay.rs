//! Combines defaults, Kafka's settings, file, environment and command line to one configuration.
//! Later sources take precedence.
//!
//! Owns the order of the sources, the names that each one uses, and the list of all errors.

use std::fmt;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use thalweg_units::ByteSize;

use super::broker::{BrokerConfig, LogConfig, TOPIC_DEFAULTS, is_setting, keys};
use super::defaults::Defaults;
use super::error::{ConfigError, ConfigErrors, SettingOrigin};
use super::kafka::{self, HostFacts, KafkaSettings};
use super::likely_seconds::LikelySeconds;
use super::listener::Address;
use super::nearest::nearest;
use super::setting::{Collected, Raw, Refused, Section, SettingKey, SourceSetting};
use super::topic::TOPIC_KEYS;
use super::{budgets, file, opened, validate};

/// The prefix of environment variables with settings.
const PREFIX: &str = "THALWEG_";

/// Variables of the command line tools, which are not settings of the broker.
const VARIABLES_OF_TOOLS: &[&str] = &[
    "THALWEG_ADVERTISE",
    "THALWEG_BROKER",
    "THALWEG_CONFIG",
    "THALWEG_CONTAINER",
    "THALWEG_CONTEXT",
    "THALWEG_OUTPUT",
    "THALWEG_FROM",
    "THALWEG_FROM_CONFIG",
    "THALWEG_FROM_TOKEN_FILE",
    "THALWEG_PASSWORD",
    "THALWEG_WITHOUT_VOLUME",
];

const SECURITY_SECTIONS: [&str; 4] = ["tls.", "access.", "oidc.", "audit."];

/// The sources of a broker's settings. Nothing is read before [`BrokerConfig::load`].
#[derive(Clone, Default)]
pub struct ConfigSources {
    /// Values that replace defaults.
    defaults: Vec<Flag>,
    file: Option<PathBuf>,
    /// The content of the file, if the caller has already read it.
    text: Option<String>,
    environment: Vec<(String, String)>,
    /// Whether Kafka's variables in the environment count.
    has_kafka_variables: bool,
    machine: HostFacts,
    memory_limit: Option<ByteSize>,
    /// 0 if the number is unknown.
    cores: usize,
    flags: Vec<Flag>,
}

/// Leaves out the values, which may be passwords.
impl fmt::Debug for ConfigSources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sources").field("file", &self.file).finish_non_exhaustive()
    }
}

#[derive(Clone)]
enum Flag {
    /// `--set key=value`.
    Set(String),
    /// A separate option, such as `--listen`, and its setting.
    Named { name: String, key: String, value: String },
}

impl Flag {
    fn named(name: impl Into<String>, key: impl Into<String>, value: impl Into<String>) -> Self {
        Self::Named { name: name.into(), key: key.into(), value: value.into() }
    }
}

impl ConfigSources {
    /// Starts with only the defaults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replaces the default of a setting on behalf of the option `name`. Every other source takes
    /// precedence.
    #[must_use]
    pub fn default_for(
        mut self,
        name: impl Into<String>,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Self {
        self.defaults.push(Flag::named(name, key, value));
        self
    }

    /// Adds a file: TOML, or Kafka's `server.properties`.
    #[must_use]
    pub fn file(mut self, path: impl Into<PathBuf>) -> Self {
        self.file = Some(path.into());
        self
    }

    /// Adds the text of a file that the caller has read from `path`.
    #[must_use]
    pub fn text(mut self, path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        self.file = Some(path.into());
        self.text = Some(text.into());
        self
    }

    /// Adds environment variables. Those without the prefix `THALWEG_` are ignored.
    #[must_use]
    pub fn environment(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        self.environment.extend(variables);
        self
    }

    /// Lets the variables of Kafka's container images count, too.
    #[must_use]
    pub const fn with_kafka_variables(mut self, is_wanted: bool) -> Self {
        self.has_kafka_variables = is_wanted;
        self
    }

    /// Describes the machine, for Kafka's listeners without a host.
    #[must_use]
    pub fn machine(mut self, machine: HostFacts) -> Self {
        self.machine = machine;
        self
    }

    /// Names the memory limit of the process, which lowers the defaults of the budgets.
    #[must_use]
    pub const fn memory_limit(mut self, limit: Option<ByteSize>) -> Self {
        self.memory_limit = limit;
        self
    }

    /// Names the cores of the process, which raise the defaults of the budgets for background work.
    #[must_use]
    pub const fn cores(mut self, cores: usize) -> Self {
        self.cores = cores;
        self
    }

    /// Adds one `--set key=value`.
    #[must_use]
    pub fn set(mut self, pair: impl Into<String>) -> Self {
        self.flags.push(Flag::Set(pair.into()));
        self
    }

    /// Adds an option for a setting: `flag("--listen", "listeners", "127.0.0.1:0")`.
    #[must_use]
    pub fn flag(
        mut self,
        name: impl Into<String>,
        key: impl Into<String>,
        value: impl Into<String>,
    ) -> Self {
        self.flags.push(Flag::named(name, key, value));
        self
    }

    /// The log settings, as far as they are valid, even if the sources contain errors.
    pub fn log(&self) -> LogConfig {
        self.valid_settings().log
    }

    /// The address for health checks, even if the sources contain errors or are incomplete.
    pub fn http_address(&self) -> Option<Address> {
        self.valid_settings().http_address
    }

    fn valid_settings(&self) -> BrokerConfig {
        let mut config = BrokerConfig::default();
        for setting in self.collect(true).settings {
            // `BrokerConfig::load` reports invalid values.
            drop(config.put(&setting.key, &setting.raw));
        }
        config
    }

    /// Reads all sources. `may_open` lets an authorizer of Kafka that allows everyone leave access
    /// open.
    fn collect(&self, may_open: bool) -> Collected {
        let settings = self.defaults.iter().flat_map(setting_of_flag).collect();
        let mut collected = Collected { settings, ..Collected::default() };
        let mut kafka_settings = KafkaSettings::default();
        let mut own = self.read_file(&mut kafka_settings).unwrap_or_else(|error| {
            collected.errors.push(error);
            Vec::new()
        });
        own.extend(
            self.environment.iter().filter_map(|(name, value)| setting_of_variable(name, value)),
        );
        for flag in &self.flags {
            match setting_of_flag(flag) {
                Ok(setting) => own.push(setting),
                Err(error) => collected.errors.push(error),
            }
        }
        let mut variables = self.environment.clone();
        variables.retain(|(name, value)| !is_from_kubernetes(name, value));
        if self.has_kafka_variables {
            kafka::read_variables(&variables, &mut kafka_settings);
        } else {
            collected.warnings.extend(kafka::unused_variables(&variables));
        }
        kafka::translate(kafka_settings, &own, &self.machine, may_open, &mut collected);
        collected.settings.append(&mut own);
        collected.warnings.extend(exposed_password(&collected.settings));
        collected
    }

    /// Returns the settings of the file that have Thalweg's names, and adds the others to
    /// `kafka_settings`.
    fn read_file(
        &self,
        kafka_settings: &mut KafkaSettings,
    ) -> Result<Vec<SourceSetting>, ConfigError> {
        let Some(path) = &self.file else { return Ok(Vec::new()) };
        let text = self.text.clone().map_or_else(|| fs::read_to_string(path), Ok);
        let text = text.map_err(|error| ConfigError::Read { path: path.clone(), error })?;
        if !kafka::is_properties(path, &text) {
            return file::parse(path, &text);
        }
        let mut own = Vec::new();
        for property in kafka::parse_properties(path, &text)? {
            // Kafka and Thalweg both have `listeners`; in this file it is Kafka's. A misspelt
            // setting for security must not end among the ignored ones.
            let is_for_security = SECURITY_SECTIONS.iter().any(|it| property.name.starts_with(it));
            if is_for_security || (property.name != "listeners" && is_setting(&property.name)) {
                own.push(property.sets(&property.name, Raw::Loose(property.value.clone())));
            } else {
                kafka_settings.insert(property);
            }
        }
        Ok(own)
    }
}

fn setting_of_variable(name: &str, value: &str) -> Option<SourceSetting> {
    let rest = name.strip_prefix(PREFIX)?;
    if VARIABLES_OF_TOOLS.contains(&name) || is_from_kubernetes(rest, value) {
        return None;
    }
    // Names of topic settings contain dots, which become underscores in variables.
    let key = match rest.strip_prefix("TOPIC_DEFAULTS__") {
        Some(topic) => {
            format!("{TOPIC_DEFAULTS}.{}", topic.to_ascii_lowercase().replace('_', "."))
        }
        None => rest.to_ascii_lowercase().replace("__", "."),
    };
    // So both `__` and `_` mean a dot in topic settings.
    let key = if key.starts_with(TOPIC_DEFAULTS) { key.replace("..", ".") } else { key };
    let origin = SettingOrigin::Environment(name.to_owned());
    Some(SourceSetting { key, raw: Raw::Loose(value.to_owned()), origin, alias: None })
}

/// Detects variables of Kubernetes. If a service is named `thalweg`, `kafka` or `thalweg-…`, every
/// pod gets its addresses: `THALWEG_SERVICE_HOST`, `THALWEG_PORT=tcp://10.0.0.7:9092`,
/// `THALWEG_PORT_9092_TCP_ADDR` and others.
fn is_from_kubernetes(rest: &str, value: &str) -> bool {
    let is_url = ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme));
    let is_service = rest.contains("SERVICE_HOST") || rest.contains("SERVICE_PORT");
    let mut after_port = rest.split("PORT_").skip(1);
    let is_numbered = after_port.any(|after| after.starts_with(|next: char| next.is_ascii_digit()));
    is_service || is_numbered || (is_url && rest.ends_with("PORT"))
}

fn setting_of_flag(flag: &Flag) -> Result<SourceSetting, ConfigError> {
    let (key, value, text) = match flag {
        Flag::Set(pair) => {
            let (key, value) = pair.split_once('=').ok_or_else(|| malformed_pair(pair))?;
            let key = key.trim();
            // In `key_password:abc=`, the `=` belongs to the password, so `key` must not be shown.
            if may_be_password(leading_name(key), "") && leading_name(key) != key {
                return Err(malformed_pair(pair));
            }
            (key, value, format!("--set {}", if may_be_password(key, value) { key } else { pair }))
        }
        Flag::Named { name, key, value } => (key.as_str(), value.as_str(), name.clone()),
    };
    let origin = SettingOrigin::Flag(text);
    if key.ends_with("_password") && is_setting(key) {
        return Err(ConfigError::Password { origin, key: key.to_owned() });
    }
    Ok(SourceSetting {
        key: key.to_owned(),
        raw: Raw::Loose(value.to_owned()),
        origin,
        alias: None,
    })
}

fn malformed_pair(pair: &str) -> ConfigError {
    let name = leading_name(pair.trim_start());
    ConfigError::Pair(if may_be_password(name, "") { name } else { pair }.to_owned())
}

/// The start of `text` that can be the name of a setting.
fn leading_name(text: &str) -> &str {
    let ends_name = |sign: char| !sign.is_ascii_alphanumeric() && !matches!(sign, '.' | '_' | '-');
    text.split(ends_name).next().unwrap_or_default()
}

/// Whether a value must stay out of messages. `pas` also matches a misspelt "password", and the
/// value of a listener may contain an option with a password.
fn may_be_password(key: &str, value: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let is_secret = key.contains("pas") || key.contains("secret");
    (is_secret && !key.ends_with("_file")) || value.contains("password=")
}

impl BrokerConfig {
    /// Applies defaults, Kafka's settings, file, environment and command line, in this order.
    /// Returns all errors.
    pub fn load(sources: &ConfigSources) -> Result<Self, ConfigErrors> {
        let mut collected = sources.collect(true);
        // The permission to leave access open depends on `data_dirs` and `join`, which are known
        // only after the first pass.
        if collected.is_opened_as_in_kafka && !opened::may_open(&sources.valid_settings()) {
            collected = sources.collect(false);
        }
        Self::build(collected, sources.memory_limit, sources.cores)
    }

    /// Parses the text of a file. `path` is only used in messages.
    pub fn from_toml(path: &Path, text: &str) -> Result<Self, ConfigErrors> {
        let settings = file::parse(path, text).map_err(|error| ConfigErrors(vec![error]))?;
        Self::build(Collected { settings, ..Collected::default() }, None, 0)
    }

    fn build(
        collected: Collected,
        memory_limit: Option<ByteSize>,
        cores: usize,
    ) -> Result<Self, ConfigErrors> {
        let Collected { settings, warnings, mut errors, is_opened_as_in_kafka, has_kafka_settings } =
            collected;
        let mut config =
            Self { warnings, is_opened_as_in_kafka, has_kafka_settings, ..Self::default() };
        for setting in &settings {
            if let Err(refused) = config.put(&setting.key, &setting.raw) {
                errors.push(explain(setting, refused));
            }
        }
        let is_set = |key: &str| settings.iter().any(|it| it.key == key);
        if let Some(limit) = memory_limit {
            budgets::fit(&mut config, limit, is_set);
        }
        budgets::grow(&mut config, cores, memory_limit, is_set);
        for (setting, found) in likely_seconds(&settings) {
            let origin = &setting.origin;
            config.warnings.push(format!("{origin}: {found}"));
            if is_own_default_with_unit(setting) {
                config.default_in_seconds = Some(format!("{origin}: {}", found.refusal()));
            }
        }
        if config.default_replication_factor == Some(1) {
            config.warnings.push(
                "a default replication factor of 1 is ignored: a new topic gets a replica on each \
                 broker, but at most three, unless its creator chooses; remove the setting"
                    .to_owned(),
            );
        }
        if errors.is_empty() {
            errors.extend(kafka::missing_secret(&config, &settings));
        }
        if errors.is_empty() {
            errors.extend(validate::broker(&config).into_iter().map(ConfigError::Together));
        }
        if errors.is_empty() { Ok(config) } else { Err(ConfigErrors(errors)) }
    }

    fn put(&mut self, key: &str, raw: &Raw) -> Result<(), Refused> {
        match key.split_once('.') {
            None => self.set(key, raw),
            Some(("tls", name)) => self.tls.set(name, raw),
            Some(("access", name)) => self.access.set(name, raw),
            Some(("oidc", name)) => self.oidc.set(name, raw),
            Some(("audit", name)) => self.audit.set(name, raw),
            Some(("limits", name)) => self.limits.set(name, raw),
            Some(("storage", name)) => self.storage.set(name, raw),
            Some(("tiering", name)) => self.tiering.set(name, raw),
            Some(("groups", name)) => self.groups.set(name, raw),
            Some(("transactions", name)) => self.transactions.set(name, raw),
            Some(("schema_registry", name)) => self.schema_registry.set(name, raw),
            Some(("log", name)) => self.log.set(name, raw),
            Some(("metrics", name)) => self.metrics.set(name, raw),
            Some((TOPIC_DEFAULTS, name)) => self.topic_defaults.set(name, raw),
            Some(_) => Err(Refused::Unknown),
        }
    }

    /// The value of a setting as TOML; empty if it is not set.
    pub(crate) fn format_default(&self, key: &SettingKey) -> String {
        let text = match key.section {
            "" => self.format_value(key.name),
            "tls" => self.tls.format_value(key.name),
            "access" => self.access.format_value(key.name),
            "oidc" => self.oidc.format_value(key.name),
            "audit" => self.audit.format_value(key.name),
            "limits" => self.limits.format_value(key.name),
            "storage" => self.storage.format_value(key.name),
            "tiering" => self.tiering.format_value(key.name),
            "groups" => self.groups.format_value(key.name),
            "transactions" => self.transactions.format_value(key.name),
            "schema_registry" => self.schema_registry.format_value(key.name),
            "log" => self.log.format_value(key.name),
            "metrics" => self.metrics.format_value(key.name),
            _ => None,
        };
        text.unwrap_or_default()
    }
}

/// Warns if the file has a password inline, and every user of the machine may read it.
fn exposed_password(settings: &[SourceSetting]) -> Option<String> {
    let path = settings.iter().find_map(|setting| match &setting.origin {
        SettingOrigin::File { path, .. } if has_password(&setting.key, &setting.raw) => Some(path),
        _ => None,
    })?;
    (fs::metadata(path).ok()?.permissions().mode() & 0o004 != 0).then(|| {
        let path = path.display();
        format!("every user of this machine may read the passwords in {path}: run `chmod o-rwx` on the file")
    })
}

fn has_password(key: &str, raw: &Raw) -> bool {
    match raw {
        Raw::List(items) => items.iter().any(|item| has_password(key, item)),
        Raw::Table(fields) => fields.iter().any(|field| has_password(&field.name, &field.raw)),
        _ => key.ends_with("_password") && raw.text() != Some(""),
    }
}

/// Finds times without a unit that are probably in seconds. Of several values for a setting,
/// only the last one applies.
fn likely_seconds(settings: &[SourceSetting]) -> Vec<(&SourceSetting, LikelySeconds)> {
    let applied = settings.iter().enumerate().filter(|(index, setting)| {
        settings.iter().skip(index + 1).all(|later| later.key != setting.key)
    });
    let likely = applied.filter_map(|(_, setting)| {
        let SourceSetting { key, raw, alias, .. } = setting;
        let value = raw.integer().map(|number| number.to_string());
        let value = value.or_else(|| raw.text().map(str::to_owned))?;
        let found = LikelySeconds::find(alias.as_ref().unwrap_or(key), &value)?;
        Some((setting, found))
    });
    likely.collect()
}

/// Whether a default for topics is given under our name, and takes a unit.
fn is_own_default_with_unit(setting: &SourceSetting) -> bool {
    let is_known = |key: &str| TOPIC_KEYS.iter().any(|known| known.name == key);
    setting.alias.is_none() && Defaults::topic_key(&setting.key).is_some_and(is_known)
}

fn explain(setting: &SourceSetting, refused: Refused) -> ConfigError {
    let SourceSetting { key, raw, origin, alias } = setting.clone();
    let key = alias.unwrap_or(key);
    match refused {
        Refused::Unknown => unknown(key, origin),
        Refused::Value(allowed) => {
            let found = Some(raw.format_value()).filter(|found| !may_be_password(&key, found));
            let found = found.unwrap_or_else(|| "this value".to_owned());
            ConfigError::Value { key, origin, found, allowed }
        }
        Refused::Within { key: inner, line, nearest } => {
            let origin = match origin {
                SettingOrigin::File { path, .. } => SettingOrigin::File { path, line },
                other => other,
            };
            ConfigError::Unknown { key: format!("{key}.{inner}"), origin, nearest }
        }
    }
}

/// The error for an unknown name, with the name that is probably meant.
fn unknown(key: String, origin: SettingOrigin) -> ConfigError {
    let topics = TOPIC_KEYS.iter().map(|key| format!("{TOPIC_DEFAULTS}.{}", key.name));
    let known: Vec<String> = keys().iter().map(SettingKey::path).chain(topics).collect();
    let of_topics = format!("{TOPIC_DEFAULTS}.{key}");
    let nearest = if known.contains(&of_topics) {
        Some(of_topics)
    } else if let Some(hint) = kafka::hint(&key) {
        let message = format!("there is no setting {key:?}; {hint}");
        // The value may be a password.
        let is_option = matches!(origin, SettingOrigin::Flag(_));
        let origin = if is_option { SettingOrigin::Flag(format!("--set {key}")) } else { origin };
        return ConfigError::Kafka { origin, message };
    } else {
        nearest(&key, known.iter().map(String::as_str)).map(str::to_owned)
    };
    ConfigError::Unknown { key, origin, nearest }
}
