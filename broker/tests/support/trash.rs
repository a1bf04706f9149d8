//! Deletes topics into the trash, and restores them.

use thalweg_client::Client;
use thalweg_client::admin::RestoreTopic;
use thalweg_harness::within;
use thalweg_protocol::TopicId;

/// Deletes the topic, and returns its id.
pub async fn put_into_trash(client: &Client, name: &str) -> TopicId {
    let id = within(client.admin().describe_topic_metadata(name)).await.unwrap().id;
    within(client.admin().delete_topic(name)).await.unwrap();
    id
}

/// Restores the topic under this name. A newer topic with that name is renamed to `displaced`.
pub async fn restore(client: &Client, id: TopicId, name: &str) {
    let restore = RestoreTopic::new(id).name(name).displace("displaced");
    within(client.admin().restore_topic(restore)).await.unwrap();
}
