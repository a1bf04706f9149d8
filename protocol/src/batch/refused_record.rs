//! Names the record for which a broker refuses a whole batch.

use std::fmt;

/// The index in its batch of the record for which the batch is refused. It is displayed as
/// `record 3:`, and the reason follows.
///
/// The native protocol has no field for this index, so clients read it from the broker's message.
/// The wording is therefore a part of the protocol, and must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedRecord(pub i32);

const BEFORE_INDEX: &str = "record ";
const AFTER_INDEX: char = ':';

impl RefusedRecord {
    /// The record that the message of a refusal names, if any.
    pub fn named_in(message: &str) -> Option<Self> {
        let (_, rest) = message.split_once(BEFORE_INDEX)?;
        let (index, _) = rest.split_once(AFTER_INDEX)?;
        index.parse().ok().map(Self)
    }
}

impl fmt::Display for RefusedRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{BEFORE_INDEX}{}{AFTER_INDEX}", self.0)
    }
}
