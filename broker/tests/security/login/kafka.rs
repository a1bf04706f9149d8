//! Logins in Kafka's protocol.

use std::time::Duration;

use serde_json::json;
use thalweg_client::admin::{AccessChange, ClientQuery};
use thalweg_config::{AccessMode, Address, Listener, TlsMode};
use thalweg_harness::{TokenSigner, until_async};
use thalweg_protocol::access::{Acl, Operation, Pattern, ScramHash};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::sasl_authenticate::SaslAuthenticateRequest;
use thalweg_sasl::ClientLogin;
use thalweg_test::internal::security::{ADMIN_PASSWORD, Secured};

use super::wire::{
    ISSUER, LoginConnection, StartedLogin, admin_client, admin_login, token, with_issuer,
};

const HOUR: Duration = Duration::from_hours(1);

fn password_logins(user: &str, password: &str) -> [StartedLogin; 3] {
    [
        ClientLogin::scram(ScramHash::Sha256, user, password),
        ClientLogin::scram(ScramHash::Sha512, user, password),
        ClientLogin::plain(user, password),
    ]
}

#[tokio::test]
async fn each_mechanism_gives_the_rights_of_its_user() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    let bearer = ClientLogin::bearer(&token(&signer, "alice", HOUR));
    for login in password_logins("admin", ADMIN_PASSWORD).into_iter().chain([bearer]) {
        let mut wire = LoginConnection::tls(&broker, None).await;
        let mechanism = login.0.mechanism().name();
        wire.call(0, &ApiVersionsRequest::default()).await.unwrap();
        let response = wire.log_in(login).await.unwrap();
        let is_token = mechanism == "OAUTHBEARER";
        assert_eq!(response.error_code, ErrorCode::NONE);
        assert_eq!(response.session_lifetime_ms > 0, is_token);
        // Java asks again.
        wire.call(0, &ApiVersionsRequest::default()).await.unwrap();
        assert_eq!(wire.is_admin().await, !is_token);
        let principal = if is_token { "User:alice" } else { "User:admin" };
        broker
            .audited(&[("outcome", "logged_in"), ("principal", principal), ("request", mechanism)])
            .await;
    }
}

#[tokio::test]
async fn each_new_token_replaces_the_groups() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    let acls = [
        Acl::allow("Group:ops", Operation::All, Pattern::cluster()),
        Acl::deny("Group:interns", Operation::All, Pattern::cluster()),
    ];
    let changes = Vec::from(acls.map(AccessChange::AddAcl));
    admin_client(&broker).admin().alter_access(changes).await.unwrap();
    let mut wire = LoginConnection::plain(&broker).await;
    for (groups, is_admin) in
        [(&["ops"][..], true), (&[], false), (&["ops", "dev"], true), (&["ops", "interns"], false)]
    {
        let claims = json!({"iss": ISSUER, "aud": "thalweg", "sub": "ada", "exp": u32::MAX, "groups": groups});
        let response = wire.log_in(ClientLogin::bearer(&signer.sign(&claims))).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::NONE);
        assert_eq!(wire.is_admin().await, is_admin, "{groups:?}");
    }
}

#[tokio::test]
async fn wrong_password_and_unknown_user_look_alike() {
    let broker = Secured::started(TlsMode::Off, AccessMode::Report);
    let mut responses = Vec::new();
    for login in ["admin", "nobody"].into_iter().flat_map(|user| password_logins(user, "wrong")) {
        let mut wire = LoginConnection::plain(&broker).await;
        responses.push(wire.log_in(login).await.unwrap());
        assert!(!wire.is_served().await, "a failed login must not continue as anonymous");
    }
    assert_eq!(responses[0].error_code, ErrorCode::SASL_AUTHENTICATION_FAILED);
    assert!(responses.iter().all(|response| *response == responses[0]));
}

/// kafkajs would take an error challenge for a success.
#[tokio::test]
async fn bad_token_is_refused_in_the_first_response() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    for (bad, cause) in [
        (token(&signer, "alice", Duration::ZERO), "expired"),
        (token(&signer, "admin", HOUR), "reserved"),
        (token(&TokenSigner::new("a"), "alice", HOUR), "signature"),
        ("eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSJ9.".to_owned(), "not a JWT that is signed"),
    ] {
        let mut wire = LoginConnection::plain(&broker).await;
        let response = wire.log_in(ClientLogin::bearer(&bad)).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::SASL_AUTHENTICATION_FAILED);
        assert!(response.error_message.unwrap().contains(cause), "{cause}");
        assert_eq!(wire.frame().await, None);
    }
}

/// As sarama and kafka-python do it.
#[tokio::test]
async fn first_handshake_version_is_followed_by_bare_tokens() {
    let broker = Secured::started(TlsMode::Off, AccessMode::Enforce);
    let exchange = async |(mut client, mut token): StartedLogin| {
        let mut wire = LoginConnection::plain(&broker).await;
        assert_eq!(wire.choose(0, client.mechanism().name()).await.error_code, ErrorCode::NONE);
        loop {
            wire.write(&[&u32::try_from(token.len()).unwrap().to_be_bytes(), &token[..]].concat())
                .await;
            match client.step(&wire.frame().await?).unwrap() {
                Some(next) => token = next,
                None => return Some(wire.is_admin().await),
            }
        }
    };
    for login in password_logins("admin", ADMIN_PASSWORD) {
        assert_eq!(exchange(login).await, Some(true));
    }
    for login in password_logins("admin", "wrong") {
        assert_eq!(exchange(login).await, None);
    }
}

#[tokio::test]
async fn refused_mechanism_gets_the_offered_ones() {
    let mut broker = Secured::new(TlsMode::Optional, AccessMode::Enforce);
    broker.config.listeners = vec![Listener::at(Address::new("0.0.0.0", 0))];
    broker.start().unwrap();
    for (mechanism, cause) in [("GSSAPI", "not offered"), ("PLAIN", "without encryption")] {
        let mut wire = LoginConnection::plain(&broker).await;
        let response = wire.choose(1, mechanism).await;
        assert_eq!(response.error_code, ErrorCode::UNSUPPORTED_SASL_MECHANISM);
        assert_eq!(response.mechanisms, ["SCRAM-SHA-512", "SCRAM-SHA-256"]);
        assert_eq!(wire.frame().await, None);
        let request = if mechanism == "PLAIN" { Some(("request", "PLAIN")) } else { None };
        let fields: Vec<_> = request.into_iter().chain([("outcome", "login_failed")]).collect();
        assert!(broker.audited(&fields).await["detail"].as_str().unwrap().contains(cause));
    }
    assert!(LoginConnection::tls(&broker, None).await.logs_in(admin_login()).await);
}

#[tokio::test]
async fn no_request_is_served_before_or_during_a_login() {
    let broker = Secured::started(TlsMode::Off, AccessMode::Enforce);
    assert!(!LoginConnection::plain(&broker).await.is_served().await);
    let mut wire = LoginConnection::plain(&broker).await;
    wire.choose(1, "PLAIN").await;
    assert!(!wire.is_served().await);
    let mut wire = LoginConnection::plain(&broker).await;
    let unannounced = SaslAuthenticateRequest { auth_bytes: admin_login().1.into() };
    assert_eq!(wire.call(1, &unannounced).await.unwrap().error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(!wire.is_served().await);
}

#[tokio::test]
async fn optional_login_must_come_first() {
    let broker = Secured::started(TlsMode::Off, AccessMode::Report);
    let mut wire = LoginConnection::plain(&broker).await;
    assert!(wire.is_served().await && !wire.is_admin().await);
    assert_eq!(wire.choose(1, "PLAIN").await.error_code, ErrorCode::ILLEGAL_SASL_STATE);
    let mut wire = LoginConnection::plain(&broker).await;
    wire.call(0, &ApiVersionsRequest::default()).await.unwrap();
    assert!(wire.logs_in(admin_login()).await && wire.is_admin().await);
}

#[tokio::test]
async fn certificate_names_the_user_unless_sasl_does() {
    let broker = Secured::started(TlsMode::Mutual, AccessMode::Enforce);
    assert!(!LoginConnection::tls(&broker, Some("alice")).await.is_admin().await);
    broker.audited(&[("principal", "User:alice"), ("request", "certificate")]).await;
    let mut wire = LoginConnection::tls(&broker, Some("alice")).await;
    assert!(wire.logs_in(admin_login()).await && wire.is_admin().await);
    assert!(!LoginConnection::tls(&broker, Some("admin")).await.is_served().await);
}

#[tokio::test]
async fn open_broker_with_tls_offers_no_login() {
    let mut broker = Secured::new(TlsMode::Required, AccessMode::Open);
    broker.config.access.admin_password_file = None;
    broker.start().unwrap();
    let mut wire = LoginConnection::tls(&broker, None).await;
    assert_eq!(wire.choose(1, "PLAIN").await.error_code, ErrorCode::ILLEGAL_SASL_STATE);
    assert!(wire.is_served().await);
}

/// Java names its library only after its login, and other libraries never do.
#[tokio::test]
async fn client_is_listed_once_whenever_it_is_named() {
    let broker = Secured::started(TlsMode::Optional, AccessMode::Enforce);
    let admin = admin_client(&broker).admin();
    // The library, the open connections, and all connections of each Kafka client.
    let listed = async || -> Vec<String> {
        let mut clients = admin.list_clients(&ClientQuery::default()).await.unwrap().clients;
        clients.retain(|client| !client.library.starts_with("thalweg"));
        clients.sort_by(|left, right| left.library.cmp(&right.library));
        clients
            .iter()
            .map(|it| format!("{:?} {} {}", it.library, it.connections, it.total.connects))
            .collect()
    };
    let logged_in = async || {
        let mut wire = LoginConnection::plain(&broker).await;
        assert!(wire.logs_in(admin_login()).await);
        wire
    };
    let named = ApiVersionsRequest {
        client_software_name: "java".to_owned(),
        client_software_version: "4".to_owned(),
    };

    let mut java = [logged_in().await, logged_in().await];
    assert_eq!(listed().await, [r#""" 2 0"#]);
    for wire in &mut java {
        wire.call(3, &named).await.unwrap();
    }
    assert_eq!(listed().await, [r#""java/4" 2 2"#]);

    let mut nameless = logged_in().await;
    assert!(nameless.is_served().await);
    drop(logged_in().await);
    until_async("the silent connection is counted", async || {
        (listed().await == [r#""" 1 2"#, r#""java/4" 2 2"#]).then_some(())
    })
    .await;
}
