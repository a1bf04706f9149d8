//! Data below the lowest metadata version of this build opens once all brokers run this build. The
//! previous release forms such clusters with `initial_metadata_version`.

use std::path::{Path, PathBuf};

use rustix::process::Signal;
use thalweg_harness::{Broker, ClosedPort, get_blocking, run, thalweg, until};

use super::{NEW_VERSION, OLD_VERSION, STATUS, UPGRADE, old, old_program, restart, serve, version};
use crate::cluster::brokers::{BROKERS, Cluster, in_sync, voters};

/// The lowest version that has the journal.
const UNMIGRATED: u16 = 4;
const UNMIGRATED_CLUSTER: &str = "initial_metadata_version=4";

const TOPIC: &str = "events";
const CONSUME: &[&str] = &["consume", TOPIC, "--from", "beginning", "--timeout", "1m"];

/// Parts of the message that name the two ways out.
const WAYS_OUT: [&str; 2] = ["stop all brokers", "`thalweg cluster upgrade`"];

fn produce(broker: &Broker, line: &str) {
    broker.run_with(&["produce", TOPIC, "--timeout", "1m"], line.as_bytes()).good();
}

/// Three brokers of the previous release with the old version, and one record on all of them.
async fn old_cluster() -> Cluster {
    let mut cluster = Cluster::start_release_with(&old_program(), &[UNMIGRATED_CLUSTER]);
    let admin = cluster.client().admin();
    voters(&admin).await;
    cluster.run(&["topic", "create", TOPIC, "-p", "1", "-r", "3", "--timeout", "1m"]).good();
    in_sync(&admin, TOPIC).await;
    produce(cluster.broker(0), "old\n");
    cluster
}

/// The files of the metadata, with their contents.
fn metadata(data: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = std::fs::read_dir(data.join("metadata")).unwrap().map(|file| file.unwrap().path());
    let files = paths.filter(|path| path.is_file());
    let mut files: Vec<_> =
        files.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect();
    files.sort();
    files
}

/// Starts these brokers with this build, and checks that they serve the old and a new record.
fn assert_migrates(cluster: &mut Cluster, places: &[usize]) {
    for place in places {
        cluster.install(*place, None);
    }
    cluster.start_together(places);
    for place in places {
        assert_eq!(version(cluster.broker(*place).run(STATUS)), OLD_VERSION);
    }
    produce(cluster.broker(places[0]), "new\n");
    assert_eq!(cluster.run(CONSUME).good().stdout, "old\nnew\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn rolling_upgrade_of_old_metadata_changes_nothing() {
    let mut cluster = old_cluster().await;
    cluster.stop_one(2);
    let before = metadata(cluster.data(2));
    cluster.install(2, None);
    let http = ClosedPort::reserve();
    let mut command = cluster.serve_at(2, "127.0.0.1:0", &http.address);
    let mut waiting = Broker::launch(&mut command, cluster.data(2));
    for way in WAYS_OUT {
        waiting.log_until(way);
    }
    let (status, reason) = get_blocking(&http.address, "/readyz");
    assert!(status == 503 && WAYS_OUT.iter().all(|way| reason.contains(way)), "{reason}");
    assert_eq!(version(cluster.broker(0).run(STATUS)), UNMIGRATED);
    waiting.kill();
    assert!(metadata(cluster.data(2)) == before, "the metadata has changed");

    // The second way out.
    cluster.install(2, Some(&old_program()));
    cluster.start_one(2);
    until("the previous release raises the version", || cluster.run(UPGRADE).code == 0).await;
    for place in 0..BROKERS {
        let broker = cluster.broker(place);
        until("the broker knows", || version(broker.run(STATUS)) == OLD_VERSION).await;
        restart(&mut cluster, place, None, &[TOPIC]).await;
    }
    assert_eq!(cluster.run(CONSUME).good().stdout, "old\n");
}

/// The first way out: the waiting brokers go on by themselves, although they were a majority
/// before.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn migration_begins_when_the_last_old_broker_ends() {
    let mut cluster = old_cluster().await;
    for place in [2, 1] {
        cluster.kill(place);
        cluster.install(place, None);
    }
    let _ports = cluster.launch(&[1, 2]);
    for place in [1, 2] {
        cluster.broker(place).log_until(WAYS_OUT[0]);
        assert!(!cluster.log(place).contains("migrating"), "{}", cluster.log(place));
    }
    cluster.kill(0);
    for place in [1, 2] {
        cluster.broker(place).wait_until_ready();
    }
    assert_migrates(&mut cluster, &[0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn cluster_migrates_without_a_lost_broker() {
    let mut cluster = old_cluster().await;
    cluster.kill_all();
    assert_migrates(&mut cluster, &[1, 2]);
    cluster.run(UPGRADE).failed(1, &["`thalweg cluster remove 1`"]);
    let remove = ["cluster", "remove", "1", "--timeout", "1m"];
    until("the broker is removed", || cluster.run(&remove).code == 0).await;
    until("the version is raised", || cluster.run(UPGRADE).code == 0).await;
    until("it is known", || version(cluster.run(STATUS)) == NEW_VERSION).await;
}

/// The kill comes at some point between the decision and the end of the start. The tests of the
/// controller interrupt the write itself.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn migration_survives_kills_before_and_during_it() {
    let mut cluster = old_cluster().await;
    for place in 0..BROKERS {
        until("the broker has a journal", || cluster.data(place).join("journal").exists()).await;
        cluster.install(place, None);
    }
    cluster.kill_all();
    let ports = cluster.launch(&[0, 1, 2]);
    for place in 0..BROKERS {
        cluster.broker(place).log_until("migrating the metadata");
    }
    cluster.kill_all();
    drop(ports);
    assert_migrates(&mut cluster, &[0, 1, 2]);
}

#[test]
#[ignore = "needs the earlier release"]
fn delay_of_never_refuses_old_metadata() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let mut broker = Broker::spawn(&mut old(&data, &["--set", UNMIGRATED_CLUSTER]), &data);
    broker.run(&["topic", "create", TOPIC, "-p", "1"]).good();
    produce(&broker, "old\n");
    broker.kill();

    let before = metadata(&data);
    let mut never = serve(thalweg(), &data, "127.0.0.1:0", &["--set", "upgrade_delay_ms=never"]);
    run(&mut never, b"").failed(2, &["upgrade_delay_ms", "Nothing has changed"]);
    assert!(metadata(&data) == before, "the metadata has changed");
    let mut broker = Broker::spawn(&mut old(&data, &[]), &data);
    assert_eq!(version(broker.run(STATUS)), UNMIGRATED);
    assert_eq!(broker.stop(), 0);

    let mut broker = Broker::start(&data);
    assert_eq!(broker.stop(), 0);
    let broker = Broker::spawn(&mut never, &data);
    assert_eq!(version(broker.run(STATUS)), OLD_VERSION);
    assert_eq!(broker.run(CONSUME).good().stdout, "old\n");
}

#[test]
#[ignore = "needs the earlier release"]
fn new_broker_does_not_join_old_metadata() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = ["first", "second"].map(|name| folder.path().join(name));
    let controller = Broker::spawn(&mut old(&first, &["--set", UNMIGRATED_CLUSTER]), &first);
    let mut join = serve(thalweg(), &second, "127.0.0.1:0", &["--join", &controller.address]);
    let joining = Broker::launch(&mut join, &second);
    for way in WAYS_OUT {
        joining.log_until(way);
    }
    let status = controller.run(STATUS).good().json();
    assert_eq!(status["brokers"].as_array().map(Vec::len), Some(1), "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn recovery_sees_running_brokers_of_the_earlier_release() {
    let mut cluster = old_cluster().await;
    cluster.stop_one(2);
    let recover = ["cluster", "recover", "--unsafe-alone", "--yes", "--data-dir"];
    run(thalweg().args(recover).arg(cluster.data(2)), b"")
        .failed(1, &["2 of the 3 voters run", "nothing was changed"]);
}

/// The other broker is silent at first, then answers with the earlier release, and then is lost.
#[test]
#[ignore = "needs the earlier release"]
fn sole_controller_waits_for_a_silent_broker() {
    let folder = tempfile::tempdir().unwrap();
    let [first, second] = ["first", "second"].map(|name| folder.path().join(name));
    let mut controller = Broker::spawn(&mut old(&first, &["--set", UNMIGRATED_CLUSTER]), &first);
    let mut other = Broker::spawn(&mut old(&second, &["--join", &controller.address]), &second);
    controller.kill();
    let before = metadata(&first);

    other.signal(Signal::STOP);
    let mut upgraded = Broker::launch(&mut serve(thalweg(), &first, "127.0.0.1:0", &[]), &first);
    upgraded.log_until("broker 2 has not answered");
    other.signal(Signal::CONT);
    for way in WAYS_OUT {
        upgraded.log_until(way);
    }
    assert!(metadata(&first) == before, "the metadata has changed");

    other.kill();
    upgraded.wait_until_ready();
    assert_eq!(version(upgraded.run(STATUS)), OLD_VERSION);
}
