//! A copy of a broker's folders becomes a new cluster beside the running original, and neither
//! disturbs the other.

use std::path::Path;
use std::process::Command;

use thalweg_harness::{Broker, Ran, run, thalweg, until};

use super::brokers::{BROKERS, Cluster, in_sync, place, voters};

const READ: &[&str] = &["consume", "events", "--from", "beginning"];
const READ_IN_GROUP: &[&str] = &["consume", "events", "--group", "readers", "--from", "beginning"];
const STATUS: &[&str] = &["cluster", "status", "--output", "json"];

fn copy_folder(from: &Path, to: &Path) {
    run(Command::new("cp").arg("-a").arg(from).arg(to), b"").good();
}

fn new_cluster(folders: &[&Path]) -> Ran {
    let mut command = thalweg();
    command.args(["cluster", "recover", "--new-cluster", "--yes"]);
    for folder in folders {
        command.arg("--data-dir").arg(folder);
    }
    run(&mut command, b"")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn copy_runs_beside_the_original() {
    let mut original = Cluster::start(&[]);
    let admin = original.client().admin();
    voters(&admin).await;
    original.run(&["topic", "create", "events"]).good();
    original.run(&["topic", "create", "single", "-p", "3", "-r", "1"]).good();
    original.broker(0).run_with(&["produce", "events"], b"one\ntwo\n").good();
    assert_eq!(original.run(READ_IN_GROUP).good().stdout, "one\ntwo\n");
    in_sync(&admin, "__consumer_offsets").await;

    // The controller's copy names its broker as the controller of all others.
    let copied = place(admin.describe_cluster().await.unwrap().controller);
    let data = original.folder().join("copy");
    original.stop_one(copied);
    copy_folder(original.data(copied), &data);
    original.start_one(copied);
    original.broker(0).run_with(&["produce", "events"], b"original\n").good();

    let told = new_cluster(&[&data]).good().stdout;
    assert!(told.contains("had no replica: single:"), "{told}");
    // The original's configuration must not lead the copy to the original.
    let mut serve = thalweg();
    serve.args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--data-dir"]).arg(&data);
    run(serve.args(["--join", &original.addresses()]), b"").failed(1, &["start without `join`"]);
    let mut copy = Broker::start(&data);
    copy.run_with(&["produce", "events"], b"copy\n").good();
    for partition in ["0", "1", "2"] {
        copy.run_with(&["produce", "single", "--partition", partition], b"copy\n").good();
    }
    assert_eq!(copy.run(READ_IN_GROUP).good().stdout, "copy\n");
    copy.kill();
    let copy = copy.restart();
    assert_eq!(copy.run(READ).good().stdout, "one\ntwo\ncopy\n");
    grows(&copy, original.folder()).await;

    voters(&admin).await;
    in_sync(&admin, "events").await;
    assert_eq!(original.run(READ).good().stdout, "one\ntwo\noriginal\n");
    let [theirs, ours] = [original.run(STATUS), copy.run(STATUS)].map(|it| it.good().json());
    assert_ne!(theirs["cluster"], ours["cluster"]);
    assert_eq!(theirs["brokers"].as_array().unwrap().len(), BROKERS);
    original.stop();
}

/// Checks that two more brokers can join the new cluster, and become voters.
async fn grows(copy: &Broker, folder: &Path) {
    let join = format!("join={}", copy.address);
    let _joined = ["a", "b"].map(|name| Broker::start_set(&folder.join(name), &[&join], &[]));
    until("the new cluster has three voters", || {
        copy.run(STATUS).good().json()["voters_answering"] == BROKERS
    })
    .await;
}

#[test]
fn forgotten_folder_of_a_copy_can_be_added() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second, other] = ["first", "second", "other"].map(|it| folder.path().join(it));
    let serve = || {
        let mut command = thalweg();
        command.args(["serve", "--output", "json", "--listen", "127.0.0.1:0", "--http", "off"]);
        command.args(["--set", "storage.free_bytes_min=1MiB", "--data-dir"]).arg(&first);
        command.arg("--data-dir").arg(&second);
        command
    };
    let mut broker = Broker::spawn(&mut serve(), &first);
    broker.run(&["topic", "create", "events", "-p", "2"]).good();
    for partition in ["0", "1"] {
        broker.run_with(&["produce", "events", "--partition", partition], b"kept\n").good();
    }
    assert_eq!((broker.stop(), Broker::start(&other).stop()), (0, 0));

    new_cluster(&[&first, &other]).failed(1, &["is no data folder of broker 1"]);
    let warning = new_cluster(&[&first]).good().stderr;
    assert!(warning.contains("hold 1 partition,"), "{warning}");
    run(&mut serve(), b"").failed(1, &["belongs to cluster"]);
    assert_eq!(new_cluster(&[&first, &second]).good().stderr, "");
    assert_eq!(Broker::spawn(&mut serve(), &first).run(READ).good().stdout, "kept\nkept\n");
}
