//! The times of records: set by the client or the broker, and found again.

use thalweg_protocol::batch::{
    Batch, BatchBuilder, BatchReader, Compression, NO_HEADERS, TimestampType,
};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};
use thalweg_protocol::kafka::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use thalweg_protocol::{ProducerEpoch, ProducerId, Sequence, TimestampMs};

use crate::kafka::client::{KafkaClient, start_with_events};
use crate::kafka::data::batch;

async fn set_type(client: &mut KafkaClient, value: &str) {
    let change = ConfigChange {
        name: "message.timestamp.type".to_owned(),
        config_operation: 0,
        value: Some(value.to_owned()),
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: 2,
        resource_name: "events".to_owned(),
        configs: vec![change],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    assert_eq!(client.call(1, &request).await.responses[0].error_code, ErrorCode::NONE);
}

/// The broker changes the bytes of such batches, and with them the checksum.
#[tokio::test]
async fn client_learns_when_its_batch_was_appended() {
    let (_fixture, mut client) = start_with_events().await;
    for (offset, timestamp_type) in
        (0..).zip([TimestampType::CreateTime, TimestampType::LogAppendTime])
    {
        set_type(&mut client, &format!("{timestamp_type:?}")).await;
        let produced = client.produce(7, "events", batch(&["v"])).await;
        let fetched = client.fetch(11, "events", offset).await;
        let stored: Batch = BatchReader::new(fetched.records.unwrap()).next().unwrap().unwrap();
        stored.verify_checksum().unwrap();
        assert_eq!(stored.header.attributes.timestamp_type(), timestamp_type);
        let appended = produced.log_append_time_ms;
        let time = stored.header.max_timestamp;
        let expected = match timestamp_type {
            TimestampType::CreateTime => (TimestampMs::NONE, TimestampMs::new(1)),
            TimestampType::LogAppendTime => (time, appended),
        };
        assert_eq!((appended, time), expected);
        assert_eq!(appended.get() > 1, timestamp_type == TimestampType::LogAppendTime);
    }
}

/// `offsetsForTimes` of the Java consumer, and `--offset` with a time in many tools.
#[tokio::test]
async fn time_leads_to_a_record_inside_a_batch() {
    let (_fixture, mut client) = start_with_events().await;
    let mut builder = BatchBuilder::new(Compression::None, 1 << 20);
    for time in [10, 30, 20] {
        builder.try_append(TimestampMs::new(time), None, Some(b"v"), NO_HEADERS).unwrap();
    }
    let records = builder.build(ProducerId::NONE, ProducerEpoch::NONE, Sequence::NONE);
    client.produce(7, "events", records).await;
    // The last one asks for the record with the largest time.
    for (time, offset, found) in
        [(0, 0, 10), (10, 0, 10), (11, 1, 30), (25, 1, 30), (31, -1, -1), (-3, 1, 30)]
    {
        let partition = ListOffsetsPartition { timestamp: time, ..Default::default() };
        let topic = ListOffsetsTopic { name: "events".to_owned(), partitions: vec![partition] };
        let request = ListOffsetsRequest { topics: vec![topic], ..Default::default() };
        let listed = client.call(7, &request).await.topics.remove(0).partitions.remove(0);
        assert_eq!((listed.offset.get(), listed.timestamp), (offset, found), "{time}");
    }
}
