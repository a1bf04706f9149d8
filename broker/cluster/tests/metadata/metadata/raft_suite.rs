//! Runs the tests of `openraft` on the log of a voter and on the committed entries.

use std::fmt::Debug;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::testing::{StoreBuilder, Suite};
use openraft::{
    EmptyNode, Entry, EntryPayload, LogId, LogState, OptionalSend, RaftLogReader, Snapshot,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};
use thalweg_cluster::{Applied, CommittedEntries, EntryId, RaftLog, Types, VoterId};
use thalweg_storage::fs::FileSystem;

use super::sample::{disk, folder, open};

/// The tests leave out entries that they do not look at, and repeat some that were purged. Raft
/// never does, and our log refuses it. So this fills the gaps with blank entries, and skips the
/// others.
#[derive(Debug)]
struct Gapless<T>(T);

/// The entries without gaps, and whether each was given.
fn fill(
    last: Option<LogId<VoterId>>,
    entries: impl IntoIterator<Item = Entry<Types>>,
) -> Vec<(Entry<Types>, bool)> {
    let mut filled = Vec::new();
    let mut last = last;
    for entry in entries {
        let missing = last.map_or(0, |last| last.index + 1)..entry.log_id.index;
        if missing.start > entry.log_id.index {
            continue;
        }
        let leader_id = last.unwrap_or_default().leader_id;
        filled.extend(missing.map(|index| {
            let log_id = LogId { leader_id, index };
            (Entry { log_id, payload: EntryPayload::Blank }, false)
        }));
        last = Some(entry.log_id);
        filled.push((entry, true));
    }
    filled
}

impl RaftLogReader<Types> for Gapless<RaftLog> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry<Types>>, StorageError<VoterId>> {
        self.0.try_get_log_entries(range).await
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry<Types>>, StorageError<VoterId>> {
        self.0.limited_get_log_entries(start, end).await
    }
}

impl RaftLogStorage<Types> for Gapless<RaftLog> {
    type LogReader = RaftLog;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError<VoterId>> {
        self.0.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> RaftLog {
        self.0.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &Vote<VoterId>) -> Result<(), StorageError<VoterId>> {
        self.0.save_vote(vote).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<VoterId>>, StorageError<VoterId>> {
        self.0.read_vote().await
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: LogFlushed<Types>,
    ) -> Result<(), StorageError<VoterId>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let last = self.0.get_log_state().await?.last_log_id;
        let filled = fill(last, entries).into_iter().map(|(entry, _)| entry);
        self.0.append(filled.collect::<Vec<_>>(), callback).await
    }

    async fn truncate(&mut self, from: LogId<VoterId>) -> Result<(), StorageError<VoterId>> {
        self.0.truncate(from).await
    }

    async fn purge(&mut self, up_to: LogId<VoterId>) -> Result<(), StorageError<VoterId>> {
        self.0.purge(up_to).await
    }
}

impl RaftStateMachine<Types> for Gapless<CommittedEntries> {
    type SnapshotBuilder = CommittedEntries;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogId<VoterId>>, StoredMembership<VoterId, EmptyNode>), StorageError<VoterId>>
    {
        self.0.applied_state().await
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Applied>, StorageError<VoterId>>
    where
        I: IntoIterator<Item = Entry<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        let (last, _) = self.0.applied_state().await?;
        let (filled, given): (Vec<_>, Vec<_>) = fill(last, entries).into_iter().unzip();
        let applied = self.0.apply(filled).await?;
        assert_eq!(applied.len(), given.len());
        let answers = applied.into_iter().zip(given).filter(|(_, is_given)| *is_given);
        Ok(answers.map(|(applied, _)| applied).collect())
    }

    async fn get_snapshot_builder(&mut self) -> CommittedEntries {
        self.0.get_snapshot_builder().await
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Bytes>, StorageError<VoterId>> {
        self.0.begin_receiving_snapshot().await
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<VoterId, EmptyNode>,
        snapshot: Box<Bytes>,
    ) -> Result<(), StorageError<VoterId>> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<Snapshot<Types>>, StorageError<VoterId>> {
        self.0.get_current_snapshot().await
    }
}

struct Blank;

type Stores = ((), Gapless<RaftLog>, Gapless<CommittedEntries>);

impl StoreBuilder<Types, Gapless<RaftLog>, Gapless<CommittedEntries>> for Blank {
    async fn build(&self) -> Result<Stores, StorageError<VoterId>> {
        let disk = disk(1);
        let copy = Arc::new(Mutex::new(open(&disk, 1 << 40).unwrap()));
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        let log = RaftLog::create(&files, &folder(), VoterId::from(0), EntryId::NONE).unwrap();
        Ok(((), Gapless(log), Gapless(CommittedEntries::new(copy))))
    }
}

#[test]
#[ignore = "slow: takes seconds"]
fn openraft_accepts_log_and_state_machine() {
    Suite::test_all(Blank).unwrap();
}
