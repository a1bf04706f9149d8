//! One data file of a log and its indexes.
//!
//! ```text
//!     |batch|batch|batch|batch|          |
//!     0                       ^ visible  ^ preallocated
//!             ^ synced                      readers see what is below `visible`
//! ```
//!
//! Owns the file (through a slot of the table of open files), its written, synced and readable
//! length (`extent.rs`), its known damaged ranges, and how it is taken out of use. The log decides
//! where a segment ends.
//!
//! Invariants: synced <= visible <= written; bytes below `visible` never change; the slot is pinned
//! while bytes are not synced, so that the descriptor which wrote them also syncs them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use thalweg_protocol::{Offset, TimestampMs};
use thalweg_safeguards::{MutexExt, RwLockExt};

use super::aborted::AbortedSlot;
use super::extent::Extent;
use super::freshness::Freshness;
use super::given_times::GivenTimes;
use super::inherited_tail::InheritedTail;
use super::key_progress::KeyProgressSlot;
use super::partition_dir::PartitionDir;
use super::quarantine::{BadRange, Quarantine};
use super::reserved::{PreparedFile, ReservedBlocks};
use super::tombstones::Tombstones;
use super::verified::VerifiedRanges;
use super::zones::Zones;
use crate::fs::{File, FileSystem, Map, Salvaging, Syncs, is_full, would_block};
use crate::index::{ChecksumFormat, ChecksumList, OffsetEntry, Sparse, TimeEntry};
use crate::open_files::FileSlot;
use crate::state::checkpoint::aside;
use crate::state::{FileKind, FileName};

/// The identity of the next segment that this process makes.
static NEXT_IDENTITY: AtomicU64 = AtomicU64::new(1);

/// One segment, shared by its writer and its readers.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(super) partition_dir: Arc<PartitionDir>,
    pub(super) base_offset: Offset,
    identity: u64,
    pub(super) slot: Arc<FileSlot>,
    extent: Extent,
    /// The bytes below this position are on stable storage in the file or in the journal.
    copied: AtomicU64,
    /// Whether the file exists on stable storage. On some file systems a sync of its folder stores
    /// only its name.
    was_synced: AtomicBool,
    /// The batches that the next sync has to rewrite first.
    inherited_tail: Mutex<Option<InheritedTail>>,
    freshness: Freshness,
    verified: VerifiedRanges,
    pub(super) reserved: ReservedBlocks,
    /// The largest timestamp; [`TimestampMs::NONE`] without any.
    newest: AtomicI64,
    /// The time of the last append, by the broker's clock.
    last_append: AtomicI64,
    given_times: GivenTimes,
    offsets: RwLock<Sparse<OffsetEntry>>,
    times: RwLock<Sparse<TimeEntry>>,
    checksums: ChecksumList,
    aborted: AbortedSlot,
    key_progress: KeyProgressSlot,
    zones: Zones,
    tombstones: RwLock<Tombstones>,
    bad: Quarantine,
    /// True if the time index is complete: each entry has the largest timestamp up to its batch,
    /// and `newest` that of all batches. False after a start that skipped the batches after the
    /// last entry.
    has_complete_times: AtomicBool,
    /// Set when the segment is out of use. Its files may be deleted.
    retired: AtomicBool,
}

impl Segment {
    /// Creates the file of a new segment. Its name is on stable storage only after a sync of the
    /// folder.
    pub(crate) fn create(
        partition_dir: &Arc<PartitionDir>,
        base_offset: Offset,
        map_bytes: u64,
    ) -> io::Result<Self> {
        let path = FileName::new(base_offset, FileKind::Log).path(&partition_dir.path);
        let slot = partition_dir.files.create(&partition_dir.fs, path, to_usize(map_bytes)?)?;
        // `create` pinned the slot: the new file counts as dirty until its first sync.
        Ok(Self::from_parts(partition_dir, base_offset, slot, Extent::of_new()))
    }

    /// Renames a prepared file and makes it a segment. Its name is on stable storage only after a
    /// sync of the folder.
    pub(crate) fn from_prepared(
        partition_dir: &Arc<PartitionDir>,
        base_offset: Offset,
        prepared: PreparedFile,
        map_bytes: u64,
    ) -> io::Result<Self> {
        let PreparedFile { slot, reserved } = prepared;
        slot.rename(&FileName::new(base_offset, FileKind::Log).path(&partition_dir.path))?;
        slot.remap(to_usize(map_bytes)?);
        // The new file counts as dirty until its first sync.
        slot.pin();
        let segment = Self::from_parts(partition_dir, base_offset, slot, Extent::of_new());
        Ok(Self { reserved: ReservedBlocks::new(reserved), ..segment })
    }

    /// A segment for an existing file with `bytes` of valid data, which count as synced.
    pub(crate) fn existing(
        partition_dir: &Arc<PartitionDir>,
        base_offset: Offset,
        bytes: u64,
        map_bytes: u64,
    ) -> io::Result<Self> {
        let path = FileName::new(base_offset, FileKind::Log).path(&partition_dir.path);
        Self::existing_at(partition_dir, base_offset, bytes, map_bytes, path)
    }

    /// Like [`existing`](Self::existing), for a file with another name.
    pub(crate) fn existing_at(
        partition_dir: &Arc<PartitionDir>,
        base_offset: Offset,
        bytes: u64,
        map_bytes: u64,
        path: PathBuf,
    ) -> io::Result<Self> {
        let map_bytes = map_bytes.max(bytes);
        let slot = partition_dir.files.slot(&partition_dir.fs, path, to_usize(map_bytes)?);
        let segment = Self::from_parts(partition_dir, base_offset, slot, Extent::of_synced(bytes));
        Ok(Self { reserved: ReservedBlocks::new(bytes), ..segment })
    }

    fn from_parts(
        partition_dir: &Arc<PartitionDir>,
        base_offset: Offset,
        slot: Arc<FileSlot>,
        extent: Extent,
    ) -> Self {
        let list_path = FileName::new(base_offset, FileKind::Checksums).path(&partition_dir.path);
        let format = ChecksumFormat { segment: base_offset, tag: partition_dir.tag(base_offset) };
        Self {
            checksums: ChecksumList::new(&partition_dir.fs, list_path, format),
            partition_dir: Arc::clone(partition_dir),
            base_offset,
            identity: NEXT_IDENTITY.fetch_add(1, Ordering::Relaxed),
            slot,
            freshness: Freshness::after(extent.visible()),
            verified: VerifiedRanges::default(),
            aborted: AbortedSlot::new(extent.visible()),
            copied: AtomicU64::new(0),
            was_synced: AtomicBool::new(extent.synced() > 0),
            inherited_tail: Mutex::new(None),
            extent,
            reserved: ReservedBlocks::new(0),
            newest: AtomicI64::new(TimestampMs::NONE.get()),
            last_append: AtomicI64::new(TimestampMs::NONE.get()),
            given_times: GivenTimes::default(),
            offsets: RwLock::new(Sparse::new()),
            times: RwLock::new(Sparse::new()),
            key_progress: KeyProgressSlot::default(),
            zones: Zones::default(),
            tombstones: RwLock::new(Tombstones::Unknown),
            bad: Quarantine::default(),
            has_complete_times: AtomicBool::new(true),
            retired: AtomicBool::new(false),
        }
    }

    /// The offset in the file's name. No batch in the file begins below it.
    pub(crate) const fn base_offset(&self) -> Offset {
        self.base_offset
    }

    /// Tells this segment from one with the same base offset that replaces it. Never 0.
    pub(crate) const fn identity(&self) -> u64 {
        self.identity
    }

    pub(crate) fn path(&self, kind: FileKind) -> PathBuf {
        FileName::new(self.base_offset, kind).path(&self.partition_dir.path)
    }

    /// The path of the data file.
    pub(crate) fn log_path(&self) -> PathBuf {
        self.path(FileKind::Log)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.partition_dir.path
    }

    pub(crate) fn fs(&self) -> &dyn FileSystem {
        &*self.partition_dir.fs
    }

    /// The data file, opened if necessary.
    pub(crate) fn file(&self) -> io::Result<Arc<dyn File>> {
        self.slot.file()
    }

    /// The data file, for reads that cannot tell whether they load pages from the disk. So all
    /// bytes written so far must be verified from now on; see `freshness.rs`. Unreadable pages
    /// appear as damage.
    pub(crate) fn file_to_read(&self) -> io::Result<Arc<dyn File>> {
        self.end_freshness();
        Ok(Arc::new(self.salvaging(self.file()?)))
    }

    /// See [`PartitionDir::salvaging`].
    pub(crate) fn salvaging(&self, file: Arc<dyn File>) -> Salvaging {
        self.partition_dir.salvaging(file)
    }

    pub(crate) const fn slot(&self) -> &Arc<FileSlot> {
        &self.slot
    }

    /// The number of bytes that readers may see.
    pub(crate) fn visible(&self) -> u64 {
        self.extent.visible()
    }

    /// Lets readers see everything below `bytes`.
    pub(crate) fn publish(&self, bytes: u64) {
        self.extent.publish(bytes);
    }

    /// Sets the length that recovery found valid. All of it is on stable storage.
    pub(crate) fn publish_recovered(&self, bytes: u64) {
        self.extent.recovered(bytes);
        self.freshness.recovered(bytes);
        self.verified.clear();
        self.aborted.set(None);
    }

    /// Makes the last batches that recovery has published count as unsynced, until a sync has
    /// rewritten them. The journal takes no bytes of the segment before that sync.
    pub(crate) fn inherit(&self, tail: InheritedTail) {
        *self.inherited_tail.locked() = Some(tail);
        self.was_synced.store(false, Ordering::Release);
        self.extent.recovered(tail.position);
        self.mark_dirty(tail.end);
        self.publish(tail.end);
    }

    /// Whether the bytes from `position` on may be sent without verifying them; see `freshness.rs`.
    pub(crate) fn is_fresh(&self, position: u64) -> bool {
        self.freshness.covers(position)
    }

    /// The bytes that are not fresh, but that fetches have verified lately.
    pub(crate) const fn verified(&self) -> &VerifiedRanges {
        &self.verified
    }

    /// Has reads verify all bytes written so far, because some of them may come from the disk.
    pub(crate) fn end_freshness(&self) {
        self.freshness.end_below(self.visible());
        self.verified.clear();
    }

    /// Has reads verify the bytes that were written or verified before the previous call.
    pub(crate) fn expire_freshness(&self) {
        self.freshness.expire(self.visible());
        self.verified.expire();
    }

    /// The same segment, truncated to `bytes`. The file keeps the bytes after that, because readers
    /// may hold them; recovery ignores them.
    pub(crate) fn sealed(&self, bytes: u64) -> Self {
        self.reserved.close();
        let slot = Arc::clone(&self.slot);
        let extent = self.extent.sealed(bytes);
        let segment = Self::from_parts(&self.partition_dir, self.base_offset, slot, extent);
        segment.reserved.close();
        let inherited_tail = *self.inherited_tail.locked();
        *segment.inherited_tail.locked() = inherited_tail.and_then(|tail| tail.truncated(bytes));
        segment.record_times(self.newest(), self.last_append());
        segment.has_complete_times.store(self.has_complete_times(), Ordering::Release);
        segment.record_reported_damage(self.bad.all());
        segment
    }

    /// Whether the file goes on behind the segment's end, because a truncation has left bytes there
    /// for their readers.
    pub(crate) fn has_truncated_bytes(&self) -> io::Result<bool> {
        Ok(self.file()?.length()? > self.visible())
    }

    /// `offset` as stored in the indexes; `None` if it is too far from the base offset.
    pub(crate) fn relative(&self, offset: Offset) -> Option<u32> {
        let relative = u32::try_from(offset.since(self.base_offset)).ok()?;
        (relative <= i32::MAX.cast_unsigned()).then_some(relative)
    }

    /// The offset of an index entry.
    pub(crate) fn absolute(&self, relative: u32) -> Offset {
        self.base_offset.plus(i64::from(relative))
    }

    /// Writes `parts` at `position`, which must not be visible yet. An error leaves the visible
    /// bytes unchanged.
    pub(crate) fn write(&self, position: u64, parts: &[&[u8]]) -> io::Result<()> {
        assert!(position >= self.visible(), "a write below what readers see");
        let bytes: usize = parts.iter().map(|part| part.len()).sum();
        let end = position + u64::try_from(bytes).map_err(io::Error::other)?;
        let mut was_clean = false;
        self.extent.mark_dirty(end, || {
            was_clean = true;
            self.slot.pin();
        });
        let file = self.file()?;
        // A clean last page may have left the page cache. The write then loads the bytes before it
        // from the disk.
        if was_clean && position > 0 && file.read_nonblocking(position - 1, &mut [0]).is_err() {
            self.end_freshness();
        }
        file.write_at(position, parts)
    }

    /// Pins the slot. Call this before bytes below `end` are written.
    pub(crate) fn mark_dirty(&self, end: u64) {
        self.extent.mark_dirty(end, || self.slot.pin());
    }

    /// Whether a sync is needed.
    pub(crate) fn is_dirty(&self) -> bool {
        self.extent.is_dirty()
    }

    /// Visible bytes that are not synced yet.
    pub(crate) fn unsynced_bytes(&self) -> u64 {
        self.extent.unsynced_bytes()
    }

    /// Syncs everything that is visible now.
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.sync_by(&Syncs::at_once())
    }

    /// The segment counts as synced at once, so its log must not be used before `syncs` are
    /// complete.
    pub(crate) fn sync_by(&self, syncs: &Syncs) -> io::Result<()> {
        self.rewrite_inherited_tail()?;
        self.extent.sync(|| syncs.run_or_defer(|| self.file()?.sync()), || self.slot.unpin())?;
        self.was_synced.store(true, Ordering::Release);
        Ok(())
    }

    fn rewrite_inherited_tail(&self) -> io::Result<()> {
        let Some(tail) = *self.inherited_tail.locked() else { return Ok(()) };
        tail.rewrite(&*self.file_to_read()?)?;
        // Not earlier: a truncation meanwhile has to pass the tail on to the sealed segment.
        *self.inherited_tail.locked() = None;
        Ok(())
    }

    pub(crate) fn was_synced(&self) -> bool {
        self.was_synced.load(Ordering::Acquire)
    }

    /// The length that is on stable storage, in the file or in the journal.
    pub(crate) fn durable_bytes(&self) -> u64 {
        self.extent.synced().max(self.copied.load(Ordering::Acquire))
    }

    /// Records that the journal has the unsynced bytes below `bytes` on stable storage.
    pub(crate) fn mark_copied(&self, bytes: u64) {
        self.copied.fetch_max(bytes, Ordering::AcqRel);
    }

    /// Records that everything below `bytes` is on stable storage.
    pub(crate) fn mark_synced(&self, bytes: u64) {
        self.extent.mark_synced(bytes, || self.slot.unpin());
    }

    /// The byte up to which blocks are reserved.
    pub(crate) fn reserved_end(&self) -> u64 {
        self.reserved.end()
    }

    /// Reserves blocks up to `end`, unless they are reserved already or the segment is closed.
    pub(crate) fn reserve(&self, end: u64) -> io::Result<()> {
        self.reserved.extend(end, || self.file()?.preallocate(end))
    }

    /// Closes the segment to writes and releases the blocks after `bytes`, where the last batch
    /// ends.
    pub(crate) fn close_at(&self, bytes: u64) -> io::Result<()> {
        self.reserved.close();
        if self.reserved_end() > bytes {
            self.reserved.shrink(bytes, || self.shorten(bytes, self.visible()))?;
        }
        Ok(())
    }

    /// Truncates the file to `bytes` after a failed write, so that no part of it remains.
    pub(crate) fn truncate_file(&self, bytes: u64) -> io::Result<()> {
        assert!(bytes >= self.visible(), "a truncation below what readers see");
        self.reserved.shrink(bytes, || self.shorten(bytes, self.visible()))?;
        self.extent.truncated(bytes);
        Ok(())
    }

    /// Truncates the file to `bytes`, and releases the blocks after them. Nothing else may shorten
    /// a data file, because sockets may hold its bytes below `served_end`, also the sockets of an
    /// earlier process.
    ///
    /// If such bytes are truncated, no reader may reach them any more. The kept bytes must be on
    /// stable storage then, because the last of them leave the page cache.
    pub(crate) fn shorten(&self, bytes: u64, served_end: u64) -> io::Result<()> {
        if bytes < served_end {
            let detached = self.fs().open(&self.slot.path())?.detach_page(bytes);
            self.end_freshness();
            detached?;
        }
        self.file()?.set_length(bytes)
    }

    /// A map that contains the first `end` bytes; `None` if the process has no space for it.
    pub(crate) fn map(&self, end: u64, may_block: bool) -> io::Result<Option<Arc<dyn Map>>> {
        assert!(end <= self.visible(), "a slice beyond what readers may see");
        let end = to_usize(end)?;
        match self.slot.map(end) {
            Ok(map) => Ok(Some(map)),
            Err(error) if error.kind() != io::ErrorKind::OutOfMemory => Err(error),
            Err(_) if may_block => Ok(self.slot.map_in_shortage(end)),
            Err(_) => Err(would_block()),
        }
    }

    /// Records the timestamps of an appended batch.
    pub(crate) fn record_times(&self, newest: TimestampMs, appended: TimestampMs) {
        self.newest.fetch_max(newest.get(), Ordering::AcqRel);
        self.last_append.fetch_max(appended.get(), Ordering::AcqRel);
    }

    pub(crate) fn lower_last_append(&self, to: TimestampMs) {
        self.last_append.fetch_min(to.get(), Ordering::AcqRel);
    }

    /// The largest timestamp; [`TimestampMs::NONE`] without any.
    pub(crate) fn newest(&self) -> TimestampMs {
        TimestampMs::new(self.newest.load(Ordering::Acquire))
    }

    /// The largest timestamp that counts for the segment's age.
    pub(crate) fn newest_given(&self) -> TimestampMs {
        self.given_times.newest(self.visible()).unwrap_or_else(|| self.newest())
    }

    /// Finds the largest given timestamp, if any timestamp lies after `limit`. May block on the
    /// disk.
    pub(crate) fn examine_future_times(&self, limit: TimestampMs) -> io::Result<()> {
        let end = self.visible();
        if self.newest() <= limit || self.given_times.newest(end).is_some() {
            return Ok(());
        }
        self.given_times.walk(&*self.file_to_read()?, self.base_offset, end)
    }

    /// The time of the last append, by the leader's clock; [`TimestampMs::NONE`] if unknown.
    pub(crate) fn last_append(&self) -> TimestampMs {
        TimestampMs::new(self.last_append.load(Ordering::Acquire))
    }

    pub(crate) fn offsets(&self) -> RwLockReadGuard<'_, Sparse<OffsetEntry>> {
        self.offsets.read_locked()
    }

    pub(crate) fn offsets_mut(&self) -> RwLockWriteGuard<'_, Sparse<OffsetEntry>> {
        self.offsets.write_locked()
    }

    pub(crate) fn times(&self) -> RwLockReadGuard<'_, Sparse<TimeEntry>> {
        self.times.read_locked()
    }

    pub(crate) fn times_mut(&self) -> RwLockWriteGuard<'_, Sparse<TimeEntry>> {
        self.times.write_locked()
    }

    pub(crate) const fn checksums(&self) -> &ChecksumList {
        &self.checksums
    }

    pub(crate) const fn aborted(&self) -> &AbortedSlot {
        &self.aborted
    }

    pub(crate) const fn key_progress(&self) -> &KeyProgressSlot {
        &self.key_progress
    }

    pub(crate) const fn zones(&self) -> &Zones {
        &self.zones
    }

    pub(crate) fn tombstones(&self) -> Tombstones {
        *self.tombstones.read_locked()
    }

    pub(crate) fn set_tombstones(&self, found: Tombstones) {
        *self.tombstones.write_locked() = found;
    }

    /// Whether the time index and [`newest`](Self::newest) are complete.
    pub(crate) fn has_complete_times(&self) -> bool {
        self.has_complete_times.load(Ordering::Acquire)
    }

    pub(crate) fn set_times_incomplete(&self) {
        self.has_complete_times.store(false, Ordering::Release);
    }

    /// Call this after all batches were visited; `newest` is their largest timestamp.
    pub(crate) fn set_times_complete(&self, newest: TimestampMs) {
        self.newest.fetch_max(newest.get(), Ordering::AcqRel);
        self.has_complete_times.store(true, Ordering::Release);
    }

    /// The ranges that are known to be damaged.
    pub(crate) const fn bad(&self) -> &Quarantine {
        &self.bad
    }

    /// Makes reads of `range` fail. The other bytes are verified from now on, because damage may
    /// have hit them too.
    pub(crate) fn record_damage(&self, range: BadRange) {
        self.end_freshness();
        self.bad.add(range);
        self.partition_dir.has_had_damage.store(true, Ordering::Release);
        self.partition_dir.faulty.insert(self.partition_dir.partition);
    }

    /// Like [`record_damage`](Self::record_damage), for a segment that no reader has yet, and
    /// ranges that its creator reports or that were reported before.
    pub(crate) fn record_reported_damage(&self, ranges: impl IntoIterator<Item = BadRange>) {
        ranges.into_iter().for_each(|range| self.record_damage(range));
        self.bad.take_unreported();
    }

    /// Renames the data file and removes the indexes. Readers keep the file that they have open.
    pub(crate) fn retire(&self) -> io::Result<()> {
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.slot.rename(&deleted(&self.log_path()))?;
        self.remove_derived_files()
    }

    /// Like [`retire`](Self::retire), but deletes the data file at once if the disk has no space
    /// for its new name.
    pub(crate) fn retire_or_delete(&self) -> io::Result<()> {
        match self.retire() {
            Err(error) if is_full(&error) => {
                self.fs().remove(&self.slot.path())?;
                // The next start removes the files that remain.
                drop(self.remove_derived_files());
                Ok(())
            }
            retired => retired,
        }
    }

    fn remove_derived_files(&self) -> io::Result<()> {
        self.remove_indexes();
        self.checksums().remove()?;
        self.remove_aborts()
    }

    /// Replaces this segment by an empty one of the same name. Readers keep the old file: its
    /// descriptor stays open while this segment is referenced.
    pub(crate) fn replace(&self, map_bytes: u64) -> io::Result<Self> {
        self.slot.pin();
        let path = self.log_path();
        let aside = aside(&path);
        let replace = || {
            self.slot.file()?;
            if self.fs().exists(&aside) {
                self.fs().remove(&aside)?;
            }
            drop(self.fs().create(&aside)?);
            self.fs().rename(&aside, &path)
        };
        if let Err(error) = replace() {
            drop(self.fs().remove(&aside));
            self.slot.unpin();
            return Err(error);
        }
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.remove_indexes();
        self.checksums().remove()?;
        let empty = Self::existing(&self.partition_dir, self.base_offset, 0, map_bytes)?;
        // The new name is not synced yet.
        empty.mark_dirty(0);
        Ok(empty)
    }

    /// Whether the segment is out of use. Errors of its files are then expected, and no failure of
    /// the disk.
    pub(crate) fn is_retired(&self) -> bool {
        self.retired.load(Ordering::Acquire)
    }

    /// Deletes the retired data file and closes it. Its bytes stay readable for readers that hold
    /// them.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.close_file();
        self.fs().remove(&deleted(&self.log_path()))
    }

    /// Takes the segment out of use without touching its files, because the whole folder is about
    /// to be deleted.
    pub(crate) fn discard(&self) {
        self.retired.store(true, Ordering::Release);
        self.reserved.close();
        self.checksums().close();
        self.close_file();
    }

    /// Closes the file and counts the space that readers still occupy.
    fn close_file(&self) {
        let maps = self.slot.maps_made();
        self.slot.close();
        self.partition_dir.deleted.add(self.visible(), maps);
    }
}

fn to_usize(bytes: u64) -> io::Result<usize> {
    usize::try_from(bytes).map_err(io::Error::other)
}

/// The name of a retired data file.
fn deleted(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".deleted");
    name.into()
}
