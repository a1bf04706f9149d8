//! Shows the metadata version as a feature of the cluster, and raises it. The features of
//! transactions and share groups are constant.

use thalweg_cluster::METADATA_VERSION;
use thalweg_protocol::ErrorCode;
use thalweg_protocol::kafka::ApiKey;
use thalweg_protocol::kafka::api_versions::{
    ApiVersionsResponse, FinalizedFeature, SupportedFeature,
};
use thalweg_protocol::kafka::update_features::{
    FeatureUpdate, UpdateFeaturesRequest, UpdateFeaturesResponse, UpdatedFeature,
};
use thalweg_service::api::cluster::upgrade_cluster::{Request, Upgrade};
use thalweg_service::api::{Failure, View};

use crate::frontend::kafka::error::error_code;
use crate::frontend::kafka::request::{RequestContext, Translate};
use crate::frontend::{IncomingRequest, Reply};

/// Not `metadata.version`: clients would take its levels for those of Kafka's releases.
const FEATURE: &str = "thalweg.version";

const TRANSACTIONS_FEATURE: &str = "transaction.version";

/// At this level, the Java producer and franz-go follow KIP-890, which saves a request in each
/// transaction.
const TRANSACTIONS_LEVEL: i16 = 2;

/// No client checks this feature, but `kafka-features` lists it. Its second level has dead letters.
const SHARE_FEATURE: &str = "share.version";
const SHARE_LEVEL: i16 = 2;

/// The value of `upgrade_type` that raises a level.
const UPGRADE: i8 = 1;

/// Adds the supported levels, and the levels of the cluster.
pub(in crate::frontend::kafka) fn with_features(
    mut response: ApiVersionsResponse,
    view: &View,
) -> ApiVersionsResponse {
    let level = view.metadata_version().cast_signed();
    // Java ignores the features without a positive epoch. It has to rise with each change of a
    // level, as this level does itself.
    response.finalized_features_epoch = level.into();
    let mut add = |name: &str, level, max_version| {
        // Java 3.5 throws at a minimum of 0.
        let supported = SupportedFeature { name: name.to_owned(), min_version: 1, max_version };
        response.supported_features.push(supported);
        response.finalized_features.push(FinalizedFeature {
            name: name.to_owned(),
            max_version_level: level,
            min_version_level: level,
        });
    };
    add(FEATURE, level, METADATA_VERSION.cast_signed());
    add(TRANSACTIONS_FEATURE, TRANSACTIONS_LEVEL, TRANSACTIONS_LEVEL);
    add(SHARE_FEATURE, SHARE_LEVEL, SHARE_LEVEL);
    response
}

impl Translate for UpdateFeaturesRequest {
    fn translate(self, context: &RequestContext<'_, Self>) -> IncomingRequest {
        let Self { timeout_ms, feature_updates: updates, validate_only } = self;
        let level = context.view.metadata_version().cast_signed();
        let checked = updates.iter().try_for_each(|update| check(update, level));
        let wanted = updates.iter().map(|update| update.max_version_level).fold(level, i16::max);
        if checked.is_err() {
            return context.respond(reply(updates, checked));
        }
        let request = Request { version: wanted.cast_unsigned(), validate_only };
        let respond = move |result: Result<Upgrade, Failure>| reply(updates, result.map(drop));
        context.begin(request, respond).within(timeout_ms)
    }
}

/// Accepts the cluster's `level`, and an upgrade to a level that this release supports.
fn check(update: &FeatureUpdate, level: i16) -> Result<(), Failure> {
    let wanted = update.max_version_level;
    let highest = METADATA_VERSION.cast_signed();
    let message = if update.feature != FEATURE {
        format!("this cluster can change only its feature {FEATURE}")
    } else if wanted == level
        || ((level..=highest).contains(&wanted) && update.upgrade_type == UPGRADE)
    {
        return Ok(());
    } else if wanted < level {
        format!("{FEATURE} has level {level}, and never falls")
    } else {
        format!("{FEATURE} has level {level}, and this release can upgrade it to at most {highest}")
    };
    Err(Failure::new(ErrorCode::InvalidRequest, message))
}

/// As in Kafka 4, all updates succeed or fail together.
fn reply(
    updates: Vec<FeatureUpdate>,
    result: Result<(), Failure>,
) -> Reply<UpdateFeaturesResponse> {
    let error_code = error_code(ApiKey::UpdateFeatures, &result);
    let updated = |update: FeatureUpdate| UpdatedFeature {
        feature: update.feature,
        error_code,
        error_message: None,
    };
    let results = updates.into_iter().map(updated).collect();
    let (failed, error_message) =
        result.err().map(|failure| (failure.code, failure.message)).unzip();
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
            let feature = FEATURE.to_owned();
            let allow_downgrade = false;
            let update =
                FeatureUpdate { feature, max_version_level, allow_downgrade, upgrade_type };
            check(&update, highest - 2).is_ok()
        };
        assert_eq!([1, 2, 3].map(|kind| accepts(highest, kind)), [true, false, false]);
        let levels = [highest - 3, highest - 2, highest - 1, highest + 1];
        assert_eq!(levels.map(|level| accepts(level, UPGRADE)), [false, true, true, false]);
    }
}
