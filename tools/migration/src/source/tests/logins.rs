//! TLS, logins, rights and quotas.

use std::time::Duration;

use serde_json::json;
use thalweg_client::admin::AccessChange;
use thalweg_client::{Client, Tls};
use thalweg_config::{AccessMode, Text, TlsMode};
use thalweg_harness::{TokenSigner, until_async};
use thalweg_protocol::access::{
    Acl, Operation, Pattern, Quota, QuotaEntity, QuotaKey, QuotaName, QuotaValue, ResourceKind,
};
use thalweg_runtime::{Clock, SystemClock};
use thalweg_test::internal::one_broker::{create, publish};
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};
use thalweg_tls::issuing::{Authority, always};
use tokio::time::Instant;

use super::support::{check_error, end_of, fetch_of};
use crate::source::SourceErrorKind::{Connection, Denied, Login};
use crate::source::{Source, SourceError, SourceOptions};

const PASSWORD: &str = "the password of alice";

fn options(broker: &Secured, properties: &str) -> SourceOptions {
    let file = broker.write("client.properties", properties);
    SourceOptions::load(Some(&broker.address()), Some(&file), None).unwrap()
}

async fn connect(broker: &Secured, properties: &str) -> Result<Source, SourceError> {
    Source::connect(options(broker, properties)).await
}

fn login(mechanism: &str, user: &str, password: &str) -> String {
    format!(
        "security.protocol=SASL_SSL\nssl.ca.location=ca.pem\nsasl.mechanisms={mechanism}\n\
         sasl.username={user}\nsasl.password={password}"
    )
}

fn admin(broker: &Secured) -> Client {
    let tls = Tls::new().ca_file(broker.path("ca.pem"));
    let builder = Client::builder().bootstrap(broker.address()).tls(tls);
    builder.password("admin", ADMIN_PASSWORD).build().unwrap()
}

/// Adds the user `alice` with these changes, and logs in as her.
async fn as_alice(broker: &Secured, mut changes: Vec<AccessChange>) -> Source {
    changes.push(AccessChange::AddUser { user: "alice".to_owned(), password: PASSWORD.into() });
    admin(broker).admin().alter_access(changes).await.unwrap();
    connect(broker, &login("PLAIN", "alice", PASSWORD)).await.unwrap()
}

fn on_topic(operation: Operation, topic: &str) -> Acl {
    Acl::allow("alice", operation, Pattern::literal(ResourceKind::Topic, topic))
}

#[tokio::test]
async fn only_the_right_password_logs_in() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"] {
        let mut right = options(&broker, &login(mechanism, "admin", ADMIN_PASSWORD));
        if mechanism == "SCRAM-SHA-256" {
            right.limit_to_kafka_2_0();
        }
        let source = Source::connect(right).await.unwrap();
        source.acls().await.unwrap();
        let wrong = connect(&broker, &login(mechanism, "admin", "hunter2")).await;
        let message = check_error(wrong, Login, &format!("as \"admin\" with {mechanism}: check"));
        assert!(!message.contains("hunter2") && !format!("{source:?}").contains(ADMIN_PASSWORD));
    }
}

#[tokio::test]
async fn wrong_protocol_names_the_setting() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    check_error(connect(&broker, "").await, Connection, "expects TLS, set security.protocol=SSL");
    broker.write("other.pem", &Authority::new("other", always()).unwrap().pem().certificate);
    let other_ca = connect(&broker, "security.protocol=SSL\nssl.ca.location=other.pem").await;
    check_error(other_ca, Login, "name its CA with ssl.truststore.location");
    let no_login = connect(&broker, "security.protocol=SSL\nssl.ca.location=ca.pem").await;
    assert!(no_login.unwrap_err().message.contains("set security.protocol=SASL_SSL"));

    let plain = Secured::started(TlsMode::Off, AccessMode::Open);
    plain.write("ca.pem", &plain.authority.pem().certificate);
    let with_tls = connect(&plain, "security.protocol=SSL\nssl.ca.location=ca.pem").await;
    check_error(with_tls, Login, "if this port has no TLS, set security.protocol=PLAINTEXT");
}

#[tokio::test]
async fn certificates_of_both_sides_are_checked() {
    let mut broker = Secured::new(TlsMode::Mutual, AccessMode::Report);
    let pem = broker.authority.issue_broker(&["localhost"], always()).unwrap();
    broker.write("broker.pem", &(pem.key + &pem.certificate));
    broker.start().unwrap();
    let pem = broker.authority.issue_client("alice", always()).unwrap();
    broker.write("alice.pem", &(pem.key + &pem.certificate));

    let tls =
        "security.protocol=SSL\nssl.truststore.location=ca.pem\nssl.keystore.location=alice.pem\n";
    let any_name = "ssl.endpoint.identification.algorithm=";
    check_error(connect(&broker, tls).await, Login, "only for localhost; use one of these names");
    let unchecked = options(&broker, &format!("{tls}{any_name}"));
    assert!(unchecked.warnings()[0].contains("turns off the check of host names"));
    Source::connect(unchecked).await.unwrap();
    let anonymous = format!("{}{any_name}", tls.replace("ssl.keystore", "#"));
    check_error(connect(&broker, &anonymous).await, Login, "ssl.keystore.location");
}

#[tokio::test]
async fn denials_name_the_missing_right() {
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    for topic in ["hidden", "visible"] {
        create(&admin(&broker), topic, 1, &[]).await;
    }
    let acl = on_topic(Operation::Describe, "visible");
    let source = as_alice(&broker, vec![AccessChange::AddAcl(acl.clone())]).await;
    assert_eq!(source.topics().await.unwrap().len(), 1);
    let hidden = source.topics_named(&["hidden".to_owned()]).await.unwrap().remove(0);
    check_error(hidden, Denied, "Describe on the topic");
    let settings = source.topic_settings(&["visible".to_owned()]).await.unwrap().remove(0);
    check_error(settings, Denied, "DescribeConfigs on the topic");
    let (mut fetcher, fetch) = fetch_of(&source, "visible", 0).await;
    check_error(fetcher.fetch(&fetch).await.unwrap().remove(0), Denied, "Read on the topic");
    check_error(source.acls().await, Denied, "Describe on the cluster");
    check_error(source.quotas().await, Denied, "DescribeConfigs on the cluster");

    let source = connect(&broker, &login("PLAIN", "admin", ADMIN_PASSWORD)).await.unwrap();
    assert!(source.acls().await.unwrap().items.contains(&acl));
}

#[tokio::test]
async fn fetcher_keeps_within_its_quota() {
    const BYTES: usize = 100_000;
    let broker = Secured::started(TlsMode::Required, AccessMode::Enforce);
    let client = admin(&broker);
    create(&client, "orders", 1, &[("compression.type", "uncompressed")]).await;
    publish(&client.producer().build().await.unwrap(), "orders", 0, &["x".repeat(BYTES)]).await;
    let quota = Quota {
        entity: QuotaEntity { user: Some(QuotaName::Named("alice".to_owned())), client_id: None },
        key: QuotaKey::ConsumerByteRate,
        value: QuotaValue::from_whole(1),
    };
    let may_read = AccessChange::AddAcl(on_topic(Operation::Read, "orders"));
    let source = as_alice(&broker, vec![may_read, AccessChange::SetQuota(quota.clone())]).await;
    let as_admin = connect(&broker, &login("PLAIN", "admin", ADMIN_PASSWORD)).await.unwrap();
    assert_eq!(as_admin.quotas().await.unwrap().items, [quota]);

    let (mut fetcher, fetch) = fetch_of(&source, "orders", 0).await;
    let fetched = fetcher.fetch(&fetch).await.unwrap().remove(0).unwrap();
    assert_eq!(end_of(&fetched), Some(1));
    let throttled = tokio::time::timeout(Duration::from_millis(200), fetcher.fetch(&fetch)).await;
    assert!(throttled.is_err(), "{throttled:?}");
}

#[tokio::test]
async fn login_is_renewed_with_the_present_token() {
    let mut broker = Secured::new(TlsMode::Required, AccessMode::Report);
    let signer = TokenSigner::new("a");
    broker.config.oidc.jwks_file = Some(broker.write("keys.json", &signer.key_set()));
    broker.config.oidc.issuer = Some(Text("https://issuer.test".into()));
    broker.config.oidc.audience = vec![Text("thalweg".into())];
    broker.config.oidc.clock_skew_ms = thalweg_units::Millis::new(0);
    broker.start().unwrap();
    create(&admin(&broker), "orders", 1, &[]).await;
    let issue_to = |user: &str, lifetime: Duration| {
        let now = Duration::from_millis(SystemClock::new().wall().get().try_into().unwrap());
        let end = (now + lifetime).as_secs_f64();
        let claims =
            json!({"iss": "https://issuer.test", "aud": "thalweg", "sub": user, "exp": end});
        broker.write("token", &signer.sign(&claims))
    };
    let issue = |lifetime| issue_to("a", lifetime);
    let file = broker.write("a", "ssl.ca.location=ca.pem");
    let token = issue(Duration::ZERO);
    let options = SourceOptions::load(Some(&broker.address()), Some(&file), Some(&token)).unwrap();
    check_error(Source::connect(options.clone()).await, Login, "the token has not expired");

    // On a slow machine, a token may expire before its first use.
    let mut lifetime = Duration::from_millis(200);
    let mut log_in = async || {
        issue(Duration::from_hours(1));
        let source = Source::connect(options.clone()).await?;
        let (mut fetcher, fetch) = fetch_of(&source, "orders", 0).await;
        lifetime *= 2;
        issue(lifetime);
        let expiry = Instant::now() + lifetime;
        fetcher.fetch(&fetch).await.map(|_| (fetcher, fetch, expiry))
    };
    for user in ["a", "another session"] {
        let (mut fetcher, fetch, expiry) =
            until_async("a login with a brief token", &mut log_in).await;
        issue_to(user, Duration::from_hours(1));
        tokio::time::sleep_until(expiry).await;
        if user != "a" {
            check_error(fetcher.fetch(&fetch).await, Connection, "");
        }
        fetcher.fetch(&fetch).await.unwrap().remove(0).unwrap();
    }
}
