//! Fills the form for publishing with a stored record.
//!
//! A key or value that has a schema is edited as JSON, with the version that has written it. If
//! that JSON cannot be encoded again without a change, the form has the stored bytes instead.

use thalweg_client::ConsumedRecord;
use thalweg_operations::publish::EncoderCache;
use thalweg_operations::read::Encoding;
use thalweg_operations::schemas;
use thalweg_registry_client::{Decoded, VersionName};

use super::draft::DraftFields;
use crate::caller::Caller;
use crate::pages::viewer::Viewer;

const OTHER_KEY_OR_HEADERS: &str = "The copy differs from the record: this form cannot hold its \
    empty key, or the name of one of its headers.";

const OTHER_BYTES: &str = "Even without an edit, the value's JSON is encoded to other bytes than \
    the record has. To keep them, select the record in the table, and publish it from there.";

/// Returns the fields, and the warnings about their differences from the record.
pub(super) async fn fields_of(
    viewer: &Viewer,
    caller: &Caller,
    record: &ConsumedRecord,
) -> (DraftFields, Vec<String>) {
    let decoded = Encoding::Readable.decode(&viewer.decoder, record).await;
    let mut fields = DraftFields::of(record, &decoded);
    let mut warnings = Vec::new();
    if !fields.is_copy_of(record) {
        warnings.push(OTHER_KEY_OR_HEADERS.to_owned());
    }
    if let Some((json, schema)) = json_and_version(viewer, record, decoded.key.as_ref()).await {
        let readable = fields.with_key_json(json, &schema);
        if encode(caller, &readable, record).await.is_some() {
            fields = readable;
        }
    }
    if let Some((json, schema)) = json_and_version(viewer, record, decoded.value.as_ref()).await {
        let readable = fields.with_value_json(json, &schema);
        if let Some(has_same_value) = encode(caller, &readable, record).await {
            fields = readable;
            warnings.extend((!has_same_value).then(|| OTHER_BYTES.to_owned()));
        }
    }
    (fields, warnings)
}

/// The form encodes only with the cluster's own registry.
async fn json_and_version<'a>(
    viewer: &Viewer,
    record: &ConsumedRecord,
    part: Option<&'a Decoded>,
) -> Option<(&'a str, VersionName)> {
    let part = part.filter(|_| viewer.decoder.uses_cluster())?;
    let json = part.json.as_deref().ok()?;
    let topic = Some(record.topic.as_str());
    Some((json, schemas::version_of(&viewer.registry(), part.schema, topic).await.ok()?))
}

/// Returns whether the value gets its stored bytes, or `None` if publishing would be refused.
async fn encode(caller: &Caller, fields: &DraftFields, record: &ConsumedRecord) -> Option<bool> {
    let options = fields.schemas().ok()?;
    let encoders = caller.cached::<EncoderCache>().get(caller.client(), &options).await.ok()?;
    let draft = fields.encoded(&encoders).ok()?;
    draft.possible_changes.is_empty().then(|| draft.value.as_deref() == record.value.as_deref())
}
