//! TLS for broker and client: key files, configurations and the stream.
//!
//! This package is internal to Thalweg: any release may change its API.
//!
//! [`Identity`] and [`Trust`] are read from key files in the forms that OpenSSL and `keytool`
//! write. [`server_config`] and [`client_config`] turn them into configurations for a [`Stream`].
//! [`FileError`] and [`HandshakeError`] explain failures in plain words. They name no setting,
//! because broker, client and command line each have their own.
//!
//! This is the only package that chooses the cryptography of TLS. It reads no clock, except that
//! `rustls` checks the dates of certificates during a handshake.

mod addresses;
mod certificate;
mod config;
mod contents;
mod date;
mod der;
mod distinguished_name;
mod encryption;
mod file_error;
mod handshake_error;
mod identity;
#[cfg(feature = "issuing")]
pub mod issuing;
mod java_store;
mod key_file;
mod pem;
mod private_key;
mod provider;
mod stream;
mod trust;
mod verifier;

pub use rustls::pki_types::{CertificateDer, ServerName};
pub use rustls::{self, ClientConfig, ServerConfig};

pub use self::addresses::connect_first;
pub use self::certificate::Certificate;
pub use self::config::{
    ClientCertificates, client_config, client_config_for_any_name, server_config, server_name,
};
pub use self::date::Date;
pub use self::file_error::{FileError, Problem};
pub use self::handshake_error::{Cause, FIRST_BYTE, HandshakeError, REFUSAL, is_tls_record};
pub use self::identity::Identity;
pub use self::key_file::KeyFile;
pub use self::stream::{Detached, ReadHalf, Stream, WRITE_BYTES_MAX, WriteHalf};
pub use self::trust::Trust;
pub use self::verifier::{ClientVerifier, verify_server_chain};
