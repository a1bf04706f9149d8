//! The parts that the requests about the store share.

use std::time::Duration;

use thalweg_cluster::{CatalogName, KnownCatalog, StoreProblem};
use thalweg_protocol::native::{DescribedCatalog, ErasureWait};
use thalweg_protocol::{ErrorCode, TopicPartition};
use thalweg_tiering::{Objects, StoreError};
use tokio::time::Instant;

use crate::api::{Failure, Services};
use crate::tiering::{StoreWait, check_erasable};

/// After this time a request that reads many objects begins no further object.
const STEP_MAX: Duration = Duration::from_secs(2);

/// The time for the metadata to catch up before the store is checked again.
const RECHECK_PAUSE: Duration = Duration::from_secs(1);

pub(in crate::api) fn objects(services: &Services) -> Result<&Objects, Failure> {
    let cache = services.cache.as_ref().ok_or_else(|| {
        let message = format!("broker {}: {}", services.table.me(), StoreProblem::NotConfigured);
        Failure::new(ErrorCode::InvalidConfig, message)
    })?;
    Ok(cache.objects())
}

/// Uses `InvalidConfig` because clients do not retry after it: the broker has retried already.
pub(in crate::api) fn store_failed(error: &StoreError) -> Failure {
    Failure::new(ErrorCode::InvalidConfig, error.to_string())
}

/// Gives up on the store before the client gives up, which would otherwise blame the broker.
pub(in crate::api) async fn in_time<T>(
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

/// Refuses an erasure in a tiered partition if the store could not confirm it.
pub(in crate::api) async fn check_erasure(
    services: &Services,
    partition: TopicPartition,
    timeout: Duration,
) -> Result<(), Failure> {
    let image = || services.metadata.image();
    if !image().topic(partition.topic).is_some_and(|topic| topic.is_tiered()) {
        return Ok(());
    }
    let refused = |reason: StoreWait| {
        let message =
            format!("no records are erased, because the topic is tiered: {}", reason.detail);
        Failure::new(ErrorCode::InvalidConfig, message)
    };
    let objects = objects(services)?;
    let check = async {
        // Outdated metadata, as after a restart, lacks the cluster's newest catalog. So only a
        // second check with current metadata refuses the store.
        let mut is_last = false;
        loop {
            match check_erasable(objects, &image).await {
                Err(reason) if reason.wait == ErasureWait::StoreUnusable && !is_last => {}
                checked => return checked.map_err(refused),
            }
            is_last = services.table.has_current_settings();
            tokio::time::sleep(RECHECK_PAUSE).await;
        }
    };
    in_time(timeout, check).await
}

pub(super) fn described(catalog: KnownCatalog) -> DescribedCatalog {
    DescribedCatalog { name: catalog.name.to_string(), time: catalog.time }
}

pub(super) fn step_end(timeout: Duration) -> Instant {
    Instant::now() + STEP_MAX.min(timeout / 4)
}

/// Accepts a name with its folder, too.
pub(super) fn catalog_name(text: &str) -> Result<CatalogName, Failure> {
    CatalogName::parse(text.rsplit('/').next().unwrap_or(text)).ok_or_else(|| {
        let message = "expected the name of a catalog as `thalweg remote catalogs` shows it";
        Failure::new(ErrorCode::InvalidConfig, message)
    })
}
