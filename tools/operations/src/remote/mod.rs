//! Shows, verifies and attaches the store of tiered topics.

mod attach;
mod catalogs;
mod rewind;
mod status;
mod tiers;
mod verify;

pub use attach::{AttachOptions, Attachment, attach};
pub use catalogs::{Catalogs, catalogs};
pub use status::{StoreStatus, status};
pub use tiers::{Tiers, is_tiered, remote_sizes};
pub use verify::{Verification, VerifyProgress, verify};
