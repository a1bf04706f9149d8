//! The records that validated topics have recently refused or counted.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use thalweg_protocol::TimestampMs;
use thalweg_protocol::native::{DescribeInvalidRecordsRequest, InvalidRecordsEntry};

use super::Admin;
use crate::error::AdminError;

/// The records of one client that lack a schema of their topic for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvalidRecords {
    /// The topic.
    pub topic: String,
    /// The client's user; `ANONYMOUS` without a login.
    pub user: String,
    /// The name that the client gave.
    pub client_id: String,
    /// The client's IP address.
    pub host: String,
    /// Whether the fault is in the keys, and not in the values.
    pub is_key: bool,
    /// `no_schema_id`, `unknown_schema`, `too_many_schemas`, or `unchecked` if the registry could
    /// not answer. Later releases may add reasons.
    pub reason: String,
    /// Whether the records were refused, and not only counted.
    pub is_refused: bool,
    /// The number of records. A record counts again when it is sent again.
    pub records: u64,
    /// The number of all records in their batches, which a refusal fails as a whole.
    pub batch_records: u64,
    /// The time of the last record.
    pub last_seen: TimestampMs,
    /// The fault of the last batch with its remedy. Contains nothing of the payload.
    pub message: String,
}

impl Admin {
    /// The invalid records of this topic, or of all topics that the user may describe; the newest
    /// first. A broker remembers a client for a day after its last invalid record, but not across
    /// a restart. Leaves out the brokers that do not respond.
    pub async fn invalid_records(
        &self,
        topic: Option<&str>,
    ) -> Result<Vec<InvalidRecords>, AdminError> {
        let request = DescribeInvalidRecordsRequest { topic: topic.map(str::to_owned) };
        let answers = self.ask_all(&request).await?;
        let responses = answers.into_iter().filter_map(|(_, answer)| answer.ok());
        Ok(summed(responses.flat_map(|response| response.entries).collect()))
    }
}

/// Adds up the entries that several brokers have for the same client and fault.
fn summed(mut entries: Vec<InvalidRecordsEntry>) -> Vec<InvalidRecords> {
    entries.sort_by_key(|entry| Reverse(entry.last_seen));
    let mut sums = BTreeMap::new();
    for entry in entries {
        let texts = [&entry.topic, &entry.user, &entry.client_name, &entry.host, &entry.reason];
        let key = (texts.map(String::clone), entry.is_key, entry.is_refused);
        let newest = InvalidRecords {
            topic: entry.topic,
            user: entry.user,
            client_id: entry.client_name,
            host: entry.host,
            is_key: entry.is_key,
            reason: entry.reason,
            is_refused: entry.is_refused,
            records: 0,
            batch_records: 0,
            last_seen: entry.last_seen,
            message: entry.message,
        };
        let sum = sums.entry(key).or_insert(newest);
        sum.records = sum.records.saturating_add(entry.records);
        let batch_records = entry.batch_records.max(entry.records);
        sum.batch_records = sum.batch_records.saturating_add(batch_records);
    }
    let mut sums: Vec<_> = sums.into_values().collect();
    sums.sort_by_key(|sum| Reverse(sum.last_seen));
    sums
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_brokers_are_summed_newest_first() {
        let entry = |client: &str, records, ms| InvalidRecordsEntry {
            topic: "orders".to_owned(),
            user: "ann".to_owned(),
            client_name: client.to_owned(),
            host: "192.0.2.7".to_owned(),
            is_key: false,
            reason: "no_schema_id".to_owned(),
            is_refused: true,
            records,
            batch_records: if ms == 10 { 0 } else { 100 },
            last_seen: TimestampMs::new(ms),
            message: format!("at {ms}"),
        };
        let sums = summed(vec![entry("shop", 1, 10), entry("mail", 2, 20), entry("shop", 4, 30)]);
        let sums: Vec<_> = sums
            .iter()
            .map(|it| (&*it.client_id, it.records, it.batch_records, &*it.message))
            .collect();
        assert_eq!(sums, [("shop", 5, 101, "at 30"), ("mail", 2, 100, "at 20")]);
    }
}
