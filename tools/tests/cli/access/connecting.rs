//! Each mistake with TLS or the login ends a command at once, with the cause and the option that
//! fixes it.

use thalweg_harness::{Broker, TokenSigner, run};
use thalweg_tls::issuing::{Authority, always};

use super::{ADMIN_PASSWORD, Secured};

/// The command must fail long before its timeout, with one hint and without a secret.
fn fails(secured: &Secured, line: &str, texts: &[&str]) {
    let ran = secured.run(&format!("{line} --timeout 1h")).failed(1, texts);
    assert_eq!(ran.stderr.matches("hint:").count(), 1, "{line}: {ran:?}");
    assert!(!ran.stderr.contains("canary") && !ran.stderr.contains("::"), "{line}: {ran:?}");
}

#[test]
fn every_command_names_a_wrong_password() {
    let secured = Secured::start();
    secured.write("wrong", "a-wrong-canary");
    for command in [
        "topic list",
        "topic create orders",
        "produce orders",
        "consume orders",
        "consume orders --follow --group readers",
        "group list",
        "cluster status",
        "top --once",
        "user list",
        "security status",
    ] {
        let texts = ["refused the login of user \"admin\"", "--password-file"];
        fails(&secured, &format!("{command} --password-file wrong"), &texts);
    }
}

#[test]
fn space_after_a_password_is_named() {
    let secured = Secured::start();
    secured.write("spaced", format!("{ADMIN_PASSWORD} \n"));
    let warning = "the password in spaced begins or ends with white space";
    fails(&secured, "topic list --password-file spaced", &["refused the login", warning]);
    let added = secured.run("user add ada --new-password-file spaced").good();
    assert!(added.stderr.contains(warning), "{added:?}");
    secured.run("topic list --user ada --password-file spaced").good();
}

#[test]
fn token_from_a_file_logs_in() {
    let signer = TokenSigner::new("a");
    let keys = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&keys, signer.key_set()).unwrap();
    let secured = Secured::start_with(&[
        "access.mode=enforce".to_owned(),
        "oidc.issuer=https://issuer.invalid".to_owned(),
        "oidc.audience=thalweg".to_owned(),
        format!("oidc.jwks_file={}", keys.path().display()),
    ]);
    secured.run("acl add ada all --topic orders").good();
    let claims = serde_json::json!({
        "iss": "https://issuer.invalid", "aud": "thalweg", "sub": "ada", "exp": u32::MAX,
    });
    secured.write("token", signer.sign(&claims) + " \r\n");
    secured.run("topic create orders --token-file token").good();
    secured.run("topic create other --token-file token").failed(1, &["User:ada lacks"]);
}

#[test]
fn mistakes_name_the_option_that_fixes_them() {
    let secured = Secured::start();
    let list = format!("topic list --broker {}", secured.broker.address);
    // The context in use has all that is missing here, but `--broker` never gets it.
    fails(&secured, &list, &["requires TLS", "--ca-file"]);
    fails(&secured, &format!("{list} --ca-file ca.pem"), &["requires a login", "--user"]);
    secured.write("other.pem", &Authority::new("other", always()).unwrap().pem().certificate);
    fails(&secured, "topic list --ca-file other.pem", &["TLS with 127.0.0.1:", "--ca-file"]);
    let by_name = list.replace("127.0.0.1", "localhost");
    fails(
        &secured,
        &format!("{by_name} --ca-file ca.pem"),
        &["localhost", "thalweg security cert"],
    );
    secured.write("token", "a.canary.token");
    fails(&secured, "topic list --token-file token", &["but not OAUTHBEARER", "oidc.issuer"]);

    let folder = tempfile::tempdir().unwrap();
    let open = Broker::start(&folder.path().join("data"));
    open.run(&["user", "list"]).failed(1, &["`thalweg security init --migrate`"]);
    let list = format!("topic list --broker {}", open.address);
    fails(
        &secured,
        &format!("{list} --ca-file ca.pem"),
        &["does not offer TLS", "leave out --tls"],
    );
    let login = format!("{list} --user admin --password-file admin.password");
    fails(&secured, &login, &["offers no login", "access.mode"]);
}

#[test]
fn unusable_options_and_files_are_usage_errors() {
    let secured = Secured::start();
    secured.write("empty", "\n");
    for (options, text) in [
        ("--user ada", "THALWEG_PASSWORD"),
        ("--password-file missing", "missing"),
        ("--password-file empty", "it is empty"),
        ("--ca-file admin.password", "admin.password"),
        ("--key-file broker.pem", "--cert-file"),
        ("--user ada --token-file empty", "cannot be used with"),
        ("--broker 127.0.0.1:1 --password-file empty", "--user"),
    ] {
        let ran = secured.run(&format!("topic list {options}")).failed(2, &[text]);
        assert!(!ran.stderr.contains("canary"), "{ran:?}");
    }
    secured.run("context add bad --broker 127.0.0.1:1 --ca-file missing").failed(2, &["missing"]);
    secured.run("bench produce --embedded --tls").failed(2, &["cannot be used with"]);
    secured.write("thalweg/contexts.toml", "[contexts.a]\nbroker = \"a:1\"\nca = \"ca.pem\"\n");
    secured.run("context list").failed(1, &["unknown field `ca`"]);
}

#[test]
fn password_comes_from_any_text_file_or_the_environment() {
    let secured = Secured::start();
    let utf16 = format!("\u{FEFF}{ADMIN_PASSWORD}\r\n");
    secured.write("windows", utf16.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>());
    for mechanism in ["scram-sha-256", "PLAIN"] {
        secured.run(&format!("topic list --password-file windows --mechanism {mechanism}")).good();
    }
    let mut command = secured.command("topic list --user admin");
    run(command.env("THALWEG_PASSWORD", ADMIN_PASSWORD), b"").good();
    // A context has absolute paths.
    run(secured.command("topic list").current_dir("/"), b"").good();
}

#[test]
fn client_certificate_identifies_a_user() {
    let secured = Secured::start_set("mutual", "enforce");
    fails(&secured, "topic list", &["certificate", "--cert-file"]);
    let pem = secured.authority.issue_client("ada", always()).unwrap();
    secured.write("ada.pem", &pem.certificate);
    secured.write("ada.key", &pem.key);
    let certificate = "--cert-file ada.pem --key-file ada.key";
    let admin = "--user admin --password-file admin.password";
    let granted = secured.run(&format!("user grant ada --manage a* {certificate} {admin}")).good();
    assert!(granted.stderr.contains("certificates and tokens"), "{granted:?}");
    // The certificate replaces the context's login as admin.
    secured.run(&format!("topic create apples {certificate}")).good();
    secured.run(&format!("topic create pears {certificate}")).failed(1, &["ada", "pears"]);
}

#[test]
fn completion_uses_the_context() {
    let secured = Secured::start();
    secured.run("topic create orders").good();
    let mut command = secured.command("-- thalweg consume o");
    command.envs([
        ("THALWEG_COMPLETE", "bash"),
        ("_CLAP_IFS", "\n"),
        ("_CLAP_COMPLETE_INDEX", "2"),
    ]);
    command.envs([("_CLAP_COMPLETE_COMP_TYPE", "9"), ("_CLAP_COMPLETE_SPACE", "true")]);
    // Completion gives up after a second, which a busy machine may need for the login.
    thalweg_harness::until_blocking("the topic is offered", || {
        let offered = run(&mut command, b"").good().stdout;
        (offered.trim() == "orders").then_some(()).ok_or(offered)
    });
}

#[test]
#[ignore = "slow: runs a benchmark"]
fn benchmark_uses_the_context() {
    let secured = Secured::start();
    let bench = format!("bench produce --duration 1s --no-control --http {}", secured.broker.http);
    let report = secured.run(&format!("{bench} --output json")).good().json();
    assert!(report["flushes"].is_f64(), "{report}");
}

#[test]
#[ignore = "slow: runs a benchmark"]
fn benchmark_names_why_it_gets_no_metrics() {
    let secured = Secured::start();
    secured.add("writer", "--manage *");
    let http = &secured.broker.http;
    let bench = "bench produce --records 1 --no-control --http";
    secured.run_as("writer", &format!("{bench} {http}")).failed(1, &["https://", "writer lacks"]);
    secured.run(&format!("{bench} http://{http}")).failed(1, &["at http://", "requires TLS"]);
}
