//! The process of a broker without partitions. It starts in the same order as in
//! `server/start/join.rs`.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::JoinHandle;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use openraft::RaftLogReader;
use thalweg_cluster::{
    ControllerLink, ControllerRoute, ControllerService, ControllerServiceOptions, FileMetadataLog,
    FileMetadataLogOptions, Heartbeats, HeartbeatsOptions, Image, JoinOptions, LivenessOptions,
    METADATA_VERSION, MetadataHandle, MetadataLog, MetadataOptions, MetadataWorker, Presence,
    Publisher, Quorum, QuorumLog, QuorumOptions, RaftLog, RegisteredDirectory, Registration, Rules,
    StartRole, StateAtStart, choose_voters, copy_metadata, has_vote, join_cluster, register_voter,
    start_role, take_part_in_elections, watch_brokers,
};
use thalweg_problems::Readiness;
use thalweg_protocol::{BrokerEpoch, BrokerId, ClusterId, DirectoryId, TimestampMs};
use thalweg_runtime::{Clock, Monotonic};
use thalweg_safeguards::defects::{Defect, plant};
use thalweg_storage::fs::FileSystem;
use thalweg_storage::fs::sim::SimDisk;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::network::{BROKERS, Links, serve};
use super::observed::Observer;

const CLUSTER: ClusterId = ClusterId::from_bytes([1; 16]);
const FOLDER: &str = "/data/metadata";
const SESSION: Duration = Duration::from_secs(2);

/// The pause between two changes of a broker, and their timeout.
const PAUSE: Duration = Duration::from_millis(400);
const TIMEOUT: Duration = Duration::from_secs(2);

/// So few that a voter that was away often needs a snapshot.
const ENTRIES_KEPT: u64 = 4;

/// Work that a test does inside the process of a broker.
pub type BrokerJob = Box<dyn FnOnce(Quorum) -> BoxFuture<'static, ()> + Send>;

/// Everything that outlives the process of a broker.
pub struct VoterMachine {
    pub broker: BrokerId,
    pub disk: Mutex<SimDisk>,
    /// The metadata thread of the last process.
    pub thread: Mutex<Option<JoinHandle<()>>>,
    /// Planted on that thread, too.
    pub defect: Option<Defect>,
    pub observer: Arc<Observer>,
    pub job: Mutex<Option<BrokerJob>>,
    pub has_job: Notify,
}

impl VoterMachine {
    pub fn has_vote(&self) -> bool {
        has_vote(&*self.disk.lock().unwrap(), Path::new(FOLDER))
    }
}

pub fn blank_disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_folder(Path::new("/data")).unwrap();
    disk.sync_folder(Path::new("/")).unwrap();
    disk
}

pub fn open_copy(disk: &SimDisk) -> FileMetadataLog {
    let options = FileMetadataLogOptions { folder: FOLDER.into(), snapshot_log_bytes: 1 << 12 };
    FileMetadataLog::open(Arc::new(disk.clone()), options).unwrap()
}

pub fn registration(broker: BrokerId, incarnation: u64) -> Registration {
    let directory = DirectoryId::from_bytes([u8::try_from(broker.get()).unwrap(); 16]);
    Registration {
        cluster: CLUSTER,
        broker,
        incarnation,
        endpoints: Vec::new(),
        rack: None,
        release: "0.1.0".to_owned(),
        metadata_version_max: METADATA_VERSION,
        directories: vec![RegisteredDirectory::new(directory)],
    }
}

/// The term in the log of a voter that does not run.
pub fn term_of_vote(disk: SimDisk) -> u64 {
    let files: Arc<dyn FileSystem> = Arc::new(disk);
    let mut log = RaftLog::open(&files, Path::new(FOLDER)).unwrap().unwrap();
    log.read_vote().now_or_never().unwrap().unwrap().unwrap().leader_id.term
}

/// The time of the simulation.
#[derive(Debug)]
struct SimulatedClock(Instant, Handle);

impl Clock for SimulatedClock {
    fn now(&self) -> Monotonic {
        // Outside of the runtime, as on the metadata thread, Tokio would tell the real time.
        let _runtime = self.1.enter();
        Monotonic::new(self.0.elapsed())
    }

    fn wall(&self) -> TimestampMs {
        TimestampMs::new(0)
    }
}

struct Process {
    machine: Arc<VoterMachine>,
    disk: SimDisk,
    incarnation: u64,
    links: Arc<Links>,
    clock: Arc<dyn Clock>,
    readiness: Readiness,
    /// Never cancelled: a process ends with its runtime.
    stop: CancellationToken,
}

/// Runs until the machine loses power.
pub async fn run(machine: Arc<VoterMachine>) -> turmoil::Result {
    let disk = machine.disk.lock().unwrap().clone();
    let process = Process {
        disk,
        incarnation: fastrand::u64(1..),
        links: Arc::new(Links::new(machine.broker, Arc::clone(&machine.observer))),
        clock: Arc::new(SimulatedClock(Instant::now(), Handle::current())),
        readiness: Readiness::new(),
        stop: CancellationToken::new(),
        machine,
    };
    Box::pin(process.run()).await
}

impl Process {
    async fn run(&self) -> turmoil::Result {
        let handler = Arc::new(OnceLock::new());
        tokio::spawn(serve(Arc::clone(&handler)));
        let mut log = open_copy(&self.disk);
        let role = self.role(&log.image());
        if let StartRole::Observer(_) = role {
            let options = self.join_options(self.links.as_ref());
            join_cluster(&mut log, self.registration(), &options).await?;
        }
        let (service, own) = self.start_metadata(log).await?;
        handler.set(Arc::<ControllerService>::clone(&service)).unwrap();
        let here = Arc::clone(&service);
        let others = Arc::<Links>::clone(&self.links);
        let route: Arc<dyn ControllerLink> = Arc::new(ControllerRoute { here, others });
        let metadata = own.clone().changed_through(Arc::clone(&route));
        let take_part = async {
            let options = self.join_options(route.as_ref());
            let epoch = match role {
                StartRole::Controller(_) => {
                    own.register_broker(self.registration(), SESSION).await?
                }
                StartRole::Voter(_) => {
                    register_voter(&metadata, self.registration(), &options).await?.1
                }
                StartRole::Observer(_) => own.image().broker(self.machine.broker).unwrap().epoch,
            };
            tokio::join!(
                watch_brokers(&service, &self.stop),
                choose_voters(&service, &self.stop),
                self.stay_registered(&metadata, &route, epoch),
                self.make_changes(&metadata),
            );
            Ok(())
        };
        let is_observer = |image: &Image| !image.is_empty() && service.is_observer(image);
        tokio::select! {
            ended = take_part => ended,
            copied = copy_metadata(&metadata, route.as_ref(), &is_observer, &self.stop) => Ok(copied?),
            () = take_part_in_elections(&service, &self.stop) => Ok(()),
        }
    }

    /// The first broker forms the cluster, unless it has done so before.
    fn role(&self, image: &Image) -> StartRole {
        let broker = self.machine.broker;
        let is_formed = !self.machine.observer.get().images.is_empty();
        let found = StateAtStart {
            image,
            broker,
            configured: None,
            joins: broker != BROKERS[0] || image.is_empty() && is_formed,
            has_vote: self.machine.has_vote(),
            recovery: 0,
            claim: None,
        };
        start_role(&found, [], CLUSTER).unwrap()
    }

    /// Starts the metadata thread and the node. The handle changes the metadata only while this
    /// broker is the controller.
    async fn start_metadata(
        &self,
        log: FileMetadataLog,
    ) -> turmoil::Result<(Arc<ControllerService>, MetadataHandle)> {
        let Self { machine, links, clock, incarnation, .. } = self;
        let broker = machine.broker;
        let image = log.image();
        let images = watch::Sender::new(Arc::clone(&image));
        let quorum = Quorum::new(QuorumOptions {
            broker,
            files: Arc::new(self.disk.clone()),
            folder: PathBuf::from(FOLDER),
            copy: Arc::new(Mutex::new(log)),
            images: images.subscribe(),
            link: Arc::<Links>::clone(links),
            calls: Arc::<Links>::clone(links),
            clock: Arc::clone(clock),
            entries_kept: ENTRIES_KEPT,
        });
        let observer = Arc::clone(&machine.observer);
        observer.get().newest.insert(broker, Arc::clone(&image));
        let watcher = move |image: &Arc<Image>| {
            images.send_replace(Arc::clone(image));
            observer.get().applied(broker, image);
        };
        let options = MetadataOptions {
            broker,
            incarnation: *incarnation,
            rules: Rules::default(),
            requests_max: 64,
            clock: Arc::clone(clock),
        };
        let log = QuorumLog::new(quorum.clone(), Handle::current());
        let publisher = Publisher::new(image).watched_by("test", watcher);
        let (worker, metadata) = MetadataWorker::new(options, log, publisher);
        let defect = machine.defect;
        *machine.thread.lock().unwrap() = Some(std::thread::spawn(move || {
            let _planted = defect.map(plant);
            worker.run();
        }));
        quorum.resume().await?;
        let asked = Arc::clone(machine);
        let voter = quorum.clone();
        tokio::spawn(async move {
            loop {
                asked.has_job.notified().await;
                let job = asked.job.lock().unwrap().take().unwrap();
                job(voter.clone()).await;
            }
        });
        let service = ControllerService::new(ControllerServiceOptions {
            broker,
            liveness: LivenessOptions { session_max: SESSION, quarantine: Duration::ZERO },
            metadata: metadata.clone(),
            probe: Arc::<Links>::clone(links),
            clock: Arc::clone(clock),
            calls: Arc::<Links>::clone(links),
            quorum,
        });
        Ok((Arc::new(service), metadata))
    }

    /// Sends heartbeats, and asks to be unfenced whenever that is necessary.
    async fn stay_registered(
        &self,
        metadata: &MetadataHandle,
        controller: &Arc<dyn ControllerLink>,
        epoch: BrokerEpoch,
    ) {
        let broker = self.machine.broker;
        // There are no partitions to which an image would have to be applied.
        let (_sender, image_applied) = watch::channel(u64::MAX);
        let heartbeats = Heartbeats::new(HeartbeatsOptions {
            broker,
            incarnation: self.incarnation,
            metadata: metadata.clone(),
            controller: Arc::clone(controller),
            directories: Box::new(Default::default),
            image_applied: image_applied.clone(),
            clock: Arc::clone(&self.clock),
        });
        let metadata = metadata.clone();
        let reports = Box::new(|_: &Image, _| Vec::new());
        let presence = Presence { broker, epoch, metadata, reports, image_applied };
        tokio::join!(heartbeats.run(&self.stop), presence.keep(&self.stop));
    }

    async fn make_changes(&self, metadata: &MetadataHandle) {
        loop {
            if let Ok(block) = metadata.producer_ids(TIMEOUT).await {
                self.machine.observer.get().received(self.machine.broker, block);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn registration(&self) -> Registration {
        registration(self.machine.broker, self.incarnation)
    }

    fn join_options<'a>(&'a self, controller: &'a dyn ControllerLink) -> JoinOptions<'a> {
        let clock = self.clock.as_ref();
        let readiness = &self.readiness;
        JoinOptions { controller, clock, timeout: None, readiness }
    }
}
