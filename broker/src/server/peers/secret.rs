//! The secret that the brokers of a cluster share, and the proofs that a broker has it.
//!
//! Pure except for reading the file. The secret is never sent, printed or logged.

use std::fmt;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::hello::Hellos;

/// The mechanism of brokers with a secret.
pub(super) const SECRET_MECHANISM: &str = "cluster-secret";

/// The mechanism of brokers without a secret, which only connect within one machine.
pub(super) const LOOPBACK_MECHANISM: &str = "cluster-loopback";

/// A shorter secret could be guessed from the proofs.
const SECRET_BYTES_MIN: usize = 16;

/// The secret, or nothing if all brokers run on one machine.
#[derive(Clone, Default)]
pub(super) struct ClusterSecret {
    key: Option<Arc<[u8]>>,
}

/// Hides the secret.
impl fmt::Debug for ClusterSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_set() { "ClusterSecret(set)" } else { "ClusterSecret(none)" })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    #[error("cannot read {setting} {path}: {source}", path = path.display())]
    Read { setting: &'static str, path: PathBuf, source: io::Error },
    #[error(
        "the secret in {setting} {path} has {bytes} bytes, at least {SECRET_BYTES_MIN} are needed; \
         `openssl rand -hex 32` makes a good one",
        path = path.display()
    )]
    Short {
        setting: &'static str,
        path: PathBuf,
        /// The length without surrounding whitespace.
        bytes: usize,
    },
    /// Another broker may have the same text in another encoding.
    #[error("{setting} {path} is UTF-16 text; save it as UTF-8", path = path.display())]
    Utf16 { setting: &'static str, path: PathBuf },
}

impl ClusterSecret {
    /// Reads the secret from a file, without surrounding whitespace and a byte-order mark.
    pub(super) fn read(path: &Path) -> Result<Self, SecretError> {
        Self::read_as("cluster_secret_file", path)
    }

    /// Like [`Self::read`], but an empty file stands for brokers that have had no secret so far.
    pub(super) fn read_previous(path: &Path) -> Result<Self, SecretError> {
        match Self::read_as("cluster_secret_previous_file", path) {
            Err(SecretError::Short { bytes: 0, .. }) => Ok(Self::default()),
            read => read,
        }
    }

    fn read_as(setting: &'static str, file: &Path) -> Result<Self, SecretError> {
        let path = file.to_owned();
        let content = match fs::read(file) {
            Ok(content) => content,
            Err(source) => return Err(SecretError::Read { setting, path, source }),
        };
        if content.starts_with(b"\xFF\xFE") || content.starts_with(b"\xFE\xFF") {
            return Err(SecretError::Utf16 { setting, path });
        }
        let secret = content.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(&content).trim_ascii();
        if secret.len() < SECRET_BYTES_MIN {
            return Err(SecretError::Short { setting, path, bytes: secret.len() });
        }
        Ok(Self { key: Some(secret.into()) })
    }

    pub(super) const fn is_set(&self) -> bool {
        self.key.is_some()
    }

    /// Whether this broker may connect to one at `address`: without a secret, only on the same
    /// machine.
    pub(super) fn covers(&self, address: &IpAddr) -> bool {
        // IPv6 listeners show IPv4 callers as mapped addresses.
        self.is_set() || address.to_canonical().is_loopback()
    }

    #[cfg(test)]
    pub(super) fn of(key: &[u8]) -> Self {
        Self { key: Some(key.into()) }
    }

    /// The name of the mechanism, which shows whether a broker has a secret.
    pub(super) const fn mechanism(&self) -> &'static str {
        if self.is_set() { SECRET_MECHANISM } else { LOOPBACK_MECHANISM }
    }

    /// Returns the proof that `side` has the secret.
    pub(super) fn prove(&self, side: Side, hellos: &Hellos) -> [u8; PROOF_BYTES] {
        self.mac(side, hellos).finalize().into_bytes().into()
    }

    /// Checks a proof in constant time.
    pub(super) fn verify(&self, side: Side, hellos: &Hellos, proof: &[u8]) -> bool {
        self.mac(side, hellos).verify_slice(proof).is_ok()
    }

    fn mac(&self, side: Side, hellos: &Hellos) -> Hmac<Sha256> {
        let key = self.key.as_deref().unwrap_or_default();
        let mut mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of every length");
        mac.update(match side {
            Side::Caller => b"thalweg caller",
            Side::Broker => b"thalweg broker",
        });
        mac.update(&hellos.caller.encode());
        mac.update(&hellos.broker.encode());
        if let Some(binding) = &hellos.binding {
            mac.update(&binding.encode());
        }
        mac
    }
}

const PROOF_BYTES: usize = 32;

/// The side that proves itself. The proofs of the two sides differ, so that neither can be sent
/// back to its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Caller,
    Broker,
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{BrokerId, ClusterId};

    use super::super::hello::{Hello, PeerIdentity};
    use super::*;

    #[test]
    fn without_secret_only_loopback_is_covered() {
        let covers = |secret: &ClusterSecret, ip: &str| secret.covers(&ip.parse().unwrap());
        let none = ClusterSecret::default();
        assert!(covers(&none, "127.0.0.1") && covers(&none, "127.9.0.1") && covers(&none, "::1"));
        assert!(covers(&none, "::ffff:127.0.0.1") && !covers(&none, "::ffff:10.0.0.7"));
        assert!(!covers(&none, "10.0.0.7") && !covers(&none, "0.0.0.0") && !covers(&none, "::"));
        assert!(covers(&secret("0123456789abcdef"), "10.0.0.7"));
    }

    fn secret(text: &str) -> ClusterSecret {
        ClusterSecret::of(text.as_bytes())
    }

    fn hello(broker: i32) -> Hello {
        let broker = BrokerId::new(broker);
        let cluster = ClusterId::random();
        Hello::new(PeerIdentity { cluster, broker, incarnation: 7, recovery: 0 })
    }

    #[test]
    fn proof_needs_same_secret_hellos_and_side() {
        let ours = secret("0123456789abcdef");
        let hellos = Hellos { caller: hello(1), broker: hello(2), binding: None };
        let proof = ours.prove(Side::Caller, &hellos);
        assert!(ours.verify(Side::Caller, &hellos, &proof));
        assert!(!ours.verify(Side::Broker, &hellos, &proof), "a proof sent back to its sender");
        assert!(!secret("0123456789abcdeF").verify(Side::Caller, &hellos, &proof));
        assert!(!ClusterSecret::default().verify(Side::Caller, &hellos, &proof));
        let later = Hellos { broker: Hello::new(hellos.broker.identity), ..hellos };
        assert!(!ours.verify(Side::Caller, &later, &proof), "a proof of an earlier connection");
        assert!(!ours.verify(Side::Caller, &hellos, &proof[..31]));
        assert!(!ours.verify(Side::Caller, &hellos, &[]));
    }

    #[test]
    fn secret_file_is_trimmed_checked_and_never_shown() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        fs::write(&path, "  a secret of the test\r\n").unwrap();
        let read = ClusterSecret::read(&path).unwrap();
        assert_eq!(read.key.as_deref(), Some(&b"a secret of the test"[..]));
        assert_eq!(format!("{read:?}"), "ClusterSecret(set)");
        fs::write(&path, "               short\n").unwrap();
        let error = ClusterSecret::read(&path).unwrap_err().to_string();
        assert!(error.contains("has 5 bytes, at least 16"), "{error}");
        fs::remove_file(&path).unwrap();
        assert!(ClusterSecret::read(&path).is_err());
    }

    #[test]
    fn secret_is_the_same_however_its_file_was_saved() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |content: &[u8]| {
            fs::write(file.path(), content).unwrap();
            ClusterSecret::read(file.path())
        };
        let text = "0123456789abcdef0123456789abcdef";
        for saved in [text.to_owned(), format!("{text}\r\n"), format!("\u{feff}{text}\n")] {
            let secret = read(saved.as_bytes()).unwrap();
            assert_eq!(secret.key.as_deref(), Some(text.as_bytes()), "{saved:?}");
        }
        let utf16: Vec<u8> =
            format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert!(matches!(read(&utf16), Err(SecretError::Utf16 { .. })));
    }
}
