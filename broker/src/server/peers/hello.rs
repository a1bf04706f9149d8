//! The identities that two brokers exchange when a connection between them opens.

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::native::{Purpose, Wire};
use thalweg_protocol::{BrokerId, ClusterId};
use uuid::Uuid;

/// One incarnation of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerIdentity {
    /// [`ClusterId::NONE`] before the broker has joined a cluster.
    pub(crate) cluster: ClusterId,
    /// [`BrokerId::NONE`] before the cluster has assigned an id.
    pub(crate) broker: BrokerId,
    /// A random number for each start of the broker.
    pub(crate) incarnation: u64,
    /// How often the cluster was recovered, according to its metadata.
    pub(crate) recovery: u32,
}

/// The first token of one side.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub(super) identity: PeerIdentity,
    /// The broker that the caller expects at this address according to its metadata;
    /// [`BrokerId::NONE`] if the address comes from elsewhere, such as a `join` list.
    pub(super) expected: BrokerId,
    /// Makes the proofs of each connection unique.
    nonce: Uuid,
}

/// Ties proofs to one TLS connection and its purpose, so that nobody can pass them on to another
/// connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Binding {
    purpose: Purpose,
    /// The channel binding of TLS.
    exported: [u8; 32],
}

/// The content of both proofs: the first tokens of both sides, and with TLS the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Hellos {
    pub(super) caller: Hello,
    pub(super) broker: Hello,
    pub(super) binding: Option<Binding>,
}

impl Binding {
    /// `None` without TLS.
    pub(super) fn of(purpose: Purpose, exported: Option<[u8; 32]>) -> Option<Self> {
        exported.map(|exported| Self { purpose, exported })
    }

    pub(super) fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        self.purpose.encode(&mut writer);
        writer.put(&self.exported);
        writer.into_bytes()
    }
}

impl Hello {
    pub(super) fn new(identity: PeerIdentity) -> Self {
        Self { identity, expected: BrokerId::NONE, nonce: Uuid::new_v4() }
    }

    /// The token contains cluster, broker, incarnation, recovery, expected broker and nonce.
    pub(super) fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        self.identity.cluster.encode(&mut writer);
        self.identity.broker.encode(&mut writer);
        writer.u64(self.identity.incarnation);
        writer.u32(self.identity.recovery);
        self.expected.encode(&mut writer);
        writer.put(self.nonce.as_bytes());
        writer.into_bytes()
    }

    pub(super) fn decode(token: Bytes) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(token);
        let identity = PeerIdentity {
            cluster: ClusterId::decode(&mut reader, "cluster")?,
            broker: BrokerId::decode(&mut reader, "broker")?,
            incarnation: reader.u64("incarnation")?,
            recovery: reader.u32("recovery")?,
        };
        let expected = BrokerId::decode(&mut reader, "expected broker")?;
        let nonce = Uuid::from_bytes(reader.array("nonce")?);
        reader.finish("token")?;
        Ok(Self { identity, expected, nonce })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hello_has_one_form() {
        let cluster = ClusterId::random();
        let broker = BrokerId::NONE;
        let identity = PeerIdentity { cluster, broker, incarnation: u64::MAX, recovery: 3 };
        let hello = Hello { expected: BrokerId::new(4), ..Hello::new(identity) };
        let token = hello.encode();
        assert_eq!(Hello::decode(token.clone()), Ok(hello));
        assert!(Hello::decode(token.slice(..51)).is_err());
        assert!(Hello::decode(Bytes::from([&token[..], &[0]].concat())).is_err());
    }
}
