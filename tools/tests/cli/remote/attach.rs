//! `remote attach`, with two clusters that share a store.

use std::process::{Command, Stdio};

use rustix::fs::{Mode, OFlags};
use serde_json::json;
use thalweg_client::Verdict;
use thalweg_harness::{Broker, copy_folder, thalweg, until_blocking};
use thalweg_launcher::process::Process;

use super::{CREATE, Site, await_status, check_fields, children, json, produce, run, store};
use crate::cli::access::Secured;
use crate::cli::groups::worker::Worker;

/// Starts a new cluster from a data folder.
fn recover(site: &Site, name: &str) -> Broker {
    let words = ["cluster", "recover", "--new-cluster", "--yes", "--data-dir"];
    thalweg_harness::run(thalweg().args(words).arg(site.path(name)), b"").good();
    site.broker(name)
}

/// A broker may still open its logs, and then names wider ranges.
fn await_refusal(broker: &Broker, texts: &[&str]) {
    until_blocking("the refusal names the losses", || {
        let ran = run(broker, "remote attach --take-over --dry-run");
        texts.iter().all(|text| ran.stderr.contains(text)).then_some(()).ok_or(ran)
    });
    // The search for damaged blocks gets only a part of the timeout.
    run(broker, "remote attach --take-over --yes --timeout 1min").failed(1, texts);
}

fn delete_before(broker: &Broker, offset: i64) {
    run(broker, &format!("topic delete-records history --before {offset} --yes")).good();
    until_blocking("the records leave the disk", || {
        json(broker, "topic describe history")["partitions"][0]["local_start"] == offset
    });
}

#[test]
fn attach_keeps_the_last_copy_of_a_record() {
    let site = Site::new();
    let mut original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    store(&original, "two");
    assert_eq!(original.stop(), 0);
    copy_folder(&site.path("original"), &site.path("older"));
    let mut original = site.broker("original");
    store(&original, "three");
    original.kill();

    let older = recover(&site, "older");
    let first = site.objects().remove(0);
    let refusal = ["last copy", "history:0 from offset 0 to 0"];
    let mut damaged = std::fs::read(&first).unwrap();
    damaged[30] ^= 1;
    std::fs::write(&first, damaged).unwrap();
    await_refusal(&older, &refusal);
    std::fs::write(&first, b"").unwrap();
    await_refusal(&older, &refusal);
    std::fs::remove_file(&first).unwrap();
    await_refusal(&older, &refusal);
}

#[test]
fn take_over_abandons_objects_only_if_that_is_accepted() {
    let site = Site::new();
    let mut original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    let catalogs = || children(&site.path("store/catalog"));
    let older = catalogs().into_iter().max().unwrap();
    store(&original, "two");
    original.kill();
    let before = catalogs();

    let next = site.broker("next");
    let name = older.file_name().unwrap().display();
    let take_over = format!("remote attach --take-over --yes --timeout 1min --catalog {name}");
    run(&next, &format!("{take_over} --discard-local"))
        .failed(1, &["history:0 from offset 1 to 1", "add --accept abandoned"]);
    assert_eq!((json(&next, "topic list"), catalogs()), (json!([]), before));
    run(&next, &format!("{take_over} --accept abandoned")).good();
    assert_eq!(run(&next, "consume history --timeout 1min").good().stdout, "one\n");
}

#[test]
fn open_cluster_attaches_a_protected_store_only_if_accepted() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let settings = [&url, "tiering.upload_delay_ms=0", "tiering.interval_ms=50ms"];
    let secure = ["tls.mode=required", "access.mode=enforce"];
    let settings: Vec<_> = settings.into_iter().chain(secure).map(str::to_owned).collect();
    let original = Secured::start_with(&settings);
    original.run(CREATE).good();
    original.add("billing", "--read history");
    original.run("produce history").good();
    until_blocking("the catalog lists the record", || {
        let described = original.run("topic describe history --output json").good().json();
        described["partitions"][0]["saved_end"] == 1
    });

    Secured::start_with(&settings).run("remote attach --yes --timeout 1min").good();
    let open = site.broker("open");
    let attach = "remote attach --yes --timeout 1min";
    run(&open, &format!("{attach} --discard-local")).failed(1, &["add --accept target-open"]);
    assert_eq!(json(&open, "topic list"), json!([]));
    run(&open, &format!("{attach} --accept target-open")).good();
    assert_eq!(run(&open, "consume history --timeout 1min").good().stdout, "hello\n");
}

#[test]
fn attach_names_the_topics_that_stay_in_the_trash() {
    let site = Site::new();
    let original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    let drill = site.broker("drill");
    let first = run(&drill, "remote attach --yes --timeout 1min").good();
    assert!(!first.stderr.contains("stay in the trash"), "{first:?}");
    run(&drill, "topic delete history --yes --timeout 1min").good();
    let second = run(&drill, "remote attach --discard-local --yes --timeout 1min").good();
    assert!(
        second.stderr.contains("no longer expire there: history [trashed-topics]."),
        "{second:?}"
    );
    assert_eq!(json(&drill, "trash list")[0]["expires_at"], json!(null));
}

#[test]
fn attach_names_kept_records_and_moves_groups_back() {
    let site = Site::new();
    let original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    produce(&drill, "only in the drill");
    run(&drill, "group reset careful --topic history --to-offset 1 --execute").good();
    run(&drill, "group reset ahead --topic history --to-offset 2 --execute").good();
    run(&drill, "queue create jobs --topic history --from latest").good();
    let quiet = run(&drill, "remote attach --take-over --dry-run").good().stderr;
    assert!(quiet.contains("uploads them: in history:0 from offset 1 [kept]."), "{quiet}");
    assert!(!quiet.contains("group reset"), "{quiet}");

    store(&original, "two");
    let moved = "offset: ahead in history:0 from 2 to 1, jobs in history:0 from 2 to 1.";
    for option in ["--dry-run", "--yes"] {
        let busy = run(&drill, &format!("remote attach --discard-local {option}")).good();
        assert!(busy.stdout.contains(moved), "{busy:?}");
        assert!(!busy.stderr.contains("uploads them"), "{busy:?}");
    }
    assert_eq!(run(&drill, "consume history --group ahead --timeout 1min").good().stdout, "two\n");
}

#[test]
fn attach_names_settings_and_revives_no_consent() {
    let site = Site::new();
    let original = site.broker("original");
    run(&original, &format!("{CREATE} --config remote.log.delete.on.disable=true")).good();
    store(&original, "one");
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    run(&drill, "topic alter history --reset remote.log.delete.on.disable").good();
    run(&drill, "topic alter history --config remote.log.copy.disable=true").good();
    run(&drill, "topic alter history --partitions 3").good();
    for option in ["--dry-run", "--yes"] {
        let text = run(&drill, &format!("remote attach --discard-local {option}")).good().stderr;
        assert!(text.contains("copy.disable: history from true to false"), "{text}");
        assert!(text.contains("history has 3 instead of 1"), "{text}");
        assert_eq!(text.matches("the catalog changes").count(), 1, "{text}");
        assert!(text.contains("history has remote.log.delete.on.disable=false"), "{text}");
    }
    run(&drill, "topic alter history --config remote.storage.enable=false --yes")
        .failed(1, &["confirm that with"]);
}

#[test]
fn active_group_refuses_the_attach_and_idle_groups_move() {
    let site = Site::new();
    let original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    produce(&drill, "drill");
    store(&original, "two");
    run(&drill, "group reset ahead --topic history --to-offset 2 --execute").good();
    let mut follow = drill.command(&["consume", "history", "--group", "busy", "--follow"]);
    let _member = Process::spawn(follow.stdout(Stdio::null()).stderr(Stdio::null())).unwrap();
    let dry_run = "remote attach --discard-local --dry-run";
    let remedy = "group reset busy --topic history:0 --to-offset 1 --execute";
    until_blocking("the member reads", || run(&drill, dry_run).stderr.contains(remedy));

    run(&drill, "remote attach --discard-local --yes")
        .failed(1, &[remedy, "--accept active-group"]);
    assert_eq!(json(&drill, "group describe ahead")["partitions"][0]["committed"], 2);
    let accepting = "remote attach --accept replaced,skipping-consumers --accept active-group";
    run(&drill, accepting).failed(2, &[remedy, "it has active members"]);
    assert_eq!(run(&drill, "consume history").good().stdout, "one\ndrill\n");
    let attached = run(&drill, &format!("{accepting} --yes")).good();
    assert!(attached.stderr.contains(remedy), "{attached:?}");
    assert!(attached.stdout.contains("offset: ahead in history:0 from 2 to 1."), "{attached:?}");
}

#[test]
fn gap_after_the_catalog_is_announced_and_fails_verify() {
    let site = Site::new();
    let mut original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    original.kill();
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    produce(&drill, "deleted");
    produce(&drill, "kept");
    delete_before(&drill, 2);
    await_refusal(&drill, &["reads will fail", "history:0 from offset 1 to 1", "a new cluster"]);
    let text = run(&drill, "remote attach --take-over --discard-local --yes").good().stderr;
    assert!(text.contains("reads will fail"), "{text}");
    assert!(text.contains("uploads them: in history:0 from offset 2 [kept]."), "{text}");
    until_blocking("the lost range is a finding", || {
        let ran = run(&drill, "remote verify");
        (ran.code == 1 && ran.stdout.contains("cannot be repaired")).then_some(()).ok_or(ran)
    });
}

/// Returns a cluster that has stored offset 0, and a drill with its own record at offset 1.
fn start_used_drill(site: &Site) -> (Broker, Broker) {
    let original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    let drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    produce(&drill, "drill");
    (original, drill)
}

#[test]
#[ignore = "slow: runs four brokers"]
fn backups_around_an_attach_skip_no_replaced_job() {
    let site = Site::new();
    let (original, drill) = start_used_drill(&site);
    let worker = Worker::create(&drill, "jobs", "history", &[]);
    for receipt in worker.take(&["one", "drill"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    // This queue finishes the job that will be replaced, but not the job before it.
    let delayed = Worker::create(&drill, "delayed", "history", &[]);
    let receipts = delayed.take(&["one", "drill"]);
    delayed.postpone(&receipts[0]);
    delayed.decide(&receipts[1], Verdict::Accept);
    let clone_drill = |name: &str, options: &[&str]| {
        let backup = site.path(&format!("backup-{name}"));
        run(&drill, &format!("backup create {}", backup.display())).good();
        let mut restore = thalweg();
        restore.args(["backup", "restore"]).arg(backup).arg("--data-dir").arg(site.path(name));
        thalweg_harness::run(restore.args(options), b"").good();
        site.broker(name)
    };
    // The log keeps its length, so only the epochs show the replacement.
    store(&original, "two");
    let before = clone_drill("before", &[]);
    let check = run(&before, "cluster check").failed(1, &[]).stdout;
    assert!(check.contains("they wait for `thalweg remote attach`"), "{check}");
    // The topic without a leader does not hold up a backup of the queue's other topic.
    run(&before, "queue alter jobs --topic plain --create-topics").good();
    run(&before, &format!("backup create {} --topic plain", site.path("plain").display())).good();
    until_blocking("the restored queue would go back", || {
        let ran = run(&before, "remote attach --discard-local --dry-run");
        ran.stdout.contains("jobs in history:0 from 2 to 1").then_some(()).ok_or(ran)
    });
    run(&before, "remote attach --discard-local --yes").good();
    Worker::of(&before, "delayed").take(&["two"]);

    run(&drill, "remote attach --discard-local --yes").good();
    let after = clone_drill("after", &["--without-tiering"]);
    assert_eq!(json(&drill, "group describe jobs")["lag_records"], 1);
    Worker::of(&after, "jobs").take(&["two"]);
}

#[test]
fn backup_fails_if_an_attach_replaces_its_jobs() {
    let site = Site::new();
    let (original, drill) = start_used_drill(&site);
    let worker = Worker::create(&drill, "jobs", "history", &[]);
    for receipt in worker.take(&["one", "drill"]) {
        worker.decide(&receipt, Verdict::Accept);
    }
    store(&original, "two");

    // A run reads its journal between the queues and the records. A named pipe holds it there.
    let backup = site.path("backup");
    let journal = backup.join("journal-000000");
    std::fs::create_dir(&backup).unwrap();
    std::fs::write(backup.join("backup.lock"), "").unwrap();
    thalweg_harness::run(Command::new("mkfifo").arg(&journal), b"").good();
    let words = ["backup", "create", backup.to_str().unwrap()];
    let mut create = drill.command(&words);
    let creating = std::thread::spawn(move || thalweg_harness::run(&mut create, b""));
    let pipe = until_blocking("the run reads its journal", || {
        let flags = OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
        rustix::fs::open(&journal, flags, Mode::empty())
    });

    run(&drill, "remote attach --discard-local --yes").good();
    until_blocking("the job is replaced", || run(&drill, "consume history").stdout == "one\ntwo\n");
    drop(pipe);
    creating.join().unwrap().failed(1, &["history:0: the log was replaced during the run"]);
    assert!(!backup.join("manifest.json").exists());
    drill.run(&words).good();
}

#[test]
fn drill_gets_the_records_of_a_new_owner() {
    let site = Site::new();
    let (_original, drill) = start_used_drill(&site);
    let owner = site.broker("owner");
    run(&owner, "remote attach --take-over --yes").good();
    store(&owner, "two");
    run(&drill, "remote attach --discard-local --yes").good();
    assert_eq!(run(&drill, "consume history --timeout 1min").good().stdout, "one\ntwo\n");
}

#[test]
fn other_records_in_the_same_epoch_are_refused() {
    let site = Site::new();
    let (_original, drill) = start_used_drill(&site);
    let other = site.broker("other");
    run(&other, "remote attach --yes").good();
    produce(&other, "two");
    run(&other, "remote attach --take-over --yes").good();
    let refusal = ["same leader epoch", "history:0 from offset 1 to 1"];
    await_refusal(&drill, &refusal);
    run(&drill, "remote attach --discard-local --yes").failed(1, &refusal);
    delete_before(&drill, 2);
    run(&drill, "remote attach --discard-local --yes").good();
    assert_eq!(run(&drill, "consume history --timeout 1min").good().stdout, "one\ntwo\n");
}

#[test]
fn gap_that_the_store_fills_counts_as_replaced() {
    let site = Site::new();
    let (original, drill) = start_used_drill(&site);
    delete_before(&drill, 2);
    run(&drill, "remote attach --discard-local --yes").good();
    store(&original, "two");
    await_refusal(&drill, &["acknowledged, in history:0 from offset 1"]);
}

#[test]
fn kept_records_are_named_if_the_objects_are_deleted() {
    let site = Site::new();
    let (original, drill) = start_used_drill(&site);
    produce(&drill, "kept");
    store(&original, "two");
    let plan = || run(&drill, "remote attach --discard-local --dry-run").good().stderr;
    assert!(!plan().contains("uploads them"));
    delete_before(&original, 2);
    until_blocking("the record is named", || {
        plan().contains("uploads them: in history:0 from offset 2 [kept].")
    });
}

#[test]
fn second_cluster_takes_over_only_when_told() {
    let site = Site::new();
    let original = site.broker("original");
    let second = site.broker("second");
    run(&second, "remote attach --yes").failed(1, &["no catalog", "prefix", "--ignore-catalog"]);
    run(&original, CREATE).good();
    store(&original, "one");
    assert!(run(&original, "remote attach").good().stdout.contains("owns the store already"));

    await_status(&second, "`thalweg remote attach --dry-run` names them");
    run(&second, "topic create history").good();
    run(&second, "remote attach --yes").failed(1, &["delete this cluster's topic first"]);
    run(&second, "topic delete history --yes --purge").good();

    let catalogs = children(&site.path("store/catalog"));
    run(&second, "remote attach --take-over")
        .failed(2, &["Topic history is created", "nor this cluster has schemas", "--yes"]);
    let plan = json(&second, "remote attach --take-over --dry-run");
    assert_eq!(plan["created_topics"], json!(["history"]));
    assert_eq!(json(&second, "topic list"), json!([]));
    assert_eq!(children(&site.path("store/catalog")), catalogs);

    run(&second, "remote attach --take-over --yes").good();
    store(&second, "two");
    assert_eq!(run(&second, "consume history").good().stdout, "one\ntwo\n");

    await_status(&original, "unknown-catalog");
    await_status(&original, "give each cluster its own prefix");
    produce(&original, "only on the disk");
    run(&original, "remote attach --yes")
        .failed(1, &["history:0 from offset 1", "--ignore-catalog"]);
    let plan = json(&original, "remote attach --discard-local --dry-run");
    check_fields("remote attach", &plan);
    let warning = "may lose its own records at offset 1 of history:0";
    run(&original, "remote attach --discard-local").failed(2, &[warning]);
    let kept = json(&original, "remote attach --ignore-catalog --dry-run");
    assert_eq!((&kept["adopted"], &kept["replaced"]), (&json!(false), &json!([])));
}
