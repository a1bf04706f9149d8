//! The handle for administration. The other files of this module have its methods.

use std::sync::Arc;

use crate::router::Router;

/// Administers topics, groups, access and the cluster. Cheap to clone.
///
/// Each operation is retried until it succeeds, is refused for good, or the client's
/// [`api_timeout`](crate::ClientBuilder::api_timeout) has passed.
#[derive(Clone, Debug)]
pub struct Admin {
    pub(super) router: Arc<Router>,
    /// After [`Self::overview`], the addresses of the brokers that are worth asking, the best
    /// first.
    pub(super) among: Option<Arc<[Arc<str>]>>,
}
