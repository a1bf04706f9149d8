//! `thalweg console` lends its user's rights to those who have its token.

use serde_json::{Value, json};
use thalweg_harness::http::Http;
use thalweg_harness::member::MemberProcess;
use thalweg_harness::until_blocking;

use super::tasks::html::text;
use crate::cli::access::Secured;
use crate::cli::command_line::json_output::check_fields;

pub(super) fn start(secured: &Secured, options: &str) -> (MemberProcess, Value) {
    let line = format!("console --listen 127.0.0.1:0 --output json {options}");
    let console = MemberProcess::spawn(&mut secured.command(&line));
    console.wait_for("link", |output| !output.out.is_empty());
    let ready = serde_json::from_str(&console.output().out[0]).unwrap();
    (console, ready)
}

pub(super) fn with_token(ready: &Value) -> Http {
    let bearer = format!("Bearer {}", ready["token"].as_str().unwrap());
    Http::at(ready["address"].as_str().unwrap()).header("Authorization", &bearer)
}

#[test]
fn console_admits_only_its_token() {
    let secured =
        Secured::start_with(&["access.mode=enforce".to_owned(), "http_api=off".to_owned()]);
    let (mut console, ready) = start(&secured, "");
    check_fields("console", &ready);
    let address = ready["address"].as_str().unwrap();
    let http = Http::at(address);
    for path in ["/", "/?token=guessed", "/?token=", "/topics", "/v1/topics"] {
        http.get(path).failed(401, &["thalweg console"]);
    }
    http.header("Authorization", "Bearer guessed").get("/v1/topics").failed(401, &["token"]);
    with_token(&ready).json("POST", "/v1/topics", &json!({ "topic": "orders" })).good();

    let link = ready["url"].as_str().unwrap().strip_prefix(&format!("http://{address}")).unwrap();
    let opened = http.get(link);
    assert_eq!(opened.header("location"), Some("/"));
    let browser = http.with_cookie_of(&opened);
    browser.get("/topics").good();
    let login = "--user admin --password-file /";
    browser.get("/topics/orders?tab=settings").failed(200, &[login, "--ca-file /"]);
    browser.header("Origin", "http://foreign.test").delete("/v1/topics/orders").failed(403, &[]);
    assert!(console.interrupt().success());

    let (_console, read_only) = start(&secured, "--read-only");
    assert_ne!(read_only["token"], ready["token"]);
    with_token(&read_only).get("/v1/topics/orders").good();
    with_token(&read_only).delete("/v1/topics/orders").failed(403, &["--read-only"]);

    let taken = read_only["address"].as_str().unwrap();
    secured.run(&format!("console --listen {taken}")).failed(1, &["cannot listen on", taken]);
    secured.write("nobody.password", "guessed");
    secured.run_as("nobody", "console --listen 127.0.0.1:0").failed(1, &["refused the login"]);
}

#[test]
#[ignore = "slow: waits for a timeout"]
fn pages_give_the_time_of_their_last_figures() {
    let mut secured = Secured::start();
    let (_console, ready) = start(&secured, "");
    let http = with_token(&ready);
    let banner = |path: &str| text(&http.get(path).good().text(), "offline-reason");
    until_blocking("the cluster answers", || http.get("/").text().contains("The broker answers"));
    assert_eq!(banner("/topics"), "");
    secured.broker.kill();
    let first = until_blocking("a banner", || Some(banner("/")).filter(|it| !it.is_empty()));
    assert!(first.starts_with("The cluster does not answer. The figures are from 2"), "{first}");
    for path in ["/topics", "/groups", "/brokers"] {
        assert_eq!(banner(path), first);
    }
}
