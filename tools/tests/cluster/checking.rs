//! `cluster check`, `/can-stop`, `cluster status` and `top` while a broker is dead, paused,
//! unreachable or has a hanging disk.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use serde_json::Value;
use thalweg_harness::{Ran, run, thalweg, until, until_async};
use thalweg_launcher::proxy::Peer;
use tokio::time::Instant;

use super::brokers::{BROKERS, Cluster, folder_of, id, in_sync, place, voters};

/// Below the timeouts of connections and requests, which a command that waits for a broker would
/// run into.
const PROMPT: Duration = Duration::from_secs(4);

/// A healthy cluster with a topic.
async fn healthy_cluster() -> Cluster {
    let cluster = Cluster::start_with_shims(None, &[]);
    voters(&cluster.client().admin()).await;
    cluster.run(&["topic", "create", "events", "-p", "3"]).good();
    in_sync(&cluster.client().admin(), "events").await;
    let checked = cluster.run(&["cluster", "check", "--wait"]).good();
    assert_eq!(checked.stdout, "the cluster is healthy\n");
    cluster
}

/// The codes of the problems for which `cluster check` refuses to stop a broker.
fn refusal(cluster: &Cluster, stop: usize) -> Vec<String> {
    let check = ["cluster", "check", "--stop", &id(stop).to_string(), "--output", "json"];
    let checked = cluster.run(&check).failed(1, &[]).json();
    assert_eq!(checked["ok"], false, "{checked}");
    let problems = checked["problems"].as_array().unwrap();
    problems.iter().map(|it| it["code"].as_str().unwrap().to_owned()).collect()
}

/// Runs a command with this broker first in `--broker`, until the output contains `text` and was
/// prompt. A busy machine may delay single runs.
async fn promptly(cluster: &Cluster, first: usize, args: &[&str], text: &str) -> Ran {
    let brokers = format!("{},{}", cluster.address(first), cluster.addresses());
    until(&format!("{args:?} promptly prints {text:?}"), || {
        let started = Instant::now();
        let ran = run(thalweg().args(args).args(["--broker", &brokers]), b"");
        (started.elapsed() < PROMPT && ran.code == 0 && ran.stdout.contains(text)).then_some(ran)
    })
    .await
}

/// The broker in the JSON of `cluster status`.
fn shown(cluster: &Cluster, place: usize) -> Value {
    cluster.run(&["cluster", "status", "--output", "json"]).good().json()["brokers"][place].clone()
}

async fn controller(cluster: &Cluster) -> usize {
    place(cluster.client().admin().overview().await.unwrap().cluster.controller)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn second_broker_cannot_stop_until_the_first_is_back() {
    let mut cluster = healthy_cluster().await;
    let allowed = cluster.run(&["cluster", "check", "--stop", "3", "--wait"]).good().stdout;
    assert_eq!(allowed, "broker 3 can be stopped\n");
    until("/can-stop agrees", || cluster.broker(2).get("/can-stop").0 == 200).await;
    cluster.run(&["cluster", "check", "--stop", "9"]).failed(2, &["no broker 9"]);

    cluster.stop_one(2);
    let codes = refusal(&cluster, 1);
    for code in ["no-majority", "below-min-isr"] {
        assert!(codes.iter().any(|it| it == code), "{codes:?}");
    }
    let (status, body) = cluster.broker(1).get("/can-stop");
    assert!(status == 503 && body.contains("events:0") && body.contains("broker 3 "), "{body}");
    cluster.run(&["cluster", "check", "--wait", "--timeout", "2s"]).failed(1, &["waiting: "]);
    for command in [&["cluster", "status"][..], &["top", "--once", "--interval", "100ms"]] {
        let shown = promptly(&cluster, 2, command, "down for ").await.stdout;
        assert!(!shown.contains("stopping"), "{shown}");
    }
    let stopped = shown(&cluster, 2);
    assert!(stopped["state"] == "stopping" && stopped["health"] == "down", "{stopped}");

    // Another broker at the address of a voter is not that voter.
    cluster.redirect(2, 0);
    let status = cluster.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_eq!(status["brokers"][2]["answers"], false, "{status}");
    assert_eq!(status["voters_answering"], 2, "{status}");

    // The signal is obeyed in any case.
    cluster.stop_one(1);
    assert!(cluster.log(1).contains("the cluster cannot spare this broker"), "{}", cluster.log(1));
    cluster.start_together(&[1, 2]);
    cluster.run(&["cluster", "check", "--stop", "1", "--wait"]).good();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn check_does_not_rely_on_a_paused_broker() {
    let mut cluster = healthy_cluster().await;
    for distance in [1, 0] {
        let paused = (controller(&cluster).await + distance) % BROKERS;
        cluster.pause(paused);
        // The metadata still shows all brokers as healthy.
        assert_ne!(refusal(&cluster, (paused + 1) % BROKERS), [""; 0]);
        promptly(&cluster, paused, &["cluster", "status"], "down for ").await;
        promptly(&cluster, paused, &["top", "--once", "--interval", "100ms"], "down for ").await;
        cluster.resume(paused);
        cluster.run(&["cluster", "check", "--wait"]).good();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn broker_without_a_controller_does_not_say_yes() {
    let mut cluster = healthy_cluster().await;
    cluster.isolate(1);
    let lacks_controller = |(status, body): (u16, String)| {
        assert_eq!(status, 503, "{body}");
        body.contains("no controller").then_some(())
    };
    until("it has no controller", || lacks_controller(cluster.broker(1).get("/can-stop"))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn hanging_disk_is_named_without_waiting_for_it() {
    let mut cluster = healthy_cluster().await;
    let sick = controller(&cluster).await;
    cluster.shim(sick).hold_syncs();
    let other = (sick + 1) % BROKERS;
    // Only a write makes the disk hang. Its result does not matter.
    cluster.broker(other).run_with(&["produce", "events", "--timeout", "1s"], b"one\n");
    let named = format!("broker {} is sick: ", id(sick));
    for command in [&["cluster", "status"][..], &["top", "--once", "--interval", "100ms"]] {
        let shown = promptly(&cluster, sick, command, &named).await.stdout;
        assert!(shown.contains("disk"), "{shown}");
    }
    assert_eq!(cluster.broker(sick).get("/metrics").0, 200);
    // The check relies on the metadata, which learns of the disk a moment after its broker.
    let admin = cluster.client().admin();
    until_async("the metadata names the disk", async || {
        admin.overview().await.is_ok_and(|it| it.cluster.brokers[sick].sickness.is_some())
    })
    .await;
    assert_ne!(refusal(&cluster, other), [""; 0]);
    cluster.shim(sick).release_syncs();
    cluster.run(&["cluster", "check", "--wait"]).good();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn blocked_port_is_named_without_waiting_for_it() {
    let cluster = healthy_cluster().await;
    let sick = (controller(&cluster).await + 1) % BROKERS;
    let callers: Vec<_> = (0..BROKERS).map(Peer::Broker).chain([Peer::Client]).collect();
    cluster.block_port(sick, &callers);
    assert_ne!(refusal(&cluster, (sick + 1) % BROKERS), [""; 0]);
    let named = format!("broker {} is sick: connections between it and a peer fail", id(sick));
    promptly(&cluster, sick, &["cluster", "status"], &named).await;
    promptly(&cluster, sick, &["top", "--once", "--interval", "100ms"], &named).await;
    assert_eq!(shown(&cluster, sick)["sickness_code"], "unreachable");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn status_names_a_clock_that_differs() {
    let cluster = healthy_cluster().await;
    let status = cluster.run(&["cluster", "status"]).good().stdout;
    assert!(!status.contains("clock"), "{status}");
    cluster.shim(0).shift_clock(-630);
    promptly(&cluster, 0, &["cluster", "status"], "the clock of broker 1 is 10 min behind").await;
    until("the check fails for the clock", || {
        let checked = cluster.run(&["cluster", "check", "--output", "json"]).json();
        checked["problems"][0]["code"] == "expiry-paused" && checked["problems"][0]["broker"] == 1
    })
    .await;
    cluster.run(&["cluster", "check", "--stop", "2", "--wait", "--timeout", "1m"]).good();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn records_lost_on_all_brokers_block_no_restart() {
    let mut cluster = Cluster::start(&[]);
    cluster.run(&["topic", "create", "events", "-p", "1"]).good();
    in_sync(&cluster.client().admin(), "events").await;
    for _ in 0..3 {
        cluster.broker(0).run_with(&["produce", "events"], b"a record\n").good();
    }
    cluster.stop();
    for place in 0..BROKERS {
        let log = folder_of(cluster.data(place), "events").join("00000000000000000000.log");
        OpenOptions::new().write(true).open(log).unwrap().write_all_at(b"rot", 64).unwrap();
    }
    cluster.start_together(&[0, 1, 2]);
    until("one check names the loss on each broker", || {
        let checked = cluster.run(&["cluster", "check", "--output", "json"]).json();
        let lost = checked["problems"].as_array().unwrap().iter();
        let lost = lost.filter(|problem| problem["code"] == "records-lost");
        lost.map(|problem| &problem["broker"]).eq([1, 2, 3].map(Value::from).iter())
    })
    .await;
    for broker in ["1", "2", "3"] {
        cluster.run(&["cluster", "check", "--stop", broker, "--wait", "--timeout", "1m"]).good();
    }
}
