//! A decoder with its registry.

use serde::de::IgnoredAny;
use serde_json::Value;
use thalweg_harness::schemas::{MockRegistry, framed};
use thalweg_harness::{mutate, number};
use thalweg_registry_client::{Annotations, Decoder, RegistryOptions};

pub(crate) struct DecoderSetup {
    pub(crate) registry: MockRegistry,
    pub(crate) decoder: Decoder,
}

pub(crate) fn options(url: &str) -> RegistryOptions {
    RegistryOptions { url: url.to_owned(), ..RegistryOptions::default() }
}

/// The JSON of a payload with this schema, or the message of its error.
pub(crate) async fn decode(decoder: &Decoder, id: u32, payload: &[u8]) -> Result<String, String> {
    let decoded = decoder.decode(&framed(id, payload)).await.unwrap();
    decoded.json.map_err(|error| error.to_string())
}

impl DecoderSetup {
    /// The schemas get the ids from 1.
    pub(crate) fn new(schema_type: &str, schemas: &[&str]) -> Self {
        let registry = MockRegistry::start();
        for (id, schema) in (1..).zip(schemas) {
            registry.add(id, schema_type, schema);
        }
        Self { decoder: Decoder::new(&options(&registry.url())).unwrap(), registry }
    }

    pub(crate) async fn json(&self, id: u32, payload: &[u8]) -> String {
        decode(&self.decoder, id, payload).await.unwrap()
    }

    pub(crate) async fn annotations(&self, id: u32, payload: &[u8]) -> Annotations {
        self.decoder.decode(&framed(id, payload)).await.unwrap().annotations
    }

    /// Serves a version of a subject only to a request that also accepts soft-deleted versions.
    pub(crate) fn add_version(&self, subject: &str, version: u32, document: &Value) {
        let path = format!("/subjects/{subject}/versions/{version}?deleted=true");
        self.registry.add_document(&path, document);
    }

    pub(crate) async fn refuses(&self, id: u32, payload: &[u8], cause: &str) {
        let error = decode(&self.decoder, id, payload).await.unwrap_err();
        assert!(error.contains(cause), "{cause:?} is missing: {error}");
    }

    /// Each mutation of a payload for schema 1 must give an error or one line of valid JSON.
    pub(crate) async fn survives_mutations(&self, payload: &[u8]) {
        let mut rng = fastrand::Rng::with_seed(number("SEED").unwrap_or(1));
        let mut decoded = 0;
        let mut refused = 0;
        for _ in 0..1000 * number("N").unwrap_or(1) {
            let mut bytes = payload.to_vec();
            mutate(&mut rng, &mut bytes, &[payload.to_vec()]);
            if let Ok(json) = decode(&self.decoder, 1, &bytes).await {
                let is_json = serde_json::from_str::<IgnoredAny>(&json).is_ok();
                assert!(is_json && !json.contains('\n'), "{bytes:?} gave {json}");
                decoded += 1;
            } else {
                refused += 1;
            }
        }
        assert!(decoded > 0 && refused > 0, "{decoded} decoded, {refused} refused");
    }
}
