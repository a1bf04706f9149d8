//! rdkafka, which is librdkafka.

use rdkafka::admin::{
    AdminClient, AdminOptions, AlterConfig, NewPartitions, NewTopic, ResourceSpecifier,
    TopicReplication,
};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer, StreamConsumer};
use rdkafka::message::{Header, Headers, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rdkafka::util::Timeout::Never;
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use tokio::sync::mpsc::Receiver;

use crate::Record;
use crate::login::{self, Tokens};

fn settings(broker: &str) -> ClientConfig {
    let mut settings = ClientConfig::new();
    settings.set("bootstrap.servers", broker);
    login::for_rdkafka(&mut settings);
    settings
}

pub async fn create(broker: &str, topic: &str) {
    let client: AdminClient<DefaultClientContext> = settings(broker).create().unwrap();
    let topic = NewTopic::new(topic, 6, TopicReplication::Fixed(1));
    client.create_topics(&[topic], &AdminOptions::new()).await.unwrap().remove(0).unwrap();
}

pub async fn produce(broker: &str, topic: &str, codec: &str, mut records: Receiver<Record>) {
    let producer: FutureProducer<Tokens> = settings(broker)
        .set("enable.idempotence", "true")
        .set("compression.type", codec)
        // By default librdkafka does not choose the partitions that Java does.
        .set("partitioner", "murmur2_random")
        .create_with_context(Tokens)
        .unwrap();
    let mut sent = Vec::new();
    while let Some(record) = records.recv().await {
        let mut headers = OwnedHeaders::new();
        for (key, value) in &record.headers {
            headers = headers.insert(Header { key, value: value.as_ref() });
        }
        let mut message = FutureRecord::to(topic).headers(headers);
        (message.key, message.payload) = (record.key.as_ref(), record.value.as_ref());
        sent.push(producer.send_result(message).map_err(|(error, _)| error).unwrap());
    }
    for delivery in sent {
        delivery.await.unwrap().map_err(|(error, _)| error).unwrap();
    }
}

pub async fn read(broker: &str, topic: &str, show: impl FnMut(i32, Record) -> bool) {
    let consumer: StreamConsumer<Tokens> = settings(broker)
        .set("group.id", "none")
        .set("enable.auto.commit", "false")
        .create_with_context(Tokens)
        .unwrap();
    let mut partitions = TopicPartitionList::new();
    for partition in 0..6 {
        partitions.add_partition_offset(topic, partition, Offset::Beginning).unwrap();
    }
    consumer.assign(&partitions).unwrap();
    receive(consumer, show).await;
}

pub async fn member(broker: &str, topic: &str, show: impl FnMut(i32, Record) -> bool) {
    let consumer: StreamConsumer<Tokens> = settings(broker)
        .set("group.id", topic)
        .set("session.timeout.ms", "10000")
        .set("auto.commit.interval.ms", "500")
        .set("auto.offset.reset", "earliest")
        .create_with_context(Tokens)
        .unwrap();
    consumer.subscribe(&[topic]).unwrap();
    receive(consumer, show).await;
}

pub async fn transact(broker: &str, topic: &str) {
    let producer: FutureProducer =
        settings(broker).set("transactional.id", topic).create().unwrap();
    let consumer: StreamConsumer<Tokens> = settings(broker)
        .set("group.id", topic)
        .set("enable.auto.commit", "false")
        .set("isolation.level", "read_committed")
        .create_with_context(Tokens)
        .unwrap();
    let at = |offset| {
        let mut partitions = TopicPartitionList::new();
        partitions.add_partition_offset(topic, 0, offset).unwrap();
        partitions
    };
    producer.init_transactions(Never).unwrap();
    for (value, offset) in [("first", Some(1)), ("aborted", Some(2)), ("last", None)] {
        producer.begin_transaction().unwrap();
        producer.send(FutureRecord::<(), _>::to(topic).payload(value), Never).await.unwrap();
        if let Some(offset) = offset {
            let (offsets, group) = (at(Offset::Offset(offset)), consumer.group_metadata().unwrap());
            producer.send_offsets_to_transaction(&offsets, &group, Never).unwrap();
        }
        if value == "aborted" {
            producer.abort_transaction(Never).unwrap();
        } else {
            producer.commit_transaction(Never).unwrap();
        }
    }
    consumer.assign(&at(Offset::Beginning)).unwrap();
    let mut left = 4;
    let show = |_, record: Record| {
        println!("{}", crate::text(record.value));
        left -= 1;
        left > 0
    };
    receive(consumer, show).await;
}

async fn receive(consumer: StreamConsumer<Tokens>, mut show: impl FnMut(i32, Record) -> bool) {
    loop {
        // While the broker is away, errors come instead of records.
        let Ok(message) = consumer.recv().await else { continue };
        let headers = message.headers().into_iter().flat_map(|headers| headers.iter());
        let headers =
            headers.map(|header| (header.key.to_owned(), header.value.map(Into::into))).collect();
        let record = Record {
            key: message.key().map(Into::into),
            value: message.payload().map(Into::into),
            headers,
        };
        if !show(message.partition(), record) {
            return;
        }
    }
}

pub async fn admin(broker: &str, topic: &str) {
    let client: AdminClient<DefaultClientContext> = settings(broker).create().unwrap();
    let options = AdminOptions::new();
    client
        .create_partitions(&[NewPartitions::new(topic, 8)], &options)
        .await
        .unwrap()
        .remove(0)
        .unwrap();
    let consumer: BaseConsumer = settings(broker).set("group.id", topic).create().unwrap();
    let metadata = consumer.fetch_metadata(Some(topic), None).unwrap();
    println!("partitions {}", metadata.topics()[0].partitions().len());
    let resource = ResourceSpecifier::Topic(topic);
    let retention = AlterConfig::new(resource).set("retention.ms", "3600000");
    client.alter_configs(&[retention], &options).await.unwrap().remove(0).unwrap();
    let configs = client.describe_configs(&[resource], &options).await.unwrap().remove(0).unwrap();
    println!("retention.ms {}", configs.get("retention.ms").unwrap().value.as_ref().unwrap());
    let mut partitions = TopicPartitionList::new();
    partitions.add_partition_range(topic, 0, 7);
    let offsets = consumer.committed_offsets(partitions, None).unwrap();
    let committed: i64 = offsets
        .elements()
        .iter()
        .filter_map(|partition| partition.offset().to_raw())
        .filter(|it| *it > 0)
        .sum();
    println!("committed {committed}");
    client.delete_groups(&[topic], &options).await.unwrap().remove(0).unwrap();
    println!("group deleted");
    client.delete_topics(&[topic], &options).await.unwrap().remove(0).unwrap();
    println!("topic deleted");
}
