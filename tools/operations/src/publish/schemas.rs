//! Notices a record without a schema on its way into a topic whose consumers expect schemas.

use std::time::Duration;

use thalweg_client::Client;
use thalweg_schemas::{SchemaId, may_be_coincidence, schema_id};

use super::draft::Draft;
use crate::read::{ReadRequest, newest};

/// The number of records that are looked at, so that a few plain records do not hide the others.
const SAMPLE_COUNT: usize = 20;

const WAIT_MAX: Duration = Duration::from_secs(5);

/// The warning if the newest records of the topic have a schema that the draft lacks. `None` also
/// if they cannot be read: a user may have only the right to write.
pub async fn missing_schema(
    client: &Client,
    topic: &ReadRequest,
    draft: &Draft<'_>,
) -> Option<String> {
    let read = tokio::time::timeout(WAIT_MAX, newest(client, topic, SAMPLE_COUNT));
    let records = read.await.ok()?.ok()?.records;
    let values = records.iter().rev().filter_map(|it| it.value.as_deref());
    let keys = records.iter().rev().filter_map(|it| it.key.as_deref());
    let of_value = lacking(draft.value.as_deref(), values).map(|id| ("value", id));
    let (part, id) = of_value.or_else(|| Some(("key", lacking(draft.key.as_deref(), keys)?)))?;
    Some(format!(
        "the {part}s of topic {} have a schema (id {id}), but this {part} has none, so consumers may fail on it",
        topic.topic
    ))
}

/// The id of the first schema among the `stored` keys or values, if `new` is present and has no
/// schema.
fn lacking<'a>(new: Option<&[u8]>, stored: impl Iterator<Item = &'a [u8]>) -> Option<SchemaId> {
    new.filter(|bytes| schema_id(bytes).is_none())?;
    stored.filter(|bytes| !may_be_coincidence(bytes)).find_map(schema_id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integers_and_uuids_show_no_schema() {
        let id = |stored: &[u8]| lacking(Some(b"new"), [stored].into_iter()).map(SchemaId::get);
        assert_eq!(id(&1_700_000_000_000_i64.to_be_bytes()), None);
        assert_eq!(id(b"\0\x71bcdefghijklmno"), None);
        assert_eq!(id(b"\0\0\0\0\x07\x02a"), Some(7));
    }
}
