//! The committed entries of Raft in the copies of several voters: equal bytes, equal images, equal
//! answers.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::storage::RaftStateMachine;
use openraft::type_config::alias::{EntryOf, EntryPayloadOf};
use openraft::vote::leader_id_std::CommittedLeaderId;
use openraft::{Entry, EntryPayload, LogId, Membership, RaftSnapshotBuilder};
use thalweg_cluster::{
    Applied, CommittedEntries, FileMetadataLog, Image, MetadataIndex, MetadataLog,
    MetadataLogError, MetadataRecord, Proposal, ProposedChange, TopicConfigChanged, Types, VoterId,
};
use thalweg_protocol::TimestampMs;
use thalweg_storage::fs::OsFileSystem;

use super::golden::copy;
use super::sample::{cluster, disk, open, open_at, propose, registered, topic, topic_id};

const NEVER: u64 = 1 << 40;

type Shared = Arc<Mutex<FileMetadataLog>>;

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap().block_on(work)
}

fn shared(log: FileMetadataLog) -> (Shared, CommittedEntries) {
    let copy = Arc::new(Mutex::new(log));
    (Arc::clone(&copy), CommittedEntries::new(copy))
}

fn image(copy: &Shared) -> Arc<Image> {
    copy.lock().unwrap().image()
}

fn planned(image: &Image, records: &[MetadataRecord]) -> Result<ProposedChange, MetadataLogError> {
    let planned_on = image.changed();
    let time = TimestampMs::new(1_800_000_000_000);
    ProposedChange::planned(image, Proposal { planned_on, time, records })
}

/// The entries after that with the metadata index `last`.
fn entries(last: u64, payloads: Vec<EntryPayloadOf<Types>>) -> Vec<EntryOf<Types>> {
    // Raft counts from 0, so its next index equals the last one of the metadata.
    let id = |index| LogId::new(CommittedLeaderId::new(2), index);
    let entries = (last..).zip(payloads);
    entries.map(|(index, payload)| Entry { log_id: id(index), payload }).collect()
}

/// One copy continues a log of release 0.1.0, the other one has its entries in the newest format.
#[test]
fn voters_store_the_same_whatever_they_had() {
    let folder = copy("1/log");
    let reopen = |folder: &Path| open_at(&OsFileSystem, folder, NEVER).unwrap();
    let (old, mut first) = shared(reopen(folder.path()));
    let last = image(&old).index().get();
    let change = |number, name| planned(&image(&old), &[topic(number, name)]).unwrap();
    let voters =
        Membership::new_with_defaults(vec![[VoterId::from(1), VoterId::from(2)].into()], []);
    let committed = entries(
        last,
        vec![
            EntryPayload::Blank,
            EntryPayload::Normal(change(1, "first")),
            EntryPayload::Membership(voters.clone()),
            EntryPayload::Normal(change(2, "second")),
        ],
    );
    let new_folder = tempfile::tempdir().unwrap();
    let (new, mut second) = shared(reopen(new_folder.path()));
    run(async {
        let snapshot = first.build_snapshot().await.unwrap();
        second.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
        let index = |ahead| MetadataIndex::new(last + ahead);
        let expected = [
            Applied::Changed(index(1)),
            Applied::Changed(index(2)),
            Applied::Changed(index(3)),
            Applied::Superseded,
        ];
        for state_machine in [&mut first, &mut second] {
            assert_eq!(state_machine.append(&committed).await.unwrap(), expected);
            let (applied, named) = state_machine.applied_state().await.unwrap();
            assert_eq!(applied, Some(committed[3].log_id));
            assert_eq!((named.log_id(), named.membership()), (&Some(committed[2].log_id), &voters));
        }
    });
    let state = |copy: &Shared| (image(copy), copy.lock().unwrap().last());
    assert_eq!(state(&old), state(&new));
    assert!(
        image(&old).topic_named("first").is_some() && image(&old).topic_named("second").is_none()
    );
    let reopened = reopen(folder.path());
    assert_eq!((reopened.image(), reopened.last()), state(&old));
}

#[test]
fn older_snapshot_changes_nothing() {
    let mut log = open(&disk(1), NEVER).unwrap();
    propose(&mut log, &[cluster(), registered(1)]).unwrap();
    let (copy, mut entries) = shared(log);
    run(async {
        let older = entries.build_snapshot().await.unwrap();
        propose(&mut *copy.lock().unwrap(), &[topic(1, "t")]).unwrap();
        let before = image(&copy);
        entries.install_snapshot(&older.meta, older.snapshot).await.unwrap();
        assert_eq!(image(&copy), before);
    });
}

/// Raft asks for the snapshot several times a second while a voter is down.
#[test]
fn snapshot_is_encoded_only_when_one_is_built() {
    let mut log = open(&disk(1), NEVER).unwrap();
    propose(&mut log, &[cluster(), registered(1)]).unwrap();
    let (_, mut state_machine) = shared(log);
    run(async {
        let first = state_machine.get_current_snapshot().await.unwrap().unwrap();
        state_machine.append(&entries(1, vec![EntryPayload::Blank])).await.unwrap();
        let again = state_machine.get_current_snapshot().await.unwrap().unwrap();
        assert_eq!(again.snapshot.bytes.as_ptr(), first.snapshot.bytes.as_ptr());
        let built = state_machine.build_snapshot().await.unwrap();
        assert!(built.meta.last_log_id > first.meta.last_log_id);
        let current = state_machine.get_current_snapshot().await.unwrap().unwrap();
        assert_eq!(current.meta, built.meta);
    });
}

#[test]
fn unfitting_change_is_refused_before_it_is_proposed() {
    let mut log = open(&disk(1), NEVER).unwrap();
    propose(&mut log, &[cluster()]).unwrap();
    let refused = planned(&log.image(), &[registered(1), registered(1)]);
    assert!(matches!(refused, Err(MetadataLogError::Replay { .. })), "{refused:?}");
}

#[test]
fn full_disk_delays_committed_entries() {
    let disk = disk(1);
    let mut log = open(&disk, NEVER).unwrap();
    propose(&mut log, &[cluster(), registered(1)]).unwrap();
    disk.set_capacity(Some(disk.used_bytes()));
    let (copy, state_machine) = shared(log);
    run(async {
        // Larger than the reserve.
        let changes = [("retention.ms".to_owned(), Some("1".repeat(300_000)))].into();
        let configs = TopicConfigChanged { topic: topic_id(1), changes }.into();
        let change = planned(&image(&copy), &[topic(1, "t"), configs]).unwrap();
        let committed = entries(1, vec![EntryPayload::Normal(change)]);
        let mut applying = Box::pin(state_machine.append(&committed));
        let waited = tokio::time::timeout(Duration::from_secs(1), &mut applying).await;
        assert!(waited.is_err(), "{waited:?}");
        assert!(disk.stats().refused_as_full > 0);
        disk.set_capacity(None);
        assert_eq!(applying.await.unwrap(), [Applied::Changed(MetadataIndex::new(2))]);
    });
}
