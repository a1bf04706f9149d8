//! Sends or reads one type as Avro, Protobuf or JSON Schema, with a schema that refers to another.
//!
//! `make schema-registry` runs this program beside Confluent's clients.
//! `tools/support/interop/schema-registry/clients.py` describes its arguments and its input.

use std::error::Error;
use std::io::{self, Write as _};

use serde::{Deserialize, Serialize};
use thalweg_client::{Client, Format, Record, Schema, StartAt};

#[derive(Serialize, Deserialize)]
struct Order {
    id: i32,
    customer: Customer,
    tags: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct Customer {
    name: String,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [step, _registry, broker, folder, format, topic, _count] = &arguments[..] else {
        return Err("usage: write|read REGISTRY BROKER FOLDER FORMAT TOPIC COUNT".into());
    };
    // Another client has registered the customer's schema, under the name of its file.
    let schema = |ending: &str, reference: &str| {
        let text = std::fs::read_to_string(format!("{folder}/order.{ending}"))?;
        io::Result::Ok(Schema::new(text).reference(reference, &format!("customer.{ending}"), 1))
    };
    let format = match format.as_str() {
        "avro" => Format::avro(schema("avsc", "shop.Customer")?),
        "protobuf" => Format::protobuf(schema("proto", "customer.proto")?, "Order"),
        "json" => Format::json_schema(schema("json", "customer.json")?),
        _ => return Err("expected the format avro, protobuf or json".into()),
    };
    let client = Client::builder().bootstrap(broker.as_str()).build()?;
    let orders = client.topic::<Order>(topic, format).await?;

    if step == "write" {
        let producer = client.producer().build().await?;
        for line in io::read_to_string(io::stdin())?.lines() {
            let value = orders.encode(&serde_json::from_str(line)?).await?;
            producer.send(Record::to(&orders).value(&value)).await?.await?;
        }
        return Ok(producer.close().await?);
    }
    let consumer = client.consumer().topic(topic, StartAt::Earliest).stop_at_end();
    let mut consumer = consumer.build().await?;
    while let Some(record) = consumer.next().await {
        let order = orders.decode(&record?).await?;
        writeln!(io::stdout(), "{}", serde_json::to_string(&order)?)?;
    }
    Ok(())
}
