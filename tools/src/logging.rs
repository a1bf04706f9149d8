//! Log output: on standard error, as text or JSON.

use std::{fmt, io};

use thalweg_broker::config::{LogConfig, LogFormat};
use thalweg_operations::values::printable;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::filter::{LevelFilter, ParseError, Targets};
use tracing_subscriber::fmt::format::{DefaultFields, FormatFields, Writer};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::console::wants_colour;
use crate::escape;

/// Former module paths, which users may have in `log.level`, each with the present paths of that
/// code. The first present path contains the others.
const PACKAGES: &[(&str, &[&str])] = &[
    ("thalweg_broker::auth", &["thalweg_auth"]),
    ("thalweg_broker::base", &["thalweg_base"]),
    ("thalweg_broker::config", &["thalweg_base::config"]),
    ("thalweg_broker::metrics", &["thalweg_metrics"]),
    ("thalweg_broker::transport", &["thalweg_base::transport"]),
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
    // broker that restarts. `log.level` can name them to show these lines.
    let wanted =
        format!("openraft=off,thalweg_client=off,{}", config.level).parse().map(with_packages);
    let default = || Targets::new().with_default(LevelFilter::INFO);
    let (wanted, problem) = match wanted {
        Ok(wanted) => (wanted, Ok(())),
        Err(error) => (default(), Err(error)),
    };
    let lines = tracing_subscriber::fmt::layer().with_writer(io::stderr);
    let registry = tracing_subscriber::registry().with(wanted);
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
    tracing_subscriber::registry().with(wanted).with(lines).init();
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    fn debugs(levels: &str, target: &str) -> bool {
        with_packages(levels.parse().unwrap()).would_enable(target, &Level::DEBUG)
    }

    #[test]
    fn released_names_apply_to_moved_code() {
        let cache = "thalweg_tiering::cache::driver";
        let worker = "thalweg_service::queues::worker";
        for (released, target) in [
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
