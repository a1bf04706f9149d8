use std::collections::HashMap;
use std::fs;

use iceberg::spec::Schema;
use reqwest::{Certificate, Client, RequestBuilder};
use thalweg_tiering::{SimStore, StoreErrorKind};
use tokio_util::task::AbortOnDropHandle;

use super::*;
use crate::columns::Columns;

fn on(address: &str) -> CatalogServerArgs {
    CatalogServerArgs { serve_catalog: Some(address.to_owned()), ..CatalogServerArgs::default() }
}

fn key_file(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../protocol/tls/tests/keys/files").join(name)
}

/// Serves the table `orders`, and returns the URL.
async fn serve(options: &CatalogServerArgs, store: &SimStore) -> (String, AbortOnDropHandle<()>) {
    let tables = Tables::on(Arc::new(store.clone()), "s3://lake");
    let schema = Schema::clone(&Columns::new().schema());
    tables.create("orders", schema, HashMap::new()).await.unwrap();
    let server = options.bind().await.unwrap().unwrap();
    (server.url(), AbortOnDropHandle::new(tokio::spawn(server.serve(tables))))
}

async fn answer(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    let status = response.status().as_u16();
    (status, serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
}

#[tokio::test]
async fn catalog_lists_and_loads_tables_but_changes_none() {
    let store = SimStore::new(1);
    let (url, _server) = serve(&on("127.0.0.1:0"), &store).await;
    store.set_object("notes/metadata/version-hint.text", Some("7".into()));
    let client = Client::builder().no_proxy().build().unwrap();
    let get = |path: &str| answer(client.get(format!("{url}/v1/{path}")));

    assert_eq!(get("config").await.0, 200);
    assert_eq!(get("namespaces").await.1, json!({ "namespaces": [["topics"]] }));
    assert_eq!(get("namespaces?parent=topics").await.1, json!({ "namespaces": [] }));
    let listed = json!({ "identifiers": [{ "namespace": ["topics"], "name": "orders" }] });
    assert_eq!(get("namespaces/topics/tables").await.1, listed);
    let (_, table) = get("namespaces/topics/tables/orders").await;
    assert_eq!(table["metadata"]["location"], "s3://lake/orders");
    assert!(table["metadata-location"].as_str().unwrap().ends_with(".metadata.json"));

    for (path, kind) in [
        ("namespaces/other/tables/orders", "NoSuchNamespaceException"),
        ("namespaces/topics/tables/notes", "NoSuchTableException"),
        ("namespaces/topics/tables/..%2Forders", "NoSuchTableException"),
    ] {
        let (status, body) = get(path).await;
        assert_eq!((status, &body["error"]["type"]), (404, &json!(kind)), "{path}");
    }
    let orders = format!("{url}/v1/namespaces/topics/tables/orders");
    assert_eq!(answer(client.delete(&orders)).await.0, 405);
    assert_eq!(answer(client.get(&orders).header(HOST, "localhost:1")).await.0, 200);
    assert_eq!(answer(client.get(&orders).header(HOST, "pages.example")).await.0, 403);
    store.set_outage(Some(StoreErrorKind::Unreachable));
    assert_eq!(answer(client.get(&orders)).await.0, 503);
}

#[tokio::test]
async fn catalog_with_tls_demands_its_token() {
    let folder = tempfile::tempdir().unwrap();
    let token = folder.path().join("token");
    fs::write(&token, "secret\n").unwrap();
    let chain = folder.path().join("chain.pem");
    let certificates = ["ec.pem", "intermediate.pem"].map(|name| fs::read(key_file(name)).unwrap());
    fs::write(&chain, certificates.concat()).unwrap();
    let options = CatalogServerArgs {
        serve_cert_file: Some(chain),
        serve_key_file: Some(key_file("ec.key")),
        serve_token_file: Some(token),
        ..on("127.0.0.1:0")
    };
    let (url, _server) = serve(&options, &SimStore::new(1)).await;
    assert!(url.starts_with("https://"), "{url}");
    let root = Certificate::from_pem(&fs::read(key_file("root.pem")).unwrap()).unwrap();
    let client = Client::builder().no_proxy().add_root_certificate(root).build().unwrap();
    let config = || client.get(format!("{url}/v1/config"));
    assert_eq!(answer(config()).await.0, 401);
    assert_eq!(answer(config().bearer_auth("secre")).await.0, 401);
    assert_eq!(answer(config().bearer_auth("secret")).await.0, 200);
}

#[tokio::test]
async fn address_beyond_loopback_needs_tls_and_a_token() {
    let folder = tempfile::tempdir().unwrap();
    let token = folder.path().join("token");
    fs::write(&token, "secret").unwrap();
    let with_token = CatalogServerArgs { serve_token_file: Some(token), ..on("0.0.0.0:0") };
    let with_tls = CatalogServerArgs {
        serve_cert_file: Some(key_file("ec.pem")),
        serve_key_file: Some(key_file("ec.key")),
        ..on("0.0.0.0:0")
    };
    for options in [on("0.0.0.0:0"), with_token, with_tls] {
        let refusal = options.bind().await.err().unwrap().into_text();
        assert!(refusal.contains("other machines"), "{refusal}");
    }
}
