//! Decides to which cluster a starting broker belongs and which broker owns the metadata, from its
//! own metadata, its disks and its configuration.

use std::path::{Path, PathBuf};

use thalweg_protocol::{BrokerId, ClusterId};
use thalweg_safeguards::defects::{Defect, planted};

use crate::log::metadata_log::REPUBLISH;
use crate::metadata::image::{Broker, Image};

/// Why a broker must not start: metadata, disks and configuration contradict each other.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IdentityError {
    /// The disks belong to a cluster whose metadata is missing.
    #[error(
        "a log directory belongs to cluster {cluster}, but there is no metadata in the first log directory: mount the disk that holds the folder `metadata`, or name its directory first in `data_dirs`; if the disk is lost and other brokers of the cluster run, start with `--join` and the address of one of them; if `thalweg backup restore` was interrupted, empty the folder and repeat that command; otherwise restore `metadata` from a copy, even an older copy. {REPUBLISH}"
    )]
    MetadataMissing {
        /// The cluster of the disks.
        cluster: ClusterId,
    },
    /// A disk and the metadata belong to different clusters.
    #[error(
        "a log directory belongs to cluster {found}, the metadata is cluster {expected}'s: take the directory out of `data_dirs`; if `thalweg cluster recover --new-cluster` has left it out, repeat that command with all directories instead"
    )]
    ForeignDirectory {
        /// The cluster of the metadata.
        expected: ClusterId,
        /// The cluster of the disk.
        found: ClusterId,
    },
    /// The configuration and the metadata name different clusters.
    #[error(
        "`cluster_id` is {configured}, the metadata is cluster {found}'s: start with the data of the right cluster"
    )]
    ForeignMetadata {
        /// The cluster in the configuration.
        configured: ClusterId,
        /// The cluster of the metadata.
        found: ClusterId,
    },
    /// The configuration names a cluster, but the disks are empty, and there is no broker to join.
    #[error(
        "`cluster_id` is {configured}, but the data folders are empty: mount the disks of that cluster, or correct `data_dirs`; if other brokers of the cluster run, start with `--join` and the address of one of them; to begin a new cluster without records, start without `cluster_id`"
    )]
    DataMissing { configured: ClusterId },
    /// Another process runs with the same id, or with the original of a copied data folder.
    #[error(
        "broker {broker} is running already, at {addresses}: two brokers cannot share an id or a copied data folder; stop one of them, or start this one with an empty data folder and without node_id"
    )]
    Running {
        broker: BrokerId,
        /// The addresses of that process.
        addresses: String,
    },
    /// This broker owns the metadata, but a copy of it has more entries.
    #[error(
        "this broker's metadata ends with entry {ours}, and broker {by} has a copy of it up to entry {theirs}: the data folder was restored from an older copy; mount the right disk, or if that is lost, let broker {by} take over with `thalweg cluster recover`"
    )]
    OlderMetadata {
        /// The last entry here.
        ours: u64,
        /// The broker with more entries.
        by: BrokerId,
        /// Its last entry.
        theirs: u64,
    },
    /// The broker is configured to join others, but has already formed a cluster of its own.
    #[error(
        "this data folder formed cluster {cluster}, in which it is alone, and `join` names other brokers: to join them, start with an empty data folder; to keep this data, start without `join`"
    )]
    FormedAlone { cluster: ClusterId },
    /// Another cluster has a broker at this address, whose disk is missing here.
    #[error(
        "this address belonged to a broker of cluster {former}, whose other brokers still call it, and {folder} has the data of a new cluster. Nothing is deleted. If the disk of the former broker is not mounted, mount it and start again. If it is lost, start with an empty folder, `--join` and the address of another broker. To keep the new cluster here, start with {setting}",
        folder = folder.display(),
        setting = keep_setting(*own, *former)
    )]
    Claimed {
        /// The cluster of the metadata.
        own: ClusterId,
        /// The cluster that has this address.
        former: ClusterId,
        /// The first log directory.
        folder: PathBuf,
    },
    /// The cluster continued from another broker's copy of the metadata.
    #[error(
        "cluster {cluster} was recovered from another broker's copy of the metadata, and this broker's own metadata is from before: run `thalweg cluster recover --forget-metadata --data-dir` with this broker's data folder, then start it with `--join` and the address of another broker"
    )]
    Recovered { cluster: ClusterId },
}

impl IdentityError {
    /// The error if the registered start of `broker` is still running.
    pub fn running(broker: &Broker) -> Self {
        Self::Running { broker: broker.id, addresses: broker.addresses() }
    }
}

/// The setting that confirms a new cluster. Both may have one id if a release up to 0.6.0 has
/// formed the new cluster with `cluster_id`.
fn keep_setting(cluster: ClusterId, former: ClusterId) -> String {
    if cluster == former {
        "an empty folder and no `cluster_id`".to_owned()
    } else {
        format!("`--set cluster_id={cluster}`")
    }
}

/// The role of a starting broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartRole {
    /// It owns the metadata of this cluster, and forms the cluster if there is none yet.
    Controller(ClusterId),
    /// It is a voter of this cluster, or is ready to become one.
    Voter(ClusterId),
    /// It copies the metadata of another broker. The cluster is [`ClusterId::NONE`] if any is
    /// acceptable.
    Observer(ClusterId),
}

/// The state that a starting broker finds.
#[derive(Clone, Copy, Debug)]
pub struct StateAtStart<'a> {
    /// Its metadata.
    pub image: &'a Image,
    /// Its number, or [`BrokerId::NONE`].
    pub broker: BrokerId,
    /// The cluster in the configuration.
    pub configured: Option<ClusterId>,
    /// Whether the configuration names brokers to join.
    pub joins: bool,
    /// Whether its metadata folder has a vote.
    pub has_vote: bool,
    /// The number of the last recovery of the cluster according to its disks.
    pub recovery: u32,
    /// Another cluster at its address, as recorded on its disks.
    pub claim: Option<ForeignClaim<'a>>,
}

/// Brokers of another cluster know this broker's address as that of one of their members.
#[derive(Clone, Copy, Debug)]
pub struct ForeignClaim<'a> {
    /// The other cluster.
    pub former: ClusterId,
    /// This broker's first log directory.
    pub folder: &'a Path,
}

impl ForeignClaim<'_> {
    /// Checks that this broker may continue with its own metadata.
    ///
    /// A broker whose disk is not mounted forms a new cluster. Records that are written to it would
    /// be inaccessible once the disk is mounted again. So a single broker must not continue, unless
    /// `cluster_id` confirms that the new cluster is intended. A cluster with several brokers is
    /// certainly intended.
    pub fn check(self, image: &Image, configured: Option<ClusterId>) -> Result<(), IdentityError> {
        let Self { former, folder } = self;
        let own = image.cluster();
        let is_intended = configured == Some(own) && former != own;
        if is_intended || image.brokers().len() > 1 {
            return Ok(());
        }
        Err(IdentityError::Claimed { own, former, folder: folder.to_owned() })
    }
}

/// Chooses the role of a starting broker.
///
/// | metadata | disks | brokers to join | decision |
/// |---|---|---|---|
/// | its own | new, or of the same cluster | | owns it |
/// | any, with a vote | new, or of the same cluster | | votes, and registers with the leader of the voters |
/// | its own | know of a later recovery | | refused: another broker owns it now |
/// | its own, of a cluster with one broker | know that another cluster has this address | | refused without its `cluster_id` |
/// | its own, of a cluster with one broker | | some | refused: otherwise nobody would notice that it does not join |
/// | a copy | new, or of the same cluster | | continues to copy |
/// | present | of another cluster | | refused |
/// | missing | all new | none | first start: forms the cluster `fresh`; refused with `cluster_id`, because a disk may not be mounted |
/// | missing | all new | some | joins |
/// | missing | of a cluster | some | joins only that cluster |
/// | missing | of a cluster | none | refused: the disk with the metadata is missing, and a new cluster would lose every topic |
///
/// The last rows require that disks are assigned to a cluster only after the registration was
/// answered.
pub fn start_role(
    found: &StateAtStart<'_>,
    disks: impl IntoIterator<Item = Option<ClusterId>>,
    fresh: ClusterId,
) -> Result<StartRole, IdentityError> {
    let StateAtStart { image, broker, configured, joins, has_vote, recovery, claim } = *found;
    let mut disks = disks.into_iter().flatten();
    if image.is_empty() {
        return match (disks.next(), joins) {
            (None, false) => match configured {
                Some(configured) => Err(IdentityError::DataMissing { configured }),
                None => Ok(StartRole::Controller(fresh)),
            },
            (None, true) => Ok(StartRole::Observer(configured.unwrap_or(ClusterId::NONE))),
            (Some(cluster), true) => Ok(StartRole::Observer(cluster)),
            (Some(cluster), false) => Err(IdentityError::MetadataMissing { cluster }),
        };
    }
    let cluster = image.cluster();
    if let Some(configured) = configured.filter(|configured| *configured != cluster) {
        return Err(IdentityError::ForeignMetadata { configured, found: cluster });
    }
    if let Some(foreign) = disks.find(|disk| *disk != cluster) {
        return Err(IdentityError::ForeignDirectory { expected: cluster, found: foreign });
    }
    // Metadata of the first release names no controller, because clusters had one broker.
    let owns_metadata = [broker, BrokerId::NONE].contains(&image.controller());
    let is_only_voter = image.voters().only().is_some_and(|voter| voter.broker == broker);
    let mut is_voter = has_vote || is_only_voter;
    if planted(Defect::BlankVoterVotes) {
        is_voter |= image.voters().of(broker).is_some();
    }
    if (owns_metadata || is_voter) && image.recovery() < recovery {
        return Err(IdentityError::Recovered { cluster });
    }
    if owns_metadata && let Some(claim) = claim {
        claim.check(image, configured)?;
    }
    if owns_metadata && joins && image.brokers().len() == 1 {
        return Err(IdentityError::FormedAlone { cluster });
    }
    Ok(match (is_voter, owns_metadata && !image.voters().is_quorum()) {
        (true, _) => StartRole::Voter(cluster),
        (false, true) => StartRole::Controller(cluster),
        (false, false) => StartRole::Observer(cluster),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::{Registration, Rules};
    use crate::metadata::entry_id::{MetadataIndex, Term};
    use crate::metadata::record::{ClusterCreated, METADATA_VERSION};
    use crate::request::ControllerRequest;

    /// The metadata of a cluster with this number of brokers.
    fn image_of(cluster: ClusterId, brokers: usize) -> Image {
        (0..brokers).fold(Image::default(), |image, _| {
            let registration = Registration {
                cluster,
                broker: BrokerId::NONE,
                incarnation: 0,
                endpoints: Vec::new(),
                rack: None,
                release: String::new(),
                metadata_version_max: METADATA_VERSION,
                directories: Vec::new(),
            };
            let request = ControllerRequest::Register { registration };
            let planned = request.plan(&image, &Rules::default(), &mut || 0);
            image.with_entry(image.index().next(), Term::FIRST, &planned.unwrap().0).unwrap()
        })
    }

    #[test]
    fn start_role_from_metadata_disks_settings() {
        let [ours, theirs, fresh] = [1, 2, 3].map(|number| ClusterId::from_bytes([number; 16]));
        let kept_by = |controller: i32| {
            let controller = BrokerId::new(controller);
            let record = ClusterCreated { cluster: ours, metadata_version: 2, controller };
            Image::default()
                .with_entry(MetadataIndex::new(1), Term::FIRST, &[record.into()])
                .unwrap()
        };
        let empty = Image::default();
        let own = kept_by(1);
        let copy = kept_by(2);
        let missing = || Err(IdentityError::MetadataMissing { cluster: ours });
        let directory = || Err(IdentityError::ForeignDirectory { expected: ours, found: theirs });
        let metadata = Err(IdentityError::ForeignMetadata { configured: theirs, found: ours });
        let no_data = Err(IdentityError::DataMissing { configured: ours });
        let none = ClusterId::NONE;
        let table = [
            (&empty, None, false, [None, None], Ok(StartRole::Controller(fresh))),
            (&empty, Some(ours), false, [None, None], no_data),
            (&empty, None, false, [None, Some(ours)], missing()),
            (&empty, Some(ours), false, [Some(ours), None], missing()),
            (&empty, None, true, [None, None], Ok(StartRole::Observer(none))),
            (&empty, Some(ours), true, [None, None], Ok(StartRole::Observer(ours))),
            (&empty, None, true, [None, Some(ours)], Ok(StartRole::Observer(ours))),
            (&own, None, false, [None, None], Ok(StartRole::Controller(ours))),
            (&own, Some(ours), true, [Some(ours), None], Ok(StartRole::Controller(ours))),
            (&own, None, false, [Some(ours), Some(theirs)], directory()),
            (&own, Some(theirs), false, [Some(ours), None], metadata),
            (&copy, None, false, [Some(ours), None], Ok(StartRole::Observer(ours))),
            (&copy, None, true, [Some(theirs), None], directory()),
        ];
        for (number, (image, configured, joins, disks, expected)) in table.into_iter().enumerate() {
            let broker = BrokerId::new(1);
            let found = StateAtStart {
                image,
                broker,
                configured,
                joins,
                has_vote: false,
                recovery: 0,
                claim: None,
            };
            assert_eq!(start_role(&found, disks, fresh), expected, "row {number}");
        }
        let recovered = |image| {
            let found = StateAtStart {
                image,
                broker: BrokerId::new(1),
                configured: None,
                joins: false,
                has_vote: false,
                recovery: 1,
                claim: None,
            };
            start_role(&found, [Some(ours)], fresh)
        };
        assert_eq!(recovered(&own), Err(IdentityError::Recovered { cluster: ours }));
        assert_eq!(recovered(&copy), Ok(StartRole::Observer(ours)), "its copy may still catch up");
    }

    #[test]
    fn claimed_address_needs_a_confirmed_cluster() {
        let [own, former] = [1, 2].map(|number| ClusterId::from_bytes([number; 16]));
        let claimed = |image: &Image, configured, former| {
            let claim = Some(ForeignClaim { former, folder: Path::new("/data") });
            let broker = BrokerId::new(1);
            let found = StateAtStart {
                image,
                broker,
                configured,
                joins: false,
                has_vote: false,
                recovery: 0,
                claim,
            };
            start_role(&found, [Some(own)], own).map_err(|error| error.to_string())
        };
        let alone = image_of(own, 1);
        let refusal = claimed(&alone, None, former).unwrap_err();
        let texts = [former.to_string(), "/data".to_owned(), format!("--set cluster_id={own}")];
        assert!(texts.iter().all(|text| refusal.contains(text)), "{refusal}");
        let role = Ok(StartRole::Controller(own));
        assert_eq!(claimed(&alone, Some(own), former), role, "the new cluster is intended");
        assert_eq!(claimed(&image_of(own, 2), None, former), role, "others have joined it");
        // The folder is blank, but `cluster_id` is that of the cluster whose disk is missing.
        let refusal = claimed(&alone, Some(own), own).unwrap_err();
        assert!(refusal.contains("no `cluster_id`"), "{refusal}");
    }
}
