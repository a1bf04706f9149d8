//! `kafka-features`.

use thalweg_cluster::{METADATA_VERSION, METADATA_VERSION_MIN};
use thalweg_protocol::kafka::ErrorCode;
use thalweg_protocol::kafka::api_versions::ApiVersionsRequest;
use thalweg_protocol::kafka::update_features::{FeatureUpdate, UpdateFeaturesRequest};
use thalweg_test::internal::one_broker::Fixture;

use crate::kafka::client::KafkaClient;

const FEATURE: &str = "thalweg.version";
const OLDEST: i16 = METADATA_VERSION_MIN.cast_signed();
const NEWEST: i16 = METADATA_VERSION.cast_signed();

/// The highest supported level, and the level of the cluster.
async fn levels(client: &mut KafkaClient) -> (i16, i16) {
    let client_software_name = "test".to_owned();
    let client_software_version = "1".to_owned();
    let request = ApiVersionsRequest { client_software_name, client_software_version };
    let response = client.call(4, &request).await;
    let supported = &response.supported_features[0];
    let finalized = &response.finalized_features[0];
    assert_eq!([&supported.name, &finalized.name], [FEATURE; 2]);
    assert!(response.finalized_features_epoch >= 0, "clients ignore levels without an epoch");
    (supported.max_version, finalized.max_version_level)
}

fn update(levels: &[(&str, i16)]) -> UpdateFeaturesRequest {
    let updates = levels.iter().map(|(feature, level)| FeatureUpdate {
        feature: (*feature).to_owned(),
        max_version_level: *level,
        ..Default::default()
    });
    UpdateFeaturesRequest { feature_updates: updates.collect(), ..Default::default() }
}

#[tokio::test]
async fn feature_raises_the_metadata_version() {
    let fixture =
        Fixture::start_with(|config| config.initial_metadata_version = Some(METADATA_VERSION_MIN));
    let mut client = KafkaClient::connect(&fixture).await;
    let invalid: [&[_]; 3] =
        [&[(FEATURE, OLDEST - 1)], &[(FEATURE, NEWEST + 1)], &[(FEATURE, NEWEST), ("other", 5)]];
    for levels in invalid {
        let response = client.call(1, &update(levels)).await;
        let codes = (response.error_code, response.results[0].error_code);
        assert_eq!(codes, (ErrorCode::INVALID_UPDATE_VERSION, ErrorCode::INVALID_UPDATE_VERSION));
    }
    let dry_run = UpdateFeaturesRequest { validate_only: true, ..update(&[(FEATURE, NEWEST)]) };
    for request in [dry_run, update(&[(FEATURE, OLDEST)]), update(&[])] {
        assert_eq!(client.call(2, &request).await.error_code, ErrorCode::NONE);
    }
    assert_eq!(levels(&mut client).await, (NEWEST, OLDEST));

    for version in 0..=2 {
        let response = client.call(version, &update(&[(FEATURE, NEWEST)])).await;
        assert_eq!(response.error_code, ErrorCode::NONE);
        assert_eq!(levels(&mut client).await, (NEWEST, NEWEST));
    }
}
