//! The source changes while no copier runs. Neither the next copier nor a promotion may lose
//! records or offsets over that.

use thalweg_harness::until_blocking;

use super::{Pair, committed, json, produce, reset, run, setting};

#[test]
fn refused_partitions_prevent_the_promotion() {
    let pair = Pair::start_set(&["limits.partitions_max=5"]);
    run(&pair.source, "topic create orders -p 1").good();
    pair.migrate("--once").good();
    run(&pair.source, "topic alter orders -p 6 --yes").good();
    produce(&pair.source, "orders --partition 5", "last\n").good();
    let lack = "lacks 5 partitions of the source";
    pair.migrate("--once").failed(1, &["refuses the new partitions", "orders is not copied"]);
    let status = json(&pair.target, "migrate status")["topics"][0].take();
    assert_eq!(status["state"], "refused");
    assert!(status["problem"].as_str().unwrap().contains(lack), "{status}");
    pair.migrate("promote orders --yes").failed(1, &["nothing was promoted", lack]);
}

#[test]
#[ignore = "slow: a promotion watches the source for 3 s"]
fn promotion_copies_only_a_longer_retention() {
    let pair = Pair::start();
    run(&pair.source, "topic create orders -p 1 -c retention.ms=1h").good();
    pair.migrate("--once").good();
    run(&pair.source, "topic alter orders -c retention.ms=2h -c retention.bytes=1GiB --yes").good();
    pair.migrate("promote orders --yes").good();
    let limits = ["retention.ms", "retention.bytes"].map(|it| setting(&pair.target, "orders", it));
    assert_eq!(limits, ["7200000", "-1"]);
}

#[test]
fn offsets_of_another_history_are_not_copied() {
    let pair = Pair::start();
    let versions = "--from-oldest-versions";
    let source = &pair.source;
    let target = &pair.target;
    let fill = |topic: &str, lines: &str, group: &str, offset: i64| {
        run(source, &format!("topic create {topic} -p 1")).good();
        produce(source, topic, lines).good();
        reset(source, group, topic, offset);
    };
    fill("orders", "1\n2\n", "billing", 2);
    pair.migrate(&format!("--once {versions}")).good();
    run(source, "topic delete orders --yes").good();
    fill("orders", "a\nb\n", "billing", 1);
    fill("users", "1\n", "witness", 1);
    let _copier = pair.follow(versions);
    until_blocking("a round has ended", || committed(target, "witness") == Some(1));
    assert_eq!(committed(target, "billing"), Some(2));
}
