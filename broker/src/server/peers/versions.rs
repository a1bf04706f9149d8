//! Negotiates the versions of requests between two brokers.

use thalweg_protocol::native::{Api, ApiRange};

/// The requests without which two brokers do not accept each other. Any other request is optional,
/// and a new request is sent only once the metadata version shows that all brokers know it.
const REQUIRED: [Api; 5] =
    [Api::ReplicaFetch, Api::ReplicaSynced, Api::ClusterCall, Api::Probe, Api::ReplicaRead];

/// The highest version of each request between brokers that both sides speak.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PeerVersions(Vec<(Api, u16)>);

/// Two releases have no version of a request in common.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "it speaks {api} {theirs}, this release ({release}) speaks versions {min} to {max}; upgrade the older broker of the two",
    api = api.name(),
    release = env!("CARGO_PKG_VERSION"),
    min = api.range().version_min,
    max = api.range().version_max,
)]
pub(super) struct NoCommonVersion {
    api: Api,
    theirs: String,
}

impl PeerVersions {
    /// The highest common versions of this release and one that supports `theirs`.
    pub(super) fn common(theirs: &[ApiRange]) -> Result<Self, NoCommonVersion> {
        let between_brokers = Api::ALL.iter().copied().filter(|api| api.is_between_brokers());
        Self::of_requests(between_brokers.chain([Api::ListOffsets]), theirs)
    }

    fn of_requests(
        apis: impl Iterator<Item = Api>,
        theirs: &[ApiRange],
    ) -> Result<Self, NoCommonVersion> {
        let version = |api| match common(api, theirs) {
            Ok(version) => Some(Ok((api, version))),
            Err(error) => REQUIRED.contains(&api).then_some(Err(error)),
        };
        apis.filter_map(version).collect::<Result<_, _>>().map(Self)
    }

    /// The version for requests of kind `api`.
    pub(super) fn of(&self, api: Api) -> u16 {
        let version = self.0.iter().find(|(known, _)| *known == api);
        version.map_or(api.range().version_min, |(_, version)| *version)
    }
}

fn common(api: Api, theirs: &[ApiRange]) -> Result<u16, NoCommonVersion> {
    let ours = api.range();
    let Some(theirs) = theirs.iter().find(|range| range.api == api.number()) else {
        return Err(NoCommonVersion { api, theirs: "in no version".to_owned() });
    };
    let version = ours.version_max.min(theirs.version_max);
    if version < ours.version_min || version < theirs.version_min {
        let theirs = format!("versions {} to {}", theirs.version_min, theirs.version_max);
        return Err(NoCommonVersion { api, theirs });
    }
    Ok(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ranges(change: impl Fn(&mut ApiRange)) -> Vec<ApiRange> {
        let mut ranges: Vec<_> = Api::ALL.iter().map(|api| api.range()).collect();
        ranges.iter_mut().for_each(change);
        ranges
    }

    #[test]
    fn highest_common_version_is_chosen() {
        let newer = ranges(|range| range.version_max += 3);
        let versions = PeerVersions::common(&newer).unwrap();
        assert_eq!(versions.of(Api::ClusterCall), Api::ClusterCall.range().version_max);
    }

    #[test]
    fn earlier_release_may_lack_a_later_request() {
        let required = REQUIRED.map(Api::range);
        assert!(PeerVersions::common(&required).is_ok());
        let with_later = REQUIRED.into_iter().chain([Api::Voters]);
        let versions = PeerVersions::of_requests(with_later, &required);
        let newest = REQUIRED.map(|api| (api, api.range().version_max));
        assert_eq!(versions, Ok(PeerVersions(newest.into())));
    }

    #[test]
    fn releases_without_common_version() {
        let later = ranges(|range| {
            range.version_min = 7;
            range.version_max = 9;
        });
        let error = PeerVersions::common(&later).unwrap_err().to_string();
        assert!(error.contains("versions 7 to 9") && error.contains("upgrade"), "{error}");
        let error = PeerVersions::common(&[]).unwrap_err().to_string();
        assert!(error.contains("in no version"), "{error}");
    }
}
