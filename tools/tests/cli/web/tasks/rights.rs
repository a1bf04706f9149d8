//! The pages show and change only what the user may.

use thalweg_harness::{Broker, until_blocking};

use super::groups::confirmed;
use super::html::text;
use super::{Http, line, publish_numbers};
use crate::cli::access::{ADMIN_PASSWORD, Secured};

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
        secured.https().logged_in(user, password.trim())
    };

    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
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
fn group_with_hidden_topics_says_so() {
    let secured = Secured::start();
    for topic in ["events", "secret"] {
        secured.run(&format!("topic create {topic} --partitions 1")).good();
    }
    secured.run("group reset audit --topic events --topic secret --to-earliest --execute").good();
    secured.add("half", "--read events --group audit");
    secured.run("acl add half delete --group audit").good();
    for (command, text) in [
        ("describe audit", "leave out 1 topic of the group"),
        ("describe audit --export -", "leaves out 1 topic"),
        ("list", "1 hidden topic"),
        ("reset audit --to-latest", "leaves out 1 topic"),
        ("delete audit --yes", "its progress in 1 topic"),
    ] {
        let ran = secured.run_as("half", &format!("group {command}")).good();
        assert!(ran.stdout.contains(text) || ran.stderr.contains(text), "{ran:?}");
    }
}

#[test]
fn queue_with_hidden_topics_says_so() {
    let secured = Secured::start();
    secured.run("queue create mail --topic events --create-topics").good();
    secured.run("produce events --key secret --delay 1h").good();
    secured.add("mailer", "--read other --group mail");
    let described = secured.run_as("mailer", "group describe mail").good().stdout;
    let sentence = "The queue has 1 topic that you may not describe";
    assert!(described.contains(sentence) && !described.contains("lag 0"), "{described}");
    let listed = &secured.run_as("mailer", "group list --output json").good().json()[0];
    assert_eq!(listed["status"], "hidden-topics");
    assert!(listed["lag_records"].is_null(), "{listed}");

    let password = std::fs::read_to_string(secured.path("mailer.password")).unwrap();
    let mailer = secured.https().logged_in("mailer", password.trim());
    until_blocking(sentence, || mailer.get("/groups/mail").text().contains(sentence));
    let page = mailer.get("/groups/mail/jobs").text();
    assert!(page.contains("may not describe") && !page.contains("secret"), "{page}");
    assert_eq!(mailer.get("/groups/mail/letters").status, 403);
    assert_eq!(mailer.form("/groups/mail/pause", &[]).status, 403);
    assert!(confirmed(&mailer, "/groups/mail/retry", &[("job", "events:0/0")]).status >= 400);
    let jobs = secured.run("queue jobs mail --output json").good().json();
    assert_eq!(jobs["jobs"][0]["state"], "delayed");
}

#[test]
fn read_only_console_searches_but_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=read"], &[]);
    line(&broker, "topic create events --partitions 1").good();
    publish_numbers(&broker, 1);
    let http = Http::of(&broker);
    assert!(!http.get("/topics/events?tab=settings").good().text().contains("delete-form"));
    line(&broker, "queue create mail --topic events").good();
    for path in ["pause", "skip?job=events:0/0"] {
        let page = http.get(&format!("/groups/mail/{path}")).good().text();
        assert!(text(&page, "change").ends_with("Use the command."), "{page}");
    }
    assert!(http.form("/topics/events/search", &[("q", "k")]).good().text().contains("1 hit"));
    for path in [
        "/new-topic",
        "/topics/events/publish",
        "/topics/events/settings",
        "/topics/events/delete",
        "/topics/events/add-partitions",
        "/topics/events/delete-records",
        "/trash/events/restore",
        "/trash/events/purge",
        "/schema-settings",
        "/schemas/a/settings",
        "/schemas/a/delete",
        "/schemas/a/versions/1/delete",
        "/new-user",
        "/users/ada/password",
        "/users/ada/end-former-password",
        "/acls",
        "/quotas",
        "/groups/alerts/reset",
        "/groups/alerts/delete",
        "/groups/mail/retry",
        "/groups/mail/skip",
        "/groups/mail/redrive",
        "/groups/mail/pause",
        "/groups/mail/resume",
    ] {
        http.form(path, &[]).failed(403, &["http_api"]);
    }
}
