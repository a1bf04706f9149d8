//! The rights that an erasure needs. A list that they have shortened never passes as whole.

use serde_json::Value;
use thalweg_verdicts::Code;
use thalweg_verdicts::table::erase;

use crate::cli::access::Secured;

const ANNA: &str = "--key anna --yes --accept large-share --output json";

/// A broker with a record of anna in the topic `orders`, which the user `officer` may read and
/// delete.
fn with_officer(topic_options: &str) -> Secured {
    let secured = Secured::start();
    secured.run(&format!("topic create orders -p 1 {topic_options}")).good();
    secured.run("produce orders --key anna").good();
    secured.add("officer", "");
    secured.run("acl add officer read,delete --topic orders").good();
    secured
}

/// Those of the `codes` that the report has.
fn among(report: &Value, codes: &[&Code]) -> Vec<&'static str> {
    let found = report["codes"].as_array().unwrap();
    let names = codes.iter().map(|code| code.name);
    names.filter(|name| found.contains(&Value::from(*name))).collect()
}

#[test]
fn rights_of_the_manual_are_needed_and_enough() {
    let secured = with_officer("");
    secured.run("user grant officer --monitor").good();
    secured.run("acl remove officer delete --topic orders").good();
    let line = format!("erase --pattern .* {ANNA}");
    let refused = secured.run_as("officer", &line).failed(1, &["nothing was erased", "delete"]);
    assert_eq!(refused.refusal_codes(), [erase::REFUSED.name]);

    secured.run("acl add officer delete --topic orders").good();
    let report = secured.run_as("officer", &line).good().json();
    assert!(among(&report, &[erase::HIDDEN_TOPICS, erase::UNLISTED_QUEUES]).is_empty());
    assert_eq!(secured.run("consume orders").good().stdout, "");
    assert!(!secured.broker.log().contains("anna"));
}

#[test]
fn hidden_settings_refuse_with_and_without_a_match() {
    let secured = with_officer("-c cleanup.policy=compact");
    secured.run("acl add officer write,alter --topic orders").good();
    for choice in ["--key anna", "--key nobody", "--contains replaced", "0/0"] {
        let ran = secured.run_as("officer", &format!("erase orders {choice} --yes --output json"));
        let refused = ran.failed(1, &["nothing was erased", "describe-configs"]);
        assert_eq!(refused.refusal_codes(), [erase::HIDDEN_SETTINGS.name]);
    }
    secured.run("user grant officer --monitor").good();
    let report = secured.run_as("officer", &format!("erase orders {ANNA}")).good().json();
    assert_eq!(report["topics"][0]["compacted"], true);
}

#[test]
fn pattern_is_incomplete_while_a_topic_may_be_hidden() {
    let secured = with_officer("");
    secured.run("topic create payroll -p 1").good();
    secured.run("produce payroll --key anna").good();
    let found = secured.run_as("officer", "find --pattern .* --key anna").good();
    assert!(found.stderr.contains("only the topics that this user may see"), "{found:?}");
    assert!(!secured.run("find --pattern .* --key anna").good().stderr.contains("may see"));

    for steps in [
        "acl add officer describe-configs --topic orders",
        "acl add officer describe --cluster",
        "user grant officer --monitor; acl add officer describe --topic pay* --deny",
        "topic delete payroll --yes",
    ] {
        for step in steps.split(';') {
            secured.run(step).good();
        }
        let ran = secured.run_as("officer", &format!("erase --pattern .* {ANNA}"));
        let report = ran.failed(1, &["is not complete"]).json();
        let codes = among(&report, &[erase::HIDDEN_TOPICS, erase::IN_TRASH]);
        assert_eq!(codes, [erase::HIDDEN_TOPICS.name], "{steps}");
    }
    secured.run_as("officer", &format!("erase orders {ANNA}")).good();
}

#[test]
fn report_names_queues_and_tables_or_says_that_it_cannot() {
    let secured = with_officer("");
    secured.run("queue create senders --topic orders").good();
    secured.run("group reset export.lake --topic orders --to-latest --execute").good();
    let [unlisted, letters, tables] = [erase::UNLISTED_QUEUES, erase::DEAD_LETTERS, erase::TABLES];
    for (step, expected) in [
        ("acl add officer describe-configs --topic orders", vec![unlisted.name]),
        ("acl add officer describe --cluster", vec![unlisted.name]),
        ("acl add officer describe --group *", vec![unlisted.name, tables.name]),
        ("user grant officer --monitor", vec![letters.name, tables.name]),
        ("acl add officer describe --group export.* --deny", vec![unlisted.name, letters.name]),
    ] {
        secured.run(step).good();
        let report = secured.run_as("officer", &format!("erase orders {ANNA}")).good().json();
        assert_eq!(among(&report, &[unlisted, letters, tables]), expected, "{step}");
    }
}
