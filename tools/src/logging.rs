//! Log output: on standard error, as text or JSON.

use std::{fmt, io};

use thalweg_command::console::wants_colour;
use thalweg_command::escape;
use thalweg_config::{LogConfig, LogFormat};
use thalweg_operations::values::printable;
use thalweg_runtime::log_levels::{
    LogFilter, LogLevelError, LogLevels, ProcessLog, ROOT_LOGGER, check_logger,
};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::filter::{LevelFilter, ParseError, Targets};
use tracing_subscriber::fmt::format::{DefaultFields, FormatFields, Writer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, reload};

/// The target of the audit log's lines.
const AUDIT: &str = "audit";

/// The start of the paths of our own code.
const OWN: &str = "thalweg";

/// The only library whose details a broker may log. It names entries and snapshots without their
/// content.
const RAFT: &str = "openraft";

/// Limits libraries to the level `info`. Their details are not ours to check, and may quote the
/// headers of HTTP or other bytes with a secret.
fn without_details_of_libraries(wanted: &Targets) -> Targets {
    let limited = wanted.iter().map(|(target, level)| {
        let is_checked = target.starts_with(OWN) || target.starts_with(RAFT);
        (target, if is_checked { level } else { level.min(LevelFilter::INFO) })
    });
    let default = wanted.default_level().unwrap_or(LevelFilter::OFF);
    Targets::new()
        .with_default(default.min(LevelFilter::INFO))
        .with_targets(limited)
        .with_target(OWN, level_of(wanted, OWN))
}

/// The levels of a broker. Temporary levels never take away a line of the audit log.
fn levels_in_force(configured: &Targets, temporary: &LogLevels) -> Targets {
    let mut wanted = configured.clone();
    if let Some(level) = temporary.root() {
        wanted = wanted.with_default(level);
    }
    wanted = wanted.with_targets(temporary.of_modules());
    let audit = level_of(configured, AUDIT).max(level_of(&wanted, AUDIT));
    without_details_of_libraries(&wanted.with_target(AUDIT, audit))
}

fn level_of(targets: &Targets, target: &str) -> LevelFilter {
    let matching = targets.iter().filter(|(prefix, _)| target.starts_with(prefix));
    let most_specific = matching.max_by_key(|(prefix, _)| prefix.len()).map(|(_, level)| level);
    most_specific.or(targets.default_level()).unwrap_or(LevelFilter::OFF)
}

/// Changes the levels of a broker's log.
struct BrokerLogFilter {
    configured: Targets,
    in_force: reload::Handle<Targets, Registry>,
}

impl LogFilter for BrokerLogFilter {
    fn apply(&self, temporary: &LogLevels) {
        if let Err(error) = self.in_force.reload(levels_in_force(&self.configured, temporary)) {
            tracing::error!(%error, "cannot change the log level");
        }
    }

    fn level_of(&self, logger: &str) -> LevelFilter {
        // The default level is that of libraries.
        let target = if logger == ROOT_LOGGER { OWN } else { logger };
        let of_logger = |targets: &Targets| level_of(targets, target);
        self.in_force.with_current(of_logger).unwrap_or(LevelFilter::OFF)
    }
}

/// Keeps each event on one line. Otherwise a client id or a group's name could forge lines, also
/// those of the audit log.
struct EscapedFields;

impl<'writer> FormatFields<'writer> for EscapedFields {
    fn format_fields<R: RecordFields>(&self, mut line: Writer<'writer>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        line.write_str(&printable(&text))
    }
}

/// Standard error for lines of JSON. The subscriber writes each event with one call.
struct EscapedJson;

impl io::Write for EscapedJson {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(escape::json(&String::from_utf8_lossy(event)).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

/// The log of a broker, as configured. If `log.level` is invalid, the default level applies.
pub(crate) fn for_broker(config: &LogConfig) -> Result<(), ParseError> {
    // The Raft library reports normal elections as errors, and the console's client warns of each
    // broker that restarts. `log.level` can name them to show these lines. Changes are logged at
    // every level, because their lines have the former values.
    let levels = format!("openraft=off,thalweg_client=off,audit::change=info,{}", config.level);
    let wanted = levels.parse::<Targets>();
    let default = || Targets::new().with_default(LevelFilter::INFO);
    let (wanted, problem) = match wanted {
        Ok(wanted) => (wanted, Ok(())),
        Err(error) => (default(), Err(error)),
    };
    let unknown = unknown_loggers(&wanted);
    let lines = tracing_subscriber::fmt::layer().with_writer(io::stderr);
    let (filter, in_force) = reload::Layer::new(levels_in_force(&wanted, &LogLevels::default()));
    ProcessLog::install(Box::new(BrokerLogFilter { configured: wanted, in_force }));
    let registry = tracing_subscriber::registry().with(filter);
    match config.format {
        LogFormat::Human => {
            let lines = lines.fmt_fields(EscapedFields).with_ansi(wants_colour(&io::stderr()));
            registry.with(lines).init();
        }
        LogFormat::Json => {
            registry.with(lines.with_writer(|| EscapedJson).json().flatten_event(true)).init();
            std::panic::set_hook(Box::new(|panic| tracing::error!("{panic}")));
        }
    }
    for error in unknown {
        tracing::warn!("a level in log.level has no effect: {error}");
    }
    problem
}

/// Finds targets that look like our own, but name no code. Any library may be a target, too.
fn unknown_loggers(wanted: &Targets) -> Vec<LogLevelError> {
    let own = wanted.iter().filter(|(target, _)| target.starts_with(OWN));
    own.filter_map(|(target, _)| check_logger(target).err()).collect()
}

/// Sets up the log of client commands: warnings, and more with each `--verbose`. Warnings of the
/// client library are omitted, because the commands print them as plain sentences.
pub(crate) fn for_clients(verbose: u8) {
    let level = match verbose {
        0 => LevelFilter::WARN,
        1 => LevelFilter::INFO,
        2 => LevelFilter::DEBUG,
        _ => LevelFilter::TRACE,
    };
    let library = if verbose == 0 { LevelFilter::ERROR } else { level };
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .fmt_fields(EscapedFields)
        .with_ansi(wants_colour(&io::stderr()))
        .without_time();
    let wanted = Targets::new().with_default(level).with_target("thalweg_client", library);
    tracing_subscriber::registry().with(without_details_of_libraries(&wanted)).with(lines).init();
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    fn level(configured: &str, temporary: &str, target: &str) -> String {
        let temporary = LogLevels::parse(temporary).unwrap();
        let levels = levels_in_force(&configured.parse().unwrap(), &temporary);
        let level = level_of(&levels, target);
        assert_eq!(levels.would_enable(target, &Level::INFO), level >= LevelFilter::INFO);
        assert_eq!(levels.would_enable(target, &Level::DEBUG), level >= LevelFilter::DEBUG);
        level.to_string()
    }

    #[test]
    fn temporary_levels_apply_on_top_of_the_setting() {
        let configured = "info,thalweg_web=warn";
        for (temporary, target, expected) in [
            ("", "thalweg_auth::login", "info"),
            ("debug", "thalweg_auth::login", "debug"),
            ("debug", "thalweg_web::api", "warn"),
            ("thalweg_web=trace", "thalweg_web::api", "trace"),
            ("thalweg_web=trace", "thalweg_auth", "info"),
        ] {
            assert_eq!(level(configured, temporary, target), expected, "{temporary} {target}");
        }
    }

    #[test]
    fn temporary_levels_never_silence_the_audit_log() {
        assert_eq!(level("info", "off", "thalweg_auth"), "off");
        assert_eq!(level("info", "off", AUDIT), "info");
        assert_eq!(level("warn", "off", AUDIT), "warn");
        assert_eq!(level("warn", "debug", AUDIT), "info");
    }

    #[test]
    fn libraries_log_no_details() {
        for (configured, temporary) in [("trace", ""), ("info", "trace"), ("hyper=trace", "")] {
            assert_eq!(level(configured, temporary, "hyper::proto"), "info", "{configured}");
        }
        assert_eq!(level("info", "openraft=debug", "openraft::core"), "debug");
    }

    #[test]
    fn own_targets_that_name_no_code_are_found() {
        let count = |levels: &str| unknown_loggers(&levels.parse().unwrap()).len();
        assert_eq!(count("info,hyper=trace,thalweg_partition=debug,thalweg_broker::server=off"), 0);
        assert_eq!(count("info,thalweg_partitions=debug,thalweg_broker::partition=debug"), 2);
    }
}
