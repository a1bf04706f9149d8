//! The forms of topics and of the trash apply only to the topic and the state that they have shown.

use thalweg_harness::Broker;
use thalweg_harness::http::{Http, HttpReply};

use super::html::{attributes, element, input, text};
use super::{line, publish_numbers, started};
use crate::cli::access::Secured;
use crate::cli::command_line::topic_state;

const CHANGED: &str = "has changed since your preview";
const NAME: (&str, &str) = ("confirm", "events");

/// Sends the form with this id as a browser would: with its hidden fields, and the `typed` ones.
fn submit(http: &Http, page: &str, id: &str, typed: &[(&str, &str)]) -> HttpReply {
    let form = element(page, id);
    let hidden = form.split('<').filter(|tag| tag.contains(" type=\"hidden\""));
    let hidden: Vec<_> =
        hidden.map(|tag| ["name", "value"].map(|name| attributes(tag, name).remove(0))).collect();
    let hidden = hidden.iter().map(|[name, value]| (name.as_str(), value.as_str()));
    let fields: Vec<_> = hidden.chain(typed.iter().copied()).collect();
    http.form(&attributes(form, "action")[0], &fields)
}

/// Puts a new topic with these records in the place of `events`.
fn replace_topic(broker: &Broker, records: usize) {
    line(broker, "topic delete events --purge --yes").good();
    line(broker, "topic create events --partitions 1").good();
    if records > 0 {
        publish_numbers(broker, records);
    }
}

fn count(broker: &Broker, topic: &str) -> usize {
    line(broker, &format!("consume {topic}")).good().stdout.lines().count()
}

#[test]
fn old_preview_deletes_no_record_of_a_newer_topic() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 5);
    let path = "/topics/events/delete-records";
    let old = http.get(&format!("{path}?before=end")).good().text();
    for records in [2, 8] {
        replace_topic(&broker, records);
        submit(&http, &old, "delete-form", &[NAME]).failed(409, &[CHANGED]);
        assert_eq!(count(&broker, "events"), records);
    }
    let new = submit(&http, &old, "delete-form", &[NAME]).text();
    assert!(text(&new, "losses").contains("8 records"), "{new}");
    publish_numbers(&broker, 1);
    submit(&http, &new, "delete-form", &[NAME]).good();
    assert_eq!(count(&broker, "events"), 1);

    for age in ["6m", "-6m", "6m+ago"] {
        http.get(&format!("{path}?before={age}")).failed(400, &["minutes or months"]);
    }
    http.get(&format!("{path}?before=6min")).good();
}

#[test]
fn topic_is_deleted_only_as_its_form_has_shown_it() {
    let (_folder, broker, http) = started();
    let delete = |page: &str| submit(&http, page, "delete-form", &[NAME]);
    let empty = http.get("/topics/events?tab=settings").good().text();
    publish_numbers(&broker, 2);
    let filled = delete(&empty).failed(409, &[CHANGED, "with 2 records"]).text();
    replace_topic(&broker, 3);
    let newer = delete(&filled).failed(409, &[CHANGED, "with 3 records"]).text();
    publish_numbers(&broker, 1);
    delete(&newer).failed(200, &["The topic is deleted"]);

    let trashed = attributes(element(&http.get("/trash").text(), "trash"), "href");
    for path in ["", "?tab=settings", "/0/0", "/publish", "/add-partitions"] {
        let page = http.get(&format!("/topics/events{path}")).failed(404, &["was deleted"]).text();
        assert_eq!(attributes(element(&page, "error"), "href"), trashed, "{path}");
    }
    let open_tab = http.header("thalweg-refresh", "1").get("/topics/events").good().text();
    assert!(text(&open_tab, "topic-problems").contains("was deleted"), "{open_tab}");
}

#[test]
fn settings_and_partitions_change_only_as_previewed() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    let shorter = [("key", "retention.ms"), ("value", "2h")];
    let question = http.form("/topics/events/settings", &shorter).good().text();
    let growth = http.get("/topics/events/add-partitions").good().text();
    let two = [("partitions", "2")];
    for records in [0, 3] {
        replace_topic(&broker, records);
        let before = topic_state(&broker, "events");
        submit(&http, &question, "delete-form", &[NAME]).failed(409, &[CHANGED]);
        submit(&http, &growth, "partitions-form", &two).failed(409, &[CHANGED]);
        assert_eq!(topic_state(&broker, "events"), before);
    }
    let question = submit(&http, &question, "delete-form", &[NAME]).text();
    let growth = submit(&http, &growth, "partitions-form", &two).text();
    publish_numbers(&broker, 1);
    submit(&http, &question, "delete-form", &[NAME]).failed(200, &["is changed"]);
    assert_eq!(submit(&http, &growth, "partitions-form", &two).status, 303);
}

#[test]
fn selection_publishes_no_record_of_a_newer_topic() {
    let (_folder, broker, http) = started();
    line(&broker, "topic create copies --partitions 1").good();
    publish_numbers(&broker, 1);
    let selection = [("record", "0/0"), ("to", "copies")];
    let old = http.get("/topics/events").good().text();
    replace_topic(&broker, 1);
    submit(&http, &old, "republish", &selection).failed(409, &["select the records again"]);
    assert_eq!(count(&broker, "copies"), 0);
    submit(&http, &http.get("/topics/events").text(), "republish", &selection).good();
    assert_eq!(count(&broker, "copies"), 1);
}

#[test]
fn trash_purges_and_displaces_only_what_it_has_shown() {
    let (_folder, broker, http) = started();
    line(&broker, "topic delete events --yes").good();
    let empty = http.get("/trash/events").good().text();
    line(&broker, "trash restore events").good();
    publish_numbers(&broker, 2);
    line(&broker, "topic delete events --yes").good();
    submit(&http, &empty, "delete-form", &[NAME]).failed(409, &[CHANGED]);

    line(&broker, "topic create events --partitions 1").good();
    let taken = http.get("/trash/events").good().text();
    replace_topic(&broker, 1);
    let restore = |page: &str| submit(&http, page, "restore-form", &[("displace", "newer")]);
    let again = restore(&taken).failed(409, &[CHANGED]).text();
    assert_eq!(input(&again, "displace"), "newer");
    restore(&again).good();
    assert_eq!([count(&broker, "events"), count(&broker, "newer")], [2, 1]);
}

#[test]
fn monitor_is_offered_no_form_of_a_topic() {
    let secured = Secured::start();
    secured.run("topic create events former --partitions 1").good();
    secured.run("topic delete former --yes").good();
    secured.run("produce events").good();
    secured.add("watcher", "--monitor");
    secured.add("owner", "--manage events --manage former");
    let [watcher, owner] = ["watcher", "owner"].map(|user| secured.browser_of(user));
    for (path, ids) in [
        ("/topics", &["new-topic"][..]),
        ("/topics/events", &["publish", "search", "republish"]),
        ("/topics/events?tab=partitions", &["add-partitions", "delete-records"]),
        ("/topics/events?tab=settings", &["alter-form", "delete-form"]),
        ("/topics/events/delete-records?before=end", &["delete-form"]),
        ("/trash/former", &["delete-form"]),
    ] {
        let pages = [&watcher, &owner].map(|http| http.get(path).good().text());
        for id in ids {
            let has_it = pages.each_ref().map(|page| page.contains(&format!(" id=\"{id}\"")));
            assert_eq!(has_it, [false, true], "{id} at {path}");
        }
    }
    assert!(!owner.get("/trash/former").good().text().contains("restore-form"));
}

#[test]
fn description_of_a_topic_has_the_reasons_of_refusals() {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    secured.add("shop", "--write other --read events");
    secured.run_as("shop", "produce events").failed(1, &["lacks the right write"]);
    let described = secured.run("topic describe events").good().stdout;
    let refusal = described.lines().find(|line| line.contains("was refused for events"));
    assert!(refusal.is_some_and(|line| line.contains("lacks the right write")), "{described}");
}
