//! One file declares a team: its roles and rules, and the revocation of what it does not name.

use serde_json::{Value, json};

use super::Secured;

const TEAM: &str = r#"
[[user]]
name = "shop"
manage = ["shop.*"]
read = ["shop.*"]

[[topic]]
name = "shop.orders"
partitions = 3

[[quota]]
user = "shop"
produce = "10MiB"

[[rule]]
topics = ["shop.*"]
space_limit = "1GiB"
partitions.max = 4
retention.ms.max = "30d"
"#;

const REVOKE: &str = "topic apply team.toml --revoke-unlisted";

fn json_of(secured: &Secured, line: &str) -> Value {
    secured.run(&format!("{line} --output json")).good().json()
}

/// A broker with the team of [`TEAM`].
fn start() -> Secured {
    let secured = Secured::start();
    secured.add("shop", "");
    secured.write("team.toml", TEAM);
    secured.run("topic apply team.toml --yes").good();
    secured
}

#[test]
fn team_gets_its_roles_and_cannot_lift_its_rules() {
    let secured = start();
    assert!(secured.run("user list").good().stdout.contains("read shop.*; manage shop.*"));
    let shop = |line| secured.run_as("shop", line);
    shop("produce shop.orders").good();
    assert_eq!(shop("consume shop.orders --group shop.mail").good().stdout, "hello\n");
    shop("topic create shop.wide --partitions 2").failed(1, &["partitions.max.shop.*=4"]);

    // As an editor on Windows saves it, and with another spelling of a value.
    let saved = format!("\u{feff}{}", TEAM.replace("30d", "720h").replace('\n', "\r\n"));
    secured.write("team.toml", saved);
    let same = secured.run(REVOKE).good().stdout;
    assert!(same.ends_with("1 quota, 3 rules as the file says: nothing to change\n"), "{same}");

    secured.run("user grant shop --monitor").good();
    secured.write("team.toml", TEAM.replace("max = 4", "max = 400"));
    shop("topic apply team.toml --keep-unlisted --yes").failed(1, &["alter-configs"]);
}

#[test]
fn file_is_checked_against_its_own_rules() {
    let secured = start();
    let wider = TEAM.replace("partitions = 3", "partitions = 8");
    let brief = format!("{}[[topic]]\nname = 'shop.new'\n", TEAM.replace("30d", "1h"));
    for (file, refusal) in [
        (wider.clone(), "partitions.max.shop.*=4"),
        (wider.replace("max = 4", "max = 7"), "partitions.max.shop.*=7 with 8 partitions in all"),
        (
            brief,
            "topic shop.new would break the file's rule retention.ms.max.shop.*=1h with the default",
        ),
    ] {
        secured.write("team.toml", file);
        secured.run("topic apply team.toml --yes").failed(1, &[refusal]);
    }
    secured.write("team.toml", TEAM);
    assert!(secured.run("topic apply team.toml").good().stdout.contains("nothing to change"));

    // A limit rises in the same run as its use, and falls below an existing topic.
    secured.write("team.toml", wider.replace("max = 4", "max = 8").replace("30d", "1h"));
    let applied = json_of(&secured, "topic apply team.toml --yes");
    let rules = json!([
        {"key": "partitions.max.shop.*", "before": "4", "after": "8"},
        {"key": "retention.ms.max.shop.*", "before": "30d", "after": "1h"},
    ]);
    assert_eq!(applied["rules"], rules);
    assert!(secured.run("topic apply team.toml").good().stdout.contains("nothing to change"));
}

const QUEUE: &str = "[[queue]]\nname = 'shop.mail'\ntopics = ['shop.orders']\n\
                     dead_letter_topic = 'shop.dead'\n";

#[test]
fn new_partitions_of_a_file_count_together() {
    let secured = start();
    let topic = |name: &str| format!("[[topic]]\nname = 'shop.{name}'\npartitions = 1\n");
    for further in [topic("b"), QUEUE.to_owned()] {
        secured.write("team.toml", format!("{TEAM}{}{further}", topic("a")));
        let refusal = ["partitions.max.shop.*=4 with 5 partitions", "nothing was changed"];
        secured.run("topic apply team.toml --yes").failed(1, &refusal);
    }
    // The dead-letter topic needs the limit that rises in the same run.
    secured.run("topic create shop.a --partitions 1").good();
    secured.write("team.toml", format!("{}{QUEUE}", TEAM.replace("max = 4", "max = 5")));
    secured.run("topic apply team.toml --yes").good();
}

#[test]
fn dead_letter_topic_keeps_a_rule_that_its_default_breaks() {
    let secured = start();
    let retention = |topic: &str| {
        let described = json_of(&secured, &format!("topic describe {topic}"));
        let mut configs = described["configs"].as_array().unwrap().iter();
        configs.find(|config| config["key"] == "retention.ms").unwrap()["value"].clone()
    };
    let team = TEAM.replace("30d", "3d").replace("max = 4", "max = 40");
    secured.write("team.toml", format!("{team}{QUEUE}"));
    let applied = secured.run("topic apply team.toml --yes").good();
    assert!(applied.stderr.contains("topic shop.dead has retention.ms=3d"), "{applied:?}");
    assert_eq!(retention("shop.dead"), "259200000");

    let declared = "[[topic]]\nname = 'shop.own'\nconfig.retention.ms = '1d'\n";
    let queue = QUEUE.replace("shop.dead", "shop.own");
    secured.write("team.toml", format!("{team}{queue}{declared}"));
    secured.run("topic apply team.toml --yes").good();
    assert_eq!(retention("shop.own"), "86400000");

    // The strictest rule decides, and the team needs no right on the cluster.
    secured.run("cluster set retention.ms.max.shop.b*=1h retention.ms.max.shop.by*=2d").good();
    secured.run("acl add shop all --group shop.bills").good();
    let create = "queue create shop.bills --topic shop.orders --dead-letter-topic shop.bygone";
    secured.run_as("shop", create).good();
    assert_eq!(retention("shop.bygone"), "3600000");
}

#[test]
fn right_that_leaves_the_file_needs_a_decision() {
    let secured = start();
    let may_read = || secured.run("user can shop read prices").code == 0;
    let with_prices = TEAM.replace("read = [", "read = ['prices', ");
    secured.write("team.toml", &with_prices);
    secured.run("topic apply team.toml --yes").good();

    // A denial that stays opens nothing.
    secured.run("acl add shop write --topic shop.audit --deny").good();
    secured.run("topic apply team.toml --yes").good();

    secured.write("team.toml", format!("{TEAM}[[topic]]\nname = 'shop.new'\npartitions = 1\n"));
    for option in ["--dry-run", "--yes", "--yes --output json"] {
        let named = ["prices", "--revoke-unlisted", "--keep-unlisted"];
        secured.run(&format!("topic apply team.toml {option}")).failed(1, &named);
    }
    secured.run("topic describe shop.new").failed(1, &[]);
    secured.run("topic apply team.toml --keep-unlisted --yes").good();
    assert!(may_read());
    secured.run(&format!("{REVOKE} --yes")).good();
    assert!(!may_read());
}

#[test]
fn user_that_leaves_the_file_needs_a_decision() {
    let secured = start();
    let may_read = |topic: &str| secured.run(&format!("user can bob read {topic}")).code == 0;
    secured.add("bob", "--read ledger");
    for block in [
        "[[user]]\nname = 'bob'\nread = ['shop.orders']",
        "[[acl]]\nuser = '*'\noperations = ['read']\ntopics = ['shop.orders']",
    ] {
        secured.write("team.toml", format!("{TEAM}{block}"));
        secured.run("topic apply team.toml --keep-unlisted --yes").good();
        secured.write("topics.toml", "[[topic]]\nname = 'shop.orders'");
        secured.run("topic apply topics.toml --revoke-unlisted --yes").good();

        secured.write("team.toml", TEAM);
        let named = ["read topic \"shop.orders\"", "--revoke-unlisted", "--keep-unlisted"];
        secured.run("topic apply team.toml --yes").failed(1, &named);
        secured.run("topic apply team.toml --keep-unlisted --yes").good();
        assert!(may_read("shop.orders"));
        secured.run(&format!("{REVOKE} --yes")).good();
        assert!(!may_read("shop.orders") && may_read("ledger"));
    }
}

#[test]
fn only_unlisted_permissions_of_named_users_are_revoked() {
    let secured = start();
    secured.add("deploy", "--admin");
    for line in [
        "acl add shop read --topic ledger",
        "acl add shop read --group old --host ::ffff:127.0.0.1",
        "acl add shop write --topic shop.audit --deny",
        "acl add * describe --topic news",
        "acl add other read --topic ledger",
        "quota set shop --connections 10",
        "cluster set replicas.min.shop.*=1",
        "topic create shop.old ledger --partitions 1",
    ] {
        secured.run(line).good();
    }
    let further = "[[user]]\nname = 'deploy'\n[[acl]]\nuser = '*'\noperations = ['describe']\n\
                   topics = ['prices']\n[[quota]]\nuser = 'other'\nconnections = 5\n";
    secured.write("team.toml", format!("{TEAM}{further}"));
    let deploy = |line: &str| secured.run_as("deploy", line).good();
    let may = |right: &str| secured.run(&format!("user can {right}")).code == 0;
    deploy("topic apply team.toml --keep-unlisted --yes");
    let kept = ["\"deploy\"", "topic \"news\"", "acl remove"];
    secured.run_as("deploy", &format!("{REVOKE} --yes")).failed(1, &kept);
    let revoke = format!("{REVOKE} --keep-unlisted");
    let plan = deploy(&format!("{revoke} --dry-run")).stdout;
    assert!(plan.contains("2 ACLs to revoke") && plan.contains("9 to keep"), "{plan}");
    assert!(may("shop read ledger"));

    let applied = deploy(&format!("{revoke} --yes --output json")).json();
    let kinds = applied["kept"].as_array().unwrap().iter().map(|it| it["kind"].as_str().unwrap());
    let mut kinds: Vec<&str> = kinds.collect();
    kinds.dedup();
    assert_eq!(kinds, ["of-everybody", "of-caller", "denial", "quota", "rule", "topic"]);
    assert_eq!(applied["revoked_acls"].as_array().unwrap().len(), 2);
    assert!(!may("shop read ledger") && !may("shop write shop.audit"));
    assert!(may("shop read shop.orders") && may("other read ledger") && may("other describe news"));
    let again = deploy(&revoke).stdout;
    assert!(again.contains("nothing to change") && again.contains("9 to keep"), "{again}");
    assert!(again.contains("shop.old") && !again.contains("ledger"), "{again}");

    // Another caller revokes what the user without roles has.
    secured.run(&format!("{revoke} --yes")).good();
    assert!(!may("deploy read ledger"));
}

#[test]
fn removed_user_does_not_get_its_rights_back_unnoticed() {
    let secured = start();
    secured.run("user remove shop --yes").good();
    let refusal = ["user shop has no password", "`thalweg user add shop`"];
    secured.run("topic apply team.toml --yes").failed(1, &refusal);
    assert_eq!(json_of(&secured, "acl list"), json!([]));

    // A user that is named only in an ACL may have a certificate, as in earlier releases.
    let acl = "[[acl]]\nuser = 'shop'\noperations = ['read']\ntopics = ['shop.*']";
    let certificate = TEAM.replace("name = \"shop\"", "name = 'shop'\nlogin = 'certificate'");
    for file in [acl, &certificate] {
        secured.write("other.toml", file);
        let plan = secured.run("topic apply other.toml --dry-run --output json").good();
        assert!(plan.stderr.contains("is new or was removed"), "{plan:?}");
        assert_eq!(plan.json()["unknown_users"], json!(["shop"]));
    }
    secured.add("shop", "");
    let applied = json_of(&secured, "topic apply team.toml --yes");
    assert_eq!((&applied["applied"], &applied["unknown_users"]), (&json!(true), &json!([])));
}

#[test]
fn roles_must_not_cover_the_groups_of_another_user() {
    let secured = start();
    secured.write("other.toml", "[[user]]\nname = 'shop.eu'\nlogin = 'token'\nread = ['news']");
    secured.run("topic apply other.toml --yes").failed(1, &["would include those of user shop.eu"]);
}
