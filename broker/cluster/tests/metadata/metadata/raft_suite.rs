//! Runs the tests of `openraft` on the log of a voter and on the committed entries.

use std::io;
use std::sync::{Arc, Mutex};

use futures_util::{Stream, TryStreamExt, stream};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::type_config::alias::{
    EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf,
};
use openraft::{Entry, EntryPayload, LogId, LogState, OptionalSend, StorageError};
use thalweg_cluster::{CommittedEntries, EntryId, RaftLog, SnapshotData, Types, VoterId};
use thalweg_storage::fs::FileSystem;

use super::sample::{disk, folder, open};

/// The tests leave out entries that they do not look at, and repeat some that were purged. Raft
/// never does, and our log refuses it. So this fills the gaps with blank entries, and skips the
/// others.
#[derive(Debug)]
struct Gapless<T>(T);

/// The entries without gaps. Those that were given keep their companions.
fn fill<T>(
    last: Option<LogIdOf<Types>>,
    entries: Vec<(EntryOf<Types>, Option<T>)>,
) -> Vec<(EntryOf<Types>, Option<T>)> {
    let mut filled = Vec::new();
    let mut last = last;
    for (entry, companion) in entries {
        let missing = last.map_or(0, |last| last.index + 1)..entry.log_id.index;
        if missing.start > entry.log_id.index {
            continue;
        }
        let leader_id = last.map_or(0_u64.into(), |last| last.leader_id);
        filled.extend(missing.map(|index| {
            let log_id = LogId { leader_id, index };
            (Entry { log_id, payload: EntryPayload::Blank }, None)
        }));
        last = Some(entry.log_id);
        filled.push((entry, companion));
    }
    filled
}

impl RaftLogStorage<Types> for Gapless<RaftLog> {
    type LogReader = RaftLog;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        self.0.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> RaftLog {
        self.0.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.0.save_vote(vote).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().map(|entry| (entry, None::<()>)).collect();
        let last = self.0.get_log_state().await?.last_log_id;
        let filled = fill(last, entries).into_iter().map(|(entry, _)| entry);
        self.0.append(filled.collect::<Vec<_>>(), callback).await
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.0.truncate_after(last).await
    }

    async fn purge(&mut self, up_to: LogIdOf<Types>) -> io::Result<()> {
        self.0.purge(up_to).await
    }
}

impl RaftStateMachine<Types> for Gapless<CommittedEntries> {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = CommittedEntries;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        self.0.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let entries = entries.try_collect().await?;
        let (last, _) = self.0.applied_state().await?;
        self.0.apply(stream::iter(fill(last, entries).into_iter().map(Ok))).await
    }

    async fn get_snapshot_builder(&mut self) -> CommittedEntries {
        self.0.get_snapshot_builder().await
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        snapshot: SnapshotData,
    ) -> io::Result<()> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> io::Result<Option<SnapshotOf<Types, SnapshotData>>> {
        self.0.get_current_snapshot().await
    }
}

struct Blank;

type Stores = ((), Gapless<RaftLog>, Gapless<CommittedEntries>);

impl StoreBuilder<Types, Gapless<RaftLog>, Gapless<CommittedEntries>> for Blank {
    async fn build(&self) -> Result<Stores, StorageError<Types>> {
        let disk = disk(1);
        let copy = Arc::new(Mutex::new(open(&disk, 1 << 40).unwrap()));
        let files: Arc<dyn FileSystem> = Arc::new(disk);
        let log = RaftLog::create(&files, &folder(), VoterId::from(0), EntryId::NONE).unwrap();
        Ok(((), Gapless(log), Gapless(CommittedEntries::new(copy))))
    }
}

#[tokio::test]
#[ignore = "slow: takes seconds"]
async fn openraft_accepts_log_and_state_machine() {
    Suite::test_all(Blank).await.unwrap();
}
