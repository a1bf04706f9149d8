//! A broker gets its cluster while another broker asks it for its plan.

use std::sync::Arc;

use thalweg_protocol::native::{ClusterCallRequest, Purpose};
use thalweg_protocol::{BrokerId, ClusterId};
use tokio::sync::watch;

use super::{Called, caller};
use crate::cluster::{BlankBroker, ClusterCall, ClusterReply};
use crate::server::peers::caller::Caller;
use crate::server::peers::open::FirstCalls;
use crate::server::peers::{BlankService, ClusterSecret};

/// A member's reply under the identity of a blank broker would look like a second cluster, and the caller would not start.
#[tokio::test]
async fn replies_fit_the_identity_that_the_caller_was_told() {
    let none = ClusterSecret::default();
    let called = Called::listen(2, &none, 0);
    let blank = called.server(Arc::new(BlankService(watch::channel(BlankBroker::Decided).1)));
    called.access.serve_while_starting(ClusterId::NONE, BrokerId::NONE, blank);

    let identity = caller(ClusterId::NONE, &none, &[]).credentials().identity;
    let caller = Caller::new(&none, called.address.ip(), identity, None).unwrap();
    let mut calls = FirstCalls::connect(called.address).await.unwrap();
    calls.handshake(Purpose::Joining, BrokerId::NONE).await.unwrap();
    let (hellos, proof) = caller.prove(&calls.send(&caller.greet()).await.unwrap().token).unwrap();
    called.join(2, ClusterId::random());
    let told = caller.accept(&hellos, &calls.send(&proof).await.unwrap().token).unwrap();
    assert_eq!(told.cluster, ClusterId::NONE);

    let request = ClusterCallRequest { body: ClusterCall::DescribeController.encode() };
    let reply = ClusterReply::decode(calls.send(&request).await.unwrap().body).unwrap();
    assert_eq!(reply, ClusterReply::WithoutCluster(BlankBroker::Decided));
}
