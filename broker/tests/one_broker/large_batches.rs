//! Batches with a large uncompressed size are checked outside the connections' tasks, one at a
//! time, but keep their order.

use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt};
use thalweg_harness::raw::Connection;
use thalweg_protocol::batch::{BatchBuilder, Compression};
use thalweg_protocol::native::{Acks, ProduceResponse};
use thalweg_protocol::{ErrorCode, ProducerEpoch, ProducerId, Sequence, TimestampMs, TopicId};
use thalweg_test::internal::one_broker::{Fixture, create, within};

use crate::one_broker::bad_input::{good_batch, produce, request};

/// A batch with one record of this size, mostly zeros, so that it compresses to about a hundredth.
fn zeros(bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Compression::Gzip, 1 << 30);
    let mut rng = fastrand::Rng::with_seed(1);
    let mut value = vec![0; bytes];
    value.iter_mut().step_by(1_024).for_each(|byte| *byte = rng.u8(..));
    builder.try_append(TimestampMs::new(1), None, Some(&value), &[]).unwrap();
    builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE)
}

async fn topic(fixture: &Fixture, name: &str) -> TopicId {
    let client = fixture.client();
    create(&client, name, 1, &[]).await;
    client.admin().describe_topic(name).await.unwrap().id
}

#[tokio::test]
async fn large_batch_keeps_its_order() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "large").await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    for round in 0..3 {
        raw.send(&request(1, &produce(topic, Acks::All, zeros(20 << 20)))).await;
        raw.send(&request(2, &produce(topic, Acks::All, good_batch()))).await;
        let mut offsets = [0; 2];
        for _ in 0..2 {
            let (header, answer) = raw.answer::<ProduceResponse>().await.unwrap();
            let partition = answer.unwrap().topics.remove(0).partitions.remove(0);
            assert_eq!(partition.error, None);
            offsets[usize::try_from(header.correlation).unwrap() - 1] = partition.base_offset.get();
        }
        assert_eq!(offsets, [round * 3, round * 3 + 1]);
    }
}

#[tokio::test]
async fn large_batches_with_acks_none() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "silent").await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(1, &produce(topic, Acks::None, zeros(20 << 20)))).await;
    raw.send(&request(2, &produce(topic, Acks::All, good_batch()))).await;
    let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions[0].base_offset.get(), 1);
    // This exceeds the maximum uncompressed size of a batch.
    raw.send(&request(3, &produce(topic, Acks::None, zeros(40 << 20)))).await;
    raw.closed().await;
}

#[tokio::test]
async fn decompression_bomb_is_refused() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "bombed").await;
    let mut raw = Connection::greeted(&fixture.address()).await;
    raw.send(&request(1, &produce(topic, Acks::All, zeros(40 << 20)))).await;
    let (_, answer) = raw.answer::<ProduceResponse>().await.unwrap();
    let error = answer.unwrap().topics[0].partitions[0].error.clone().unwrap();
    assert_eq!(error.code, ErrorCode::BatchTooLarge, "{error}");
    assert!(error.message.contains("33554432"), "{error}");
}

/// The number of waiting batches is limited: the next one is refused immediately, and small batches
/// still work.
#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn too_many_large_batches_at_once_are_refused() {
    let fixture = Fixture::start();
    let topic = topic(&fixture, "flooded").await;
    let bomb = zeros(30 << 20);
    let mut attackers = Vec::new();
    for _ in 0..320 {
        attackers.push(Connection::greeted(&fixture.address()).await);
    }
    // Send them after opening all connections, so that the checking thread cannot keep up.
    for raw in &mut attackers {
        raw.send(&request(1, &produce(topic, Acks::All, bomb.clone()))).await;
    }
    let mut small = Connection::greeted(&fixture.address()).await;
    small.send(&request(2, &produce(topic, Acks::All, good_batch()))).await;
    let (_, answer) = small.answer::<ProduceResponse>().await.unwrap();
    assert_eq!(answer.unwrap().topics[0].partitions[0].error, None);
    // Any of them may be refused, because their order of arrival is undefined.
    let answers = attackers.iter_mut().map(Connection::answer::<ProduceResponse>);
    let mut answers: FuturesUnordered<_> = answers.collect();
    let refused = async {
        loop {
            let (_, answer) = answers.next().await.flatten().expect("no batch was refused");
            if let Some(error) = answer.unwrap().topics[0].partitions[0].error.clone() {
                return error;
            }
        }
    };
    let error = within(refused).await;
    assert_eq!(error.code, ErrorCode::Overloaded, "{error}");
    assert!(error.message.contains("256 large compressed batches"), "{error}");
}
