//! The declaration of each request: the type of its response, what it waits for, and its handler.

use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::peers::Session;
use super::{Context, Services, Started};

/// A request, independent of the protocol. Only `Service::begin` calls its handlers.
pub(crate) trait Call: Sized + Send + 'static {
    type Response: Send + 'static;

    const WAIT: Wait<Self>;

    /// Handles the request of a client. Effects whose order matters have happened when this returns, so the requests of one
    /// connection take effect in their order. Only waits overlap.
    fn begin(self, services: Arc<Services>, context: Context) -> Started<Self::Response>;

    /// Handles the request of another broker. Most requests are for clients only.
    fn begin_for_broker(self, _: &Session, _: &Context) -> Started<Self::Response> {
        Started::not_authorized(NO_CLIENTS.to_owned())
    }
}

pub(super) const NO_CLIENTS: &str =
    "a connection between brokers serves no clients; open one for data or control";

/// The reason for which a request `C` may wait, besides its own work.
pub(crate) enum Wait<C> {
    /// Nothing else.
    Ordinary,
    /// Its response depends on the newest records of these partitions. So it begins only when this broker knows that it still
    /// leads them.
    ForLeadership(fn(&C, &Services) -> Vec<TopicPartition>),
    /// The other members of its group, beyond the time limit for requests.
    ForRebalance,
}
