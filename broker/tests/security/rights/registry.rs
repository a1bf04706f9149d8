//! The rights on subjects: the rows of the matrix for the routes of one topic's subjects, and the
//! routes that follow other rules.

use serde_json::{Value, json};
use thalweg_config::AccessMode;
use thalweg_harness::raw::Connection;
use thalweg_protocol::access::Operation::{All, AlterConfigs, Delete, Describe, Write};
use thalweg_protocol::access::ResourceKind::{Cluster, Topic};
use thalweg_protocol::access::{Acl, Operation, Pattern};
use thalweg_protocol::native::CallRegistryRequest;

use super::row::{RightsRow, native};
use super::setup::{RightsSetup, USER, allow};

/// The routes with a subject, which stands for `{}`.
const OF_SUBJECT: [(Operation, &str); 16] = [
    (Write, "POST /subjects/{}/versions"),
    (Write, "POST /contexts/.eu/subjects/{}/versions"),
    (Describe, "GET /subjects/{}/versions"),
    (Describe, "GET /subjects/{}/versions/1"),
    (Describe, "GET /subjects/{}/versions/1/schema"),
    (Describe, "GET /subjects/{}/versions/1/referencedby"),
    (Describe, "GET /subjects/{}/metadata"),
    (Describe, "POST /subjects/{}"),
    (Describe, "POST /compatibility/subjects/{}/versions"),
    (Describe, "POST /compatibility/subjects/{}/versions/1"),
    (AlterConfigs, "PUT /config/{}"),
    (Describe, "GET /config/{}"),
    (AlterConfigs, "DELETE /config/{}"),
    (Describe, "GET /mode/{}?defaultToGlobal=true"),
    (Delete, "DELETE /subjects/{}/versions/1"),
    (Delete, "DELETE /subjects/{}?permanent=true"),
];

/// One body fits all routes, because unknown fields are ignored.
fn request(line: &str, schema: &str) -> CallRegistryRequest {
    let (method, path) = line.split_once(' ').unwrap();
    let body =
        json!({ "schema": schema, "compatibility": "FULL", "mode": "READWRITE" }).to_string();
    CallRegistryRequest { method: method.to_owned(), path: path.to_owned(), body: body.into() }
}

pub fn rows() -> Vec<RightsRow> {
    let row = |(operation, line): (Operation, &'static str)| {
        let row = native(&[(operation, Topic)], move |names| {
            request(&line.replace("{}", &format!("{}-value", names.topic)), "\"int\"")
        });
        if operation == Delete { row.or((Delete, Cluster)) } else { row }
    };
    OF_SUBJECT.map(row).into()
}

async fn call_with(caller: &mut Connection, line: &str, schema: &str) -> (u16, Value) {
    let response = caller.native(&request(line, schema)).await.unwrap();
    (response.status, serde_json::from_slice(&response.body).unwrap())
}

async fn status(caller: &mut Connection, line: &str) -> u16 {
    call_with(caller, line, "\"int\"").await.0
}

#[tokio::test]
async fn writer_of_one_topic_cannot_touch_another() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    setup.set_acls([allow(Write, Topic, "orders")]).await;
    // The first change creates `_schemas`, although the user may create no topic.
    for subject in ["orders-value", "orders-key"] {
        assert_eq!(
            status(&mut setup.native, &format!("POST /subjects/{subject}/versions")).await,
            200
        );
    }
    let (_, payments) =
        call_with(&mut setup.admin, "POST /subjects/payments-value/versions", "\"long\"").await;
    for (_, line) in OF_SUBJECT {
        assert_eq!(
            status(&mut setup.native, &line.replace("{}", "payments-value")).await,
            403,
            "{line}"
        );
    }
    let id = "/schemas/ids/2";
    let guid = format!("/schemas/guids/{}", payments["guid"].as_str().unwrap());
    for (path, part) in [
        (id, ""),
        (id, "/schema"),
        (id, "/subjects"),
        (id, "/versions"),
        (&guid, ""),
        (&guid, "/ids"),
    ] {
        let line = format!("GET {path}{part}");
        assert_eq!(status(&mut setup.admin, &line).await, 200, "{line}");
        let (_, refusal) = call_with(&mut setup.native, &line, "").await;
        assert!(
            refusal["error_code"] == 40301 && !refusal.to_string().contains("payments"),
            "{refusal}"
        );
    }
    for line in ["GET /subjects", "GET /schemas"] {
        let listed = call_with(&mut setup.native, line, "").await.1.to_string();
        assert!(listed.contains("orders-value") && !listed.contains("payments"), "{listed}");
    }

    let change = [
        ("outcome", "changed"),
        ("principal", "User:billing"),
        ("resource", "topic:orders"),
        ("detail", "register version 1 of subject \"orders-value\" with id 1"),
    ];
    setup.broker.audited(&change).await;
    let denial =
        [("outcome", "denied"), ("request", "call_registry"), ("resource", "topic:payments")];
    setup.broker.audited(&denial).await;
}

#[tokio::test]
async fn right_on_schemas_covers_every_subject() {
    let mut setup = RightsSetup::start(AccessMode::Enforce).await;
    let of_registry = [
        "PUT /config",
        "DELETE /config",
        "PUT /mode",
        "DELETE /mode",
        "PUT /mode/orders-key",
        "DELETE /mode/orders-key",
    ];
    assert_eq!(status(&mut setup.admin, "POST /subjects/shared/versions").await, 200);
    assert_eq!(status(&mut setup.native, "GET /subjects/shared/versions/1").await, 403);
    let of_shared = OF_SUBJECT.map(|(operation, line)| (operation, line.replace("{}", "shared")));
    for (operation, line) in
        of_shared.into_iter().chain(of_registry.map(|it| (AlterConfigs, it.to_owned())))
    {
        setup.set_acls([allow(All, Topic, "orders"), allow(All, Topic, "shared")]).await;
        let expected = if operation == Describe { 200 } else { 403 };
        assert_eq!(status(&mut setup.native, &line).await, expected, "{line}");
        setup.set_acls([allow(operation, Topic, "_schemas")]).await;
        assert_eq!(status(&mut setup.native, &line).await, 200, "{line}");
    }
    let deny = Acl::deny(USER, Write, Pattern::literal(Topic, "payments"));
    setup.set_acls([allow(Write, Topic, "_schemas"), deny]).await;
    assert_eq!(status(&mut setup.native, "POST /subjects/orders-value/versions").await, 200);
    assert_eq!(status(&mut setup.native, "POST /subjects/payments-value/versions").await, 403);

    setup.set_acls([]).await;
    for path in [
        "",
        "config",
        "mode",
        "contexts",
        "schemas/types",
        "associations/a",
        "v1/metadata/id",
        "v1/metadata/version",
    ] {
        assert_eq!(status(&mut setup.native, &format!("GET /{path}")).await, 200, "{path}");
    }
}
