//! The precedence of the sources, and the notation of each.

use std::path::Path;

use thalweg_config::{Address, BrokerConfig, ConfigSources, LogFormat, Protocol};
use thalweg_units::{ByteSize, Millis};

use super::{File, variables};

#[test]
fn defaults_without_settings() {
    let config = BrokerConfig::load(&ConfigSources::new()).unwrap();
    assert_eq!(config, BrokerConfig::default());
    assert_eq!(config.listeners[0].address, Address::new("127.0.0.1", 9092));
    assert_eq!(config.http_address, Some(Address::new("127.0.0.1", 9644)));
    assert_eq!(config.data_dirs, [Path::new("./thalweg-data")]);
}

#[test]
fn option_defaults_have_lowest_precedence() {
    let sources = ConfigSources::new().default_for("--join", "http_address", "127.0.0.1:9645");
    let http =
        |sources: &ConfigSources| BrokerConfig::load(sources).unwrap().http_address.unwrap().port;
    assert_eq!(http(&sources), 9645);
    let env = variables(&[("THALWEG_HTTP_ADDRESS", "127.0.0.1:7")]);
    assert_eq!(http(&sources.environment(env)), 7);
}

/// Tests all combinations of file, environment and `--set` for one key.
#[test]
fn precedence_of_options_environment_file() {
    let file = File::with("[limits]\nconnections_max = 1\n");
    let env = variables(&[("THALWEG_LIMITS__CONNECTIONS_MAX", "2"), ("PATH", "/bin")]);
    for (in_file, in_env, in_flags) in (0..8).map(|n| (n & 1 > 0, n & 2 > 0, n & 4 > 0)) {
        let mut sources = ConfigSources::new();
        if in_flags {
            // Set this before the others, because the order of the calls must not matter.
            sources = sources.set("limits.connections_max=3");
        }
        if in_env {
            sources = sources.environment(env.clone());
        }
        if in_file {
            sources = sources.file(file.path());
        }
        let expected = match (in_file, in_env, in_flags) {
            (_, _, true) => 3,
            (_, true, false) => 2,
            (true, false, false) => 1,
            (false, false, false) => BrokerConfig::default().limits.connections_max,
        };
        let config = BrokerConfig::load(&sources).unwrap();
        assert_eq!(config.limits.connections_max, expected, "{in_file} {in_env} {in_flags}");
    }
}

#[test]
fn seconds_instead_of_milliseconds_give_a_warning() {
    let file = File::with(
        "[topic_defaults]\n\"retention.ms\" = 604800\n\"segment.ms\" = \"604800ms\"\n\
         [groups]\noffsets_retention_ms = 3600\n",
    );
    let sources = ConfigSources::new().file(file.path()).set("groups.offsets_retention_ms=7200000");
    let warnings = BrokerConfig::load(&sources).unwrap().warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    let text =
        ":2: topic_defaults.retention.ms=604800 is in milliseconds, about 10 min; if you mean 7d, ";
    assert!(warnings[0].contains(text), "{warnings:?}");
}

#[test]
fn last_option_wins_in_any_notation() {
    let sources = ConfigSources::new()
        .set("listeners=127.0.0.1:1")
        .flag("--listen", "listeners", "127.0.0.1:2")
        .set("node_id=5")
        .set("node_id = 6");
    let config = BrokerConfig::load(&sources).unwrap();
    assert_eq!(config.listeners[0].address.port, 2);
    assert_eq!(config.broker_id().get(), 6);
}

#[test]
fn all_value_types_in_a_file() {
    let file = File::with(
        r#"
        node_id = 7
        cluster_id = "6f3f2e0c-7c2a-4a57-9d0b-0c7a2c1f5b11"
        data_dirs = ["/data/1", "/data/2"]
        http_address = "off"
        rack = "north"
        join = ["a:9092", "b:9092"]
        cluster_secret_file = "/etc/thalweg/secret"
        voters = ["7@a:9092", { id = 8, address = "b:9092" }]
        drain_ms_max = "2s"
        limits.frame_bytes_max = "8MiB"

        [[listeners]]
        address = "0.0.0.0:9092"
        advertised = "broker.example:9092"
        protocol = "native"

        [storage]
        free_bytes_min = 2_097_152

        [log]
        format = "json"
        level = "info,thalweg_broker=debug"

        [topic_defaults]
        retention.ms = "1d"
        "segment.bytes" = "16MiB"
        preallocate = false
        min.cleanable.dirty.ratio = 0.25
        "#,
    );
    let config = BrokerConfig::load(&ConfigSources::new().file(file.path())).unwrap();
    assert_eq!(config.broker_id().get(), 7);
    assert_eq!(config.data_dirs, [Path::new("/data/1"), Path::new("/data/2")]);
    assert_eq!(config.http_address, None);
    assert_eq!(config.rack.as_deref(), Some("north"));
    assert_eq!(config.join, [Address::new("a", 9092), Address::new("b", 9092)]);
    assert_eq!(config.cluster_secret_file.as_deref(), Some(Path::new("/etc/thalweg/secret")));
    assert_eq!(config.voters[1].to_string(), "8@b:9092");
    assert_eq!(config.drain_ms_max, Millis::seconds(2));
    assert_eq!(config.limits.frame_bytes_max, ByteSize::mib(8));
    assert_eq!(config.listeners[0].protocol, Protocol::Native);
    assert_eq!(config.listeners[0].advertised, Some(Address::new("broker.example", 9092)));
    assert_eq!(config.storage.free_bytes_min, Some(ByteSize::mib(2)));
    assert_eq!(config.log.format, LogFormat::Json);
    let topics: Vec<(&str, &str)> =
        config.topic_defaults.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    let expected = [
        ("min.cleanable.dirty.ratio", "0.25"),
        ("preallocate", "false"),
        ("retention.ms", "86400000"),
        ("segment.bytes", "16777216"),
    ];
    assert_eq!(topics, expected);
}

#[test]
fn all_value_types_in_variables_and_options() {
    let pairs = [
        ("THALWEG_NODE_ID", "node_id", "7"),
        ("THALWEG_DATA_DIRS", "data_dirs", "/data/1,/data/2"),
        ("THALWEG_LISTENERS", "listeners", "native://127.0.0.1:0, 127.0.0.1:0"),
        ("THALWEG_HTTP_ADDRESS", "http_address", "[::1]:0"),
        ("THALWEG_VOTERS", "voters", "7@a:1,8@b:1"),
        ("THALWEG_JOIN", "join", "a:1,b:1"),
        ("THALWEG_LIMITS__FRAME_BYTES_MAX", "limits.frame_bytes_max", "8MiB"),
        ("THALWEG_LIMITS__HANDSHAKE_MS_MAX", "limits.handshake_ms_max", "500ms"),
        ("THALWEG_LOG__FORMAT", "log.format", "json"),
        ("THALWEG_TOPIC_DEFAULTS__RETENTION_MS", "topic_defaults.retention.ms", "7d"),
        ("THALWEG_TOPIC_DEFAULTS__SEGMENT__BYTES", "topic_defaults.segment.bytes", "2MiB"),
        ("THALWEG_TOPIC_DEFAULTS__PREALLOCATE", "topic_defaults.preallocate", "FALSE"),
    ];
    let by_environment =
        pairs.iter().fold(ConfigSources::new(), |sources, (variable, _, value)| {
            sources.environment(variables(&[(variable, value)]))
        });
    let by_options = pairs.iter().fold(ConfigSources::new(), |sources, (_, key, value)| {
        sources.set(format!("{key}={value}"))
    });
    let config = BrokerConfig::load(&by_environment).unwrap();
    assert_eq!(config, BrokerConfig::load(&by_options).unwrap());
    assert_eq!(config.listeners[0].protocol, Protocol::Native);
    assert_eq!(config.listeners.len(), 2);
    assert_eq!(config.join.len(), 2);
    assert_eq!(config.http_address, Some(Address::new("::1", 0)));
    assert_eq!(config.limits.handshake_ms_max, Millis::new(500));
    assert_eq!(config.topic_defaults["retention.ms"], "604800000");
    assert_eq!(config.topic_defaults["preallocate"], "false");
}

#[test]
fn unrelated_variables_are_ignored() {
    let env = variables(&[
        ("THALWEG_BROKER", "127.0.0.1:9092"),
        ("THALWEG_CONFIG", "/etc/thalweg/broker.toml"),
        ("HOME", "/root"),
    ]);
    let config = BrokerConfig::load(&ConfigSources::new().environment(env)).unwrap();
    assert_eq!(config, BrokerConfig::default());
}

#[test]
fn kubernetes_service_variables_are_ignored() {
    let variables = [
        ("THALWEG_SERVICE_HOST", "10.96.0.7"),
        ("THALWEG_SERVICE_PORT", "9092"),
        ("THALWEG_SERVICE_PORT_METRICS", "9644"),
        ("THALWEG_PORT", "tcp://10.96.0.7:9092"),
        ("THALWEG_PORT_9092_TCP", "tcp://10.96.0.7:9092"),
        ("THALWEG_PORT_9092_TCP_PROTO", "tcp"),
        ("THALWEG_PORT_9092_TCP_ADDR", "10.96.0.7"),
        ("THALWEG_HEADLESS_PORT_9092_TCP_PORT", "9092"),
        ("THALWEG_HEADLESS_SERVICE_HOST", "10.96.0.8"),
    ];
    let load = |variables: &[(&str, &str)]| {
        let variables = variables.iter().map(|(name, value)| ((*name).into(), (*value).into()));
        BrokerConfig::load(&ConfigSources::new().environment(variables))
    };
    assert_eq!(load(&variables).unwrap(), BrokerConfig::default());
    for (name, value) in [("THALWEG_PORT", "9092"), ("THALWEG_LISTENER", "127.0.0.1:9092")] {
        load(&[(name, value)]).expect_err("a misspelt setting");
    }
}

/// Brackets and quotes must not become parts of names.
#[test]
fn options_take_lists_as_the_file_does() {
    for list in ["/a,/b", r#"["/a", "/b"]"#, "['/a','/b',]", "[/a, /b]"] {
        let config =
            BrokerConfig::load(&ConfigSources::new().set(format!("data_dirs={list}"))).unwrap();
        assert_eq!(config.data_dirs, [Path::new("/a"), Path::new("/b")], "{list}");
    }
    let config = BrokerConfig::load(&ConfigSources::new().set("listeners=[::1]:9092")).unwrap();
    assert_eq!(config.listeners[0].address, Address::new("::1", 9092));
}
