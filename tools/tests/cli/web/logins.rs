//! Callers get the rights of their own credentials, on every broker, and no others.

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, ClosedPort, TokenSigner, until_blocking};
use thalweg_tls::issuing::always;
use thalweg_tls::{Identity, Trust, client_config};

use super::command;
use super::tasks::html::text;
use crate::cli::access::{ADMIN_PASSWORD, Secured};
use crate::cli::command_line::security_files::Desk;

const ORDERS: &str = "/v1/topics/orders/records";

fn add_user(secured: &Secured, user: &str, roles: &str) -> String {
    let added = secured.run(&format!("user add {user} {roles} --output json")).good().json();
    added["password"].as_str().unwrap().to_owned()
}

#[test]
fn caller_has_the_rights_of_the_login() {
    let secured = Secured::start();
    secured.run("topic create orders secrets").good();
    let password = add_user(&secured, "billing", "--write orders --read orders");
    let https = secured.https();
    let admin = https.basic("admin", ADMIN_PASSWORD);
    let billing = https.basic("billing", &password);

    let challenge = https.get("/v1/topics").failed(401, &["requires a login"]);
    assert!(challenge.header("www-authenticate").unwrap().starts_with("Basic"));
    Http::of(&secured.broker)
        .basic("admin", ADMIN_PASSWORD)
        .get("/v1/topics")
        .failed(403, &["TLS"]);
    assert!(admin.get("/v1/topics").good().text().contains("secrets"));
    https.basic("admin", "guessed").get("/v1/topics").failed(401, &["wrong user name or password"]);
    https.header("Authorization", "Basic ?").get("/v1/topics").failed(401, &["Authorization"]);

    billing.post(ORDERS, "text/plain", "paid").good();
    assert!(billing.get(ORDERS).good().text().contains("paid"));
    assert!(!billing.get("/v1/topics").good().text().contains("secrets"));
    billing.get("/v1/topics/secrets/records").failed(403, &["not_authorized"]);
    billing.delete("/v1/topics/orders").failed(403, &["billing"]);
    secured.broker.log_until("\"outcome\":\"denied\",\"principal\":\"User:billing\"");

    // The brokers see only their own addresses, which this ACL would admit.
    secured.run("acl add billing read,describe --topic secrets --host 127.0.0.1").good();
    billing.get("/v1/topics/secrets/records").failed(403, &["host", "thalweg console"]);
    admin.get("/v1/topics").good();
    let log = secured.broker.log();
    assert!(!log.contains(&password) && !log.contains(ADMIN_PASSWORD));
}

#[test]
fn session_ends_with_logout_or_a_new_password() {
    let secured = Secured::start();
    let password = add_user(&secured, "ada", "--admin");
    let https = secured.https();
    assert_eq!(https.get("/topics?q=a").header("location"), Some("/login?next=%2Ftopics%3Fq%3Da"));
    let refused = https.form("/login", &[("user", "ada"), ("password", "guessed")]);
    assert_eq!((refused.status, refused.header("set-cookie")), (401, None));
    https.header("Content-Length", "65537").send("POST", "/login", b"").failed(413, &["65536"]);

    let fields = [("user", "ada"), ("password", &password), ("next", "//foreign.test")];
    let reply = https.form("/login", &fields);
    assert_eq!(reply.header("location"), Some("/"));
    let cookie = reply.header("set-cookie").unwrap();
    assert!(["HttpOnly", "Secure", "SameSite"].iter().all(|it| cookie.contains(it)), "{cookie}");
    let first = https.with_cookie_of(&reply);
    let second = https.logged_in("ada", &password);
    first.get("/v1/topics").good();
    first.form("/logout", &[]);
    first.get("/v1/topics").failed(401, &[]);

    second.get("/topics").good();
    secured.run("user password ada").good();
    second.get("/v1/topics").failed(401, &[]);
}

#[test]
fn incomplete_login_is_explained_in_the_words_of_the_form() {
    let secured = Secured::start();
    for (field, cause) in [
        (("user", "ada"), "both a user name and a password"),
        (("password", "guessed"), "both a user name and a password"),
        (("token", "abc"), "takes no tokens"),
    ] {
        let page = secured.https().form("/login", &[field]).failed(401, &[cause]).text();
        assert!(!page.contains("SASL") && !page.contains("Basic"), "{page}");
    }
}

#[test]
fn certificate_leads_to_an_explanation_that_works() {
    let secured = Secured::start_set("mutual", "enforce");
    let pem = secured.authority.issue_client("ada", always()).unwrap();
    secured.write("ada.pem", pem.certificate + &pem.key);
    for line in [
        "topic create orders secrets",
        "user add bob --read secrets --settings-dir .",
        "user grant ada --read orders",
    ] {
        let login = "--cert-file ada.pem --user admin --password-file admin.password";
        secured.run(&format!("{line} {login}")).good();
    }
    let identity = Identity::read(&secured.path("ada.pem"), None, None).unwrap();
    let browser = secured.https().tls(client_config(&secured.authority.trust(), Some(&identity)));

    let login = browser.get("/topics");
    let page = browser.get(login.header("location").unwrap()).good().text();
    let notice = text(&page, "login-certificate");
    assert!(
        notice.contains("names the user ada") && notice.contains("thalweg console"),
        "{notice}"
    );
    let bob = browser.logged_in("bob", &secured.password_of("bob"));
    let topics = bob.get("/topics").good().text();
    assert!(topics.contains("secrets") && !topics.contains("orders"), "{topics}");

    let (_console, ready) = command::start(&secured, "--cert-file ada.pem");
    let topics = command::with_token(&ready).get("/topics").good().text();
    assert!(topics.contains("orders") && !topics.contains("secrets"), "{topics}");
}

#[test]
fn form_keeps_name_and_password_apart() {
    let secured = Secured::start();
    secured.write("long", "billing:a-long-password");
    secured.write("short", "a-long-password");
    secured.run("topic create orders secrets").good();
    secured.run("user add team --read secrets --new-password-file long").good();
    secured.run("user add team:billing --read orders --new-password-file short").good();
    let https = secured.https();
    // In the header of Basic, both logins would be the same text.
    let team = https.logged_in("team", "billing:a-long-password");
    let billing = https.logged_in("team:billing", "a-long-password");
    team.get(ORDERS).failed(403, &["User:team lacks"]);
    billing.get(ORDERS).good();
}

#[test]
fn logout_stops_only_the_streams_of_its_session() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    let [leaving, staying] = [(); 2].map(|()| secured.https().logged_in("admin", ADMIN_PASSWORD));
    let paths = ["/topics/orders/tail", "/v1/topics/orders/records?follow=true"];
    let [stopped, running] =
        [&leaving, &staying].map(|https| paths.map(|path| https.open("GET", path, b"")));
    assert!(running.iter().all(|it| it.header("x-accel-buffering") == Some("no")));
    leaving.form("/logout", &[]);
    staying.post(ORDERS, "text/plain", "paid").good();
    for mut stream in running {
        until_blocking("the record arrives", || stream.line().unwrap().contains("paid"));
    }
    for mut stream in stopped {
        let lines = std::iter::from_fn(|| stream.line());
        let last = lines.inspect(|line| assert!(!line.contains("paid"))).last().unwrap();
        assert!(last.contains("the session has ended"), "{last}");
    }
}

#[test]
fn cookie_is_secure_behind_a_proxy_that_ends_tls() {
    let secured = Secured::start_with(
        &["tls.mode=optional", "access.mode=enforce", "http_api=write"].map(str::to_owned),
    );
    let http = Http::of(&secured.broker);
    let origin = |scheme: &str| format!("{scheme}://{}", secured.broker.http);
    for (proxied, scheme, has_prefix) in [
        (http.clone(), "http", false),
        (http.clone(), "https", false),
        (http.header("X-Forwarded-Proto", "http, https"), "http", false),
        (http.header("X-Forwarded-Proto", "https"), "https", true),
        (http.header("Forwarded", "for=a;Proto=\"https\", proto=http"), "https", true),
    ] {
        let fields = [("user", "admin"), ("password", ADMIN_PASSWORD)];
        let reply = proxied.header("Origin", &origin(scheme)).form("/login", &fields);
        proxied.with_cookie_of(&reply).get("/v1/topics").good();
        let cookie = reply.header("set-cookie").unwrap();
        assert_eq!(cookie.contains("; Secure"), scheme == "https", "{cookie}");
        assert_eq!(cookie.starts_with("__Host-"), has_prefix, "{cookie}");
    }
}

#[test]
fn token_logs_in_and_anonymous_callers_keep_their_rights() {
    let signer = TokenSigner::new("a");
    let keys = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&keys, signer.key_set()).unwrap();
    let secured = Secured::start_with(&[
        "access.mode=enforce".to_owned(),
        "access.anonymous=true".to_owned(),
        "oidc.issuer=https://issuer.invalid".to_owned(),
        "oidc.audience=thalweg".to_owned(),
        format!("oidc.jwks_file={}", keys.path().display()),
    ]);
    secured.run("topic create orders").good();
    secured.run("acl add ada all --topic orders").good();
    secured.run("acl add ANONYMOUS read,describe --topic orders").good();
    let https = secured.https();
    let bearer = |expiry: u32| {
        let claims =
            json!({"iss": "https://issuer.invalid", "aud": "thalweg", "sub": "ada", "exp": expiry});
        https.header("Authorization", &format!("Bearer {}", signer.sign(&claims)))
    };
    bearer(u32::MAX).post(ORDERS, "text/plain", "paid").good();
    bearer(1).post(ORDERS, "text/plain", "late").failed(401, &["expired"]);
    https.post(ORDERS, "text/plain", "anonymous").failed(403, &[]);
    assert_eq!(https.get(ORDERS).good().json_lines().len(), 1);
}

/// As in containers, the address of each broker's first listener cannot be reached from the
/// brokers.
#[test]
#[ignore = "slow: runs real processes"]
fn one_broker_serves_a_cluster_with_mutual_tls() {
    let desk = Desk::new();
    let unreachable = [(); 2].map(|()| ClosedPort::reserve());
    let start = |index: usize, more: &str| {
        let line = format!(
            "serve --output json --http 127.0.0.1:0 --set storage.free_bytes_min=1MiB --secure keys --set tls.mode=mutual \
             --data-dir data-{index} --listen 127.0.0.1:0?advertised={} --listen 127.0.0.1:0{more}",
            unreachable[index].address
        );
        Broker::spawn(&mut desk.command(&line), &desk.path(&index.to_string()))
    };
    let first = start(0, "");
    let second = start(1, &format!(" --join {}", first.addresses[1]));
    desk.run("security cert keys --user billing").good();
    let trust = Trust::read(&desk.path("keys/ca.pem"), None).unwrap();
    let tls = client_config(&trust, Some(&desk.identity("keys/billing.user.pem")));
    let password = desk.read("keys/admin.password");
    let [here, there] =
        [&first, &second].map(|it| Http::of(it).tls(tls.clone()).basic("admin", password.trim()));

    Http::of(&first).tls(tls.clone()).get("/v1/topics").failed(401, &["certificate alone"]);
    let without_certificate = here.tls(client_config(&trust, None));
    without_certificate.get("/v1/topics").failed(403, &["client certificate"]);
    let topic = json!({ "topic": "orders", "partitions": 1, "replication_factor": 2 });
    until_blocking("both brokers take replicas", || {
        there.json("POST", "/v1/topics", &topic).status == 201
    });
    // Whichever broker leads the partition, one of the two passes the requests on.
    for https in [&here, &there] {
        https.post(ORDERS, "text/plain", "paid").good();
    }
    for https in [&here, &there] {
        assert_eq!(https.get(ORDERS).good().json_lines().len(), 2);
    }
}
