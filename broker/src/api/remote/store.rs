//! The parts that the requests about the store share.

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

/// Clients repeat the request only if the store may answer later.
pub(super) fn store_failed(error: &StoreError) -> Failure {
    let code =
        if error.is_transient() { ErrorCode::StorageOffline } else { ErrorCode::InvalidConfig };
    Failure::new(code, error.to_string())
}

pub(super) fn described(catalog: KnownCatalog) -> DescribedCatalog {
    DescribedCatalog { name: catalog.name.to_string(), time: catalog.time }
}
