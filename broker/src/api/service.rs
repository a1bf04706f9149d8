//! The one entry through which every request passes. What a connection may send depends on who opened it.

use std::sync::Arc;

use super::current::{possibly_outdated, wait_until_current};
use super::peers::Session;
use super::{Call, Context, Services, Started, Wait};

/// Handles the requests of one connection.
pub(crate) enum Service {
    /// For clients: all requests except those between brokers.
    Client(Arc<Services>),
    /// For another broker of this cluster.
    Broker(Session),
}

impl Service {
    pub(crate) fn begin<C: Call>(&self, call: C, context: Context) -> Started<C::Response> {
        let services = match self {
            Self::Client(services) => Arc::clone(services),
            Self::Broker(session) => return call.begin_for_broker(session, &context),
        };
        // The constant condition keeps this branch from being compiled for every request.
        if const { matches!(C::WAIT, Wait::ForLeadership(_)) }
            && let Wait::ForLeadership(partitions) = C::WAIT
            && let Some(partitions) = possibly_outdated(&services, || partitions(&call, &services))
        {
            return Started::pending(async move {
                wait_until_current(&services, &partitions, context.timeout).await?;
                call.begin(services, context).response().await
            });
        }
        call.begin(services, context)
    }
}
