//! The encoding of calls to the controller and their replies: a version, the variant's number, its
//! fields.

use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{ErrorCode, encode_enum};

use super::{ClusterCall, ClusterReply};
use crate::metadata::field::MetadataField;

/// The version of calls and replies. `decode` refuses every unknown version.
const VERSION: u16 = 1;

/// The version of a usage report with shared disks or the time of probes, which brokers send from
/// metadata version 9 on.
const EXTENDED_USAGE_VERSION: u16 = 2;

encode_enum! {
    MetadataField: ClusterCall as u8 {
        0 => Submit { id, request },
        1 => Heartbeat(heartbeat),
        2 => FetchMetadata { position, wait_max, bytes_max },
        3 => DescribeController,
        4 => Raft { to, message },
        5 => PrepareVoter,
        6 => SupportElection { to, last },
        7 => Resigned,
        8 => CheckDirectory { broker, directory },
        9 => ReportUsage(usage),
        10 => DescribeBalance,
        11 => MeasureLoss,
        12 => ReadClock,
        20 => DescribeProblems,
        30 => Announce { broker, endpoints },
    }
}

encode_enum! {
    MetadataField: ClusterReply as u8 {
        0 => Submitted { index, result },
        1 => Heartbeat(reply),
        2 => Metadata { last, part },
        3 => NotController { controller, endpoints },
        4 => Failed(failure),
        5 => Controller(view),
        6 => Raft(response),
        7 => Voter(voter),
        8 => Election(is_supported),
        9 => WithoutCluster(plan),
        10 => Noted,
        11 => OlderCopy(is_older),
        12 => ConfirmOlderCopy(former),
        13 => Time(time),
        14 => Balance { last, report },
        15 => Loss(found),
        20 => Problems(found),
        30 => Addresses(brokers),
    }
}

impl ClusterCall {
    /// The call's name, for messages.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Submit { .. } => "submit a change to the controller",
            Self::Heartbeat(_) => "send a heartbeat",
            Self::FetchMetadata { .. } => "fetch metadata",
            Self::DescribeController => "describe the controller",
            Self::Raft { .. } => "send a message to a voter",
            Self::PrepareVoter => "prepare a voter",
            Self::SupportElection { .. } => "ask for an election",
            Self::Resigned => "resign as the controller",
            Self::CheckDirectory { .. } => "check a log directory",
            Self::Announce { .. } => "announce addresses",
            Self::ReportUsage(_) => "report the usage",
            Self::DescribeBalance => "describe the balancer",
            Self::MeasureLoss => "measure the packet loss",
            Self::ReadClock => "read the clock",
            Self::DescribeProblems => "describe the problems",
        }
    }

    /// Encodes the call as the body of a request.
    pub fn encode(&self) -> Bytes {
        let is_extended = matches!(
            self,
            Self::ReportUsage(usage) if !usage.shared.is_empty() || usage.probe_time.is_some()
        );
        encode(self, if is_extended { EXTENDED_USAGE_VERSION } else { VERSION })
    }

    /// Decodes the body of a request.
    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        decode(body, "cluster call", EXTENDED_USAGE_VERSION)
    }
}

impl ClusterReply {
    /// Encodes the reply as the body of a response.
    pub fn encode(&self) -> Bytes {
        encode(self, VERSION)
    }

    /// Decodes the body of a response.
    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        decode(body, "cluster reply", VERSION)
    }
}

fn encode(value: &impl MetadataField, version: u16) -> Bytes {
    let mut writer = Writer::new();
    writer.u16(version);
    writer.set_version(version);
    value.encode(&mut writer);
    writer.into_bytes()
}

fn decode<T: MetadataField>(
    body: Bytes,
    what: &'static str,
    version_max: u16,
) -> Result<T, DecodeError> {
    let mut reader = Reader::new(body);
    let version = reader.u16(what)?;
    if !(VERSION..=version_max).contains(&version) {
        return Err(DecodeError::Value { what, found: i64::from(version) });
    }
    let mut reader = reader.in_version(version);
    let value = T::decode(&mut reader, what)?;
    reader.finish(what)?;
    Ok(value)
}

/// Whole milliseconds in a `u32`.
impl MetadataField for Duration {
    const BYTES_MIN: usize = 4;

    fn encode(&self, writer: &mut Writer) {
        writer.u32(u32::try_from(self.as_millis()).unwrap_or(u32::MAX));
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.u32(what).map(|ms| Self::from_millis(ms.into()))
    }
}

/// A size in a `u32`.
impl MetadataField for usize {
    const BYTES_MIN: usize = 4;

    fn encode(&self, writer: &mut Writer) {
        writer.u32(u32::try_from(*self).unwrap_or(u32::MAX));
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.u32(what).map(|size| Self::try_from(size).unwrap_or(Self::MAX))
    }
}

impl MetadataField for ErrorCode {
    const BYTES_MIN: usize = 2;

    fn encode(&self, writer: &mut Writer) {
        writer.u16(self.number());
    }

    fn decode(reader: &mut Reader, what: &'static str) -> Result<Self, DecodeError> {
        reader.u16(what).map(Self::from_number)
    }
}
