//! A broker does not start in a way that gives less protection than its operator expects.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use thalweg_broker::StartError;
use thalweg_client::admin::AccessChange;
use thalweg_client::{Client, ClientBuilder, NewTopic, Tls};
use thalweg_config::{AccessMode, BrokerConfig, ConfigSources, TlsMode};
use thalweg_harness::CapturedLog;
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};
use thalweg_tls::issuing::always;

#[test]
fn secret_that_others_can_read_gets_a_warning() {
    let log = CapturedLog::of_process();
    let mut secured = Secured::new(TlsMode::Required, AccessMode::Enforce);
    let modes = [
        ("cluster.secret", 0o644),
        ("broker.pem", 0o604),
        ("admin.password", 0o640),
        ("ca.pem", 0o644),
    ];
    for (name, mode) in modes {
        fs::set_permissions(secured.path(name), Permissions::from_mode(mode)).unwrap();
    }
    secured.start().unwrap();
    let is_named =
        |(name, _)| log.has_line(&["may read the secret", secured.path(name).to_str().unwrap()]);
    assert_eq!(modes.map(is_named), [true, true, false, false]);
}

#[test]
fn space_after_the_admins_password_gets_a_warning() {
    let log = CapturedLog::of_process();
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Enforce);
    let file = secured.write("admin.password", &format!("{ADMIN_PASSWORD} \n"));
    secured.start().unwrap();
    assert!(log.has_line(&["WARN", "white space", file.to_str().unwrap()]));
}

#[test]
fn data_folder_is_never_for_everybody() {
    for (access, expected) in [(AccessMode::Open, 0o750), (AccessMode::Report, 0o700)] {
        let mut secured = Secured::new(TlsMode::Off, access);
        let data = secured.path("data");
        fs::create_dir(&data).unwrap();
        fs::set_permissions(&data, Permissions::from_mode(0o755)).unwrap();
        secured.start().unwrap();
        assert_eq!(fs::metadata(&data).unwrap().permissions().mode() & 0o777, expected);
    }
}

#[test]
fn contradiction_stops_the_start_before_any_change() {
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Enforce);
    let secret = secured.config.cluster_secret_file.take();
    assert!(secured.start().unwrap_err().to_string().contains("needs cluster_secret_file"));
    secured.config.cluster_secret_file = secret;
    secured.config.audit.file = Some(secured.path("missing/audit.log"));
    assert!(secured.start().unwrap_err().to_string().contains("cannot write audit.file"));
    assert!(!secured.path("data").exists());
}

fn client_of(secured: &Secured, listener: usize) -> ClientBuilder {
    Client::builder().bootstrap(secured.broker().addresses()[listener].to_string())
}

#[tokio::test]
async fn cluster_with_users_needs_a_mode() {
    let mut secured = Secured::started(TlsMode::Off, AccessMode::Enforce);
    let admin = client_of(&secured, 0).password("admin", ADMIN_PASSWORD).build().unwrap().admin();
    let user = AccessChange::AddUser { user: "billing".into(), password: "its password".into() };
    admin.alter_access(vec![user]).await.unwrap();
    secured.stop();

    secured.config.access.mode = None;
    secured.config.access.admin_password_file = None;
    assert!(matches!(secured.start(), Err(StartError::AccessModeMissing)));
    secured.config.access.mode = Some(AccessMode::Open);
    secured.start().unwrap();
}

#[tokio::test]
async fn stop_writes_the_repeats_of_the_audit_log() {
    let mut secured = Secured::started(TlsMode::Off, AccessMode::Report);
    let admin = client_of(&secured, 0).build().unwrap().admin();
    for _ in 0..3 {
        admin.list_users().await.unwrap_err();
    }
    secured.stop();
    let denials = secured.audit().into_iter().filter(|line| line["outcome"] == "denied");
    assert_eq!(denials.map(|line| line["repeats"].as_u64()).collect::<Vec<_>>(), [None, Some(2)]);
}

#[tokio::test]
async fn listeners_of_kafka_accept_only_their_logins() {
    let mut secured = Secured::new(TlsMode::Required, AccessMode::Enforce);
    let folder = secured.path("").display().to_string();
    let properties = format!(
        "listeners=SSL://127.0.0.1:0,SASL_SSL://127.0.0.1:0
        security.inter.broker.protocol=SSL
        ssl.keystore.location={folder}broker.pem
        ssl.truststore.location={folder}ca.pem
        ssl.client.auth=required
        listener.name.sasl_ssl.ssl.client.auth=required
        sasl.enabled.mechanisms=SCRAM-SHA-512
        authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
        super.users=User:CN=ops
        log.dirs={folder}data
        cluster_secret_file={folder}cluster.secret
        access.admin_password_file={folder}admin.password
        storage.free_bytes_min=1MiB
        http_address=off"
    );
    secured.config =
        BrokerConfig::load(&ConfigSources::new().text("server.properties", properties)).unwrap();
    secured.start().unwrap();

    let pem = secured.authority.issue_client("ops", always()).unwrap();
    let tls = Tls::new().ca_file(secured.path("ca.pem"));
    let tls = tls.cert_file(secured.write("ops.pem", &(pem.key + &pem.certificate)));
    for (listener, has_password, is_served) in
        [(0, false, true), (0, true, false), (1, false, false), (1, true, true)]
    {
        let client = client_of(&secured, listener).tls(tls.clone());
        let client = if has_password { client.password("admin", ADMIN_PASSWORD) } else { client };
        let users = client.build().unwrap().admin().list_users().await;
        assert_eq!(users.is_ok(), is_served, "{listener} {has_password}: {users:?}");
    }
}

/// Kafka's settings for one plain listener, with the folder of `secured` and further `lines`.
fn plain_kafka(secured: &Secured, lines: &str) -> BrokerConfig {
    let folder = secured.path("").display().to_string();
    let properties = format!(
        "listeners=PLAINTEXT://127.0.0.1:0
        log.dirs={folder}data
        cluster_secret_file={folder}cluster.secret
        storage.free_bytes_min=1MiB
        http_address=off
        {lines}"
    );
    BrokerConfig::load(&ConfigSources::new().text("server.properties", properties)).unwrap()
}

#[tokio::test]
async fn authorizer_for_everyone_opens_only_a_new_folder() {
    let lines = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer
        allow.everyone.if.no.acl.found=true";
    // Earlier releases have enforced access with these lines.
    for (first, is_open) in [("", true), ("access.mode=enforce", false)] {
        let mut secured = Secured::new(TlsMode::Off, AccessMode::Open);
        for (topic, more) in [("first", first), ("restarted", "")] {
            secured.config = plain_kafka(&secured, &format!("{lines}\n{more}"));
            secured.start().unwrap();
            let admin = client_of(&secured, 0).build().unwrap().admin();
            assert_eq!(admin.create_topic(NewTopic::new(topic)).await.is_ok(), is_open, "{topic}");
            secured.stop();
        }
    }
}

#[tokio::test]
async fn kafkas_setting_keeps_topics_from_being_deleted() {
    let mut secured = Secured::new(TlsMode::Off, AccessMode::Open);
    secured.config = plain_kafka(&secured, "delete.topic.enable=false");
    secured.start().unwrap();
    let admin = client_of(&secured, 0).build().unwrap().admin();
    admin.create_topic(NewTopic::new("ledger")).await.unwrap();
    let error = admin.delete_topic("ledger").await.unwrap_err().to_string();
    assert!(error.contains("delete_topics"), "{error}");
    admin.create_topic(NewTopic::new("ledger")).await.unwrap_err();
}
