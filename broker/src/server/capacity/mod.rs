//! Bounds on what connections may take: slots and memory. The wait for descriptors that are used
//! up.

pub(super) mod admission;
pub(super) mod byte_budget;
pub(super) mod connection_slots;
pub(super) mod limits;
pub(super) mod memory;
pub(super) mod shortages;
