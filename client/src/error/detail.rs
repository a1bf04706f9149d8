//! The facts of a refusal that its error code does not tell.

use thalweg_protocol::native::RefusedRecord;

use super::SecurityProblem;

/// A fact about a refusal, for programs. Messages are for people, and may change in any release.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusalDetail {
    /// Client and broker do not agree on TLS or the login.
    #[non_exhaustive]
    Security {
        /// The kind of problem.
        problem: SecurityProblem,
        /// The cause, without the [remedy](SecurityProblem::remedy).
        reason: String,
    },
    /// The topic of this name does not exist.
    UnknownTopic(String),
    /// The operation needs a queue, and no group has its name.
    UnknownQueue,
    /// A batch is refused because of this record. Brokers of release 0.6.0 do not tell that.
    #[non_exhaustive]
    Record {
        /// Compare it with [`Receipt::index_in_batch`](crate::Receipt::index_in_batch).
        index: u32,
        /// Whether the topic demands a schema for keys, and the key has no schema id.
        key_lacks_schema_id: bool,
        /// Whether the topic demands a schema for values, and the value has no schema id.
        value_lacks_schema_id: bool,
    },
}

impl RefusalDetail {
    pub(crate) const fn of_record(record: RefusedRecord) -> Self {
        let RefusedRecord { index, key_lacks_schema_id, value_lacks_schema_id } = record;
        Self::Record { index, key_lacks_schema_id, value_lacks_schema_id }
    }
}
