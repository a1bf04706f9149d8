//! A private key with its chain of certificates.

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::pki_types::CertificateDer;
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use x509_parser::extensions::ParsedExtension;
use x509_parser::x509::X509Version;

use crate::certificate::Certificate;
use crate::contents::Contents;
use crate::date::Date;
use crate::file_error::{FileError, Problem};
use crate::key_file::KeyFile;
use crate::private_key::{PrivateKey, unsupported_kind};

/// The key and the certificates with which a broker or a client proves its name.
#[derive(Clone)]
pub struct Identity {
    /// The name of the file with the certificates.
    file: String,
    /// Never empty. The leaf is first, and each certificate is followed by its issuer.
    chain: Vec<Certificate>,
    key: Arc<CertifiedKey>,
}

impl Identity {
    /// Reads the files, and blocks meanwhile. See [`Self::parse`].
    pub fn read(
        cert_file: &Path,
        key_file: Option<&Path>,
        password_file: Option<&Path>,
    ) -> Result<Self, FileError> {
        let certificates = KeyFile::read(cert_file)?;
        let key = key_file.map(KeyFile::read).transpose()?;
        Self::parse(&certificates, key.as_ref(), KeyFile::read_password(password_file)?.as_deref())
    }

    /// Takes PEM, DER or PKCS#12. Without `key`, the key is in the file of the certificates.
    ///
    /// The order of the certificates does not matter: the key identifies the leaf. Dates are left
    /// to [`Self::check_dates`].
    pub fn parse(
        certificates: &KeyFile,
        key: Option<&KeyFile>,
        password: Option<&str>,
    ) -> Result<Self, FileError> {
        let identity = Self::parse_unchecked(certificates, key, password)?;
        let leaf = identity.certificate();
        if leaf.parsed().version() != X509Version::V3 {
            return Err(Problem::Version1.of(&identity.file));
        }
        if leaf.is_authority() {
            return Err(Problem::AuthorityAsLeaf.of(&identity.file));
        }
        Ok(identity)
    }

    /// Like [`Self::parse`], but also takes the certificates that only other products accept: those
    /// of version 1, and those that are marked as CAs.
    pub fn parse_unchecked(
        certificates: &KeyFile,
        key: Option<&KeyFile>,
        password: Option<&str>,
    ) -> Result<Self, FileError> {
        let file = certificates.name();
        let contents = Contents::parse(certificates, password)?;
        if contents.certificates.is_empty() {
            return Err(contents.missing("certificate").of(file));
        }
        let separate = key.map(|key| Contents::parse(key, password)).transpose()?;
        let in_key_file = |problem: Problem| problem.of(key.map_or(file, KeyFile::name));
        let keys = separate.as_ref().unwrap_or(&contents).keys(password).map_err(in_key_file)?;
        let keys: Vec<_> = keys.iter().map(|der| PrivateKey::new(der)).collect();
        let (leaf, key) = find_leaf(&contents.certificates, &keys, file).map_err(in_key_file)?;
        let chain = chain_of(leaf, &contents.certificates);
        let sent = chain.iter().map(|certificate| certificate.der().clone()).collect();
        Ok(Self { file: file.to_owned(), chain, key: Arc::new(CertifiedKey::new(sent, key)) })
    }

    /// The certificate of the key.
    pub fn certificate(&self) -> &Certificate {
        &self.chain[0]
    }

    /// The certificates that the other side gets: the leaf first, and no root.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.key.cert
    }

    /// The time at which the first certificate of the chain expires.
    pub fn expires(&self) -> SystemTime {
        self.chain.iter().map(Certificate::expires).fold(self.certificate().expires(), Ord::min)
    }

    /// Fails if a certificate of the chain has expired or is not yet valid.
    pub fn check_dates(&self, now: SystemTime) -> Result<(), FileError> {
        for certificate in &self.chain {
            let subject = certificate.subject().to_owned();
            let since = Date(certificate.expires());
            let until = Date(certificate.starts());
            if now > since.0 {
                return Err(Problem::Expired { subject, since }.of(&self.file));
            }
            if now < until.0 {
                return Err(Problem::NotYetValid { subject, until }.of(&self.file));
            }
        }
        Ok(())
    }

    /// The subject of the CA that has issued the last certificate of the chain. The other side
    /// needs its own copy of that CA.
    pub fn last_issuer(&self) -> &str {
        self.chain.last().unwrap_or(self.certificate()).issuer()
    }

    /// The certificates of the chain behind the leaf.
    pub fn intermediates(&self) -> &[Certificate] {
        &self.chain[1..]
    }

    /// Ends the chain before its first CA that is not valid at `now`. Bundles often keep the
    /// cross-certificate of their root after it has expired.
    #[must_use]
    pub fn without_outdated_issuers(&self, now: SystemTime) -> Self {
        let is_valid = |issuer: &&Certificate| (issuer.starts()..=issuer.expires()).contains(&now);
        let length = 1 + self.intermediates().iter().take_while(is_valid).count();
        let key = CertifiedKey::new(self.chain()[..length].to_vec(), Arc::clone(&self.key.key));
        Self { file: self.file.clone(), chain: self.chain[..length].to_vec(), key: Arc::new(key) }
    }

    /// Fails if every client would refuse a server with this certificate.
    pub fn check_for_server(&self) -> Result<(), FileError> {
        let parsed = self.certificate().parsed();
        let usage = parsed.extended_key_usage().ok().flatten();
        if usage.is_some_and(|usage| !usage.value.server_auth) {
            return Err(Problem::NotForServers.of(&self.file));
        }
        if self.certificate().names().is_empty() {
            return Err(Problem::NoAlternativeName.of(&self.file));
        }
        Ok(())
    }

    pub(crate) fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.key).into())
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("chain", &self.chain).finish_non_exhaustive()
    }
}

/// Finds the certificate that has a key. Of a certificate and its renewal, the renewal counts.
fn find_leaf<'a>(
    certificates: &'a [Certificate],
    keys: &[PrivateKey],
    file: &str,
) -> Result<(&'a Certificate, Arc<dyn SigningKey>), Problem> {
    let pair = |key: &PrivateKey| {
        let pairs = certificates.iter().filter_map(|leaf| Some((leaf, key.for_certificate(leaf)?)));
        pairs.max_by_key(|(leaf, _)| leaf.expires())
    };
    let mut pairs: Vec<_> = keys.iter().filter_map(pair).collect();
    pairs.dedup_by(|(first, _), (second, _)| first == second);
    if pairs.len() > 1 {
        let subjects = pairs.iter().map(|(leaf, _)| leaf.subject().to_owned());
        return Err(Problem::SeveralKeys(subjects.collect()));
    }
    pairs.pop().ok_or_else(|| {
        let leaf = certificates.iter().min_by_key(|certificate| certificate.is_authority());
        match leaf.and_then(unsupported_kind) {
            Some(kind) => Problem::UnsupportedKey(kind),
            None if keys.iter().any(PrivateKey::may_be_supported) => {
                Problem::WrongKey { certificates: file.to_owned() }
            }
            None => Problem::UnsupportedKey("its private key is damaged, or its kind".to_owned()),
        }
    })
}

/// Follows the issuers. The root stays out: the other side must have its own copy anyway.
fn chain_of(leaf: &Certificate, certificates: &[Certificate]) -> Vec<Certificate> {
    let mut chain = vec![leaf.clone()];
    let mut last = leaf;
    while !last.is_self_issued() {
        let issuers = certificates.iter().filter(|issuer| {
            issuer.subject() == last.issuer() && !issuer.is_self_issued() && !chain.contains(issuer)
        });
        let best = issuers.max_by_key(|issuer| (names_key_of(last, issuer), issuer.expires()));
        let Some(issuer) = best else { break };
        chain.push(issuer.clone());
        last = issuer;
    }
    chain
}

/// Tells apart the certificates of a CA that has changed its key.
fn names_key_of(certificate: &Certificate, issuer: &Certificate) -> bool {
    let certificate = certificate.parsed();
    let issuer = issuer.parsed();
    let wanted = certificate.iter_extensions().find_map(|field| match field.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
        _ => None,
    });
    issuer.iter_extensions().any(|field| match field.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(key) => wanted.is_some_and(|id| id.0 == key.0),
        _ => false,
    })
}
