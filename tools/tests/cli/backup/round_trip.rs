//! A restored broker has what the original had at the last run.

use std::os::unix::fs::FileExt;

use serde_json::Value;
use thalweg_client::{Client, CommitOffset, Offset, PartitionIndex};
use thalweg_harness::{Broker, runtime};
use thalweg_protocol::batch::BatchReader;

use super::{Site, describe, files, records, values};
use crate::cli::command_line::EARTHQUAKES;

fn setting(topic: &Value, key: &str) -> Value {
    let configs = topic["configs"].as_array().unwrap();
    configs.iter().find(|it| it["key"] == key).unwrap()["value"].clone()
}

#[test]
#[ignore = "slow: runs real processes"]
fn restored_broker_has_records_settings_and_offsets() {
    let site = Site::start_set(&["topic_defaults.retention.ms=-1"]);
    site.run("topic create quakes -p 3 -c segment.bytes=256KiB").good();
    site.run("topic create empty").good();
    // Some batches are larger than one read from a file of the backup.
    site.run("topic create large -c max.message.bytes=4MiB").good();
    site.produce("large --batch-bytes 4MiB", &format!("{}\n", "x".repeat(3 << 20)).repeat(2));
    let quakes = std::fs::read_to_string(EARTHQUAKES).unwrap();
    site.produce("quakes --key-field id --batch-bytes 16KiB --compression zstd", &quakes);
    site.run("topic delete-records quakes --partition 1 --before 7").good();
    let admin =
        |broker: &Broker| Client::builder().bootstrap(&broker.address).build().unwrap().admin();
    let commit = CommitOffset::new("quakes", PartitionIndex::new(2), Offset::new(40));
    let commit = commit.metadata("a \"note\"\n");
    let runtime = runtime();
    let group = "readers/\u{e4}";
    let committed = runtime.block_on(async {
        admin(&site.broker).commit_group_offsets(group, [commit]).await.unwrap();
        admin(&site.broker).group_offsets(group).await.unwrap()
    });

    let created = site.run("backup create backup --output json").good().json();
    assert_eq!((&created["partitions"], &created["groups"]), (&5.into(), &1.into()));
    site.run("backup verify backup").good();
    let mut copy = site.restored("copy");
    for _ in 0..2 {
        for topic in ["quakes", "empty", "large"] {
            assert!(records(&copy, topic) == records(&site.broker, topic), "{topic} differs");
        }
        let restored = runtime.block_on(async { admin(&copy).group_offsets(group).await });
        assert_eq!(restored.unwrap(), committed);
        copy.kill();
        copy = copy.restart();
    }
    let [ours, theirs] = [&copy, &site.broker].map(|it| describe(it, "quakes"));
    for key in ["segment.bytes", "retention.ms", "min.insync.replicas"] {
        assert_eq!(setting(&ours, key), setting(&theirs, key), "{key}");
    }
    assert_eq!(ours["partitions"][1]["log_start"], 7);
    assert!(!copy.log().contains("ERROR"), "{}", copy.log());
    assert_eq!(copy.stop(), 0);
    site.run("log verify copy").good();
}

#[test]
fn new_cluster_has_higher_producer_ids_and_epochs() {
    let site = Site::backed_up();
    let mut copy = site.restored("copy");
    copy.run_with(&["produce", "events"], b"three\n").good();
    assert_eq!(values(&copy, "events"), "one\ntwo\nthree\n");
    let status = copy.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_ne!(status["cluster"], site.manifest()["backup"]["cluster"]);

    assert_eq!(copy.stop(), 0);
    let segment = files(&site.path("copy"))
        .into_iter()
        .find(|it| it.ends_with(FIRST_SEGMENT) && !it.to_str().unwrap().contains("/metadata/"));
    let batches = BatchReader::new(std::fs::read(segment.unwrap()).unwrap().into());
    let headers: Vec<_> = batches.map(|it| it.unwrap().header).collect();
    let [.., restored, new] = headers[..] else { panic!("{headers:?}") };
    assert!(restored.is_idempotent() && new.producer > restored.producer, "{headers:?}");
    assert!(new.leader_epoch > restored.leader_epoch, "{headers:?}");
}

const FIRST_SEGMENT: &str = "00000000000000000000.log";

#[test]
fn later_run_adds_new_records_and_drops_deleted_ones() {
    let mut site = Site::backed_up();
    let first = site.segments();
    let copied = |site: &Site| {
        site.run("backup create backup --output json").good().json()["copied_bytes"].clone()
    };
    assert_eq!(copied(&site), 0);
    // A new leader epoch continues the log.
    assert_eq!(site.broker.stop(), 0);
    site.broker = site.broker.restart();
    site.produce("events", "three\n");
    let bytes = copied(&site);
    let second = site.segments();
    assert_eq!((&second[..1], second.len()), (&first[..], 2));
    assert_eq!(bytes, second[1].metadata().unwrap().len());
    assert_eq!(records(&site.restored("copy"), "events"), records(&site.broker, "events"));

    site.run("topic delete-records events --before 2").good();
    assert_eq!((copied(&site), site.segments()), (0.into(), second.clone()));
    site.run("backup create backup --drop-earlier").good();
    assert_eq!(site.segments(), &second[1..]);

    site.produce("events", "four\n");
    site.run("topic delete-records events --before 4").good();
    let warning = site.run("backup create backup").good().stderr;
    assert!(warning.contains("events:0: offsets 3 to 3 were deleted"), "{warning}");
    let copy = site.restored("emptied");
    copy.run_with(&["produce", "events"], b"five\n").good();
    assert_eq!(copy.run(&["consume", "events", "--format", "%o %v"]).good().stdout, "4 five\n");
}

#[test]
#[ignore = "slow: runs real processes"]
fn small_files_are_merged_unless_one_is_damaged() {
    let site = Site::backed_up();
    let update = |runs| {
        for _ in 0..runs {
            site.produce("events", "more\n");
            site.run("backup create backup").good();
        }
    };
    update(7);
    assert_eq!(site.segments().len(), 8);
    update(1);
    assert_eq!(site.segments().len(), 2);
    assert_eq!(records(&site.restored("merged"), "events"), records(&site.broker, "events"));

    update(7);
    let last = std::fs::OpenOptions::new().write(true).open(site.segments().last().unwrap());
    last.unwrap().write_all_at(b"damaged", 30).unwrap();
    let warning = site.run("backup create backup").good().stderr;
    assert!(warning.contains("events:0: a file of the backup is missing or damaged"), "{warning}");
    assert_eq!(records(&site.restored("repaired"), "events"), records(&site.broker, "events"));
}

#[test]
fn restored_cluster_has_the_settings_of_the_cluster() {
    let site = Site::start();
    site.run(
        "cluster set balance=off heal_after_ms=90s replica_catch_up_bytes_per_second_max=1000001",
    )
    .good();
    // No rule refuses a restore.
    site.run("topic create events").good();
    site.run("cluster set share_disks=false replicas.min.*=3 space_limit.events=30%").good();
    site.run("backup create backup").good();
    let warning = site.run("backup restore backup --data-dir copy").good().stderr;
    assert!(warning.contains("balance=off"), "{warning}");
    let settings = |it: &Broker| it.run(&["cluster", "set", "--output", "json"]).good().json();
    assert_eq!(settings(&Broker::start(&site.path("copy"))), settings(&site.broker));
}

#[test]
fn restored_topic_follows_the_defaults_of_the_cluster() {
    let site = Site::start();
    site.run("topic create events").good();
    site.run("cluster set topic_defaults.retention.ms=-1 topic_defaults.min.insync.replicas=2")
        .good();
    site.run("backup create backup").good();
    let settings = |broker: &Broker| {
        broker.run(&["topic", "describe", "events", "--output", "json"]).good().json()["configs"]
            .clone()
    };
    let restored = settings(&site.restored("copy"));
    assert_eq!(restored, settings(&site.broker));
    let sources = restored.as_array().unwrap().iter().map(|setting| &setting["source"]);
    assert_eq!(sources.filter(|source| *source == "cluster").count(), 2);
}

#[test]
#[ignore = "slow: runs real processes"]
fn key_stays_deleted_after_its_tombstone_has_expired() {
    // The topic is compacted during the first and the second run, or only between them.
    for policy in ["compact", "delete"] {
        let site = Site::start();
        let set_policy =
            |to: &str| site.run(&format!("topic alter keys -c cleanup.policy={to} --yes")).good();
        site.run(&format!("topic create keys -c cleanup.policy={policy} -c delete.retention.ms=0"))
            .good();
        site.produce("keys --key gone", "old\n");
        site.run("backup create backup").good();
        set_policy("compact");
        site.produce("keys --format key", "gone\n");
        site.produce("keys --key kept", "new\n");
        thalweg_harness::until_blocking("the tombstone is removed", || {
            site.run("topic compact keys");
            records(&site.broker, "keys").len() == 1
        });
        set_policy(policy);
        site.run("backup create backup").good();
        assert_eq!(records(&site.restored("copy"), "keys"), records(&site.broker, "keys"));
    }
}

/// Changes a byte of the record that contains the word `damaged`.
fn with_damage(mut site: Site) -> Site {
    assert_eq!(site.broker.stop(), 0);
    for path in files(&site.path("data")).iter().filter(|it| it.ends_with(FIRST_SEGMENT)) {
        if let Some(at) = std::fs::read(path).unwrap().windows(7).position(|it| it == b"damaged") {
            let file = std::fs::OpenOptions::new().write(true).open(path).unwrap();
            file.write_all_at(b"#", at as u64).unwrap();
        }
    }
    site.broker = site.broker.restart();
    site
}

#[test]
#[ignore = "slow: starts three brokers"]
fn lost_schemas_are_only_a_warning_after_a_restore() {
    let site = Site::start();
    for name in ["damaged", "intact"] {
        let schema = format!(r#"{{"type":"record","name":"{name}","fields":[]}}"#);
        std::fs::write(site.path("schema.avsc"), schema).unwrap();
        site.run(&format!("schema add {name}-value schema.avsc")).good();
    }
    let site = with_damage(site);
    site.run("backup create backup --skip-damaged").good();
    let copy = site.restored("copy");
    thalweg_harness::until_blocking("the check passes with a warning", || {
        let check = copy.run(&["cluster", "check", "--output", "json"]);
        let warns = check.stdout.contains("lost records of the schema registry");
        (check.code == 0 && warns).then_some(()).ok_or(check)
    });
}

#[test]
fn damaged_records_of_the_cluster_are_skipped_on_request() {
    let mut site = Site::start();
    site.run("topic create events").good();
    for line in ["one\n", "damaged\n", "three\n"] {
        site.produce("events", line);
    }
    site = with_damage(site);

    site.run("backup create backup").failed(1, &["events:0: offsets 1 to 1", "--skip-damaged"]);
    assert!(site.segments().is_empty());
    site.run("backup create backup --skip-damaged").good();
    for line in
        ["backup create backup", "backup verify backup", "backup restore backup --data-dir warned"]
    {
        let ran = site.run(line).good();
        assert!(ran.stderr.contains("events:0: the backup lacks offsets 1 to 1"), "{ran:?}");
    }
    let copy = site.restored("copy");
    // The start finds the loss before any read does.
    let check = copy.run(&["cluster", "check"]).stdout;
    assert!(check.contains("events:0 has lost records that end before offset 2"), "{check}");
    assert_eq!(copy.run(&["consume", "events"]).failed(1, &["damaged"]).stdout, "one\n");
    assert_eq!(copy.run(&["consume", "events", "--from", "2"]).good().stdout, "three\n");
    thalweg_harness::until_blocking("the description names the damage", || {
        copy.run(&["topic", "describe", "events"]).good().stderr.contains("damaged records")
    });
}

#[test]
fn skipped_damage_replaces_no_intact_copy() {
    let site = Site::start();
    site.run("topic create keys -c cleanup.policy=compact").good();
    for (key, line) in [("a", "one\n"), ("b", "damaged\n"), ("c", "three\n")] {
        site.produce(&format!("keys --key {key}"), line);
    }
    site.run("backup create backup").good();
    let before = site.manifest();
    let site = with_damage(site);
    site.run("backup create backup --skip-damaged").failed(1, &["last intact copy", "--prune"]);
    assert_eq!(site.manifest(), before);
    site.run("backup create backup --skip-damaged --prune").good();
    // The backup has nothing more to lose.
    site.run("backup create backup --skip-damaged").good();
}

#[test]
fn copy_after_an_erasure_replaces_no_intact_copy() {
    let site = Site::start();
    site.run("topic create events -p 1").good();
    for line in ["one\n", "damaged\n", "three\n"] {
        site.produce("events", line);
    }
    site.run("backup create backup").good();
    let before = site.manifest();
    site.run("erase events 0/0 --yes --accept large-share").good();
    let site = with_damage(site);
    site.run("backup create backup --skip-damaged --drop-earlier")
        .failed(1, &["last intact copy", "--prune"]);
    assert_eq!(site.manifest(), before);
}

#[test]
fn scrub_names_the_batches_that_have_no_witness() {
    let mut site = Site::backed_up();
    assert_eq!(site.broker.stop(), 0);
    assert!(!site.broker.log().contains("the scrub checks only"), "{}", site.broker.log());
    for file in files(&site.path("data")) {
        if file.extension().is_some_and(|it| it == "checksums") {
            std::fs::remove_file(file).unwrap();
        }
    }
    let broker = Broker::start_set(&site.path("data"), &["storage.scrub_interval_ms=1s"], &[]);
    broker.log_until("the scrub checks only the batches' own checksums");
}
