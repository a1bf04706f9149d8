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
//! A sole controller needs no other broker for the migration, so it also waits for those whose
//! release it does not know: as long as one refuses the handshake, and for [`SILENCE_MAX`] if one
//! is silent, because it may never return. If a broker starts late with an earlier release,
//! [`check_peer`] keeps it from being the controller or the majority of this broker.

use std::time::Duration;

use thalweg_protocol::BrokerId;

use crate::metadata::image::Image;
use crate::metadata::record::METADATA_VERSION_MIN;

/// The release whose newest metadata version is [`METADATA_VERSION_MIN`].
const PREVIOUS_RELEASE: &str = "0.6.0";

/// The time after which a sole controller takes silent brokers for stopped.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// Another broker, as its handshake describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerRelease {
    pub address: String,
    /// The newest metadata version that it supports; `None` if it names none.
    pub metadata_version_max: Option<u16>,
}

/// The results of the handshakes at the addresses of one broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAnswers {
    /// `BrokerId::NONE` for the addresses in `join`.
    pub broker: BrokerId,
    pub releases: Vec<PeerRelease>,
    /// The address and the reason for each handshake that was refused.
    pub refusals: Vec<String>,
}

/// Why this broker does not work with another broker, or with its own metadata.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MigrationError {
    /// The other broker does not support [`METADATA_VERSION_MIN`].
    #[error(
        "the broker at {address} runs a release before {PREVIOUS_RELEASE}, which cannot share a \
         cluster with this release: start that broker with this release. If the whole cluster runs \
         such a release, stop all brokers first, or upgrade them to {PREVIOUS_RELEASE}"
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
    /// Something runs at the address of another broker, but does not name its release.
    #[error(
        "the metadata needs a migration, but broker {broker} may still run an earlier release: the \
         handshake fails at {refusal}. Nothing has changed. Correct that, or stop what runs there"
    )]
    RefusingPeer { broker: BrokerId, refusal: String },
    /// Another broker may be stopped, or only be unreachable for a moment.
    #[error(
        "the metadata needs a migration, but broker {broker} has not answered, and may still run \
         an earlier release. The migration begins after {seconds} s without an answer",
        seconds = SILENCE_MAX.as_secs()
    )]
    SilentPeer { broker: BrokerId },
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

/// Decides on the start of broker `own` with this metadata. `silence` is the time for which only
/// silent brokers have held it up.
pub fn migration_step(
    image: &Image,
    own: BrokerId,
    may_raise: bool,
    answers: &[PeerAnswers],
    silence: Duration,
) -> MigrationStep {
    let Some(found) = image.unmigrated_version() else { return MigrationStep::Start };
    if !may_raise {
        return MigrationStep::Refuse(MigrationError::NotAllowed { found });
    }
    let mut releases = answers.iter().flat_map(|peer| &peer.releases);
    if let Err(reason) = releases.try_for_each(|peer| check_peer(Some(found), peer)) {
        return MigrationStep::Wait(reason);
    }
    if image.sole_controller() != own {
        return MigrationStep::Start;
    }
    let others = answers.iter().filter(|peer| ![own, BrokerId::NONE].contains(&peer.broker));
    let mut step = MigrationStep::Start;
    for peer in others.filter(|peer| peer.releases.is_empty()) {
        let broker = peer.broker;
        if let Some(refusal) = peer.refusals.first().cloned() {
            return MigrationStep::Wait(MigrationError::RefusingPeer { broker, refusal });
        }
        if silence < SILENCE_MAX {
            step = MigrationStep::Wait(MigrationError::SilentPeer { broker });
        }
    }
    step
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
    use thalweg_protocol::ClusterId;

    use super::*;
    use crate::metadata::record::{ClusterCreated, METADATA_VERSION};

    const PREVIOUS: Option<u16> = Some(METADATA_VERSION_MIN);
    const CURRENT: Option<u16> = Some(METADATA_VERSION);
    const CONTROLLER: BrokerId = BrokerId::new(1);
    const OTHER: BrokerId = BrokerId::new(2);

    fn image(metadata_version: u16) -> Image {
        let cluster = ClusterId::from_bytes([7; 16]);
        let created = ClusterCreated { cluster, metadata_version, controller: CONTROLLER };
        let mut image = Image::default();
        image.replay(&created.into()).unwrap();
        image
    }

    fn peer(metadata_version_max: Option<u16>) -> PeerRelease {
        PeerRelease { address: "other:9092".to_owned(), metadata_version_max }
    }

    fn silent(broker: BrokerId) -> PeerAnswers {
        PeerAnswers { broker, releases: Vec::new(), refusals: Vec::new() }
    }

    fn refusing(broker: BrokerId) -> PeerAnswers {
        PeerAnswers { refusals: vec!["other:9092: expired".to_owned()], ..silent(broker) }
    }

    fn running(metadata_version_max: Option<u16>) -> PeerAnswers {
        PeerAnswers { releases: vec![peer(metadata_version_max)], ..silent(OTHER) }
    }

    /// The sole controller's decision after its first handshakes.
    fn first_step(image: &Image, may_raise: bool, answers: &[PeerAnswers]) -> MigrationStep {
        migration_step(image, CONTROLLER, may_raise, answers, Duration::ZERO)
    }

    #[test]
    fn empty_and_current_metadata_need_no_migration() {
        for image in [Image::default(), image(METADATA_VERSION_MIN), image(METADATA_VERSION)] {
            assert_eq!(first_step(&image, false, &[running(PREVIOUS)]), MigrationStep::Start);
        }
    }

    #[test]
    fn earlier_release_makes_the_migration_wait() {
        for earlier in [None, Some(7), PREVIOUS] {
            let step = first_step(&image(7), true, &[running(CURRENT), running(earlier)]);
            let MigrationStep::Wait(reason) = step else { panic!("{earlier:?}: {step:?}") };
            let reason = reason.to_string();
            for part in ["other:9092", "stop all brokers", "`thalweg cluster upgrade`"] {
                assert!(reason.contains(part), "{reason}");
            }
        }
    }

    #[test]
    fn migration_begins_at_once_if_all_run_this_release() {
        // One address of a broker is enough.
        let other = PeerAnswers { releases: vec![peer(CURRENT)], ..refusing(OTHER) };
        let answers = [refusing(CONTROLLER), other, silent(BrokerId::NONE)];
        for version in 1..METADATA_VERSION_MIN {
            assert_eq!(first_step(&image(version), true, &[]), MigrationStep::Start);
            assert_eq!(first_step(&image(version), true, &answers), MigrationStep::Start);
        }
    }

    #[test]
    fn sole_controller_waits_a_while_for_a_silent_broker() {
        let step = |silence| migration_step(&image(7), CONTROLLER, true, &[silent(OTHER)], silence);
        let wait = MigrationStep::Wait(MigrationError::SilentPeer { broker: OTHER });
        assert_eq!(step(SILENCE_MAX / 2), wait);
        assert_eq!(step(SILENCE_MAX), MigrationStep::Start);
    }

    #[test]
    fn sole_controller_waits_while_a_handshake_is_refused() {
        let answers = [silent(BrokerId::new(3)), refusing(OTHER)];
        for silence in [Duration::ZERO, SILENCE_MAX] {
            let step = migration_step(&image(7), CONTROLLER, true, &answers, silence);
            let MigrationStep::Wait(reason) = step else { panic!("{step:?}") };
            assert!(reason.to_string().contains("other:9092: expired"), "{reason}");
        }
    }

    #[test]
    fn other_brokers_do_not_wait_for_unknown_releases() {
        let answers = [silent(CONTROLLER), refusing(BrokerId::new(3))];
        let step = migration_step(&image(7), OTHER, true, &answers, Duration::ZERO);
        assert_eq!(step, MigrationStep::Start);
    }

    #[test]
    fn delay_of_never_refuses_the_migration() {
        let refusal = MigrationStep::Refuse(MigrationError::NotAllowed { found: 7 });
        assert_eq!(first_step(&image(7), false, &[]), refusal);
        assert_eq!(first_step(&image(7), false, &[running(PREVIOUS)]), refusal);
    }

    #[test]
    fn migrated_broker_calls_only_the_previous_release_or_later() {
        let is_accepted = |supported| check_peer(None, &peer(supported)).is_ok();
        assert_eq!([None, Some(7), PREVIOUS, CURRENT].map(is_accepted), [false, false, true, true]);
    }
}
