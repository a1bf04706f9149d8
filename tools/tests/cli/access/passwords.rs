//! The change of a password without an outage, by commands, over HTTP and in the console.

use thalweg_harness::raw::Connection;
use thalweg_harness::runtime;
use thalweg_protocol::access::ScramHash;
use thalweg_protocol::kafka::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, CredentialUpsertion,
};

use super::{ADMIN_PASSWORD, Secured};
use crate::cli::web::tasks::restrictions::confirmed;

const ROTATE: &str = "user password ada --keep-former 1d --new-password-file second.password";

/// A broker whose user `ada` has the password `first`.
fn start() -> Secured {
    let secured = Secured::start();
    secured.write("first.password", "first");
    secured.write("second.password", "second");
    secured.run("user add ada --monitor --new-password-file first.password").good();
    secured
}

/// Whether a command and the HTTP API accept the password.
fn accepts(secured: &Secured, password: &str) -> [bool; 2] {
    let login = format!("--user ada --password-file {password}.password");
    let ran = secured.run(&format!("topic list {login}"));
    let reply = secured.https().basic("ada", password).get("/v1/topics");
    assert!([200, 401].contains(&reply.status), "{}", reply.text());
    [ran.code == 0, reply.status == 200]
}

#[test]
fn both_passwords_work_until_the_former_is_ended() {
    let secured = start();
    let session = secured.https().logged_in("ada", "first");
    let changed = secured.run(ROTATE).good();
    assert!(changed.stdout.contains("the former password works until 2"), "{changed:?}");
    assert_eq!([accepts(&secured, "first"), accepts(&secured, "second")], [[true; 2]; 2]);
    session.get("/v1/topics").good();
    assert!(secured.run("user list").good().stdout.contains("password; the former until 2"));

    // The hint of the refusal is followed.
    secured.run("user password ada --keep-former 1d").failed(1, &["NAME --end-former"]);
    let ended = secured.run("user password ada --end-former --output json").good().json();
    assert_eq!(ended["ended"], true);
    assert_eq!([accepts(&secured, "first"), accepts(&secured, "second")], [[false; 2], [true; 2]]);
    session.get("/v1/topics").failed(401, &[]);
    let again = secured.run("user password ada --end-former").good();
    assert_eq!(again.stdout, "user ada has no former password\n");
    let changed = secured.run("user password ada --keep-former 7d --output json").good().json();
    let listed = secured.run("user list --output json").good().json();
    assert!(changed["former_password_until_ms"].is_i64(), "{changed}");
    assert_eq!(listed[0]["former_password_until_ms"], changed["former_password_until_ms"]);
}

#[test]
fn mistakes_change_no_password() {
    let secured = start();
    secured.run("user password ada --keep-former 8d").failed(1, &["at most seven days"]);
    secured.run("user password ada --keep-former 3600").failed(2, &["the unit is missing"]);
    secured.run("user password ada --keep-former 1d --end-former").failed(2, &["--end-former"]);
    secured.run("user password bob --keep-former 1d").failed(1, &["bob", "`thalweg user list`"]);
    secured.run("user password admin --keep-former 1d").failed(2, &["admin_password_file"]);
    assert_eq!(accepts(&secured, "first"), [true; 2]);
}

#[test]
fn neither_unblock_nor_restore_revives_a_former_password() {
    let mut secured = start();
    secured.run("topic create orders").good();
    secured.run(ROTATE).good();
    secured.run("backup create backup").good();
    secured.run("user block ada").good();
    secured.run("user unblock ada").good();
    assert_eq!([accepts(&secured, "first"), accepts(&secured, "second")], [[false; 2], [true; 2]]);
    secured.run("backup restore backup --data-dir copy").good();
    secured.switch_to(&secured.path("copy"));
    assert_eq!([accepts(&secured, "first"), accepts(&secured, "second")], [[false; 2], [true; 2]]);
}

#[test]
fn console_adds_a_password_and_ends_the_former() {
    let secured = start();
    let admin = secured.https().logged_in("admin", ADMIN_PASSWORD);
    assert!(admin.get("/users/ada").good().text().contains("--keep-former 7d"));
    admin.form("/users/ada/password", &[("keep_former", "7d")]).good();
    assert_eq!(accepts(&secured, "first"), [true; 2]);
    assert!(admin.get("/users/ada").good().text().contains("--end-former"));
    confirmed(&admin, "/users/ada/end-former-password", &[]).good();
    assert_eq!(accepts(&secured, "first"), [false; 2]);
}

/// Kafka's tools store a password for one hash, and with their own iterations.
#[test]
fn password_from_kafkas_tools_is_kept_for_http() {
    let secured = Secured::start_set("optional", "enforce");
    let salt = b"salt".to_vec();
    let salted = thalweg_sasl::salt_password(ScramHash::Sha256, "first", &salt, 5_000);
    let upsertion = CredentialUpsertion {
        name: "ada".to_owned(),
        mechanism: 1,
        iterations: 5_000,
        salt: salt.into(),
        salted_password: salted.into(),
    };
    let request =
        AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() };
    runtime().block_on(async {
        let address = &secured.broker.address;
        Connection::kafka_login(address, "admin", ADMIN_PASSWORD).await.kafka(0, &request).await;
    });
    secured.run("user grant ada --monitor").good();
    secured.write("second.password", "second");
    secured.run(ROTATE).good();
    secured.https().basic("ada", "first").get("/v1/topics").good();
    assert_eq!(accepts(&secured, "second"), [true; 2]);
}
