//! `remote status`, `remote verify`, and the tiers in the description of a topic.

use std::fs;

use serde_json::{Value, json};
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until_blocking};

use super::{
    CREATE, Site, await_status, await_warning, check_fields, children, json, produce, run, store,
};
use crate::cli::access::Secured;

#[test]
fn commands_http_and_console_show_the_tiers() {
    let site = Site::new();
    let broker = site.broker("data");
    await_status(&broker, "no topic is tiered");
    run(&broker, CREATE).good();
    run(&broker, "topic create plain").good();
    store(&broker, "one");

    let partition = json(&broker, "topic describe history")["partitions"][0].take();
    assert_eq!((&partition["local_start"], &partition["remote_end"]), (&json!(0), &json!(1)));
    assert_eq!(json(&broker, "topic describe plain")["partitions"][0]["remote_end"], Value::Null);
    assert!(run(&broker, "topic describe history").good().stdout.contains("REMOTE END"));
    assert!(!run(&broker, "topic describe plain").good().stdout.contains("REMOTE END"));

    await_status(&broker, "ready");
    let status = json(&broker, "remote status");
    check_fields("remote status", &status);
    assert_eq!(status["problems"], json!([]));
    assert_eq!(status["topics"].as_array().unwrap().len(), 1);
    assert_eq!(status["topics"][0]["remote_bytes"], partition["remote_bytes"]);

    let http = Http::of(&broker);
    assert_eq!(http.get("/v1/remote").good().json()["brokers"], status["brokers"]);
    assert_eq!(http.get("/v1/topics/history").good().json()["partitions"][0], partition);
    assert!(http.get("/topics/history?tab=partitions").good().text().contains("Remote end"));
    assert!(!http.get("/topics/plain?tab=partitions").good().text().contains("Remote end"));

    until_blocking("the console has both sizes", || {
        let page = http.get("/topics").good().text();
        (page.contains(" in the store") && !page.contains("– in the store"))
            .then_some(())
            .ok_or(page)
    });
    let top = json(&broker, "top --once --interval 100ms");
    let topic = top["topics"].as_array().unwrap().iter().find(|it| it["topic"] == "history");
    assert_eq!(topic.unwrap()["remote_bytes"], partition["remote_bytes"]);

    run(&broker, "topic alter history --config remote.log.copy.disable=true").good();
    produce(&broker, "two");
    await_status(&broker, "note: topic history uploads nothing");

    let off = "topic alter history --reset remote.storage.enable --config remote.log.delete.on.disable=true --dry-run";
    let warned = run(&broker, off).good().stderr;
    assert!(warned.contains("stops being tiered"), "{warned}");

    run(&broker, "topic alter history --config remote.log.delete.on.disable=true").good();
    let off = run(&broker, "topic alter history --config remote.storage.enable=false --yes").good();
    assert!(off.stderr.contains("stops being tiered"), "{off:?}");
    broker.log_until("tiering was switched off");
}

#[test]
fn upgrade_warns_that_the_store_has_no_way_back() {
    const WARNING: &str = "earlier releases cannot attach the store";
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker =
        site.broker_with("data", &[&url, "initial_metadata_version=8", "upgrade_delay_ms=1d"]);
    let warns = |line: &str| run(&broker, line).good().stderr.contains(WARNING);
    assert!(!warns("cluster upgrade --dry-run"));
    run(&broker, CREATE).good();
    store(&broker, "one");
    broker.log_until(WARNING);
    until_blocking("the dry run warns", || warns("cluster upgrade --dry-run"));
    run(&broker, "cluster upgrade").good();
    assert!(!warns("cluster upgrade"));
}

#[test]
fn record_from_the_future_leaves_the_disk() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker = site.broker_with("data", &[&url, "storage.retention_check_interval_ms=100ms"]);
    run(
        &broker,
        &format!("{CREATE} -c local.retention.ms=1 -c message.timestamp.after.max.ms=36500d"),
    )
    .good();
    let produce = ["produce", "history", "--timestamp-field", "time"];
    broker.run_with(&produce, br#"{"time":"2099-01-01T00:00:00Z"}"#).good();
    until_blocking("the record leaves the disk", || {
        json(&broker, "topic describe history")["partitions"][0]["local_start"] == 1
    });
}

#[test]
fn verify_finds_damaged_and_missing_objects() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker = site.broker_with("data", &[&url, "storage.retention_check_interval_ms=100ms"]);
    run(&broker, &format!("{CREATE} --config local.retention.ms=1")).good();
    for line in ["needle", "two", "three"] {
        store(&broker, line);
    }
    // Otherwise the leader would store the objects again.
    until_blocking("the records leave the disk", || {
        json(&broker, "topic describe history")["partitions"][0]["local_start"] == 3
    });
    check_fields("remote catalogs", &json(&broker, "remote catalogs"));
    let intact = json(&broker, "remote verify --records");
    assert_eq!((&intact["ok"], &intact["objects"]), (&json!(true), &json!(3)));

    let objects = site.objects();
    let mut bytes = fs::read(&objects[0]).unwrap();
    let value = bytes.windows(6).position(|it| it == b"needle").unwrap();
    bytes[value] ^= 1;
    fs::write(&objects[0], bytes).unwrap();
    run(&broker, "remote verify history").good();
    let text = run(&broker, "remote verify history --records").failed(1, &[]).stdout;
    assert!(text.contains("offset 0 of history:0 cannot be read"), "{text}");

    // The last object also has the list of the others.
    fs::remove_file(&objects[2]).unwrap();
    let found = run(&broker, "remote verify --records --output json").failed(1, &[]).json();
    check_fields("remote verify", &found);
    let starts: Vec<_> =
        found["damaged"].as_array().unwrap().iter().map(|it| &it["start"]).collect();
    assert_eq!(starts, [0, 2], "{found}");

    run(&broker, "topic create plain").good();
    run(&broker, "remote verify plain").failed(1, &["topic plain is not tiered"]);
    run(&broker, "remote verify missing").failed(1, &["thalweg topic list"]);
}

#[test]
fn sweep_has_an_emptied_object_stored_again() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let broker = site.broker_with("data", &[&url, "tiering.sweep_delay_ms=10ms"]);
    run(&broker, CREATE).good();
    store(&broker, "one");
    store(&broker, "two");
    let first = site.objects().remove(0);
    fs::write(&first, b"").unwrap();
    until_blocking("the object is back", || fs::metadata(&first).is_ok_and(|it| it.len() > 0));
    until_blocking("it is intact", || run(&broker, "remote verify --records").code == 0);
}

#[test]
fn known_damage_is_reported_until_it_is_repaired() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let mut broker = site.broker_with("data", &[&url, "storage.retention_check_interval_ms=100ms"]);
    run(&broker, &format!("{CREATE} --config local.retention.ms=1")).good();
    store(&broker, "needle");
    until_blocking("the record leaves the disk", || {
        json(&broker, "topic describe history")["partitions"][0]["local_start"] == 1
    });
    let object = site.objects().remove(0);
    let intact = fs::read(&object).unwrap();
    let mut bytes = intact.clone();
    bytes[intact.windows(6).position(|it| it == b"needle").unwrap()] ^= 1;
    fs::write(&object, bytes).unwrap();
    run(&broker, "consume history").failed(1, &[]);
    await_warning(&broker, "objects-missing");
    await_status(&broker, "are damaged or missing");
    until_blocking("the damage has a mark", || {
        site.objects().iter().any(|path| path.to_string_lossy().ends_with(&u64::MAX.to_string()))
    });

    assert_eq!(broker.stop(), 0);
    let mut broker = site.broker("data");
    await_status(&broker, "are damaged or missing");
    assert_eq!(broker.stop(), 0);
    let broker = site.broker_with("data", &[&url, "tiering.sweep_delay_ms=200ms"]);
    await_status(&broker, "lacks at least 1 object");
    // The command also fails while the partition has no leader.
    until_blocking("the check names the object", || {
        let text = run(&broker, "remote verify --records").failed(1, &[]).stdout;
        text.contains("offset 0 of history:0 cannot be read").then_some(()).ok_or(text)
    });
    await_status(&broker, "are damaged or missing");
    fs::write(&object, intact).unwrap();
    until_blocking("all is in order", || json(&broker, "remote status")["problems"] == json!([]));
}

#[test]
fn missing_object_is_stored_again_after_a_restart() {
    let site = Site::new();
    let mut broker = site.broker("data");
    run(&broker, CREATE).good();
    store(&broker, "one");
    store(&broker, "two");
    assert_eq!(broker.stop(), 0);
    let object = site.objects().remove(0);
    fs::remove_file(&object).unwrap();
    let _broker = site.broker("data");
    until_blocking("the object is back", || object.exists());
}

#[test]
fn damaged_catalog_is_reported_until_it_is_replaced() {
    let site = Site::new();
    let broker = site.broker("data");
    run(&broker, CREATE).good();
    store(&broker, "one");
    fs::write(children(&site.path("store/catalog")).pop().unwrap(), b"damaged").unwrap();
    run(&broker, "remote verify").failed(1, &[]);
    await_warning(&broker, "objects-missing");
    store(&broker, "two");
    until_blocking("all is in order", || json(&broker, "remote status")["problems"] == json!([]));
}

#[test]
fn lost_range_fails_the_check_until_it_is_deleted() {
    let site = Site::new();
    let mut original = site.broker("original");
    run(&original, CREATE).good();
    store(&original, "one");
    original.kill();
    // The second attach brings offset 0 back, but no copy of offset 1 is left.
    let mut drill = site.broker("drill");
    run(&drill, "remote attach --yes").good();
    produce(&drill, "deleted");
    produce(&drill, "kept");
    run(&drill, "topic delete-records history --before 2 --yes").good();
    until_blocking("the records leave the disk", || {
        json(&drill, "topic describe history")["partitions"][0]["local_start"] == 2
    });
    run(&drill, "remote attach --take-over --discard-local --yes").good();
    await_status(&drill, "lost before their upload");
    store(&drill, "later");

    assert_eq!(drill.stop(), 0);
    let drill = site.broker("drill");
    await_status(&drill, "lost before their upload");
    let check = run(&drill, "cluster check --output json").failed(1, &[]).json();
    assert!(check["problems"].to_string().contains("records-lost"), "{check}");
    run(&drill, "topic delete-records history --before 2 --yes").good();
    until_blocking("the check passes", || run(&drill, "cluster check").code == 0);
}

#[test]
fn backlog_is_never_empty_while_records_wait() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    // By default, the backlog is measured once a second, and uploaded after five minutes.
    let start = || Broker::start_set(&site.path("data"), &[url.as_str()], &[]);
    let backlog = |broker: &Broker| {
        json(broker, "remote status")["topics"][0]["backlog_bytes"].as_u64().unwrap()
    };
    let mut broker = start();
    run(&broker, CREATE).good();
    assert_eq!(backlog(&broker), 0);
    produce(&broker, "one");
    assert!(backlog(&broker) > 0);

    assert_eq!(broker.stop(), 0);
    let broker = start();
    until_blocking("the partition has a leader", || {
        json(&broker, "topic describe history")["partitions"][0]["local_start"] == 0
    });
    assert!(backlog(&broker) > 0);
}

#[test]
fn hidden_topics_do_not_pass_as_verified() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let settings = [url.as_str(), "tls.mode=required", "access.mode=enforce"];
    let secured = Secured::start_with(&settings.map(str::to_owned));
    secured.run(CREATE).good();
    secured.add("operator", "--read other");
    secured.run("acl add operator describe,alter --cluster").good();
    let note = "leaves out 1 tiered topic";
    let status = secured.run_as("operator", "remote status").good().stdout;
    assert!(status.contains(note) && !status.contains("no topic is tiered"), "{status}");

    secured.run("acl add operator read --topic history").good();
    let verified = secured.run_as("operator", "remote verify").failed(1, &[]).stdout;
    assert!(verified.contains(note), "{verified}");
    until_blocking("the named topic is checked", || {
        secured.run_as("operator", "remote verify history").code == 0
    });
}

#[test]
fn local_retention_waits_for_a_truncated_object() {
    let site = Site::new();
    let url = format!("tiering.url=file://{}", site.path("store").display());
    let settings =
        [url.as_str(), "storage.retention_check_interval_ms=50ms", "tiering.sweep_delay_ms=1h"];
    let broker = site.broker_with("data", &settings);
    run(&broker, CREATE).good();
    store(&broker, "one");
    store(&broker, "two");
    fs::write(&site.objects()[0], b"").unwrap();
    run(&broker, "topic alter history --config local.retention.ms=1 --yes").good();
    until_blocking("the records leave the disk", || {
        json(&broker, "topic describe history")["partitions"][0]["local_start"] == 2
    });
    assert_eq!(run(&broker, "consume history").good().stdout, "one\ntwo\n");
}
