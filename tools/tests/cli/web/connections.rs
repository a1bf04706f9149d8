//! The console takes no connection from a user's applications, and keeps none after the logout.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, until_async, until_blocking};
use thalweg_protocol::access::HTTP_CLIENT_ID;
use thalweg_tls::{Trust, client_config};

use super::tasks::html::text;
use crate::cli::access::Secured;
use crate::cli::command_line::security_files::Desk;

const PUBLISH: &str = "/topics/events/publish";

fn with_quota(roles: &str, connections: u32) -> Secured {
    let secured = Secured::start_set("optional", "enforce");
    secured.run("topic create events --partitions 1").good();
    secured.add("ada", roles);
    secured.run(&format!("quota set ada --connections {connections}")).good();
    secured
}

/// The number of connections that the user has.
pub(super) fn connections_of(secured: &Secured, user: &str) -> u64 {
    let listed = secured.run(&format!("client list {user} --by user --output json")).good().json();
    listed[0]["connections"].as_u64().unwrap_or_default()
}

fn publish_and_show(browser: &Http, partition: &str) {
    let reply = browser.form(PUBLISH, &[("value", "paid"), ("partition", partition)]);
    let record = reply.header("location").unwrap_or_else(|| panic!("{}", reply.text()));
    assert_eq!(text(&browser.get(record).good().text(), "record-value").trim(), "paid");
}

#[test]
fn last_logout_closes_the_connections() {
    let secured = with_quota("--write events --read events", 3);
    let [first, last] = [(); 2].map(|()| secured.browser_of("ada"));
    publish_and_show(&first, "0");
    first.form("/logout", &[]);
    assert!(connections_of(&secured, "ada") > 0, "the other session keeps them");
    publish_and_show(&last, "0");
    let _tail = last.open("GET", "/topics/events/tail", b"");
    last.form("/logout", &[]);
    until_blocking("no connection is left", || connections_of(&secured, "ada") == 0);
}

#[tokio::test]
async fn console_and_application_share_a_quota_of_one() {
    let secured = with_quota("--write events --read events", 1);
    let browser = secured.browser_of("ada");
    publish_and_show(&browser, "0");
    let _application = secured.kafka_as("ada").await;
    publish_and_show(&secured.browser_of("ada"), "0");

    // The quota still limits a further client, whatever its client id is.
    let builder = Client::builder().bootstrap(secured.broker.address.as_str());
    let builder = builder.password("ada", secured.password_of("ada")).client_name(HTTP_CLIENT_ID);
    let admin = builder.api_timeout(Duration::from_millis(500)).build().unwrap().admin();
    until_async("a refusal names the quota", async || {
        admin.list_topics().await.unwrap_err().to_string().contains("quota connections_max")
    })
    .await;
}

#[test]
fn stored_record_is_no_error_for_a_user_who_may_not_read() {
    let secured = with_quota("--write events", 2);
    let page = secured.browser_of("ada").form(PUBLISH, &[("value", "paid")]).good().text();
    assert_eq!(text(&page, "done"), "The record is stored in partition 0, at offset 0.");
    assert_eq!(secured.run("consume events").good().stdout, "paid\n");
}

#[test]
#[ignore = "slow: waits for the timeout of a request"]
fn refusal_of_too_many_streams_names_the_quota() {
    let secured = with_quota("--read events", 1);
    let browser = secured.browser_of("ada");
    let mut streams = Vec::new();
    let refused = loop {
        let stream = browser.open("GET", "/v1/topics/events/records?follow=true", b"");
        if stream.status != 200 {
            break stream.rest();
        }
        streams.push(stream);
        assert!(streams.len() <= 16, "the HTTP API has a limit, too");
    };
    refused.failed(503, &["quota connections_max", "for the console and the HTTP API"]);
}

#[test]
#[ignore = "slow: runs real processes"]
fn other_brokers_count_the_console_apart_too() {
    let desk = Desk::new();
    let start = |index: usize, more: &str| {
        let line = format!(
            "serve --output json --http 127.0.0.1:0 --set storage.free_bytes_min=1MiB --secure keys \
             --data-dir data-{index} --listen 127.0.0.1:0{more}"
        );
        Broker::spawn(&mut desk.command(&line), &desk.path(&index.to_string()))
    };
    let first = start(0, "");
    let second = start(1, &format!(" --join {}", first.address));
    let login = "--ca-file keys/ca.pem --user admin --password-file keys/admin.password";
    let run = |line: &str| desk.run(&format!("{line} --broker {} {login}", first.address));
    until_blocking("both brokers take replicas", || {
        run("topic create events --partitions 1 --replication-factor 2").code == 0
    });
    run("user add ada --write events --read events --settings-dir .").good();
    run("quota set ada --connections 1").good();
    let tls = client_config(&Trust::read(&desk.path("keys/ca.pem"), None).unwrap(), None);
    let password = desk.read("ada.password");
    // Whichever broker leads the partition, one of the two passes the requests on.
    for broker in [&first, &second] {
        publish_and_show(&Http::of(broker).tls(tls.clone()).logged_in("ada", password.trim()), "0");
    }
}
