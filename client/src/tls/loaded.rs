//! The configuration that the files for TLS result in, and the failures of TLS.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use thalweg_tls::rustls::ClientConfig;
use thalweg_tls::{
    Cause, FileError, HandshakeError, Identity, Problem, Stream, Trust, WriteHalf, client_config,
    server_name,
};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;

use super::options::Tls;
use crate::error::{CallError, ConfigError, SecurityProblem};
use crate::metadata::host;

impl Tls {
    fn read(&self) -> Result<Arc<ClientConfig>, FileError> {
        let password_file = self.key_password_file.as_deref();
        let trust = match &self.ca_file {
            Some(ca_file) => Trust::read(ca_file, password_file)?,
            None => Trust::system()?,
        };
        let identity = self.cert_file.as_deref();
        let identity = identity
            .map(|cert_file| Identity::read(cert_file, self.key_file.as_deref(), password_file));
        Ok(client_config(&trust, identity.transpose()?.as_ref()))
    }
}

/// The configuration of one client, as of the last time that its files could be read.
#[derive(Clone, Debug)]
pub(crate) struct LoadedTls {
    files: Tls,
    config: Arc<Mutex<Arc<ClientConfig>>>,
}

impl LoadedTls {
    pub(crate) fn load(files: Tls) -> Result<Self, ConfigError> {
        if files.key_file.is_some() && files.cert_file.is_none() {
            return Err(ConfigError::KeyWithoutCertificate);
        }
        if files.key_password_file.is_some() && files.cert_file.is_none() && files.ca_file.is_none()
        {
            let reason = "neither `cert_file` nor `ca_file` names a file that it could open";
            return Err(ConfigError::Ignored { option: "key_password_file", reason });
        }
        let config = files.read().map_err(|error| match error.to_string() {
            _ if error.problem == Problem::NoKeyStores => ConfigError::MissingFeature {
                feature: "key-stores",
                needed_for: format!("the PKCS#12 file or encrypted key {}", error.file),
            },
            reason if error.is_about_password() => ConfigError::KeyPassword { reason },
            reason => ConfigError::TlsFile { reason },
        })?;
        Ok(Self { files, config: Arc::new(Mutex::new(config)) })
    }

    pub(crate) const fn has_certificate(&self) -> bool {
        self.files.cert_file.is_some()
    }

    /// Starts TLS, and verifies that the broker's certificate is for the host of `address`.
    pub(crate) async fn connect(
        &self,
        address: &str,
        socket: TcpStream,
    ) -> Result<Stream, CallError> {
        let config = self.config.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let name = server_name(host(address)).map_err(|error| failure(address, &error))?;
        let connected = Stream::connect(socket, config, name).await;
        connected.map_err(|error| failure(address, &error.into()))
    }

    /// Reads the files again. Keeps the configuration if they are unusable, as in the middle of a
    /// renewal.
    pub(crate) async fn reload(&self) {
        let files = self.files.clone();
        match spawn_blocking(move || files.read()).await {
            Ok(Ok(read)) => *self.config.lock().unwrap_or_else(PoisonError::into_inner) = read,
            Ok(Err(error)) => tracing::warn!(%error, "keeping the former certificates"),
            // The runtime is shutting down.
            Err(_) => {}
        }
    }
}

/// Whether TLS holds back written bytes.
pub(crate) fn needs_flush(writer: &WriteHalf<'_>) -> bool {
    writer.needs_flush()
}

/// The failure of TLS behind an error of a stream, if there is one.
pub(crate) fn failure_within(address: &str, error: &io::Error) -> Option<CallError> {
    HandshakeError::within(error).map(|error| failure(address, &error))
}

/// Classifies a failure of TLS.
fn failure(address: &str, error: &HandshakeError) -> CallError {
    let problem = match error.cause() {
        // A broker that restarts closes connections, too.
        Cause::Closed => {
            let reason = "the broker closed the connection instead of answering TLS: it is \
                restarting, or its release has no TLS";
            return CallError::Handshake { address: address.to_owned(), reason: reason.to_owned() };
        }
        // Such as a timeout of the socket, when the broker's machine has gone down.
        Cause::Other => {
            return CallError::Handshake { address: address.to_owned(), reason: error.to_string() };
        }
        Cause::NotTls => {
            let reason = format!("{address} does not offer TLS");
            return CallError::security(address, SecurityProblem::TlsNotOffered, reason);
        }
        Cause::UnknownIssuer => SecurityProblem::UnknownCa,
        Cause::WrongName => SecurityProblem::WrongName,
        Cause::Expired => SecurityProblem::CertificateExpired,
        Cause::CertificateRequired | Cause::Rejected => SecurityProblem::ClientCertificate,
        _ => SecurityProblem::Tls,
    };
    CallError::security(address, problem, format!("TLS with {address} failed: {error}"))
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use thalweg_protocol::Retry;

    use super::*;

    #[test]
    fn failure_of_the_network_is_retried() {
        for kind in [ErrorKind::ConnectionReset, ErrorKind::TimedOut, ErrorKind::HostUnreachable] {
            let error = failure("a:1", &io::Error::from(kind).into());
            assert_ne!(error.retry(), Retry::Never, "{error}");
        }
    }
}
