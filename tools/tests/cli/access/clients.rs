//! The list of clients and the metrics by user, through commands, HTTP and the console.

use serde_json::{Value, json};
use thalweg_harness::http::Http;
use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, Metrics, until_blocking};
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::request_frame;

use super::{ADMIN_PASSWORD, Secured};

fn list(secured: &Secured, options: &str) -> Vec<Value> {
    let listed = secured.run(&format!("client list {options} --output json")).good().json();
    listed.as_array().unwrap().clone()
}

/// The sum of all clients of a user.
fn usage_of(secured: &Secured, user: &str) -> Value {
    list(secured, &format!("{user} --by user")).pop().unwrap_or_default()
}

fn password(secured: &Secured, user: &str) -> String {
    std::fs::read_to_string(secured.path(&format!("{user}.password"))).unwrap().trim().to_owned()
}

fn metrics(secured: &Secured) -> Metrics {
    Metrics::parse(&secured.https().basic("admin", ADMIN_PASSWORD).get("/metrics").good().text())
}

/// Waits, because a scrape may fall between the two counters of one batch.
fn until_sums_are_totals(secured: &Secured) -> Metrics {
    until_blocking("the sums by user equal the totals", || {
        let metrics = metrics(secured);
        let sum = |name: &str| metrics.sum(&format!("thalweg_{name}_total"), "");
        let pairs = [
            (sum("user_written_bytes"), sum("produced_bytes")),
            (sum("user_read_bytes"), sum("fetched_bytes") + sum("search_read_bytes")),
            (sum("user_throttled_seconds"), sum("throttled_seconds")),
        ];
        let are_equal = pairs.iter().all(|(users, total)| (users - total).abs() < 0.001);
        if are_equal { Ok(metrics) } else { Err(pairs) }
    })
}

#[test]
#[ignore = "slow: runs thirty commands"]
fn every_path_of_records_is_billed_to_its_user() {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    secured.run("queue create mail --topic events --attempts 1").good();
    for user in ["writer", "poster"] {
        secured.add(user, "--write events");
    }
    for user in ["reader", "member", "finder", "worker", "browser"] {
        secured.add(user, "--read events --group mail --group readers");
    }
    let http = |user| secured.https().basic(user, &password(&secured, user));
    secured.run_as("writer", "produce events --key k").good();
    http("poster").post("/v1/topics/events/records", "text/plain", "posted").good();
    secured.run_as("reader", "consume events").good();
    secured.run_as("member", "consume events --group readers --count 2").good();
    secured.run_as("finder", "find events --contains hello").good();
    http("browser").get("/v1/topics/events/records").good();
    assert!(
        http("worker")
            .send("POST", "/v1/queues/mail/receive?wait=20s", b"")
            .good()
            .text()
            .contains("hello")
    );

    let metrics = until_sums_are_totals(&secured);
    let billed = |name: &str, user: &str| {
        metrics.sum(&format!("thalweg_user_{name}_total"), &format!("user=\"{user}\""))
    };
    assert!(billed("written_bytes", "(broker)") > 0.0, "the offsets of the group");
    for (name, users) in [
        ("written_bytes", &["writer", "poster"][..]),
        ("read_bytes", &["reader", "member", "finder", "worker", "browser"]),
    ] {
        for user in users {
            let listed = usage_of(&secured, user)[name].as_f64().unwrap();
            assert!(listed > 0.0 && (listed - billed(name, user)).abs() < 0.5, "{user}: {listed}");
        }
    }
    let described = secured.run("topic describe events").good().stdout;
    for (user, role) in [("writer", "writes"), ("reader", "reads"), ("worker", "reads")] {
        let is_named = |line: &str| line.contains(&format!(" {user} ")) && line.contains(role);
        assert!(described.lines().any(is_named), "{user}: {described}");
    }
}

#[test]
fn throttled_user_is_named_everywhere() {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    secured.add("greedy", "--write events");
    secured.run("quota set greedy --produce 1").good();
    secured.run_as("greedy", "produce events").good();
    secured.broker.log_until("a quota throttles this user");
    let log = secured.broker.log();
    let lines: Vec<_> = log.lines().filter(|line| line.contains("a quota throttles")).collect();
    assert!(matches!(lines[..], [line] if line.contains("greedy")), "{lines:?}");
    assert!(lines[0].contains("producer_byte_rate"), "{lines:?}");
    let metrics = until_sums_are_totals(&secured);
    assert!(metrics.sum("thalweg_user_throttled_seconds_total", "user=\"greedy\"") > 0.0);
    assert_eq!(list(&secured, "--sort throttled")[0]["user"], "greedy");
}

#[test]
#[ignore = "slow: runs many commands"]
fn list_needs_its_right_and_hides_topics() {
    let secured = Secured::start();
    secured.run("topic create secret-plans --partitions 1").good();
    secured.run("topic create events --partitions 1").good();
    secured.run("produce secret-plans").good();
    secured.run("produce events").good();
    secured.add("reader", "--read events");
    secured.run_as("reader", "client list").failed(1, &["describe"]);
    let described = secured.run_as("reader", "topic describe events --output json").good().json();
    assert_eq!(described.get("clients"), None);
    let reader = secured.https().logged_in("reader", &password(&secured, "reader"));
    assert_eq!(reader.get("/clients").status, 403);
    assert!(!reader.get("/topics/events?tab=clients").text().contains("thalweg-cli"));

    secured.run("acl add reader describe --cluster").good();
    let listed = secured.run_as("reader", "client list admin --output json").good().json();
    assert_eq!(listed[0]["topics"], json!(["events"]));
    assert!(!secured.run_as("reader", "top --once --output json").good().stdout.contains("secret"));
    secured.run_as("reader", "client list --topic secret-plans").failed(1, &["describe"]);
    secured.run("client list --topic absent").failed(1, &["absent"]);
}

#[test]
fn failed_logins_are_listed_without_their_user() {
    let secured = Secured::start();
    secured.write("ghost.password", "a wrong password");
    secured.run_as("ghost", "topic list").failed(1, &["refused the login"]);
    until_blocking("the connection is listed", || {
        list(&secured, "").iter().any(|client| client["user"] == "(no login)")
    });
    assert_eq!(list(&secured, "ghost"), [] as [Value; 0]);
}

#[test]
#[ignore = "slow: runs many commands"]
fn list_shows_who_uses_the_former_password() {
    let secured = Secured::start();
    secured.add("billing", "--read events");
    let former = password(&secured, "billing");
    secured.write("new.password", "the new password of billing");
    secured.run("user password billing --keep-former 1h --new-password-file new.password").good();
    let login = "topic list --user billing --password-file new.password";
    secured.run(login).good();
    assert_eq!(list(&secured, "billing --former-password"), [] as [Value; 0]);
    secured.https().basic("billing", &former).get("/v1/topics").good();
    let outdated = list(&secured, "billing --former-password");
    let ids: Vec<_> = outdated.iter().map(|client| &client["client_id"]).collect();
    assert_eq!(ids, ["thalweg-http"]);
    assert!(secured.run("client list billing").good().stdout.contains("former password"));
}

/// Without logins, too.
#[tokio::test(flavor = "multi_thread")]
async fn names_of_clients_stay_text() {
    const ID: &str = "<script>\x1b[2J\n\u{202e}\"";
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let request = ApiVersionsRequest {
        client_software_name: "sarama".to_owned(),
        client_software_version: "1.2".to_owned(),
    };
    let mut connection = Connection::connect(&broker.address).await;
    connection.exchange(&request_frame(3, 1, Some(ID), &request)).await;

    let http = Http::of(&broker);
    let listed = http.get("/v1/clients?user=ANONYMOUS&sort=connections").good().json();
    let client =
        listed.as_array().unwrap().iter().find(|client| client["client_id"] == ID).unwrap();
    let fields = ["address", "library", "connections", "requests"].map(|field| &client[field]);
    assert_eq!(json!(fields), json!(["127.0.0.1", "sarama/1.2", 1, 1]));
    for command in [&["client", "list"][..], &["top", "--once", "--interval", "100ms"]] {
        let shown = broker.run(command).good().stdout;
        assert!(shown.contains("sarama/1.2") && !shown.contains(['\x1b', '\u{202e}']), "{shown}");
    }
    // The commands have made more requests, but only to look at the clients.
    let by_load = broker.run(&["client", "list", "--output", "json"]).good().json();
    assert_eq!(by_load[0]["client_id"], ID);
    let page = http.get("/clients?q=sarama").good().text();
    assert!(page.contains("&lt;script&gt;") && !page.contains(['\x1b', '\u{202e}']), "{page}");
    http.get("/v1/clients?by=colour").failed(400, &["by"]);
}
