//! Makes a record to publish from a consumed record.

use crate::consumer::ConsumedRecord;
use crate::record::Record;

impl<'a> Record<'a> {
    /// The key, the value and all headers of a consumed record, to forward it. A missing key or
    /// value stays missing.
    ///
    /// The copy gets its partition from its key, and the time of sending as its timestamp, so that
    /// retention does not delete the copy of an old record at once.
    ///
    /// ```
    /// # fn example(consumed: thalweg_client::ConsumedRecord) {
    /// use thalweg_client::Record;
    ///
    /// let late = Record::copy_of(&consumed).to("late").header("reason", "after midnight");
    /// # }
    /// ```
    pub const fn copy_of(record: &'a ConsumedRecord) -> RecordCopy<'a> {
        RecordCopy(record)
    }
}

/// The result of [`Record::copy_of`], which still needs a topic.
#[derive(Clone, Copy, Debug)]
#[must_use = "`to` makes the record"]
#[non_exhaustive]
pub struct RecordCopy<'a>(&'a ConsumedRecord);

impl<'a> RecordCopy<'a> {
    /// The copy as a record for `topic`.
    pub fn to(self, topic: &'a (impl AsRef<str> + ?Sized)) -> Record<'a> {
        Record {
            key: self.0.key.as_deref(),
            value: self.0.value.as_deref(),
            headers: self.0.headers.iter().collect(),
            ..Record::to(topic)
        }
    }
}
