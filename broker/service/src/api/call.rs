//! The declaration of each request: the type of its response, what it waits for, the rights that it
//! needs, and its handler.

use std::marker::PhantomData;
use std::sync::Arc;

use thalweg_protocol::TopicPartition;

use super::current::{possibly_outdated, wait_until_current};
use super::peers::PeerSession;
use super::{Authorized, Context, Guard, Services, Started};

/// A request, independent of the protocol.
pub trait Call: Sized + Send + 'static {
    type Response: Send + 'static;

    const WAIT: Wait<Self> = Wait::Ordinary;

    /// Whether this is a write that its client sends again if it gets no response.
    fn is_awaited_write(&self) -> bool {
        false
    }

    /// Checks the rights of a client, and removes the items for which it has none. Has no default,
    /// so that no request lacks a rule.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response>;

    /// Handles the request of a client. Effects whose order matters have happened when this
    /// returns, so the requests of one connection take effect in their order. Only waits overlap.
    fn begin(self, checked: Checked<Self>) -> Started<Self::Response>;

    /// Handles the request of another broker. Most requests are for clients only.
    fn begin_for_broker(self, _: &PeerSession, _: &Context) -> Started<Self::Response> {
        Started::not_authorized(NO_CLIENTS.to_owned())
    }
}

pub(super) const NO_CLIENTS: &str =
    "a connection between brokers serves no clients; open one for data or control";

/// The reason for which a request `C` may wait, besides its own work. The response of a request
/// with such a reason shows a later state than the request has found, so it is sent only while the
/// client's session lasts.
pub enum Wait<C> {
    /// Nothing else.
    Ordinary,
    /// Its response depends on the newest records of these partitions. So it begins only when this
    /// broker knows that it still leads them.
    ForLeadership(fn(&C, &Services) -> Vec<TopicPartition>),
    /// Records that are not written yet.
    ForRecords,
    /// The other members of its group, beyond the time limit for requests.
    ForRebalance,
}

/// The argument of a handler, which proves that its request `C` has passed its rule. Only
/// `begin_checked` can create this value, so nothing else can call a handler.
pub struct Checked<C> {
    pub(super) services: Arc<Services>,
    pub(super) context: Context,
    proof: PhantomData<fn(C)>,
}

/// Checks the request of a client, and handles the permitted part. A handler that needs another
/// request calls this, too.
pub(super) fn begin_checked<C: Call>(
    mut call: C,
    services: Arc<Services>,
    context: Context,
) -> Started<C::Response> {
    let permit = match call.rule(&Guard::new(&services, &context)) {
        Ok(permit) => permit,
        Err(failure) => return Started::Ready(Err(failure)),
    };
    let checked = Checked { services, context, proof: PhantomData };
    // The constant condition keeps this branch from being compiled for every request.
    if const { matches!(C::WAIT, Wait::ForLeadership(_)) }
        && let Wait::ForLeadership(partitions) = C::WAIT
        && let Some(partitions) =
            possibly_outdated(&checked.services, || partitions(&call, &checked.services))
    {
        return Started::pending(async move {
            wait_until_current(&checked.services, &partitions, checked.context.timeout).await?;
            permit.finish(call.begin(checked)).response().await
        });
    }
    permit.finish(call.begin(checked))
}
