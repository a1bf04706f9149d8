//! Decides which requests a connection may send. That depends on who opened it.

use std::sync::Arc;

use thalweg_protocol::ErrorCode;

use super::current::{begin_later, may_be_outdated};
use super::dispatch::begin_now;
use super::peers::{CallerSession, FollowerSession};
use super::{Context, Failure, Request, Services, Started};

/// Handles the requests of one connection.
pub(crate) enum Service {
    /// For clients: all requests except those between brokers.
    Client(Arc<Services>),
    /// For calls of another broker.
    Calls(CallerSession),
    /// For a broker that follows partitions of this one, or that coordinates a group which reads them.
    Replicas(FollowerSession),
}

impl Service {
    pub(crate) fn begin(&self, request: Request, context: Context) -> Started {
        match (self, request) {
            (Self::Client(services), request) => begin(services, request, context),
            (Self::Calls(session), Request::Peer(request)) => session.begin(request, &context),
            (Self::Replicas(session), Request::Peer(request)) => session.begin(request),
            (Self::Replicas(session), Request::ListOffsets(request)) => session.find(request),
            (Self::Calls(_) | Self::Replicas(_), _) => {
                let message =
                    "a connection between brokers serves no clients; open one for data or control";
                Started::Ready(Err(Failure::new(ErrorCode::NotAuthorized, message)))
            }
        }
    }
}

/// Begins a request. Its appends are finished when this returns, so the requests of one connection take effect in their
/// order. Only waits overlap.
fn begin(services: &Arc<Services>, request: Request, context: Context) -> Started {
    let services = Arc::clone(services);
    if may_be_outdated(&services, &request) {
        return begin_later(services, request, context);
    }
    begin_now(services, request, context)
}
