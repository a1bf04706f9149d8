//! Commands for many topics or groups need few requests, which the broker's metrics count.

use std::collections::BTreeMap;
use std::fmt::Write;

use thalweg_harness::raw::Connection;
use thalweg_harness::{Broker, Ran};
use thalweg_protocol::native::{Api, ListGroupsRequest};

use super::access::Secured;

/// A broker whose metrics need no login. Its console samples nothing without a visitor, so the
/// broker gets only the requests of the test.
pub fn counting_broker() -> Secured {
    let settings = ["tls.mode=optional", "access.mode=enforce", "access.open_metrics=true"];
    Secured::start_with(&settings.map(str::to_owned))
}

/// The number of requests of each kind.
#[derive(Debug)]
pub struct RequestCounts(BTreeMap<Api, f64>);

impl RequestCounts {
    /// The requests that the broker answers during `work`.
    pub fn during(broker: &Broker, work: impl FnOnce()) -> Self {
        let before = broker.metrics();
        work();
        let after = broker.metrics();
        let count = |api: &Api| {
            let label = format!("request=\"{}\"", api.name());
            let name = "thalweg_requests_total";
            (*api, after.sum(name, &label) - before.sum(name, &label))
        };
        Self(Api::ALL.iter().map(count).filter(|(_, count)| *count > 0.0).collect())
    }

    pub fn has(&self, api: Api) -> bool {
        self.0.contains_key(&api)
    }

    /// Without the requests that open a connection.
    pub fn total(&self) -> f64 {
        let is_opening = |api: &Api| matches!(api, Api::Handshake | Api::Authenticate);
        self.0.iter().filter(|(api, _)| !is_opening(api)).map(|(_, count)| count).sum()
    }
}

/// Runs a command that must succeed with at most this number of requests.
fn run_within(secured: &Secured, requests_max: f64, line: &str) -> Ran {
    let mut ran = None;
    let line = format!("{line} --timeout 1min");
    let counts = RequestCounts::during(&secured.broker, || ran = Some(secured.run(&line).good()));
    assert!((1.0..=requests_max).contains(&counts.total()), "{counts:?}");
    ran.unwrap()
}

fn names(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}-{number}")).collect()
}

#[test]
fn three_hundred_topics_take_ten_requests() {
    let secured = counting_broker();
    let create = format!("topic create -p 1 {}", names("old", 300).join(" "));
    let created = run_within(&secured, 10.0, &create).stdout;
    assert_eq!(created.matches("created topic").count(), 300);
    let again = run_within(&secured, 10.0, &format!("{create} --if-not-exists")).stdout;
    assert_eq!(again.matches("exists already").count(), 300);

    let mut file = String::new();
    for name in [names("old", 280), names("new", 20)].concat() {
        writeln!(file, "[[topic]]\nname = \"{name}\"\npartitions = 1").unwrap();
    }
    secured.write("topics.toml", file);
    let applied = run_within(&secured, 10.0, "topic apply topics.toml --yes").stdout;
    assert_eq!(applied.matches("created topic new-").count(), 20);
    let again = run_within(&secured, 10.0, "topic apply topics.toml --yes").stdout;
    assert!(again.contains("nothing to change"), "{again}");

    secured.run("topic create fresh old-7").failed(1, &["old-7"]);
    secured.run("topic describe fresh").failed(1, &["fresh"]);
}

#[test]
fn backup_asks_for_all_log_ends_together() {
    let secured = counting_broker();
    secured.run(&format!("topic create -p 1 {}", names("empty", 40).join(" "))).good();
    secured.run("produce empty-7").good();
    for _ in 0..2 {
        run_within(&secured, 30.0, "backup create copy");
    }
    let verified = secured.run("backup verify copy --output json").good().json();
    assert!(verified["topics"] == 40 && verified["bytes"].as_u64() > Some(0), "{verified}");
}

#[test]
fn groups_of_a_topic_are_listed_without_the_others() {
    let secured = counting_broker();
    secured.run("topic create orders news -p 1").good();
    for (topic, group) in [("orders", "billing"), ("news", "press")] {
        secured.run(&format!("produce {topic}")).good();
        secured.run(&format!("consume {topic} --group {group} --count 1")).good();
    }
    let hit = secured.run("find orders --contains hello --output json").good().stdout;
    assert!(hit.contains("billing") && !hit.contains("press"), "{hit}");

    secured.add("ann", "--read news --group billing --group press");
    secured.add("ada", "--admin");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listed = |user: &str, topic: &str| {
        let request = ListGroupsRequest { states: Vec::new(), topic: Some(topic.to_owned()) };
        let password = secured.password_of(user);
        let listing = runtime.block_on(async {
            let mut raw = Connection::native_login(&secured.broker.address, user, &password).await;
            raw.native(&request).await.unwrap()
        });
        listing.groups.into_iter().map(|listed| listed.group).collect::<Vec<_>>()
    };
    assert_eq!(listed("ada", "orders"), ["billing"]);
    assert!(listed("ada", "missing").is_empty());
    assert_eq!(listed("ann", "news"), ["press"]);
    assert!(listed("ann", "orders").is_empty(), "the topic is hidden from this user");
}
