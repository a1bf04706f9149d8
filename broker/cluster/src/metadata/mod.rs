//! The metadata as values: its records, the image that results from them, and their encoding. Pure.

pub(crate) mod catalog;
pub(crate) mod cluster_settings;
pub(crate) mod delta;
pub(crate) mod entry_id;
pub(crate) mod erasures;
pub(crate) mod exported_access;
pub(crate) mod field;
pub(crate) mod former_names;
pub(crate) mod group_configs;
pub(crate) mod image;
mod invariants;
pub(crate) mod moves;
mod producer_owners;
mod racks;
pub(crate) mod record;
pub(crate) mod record_error;
pub(crate) mod replay;
pub(crate) mod replay_error;
pub(crate) mod request_id;
mod sharing;
pub(crate) mod sickness;
pub(crate) mod snapshot;
pub(crate) mod space_stop;
pub(crate) mod tiering;
pub(crate) mod trashed;
pub(crate) mod voters;
pub(crate) mod watches;
