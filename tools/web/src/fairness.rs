//! Keeps one address from taking all of the 256 requests that a broker serves at a time.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use axum::Extension;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;
use http_body_util::BodyExt;
use thalweg_operations::{Failure, FailureKind};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::error::HttpError;
use crate::options::Connection;

/// Generous, because all callers behind a proxy have its address.
const ADDRESS_REQUESTS_MAX: usize = 192;

/// The permits of the addresses that have requests in flight.
#[derive(Clone, Default)]
pub(crate) struct AddressPermits(Arc<Mutex<HashMap<IpAddr, Arc<Semaphore>>>>);

impl AddressPermits {
    fn acquire(&self, address: IpAddr) -> Result<OwnedSemaphorePermit, Failure> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, permits| permits.available_permits() < ADDRESS_REQUESTS_MAX);
        let permits =
            all.entry(address).or_insert_with(|| Arc::new(Semaphore::new(ADDRESS_REQUESTS_MAX)));
        Arc::clone(permits).try_acquire_owned().map_err(|_| {
            let text = format!("{ADDRESS_REQUESTS_MAX} requests and streams from {address} are in flight; try again");
            Failure::new(FailureKind::Overloaded, text)
        })
    }
}

pub(crate) async fn limit_address(
    State(permits): State<AddressPermits>,
    Extension(connection): Extension<Connection>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    let permit = permits.acquire(connection.address)?;
    // The closure lives as long as the body, so a stream keeps its permit.
    let hold = move |error: axum::Error| {
        let _held = &permit;
        error
    };
    Ok(next.run(request).await.map(|body| Body::new(body.map_err(hold))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_has_its_own_permits() {
        let permits = AddressPermits::default();
        let acquire = |last: u8| permits.acquire([192, 0, 2, last].into());
        let held: Vec<_> = (0..ADDRESS_REQUESTS_MAX).map(|_| acquire(1).unwrap()).collect();
        assert!(acquire(1).is_err() && acquire(2).is_ok());
        drop(held);
        let _permit = acquire(3).unwrap();
        assert_eq!(permits.0.lock().unwrap().len(), 1, "idle addresses are removed");
    }
}
