//! `remote attach`, with two clusters that share a store.

use serde_json::json;

use super::{CREATE, Site, await_status, check_fields, children, json, produce, run, store};

#[test]
fn second_cluster_takes_over_only_when_told() {
    let site = Site::new();
    let original = site.broker("original");
    let second = site.broker("second");
    run(&second, "remote attach --yes").failed(1, &["no catalog", "prefix", "--ignore-catalog"]);
    run(&original, CREATE).good();
    store(&original, "one");
    assert!(run(&original, "remote attach").good().stdout.contains("owns the store already"));

    await_status(&second, "`thalweg remote attach --dry-run` names them");
    run(&second, "topic create history").good();
    run(&second, "remote attach --yes").failed(1, &["delete this cluster's topic first"]);
    run(&second, "topic delete history --yes").good();

    let catalogs = children(&site.path("store/catalog"));
    run(&second, "remote attach --take-over")
        .failed(2, &["Topic history is created", "nor this cluster has schemas", "--yes"]);
    let plan = json(&second, "remote attach --take-over --dry-run");
    assert_eq!(plan["created_topics"], json!(["history"]));
    assert_eq!(json(&second, "topic list"), json!([]));
    assert_eq!(children(&site.path("store/catalog")), catalogs);

    run(&second, "remote attach --take-over --yes").good();
    store(&second, "two");
    assert_eq!(run(&second, "consume history").good().stdout, "one\ntwo\n");

    await_status(&original, "unknown-catalog");
    await_status(&original, "give each cluster its own prefix");
    produce(&original, "only on the disk");
    run(&original, "remote attach --yes")
        .failed(1, &["history:0 from offset 0", "--ignore-catalog"]);
    let plan = json(&original, "remote attach --discard-local --dry-run");
    check_fields("remote attach", &plan);
    let warning = "may lose its own records at offsets 0 to 1 of history:0";
    run(&original, "remote attach --discard-local").failed(2, &[warning]);
    let kept = json(&original, "remote attach --ignore-catalog --dry-run");
    assert_eq!((&kept["adopted"], &kept["replaced"]), (&json!(false), &json!([])));
}
