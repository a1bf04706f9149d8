//! The real stores, through `object_store`: buckets of S3, GCS and Azure, and folders.
//!
//! Without the cloud identity, no request goes to a host other than the store and its login
//! service. Two checks ensure this: a bucket needs complete credentials, and the connector refuses
//! other hosts.

mod bucket;
mod connector;
mod credentials;
mod failure;
mod folder;
mod identity;
mod options;
mod origin;
mod proxy;
mod requests;
#[cfg(test)]
mod tests;

pub use options::{OpenError, StoreOptions};
pub use requests::Backend;
