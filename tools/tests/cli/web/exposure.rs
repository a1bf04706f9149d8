//! The callers who get the HTTP API and the console, and those who do not.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::json;
use thalweg_harness::http::Http;
use thalweg_harness::{Broker, DEADLINE, until_blocking};

use crate::cli::access::{ADMIN_PASSWORD, Secured};

#[test]
fn foreign_page_neither_reads_nor_changes() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_hosts=console.test"], &[]);
    let own = Http::of(&broker);
    assert!(
        broker.log().contains(&format!("console  http://{}/\n", broker.http)),
        "{}",
        broker.log()
    );
    for (name, value, cause) in [
        ("Origin", "http://foreign.test", "foreign_origin"),
        ("Origin", "http://127.0.0.1:1", "foreign_origin"),
        ("Origin", "null", "foreign_origin"),
        ("Sec-Fetch-Site", "cross-site", "foreign_origin"),
        ("Sec-Fetch-Site", "same-site", "foreign_origin"),
        ("Host", "foreign.test:9644", "http_hosts"),
        ("Host", "localhost.foreign.test", "http_hosts"),
        ("Host", "foreign.test@localhost", "http_hosts"),
        ("Host", "192.0.2.1:9644", "http_api"),
        ("X-Forwarded-For", "192.0.2.1", "http_api"),
        ("Via", "1.1 proxy", "http_api"),
        ("X-Forwarded-Prefix", "/ops", "http_api"),
    ] {
        let foreign = own.header(name, value);
        foreign.get("/v1/topics").failed(403, &[cause]);
        foreign.json("POST", "/v1/topics", &json!({ "topic": "forged" })).failed(403, &[cause]);
        assert_eq!(foreign.get("/").status, 403, "{name}: {value}");
        for path in ["/metrics", "/can-stop", "/readyz", "/healthz"] {
            let is_refused = foreign.get(path).status == 403;
            assert_eq!(is_refused, cause == "http_hosts", "{path} with {name}: {value}");
        }
    }
    own.get("/v1/topics/forged").failed(404, &["unknown_topic"]);

    for host in ["localhost:9644", "[::1]:9644", "CONSOLE.test"] {
        let page = own.header("Host", host).header("Origin", &format!("http://{host}"));
        page.header("Sec-Fetch-Site", "same-origin").get("/v1/topics").good();
        page.get("/metrics").good();
    }
    let link = own.header("Sec-Fetch-Site", "cross-site").header("Sec-Fetch-Mode", "navigate");
    link.header("Sec-Fetch-Dest", "document").get("/").good();
    link.header("Sec-Fetch-Dest", "document").get("/v1/topics").failed(403, &["foreign_origin"]);
    assert_eq!(link.header("Sec-Fetch-Dest", "iframe").get("/").status, 403);

    for path in ["/", "/v1/topics", "/nothing"] {
        let reply = own.get(path);
        assert!(
            reply.header("content-security-policy").unwrap().contains("frame-ancestors 'none'")
        );
        assert_eq!(reply.header("x-content-type-options"), Some("nosniff"));
        assert_eq!(reply.header("cross-origin-resource-policy"), Some("same-origin"));
        assert_eq!(reply.header("access-control-allow-origin"), None);
    }
}

#[test]
fn listed_origin_uses_the_api_but_not_the_cookie() {
    const SHOP: &str = "https://shop.test";
    let origins = format!("http_origins={SHOP}");
    let secured = Secured::start_with(
        &["tls.mode=required", "access.mode=enforce", "http_api=write", &origins]
            .map(str::to_owned),
    );
    secured.add("reader", "--read orders");
    let password = std::fs::read_to_string(secured.path("reader.password")).unwrap();
    let from =
        |http: &Http, origin| http.header("Origin", origin).header("Sec-Fetch-Site", "cross-site");
    let own = secured.https();

    let asking = from(&own, SHOP).header("Access-Control-Request-Method", "POST");
    let preflight = asking.send("OPTIONS", "/v1/topics", b"").good();
    assert!(preflight.header("access-control-allow-headers").unwrap().contains("authorization"));
    let user = own.basic("reader", password.trim());
    let session = own.logged_in("reader", password.trim());
    session.get("/v1/topics").good();
    let replies = [
        preflight,
        from(&user, SHOP).get("/v1/topics").good(),
        from(&session, SHOP).get("/v1/topics").failed(401, &[]),
    ];
    for reply in replies {
        assert_eq!(reply.header("access-control-allow-origin"), Some(SHOP));
        assert_eq!(reply.header("access-control-allow-credentials"), None);
    }
    for (origin, path) in [
        (SHOP, "/topics"),
        ("http://shop.test", "/v1/topics"),
        ("https://shop.test:8443", "/v1/topics"),
        ("https://shop.test.other.test", "/v1/topics"),
    ] {
        let refused = from(&user, origin).get(path).failed(403, &["http_origins"]);
        assert_eq!(refused.header("access-control-allow-origin"), None);
    }
}

#[test]
fn read_mode_refuses_every_change() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=read"], &[]);
    broker.log_until("may read all data");
    broker.run(&["topic", "create", "orders"]).good();
    let http = Http::of(&broker).header("X-Forwarded-For", "192.0.2.1");
    let document = http.get("/v1/openapi.json").good().json();
    let mut allowed = Vec::new();
    for (template, methods) in document["paths"].as_object().unwrap() {
        let path = template.replace("{topic}", "orders").replace("{group}", "billing");
        for method in methods.as_object().unwrap().keys().filter(|method| *method != "get") {
            if http.send(&method.to_uppercase(), &path, b"").status != 403 {
                allowed.push(template.as_str());
            }
        }
    }
    assert_eq!(allowed, ["/v1/groups/{group}/reset", "/v1/topics/{topic}/find"]);
    for query in ["execute=true", "execute", "%65xecute=1"] {
        let reset = http.send("POST", &format!("/v1/groups/billing/reset?{query}"), b"");
        reset.failed(403, &["read_only", "http_api"]);
    }
    http.get("/v1/topics/orders").good();
    assert_eq!(broker.records("orders"), 0);
}

#[test]
fn broker_without_the_api_names_the_setting() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=off"], &[]);
    for path in ["/", "/v1/topics"] {
        Http::of(&broker).get(path).failed(404, &["/metrics", "http_api is \"off\""]);
    }
    assert!(broker.log().contains("console  off: http_api"), "{}", broker.log());
}

#[test]
#[ignore = "slow: opens hundreds of connections"]
fn requests_are_limited_and_keep_out_no_health_check() {
    let folder = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&folder.path().join("data"));
    broker.run(&["topic", "create", "orders"]).good();
    let http = Http::of(&broker);
    let mut stream = http.open("GET", "/v1/topics/orders/records?follow=true", b"");
    let _stalled = stall_requests(&broker, 256);
    http.get("/v1/topics").failed(503, &["overloaded"]);

    // More silent connections than the port has slots.
    let _silent: Vec<_> = (0..100).map(|_| TcpStream::connect(&broker.http).unwrap()).collect();
    http.get("/readyz").good();
    broker.run_with(&["produce", "orders"], b"paid\n").good();
    // Empty lines keep a silent stream open.
    let line = std::iter::from_fn(|| stream.line()).find(|line| !line.trim().is_empty());
    assert!(line.unwrap().contains("paid"));

    drop(stream);
    until_blocking("a closed stream frees its permit", || http.get("/v1/topics").status == 200);
    assert_eq!(broker.stop(), 0, "{}", broker.log());
}

#[test]
fn one_address_leaves_requests_to_others() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start_set(&folder.path().join("data"), &["http_api=write"], &[]);
    broker.run(&["topic", "create", "orders"]).good();
    let http = Http::of(&broker);
    let stream = http.open("GET", "/v1/topics/orders/records?follow=true", b"");
    let _stalled = stall_requests(&broker, 192);
    http.get("/v1/topics").failed(503, &["overloaded", "from 127.0.0.1"]);
    drop(stream);
    until_blocking("a closed stream frees its permit", || http.get("/v1/topics").status == 200);
}

#[test]
fn callers_without_a_login_keep_no_user_out() {
    let secured = Secured::start_with(
        &["tls.mode=optional", "access.mode=enforce", "access.anonymous=true"].map(str::to_owned),
    );
    let broker = &secured.broker;
    let http = Http::of(&secured.broker);
    // The server asks for the body once the handler waits for it.
    let stall = |path: &str| {
        let mut socket = TcpStream::connect(&broker.http).unwrap();
        let head = format!(
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n"
        );
        socket.write_all(head.as_bytes()).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        socket.read_exact(&mut [0]).unwrap();
        socket
    };
    let anonymous: Vec<_> = (0..192).map(|_| stall("/v1/topics")).collect();
    http.get("/v1/topics").failed(503, &["overloaded", "without a login"]);
    http.basic("admin", ADMIN_PASSWORD).get("/v1/topics").good();
    drop(anonymous);

    let _unfinished: Vec<_> = (0..300).map(|_| stall("/login")).collect();
    http.basic("admin", ADMIN_PASSWORD).get("/v1/topics").good();
    http.logged_in("admin", ADMIN_PASSWORD).get("/v1/topics").good();
}

/// Adds requests without their bodies to the one request that is in flight, up to `total`.
fn stall_requests(broker: &Broker, total: u16) -> Vec<TcpStream> {
    let head = b"POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n";
    let stall = |in_flight: u16| {
        let mut socket = TcpStream::connect(&broker.http).unwrap();
        socket.write_all(head).unwrap();
        // In steps, because a connection can be evicted until its request is read.
        if (total - in_flight).is_multiple_of(15) {
            broker.metrics_until("the requests have begun", |metrics| {
                metrics.get("thalweg_http_requests_in_flight") == Some(in_flight.into())
            });
        }
        socket
    };
    (2..=total).map(stall).collect()
}
