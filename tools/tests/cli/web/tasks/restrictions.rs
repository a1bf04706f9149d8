//! A step that takes a right or a login away asks first, and a setting without an effect says so.

use std::thread;

use serde_json::json;
use thalweg_harness::http::HttpReply;

use super::Http;
use super::html::{attributes, element, input, text};
use crate::cli::access::{ADMIN_PASSWORD, Secured};
use crate::cli::screen::terminal::Terminal;

/// Sends a form that must get a question, and confirms that question.
pub fn confirmed(http: &Http, path: &str, fields: &[(&str, &str)]) -> HttpReply {
    confirm(http, path, fields, &http.form(path, fields).good().text())
}

/// Sends a form with the token and the fingerprint that `page` has.
pub fn confirm(http: &Http, path: &str, fields: &[(&str, &str)], page: &str) -> HttpReply {
    let [token, previewed] = ["form_token", "previewed"].map(|name| input(page, name));
    http.form(path, &[fields, &[("form_token", &token), ("previewed", &previewed)]].concat())
}

fn with_ada(roles: &str) -> (Secured, Http) {
    let secured = Secured::start();
    secured.add("ada", roles);
    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
    (secured, admin)
}

fn stored_users(secured: &Secured) -> String {
    secured.run("user list --output json").good().stdout
}

#[test]
fn each_restriction_asks_and_asks_again_after_a_change() {
    let (secured, admin) = with_ada("--read events");
    secured.run("user password ada --keep-former 1d").good();
    let acl = [("user", "ada"), ("operation", "read"), ("resource", "topic"), ("name", "events")];
    let stored = [("permission", "allow"), ("pattern", "literal"), ("host", "*")];
    let steps = [
        ("/users/ada/end-former-password", vec![], "ends the former password"),
        ("/users/ada/password", vec![], "replaces the password of user ada"),
        ("/acls/remove", [&acl[..], &stored].concat(), r#"to read topic "events""#),
        ("/users/ada/roles", vec![("read", "t0"), ("revoke", "true")], r#"to read topic "t0""#),
        ("/acls", [&acl[..], &[("permission", "deny")]].concat(), "A denial wins"),
        ("/users/ada/block", vec![], "denies user ada everything"),
        ("/users/ada/delete", vec![("confirm", "ada")], "deletes user ada"),
    ];
    for (index, (path, fields, effect)) in steps.iter().enumerate() {
        let question = admin.form(path, fields).good().text();
        assert!(text(&question, "losses").contains(effect), "{question}");
        assert!(!question.contains("own-login"), "{question}");
        secured.run(&format!("user grant ada --read t{index}")).good();
        let before = stored_users(&secured);
        let again = confirm(&admin, path, fields, &question).failed(409, &["outdated"]).text();
        assert_eq!(stored_users(&secured), before, "{path}");
        text(&confirm(&admin, path, fields, &again).good().text(), "done");
        assert!(path.ends_with("/password") || stored_users(&secured) != before, "{path}");
    }
}

#[test]
fn blocking_yourself_says_so_before_and_after() {
    let (secured, _admin) = with_ada("--admin");
    let ada = secured.browser_of("ada");
    let question = ada.form("/users/ada/block", &[]).good().text();
    assert!(text(&question, "own-login").contains("blocking yourself"), "{question}");
    let result = confirm(&ada, "/users/ada/block", &[], &question).good().text();
    assert_eq!(text(&result, "done"), "User ada is blocked.");
    ada.get("/users").failed(403, &["/logout"]);
}

#[test]
fn deleting_a_blocked_user_reports_the_block() {
    let (secured, admin) = with_ada("--read events");
    secured.run("user block ada").good();
    let page = admin.get("/users/ada").good().text();
    let result = confirm(&admin, "/users/ada/delete", &[("confirm", "ada")], &page).good().text();
    assert!(
        text(&result, "done").contains("deleted") && result.contains("stays blocked"),
        "{result}"
    );
}

/// Sends a form twice at once, as a double click does. Returns the password and its address.
fn password_of(send: impl Fn() -> HttpReply + Sync) -> (String, String) {
    let [first, second] = thread::scope(|scope| {
        [(); 2].map(|()| scope.spawn(|| send().good().text())).map(|click| click.join().unwrap())
    });
    assert_eq!(first, second);
    let address = attributes(element(&first, "result-address"), "href").remove(0);
    // On a busy machine, a reload is late enough for the notice about a repetition.
    let reloaded = send();
    if reloaded.header("location") != Some(&format!("{address}#repeated")) {
        assert_eq!(reloaded.good().text(), first, "a reload");
    }
    (text(&first, "new-password"), address)
}

#[test]
fn password_is_shown_only_to_its_session_until_the_logout() {
    let secured = Secured::start();
    let [admin, other] = [(); 2].map(|()| secured.https().logged_in("admin", ADMIN_PASSWORD));
    let token = input(&admin.get("/new-user").good().text(), "form_token");
    let new_user = [("form_token", token.as_str()), ("name", "ada"), ("admin", "on")];
    let (first, address) = password_of(|| admin.form("/new-user", &new_user));
    assert!(admin.get(&address).good().text().contains(&first));
    other.get(&address).failed(404, &["not available"]);
    other.form("/new-user", &new_user).failed(409, &["exists already"]);
    assert_eq!(secured.https().get(&address).status, 303, "leads to the login");

    let rotation = [("form_token", token.as_str()), ("keep_former", "7d")];
    let (second, _) = password_of(|| admin.form("/users/ada/password", &rotation));
    admin.form("/logout", &[]);
    assert_eq!(admin.get(&address).status, 303, "leads to the login");
    assert_eq!(admin.form("/new-user", &new_user).status, 303, "leads to the login");

    // A user's own new password ends the login of the session that shows it.
    let ada = secured.https().logged_in("ada", &second);
    let question = ada.form("/users/ada/password", &[]).good().text();
    assert!(text(&question, "own-login").contains("log in again"), "{question}");
    let (third, address) = password_of(|| confirm(&ada, "/users/ada/password", &[], &question));
    assert_eq!(ada.get("/users").status, 303, "leads to the login");
    assert!(ada.get(&address).good().text().contains(&third));
    secured.https().logged_in("ada", &third).get(&address).failed(404, &["not available"]);
    ada.form("/logout", &[]);
    assert_eq!(ada.get(&address).status, 303, "leads to the login");
    let log = secured.broker.log();
    assert!([first, second, third].iter().all(|password| !log.contains(password)));
}

#[test]
fn removed_admin_no_longer_reads_another_users_password() {
    let (secured, admin) = with_ada("--admin");
    let page = admin.form("/users/ada/password", &[("keep_former", "7d")]).good().text();
    let ada = secured.https().logged_in("ada", &text(&page, "new-password"));
    let token = input(&ada.get("/new-user").good().text(), "form_token");
    let new_user = [("form_token", token.as_str()), ("name", "eve"), ("admin", "on")];
    let (password, address) = password_of(|| ada.form("/new-user", &new_user));
    assert!(ada.get(&address).good().text().contains(&password));

    secured.run("user remove ada --yes").good();
    for reply in [ada.get(&address), ada.form("/new-user", &new_user)] {
        assert!(reply.header("location").is_some_and(|it| it.starts_with("/login?")));
    }
}

#[test]
fn commands_ask_on_a_terminal_and_again_after_a_change() {
    let (secured, _admin) = with_ada("--read events");
    secured.run("user password ada --keep-former 1d").good();
    let start = |line: &str| Terminal::start(&mut secured.command(&format!("{line} --timeout 1m")));
    let until_asked = |terminal: &mut Terminal, effect: &str, questions: usize| {
        terminal.until(effect, |screen| {
            let screen = screen.split_whitespace().collect::<Vec<_>>().join(" ");
            let asked = screen.matches("[y/N]").count() + screen.matches("to go on:").count();
            screen.contains(effect) && asked == questions
        });
    };
    let before = stored_users(&secured);
    for (line, effect) in [
        ("user block ada", "denies user ada everything"),
        ("user password ada", "replaces the password"),
        ("user password ada --end-former", "ends the former password"),
        ("user revoke ada --read events", "This removes the 4 ACLs"),
        ("acl remove ada read --topic events", "This removes the ACL"),
        ("acl add ada read --topic events --deny", "A denial wins"),
        ("user remove ada", "deletes user ada"),
    ] {
        let mut terminal = start(line);
        until_asked(&mut terminal, effect, 1);
        terminal.press("\n");
        assert_eq!(terminal.end(), 1, "{line}");
    }
    assert_eq!(stored_users(&secured), before);
    for unasked in ["acl add ada write --topic a", "acl remove ada write --topic a --yes"] {
        assert_eq!(start(unasked).end(), 0, "{unasked}");
    }

    let mut terminal = start("user block ada");
    until_asked(&mut terminal, "read events", 1);
    secured.run("user grant ada --write orders").good();
    terminal.press("y\n");
    until_asked(&mut terminal, "write orders", 2);
    secured.run("user can ada read events").good();
    terminal.press("y\n");
    assert_eq!(terminal.end(), 0);
    secured.run("user can ada read events").failed(1, &[]);
}

#[test]
fn quota_or_acl_without_an_effect_is_refused_or_says_so() {
    let settings = ["tls.mode=required", "access.mode=report", "access.super_users=root"];
    let secured = Secured::start_with(&settings.map(str::to_owned));
    secured.add("ada", "--read events");
    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
    let quota = |user, rate| admin.form("/quotas", &[("user", user), ("produce", rate)]);
    quota("admin", "1MiB").failed(400, &["no quota applies"]);
    quota("ada", "0B").failed(400, &["the limit for produce must be above 0"]);
    quota("", "1MiB").failed(400, &["name a user"]);
    assert!(!quota("ada", "1MiB").good().text().contains("no effect"));
    quota("adda", "2MiB").failed(200, &["user adda has no password and no right"]);
    let shown = text(&admin.get("/users/ada").good().text(), "quotas");
    assert!(shown.contains("produce 1.00 MiB/s") && !shown.contains("adda"), "{shown}");

    let denial = |user| {
        let acl = [("permission", "deny"), ("operation", "read"), ("resource", "topic")];
        [&acl[..], &[("user", user), ("name", "events")]].concat()
    };
    admin.form("/acls", &denial("admin")).failed(400, &["no denial applies"]);
    confirmed(&admin, "/acls", &denial("root")).failed(200, &["is a super user"]);
    confirmed(&admin, "/acls", &denial("adda")).failed(200, &["check its spelling"]);
    confirmed(&admin, "/acls", &denial("ada")).failed(200, &["still carries out denied requests"]);

    secured.run("quota set admin --connections 1").failed(2, &["no quota applies"]);
    secured.run("acl add admin read --topic a --deny").failed(2, &["no denial applies"]);
    assert_eq!(secured.run("acl list admin --output json").good().json(), json!([]));
    let unused = secured.run("acl add ada write --group a").good().stderr;
    assert!(unused.contains("has no effect"), "{unused}");
}

#[test]
fn monitor_is_offered_no_form_for_access_or_schemas() {
    let (secured, admin) = with_ada("--monitor");
    secured.run("quota set ada --connections 9").good();
    secured.write("id.avsc", r#""long""#);
    secured.run("schema add orders-value id.avsc").good();
    let monitor = secured.browser_of("ada");
    for (path, offer) in [
        ("/users", "/new-user"),
        ("/users/ada", "/users/ada/block"),
        ("/users/ada", "/users/ada/roles"),
        ("/users/ada", "/quotas/remove"),
        ("/acls", "/acls/remove"),
        ("/acls", "acl-form"),
        ("/quotas", "quota-form"),
        ("/schemas", "/new-schema"),
        ("/schemas", "/schema-settings"),
        ("/schemas/orders-value", "new-version"),
        ("/schemas/orders-value", "orders-value/settings"),
        ("/schemas/orders-value", "delete-version"),
        ("/schemas/orders-value/delete", "delete-form"),
    ] {
        let offers = |http: &Http| element(&http.get(path).good().text(), "main").contains(offer);
        assert_eq!([offers(&admin), offers(&monitor)], [true, false], "{offer} on {path}");
    }
    secured.run("user grant ada --write orders").good();
    let page = monitor.get("/schemas/orders-value").good().text();
    assert!(page.contains("new-version") && !page.contains("delete-version"), "{page}");
}
