//! Users, ACLs and quotas: only super users copy them, only the owner reads them, and they hold in
//! the restored cluster.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use thalweg_harness::{run, thalweg};

use super::files;
use crate::cli::access::Secured;

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn restored_cluster_has_the_same_users_and_rights() {
    let mut secured = Secured::start();
    secured.run("topic create orders").good();
    secured.run("produce orders").good();
    secured.add("billing", "--read orders");
    secured.run("quota set billing --consume 10MiB").good();
    let rules = |secured: &Secured| {
        ["user", "acl", "quota"]
            .map(|it| secured.run(&format!("{it} list --output json")).good().json())
    };
    let before = rules(&secured);
    assert!(secured.run("backup create backup").good().stdout.contains("1 user, "));
    secured.run("backup create backup --without-users").failed(1, &["would lose its users"]);
    secured.run("backup restore backup --data-dir copy").good();
    let backup = secured.path("backup");
    let copy = secured.path("copy");
    assert_eq!((mode(&backup), mode(&copy)), (0o700, 0o700));
    assert!(files(&backup).iter().all(|file| mode(file) == 0o600));

    let mut serve = thalweg();
    serve.args(["serve", "--listen", "127.0.0.1:0", "--http", "off", "--data-dir"]).arg(&copy);
    run(&mut serve, b"").failed(1, &["access.mode"]);
    secured.switch_to(&copy);
    assert_eq!(rules(&secured), before);
    assert_eq!(secured.run_as("billing", "consume orders").good().stdout, "hello\n");
    secured.run_as("billing", "topic delete orders --yes").failed(1, &["lacks the right"]);

    std::fs::write(backup.join("run-000001/access"), "").unwrap();
    secured.run("backup verify backup").failed(1, &["access is damaged"]);
}

#[test]
fn other_users_back_up_only_what_they_may_read() {
    let secured = Secured::start();
    for topic in ["orders", "ledger"] {
        secured.run(&format!("topic create {topic}")).good();
        secured.run(&format!("produce {topic}")).good();
    }
    secured.add("manager", "--admin");
    secured.add("billing", "--read orders");
    secured.run_as("manager", "backup create a").failed(1, &["super_users", "--without-users"]);
    secured
        .run_as("billing", "backup create b --without-users --topic ledger")
        .failed(1, &["lacks the right"]);
    let create = "backup create c --without-users --output json";
    secured.run_as("billing", create).failed(1, &["[uncounted-topics]", "--topic"]);
    let ran = secured
        .run_as("billing", &format!("{create} --topic orders --accept uncounted-groups"))
        .good();
    let created = ran.json();
    assert_eq!((&created["topics"], created["users"].is_null()), (&1.into(), true));
    assert!(!ran.stderr.contains("not checked"), "a first backup needs no check: {ran:?}");

    secured.add("most", "--read * --monitor");
    // Neither an internal topic nor the trash counts as hidden.
    secured.run("consume orders --group readers").good();
    secured.run("topic create scratch").good();
    secured.run("produce scratch").good();
    secured.run("topic delete scratch --yes").good();
    let create = "backup create d --without-users";
    assert_eq!(secured.run_as("most", create).good().stderr, "");
    secured.run("topic create secrets").good();
    secured.run("acl add most all --topic secrets --deny").good();
    secured.run_as("most", create).failed(1, &["lacks 1 topic", "--accept hidden-topics"]);
    let ran = secured.run_as("most", &format!("{create} --accept hidden-topics")).good();
    assert!(ran.stderr.contains("lacks 1 topic"), "{ran:?}");
}

#[test]
fn first_backup_lacks_no_group_unnoticed() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    secured.run("produce orders").good();
    secured.run("consume orders --group payroll").good();
    secured.add("backup", "--read *");
    let create = |words: &str| {
        let line = format!("backup create {words} --without-users --topic orders --output json");
        secured.run_as("backup", &line)
    };
    let code = thalweg_verdicts::table::backup::UNCOUNTED_GROUPS.label();
    create("a").failed(1, &[&format!("all groups{code}"), "user grant NAME --monitor"]);
    secured.run("user grant backup --monitor").good();
    secured.run("acl add other describe --group payroll --deny").good();
    assert_eq!(create("a").good().json()["groups"], 1);

    secured.run("acl add backup describe --group pay* --deny").good();
    create("b").failed(1, &["pay, payroll [uncounted-groups]"]);
    assert_eq!(create("b --accept uncounted-groups").good().json()["groups"], 0);
}

#[test]
fn queue_is_not_backed_up_without_its_settings() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    secured.run("queue create billing --topic orders --ordered").good();
    secured.add("billing", "--read orders");
    let described = secured.run_as("billing", "group describe billing").good();
    assert!(described.stderr.contains("the settings are not known"), "{described:?}");
    let create = "backup create backup --without-users";
    secured.run_as("billing", create).failed(1, &["settings of queue billing", "--monitor"]);
    secured.run("user grant billing --monitor").good();
    secured.run_as("billing", &format!("{create} --topic orders")).good();
}

#[test]
#[ignore = "slow: runs real processes"]
fn user_with_fewer_rights_drops_no_group_and_no_setting() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    secured.run("produce orders").good();
    secured.add("billing", "--read orders");
    for group in ["billing", "auditors"] {
        secured.run(&format!("consume orders --group {group}")).good();
    }
    let create = "backup create backup --without-users --topic orders --output json \
                  --accept uncounted-groups";
    assert_eq!(secured.run(create).good().json()["groups"], 2);
    secured.run_as("billing", create).failed(1, &["would lose 1 group", "auditors", "--prune"]);
    let pruned = secured.run_as("billing", &format!("{create} --prune")).good().json();
    assert_eq!(pruned["groups"], 1);
    // A deleted group leaves without a question.
    secured.run("group delete billing --yes").good();
    assert_eq!(secured.run_as("billing", create).good().json()["groups"], 0);

    secured.run("cluster set balance=heal").good();
    secured.run(create).good();
    secured.run("user grant billing --read orders --group *").good();
    secured.run_as("billing", create).failed(1, &["would lose the cluster's settings"]);
}

#[test]
fn backup_without_its_schemas_is_refused() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    secured.write("order.avsc", r#""string""#);
    secured.run("schema add orders-value order.avsc").good();
    secured.add("billing", "--read orders --group *");
    let create = "backup create backup --without-users --topic orders --output json";
    secured.run_as("billing", create).failed(1, &["nothing was changed", "--read _schemas"]);
    let ran = secured.run_as("billing", &format!("{create} --accept hidden-schemas")).good();
    assert!(ran.stderr.contains("lacks the schemas") && ran.json()["topics"] == 1, "{ran:?}");
    secured.run("user grant billing --read _schemas").good();
    assert_eq!(secured.run_as("billing", create).good().json()["topics"], 2);
}
