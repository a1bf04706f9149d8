//! Names the record for which a broker refuses a whole batch.

use std::fmt;

/// The index in its batch of the record for which the batch is refused. It is displayed as
/// `record 3:`, and the reason follows.
///
/// The native protocol has no field for this index, so tools read it from the broker's message.
/// The wording is therefore a part of the protocol, and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedRecord(pub i32);

impl fmt::Display for RefusedRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "record {}:", self.0)
    }
}
