//! Bounds on what connections may take: slots, memory and lines in the log. The wait for
//! descriptors that are used up.

pub(super) mod admission;
pub(super) mod byte_budget;
pub(super) mod connection_slots;
pub(super) mod limits;
pub(super) mod log_rate_limiter;
pub(super) mod memory;
pub(super) mod shortages;
