//! The options that fix a failure of TLS or the login.
//!
//! The client library ends such a message with a remedy in terms of its builder. The message
//! reaches the user inside many kinds of errors, some of which carry it only as text, so the remedy
//! is replaced in the finished text.

use thalweg_client::{ErrorCode, SecurityProblem};

/// The remedy for a missing login.
pub(crate) const LOG_IN: &str = "add --user NAME or --token-file FILE; a context stores them, but --broker and THALWEG_BROKER bypass contexts";

/// The text without the library's remedy, and the remedy for the command line. `None` if the text
/// has no remedy.
pub(crate) fn split(text: &str) -> Option<(String, &'static str)> {
    let problem = SecurityProblem::ALL.iter().find(|problem| text.contains(problem.remedy()))?;
    let cause = text.replace(&format!("; {}", problem.remedy()), "");
    Some((cause.replace(&format!(" ({})", ErrorCode::AuthenticationFailed), ""), option(*problem)))
}

/// The text with a remedy for a caller of the HTTP API or the console instead of the library's
/// remedy.
pub(crate) fn for_http(text: String) -> String {
    let Some(&problem) =
        SecurityProblem::ALL.iter().find(|problem| text.contains(problem.remedy()))
    else {
        return text;
    };
    let remedy = match problem {
        SecurityProblem::LoginRequired => "log in with a password or a token",
        SecurityProblem::PasswordRefused => "log in again with the current password",
        // The other problems concern the options of `thalweg console`.
        problem => option(problem),
    };
    text.replace(problem.remedy(), remedy)
}

const fn option(problem: SecurityProblem) -> &'static str {
    match problem {
        SecurityProblem::TlsRequired => {
            "add --ca-file FILE with the cluster's CA, or --tls if the system trusts it; a context stores them, but \
             --broker and THALWEG_BROKER bypass contexts"
        }
        SecurityProblem::TlsNotOffered => {
            "leave out --tls, --ca-file and --cert-file, also in the context, or give the broker a certificate with \
             `tls.cert_file`"
        }
        SecurityProblem::UnknownCa => {
            "--ca-file FILE names the certificate of the cluster's CA, such as the ca.pem of `thalweg security init`"
        }
        SecurityProblem::ClientCertificate => {
            "--cert-file and --key-file name a certificate that the broker's `tls.client_ca_file` accepts"
        }
        SecurityProblem::LoginRequired => LOG_IN,
        SecurityProblem::LoginNotOffered => {
            "leave out --user and --token-file, also in the context, or set the broker's `access.mode` to report or enforce and check its listener's `logins`"
        }
        SecurityProblem::MechanismNotOffered => {
            "choose another mechanism with --mechanism; tokens need the broker's `oidc.issuer`"
        }
        SecurityProblem::PasswordRefused => {
            "check --user and --password-file or THALWEG_PASSWORD, and --mechanism if Kafka's tools created the user; \
             `thalweg user password NAME` sets a new password, and that of admin is in the broker's \
             `access.admin_password_file`"
        }
        SecurityProblem::Cleartext => {
            "use TLS with --ca-file or --tls, or add --allow-cleartext on a network that you trust"
        }
        problem => problem.remedy(),
    }
}

#[cfg(test)]
mod tests {
    use thalweg_client::CallError;

    use super::*;

    #[test]
    fn no_remedy_of_the_library_reaches_the_user() {
        for &problem in SecurityProblem::ALL {
            let address = "a:1".to_owned();
            let reason = "the cause".to_owned();
            let error = CallError::Security { address, problem, reason };
            let text = format!("send: {error} ({})", ErrorCode::AuthenticationFailed);
            let (cause, hint) = split(&text).unwrap();
            assert_eq!(cause, "send: the cause");
            assert!(!hint.contains("::"), "{hint}");
            let over_http = crate::wording::for_http(text);
            assert!(over_http.contains("the cause") && !over_http.contains("::"), "{over_http}");
        }
    }
}
