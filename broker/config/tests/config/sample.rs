//! The sample file explains every setting and shows its default.

use std::path::{Path, PathBuf};

use thalweg_config::{BrokerConfig, TopicOverrides, TopicSources};

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../config/broker.toml")
}

/// `BLESS=1` updates the file after a setting was added.
#[test]
fn sample_file_matches_the_settings() {
    if std::env::var_os("BLESS").is_some() {
        // Replace the file atomically, because other tests read it concurrently.
        let new = path().with_extension("new");
        std::fs::write(&new, BrokerConfig::sample()).unwrap();
        std::fs::rename(new, path()).unwrap();
    }
    let text = std::fs::read_to_string(path()).unwrap();
    assert!(
        text == BrokerConfig::sample(),
        "config/broker.toml differs from the settings; run this test with BLESS=1 and review the change"
    );
}

/// Every active line and every commented proposal must be a valid setting.
#[test]
fn cluster_sample_is_valid() {
    let path = path().with_file_name("cluster.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    let first = BrokerConfig::from_toml(&path, &text).unwrap();
    assert!(first.join.len() == 3 && first.cluster_secret_file.is_some());
    let on_another_machine =
        uncommented(&text).replace("advertised=broker-1", "advertised=broker-2");
    let other = BrokerConfig::from_toml(&path, &on_another_machine).unwrap();
    assert!(other.join == first.join && other.rack.is_some());
}

/// The text with all settings uncommented.
fn uncommented(text: &str) -> String {
    let is_setting = |line: &str| {
        line.split_once(" = ").is_some_and(|(name, _)| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase() || c == '_' || c == '.')
        })
    };
    let line = |line: &str| match line.strip_prefix("# ") {
        Some(setting) if is_setting(setting) => setting.to_owned(),
        _ => line.to_owned(),
    };
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

#[test]
fn unchanged_sample_equals_the_defaults() {
    let text = std::fs::read_to_string(path()).unwrap();
    assert_eq!(BrokerConfig::from_toml(&path(), &text).unwrap(), BrokerConfig::default());
}

#[test]
fn default_of_one_replica_starts_with_a_warning() {
    let warnings = |text| BrokerConfig::from_toml(&path(), text).unwrap().warnings;
    assert!(warnings("default_replication_factor = 1")[0].contains("is ignored"));
    assert!(warnings("default_replication_factor = 2").is_empty());
}

#[test]
fn uncommented_sample_equals_the_defaults() {
    let text = std::fs::read_to_string(path()).unwrap();
    let text = uncommented(&text);
    let config = BrokerConfig::from_toml(&path(), &text).unwrap();
    let defaults = BrokerConfig::default();
    let topics = config.topic_defaults.clone();
    assert_eq!(BrokerConfig { topic_defaults: TopicOverrides::new(), ..config }, defaults);
    let described = TopicSources::default().describe();
    assert_eq!(topics.len(), described.len());
    for setting in described {
        assert_eq!(topics[setting.key], setting.value, "{}", setting.key);
    }

    // The uncommented lines must contain every field. The debug output names them all.
    let shown = format!("{defaults:?}");
    let fields = shown.matches(['{', ',']).count();
    assert!(fields > 30, "{shown}");
    for name in shown.split([' ', '{', ',']).filter_map(|word| word.strip_suffix(':')) {
        let sections = [
            "tls",
            "access",
            "oidc",
            "audit",
            "limits",
            "storage",
            "tiering",
            "groups",
            "transactions",
            "schema_registry",
            "log",
            "metrics",
            "topic_defaults",
        ];
        let no_settings = [
            "entries",
            "warnings",
            "is_opened_as_in_kafka",
            "has_kafka_settings",
            "folder_without_volume",
            "default_in_seconds",
            "release",
            "memory_limit",
            "is_temporary",
            "is_standalone",
        ];
        let of_listeners =
            ["address", "advertised", "protocol", "host", "port", "security", "logins"];
        if no_settings.contains(&name) || of_listeners.contains(&name) {
            continue;
        }
        let line =
            if sections.contains(&name) { format!("[{name}]") } else { format!("{name} = ") };
        assert!(text.lines().any(|other| other.starts_with(&line)), "no {line:?}");
    }
}
