//! Shows, verifies and attaches the store of tiered topics.

mod attach;
mod status;
mod tiers;
mod verify;

pub use attach::{AttachOptions, Attachment, attach};
pub use status::{StoreStatus, status};
pub use tiers::{Tiers, is_tiered};
pub use verify::{Verification, VerifyProgress, verify};
