//! Schemas and records for topics that validate their values.

use serde_json::{Value, json};
use thalweg_client::{Client, Producer, Record, SendError};
use thalweg_harness::within;

pub const VALIDATED: (&str, &str) = ("confluent.value.schema.validation", "true");
pub const COUNTING: (&str, &str) = ("schema.validation.action", "count");

/// Registers a schema with one optional field for the values of a topic, and returns its id.
pub async fn register(client: &Client, topic: &str, field: &str) -> u8 {
    let fields = json!([{ "name": field, "type": "int", "default": 0 }]);
    let schema = json!({ "type": "record", "name": "Order", "fields": fields });
    let body = json!({ "schema": schema.to_string() }).to_string();
    let path = format!("/subjects/{topic}-value/versions");
    let response = within(client.admin().call_registry("POST", &path, body)).await.unwrap();
    let response: Value = serde_json::from_slice(&response.body).unwrap();
    let id = response["id"].as_u64().unwrap_or_else(|| panic!("{response}"));
    u8::try_from(id).unwrap()
}

/// A value in Confluent's framing. With an id below 128, it is also a text.
pub fn framed(id: u8, payload: &str) -> String {
    assert!(id.is_ascii());
    format!("\0\0\0\0{}{payload}", char::from(id))
}

/// Sends one value to partition 0, and waits for the result.
pub async fn send(producer: &Producer, topic: &str, value: &str) -> Result<(), SendError> {
    let receipt = producer.send(Record::to(topic).partition(0).value(value)).await?;
    within(receipt).await.map(drop)
}
