//! Explains in plain words why a TLS connection failed.

use std::io;

use rustls::pki_types::UnixTime;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

use crate::date::Date;

/// A TLS connection failed. The message has the cause; the caller adds the setting that helps.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct HandshakeError {
    cause: Cause,
    text: String,
}

/// The kind of a [`HandshakeError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The other side speaks something else.
    NotTls,
    /// The connection ended, as it does with a broker of a release without TLS.
    Closed,
    /// The sides have no version or cipher in common.
    Incompatible,
    /// No trusted CA has issued the other side's certificate.
    UnknownIssuer,
    /// The server's certificate is for other hosts.
    WrongName,
    /// The other side's certificate has expired, or is not yet valid.
    Expired,
    /// The other side's certificate is revoked, or its CA has no valid revocation list.
    Revoked,
    /// The other side's certificate is unusable for another reason.
    BadCertificate,
    /// The client sent no certificate to this server.
    NoCertificate,
    /// The server demands a certificate from this client.
    CertificateRequired,
    /// The other side refused this side's certificate.
    Rejected,
    Other,
}

impl HandshakeError {
    /// The TLS error within the error of a read or a write, if there is such an error.
    ///
    /// In TLS 1.3 a client learns only at its first read that its certificate was refused.
    pub fn within(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref::<Error>().cloned().map(Self::from)
    }

    pub fn cause(&self) -> Cause {
        self.cause
    }

    /// Whether a certificate of either side is the cause. Another attempt fails in the same way.
    pub fn is_about_certificate(&self) -> bool {
        !matches!(self.cause, Cause::NotTls | Cause::Closed | Cause::Incompatible | Cause::Other)
    }

    pub(crate) fn invalid_host(host: &str) -> Self {
        let text = format!("no certificate can be valid for {host:?}: it is not a host name");
        Self { cause: Cause::WrongName, text }
    }
}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> Self {
        use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
        Self::within(&error).unwrap_or_else(|| match error.kind() {
            UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe => Self {
                cause: Cause::Closed,
                text: "the other side closed the connection during the TLS handshake".into(),
            },
            _ => Self { cause: Cause::Other, text: format!("the TLS handshake failed: {error}") },
        })
    }
}

impl From<Error> for HandshakeError {
    fn from(error: Error) -> Self {
        let (cause, text) = match error {
            Error::InvalidMessage(
                InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
            )
            | Error::AlertReceived(AlertDescription::UnexpectedMessage) => {
                (Cause::NotTls, "the other side does not speak TLS on this port".into())
            }
            Error::InvalidCertificate(error) => {
                let (cause, text) = explain_certificate(&error);
                (cause, format!("the other side's certificate {text}"))
            }
            Error::InvalidCertRevocationList(error) => (
                Cause::Revoked,
                format!("the revocation list for the other side's CA is not valid ({error:?})"),
            ),
            Error::NoCertificatesPresented => {
                (Cause::NoCertificate, "the other side sent no certificate".into())
            }
            Error::PeerIncompatible(reason) => (
                Cause::Incompatible,
                format!(
                    "the other side has no TLS version or cipher in common with this side, which \
                     needs TLS 1.2 or 1.3, ECDHE, and AES-GCM or ChaCha20 ({reason:?})"
                ),
            ),
            Error::AlertReceived(alert) => explain_alert(alert),
            Error::General(text) => (Cause::Other, text),
            error => (Cause::Other, format!("TLS failed: {error}")),
        };
        Self { cause, text }
    }
}

fn explain_certificate(error: &CertificateError) -> (Cause, String) {
    let date = |time: &UnixTime| Date::from_unix(time.as_secs());
    let bad = |text: &str| (Cause::BadCertificate, text.to_owned());
    match error {
        CertificateError::UnknownIssuer => {
            (Cause::UnknownIssuer, "is not issued by a trusted CA".into())
        }
        CertificateError::BadSignature => {
            (Cause::UnknownIssuer, "names a trusted CA, but is not signed with its key".into())
        }
        CertificateError::NotValidForNameContext { expected, presented } => {
            (Cause::WrongName, format!("is not for {}{}", expected.to_str(), only_for(presented)))
        }
        CertificateError::ExpiredContext { not_after, .. } => {
            (Cause::Expired, format!("expired at {}", date(not_after)))
        }
        CertificateError::NotValidYetContext { not_before, time } => (
            Cause::Expired,
            format!(
                "is not valid before {}, and this clock shows {}",
                date(not_before),
                date(time)
            ),
        ),
        CertificateError::Revoked => (Cause::Revoked, "is revoked".into()),
        CertificateError::UnknownRevocationStatus => {
            (Cause::Revoked, "has a CA in its chain for which there is no revocation list".into())
        }
        CertificateError::InvalidPurposeContext { required, .. } => {
            bad(&format!("lacks {required} in its extended key usage"))
        }
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            bad("is signed in a way that is not supported, such as with SHA-1 or P-521")
        }
        // The type of these errors belongs to a package that `rustls` does not export.
        error => match format!("{error:?}") {
            name if name.contains("CaUsedAsEndEntity") => bad("is that of a CA (CA:TRUE)"),
            name if name.contains("UnsupportedCertVersion") => {
                bad("has X.509 version 1; it must be issued again, with extensions")
            }
            name => bad(&format!("is not valid ({name})")),
        },
    }
}

/// Lists the first names of a certificate, which `rustls` gives as `DnsName("a")` or
/// `IpAddress(b)`.
fn only_for(presented: &[String]) -> String {
    const NAMES_MAX: usize = 8;
    let bare = |name: &String| {
        let inner = name.split_once('(').map_or(name.as_str(), |(_, inner)| inner);
        inner.trim_matches(['"', ')']).escape_debug().take(255).collect::<String>()
    };
    let names: Vec<_> = presented.iter().take(NAMES_MAX).map(bare).collect();
    match presented.len() {
        0 => ": it has no subject alternative name".into(),
        1..=NAMES_MAX => format!(", only for {}", names.join(", ")),
        count => format!(", only for {} and {} more", names.join(", "), count - NAMES_MAX),
    }
}

fn explain_alert(alert: AlertDescription) -> (Cause, String) {
    let rejected = |reason: &str| {
        (Cause::Rejected, format!("the other side refused this side's certificate{reason}"))
    };
    match alert {
        AlertDescription::CertificateRequired => {
            (Cause::CertificateRequired, "the other side demands a client certificate".into())
        }
        AlertDescription::UnknownCA => rejected(": it does not trust the CA"),
        AlertDescription::CertificateExpired => rejected(" as expired or not yet valid"),
        AlertDescription::CertificateRevoked => rejected(" as revoked"),
        AlertDescription::UnsupportedCertificate => rejected(" as not meant for this use"),
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::DecryptError => {
            rejected(": probably it does not trust the CA, or expects another host name")
        }
        AlertDescription::HandshakeFailure
        | AlertDescription::ProtocolVersion
        | AlertDescription::InsufficientSecurity => (
            Cause::Incompatible,
            format!("the other side accepts no TLS version or cipher of this side ({alert:?})"),
        ),
        AlertDescription::CloseNotify | AlertDescription::UserCanceled => {
            (Cause::Closed, "the other side gave up the TLS handshake".into())
        }
        _ => (Cause::Other, format!("the other side ended TLS with the alert {alert:?}")),
    }
}
