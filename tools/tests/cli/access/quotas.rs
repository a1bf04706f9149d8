//! Quotas on the command line.

use serde_json::json;

use super::Secured;

#[test]
fn limits_are_set_and_removed_one_by_one() {
    let secured = Secured::start();
    secured.run("quota set billing --produce 1MiB/s --connections 10").good();
    secured.run("quota set --client-id * --request-percentage 12.5").good();
    assert!(secured.run("quota list").good().stdout.contains("10 connections"));
    secured.run("quota remove billing --only connections").good();
    secured.run("quota remove billing --only consume").failed(1, &["no such quota"]);
    let expected = json!([
        { "user": null, "client_id": "*", "key": "request_percentage", "value": 12.5 },
        { "user": "billing", "client_id": null, "key": "producer_byte_rate", "value": 1_048_576.0 },
    ]);
    assert_eq!(secured.run("quota list --output json").good().json(), expected);

    secured.run("quota set billing").failed(2, &["--produce"]);
    secured.run("quota set --produce 1MiB").failed(2, &["--client-id"]);
    secured.run("quota set billing --produce 0").failed(2, &["above 0"]);
    secured.run("quota set --client-id a --connections 1").failed(2, &["applies to users"]);
}
