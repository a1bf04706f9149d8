//! A replacement for the client's own way to reach a broker.

use std::sync::Arc;
use std::{fmt, io};

use futures_util::future::{BoxFuture, FutureExt};
use thalweg_tls::Stream;

type Dialing = BoxFuture<'static, io::Result<Stream>>;

/// Opens a stream to the broker that advertises an address.
#[derive(Clone)]
pub(crate) struct Dialer(Arc<dyn Fn(String) -> Dialing + Send + Sync>);

impl Dialer {
    pub(crate) fn new<F>(dial: impl Fn(String) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = io::Result<Stream>> + Send + 'static,
    {
        Self(Arc::new(move |address| dial(address).boxed()))
    }

    pub(super) fn dial(&self, address: &str) -> Dialing {
        (self.0)(address.to_owned())
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Dialer")
    }
}
