//! ACLs and quotas in the file of `thalweg topic apply`.

use serde_json::{Value, json};

use super::Secured;

const TOPIC: &str = "[[topic]]\nname = 'orders'\n";

const ACCESS: &str = r#"
[[acl]]
user = "billing"
operations = ["write", "describe-configs"]
topics = ["orders", "payments.*"]

[[acl]]
user = "User:billing"
operations = ["write"]
topics = ["payments.audit"]
deny = true

[[quota]]
user = "billing"
produce = "2MiB"
"#;

fn json_of(secured: &Secured, line: &str) -> Value {
    secured.run(&format!("{line} --output json")).good().json()
}

#[test]
fn acls_and_quotas_are_planned_and_applied() {
    let secured = Secured::start();
    secured.run("acl add billing read,write --topic orders").good();
    secured.run("acl add shipping read --topic orders").good();
    secured.run("quota set billing --produce 1MiB --connections 10").good();
    secured.write("file.toml", format!("{TOPIC}{ACCESS}"));

    let apply = |options: &str| secured.run(&format!("topic apply file.toml {options}"));
    let planned = apply("--keep-unlisted --dry-run").good();
    for text in ["1 to create", "4 ACLs to add, 1 as the file says", "1 quota to set, 0 as"] {
        assert!(planned.stdout.contains(text), "{planned:?}");
    }
    assert!(planned.stderr.contains(r#""billing" to read topic "orders""#), "{planned:?}");
    assert!(planned.stderr.contains("shipping"), "{planned:?}");
    apply("--keep-unlisted").failed(2, &["use --yes"]);

    let made = json_of(&secured, "topic apply file.toml --keep-unlisted --yes");
    assert_eq!(made["acls"].as_array().unwrap().len(), 4);
    let quota = json!({
        "user": "billing", "client_id": null, "key": "producer_byte_rate",
        "before": 1_048_576.0, "value": 2_097_152.0,
    });
    assert_eq!(made["quotas"], json!([quota]));
    assert!(apply("--keep-unlisted").good().stdout.contains("nothing to change"));
    assert_eq!(json_of(&secured, "acl list").as_array().unwrap().len(), 7);
    assert!(secured.run("quota list").good().stdout.contains("10 connections"));
    assert!(secured.run("user can billing write payments.eu").stdout.starts_with("allowed"));
    assert!(secured.run("user can billing write payments.audit").stdout.starts_with("denied"));
}

#[test]
fn refused_acls_prevent_all_changes() {
    let secured = Secured::start();
    secured.add("deploy", "--manage orders --monitor");
    secured.write("file.toml", format!("{TOPIC}{ACCESS}"));
    for option in ["--dry-run", "--yes"] {
        secured.run_as("deploy", &format!("topic apply file.toml {option}")).failed(1, &["alter"]);
    }
    secured.run("topic describe orders").failed(1, &["orders"]);
}

#[test]
fn topics_alone_need_no_right_on_the_cluster() {
    let secured = Secured::start();
    secured.add("deploy", "--manage orders");
    secured.write("file.toml", TOPIC);
    secured.run_as("deploy", "topic apply file.toml --yes").good();
    secured.run("topic describe orders").good();
}

#[test]
fn spellings_of_an_address_are_one_acl() {
    let secured = Secured::start();
    secured.run("acl add billing read --group billing --host ::ffff:127.0.0.1").good();
    let acl = "[[acl]]\nuser = 'billing'\noperations = ['read']\ngroups = ['billing']";
    secured.write("file.toml", format!("{acl}\nhost = '127.0.0.1'"));
    let planned = secured.run("topic apply file.toml").good();
    assert_eq!(planned.stdout, "1 ACL as the file says: nothing to change\n");
}
