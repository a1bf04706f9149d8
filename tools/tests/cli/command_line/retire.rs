//! The commands with which an orchestrator stops and retires brokers: `cluster check --stop self`
//! and `cluster retire`.

use serde_json::json;
use thalweg_harness::{Broker, run};

use super::broker;
use super::json_output::check_fields;
use super::moves::{good, two_brokers};

#[test]
fn self_is_the_broker_of_the_environment() {
    let (_folder, broker) = broker();
    let args = ["cluster", "check", "--stop", "self", "--wait", "--unreachable-max", "1m"];
    broker.run(&args).failed(2, &["THALWEG_NODE_ID"]);
    let check = |id: &str| run(broker.command(&args).env("THALWEG_NODE_ID", id), b"");
    assert_eq!(check("1").good().stdout, "broker 1 can be stopped\n");
    check("7").failed(2, &["no broker 7"]);
    check("-1").failed(2, &["THALWEG_NODE_ID"]);
}

#[test]
fn unknown_and_last_brokers_are_not_retired() {
    let (_folder, broker) = broker();
    let retire =
        |args: &[&str]| broker.run(&[&["cluster", "retire", "--timeout", "1m"][..], args].concat());
    retire(&["9"]).failed(1, &["broker 9 is not registered"]);
    retire(&["0", "--and-higher"]).failed(1, &["no other broker would remain"]);
    let nothing = retire(&["2", "--and-higher", "--output", "json"]).good().json();
    assert_eq!(nothing, json!({ "removed": [] }));
    check_fields("cluster retire", &nothing);
}

#[test]
fn no_broker_is_asked_beyond_the_highest() {
    let (_folder, mut broker) = broker();
    assert_eq!(broker.stop(), 0, "{}", broker.log());
    let retire = |first: &str| {
        let args = ["cluster", "retire", first, "--and-higher", "--timeout", "200ms"];
        run(broker.command(&args).env("THALWEG_HIGHEST_BROKER", "2"), b"")
    };
    assert_eq!(retire("3").good().stdout, "no broker has the number 3 or a higher number\n");
    retire("2").failed(1, &[]);

    let with_host = |host: &str| {
        let args = ["cluster", "retire", "3", "--and-higher", "--highest=2", "--timeout=200ms"];
        run(broker.command(&args).env("THALWEG_BROKER_HOST", host), b"")
    };
    // A name with an empty label fails without a query to a name server.
    assert!(with_host("no..pod").good().stdout.starts_with("no broker has"));
    with_host("localhost").failed(1, &[]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn records_stay_when_their_broker_is_retired() {
    let (_folder, first, mut second) = two_brokers();
    good(&first, "cluster move events --to 2 --wait");
    assert_eq!(good(&first, "cluster retire 2"), "broker 2 is drained and removed\n");
    assert_eq!(second.stop_after_signal(), 0, "{}", second.log());
    assert_eq!(good(&first, "consume events").lines().count(), 3);
}

/// The controller loses its vote some time before the other voters elect the next controller.
#[test]
#[ignore = "slow: runs real processes"]
fn controller_is_retired() {
    let (folder, mut first, second) = two_brokers();
    let join = format!("join={}", first.address);
    let _others =
        ["third", "fourth"].map(|name| Broker::start_set(&folder.path().join(name), &[&join], &[]));
    first.log_until("these brokers keep the metadata together now");
    // Otherwise the election would end while the drain still moves replicas.
    good(&first, "cluster move events --to 2 --wait");
    assert_eq!(good(&second, "cluster retire 1"), "broker 1 is drained and removed\n");
    assert_eq!(first.stop_after_signal(), 0, "{}", first.log());
    assert_eq!(good(&second, "consume events").lines().count(), 3);
}
