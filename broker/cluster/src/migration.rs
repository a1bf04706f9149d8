//! Decides whether a broker may start with metadata below [`METADATA_VERSION_MIN`], and with which
//! releases it works. Pure.
//!
//! No broker serves partitions or groups with such metadata. The controller *migrates* it: the
//! entry with the first registration raises the version (`controller/versions.rs`). A broker of an
//! earlier release could not follow that entry, so the migration waits while one of them answers.
//!
//! | the broker's metadata | `upgrade_delay_ms` | an earlier release answers | decision |
//! |---|---|---|---|
//! | is empty, or has the minimum | | | start |
//! | is older | "never" | | refuse: the operator wants a way back |
//! | is older | a time | yes | wait, and change nothing |
//! | is older | a time | no | start; the first registration migrates |
//!
//! A silent broker holds nothing up, because it may never return. If it starts late with an earlier
//! release, [`check_peer`] keeps it from being the controller or the majority of this broker.

use crate::metadata::image::Image;
use crate::metadata::record::METADATA_VERSION_MIN;

/// The release whose newest metadata version is [`METADATA_VERSION_MIN`].
const PREVIOUS_RELEASE: &str = "0.6.0";

/// Another broker, as its handshake describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerRelease {
    pub address: String,
    /// The newest metadata version that it supports; `None` if it names none.
    pub metadata_version_max: Option<u16>,
}

/// Why this broker does not work with another broker, or with its own metadata.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MigrationError {
    /// The other broker does not support [`METADATA_VERSION_MIN`].
    #[error(
        "the broker at {address} runs a release before {PREVIOUS_RELEASE}, which cannot share a \
         cluster with this release: start that broker with this release"
    )]
    OldPeer { address: String },
    /// The metadata needs the migration, but brokers of an earlier release still use it.
    #[error(
        "the cluster has metadata version {found}, which this release migrates only once no broker \
         runs an earlier release, as {broker} does. Nothing has changed. Either stop all brokers, \
         and start them with this release; or start this broker with its former release again, \
         upgrade all brokers to {PREVIOUS_RELEASE}, run `thalweg cluster upgrade`, and then \
         upgrade them one by one"
    )]
    MixedReleases {
        found: u16,
        /// A description of one such broker.
        broker: String,
    },
    /// The migration would end the way back that the operator has asked for.
    #[error(
        "the cluster has metadata version {found}, which this release must raise to \
         {METADATA_VERSION_MIN} at its start, but upgrade_delay_ms is \"never\". Nothing has \
         changed. Either start all brokers once with a time in that setting, after which no \
         release before {PREVIOUS_RELEASE} can open the data; or upgrade all brokers to \
         {PREVIOUS_RELEASE}, and run `thalweg cluster upgrade` first"
    )]
    NotAllowed { found: u16 },
}

/// The next step of a starting broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MigrationStep {
    Start,
    /// Stay unready for this reason, and ask the other brokers again.
    Wait(MigrationError),
    Refuse(MigrationError),
}

impl Image {
    /// The metadata version, if it needs the migration.
    pub fn unmigrated_version(&self) -> Option<u16> {
        Some(self.metadata_version()).filter(|found| (1..METADATA_VERSION_MIN).contains(found))
    }
}

/// Decides on the start of a broker with this metadata. `peers` are the brokers that have answered.
pub fn migration_step(image: &Image, may_raise: bool, peers: &[PeerRelease]) -> MigrationStep {
    let Some(found) = image.unmigrated_version() else { return MigrationStep::Start };
    if !may_raise {
        return MigrationStep::Refuse(MigrationError::NotAllowed { found });
    }
    match peers.iter().try_for_each(|peer| check_peer(Some(found), peer)) {
        Ok(()) => MigrationStep::Start,
        Err(reason) => MigrationStep::Wait(reason),
    }
}

/// Checks that a broker whose metadata has this [unmigrated version](Image::unmigrated_version) may
/// call `peer`. The previous release supports the minimum, but would serve without the migration.
pub fn check_peer(unmigrated: Option<u16>, peer: &PeerRelease) -> Result<(), MigrationError> {
    let PeerRelease { address, metadata_version_max } = peer;
    let supported = metadata_version_max.unwrap_or(0);
    match unmigrated {
        Some(found) if supported <= METADATA_VERSION_MIN => {
            Err(MigrationError::MixedReleases { found, broker: format!("the broker at {address}") })
        }
        None if supported < METADATA_VERSION_MIN => {
            Err(MigrationError::OldPeer { address: address.clone() })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use thalweg_protocol::{BrokerId, ClusterId};

    use super::*;
    use crate::metadata::record::{ClusterCreated, METADATA_VERSION};

    const PREVIOUS: Option<u16> = Some(METADATA_VERSION_MIN);
    const CURRENT: Option<u16> = Some(METADATA_VERSION);

    fn image(metadata_version: u16) -> Image {
        let cluster = ClusterId::from_bytes([7; 16]);
        let created = ClusterCreated { cluster, metadata_version, controller: BrokerId::new(1) };
        let mut image = Image::default();
        image.replay(&created.into()).unwrap();
        image
    }

    fn peer(metadata_version_max: Option<u16>) -> PeerRelease {
        PeerRelease { address: "other:9092".to_owned(), metadata_version_max }
    }

    #[test]
    fn empty_and_current_metadata_need_no_migration() {
        for image in [Image::default(), image(METADATA_VERSION_MIN), image(METADATA_VERSION)] {
            assert_eq!(migration_step(&image, false, &[peer(PREVIOUS)]), MigrationStep::Start);
        }
    }

    #[test]
    fn earlier_release_makes_the_migration_wait() {
        for earlier in [None, Some(7), PREVIOUS] {
            let step = migration_step(&image(7), true, &[peer(CURRENT), peer(earlier)]);
            let MigrationStep::Wait(reason) = step else { panic!("{earlier:?}: {step:?}") };
            let reason = reason.to_string();
            for part in ["other:9092", "stop all brokers", "`thalweg cluster upgrade`"] {
                assert!(reason.contains(part), "{reason}");
            }
        }
    }

    #[test]
    fn silent_brokers_do_not_hold_up_the_migration() {
        for version in 1..METADATA_VERSION_MIN {
            assert_eq!(migration_step(&image(version), true, &[]), MigrationStep::Start);
            let step = migration_step(&image(version), true, &[peer(CURRENT)]);
            assert_eq!(step, MigrationStep::Start);
        }
    }

    #[test]
    fn delay_of_never_refuses_the_migration() {
        let refusal = MigrationStep::Refuse(MigrationError::NotAllowed { found: 7 });
        assert_eq!(migration_step(&image(7), false, &[]), refusal);
        assert_eq!(migration_step(&image(7), false, &[peer(PREVIOUS)]), refusal);
    }

    #[test]
    fn migrated_broker_calls_only_the_previous_release_or_later() {
        let is_accepted = |supported| check_peer(None, &peer(supported)).is_ok();
        assert_eq!([None, Some(7), PREVIOUS, CURRENT].map(is_accepted), [false, false, true, true]);
    }
}
