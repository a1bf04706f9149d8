//! The certificates for TLS with the source.
//!
//! Certificates are read again for each connection. `ssl.ca.location` may be a folder of PEM files.
//! A broker's certificate needs no CA if it is itself in the trust store.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;

use thalweg_config::Address;
use thalweg_protocol::access::Secret;
use thalweg_tls::{
    Cause, ClientConfig, FileError, HandshakeError, Identity, KeyFile, Stream, Trust,
    client_config, client_config_for_any_name, server_name,
};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;

use super::properties::{OptionsError, Properties, PropertyEntry};
use crate::source::error::{SourceError, SourceErrorKind};

/// Ignoring one of these would accept certificates that the user's other clients refuse.
const RESTRICTIONS: [&str; 2] = ["ssl.crl.location", "ssl.engine.factory.class"];

/// The files are read for each connection, so that renewed certificates need no restart.
#[derive(Clone, Debug)]
pub(in crate::source) struct Tls {
    /// `None` stands for the system's CAs.
    authorities: Option<Material>,
    authorities_password: Option<Secret>,
    certificates: Option<Material>,
    /// `None` if the key is with the certificates.
    key: Option<Material>,
    key_password: Option<Secret>,
    verifies_names: bool,
}

/// Keys or certificates.
#[derive(Clone, Debug)]
enum Material {
    File(PathBuf),
    /// PEM in the value of a setting.
    Inline(KeyFile),
}

impl Material {
    fn take(properties: &mut Properties, files: &[&str], inline: &[&str]) -> Option<Self> {
        let file = properties.take(files);
        let inline = properties.take(inline);
        // With `probe`, librdkafka looks for the system's CAs.
        let file = file.filter(|it| it.text() != "probe").map(|it| Self::File(it.path()));
        file.or(inline.map(|entry| Self::Inline(KeyFile::new(entry.label(), entry.text()))))
    }

    fn read(&self) -> Result<KeyFile, FileError> {
        match self {
            Self::File(path) => KeyFile::read(path),
            Self::Inline(file) => Ok(file.clone()),
        }
    }

    /// Also takes a folder, of which the files with certificates in PEM count.
    fn trust(&self, password: Option<&str>) -> Result<Trust, FileError> {
        if let Self::File(path) = self
            && let Ok(entries) = std::fs::read_dir(path)
        {
            let files = entries.flatten().filter_map(|entry| KeyFile::read(&entry.path()).ok());
            let files = files.filter(|file| file.text().contains("-----BEGIN CERTIFICATE-----"));
            let name = path.display().to_string();
            return Trust::parse_for_other_products(&files.collect::<Vec<_>>(), password, &name);
        }
        let file = self.read()?;
        Trust::parse_for_other_products(std::slice::from_ref(&file), password, file.name())
    }
}

impl Tls {
    pub(super) const fn has_client_certificate(&self) -> bool {
        self.certificates.is_some()
    }

    pub(super) fn take(properties: &mut Properties) -> Result<Self, OptionsError> {
        if let Some(restriction) = properties.take(&RESTRICTIONS) {
            return Err(restriction.error("is not supported; remove it from a copy of the file"));
        }
        let verification = properties.take(&["enable.ssl.certificate.verification"]);
        if let Some(entry) = verification.filter(|entry| entry.keyword() != "TRUE") {
            return Err(entry.error("cannot be turned off; name the CA with ssl.ca.location"));
        }
        // The content of a file tells its type.
        properties.take(&["ssl.truststore.type", "ssl.keystore.type"]);
        let store_password = properties.take_verbatim("ssl.keystore.password");
        let key_password = properties.take_verbatim("ssl.key.password");
        let tls = Self {
            authorities: Material::take(
                properties,
                &["ssl.truststore.location", "ssl.ca.location"],
                &["ssl.truststore.certificates", "ssl.ca.pem"],
            ),
            authorities_password: (properties.take_verbatim("ssl.truststore.password"))
                .map(Secret::from),
            certificates: Material::take(
                properties,
                &["ssl.keystore.location", "ssl.certificate.location"],
                &["ssl.keystore.certificate.chain", "ssl.certificate.pem"],
            ),
            key: Material::take(
                properties,
                &["ssl.key.location"],
                &["ssl.keystore.key", "ssl.key.pem"],
            ),
            key_password: store_password.or(key_password).map(Secret::from),
            verifies_names: verifies_names(properties)?,
        };
        if tls.key.is_some() && tls.certificates.is_none() {
            let message = "the key for the source has no certificate; set \
                           ssl.certificate.location or ssl.keystore.certificate.chain";
            return Err(message.to_owned().into());
        }
        tls.read()?;
        Ok(tls)
    }

    pub(in crate::source) async fn connect(
        &self,
        address: &Address,
        socket: TcpStream,
    ) -> Result<Stream, SourceError> {
        let tls = self.clone();
        let read = spawn_blocking(move || tls.read()).await;
        let config = read.unwrap_or_else(|error| Err(error.to_string().into()));
        // The files were usable at the start, so their renewal may be in progress.
        let config = config
            .map_err(|error| SourceError::new(SourceErrorKind::Connection, error.to_string()))?;
        let name = server_name(&address.host).map_err(|error| tls_failure(address, &error))?;
        let connected = Stream::connect(socket, config, name).await;
        connected.map_err(|error| tls_failure(address, &error.into()))
    }

    /// Reads the files, and blocks meanwhile.
    fn read(&self) -> Result<Arc<ClientConfig>, OptionsError> {
        let trust = match &self.authorities {
            Some(material) => {
                let password = self.authorities_password.as_ref().map(text);
                material
                    .trust(password.as_deref())
                    .map_err(|error| explain(&error, "ssl.truststore.password"))?
            }
            None => Trust::system()?,
        };
        let identity = match &self.certificates {
            Some(material) => {
                let key = self.key.as_ref().map(Material::read).transpose()?;
                let password = self.key_password.as_ref().map(text);
                let parsed =
                    Identity::parse_unchecked(&material.read()?, key.as_ref(), password.as_deref());
                Some(parsed.map_err(|error| {
                    explain(&error, "ssl.keystore.password or ssl.key.password")
                })?)
            }
            None => None,
        };
        let config = if self.verifies_names { client_config } else { client_config_for_any_name };
        Ok(config(&trust, identity.as_ref()))
    }
}

fn verifies_names(properties: &mut Properties) -> Result<bool, OptionsError> {
    let algorithm = properties.take_even_empty("ssl.endpoint.identification.algorithm");
    match algorithm.as_ref().map(|entry| (entry, PropertyEntry::keyword(entry))) {
        Some((entry, keyword)) if matches!(keyword.as_str(), "" | "NONE") => {
            properties.warn(format!(
                "{} turns off the check of host names, so any certificate of the CA can pose as \
                 the source",
                entry.label()
            ));
            Ok(false)
        }
        Some((entry, keyword)) if keyword != "HTTPS" => Err(entry.invalid("https, or nothing")),
        _ => Ok(true),
    }
}

fn text(password: &Secret) -> Cow<'_, str> {
    String::from_utf8_lossy(password.expose())
}

fn explain(error: &FileError, password_setting: &str) -> OptionsError {
    if error.is_about_password() {
        format!("{error}; check {password_setting}").into()
    } else {
        error.to_string().into()
    }
}

/// Adds the setting that helps.
pub(in crate::source) fn tls_failure(address: &Address, error: &HandshakeError) -> SourceError {
    let advice = match error.cause() {
        Cause::NotTls | Cause::Closed => {
            "; if this port has no TLS, set security.protocol=PLAINTEXT or SASL_PLAINTEXT"
        }
        Cause::UnknownIssuer => "; name its CA with ssl.truststore.location or ssl.ca.location",
        Cause::WrongName => {
            "; use one of these names, or leave ssl.endpoint.identification.algorithm empty"
        }
        Cause::CertificateRequired | Cause::Rejected => {
            "; check the certificate in ssl.keystore.location or ssl.certificate.location"
        }
        _ => "",
    };
    // A broker that restarts closes connections, too.
    let is_transient = matches!(error.cause(), Cause::Closed | Cause::Other);
    let kind = if is_transient { SourceErrorKind::Connection } else { SourceErrorKind::Login };
    SourceError::new(kind, format!("TLS with the source at {address} failed: {error}{advice}"))
}
