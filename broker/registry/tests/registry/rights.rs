//! The rights that depend on the state. `broker/tests/security/rights/` has those that follow from
//! the path.

use serde_json::{Value, json};
use thalweg_protocol::access::Operation::{AlterConfigs, Delete, Describe, Read, Write};

use crate::site::{RegistryFixture, Rights, avro, referring, with};

/// The caller has rights only on `orders`, and may read `shared`. The ids are 1 of `shared`, 2 of
/// `payments-value`, and 3 of `invoices-value`.
fn site() -> RegistryFixture {
    let mut site = RegistryFixture::new();
    site.register("shared", avro(&["a"]));
    site.register("payments-value", avro(&["card"]));
    site.register("invoices-value", referring("shared", 1));
    site.ok("PUT /config/orders-key", json!({ "alias": "payments-value" }));
    site.ok("PUT /mode/:.old:", json!({ "mode": "IMPORT" }));
    let own = [Write, AlterConfigs, Delete].map(|operation| (operation, "orders"));
    site.rights = Rights(Some([&own[..], &[(Describe, "shared")]].concat()));
    site
}

#[test]
fn id_is_readable_through_any_subject() {
    let mut site = site();
    site.get("/schemas/ids/1");
    site.refused(
        "GET /schemas/ids/2",
        Value::Null,
        40301,
        "a topic that uses the schema with id 2",
    );
    assert_eq!(site.register("orders-value", avro(&["card"])), (1, 2));
    assert_eq!(site.get("/schemas/ids/2/subjects"), json!(["orders-value"]));
}

#[test]
fn every_naming_strategy_needs_a_right() {
    for (subject, topic) in [
        ("hr-eu-value", "hr-eu"),
        ("hr-eu-com.acme.Layoff", "hr-eu"),
        (":.old:hr-com.acme.Layoff", "hr"),
        ("com.acme.Layoff", "com.acme.Layoff"),
        ("hr-types.proto", "hr-types.proto"),
    ] {
        let mut site = RegistryFixture::new();
        let (_, id) = site.register(subject, avro(&["severance"]));
        let paths = [
            format!("/subjects/{subject}/versions/1"),
            format!("/schemas/ids/{id}?subject={subject}"),
        ];
        let stranger = if topic == "hr" { "hr-eu" } else { "hr" };
        site.rights = Rights(Some(vec![(Read, stranger)]));
        for path in &paths {
            site.fails(&format!("GET {path}"), 40301);
        }
        assert_eq!([site.get("/subjects"), site.get("/schemas")], [json!([]), json!([])]);
        site.rights = Rights(Some(vec![(Read, topic)]));
        for path in &paths {
            site.get(path);
        }
    }
}

#[test]
fn producer_registers_the_record_types_of_its_topic() {
    let mut site = site();
    site.register("orders-com.acme.Order", avro(&[]));
    for subject in ["orders-eu-com.acme.Order", "com.acme.Order", "orders", "shared"] {
        site.refused(&format!("POST /subjects/{subject}/versions"), avro(&[]), 40301, "no right");
    }
}

#[test]
fn reader_of_a_topic_reads_what_its_schemas_import() {
    let mut site = site();
    site.rights = Rights(None);
    let fields = json!([{ "name": "invoice", "type": "Invoice" }]);
    let schema = json!({ "type": "record", "name": "Letter", "fields": fields }).to_string();
    site.register("common-invoice", referring("shared", 1));
    let references = json!([{ "name": "Invoice", "subject": "common-invoice", "version": 1 }]);
    site.register("letters-value", json!({ "schema": schema, "references": references }));
    site.register("letters-key", referring("payments-value", 1));

    site.rights = Rights(Some(vec![(Read, "letters")]));
    site.get("/subjects/shared/versions/1");
    site.get("/subjects/letters-value/versions/1?format=resolved");
    site.ok("POST /subjects/shared", avro(&["a"]));
    site.fails("GET /subjects/payments-value/versions/1", 40301);
    site.rights = Rights(Some(vec![(Write, "orders")]));
    site.fails("GET /subjects/shared/versions/1", 40301);
    site.refused("POST /subjects/orders-value/versions", referring("shared", 1), 40301, "shared");
}

#[test]
fn lists_leave_out_forbidden_subjects() {
    let mut site = site();
    assert_eq!(site.get("/subjects"), json!(["shared"]));
    assert_eq!(site.get("/schemas").as_array().unwrap().len(), 1);
    assert_eq!(site.get("/subjects/shared/versions/1/referencedby"), json!([]));
}

#[test]
fn reference_needs_the_right_to_read_it() {
    let mut site = site();
    for subject in ["payments-value", "missing-value"] {
        site.refused("POST /subjects/orders-value/versions", referring(subject, 1), 40301, subject);
    }
    site.register("orders-value", referring("shared", 1));
}

#[test]
fn alias_grants_nothing() {
    let mut site = site();
    site.refused("GET /subjects/orders-key/versions", Value::Null, 40301, "is an alias");
    site.refused("POST /subjects/orders-key/versions", avro(&[]), 40301, "is an alias");
    site.refused("PUT /config/orders-value", json!({ "alias": "shared" }), 40301, "_schemas");
    site.fails("DELETE /config/orders-key", 40301);
    site.ok("PUT /config/orders-key", json!({ "compatibility": "NONE" }));
}

#[test]
fn import_needs_a_right_on_the_registry() {
    let mut site = site();
    let body = with(avro(&[]), json!({ "id": 7 }));
    site.refused("POST /subjects/:.old:orders-value/versions", body.clone(), 40301, "_schemas");
    site.rights = Rights(Some(vec![(Write, "_schemas")]));
    assert_eq!(site.register(":.old:orders-value", body), (1, 7));
}

#[test]
fn right_on_a_topic_cannot_use_up_the_contexts() {
    let mut site = site();
    // The default context counts, too.
    for context in 1..100 {
        site.register(&format!(":.{context}:orders-value"), avro(&[]));
    }
    let line = "POST /subjects/:.100:orders-value/versions";
    site.refused(line, avro(&[]), 40301, "has 100, so more need Write on _schemas");
    let own = std::mem::replace(&mut site.rights, Rights(Some(vec![(Write, "_schemas")])));
    let id = site.ok(line, avro(&[]))["id"].as_i64().unwrap();
    site.rights = own;
    assert_eq!(site.register(":.100:orders-value", avro(&["a?"])), (2, id + 1));
}
