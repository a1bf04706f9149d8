//! The options for TLS.

use std::path::PathBuf;

/// The options for TLS; see [`ClientBuilder::tls`](crate::ClientBuilder::tls).
///
/// Files may be PEM, DER or PKCS#12. The client reads them when it is built, and again after TLS
/// has failed, so that renewed certificates need no restart.
///
/// Needs the default feature `tls`. PKCS#12 files and encrypted keys need `key-stores`, too.
#[derive(Clone, Debug, Default)]
#[must_use = "`ClientBuilder::tls` applies the options"]
#[expect(clippy::struct_field_names, reason = "the names of the broker's settings")]
pub struct Tls {
    pub(super) ca_file: Option<PathBuf>,
    pub(super) cert_file: Option<PathBuf>,
    pub(super) key_file: Option<PathBuf>,
    pub(super) key_password_file: Option<PathBuf>,
}

impl Tls {
    /// TLS that trusts the system's CAs, without a client certificate.
    pub fn new() -> Self {
        Self::default()
    }

    /// Trusts the CAs in this file instead of the system's.
    pub fn ca_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.ca_file = Some(path.into());
        self
    }

    /// The client's certificate with its chain (mTLS). The file may hold the key, too.
    pub fn cert_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.cert_file = Some(path.into());
        self
    }

    /// The private key of [the client's certificate](Self::cert_file).
    pub fn key_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.key_file = Some(path.into());
        self
    }

    /// A file with the password of an encrypted key or of PKCS#12 files.
    pub fn key_password_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.key_password_file = Some(path.into());
        self
    }
}
