//! The encoding of calls to the controller and their replies: a version, the variant's number, its fields.

use std::time::Duration;

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader, Writer};
use thalweg_protocol::{BrokerId, DirectoryId, ErrorCode};

use super::{ClusterCall, ClusterReply, ControllerView, Failure, Heartbeat, HeartbeatReply, Usage};
use crate::controller::RegisteredDirectory;
use crate::forming::BlankBroker;
use crate::log::metadata_log::{MetadataPart, MetadataPosition};
use crate::metadata::entry_id::{LastEntry, MetadataIndex};
use crate::metadata::field::Field;
use crate::metadata::request_id::RequestId;
use crate::metadata::voters::VoterId;

/// The version of calls and replies. A later one may add fields after those of an earlier one.
const VERSION: u16 = 1;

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
        }
    }

    /// Encodes the call as the body of a request.
    pub fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        writer.u16(VERSION);
        match self {
            Self::Submit { id, request } => {
                writer.u8(0);
                Field::encode(id, &mut writer);
                writer.bytes(request);
            }
            Self::Heartbeat(heartbeat) => {
                writer.u8(1);
                heartbeat.broker.encode(&mut writer);
                writer.u64(heartbeat.incarnation);
                writer.u64(heartbeat.applied.get());
                heartbeat.offline.encode(&mut writer);
                heartbeat.troubled.encode(&mut writer);
            }
            Self::FetchMetadata { position, wait_max, bytes_max } => {
                writer.u8(2);
                Field::encode(position, &mut writer);
                writer.u32(milliseconds(*wait_max));
                writer.u32(u32::try_from(*bytes_max).unwrap_or(u32::MAX));
            }
            Self::DescribeController => writer.u8(3),
            Self::Raft { to, message } => {
                writer.u8(4);
                Field::encode(to, &mut writer);
                writer.bytes(message);
            }
            Self::PrepareVoter => writer.u8(5),
            Self::SupportElection { to, last } => {
                writer.u8(6);
                Field::encode(to, &mut writer);
                Field::encode(last, &mut writer);
            }
            Self::Resigned => writer.u8(7),
            Self::CheckDirectory { broker, directory } => {
                writer.u8(8);
                broker.encode(&mut writer);
                Field::encode(directory, &mut writer);
            }
            Self::Announce { broker, endpoints } => {
                writer.u8(30);
                broker.encode(&mut writer);
                endpoints.encode(&mut writer);
            }
            Self::ReportUsage(usage) => {
                writer.u8(9);
                usage.broker.encode(&mut writer);
                writer.u64(usage.incarnation);
                usage.sync_median.map(milliseconds).encode(&mut writer);
                usage.unreachable.encode(&mut writer);
            }
        }
        writer.into_bytes()
    }

    /// Decodes the body of a request.
    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        let what = "cluster call";
        let mut reader = versioned(body, what)?;
        let call = match reader.u8(what)? {
            0 => Self::Submit {
                id: <RequestId as Field>::decode(&mut reader, "request id")?,
                request: reader.bytes("request")?,
            },
            1 => Self::Heartbeat(Heartbeat {
                broker: BrokerId::decode(&mut reader, "broker")?,
                incarnation: reader.u64("incarnation")?,
                applied: index(&mut reader, "applied entry")?,
                offline: Vec::<DirectoryId>::decode(&mut reader, "offline directories")?,
                troubled: Vec::<DirectoryId>::decode(&mut reader, "troubled directories")?,
            }),
            2 => Self::FetchMetadata {
                position: <MetadataPosition as Field>::decode(&mut reader, "position")?,
                wait_max: Duration::from_millis(u64::from(reader.u32("longest wait")?)),
                bytes_max: usize::try_from(reader.u32("most bytes")?).unwrap_or(usize::MAX),
            },
            3 => Self::DescribeController,
            4 => Self::Raft {
                to: <VoterId as Field>::decode(&mut reader, "voter")?,
                message: reader.bytes("message to a voter")?,
            },
            5 => Self::PrepareVoter,
            6 => Self::SupportElection {
                to: <VoterId as Field>::decode(&mut reader, "voter")?,
                last: <LastEntry as Field>::decode(&mut reader, "last entry")?,
            },
            7 => Self::Resigned,
            8 => Self::CheckDirectory {
                broker: BrokerId::decode(&mut reader, "broker")?,
                directory: <RegisteredDirectory as Field>::decode(&mut reader, "directory")?,
            },
            30 => Self::Announce {
                broker: BrokerId::decode(&mut reader, "broker")?,
                endpoints: Vec::decode(&mut reader, "endpoints")?,
            },
            9 => Self::ReportUsage(Usage {
                broker: BrokerId::decode(&mut reader, "broker")?,
                incarnation: reader.u64("incarnation")?,
                sync_median: Option::<u32>::decode(&mut reader, "median sync")?
                    .map(|ms| Duration::from_millis(ms.into())),
                unreachable: Vec::decode(&mut reader, "unreachable brokers")?,
            }),
            found => return Err(DecodeError::Value { what, found: i64::from(found) }),
        };
        reader.finish(what)?;
        Ok(call)
    }
}

impl ClusterReply {
    /// Encodes the reply as the body of a response.
    #[expect(clippy::too_many_lines, reason = "a flat table with one arm for each reply")]
    pub fn encode(&self) -> Bytes {
        let mut writer = Writer::new();
        writer.u16(VERSION);
        match self {
            Self::Submitted { result, index } => {
                writer.u8(0);
                writer.u64(index.get());
                result.is_ok().encode(&mut writer);
                match result {
                    Ok(response) => writer.bytes(response),
                    Err(failure) => encode_failure(failure, &mut writer),
                }
            }
            Self::Heartbeat(HeartbeatReply { registered, fenced, last }) => {
                writer.u8(1);
                registered.encode(&mut writer);
                fenced.encode(&mut writer);
                writer.u64(last.get());
            }
            Self::Metadata { part, last } => {
                writer.u8(2);
                writer.u64(last.get());
                Field::encode(part, &mut writer);
            }
            Self::NotController { controller, endpoints } => {
                writer.u8(3);
                controller.encode(&mut writer);
                endpoints.encode(&mut writer);
            }
            Self::Failed(failure) => {
                writer.u8(4);
                encode_failure(failure, &mut writer);
            }
            Self::Controller(ControllerView { controller, is_reachable, last, recovery }) => {
                writer.u8(5);
                controller.encode(&mut writer);
                is_reachable.encode(&mut writer);
                writer.u64(last.get());
                writer.u32(*recovery);
            }
            Self::Raft(response) => {
                writer.u8(6);
                writer.bytes(response);
            }
            Self::Voter(voter) => {
                writer.u8(7);
                Field::encode(voter, &mut writer);
            }
            Self::Election(is_supported) => {
                writer.u8(8);
                is_supported.encode(&mut writer);
            }
            Self::WithoutCluster(plan) => {
                writer.u8(9);
                Field::encode(plan, &mut writer);
            }
            Self::Noted => writer.u8(10),
            Self::OlderCopy(is_older) => {
                writer.u8(11);
                is_older.encode(&mut writer);
            }
            Self::ConfirmOlderCopy(former) => {
                writer.u8(12);
                Field::encode(former, &mut writer);
            }
            Self::Addresses(brokers) => {
                writer.u8(30);
                Field::encode(brokers, &mut writer);
            }
            Self::Time(time) => {
                writer.u8(13);
                Field::encode(time, &mut writer);
            }
        }
        writer.into_bytes()
    }

    /// Decodes the body of a response.
    pub fn decode(body: Bytes) -> Result<Self, DecodeError> {
        let what = "cluster reply";
        let mut reader = versioned(body, what)?;
        let reply = match reader.u8(what)? {
            0 => Self::Submitted {
                index: index(&mut reader, "entry")?,
                result: if bool::decode(&mut reader, "success")? {
                    Ok(reader.bytes("response")?)
                } else {
                    Err(decode_failure(&mut reader)?)
                },
            },
            1 => Self::Heartbeat(HeartbeatReply {
                registered: bool::decode(&mut reader, "registered")?,
                fenced: bool::decode(&mut reader, "fenced")?,
                last: index(&mut reader, "last entry")?,
            }),
            2 => Self::Metadata {
                last: index(&mut reader, "last entry")?,
                part: <MetadataPart as Field>::decode(&mut reader, "metadata")?,
            },
            3 => Self::NotController {
                controller: Option::decode(&mut reader, "controller")?,
                endpoints: Vec::decode(&mut reader, "controller's endpoints")?,
            },
            4 => Self::Failed(decode_failure(&mut reader)?),
            5 => Self::Controller(ControllerView {
                controller: BrokerId::decode(&mut reader, "controller")?,
                is_reachable: bool::decode(&mut reader, "whether the controller answers")?,
                last: index(&mut reader, "last entry")?,
                recovery: reader.u32("recovery")?,
            }),
            6 => Self::Raft(reader.bytes("response of a voter")?),
            7 => Self::Voter(<VoterId as Field>::decode(&mut reader, "voter")?),
            8 => Self::Election(bool::decode(&mut reader, "support")?),
            9 => Self::WithoutCluster(<BlankBroker as Field>::decode(&mut reader, "plan")?),
            10 => Self::Noted,
            11 => Self::OlderCopy(bool::decode(&mut reader, "whether it is an older copy")?),
            12 => Self::ConfirmOlderCopy(Field::decode(&mut reader, "broker epoch")?),
            30 => Self::Addresses(Field::decode(&mut reader, "addresses")?),
            13 => Self::Time(Field::decode(&mut reader, "time")?),
            found => return Err(DecodeError::Value { what, found: i64::from(found) }),
        };
        reader.finish(what)?;
        Ok(reply)
    }
}

fn versioned(body: Bytes, what: &'static str) -> Result<Reader, DecodeError> {
    let mut reader = Reader::new(body);
    match reader.u16(what)? {
        VERSION => Ok(reader),
        found => Err(DecodeError::Value { what, found: i64::from(found) }),
    }
}

fn milliseconds(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}

fn index(reader: &mut Reader, what: &'static str) -> Result<MetadataIndex, DecodeError> {
    reader.u64(what).map(MetadataIndex::new)
}

fn encode_failure(failure: &Failure, writer: &mut Writer) {
    writer.u16(failure.code.number());
    failure.message.encode(writer);
}

fn decode_failure(reader: &mut Reader) -> Result<Failure, DecodeError> {
    Ok(Failure {
        code: ErrorCode::from_number(reader.u16("error code")?),
        message: String::decode(reader, "error message")?,
    })
}
