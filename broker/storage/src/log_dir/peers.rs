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

use std::path::Path;

use thalweg_foundation::MutexExt;

use super::error::OpenDirError;
use super::identity::Properties;
use super::open::{LogDir, unusable};
use crate::fs::FileSystem;
use crate::state::checkpoint::{self, CheckpointError, CheckpointFormat};

const FILE: &str = "peers.checkpoint";
const FORMAT: CheckpointFormat =
    CheckpointFormat { tag: *b"PEER", version: 1, bytes_max: 64 << 10 };
const ADDRESS_KEY: &str = "peer=";

/// Further addresses are left out, and so are longer ones. One address that answers is enough.
const ADDRESSES_MAX: usize = 64;
const ADDRESS_BYTES_MAX: usize = 512;

/// The content of the file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Peers {
    pub(super) properties: Properties,
    addresses: Vec<String>,
}

impl Peers {
    pub(super) fn load(fs: &dyn FileSystem, dir: &Path) -> Option<Self> {
        let content = checkpoint::read(fs, &dir.join(FILE), &FORMAT).ok()??.content;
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
    /// The addresses that [`remember_peers`](Self::remember_peers) has stored.
    pub fn peers(&self) -> Vec<String> {
        let stored = Peers::load(&*self.fs, &self.path);
        let own = stored.filter(|peers| peers.properties.identity == self.identity());
        own.map(|peers| peers.addresses).unwrap_or_default()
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
        self.write_checkpoint(&self.path.join(FILE), &FORMAT, peers.encode().as_bytes())
    }

    /// Stores durably that this broker is alone.
    pub fn forget_peers(&self) -> Result<(), OpenDirError> {
        let file = self.path.join(FILE);
        if !self.fs.exists(&file) {
            return Ok(());
        }
        let removed = self.fs.remove(&file).and_then(|()| self.fs.sync_folder(&self.path));
        removed.map_err(|source| {
            self.failed(&format!("{}: cannot remove it", file.display()), &source);
            unusable(&self.path, "remove peers.checkpoint", source)
        })
    }
}
