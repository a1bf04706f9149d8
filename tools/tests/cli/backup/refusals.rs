//! Damaged and interrupted backups, wrong folders, and runs that would lose something.

use std::fs;

use thalweg_harness::{Broker, copy_folder, run, thalweg};

use super::{Site, describe, files, values};

const RESTORE: &str = "backup restore backup --data-dir copy";

#[test]
fn damaged_segment_is_found_and_copied_again() {
    let site = Site::backed_up();
    let segment = &site.segments()[0];
    let intact = fs::read(segment).unwrap();
    let flipped = |at: usize| {
        let mut bytes = intact.clone();
        bytes[at] ^= 1;
        bytes
    };
    // The offset, the length, the leader epoch, the format, a record, and the file's size.
    let damaged = [7, 9, 15, 16, intact.len() - 2].map(flipped);
    for bytes in damaged.iter().map(Vec::as_slice).chain([&intact[1..], &[]]) {
        fs::write(segment, bytes).unwrap();
        site.run("backup verify backup").failed(1, &["events:0: ", ".log is damaged"]);
        site.run(RESTORE).failed(1, &["nothing was restored", ".log is damaged"]);
        assert_eq!(fs::read_dir(site.path("copy")).unwrap().count(), 0);
    }
    fs::remove_file(segment).unwrap();
    site.run("backup verify backup").failed(1, &["cannot read", "backup create"]);
    site.run("backup create backup").good();
    assert_eq!(values(&site.restored("copy"), "events"), "one\ntwo\n");
}

#[test]
fn damaged_manifest_is_refused_and_left_alone() {
    let site = Site::backed_up();
    let path = site.path("backup/manifest.json");
    let segments = site.segments();
    site.run("backup create backup").good();
    let intact = fs::read_to_string(&path).unwrap();
    for (text, cause) in [
        (intact.replace("\"log_end\": 2", "\"log_end\": 1"), "checksum does not match"),
        (intact.replace("\"format\": 1", "\"format\": 6"), "has format 6"),
        (intact[..100].to_owned(), "is damaged"),
        (String::new(), "is damaged"),
    ] {
        fs::write(&path, text).unwrap();
        for command in ["backup verify backup", "backup create backup", RESTORE] {
            site.run(command).failed(1, &["manifest.json", cause]);
        }
    }
    assert_eq!(site.segments(), segments);

    let saved_on_windows = format!("\u{feff}{}", intact.replace('\n', "\r\n"));
    fs::write(&path, &saved_on_windows).unwrap();
    site.run("backup verify backup").good();
    fs::write(
        &path,
        saved_on_windows.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>(),
    )
    .unwrap();
    site.run("backup verify backup").good();
}

#[test]
fn interrupted_run_leaves_the_former_backup() {
    let site = Site::backed_up();
    let manifest = site.path("backup/manifest.json");
    // Each run is taken back to the moment before its manifest was renamed.
    fs::remove_file(&manifest).unwrap();
    fs::write(site.path("backup/journal-000000"), "").unwrap();
    site.run(RESTORE).failed(1, &["was interrupted"]);
    site.run("backup create backup").good();
    let former = fs::read(&manifest).unwrap();
    site.produce("events", "three\n");
    site.run("backup create backup").good();
    fs::remove_file(&manifest).unwrap();
    for command in ["backup create backup", "backup verify backup"] {
        site.run(command).failed(1, &["has lost its manifest.json"]);
    }
    fs::write(&manifest, former).unwrap();
    fs::write(&site.segments()[1], "torn").unwrap();

    assert_eq!(values(&site.restored("former"), "events"), "one\ntwo\n");
    site.run("backup create backup").good();
    assert_eq!(values(&site.restored("copy"), "events"), "one\ntwo\nthree\n");
}

#[test]
fn interrupted_restore_starts_no_broker() {
    let site = Site::backed_up();
    site.run(RESTORE).good();
    // The metadata is written last.
    fs::remove_dir_all(site.path("copy/metadata")).unwrap();
    let mut serve = thalweg();
    serve.args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--data-dir"]);
    run(serve.arg(site.path("copy")), b"").failed(1, &["there is no metadata", "backup restore"]);
    site.run(RESTORE).failed(1, &["was interrupted, empty it"]);
}

#[test]
fn wrong_folders_and_topics_change_nothing() {
    let site = Site::backed_up();
    fs::create_dir(site.path("notes")).unwrap();
    fs::write(site.path("notes/manifest.json"), "mine").unwrap();
    let state = || (files(&site.path("backup")), files(&site.path("notes")), site.manifest());
    let before = state();
    for (line, cause) in [
        ("backup restore backup --data-dir notes", "notes is not empty"),
        ("backup restore backup --data-dir data", "data is not empty"),
        ("backup restore backup --data-dir backup", "is part of the backup"),
        ("backup restore backup --data-dir backup/run-000001/copy", "is part of the backup"),
        ("backup restore backup --data-dir notes/manifest.json", "cannot use"),
        ("backup restore data --data-dir copy", "has no manifest.json"),
        ("backup verify missing", "cannot read the folder missing"),
        ("backup create notes", "neither empty nor a backup"),
        ("backup create data", "neither empty nor a backup"),
        ("backup create backup --topic nope", "nope"),
    ] {
        site.run(line).failed(1, &[cause]);
    }
    site.run("backup create backup --topic a/b").failed(2, &["a-z"]);
    let other = Broker::start(&site.path("other"));
    site.run(&format!("backup create backup --prune --broker {}", other.address))
        .failed(1, &["is a backup of cluster"]);
    let lock = fs::File::open(site.path("backup/backup.lock")).unwrap();
    lock.lock().unwrap();
    for command in ["backup create backup", "backup verify backup"] {
        site.run(command).failed(1, &["another `thalweg backup`"]);
    }
    assert_eq!(state(), before);
    assert_eq!(values(&site.broker, "events"), "one\ntwo\n");
}

#[test]
fn json_adds_only_the_codes_to_a_refusal() {
    let site = Site::backed_up();
    site.run("topic create other").good();
    let for_people = site.run("backup create backup --topic other").failed(1, &["[missing-topic]"]);
    let for_programs = site.run("backup create backup --topic other --output json").failed(1, &[]);
    assert_eq!(for_programs.stdout, "");
    assert_eq!(for_programs.stderr, for_people.stderr + "{\"codes\":[\"missing-topic\"]}\n");
    let without_verdict = site.run("backup verify missing --output json").failed(1, &[]);
    assert_eq!(without_verdict.stderr, site.run("backup verify missing").stderr);
}

#[test]
fn deleted_topic_leaves_the_backup_only_with_prune() {
    let site = Site::backed_up();
    site.run("topic create other").good();
    site.run("consume events --group readers --count 1").good();
    site.run("backup create backup").good();
    site.run("backup create backup --topic other").failed(1, &["would lose 1 topic", "events"]);
    site.run("topic delete events --yes").good();
    let kept = ["keeps 1 topic", "events", "trash list", "--prune"];
    for options in ["", "--topic events --topic other"] {
        site.produce("other", "more\n");
        site.run(&format!("backup create backup {options}")).failed(1, &kept);
    }
    assert_eq!(site.manifest().get("earlier"), None);
    let copy = site.restored("copy");
    assert_eq!(values(&copy, "other"), "more\nmore\n");
    assert_eq!(copy.run(&["consume", "events", "--group", "readers"]).good().stdout, "two\n");
    site.run("topic delete other --yes").good();
    site.run("topic create events").good();
    let pruned = site.run("backup create backup --prune --topic events --output json").good();
    // The note about the earlier state follows the replacement of the manifest.
    let (before, _) = pruned.stderr.split_once("note: until").unwrap();
    assert!(before.contains("warning: this run gives up 2 topics"), "{pruned:?}");
    let pruned = pruned.json();
    assert_eq!((&pruned["topics"], site.segments().len()), (&1.into(), 3));
    site.run("backup create backup --topic events --drop-earlier").good();
    assert_eq!(site.segments().len(), 0);
}

#[test]
fn deleted_topic_stays_beside_its_namesake() {
    let site = Site::backed_up();
    site.run("consume events --group readers --count 1").good();
    site.run("backup create backup").good();
    let kept = format!(
        "events.deleted-{}",
        describe(&site.broker, "events")["topic_id"].as_str().unwrap()
    );
    site.run("topic delete events --yes").good();
    site.run("topic create events").good();
    site.produce("events", "newer\n");
    for _ in 0..2 {
        site.run("backup create backup").failed(1, &["keeps 1 topic", &kept]);
    }
    assert_eq!(site.manifest().get("earlier"), None);
    let copy = site.restored("copy");
    assert_eq!(values(&copy, "events"), "newer\n");
    assert_eq!(copy.run(&["consume", &kept, "--group", "readers"]).good().stdout, "two\n");
}

#[test]
fn topic_from_the_trash_continues_its_copy() {
    let site = Site::backed_up();
    site.run("topic delete events --yes").good();
    site.run("backup create backup").failed(1, &["keeps 1 topic"]);
    site.run("trash restore events").good();
    let updated = site.run("backup create backup --output json").good().json();
    assert_eq!((&updated["topics"], &updated["copied_bytes"]), (&1.into(), &0.into()));
}

#[test]
fn records_that_the_cluster_lost_stay_without_prune() {
    let mut site = Site::backed_up();
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("data"), &site.path("older"));
    site.broker = site.broker.restart();
    site.produce("events", "lost\n");
    site.run("backup create backup").good();
    assert_eq!(site.broker.stop(), 0);

    // The second start gives the older copy a leader epoch that the backup does not have.
    assert_eq!(Broker::start(&site.path("older")).stop(), 0);
    site.broker = Broker::start(&site.path("older"));
    site.run("backup create backup").failed(1, &["events:0", "the cluster has lost"]);
    site.produce("events", "three\nfour\n");
    site.run("backup create backup").failed(1, &["events:0", "the cluster has lost"]);
    assert_eq!(values(&site.restored("before"), "events"), "one\ntwo\nlost\n");
    site.run("backup create backup --prune").good();
    assert_eq!(values(&site.restored("after"), "events"), "one\ntwo\nthree\nfour\n");
}

#[test]
fn other_records_of_the_same_epoch_are_noticed() {
    let mut site = Site::backed_up();
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("data"), &site.path("older"));
    site.broker = site.broker.restart();
    site.produce("events", "lost\n");
    site.run("backup create backup").good();
    assert_eq!(site.broker.stop(), 0);

    site.broker = Broker::start(&site.path("older"));
    site.produce("events", "kept\n");
    site.run("backup create backup").failed(1, &["events:0", "the cluster has lost"]);
    site.run("backup create backup --prune").good();
    assert_eq!(values(&site.restored("copy"), "events"), "one\ntwo\nkept\n");
}

#[test]
fn cluster_with_lost_metadata_updates_no_backup() {
    let mut site = Site::backed_up();
    let before = site.manifest();
    assert_eq!(site.broker.stop(), 0);
    fs::write(site.path("data/metadata.lost"), "").unwrap();
    site.broker = site.broker.restart();
    for line in ["backup create backup", "backup create backup --prune"] {
        site.run(line).failed(1, &["has lost metadata", "new folder"]);
    }
    assert_eq!(site.manifest(), before);
    let created = site.run("backup create new").good();
    assert!(created.stderr.contains("outdated settings"), "{created:?}");
}

#[test]
fn equal_last_batch_hides_no_other_history() {
    let replay = |site: &Site| {
        site.produce("events --format json", r#"{"value":"same","timestamp":1700000000000}"#);
    };
    let mut site = Site::start();
    site.run("topic create events --config retention.ms=-1").good();
    site.produce("events", "one\n");
    assert_eq!(site.broker.stop(), 0);
    copy_folder(&site.path("data"), &site.path("older"));
    site.broker = site.broker.restart();
    site.produce("events", "lost\n");
    site.run("backup create two-files").good();
    replay(&site);
    let updates = ["backup create one-file", "backup create two-files"];
    for line in updates {
        site.run(line).good();
    }
    assert_eq!(site.broker.stop(), 0);

    site.broker = Broker::start(&site.path("older"));
    site.produce("events", "kept\n");
    replay(&site);
    for line in updates {
        site.run(line).failed(1, &["events:0", "the cluster has lost"]);
    }
}
