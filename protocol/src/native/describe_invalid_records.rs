//! The records in which the validation of schemas has recently found faults.

use super::wire::message;
use super::{Api, Request};
use crate::TimestampMs;

message! {
    /// Asks a broker which clients have sent it records without a schema of their topic. A broker
    /// keeps 1,000 entries in memory, each until a day after its last record. A tool sums the
    /// responses of all brokers.
    ///
    /// Needs the right `describe` on the topic.
    pub struct DescribeInvalidRecordsRequest {
        /// The topic; `None` asks for all topics that the user may describe.
        pub topic: Option<String>,
    }

    /// The invalid records that this broker remembers.
    pub struct DescribeInvalidRecordsResponse {
        /// One entry for each topic, client and fault.
        pub entries: Vec<InvalidRecordsEntry>,
    }

    /// The records of one client with the same fault. Contains nothing of their payload.
    pub struct InvalidRecordsEntry {
        /// The topic.
        pub topic: String,
        /// The client's user; `ANONYMOUS` without a login.
        pub user: String,
        /// The name that the client gave.
        pub client_name: String,
        /// The client's IP address.
        pub host: String,
        /// Whether the fault is in the keys, and not in the values.
        pub is_key: bool,
        /// `no_schema_id`, `unknown_schema`, `too_many_schemas` or `unchecked`. Later releases may
        /// add reasons.
        pub reason: String,
        /// Whether the records were refused, and not only counted.
        pub is_refused: bool,
        /// The number of records. A record counts again when it is sent again.
        pub records: u64,
        /// The time of the last record.
        pub last_seen: TimestampMs,
        /// The fault of the last batch with its remedy, for people.
        pub message: String,
        /// The number of all records in their batches, which a refusal fails as a whole.
        pub batch_records: u64,
    }
}

impl Request for DescribeInvalidRecordsRequest {
    const API: Api = Api::DescribeInvalidRecords;
    type Response = DescribeInvalidRecordsResponse;
}
