//! The handlers of the routes. Each reads the state, and returns a response or the records of a
//! change.

pub(crate) mod compatibility;
pub(crate) mod configuring;
pub(crate) mod deleting;
pub(crate) mod diagnosing;
pub(crate) mod listing;
pub(crate) mod reading;
pub(crate) mod registering;
mod showing;
mod submitted;
