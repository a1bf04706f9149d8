//! The console, the API and the registry below a proxy's path, and the errors for a wrong path.
//! The browser test uses them through a proxy.

use std::collections::BTreeSet;

use thalweg_harness::Broker;
use thalweg_harness::http::Http;

use crate::cli::command_line::broker;

/// The values of all attributes that begin with a slash, except the key `/` and a title, which may
/// name a folder.
fn addresses(html: &str) -> impl Iterator<Item = String> {
    let starts = html.match_indices("=\"/").map(|(start, _)| html.split_at(start));
    let starts = starts.filter(|(before, _)| !before.ends_with(" title"));
    let values = starts.map(|(_, rest)| rest.split('"').nth(1).unwrap().strip_prefix('/').unwrap());
    values.filter(|path| !path.is_empty()).map(|path| format!("/{}", path.replace("&amp;", "&")))
}

#[test]
fn every_link_stays_below_the_prefix() {
    let folder = tempfile::tempdir().unwrap();
    let settings = ["http_path_prefix=/ops/log/", "create_topics=orders:1"];
    let broker = Broker::start_set(&folder.path().join("data"), &settings, &[]);
    broker.log_until(&format!("http://{}/ops/log/\n", broker.http));
    broker.run_with(&["produce", "orders"], b"<a href=\"/tea\">").good();
    let http = Http::of(&broker);
    http.get("/ops/log").good();
    let mut seen = BTreeSet::new();
    let mut unseen = vec!["/ops/log/".to_owned(), "/ops/log/topics/orders".to_owned()];
    while let Some(path) = unseen.pop() {
        let route = path.split('?').next().unwrap().to_owned();
        if route.ends_with("/tail") || !seen.insert(route) {
            continue;
        }
        let reply = http.get(&path);
        assert_ne!(reply.status, 404, "{path}");
        if reply.header("content-type").is_some_and(|media| media.starts_with("text/html")) {
            unseen.extend(addresses(&reply.text()));
            assert!(unseen.iter().all(|it| it.starts_with("/ops/log/")), "{path}: {unseen:?}");
        }
    }
    assert!(seen.contains("/ops/log/topics/orders/0/0"), "{seen:?}");

    // A proxy may remove the prefix, or keep it.
    for root in ["", "/ops/log"] {
        let get = |path: &str| http.get(&format!("{root}{path}")).good();
        assert_eq!(get("/v1/openapi.json").json()["servers"][0]["url"], "/ops/log");
        assert_eq!(get("/registry/subjects").text().trim(), "[]");
        assert_eq!(get("/v1/topics/orders/records/0/0").text(), "<a href=\"/tea\">");
        let tail = http.open("GET", &format!("{root}/topics/orders/tail"), b"").line().unwrap();
        assert!(tail.contains("\"/ops/log/topics/orders/0/0"), "{tail}");
        let published = http.form(&format!("{root}/topics/orders/publish"), &[("value", "a")]);
        assert!(published.header("location").unwrap().starts_with("/ops/log/topics/orders/0/"));
    }
}

#[test]
fn url_without_the_registrys_path_names_that_path() {
    let (_folder, broker) = broker();
    let http = Http::of(&broker);
    http.get("/subjects").failed(404, &["the schema registry is at /registry"]);
    for header in ["Accept", "Content-Type"] {
        let client = http.header(header, "application/vnd.schemaregistry.v1+json");
        for path in ["/subjects", "/schemas", "/schemas/types", "/schemas/ids/1"] {
            let refusal = client.get(path).failed(404, &["must end with /registry"]);
            assert_eq!(refusal.json()["error_code"], 404);
        }
        client.get("/registry/subjects").good();
    }
    broker.run(&["topic", "create", "orders"]).good();
    broker.run_with(&["produce", "orders", "--format", "bytes"], b"\0\0\0\0\x07\x02a").good();
    let url = format!("http://{}", broker.http);
    let read = broker.run(&["consume", "orders", "--schema-registry", &url]);
    assert!(read.stderr.contains("must end with /registry"), "{}", read.stderr);
}
