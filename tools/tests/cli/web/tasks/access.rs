//! Changing users, ACLs and quotas, and the commands that a secured console shows.

use serde_json::json;

use super::html::{element, input, text};
use super::restrictions::confirmed;
use super::{Http, run_shown, started};
use crate::cli::access::{ADMIN_PASSWORD, Secured};

fn as_admin() -> (Secured, Http) {
    let secured = Secured::start();
    secured.run("topic create events --partitions 1").good();
    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
    (secured, admin)
}

#[test]
fn user_is_added_changed_and_deleted() {
    let (secured, admin) = as_admin();
    let keep_password = |page: String| secured.write("ada.password", text(&page, "new-password"));
    let may = |operation: &str| secured.run(&format!("user can ada {operation} events")).code == 0;
    admin.form("/new-user", &[("name", "ada"), ("read", "a b")]).failed(400, &["one topic"]);
    admin.form("/new-user", &[("name", "admin")]).failed(400, &["built in"]);
    keep_password(admin.form("/new-user", &[("name", "ada"), ("read", "ev*, b")]).good().text());
    secured.run_as("ada", "consume events").good();
    admin.form("/new-user", &[("name", "ada")]).failed(409, &["form-error"]);

    let roles = |revoke| admin.form("/users/ada/roles", &[("write", "events"), ("revoke", revoke)]);
    roles("false").good();
    assert!(may("write"));
    confirmed(&admin, "/users/ada/roles", &[("write", "events"), ("revoke", "true")]).good();
    assert!(!may("write") && may("read"));
    roles("true").failed(404, &["nothing was changed"]);
    admin.form("/users/ada/roles", &[]).failed(400, &["name at least one role"]);

    confirmed(&admin, "/users/ada/block", &[]).good();
    assert!(!may("read"));
    admin.form("/users/ada/unblock", &[]).good();
    let renewed = confirmed(&admin, "/users/ada/password", &[]).good().text();
    secured.run_as("ada", "consume events").failed(1, &["refused the login"]);
    keep_password(renewed);
    secured.run_as("ada", "consume events").good();

    admin.form("/users/ada/delete", &[("confirm", "")]).failed(400, &["nothing was deleted"]);
    confirmed(&admin, "/users/ada/delete", &[("confirm", "ada")]).good();
    assert_eq!(secured.run("user list --output json").good().json(), json!([]));
}

#[test]
fn acls_and_quotas_are_set_and_removed() {
    let (secured, admin) = as_admin();
    let listed = |noun: &str| secured.run(&format!("{noun} list --output json")).good().json();
    let remove = |page: &str, table: &str, names: &[&str]| {
        let values: Vec<_> = names.iter().map(|name| input(element(page, table), name)).collect();
        let fields = names.iter().copied().zip(values.iter().map(String::as_str));
        let send = if table == "acls" { confirmed } else { Http::form };
        send(&admin, &format!("/{table}/remove"), &fields.collect::<Vec<_>>()).good();
    };
    let acl =
        [("user", "<i>"), ("permission", "deny"), ("operation", "write"), ("resource", "topic")];
    let fields = |name, host| [&acl[..], &[("name", name), ("host", host)]].concat();
    let add = |name, host| admin.form("/acls", &fields(name, host));
    add("a*b", "").failed(400, &["one topic"]);
    add("ev*", "nowhere").failed(400, &["host"]);
    let page = confirmed(&admin, "/acls", &fields("ev*", "127.0.0.1")).good().text();
    assert!(!page.contains("<i>"), "{page}");
    let stored = listed("acl");
    assert_eq!((&stored[0]["pattern"], &stored[0]["name"]), (&json!("prefixed"), &json!("ev")));
    remove(
        &page,
        "acls",
        &["user", "permission", "operation", "resource", "pattern", "name", "host"],
    );
    assert_eq!(listed("acl"), json!([]));
    run_shown(&secured.broker, &page).good();
    assert_eq!(listed("acl"), stored);

    let set = |rate| admin.form("/quotas", &[("user", "*"), ("produce", rate)]);
    set("10").failed(400, &["the unit is missing"]);
    set("").failed(400, &["at least one limit"]);
    let page = set("1 MiB/s").good().text();
    let stored = listed("quota");
    assert_eq!(stored[0]["value"], 1_048_576.0);
    remove(&page, "quotas", &["user", "client_id", "limit"]);
    assert_eq!(listed("quota"), json!([]));
    run_shown(&secured.broker, &page).good();
    assert_eq!(listed("quota"), stored);
}

#[test]
fn shown_commands_log_in_as_the_viewer() {
    let (secured, admin) = as_admin();
    secured.run("produce events").good();
    let record = admin.get("/topics/events/0/0").good().text();
    assert!(run_shown(&secured.broker, &record).good().stdout.contains("hello"));

    secured.add("ada", "--read events");
    let password = std::fs::read_to_string(secured.path("ada.password")).unwrap();
    let ada = secured.https().logged_in("ada", password.trim());
    let record = ada.get("/topics/events/0/0").good().text();
    run_shown(&secured.broker, &record).failed(2, &["user \"ada\" needs a password"]);
}

#[test]
fn open_cluster_offers_no_users() {
    let (_folder, _broker, http) = started();
    for path in ["/users", "/acls", "/quotas"] {
        let page = http.get(path).good().text();
        assert!(page.contains("serve --secure") && !page.contains("user add"), "{page}");
    }
}
