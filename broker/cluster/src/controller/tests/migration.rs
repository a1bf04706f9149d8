//! The first registration migrates old metadata: all of it, once, and whoever else is registered.

use std::path::{Path, PathBuf};

use thalweg_protocol::TimestampMs;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::{Crash, SimDisk};

use super::*;
use crate::log::metadata_log::{MetadataLog, Proposal};
use crate::metadata::cluster_settings::Balance;
use crate::metadata::entry_id::MetadataIndex;
use crate::metadata::image::Factor;
use crate::metadata::record::{
    BrokerRegistered, ClusterCreated, METADATA_VERSION_MIN, MetadataRecord, OPERATIONS_SINCE,
    QUORUM_SINCE, SEVERAL_BROKERS_SINCE, TRASH_SINCE,
};
use crate::metadata::request_id::RequestId;
use crate::{ControllerCore, FileMetadataLog, FileMetadataLogOptions};

impl ControllerCluster {
    /// Reduces the image to what a release with this metadata version would have stored.
    pub(super) fn store_in_version(&mut self, version: u16) {
        let in_version = |record: MetadataRecord| match record {
            MetadataRecord::ClusterCreated(created) => {
                ClusterCreated { metadata_version: version, ..created }.into()
            }
            MetadataRecord::BrokerRegistered(registered) => {
                BrokerRegistered { metadata_version_max: version, ..registered }.into()
            }
            other => other,
        };
        let known = self.image.to_records().into_iter().filter(|record| record.since() <= version);
        let records: Vec<_> = known.map(in_version).collect();
        let image = Image::default().with_entry(self.image.index(), self.image.term(), &records);
        self.image = image.unwrap();
        assert_eq!(self.image.unmigrated_version(), Some(version));
    }

    /// Starts broker 1 with this release.
    pub(super) fn migrate(&mut self) {
        self.register(registration(1));
        self.unfence(1, &[]);
        assert_eq!(self.image.metadata_version(), METADATA_VERSION_MIN);
    }
}

/// A single broker of this version, with the topic `t`, whose factor is automatic.
fn single_broker(version: u16) -> ControllerCluster {
    let mut cluster = ControllerCluster::of(1);
    cluster.create(NewTopic { replication_factor: None, ..new_topic("t", 1, 1) });
    cluster.store_in_version(version);
    cluster
}

#[test]
fn data_from_before_the_balancer_keeps_its_placement() {
    for (version, first, expected, is_automatic) in [
        (OPERATIONS_SINCE, Balance::On, Balance::On, true),
        (QUORUM_SINCE, Balance::On, Balance::Heal, false),
        (QUORUM_SINCE, Balance::Off, Balance::Off, false),
    ] {
        let mut cluster = single_broker(version);
        cluster.rules.balance_first = first;
        cluster.migrate();
        assert_eq!(cluster.image.settings().balance(), expected);
        let factor = cluster.image.topic_named("t").unwrap().factor;
        assert_eq!(factor, Some(Factor::new(1, is_automatic)));
    }
}

#[test]
fn only_a_new_cluster_shares_its_disks_unasked() {
    assert!(ControllerCluster::of(1).image.shares_disks());
    let mut cluster = single_broker(TRASH_SINCE);
    cluster.migrate();
    assert!(!cluster.image.shares_disks());
    cluster.set_for_all("share_disks=true").unwrap();
    cluster.register(registration(1));
    assert!(cluster.image.shares_disks(), "the migration was repeated");
}

#[test]
fn broker_that_never_returns_holds_up_no_migration() {
    for version in SEVERAL_BROKERS_SINCE..METADATA_VERSION_MIN {
        let mut cluster = ControllerCluster::with_partition(&[]);
        cluster.store_in_version(version);
        cluster.migrate();
        cluster.register(registration(2));
        cluster.unfence(2, &[]);
        cluster.fence(3);

        let upgrade = ControllerRequest::Upgrade { version: METADATA_VERSION };
        let refusal = cluster.submit(&upgrade).unwrap_err().to_string();
        assert!(refusal.contains("`thalweg cluster remove 3`"), "{refusal}");
        let removal = ControllerRequest::RemoveBroker { broker: id(3), accept_loss: true };
        cluster.submit(&removal).unwrap();
        cluster.submit(&upgrade).unwrap();
        assert_eq!(restored(&cluster.image).metadata_version(), METADATA_VERSION);
    }
}

#[test]
fn neither_an_old_broker_nor_a_request_migrates() {
    let mut cluster = single_broker(TRASH_SINCE);
    let registration = Registration { metadata_version_max: TRASH_SINCE, ..registration(2) };
    let refused = cluster.submit(&ControllerRequest::Register { registration });
    assert!(matches!(refused, Err(Refusal::OldRelease { needed: METADATA_VERSION_MIN, .. })));
    let refused = cluster.submit(&ControllerRequest::Upgrade { version: METADATA_VERSION_MIN });
    assert!(matches!(refused, Err(Refusal::NotUpgraded { .. })), "{refused:?}");
    assert_eq!(cluster.image.metadata_version(), TRASH_SINCE);
}

fn open(disk: &SimDisk) -> FileMetadataLog {
    let folder = PathBuf::from("/data/metadata");
    let options = FileMetadataLogOptions { folder, snapshot_log_bytes: u64::MAX };
    FileMetadataLog::open(Arc::new(disk.clone()), options).unwrap()
}

/// Whether the registration of this start of broker 1 has succeeded.
fn registers(core: &mut ControllerCore, incarnation: u64) -> bool {
    let registration = Registration { incarnation, ..registration(1) };
    let request = RequestId { broker: id(1), incarnation, sequence: 0 };
    core.execute(request, &ControllerRequest::Register { registration }, TimestampMs::new(0))
        .is_ok()
}

fn is_migrated(image: &Image) -> bool {
    image.metadata_version() == METADATA_VERSION_MIN
        && image.settings().balance() == Balance::Heal
        && image.topic_named("t").unwrap().factor.is_some()
        && !image.shares_disks()
}

#[test]
fn interrupted_migration_leaves_old_or_migrated_metadata() {
    let records = single_broker(QUORUM_SINCE).image.to_records();
    for seed in 0..20 {
        for fault in [SimDisk::crash_at_write, SimDisk::crash_at_sync] {
            let disk = SimDisk::new(seed);
            disk.create_folder(Path::new("/data")).unwrap();
            disk.sync_folder(Path::new("/")).unwrap();
            let mut log = open(&disk);
            let time = TimestampMs::new(0);
            log.propose(Proposal { planned_on: MetadataIndex::ZERO, time, records: &records })
                .unwrap();
            let old = log.image();
            let mut core = ControllerCore::new(log, Rules::default(), || 1);
            fault(&disk, 1);
            assert!(!registers(&mut core, 1), "vacuous: the fault has not happened");
            drop(core);
            if seed % 2 == 0 {
                disk.kill();
            } else {
                disk.crash(Crash::seeded(seed));
            }

            let mut core = ControllerCore::new(open(&disk), Rules::default(), || 1);
            assert!(core.image() == old || is_migrated(&core.image()), "seed {seed}");
            assert!(registers(&mut core, 2) && is_migrated(&core.image()), "seed {seed}");
        }
    }
}
