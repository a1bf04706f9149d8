//! Rules for topics: the refusals, the check, and the remedies that both name.

use super::broker;
use super::moves::good;

const RULE: &str = "retention.ms.max.a.*=1d";

#[test]
fn remedies_satisfy_a_rule() {
    let (_folder, broker) = broker();
    good(&broker, "topic create a.old");
    assert!(good(&broker, "cluster set retention.ms.max.a.*=24h").contains("retention.ms.max.a.*"));
    broker.run(&["topic", "create", "a.new"]).failed(1, &[RULE, "set retention.ms to at most 1d"]);
    good(&broker, "topic create a.new --config retention.ms=1d");
    assert!(good(&broker, "topic describe a.new").contains(RULE));
    assert!(broker.get("/topics/a.new?tab=settings").1.contains(RULE));

    let remedy = "topic alter a.old --config retention.ms=1d";
    let check = || good(&broker, "cluster check --output json");
    assert!(check().contains(&format!("`thalweg {remedy}`")), "{}", check());
    good(&broker, remedy);
    assert!(!check().contains("rule-broken"), "{}", check());
}

/// The controller may have raised the version by itself.
#[test]
fn upgrade_names_share_disks_while_it_is_off() {
    let (_folder, broker) = broker();
    let remedy = "cluster set share_disks=true";
    let notes = || broker.run(&["cluster", "upgrade"]).good().stderr;
    good(&broker, "cluster set share_disks=false");
    assert!(notes().contains(&format!("`thalweg {remedy}`")), "{}", notes());
    good(&broker, remedy);
    assert!(!notes().contains("share_disks"), "{}", notes());
}

#[test]
fn rule_judges_only_the_settings_that_apply() {
    let (_folder, broker) = broker();
    let others =
        "retention.bytes.max.a.*=1GiB local.retention.ms.max.a.*=1h delete.retention.ms.max.a.*=1h";
    good(&broker, &format!("cluster set {RULE} {others}"));
    let compact = "-c cleanup.policy=compact -c delete.retention.ms=1h";
    good(&broker, &format!("topic create a.offsets {compact} -c retention.ms=-1"));
    good(
        &broker,
        "topic create a.app-words-repartition -c cleanup.policy=delete -c retention.ms=-1",
    );
    good(&broker, "topic create a.events -c retention.ms=1d -c retention.bytes=1GiB");
    assert!(!good(&broker, "cluster check --output json").contains("rule-broken"));

    for (topic, policy, rule) in [
        ("a.offsets", "compact,delete", "retention.bytes.max"),
        ("a.offsets", "", "retention.bytes.max"),
        ("a.events", "compact", "delete.retention.ms.max"),
    ] {
        let setting = format!("cleanup.policy={policy}");
        broker.run(&["topic", "alter", topic, "--config", &setting, "--yes"]).failed(1, &[rule]);
    }
}
