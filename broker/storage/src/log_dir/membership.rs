//! The facts that a log directory stores about its cluster, and their use to repair its own files.
//!
//! # Marks
//!
//! Random numbers that let the cluster distinguish a log directory from an older copy of it.
//!
//! ```text
//!     marks 5    add_mark(7): marks 5 7    the broker registers with 7    keep_mark(7): marks 7
//! ```
//!
//! Invariant: even if a start is interrupted, the directory has the mark that is in the metadata. A
//! restored snapshot or a cloned machine does not have it, once another start has registered.
//!
//! # Peers
//!
//! `peers.checkpoint`: shows that a directory's broker is not alone in its cluster, even if
//! `meta.properties` or the metadata are lost.
//!
//! ```text
//!     # A log directory of Thalweg…    a copy of meta.properties, without its lines
//!                                      about the journal
//!     crc32=4f1c22aa
//!     peer=broker-2.example:9092       the addresses at which the metadata can be copied again
//! ```
//!
//! A damaged file counts as absent, and so does the file of another directory or cluster.
//!
//! # Mending
//!
//! Makes a directory usable again whose `meta.properties` or checkpoint is damaged, if its broker
//! is not alone in its cluster.
//!
//! The damaged file is kept as `NAME.damaged`. It may have been the only sign that a log is
//! incomplete, so the directory counts as having lost a frame of its journal: no replica leads
//! before it has been compared with the other replicas. A single broker has nothing to compare
//! with, so its operator decides.

use std::path::{Path, PathBuf};

use thalweg_protocol::ClusterId;
use thalweg_safeguards::MutexExt;

use super::error::OpenDirError;
use super::identity::{self, DirectoryOwner, Properties};
use super::last_stop::trust_page_cache;
use super::open::{DAMAGED_SUFFIX, LogDir, lock, unusable};
use crate::fs::FileSystem;
use crate::journal::JOURNAL_CHECKPOINT_FILE;
use crate::state::checkpoint::{self, CheckpointDamage, CheckpointError, CheckpointFormat};

/// The maximum number of marks, left by starts that got no response to their registration.
const MARKS_MAX: usize = 64;

const PEERS_FILE: &str = "peers.checkpoint";
const PEERS_FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"PEER", version: 1, bytes_max: 64 << 10 };
const ADDRESS_KEY: &str = "peer=";

/// Further addresses are left out, and so are longer ones. One address that answers is enough.
const ADDRESSES_MAX: usize = 64;
const ADDRESS_BYTES_MAX: usize = 512;

/// The content of `peers.checkpoint`.
#[derive(Debug, PartialEq, Eq)]
struct Peers {
    properties: Properties,
    addresses: Vec<String>,
}

impl Peers {
    fn load(fs: &dyn FileSystem, dir: &Path) -> Option<Self> {
        let content = checkpoint::read(fs, &dir.join(PEERS_FILE), &PEERS_FORMAT).ok()??.content;
        let properties = Properties::decode(&content).ok()?;
        let lines = std::str::from_utf8(&content).ok()?.lines();
        let addresses = lines.filter_map(|line| line.strip_prefix(ADDRESS_KEY));
        Some(Self { properties, addresses: addresses.map(str::to_owned).collect() })
    }

    fn encode(&self) -> String {
        let mut text = self.properties.encode();
        for address in &self.addresses {
            text.extend([ADDRESS_KEY, address, "\n"]);
        }
        text
    }
}

impl LogDir {
    /// The marks, oldest first.
    pub fn marks(&self) -> Vec<u64> {
        self.properties.locked().marks.clone()
    }

    /// Stores the random number `mark` durably, before each registration. Returns the mark to
    /// register with. If there are too many marks, this is an older one: none can be removed before
    /// the metadata has a later one.
    pub fn add_mark(&self, mark: u64) -> Result<u64, OpenDirError> {
        let mut marks = self.marks();
        if marks.len() >= MARKS_MAX
            && let Some(newest) = marks.last()
        {
            return Ok(*newest);
        }
        marks.push(mark);
        self.change_properties(|properties| Properties { marks, ..properties })?;
        Ok(mark)
    }

    /// Removes all other marks after the registration with `mark` has succeeded. The controller
    /// then knows what the last stop may have lost.
    pub fn keep_mark(&self, mark: u64) -> Result<(), OpenDirError> {
        if self.marks() != [mark] {
            self.change_properties(|properties| Properties { marks: vec![mark], ..properties })?;
        }
        if !self.is_offline() {
            trust_page_cache(&*self.fs, &self.path, self.directory_id());
        }
        Ok(())
    }

    /// How often the cluster was recovered from a copy of its metadata, as far as this directory
    /// knows.
    pub fn recovery(&self) -> u32 {
        self.properties.locked().recovery
    }

    /// Stores the number of recoveries durably. Metadata with a smaller number is outdated.
    pub fn set_recovery(&self, recovery: u32) -> Result<(), OpenDirError> {
        if recovery <= self.recovery() {
            return Ok(());
        }
        self.change_properties(|properties| Properties { recovery, ..properties })
    }

    /// Another cluster whose brokers took this one for one of theirs.
    pub fn claimed_by(&self) -> Option<ClusterId> {
        self.properties.locked().claimed_by
    }

    /// Stores durably that brokers of `cluster` took this one for one of theirs.
    pub fn set_claimed_by(&self, cluster: ClusterId) -> Result<(), OpenDirError> {
        self.change_properties(|stored| Properties { claimed_by: Some(cluster), ..stored })
    }

    /// Gives the directory to a new cluster, which knows nothing of the former cluster's recoveries
    /// and addresses.
    pub fn move_to_cluster(&self, cluster: ClusterId) -> Result<(), OpenDirError> {
        self.change_properties(|mut properties| {
            properties.identity.cluster = Some(cluster);
            Properties { recovery: 0, claimed_by: None, ..properties }
        })
    }

    /// Replaces `meta.properties` durably. As with every checkpoint, the reserve provides space on
    /// a full disk, and a failure changes the directory's state.
    pub(super) fn change_properties(
        &self,
        change: impl FnOnce(Properties) -> Properties,
    ) -> Result<(), OpenDirError> {
        let stored = {
            let mut properties = self.properties.locked();
            let changed = change(properties.clone());
            let store = || changed.store(&*self.fs, &self.path);
            let stored = self.with_reserve(OpenDirError::is_full, store);
            stored.map(|()| *properties = changed)
        };
        stored.inspect_err(|error| {
            if let OpenDirError::Unusable { source, .. } = error {
                self.failed("cannot write meta.properties", source);
            }
        })
    }

    /// The addresses that [`remember_peers`](Self::remember_peers) has stored.
    pub fn peers(&self) -> Vec<String> {
        let stored = Peers::load(&*self.fs, &self.path);
        let own = stored.filter(|peers| peers.properties.identity == self.identity());
        own.map_or_default(|peers| peers.addresses)
    }

    /// Stores durably that the cluster has other brokers, and that those at `addresses` can give
    /// this broker its metadata again. Call this after each registration.
    pub fn remember_peers(&self, addresses: &[String]) -> Result<(), CheckpointError> {
        let current = self.properties.locked().clone();
        let properties = Properties { has_journal: false, has_lost_frame: false, ..current };
        let is_plain =
            |address: &&String| address.len() <= ADDRESS_BYTES_MAX && !address.contains('\n');
        let addresses = addresses.iter().filter(is_plain).take(ADDRESSES_MAX).cloned().collect();
        let peers = Peers { properties, addresses };
        if Peers::load(&*self.fs, &self.path).as_ref() == Some(&peers) {
            return Ok(());
        }
        self.write_checkpoint(&self.path.join(PEERS_FILE), &PEERS_FORMAT, peers.encode().as_bytes())
    }

    /// Stores durably that this broker is alone.
    pub fn forget_peers(&self) -> Result<(), OpenDirError> {
        let file = self.path.join(PEERS_FILE);
        if !self.fs.exists(&file) {
            return Ok(());
        }
        let removed = self.fs.remove(&file).and_then(|()| self.fs.sync_folder(&self.path));
        removed.map_err(|source| {
            self.failed(&format!("{}: cannot remove it", file.display()), &source);
            unusable(&self.path, "remove peers.checkpoint", source)
        })
    }

    /// Removes the cause of `error`, with which [`open`](Self::open) has refused the directory at
    /// `path`. Returns the file that was damaged, or `None` if nothing was changed.
    pub fn mend(
        fs: &dyn FileSystem,
        path: &Path,
        owner: &DirectoryOwner,
        error: &OpenDirError,
    ) -> Result<Option<PathBuf>, OpenDirError> {
        let Some(peers) = Peers::load(fs, path) else { return Ok(None) };
        match error {
            OpenDirError::Identity { .. } | OpenDirError::NotOurs { .. } => {
                restore_properties(fs, path, owner, peers)
            }
            // A later release has written an intact file of an unknown version.
            OpenDirError::JournalCheckpoint { file, damage }
            | OpenDirError::Checkpoint(CheckpointError::Damaged { file, damage })
                if !matches!(damage, CheckpointDamage::Version { .. }) =>
            {
                give_up_checkpoint(fs, path, file, &peers)
            }
            _ => Ok(None),
        }
    }
}

fn restore_properties(
    fs: &dyn FileSystem,
    dir: &Path,
    owner: &DirectoryOwner,
    peers: Peers,
) -> Result<Option<PathBuf>, OpenDirError> {
    peers.properties.identity.check(owner, dir)?;
    let _lock = lock(fs, dir)?;
    if Properties::is_intact(fs, dir) {
        return Ok(None);
    }
    let file = dir.join(identity::FILE);
    if fs.exists(&file) {
        set_aside(fs, dir, &file)?;
    }
    let has_journal = fs.exists(&dir.join(JOURNAL_CHECKPOINT_FILE));
    Properties { has_journal, has_lost_frame: true, ..peers.properties }.store(fs, dir)?;
    Ok(Some(file))
}

fn give_up_checkpoint(
    fs: &dyn FileSystem,
    dir: &Path,
    file: &Path,
    peers: &Peers,
) -> Result<Option<PathBuf>, OpenDirError> {
    let _lock = lock(fs, dir)?;
    let is_same = |found: &Properties| found.identity == peers.properties.identity;
    let Some(properties) = Properties::load(fs, dir)?.filter(is_same) else { return Ok(None) };
    // First, because a start after a crash would not miss the file.
    Properties { has_lost_frame: true, ..properties }.store(fs, dir)?;
    set_aside(fs, dir, file)?;
    Ok(Some(file.to_owned()))
}

fn set_aside(fs: &dyn FileSystem, dir: &Path, file: &Path) -> Result<(), OpenDirError> {
    let mut aside = file.as_os_str().to_owned();
    aside.push(DAMAGED_SUFFIX);
    let renamed = fs.rename(file, Path::new(&aside)).and_then(|()| fs.sync_folder(dir));
    renamed.map_err(|source| unusable(dir, "set a damaged file aside", source))
}
