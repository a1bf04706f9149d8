//! Opens this broker's copy of the metadata, and gives it up if it is damaged and other brokers
//! have the metadata.
//!
//! | the folder `metadata` | other brokers have the metadata | decision |
//! |---|---|---|
//! | is intact | | it is used |
//! | is missing or empty | yes | the broker joins them, even without `join` |
//! | is damaged, or has lost entries | yes | it is set aside once a controller answers; then as above |
//! | is damaged | no | the start is refused |
//!
//! The vote goes with the folder, so the broker becomes a new voter. A voter's log that is only
//! behind its copy is no damage, because a voter also copies entries from the controller. It keeps
//! its vote, whose term the quorum raises to that of the copy.

use std::sync::Arc;

use thalweg_cluster::{
    FileMetadataLog, FileMetadataLogOptions, Image, MetadataLog, MetadataLogError, check_folder,
    find_controller, set_metadata_aside,
};
use thalweg_config::Address;
use thalweg_partition::PartitionTable;
use thalweg_runtime::run_blocking;

use super::error::StartError;
use super::join::Joining;
use super::lost_metadata::{last_irreplaceable_entry, last_synced_entry};
use super::parts::BrokerParts;

/// The size at which a snapshot replaces the metadata log.
const SNAPSHOT_LOG_BYTES: u64 = 8 * 1024 * 1024;

impl Joining<'_> {
    /// Opens the copy. If it is empty, the links learn where the cluster was.
    pub(super) fn open_metadata(&self) -> Result<FileMetadataLog, StartError> {
        let peers = self.peers();
        if peers.is_empty() {
            return Ok(self.open_log()?);
        }
        match self.open_log().and_then(|log| self.checked(log)) {
            Ok(log) => {
                if log.image().is_empty() {
                    self.links.remember(peers);
                }
                Ok(log)
            }
            Err(error) => {
                let Some(damage) = error.damage() else { return Err(error.into()) };
                self.links.remember(peers);
                self.give_up_metadata(&damage)?;
                Ok(self.open_log()?)
            }
        }
    }

    /// The brokers that had the metadata when this broker last ran.
    fn peers(&self) -> Vec<Address> {
        let stored = self.directories.first().map_or_default(|dir| dir.peers());
        stored.iter().filter_map(|address| address.parse().ok()).collect()
    }

    fn open_log(&self) -> Result<FileMetadataLog, MetadataLogError> {
        let folder = self.metadata_folder();
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: SNAPSHOT_LOG_BYTES };
        let synced = last_irreplaceable_entry(self.directories);
        FileMetadataLog::open_synced(Arc::clone(self.fs), options, synced)
    }

    fn checked(&self, log: FileMetadataLog) -> Result<FileMetadataLog, MetadataLogError> {
        let synced = last_synced_entry(self.directories);
        check_folder(self.fs, &self.metadata_folder(), &log, synced)?;
        Ok(log)
    }

    fn give_up_metadata(&self, damage: &str) -> Result<(), StartError> {
        tracing::error!(
            damage,
            "the metadata on this disk is damaged: this broker copies it again as soon as the controller answers; check the disk"
        );
        if let Some(identity) = self.directories.first().map(|dir| dir.identity())
            && let Some(cluster) = identity.cluster
        {
            self.links.set_identity(cluster, identity.node);
        }
        let options = self.join_options(self.links.as_ref(), None);
        self.listening.control.block_on(find_controller(&options))?;
        let aside = set_metadata_aside(self.fs.as_ref(), &self.metadata_folder())?;
        tracing::warn!(folder = %aside.display(), "the damaged metadata was set aside, and may be deleted");
        Ok(())
    }
}

impl BrokerParts {
    /// Keeps the log directories informed of the other brokers, for a start that finds damage.
    pub(super) fn remember_peers(&self) {
        let mut newest = self.membership.metadata.subscribe();
        let table = Arc::clone(&self.table);
        self.spawn("peers", async move {
            let mut stored = None;
            loop {
                let peers = peers_in(&newest.borrow_and_update(), &table);
                if stored.as_ref() != Some(&peers) {
                    let table = Arc::clone(&table);
                    let store = move || store_peers(&table, peers.as_deref()).then_some(peers);
                    stored = run_blocking(store).await;
                }
                if newest.changed().await.is_err() {
                    return;
                }
            }
        });
    }
}

/// The addresses of the brokers that can give this broker its metadata; `None` if it is alone, and
/// empty if it is the sole controller, whose metadata no other broker can replace.
fn peers_in(image: &Image, table: &PartitionTable) -> Option<Vec<String>> {
    let me = table.me();
    let others: Vec<_> = image.brokers().filter(|broker| broker.id != me).collect();
    if others.is_empty() {
        return None;
    }
    if image.sole_controller() == me {
        return Some(Vec::new());
    }
    let (voters, observers): (Vec<_>, Vec<_>) =
        others.into_iter().partition(|broker| image.voters().of(broker.id).is_some());
    let endpoints = voters.into_iter().chain(observers).flat_map(|broker| &broker.endpoints);
    Some(endpoints.map(|at| Address::new(at.host.as_str(), at.port).to_string()).collect())
}

/// Returns whether all directories have stored the peers. Only the directory with the metadata gets
/// the addresses: a start that names another directory first must still be refused.
fn store_peers(table: &PartitionTable, addresses: Option<&[String]>) -> bool {
    let mut is_stored = true;
    let dirs = table.directories().iter().map(|directory| directory.dir()).enumerate();
    for (index, dir) in dirs.filter(|(_, dir)| !dir.is_offline()) {
        let stored = match addresses {
            Some(addresses) => {
                let addresses = if index == 0 { addresses } else { &[] };
                dir.remember_peers(addresses).map_err(|error| error.to_string())
            }
            None => dir.forget_peers().map_err(|error| error.to_string()),
        };
        if let Err(error) = stored {
            tracing::warn!(dir = %dir.path().display(), error, "cannot store the addresses of the other brokers");
            is_stored = false;
        }
    }
    is_stored
}
