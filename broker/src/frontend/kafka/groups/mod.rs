//! Groups: membership with the classic and the newer protocol, committed offsets, and their administration.

mod administration;
mod consumer;
mod membership;
mod offsets;

pub(super) use administration::{distinct, java_address, state};
pub(super) use consumer::{assignment, valid_names};
pub(super) use offsets::commit_of;
