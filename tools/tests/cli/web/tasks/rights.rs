//! The pages show and change only what the user may.

use thalweg_harness::Broker;

use super::html::text;
use super::{Http, line, publish_numbers};
use crate::access::{ADMIN_PASSWORD, Secured};

#[test]
fn pages_apply_the_rights_of_the_user() {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    secured.run("produce events --key k").good();
    secured.run("group reset payroll --topic events --to-latest --execute").good();
    secured.add("writer", "--write events");
    secured.add("reader", "--read events");
    let log_in = |user: &str| {
        let password = std::fs::read_to_string(secured.path(&format!("{user}.password"))).unwrap();
        Http::secured(&secured).logged_in(user, password.trim())
    };

    let admin = Http::secured(&secured).logged_in("admin", ADMIN_PASSWORD);
    assert!(admin.get("/topics/events/0/0").good().text().contains("payroll"));
    assert!(text(&admin.get("/users").good().text(), "users").contains("reader"));
    assert_eq!(admin.get("/users?user=writer").header("location"), Some("/users/writer"));
    let acls = text(&admin.get("/users/writer").good().text(), "acls");
    assert!(acls.contains("writer") && !acls.contains("reader"), "{acls}");

    let reader = log_in("reader");
    for path in ["/topics/events/0/0", "/topics/events?tab=groups"] {
        assert!(!reader.get(path).good().text().contains("payroll"), "{path}");
    }
    for path in [
        "/groups/payroll",
        "/groups/payroll/reset?to=end",
        "/users",
        "/acls",
        "/quotas",
        "/brokers/1",
    ] {
        assert_eq!(reader.get(path).status, 403, "{path}");
    }
    assert_eq!(reader.form("/topics/events/publish", &[("value", "a")]).status, 403);
    assert_eq!(reader.form("/topics/events/delete", &[("confirm", "events")]).status, 403);
    assert_eq!(reader.form("/users/reader/roles", &[("admin", "on")]).status, 403);

    let writer = log_in("writer");
    for path in ["", "/0/0", "/tail", "/publish?copy=0/0"] {
        let page = writer.get(&format!("/topics/events{path}")).text();
        assert!(!page.contains("hello") && page.contains("writer"), "{path}: {page}");
    }
    assert!(!writer.form("/topics/events/search", &[("q", "k")]).text().contains("hello"));
}

#[test]
fn read_only_console_searches_but_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=read"], &[]);
    line(&broker, "topic create events --partitions 1").good();
    publish_numbers(&broker, 1);
    let http = Http::of(&broker);
    assert!(!http.get("/topics/events?tab=settings").good().text().contains("delete-form"));
    assert!(http.form("/topics/events/search", &[("q", "k")]).good().text().contains("1 hit"));
    for path in [
        "/new-topic",
        "/topics/events/publish",
        "/topics/events/settings",
        "/topics/events/delete",
        "/topics/events/add-partitions",
        "/topics/events/delete-records",
        "/new-user",
        "/users/ada/password",
        "/acls",
        "/quotas",
        "/groups/alerts/reset",
        "/groups/alerts/delete",
    ] {
        http.form(path, &[]).failed(403, &["http_api"]);
    }
}
