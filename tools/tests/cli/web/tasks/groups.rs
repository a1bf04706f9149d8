//! Diagnosing, resetting and deleting groups.

use serde_json::Value;
use thalweg_harness::{Broker, until_blocking};

use super::html::{attributes, element, input, text};
use super::{Http, line, publish_numbers, run_shown, started};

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
    let confirm = |page: &str| {
        let offsets = input(page, "offsets").replace('\n', "\r\n");
        http.form("/groups/alerts/reset", &[("offsets", &offsets)]).good().text()
    };
    let done = confirm(&preview);
    assert_eq!(committed(&broker, "alerts"), 10, "the end at the time of the preview");
    let undone = confirm(&done);
    assert_eq!(committed(&broker, "alerts"), 4);
    run_shown(&broker, &undone).good();
    assert_eq!(committed(&broker, "alerts"), 10);

    let back = http.get("/groups/alerts/reset?to=-3&topic=events:0").good().text();
    assert_eq!(text(&back, "reset-summary"), "The group will repeat 3 records.");
    run_shown(&broker, &back).good();
    assert_eq!(committed(&broker, "alerts"), 7);
    http.get("/groups/alerts/reset?to=soon").failed(400, &["soon", "expected"]);
    http.form("/groups/alerts/reset", &[("offsets", "events,0,x")]).failed(400, &["line 1"]);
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
        http.form(&format!("{}/reset", links[0]), &[("offsets", &input(&preview, "offsets"))])
            .good();
        assert_eq!(committed(&broker, name), 1, "{name}");
        let delete =
            |typed: &str| http.form(&format!("{}/delete", links[0]), &[("confirm", typed)]);
        delete("other").failed(400, &["nothing was deleted"]);
        assert_eq!(delete(&attributes(&page, "data-confirm")[0]).status, 303);
    }
    assert_eq!(line(&broker, "group list --output json").good().json(), serde_json::json!([]));
    http.get("/groups/unknown").failed(404, &["unknown"]);
}
