//! Updates one backup again and again during the faults, and restores the last good run.

use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thalweg_client::Admin;
use thalweg_harness::{Broker, run, say, thalweg};
use thalweg_test::history::Journal;
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::sleep;

use super::users::Users;
use super::visitors::{self, is_refusal};
use super::workers::{JOBS, decode_all};
use super::{COPIES, copiers, mirrors, readers, workers};
use crate::cluster::brokers::{Cluster, command};
use crate::cluster::restored::{Clusters, Floors, restore};
use crate::cluster::source::{self, LEDGER};
use crate::cluster::stored;

/// The pause between two runs.
const PAUSE: Duration = Duration::from_secs(5);

/// The timeouts of the runs, in turn. The first outlasts the faults, and with the second a run may
/// fail halfway.
const TIMEOUTS: [&str; 2] = ["30s", "1s"];

/// A run recommends these options if the cluster has lost records, or has damaged records. No fault
/// may cause that.
const LOSS_HINTS: [&str; 2] = ["--prune", "--skip-damaged"];

/// The mirror [`LEDGER`] has transactions.
const MIRRORED: &str = "--accept=partial-transactions";

const GROUPS: [&str; 5] =
    [readers::GROUP, copiers::GROUP, workers::GROUP, mirrors::QUEUE, source::GROUP];

pub struct Backups {
    folder: PathBuf,
    completed: Arc<AtomicU64>,
    stop: watch::Sender<bool>,
    task: JoinHandle<Option<Floors>>,
}

/// The last good run.
pub struct Backup {
    folder: PathBuf,
    floors: Floors,
}

impl Backups {
    pub fn start(cluster: &Cluster, journal: &Journal) -> Self {
        let folder = cluster.folder().join("backup");
        let stop = watch::Sender::new(false);
        let addresses = cluster.addresses();
        let keys = cluster.keys().cloned();
        let path = folder.clone();
        let create = move |timeout: &str| {
            let args = ["backup", "create", path.to_str().unwrap(), "--timeout", timeout, MIRRORED];
            command(&addresses, keys.as_ref(), &args)
        };
        let admin = cluster.client().admin();
        let completed = Arc::default();
        let runs = repeat(create, admin, Arc::clone(&completed), journal.clone(), stop.subscribe());
        Self { folder, completed, stop, task: tokio::spawn(runs) }
    }

    pub fn completed(&self) -> u64 {
        self.completed.load(Ordering::Relaxed)
    }

    /// Begins no further run.
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits for the end of the current run.
    pub async fn finish(self) -> Backup {
        Backup { folder: self.folder, floors: self.task.await.unwrap().expect("no run was good") }
    }
}

/// Returns the floors of the last good run.
async fn repeat(
    create: impl Fn(&str) -> Command,
    admin: Admin,
    completed: Arc<AtomicU64>,
    journal: Journal,
    stop: watch::Receiver<bool>,
) -> Option<Floors> {
    let mut last = None;
    let mut runs = 0;
    loop {
        sleep(PAUSE).await;
        let floors = Floors::ask(&admin).await;
        if *stop.borrow() {
            say(&format!("{} of {runs} backups have completed", completed.load(Ordering::Relaxed)));
            return last;
        }
        let Ok(floors) = floors else { continue };
        let mut command = create(TIMEOUTS[runs % TIMEOUTS.len()]);
        let ran = spawn_blocking(move || run(&mut command, b"")).await.unwrap();
        runs += 1;
        if ran.code == 0 {
            last = Some(floors);
            completed.fetch_add(1, Ordering::Relaxed);
        } else if ran.code != 1 || LOSS_HINTS.iter().any(|hint| ran.stderr.contains(hint)) {
            journal.add_problem(format!("a backup has failed: {ran:?}"));
        } else {
            let error = ran.stderr.lines().find(|line| line.starts_with("error"));
            say(&format!("        a backup has failed: {:.120}", error.unwrap_or(&ran.stderr)));
        }
    }
}

impl Backup {
    /// Restores the backup without the store, and checks its records, offsets, schemas and users.
    /// `compacted` is the history of the compacted topic.
    pub async fn check(&self, cluster: &Cluster, users: &Users, compacted: &Journal) {
        let data = cluster.folder().join("restored");
        let manifest = restore(&self.folder, &data, &["--without-tiering"]);
        let settings = users.keys.settings();
        let settings: Vec<_> = settings.iter().map(String::as_str).collect();
        let broker = Broker::start_set(&data, &settings, &[]);
        let copy = users.keys.admin(&broker.address);
        let original = cluster.client();
        let clusters = Clusters { copy: &copy, original: &original };
        let equal = manifest.check_records(&self.floors, clusters, &[COPIES, JOBS, LEDGER]).await;
        stored::check_below(&copy, compacted, |topic_partition| {
            manifest.log_end(topic_partition.topic, topic_partition.partition)
        })
        .await;
        manifest.check_offsets(&copy, &GROUPS).await;
        let jobs = decode_all(&users.application(&broker.address).build().unwrap()).await.len();
        let visit = visitors::read(&users.visitor(&broker.address), 0).await;
        assert!(visit.is_err_and(is_refusal), "the restored broker answers the visitor: {visit:?}");
        say(&format!("the restored backup has {equal} equal records, and decodes its {jobs} jobs"));

        // The failed runs have left nothing that stops the next run.
        cluster
            .run(&["backup", "create", self.folder.to_str().unwrap(), "--timeout", "1m", MIRRORED])
            .good();
        run(thalweg().args(["backup", "verify"]).arg(&self.folder), b"").good();
    }
}
