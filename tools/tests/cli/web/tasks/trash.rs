//! The pages of the trash restore and purge deleted topics.

use thalweg_harness::http::Http;
use thalweg_harness::until_blocking;

use super::html::{attributes, element, input, text};
use super::{line, publish_numbers, run_shown, started};

/// Deletes the topic `events`, and returns the path of its page in the trash.
fn delete(http: &Http) -> String {
    let deleted = http.form("/topics/events/delete", &[("confirm", "events")]).good().text();
    assert!(text(&deleted, "done").contains("can be undone until"), "{deleted}");
    attributes(element(&http.get("/trash").good().text(), "trash"), "href").remove(0)
}

#[test]
fn deleted_topic_is_restored_in_place_of_a_newer_topic() {
    let (_folder, broker, http) = started();
    publish_numbers(&broker, 2);
    assert!(http.get("/topics").good().text().contains("href=\"/trash\""));
    // The page does not wait for a slow broker.
    until_blocking("the form says that the deletion can be undone", || {
        let settings = http.get("/topics/events?tab=settings").good().text();
        text(&settings, "delete-form").contains("can be undone for at most")
    });
    let path = delete(&http);
    assert!(!http.get(&path).good().text().contains("restore-displace"));
    let missing = http.get("/topics/events").failed(404, &["it was deleted"]).text();
    assert!(!missing.contains("creates one"), "{missing}");

    line(&broker, "topic create events").good();
    until_blocking("the first page names both topics", || {
        http.get("/").good().text().contains("deleted and created again")
    });
    let restore = |fields: &[(&str, &str)]| http.form(&format!("{path}/restore"), fields);
    let taken =
        restore(&[("name", "")]).failed(409, &["restore-displace", "events --merge"]).text();
    let refusal = text(&taken, "form-error");
    assert!(
        refusal.contains("has the name events now") && !refusal.contains("displace"),
        "{refusal}"
    );
    assert!(text(&taken, "delete-form").contains("The newer topic of this name stays"), "{taken}");
    let refused = restore(&[("displace", "<b>")]).failed(400, &["&lt;b&gt;"]).text();
    assert_eq!(input(&refused, "displace"), "<b>");
    let restored = restore(&[("name", ""), ("displace", "newer")]).good().text();
    assert!(text(&restored, "done").contains("has the name newer"), "{restored}");
    assert_eq!(line(&broker, "consume events").good().stdout, "0\n1\n");
    http.get("/trash").failed(200, &["The trash is empty"]);
    http.get(&path).failed(404, &["the trash has no topic"]);
}

#[test]
fn purge_needs_the_name_and_shown_commands_work() {
    let (_folder, broker, http) = started();
    let path = delete(&http);
    let command = http.form(&format!("{path}/restore/command"), &[]).good().text();
    assert_eq!(run_shown(&broker, &command).good().stdout, "restored topic events\n");

    let path = delete(&http);
    let purge = |typed| http.form(&format!("{path}/purge"), &[("confirm", typed)]);
    purge("").failed(400, &["nothing was deleted"]);
    run_shown(&broker, &http.get(&path).good().text()).failed(2, &["for good"]);
    assert_eq!(purge("events").status, 303);
    http.get("/trash").failed(200, &["The trash is empty"]);
}
