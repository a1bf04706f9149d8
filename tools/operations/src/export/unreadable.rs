//! The values that an export could not write in the requested form.

use thalweg_client::ConsumedRecord;
use thalweg_registry_client::DecodedRecord;

use crate::Failure;
use crate::values::{count, printable};

/// The export goes on after such a value, so that one bad record hides no other, and fails at its
/// end.
#[derive(Clone, Debug, Default)]
pub struct UnreadableValues {
    count: u64,
    /// The place of the first value, and the reason.
    first: Option<String>,
}

impl UnreadableValues {
    pub(super) fn add(&mut self, record: &ConsumedRecord, reason: &str) {
        self.count += 1;
        self.first.get_or_insert_with(|| format!("{}: {}", address(record), printable(reason)));
    }

    /// Adds the record if its key or value could not be decoded with its schema.
    pub fn add_undecoded(&mut self, record: &ConsumedRecord, decoded: &DecodedRecord) {
        if let Some(error) = decoded.error() {
            self.add(record, &error.to_string());
        }
    }

    /// `consequence` says what the export has instead of such a value.
    pub fn check(&self, consequence: &str) -> Result<(), Failure> {
        let Some(first) = &self.first else { return Ok(()) };
        let values = count(self.count, "value");
        Err(Failure::failed(format!(
            "the export is incomplete: {values} could not be read as JSON, first at {first}; {consequence}"
        )))
    }
}

pub(super) fn address(record: &ConsumedRecord) -> String {
    format!("{}:{} offset {}", record.topic, record.partition, record.offset)
}
