//! The way from the console to the provider and back.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use thalweg_harness::http::{Http, HttpReply};
use thalweg_harness::until_blocking;

use super::stand_in::StandIn;
use crate::cli::web::connections::connections_of;
use crate::cli::web::tasks::html::{element, text};

const ORDERS: &str = "/v1/topics/orders/records";

/// Returns the browser with its cookie, and the path to which the provider sends the browser.
fn begin(https: &Http, provider: &StandIn, next: &str, claims: Value) -> (Http, String) {
    let reply = https.get(&format!("/login/provider?next={next}"));
    (https.with_cookie_of(&reply), provider.approve(reply.header("location").unwrap(), claims))
}

fn log_in(https: &Http, provider: &StandIn, next: &str, claims: Value) -> HttpReply {
    let (browser, callback) = begin(https, provider, next, claims);
    browser.get(&callback)
}

#[test]
fn login_leads_back_to_the_page_on_this_site() {
    let provider = StandIn::start();
    let secured = provider.broker();
    let https = secured.https();
    assert!(https.get("/login?next=/topics").text().contains("/login/provider?next=%2Ftopics"));
    let reply = log_in(&https, &provider, "/topics", json!({}));
    assert_eq!(reply.header("location"), Some("/topics"), "{}", reply.text());
    let ada = https.with_cookie_of(&reply);
    ada.get(ORDERS).good();
    ada.get("/v1/topics/salaries/records").failed(403, &["User:ada lacks"]);

    let long = format!("/{}", "a".repeat(3000));
    for next in ["//foreign.test", "https://foreign.test", "/%5Cforeign.test", &long] {
        assert_eq!(log_in(&https, &provider, next, json!({})).header("location"), Some("/"));
    }
    let reply = https.get("/login/provider");
    let cookie = reply.header("set-cookie").unwrap();
    assert!(["__Host-", "HttpOnly", "Secure", "Max-Age=900"].iter().all(|it| cookie.contains(it)));
    let (kept, _) = cookie.split_once('.').unwrap();
    let edited = format!("{kept}.{}", BASE64_URL_SAFE_NO_PAD.encode("//foreign.test"));
    let callback = provider.approve(reply.header("location").unwrap(), json!({}));
    assert_eq!(https.header("Cookie", &edited).get(&callback).header("location"), Some("/"));
}

#[test]
fn pages_have_the_rights_of_a_token_until_the_logout() {
    let provider = StandIn::start();
    let secured = provider.broker();
    secured.run("user grant Group:analysts --write orders").good();
    let https = secured.https();
    let with_token = |token: &str| https.form("/login", &[("token", token)]);
    with_token(&provider.token(&json!({"exp": 1000, "iat": 0}))).failed(401, &["expired"]);
    let logins: [&dyn Fn() -> HttpReply; 2] =
        [&|| log_in(&https, &provider, "/", json!({})), &|| {
            with_token(&provider.token(&json!({})))
        }];
    for login in logins {
        let ada = https.with_cookie_of(&login());
        let topics = ada.get("/topics").good().text();
        assert!(topics.contains("orders") && !topics.contains("salaries"), "{topics}");
        assert!(element(&ada.get("/schemas").good().text(), "main").contains("/new-schema"));
        let published = ada.form("/topics/orders/publish", &[("value", "paid")]);
        let record = ada.get(published.header("location").unwrap()).good().text();
        assert!(text(&record, "record-value").contains("paid") && record.contains("--token-file"));
        ada.get("/users").failed(403, &["User:ada lacks", "/logout"]);
        assert!(connections_of(&secured, "ada") > 0);
        ada.form("/logout", &[]);
        assert_eq!(ada.get("/topics").header("location"), Some("/login?next=%2Ftopics"));
        until_blocking("no connection is left", || connections_of(&secured, "ada") == 0);
    }
}

#[test]
fn login_returns_below_the_path_of_a_proxy() {
    let provider = StandIn::start();
    let secured = provider.broker();
    let proxied = secured.https().header("X-Forwarded-Prefix", "/ops");
    let left = proxied.get("/login/provider?next=/topics");
    let url = left.header("location").unwrap();
    assert!(url.contains("%2Fops%2Flogin%2Fcallback"), "{url}");
    let reply = proxied.with_cookie_of(&left).get(&provider.approve(url, json!({})));
    assert_eq!(reply.header("location"), Some("/ops/topics"), "{}", reply.text());
    let cookie = reply.header("set-cookie").unwrap();
    assert!(cookie.starts_with("__Secure-") && cookie.contains("Path=/ops;"), "{cookie}");
    let ada = proxied.with_cookie_of(&reply);
    ada.get(ORDERS).good();
    assert_eq!(ada.form("/logout", &[]).header("location"), Some("/ops/login"));
    assert_eq!(ada.get("/ops/groups").header("location"), Some("/ops/login?next=%2Fgroups"));
}

#[test]
fn callback_works_once_and_only_in_its_browser() {
    let provider = StandIn::start();
    let secured = provider.broker();
    let https = secured.https();
    let [(first, callback), (second, other)] =
        [(); 2].map(|()| begin(&https, &provider, "/", json!({})));
    https.get(&callback).failed(400, &["no login under way"]);
    let refused = second.get(&callback).failed(400, &["not for the latest login"]);
    assert_eq!(refused.header("set-cookie"), None);
    assert_eq!(first.get(&callback).status, 303);
    first.get(&callback).failed(401, &["invalid_grant"]);

    // With its own state, a browser still lacks the verifier for the code of another browser.
    let (_, foreign) = begin(&https, &provider, "/", json!({}));
    let mixed =
        format!("{}&{}", foreign.split_once('&').unwrap().0, other.split_once('&').unwrap().1);
    second.get(&mixed).failed(401, &["invalid_grant"]);
}

#[test]
fn each_failure_has_a_page_with_its_cause() {
    let mut provider = StandIn::start();
    let secured = provider.broker();
    let https = secured.https();
    for (claims, status, cause) in [
        (json!({"nonce": "other"}), 401, "nonce"),
        (json!({"aud": "other"}), 502, "oidc.console_client_id"),
        (json!({"iat": null}), 502, "not a signed JWT"),
        (json!({"iss": "https://other.test"}), 401, "oidc.issuer"),
        (json!({"exp": 1000, "iat": 0}), 401, "expired"),
        (json!({"sub": "admin"}), 401, "reserved"),
        (json!({"groups": 1}), 401, "oidc.groups_claim"),
    ] {
        let page = log_in(&https, &provider, "/", claims).failed(status, &[cause, "Log in with"]);
        assert!(page.header("set-cookie").unwrap().contains("Max-Age=0"));
    }
    let (browser, callback) = begin(&https, &provider, "/", json!({}));
    let denied = format!("{callback}&error=access_denied&error_description=%3Cb%3E");
    browser.get(&denied).failed(401, &["access_denied (&lt;b&gt;)"]);
    browser.get(&callback.replace("code=", "other=")).failed(400, &["no code"]);
    provider.stop();
    browser.get(&callback).failed(503, &["cannot use its oidc.issuer"]);
}

#[test]
fn session_follows_the_provider() {
    let mut provider = StandIn::start();
    let secured = provider.broker();
    let https = secured.https();
    // Each request renews a token that has no lifetime between `iat` and `exp`.
    let session = |provider: &StandIn| {
        https.with_cookie_of(&log_in(&https, provider, "/", json!({"iat": u32::MAX})))
    };
    let ada = session(&provider);
    ada.get(ORDERS).good();
    provider.change("groups", &json!([]));
    ada.get(ORDERS).failed(403, &["User:ada lacks"]);
    provider.change("groups", &json!(["analysts"]));
    ada.get(ORDERS).good();
    provider.revoke_all();
    ada.get(ORDERS).failed(401, &["invalid_grant"]);

    let replaced = session(&provider);
    provider.change("sub", &json!("bob"));
    replaced.get(ORDERS).failed(401, &["another user"]);

    let during_outage = session(&provider);
    provider.stop();
    during_outage.get(ORDERS).good();
}
