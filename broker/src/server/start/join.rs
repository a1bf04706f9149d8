//! Finds out which cluster this broker belongs to, and registers it there.
//!
//! The broker starts in one of three roles: as the sole controller (which keeps the metadata
//! alone), as a voter, or as an observer.
//!
//! Names may resolve late. A broker without a cluster waits ten minutes for the names in `join`, or
//! without limit once it has found itself in that list. A member of a cluster waits without limit.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use thalweg_cluster::{
    Broker, ControllerLink, ControllerRequest, ControllerRoute, ControllerService,
    ControllerServiceOptions, FileMetadataLog, ForeignClaim, Image, JoinOptions, LivenessOptions,
    METADATA_VERSION, MetadataError, MetadataHandle, MetadataLog, MetadataOptions, MetadataWorker,
    Publisher, Quorum, QuorumLog, QuorumOptions, RegisteredDirectory, Registration, Rules,
    StartRole, StateAtStart, copy_metadata, first_producer_id, has_vote, join_cluster,
    register_voter, start_role, take_part_in_elections,
};
use thalweg_config::METADATA_FOLDER;
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::{DirectoryOwner, LogDir};
use tokio::sync::watch;

use super::error::StartError;
use super::listening::{Listening, RECOVERING};
use super::lost_metadata::{record_loss, report_loss};
use super::marks::{add_marks, keep_marks};
use super::security::{
    check_exposure, check_mode, check_new_cluster, note_opening, restrict_folders,
};
use super::sockets::endpoints;
use super::supervision::{supervised, supervised_threads};
use crate::server::peers::{PeerLinks, metadata_version_of_all};

/// The time to register with the broker's own metadata.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(30);

/// The time for a broker without a cluster to join one. A broker of a cluster tries forever.
pub(super) const JOIN_TIMEOUT: Duration = Duration::from_secs(30);

/// Requests that may wait for the metadata thread.
const METADATA_REQUESTS_MAX: usize = 1_024;

/// The entries that a voter keeps for others that were away.
const VOTER_ENTRIES_KEPT: u64 = 1_000;

#[derive(Clone, Debug)]
pub(in crate::server) struct Membership {
    pub(in crate::server) metadata: MetadataHandle,
    /// Answers the calls of other brokers.
    pub(in crate::server) service: Arc<ControllerService>,
    /// Leads to the controller, which may be this broker.
    pub(in crate::server) controller: Arc<dyn ControllerLink>,
    pub(in crate::server) cluster: ClusterId,
    pub(in crate::server) broker: BrokerId,
    pub(in crate::server) epoch: BrokerEpoch,
    /// Whether other brokers may be the controller.
    pub(in crate::server) depends_on_others: bool,
}

/// A broker whose metadata thread runs.
struct Running {
    metadata: MetadataHandle,
    /// Changes the metadata on this broker. Before a cluster exists, no image names a controller.
    own_metadata: MetadataHandle,
    service: Arc<ControllerService>,
    controller: Arc<dyn ControllerLink>,
}

pub(super) struct Joining<'a> {
    pub(super) fs: &'a Arc<dyn FileSystem>,
    pub(super) listening: &'a Listening,
    pub(super) directories: &'a [Arc<LogDir>],
    pub(super) links: &'a Arc<PeerLinks>,
}

impl Joining<'_> {
    /// Reads the metadata and registers this incarnation of the broker, which assigns a new broker
    /// epoch and new leader epochs. The broker and cluster ids are written to the log directories
    /// afterwards: a directory with the id of a cluster without metadata would be refused.
    ///
    /// Also returns the metadata that was on the disk.
    pub(super) fn join(&self) -> Result<(Membership, Arc<Image>), StartError> {
        let folder = self.metadata_folder();
        let mut log = self.open_metadata()?;
        log.count_replay_failures(self.listening.metrics.broker.metadata_replay_failures.clone());
        let image = log.image();
        check_mode(&self.listening.config, &image)?;
        let broker = self.known_broker(&image);
        self.listening.control.block_on(self.listening.wait_until_migratable(&image, broker))?;
        restrict_folders(&self.listening.config);
        note_opening(self.fs.as_ref(), &folder, &self.listening.config)?;
        let found = StateAtStart {
            image: &image,
            broker,
            configured: self.listening.config.cluster_id,
            joins: !self.listening.config.join.is_empty() || self.links.remembers_peers(),
            has_vote: has_vote(self.fs.as_ref(), &folder),
            recovery: self.directories.iter().map(|dir| dir.recovery()).max().unwrap_or_default(),
            claim: self.directories.iter().find_map(|dir| {
                let former = dir.claimed_by()?;
                Some(ForeignClaim { former, folder: dir.path() })
            }),
        };
        let disks = self.directories.iter().map(|dir| dir.identity().cluster);
        // From here on, the links know the addresses of the other brokers.
        let images = watch::Sender::new(Arc::clone(&image));
        self.links.follow(images.subscribe());
        self.listening.brokers.follow(images.subscribe());
        let role = start_role(&found, disks, ClusterId::random());
        let (mut role, listed) = self.role_among_listed(role, &image)?;
        if !image.is_empty() || matches!(role, StartRole::Controller(_)) {
            check_exposure(self.listening, &image)?;
        }
        match role {
            StartRole::Controller(cluster) if cluster == image.cluster() => {
                self.check_others(&image, broker)?;
            }
            StartRole::Controller(_) if image.is_empty() => {
                check_new_cluster(&self.listening.config)?;
            }
            StartRole::Voter(cluster) if !self.keeps_vote(&image, broker)? => {
                role = StartRole::Observer(cluster);
            }
            _ => {}
        }
        record_loss(self.directories, &image, role)?;
        report_loss(self.directories, self.listening);
        add_marks(self.directories);
        if !image.is_empty() {
            self.listening.announce(self.links, image.cluster(), broker);
        }
        let membership = match role {
            StartRole::Controller(cluster) => {
                self.start_as_controller(log, broker, cluster, listed, images)?
            }
            StartRole::Voter(cluster) => self.start_as_voter(log, broker, cluster, images)?,
            StartRole::Observer(cluster) => self.start_as_observer(log, broker, cluster, images)?,
        };
        if let Some(registered) = membership.metadata.image().broker(membership.broker) {
            keep_marks(self.directories, registered);
        }
        self.links.set_identity(membership.cluster, membership.broker);
        let owner = DirectoryOwner { node: membership.broker, cluster: Some(membership.cluster) };
        let recovery = membership.metadata.image().recovery();
        for dir in self.directories {
            dir.claim(&owner)?;
            dir.set_recovery(recovery)?;
        }
        Ok((membership, image))
    }

    /// The folder of the metadata, in the first log directory.
    pub(super) fn metadata_folder(&self) -> PathBuf {
        let first = self.listening.config.data_dirs.first();
        first.map_or_default(|dir| dir.join(METADATA_FOLDER))
    }

    /// The broker's id: from the configuration, the log directories, or the metadata that knows
    /// these directories.
    fn known_broker(&self, image: &Image) -> BrokerId {
        let mut on_disk = self.directories.iter().map(|dir| dir.identity().node);
        let on_disk = on_disk.find(|node| *node != BrokerId::NONE);
        let holds = |broker: &&Arc<Broker>| {
            let mut directories = self.directories.iter();
            directories.any(|dir| broker.directories.contains(&dir.directory_id()))
        };
        let registered = || image.brokers().find(holds).map(|broker| broker.id);
        self.listening.config.node_id.or(on_disk).or_else(registered).unwrap_or(BrokerId::NONE)
    }

    /// Registers with this broker's own metadata.
    fn start_as_controller(
        &self,
        log: FileMetadataLog,
        known: BrokerId,
        cluster: ClusterId,
        brokers_listed: usize,
        images: watch::Sender<Arc<Image>>,
    ) -> Result<Membership, StartError> {
        let broker =
            if known == BrokerId::NONE { self.listening.config.broker_id() } else { known };
        let is_first_start = log.image().is_empty();
        let running = self.run(log, broker, brokers_listed, images)?;
        let registration = self.registration(cluster, broker);
        let register = running.own_metadata.register_broker(registration, REGISTER_TIMEOUT);
        let epoch = self.listening.control.block_on(register)?;
        if is_first_start && !self.listening.config.voters.is_empty() {
            let brokers = vec![broker];
            let accept_single = true;
            let choice = ControllerRequest::ChooseVoters { brokers, accept_single };
            let chosen = running.own_metadata.submit(choice, REGISTER_TIMEOUT);
            self.listening.control.block_on(chosen)?;
        }
        self.serve_calls(&running, cluster, broker);
        Ok(running.registered(cluster, broker, epoch, false))
    }

    /// Takes part in elections, and registers with the controller that results.
    fn start_as_voter(
        &self,
        log: FileMetadataLog,
        broker: BrokerId,
        cluster: ClusterId,
        images: watch::Sender<Arc<Image>>,
    ) -> Result<Membership, StartError> {
        self.links.set_identity(cluster, broker);
        let running = self.run(log, broker, 0, images)?;
        // The voters need each other before any of them can register.
        self.serve_calls(&running, cluster, broker);
        let registration = self.registration(cluster, broker);
        let options = self.join_options(running.controller.as_ref(), None);
        let register = register_voter(&running.metadata, registration, &options);
        // Until it is a member, a voter receives the entries like every other broker.
        let is_observer = |image: &Image| running.service.is_observer(image);
        let copy = copy_metadata(
            &running.metadata,
            running.controller.as_ref(),
            &is_observer,
            &self.listening.stop,
        );
        let (broker, epoch) = self.listening.control.block_on(async {
            tokio::select! {
                registered = register => registered.map_err(StartError::from),
                copied = copy => Err(match copied {
                    Err(error) => error.into(),
                    Ok(()) => MetadataError::Stopped { what: "register" }.into(),
                }),
            }
        })?;
        self.listening.readiness.not_ready("start", RECOVERING);
        Ok(running.registered(cluster, broker, epoch, true))
    }

    /// Registers with the controller and copies its metadata.
    fn start_as_observer(
        &self,
        mut log: FileMetadataLog,
        broker: BrokerId,
        cluster: ClusterId,
        images: watch::Sender<Arc<Image>>,
    ) -> Result<Membership, StartError> {
        self.links.set_identity(cluster, broker);
        let seen = images.clone();
        log.subscribe(Box::new(move |image| drop(seen.send_replace(image))));
        let is_new = log.image().is_empty() && !self.links.remembers_peers();
        let timeout = is_new.then_some(JOIN_TIMEOUT);
        let options = self.join_options(self.links.as_ref(), timeout);
        let registration = self.registration(cluster, broker);
        let joined = join_cluster(&mut log, registration, &options);
        let (broker, epoch) = self.listening.control.block_on(joined)?;
        // A new broker learns only now whether its cluster has chosen open access.
        check_exposure(self.listening, &log.image())?;
        self.listening.readiness.not_ready("start", RECOVERING);
        let cluster = log.image().cluster();
        self.links.set_identity(cluster, broker);
        let running = self.run(log, broker, 0, images)?;
        self.serve_calls(&running, cluster, broker);
        Ok(running.registered(cluster, broker, epoch, true))
    }

    pub(super) fn join_options<'a>(
        &'a self,
        controller: &'a dyn ControllerLink,
        timeout: Option<Duration>,
    ) -> JoinOptions<'a> {
        let Listening { clock, readiness, .. } = self.listening;
        JoinOptions { controller, clock: clock.as_ref(), timeout, readiness }
    }

    /// Answers the calls of other brokers from now on.
    fn serve_calls(&self, running: &Running, cluster: ClusterId, broker: BrokerId) {
        let service = Arc::<ControllerService>::clone(&running.service);
        let server = self.listening.call_server(self.links, broker, Some(service));
        self.listening.brokers.serve_calls(cluster, broker, server);
    }

    /// Starts the thread of the metadata log, and this broker's part in the quorum.
    /// `brokers_listed` is the number of brokers in `join` if the cluster may still lack some of
    /// them, else 0.
    fn run(
        &self,
        log: FileMetadataLog,
        broker: BrokerId,
        brokers_listed: usize,
        images: watch::Sender<Arc<Image>>,
    ) -> Result<Running, StartError> {
        let clock = &self.listening.clock;
        let rules = Rules {
            producer_id_first: first_producer_id(clock.wall()),
            brokers_listed,
            metadata_version_first: self.first_metadata_version(&log.image()),
            ..Rules::of(&self.listening.config)
        };
        let options = MetadataOptions {
            broker,
            incarnation: self.listening.brokers.incarnation(),
            rules,
            requests_max: METADATA_REQUESTS_MAX,
            clock: Arc::clone(clock),
        };
        let image = log.image();
        let quorum = Quorum::new(QuorumOptions {
            broker,
            files: Arc::clone(self.fs),
            folder: self.metadata_folder(),
            copy: Arc::new(Mutex::new(log)),
            images: images.subscribe(),
            link: Arc::<PeerLinks>::clone(self.links),
            calls: Arc::<PeerLinks>::clone(self.links),
            clock: Arc::clone(clock),
            entries_kept: VOTER_ENTRIES_KEPT,
        });
        images.send_replace(Arc::clone(&image));
        let follow = move |image: &Arc<Image>| {
            images.send_replace(Arc::clone(image));
        };
        let publisher = Publisher::new(image).watched_by("links", follow);
        let control = self.listening.control.handle();
        let log = QuorumLog::new(quorum.clone(), control.clone());
        let (worker, metadata) = MetadataWorker::new(options, log, publisher);
        let metrics = &self.listening.metrics;
        let readiness = &self.listening.readiness;
        let threads = supervised_threads(metrics, readiness);
        worker.reporting_to(readiness.clone()).spawn_on(&threads).map_err(StartError::Thread)?;
        control.block_on(quorum.resume())?;
        let service = Arc::new(ControllerService::new(ControllerServiceOptions {
            broker,
            liveness: LivenessOptions {
                session_max: self.listening.config.broker_session_timeout_ms.duration(),
                quarantine: self.listening.config.quarantine_ms.duration(),
            },
            metadata: metadata.clone(),
            probe: Arc::<PeerLinks>::clone(self.links),
            clock: Arc::clone(clock),
            calls: Arc::<PeerLinks>::clone(self.links),
            quorum,
        }));
        let electing = Arc::clone(&service);
        let stop = self.listening.stop.clone();
        let elect = async move { take_part_in_elections(&electing, &stop).await };
        supervised(metrics).spawn("elections", control, elect);
        let controller: Arc<dyn ControllerLink> = Arc::new(ControllerRoute {
            here: Arc::clone(&service),
            others: Arc::<PeerLinks>::clone(self.links),
        });
        let own_metadata = metadata.clone();
        let metadata = metadata.changed_through(Arc::clone(&controller));
        Ok(Running { metadata, own_metadata, service, controller })
    }

    /// The metadata version for a cluster that this broker forms. The other brokers of its `join`
    /// list must be able to join.
    fn first_metadata_version(&self, image: &Image) -> u16 {
        let config = &self.listening.config;
        let listed = if image.is_empty() { config.join.as_slice() } else { &[] };
        let supported = metadata_version_of_all(listed, self.listening.brokers.security());
        let supported = self.listening.control.block_on(supported);
        supported.min(Rules::of(config).metadata_version_first)
    }

    fn online(&self) -> impl Iterator<Item = &Arc<LogDir>> {
        self.directories.iter().filter(|dir| !dir.is_offline())
    }

    fn registration(&self, cluster: ClusterId, broker: BrokerId) -> Registration {
        let release = self.listening.config.release.as_deref();
        Registration {
            cluster,
            broker,
            incarnation: self.listening.brokers.incarnation(),
            endpoints: endpoints(&self.listening.sockets),
            rack: self.listening.config.rack.clone(),
            release: release.unwrap_or(env!("CARGO_PKG_VERSION")).to_owned(),
            metadata_version_max: METADATA_VERSION,
            directories: self.online().map(|dir| RegisteredDirectory::of(dir)).collect(),
        }
    }
}

impl Running {
    fn registered(
        self,
        cluster: ClusterId,
        broker: BrokerId,
        epoch: BrokerEpoch,
        depends_on_others: bool,
    ) -> Membership {
        let Self { metadata, service, controller, .. } = self;
        Membership { metadata, service, controller, cluster, broker, epoch, depends_on_others }
    }
}
