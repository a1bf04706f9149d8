//! The reasons why a key file cannot be used, each with its remedy.

use std::fmt;

use thalweg_protocol::text::shell_word;

use crate::date::Date;

/// A key file cannot be used. The message never contains a key or a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct FileError {
    /// The path of the file.
    pub file: String,
    pub problem: Problem,
}

/// The cause of a [`FileError`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Problem {
    /// Has the operating system's reason.
    Unreadable(String),
    TooLarge,
    Empty,
    UnknownFormat,
    /// Names the damaged part.
    Damaged(&'static str),
    /// A key in Java's own format JKS, or anything in its format JCEKS.
    JavaKeyStore,
    PasswordNeeded,
    WrongPassword,
    /// A wrong password that begins or ends with white space, which is the likely mistake.
    WrongPasswordWithSpace,
    /// A password file is not one line of text.
    NotOneLine,
    UnsupportedKeyEncryption,
    UnsupportedKeyStore,
    /// A PKCS#12 file or an encrypted key, in a client without the feature `key-stores`.
    NoKeyStores,
    /// Names the kind of the key.
    UnsupportedKey(String),
    /// The file lacks `wanted`, and has the things in `found` instead.
    Missing {
        wanted: &'static str,
        found: Vec<String>,
    },
    /// The key belongs to no certificate of the named file.
    WrongKey {
        certificates: String,
    },
    /// Has the subjects of the certificates whose keys are in the file.
    SeveralKeys(Vec<String>),
    Version1,
    AuthorityAsLeaf,
    NoAlternativeName,
    NotForServers,
    NoAuthority,
    Expired {
        subject: String,
        since: Date,
    },
    NotYetValid {
        subject: String,
        until: Date,
    },
    /// Has the reason.
    UnsupportedCrl(String),
    /// Clients that accept the certificate in use would refuse this certificate. Has the reasons.
    Worse(Vec<String>),
}

impl FileError {
    /// Whether the caller should add the name of its setting for the password.
    pub fn is_about_password(&self) -> bool {
        matches!(
            self.problem,
            Problem::PasswordNeeded | Problem::WrongPassword | Problem::WrongPasswordWithSpace
        )
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot use {}: {}", self.file, self.problem.explain(&self.file))
    }
}

impl Problem {
    pub(crate) fn of(self, file: &str) -> FileError {
        FileError { file: file.to_owned(), problem: self }
    }

    #[expect(clippy::too_many_lines, reason = "a flat table")]
    fn explain(&self, file: &str) -> String {
        let source = shell_word(file);
        let converted = shell_word(&format!("{file}.p12"));
        match self {
            Self::Unreadable(reason) => reason.clone(),
            Self::TooLarge => "it is too large for a key file; check the path".into(),
            Self::Empty => "it is empty".into(),
            Self::UnknownFormat => {
                "it is neither PEM (with a line `-----BEGIN ...-----`) nor DER nor PKCS#12".into()
            }
            Self::Damaged(part) => format!("{part} in it is damaged or incomplete; copy it again"),
            Self::JavaKeyStore => format!(
                "it is a key store in Java's own format (JKS); convert it with `keytool \
                 -importkeystore -srckeystore {source} -destkeystore {converted} -deststoretype PKCS12`"
            ),
            Self::PasswordNeeded => "it is encrypted, and no password is given".into(),
            Self::WrongPassword => "the password is wrong, or the file is damaged".into(),
            Self::WrongPasswordWithSpace => {
                "the password is wrong; it begins or ends with white space, which counts as part of it".into()
            }
            Self::NotOneLine => "expected one line of text, in UTF-8, or in UTF-16 with a byte-order mark".into(),
            Self::UnsupportedKeyEncryption => format!(
                "the cipher that protects its key is not supported; encrypt the key anew with \
                 `openssl pkey -provider default -provider legacy -in {source} -aes256 -out key.pem`"
            ),
            Self::UnsupportedKeyStore => format!(
                "this PKCS#12 file is damaged, or its cipher or encoding is not supported; convert \
                 it with `openssl pkcs12 -legacy -in {source} -nodes -out converted.pem`"
            ),
            Self::NoKeyStores => "PKCS#12 files and encrypted keys need the feature `key-stores` \
                                  of thalweg-client"
                .into(),
            Self::UnsupportedKey(kind) => format!(
                "{kind} is not supported; use RSA with 2048, 3072 or 4096 bits, ECDSA with P-256 \
                 or P-384, or Ed25519"
            ),
            Self::Missing { wanted, found } if found.is_empty() => format!("it has no {wanted}"),
            Self::Missing { wanted, found } => {
                format!("it has no {wanted}, only: {}", found.join(", "))
            }
            Self::WrongKey { certificates } => format!(
                "its private key belongs to no certificate in {certificates}; use the key for \
                 which the certificate was issued"
            ),
            Self::SeveralKeys(subjects) => format!(
                "it has the keys of several certificates ({}); keep only one key",
                subjects.join("; ").escape_debug()
            ),
            Self::Version1 => format!(
                "its certificate has X.509 version 1, which has no extensions; issue it again \
                 with alternative names, {WITH_NAMES}"
            ),
            Self::AuthorityAsLeaf => {
                "its certificate is that of a CA (CA:TRUE); use a certificate that the CA has \
                 issued, or give `openssl req -x509` the option `-addext basicConstraints=CA:FALSE`"
                    .into()
            }
            Self::NoAlternativeName => format!(
                "its certificate has no subject alternative name, and clients ignore the common \
                 name; issue it again with the broker's names, {WITH_NAMES}"
            ),
            Self::NotForServers => "the extended key usage of its certificate lacks serverAuth; \
                                    use a certificate that was issued for a server"
                .into(),
            Self::NoAuthority => "it has neither the certificate of a CA (CA:TRUE) nor a \
                                  self-signed certificate; use the certificate of the issuer"
                .into(),
            Self::Expired { subject, since } => format!(
                "the certificate of {} expired at {since}; renew it",
                subject.escape_debug()
            ),
            Self::NotYetValid { subject, until } => format!(
                "the certificate of {} is not valid before {until}; check this machine's clock",
                subject.escape_debug()
            ),
            Self::UnsupportedCrl(reason) => format!(
                "its revocation list is not supported ({reason}); use a complete list of version \
                 2, which `openssl ca -gencrl` writes if its configuration sets `crlnumber`"
            ),
            Self::Worse(reasons) => format!(
                "the change would lock clients out: {}. If the change is intended, a restart applies it",
                reasons.join("; ")
            ),
        }
    }
}

const WITH_NAMES: &str = "as with `-ext SAN=dns:HOST` of keytool, or with `-extfile` of `openssl \
                          x509` and a file with the line `subjectAltName=DNS:HOST`";
