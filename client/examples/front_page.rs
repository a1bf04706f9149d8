//! The program of the crate's front page and of the manual, with the broker's address as an
//! optional argument.
//!
//! `cargo run -p thalweg-client --example front_page -- 127.0.0.1:9092`

#![expect(
    clippy::print_stdout,
    reason = "a separate program; the front page shows only the necessary"
)]

use thalweg_client::{Client, NewTopic, Record, StartAt};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let broker = std::env::args().nth(1).unwrap_or("127.0.0.1:9092".to_owned());
    let client = Client::builder().bootstrap(broker).client_name("my-service").build()?;
    client.admin().create_topic_if_missing(NewTopic::new("events").partitions(3)).await?;

    let producer = client.producer().build().await?;
    let receipt = producer.send(Record::to("events").key("net-7").value("hello")).await?;
    let delivered = receipt.await?; // on stable storage, in order, exactly once
    println!("partition {} offset {}", delivered.partition, delivered.offset);
    producer.close().await?;

    let mut consumer = client.consumer().topic("events", StartAt::Earliest).build().await?;
    if let Some(record) = consumer.next().await {
        println!("{:?}", record?.value);
    }
    Ok(())
}
