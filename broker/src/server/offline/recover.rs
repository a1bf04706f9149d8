//! Recovers a cluster that has lost the majority of its voters, from the data folder of a stopped
//! broker: describes its copy of the metadata, makes this broker the controller, or sets the
//! metadata aside. Also makes a new cluster of a copy of the folder.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::{
    ControllerView, FileMetadataLog, FileMetadataLogOptions, Image, MetadataLog, MetadataLogError,
    Partition, Proposal, Refusal, VoterId, Voters, forget_vote, has_vote, plan_new_cluster,
    plan_recovery, set_metadata_aside, take_over_entries,
};
use thalweg_config::{BrokerConfig, METADATA_FOLDER};
use thalweg_protocol::{BrokerId, ClusterId, DirectoryId, PartitionIndex, TimestampMs, TopicName};
use thalweg_runtime::transport::PeerError;
use thalweg_runtime::{Clock, SystemClock};
use thalweg_storage::fs::OsFileSystem;
use thalweg_storage::{DirectoryOwner, LogDir, LogDirOptions, OpenDirError, OpenFiles};

use crate::server::peers::{PeerSecurity, SecretError, ask_others};
use crate::server::tls::TlsError;

/// The time for other brokers to respond.
const ANSWER_MAX: Duration = Duration::from_secs(5);

/// Why a stopped broker's metadata was not changed.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    #[error("{} holds no data of a broker: name the first of its data folders", dir.display())]
    NoBroker { dir: PathBuf },
    #[error(
        "{} holds no metadata: name the first of the broker's data folders, or start the broker with `--join`",
        dir.display()
    )]
    NoMetadata { dir: PathBuf },
    #[error(transparent)]
    Directory(#[from] OpenDirError),
    #[error(transparent)]
    Metadata(#[from] MetadataLogError),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// This broker is the controller: there is nothing to recover from.
    #[error("broker {broker} is the controller itself: start it")]
    IsController { broker: BrokerId },
    #[error(
        "broker {by} still reaches the controller, broker {controller}: nothing was changed; a second controller would lose \
         records. Start this broker again"
    )]
    ControllerLives {
        /// The broker that reports it.
        by: BrokerId,
        controller: BrokerId,
    },
    /// Enough voters answer to elect a controller.
    #[error(
        "{answering} of the {voters} voters run, which is a majority: nothing was changed. They elect a controller by themselves; \
         start this broker again"
    )]
    MajorityLives {
        answering: usize,
        /// The number of voters.
        voters: usize,
    },
    /// The voters that answer are a majority together with this one.
    #[error(
        "this broker is a voter, and with it {} of the {voters} voters would run, which is a majority: nothing was changed. \
         Start this broker again: that restores the majority, and loses nothing",
        answering + 1
    )]
    MajorityWithThis {
        /// The number of other voters that answer.
        answering: usize,
        /// The number of voters.
        voters: usize,
    },
    /// The cluster was recovered already.
    #[error(
        "the cluster was recovered already, as broker {by} says: start this broker again, it follows if its metadata allows"
    )]
    Recovered {
        /// The broker that reports it.
        by: BrokerId,
    },
    /// Another copy of the metadata has more entries.
    #[error(
        "the metadata of broker {by} goes up to entry {theirs}, this one up to {ours}: nothing was changed; start this broker \
         again, stop broker {by} and recover there"
    )]
    OtherGoesFurther {
        by: BrokerId,
        theirs: u64,
        /// This copy's last entry.
        ours: u64,
    },
    /// A broker responds, but not to the question whether it is in contact with the controller.
    #[error(
        "broker {broker} runs, but cannot be asked whether it reaches the controller: {reason}; nothing was changed. Name the \
         cluster's secret with --cluster-secret-file or this broker's configuration with --config, or stop that broker"
    )]
    NotAsked { broker: BrokerId, reason: String },
    /// This may be the only valid copy of the metadata.
    #[error(
        "broker {broker} is the controller, and no other broker says that the cluster was recovered without it: nothing was \
         changed. Start this broker, or start the one that was recovered first"
    )]
    StillNeeded { broker: BrokerId },
    /// A further data folder is none of this broker's.
    #[error("{} is no data folder of broker {broker}: nothing was changed; name the folders of one broker", dir.display())]
    OthersFolder { dir: PathBuf, broker: BrokerId },
}

/// Describes a stopped broker's copy of the metadata.
#[derive(Clone, Debug)]
pub struct CopiedMetadata {
    pub cluster: ClusterId,
    pub broker: BrokerId,
    pub controller: BrokerId,
    /// Whether this broker is the only controller, so that there is nothing to recover from.
    pub keeps_metadata_alone: bool,
    /// Whether the metadata has users, ACLs or quotas.
    pub has_access_rules: bool,
    pub last_entry: u64,
    /// The last entry's time, if it is known.
    pub last_time: Option<TimestampMs>,
    /// How often the cluster was recovered.
    pub recovery: u32,
    pub topics: usize,
    pub partitions: usize,
    /// Partitions with replicas on the controller only.
    pub partitions_with_controller_only: usize,
    /// The other brokers, with one address of each.
    pub others: Vec<(BrokerId, String)>,
}

/// Describes the parts that a new cluster lacks, compared with the original.
#[derive(Clone, Debug)]
pub struct NewCluster {
    /// The partitions of which the broker had no replica, by topic. They begin empty.
    pub emptied: Vec<(TopicName, PartitionIndex)>,
    /// The number of partitions in data folders that were not named. They are offline.
    pub offline: usize,
}

/// Locks the data folder of a stopped broker, so that nobody can start it.
#[derive(Debug)]
pub struct StoppedBroker {
    dir: Arc<LogDir>,
    broker: BrokerId,
    log: FileMetadataLog,
    security: PeerSecurity,
}

impl StoppedBroker {
    /// Opens the first data folder of a broker. `secret_file` contains the secret that the brokers
    /// share, if they have one.
    pub fn open(data_dir: &Path, secret_file: Option<&Path>) -> Result<Self, RecoverError> {
        let cluster_secret_file = secret_file.map(Path::to_owned);
        Self::open_with(data_dir, &BrokerConfig { cluster_secret_file, ..BrokerConfig::default() })
    }

    /// Like [`Self::open`], but calls the other brokers with the secrets and certificates of
    /// `config`.
    pub fn open_with(data_dir: &Path, config: &BrokerConfig) -> Result<Self, RecoverError> {
        let dir = data_dir.to_owned();
        if !is_data_folder(&dir) {
            return Err(RecoverError::NoBroker { dir });
        }
        let folder = dir.join(METADATA_FOLDER);
        if !folder.exists() {
            return Err(RecoverError::NoMetadata { dir });
        }
        let security = PeerSecurity::read::<RecoverError>(config, None)?;
        let opened = lock(data_dir)?;
        let options = FileMetadataLogOptions { folder, snapshot_log_bytes: u64::MAX };
        let log = FileMetadataLog::open(Arc::new(OsFileSystem), options)?;
        if log.image().is_empty() {
            return Err(RecoverError::NoMetadata { dir });
        }
        Ok(Self { broker: opened.identity().node, dir: opened, log, security })
    }

    pub fn describe(&self) -> CopiedMetadata {
        let image = self.log.image();
        let controller = image.controller();
        let has_replica_elsewhere = |partition: &Partition| {
            let mut replicas = partition.replicas.iter();
            replicas.any(|replica| {
                replica.broker != controller && replica.directory != DirectoryId::NONE
            })
        };
        let on_controller =
            image.partitions().filter(|(_, partition)| !has_replica_elsewhere(partition));
        let others = image.brokers().filter(|it| it.id != self.broker);
        let address = |broker: &Arc<thalweg_cluster::Broker>| {
            let endpoint = broker.endpoints.first();
            (broker.id, endpoint.map_or_default(|at| format!("{}:{}", at.host, at.port)))
        };
        CopiedMetadata {
            cluster: image.cluster(),
            broker: self.broker,
            keeps_metadata_alone: image.sole_controller() == self.broker,
            controller,
            has_access_rules: !image.access().is_empty(),
            last_entry: image.index().get(),
            last_time: self.log.last_time(),
            recovery: image.recovery(),
            topics: image.topic_count(),
            partitions: image.partition_count(),
            partitions_with_controller_only: on_controller.count(),
            others: others.map(address).collect(),
        }
    }

    /// Makes this broker the controller, with its copy of the metadata, unless another broker has a
    /// better claim. Changes that are missing in the copy are lost.
    pub async fn recover_alone(&mut self) -> Result<(), RecoverError> {
        let image = self.log.image();
        if image.sole_controller() == self.broker {
            return Err(RecoverError::IsController { broker: self.broker });
        }
        let answers = ask_others(&self.security, &image, self.broker, ANSWER_MAX).await;
        let folder = self.dir.path().join(METADATA_FOLDER);
        let stopped_voter = has_vote(self.dir.fs().as_ref(), &folder).then_some(self.broker);
        check_others(&image, stopped_voter, &answers)?;
        take_over_entries(self.dir.fs(), &folder, &mut self.log)?;
        let image = self.log.image();
        let records = plan_recovery(&image, self.broker)?;
        let time = SystemClock::new().wall();
        // Otherwise a start with a restored copy would wait for the former voters.
        self.dir.forget_peers()?;
        // Before the change: Raft's log continues the metadata as it was.
        forget_vote(self.dir.fs().as_ref(), &folder)?;
        self.log.propose(Proposal { planned_on: image.changed(), time, records: &records })?;
        Ok(self.dir.set_recovery(self.log.image().recovery())?)
    }

    /// Makes this copy of a broker the only broker of a cluster with a new id. Contacts no other
    /// broker. `further_dirs` are the broker's data folders after the first.
    ///
    /// The folders get the new id before the metadata does. After an interruption the two differ,
    /// so the broker does not start until this is repeated.
    pub fn form_new_cluster(
        &mut self,
        further_dirs: &[PathBuf],
    ) -> Result<NewCluster, RecoverError> {
        let mut dirs = vec![Arc::clone(&self.dir)];
        for path in further_dirs {
            dirs.push(self.lock_further(path)?);
        }
        let folder = self.dir.path().join(METADATA_FOLDER);
        take_over_entries(self.dir.fs(), &folder, &mut self.log)?;
        let image = self.log.image();
        let cluster = ClusterId::random();
        let records = plan_new_cluster(&image, self.broker, cluster)?;
        for dir in &dirs {
            dir.move_to_cluster(cluster)?;
        }
        forget_vote(self.dir.fs().as_ref(), &folder)?;
        self.log.start_over(&records)?;
        let emptied = image.partitions().filter(|(_, entry)| entry.replica(self.broker).is_none());
        let is_named =
            |id| id == DirectoryId::NONE || dirs.iter().any(|it| it.directory_id() == id);
        let replicas = image.partitions().filter_map(|(_, it)| it.replica(self.broker));
        Ok(NewCluster {
            emptied: emptied.map(|(topic, it)| (topic.name.clone(), it.index)).collect(),
            offline: replicas.filter(|replica| !is_named(replica.directory)).count(),
        })
    }

    /// Locks another data folder of this broker.
    fn lock_further(&self, path: &Path) -> Result<Arc<LogDir>, RecoverError> {
        let image = self.log.image();
        let is_own = |dir: &Arc<LogDir>| {
            image
                .broker(self.broker)
                .is_some_and(|broker| broker.directories.contains(&dir.directory_id()))
        };
        let dir = is_data_folder(path).then(|| lock(path)).transpose()?.filter(is_own);
        dir.ok_or_else(|| RecoverError::OthersFolder { dir: path.to_owned(), broker: self.broker })
    }

    /// Sets the metadata aside, so that the broker copies it again when it joins. Returns the new
    /// path.
    pub async fn forget_metadata(self) -> Result<PathBuf, RecoverError> {
        let image = self.log.image();
        let is_outdated = |known: u32| known > image.recovery();
        if image.controller() == self.broker && !is_outdated(self.dir.recovery()) {
            let answers = ask_others(&self.security, &image, self.broker, ANSWER_MAX).await;
            let mut known = answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
            if !known.any(|view| is_outdated(view.recovery)) {
                return Err(RecoverError::StillNeeded { broker: self.broker });
            }
        }
        let folder = self.dir.path().join(METADATA_FOLDER);
        Ok(set_metadata_aside(self.dir.fs().as_ref(), &folder)?)
    }
}

/// Whether a broker has used the folder. Opening another folder would make it a data folder.
fn is_data_folder(path: &Path) -> bool {
    path.join("meta.properties").exists()
}

fn lock(path: &Path) -> Result<Arc<LogDir>, OpenDirError> {
    let owner = DirectoryOwner { node: BrokerId::NONE, cluster: None };
    let options =
        LogDirOptions { free_bytes_min: 0, reserve_bytes: 0, open_files: OpenFiles::new(16) };
    LogDir::open(Arc::new(OsFileSystem), path, &owner, options)
}

/// Refuses the recovery if the voters in `running` can elect a controller, alone or once `stopped`
/// is started.
fn check_majority(
    voters: &Voters,
    stopped: Option<BrokerId>,
    running: &[BrokerId],
) -> Result<(), RecoverError> {
    let runs = |voter: &VoterId| running.contains(&voter.broker);
    let all = voters.all();
    let answering = all.iter().filter(|it| runs(it)).count();
    if voters.is_majority(runs) {
        Err(RecoverError::MajorityLives { answering, voters: all.len() })
    } else if voters.is_majority(|voter| runs(voter) || Some(voter.broker) == stopped) {
        Err(RecoverError::MajorityWithThis { answering, voters: all.len() })
    } else {
        Ok(())
    }
}

/// Refuses the recovery if the voters can still have a majority, or if another broker was
/// recovered, is in contact with the controller, has more entries, or cannot be asked. `stopped` is
/// this broker if it has a vote.
fn check_others(
    image: &Image,
    stopped: Option<BrokerId>,
    answers: &[(BrokerId, Result<ControllerView, PeerError>)],
) -> Result<(), RecoverError> {
    let ours = image.index().get();
    let views = || answers.iter().filter_map(|(by, it)| Some((*by, it.as_ref().ok()?)));
    // First, because a recovered broker no longer votes with the former voters.
    if let Some((by, _)) = views().find(|(_, view)| view.recovery > image.recovery()) {
        return Err(RecoverError::Recovered { by });
    }
    let running: Vec<BrokerId> = views().map(|(by, _)| by).collect();
    check_majority(image.voters(), stopped, &running)?;
    for (by, answer) in answers {
        let by = *by;
        match answer {
            Ok(view) if view.is_reachable => {
                let controller = view.controller;
                return Err(RecoverError::ControllerLives { by, controller });
            }
            Ok(view) if view.last.get() > ours => {
                return Err(RecoverError::OtherGoesFurther { by, theirs: view.last.get(), ours });
            }
            // A stopped broker is in contact with nobody.
            Ok(_) | Err(PeerError::NoAddress { .. } | PeerError::Unreachable { .. }) => {}
            Err(error) => {
                return Err(RecoverError::NotAsked { broker: by, reason: error.to_string() });
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use thalweg_cluster::MetadataIndex;

    use super::*;

    fn check(answer: Result<ControllerView, PeerError>) -> String {
        let checked = check_others(&Image::default(), None, &[(BrokerId::new(3), answer)]);
        checked.map_or_else(|error| error.to_string(), |()| "go on".to_owned())
    }

    fn view(is_reachable: bool, last: u64, recovery: u32) -> ControllerView {
        let controller = BrokerId::new(1);
        let last = MetadataIndex::new(last);
        ControllerView { controller, is_reachable, last, recovery }
    }

    #[test]
    fn stopped_voter_counts_towards_the_majority() {
        let check = |groups: &[&[i32]], running: &[i32]| {
            let voter = |id: &i32| VoterId { broker: BrokerId::new(*id), number: 7 };
            let groups = groups.iter().map(|it| it.iter().map(voter).collect()).collect();
            let running: Vec<_> = running.iter().copied().map(BrokerId::new).collect();
            match check_majority(
                &Voters { groups, ..Voters::default() },
                Some(BrokerId::new(3)),
                &running,
            ) {
                Ok(()) => "go on",
                Err(RecoverError::MajorityWithThis { .. }) => "start it",
                Err(_) => "majority runs",
            }
        };
        assert_eq!(check(&[&[1, 2, 3]], &[1, 2]), "majority runs");
        assert_eq!(check(&[&[1, 2, 3]], &[2]), "start it");
        assert_eq!(check(&[&[1, 2, 3]], &[4]), "go on");
        assert_eq!(check(&[&[1, 2, 4]], &[2]), "go on");
        assert_eq!(check(&[&[1, 2, 3, 4, 5]], &[2]), "go on");
        assert_eq!(check(&[&[1, 2, 3, 4, 5]], &[2, 4]), "start it");
        assert_eq!(check(&[&[1], &[1, 2, 3]], &[2]), "go on");
        assert_eq!(check(&[], &[2]), "go on");
    }

    #[test]
    fn recovery_is_refused_if_other_broker_has_better_claim() {
        assert_eq!(check(Ok(view(false, 0, 0))), "go on");
        assert!(
            check(Ok(view(true, 0, 0))).contains("broker 3 still reaches the controller, broker 1")
        );
        assert!(check(Ok(view(false, 1, 0))).contains("up to entry 1, this one up to 0"));
        assert!(check(Ok(view(true, 9, 1))).contains("recovered already, as broker 3 says"));
        let peer = "broker 3".to_owned();
        let away = PeerError::Unreachable { peer, reason: "refused".to_owned() };
        assert_eq!(check(Err(away)), "go on");
        let address = "10.0.0.3:9092".to_owned();
        let reason = "the secrets differ".to_owned();
        let refused = check(Err(PeerError::NotAccepted { address, reason }));
        assert!(
            refused.contains("the secrets differ") && refused.contains("--cluster-secret-file")
        );
    }
}
