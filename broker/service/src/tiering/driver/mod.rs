//! The tasks that execute the steps of the planners. They sleep until the cluster has its first
//! tiered topic.

mod backlog_sizes;
mod catalog_damage;
mod confirmation;
mod controller;
mod damage;
mod directory_reads;
mod loss_search;
mod mender;
mod options;
mod retention;
mod schemas;
mod survey;
mod uploader;

#[cfg(test)]
pub(super) use backlog_sizes::BacklogSizes;
pub(crate) use catalog_damage::recheck_catalog;
pub(crate) use confirmation::confirm_expired;
pub(crate) use controller::{sweep_store, write_catalogs};
pub(crate) use damage::recheck_damage;
pub(crate) use loss_search::search_losses;
pub(crate) use mender::mend_store;
pub(crate) use options::TieringOptions;
pub(crate) use retention::retain;
pub(crate) use schemas::{SchemaSource, copy_schemas};
pub(crate) use survey::survey;
pub(crate) use uploader::upload;
