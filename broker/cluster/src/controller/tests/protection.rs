//! Protected topics: each refusal, and a random search for a request that makes them keep less.

use fastrand::Rng;
use thalweg_config::{DELETION_PROTECTION, Defaults, TopicConfig};
use thalweg_harness::assert_caught_by_any;
use thalweg_protocol::ErrorCode;
use thalweg_safeguards::defects::Defect;

use super::mirrors::MIRROR;
use super::topics::{alter, change, delete};
use super::*;
use crate::controller::{TopicChange, TopicSettings};

const PROTECTED: [(&str, &str); 4] = [
    (DELETION_PROTECTION, "true"),
    ("cleanup.policy", "delete"),
    ("retention.bytes", "-1"),
    ("retention.ms", "1000"),
];

/// A change in the form `key=value key`. A key without a value is reset.
fn edit(text: &str) -> TopicChange {
    let words = text.split_whitespace();
    let configs = words.map(|word| match word.split_once('=') {
        Some((key, value)) => (key, Some(value)),
        None => (word, None),
    });
    change(None, &configs.collect::<Vec<_>>())
}

fn code_of(cluster: &mut ControllerCluster, change: TopicChange) -> Option<ErrorCode> {
    alter(cluster, change).err().map(|refusal| refusal.code())
}

fn code_of_deletion(cluster: &mut ControllerCluster) -> Option<ErrorCode> {
    delete(cluster, "t").remove(0).err().map(|refusal| refusal.code())
}

#[test]
fn protected_topic_refuses_only_changes_that_keep_less() {
    let refused = Some(ErrorCode::TopicProtected);
    for (text, expected) in [
        ("retention.ms=999", refused),
        ("retention.bytes=1GiB", refused),
        ("cleanup.policy=compact", refused),
        ("deletion.protection=false retention.ms=999", refused),
        // The default is longer today, but may be shorter tomorrow.
        ("retention.ms", Some(ErrorCode::InvalidConfig)),
        ("retention.ms=1001", None),
        ("cleanup.policy=", None),
        ("segment.ms=5 trash.ms=0", None),
    ] {
        let mut cluster = ControllerCluster::with_partition(&PROTECTED);
        assert_eq!(code_of(&mut cluster, edit(text)), expected, "{text}");
    }
}

#[test]
fn protected_topic_stays_tiered() {
    let mut cluster = ControllerCluster::with_partition(&PROTECTED);
    cluster.rules.has_store = true;
    alter(&mut cluster, edit("remote.storage.enable=true")).unwrap();
    let off = edit("remote.storage.enable=false remote.log.delete.on.disable=true");
    assert_eq!(code_of(&mut cluster, off), Some(ErrorCode::TopicProtected));
}

#[test]
fn topic_is_deleted_only_after_its_protection_is_lifted() {
    let mut cluster = ControllerCluster::with_partition(&PROTECTED);
    let reset = alter(&mut cluster, edit(DELETION_PROTECTION)).unwrap_err();
    for refusal in [reset, delete(&mut cluster, "t").remove(0).unwrap_err()] {
        let refusal = refusal.to_string();
        assert!(refusal.contains("topic alter t --config deletion.protection=false"), "{refusal}");
    }
    alter(&mut cluster, edit("deletion.protection=false")).unwrap();
    alter(&mut cluster, edit(DELETION_PROTECTION)).unwrap();
    assert_eq!(code_of_deletion(&mut cluster), None);
}

#[test]
fn replacement_of_all_settings_keeps_the_validation() {
    let validated = [
        ("redpanda.value.schema.id.validation", "true"),
        ("redpanda.value.subject.name.strategy", "RecordNameStrategy"),
        ("schema.validation.action", "count"),
    ];
    let mut cluster = ControllerCluster::with_partition(&validated);
    let before = in_force(&cluster).unwrap().validation;
    let mut replace = |text| {
        alter(&mut cluster, TopicChange { replaces_configs: true, ..edit(text) }).unwrap();
        in_force(&cluster).unwrap().validation
    };
    assert!(before.is_some());
    assert_eq!(replace("retention.ms=5000"), before);
    assert_eq!(replace("confluent.value.schema.validation=true"), before);
    assert_eq!(replace("redpanda.value.schema.id.validation=false"), None);
    assert_ne!(replace("confluent.value.schema.validation=true"), before, "nothing else is left");
}

#[test]
fn refusal_names_the_missing_settings_with_their_values() {
    let mut cluster = ControllerCluster::with_partition(&[("cleanup.policy", "compact")]);
    cluster.set_default("topic_defaults.retention.ms", Some("77")).unwrap();
    let refusal = alter(&mut cluster, edit("deletion.protection=true")).unwrap_err().to_string();
    let missing = "also set delete.retention.ms=86400000, min.compaction.lag.ms=0, \
                   retention.bytes=-1, retention.ms=77,";
    assert!(refusal.contains(missing), "{refusal}");
    assert_eq!(ControllerCluster::of(1).try_create(&PROTECTED[..3]), Err(ErrorCode::InvalidConfig));
}

#[test]
fn protection_of_a_mirror_begins_with_its_promotion() {
    let mut cluster = ControllerCluster::with_partition(&[MIRROR[0], MIRROR[1], PROTECTED[0]]);
    alter(&mut cluster, edit("retention.bytes=5000")).unwrap();
    cluster.set_default("topic_defaults.retention.ms", Some("77")).unwrap();
    cluster.promote("t").unwrap();
    cluster.set_default("topic_defaults.retention.ms", Some("7")).unwrap();
    assert_eq!(in_force(&cluster).unwrap().retention_ms, 77);
    assert_eq!(code_of_deletion(&mut cluster), Some(ErrorCode::TopicProtected));
}

/// The settings that the brokers apply; `None` if the topic is deleted.
fn in_force(cluster: &ControllerCluster) -> Option<TopicConfig> {
    let defaults = cluster.image.settings().applied_defaults(&Defaults::default());
    Some(TopicSettings::sources(cluster.image.topic_named("t")?, &defaults).resolve())
}

/// The settings that decide which records a topic keeps, with the values that the search tries.
const CHOICES: [(&str, &[&str]); 5] = [
    ("cleanup.policy", &["delete", "compact", "compact,delete", ""]),
    ("delete.retention.ms", &["10", "20", "30"]),
    ("min.compaction.lag.ms", &["10", "20", "30"]),
    ("retention.bytes", &["10", "20", "30", "-1"]),
    ("retention.ms", &["10", "20", "30", "-1"]),
];

/// For each sample record, whether a topic with these settings keeps it. This repeats the rules of
/// the log, and shares no code with the refusal.
fn kept_records(config: Option<&TopicConfig>) -> Vec<bool> {
    let keeps = |measure: i64| {
        let Some(config) = config else { return [false; 4] };
        let policy = config.cleanup_policy;
        let is_within = |limit: i64| !policy.deletes() || limit < 0 || measure <= limit;
        let is_spared = |time_ms: i64| !policy.compacts() || measure <= time_ms;
        [
            is_within(config.retention_ms),
            is_within(config.retention_bytes),
            is_spared(config.min_compaction_lag_ms),
            is_spared(config.delete_retention_ms),
        ]
    };
    [5, 15, 25, 35, i64::MAX].into_iter().flat_map(keeps).collect()
}

fn random_setting(rng: &mut Rng) -> (&'static str, &'static str) {
    let (key, values) = rng.choice(CHOICES).unwrap();
    (key, values[rng.usize(..values.len())])
}

/// Returns the change, and the protection that it asks for, if it names that setting.
fn random_change(rng: &mut Rng) -> (TopicChange, Option<bool>) {
    let is_broad = rng.bool();
    let mut configs = Vec::new();
    for (key, values) in CHOICES {
        if rng.u8(..10) < if is_broad { 9 } else { 2 } {
            let value = values[rng.usize(..values.len())];
            configs.push((key, (rng.u8(..10) > 0).then_some(value)));
        }
    }
    let protection = (rng.u8(..3) == 0).then(|| rng.u8(..4) > 0);
    let text = |is_on: bool| if is_on { "true" } else { "false" };
    configs.extend(protection.map(|is_on| (DELETION_PROTECTION, Some(text(is_on)))));
    if protection.is_none() && rng.u8(..5) == 0 {
        configs.push((DELETION_PROTECTION, None));
    }
    let replaces_configs = is_broad && rng.bool();
    (TopicChange { replaces_configs, ..change(None, &configs) }, protection)
}

/// Sends random requests that concern the topic `t`. Returns the number of those that were sent
/// while it was protected.
fn search(seed: u64) -> usize {
    let mut rng = Rng::with_seed(seed);
    let mut cluster = ControllerCluster::with_partition(&[]);
    let mut is_protected = false;
    let mut protected_steps = 0;
    for step in 0..150 {
        let was_protected = is_protected;
        let before = in_force(&cluster);
        let (key, value) = random_setting(&mut rng);
        let default = Defaults::name_of(key);
        match rng.u8(..10) {
            0 => cluster.set_default(&default, rng.bool().then_some(value)).unwrap(),
            1 => cluster.report_defaults(rng.i32(1..=3), &[(default.as_str(), value)]).unwrap(),
            2 if is_protected => drop(delete(&mut cluster, "t")),
            _ => {
                let (change, protection) = random_change(&mut rng);
                if alter(&mut cluster, change).is_ok() {
                    is_protected = protection.unwrap_or(is_protected);
                }
            }
        }
        let after = in_force(&cluster);
        let mut records =
            kept_records(before.as_ref()).into_iter().zip(kept_records(after.as_ref()));
        let keeps_less = records.any(|(was_kept, is_kept)| was_kept && !is_kept);
        assert!(
            !(was_protected && keeps_less),
            "a protected topic keeps less: seed {seed}, step {step}, from {before:?} to {after:?}"
        );
        protected_steps += usize::from(was_protected);
    }
    protected_steps
}

#[test]
fn no_request_makes_a_protected_topic_keep_less() {
    let protected_steps: usize = (0..12).map(search).sum();
    assert!(protected_steps > 300, "vacuous: {protected_steps} requests met a protected topic");
}

#[test]
fn search_finds_the_defects_of_the_protection() {
    let broken = "a protected topic keeps less";
    let defects = [(Defect::AlterDropsProtection, broken), (Defect::ProtectWithDefaults, broken)];
    assert_caught_by_any(&defects, 0..200, |seed, _| Ok::<_, String>(search(seed)));
}
