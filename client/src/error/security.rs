//! The reasons why client and broker do not agree on TLS or a login.

/// The kind of a [`CallError::Security`](crate::CallError::Security). Retrying does not help: the
/// settings of the client or the broker have to change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SecurityProblem {
    /// The broker requires TLS, and the client does not use it.
    TlsRequired,
    /// The client uses TLS, and the broker does not offer it.
    TlsNotOffered,
    /// The client does not trust the CA that signed the broker's certificate.
    UnknownCa,
    /// The broker's certificate is for other names than the one in its address.
    WrongName,
    /// The broker's certificate has expired, or is not valid yet.
    CertificateExpired,
    /// The broker requires a client certificate, or has refused this client's.
    ClientCertificate,
    /// TLS failed for another reason.
    Tls,
    /// The broker requires a login, and the client has neither password nor token.
    LoginRequired,
    /// The client has a password or token, and the broker offers no login.
    LoginNotOffered,
    /// The broker offers other mechanisms than the client's.
    MechanismNotOffered,
    /// The broker refused the user name or password.
    PasswordRefused,
    /// The broker refused the token.
    TokenRefused,
    /// The broker broke the rules of the mechanism, or did not prove that it knows the user's
    /// credential.
    BrokerNotVerified,
    /// A password or token would cross the network without encryption, and was not sent.
    Cleartext,
}

impl SecurityProblem {
    /// All problems of this release.
    pub const ALL: &[Self] = &[
        Self::TlsRequired,
        Self::TlsNotOffered,
        Self::UnknownCa,
        Self::WrongName,
        Self::CertificateExpired,
        Self::ClientCertificate,
        Self::Tls,
        Self::LoginRequired,
        Self::LoginNotOffered,
        Self::MechanismNotOffered,
        Self::PasswordRefused,
        Self::TokenRefused,
        Self::BrokerNotVerified,
        Self::Cleartext,
    ];

    /// The way out. Messages end with it, after a semicolon; a program with options of its own may
    /// replace it there.
    pub const fn remedy(self) -> &'static str {
        match self {
            Self::TlsRequired => "turn TLS on with `ClientBuilder::tls`",
            Self::TlsNotOffered => {
                "leave out `ClientBuilder::tls`, or give the broker a certificate with `tls.cert_file`"
            }
            Self::UnknownCa => "name the certificate of the cluster's CA with `Tls::ca_file`",
            Self::WrongName => {
                "connect to a name in the certificate, or issue one for this name with `thalweg security cert`"
            }
            Self::CertificateExpired => {
                "check this machine's clock, or renew the broker's certificate with `thalweg security cert`"
            }
            Self::ClientCertificate => {
                "name a certificate that the broker's `tls.client_ca_file` accepts with `Tls::cert_file` and `Tls::key_file`"
            }
            Self::Tls => {
                "check the broker's certificate, and what its log says about this connection"
            }
            Self::LoginRequired => "log in with `ClientBuilder::password` or `token_provider`",
            Self::LoginNotOffered => {
                "leave out the password or token, or set the broker's `access.mode` to report or enforce and check its listener's `logins`"
            }
            Self::MechanismNotOffered => {
                "choose another mechanism with `ClientBuilder::mechanism`; tokens need the broker's `oidc.issuer`"
            }
            Self::PasswordRefused => {
                "check `ClientBuilder::password`, and `mechanism` if Kafka's tools created the user; `thalweg user password` sets a new password"
            }
            Self::TokenRefused => {
                "check that the token has not expired, and fits the broker's `oidc.issuer` and `oidc.audience`"
            }
            Self::BrokerNotVerified => {
                "check that this address belongs to a broker of your cluster"
            }
            Self::Cleartext => {
                "use `ClientBuilder::tls`, or `allow_cleartext` on a network that you trust"
            }
        }
    }
}
