//! Keeps the descriptions of topics until the metadata changes.
//!
//! A server inside a broker knows the version of that broker's metadata, which has all topics,
//! settings and rights. A description comes from the same broker after its version was read, so it
//! is at least as new as that version. While the version stays, the broker would give this user the
//! same description again, apart from the offsets and sizes of the logs.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use thalweg_client::{AdminError, Client, DescribedTopic};

/// At this number of topics, all are forgotten.
const TOPICS_MAX: usize = 256;

/// Each description, with the version of the metadata before it was requested.
type Descriptions = HashMap<String, (u64, Arc<DescribedTopic>)>;

/// The descriptions that one user has got.
#[derive(Debug, Default)]
pub struct KnownTopics(Mutex<Descriptions>);

impl KnownTopics {
    fn descriptions(&self) -> MutexGuard<'_, Descriptions> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Describes topics for one request.
#[derive(Debug)]
pub struct TopicLookup {
    client: Client,
    known: Arc<KnownTopics>,
    version: Option<u64>,
}

impl TopicLookup {
    /// `version` is that of the metadata at the client's only bootstrap address. Without it, no
    /// description is kept or used again.
    pub fn new(client: &Client, known: Arc<KnownTopics>, version: Option<u64>) -> Self {
        Self { client: client.clone(), known, version }
    }

    pub(crate) const fn client(&self) -> &Client {
        &self.client
    }

    /// An earlier description that is still right, apart from its offsets and sizes.
    pub(crate) fn known(&self, name: &str) -> Option<Arc<DescribedTopic>> {
        let (version, topic) = self.known.descriptions().get(name).cloned()?;
        let is_right = Some(version) == self.version;
        (is_right && !self.client.admin().routes_differently(&topic)).then_some(topic)
    }

    /// Asks a broker, and keeps its description.
    pub(crate) async fn describe(&self, name: &str) -> Result<Arc<DescribedTopic>, AdminError> {
        let admin = self.client.admin();
        let Some(version) = self.version else {
            return admin.describe_topic_metadata(name).await.map(Arc::new);
        };
        let mut topic = admin.at_bootstrap().describe_topic_metadata(name).await?;
        for setting in &mut topic.configs {
            setting.doc = String::new();
        }
        let topic = Arc::new(topic);
        let mut descriptions = self.known.descriptions();
        if descriptions.len() >= TOPICS_MAX && !descriptions.contains_key(name) {
            descriptions.clear();
        }
        descriptions.insert(name.to_owned(), (version, Arc::clone(&topic)));
        Ok(topic)
    }
}
