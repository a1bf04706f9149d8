//! The login, between the handshake and the first request.
//!
//! Never continues without the login that the client was configured for, and never sends a password
//! or token across the network without TLS, unless the application allows that.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::{
    ApiError, AuthenticateRequest, AuthenticateResponse, HandshakeResponse, LoggedIn,
};
use thalweg_sasl::{ClientLogin, Mechanism};
use tokio::task::spawn_blocking;

use super::opening::{Opening, opening_frame};
use super::renewal::Renewal;
use crate::auth::Credentials;
use crate::clock::millis;
use crate::config::ClientOptions;
use crate::error::{CallError, SecurityProblem};

/// Logs in if the client has credentials. Returns the renewal of a session that has a lifetime.
/// `is_private` says whether the connection has TLS or stays within this machine.
pub(super) async fn log_in(
    opening: &mut Opening<'_>,
    hello: &HandshakeResponse,
    is_private: bool,
    options: &ClientOptions,
) -> Result<Option<Renewal>, CallError> {
    let mechanism = options.credentials.as_ref().map(|credentials| match credentials {
        Credentials::Password { .. } => options.mechanism.sasl(),
        Credentials::Token(_) => Mechanism::OAuthBearer,
    });
    check_offer(opening.address, hello, mechanism, is_private || options.allows_cleartext)?;
    match &options.credentials {
        None => Ok(None),
        Some(Credentials::Password { user, password }) => {
            let begun = options.mechanism.begin(user, password);
            run_rounds(opening, begun, Some(user), options).await.map(|_| None)
        }
        Some(Credentials::Token(provider)) => {
            let token = provider.token().await;
            let token = token
                .map_err(|error| opening.failed(format!("the token provider failed: {error}")))?;
            let session = run_rounds(opening, ClientLogin::bearer(&token), None, options).await?;
            Ok(session
                .map(|session| Renewal::new(provider.clone(), &session, options.connect_timeout)))
        }
    }
}

/// Checks that the broker's offer fits the client's mechanism, or its lack of credentials.
fn check_offer(
    address: &str,
    hello: &HandshakeResponse,
    mechanism: Option<Mechanism>,
    may_send_secret: bool,
) -> Result<(), CallError> {
    let offered: Vec<&str> = hello.login_mechanisms().collect();
    let (problem, reason) = match mechanism {
        None if hello.requires_login() => {
            (SecurityProblem::LoginRequired, format!("{address} requires a login"))
        }
        Some(_) if offered.is_empty() => (
            SecurityProblem::LoginNotOffered,
            format!("{address} offers no login with a password or token on this connection"),
        ),
        Some(mechanism) if mechanism.sends_secret() && !may_send_secret => (
            SecurityProblem::Cleartext,
            format!("{mechanism} would send a secret to {address} without encryption"),
        ),
        Some(mechanism) if !offered.contains(&mechanism.name()) => (
            SecurityProblem::MechanismNotOffered,
            format!("{address} offers {}, but not {mechanism}", offered.join(", ").escape_debug()),
        ),
        None | Some(_) => return Ok(()),
    };
    Err(CallError::security(address, problem, reason))
}

/// Exchanges messages until both sides are satisfied. `user` is `None` for a token.
async fn run_rounds(
    opening: &mut Opening<'_>,
    (mut login, mut token): (ClientLogin, Vec<u8>),
    user: Option<&str>,
    options: &ClientOptions,
) -> Result<Option<LoggedIn>, CallError> {
    loop {
        let mechanism = login.mechanism().name().to_owned();
        let request = AuthenticateRequest { mechanism, token: token.into() };
        let frame = opening_frame(&request, millis(options.connect_timeout));
        let (header, body) = opening.exchange(&frame.concat()).await?;
        if let Some(error) = header.error {
            return Err(refusal(opening, user, &error));
        }
        let response: AuthenticateResponse = opening.decode(body)?;
        // SCRAM hashes the password thousands of times.
        let stepped = spawn_blocking(move || (login.step(&response.token), login)).await;
        let next;
        (next, login) = stepped.map_err(|error| opening.failed(error))?;
        let violation = match (next, response.done) {
            (Ok(None), true) => return Ok(header.login),
            (Ok(Some(next)), false) => {
                token = next;
                continue;
            }
            (Ok(Some(_)), true) => "the broker ended it without its own proof".to_owned(),
            (Ok(None), false) => "the broker did not end it".to_owned(),
            (Err(error), _) => error.to_string(),
        };
        let address = opening.address;
        let reason = format!("the login at {address} failed: {violation}");
        return Err(CallError::security(address, SecurityProblem::BrokerNotVerified, reason));
    }
}

fn refusal(opening: &Opening<'_>, user: Option<&str>, error: &ApiError) -> CallError {
    let address = opening.address;
    let (problem, reason) = match (error.code, user) {
        (code, _) if code.is_retriable() => return opening.failed(format!("{error} ({code})")),
        (ErrorCode::TlsRequired, _) => return opening.tls_required(),
        // Brokers give the same reason for every refused password.
        (_, Some(user)) => (
            SecurityProblem::PasswordRefused,
            format!("{address} refused the login of user {user:?}: wrong user name or password"),
        ),
        (_, None) => {
            (SecurityProblem::TokenRefused, format!("{address} refused the token: {error}"))
        }
    };
    CallError::security(address, problem, reason)
}

#[cfg(test)]
mod tests {
    use super::super::hello;
    use super::*;

    #[test]
    fn offer_must_fit_the_credentials() {
        use Mechanism::{OAuthBearer, Plain, ScramSha512};
        use SecurityProblem::{Cleartext, LoginNotOffered, LoginRequired, MechanismNotOffered};
        let both = ["SCRAM-SHA-512", "PLAIN"].as_slice();
        for (offered, is_required, mechanism, is_private, expected) in [
            (&[][..], false, None, false, None),
            (&[][..], false, Some(ScramSha512), true, Some(LoginNotOffered)),
            (both, false, None, false, None),
            (both, true, None, true, Some(LoginRequired)),
            (both, true, Some(ScramSha512), false, None),
            (both, false, Some(Plain), true, None),
            (both, true, Some(Plain), false, Some(Cleartext)),
            (both, true, Some(OAuthBearer), false, Some(Cleartext)),
            (both, true, Some(OAuthBearer), true, Some(MechanismNotOffered)),
        ] {
            let mut hello = hello();
            hello.offer_login(offered, is_required);
            let checked = check_offer("broker:9092", &hello, mechanism, is_private);
            let problem = checked.err().and_then(|error| error.security_problem());
            assert_eq!(problem, expected, "{offered:?} {is_required} {mechanism:?} {is_private}");
        }
    }
}
