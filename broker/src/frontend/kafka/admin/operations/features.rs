//! Shows the metadata version as the cluster's only feature, and raises it.

use thalweg_protocol::ErrorCode;
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::kafka::api_versions::{
    ApiVersionsResponse, FinalizedFeature, SupportedFeature,
};
use thalweg_protocol::kafka::update_features::{
    FeatureUpdate, UpdateFeaturesRequest, UpdateFeaturesResponse, UpdatedFeature,
};

use crate::api::upgrade_cluster::{Request, Upgrade};
use crate::api::{Failure, View};
use crate::cluster::METADATA_VERSION;
use crate::frontend::kafka::error::error_code;
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// Not `metadata.version`: clients would take its levels for those of Kafka's releases.
const FEATURE: &str = "thalweg.version";

/// The value of `upgrade_type` that raises a level.
const UPGRADE: i8 = 1;

/// Adds the supported levels, and the level of the cluster.
pub(in crate::frontend::kafka) fn with_features(
    response: ApiVersionsResponse,
    view: &View,
) -> ApiVersionsResponse {
    let level = view.metadata_version().cast_signed();
    let max_version = METADATA_VERSION.cast_signed();
    let supported = SupportedFeature { name: FEATURE.to_owned(), min_version: 1, max_version };
    let finalized = FinalizedFeature {
        name: FEATURE.to_owned(),
        max_version_level: level,
        min_version_level: level,
    };
    ApiVersionsResponse {
        supported_features: vec![supported],
        // An epoch has to rise with each change of a level, as the only level does itself.
        finalized_features_epoch: level.into(),
        finalized_features: vec![finalized],
        ..response
    }
}

impl Translate for UpdateFeaturesRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let Self { timeout_ms, feature_updates: updates, validate_only } = self;
        let level = context.view.metadata_version().cast_signed();
        let checked = updates.iter().try_for_each(|update| check(update, level));
        let highest = METADATA_VERSION.cast_signed();
        if checked.is_err() || updates.iter().all(|update| update.max_version_level != highest) {
            return context.respond(reply(updates, checked));
        }
        let respond = move |result: Result<Upgrade, Failure>| reply(updates, result.map(drop));
        context.begin(Request { validate_only }, respond).within(timeout_ms).exclusive()
    }
}

/// Accepts the cluster's `level`, and an upgrade to the highest level.
fn check(update: &FeatureUpdate, level: i16) -> Result<(), Failure> {
    let (wanted, highest) = (update.max_version_level, METADATA_VERSION.cast_signed());
    let message = if update.feature != FEATURE {
        format!("the only feature of this cluster is {FEATURE}")
    } else if wanted == level || (wanted == highest && update.upgrade_type == UPGRADE) {
        return Ok(());
    } else if wanted < level {
        format!("{FEATURE} has level {level}, and never falls")
    } else {
        format!("{FEATURE} has level {level}, and this release can only upgrade it to {highest}")
    };
    Err(Failure::new(ErrorCode::InvalidRequest, message))
}

/// As in Kafka 4, all updates succeed or fail together.
fn reply(
    updates: Vec<FeatureUpdate>,
    result: Result<(), Failure>,
) -> Reply<UpdateFeaturesResponse> {
    let error_code = error_code(ApiKey::UpdateFeatures, &result);
    let updated =
        |it: FeatureUpdate| UpdatedFeature { feature: it.feature, error_code, error_message: None };
    let results = updates.into_iter().map(updated).collect();
    let (failed, error_message) = result.err().map(|it| (it.code, it.message)).unzip();
    let response =
        UpdateFeaturesResponse { throttle_time_ms: 0, error_code, error_message, results };
    Reply::new(failed.into_iter().collect(), response)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The upgrade cannot be undone, so `kafka-features downgrade` must never cause it.
    #[test]
    fn only_an_upgrade_raises_the_level() {
        let highest = METADATA_VERSION.cast_signed();
        let accepts = |max_version_level, upgrade_type| {
            let (feature, allow_downgrade) = (FEATURE.to_owned(), false);
            let update =
                FeatureUpdate { feature, max_version_level, allow_downgrade, upgrade_type };
            check(&update, highest - 2).is_ok()
        };
        assert_eq!([1, 2, 3].map(|kind| accepts(highest, kind)), [true, false, false]);
        let levels = [highest - 3, highest - 2, highest - 1, highest + 1];
        assert_eq!(levels.map(|level| accepts(level, UPGRADE)), [false, true, false, false]);
    }
}
