//! The log of a voter, as `openraft` uses it.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogIdOptionExt, LogState, OptionalSend, RaftLogReader};
use thalweg_runtime::Monotonic;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_storage::fs::FileSystem;
use tokio::sync::oneshot;

use super::log_content::{LogContent, LogContentChange, bytes_of};
use super::log_file::LogFile;
use super::log_writer::{ChangeResultSender, LogWriter};
use super::types::{LogId, RaftEntry, Types, Vote, log_id, metadata_index, open_vote, term};
use crate::log::log_folder;
use crate::log::metadata_log::MetadataLogError;
use crate::metadata::entry_id::{EntryId, LastEntry, Term};
use crate::metadata::voters::VoterId;

/// The maximum size of the entries in one message to another voter, unless a single entry is
/// larger.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024;

/// The vote of this broker, and the entries that its copy of the metadata may lack. Clones share
/// the log, which is closed with the last of them.
#[derive(Clone, Debug)]
pub struct RaftLog {
    voter: VoterId,
    writer: Arc<LogWriter>,
}

impl RaftLog {
    /// Opens the log in the folder `metadata`. `None` if this broker was never asked to vote.
    pub fn open(
        files: &Arc<dyn FileSystem>,
        metadata: &Path,
    ) -> Result<Option<Self>, MetadataLogError> {
        let found = LogFile::open(files, metadata)?;
        found.map(|(file, content)| Self::start(file, content)).transpose()
    }

    /// Creates the log of `voter`, whose copy of the metadata ends with `last`. Replaces that of a
    /// former voter on this broker.
    pub fn create(
        files: &Arc<dyn FileSystem>,
        metadata: &Path,
        voter: VoterId,
        last: EntryId,
    ) -> Result<Self, MetadataLogError> {
        let mut content = LogContent::default();
        // The broker that kept the metadata alone was the leader of the last term. Elections use
        // later ones.
        let vote = (last.term > Term::default()).then(|| open_vote(last.term));
        let purged = log_id(last).map(LogContentChange::PurgedUpTo);
        for item in purged.into_iter().chain(vote.map(LogContentChange::Vote)) {
            content.apply(item).expect("a vote and a purge always fit");
        }
        Self::start(LogFile::create(files, metadata, voter, &content)?, content)
    }

    pub const fn voter(&self) -> VoterId {
        self.voter
    }

    /// Ends the term that this voter led before its restart; its vote in that term stays. If its
    /// disk is an older copy, it would otherwise write other entries under the ids of those that it
    /// has lost.
    pub(super) async fn end_leadership(&self) -> io::Result<()> {
        let is_own = |vote: &Vote| vote.committed && vote.leader_id.voted_for == self.voter;
        let Some(vote) = self.vote().filter(is_own) else { return Ok(()) };
        self.change(LogContentChange::Vote(Vote { committed: false, ..vote })).await
    }

    /// Raises the vote to `term`, that of the last committed entry. If this log is an older copy,
    /// the voter would otherwise confirm the entries of a deposed leader. It cannot vote twice in
    /// that term: every candidate lacks the entry.
    pub async fn raise_term(&self, term: Term) -> io::Result<()> {
        if self.vote().map_or(0, |vote| vote.leader_id.term) >= term.get() {
            return Ok(());
        }
        self.change(LogContentChange::Vote(open_vote(term))).await
    }

    /// Removes all entries if the copy of the metadata, which ends with `applied`, has overtaken
    /// them. A deposed leader may have left more entries than the copy has, and `openraft` would
    /// refuse such a log as damaged.
    pub(super) async fn catch_up(&self, applied: Option<LogId>) -> io::Result<()> {
        let last = self.writer.read(LogContent::last);
        let Some(applied) = applied.filter(|id| Some(*id) > last) else { return Ok(()) };
        self.change(LogContentChange::PurgedUpTo(applied)).await
    }

    /// The last vote, even if it is not synced yet.
    pub(super) fn vote(&self) -> Option<Vote> {
        self.writer.read(LogContent::vote)
    }

    /// Whether a change is not synced yet.
    pub(super) fn is_writing(&self) -> bool {
        self.writer.is_writing()
    }

    /// The least time for which the current write has been running. Call this regularly.
    pub(super) fn writing_for(&self, now: Monotonic) -> Duration {
        self.writer.writing_for(now)
    }

    pub(super) fn last(&self) -> LastEntry {
        let last = |id: LogId| LastEntry { term: term(&id), index: metadata_index(id.index) };
        self.writer.read(LogContent::last).map_or_default(last)
    }

    /// Treats a full disk as an error from now on. Call this before stopping Raft, which otherwise
    /// waits until there is space.
    pub fn fail_if_full(&self) {
        self.writer.fail_if_full();
    }

    fn start(file: LogFile, content: LogContent) -> Result<Self, MetadataLogError> {
        let voter = file.voter();
        let path = file.path().to_owned();
        let writer =
            log_folder::io(&path, "start the thread that writes", LogWriter::start(file, content))?;
        Ok(Self { voter, writer: Arc::new(writer) })
    }

    /// Submits a change at once. The future returns after its sync.
    fn change(
        &self,
        item: LogContentChange,
    ) -> impl Future<Output = io::Result<()>> + Send + use<> {
        let (sender, synced) = oneshot::channel();
        self.writer.submit(vec![item], ChangeResultSender::Synced(sender));
        async move {
            let result = synced.await.map_err(io::Error::other)?;
            result.map_err(io::Error::other)
        }
    }
}

impl RaftLogReader<Types> for RaftLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<RaftEntry>> {
        Ok(self.writer.read(|content| content.read(range).cloned().collect()))
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.vote())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> io::Result<Vec<RaftEntry>> {
        let mut bytes = 0;
        let fits = |entry: &&RaftEntry| {
            let is_first = bytes == 0;
            bytes += bytes_of(entry);
            is_first || bytes <= MESSAGE_BYTES_MAX
        };
        Ok(self.writer.read(|content| content.read(start..end).take_while(fits).cloned().collect()))
    }
}

impl RaftLogStorage<Types> for RaftLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = |content: &LogContent| LogState {
            last_purged_log_id: content.purged(),
            last_log_id: content.last(),
        };
        Ok(self.writer.read(state))
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let synced = self.change(LogContentChange::Vote(*vote));
        if planted(Defect::AckVoteBeforeSync) {
            return Ok(());
        }
        synced.await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().inspect(|entry| {
            let names_voters = matches!(entry.payload, EntryPayload::Membership(_));
            if planted(Defect::RaftPanics) {
                // Only the leader: a lagging follower may be storing an earlier change just now.
                let leads = self.vote().is_some_and(|vote| vote.leader_id.voted_for == self.voter);
                assert!(!(names_voters && leads), "a planted defect");
            }
        });
        let items = entries.map(LogContentChange::Entry).collect();
        self.writer.submit(items, ChangeResultSender::Flushed(callback));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        self.change(LogContentChange::TruncatedFrom(last.next_index())).await
    }

    async fn purge(&mut self, up_to: LogId) -> io::Result<()> {
        self.change(LogContentChange::PurgedUpTo(up_to)).await
    }
}
