//! One X.509 certificate.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Version;

use crate::date::Date;
use crate::distinguished_name::{common_name, rfc_2253};

/// A certificate that is well-formed, but not verified.
#[derive(Clone, PartialEq, Eq)]
pub struct Certificate(Arc<Fields>);

#[derive(PartialEq, Eq)]
struct Fields {
    der: CertificateDer<'static>,
    subject: String,
    issuer: String,
    common_name: Option<String>,
    names: Vec<String>,
    starts: SystemTime,
    expires: SystemTime,
}

impl Certificate {
    /// `None` if the bytes are not exactly one certificate.
    pub fn parse(der: &[u8]) -> Option<Self> {
        let ([], parsed) = parse_x509_certificate(der).ok()? else { return None };
        let alternatives = parsed.subject_alternative_name().ok()?;
        let names = alternatives.iter().flat_map(|extension| &extension.value.general_names);
        Some(Self(Arc::new(Fields {
            der: der.to_vec().into(),
            subject: rfc_2253(parsed.subject()),
            issuer: rfc_2253(parsed.issuer()),
            common_name: common_name(parsed.subject()),
            names: names.filter_map(host).collect(),
            starts: Date::from_certificate(parsed.validity().not_before).0,
            expires: Date::from_certificate(parsed.validity().not_after).0,
        })))
    }

    /// The distinguished name as Kafka shows it: `CN=billing,O=Example`.
    pub fn subject(&self) -> &str {
        &self.0.subject
    }

    /// `None` if the subject has no common name, or several.
    pub fn common_name(&self) -> Option<&str> {
        self.0.common_name.as_deref()
    }

    /// The DNS names and IP addresses among the subject alternative names.
    pub fn names(&self) -> &[String] {
        &self.0.names
    }

    /// Whether a client that connects to this DNS name or IP address accepts the names.
    pub fn covers(&self, host: &str) -> bool {
        match (ParsedCertificate::try_from(&self.0.der), parse_host(host)) {
            (Ok(certificate), Some(name)) => verify_server_name(&certificate, &name).is_ok(),
            _ => false,
        }
    }

    pub fn expires(&self) -> SystemTime {
        self.0.expires
    }

    pub fn der(&self) -> &CertificateDer<'static> {
        &self.0.der
    }

    pub(crate) fn starts(&self) -> SystemTime {
        self.0.starts
    }

    pub(crate) fn issuer(&self) -> &str {
        &self.0.issuer
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.0.subject == self.0.issuer
    }

    /// Version 1 cannot mark a CA. As in OpenSSL, its self-issued certificates count as CAs.
    pub(crate) fn is_authority(&self) -> bool {
        let parsed = self.parsed();
        parsed.is_ca() || parsed.version() == X509Version::V1 && self.is_self_issued()
    }

    /// The fields that are needed only while files are read.
    pub(crate) fn parsed(&self) -> X509Certificate<'_> {
        parse_x509_certificate(&self.0.der).expect("the same bytes were parsed before").1
    }
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Certificate").field(&self.0.subject).finish()
    }
}

/// Accepts an IPv6 address also in brackets, and with a zone.
pub(crate) fn parse_host(host: &str) -> Option<ServerName<'static>> {
    let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let host = host.split_once('%').map_or(host, |(address, _zone)| address);
    ServerName::try_from(host.to_owned()).ok()
}

fn host(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}
