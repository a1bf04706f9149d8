//! Creates the missing topics of the setting `create_topics`.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{CreatedTopic, MetadataHandle, NewTopic, Refusal, inherit_from_trash};
use thalweg_config::Defaults;
use thalweg_protocol::ErrorCode;
use thalweg_runtime::Outage;
use thalweg_service::api::topics::wanted_topic;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::parts::BrokerParts;

/// How long a start waits for the topics. They may need brokers that start only after this broker.
const START_WAIT_MAX: Duration = Duration::from_secs(3);

/// A shorter wait is usual while a cluster forms.
const WARNING_AFTER: Duration = Duration::from_mins(1);

const WAITING: &str = "some topics of `create_topics` wait for the controller, or for as many \
     brokers as they have replicas";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The pause before a failed request is repeated.
const RETRY: Duration = Duration::from_secs(1);

impl BrokerParts {
    /// Waits briefly, so that the first client finds the topics. A task creates those that take
    /// longer.
    pub(super) fn create_wanted_topics(&self) {
        let topics: Vec<_> = self.listening.config.create_topics.iter().map(wanted_topic).collect();
        if topics.is_empty() {
            return;
        }
        let metadata = self.membership.metadata.clone();
        let own = Defaults::of_broker(&self.listening.config);
        let (sender, done) = oneshot::channel();
        self.spawn("create topics", async move {
            let mut creating = pin!(create_all(&metadata, &own, topics));
            if timeout(WARNING_AFTER, &mut creating).await.is_err() {
                tracing::warn!("{WAITING}");
                creating.await;
            }
            // The start may have stopped waiting.
            _ = sender.send(());
        });
        if self.listening.control.block_on(async { timeout(START_WAIT_MAX, done).await }).is_err() {
            tracing::info!("{WAITING}");
        }
    }
}

async fn create_all(metadata: &MetadataHandle, own: &Defaults, mut topics: Vec<NewTopic>) {
    let mut images = metadata.subscribe();
    let outage = Outage::default();
    loop {
        let image = Arc::clone(&images.borrow_and_update());
        topics.retain(|topic| image.topic_named(&topic.name).is_none());
        if topics.is_empty() {
            return;
        }
        let defaults = image.settings().applied_defaults(own).topics();
        for topic in &mut topics {
            inherit_from_trash(&image, &defaults, topic);
        }
        match metadata.create_topics(topics.clone(), false, REQUEST_TIMEOUT).await {
            Ok(results) => {
                let results = topics.into_iter().zip(results);
                let waiting = results.filter(|(topic, result)| needs_brokers(topic, result));
                topics = waiting.map(|(topic, _)| topic).collect();
                // The channel closes only when the broker shuts down.
                if topics.is_empty() || images.changed().await.is_err() {
                    return;
                }
            }
            Err(error) => {
                thalweg_runtime::warn_or_debug!(outage.failed(), %error, "cannot create the topics of `create_topics`; trying again");
                sleep(RETRY).await;
            }
        }
    }
}

/// Whether the request may succeed once brokers have joined. Logs the other outcomes.
fn needs_brokers(topic: &NewTopic, result: &Result<CreatedTopic, Refusal>) -> bool {
    match result.as_ref().map_err(|refusal| (refusal.code(), refusal)) {
        Ok(_) => tracing::info!(topic = %topic.name, "created a topic of `create_topics`"),
        // Another broker with the same setting was faster.
        Err((ErrorCode::TopicExists, _)) => {}
        Err((ErrorCode::LeaderNotAvailable | ErrorCode::InvalidReplicationFactor, _)) => {
            return true;
        }
        Err((_, refusal)) => tracing::error!(%refusal, "cannot create a topic of `create_topics`"),
    }
    false
}
