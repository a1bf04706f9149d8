//! The tasks that execute the steps of the planners. They sleep until the cluster has its first
//! tiered topic.

mod backlog_sizes;
mod catalog_damage;
mod confirmation;
mod controller;
mod damage;
mod directory_reads;
mod eraser;
mod led_updates;
mod loss_search;
mod mender;
mod options;
mod retention;
mod schemas;
mod tasks;
mod uploader;

#[cfg(test)]
pub(super) use backlog_sizes::BacklogSizes;
pub use options::TieringOptions;
pub use schemas::SchemaSource;
pub use tasks::tasks;
