//! Combines defaults, file, environment and command line to one configuration. Later sources take precedence.
//!
//! Owns the order of the sources, the names that each one uses, and the list of all errors.

use std::path::{Path, PathBuf};

use super::broker::{BrokerConfig, Limits, LogConfig, MetricsConfig, StorageConfig};
use super::error::{ConfigError, ConfigErrors, Origin};
use super::groups::GroupsConfig;
use super::likely_seconds::LikelySeconds;
use super::nearest::nearest;
use super::setting::{Key, Raw, Refused, Section, SourceSetting};
use super::topic::TOPIC_KEYS;
use super::{file, validate};

/// The prefix of environment variables with settings.
const PREFIX: &str = "THALWEG_";

/// Variables of the command line tools, which are not settings of the broker.
const VARIABLES_OF_TOOLS: &[&str] =
    &["THALWEG_BROKER", "THALWEG_CONFIG", "THALWEG_CONTEXT", "THALWEG_OUTPUT"];

/// The section with the topics' settings.
const TOPIC_DEFAULTS: &str = "topic_defaults";

/// The sources of a broker's settings. Nothing is read before [`BrokerConfig::load`].
#[derive(Clone, Debug, Default)]
pub struct Sources {
    /// Values that replace defaults.
    defaults: Vec<Flag>,
    file: Option<PathBuf>,
    /// The content of the file, if the caller has already read it.
    text: Option<String>,
    environment: Vec<(String, String)>,
    flags: Vec<Flag>,
}

#[derive(Clone, Debug)]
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

impl Sources {
    /// Starts with only the defaults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replaces the default of a setting on behalf of the option `name`. Every other source takes precedence.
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

    /// Adds a TOML file.
    #[must_use]
    pub fn file(mut self, path: impl Into<PathBuf>) -> Self {
        self.file = Some(path.into());
        self
    }

    /// Adds the text of a TOML file. `path` is only used in messages.
    #[must_use]
    pub fn text(mut self, path: impl Into<PathBuf>, text: impl Into<String>) -> Self {
        (self.file, self.text) = (Some(path.into()), Some(text.into()));
        self
    }

    /// Adds environment variables. Those without the prefix `THALWEG_` are ignored.
    #[must_use]
    pub fn environment(mut self, variables: impl IntoIterator<Item = (String, String)>) -> Self {
        self.environment.extend(variables);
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
        let mut config = BrokerConfig::default();
        for setting in self.collect_settings(&mut Vec::new()) {
            if setting.key.starts_with("log.") {
                // `BrokerConfig::load` reports invalid values.
                drop(config.put(&setting.key, &setting.raw));
            }
        }
        config.log
    }

    /// All settings of the sources, in the order in which they are applied.
    fn collect_settings(&self, errors: &mut Vec<ConfigError>) -> Vec<SourceSetting> {
        let mut all: Vec<SourceSetting> = self.defaults.iter().flat_map(option).collect();
        if let Some(path) = &self.file {
            let settings = match &self.text {
                Some(text) => file::parse(path, text),
                None => file::read(path),
            };
            match settings {
                Ok(settings) => all.extend(settings),
                Err(error) => errors.push(error),
            }
        }
        all.extend(self.environment.iter().filter_map(|(name, value)| variable(name, value)));
        for flag in &self.flags {
            match option(flag) {
                Ok(setting) => all.push(setting),
                Err(error) => errors.push(error),
            }
        }
        all
    }
}

fn variable(name: &str, value: &str) -> Option<SourceSetting> {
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
    let origin = Origin::Environment(name.to_owned());
    Some(SourceSetting { key, raw: Raw::Loose(value.to_owned()), origin })
}

/// Detects variables of Kubernetes. If a service is named `thalweg` or `thalweg-…`, every pod gets its addresses:
/// `THALWEG_SERVICE_HOST`, `THALWEG_PORT=tcp://10.0.0.7:9092`, `THALWEG_PORT_9092_TCP_ADDR` and others.
fn is_from_kubernetes(rest: &str, value: &str) -> bool {
    let is_url = ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme));
    let is_service = rest.contains("SERVICE_HOST") || rest.contains("SERVICE_PORT");
    let mut after_port = rest.split("PORT_").skip(1);
    let is_numbered = after_port.any(|after| after.starts_with(|next: char| next.is_ascii_digit()));
    is_service || is_numbered || (is_url && rest.ends_with("PORT"))
}

fn option(flag: &Flag) -> Result<SourceSetting, ConfigError> {
    let (key, value, text) = match flag {
        Flag::Set(pair) => {
            let (key, value) =
                pair.split_once('=').ok_or_else(|| ConfigError::Pair(pair.clone()))?;
            (key.trim(), value, format!("--set {pair}"))
        }
        Flag::Named { name, key, value } => (key.as_str(), value.as_str(), name.clone()),
    };
    let raw = Raw::Loose(value.to_owned());
    Ok(SourceSetting { key: key.to_owned(), raw, origin: Origin::Flag(text) })
}

impl BrokerConfig {
    /// Applies defaults, file, environment and command line, in this order. Returns all errors.
    pub fn load(sources: &Sources) -> Result<Self, ConfigErrors> {
        let mut errors = Vec::new();
        let settings = sources.collect_settings(&mut errors);
        Self::build(&settings, errors)
    }

    /// Parses the text of a file. `path` is only used in messages.
    pub fn from_toml(path: &Path, text: &str) -> Result<Self, ConfigErrors> {
        let settings = file::parse(path, text).map_err(|error| ConfigErrors(vec![error]))?;
        Self::build(&settings, Vec::new())
    }

    fn build(
        settings: &[SourceSetting],
        mut errors: Vec<ConfigError>,
    ) -> Result<Self, ConfigErrors> {
        let mut config = Self::default();
        for setting in settings {
            if let Err(refused) = config.put(&setting.key, &setting.raw) {
                errors.push(explain(setting, refused));
            }
        }
        config.warnings = warnings(settings);
        if errors.is_empty() {
            errors.extend(validate::broker(&config).into_iter().map(ConfigError::Together));
        }
        if errors.is_empty() { Ok(config) } else { Err(ConfigErrors(errors)) }
    }

    fn put(&mut self, key: &str, raw: &Raw) -> Result<(), Refused> {
        match key.split_once('.') {
            None => self.set(key, raw),
            Some(("limits", name)) => self.limits.set(name, raw),
            Some(("storage", name)) => self.storage.set(name, raw),
            Some(("groups", name)) => self.groups.set(name, raw),
            Some(("log", name)) => self.log.set(name, raw),
            Some(("metrics", name)) => self.metrics.set(name, raw),
            Some((TOPIC_DEFAULTS, name)) => self.topic_defaults.set(name, raw),
            Some(_) => Err(Refused::Unknown),
        }
    }

    /// The value of a setting as TOML; empty if it is not set.
    pub(super) fn format_default(&self, key: &Key) -> String {
        let text = match key.section {
            "" => self.format_value(key.name),
            "limits" => self.limits.format_value(key.name),
            "storage" => self.storage.format_value(key.name),
            "groups" => self.groups.format_value(key.name),
            "log" => self.log.format_value(key.name),
            "metrics" => self.metrics.format_value(key.name),
            _ => None,
        };
        text.unwrap_or_default()
    }
}

/// All settings except those of topics, in the order of the sample file.
pub(super) fn keys() -> Vec<Key> {
    let mut keys = BrokerConfig::keys();
    keys.extend(Limits::keys());
    keys.extend(StorageConfig::keys());
    keys.extend(GroupsConfig::keys());
    keys.extend(LogConfig::keys());
    keys.extend(MetricsConfig::keys());
    keys
}

/// Warns of times without a unit that are probably in seconds. Of several values for a setting, only the last one
/// applies.
fn warnings(settings: &[SourceSetting]) -> Vec<String> {
    let applied = settings.iter().enumerate().filter(|(index, setting)| {
        settings.iter().skip(index + 1).all(|later| later.key != setting.key)
    });
    let likely = applied.filter_map(|(_, SourceSetting { key, raw, origin })| {
        let value = raw.integer().map(|number| number.to_string());
        let value = value.or_else(|| raw.text().map(str::to_owned))?;
        let found = LikelySeconds::find(key, &value)?;
        Some(format!("{origin}: {found}"))
    });
    likely.collect()
}

fn explain(setting: &SourceSetting, refused: Refused) -> ConfigError {
    let SourceSetting { key, raw, origin } = setting.clone();
    match refused {
        Refused::Unknown => {
            let topics = TOPIC_KEYS.iter().map(|key| format!("{TOPIC_DEFAULTS}.{}", key.name));
            let known: Vec<String> = keys().iter().map(Key::path).chain(topics).collect();
            let nearest = nearest(&key, known.iter().map(String::as_str)).map(str::to_owned);
            ConfigError::Unknown { key, origin, nearest }
        }
        Refused::Value(allowed) => {
            ConfigError::Value { key, origin, found: raw.format_value(), allowed }
        }
        Refused::Within { key: inner, line, nearest } => {
            let origin = match origin {
                Origin::File { path, .. } => Origin::File { path, line },
                other => other,
            };
            ConfigError::Unknown { key: format!("{key}.{inner}"), origin, nearest }
        }
    }
}
