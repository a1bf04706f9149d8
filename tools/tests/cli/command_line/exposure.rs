//! No omission opens a new cluster to the network, ends it with its container, or shows its files
//! to the other users of the machine.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use thalweg_harness::{Broker, built, program, run, thalweg, until_blocking};
use thalweg_launcher::process::{self, ANY_PORT};

const EVERYWHERE: &str = "0.0.0.0:0?advertised=127.0.0.1:0";
const FREE_BYTES_MIN: &str = "storage.free_bytes_min=1MiB";

fn serve(data: &Path, listen: &str, http: &str, settings: &[&str]) -> Command {
    let mut command = thalweg();
    process::serve(&mut command, data, listen, http, &[&[FREE_BYTES_MIN], settings].concat());
    command
}

#[test]
fn new_cluster_beyond_loopback_needs_a_decision() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    for mut undecided in [
        serve(&data, EVERYWHERE, ANY_PORT, &[]),
        serve(&data, ANY_PORT, "0.0.0.0:0", &[]),
        serve(&data, ANY_PORT, "off", &["schema_registry.listen=0.0.0.0:0"]),
    ] {
        run(&mut undecided, b"").failed(2, &["`--secure`", "`--set access.mode=open`"]);
    }
    let mut first =
        Broker::spawn(&mut serve(&data, EVERYWHERE, "off", &["access.mode=open"]), &data);
    assert_eq!(first.stop(), 0);

    // The cluster remembers the decision.
    let first = Broker::spawn(&mut serve(&data, EVERYWHERE, "off", &[]), &data);
    let join = format!("join={}", first.address.replace("0.0.0.0", "127.0.0.1"));
    let other = folder.path().join("other");
    Broker::spawn(&mut serve(&other, EVERYWHERE, "off", &[&join]), &other);
}

fn assert_needs_decision(data: &Path, settings: &[&str]) {
    let refused = run(&mut serve(data, EVERYWHERE, "off", settings), b"");
    refused.failed(2, &["`--secure`", "`--set access.mode=open`"]);
}

#[test]
fn cluster_that_began_on_loopback_needs_the_same_decision() {
    let folder = tempfile::tempdir().unwrap();
    let [data, other] = ["data", "other"].map(|name| folder.path().join(name));
    assert_eq!(Broker::start(&data).stop(), 0);
    assert_needs_decision(&data, &[]);

    let first = Broker::start(&data);
    let join = format!("join={}", first.address);
    // The second start has a copy of the metadata.
    for _ in 0..2 {
        assert_needs_decision(&other, &[&join]);
    }
    Broker::spawn(&mut serve(&other, EVERYWHERE, "off", &[&join, "access.mode=open"]), &other);
}

#[test]
fn restored_cluster_needs_its_own_decision() {
    let folder = tempfile::tempdir().unwrap();
    let [data, backup, restored] = ["data", "backup", "restored"].map(|it| folder.path().join(it));
    let mut original = Broker::start_set(&data, &["access.mode=open"], &[]);
    run(original.command(&["backup", "create"]).arg(&backup), b"").good();
    assert_eq!(original.stop(), 0);
    let mut restore = thalweg();
    run(restore.args(["backup", "restore"]).arg(&backup).arg("--data-dir").arg(&restored), b"")
        .good();
    let recover = ["cluster", "recover", "--new-cluster", "--yes", "--data-dir"];
    run(thalweg().args(recover).arg(&data), b"").good();
    for copy in [&restored, &data] {
        assert_needs_decision(copy, &[]);
        for settings in [&["access.mode=open"][..], &[]] {
            assert_eq!(
                Broker::spawn(&mut serve(copy, EVERYWHERE, "off", settings), copy).stop(),
                0
            );
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn new_cluster_without_a_volume_needs_a_decision() {
    // This folder is a tmpfs.
    let folder = tempfile::tempdir_in("/dev/shm").unwrap();
    let in_container = |data: &Path, listen: &str| {
        let mut command = serve(data, listen, "off", &[]);
        command.arg("--container");
        command
    };
    let data = folder.path().join("data");
    run(&mut in_container(&data, ANY_PORT), b"").failed(2, &["no volume", "--without-volume"]);
    let mut accepted = in_container(&data, ANY_PORT);
    let mut broker = Broker::spawn(accepted.env("THALWEG_WITHOUT_VOLUME", "true"), &data);
    assert_eq!(broker.stop(), 0);
    assert!(!broker.log().contains("on no volume"), "{}", broker.log());
    Broker::spawn(&mut in_container(&data, ANY_PORT), &data).log_until("on no volume");

    // A setting under Kafka's name decides about the network, too.
    let data = folder.path().join("kafka");
    Broker::spawn(in_container(&data, EVERYWHERE).env("KAFKA_NODE_ID", "1"), &data);
}

/// The files and folders below `folder`.
fn entries(folder: &Path) -> Vec<PathBuf> {
    let own = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    own.flat_map(|path| [entries(&path), vec![path]].concat()).collect()
}

fn admits_others(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o007 != 0)
}

#[test]
fn files_of_records_are_not_for_everybody() {
    let folder = tempfile::tempdir().unwrap();
    let [data, store] = ["data", "store"].map(|name| folder.path().join(name));
    let foreign = store.join("of another program");
    let open = |path: &Path| fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
    fs::create_dir_all(&foreign).unwrap();
    open(&foreign);
    let url = format!("tiering.url=file://{}", store.display());
    let start = || {
        let mut command = program(Path::new("sh"));
        command.args(["-c", "umask 022 && exec \"$0\" \"$@\""]).arg(built("thalweg"));
        let settings =
            [FREE_BYTES_MIN, &url, "tiering.upload_delay_ms=1s", "tiering.interval_ms=1s"];
        process::serve(&mut command, &data, ANY_PORT, "off", &settings);
        Broker::spawn(&mut command, &data)
    };
    let mut broker = start();
    broker.run(&["topic", "create", "pay", "-c", "remote.storage.enable=true"]).good();
    broker.run_with(&["produce", "pay"], b"salary").good();
    let has_record = |path: &PathBuf| {
        fs::read(path).is_ok_and(|bytes| bytes.windows(6).any(|part| part == b"salary"))
    };
    until_blocking("the record is uploaded", || entries(&store).iter().any(has_record));
    assert_eq!(broker.stop(), 0);
    let mut created = [vec![data.clone()], entries(&data), entries(&store)].concat();
    created.retain(|path| *path != foreign);
    assert_eq!(created.iter().find(|path| admits_others(path)), None);

    // Earlier releases have left their folders open.
    created.retain(|path| *path == data || path.parent() == Some(&store));
    for path in &created {
        open(path);
    }
    let _broker = start();
    until_blocking("the folders are closed", || !created.iter().any(|path| admits_others(path)));
    assert!(admits_others(&foreign));
}
