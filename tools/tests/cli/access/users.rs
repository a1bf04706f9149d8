//! Users with their roles and ACLs, and what the brokers then allow.

use thalweg_harness::run;

use super::Secured;

#[test]
fn roles_allow_what_they_name_and_nothing_else() {
    let secured = Secured::start();
    secured.run("topic create orders payments.cards secrets").good();
    secured.run("produce payments.cards").good();
    secured.add("billing", "--write orders --read payments.*");
    let billing = |line| secured.run_as("billing", line);
    billing("produce orders --acks none").good();
    assert_eq!(billing("consume payments.cards").good().stdout, "hello\n");
    billing("consume payments.cards --group billing.eu").good();
    for (line, resource) in [
        ("consume orders", "orders"),
        ("consume orders --group billing", "orders"),
        ("consume secrets", "secrets"),
        ("consume payments.cards --group others", "others"),
        ("produce payments.cards", "payments.cards"),
        ("produce payments.cards --acks none", "payments.cards"),
        ("produce secrets", "secrets"),
        ("topic delete orders --yes", "orders"),
        ("user list", "cluster"),
    ] {
        billing(line).failed(1, &["billing", resource, "`thalweg "]);
    }
    let listed = secured.run("user list").good().stdout;
    assert!(listed.contains("write orders; read payments.*"), "{listed}");

    secured.run("user grant billing --read orders").good();
    secured.run("user revoke billing --write orders").good();
    assert_eq!(billing("consume orders --group billing").good().stdout, "hello\n");
    billing("produce orders").failed(1, &["write to no topic", "--write TOPIC"]);
    secured.run("user revoke billing --read payments.cards").failed(1, &["nothing was changed"]);
}

#[test]
fn generated_password_is_printed_once_and_can_be_replaced() {
    let secured = Secured::start();
    let added = secured.run("user add ada --admin --output json").good().json();
    secured.write("ada.password", added["password"].as_str().unwrap());
    secured.run("user add ada").failed(1, &["ada", "`thalweg user password`"]);

    // The change closes the connection that makes it, but must not lose its response.
    let changed = secured.run_as("ada", "user password ada").good().stdout;
    let password = changed.lines().find_map(|line| line.split_once("only once: ")).unwrap().1;
    assert!(changed.contains("SASL_SSL"), "{changed}");
    secured.run_as("ada", "topic list").failed(1, &["refused the login"]);
    secured.write("ada.password", password);
    secured.run_as("ada", "topic list").good();

    secured.write("ada.password", "a chosen canary\n");
    let chosen = secured.run("user password ada --new-password-file ada.password").good();
    assert!(!chosen.stdout.contains("canary"), "{chosen:?}");
    secured.run_as("ada", "topic list").good();
    let unwritten = secured.run("user password ada --settings-dir ca.pem").failed(1, &["ca.pem"]);
    assert!(unwritten.stdout.contains("only once"), "{unwritten:?}");
    secured.run("user password bob").failed(1, &["bob", "`thalweg user list`"]);
}

#[test]
fn blocked_and_removed_users_get_nothing() {
    let secured = Secured::start();
    secured.add("ada", "--admin");
    secured.run("user block ada").good();
    secured.run_as("ada", "topic create orders").failed(1, &["ada"]);
    assert!(
        secured
            .run("user can ada read orders")
            .failed(1, &[])
            .stdout
            .starts_with("denied: an ACL says to deny")
    );
    secured.run("user unblock ada").good();
    secured.run_as("ada", "topic create orders").good();
    secured.run("user unblock ada").failed(1, &["not blocked"]);

    secured.run("user remove ada").failed(2, &["--yes"]);
    secured.run("user remove ada --yes").good();
    secured.run_as("ada", "topic list").failed(1, &["refused the login"]);
    assert_eq!(secured.run("acl list --output json").good().stdout, "[]\n");
}

#[test]
fn block_and_denials_outlast_their_user() {
    let secured = Secured::start();
    secured.run("acl add * read --topic prices").good();
    for (user, denial, warning) in [
        ("ada", "user block ada", "user unblock ada"),
        ("bob", "acl add bob read --topic prices --deny", "acl list bob"),
    ] {
        secured.add(user, "--write orders");
        secured.run(denial).good();
        let removed = secured.run(&format!("user remove {user} --yes")).good();
        assert!(
            removed.stderr.contains(warning) && !removed.stdout.contains("deny"),
            "{removed:?}"
        );
        secured.run(&format!("user can {user} read prices")).failed(1, &[]);
        secured.run(&format!("user can {user} write orders")).failed(1, &[]);
        secured.run(&format!("user remove {user} --yes")).failed(1, &[warning]);
    }
    secured.run("user unblock ada").good();
    secured.run("user can ada read prices").good();
}

#[test]
fn missing_right_is_not_taken_for_a_silent_broker() {
    let secured = Secured::start();
    secured.add("guest", "");
    secured.run_as("guest", "cluster stray").failed(1, &["lacks the right"]);
}

#[test]
fn shell_reads_the_name_in_a_hint_as_one_word() {
    let secured = Secured::start();
    secured.run("topic create mail").good();
    for name in ["mail; echo second", "it's $(echo second)", "a\n`echo second`'\\"] {
        let create =
            || run(secured.command("queue create --no-dead-letters --topic mail").arg(name), b"");
        create().good();
        let refusal = create().stderr;
        let (_, hint) = refusal.split_once("`thalweg queue alter ").expect(&refusal);
        let (word, _) = hint.split_once('`').expect(&refusal);
        let script = format!("printf '[%s]' {word}");
        let read = run(std::process::Command::new("bash").args(["-c", &script]), b"").good();
        assert_eq!(read.stdout, format!("[{name}]"));
    }
}

#[test]
fn names_of_clients_do_not_command_the_terminal() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    secured.run("produce orders").good();
    let group = "a\u{1b}[2J\u{9b}\u{202e}\nforged";
    let run_with_group = |line| run(secured.command(line).arg(group), b"");
    let missing = run_with_group("group describe");
    let consumed = run_with_group("consume orders --from beginning --group").good();
    let described = run_with_group("group describe").good();
    let unconfirmed = run_with_group("group delete");
    let listed = secured.run("group list").good();
    let as_json = secured.run("group list --output json").good();
    let deleted = run_with_group("group delete --yes").good();
    let gone = run_with_group("group delete --yes");
    assert!(listed.stdout.contains(r"a\u{1b}[2J\u{9b}\u{202e}\nforged"), "{listed:?}");
    assert!(as_json.json().to_string().contains("\u{9b}\u{202e}"), "{as_json:?}");
    for ran in [missing, consumed, described, unconfirmed, listed, as_json, deleted, gone] {
        assert!(!format!("{}{}", ran.stdout, ran.stderr).contains("\nforged"), "{ran:?}");
        assert!(
            !format!("{}{}", ran.stdout, ran.stderr).contains(['\u{1b}', '\u{9b}', '\u{202e}']),
            "{ran:?}"
        );
    }
}

#[test]
fn names_that_overlap_or_are_reserved_are_refused() {
    let secured = Secured::start();
    secured.add("billing", "--read orders");
    secured.add("shop.eu", "");
    secured.run("user add billing.eu").failed(1, &["billing.* of user billing", "billing.eu"]);
    secured.run("user add shop --read orders").failed(1, &["shop.* of user shop", "shop.eu"]);
    secured.run("user password admin").failed(2, &["access.admin_password_file"]);
    secured.run("user grant * --read orders").failed(2, &["*"]);
    secured.run("user grant billing").failed(2, &["name a role"]);
    secured.run("user grant billing --read a,b").failed(2, &["repeat the option"]);
}

#[test]
fn single_acls_are_added_explained_and_removed() {
    let secured = Secured::start();
    secured.run("acl add User:ada read,write --topic pay.* --group readers").good();
    secured.run("acl add * write --topic pay.audit --deny --host 10.0.0.1").good();
    let count = |selection| {
        let listed = secured.run(&format!("acl list {selection} --output json")).good().json();
        listed.as_array().unwrap().len()
    };
    assert_eq!(["", "ada", "--topic pay.audit", "--cluster"].map(count), [5, 4, 3, 0]);
    let allowed = secured.run("user can ada write pay.audit").good().stdout;
    assert!(allowed.contains("topics that start with \"pay.\""), "{allowed}");
    secured.run("user can ada write pay.audit --host 10.0.0.1").failed(1, &[]);
    assert!(secured.run("user can admin alter --cluster").good().stdout.contains("super user"));

    secured.run("acl remove ada read,alter --topic pay.*").failed(1, &["nothing was changed"]);
    secured.run("acl remove ada read --topic pay.* --group readers").good();
    assert_eq!(count("ada"), 2);
    secured.run("acl add ada read").failed(2, &["name a resource"]);
    secured.run("acl add ada eat --cluster").failed(2, &["describe-configs"]);
}

#[test]
fn right_of_anonymous_on_the_cluster_excludes_access() {
    let secured = Secured::start_set("optional", "report");
    secured.run("acl add User:ANONYMOUS alter --cluster").good();
    let answer = secured.run("user can ANONYMOUS alter --cluster").good();
    assert!(answer.stdout.starts_with("allowed"), "{}", answer.stdout);
    assert!(answer.stderr.contains("need a login"), "{}", answer.stderr);
    secured.broker.run(&["acl", "add", "ada", "read", "--topic", "orders"]).failed(1, &["log in"]);
}

#[test]
fn status_shows_what_remains_of_a_migration() {
    let secured = Secured::start_set("optional", "report");
    secured.broker.run(&["topic", "create", "orders"]).good();
    let status = secured.run("security status").good().stdout;
    for text in [
        "report",
        "optional",
        "thalweg-cli",
        "ANONYMOUS",
        "access.mode=enforce",
        "tls.mode=required",
    ] {
        assert!(status.contains(text), "{text}: {status}");
    }
    let done = Secured::start().run("security status").good().stdout;
    assert!(done.ends_with("All brokers require TLS and enforce rights.\n"), "{done}");
}

#[test]
fn writer_may_create_only_topics_that_are_named_in_full() {
    let secured = Secured::start();
    secured.add("shop", "--write orders --write events.* --write *");
    secured.run_as("shop", "topic create orders").good();
    secured.run_as("shop", "topic create events.eu").failed(1, &["create", "events.eu"]);
    secured.run("user revoke shop --write orders").good();
    secured.run("user can shop create orders").failed(1, &[]);
}
