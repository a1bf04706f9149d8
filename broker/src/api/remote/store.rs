//! The parts that the requests about the store share.

use std::time::Duration;

use thalweg_protocol::ErrorCode;
use thalweg_protocol::native::DescribedCatalog;
use thalweg_remote::{Objects, StoreError};

use crate::api::{Failure, Services};
use crate::cluster::{KnownCatalog, StoreProblem};

pub(super) fn objects(services: &Services) -> Result<&Objects, Failure> {
    let cache = services.cache.as_ref().ok_or_else(|| {
        let message = format!("broker {}: {}", services.table.me(), StoreProblem::NotConfigured);
        Failure::new(ErrorCode::InvalidConfig, message)
    })?;
    Ok(cache.objects())
}

/// Clients do not repeat the request, because the broker has done so already.
pub(super) fn store_failed(error: &StoreError) -> Failure {
    Failure::new(ErrorCode::InvalidConfig, error.to_string())
}

/// Gives up on the store before the client gives up, which would otherwise blame the broker.
pub(super) async fn in_time<T>(
    timeout: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let time = timeout / 4 * 3;
    tokio::time::timeout(time, work).await.unwrap_or_else(|_| {
        let message = format!(
            "the store is unreachable, slow or throttling: it has not responded within {time:.1?}; check tiering.endpoint, \
             the network and the store's health, or allow a longer timeout"
        );
        Err(Failure::new(ErrorCode::InvalidConfig, message))
    })
}

pub(super) fn described(catalog: KnownCatalog) -> DescribedCatalog {
    DescribedCatalog { name: catalog.name.to_string(), time: catalog.time }
}
