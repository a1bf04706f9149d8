//! The temporary log levels of a running broker, which apply on top of `log.level`.
//!
//! A *logger* is a module with all below it, or [`ROOT_LOGGER`] for all modules without a level of
//! their own. The log belongs to the process, and so do these levels: the program that sets the log
//! up [installs](ProcessLog::install) a [`LogFilter`], which decides about single lines.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use thalweg_safeguards::MutexExt;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};
use tracing::level_filters::LevelFilter;

/// Kafka's name for the level of all modules.
pub const ROOT_LOGGER: &str = "root";

/// The loggers whose level can change, besides their modules: those of a broker's packages, and of
/// its Raft library.
pub const LOGGERS: [&str; 17] = [
    ROOT_LOGGER,
    "openraft",
    "thalweg",
    "thalweg_auth",
    "thalweg_broker",
    "thalweg_client",
    "thalweg_cluster",
    "thalweg_groups",
    "thalweg_metrics",
    "thalweg_partition",
    "thalweg_queues",
    "thalweg_registry",
    "thalweg_runtime",
    "thalweg_service",
    "thalweg_storage",
    "thalweg_tiering",
    "thalweg_web",
];

/// The beginnings of the modules of `thalweg_broker`. Its name suggests that it has all of a
/// broker's code, so any other module is refused.
const BROKER_MODULES: [&str; 2] = ["thalweg_broker::frontend", "thalweg_broker::server"];

/// A forgotten level must not fill a disk for weeks.
const DURATION_MAX: Duration = Duration::from_hours(24);

const LEVELS_MAX: usize = 64;
const LOGGER_BYTES_MAX: usize = 200;

static PROCESS_LOG: OnceLock<ProcessLog> = OnceLock::new();

/// Levels that cannot be set.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogLevelError {
    #[error("{0:?} is no log level; expected error, warn, info, debug, trace or off")]
    Level(String),
    #[error("there is no logger {0:?}; expected one of {all}, or a module of it", all = LOGGERS.join(", "))]
    Logger(String),
    #[error("the level of the audit log cannot be changed")]
    Audit,
    #[error("at most {LEVELS_MAX} loggers can have a temporary level")]
    TooMany,
    #[error("a log level applies for a time above zero, and for at most 24 hours")]
    Duration,
}

/// Levels by logger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogLevels(BTreeMap<String, LevelFilter>);

impl LogLevels {
    /// Reads a list such as `debug,thalweg_partition=trace`, which may be empty. Unlike in
    /// `log.level`, a misspelled word is an error.
    pub fn parse(text: &str) -> Result<Self, LogLevelError> {
        let mut levels = Self::default();
        for entry in text.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
            let (logger, level) = entry.split_once('=').unwrap_or((ROOT_LOGGER, entry));
            levels.set(logger.trim(), Some(level.trim()))?;
        }
        Ok(levels)
    }

    /// Checks the time for which levels are to apply.
    pub fn check_duration(duration: Duration) -> Result<(), LogLevelError> {
        let is_allowed = !duration.is_zero() && duration <= DURATION_MAX;
        if is_allowed { Ok(()) } else { Err(LogLevelError::Duration) }
    }

    /// `None` removes the logger's level.
    pub fn set(&mut self, logger: &str, level: Option<&str>) -> Result<(), LogLevelError> {
        check_logger(logger)?;
        match level {
            None => drop(self.0.remove(logger)),
            Some(_) if self.0.len() >= LEVELS_MAX && !self.0.contains_key(logger) => {
                return Err(LogLevelError::TooMany);
            }
            Some(level) => drop(self.0.insert(logger.to_owned(), parse_level(level)?)),
        }
        Ok(())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn root(&self) -> Option<LevelFilter> {
        self.0.get(ROOT_LOGGER).copied()
    }

    /// All levels but that of the root.
    pub fn of_modules(&self) -> impl Iterator<Item = (&str, LevelFilter)> {
        let all = self.0.iter().map(|(logger, level)| (logger.as_str(), *level));
        all.filter(|(logger, _)| *logger != ROOT_LOGGER)
    }
}

/// The form that [`LogLevels::parse`] reads.
impl fmt::Display for LogLevels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let root = self.root().map(|level| level.to_string());
        let modules = self.of_modules().map(|(logger, level)| format!("{logger}={level}"));
        f.write_str(&root.into_iter().chain(modules).collect::<Vec<_>>().join(","))
    }
}

/// Checks that a logger is one of [`LOGGERS`], or a module of it.
pub fn check_logger(logger: &str) -> Result<(), LogLevelError> {
    let package = logger.split("::").next().unwrap_or_default();
    let is_word = |word: &str| {
        !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
    };
    let is_path = logger.len() <= LOGGER_BYTES_MAX && logger.split("::").all(is_word);
    let is_foreign_module = logger.starts_with("thalweg_broker::")
        && !BROKER_MODULES.iter().any(|module| logger.starts_with(module));
    match logger {
        "audit" => Err(LogLevelError::Audit),
        _ if is_path && LOGGERS.contains(&package) && !is_foreign_module => Ok(()),
        _ => Err(LogLevelError::Logger(logger.chars().take(LOGGER_BYTES_MAX).collect())),
    }
}

fn parse_level(text: &str) -> Result<LevelFilter, LogLevelError> {
    Ok(match text.to_ascii_lowercase().as_str() {
        "off" => LevelFilter::OFF,
        // Kafka has a level above that of errors.
        "error" | "fatal" => LevelFilter::ERROR,
        "warn" => LevelFilter::WARN,
        "info" => LevelFilter::INFO,
        "debug" => LevelFilter::DEBUG,
        "trace" => LevelFilter::TRACE,
        _ => return Err(LogLevelError::Level(text.chars().take(LOGGER_BYTES_MAX).collect())),
    })
}

/// Decides which lines a process logs.
pub trait LogFilter: Send + Sync {
    /// Replaces the temporary levels.
    fn apply(&self, temporary: &LogLevels);

    /// The level that applies to a logger now.
    fn level_of(&self, logger: &str) -> LevelFilter;
}

/// Temporary levels, and the time until they end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TemporaryLevels {
    pub levels: LogLevels,
    pub remaining: Duration,
}

/// The log of this process.
pub struct ProcessLog {
    filter: Box<dyn LogFilter>,
    /// The temporary levels, which are never empty, and their end. Locked while the filter changes.
    temporary: Mutex<Option<(LogLevels, Instant)>>,
    changed: Notify,
}

impl ProcessLog {
    /// Only the first call has an effect.
    pub fn install(filter: Box<dyn LogFilter>) {
        PROCESS_LOG.get_or_init(|| Self::new(filter));
    }

    /// `None` if the broker runs inside a program that keeps its log to itself, such as a test.
    pub fn get() -> Option<&'static Self> {
        PROCESS_LOG.get()
    }

    fn new(filter: Box<dyn LogFilter>) -> Self {
        Self { filter, temporary: Mutex::default(), changed: Notify::new() }
    }

    pub fn level_of(&self, logger: &str) -> LevelFilter {
        self.filter.level_of(logger)
    }

    pub fn temporary(&self) -> TemporaryLevels {
        with_remaining(self.temporary.locked().as_ref())
    }

    /// Replaces the temporary levels by what `change` makes of them, and returns those.
    pub fn change<E>(
        &self,
        change: impl FnOnce(TemporaryLevels) -> Result<TemporaryLevels, E>,
    ) -> Result<TemporaryLevels, E> {
        let mut temporary = self.temporary.locked();
        let TemporaryLevels { levels, remaining } = change(with_remaining(temporary.as_ref()))?;
        self.filter.apply(&levels);
        *temporary = (!levels.is_empty()).then(|| (levels, Instant::now() + remaining));
        self.changed.notify_one();
        Ok(with_remaining(temporary.as_ref()))
    }

    /// Ends temporary levels on time. Never returns.
    pub async fn run(&self) {
        loop {
            match self.end_if_due() {
                Some(end) => drop(timeout_at(end, self.changed.notified()).await),
                None => self.changed.notified().await,
            }
        }
    }

    /// Returns the end of the levels that remain.
    fn end_if_due(&self) -> Option<Instant> {
        let mut temporary = self.temporary.locked();
        if let Some((levels, _)) = temporary.take_if(|(_, end)| *end <= Instant::now()) {
            self.filter.apply(&LogLevels::default());
            tracing::info!(%levels, "the temporary log level has ended");
        }
        temporary.as_ref().map(|(_, end)| *end)
    }
}

fn with_remaining(temporary: Option<&(LogLevels, Instant)>) -> TemporaryLevels {
    temporary.map_or_else(TemporaryLevels::default, |(levels, end)| TemporaryLevels {
        levels: levels.clone(),
        remaining: end.saturating_duration_since(Instant::now()),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::time::timeout;

    use super::*;

    #[test]
    fn levels_are_read_and_printed() {
        let levels = LogLevels::parse(" thalweg_partition::disk = TRACE, debug,openraft=fatal");
        let printed = levels.unwrap().to_string();
        assert_eq!(printed, "debug,openraft=error,thalweg_partition::disk=trace");
        assert_eq!(LogLevels::parse(&printed).unwrap().to_string(), printed);
        assert!(LogLevels::parse("").unwrap().is_empty());
    }

    #[test]
    fn broker_has_only_its_own_modules() {
        assert_eq!(check_logger("thalweg_broker::server::listener"), Ok(()));
        let other = "thalweg_broker::partition";
        assert_eq!(check_logger(other), Err(LogLevelError::Logger(other.to_owned())));
    }

    #[test]
    fn mistakes_are_named() {
        let many = (0..=LEVELS_MAX).map(|number| format!("thalweg::m{number}=off"));
        for (text, expected) in [
            ("debgu", LogLevelError::Level("debgu".to_owned())),
            ("thalweg_web=", LogLevelError::Level(String::new())),
            ("hyper=trace", LogLevelError::Logger("hyper".to_owned())),
            ("thalweg::a\nb=off", LogLevelError::Logger("thalweg::a\nb".to_owned())),
            ("audit=off", LogLevelError::Audit),
            (&many.collect::<Vec<_>>().join(","), LogLevelError::TooMany),
        ] {
            assert_eq!(LogLevels::parse(text), Err(expected));
        }
    }

    struct RootFilter(Arc<Mutex<LevelFilter>>);

    impl LogFilter for RootFilter {
        fn apply(&self, temporary: &LogLevels) {
            *self.0.locked() = temporary.root().unwrap_or(LevelFilter::INFO);
        }

        fn level_of(&self, _: &str) -> LevelFilter {
            *self.0.locked()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn levels_end_at_the_time_of_the_last_change() {
        let log = ProcessLog::new(Box::new(RootFilter(Arc::new(Mutex::new(LevelFilter::INFO)))));
        let set = |text: &str, minutes| {
            let remaining = Duration::from_mins(minutes);
            log.change(|_| {
                LogLevels::parse(text).map(|levels| TemporaryLevels { levels, remaining })
            })
        };
        let mut running = std::pin::pin!(log.run());
        for (text, minutes) in [("debug", 5), ("trace", 60), ("off", 10)] {
            set(text, minutes).unwrap();
            timeout(Duration::from_mins(4), running.as_mut()).await.unwrap_err();
            assert_eq!(log.level_of(ROOT_LOGGER).to_string(), text);
        }
        set("loud", 60).unwrap_err();
        assert_eq!(log.temporary().remaining.as_secs().div_ceil(60), 6);
        timeout(Duration::from_mins(7), running).await.unwrap_err();
        assert_eq!(log.level_of(ROOT_LOGGER), LevelFilter::INFO);
        assert_eq!(log.temporary(), TemporaryLevels::default());
    }
}
