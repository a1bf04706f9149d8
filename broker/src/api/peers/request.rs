//! Requests between brokers, and the kind of connection that accepts each of them.

use std::sync::Arc;

use bytes::Bytes;
use thalweg_storage::Read;

use super::Session;
use crate::api::{Call, Context, Services, Started, Wait};
use crate::replication::{ReplicaFetch, ReplicaFetched, ReplicaRead, ReplicaSynced};

/// An encoded call for `cluster`. The response is the encoded reply.
#[derive(Debug)]
pub(crate) struct EncodedCall(pub(crate) Bytes);

impl Call for EncodedCall {
    type Response = Bytes;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, _: Arc<Services>, _: Context) -> Started<Self::Response> {
        refuse("cluster_call")
    }

    fn begin_for_broker(self, session: &Session, context: &Context) -> Started<Self::Response> {
        let Session::Calls(session) = session else { return refuse("cluster_call") };
        session.call(self.0, context.timeout)
    }
}

impl Call for ReplicaFetch {
    type Response = ReplicaFetched;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, _: Arc<Services>, _: Context) -> Started<Self::Response> {
        refuse("replica_fetch")
    }

    fn begin_for_broker(self, session: &Session, _: &Context) -> Started<Self::Response> {
        let Session::Replicas(session) = session else { return refuse("replica_fetch") };
        session.fetch(self)
    }
}

impl Call for ReplicaRead {
    /// `None` if this replica lacks the records, too.
    type Response = Option<Read>;
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, _: Arc<Services>, _: Context) -> Started<Self::Response> {
        refuse("replica_read")
    }

    fn begin_for_broker(self, session: &Session, _: &Context) -> Started<Self::Response> {
        let Session::Replicas(session) = session else { return refuse("replica_read") };
        session.read(self)
    }
}

impl Call for ReplicaSynced {
    type Response = ();
    const WAIT: Wait<Self> = Wait::Ordinary;

    fn begin(self, _: Arc<Services>, _: Context) -> Started<Self::Response> {
        refuse("replica_synced")
    }

    fn begin_for_broker(self, session: &Session, _: &Context) -> Started<Self::Response> {
        let Session::Replicas(session) = session else { return refuse("replica_synced") };
        session.synced(&self)
    }
}

/// Refuses a request on a connection that is not from a broker, or that was opened for other requests.
fn refuse<T>(name: &str) -> Started<T> {
    Started::not_authorized(format!(
        "{name} is accepted only from brokers of this cluster, on a connection that was opened for it"
    ))
}
