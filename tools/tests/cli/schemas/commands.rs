//! `thalweg schema list`, `show`, `add`, `check`, `set` and `delete`.

use serde_json::json;
use thalweg_harness::schemas::{avro_long, framed};

use super::{CUSTOMER_PROTO, ORDER_PROTO, Site, optional_note, order, required_total};
use crate::cli::command_line::json_output::check_lines;

#[test]
fn subject_evolves_within_its_level() {
    let site = Site::with_orders();
    site.write("note.avsc", &order(&[optional_note()]));
    site.write("total.avsc", &order(&[optional_note(), required_total()]));
    assert_eq!(
        site.run("schema check orders-value note.avsc").good().stdout,
        "orders-value: compatible\n"
    );
    assert!(site.run("schema check orders total.avsc").good().stdout.contains("subject is new"));
    let refused = site.run("schema check orders-value total.avsc").failed(1, &["would refuse"]);
    assert!(
        refused.stdout.contains("incompatible") && refused.stdout.contains("total"),
        "{refused:?}"
    );
    assert_eq!(site.json("schema show orders-value")["versions"], json!([1]));

    let added =
        |created| json!({"subject": "orders-value", "version": 2, "id": 2, "created": created});
    assert_eq!(site.json("schema add orders-value note.avsc"), added(true));
    assert_eq!(site.json("schema add orders-value note.avsc"), added(false));
    site.run("schema add orders-value total.avsc").failed(1, &["total"]);
    assert_eq!(site.json("schema set orders-value --compatibility NONE")["compatibility"], "NONE");
    site.run("schema add orders-value total.avsc").good();

    let set = site.json("schema set orders-value --compatibility default --mode readonly");
    assert_eq!([&set["compatibility"], &set["mode"]], ["BACKWARD", "READONLY"]);
    site.run("schema delete orders-value@3 --yes").failed(1, &["orders-value"]);
    site.run("schema set orders-value --mode default").good();
    site.run("schema delete orders-value@3").failed(2, &["--yes"]);
    site.run("schema delete orders-value@latest --yes").failed(2, &["the number of the version"]);
    site.run("schema delete orders-value@3 --yes").good();
    let shown = site.run("schema show orders-value").good().stdout;
    for part in
        ["version 2: Avro, id 2", "versions: 1, 2", "deleted versions: 3", "  \"name\": \"Order\""]
    {
        assert!(shown.contains(part), "no {part:?} in {shown}");
    }
    assert_eq!(site.json("schema show --id 3")["version"], 3);

    site.run("schema delete orders-value --yes").good();
    assert_eq!(site.json("schema list"), json!([]));
    assert_eq!(site.json("schema list --deleted")[0]["deleted"], true);
    assert_eq!(
        site.json("schema delete orders-value --permanent --yes")["versions"],
        json!([1, 2, 3])
    );
    site.run("schema show orders-value").failed(1, &["`thalweg schema list`"]);
}

#[test]
fn imports_of_a_protobuf_file_become_references() {
    let site = Site::start();
    site.write("proto/shop/customer.proto", CUSTOMER_PROTO);
    site.write("proto/shop/order.proto", ORDER_PROTO);
    let arguments = "orders-value proto/shop/order.proto -I proto";
    site.run("schema add orders-value proto/shop/order.proto").failed(1, &["shop/customer.proto"]);
    assert!(
        site.run(&format!("schema check {arguments}")).good().stdout.contains("cannot be checked")
    );

    let json_lines = |line: String| site.run(&format!("{line} --output json")).good().json_lines();
    for (command, arguments) in [
        ("schema add", arguments),
        ("schema check", arguments),
        ("schema list", ""),
        ("schema show", "orders-value"),
        ("schema set", ""),
    ] {
        check_lines(command, &json_lines(format!("{command} {arguments}")));
    }
    let reference =
        json!({"name": "shop/customer.proto", "subject": "shop/customer.proto", "version": 1});
    assert_eq!(site.json("schema show orders-value")["references"], json!([reference]));
    assert_eq!(site.run("schema show orders-value --raw").good().stdout, ORDER_PROTO);

    site.write("proto/shop/customer.proto", &CUSTOMER_PROTO.replace("string", "int32"));
    site.run(&format!("schema check {arguments}")).failed(1, &["subject shop/customer.proto"]);
    site.write("proto/shop/customer.proto", "syntax = \"proto3\"; import \"shop/order.proto\";");
    site.run(&format!("schema add {arguments}")).failed(1, &["leads back"]);
    site.run("schema delete shop/customer.proto --yes").failed(1, &["orders-value"]);
    let deleted = json_lines("schema delete orders-value --yes".to_owned());
    check_lines("schema delete", &deleted);
}

#[test]
fn bad_files_are_named() {
    let site = Site::start();
    site.write("order.txt", "{");
    site.write("order.proto", "syntax = \"proto3\";\nmessage {");
    site.run("schema add a order.txt").failed(2, &["order.txt", "--format"]);
    site.run("schema add a missing.avsc").failed(1, &["cannot read missing.avsc"]);
    site.run("schema add a order.proto").failed(1, &["order.proto"]);
    site.run("schema check a order.txt --format avro").failed(1, &["line 1"]);
    site.add("a --reference b=gone", r#""b""#).failed(1, &["subject gone", "register it first"]);
    assert_eq!(site.json("topic list"), json!([]));
}

#[test]
fn policies_take_effect_and_are_removed_singly() {
    let site = Site::start();
    site.write("open.json", r#"{"type":"object","properties":{"a":{"type":"string"}}}"#);
    site.write(
        "more.json",
        r#"{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"string"}}}"#,
    );
    site.run("schema add notes open.json").good();
    site.run("schema add notes more.json").failed(1, &["--json-policy lenient"]);
    site.run("schema set notes --json-policy lenient --normalize on --compatibility full").good();
    site.run("schema add notes more.json").good();
    let set = site.run("schema set notes --compatibility default --normalize default").good();
    assert_eq!(
        set.stdout,
        "subject notes: compatibility BACKWARD, mode READWRITE, JSON policy LENIENT\n"
    );

    let careless = order(&[json!({"name": "note", "type": "string", "default": null})]);
    assert_eq!(site.json("schema set --check-defaults on")["check_defaults"], true);
    site.add("orders-value", &careless).failed(1, &["note", "default"]);
    site.run("schema set --check-defaults off").good();
    site.add("orders-value", &careless).good();

    site.run("schema set --normalize on").good();
    site.run("schema set orders-value --compatibility full")
        .failed(0, &["normalization is now off"]);
}

#[test]
fn namesake_in_another_context_is_not_the_subject() {
    let site = Site::start();
    site.add(":.eu:a", r#""int""#).good();
    site.add(":.eu:a", r#""long""#).good();
    assert_eq!(site.add("a --output json", r#""int""#).good().json()["subject"], "a");
    site.run("schema show a@2").failed(1, &["no version 2"]);

    site.run("topic create orders -p 1").good();
    let produce = |name| site.run_with(&format!("produce orders --value-schema {name}"), "7");
    produce("a@2").failed(1, &["there is no a@2", ":.eu:a@2"]);
    produce(":.eu:a@1").failed(0, &["warning", "register the schema as orders-value"]);
    assert!(!produce("a").good().stderr.contains("warning"));
}

#[test]
fn id_with_two_schemas_is_named_and_not_spread() {
    let site = Site::start();
    site.run("topic create _schemas -p 1 -c cleanup.policy=compact").good();
    site.run("topic create orders -p 1").good();
    for (subject, schema) in [("audit-value", r#""long""#), ("orders-value", &order(&[]))] {
        let key = json!({"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1});
        let value = json!({"subject": subject, "version": 1, "id": 11, "schema": schema});
        site.run_with("produce _schemas --key-separator |", &format!("{key}|{value}")).good();
    }
    let record = json!({"value": String::from_utf8(framed(11, &avro_long(7))).unwrap()});
    site.run_with("produce orders --format json", &record.to_string()).good();

    let warning = ["warning", "id 11", "orders-value"];
    site.run("topic alter _schemas -c schema.registry=true").failed(0, &warning);
    site.run("schema list").failed(0, &warning);
    assert!(site.http().get("/schemas").good().text().contains("id 11"));

    let produce = || site.run_with("produce orders --value-schema orders-value", r#"{"id":8}"#);
    produce().failed(1, &["id 11"]);
    assert_ne!(site.add("orders-value --output json", &order(&[])).good().json()["id"], 11);
    produce().good();
    assert_eq!(site.values("orders"), "{\"id\":7}\n{\"id\":8}\n");
}

#[test]
fn alias_is_not_taken_for_its_subject() {
    let site = Site::with_orders();
    site.http().json("PUT", "/registry/config/old", &json!({"alias": "orders-value"})).good();
    for arguments in ["old", "old@1", "old --permanent"] {
        let unconfirmed = site.run(&format!("schema delete {arguments}"));
        assert!(unconfirmed.stderr.contains("old is an alias for orders-value"), "{unconfirmed:?}");
    }
    assert_eq!(site.json("schema show orders-value")["versions"], json!([1]));
    site.run("schema set old --mode readonly").failed(0, &["alias for orders-value"]);
    site.run("schema set typo --mode readonly").failed(0, &["no subject typo"]);
    assert_eq!(site.json("schema delete old --yes")["subject"], "orders-value");
}
