//! Committed entries that are not applied: all copies skip them alike, and stop at those of a later
//! release.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metrics::Counter;
use thalweg_harness::assert_caught;
use thalweg_protocol::{BrokerId, ClusterId, LeaderEpoch, TimestampMs, TopicId, TopicName};
use thalweg_safeguards::defects::Defect;
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;

use crate::log::file_log::{FileMetadataLog, FileMetadataLogOptions};
use crate::log::metadata_log::{MetadataLog, MetadataLogError, Proposal};
use crate::log::stored::{EntryEffect, MetadataEntry, encode_change};
use crate::metadata::entry_id::{MetadataIndex, Term};
use crate::metadata::image::Configs;
use crate::metadata::record::{
    ClusterCreated, METADATA_VERSION, MetadataRecord, MetadataVersionRaised, TopicCreated,
};
use crate::metadata::replay_error::ReplayError;

fn open(disk: &SimDisk) -> FileMetadataLog {
    let folder = PathBuf::from("/data/metadata");
    let options = FileMetadataLogOptions { folder, snapshot_log_bytes: 1 << 40 };
    FileMetadataLog::open(Arc::new(disk.clone()), options).unwrap()
}

/// A log with one entry, which creates the cluster.
fn created() -> (SimDisk, FileMetadataLog) {
    let disk = SimDisk::new(1);
    disk.create_folder(Path::new("/data")).unwrap();
    disk.sync_folder(Path::new("/")).unwrap();
    let mut log = open(&disk);
    let cluster = ClusterCreated {
        cluster: ClusterId::from_bytes([1; 16]),
        metadata_version: METADATA_VERSION,
        controller: BrokerId::new(1),
    };
    let planned_on = MetadataIndex::ZERO;
    let time = TimestampMs::new(1);
    log.propose(Proposal { planned_on, time, records: &[cluster.into()] }).unwrap();
    (disk, log)
}

fn topic(number: u8) -> MetadataRecord {
    TopicCreated {
        topic: TopicId::from_bytes([number; 16]),
        name: TopicName::new(&format!("t{number}")).unwrap(),
        internal: false,
        configs: Configs::new(),
        partitions: Vec::new(),
        factor: None,
        created: None,
        trashed: None,
        first_leader_epoch: LeaderEpoch::FIRST,
    }
    .into()
}

fn entry(index: u64, planned_on: u64, record: MetadataRecord) -> MetadataEntry {
    let planned_on = MetadataIndex::new(planned_on);
    let time = TimestampMs::new(1);
    let change =
        encode_change(METADATA_VERSION, &Proposal { planned_on, time, records: &[record] });
    MetadataEntry::placed(MetadataIndex::new(index), Term::new(2), &change).unwrap()
}

fn append(
    log: &mut FileMetadataLog,
    entries: &[MetadataEntry],
) -> Result<Vec<EntryEffect>, MetadataLogError> {
    let mut effects = Vec::new();
    log.append_entries(entries, &mut effects)?;
    Ok(effects)
}

fn names(log: &FileMetadataLog) -> Vec<String> {
    log.image().topics().map(|topic| topic.name.to_string()).collect()
}

#[test]
fn superseded_and_unfitting_entries_are_skipped() {
    let (disk, mut log) = created();
    let entries = [
        entry(2, 1, topic(1)),
        entry(3, 1, topic(2)),
        entry(4, 2, topic(1)),
        entry(5, 2, topic(3)),
    ];
    let effects = append(&mut log, &entries).unwrap();
    let [
        EntryEffect::Changed,
        EntryEffect::Superseded,
        EntryEffect::ReplayFailed(error),
        EntryEffect::Changed,
    ] = effects.as_slice()
    else {
        panic!("{effects:?}");
    };
    assert!(matches!(error, ReplayError::TopicExists { .. }), "{error}");
    assert_eq!(names(&log), ["t1", "t3"]);

    let mut reopened = open(&disk);
    assert_eq!((reopened.image(), reopened.last()), (log.image(), log.last()));
    for log in [&mut log, &mut reopened] {
        let replay_failures = Arc::new(AtomicU64::new(0));
        log.count_replay_failures(Counter::from_arc(replay_failures.clone()));
        assert_eq!(replay_failures.load(Ordering::Relaxed), 1);
    }
}

#[test]
fn entry_of_a_later_release_stops_the_copy() {
    let raised = |version| MetadataVersionRaised { version }.into();
    let (_, mut log) = created();
    let image = log.image();
    let later = append(&mut log, &[entry(2, 1, raised(METADATA_VERSION + 1))]);
    assert!(matches!(later, Err(MetadataLogError::Replay { .. })), "{later:?}");
    assert_eq!(log.image(), image);
    let older = append(&mut log, &[entry(2, 1, raised(1))]).unwrap();
    assert!(matches!(older.as_slice(), [EntryEffect::ReplayFailed(_)]), "{older:?}");
}

#[test]
fn gap_between_committed_entries_is_refused() {
    let (_, mut log) = created();
    let refused = append(&mut log, &[entry(2, 1, topic(1)), entry(4, 2, topic(2))]);
    assert!(matches!(refused, Err(MetadataLogError::Foreign { .. })), "{refused:?}");
    assert_eq!(log.image().index(), MetadataIndex::new(1));
}

/// Twenty entries at once, of which each is planned on the previous one.
fn many() -> Vec<MetadataEntry> {
    (2..22).map(|index| entry(index, index - 1, topic(u8::try_from(index).unwrap()))).collect()
}

/// Blocks are held in reserve for single entries, while a snapshot needs new ones.
#[test]
fn many_entries_fit_the_reserve_of_a_full_disk() {
    let (disk, mut log) = created();
    disk.set_capacity(Some(disk.used_bytes()));
    append(&mut log, &many()).unwrap();
    assert!(disk.stats().refused_as_full > 0);
    assert_eq!(names(&log).len(), 20);
    assert_eq!(open(&disk).image(), log.image());
}

fn is_superseded_entry_skipped() -> bool {
    let (_, mut log) = created();
    append(&mut log, &[entry(2, 1, topic(1)), entry(3, 1, topic(2))]).unwrap();
    names(&log) == ["t1"]
}

fn are_many_entries_kept() -> bool {
    let (disk, mut log) = created();
    append(&mut log, &many()).unwrap();
    open(&disk).image() == log.image()
}

#[test]
fn defects_of_committed_entries() {
    assert_caught(&[(Defect::ApplySuperseded, "a superseded entry is applied")], |_| {
        assert!(is_superseded_entry_skipped(), "a superseded entry is applied");
    });
    assert_caught(&[(Defect::SnapshotWithoutLastEntry, "a restart loses an entry")], |_| {
        assert!(are_many_entries_kept(), "a restart loses an entry");
    });
}
