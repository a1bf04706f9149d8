//! Requests of other brokers. Only connections whose other end has authenticated itself as a broker
//! of this cluster may send them.

mod calls;
mod replicas;
mod request;
mod session;

pub(crate) use calls::{CallServer, CallerSession};
pub(crate) use replicas::{FollowerSession, ReplicaServer};
pub(crate) use request::{EncodedCall, EncodedShardCall};
pub(crate) use session::Session;
