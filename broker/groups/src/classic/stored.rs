//! The encoding of classic groups in records, as described in `docs/formats/disk-format.md`.

use bytes::Bytes;
use thalweg_protocol::GroupEpoch;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};

use super::request::MemberProtocol;
use crate::client_info::ClientInfo;
use crate::stored::{put_optional, take_optional};

/// The stored properties of a classic member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredClassicMember {
    /// The instance id of a static member.
    pub instance: Option<String>,
    pub client: ClientInfo,
    pub session_timeout_ms: u32,
    pub rebalance_timeout_ms: u32,
    pub protocols: Vec<MemberProtocol>,
}

impl StoredClassicMember {
    /// The size of its subscriptions.
    pub(super) fn bytes(&self) -> usize {
        let bytes = |protocol: &MemberProtocol| protocol.name.len() + protocol.subscription.len();
        self.protocols.iter().map(bytes).sum()
    }
}

/// The assignment of a classic member. Valid only while the group has the same generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredAssignment {
    pub generation: GroupEpoch,
    pub assignment: Bytes,
}

/// The state of a classic group beside its members.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct StoredGeneration {
    pub protocol_type: String,
    /// The member that assigns the partitions; empty before the first generation.
    pub leader: String,
    /// Whether the members must join again.
    pub is_rebalancing: bool,
}

pub(crate) fn put_classic_member(writer: &mut Writer, member: &StoredClassicMember) {
    put_optional(writer, member.instance.as_deref());
    writer.text(&member.client.name);
    writer.text(&member.client.host);
    writer.u32(member.session_timeout_ms);
    writer.u32(member.rebalance_timeout_ms);
    writer.count(member.protocols.len());
    for protocol in &member.protocols {
        writer.text(&protocol.name);
        writer.bytes(&protocol.subscription);
    }
}

pub(crate) fn take_classic_member(reader: &mut Reader) -> Result<StoredClassicMember, DecodeError> {
    Ok(StoredClassicMember {
        instance: take_optional(reader, "classic.instance")?,
        client: ClientInfo {
            name: reader.text("classic.client")?,
            host: reader.text("classic.host")?,
        },
        session_timeout_ms: reader.u32("classic.session_timeout_ms")?,
        rebalance_timeout_ms: reader.u32("classic.rebalance_timeout_ms")?,
        protocols: {
            let count = reader.count(6, "classic.protocols")?;
            let protocol = |_| {
                Ok(MemberProtocol {
                    name: reader.text("classic.protocol")?,
                    subscription: own(&reader.bytes("classic.subscription")?),
                })
            };
            (0..count).map(protocol).collect::<Result<_, DecodeError>>()?
        },
    })
}

pub(crate) fn put_assignment(writer: &mut Writer, assignment: &StoredAssignment) {
    writer.put(&assignment.generation.get().to_be_bytes());
    writer.bytes(&assignment.assignment);
}

pub(crate) fn take_assignment(reader: &mut Reader) -> Result<StoredAssignment, DecodeError> {
    Ok(StoredAssignment {
        generation: GroupEpoch::new(i32::from_be_bytes(reader.array("assignment.generation")?)),
        assignment: own(&reader.bytes("assignment")?),
    })
}

pub(crate) fn put_generation(writer: &mut Writer, generation: &StoredGeneration) {
    writer.text(&generation.protocol_type);
    writer.text(&generation.leader);
    writer.u8(u8::from(generation.is_rebalancing));
}

pub(crate) fn take_generation(reader: &mut Reader) -> Result<StoredGeneration, DecodeError> {
    Ok(StoredGeneration {
        protocol_type: reader.text("generation.protocol_type")?,
        leader: reader.text("generation.leader")?,
        is_rebalancing: match reader.u8("generation.is_rebalancing")? {
            0 => false,
            1 => true,
            found => {
                let what = "generation.is_rebalancing";
                let found = i64::from(found);
                return Err(DecodeError::Value { what, found });
            }
        },
    })
}

/// Copies bytes out of a larger buffer, such as a frame, which would otherwise stay in memory.
pub(super) fn own(bytes: &Bytes) -> Bytes {
    Bytes::copy_from_slice(bytes)
}
