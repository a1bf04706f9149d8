//! The interface of a store, its errors, and the client that adds deadlines and retries.

mod client;
mod conditions;
mod error;
mod interface;
#[cfg(feature = "testing")]
mod sim;
mod window;

pub use client::{StoreClient, StoreTimeouts};
pub(crate) use conditions::ConditionSupport;
pub use conditions::test_conditions;
pub use error::{StoreError, StoreErrorKind, StoreOperation};
pub use interface::{
    Condition, Listed, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, Store, StoreFuture,
};
#[cfg(feature = "testing")]
pub use sim::{SimConditions, SimCounts, SimFaults, SimStore};
