//! Converts between the bytes that a type serializes to and a value in Confluent's framing.

use std::borrow::Cow;

use futures_util::future::BoxFuture;
use serde::Deserialize;
use thalweg_registry_client::{
    DecodeError, Decoder, Document, Registry, RegistryError, Version, VersionName, escaped,
};
use thalweg_schema_formats::{
    Encoder, SchemaId, SchemaKey, VALUE_SCHEMA_HEADER, split, split_header,
};
use tokio::sync::OnceCell;

use super::error::TopicError;
use super::schema::SchemaUse;
use crate::admin::Admin;
use crate::consumer::ConsumedRecord;
use crate::error::AdminError;

pub(super) struct SchemaCodec {
    topic: String,
    registry: Registry,
    subject: String,
    document: Document,
    may_register: bool,
    /// The id of `document`. A program that only reads never asks for it.
    id: OnceCell<u32>,
    own: Encoder,
    is_prost: bool,
    /// Fetches and caches the schemas of writers.
    writers: Decoder,
}

#[derive(Deserialize)]
struct Registration {
    id: u32,
}

impl SchemaCodec {
    /// Calls the registry only for references, or for the latest version.
    pub(super) fn open(
        admin: Admin,
        topic: &str,
        SchemaUse { schema, format, message, is_prost }: SchemaUse,
    ) -> BoxFuture<'_, Result<Self, TopicError>> {
        Box::pin(async move {
            let invalid = |cause: String| TopicError::InvalidSchema {
                topic: topic.to_owned(),
                cause: cause.into(),
            };
            let failed = |error| failed_call(topic, error);
            let registry = Registry::of_cluster(admin.clone());
            let subject = schema.subject.unwrap_or_else(|| format!("{topic}-value"));
            let references = Some(schema.references).filter(|all| !all.is_empty());
            let (id, document) = match schema.text {
                Some(schema) => {
                    let schema_type = Some(format);
                    (None, Document { schema, schema_type, references, ..Document::default() })
                }
                None if references.is_some() => {
                    return Err(invalid("the latest version has its own references".to_owned()));
                }
                None => {
                    let path = VersionName::new(&subject, None).path();
                    let latest: Version = registry.get(&path).await.map_err(failed)?;
                    (Some(latest.id), latest.document)
                }
            };
            if document.format() != format {
                let found = document.format();
                return Err(invalid(format!("subject {subject} has {found}, not {format}")));
            }
            let source = registry.source(&subject, document.clone()).await.map_err(failed)?;
            let own = Encoder::compile(source, message).await.map_err(invalid)?;
            Ok(Self {
                topic: topic.to_owned(),
                registry,
                subject,
                document,
                may_register: schema.may_register,
                id: OnceCell::new_with(id),
                own,
                is_prost,
                writers: Decoder::of_cluster(admin).for_topic(topic),
            })
        })
    }

    pub(super) async fn encode(&self, serialized: &[u8]) -> Result<Vec<u8>, TopicError> {
        let id = self.id.get_or_try_init(|| self.register()).await;
        let id = *id.map_err(|error| failed_call(&self.topic, error))?;
        let framed = match SchemaId::new(id) {
            Some(id) if self.is_prost => self.own.frame_message(id, serialized),
            Some(id) => self.own.encode(id, serialized),
            None => Err(format!("the registry has assigned the invalid id {id}")),
        };
        framed.map_err(|cause| TopicError::encode(&self.topic, cause))
    }

    /// Looks the schema up first, because that needs no right to change the subject.
    fn register(&self) -> BoxFuture<'_, Result<u32, RegistryError>> {
        Box::pin(async move {
            let path = format!("/subjects/{}", escaped(&self.subject));
            let found = self.registry.send("POST", &path, &self.document).await;
            let Registration { id } = match found {
                Err(error) if self.may_register && error.status() == Some(404) => {
                    self.registry.send("POST", &format!("{path}/versions"), &self.document).await?
                }
                found => found?,
            };
            Ok(id)
        })
    }

    /// Returns the bytes from which the type deserializes itself.
    pub(super) async fn decode(
        &self,
        record: &ConsumedRecord,
        value: &[u8],
    ) -> Result<Vec<u8>, TopicError> {
        let (schema, payload) = named_schema(record, value).ok_or_else(|| {
            TopicError::decode(record, "it names no schema, in its first bytes or in a header")
        })?;
        let writer = self.writers.value_schema(schema).await;
        let writer = writer.map_err(|error| failed_fetch(record, error))?;
        let serialized = if self.is_prost {
            self.own.message_in(&writer, &payload).map(<[u8]>::to_vec)
        } else {
            self.own.read(&writer, &payload).map(String::into_bytes)
        };
        serialized
            .map_err(|cause| TopicError::decode(record, DecodeError::BadPayload { schema, cause }))
    }
}

/// The writer's schema and the payload. As in Confluent's clients, a header takes precedence.
fn named_schema<'a>(
    record: &ConsumedRecord,
    value: &'a [u8],
) -> Option<(SchemaKey, Cow<'a, [u8]>)> {
    match record.headers.last(VALUE_SCHEMA_HEADER).flatten().and_then(split_header) {
        Some((schema, indexes)) => Some((schema, [indexes, value].concat().into())),
        None => split(value).map(|(id, payload)| (SchemaKey::Id(id), payload.into())),
    }
}

fn failed_call(topic: &str, error: RegistryError) -> TopicError {
    let topic = topic.to_owned();
    match error {
        RegistryError::Cluster(cause) => match cause.downcast_ref::<AdminError>() {
            Some(error) if error.is_temporary() => TopicError::RegistryUnavailable { topic, cause },
            _ => TopicError::RegistryRefused { topic, status: None, cause },
        },
        RegistryError::Refused { status: 408 | 429 | 500.., .. } => {
            TopicError::RegistryUnavailable { topic, cause: error.into() }
        }
        RegistryError::Unusable(cause) => TopicError::InvalidSchema { topic, cause: cause.into() },
        _ => TopicError::RegistryRefused { topic, status: error.status(), cause: error.into() },
    }
}

fn failed_fetch(record: &ConsumedRecord, error: DecodeError) -> TopicError {
    let topic = record.topic.to_string();
    match error {
        DecodeError::Unavailable { .. } => {
            TopicError::RegistryUnavailable { topic, cause: error.into() }
        }
        DecodeError::Missing { concerns_setup: true, .. } => {
            TopicError::RegistryRefused { topic, status: None, cause: error.into() }
        }
        _ => TopicError::decode(record, error),
    }
}
