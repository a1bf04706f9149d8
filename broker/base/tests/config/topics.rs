//! Topic settings: accepted values, error messages, and effective values.

use std::collections::BTreeMap;

use thalweg_base::config::{
    BrokerConfig, CleanupPolicy, Durability, ListEdit, SettingSource, SettingType, TimestampType,
    TopicConfig, TopicOverrides,
};

fn overrides(entries: &[(&str, &str)]) -> TopicOverrides {
    TopicOverrides::from_entries(entries.iter().copied()).unwrap()
}

fn refusal(key: &str, value: &str) -> String {
    TopicOverrides::from_entries([(key, value)]).unwrap_err().to_string()
}

#[test]
fn precedence_of_topic_broker_defaults() {
    let broker = overrides(&[("retention.ms", "1d"), ("segment.bytes", "16MiB")]);
    let own = overrides(&[("retention.ms", "-1"), ("durability", "replicated")]);
    let config = TopicConfig::resolve(&broker, &own);
    assert_eq!(config.retention_ms, -1);
    assert_eq!(config.segment_bytes, 16 << 20);
    assert_eq!(config.durability, Durability::Replicated);
    assert_eq!(config.max_message_bytes, 1_048_588);

    let described = TopicConfig::describe(&broker, &own);
    let of = |key: &str| {
        let setting = described.iter().find(|setting| setting.key == key).unwrap();
        (setting.value.as_str(), setting.source)
    };
    assert_eq!(of("retention.ms"), ("-1", SettingSource::Topic));
    assert_eq!(of("segment.bytes"), ("16777216", SettingSource::Broker));
    assert_eq!(of("min.insync.replicas"), ("1", SettingSource::Default));
    let fallbacks = [(SettingSource::Broker, "86400000"), (SettingSource::Default, "604800000")];
    let retention = described.iter().find(|setting| setting.key == "retention.ms").unwrap();
    let found = retention.fallbacks.iter().map(|(source, value)| (*source, value.as_str()));
    assert_eq!(
        (found.collect::<Vec<_>>(), retention.kind),
        (fallbacks.to_vec(), SettingType::Long)
    );
    assert!(described.is_sorted_by_key(|setting| setting.key));
    assert!(described.iter().all(|setting| setting.doc.ends_with('.') && setting.doc.len() > 20));
}

#[test]
fn defaults_equal_those_of_kafka() {
    let kafkas = [
        ("cleanup.policy", "delete"),
        ("compression.gzip.level", "-1"),
        ("compression.type", "producer"),
        ("compression.zstd.level", "3"),
        ("delete.retention.ms", "86400000"),
        ("flush.ms", "9223372036854775807"),
        ("index.interval.bytes", "4096"),
        ("max.compaction.lag.ms", "9223372036854775807"),
        ("max.message.bytes", "1048588"),
        ("message.timestamp.after.max.ms", "3600000"),
        ("message.timestamp.before.max.ms", "9223372036854775807"),
        ("message.timestamp.type", "CreateTime"),
        ("min.cleanable.dirty.ratio", "0.5"),
        ("min.compaction.lag.ms", "0"),
        ("min.insync.replicas", "1"),
        ("retention.bytes", "-1"),
        ("retention.ms", "604800000"),
        ("segment.bytes", "1073741824"),
        ("segment.ms", "604800000"),
        ("unclean.leader.election.enable", "false"),
    ];
    let described = TopicConfig::describe(&TopicOverrides::new(), &TopicOverrides::new());
    for (key, value) in kafkas {
        let setting = described.iter().find(|setting| setting.key == key).expect(key);
        assert_eq!(setting.value, value, "{key}");
    }
    assert_eq!(TopicConfig::default().durability, Durability::Synced);
}

#[test]
fn values_in_the_notation_of_kafka_tools() {
    let own = overrides(&[
        ("retention.ms", "7d"),
        ("retention.bytes", "10GiB"),
        ("preallocate", "FALSE"),
        ("message.timestamp.type", "LogAppendTime"),
    ]);
    assert_eq!(own["retention.ms"], "604800000");
    assert_eq!(own["retention.bytes"], "10737418240");
    assert_eq!(own["preallocate"], "false");
    let config = TopicConfig::resolve(&TopicOverrides::new(), &own);
    assert_eq!(config.message_timestamp_type, TimestampType::LogAppendTime);
}

#[test]
fn invalid_topic_settings_are_explained() {
    assert_eq!(
        refusal("retension.ms", "1"),
        "there is no topic setting \"retension.ms\"; did you mean \"retention.ms\"?"
    );
    assert_eq!(
        refusal("message.timestamp.difference.max.ms", "1"),
        "there is no topic setting \"message.timestamp.difference.max.ms\"; did you mean \
         \"message.timestamp.before.max.ms\"?"
    );
    assert_eq!(
        refusal("remote.storage.enable", "true"),
        "remote.storage.enable cannot be \"true\"; allowed is false: all records stay on the disks of the brokers"
    );
    assert_eq!(
        refusal("flush.messages", "1000"),
        "flush.messages cannot be \"1000\"; allowed is 1 for durability=synced or 9223372036854775807 for \
         durability=replicated"
    );
    assert_eq!(
        refusal("retention.ms", "-2"),
        "retention.ms cannot be \"-2\"; allowed is a time of 0 ms or more (such as 604800000 or 7d), or -1 \
         for no bound"
    );
    assert_eq!(
        refusal("segment.bytes", "2147483648"),
        "segment.bytes cannot be \"2147483648\"; allowed is a size from 1024 to 2147483647 bytes (such as \
         1073741824 or 1GiB)"
    );
    assert_eq!(
        refusal("compression.type", "none"),
        "compression.type cannot be \"none\"; allowed is \"producer\", \"uncompressed\", \"gzip\", \"snappy\", \
         \"lz4\" or \"zstd\""
    );
    assert_eq!(
        refusal("cleanup.policy", "shred"),
        "cleanup.policy cannot be \"shred\"; allowed is \"delete\", \"compact\", \"compact,delete\" or \"\""
    );
    for (key, value) in [
        ("retention.ms", ""),
        ("retention.ms", "soon"),
        ("retention.ms", "9223372036854775808"),
        ("min.insync.replicas", "two"),
        ("min.insync.replicas", "1s"),
        ("min.cleanable.dirty.ratio", "1.5"),
        ("min.cleanable.dirty.ratio", "NaN"),
        ("preallocate", "1"),
        ("durability", "Synced"),
        ("message.timestamp.type", "createtime"),
    ] {
        let error = refusal(key, value);
        assert!(error.starts_with(&format!("{key} cannot be {value:?}; allowed is ")), "{error}");
    }
    let twice = [("preallocate", "true"), ("preallocate", "true")];
    let error = TopicOverrides::from_entries(twice).unwrap_err();
    assert_eq!(error.to_string(), "preallocate is given twice");
}

#[test]
fn cleanup_policies() {
    for (text, expected) in [
        ("delete", CleanupPolicy::Delete),
        ("compact", CleanupPolicy::Compact),
        ("delete,compact", CleanupPolicy::DeleteAndCompact),
        (" compact , delete ", CleanupPolicy::CompactAndDelete),
        ("delete,delete", CleanupPolicy::Delete),
        (" ", CleanupPolicy::Nothing),
    ] {
        let own = overrides(&[("cleanup.policy", text)]);
        let config = TopicConfig::resolve(&TopicOverrides::new(), &own);
        assert_eq!(config.cleanup_policy, expected, "{text:?}");
    }
}

#[test]
fn settings_that_only_kafka_has() {
    // Another name of a setting is stored under the name that Thalweg uses.
    let own = overrides(&[("flush.messages", "1"), ("segment.jitter.ms", "5000")]);
    assert_eq!(own, overrides(&[("durability", "synced"), ("segment.jitter.ms", "5000")]));
    let twice = [("flush.messages", "1"), ("durability", "replicated")];
    let error = TopicOverrides::from_entries(twice).unwrap_err();
    assert_eq!(error.to_string(), "durability is given twice");

    let none = TopicOverrides::new();
    let described = TopicConfig::describe_with_kafkas(&none, &own);
    assert!(described.is_sorted_by_key(|setting| setting.key));
    let of = |key: &str| {
        let setting = described.iter().find(|setting| setting.key == key).unwrap();
        (setting.value.as_str(), setting.source)
    };
    assert_eq!(of("flush.messages"), ("1", SettingSource::Topic));
    assert_eq!(of("segment.jitter.ms"), ("5000", SettingSource::Topic));
    assert_eq!(of("file.delete.delay.ms"), ("60000", SettingSource::Default));

    // Other descriptions contain only those that are set.
    let described = TopicConfig::describe(&none, &own);
    let has = |key: &str| described.iter().any(|setting| setting.key == key);
    assert_eq!((has("segment.jitter.ms"), has("flush.messages")), (true, false));

    let reset = own.with_changes([("flush.messages", None), ("segment.jitter.ms", None)]);
    assert_eq!(reset.unwrap(), none);
}

#[test]
fn defaults_of_settings_that_only_kafka_has_are_accepted() {
    let none = TopicOverrides::new();
    let described = TopicConfig::describe_with_kafkas(&none, &none);
    let all = described.iter().map(|setting| (setting.key, setting.value.as_str()));
    // One is another name of durability.
    let all = all.filter(|(key, _)| *key != "flush.messages");
    TopicOverrides::from_entries(all).unwrap();
}

#[test]
fn edited_lists() {
    let check = |own: &[(&str, &str)], edit: ListEdit<'_>, expected: Option<&str>| {
        let edited = overrides(own).edited_list("cleanup.policy", &TopicOverrides::new(), &edit);
        assert_eq!(edited.unwrap().as_deref(), expected, "{own:?} {edit:?}");
    };
    let compacted = [("cleanup.policy", "compact")];
    check(&[], ListEdit::Append("compact"), Some("delete,compact"));
    check(&[], ListEdit::Append("delete"), None);
    check(&compacted, ListEdit::Append(" delete , compact "), Some("compact,delete"));
    check(&compacted, ListEdit::Subtract("delete"), None);
    check(&compacted, ListEdit::Subtract("compact"), Some(""));
    let none = TopicOverrides::new();
    let number = none.edited_list("retention.ms", &none, &ListEdit::Append("1")).unwrap_err();
    assert!(number.to_string().starts_with("retention.ms is not a list"), "{number}");
}

#[test]
fn changes_are_atomic() {
    let own = overrides(&[("retention.ms", "1000"), ("preallocate", "false")]);
    let changes = [("retention.ms", None), ("segment.ms", Some("5000"))];
    let changed = own.with_changes(changes).unwrap();
    assert_eq!(changed, overrides(&[("preallocate", "false"), ("segment.ms", "5000")]));
    let bad = [("retention.ms", None), ("segment.ms", Some("never"))];
    assert!(own.with_changes(bad).is_err());
    assert!(own.with_changes([("nonsense", None)]).is_err());
    assert!(own.with_changes([("segment.ms", None)]).is_ok());
    let twice = [("segment.ms", Some("1")), ("segment.ms", Some("2"))];
    assert!(own.with_changes(twice).is_err());
}

#[test]
fn settings_of_later_releases_are_preserved() {
    let stored = BTreeMap::from([
        ("retention.ms".to_owned(), "1000".to_owned()),
        ("tiered.storage".to_owned(), "yes".to_owned()),
        ("durability".to_owned(), "quantum".to_owned()),
    ]);
    let own = TopicOverrides::stored(&stored);
    let config = TopicConfig::resolve(&TopicOverrides::new(), &own);
    assert_eq!(config.retention_ms, 1_000);
    assert_eq!(config.durability, Durability::Synced);
    let changed = own.with_changes([("segment.ms", Some("5000"))]).unwrap();
    assert_eq!(changed["tiered.storage"], "yes");
    let rid = own.with_changes([("tiered.storage", None)]).unwrap();
    assert!(!rid.contains_key("tiered.storage"));
}

#[test]
fn contradicting_topic_settings_are_refused() {
    let broker = BrokerConfig::default();
    let check = |entries: &[(&str, &str)], replicas: i32| {
        let own = entries.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        TopicConfig::check_entries(&broker, &own.collect(), Some(replicas))
            .map_err(|error| error.to_string())
    };
    assert_eq!(check(&[], 1), Ok(()));
    assert_eq!(check(&[("segment.bytes", "1024")], 1), Ok(()));
    assert_eq!(check(&[("max.message.bytes", "104853504")], 1), Ok(()));
    let error = check(&[("max.message.bytes", "104853505")], 1).unwrap_err();
    assert!(error.starts_with("max.message.bytes is 104853505, but the broker takes"), "{error}");
    assert_eq!(check(&[("min.insync.replicas", "2")], 2), Ok(()));
    let error = check(&[("min.insync.replicas", "3")], 2).unwrap_err();
    assert!(error.starts_with("min.insync.replicas is 3, more than the 2 replicas"), "{error}");
    let lags = |max| [("min.compaction.lag.ms", "60000"), ("max.compaction.lag.ms", max)];
    assert_eq!(check(&lags("60000"), 1), Ok(()));
    let error = check(&lags("59999"), 1).unwrap_err();
    assert!(
        error.starts_with("min.compaction.lag.ms is 60000, more than max.compaction"),
        "{error}"
    );
}
