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
#[cfg(feature = "rustls")]
mod certificate;
#[cfg(feature = "rustls")]
mod config;
#[cfg(feature = "rustls")]
mod contents;
#[cfg(feature = "rustls")]
mod date;
#[cfg(feature = "rustls")]
mod der;
#[cfg(feature = "rustls")]
mod distinguished_name;
#[cfg(feature = "rustls")]
#[cfg_attr(not(feature = "key-stores"), path = "encryption_missing.rs")]
mod encryption;
#[cfg(feature = "rustls")]
mod file_error;
mod first_bytes;
#[cfg(feature = "rustls")]
mod handshake_error;
#[cfg(feature = "rustls")]
mod identity;
#[cfg(feature = "issuing")]
pub mod issuing;
#[cfg(feature = "rustls")]
mod java_store;
#[cfg(feature = "rustls")]
mod key_file;
#[cfg(feature = "rustls")]
mod pem;
#[cfg(feature = "rustls")]
mod private_key;
#[cfg(feature = "rustls")]
mod provider;
#[cfg_attr(not(feature = "rustls"), path = "stream_plain.rs")]
mod stream;
#[cfg(feature = "rustls")]
mod trust;
#[cfg(feature = "rustls")]
mod verifier;

#[cfg(feature = "rustls")]
pub use rustls::pki_types::{CertificateDer, ServerName};
#[cfg(feature = "rustls")]
pub use rustls::{self, ClientConfig, ServerConfig};

pub use self::addresses::connect_first;
#[cfg(feature = "rustls")]
pub use self::certificate::Certificate;
#[cfg(feature = "rustls")]
pub use self::config::{
    ClientCertificates, client_config, client_config_for_any_name, server_config, server_name,
};
#[cfg(feature = "rustls")]
pub use self::date::Date;
#[cfg(feature = "rustls")]
pub use self::file_error::{FileError, Problem};
pub use self::first_bytes::{FIRST_BYTE, REFUSAL, is_tls_record};
#[cfg(feature = "rustls")]
pub use self::handshake_error::{Cause, HandshakeError};
#[cfg(feature = "rustls")]
pub use self::identity::Identity;
#[cfg(feature = "rustls")]
pub use self::key_file::KeyFile;
#[cfg(feature = "rustls")]
pub use self::stream::{Detached, WRITE_BYTES_MAX};
pub use self::stream::{ReadHalf, Stream, WriteHalf};
#[cfg(feature = "rustls")]
pub use self::trust::Trust;
#[cfg(feature = "rustls")]
pub use self::verifier::{ClientVerifier, verify_server_chain};
