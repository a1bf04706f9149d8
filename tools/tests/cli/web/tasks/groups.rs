//! Diagnosing, resetting and deleting groups.

use serde_json::Value;
use thalweg_harness::http::HttpReply;
use thalweg_harness::{Broker, until_blocking};

use super::html::{attributes, element, input, text};
use super::{Http, line, publish_numbers, run_shown, started};
use crate::cli::access::{ADMIN_PASSWORD, Secured};
use crate::cluster::brokers::Cluster;

/// Sends the hidden fields of the form in this HTML, and the `typed` fields.
pub(super) fn submit(http: &Http, form: &str, typed: &[(&str, &str)]) -> HttpReply {
    let inputs =
        form.split("<input type=\"hidden\"").skip(1).map(|it| it.split('>').next().unwrap());
    let hidden: Vec<_> =
        inputs.map(|it| ["name", "value"].map(|part| attributes(it, part).remove(0))).collect();
    let hidden = hidden.iter().map(|[name, value]| (name.as_str(), value.as_str()));
    let fields: Vec<_> = hidden.chain(typed.iter().copied()).collect();
    http.form(&attributes(form, "action")[0], &fields)
}

/// Sends a form without a preview, and agrees to its question.
pub(super) fn confirmed(http: &Http, path: &str, fields: &[(&str, &str)]) -> HttpReply {
    submit(http, element(&http.form(path, fields).good().text(), "question"), &[])
}

fn commit(broker: &Broker, group: &str, offset: &str) {
    let options = ["--topic", "events", "--to-offset", offset, "--execute", "--", group];
    broker.run(&[&["group", "reset"], &options[..]].concat()).good();
}

fn committed(broker: &Broker, group: &str) -> Value {
    let described = broker.run(&["group", "describe", "--output", "json", "--", group]).good();
    described.json()["partitions"][0]["committed"].clone()
}

fn await_cause(http: &Http, path: &str, cause: &str) -> String {
    until_blocking(cause, || {
        let page = http.get(path).good().text();
        (attributes(&page, "data-cause") == [cause]).then_some(page)
    })
}

#[test]
fn reset_commits_the_preview_and_can_be_undone() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 10);
    commit(&broker, "alerts", "4");
    let record = |offset| http.get(&format!("/topics/events/0/{offset}")).good().text();
    assert_eq!([3, 4].map(|it| attributes(&record(it), "data-passed")), [["true"], ["false"]]);

    let preview = http.get("/groups/alerts/reset?to=end").good().text();
    assert_eq!(text(&preview, "reset-summary"), "The group will skip 6 records.");
    assert_eq!(committed(&broker, "alerts"), 4);
    publish_numbers(&broker, 5);
    let confirm = |page: &str| submit(&http, element(page, "reset-offsets"), &[]).good().text();
    let done = confirm(&preview);
    assert_eq!(committed(&broker, "alerts"), 10, "the end at the time of the preview");
    let undone = confirm(&done);
    assert_eq!(committed(&broker, "alerts"), 4);
    assert!(text(&undone, "reset-done").starts_with("The reset is undone"), "{undone}");
    assert!(!undone.contains("reset-undo"), "{undone}");
    commit(&broker, "alerts", "10");
    run_shown(&broker, &done).good();
    assert_eq!(committed(&broker, "alerts"), 4);
    commit(&broker, "alerts", "10");
    let described = line(&broker, "group describe alerts").good().stdout;
    assert!(!described.contains("assigns its partitions itself"), "{described}");

    let back = http.get("/groups/alerts/reset?to=-3&topic=events:0").good().text();
    assert_eq!(text(&back, "reset-summary"), "The group will repeat 3 records.");
    run_shown(&broker, &back).good();
    assert_eq!(committed(&broker, "alerts"), 7);
    http.get("/groups/alerts/reset?to=soon").failed(400, &["soon", "expected"]);
    http.form("/groups/alerts/reset", &[("offsets", "events,0,x")]).failed(400, &["line 1"]);
}

#[test]
fn reset_and_deletion_ask_again_after_a_consumer_ran() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 10);
    commit(&broker, "alerts", "4");
    let preview = http.get("/groups/alerts/reset?to=4").good().text();
    assert!(text(&preview, "reset-summary").contains("neither repeat nor skip"), "{preview}");
    let page = http.get("/groups/alerts").good().text();
    line(&broker, "consume events --group alerts --count 6").good();

    let again = submit(&http, element(&preview, "reset-offsets"), &[]).failed(409, &[]).text();
    assert_eq!(text(&again, "reset-summary"), "The group will repeat 6 records.");
    let refused = submit(&http, element(&page, "delete-form"), &[("confirm", "alerts")]);
    refused.failed(409, &["has changed since your preview"]);
    assert_eq!(committed(&broker, "alerts"), 10);
    submit(&http, element(&again, "question"), &[]).good();
    assert_eq!(committed(&broker, "alerts"), 4);
}

#[test]
fn reset_names_the_moment_that_it_uses() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 3);
    commit(&broker, "alerts", "2");
    for (to, moment) in [("2018-02-01T12:30:00", "12:30"), ("2018-02-01T12:30:00%2B01:00", "11:30")]
    {
        let preview = http.get(&format!("/groups/alerts/reset?to={to}")).good().text();
        let shown = format!("2018-02-01T{moment}:00.000Z (UTC)");
        assert!(text(&preview, "reset-moment").contains(&shown), "{preview}");
    }
    let preview = http.get("/groups/alerts/reset?to=1h").good().text();
    let moment = input(&preview, "moment");
    assert!(attributes(&preview, "data-copy").pop().unwrap().contains(&moment), "{preview}");
    let done = submit(&http, element(&preview, "reset-offsets"), &[]).good().text();
    assert!(text(&done, "reset-moment").contains(&moment), "{done}");
    let noted = line(&broker, "group reset alerts --to 2018-02-01").good().stderr;
    assert!(noted.contains("from 2018-02-01T00:00:00.000Z on"), "{noted}");
}

#[test]
fn new_queue_asks_before_it_takes_over_a_group() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 3);
    commit(&broker, "alerts", "1");
    let loss = "Consumer group alerts becomes a queue";
    line(&broker, "queue create alerts --topic events").failed(2, &["--yes", loss]);
    let request = serde_json::json!({ "group": "alerts", "topics": ["events"] });
    http.json("POST", "/v1/queues", &request).failed(409, &["yes=true", loss]);
    let asked = http.form("/new-queue", &[("name", "alerts"), ("topics", "events")]).good().text();
    assert!(text(&asked, "conversion").contains(loss), "{asked}");
    commit(&broker, "alerts", "2");
    let again = submit(&http, element(&asked, "question"), &[]).failed(409, &[loss]).text();
    line(&broker, "queue describe alerts").failed(1, &["not a queue"]);
    submit(&http, element(&again, "question"), &[]).good();
    line(&broker, "queue describe alerts").good();
    commit(&broker, "audit", "1");
    let request = serde_json::json!({ "group": "audit", "topics": ["events"] });
    assert_eq!(http.json("POST", "/v1/queues?yes=true", &request).status, 201);
}

#[test]
fn monitor_is_offered_no_change_of_a_group() {
    let secured = Secured::start();
    secured.run("queue create mail --topic events --create-topics").good();
    secured.add("watcher", "--monitor");
    let password = std::fs::read_to_string(secured.path("watcher.password")).unwrap();
    let watcher = secured.https().logged_in("watcher", password.trim());
    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
    for (path, offers) in [
        ("/queues", &["new-queue"][..]),
        ("/new-queue", &["queue-submit"]),
        ("/groups/mail", &["pause", "reset", "delete-form"]),
        ("/groups/mail/pause", &["confirm"]),
        ("/groups/mail/reset?to=end", &["reset-confirm"]),
        ("/groups/mail/skip?job=events:0/0", &["confirm"]),
    ] {
        for offer in offers.iter().map(|id| format!(" id=\"{id}\"")) {
            until_blocking(&offer, || admin.get(path).good().text().contains(&offer));
            assert!(!watcher.get(path).text().contains(&offer), "{offer} in {path}");
        }
    }
}

#[test]
#[ignore = "slow: waits for several samples"]
fn diagnosis_follows_the_group_and_members_block_a_reset() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 10);
    commit(&broker, "alerts", "4");
    let page = await_cause(&http, "/groups/alerts", "no-members");
    assert!(text(&page, "diagnosis").contains("6 records"), "{page}");
    assert!(
        text(&http.get("/topics/events?tab=groups").good().text(), "groups").contains("alerts")
    );

    let mut consume = broker.command(&["consume", "events", "--group", "alerts", "--follow"]);
    let _member = Member(consume.stdout(std::process::Stdio::null()).spawn().unwrap());
    let page = await_cause(&http, "/groups/alerts", "caught-up");
    assert!(text(&page, "members").contains("127.0.0.1"), "{page}");
    let preview = http.get("/groups/alerts/reset?to=beginning").good().text();
    assert!(element(&preview, "reset-confirm").contains(" disabled"), "{preview}");
    http.form("/groups/alerts/reset", &[("offsets", "events,0,0")]).failed(409, &["members"]);
    let refused = http.form("/groups/alerts/delete", &[("confirm", "alerts")]);
    assert!(!refused.failed(409, &["end them first, then delete"]).text().contains("(116)"));
    assert_eq!(committed(&broker, "alerts"), 10);
}

/// A consumer that is killed on drop.
struct Member(std::process::Child);

impl Drop for Member {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

#[test]
fn hostile_names_survive_links_commands_and_deletion() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    let names = ["..", "--execute", "a/../b?c#d%2F", "<img src=x>'$(a)\n\u{202e}"];
    for name in names {
        commit(&broker, name, "0");
    }
    let record = http.get("/topics/events/0/1").good().text();
    let groups = element(&record, "record-groups");
    let links = attributes(groups, "href");
    let names_shown = attributes(groups, "data-group");
    assert_eq!(names_shown.len(), names.len());
    for (name, links) in names_shown.iter().zip(links.chunks(2)) {
        let [page, preview] = [0, 1].map(|index| http.get(&links[index]).good().text());
        assert!(![&record, &page, &preview].iter().any(|html| html.contains("<img src=x")));
        submit(&http, element(&preview, "reset-offsets"), &[]).good();
        assert_eq!(committed(&broker, name), 1, "{name}");
        let page = http.get(&links[0]).good().text();
        let delete =
            |typed: &str| submit(&http, element(&page, "delete-form"), &[("confirm", typed)]);
        delete("other").failed(400, &["nothing was deleted"]);
        assert_eq!(delete(&attributes(&page, "data-confirm")[0]).status, 303);
    }
    assert_eq!(line(&broker, "group list --output json").good().json(), serde_json::json!([]));
    http.get("/groups/unknown").failed(404, &["unknown"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn groups_are_unknown_without_a_majority() {
    let mut cluster = Cluster::start(&[]);
    let run = |line: &str| cluster.run(&line.split(' ').collect::<Vec<_>>()).good();
    run("topic create events --partitions 3 --replication-factor 3");
    let groups = ["a", "b", "c", "d"];
    for group in groups {
        run(&format!("group reset {group} --topic events --to-latest --execute"));
    }
    let http = Http::of(cluster.broker(0));
    for group in groups {
        await_cause(&http, &format!("/groups/{group}"), "caught-up");
    }
    cluster.kill(1);
    cluster.kill(2);
    for group in groups {
        let page = await_cause(&http, &format!("/groups/{group}"), "unknown");
        assert!(text(&page, "diagnosis").contains("these figures are"), "{page}");
    }
    let list = http.get("/groups").good().text();
    assert_eq!(attributes(element(&list, "groups"), "data-tone"), ["unknown"; 4]);
}
