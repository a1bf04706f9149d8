//! Each page shows what is true now, or says how old it is.

use thalweg_harness::until_blocking;

use super::html::{attributes, element, text};
use super::{Http, line, publish_numbers, started};
use crate::cli::command_line::moves::{good, two_brokers};

#[test]
fn pages_have_their_time_and_the_disks_are_live() {
    let (_folder, broker, http) = started();
    for path in ["/brokers/1", "/topics/events", "/topics/events?tab=settings", "/schemas"] {
        assert!(text(&http.get(path).good().text(), "page-time").ends_with(" UTC."), "{path}");
    }
    line(&broker, "topic create later --partitions 1").good();
    let update = http.header("thalweg-refresh", "1").get("/disks").good().text();
    assert!(element(&update, "disks").split('>').next().unwrap().contains("data-live"));
    assert!(text(&update, "summary").ends_with(" UTC"), "{update}");
    for expected in ["later", "Last 2\u{a0}min", "move or catch up", "restarts"] {
        assert!(text(&update, "disks").contains(expected), "{expected} in {update}");
    }
}

#[test]
fn clients_are_found_by_each_of_their_topics() {
    let (_folder, broker, http) = started();
    line(&broker, "topic create audit --partitions 1").good();
    publish_numbers(&broker, 100);
    broker.run_with(&["produce", "audit"], b"one\n").good();
    for topic in ["events", "audit"] {
        let page = http.get(&format!("/clients?q={topic}")).good().text();
        let rows = text(&page, "clients");
        assert!(rows.contains("thalweg-cli") && rows.contains(topic), "{rows}");
        assert!(rows.contains("B total") && !rows.contains("thalweg-http"), "{rows}");
    }
}

#[test]
#[ignore = "slow: runs real processes"]
fn pages_name_their_broker_the_others_and_their_gaps() {
    let (_folder, first, mut second) = two_brokers();
    let http = Http::of(&first);
    let overview = until_blocking("the page knows the other console", || {
        Some(http.get("/").good().text()).filter(|page| page.contains("id=\"consoles\""))
    });
    let banner = element(&overview, "offline");
    let silent = "Broker 1, which serves this page, does not answer";
    assert_eq!(attributes(banner, "data-silent"), [silent]);
    assert_eq!(attributes(banner, "href"), [format!("http://{}/", second.http)]);

    assert_eq!(second.stop(), 0);
    good(&first, "cluster move events:0 --to 2");
    until_blocking("the totals name the missing broker", || {
        let page = http.get("/clients").good().text();
        text(&page, "about-totals").contains("Broker 2 does not answer")
            && !page.contains("id=\"consoles\"")
    });
    until_blocking("the disks name the move", || {
        text(&http.get("/disks").good().text(), "disks").contains("Moves are copying")
    });
}
