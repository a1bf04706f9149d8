//! Appends committed entries to the copy of the metadata, as `openraft`'s state machine.
//!
//! The copy is durable before `openraft` learns that entries are applied, so Raft's log can forget
//! them, and snapshots are made from the image and kept only in memory. A full disk delays entries;
//! it does not stop the voter.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use thalweg_runtime::{Monotonic, Operations, run_blocking};
use thalweg_safeguards::MutexExt;

use super::entries::metadata_entry;
use super::types::{
    Applied, LogId, RaftEntry, RaftSnapshot, SnapshotData, SnapshotMeta, StoredMembership, Types,
    log_id, membership, metadata_index,
};
use crate::log::file_log::FileMetadataLog;
use crate::log::metadata_log::{MetadataLog, MetadataLogError};
use crate::log::stored::{self, EntryEffect, encode_snapshot};
use crate::metadata::entry_id::{EntryId, MetadataIndex};
use crate::metadata::image::Image;

/// The interval of attempts to write on a full disk.
const SPACE_INTERVAL: Duration = Duration::from_millis(500);

/// The committed entries, in this broker's copy of the metadata. Clones share it.
#[derive(Clone, Debug)]
pub struct CommittedEntries {
    copy: Arc<Mutex<FileMetadataLog>>,
    /// The last state that Raft has seen. Until this broker votes, it also copies entries from the
    /// controller, so that the copy may be ahead of what Raft knows as committed.
    seen: Arc<Mutex<(Arc<Image>, EntryId)>>,
    /// The newest snapshot. Raft asks for it before each attempt to reach a voter that is down.
    snapshot: Arc<Mutex<Option<RaftSnapshot>>>,
    writes: Arc<CopyWrites>,
}

/// The state of the writes to the copy.
#[derive(Debug, Default)]
pub(super) struct CopyWrites {
    running: Operations,
    is_full: AtomicBool,
}

impl CopyWrites {
    /// Whether committed entries wait for space on the disk.
    pub(super) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// The least time for which the current write has been running. Call this regularly.
    pub(super) fn running_for(&self, now: Monotonic) -> Duration {
        self.running.running_for(now)
    }
}

impl CommittedEntries {
    pub fn new(copy: Arc<Mutex<FileMetadataLog>>) -> Self {
        let seen = Arc::new(Mutex::new((Arc::default(), EntryId::NONE)));
        Self { copy, seen, snapshot: Arc::default(), writes: Arc::default() }
    }

    /// Appends committed entries to the copy, and returns the effect of each.
    pub async fn append(&self, entries: &[RaftEntry]) -> io::Result<Vec<Applied>> {
        let committed: Result<Vec<_>, _> = entries.iter().map(metadata_entry).collect();
        let committed = committed.map_err(io::Error::other)?;
        let append = |copy: &mut FileMetadataLog, (entries, effects): &mut Storing| {
            copy.append_entries(entries, effects)
        };
        let stored = self.write((committed, Vec::new()), append).await;
        let (entries, effects) = stored.map_err(io::Error::other)?;
        if let Some(last) = entries.last() {
            self.see(last.id.index).await;
        }
        let applied = |(entry, effect): (stored::MetadataEntry, EntryEffect)| match effect {
            EntryEffect::Changed => Applied::Changed(entry.id.index),
            EntryEffect::Superseded => Applied::Superseded,
            EntryEffect::ReplayFailed(source) => {
                Applied::ReplayFailed { index: entry.id.index, source }
            }
        };
        Ok(entries.into_iter().zip(effects).map(applied).collect())
    }

    /// The last state that Raft has seen. The first call takes the current state of the copy.
    async fn seen(&self) -> (Arc<Image>, EntryId) {
        if self.seen.locked().1 == EntryId::NONE {
            self.see(MetadataIndex::new(u64::MAX)).await;
        }
        self.seen.locked().clone()
    }

    pub(super) fn writes(&self) -> Arc<CopyWrites> {
        Arc::clone(&self.writes)
    }

    /// Notes the state of the copy, unless it is ahead of the entry `up_to`.
    async fn see(&self, up_to: MetadataIndex) {
        let state = self.with_copy(|copy| (copy.image(), copy.last())).await;
        if state.1.index <= up_to {
            *self.seen.locked() = state;
        }
    }

    /// Uses the copy on a thread that may wait for the disk.
    async fn with_copy<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut FileMetadataLog) -> T + Send + 'static,
    ) -> T {
        let copy = Arc::clone(&self.copy);
        let _running = self.writes.running.begin();
        run_blocking(move || work(&mut copy.locked())).await
    }

    /// Writes to the copy. Waits while the disk is full.
    async fn write<T: Send + 'static>(
        &self,
        mut state: T,
        work: fn(&mut FileMetadataLog, &mut T) -> Result<(), MetadataLogError>,
    ) -> Result<T, MetadataLogError> {
        let mut is_reported = false;
        loop {
            let attempt = move |copy: &mut FileMetadataLog| {
                let written = work(copy, &mut state);
                (state, written)
            };
            let written;
            (state, written) = self.with_copy(attempt).await;
            match written {
                Ok(()) => {
                    self.writes.is_full.store(false, Ordering::Relaxed);
                    return Ok(state);
                }
                Err(error @ MetadataLogError::Full { .. }) => {
                    self.writes.is_full.store(true, Ordering::Relaxed);
                    if !is_reported {
                        tracing::error!(%error, "committed changes of the metadata wait for space on the disk");
                        is_reported = true;
                    }
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(SPACE_INTERVAL).await;
        }
    }

    /// Encodes the last state that Raft has seen.
    async fn encode(&self) -> RaftSnapshot {
        let (image, last) = self.seen().await;
        let last_log_id = log_id(last);
        let last_membership = membership(image.voters());
        let id = format!("{}-{}-{:08x}", last.index, last.term, last.checksum);
        let bytes = run_blocking(move || encode_snapshot(&image, last)).await;
        let meta = SnapshotMeta { last_log_id, last_membership };
        let snapshot = RaftSnapshot { meta, snapshot: SnapshotData { id, bytes } };
        self.keep(snapshot.clone());
        snapshot
    }

    /// Keeps a snapshot, unless it is empty or a newer one was installed while it was encoded.
    fn keep(&self, snapshot: RaftSnapshot) {
        let mut kept = self.snapshot.locked();
        if snapshot.meta.last_log_id > kept.as_ref().and_then(|kept| kept.meta.last_log_id) {
            *kept = Some(snapshot);
        }
    }
}

impl RaftSnapshotBuilder<Types> for CommittedEntries {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<RaftSnapshot> {
        Ok(self.encode().await)
    }
}

/// Entries, and the effects of those that are stored.
type Storing = (Vec<stored::MetadataEntry>, Vec<EntryEffect>);

impl RaftStateMachine<Types> for CommittedEntries {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        // Raft asks several times while it starts, and must get the same answer.
        let (image, last) = self.seen().await;
        Ok((log_id(last), membership(image.voters())))
    }

    /// Answers only when all entries are durable and the image includes them.
    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let (entries, responders): (Vec<_>, Vec<_>) = entries.try_collect().await?;
        let effects = self.append(&entries).await?;
        for (responder, effect) in responders.into_iter().zip(effects) {
            if let Some(responder) = responder {
                responder.send(effect);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    /// Replaces the copy by the snapshot, unless it has all its entries.
    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> io::Result<()> {
        let Some(last) = meta.last_log_id.map(|id| metadata_index(id.index)) else {
            return Ok(());
        };
        let install = |copy: &mut FileMetadataLog, (last, bytes): &mut (MetadataIndex, Bytes)| {
            if copy.image().index() >= *last { Ok(()) } else { copy.install_snapshot(bytes) }
        };
        self.write((last, snapshot.bytes.clone()), install).await.map_err(io::Error::other)?;
        self.keep(RaftSnapshot { meta: meta.clone(), snapshot });
        self.see(last).await;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<RaftSnapshot>> {
        if self.snapshot.locked().is_none() {
            self.encode().await;
        }
        Ok(self.snapshot.locked().clone())
    }
}
