//! A source with TLS and logins, and its ACLs and quotas.

use thalweg_harness::until_blocking;

use super::Copier;
use crate::cli::access::{ADMIN_PASSWORD, Secured};

const FROM: &str = "--from-config source.properties --timeout 1m";

/// The content of a file for `--from-config`.
pub(super) fn login_file(source: &Secured, user: &str, password: &str) -> String {
    let address = &source.broker.address;
    let authority = source.path("ca.pem");
    let lines = [
        format!("bootstrap.servers={address}\nsecurity.protocol=SASL_SSL"),
        format!("ssl.ca.location={}\nsasl.mechanism=SCRAM-SHA-512", authority.display()),
        format!("sasl.username={user}\nsasl.password={password}\n"),
    ];
    lines.join("\n")
}

/// Writes the file with which the target's commands log in at the source.
fn log_in(source: &Secured, target: &Secured, user: &str, password: &str) {
    target.write("source.properties", login_file(source, user, password));
}

fn start() -> (Secured, Secured) {
    let source = Secured::start();
    let target = Secured::start();
    source.run("topic create orders -p 1").good();
    source.run("produce orders").good();
    log_in(&source, &target, "admin", ADMIN_PASSWORD);
    (source, target)
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn wrong_logins_and_missing_rights_are_named() {
    let (source, target) = start();
    log_in(&source, &target, "admin", "a-wrong-canary");
    let ran = target.run(&format!("migrate --once {FROM}")).failed(1, &["password"]);
    assert!(!ran.stderr.contains("canary"), "{ran:?}");

    target.write("keys.jks", include_bytes!("../../../../protocol/tls/tests/keys/files/real.jks"));
    target.write("jks.properties", "security.protocol=SSL\nssl.keystore.location=keys.jks\n");
    let line = format!("migrate --from {} --from-config jks.properties", source.broker.address);
    target.run(&line).failed(2, &["JKS", "keytool"]);

    source.run("topic create secret -p 1").good();
    source.add("copier", "");
    source.run("acl add copier describe describe-configs --topic *").good();
    source.run("acl add copier read --topic orders").good();
    let password = std::fs::read_to_string(source.path("copier.password")).unwrap();
    log_in(&source, &target, "copier", password.trim());
    let ran = target.run(&format!("migrate --once {FROM}"));
    let ran = ran.failed(1, &["topic secret is not copied", "ACLs are left out"]);
    assert!(ran.stdout.contains("refused") && ran.stdout.contains("Read"), "{ran:?}");
    assert_eq!(target.run("consume orders").good().stdout, "hello\n");
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn denial_during_the_cut_over_stays_in_the_source() {
    let (source, target) = start();
    source.add("shop", "--write orders");
    source.run("quota set shop --produce 1MiB").good();
    let ran = target.run(&format!("migrate --once {FROM}")).good();
    assert!(ran.stderr.contains("these users have none here: shop"), "{ran:?}");
    assert_eq!(target.run("quota list").good().stdout, source.run("quota list").good().stdout);
    target.run(&format!("migrate verify {FROM}")).good();

    source.run("acl add shop write --topic orders --deny").good();
    target.run(&format!("migrate --once {FROM}")).good();
    target.run(&format!("migrate verify {FROM}")).failed(1, &["lacks the ACL", "deny"]);
    target.run("migrate promote --all --force --yes").good();
    target.run(&format!("migrate --once {FROM}")).good();
    target.run(&format!("migrate --once --follow-access {FROM}")).good();
    source.run("acl add guest read --topic orders --deny").good();
    let notes = target.run(&format!("migrate verify {FROM}")).good().stdout;
    assert!(notes.contains("only the source has the denial") && notes.contains("guest"), "{notes}");
    source.run("topic delete orders --yes").good();
    target.run(&format!("migrate --once {FROM}")).good();
    target.add("shop", "");
    target.run_as("shop", "produce orders").good();
}

#[test]
#[ignore = "slow: waits for rounds"]
fn standby_follows_changes_of_acls() {
    let (source, target) = start();
    source.run("acl add old read --topic orders").good();
    target.run("acl add local read --topic orders").good();
    let mut follow = target.command(&format!("migrate --follow-access {FROM}"));
    let copier = Copier::start(&mut follow, &target.path(""));
    copier.await_note("following 1 topic");
    assert!(target.run("acl list").good().stdout.contains("old"));
    source.run("acl add new read --topic orders").good();
    source.run("acl remove old read --topic orders").good();
    until_blocking("the ACLs follow", || {
        let acls = target.run("acl list").good().stdout;
        (acls.contains("new") && acls.contains("local") && !acls.contains("old"))
            .then_some(())
            .ok_or(acls)
    });
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn right_that_is_revoked_between_two_copiers_is_removed() {
    let (source, target) = start();
    source.run("acl add intern read --topic orders").good();
    source.run("quota set intern --produce 1MiB").good();
    target.run("acl add local read --topic orders").good();
    let copy = format!("migrate --once --follow-access {FROM}");
    target.run(&copy).good();
    source.run("acl remove intern read --topic orders").good();
    source.run("quota remove intern").good();
    target.run(&format!("migrate verify {FROM}")).failed(1, &["has revoked", "intern"]);
    target.run(&copy).good();
    let rules = target.run("acl list").good().stdout + &target.run("quota list").good().stdout;
    assert!(rules.contains("local") && !rules.contains("intern"), "{rules}");
    let verified = target.run(&format!("migrate verify {FROM}")).good().stdout;
    assert!(verified.contains("only the target has the right") && verified.contains("local"));

    source.run("topic create other -p 1").good();
    source.run("acl add wide read --topic *").good();
    source.run("acl add guest read --topic orders").good();
    target.run(&copy).good();
    target.run("migrate promote other --force --yes").good();
    source.run("acl remove guest read --topic orders").good();
    target.run(&format!("migrate verify {FROM}")).failed(1, &["has revoked", "guest"]);
    target.run(&copy).good();
    assert!(!target.run("acl list").good().stdout.contains("guest"));
    source.run("acl remove wide read --topic *").good();
    target.run(&copy).good();
    target.run(&format!("migrate verify {FROM}")).failed(1, &["has revoked", "wide"]);
    // The right still opens the promoted topic after a fail-back has deleted its source.
    source.run("topic delete other --yes").good();
    target.run(&copy).good();
    assert!(target.run("acl list").good().stdout.contains("wide"));
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn hidden_topics_are_not_taken_for_absent() {
    let (source, target) = start();
    source.run("topic create secret -p 1").good();
    source.add("narrow", "");
    source.run("acl add narrow read describe-configs --topic orders").good();
    source.add("denied", "--monitor --read *");
    source.run("acl add denied all --topic secret --deny").good();
    for (user, note) in [("narrow", "may not describe all topics"), ("denied", "such as secret")] {
        let password = std::fs::read_to_string(source.path(&format!("{user}.password"))).unwrap();
        log_in(&source, &target, user, password.trim());
        target.run(&format!("migrate --once --skip acls,quotas {FROM}")).good();
        target.run(&format!("migrate verify --skip acls,quotas {FROM}")).failed(1, &[note]);
        for command in ["--once", "verify --accept hidden"] {
            let ran = target.run(&format!("migrate {command} --skip acls,quotas {FROM}")).good();
            assert!(ran.stdout.contains(note), "{ran:?}");
        }
    }

    target.run("migrate promote orders --force --yes").good();
    target.add("watcher", "--monitor");
    target.run_as("watcher", "migrate forget orders").failed(1, &["may not read topic"]);
    target.add("operator", "--monitor --read *");
    let check = "migrate back check --from-config source.properties";
    target.run_as("operator", check).failed(1, &["such as secret", "--force"]);
    target.run_as("operator", &format!("{check} --force")).failed(0, &["such as secret"]);
    log_in(&source, &target, "admin", ADMIN_PASSWORD);
    target.run_as("operator", check).good();
    target.run("acl add operator describe --group mail --deny").good();
    target.run_as("operator", check).failed(1, &["target's user may not describe groups such as"]);
    target.run("acl add operator describe --group * --deny").good();
    target.run_as("operator", check).failed(1, &["may not describe all groups"]);
    target.run("acl add operator all --topic orders --deny").good();
    target.run_as("operator", check).failed(1, &["may not see 1 topic"]);
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn queue_with_forbidden_settings_is_a_difference() {
    let (source, target) = start();
    source.run("queue create mail --topic orders --ordered --no-dead-letters").good();
    source.add("copier", "--read * --group *");
    let password = std::fs::read_to_string(source.path("copier.password")).unwrap();
    log_in(&source, &target, "copier", password.trim());
    let finding = "the settings of queue mail are not copied";
    target.run(&format!("migrate --once --skip acls,quotas {FROM}")).failed(1, &["group mail"]);
    target.run(&format!("migrate verify --skip acls,quotas {FROM}")).failed(1, &[finding]);
    target.run("migrate promote --all --force --yes").failed(0, &[finding]);
}

#[test]
#[ignore = "slow: runs two secured brokers"]
fn hidden_groups_are_not_taken_for_absent() {
    let (source, target) = start();
    source.add("weak", "--read *");
    source.add("denied", "--monitor --read *");
    source.run("acl add denied describe --group mail --deny").good();
    let switch_to = |user: &str| {
        let password = std::fs::read_to_string(source.path(&format!("{user}.password"))).unwrap();
        log_in(&source, &target, user, password.trim());
    };
    switch_to("denied");
    let note = "may not describe groups such as mail";
    target.run(&format!("migrate --once {FROM}")).good();
    target.run(&format!("migrate promote orders --yes {FROM}")).failed(1, &["--accept hidden"]);
    for command in ["--once", "verify --accept hidden", "promote orders --yes --accept hidden"] {
        let ran = target.run(&format!("migrate {command} {FROM}")).good();
        assert!(ran.stdout.contains(note) || ran.stderr.contains(note), "{ran:?}");
    }
    source.run("produce orders").good();
    let rescue = format!("migrate rescue orders --yes {FROM}");
    target.run(&rescue).failed(1, &[note, "--accept CODE"]);
    switch_to("weak");
    target.run(&rescue).failed(1, &["may not list the ACLs"]);
    log_in(&source, &target, "admin", ADMIN_PASSWORD);
    target.run(&rescue).good();
}
