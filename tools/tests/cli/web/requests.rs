//! The treatment that all routes share: malformed requests, the OpenAPI document, the log and the
//! metrics.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use thalweg_harness::Broker;
use thalweg_harness::http::Http;

#[test]
fn malformed_request_gets_its_cause() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let http = Http::of(&broker);
    http.send("POST", "/v1/topics", b"\xef\xbb\xbf{\"topic\":\r\n\"orders\"}\r\n").good();
    broker.log_until("a change is requested over HTTP");

    http.get("/v1/nothing").failed(404, &["not_found", "/v1/openapi.json"]);
    let page = http.get("/nothing").failed(404, &["/nothing"]);
    assert!(page.header("content-type").unwrap().starts_with("text/html"));
    let wrong_method = http.delete("/v1/topics").failed(405, &["method_not_allowed"]);
    assert!(wrong_method.header("allow").unwrap().contains("POST"));
    for (path, cause) in [
        ("/v1/topics/%FF", "UTF-8"),
        ("/v1/topics/orders/records/first/0", "\"first\""),
        ("/v1/topics/orders/records?lats=1", "unknown parameter \"lats\""),
        ("/v1/topics/orders/records?last=many", "`last`"),
        ("/v1/topics/orders/records?last=1&last=2", "one value"),
    ] {
        let error = http.get(path).failed(400, &["invalid_request", cause]).json();
        assert_eq!(error["retriable"], false);
    }
    for (body, cause) in [("{\"topic\":", "is not JSON"), ("[\"a\"]", "array"), ("", "`topic`")] {
        http.send("POST", "/v1/topics", body.as_bytes()).failed(400, &[cause]);
    }

    let records = "/v1/topics/orders/records";
    http.header("Content-Length", "16777217").send("POST", records, b"").failed(413, &["16777216"]);
    http.header("Content-Encoding", "gzip")
        .send("POST", records, b"a")
        .failed(415, &["uncompressed"]);
    let chunked = http.header("Transfer-Encoding", "chunked");
    chunked.send("POST", records, b"1\r\na\r\nno size\r\n").failed(400, &["cannot read the body"]);
    assert_eq!(broker.records("orders"), 0);
    let metrics = broker.metrics();
    assert_eq!(metrics.get("thalweg_http_responses_total{status=\"2xx\"}"), Some(1.0));
    assert_eq!(metrics.get("thalweg_http_responses_total{status=\"4xx\"}"), Some(14.0));
}

#[test]
fn errors_name_parameters_instead_of_options() {
    let (_folder, broker) = crate::cli::command_line::broker();
    broker.run(&["topic", "create", "orders"]).good();
    let http = Http::of(&broker);
    for (method, path, status, advice) in [
        ("GET", "/v1/topics/orders/records?from=-5", 400, "last=5 reads"),
        ("POST", "/v1/topics/orders/records?format=json&key=a", 400, "key_field"),
        ("POST", "/v1/groups/billing/reset?to_offset=-1", 400, "to_earliest"),
        ("POST", "/v1/groups/billing/reset?to_latest", 404, "name the topic"),
    ] {
        let text = http.send(method, path, b"").failed(status, &[advice]).text();
        assert!(!text.contains("--"), "{text}");
    }
    http.get("/v1/topics/--from").failed(404, &["--from"]);
}

fn references<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
    found.extend(value["$ref"].as_str());
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    for child in fields.chain(value.as_array().into_iter().flatten()) {
        references(child, found);
    }
}

#[test]
fn openapi_document_and_manual_have_every_route() {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/develop/http-api.md");
    let manual = std::fs::read_to_string(page).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::start(&folder.path().join("data"));
    let document = Http::of(&broker).get("/v1/openapi.json").good().json();
    let mut ids = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for (method, operation) in methods.as_object().unwrap() {
            let route = format!("{} {path}", method.to_uppercase());
            assert!(
                manual.contains(&format!("`{route}`")),
                "docs/develop/http-api.md lacks {route}"
            );
            assert!(ids.insert(operation["operationId"].as_str().unwrap()), "{route}");
            assert_ne!(operation["summary"], json!(""), "{route}");
            let mut statuses = operation["responses"].as_object().unwrap().keys();
            assert!(statuses.any(|status| status.starts_with('2')), "{route}");
        }
    }
    let mut found = BTreeSet::new();
    references(&document, &mut found);
    assert!(found.contains("#/components/schemas/Error"), "{found:?}");
    for reference in found {
        assert!(document.pointer(&reference[1..]).is_some(), "{reference} leads nowhere");
    }
}
