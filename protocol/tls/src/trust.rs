//! The certificates that one side trusts.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use crate::certificate::Certificate;
use crate::contents::Contents;
use crate::file_error::{FileError, Problem};
use crate::key_file::KeyFile;

/// The CAs, and the self-signed certificates, that are accepted from the other side.
///
/// `rustls` lets every trusted certificate issue certificates. But a trust store often lists the
/// self-signed certificates of clients, and a client must not be able to issue itself another name.
/// So a certificate that is not a CA is pinned: it vouches only for itself.
#[derive(Clone)]
pub struct Trust {
    pub(crate) authorities: Arc<RootCertStore>,
    pub(crate) pinned: Arc<RootCertStore>,
    pinned_certificates: Arc<[Certificate]>,
    /// Empty for the system's CAs, which are all roots.
    authority_certificates: Arc<[Certificate]>,
    /// The certificates that a server may show as its own, whoever has issued them.
    listed: Arc<[Certificate]>,
    expires: Option<SystemTime>,
}

impl Trust {
    /// Reads the files, and blocks meanwhile. See [`Self::parse`].
    pub fn read(ca_file: &Path, password_file: Option<&Path>) -> Result<Self, FileError> {
        Self::parse(&KeyFile::read(ca_file)?, KeyFile::read_password(password_file)?.as_deref())
    }

    /// Takes PEM, DER, PKCS#7, JKS or PKCS#12, which may need the password.
    pub fn parse(file: &KeyFile, password: Option<&str>) -> Result<Self, FileError> {
        Self::of(certificates(file, password)?, Vec::new(), file.name())
    }

    /// Like [`Self::parse`], for several files. As in Java, a server may also show any certificate
    /// of the files as its own, even one that is marked as a CA. `name` stands for the files in
    /// errors.
    pub fn parse_for_other_products(
        files: &[KeyFile],
        password: Option<&str>,
        name: &str,
    ) -> Result<Self, FileError> {
        let mut all = Vec::new();
        for file in files {
            all.extend(certificates(file, password)?);
        }
        Self::of(all.clone(), all, name)
    }

    fn of(all: Vec<Certificate>, listed: Vec<Certificate>, name: &str) -> Result<Self, FileError> {
        let (authorities, mut pinned): (Vec<_>, Vec<_>) =
            all.into_iter().partition(Certificate::is_authority);
        pinned.retain(Certificate::is_self_issued);
        let expires =
            authorities.iter().chain(&pinned).chain(&listed).map(Certificate::expires).max();
        if expires.is_none() {
            return Err(Problem::NoAuthority.of(name));
        }
        let store = |certificates: &[Certificate]| {
            let mut store = RootCertStore::empty();
            let added = certificates.iter().try_for_each(|root| store.add(root.der().clone()));
            let damaged = |_| Problem::Damaged("a certificate").of(name);
            added.map(|()| Arc::new(store)).map_err(damaged)
        };
        Ok(Self {
            authorities: store(&authorities)?,
            pinned: store(&pinned)?,
            pinned_certificates: pinned.into(),
            authority_certificates: authorities.into(),
            listed: listed.into(),
            expires,
        })
    }

    /// Reads the CAs of the operating system, or those of `SSL_CERT_FILE`, and blocks meanwhile.
    pub fn system() -> Result<Self, FileError> {
        let found = rustls_native_certs::load_native_certs();
        let mut authorities = RootCertStore::empty();
        authorities.add_parsable_certificates(found.certs);
        if authorities.is_empty() {
            let reason = found.errors.first().map_or("there are none".into(), ToString::to_string);
            let reason = format!("{reason}; install them, or name a file with the CA");
            return Err(Problem::Unreadable(reason).of("the system's CAs"));
        }
        Ok(Self {
            authorities: Arc::new(authorities),
            pinned: Arc::new(RootCertStore::empty()),
            pinned_certificates: Arc::new([]),
            authority_certificates: Arc::new([]),
            listed: Arc::new([]),
            expires: None,
        })
    }

    /// The time at which the last certificate of the file expires. `None` for the system's CAs.
    pub fn expires(&self) -> Option<SystemTime> {
        self.expires
    }

    /// Whether the CA with this subject is listed, but not as a root.
    pub fn has_intermediate(&self, subject: &str) -> bool {
        let named = || self.authority_certificates.iter().filter(|it| it.subject() == subject);
        named().next().is_some() && !named().any(Certificate::is_self_issued)
    }

    pub(crate) fn listed(&self, leaf: &CertificateDer<'_>) -> Option<&Certificate> {
        self.listed.iter().find(|listed| listed.der()[..] == leaf[..])
    }

    pub(crate) fn pins(&self, leaf: &CertificateDer<'_>) -> bool {
        self.pinned_certificates.iter().any(|pinned| pinned.der()[..] == leaf[..])
    }
}

fn certificates(file: &KeyFile, password: Option<&str>) -> Result<Vec<Certificate>, FileError> {
    let contents = Contents::parse(file, password)?;
    if contents.certificates.is_empty() {
        return Err(contents.missing("certificate").of(file.name()));
    }
    Ok(contents.certificates)
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trust")
            .field("authorities", &self.authorities.len())
            .field("pinned", &self.pinned_certificates)
            .finish_non_exhaustive()
    }
}
