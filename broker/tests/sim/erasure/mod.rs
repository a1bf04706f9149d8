//! An operator erases records of a further topic, during all faults.
//!
//! Invariants:
//! - A replica lacks only the records that the operator has named, in their leader epochs. All
//!   other invariants hold as if it still had those.
//! - When an order ends, and at the end of the history, no replica has its values in its folder or
//!   its journal, and no object of the head has them. `.cut` files, older copies of disks and
//!   recoveries are excepted.
//! - Every order ends once the faults have.

mod defects;
mod operator;

pub use operator::ErasureScenario;
