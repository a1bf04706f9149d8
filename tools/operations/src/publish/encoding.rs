//! Encodes the JSON of keys and values with registered schemas. Never registers a schema.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::sync::Arc;

use serde::de::IgnoredAny;
use thalweg_client::Client;
use thalweg_schemas::{
    Encoder, KEY_SCHEMA_HEADER, Registry, SchemaId, VALUE_SCHEMA_HEADER, Version, VersionName,
};
use tokio::sync::Mutex;

use super::draft::Draft;
use crate::{Failure, FailureKind};

/// The most encoders that are kept for one client.
const CACHED_MAX: usize = 8;

/// The schemas that a user has named.
#[derive(Clone, Debug, Default)]
pub struct SchemaOptions {
    pub key: Option<VersionName>,
    pub value: Option<VersionName>,
    /// The type within the value's schema, or without one, within the key's schema.
    pub message: Option<String>,
}

/// The default leaves keys and values as they are.
#[derive(Clone, Debug, Default)]
pub struct Encoders {
    key: Option<Arc<VersionEncoder>>,
    value: Option<Arc<VersionEncoder>>,
}

/// The encoders that one client has used last. Its lock lets the client compile one schema at a time.
#[derive(Debug, Default)]
pub struct EncoderCache(Mutex<VecDeque<Arc<VersionEncoder>>>);

#[derive(Debug)]
struct VersionEncoder {
    name: VersionName,
    id: SchemaId,
    message: Option<String>,
    encoder: Encoder,
}

impl EncoderCache {
    /// Asks the cluster's registry each time, so that the latest version and the client's rights apply.
    pub async fn get(&self, client: &Client, options: &SchemaOptions) -> Result<Encoders, Failure> {
        let SchemaOptions { key, value, message } = options;
        if message.is_some() && key.is_none() && value.is_none() {
            return Err(Failure::usage("`--message` needs `--value-schema` or `--key-schema`"));
        }
        let (registry, mut encoders) = (Registry::of_cluster(client.admin()), Encoders::default());
        if let Some(name) = key {
            let message = message.clone().filter(|_| value.is_none());
            encoders.key = Some(self.encoder(&registry, name, message).await?);
        }
        if let Some(name) = value {
            encoders.value = Some(self.encoder(&registry, name, message.clone()).await?);
        }
        Ok(encoders)
    }

    async fn encoder(
        &self,
        registry: &Registry,
        name: &VersionName,
        message: Option<String>,
    ) -> Result<Arc<VersionEncoder>, Failure> {
        let version: Version = registry.get(&name.path()).await?;
        let name = version.name();
        let unusable = |cause: String| {
            Failure::new(FailureKind::Invalid, format!("cannot encode with {name}: {cause}"))
        };
        let id = SchemaId::new(version.id);
        let id = id.ok_or_else(|| unusable(format!("a record cannot name id {}", version.id)))?;
        let mut cached = self.0.lock().await;
        if let Some(known) =
            cached.iter().find(|it| (&it.name, it.id, &it.message) == (&name, id, &message))
        {
            return Ok(Arc::clone(known));
        }
        let source = registry.source(&version.subject, version.document).await?;
        let encoder = Encoder::compile(source, message.clone()).await.map_err(unusable)?;
        let encoder = Arc::new(VersionEncoder { name, id, message, encoder });
        cached.truncate(CACHED_MAX - 1);
        cached.push_front(Arc::clone(&encoder));
        Ok(encoder)
    }
}

impl Encoders {
    pub(super) const fn encodes_keys(&self) -> bool {
        self.key.is_some()
    }

    pub(super) const fn encodes_values(&self) -> bool {
        self.value.is_some()
    }

    /// Leaves a missing key or value missing. Removes a header with another schema, which readers would prefer.
    pub fn apply(&self, draft: &mut Draft<'_>) -> Result<(), String> {
        if let (Some(encoder), Some(key)) = (&self.key, &mut draft.key) {
            *key = Cow::Owned(encoder.encode_key(key)?);
            draft.headers.retain(|(name, _)| name != KEY_SCHEMA_HEADER);
        }
        if let (Some(encoder), Some(value)) = (&self.value, &mut draft.value) {
            *value = Cow::Owned(encoder.encode("value", value)?);
            draft.headers.retain(|(name, _)| name != VALUE_SCHEMA_HEADER);
        }
        Ok(())
    }
}

impl VersionEncoder {
    fn encode(&self, part: &str, json: &[u8]) -> Result<Vec<u8>, String> {
        let encoded = self.encoder.encode(self.id, json);
        encoded.map_err(|cause| format!("the {part} does not fit {}: {cause}", self.name))
    }

    /// Keys from options and fields have no quotation marks, so a key that does not fit as JSON is tried as a string.
    fn encode_key(&self, key: &[u8]) -> Result<Vec<u8>, String> {
        self.encode("key", key).or_else(|as_json| {
            let Ok(text) = str::from_utf8(key) else { return Err(as_json) };
            let quoted = serde_json::Value::from(text).to_string();
            let is_json = serde_json::from_str::<IgnoredAny>(text).is_ok();
            self.encode("key", quoted.as_bytes()).map_err(|it| if is_json { as_json } else { it })
        })
    }
}
