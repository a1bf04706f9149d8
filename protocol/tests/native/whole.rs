//! Decodes and encodes complete frames of any kind.

use bytes::Bytes;
use thalweg_protocol::codec::{DecodeError, Reader};
use thalweg_protocol::frame::{
    decode_body, decode_request_header, decode_response_header, error_frame, request_frame,
    response_frame_in,
};
use thalweg_protocol::native::{Api, Request, RequestHeader, ResponseHeader};

use super::vectors::Kind;

/// Calls `$work::<thalweg_protocol::native::R>($arguments)` with the request type of `$api`.
macro_rules! by_api {
    ($api:expr, $work:ident($($argument:expr),*)) => {
        match $api {
            Api::Handshake => $work::<thalweg_protocol::native::HandshakeRequest>($($argument),*),
            Api::Authenticate => $work::<thalweg_protocol::native::AuthenticateRequest>($($argument),*),
            Api::Metadata => $work::<thalweg_protocol::native::MetadataRequest>($($argument),*),
            Api::DescribeCluster => $work::<thalweg_protocol::native::DescribeClusterRequest>($($argument),*),
            Api::DescribeReplicas => $work::<thalweg_protocol::native::DescribeReplicasRequest>($($argument),*),
            Api::ElectLeaders => $work::<thalweg_protocol::native::ElectLeadersRequest>($($argument),*),
            Api::StrayReplicas => $work::<thalweg_protocol::native::StrayReplicasRequest>($($argument),*),
            Api::RebuildReplicas => $work::<thalweg_protocol::native::RebuildReplicasRequest>($($argument),*),
            Api::RemoveBroker => $work::<thalweg_protocol::native::RemoveBrokerRequest>($($argument),*),
            Api::CreateTopics => $work::<thalweg_protocol::native::CreateTopicsRequest>($($argument),*),
            Api::DeleteTopics => $work::<thalweg_protocol::native::DeleteTopicsRequest>($($argument),*),
            Api::AlterTopics => $work::<thalweg_protocol::native::AlterTopicsRequest>($($argument),*),
            Api::DescribeTopics => $work::<thalweg_protocol::native::DescribeTopicsRequest>($($argument),*),
            Api::CompactTopics => $work::<thalweg_protocol::native::CompactTopicsRequest>($($argument),*),
            Api::CheckCluster => $work::<thalweg_protocol::native::CheckClusterRequest>($($argument),*),
            Api::UpgradeCluster => $work::<thalweg_protocol::native::UpgradeClusterRequest>($($argument),*),
            Api::Produce => $work::<thalweg_protocol::native::ProduceRequest>($($argument),*),
            Api::Fetch => $work::<thalweg_protocol::native::FetchRequest>($($argument),*),
            Api::ListOffsets => $work::<thalweg_protocol::native::ListOffsetsRequest>($($argument),*),
            Api::InitProducer => $work::<thalweg_protocol::native::InitProducerRequest>($($argument),*),
            Api::LeaderEpoch => $work::<thalweg_protocol::native::LeaderEpochRequest>($($argument),*),
            Api::DeleteRecords => $work::<thalweg_protocol::native::DeleteRecordsRequest>($($argument),*),
            Api::FindCoordinator => $work::<thalweg_protocol::native::FindCoordinatorRequest>($($argument),*),
            Api::GroupHeartbeat => $work::<thalweg_protocol::native::GroupHeartbeatRequest>($($argument),*),
            Api::CommitOffsets => $work::<thalweg_protocol::native::CommitOffsetsRequest>($($argument),*),
            Api::FetchOffsets => $work::<thalweg_protocol::native::FetchOffsetsRequest>($($argument),*),
            Api::DescribeGroups => $work::<thalweg_protocol::native::DescribeGroupsRequest>($($argument),*),
            Api::ListGroups => $work::<thalweg_protocol::native::ListGroupsRequest>($($argument),*),
            Api::DeleteGroups => $work::<thalweg_protocol::native::DeleteGroupsRequest>($($argument),*),
            Api::DeleteOffsets => $work::<thalweg_protocol::native::DeleteOffsetsRequest>($($argument),*),
            Api::ReplicaFetch => $work::<thalweg_protocol::native::ReplicaFetchRequest>($($argument),*),
            Api::ReplicaRead => $work::<thalweg_protocol::native::ReplicaReadRequest>($($argument),*),
            Api::ReplicaSynced => $work::<thalweg_protocol::native::ReplicaSyncedRequest>($($argument),*),
            Api::ClusterCall => $work::<thalweg_protocol::native::ClusterCallRequest>($($argument),*),
            Api::Probe => $work::<thalweg_protocol::native::ProbeRequest>($($argument),*),
            Api::Voters => $work::<thalweg_protocol::native::VotersRequest>($($argument),*),
        }
    };
}
pub(crate) use by_api;

/// Decodes a frame without its length, discards the value and returns any error.
pub(crate) fn decode(kind: Kind, api: u16, frame: Bytes) -> Result<(), DecodeError> {
    echo(kind, api, frame).map(drop)
}

/// Decodes a frame without its length and encodes the value again.
pub(crate) fn echo(kind: Kind, api: u16, frame: Bytes) -> Result<Vec<u8>, DecodeError> {
    match kind {
        Kind::Preface => panic!("the preface is no frame"),
        Kind::Request => {
            let (header, body) = decode_request_header(frame)?;
            by_api!(Api::from_number(api).unwrap(), echo_request(&header, body))
        }
        Kind::Response(_) | Kind::ResponseError | Kind::ResponseNewer => {
            let version = if let Kind::Response(version) = kind { version } else { 0 };
            let (header, body) = decode_response_header(frame)?;
            let body = body.in_version(version);
            if header.error.is_some() {
                body.finish("answer with an error")?;
                return Ok(error_frame(&header).concat());
            }
            // The vector of an error belongs to no request, and a changed one may have no error.
            let Some(api) = Api::from_number(api) else { return Ok(Vec::new()) };
            by_api!(api, echo_response(&header, body))
        }
    }
}

fn echo_request<R: Request>(header: &RequestHeader, body: Reader) -> Result<Vec<u8>, DecodeError> {
    Ok(request_frame(header, &decode_body::<R>(body)?).concat())
}

fn echo_response<R: Request>(
    header: &ResponseHeader,
    body: Reader,
) -> Result<Vec<u8>, DecodeError> {
    let version = body.version();
    Ok(response_frame_in(version, header, Some(&decode_body::<R::Response>(body)?)).concat())
}
