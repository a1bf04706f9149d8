//! The command line, the HTTP API, `top`, the console and the metrics agree on the status of a
//! group.

use serde_json::{Value, json};
use tempfile::TempDir;
use thalweg_harness::member::MemberProcess;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, runtime, until_blocking};
use thalweg_protocol::Offset;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::offset_commit::{CommitPartition, CommitTopic, OffsetCommitRequest};

use super::html::{attributes, element, text};
use super::{Http, line, publish_numbers};
use crate::cli::transactions::OpenProduce;

/// A broker with the topic `events` of one partition, whose metrics follow the groups quickly.
pub(super) fn started() -> (TempDir, Broker, Http) {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["groups.lag_interval_ms=20", "groups.offsets_partitions=1"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    line(&broker, "topic create events --partitions 1").good();
    let http = Http::of(&broker);
    (folder, broker, http)
}

pub(super) fn commit(http: &Http, group: &str, offset: i64) {
    let offsets = json!({ "offsets": [{ "topic": "events", "partition": 0, "offset": offset }] });
    http.json("PUT", &format!("/v1/groups/{group}/offsets"), &offsets).good();
}

/// Commits without being a member. Kafka's protocol accepts an offset beyond the end of the log.
pub(super) fn commit_as_kafka(broker: &Broker, group: &str, offset: i64) {
    let partition = CommitPartition { committed_offset: Offset::new(offset), ..Default::default() };
    let name = "events".to_owned();
    let partitions = vec![partition];
    let topics = vec![CommitTopic { name, partitions, ..Default::default() }];
    let request = OffsetCommitRequest { group_id: group.to_owned(), topics, ..Default::default() };
    runtime().block_on(async {
        let mut connection = Connection::connect(&broker.address).await;
        let response = connection.try_kafka(8, &request).await.unwrap();
        assert_eq!(response.topics[0].partitions[0].error_code, ErrorCode::NONE);
    });
}

pub(super) fn printed(broker: &Broker, words: &str) -> Value {
    line(broker, &format!("{words} --output json")).good().json()
}

pub(super) fn await_metric(http: &Http, name: &str, group: &str, value: i64) {
    let wanted = format!("thalweg_group_{name}{{group=\"{group}\"}} {value}");
    until_blocking(&wanted, || http.get("/metrics").text().lines().any(|line| line == wanted));
}

/// Waits until every tool has this note about the only partition of the group `g`, and returns the
/// group's page.
fn await_note(broker: &Broker, http: &Http, note: &str) -> String {
    for command in ["group describe g", "top --once --interval 100ms"] {
        until_blocking(command, || line(broker, command).good().stdout.contains(note));
    }
    until_blocking(note, || {
        Some(http.get("/groups/g").good().text()).filter(|it| it.contains(note))
    })
}

fn names(listed: &Value) -> Vec<&str> {
    listed.as_array().unwrap().iter().map(|it| it["group"].as_str().unwrap()).collect()
}

#[test]
fn records_deleted_unread_are_reported() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 1_000);
    commit(&http, "g", 100);
    line(&broker, "topic delete-records events --before 1000").good();

    let sentence = "900 records were deleted before the group committed them";
    for described in [printed(&broker, "group describe g"), http.get("/v1/groups/g").json()] {
        assert_eq!(described["status"], "records-deleted");
        assert_eq!(described["diagnosis"], sentence);
        assert_eq!(described["partitions"][0]["deleted_records"], 900);
    }
    let page = await_note(&broker, &http, "900 records deleted uncommitted");
    assert!(text(&page, "diagnosis").contains(sentence), "{page}");
    await_metric(&http, "deleted_unread_records", "g", 900);

    commit(&http, "g", 1_000);
    assert_eq!(printed(&broker, "group describe g")["status"], "caught-up");
    await_metric(&http, "deleted_unread_records", "g", 0);
}

#[test]
fn offset_beyond_the_end_is_reported() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 5);
    commit(&http, "g", 5);
    assert_eq!(printed(&broker, "group describe g")["status"], "caught-up");
    commit_as_kafka(&broker, "g", 6);
    assert_eq!(printed(&broker, "group describe g")["status"], "beyond-end");
    let page = await_note(&broker, &http, "beyond the log end");
    assert_eq!(attributes(&page, "data-cause"), ["beyond-end"]);
    await_metric(&http, "beyond_end_partitions", "g", 1);
}

#[test]
fn open_transaction_is_named_also_behind_a_marker() {
    let (_folder, broker, http) = started();
    broker.run_with(&["produce", "events", "--transaction", "done"], b"read\n").good();
    until_blocking("the marker is written", || {
        line(&broker, "consume events").good().stdout.contains("read")
    });
    let _open = OpenProduce::start(&broker, "batch-job", "held");
    publish_numbers(&broker, 3);
    commit(&http, "early", 0);
    commit(&http, "g", 1);
    commit(&http, "uncommitted", 3);

    let page = await_note(&broker, &http, "waits for transaction batch-job, open for ");
    assert!(attributes(element(&page, "partitions"), "href").contains(&"/transactions".to_owned()));
    let partition =
        |group: &str| http.get(&format!("/v1/groups/{group}")).json()["partitions"][0].clone();
    assert_eq!(partition("g")["transactional_id"], "batch-job");
    await_metric(&http, "held_records", "g", 5);
    for group in ["early", "uncommitted"] {
        assert_eq!(partition(group)["is_held"], false, "{group}");
        await_metric(&http, "held_records", group, 0);
    }

    line(&broker, "transaction abort batch-job --yes").good();
    await_metric(&http, "held_records", "g", 0);
    assert_eq!(partition("g")["is_held"], false);
}

#[test]
#[ignore = "slow: waits until a transaction is ten seconds old"]
fn waiting_member_is_not_blamed() {
    let (_folder, broker, http) = started();
    let _open = OpenProduce::start(&broker, "batch-job", "held");
    let _member = MemberProcess::start(&broker, "events", "g", &[]);
    let page = until_blocking("the status", || {
        let page = http.get("/groups/g").text();
        (attributes(&page, "data-cause") == ["open-transaction"]).then_some(page)
    });
    assert!(text(&page, "diagnosis").contains("waits for transaction batch-job"), "{page}");
    assert_eq!(printed(&broker, "group list")[0]["status"], "open-transaction");
}

#[test]
fn groups_are_sorted_by_severity_and_filtered_by_status() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 100);
    for (group, offset) in [("a-fine", 100), ("b-near", 97), ("c-far", 10)] {
        commit(&http, group, offset);
    }
    commit_as_kafka(&broker, "d-beyond", 101);
    let listed = printed(&broker, "group list");
    assert_eq!(names(&listed), ["a-fine", "b-near", "c-far", "d-beyond"]);
    assert_eq!(listed[2]["lag_records"], 90);
    let sorted = ["d-beyond", "c-far", "b-near", "a-fine"];
    assert_eq!(names(&printed(&broker, "group list --sort trouble")), sorted);
    let query = "/v1/groups?status=no-members&sort=trouble";
    assert_eq!(names(&http.get(query).good().json()), sorted[1..3]);

    let links = sorted.map(|name| format!("/groups/{name}"));
    let rows = |path: &str| {
        let mut found = attributes(&http.get(path).good().text(), "href");
        found.retain(|link| link.starts_with("/groups/"));
        found
    };
    until_blocking("the console has sampled all groups", || rows("/groups") == links);
    assert_eq!(rows("/groups?status=no-members"), links[1..3]);
    http.get("/groups?status=tired").failed(400, &["no-members"]);
    assert_eq!(http.get("/v1/groups?status=slow-consumers").good().json(), json!([]));
    line(&broker, "group list --status tired").failed(2, &["records-deleted"]);
}

#[test]
fn reset_says_what_it_creates_and_changes() {
    let (_folder, broker, http) = started();
    let warning = "there is no group typo yet";
    let reset = "/v1/groups/typo/reset?topic=events&to_latest";
    assert!(http.send("POST", reset, b"").good().json()["warnings"].to_string().contains(warning));
    assert!(http.get("/groups/typo/reset?topic=events&to=end").good().text().contains(warning));
    let created = line(&broker, "group reset typo --topic events --to-latest --execute").good();
    for expected in [warning, "committed the new offsets of group typo in 1 partition"] {
        assert!(created.stderr.contains(expected), "{created:?}");
    }
    assert_eq!(http.send("POST", reset, b"").good().json()["warnings"], json!([]));
}

#[test]
#[ignore = "slow: waits until a group counts as stuck"]
fn advice_for_a_stuck_group_leads_past_its_record() {
    let (_folder, broker, _) = started();
    publish_numbers(&broker, 3);
    let described = until_blocking("the group is stuck", || {
        commit_as_kafka(&broker, "g", 2);
        Some(printed(&broker, "group describe g")).filter(|it| it["status"] == "stuck-partition")
    });
    let advice = described["advice"].as_str().unwrap();
    let mut commands = advice.split('`').filter_map(|text| text.strip_prefix("thalweg "));

    let record = line(&broker, commands.next().unwrap()).good().json();
    assert_eq!(record["value"], "2");
    let after = (record["offset"].as_i64().unwrap() + 1).to_string();
    line(&broker, &commands.next().unwrap().replace("OFFSET", &after)).good();
    assert_eq!(printed(&broker, "group describe g")["status"], "caught-up");
}
