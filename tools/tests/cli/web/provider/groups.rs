//! The rights of a token's groups, and what `user can` says about them.

use serde_json::json;

use super::stand_in::StandIn;

#[test]
fn groups_grant_and_denials_win() {
    let provider = StandIn::start();
    let secured = provider.broker();
    let token = provider.token(&json!({"groups": ["analysts", "interns"]}));
    secured.write("token", &token);
    secured.run("produce orders").good();
    let https = secured.https().header("Authorization", &format!("Bearer {token}"));
    for (change, may_read) in [
        ("user list", true),
        ("acl add Group:interns read --topic orders --deny", false),
        ("acl remove Group:interns read --topic orders --deny", true),
        ("user block ada", false),
        ("user unblock ada", true),
        ("user revoke Group:analysts --read orders", false),
        ("user grant ada --read orders", true),
        ("user block Group:interns", false),
    ] {
        secured.run(change).good();
        for line in [
            "consume orders --token-file token",
            "user can ada read orders --member-of analysts --member-of Group:interns",
        ] {
            let ran = secured.run(line);
            if may_read { drop(ran.good()) } else { drop(ran.failed(1, &[])) }
        }
        let status = https.get("/v1/topics/orders/records").status;
        assert_eq!(status, if may_read { 200 } else { 403 }, "{change}");
    }
    secured.broker.log_until("Group:analysts, Group:interns");
}

#[test]
fn only_members_get_the_rights_of_a_group() {
    let provider = StandIn::start();
    let secured = provider.broker();
    secured.run("user grant Group:shop --write orders").good();
    secured.run("user grant billing --write orders").good();
    let produce = |claims| {
        secured.write("token", provider.token(&claims));
        secured.run("produce orders --token-file token")
    };
    produce(json!({"groups": "shop"})).good();
    produce(json!({"groups": ["billing", "admin", "*", "Shop"]})).failed(1, &["User:ada lacks"]);
    produce(json!({"sub": "Group:shop"})).failed(1, &["reserved for the groups"]);
    assert!(secured.run("user add Group:other").good().stderr.contains("cannot log in"));
    secured.run("user grant Group:* --admin").failed(2, &["one group"]);

    // The brokers would see their own address instead of the caller's.
    secured.run("acl add Group:analysts read --topic salaries --host 127.0.0.1").good();
    let bearer = format!("Bearer {}", provider.token(&json!({})));
    secured.https().header("Authorization", &bearer).get("/v1/topics").failed(403, &["host"]);
}

#[test]
fn path_of_a_group_escapes_no_denial() {
    let provider = StandIn::start();
    let secured = provider.broker();
    secured.run("user grant Group:shop --write orders").good();
    secured.run("acl add Group:interns write --topic orders --deny").good();
    for (groups, may_write) in [
        (&["/shop"][..], true),
        (&["shop", "/interns"], false),
        (&["shop", "/eu/interns"], false),
        (&["/partners/shop"], false),
    ] {
        secured.write("token", provider.token(&json!({ "groups": groups })));
        let ran = secured.run("produce orders --token-file token");
        if may_write {
            ran.good();
        } else {
            ran.failed(1, groups);
        }
        let can = format!("user can ada write orders --member-of {}", groups.join(" --member-of "));
        assert_eq!(secured.run(&can).code == 0, may_write, "{groups:?}");
    }
}

#[test]
fn file_revokes_no_right_of_the_callers_groups() {
    let provider = StandIn::start();
    let secured = provider.broker();
    secured.run("user grant Group:operators --admin").good();
    secured.write("token", provider.token(&json!({"groups": ["operators"]})));
    let groups = "[[user]]\nname = 'Group:operators'\n[[user]]\nname = 'Group:analysts'\n";
    secured.write("groups.toml", groups);
    let apply = "topic apply groups.toml --revoke-unlisted --yes --token-file token";
    secured.run(apply).failed(1, &["Group:operators"]);
    secured.run(&format!("{apply} --keep-unlisted")).good();
    let may_read = |group: &str| {
        secured.run(&format!("user can ada read orders --member-of {group}")).code == 0
    };
    assert!(may_read("operators") && !may_read("analysts"));
}
