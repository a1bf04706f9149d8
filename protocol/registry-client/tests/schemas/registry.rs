//! Requests to the registry: their number, logins, TLS and failures.

use std::time::Duration;

use serde_json::json;
use thalweg_harness::closed_ports;
use thalweg_harness::schemas::MockRegistry;
use thalweg_registry_client::{Decoder, RegistryOptions};
use thalweg_tls::issuing::{Authority, always};
use thalweg_tls::{ClientCertificates, server_config};
use tokio::net::TcpListener;
use tokio::time::Instant;

use crate::support::{DecoderSetup, decode, options};

#[tokio::test]
async fn concurrent_readers_cause_one_request() {
    let setup = DecoderSetup::new("JSON", &["{}"]);
    let both = tokio::join!(setup.json(1, b"1"), setup.json(1, b"2"));
    assert_eq!((both.0 + &both.1, setup.registry.requests()), ("12".to_owned(), 1));
}

#[tokio::test]
async fn failure_is_remembered_briefly() {
    let setup = DecoderSetup::new("JSON", &[]);
    setup.refuses(1, b"1", "status 404").await;
    setup.registry.add(1, "JSON", "{}");
    setup.refuses(1, b"1", "status 404").await;
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(10)).await;
    tokio::time::resume();
    assert_eq!((setup.json(1, b"1").await.as_str(), setup.registry.requests()), ("1", 2));
}

#[tokio::test]
async fn bad_responses_name_their_cause() {
    let document = |schema_type, schema| json!({"schemaType": schema_type, "schema": schema});
    for (status, body, cause) in [
        (302, String::new(), "redirects are not followed"),
        (403, String::new(), "name a login file"),
        (500, String::new(), "cannot ask the schema registry"),
        (200, "<html>".to_owned(), "did not return a schema"),
        (200, " ".repeat(32 * 1024 * 1024 + 1), "length limit"),
        (200, document("XML", "").to_string(), "unknown variant `XML`"),
        (200, document("AVRO", "{").to_string(), "cannot use schema 1"),
        (200, document("PROTOBUF", "message {").to_string(), "cannot use schema 1"),
    ] {
        let setup = DecoderSetup::new("JSON", &[]);
        setup.registry.respond("/schemas/ids/1", status, &body);
        setup.refuses(1, b"1", cause).await;
    }
}

#[tokio::test]
async fn cycles_and_long_chains_of_references_end() {
    let setup = DecoderSetup::new("PROTOBUF", &[]);
    let importing = |version: u32| {
        let references =
            json!([{"name": format!("{version}"), "subject": "s", "version": version}]);
        let schema = format!("import '{version}'; message M {{}}");
        json!({"schemaType": "PROTOBUF", "schema": schema, "references": references})
    };
    for version in 0..200 {
        let next = if version == 0 { 0 } else { version + 1 };
        setup.add_version("s", version, &importing(next));
    }
    setup.registry.add_document("/schemas/ids/1", &importing(0));
    setup.registry.add_document("/schemas/ids/2", &importing(1));
    assert_eq!(setup.json(1, &[0]).await, "{}");
    setup.refuses(2, &[0], "more than 100 schemas").await;
}

#[tokio::test(start_paused = true)]
async fn silent_registry_costs_one_timeout() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let decoder = Decoder::new(&options(&format!("http://{}", silent.local_addr().unwrap())));
    let decoder = decoder.unwrap();
    let started = Instant::now();
    for id in 1..100 {
        assert!(decode(&decoder, id, b"").await.unwrap_err().contains("no response within 10s"));
    }
    assert_eq!(started.elapsed().as_secs(), 10);
}

#[tokio::test]
async fn closed_port_is_reported() {
    let [closed, _] = closed_ports();
    let decoder = Decoder::new(&options(&format!("http://{}", closed.address))).unwrap();
    assert!(decode(&decoder, 1, b"").await.unwrap_err().contains("cannot connect"));
}

#[tokio::test]
async fn https_with_a_password_or_a_token() {
    let folder = tempfile::tempdir().unwrap();
    let registry = MockRegistry::start();
    let [right, wrong] = ["right", "wrong"].map(|name| Authority::new(name, always()).unwrap());
    registry.add_document("/api/schemas/ids/1", &json!({"schema": "\"int\""}));
    let identity = right.issue_broker(&["127.0.0.1"], always()).unwrap().identity().unwrap();
    let https = registry.with_tls(server_config(&identity, ClientCertificates::Ignored).unwrap());
    let url = format!("https://{}/api/", https.address);
    let attempt = async |authority: &Authority, login: &str| {
        let ca_file = folder.path().join("ca");
        let login_file = folder.path().join("login");
        std::fs::write(&ca_file, &authority.pem().certificate).unwrap();
        std::fs::write(&login_file, login).unwrap();
        let ca_file = Some(ca_file);
        let login_file = Some(login_file);
        let decoder = Decoder::new(&RegistryOptions { url: url.clone(), login_file, ca_file });
        let decoder = decoder.unwrap();
        assert!(!format!("{decoder:?}").contains("Basic"));
        decode(&decoder, 1, &[14]).await
    };
    registry.require("Basic YW5uOmE6Yg==");
    assert!(attempt(&wrong, "ann:a:b").await.unwrap_err().contains("name the registry's CA file"));
    assert_eq!(registry.requests(), 0);
    assert!(attempt(&right, "ann:other").await.unwrap_err().contains("check the login file"));
    assert_eq!(attempt(&right, "\u{feff}ann:a:b\r\n").await.unwrap(), "7");
    registry.require("Bearer a.b.c");
    assert_eq!(attempt(&right, "a.b.c\n").await.unwrap(), "7");
}

#[test]
fn bad_options_are_refused_without_their_secrets() {
    let empty = tempfile::NamedTempFile::new().unwrap();
    let plain = options("http://registry.test");
    for (options, cause) in [
        (options("registry.test:8081"), "such as http://"),
        (options("ftp://registry.test"), "such as http://"),
        (options("http://registry.test:99999"), "such as http://"),
        (options("http://registry.test?key=secret"), "without a query"),
        (options("https://ann:secret@registry.test"), "into a login file"),
        (RegistryOptions { ca_file: Some("ca".into()), ..plain.clone() }, "https://"),
        (RegistryOptions { login_file: Some("absent".into()), ..plain.clone() }, "absent"),
        (RegistryOptions { login_file: Some(empty.path().into()), ..plain }, "USER:PASSWORD"),
    ] {
        let error = Decoder::new(&options).unwrap_err().to_string();
        assert!(error.contains(cause) && !error.contains("secret"), "{error}");
    }
}
