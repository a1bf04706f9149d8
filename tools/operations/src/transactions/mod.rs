//! Lists transactional ids with their open transactions.

mod list;
mod shown;

pub use list::list;
pub use shown::{Ends, ShownTransaction, TransactionPartition};
