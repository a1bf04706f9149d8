//! Logins in the native protocol.

use std::time::Duration;

use thalweg_config::{AccessMode, TlsMode};
use thalweg_harness::raw::{handshake, newest_frame};
use thalweg_protocol::ErrorCode;
use thalweg_protocol::frame::{decode_body, decode_response_header};
use thalweg_protocol::native::{
    AuthenticateRequest, HandshakeResponse, LoggedIn, PREFACE, Purpose, Request,
    SecurityStatusRequest,
};
use thalweg_sasl::ClientLogin;
use thalweg_test::internal::security::Secured;

use super::wire::{LoginConnection, StartedLogin, admin_login, token, with_issuer};

type Answer<T> = Result<(T, Option<LoggedIn>), ErrorCode>;

async fn call<R: Request>(wire: &mut LoginConnection, request: &R) -> Answer<R::Response> {
    wire.write(&newest_frame(request).concat()).await;
    let (header, body) = decode_response_header(wire.frame().await.unwrap()).unwrap();
    match header.error {
        Some(error) => Err(error.code),
        None => Ok((decode_body(body).unwrap(), header.login)),
    }
}

async fn open(mut wire: LoginConnection) -> (LoginConnection, HandshakeResponse) {
    wire.write(&PREFACE).await;
    let request = handshake(Purpose::Control);
    let response = call(&mut wire, &request).await.unwrap().0;
    (wire, response)
}

/// Logs in with a mechanism of one round.
async fn log_in(
    wire: &mut LoginConnection,
    (client, token): StartedLogin,
) -> Result<LoggedIn, ErrorCode> {
    let mechanism = client.mechanism().name().to_owned();
    let (response, login) =
        call(wire, &AuthenticateRequest { mechanism, token: token.into() }).await?;
    assert!(response.done);
    Ok(login.unwrap())
}

/// Released clients give up if `mechanisms` is not empty.
#[tokio::test]
async fn handshake_demands_a_login_only_if_it_is_needed() {
    let all = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];
    let enforcing = Secured::started(TlsMode::Optional, AccessMode::Enforce);
    assert_eq!(open(LoginConnection::plain(&enforcing).await).await.1.mechanisms, all);
    let reporting = Secured::started(TlsMode::Off, AccessMode::Report);
    for wire in [
        LoginConnection::tls(&enforcing, Some("alice")).await,
        LoginConnection::plain(&reporting).await,
    ] {
        let response = open(wire).await.1;
        assert!(response.mechanisms.is_empty());
        assert!(response.login_mechanisms().eq(all));
    }
}

#[tokio::test]
async fn refusal_is_answered_before_the_connection_closes() {
    let broker = Secured::started(TlsMode::Off, AccessMode::Enforce);
    let mut wire = open(LoginConnection::plain(&broker).await).await.0;
    let refused = call(&mut wire, &SecurityStatusRequest {}).await.err();
    assert_eq!((refused, wire.frame().await), (Some(ErrorCode::AuthenticationRequired), None));
    let mut wire = open(LoginConnection::plain(&broker).await).await.0;
    let refused = log_in(&mut wire, ClientLogin::plain("admin", "wrong")).await.err();
    assert_eq!((refused, wire.frame().await), (Some(ErrorCode::AuthenticationFailed), None));
}

#[tokio::test]
async fn only_a_token_has_a_lifetime_and_is_renewed() {
    let (broker, signer) = with_issuer(AccessMode::Enforce);
    let mut wire = open(LoginConnection::plain(&broker).await).await.0;
    for hours in [1, 2] {
        let login = ClientLogin::bearer(&token(&signer, "alice", Duration::from_hours(hours)));
        let LoggedIn { user, lifetime_ms } = log_in(&mut wire, login).await.unwrap();
        assert_eq!(
            (user.as_str(), (lifetime_ms.unwrap() + 1_800_000) / 3_600_000),
            ("alice", hours)
        );
    }
    let mut wire = open(LoginConnection::plain(&broker).await).await.0;
    assert_eq!(log_in(&mut wire, admin_login()).await.unwrap().lifetime_ms, None);
    assert!(log_in(&mut wire, admin_login()).await.is_err());
}
