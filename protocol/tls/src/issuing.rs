//! Creates CAs, and issues certificates and revocation lists.
//!
//! Keys are ECDSA with P-256, which every client supports and which signs a handshake much faster
//! than RSA. Certificates have all the extensions that OpenSSL's strict mode demands.

use std::fmt;
use std::net::IpAddr;
use std::ops::Range;
use std::time::SystemTime;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, DistinguishedName,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose,
    RevokedCertParams, SanType, SerialNumber,
};
use rustls::pki_types::DnsName;
use x509_parser::time::ASN1Time;

use crate::certificate::Certificate;
use crate::contents::Contents;
use crate::date::Date;
use crate::file_error::{FileError, Problem};
use crate::identity::Identity;
use crate::key_file::KeyFile;
use crate::private_key::PrivateKey;
use crate::trust::Trust;

/// The bound of RFC 5280.
const COMMON_NAME_CHARS_MAX: usize = 64;

/// The years 2020 to 2119, for tests that need no clock.
pub fn always() -> Range<SystemTime> {
    Date::from_unix(1_577_836_800).0..Date::from_unix(4_733_510_400).0
}

/// A certificate cannot be issued.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum IssueError {
    #[error("{0:?} is neither a DNS name nor an IP address; give a host without a port")]
    InvalidHost(String),
    #[error("a broker's certificate needs at least one host")]
    NoHost,
    #[error("{0:?} does not fit into a certificate, whose name has 1 to 64 characters")]
    InvalidName(String),
    #[error("a certificate must end after it begins, and before the year 10000")]
    InvalidDates,
    #[error("cannot issue a certificate: {0}")]
    Failed(#[from] rcgen::Error),
}

/// A certificate and its private key, both in PEM. The key is unencrypted PKCS#8.
#[derive(Clone)]
pub struct Pem {
    pub certificate: String,
    pub key: String,
}

impl Pem {
    pub fn identity(&self) -> Result<Identity, FileError> {
        let key = KeyFile::new("the issued key", self.key.as_str());
        Identity::parse(&self.certificate_file(), Some(&key), None)
    }

    fn certificate_file(&self) -> KeyFile {
        KeyFile::new("the issued certificate", self.certificate.as_str())
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pem").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

/// A CA with its key.
#[derive(Debug)]
pub struct Authority {
    pem: Pem,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates a root CA that can issue only leaves.
    pub fn new(name: &str, valid: Range<SystemTime>) -> Result<Self, IssueError> {
        let key = KeyPair::generate()?;
        let mut params = params(name, &valid)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // Some clients try only the first CA of a name, so no two CAs may have the same name.
        let id = params
            .key_identifier(&key)
            .iter()
            .take(8)
            .fold(0, |id, byte| id << 8 | u64::from(*byte));
        params.distinguished_name.push(DnType::OrganizationalUnitName, format!("{id:016x}"));
        let pem = Pem { certificate: params.self_signed(&key)?.pem(), key: key.serialize_pem() };
        Ok(Self { pem, issuer: Issuer::new(params, key) })
    }

    /// Takes a CA whose key is unencrypted PKCS#8. The file of the certificate may list other CAs.
    pub fn parse(certificate: &KeyFile, key: &KeyFile) -> Result<Self, FileError> {
        let in_key_file = |problem: Problem| problem.of(key.name());
        let der = Contents::parse(key, None)?.keys(None).map_err(in_key_file)?.swap_remove(0);
        let private = PrivateKey::new(&der);
        let own = Contents::parse(certificate, None)?
            .certificates
            .into_iter()
            .find(|own| private.for_certificate(own).is_some())
            .ok_or_else(|| {
                in_key_file(Problem::WrongKey { certificates: certificate.name().into() })
            })?;
        if !own.is_authority() {
            return Err(Problem::NoAuthority.of(certificate.name()));
        }
        let wanted = "private key in PKCS#8 (`BEGIN PRIVATE KEY`), as `openssl pkey` writes it";
        let key = KeyPair::try_from(der)
            .map_err(|_| in_key_file(Problem::Missing { wanted, found: Vec::new() }))?;
        let pem = Pem { certificate: crate::pem::certificate(own.der()), key: key.serialize_pem() };
        let issuer = Issuer::from_ca_cert_der(own.der(), key)
            .map_err(|_| Problem::Damaged("the CA's certificate").of(certificate.name()))?;
        Ok(Self { pem, issuer })
    }

    pub fn pem(&self) -> &Pem {
        &self.pem
    }

    /// Trusts only this CA.
    pub fn trust(&self) -> Trust {
        Trust::parse(&self.pem.certificate_file(), None).expect("the certificate is that of a CA")
    }

    /// The certificate also serves as a client certificate, for connections to other brokers.
    pub fn issue_broker(
        &self,
        hosts: &[&str],
        valid: Range<SystemTime>,
    ) -> Result<Pem, IssueError> {
        let name = format!("broker {}", hosts.first().ok_or(IssueError::NoHost)?);
        let name: String = name.chars().take(COMMON_NAME_CHARS_MAX).collect();
        let mut params = params(&name, &valid)?;
        for host in hosts {
            let name =
                alternative_name(host).ok_or_else(|| IssueError::InvalidHost((*host).into()))?;
            if !params.subject_alt_names.contains(&name) {
                params.subject_alt_names.push(name);
            }
        }
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        self.issue(params)
    }

    /// The user's name is the common name.
    pub fn issue_client(&self, user: &str, valid: Range<SystemTime>) -> Result<Pem, IssueError> {
        self.issue(params(user, &valid)?)
    }

    /// A revocation list in PEM, which has exactly these certificates.
    pub fn revoke(
        &self,
        certificates: &[&Certificate],
        valid: Range<SystemTime>,
    ) -> Result<String, IssueError> {
        let (start, end) = dates(&valid)?;
        let entry = |certificate: &&Certificate| RevokedCertParams {
            serial_number: SerialNumber::from_slice(certificate.parsed().raw_serial()),
            revocation_time: start.to_datetime(),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: start.to_datetime(),
            next_update: end.to_datetime(),
            crl_number: Date(valid.start).since_1970().as_secs().into(),
            issuing_distribution_point: None,
            revoked_certs: certificates.iter().map(entry).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        Ok(list.signed_by(&self.issuer)?.pem()?)
    }

    /// The serial number is a hash of the new key, and thus unique.
    fn issue(&self, mut params: CertificateParams) -> Result<Pem, IssueError> {
        params.is_ca = IsCa::ExplicitNoCa;
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages.push(ExtendedKeyUsagePurpose::ClientAuth);
        let key = KeyPair::generate()?;
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(Pem { certificate, key: key.serialize_pem() })
    }
}

fn params(common_name: &str, valid: &Range<SystemTime>) -> Result<CertificateParams, IssueError> {
    if !(1..=COMMON_NAME_CHARS_MAX).contains(&common_name.chars().count()) {
        return Err(IssueError::InvalidName(common_name.to_owned()));
    }
    let (start, end) = dates(valid)?;
    let mut params = CertificateParams::default();
    params.not_before = start.to_datetime();
    params.not_after = end.to_datetime();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}

fn dates(valid: &Range<SystemTime>) -> Result<(ASN1Time, ASN1Time), IssueError> {
    let dates = Date(valid.start).for_certificate().zip(Date(valid.end).for_certificate());
    dates.filter(|(start, end)| start < end).ok_or(IssueError::InvalidDates)
}

fn alternative_name(host: &str) -> Option<SanType> {
    let unbracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    if let Ok(address) = unbracketed.unwrap_or(host).parse::<IpAddr>() {
        return Some(SanType::IpAddress(address));
    }
    let name = host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase();
    let is_valid = DnsName::try_from(name.strip_prefix("*.").unwrap_or(&name)).is_ok();
    name.try_into().ok().filter(|_| is_valid).map(SanType::DnsName)
}
