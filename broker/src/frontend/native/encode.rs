//! Encodes responses of `api` as frames of the native protocol.

use thalweg_protocol::native::{self, RequestHeader};
use thalweg_storage::Read;

use super::cluster::{
    checked, cluster, elected, rebuilding, removal, replicas, strays, upgrade, voters,
};
use super::frames::{encode_failure, frame};
use super::groups;
use super::records::{compacted, deleted, epoch_ends, fetched, listed, produced};
use super::replicas::from_fetched;
use super::topics::{created, described, from_metadata, outcomes, removed};
use crate::api::{Failure, Response, init_producer, peers};
use crate::frontend::{EncodedResponse, error_codes};

/// Encodes the response to the request with this `header`, in the same version.
pub(crate) fn encode(header: &RequestHeader, result: Result<Response, Failure>) -> EncodedResponse {
    match result {
        Ok(response) => encode_response(header, response),
        Err(failure) => {
            let code = failure.code;
            EncodedResponse::read(vec![code], encode_failure(header.correlation, failure))
        }
    }
}

fn encode_response(header: &RequestHeader, response: Response) -> EncodedResponse {
    let read = EncodedResponse::read;
    let change = EncodedResponse::change;
    match response {
        Response::Produce(response) => {
            change(error_codes(&response.items), frame(header, &produced(response)))
        }
        Response::Fetch(response) => {
            let fetched_items =
                response.items.iter().filter_map(|(_, result)| result.as_ref().ok());
            let slices = fetched_items.map(|fetched| (fetched.bytes(), fetched.pin()));
            let slices = slices.collect();
            read(error_codes(&response.items), frame(header, &fetched(response)))
                .with_slices(slices)
        }
        Response::Metadata(response) => read(Vec::new(), frame(header, &from_metadata(response))),
        Response::DescribeCluster(response) => read(Vec::new(), frame(header, &cluster(response))),
        Response::CheckCluster(result) => read(Vec::new(), frame(header, &checked(result))),
        Response::DescribeReplicas(response) => {
            read(Vec::new(), frame(header, &replicas(response)))
        }
        Response::ElectLeaders(response) => {
            change(error_codes(&response.items), frame(header, &elected(response)))
        }
        Response::StrayReplicas(response) => change(Vec::new(), frame(header, &strays(response))),
        Response::RebuildReplicas(response) => {
            change(Vec::new(), frame(header, &rebuilding(&response)))
        }
        Response::RemoveBroker(response) => change(Vec::new(), frame(header, &removal(response))),
        Response::UpgradeCluster(done) => change(Vec::new(), frame(header, &upgrade(&done))),
        Response::Voters(response) => change(Vec::new(), frame(header, &voters(response))),
        Response::CreateTopics(response) => {
            change(error_codes(&response.topics), frame(header, &created(response)))
        }
        Response::DeleteTopics(response) => {
            let codes = error_codes(&response.topics);
            let response = native::DeleteTopicsResponse { topics: removed(response) };
            change(codes, frame(header, &response))
        }
        Response::AlterTopics(response) => {
            let codes = error_codes(&response.topics);
            let response = native::AlterTopicsResponse { topics: outcomes(response) };
            change(codes, frame(header, &response))
        }
        Response::DescribeTopics(response) => read(Vec::new(), frame(header, &described(response))),
        Response::ListOffsets(response) => {
            read(error_codes(&response.items), frame(header, &listed(response)))
        }
        Response::InitProducer(response) => {
            let init_producer::Response { producer, epoch } = response;
            change(Vec::new(), frame(header, &native::InitProducerResponse { producer, epoch }))
        }
        Response::LeaderEpoch(response) => {
            read(error_codes(&response.items), frame(header, &epoch_ends(response)))
        }
        Response::DeleteRecords(response) => {
            change(error_codes(&response.items), frame(header, &deleted(response)))
        }
        Response::CompactTopics(response) => {
            change(error_codes(&response.items), frame(header, &compacted(response)))
        }
        Response::Group(response) => groups::encode(header, response),
        Response::Peer(response) => peer(header, response),
        // This protocol has no requests for them.
        Response::DescribeConfigs(_)
        | Response::DescribeProducers(_)
        | Response::LogDirs(_)
        | Response::Classic(_) => {
            let failure = Failure::other_kind();
            read(vec![failure.code], encode_failure(header.correlation, failure))
        }
    }
}

fn peer(header: &RequestHeader, response: peers::Response) -> EncodedResponse {
    let respond = |chunks| EncodedResponse::change(Vec::new(), chunks);
    match response {
        peers::Response::ClusterCall(body) => {
            respond(frame(header, &native::ClusterCallResponse { body }))
        }
        peers::Response::ReplicaFetch(fetched) => {
            let slices = fetched.records().map(|it| (it.records.len(), it.hold.clone())).collect();
            respond(frame(header, &from_fetched(fetched))).with_slices(slices)
        }
        peers::Response::ReplicaRead(read) => {
            let slices = read.iter().map(|read| (read.bytes().len(), read.pin())).collect();
            let records = read.map(Read::into_bytes);
            respond(frame(header, &native::ReplicaReadResponse { records })).with_slices(slices)
        }
        peers::Response::ReplicaSynced => respond(frame(header, &native::ReplicaSyncedResponse {})),
    }
}
