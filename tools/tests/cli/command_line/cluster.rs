//! `thalweg cluster`: status, elections, rebuilds, voters, removal, recovery and stray folders.

use thalweg_harness::{run, thalweg};

use super::broker;

#[test]
fn status_shows_brokers_and_disks() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events", "-p", "2"]).good();
    let status = broker.run(&["cluster", "status", "--output", "json"]).good().json();
    assert_eq!(status["brokers"].as_array().unwrap().len(), 1);
    assert_eq!(status["brokers"][0]["state"], "online");
    let number = |key: &str| status[key].as_u64();
    assert_eq!(number("partitions_below_min_isr"), Some(0), "{status}");
    assert_eq!(number("topics_with_one_replica"), Some(1), "{status}");
    assert_eq!(status["behind"].as_array().unwrap().len(), 0);
    let disk = &status["brokers"][0]["directories"][0];
    assert_eq!(disk["state"], "online");
    assert!(disk["path"].as_str().unwrap().ends_with("data"), "{disk}");
    let table = broker.run(&["cluster", "status"]).good().stdout;
    assert!(table.contains(&broker.address) && table.contains("online"), "{table}");
    assert!(!table.contains("--replication-factor"), "one broker cannot hold more: {table}");
}

#[test]
fn http_port_is_recognized() {
    let (_folder, broker) = broker();
    let list = ["topic", "list", "--broker", &broker.http, "--timeout", "300ms"];
    run(thalweg().args(list), b"").failed(1, &[&broker.http, "it speaks HTTP", "for metrics"]);
}

#[test]
fn election_names_the_leader_or_the_reason() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let elected = broker.run(&["cluster", "elect", "events:0", "--output", "json"]).good().json();
    assert_eq!((&elected["topic"], &elected["leader"]), (&"events".into(), &1.into()));
    let missing = ["cluster", "elect", "events:0", "--leader", "9"];
    broker.run(&missing).failed(1, &["events", "broker 9 has no replica", "on 1"]);
    broker.run(&["cluster", "elect", "events:7"]).failed(1, &["events has partitions 0 to 0"]);
    broker.run(&["cluster", "elect", "events"]).failed(2, &["events:0"]);
    broker.run(&["cluster", "elect", "events:0", "--unclean"]).failed(1, &["has a leader"]);
    let unclean = ["cluster", "elect", "events:0", "--leader", "1", "--unclean"];
    broker.run(&unclean).failed(1, &["events:0 has a leader, broker 1"]);
}

#[test]
fn healthy_broker_has_nothing_to_rebuild_or_to_remove() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "events"]).good();
    let rebuilt = broker.run(&["cluster", "rebuild", "1", "--output", "json"]).good().json();
    assert_eq!((&rebuilt["replicas"], &rebuilt["without_copy"]), (&0.into(), &0.into()));
    broker.run(&["cluster", "rebuild", "9"]).failed(1, &["9"]);
    let strays = broker.run(&["cluster", "stray"]).good();
    assert!(strays.stderr.contains("no stray folders on broker 1"), "{strays:?}");
}

#[test]
fn voters_are_shown_and_chosen() {
    let (_folder, broker) = broker();
    let table = broker.run(&["cluster", "voters"]).good().stdout;
    assert!(table.contains("controller") && table.contains(&broker.address), "{table}");
    let chosen = broker.run(&["cluster", "voters", "--set", "1"]).good().stdout;
    assert!(chosen.contains("chosen by an operator"), "{chosen}");
    let json = ["cluster", "voters", "--set", "auto", "--output", "json"];
    let voters = broker.run(&json).good().json();
    assert_eq!(voters["chosen"].as_array().unwrap().len(), 0, "{voters}");
    let voter = &voters["voters"][0];
    assert_eq!((&voter["broker"], &voter["state"]), (&1.into(), &"online".into()));
    broker.run(&["cluster", "voters", "--set", "1,2"]).failed(1, &["broker 2 is not registered"]);
    broker.run(&["cluster", "voters", "--set", "all"]).failed(2, &["such as 1,2,3, or auto"]);
}

#[test]
fn running_or_unknown_broker_is_not_removed() {
    let (_folder, broker) = broker();
    broker.run(&["cluster", "remove", "1"]).failed(1, &["broker 1 is live", "stop it first"]);
    let forced = ["cluster", "remove", "9", "--force"];
    broker.run(&forced).failed(1, &["broker 9 is not registered"]);
}

#[test]
fn recover_requires_a_stopped_broker() {
    let (folder, mut broker) = broker();
    broker.run(&["topic", "create", "events", "-p", "2"]).good();
    let data = folder.path().join("data").display().to_string();
    let recover = |more: &[&str]| {
        let mut command = thalweg();
        run(command.args(["cluster", "recover", "--data-dir", &data]).args(more), b"")
    };
    recover(&[]).failed(1, &[&data, "in use by another process"]);
    assert_eq!(broker.stop(), 0);
    let shown = recover(&["--output", "json"]).good().json();
    assert_eq!((&shown["controller"], &shown["partitions"]), (&1.into(), &2.into()));
    assert_eq!(shown["recovered"], false);
    assert!(shown["last_entry"].as_u64().unwrap() > 1, "{shown}");
    recover(&["--unsafe-alone"]).failed(1, &["is the controller itself"]);
    recover(&["--forget-metadata"]).failed(1, &["nothing was changed"]);
    let config = folder.path().join("broker.toml");
    std::fs::write(&config, "[tls]\ncert_file = \"/missing/broker.pem\"\n").unwrap();
    recover(&["--config", config.to_str().unwrap()]).failed(1, &["tls.cert_file", "broker.pem"]);
    recover(&["--forget-metadata", "--unsafe-alone"]).failed(2, &["cannot be used with"]);
    let broker = broker.restart();
    broker.run(&["topic", "describe", "events"]).good();
}
