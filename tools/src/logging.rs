//! Log output: on standard error, as text or JSON.

use std::{fmt, io};

use thalweg_command::console::wants_colour;
use thalweg_command::escape;
use thalweg_config::{LogConfig, LogFormat};
use thalweg_operations::values::printable;
use thalweg_runtime::log_levels::{LogFilter, LogLevels, ProcessLog, ROOT_LOGGER};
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

/// Former module paths, which users may have in `log.level`, each with the present paths of that
/// code. The first present path contains the others.
const PACKAGES: &[(&str, &[&str])] = &[
    ("thalweg_broker::auth", &["thalweg_auth"]),
    ("thalweg_base", &["thalweg_runtime"]),
    ("thalweg_broker::base", &["thalweg_runtime"]),
    ("thalweg_broker::metrics", &["thalweg_metrics"]),
    ("thalweg_broker::transport", &["thalweg_runtime::transport"]),
    ("thalweg_remote", &["thalweg_tiering"]),
    ("thalweg_broker::remote_reads", &["thalweg_broker::tiering::remote_reads"]),
    ("thalweg_broker::coordinator::queues", &["thalweg_broker::queues"]),
    ("thalweg_broker::coordinator::group", &["thalweg_groups"]),
    (
        "thalweg_broker::cluster",
        &["thalweg_cluster", "thalweg_cluster::log", "thalweg_cluster::metadata"],
    ),
    (
        "thalweg_broker::partition",
        &[
            "thalweg_partition",
            "thalweg_partition::background",
            "thalweg_partition::disk",
            "thalweg_partition::driver",
        ],
    ),
];

/// Applies the level of a former path to its present paths, unless these have levels of their own.
fn with_packages(wanted: Targets) -> Targets {
    let mut levels: Vec<_> = wanted.iter().collect();
    // A later level for the same target wins, so the most specific target comes last.
    levels.sort_by_key(|(target, _)| target.len());
    let mut all = wanted.clone();
    for (target, level) in levels {
        for (module, paths) in PACKAGES {
            if module.starts_with(target) {
                all = all.with_target(paths[0], level);
            } else if let Some(inner) = target.strip_prefix(module) {
                all = all.with_targets(paths.iter().map(|path| (format!("{path}{inner}"), level)));
            }
        }
    }
    with_service(all.with_targets(wanted))
}

/// Applies the levels of `thalweg_broker` and its modules to the same paths in `thalweg_service`,
/// unless these have levels of their own. Both packages were one until release 0.4.
fn with_service(wanted: Targets) -> Targets {
    let moved = wanted.iter().filter_map(|(target, level)| {
        let module = target.strip_prefix("thalweg_broker")?;
        Some((format!("thalweg_service{module}"), level))
    });
    let all = wanted.clone().with_targets(moved);
    all.with_targets(wanted)
}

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
    wanted = wanted.with_targets(with_packages(temporary.of_modules().collect()));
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
    let wanted = levels.parse().map(with_packages);
    let default = || Targets::new().with_default(LevelFilter::INFO);
    let (wanted, problem) = match wanted {
        Ok(wanted) => (wanted, Ok(())),
        Err(error) => (default(), Err(error)),
    };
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
    problem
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

    fn debugs(levels: &str, target: &str) -> bool {
        with_packages(levels.parse().unwrap()).would_enable(target, &Level::DEBUG)
    }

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
            ("thalweg_broker=debug", "thalweg_service::api", "debug"),
            ("thalweg_base=debug", "thalweg_runtime::tasks", "debug"),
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
    fn released_names_apply_to_moved_code() {
        let cache = "thalweg_tiering::cache::driver";
        let worker = "thalweg_service::queues::worker";
        for (released, target) in [
            ("thalweg_base", "thalweg_runtime::tasks"),
            ("thalweg_base::tasks", "thalweg_runtime::tasks"),
            ("thalweg_base::transport", "thalweg_runtime::transport::port_listener"),
            ("thalweg_broker::base::tasks", "thalweg_runtime::tasks"),
            ("thalweg_broker::transport", "thalweg_runtime::transport::port_listener"),
            ("thalweg_remote", cache),
            ("thalweg_remote::cache", cache),
            ("thalweg_broker::remote_reads", "thalweg_service::tiering::remote_reads"),
            ("thalweg_broker", "thalweg_service::api::produce"),
            ("thalweg_broker::replication::fetcher", "thalweg_service::replication::fetcher"),
            ("thalweg_broker::queues", worker),
            ("thalweg_broker::coordinator", worker),
            ("thalweg_broker::coordinator::queues::worker", worker),
        ] {
            assert!(debugs(&format!("info,{released}=debug"), target), "{released}");
            assert!(!debugs(&format!("debug,{released}=info"), target), "{released}");
        }
        assert!(!debugs("info,thalweg_remote::store=debug", cache));
        assert!(!debugs("thalweg_remote=debug,thalweg_tiering=info", cache));
        assert!(!debugs("thalweg_broker::coordinator=debug,thalweg_broker::queues=info", worker));
        assert!(debugs("thalweg_broker=info,thalweg_service=debug", "thalweg_service::api"));
    }

    #[test]
    fn levels_of_the_brokers_modules_apply_to_its_packages() {
        let flusher = "thalweg_partition::disk::flusher";
        for module in ["", "::partition", "::partition::flusher"] {
            assert!(debugs(&format!("info,thalweg_broker{module}=debug"), flusher), "{module}");
        }
        assert!(!debugs("info,thalweg_broker::cluster=debug", flusher));
        assert!(!debugs("thalweg_broker::partition=info,thalweg_broker=debug", flusher));
        assert!(!debugs("thalweg_broker=debug,thalweg_partition=info", flusher));
    }
}
