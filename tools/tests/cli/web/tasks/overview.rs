//! The overview, the lists of topics and groups, and the login.

use thalweg_harness::until_blocking;

use super::html::{attributes, element, text};
use super::{Http, line, publish_numbers, run_shown, started};
use crate::cli::access::{ADMIN_PASSWORD, Secured};
use crate::cli::command_line::moves::{good, two_brokers};

fn links(page: &str, table: &str) -> Vec<String> {
    let all = attributes(element(page, table), "href");
    all.into_iter().filter(|it| !it.contains('?')).collect()
}

#[test]
fn overview_and_lists_show_the_cluster() {
    let (_folder, broker, http) = started();
    line(&broker, "topic create audit --partitions 2").good();
    publish_numbers(&broker, 3);
    line(&broker, "group reset <b>/.. --topic events --to-earliest --execute").good();
    let group = "/groups/%3Cb%3E%2F..";
    let page = |path: &str| http.get(path).good().text();
    let overview = until_blocking("the overview has the group", || {
        Some(page("/")).filter(|it| it.contains(group) && !it.contains("Checking the cluster"))
    });
    assert!(text(&overview, "verdict").starts_with("The cluster is healthy"), "{overview}");
    assert!(text(&overview, "groups").contains("<b>/..no members"), "{overview}");
    assert!(text(&overview, "brokers").contains(&broker.address), "{overview}");

    let topics = |query: &str| links(&page(&format!("/topics?{query}")), "topics");
    assert_eq!(topics("sort=name"), ["/topics/audit", "/topics/events"]);
    assert_eq!(topics("sort=records&page=9"), ["/topics/events", "/topics/audit"]);
    assert_eq!(topics("q=AUD"), ["/topics/audit"]);
    assert_eq!(topics("q=offsets&internal=true"), ["/topics/__consumer_offsets"]);
    assert_eq!(links(&page("/groups"), "groups"), [group]);
    assert_eq!(attributes(&page("/jump?q=evts"), "href"), ["/topics/events"]);
    assert!(text(&http.get("/topics?sort=luck").failed(400, &[]).text(), "error").contains("luck"));

    let style = attributes(&overview, "href").into_iter().find(|it| it.contains("console.css"));
    let style = http.get(&style.unwrap()).good();
    assert!(style.header("cache-control").unwrap().contains("immutable"));
    assert_eq!(http.get("/assets/0/console.css").header("cache-control"), Some("no-store"));
}

#[test]
fn rates_of_the_overview_leave_out_commits() {
    let (_folder, broker, http) = started();
    line(&broker, "topic create a b c d --partitions 1").good();
    let internal_rate = || text(&http.get("/topics/__consumer_offsets").text(), "summary");
    let overview = until_blocking("commits are the only writes", || {
        line(&broker, "group reset billing --topic events --to-earliest --execute").good();
        let rate = internal_rate();
        let is_written = !rate.ends_with(" 0 records/s") && !rate.ends_with("– records/s");
        (rate.ends_with("records/s") && is_written).then(|| http.get("/").good().text())
    });
    assert!(text(&overview, "overview").contains("Records0 /s"), "{overview}");
    assert!(text(&overview, "overview").contains("all topics0"), "{overview}");
}

#[test]
fn each_user_has_a_sample_of_permitted_things() {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    secured.run("topic create secret-topic --partitions 1").good();
    secured.run("group reset secret-group --topic events --to-latest --execute").good();
    secured.add("reader", "--read events");
    let stranger = secured.https();
    assert_eq!(stranger.get("/groups").header("location"), Some("/login?next=%2Fgroups"));
    let refused = stranger.form("/login", &[("user", "reader"), ("password", "wrong")]);
    assert_eq!(refused.status, 401);
    assert!(!text(&refused.text(), "login-error").is_empty());

    let admin = stranger.logged_in("admin", ADMIN_PASSWORD);
    until_blocking("the admin sees everything", || {
        let page = admin.get("/").good().text();
        page.contains("secret-topic") && page.contains("secret-group")
    });
    let password = std::fs::read_to_string(secured.path("reader.password")).unwrap();
    let reader = stranger.logged_in("reader", password.trim());
    until_blocking("the reader sees the topic", || {
        reader.get("/topics").good().text().contains("/topics/events")
    });
    for path in ["/", "/topics?internal=true", "/groups", "/jump"] {
        assert!(!reader.get(path).good().text().contains("secret-"), "{path}");
    }
    let overview = reader.get("/").text();
    assert!(text(&overview, "verdict").starts_with("Your user has no right"), "{overview}");
    assert!(!text(&overview, "verdict").contains("(7)"), "{overview}");
    let sections = ["/", "/topics", "/groups", "/queues", "/transactions", "/schemas"];
    assert_eq!(links(&overview, "sections"), sections);
    assert!(!overview.contains(&secured.broker.address), "{overview}");
}

#[test]
fn broker_has_a_page_with_its_settings() {
    let (_folder, broker, http) = started();
    line(&broker, "cluster set topic_defaults.retention.ms=36h").good();
    let page = http.get("/brokers/1").good().text();
    assert!(text(&page, "settings").contains("topic_defaults.retention.ms36hcluster"), "{page}");
    assert!(text(&page, "default-settings").contains("limits.partitions_max"), "{page}");
    assert!(text(&page, "directories").contains("online"), "{page}");
    assert!(run_shown(&broker, &page).good().stdout.contains("limits.partitions_max"));
    http.get("/brokers/9").failed(404, &["no broker 9"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn move_is_no_lack_of_replicas() {
    let (_folder, first, mut second) = two_brokers();
    assert_eq!(second.stop(), 0);
    good(&first, "cluster move events:0 --to 2");
    let http = Http::of(&first);
    until_blocking("the list shows the move", || {
        let topics = text(&http.get("/topics").good().text(), "list");
        assert!(!topics.contains("under-replicated"), "{topics}");
        topics.contains("1 moving")
    });
    until_blocking("the broker that is down has a remedy", || {
        text(&http.get("/").good().text(), "problems").contains("thalweg cluster remove 2")
    });
}
