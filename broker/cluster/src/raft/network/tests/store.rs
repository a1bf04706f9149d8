//! A Raft log and a state machine in memory.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Result;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{EntryPayload, LogIdOptionExt, LogState, RaftLogReader, RaftSnapshotBuilder};

use crate::raft::types::{
    LogId, RaftEntry, RaftSnapshot, SnapshotMeta, StoredMembership, Vote, metadata_index,
};
use crate::raft::{Applied, ProposedChange, SnapshotData, Types};

/// The size of each change.
pub(super) const CHANGE_BYTES: usize = 100 * 1024;

#[derive(Clone, Debug, Default)]
pub(super) struct MemoryLog(Arc<Mutex<LogContent>>);

#[derive(Debug, Default)]
struct LogContent {
    vote: Option<Vote>,
    purged: Option<LogId>,
    entries: BTreeMap<u64, RaftEntry>,
}

impl MemoryLog {
    fn content(&self) -> MutexGuard<'_, LogContent> {
        self.0.lock().unwrap()
    }
}

impl RaftLogReader<Types> for MemoryLog {
    async fn read_vote(&mut self) -> Result<Option<Vote>> {
        Ok(self.content().vote)
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>> {
        Ok(self.content().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for MemoryLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>> {
        let content = self.content();
        let last = content.entries.values().next_back().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: content.purged, last_log_id: last.or(content.purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<()> {
        self.content().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + Send,
        I::IntoIter: Send,
    {
        let numbered = entries.into_iter().map(|entry| (entry.log_id.index, entry));
        self.content().entries.extend(numbered);
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<()> {
        self.content().entries.split_off(&last.next_index());
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<()> {
        let mut content = self.content();
        content.entries = content.entries.split_off(&(log_id.index + 1));
        content.purged = Some(log_id);
        Ok(())
    }
}

/// Collects all changes.
#[derive(Clone, Debug, Default)]
pub(super) struct MemoryMachine(Arc<Mutex<Collected>>);

#[derive(Debug, Default)]
struct Collected {
    last: Option<LogId>,
    voters: StoredMembership,
    changes: Vec<u8>,
    snapshot: Option<RaftSnapshot>,
}

impl MemoryMachine {
    fn collected(&self) -> MutexGuard<'_, Collected> {
        self.0.lock().unwrap()
    }

    /// The numbers of all changes.
    pub(super) fn changes(&self) -> Vec<u32> {
        let collected = self.collected();
        let changes = collected.changes.chunks(CHANGE_BYTES);
        changes.map(|change| u32::from_be_bytes(*change.first_chunk().unwrap())).collect()
    }
}

/// A change that consists of its number.
pub(super) fn change(number: u32) -> ProposedChange {
    ProposedChange(number.to_be_bytes().repeat(CHANGE_BYTES / 4).into())
}

impl RaftSnapshotBuilder<Types> for MemoryMachine {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<RaftSnapshot> {
        let mut collected = self.collected();
        let meta =
            SnapshotMeta { last_log_id: collected.last, last_membership: collected.voters.clone() };
        let data =
            SnapshotData { id: "snapshot".to_owned(), bytes: collected.changes.clone().into() };
        let snapshot = RaftSnapshot { meta, snapshot: data };
        collected.snapshot = Some(snapshot.clone());
        Ok(snapshot)
    }
}

impl RaftStateMachine<Types> for MemoryMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership)> {
        let collected = self.collected();
        Ok((collected.last, collected.voters.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut collected = self.collected();
            collected.last = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(ProposedChange(change)) => {
                    collected.changes.extend_from_slice(&change);
                }
                EntryPayload::Membership(voters) => {
                    collected.voters = StoredMembership::new(Some(entry.log_id), voters);
                }
            }
            if let Some(responder) = responder {
                responder.send(Applied::Changed(metadata_index(entry.log_id.index)));
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> Result<()> {
        *self.collected() = Collected {
            last: meta.last_log_id,
            voters: meta.last_membership.clone(),
            changes: snapshot.bytes.to_vec(),
            snapshot: Some(RaftSnapshot { meta: meta.clone(), snapshot }),
        };
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<RaftSnapshot>> {
        Ok(self.collected().snapshot.clone())
    }
}
