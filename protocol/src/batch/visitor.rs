//! Shows the records of a batch to a caller while the batch is checked, so that a further rule
//! needs no second decompression.

use super::record::HeadersRef;

/// Sees the records of one batch in their order. The batch may still turn out to be invalid.
pub trait RecordVisitor {
    /// Called for each record, with its index in the batch.
    fn visit(
        &mut self,
        index: i32,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: HeadersRef<'_>,
    );

    /// Called after the last record of a valid batch.
    fn finish(&mut self, record_count: i32);
}

/// Ignores all records.
impl RecordVisitor for () {
    #[inline]
    fn visit(&mut self, _: i32, _: Option<&[u8]>, _: Option<&[u8]>, _: HeadersRef<'_>) {}

    #[inline]
    fn finish(&mut self, _: i32) {}
}
