//! The addresses of pages.

use thalweg_registry_client::SchemaKey;

use crate::link;

pub(crate) fn topic(name: &str) -> String {
    format!("/topics/{}", link::segment(name))
}

pub(crate) fn trashed(topic_id: &str) -> String {
    format!("/trash/{}", link::segment(topic_id))
}

pub(crate) fn record(topic_name: &str, partition: i32, offset: i64) -> String {
    format!("{}/{partition}/{offset}", topic(topic_name))
}

pub(crate) fn subject(name: &str) -> String {
    format!("/schemas/{}", link::segment(name))
}

pub(crate) fn version(subject_name: &str, version: i32) -> String {
    format!("{}?version={version}", subject(subject_name))
}

/// Without a subject, the settings of the whole registry.
pub(crate) fn schema_settings(subject_name: Option<&str>) -> String {
    subject_name.map_or_else(|| "/schema-settings".to_owned(), |name| subject(name) + "/settings")
}

/// Without a version, the deletion of the whole subject.
pub(crate) fn schema_deletion(subject_name: &str, version: Option<i32>) -> String {
    let version = version.map_or_default(|number| format!("/versions/{number}"));
    format!("{}{version}/delete", subject(subject_name))
}

/// Leads to a version with the schema that a record of this topic names.
pub(crate) fn schema(schema: SchemaKey, topic: &str) -> String {
    with_query("/schemas", &[("id", &schema.to_string()), ("topic", topic)])
}

pub(crate) fn group(name: &str) -> String {
    format!("/groups/{}", link::segment(name))
}

pub(crate) fn user(name: &str) -> String {
    format!("/users/{}", link::segment(name))
}

pub(crate) fn broker(id: i32) -> String {
    format!("/brokers/{id}")
}

/// Leaves out the parameters whose value is empty.
pub(crate) fn with_query(path: &str, pairs: &[(&str, &str)]) -> String {
    let given: Vec<_> = pairs.iter().copied().filter(|(_, value)| !value.is_empty()).collect();
    link::with_query(path, &given)
}
