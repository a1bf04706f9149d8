//! The metadata version: it rises on request or after a delay, and nothing of a higher version is
//! planned before.

use std::time::Duration;

use thalweg_runtime::Monotonic;

use super::*;
use crate::controller::{ControllerPlan, UpgradeTimer};
use crate::metadata::record::{
    METADATA_VERSION_MIN, MetadataVersionRaised, SEVERAL_BROKERS_SINCE, VotersChosen,
};

const OLD: u16 = METADATA_VERSION_MIN;
const NEW: u16 = METADATA_VERSION;

impl ControllerCluster {
    /// A cluster whose brokers support these versions.
    fn supporting(versions: &[u16]) -> Self {
        let mut cluster = Self::of(0);
        (1..).zip(versions).for_each(|(broker, version)| cluster.start_with(broker, *version));
        cluster
    }

    fn start_with(&mut self, broker: i32, metadata_version_max: u16) {
        self.register(Registration { metadata_version_max, ..registration(broker) });
        self.unfence(broker, &[]);
    }

    fn upgrade(&mut self) -> Result<u16, Refusal> {
        self.submit(&ControllerRequest::Upgrade { version: NEW })?;
        Ok(self.image.metadata_version())
    }
}

#[test]
fn new_cluster_has_the_highest_or_the_configured_version() {
    assert_eq!(ControllerCluster::of(1).image.metadata_version(), NEW);
    let mut cluster = ControllerCluster::of(0);
    cluster.rules.metadata_version_first = OLD;
    cluster.start_with(1, NEW);
    cluster.start_with(2, OLD);
    assert_eq!(cluster.image.metadata_version(), OLD);
}

#[test]
fn brokers_can_be_downgraded_until_the_version_is_raised() {
    for brokers in [1, 3] {
        let mut cluster =
            ControllerCluster::supporting(&vec![OLD; usize::try_from(brokers).unwrap()]);
        for version in [NEW, OLD, NEW] {
            (1..=brokers).for_each(|broker| cluster.start_with(broker, version));
            assert_eq!(cluster.image.metadata_version(), OLD);
        }
        assert_eq!(cluster.upgrade(), Ok(NEW));
        assert_eq!(cluster.upgrade(), Ok(NEW));
        let registration = Registration { metadata_version_max: OLD, ..registration(1) };
        let refused = cluster.submit(&ControllerRequest::Register { registration });
        assert!(matches!(refused, Err(Refusal::OldRelease { found: OLD, needed: NEW, .. })));
    }
}

#[test]
fn upgrade_needs_all_brokers() {
    let mut cluster = ControllerCluster::supporting(&[OLD, NEW, NEW]);
    assert!(matches!(cluster.upgrade(), Err(Refusal::OldBroker { broker, .. }) if broker == id(1)));
    cluster.start_with(1, NEW);
    cluster.fence(2);
    assert_eq!(cluster.upgrade(), Err(Refusal::UpgradeWithout { broker: id(2) }));
    cluster.unfence(2, &[]);
    let stop = ControllerRequest::StopBroker { broker: id(3), broker_epoch: cluster.epoch(3) };
    cluster.submit(&stop).unwrap();
    assert_eq!(cluster.upgrade(), Err(Refusal::UpgradeWithout { broker: id(3) }));
    cluster.start_with(3, NEW);
    assert_eq!(cluster.upgrade(), Ok(NEW));
}

#[test]
fn kind_above_the_version_is_not_planned() {
    let mut cluster = ControllerCluster::of(1);
    cluster.store_in_version(SEVERAL_BROKERS_SINCE);
    let mut plan = ControllerPlan::on(&cluster.image);
    let chosen = || VotersChosen { brokers: ids(&[1]) }.into();
    assert_eq!(plan.add(vec![chosen()]), Err(Refusal::NotUpgraded { found: 2, needed: 3 }));
    assert_eq!(plan.add(vec![MetadataVersionRaised { version: 3 }.into(), chosen()]), Ok(()));
}

#[test]
fn delay_begins_when_the_last_broker_is_upgraded() {
    let mut timer = UpgradeTimer::new(Duration::from_millis(100));
    let mut due =
        |cluster: &ControllerCluster, ms| timer.due(&cluster.image, Monotonic::from_ms(ms));
    let mut cluster = ControllerCluster::supporting(&[OLD, NEW]);
    assert_eq!([due(&cluster, 0), due(&cluster, 500)], [None, None]);
    cluster.start_with(1, NEW);
    assert_eq!([due(&cluster, 500), due(&cluster, 599)], [None, None]);
    // A downgrade restarts the delay.
    cluster.start_with(2, OLD);
    assert_eq!(due(&cluster, 600), None);
    cluster.start_with(2, NEW);
    assert_eq!([due(&cluster, 610), due(&cluster, 709)], [None, None]);
    // A fenced broker only holds the upgrade back.
    cluster.fence(2);
    assert_eq!(due(&cluster, 710), None);
    cluster.unfence(2, &[]);
    assert_eq!(due(&cluster, 711), Some(NEW));
    cluster.upgrade().unwrap();
    assert_eq!(due(&cluster, 900), None);
}
