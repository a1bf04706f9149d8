//! rskafka, which has neither groups nor a partitioner.

use std::collections::BTreeMap;

use chrono::Utc;
use rskafka::client::partition::{Compression, OffsetAt, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder};
use tokio::sync::mpsc::Receiver;

use crate::{Record, login};

async fn connect(broker: &str) -> Client {
    login::for_rskafka(ClientBuilder::new(vec![broker.into()])).build().await.unwrap()
}

async fn partitions(broker: &str, topic: &str) -> Vec<PartitionClient> {
    let (client, mut partitions) = (connect(broker).await, Vec::new());
    for partition in 0..6 {
        partitions.push(
            client.partition_client(topic, partition, UnknownTopicHandling::Error).await.unwrap(),
        );
    }
    partitions
}

pub async fn create(broker: &str, topic: &str) {
    connect(broker)
        .await
        .controller_client()
        .unwrap()
        .create_topic(topic, 6, 1, 10_000)
        .await
        .unwrap();
}

pub async fn produce(broker: &str, topic: &str, codec: &str, mut records: Receiver<Record>) {
    let codecs = [
        ("none", Compression::NoCompression),
        ("gzip", Compression::Gzip),
        ("snappy", Compression::Snappy),
        ("lz4", Compression::Lz4),
        ("zstd", Compression::Zstd),
    ];
    let compression = BTreeMap::from(codecs)[codec];
    let partitions = partitions(broker, topic).await;
    let mut available = Vec::new();
    while records.recv_many(&mut available, 1000).await > 0 {
        let mut batches = vec![Vec::new(); partitions.len()];
        for record in available.drain(..) {
            let sum: usize = record.key.iter().flatten().map(|byte| usize::from(*byte)).sum();
            batches[sum % partitions.len()].push(rskafka::record::Record {
                key: record.key,
                value: record.value,
                headers: record
                    .headers
                    .into_iter()
                    .map(|(name, value)| (name, value.unwrap()))
                    .collect(),
                timestamp: Utc::now(),
            });
        }
        for (partition, batch) in partitions.iter().zip(batches) {
            partition.produce(batch, compression).await.unwrap();
        }
    }
}

pub async fn read(broker: &str, topic: &str, mut show: impl FnMut(i32, Record) -> bool) {
    for partition in partitions(broker, topic).await {
        let (mut offset, end) = (0, partition.get_offset(OffsetAt::Latest).await.unwrap());
        while offset < end {
            let (records, _) = partition.fetch_records(offset, 1..1_000_000, 1000).await.unwrap();
            for read in records {
                offset = read.offset + 1;
                let headers = read
                    .record
                    .headers
                    .into_iter()
                    .map(|(name, value)| (name, Some(value)))
                    .collect();
                if !show(
                    partition.partition(),
                    Record { key: read.record.key, value: read.record.value, headers },
                ) {
                    return;
                }
            }
        }
    }
}

pub async fn admin(broker: &str, topic: &str) {
    let client = connect(broker).await;
    let topics = client.list_topics().await.unwrap();
    println!(
        "lists {} partitions",
        topics.iter().find(|it| it.name == topic).unwrap().partitions.len()
    );
    client.controller_client().unwrap().delete_topic(topic, 10_000).await.unwrap();
    println!("topic deleted");
}
