//! Decides whether new settings of a topic keep fewer records than its former settings, and which
//! former values prevent that.

use std::collections::BTreeMap;

use super::topic::TopicConfig;
use super::topic_entries::TopicOverrides;
use super::topic_validation::omitted_validation;

pub(crate) const CLEANUP_POLICY: &str = "cleanup.policy";

/// The limits by which a cleanup policy removes records.
const LIMITS: [&str; 4] =
    ["delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "retention.ms"];

type Entries = BTreeMap<String, String>;

/// A way in which new settings keep less than the former settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restriction {
    Age { ms: u64 },
    Size { bytes: u64 },
    Compaction,
    EarlierCompaction,
    NoTiering,
}

pub fn restrictions(before: &TopicConfig, after: &TopicConfig) -> Vec<Restriction> {
    let lowered = |limit: fn(&TopicConfig) -> i64| {
        let in_force = |config: &TopicConfig| {
            u64::try_from(limit(config)).ok().filter(|_| config.cleanup_policy.deletes())
        };
        in_force(after).filter(|new| in_force(before).is_none_or(|former| *new < former))
    };
    let is_earlier = after.min_compaction_lag_ms < before.min_compaction_lag_ms
        || after.delete_retention_ms < before.delete_retention_ms;
    let compaction = match (before.cleanup_policy.compacts(), after.cleanup_policy.compacts()) {
        (false, true) => Some(Restriction::Compaction),
        (true, true) if is_earlier => Some(Restriction::EarlierCompaction),
        _ => None,
    };
    let age = lowered(|it| it.retention_ms).map(|ms| Restriction::Age { ms });
    let size = lowered(|it| it.retention_bytes).map(|bytes| Restriction::Size { bytes });
    let ends_tiering = before.remote_storage_enable && !after.remote_storage_enable;
    [age, size, compaction, ends_tiering.then_some(Restriction::NoTiering)]
        .into_iter()
        .flatten()
        .collect()
}

/// The names of the settings that must keep their `former` values, so that `wanted` does not keep
/// less. `keeps_less` compares a set of settings with the former settings.
pub fn restricting_keys(
    former: &Entries,
    wanted: &Entries,
    keeps_less: impl Fn(&Entries) -> bool,
) -> Vec<&'static str> {
    // The policy comes last, so that it is blamed if it lets a harmless limit take effect.
    let keys = LIMITS.into_iter().chain([CLEANUP_POLICY]);
    let mut keys: Vec<_> = keys.filter(|key| former.get(*key) != wanted.get(*key)).collect();
    if keys.is_empty() || !keeps_less(wanted) {
        return Vec::new();
    }
    let mut accepted = former.clone();
    keys.retain(|key| {
        let mut trial = accepted.clone();
        trial.remove(*key);
        trial.extend(wanted.get(*key).map(|value| ((*key).to_owned(), value.clone())));
        let restricts = keeps_less(&trial);
        if !restricts {
            accepted = trial;
        }
        restricts
    });
    keys
}

/// The settings that a topic which is created automatically takes from the `former` settings of its
/// deleted namesake: the cleanup policy, the validation, and each limit that keeps more than its
/// default.
pub fn inherited_settings(defaults: &TopicOverrides, former: &Entries) -> Entries {
    // Under this policy all limits have an effect.
    let both = Entries::from([(CLEANUP_POLICY.to_owned(), "compact,delete".to_owned())]);
    let by_default = TopicConfig::resolve(defaults, &both);
    let keeps_more = |key: &str, value: &str| {
        let mut own = both.clone();
        own.insert(key.to_owned(), value.to_owned());
        !restrictions(&TopicConfig::resolve(defaults, &own), &by_default).is_empty()
    };
    let mut inherited = former.clone();
    inherited.retain(|key, value| {
        key == CLEANUP_POLICY || LIMITS.contains(&key.as_str()) && keeps_more(key, value)
    });
    inherited.extend(omitted_validation(former, &Entries::new()));
    inherited
}

#[cfg(test)]
mod tests {
    use super::Restriction::{Age, Compaction, EarlierCompaction, NoTiering, Size};
    use super::*;

    fn entries(settings: &str) -> Entries {
        let pairs = settings.split_whitespace().map(|it| it.split_once('=').unwrap());
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    fn config(settings: &str) -> TopicConfig {
        TopicConfig::resolve(&TopicOverrides::new(), &entries(settings))
    }

    #[test]
    fn only_settings_that_restrict_are_named() {
        for (former, wanted, expected) in [
            ("retention.ms=1h", "", ""),
            ("retention.ms=-1 segment.ms=1", "", "retention.ms"),
            ("retention.ms=-1 retention.bytes=5", "", "retention.ms"),
            ("", "retention.ms=1h retention.bytes=5", "retention.bytes retention.ms"),
            ("retention.ms=-1", "cleanup.policy=", ""),
            ("cleanup.policy=compact retention.ms=-1", "", "cleanup.policy"),
            ("cleanup.policy=compact", "retention.ms=-1", ""),
        ] {
            let keeps_less = |trial: &Entries| {
                let after = TopicConfig::resolve(&TopicOverrides::new(), trial);
                !restrictions(&config(former), &after).is_empty()
            };
            let found = restricting_keys(&entries(former), &entries(wanted), keeps_less);
            assert_eq!(found.join(" "), expected, "from {former:?} to {wanted:?}");
        }
    }

    #[test]
    fn namesake_passes_on_only_what_protects_records() {
        let defaults = TopicOverrides::stored(entries("retention.bytes=100"));
        for inherited in [
            "",
            "cleanup.policy=compact retention.ms=-1 delete.retention.ms=2d min.compaction.lag.ms=1",
            "retention.ms=8d retention.bytes=101 confluent.value.schema.validation=true",
        ] {
            let former = entries(&format!("{inherited} segment.ms=1 remote.storage.enable=true"));
            assert_eq!(inherited_settings(&defaults, &former), entries(inherited));
        }
        let shorter = entries("retention.ms=1h retention.bytes=99 delete.retention.ms=1");
        assert_eq!(inherited_settings(&defaults, &shorter), Entries::new());
    }

    #[test]
    fn only_settings_that_keep_less_are_restrictions() {
        let compact = "cleanup.policy=compact";
        let week = Age { ms: 604_800_000 };
        for (before, after, expected) in [
            ("", "retention.ms=7", Some(Age { ms: 7 })),
            ("", "retention.ms=8d", None),
            ("", "retention.ms=-1", None),
            ("retention.ms=-1", "", Some(week)),
            ("", "retention.bytes=1KiB", Some(Size { bytes: 1_024 })),
            ("retention.bytes=1KiB", "retention.bytes=1MiB", None),
            ("", compact, Some(Compaction)),
            (compact, "cleanup.policy=compact,delete", Some(week)),
            ("cleanup.policy=", "", Some(week)),
            (compact, "cleanup.policy=compact retention.ms=1", None),
            (compact, "cleanup.policy=compact delete.retention.ms=1", Some(EarlierCompaction)),
            ("", "delete.retention.ms=1", None),
            ("", "remote.storage.enable=true", None),
            ("remote.storage.enable=true", "remote.storage.enable=false", Some(NoTiering)),
        ] {
            let found = restrictions(&config(before), &config(after));
            assert_eq!(found, Vec::from_iter(expected), "from {before:?} to {after:?}");
        }
    }
}
