//! The throttles that `kafka-reassign-partitions --throttle` sets, and `--verify` deletes.

use thalweg_protocol::BrokerId;
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::alter_configs::{AlterConfigsRequest, AlterConfigsResource};
use thalweg_protocol::kafka::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use thalweg_protocol::kafka::incremental_alter_configs::{
    ConfigChange, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource,
};

use crate::kafka::client::{KafkaClient, start_connected, start_with_events};

pub const FOLLOWER: &str = "follower.replication.throttled.rate";

/// The types of resources.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// The sources of throttles.
const OF_BROKER: i8 = 2;
const OF_ALL: i8 = 3;

/// Sets a value, or deletes it.
fn change(
    kind: i8,
    owner: &str,
    name: &str,
    value: Option<&str>,
) -> IncrementalAlterConfigsResource {
    let config = ConfigChange {
        name: name.to_owned(),
        config_operation: value.is_none().into(),
        value: value.map(str::to_owned),
    };
    let resource_name = owner.to_owned();
    IncrementalAlterConfigsResource { resource_type: kind, resource_name, configs: vec![config] }
}

pub async fn alter(
    client: &mut KafkaClient,
    broker: &str,
    name: &str,
    value: Option<&str>,
) -> ErrorCode {
    let resources = vec![change(BROKER, broker, name, value)];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    client.call(1, &request).await.responses[0].error_code
}

/// The follower's throttle of a broker, with its source.
async fn shown(client: &mut KafkaClient, broker: &str) -> Option<(u64, i8)> {
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: broker.to_owned(),
        configuration_keys: Some(vec![FOLLOWER.to_owned()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let config = client.call(4, &request).await.results.remove(0).configs.pop()?;
    Some((config.value.unwrap().parse().unwrap(), config.config_source))
}

#[tokio::test]
async fn throttle_of_a_broker_overrides_the_default() {
    let (fixture, mut client) = start_connected().await;
    let rate = || fixture.broker().cluster().unwrap().1.settings().move_rate(BrokerId::new(1));
    assert_eq!(alter(&mut client, "1", FOLLOWER, None).await, ErrorCode::NONE);
    assert_eq!((shown(&mut client, "1").await, rate()), (None, None));
    assert_eq!(alter(&mut client, "", FOLLOWER, Some("5000")).await, ErrorCode::NONE);
    assert_eq!(alter(&mut client, "1", FOLLOWER, Some("1000")).await, ErrorCode::NONE);
    assert_eq!((shown(&mut client, "1").await, rate()), (Some((1000, OF_BROKER)), Some(1000)));
    assert_eq!(shown(&mut client, "").await, Some((5000, OF_ALL)));
    assert_eq!(alter(&mut client, "1", FOLLOWER, None).await, ErrorCode::NONE);
    assert_eq!((shown(&mut client, "1").await, rate()), (Some((5000, OF_ALL)), Some(5000)));

    // The older request replaces all settings.
    let resources = vec![AlterConfigsResource { resource_type: BROKER, ..Default::default() }];
    let response = client.call(2, &AlterConfigsRequest { resources, validate_only: false }).await;
    assert_eq!((response.responses[0].error_code, rate()), (ErrorCode::NONE, None));
}

#[tokio::test]
async fn topics_and_brokers_fail_separately() {
    let (_fixture, mut client) = start_with_events().await;
    let replicas = "follower.replication.throttled.replicas";
    let (resources, expected): (Vec<_>, Vec<_>) = [
        (change(BROKER, "", FOLLOWER, Some("fast")), ErrorCode::INVALID_CONFIG),
        (change(TOPIC, "missing", replicas, Some("0:1")), ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        (change(BROKER, "1", FOLLOWER, Some("1000")), ErrorCode::NONE),
        (change(BROKER, "-1", FOLLOWER, Some("1000")), ErrorCode::INVALID_REQUEST),
        (change(TOPIC, "events", replicas, Some("0:1")), ErrorCode::NONE),
        // The balancer's settings need another right.
        (change(BROKER, "2", "balance", Some("off")), ErrorCode::INVALID_REQUEST),
    ]
    .into_iter()
    .unzip();
    for (validate_only, stored) in [(true, None), (false, Some((1000, OF_BROKER)))] {
        let request =
            IncrementalAlterConfigsRequest { resources: resources.clone(), validate_only };
        let responses = client.call(1, &request).await.responses;
        assert_eq!(responses.iter().map(|it| it.error_code).collect::<Vec<_>>(), expected);
        assert_eq!(shown(&mut client, "1").await, stored);
    }
}
