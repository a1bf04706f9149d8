//! Verifies the certificates of the other side.
//!
//! A *pinned certificate* is self-signed and no CA, so it vouches only for itself. Certificates are
//! *listed* only for connections to other products, where any certificate of the trust files may be
//! the server's own, as in Java.
//!
//! `rustls` checks every chain. The verifiers here only choose the trusted certificates for it: the
//! pinned certificates if the leaf is among them, and the CAs otherwise (see [`Trust`]). A server's
//! certificate that is itself listed needs no chain.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};
use x509_parser::parse_x509_crl;

use crate::certificate::Certificate;
use crate::contents::Contents;
use crate::date::Date;
use crate::file_error::{FileError, Problem};
use crate::handshake_error::HandshakeError;
use crate::key_file::KeyFile;
use crate::provider::PROVIDER;
use crate::trust::Trust;

/// The most certificates that a client may send with its own. `rustls` keeps all of them, also
/// thousands of empty certificates, and before the client has proved that it has the key.
const INTERMEDIATES_MAX: usize = 16;

/// Verifies the certificates of clients.
#[derive(Clone, Debug)]
pub struct ClientVerifier {
    trust: Trust,
    by_authorities: Option<Arc<dyn ClientCertVerifier>>,
    by_pinned: Option<Arc<dyn ClientCertVerifier>>,
    /// A client with several certificates chooses by these names.
    issuers: Arc<[DistinguishedName]>,
}

impl ClientVerifier {
    /// With `crls`, every CA of a client's chain needs a revocation list in that file. A list stays
    /// in force after the date of its next update.
    pub fn new(trust: &Trust, crls: Option<&KeyFile>) -> Result<Self, FileError> {
        let build = |roots: &Arc<RootCertStore>, lists: Vec<_>| {
            let builder =
                WebPkiClientVerifier::builder_with_provider(Arc::clone(roots), PROVIDER.clone());
            match builder.with_crls(lists).build() {
                Ok(verifier) => Ok(Some(verifier)),
                Err(VerifierBuilderError::NoRootAnchors) => Ok(None),
                Err(error) => {
                    Err(Problem::UnsupportedCrl(error.to_string())
                        .of(crls.map_or("", KeyFile::name)))
                }
            }
        };
        let lists = crls.map(revocation_lists).transpose()?.unwrap_or_default();
        Ok(Self {
            trust: trust.clone(),
            by_authorities: build(&trust.authorities, lists)?,
            by_pinned: build(&trust.pinned, Vec::new())?,
            issuers: [trust.authorities.subjects(), trust.pinned.subjects()].concat().into(),
        })
    }

    /// Verifies a chain, leaf first, outside a handshake: again after a reload, or as time passes.
    pub fn verify(
        &self,
        chain: &[CertificateDer<'_>],
        now: SystemTime,
    ) -> Result<(), HandshakeError> {
        let (leaf, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        self.verify_at(leaf, intermediates, UnixTime::since_unix_epoch(Date(now).since_1970()))?;
        Ok(())
    }

    fn verify_at(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if intermediates.len() > INTERMEDIATES_MAX {
            return Err(Error::General(format!(
                "the client sent more than {INTERMEDIATES_MAX} certificates with its own; it must send only its chain"
            )));
        }
        let verifier = if self.trust.pins(leaf) { &self.by_pinned } else { &self.by_authorities };
        let verifier = verifier.as_ref().ok_or(CertificateError::UnknownIssuer)?;
        verifier.verify_client_cert(leaf, intermediates, now)
    }
}

/// The newest list comes first, because `rustls` reads only the first list of each CA.
fn revocation_lists(
    file: &KeyFile,
) -> Result<Vec<CertificateRevocationListDer<'static>>, FileError> {
    let mut contents = Contents::parse(file, None)?;
    if contents.crls.is_empty() {
        return Err(contents.missing("revocation list").of(file.name()));
    }
    contents.crls.sort_by_cached_key(|der| {
        let list = parse_x509_crl(der).ok().map(|(_, list)| list);
        Reverse(list.map(|list| (list.last_update().timestamp(), list.crl_number().cloned())))
    });
    Ok(contents.crls.into_iter().map(Into::into).collect())
}

fn algorithms() -> &'static WebPkiSupportedAlgorithms {
    &PROVIDER.signature_verification_algorithms
}

/// The methods that both traits of `rustls` have.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, certificate, signature, algorithms())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, certificate, signature, algorithms())
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            algorithms().supported_schemes()
        }
    };
}

/// A server's request for the client's certificate.
#[derive(Debug)]
pub(crate) struct CertificateRequest {
    pub(crate) verifier: ClientVerifier,
    pub(crate) is_required: bool,
}

impl ClientCertVerifier for CertificateRequest {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.verifier.issuers
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.verifier.verify_at(leaf, intermediates, now)
    }

    verify_signatures!();
}

/// Verifies the chain of a server, leaf first, as a client with `trust` would. Ignores its names.
pub fn verify_server_chain(
    trust: &Trust,
    chain: &[CertificateDer<'_>],
    now: SystemTime,
) -> Result<(), HandshakeError> {
    let (leaf, intermediates) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
    let now = UnixTime::since_unix_epoch(Date(now).since_1970());
    verify_issuers(trust, leaf, intermediates, now)?;
    Ok(())
}

fn verify_issuers<'a>(
    trust: &Trust,
    leaf: &'a CertificateDer<'a>,
    intermediates: &[CertificateDer<'_>],
    now: UnixTime,
) -> Result<ParsedCertificate<'a>, Error> {
    let roots = if trust.pins(leaf) { &trust.pinned } else { &trust.authorities };
    let leaf = ParsedCertificate::try_from(leaf)?;
    verify_server_cert_signed_by_trust_anchor(&leaf, roots, intermediates, now, algorithms().all)?;
    Ok(leaf)
}

fn check_dates(certificate: &Certificate, now: UnixTime) -> Result<(), CertificateError> {
    if now.as_secs() > Date(certificate.expires()).since_1970().as_secs() {
        Err(CertificateError::Expired)
    } else if now.as_secs() < Date(certificate.starts()).since_1970().as_secs() {
        Err(CertificateError::NotValidYet)
    } else {
        Ok(())
    }
}

#[derive(Debug)]
pub(crate) struct ServerVerifier {
    pub(crate) trust: Trust,
    pub(crate) verifies_name: bool,
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let listed = self.trust.listed(leaf);
        let leaf = match listed {
            Some(listed) => {
                check_dates(listed, now)?;
                ParsedCertificate::try_from(leaf)?
            }
            None => verify_issuers(&self.trust, leaf, intermediates, now)?,
        };
        let has_only_this_name = |listed: &Certificate| {
            let is_same = |common: &str| common.eq_ignore_ascii_case(&name.to_str());
            listed.names().is_empty() && listed.common_name().is_some_and(is_same)
        };
        if self.verifies_name && !listed.is_some_and(has_only_this_name) {
            verify_server_name(&leaf, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    verify_signatures!();
}
