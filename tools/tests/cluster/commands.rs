//! A single `thalweg produce` and a single `thalweg consume --group` continue while leaders are
//! killed, the first of which is the controller.

use std::fs::File;
use std::path::PathBuf;
use std::process::{Child, Stdio};

use fastrand::Rng;
use rustix::process::{Pid, Signal, kill_process};
use thalweg_client::Admin;
use thalweg_harness::{number, say, thalweg, until, wait};

use super::brokers::{Cluster, in_sync, place, voters};
use super::faults::{Fault, leader};
use super::feed::{Feed, Lines, RATE};

const KILLS: u64 = 3;

/// How long lines are published without `SECONDS`.
const SECONDS: u64 = 12;

/// A command that runs concurrently with the test.
pub struct Running {
    pub child: Child,
    pub errors: PathBuf,
}

impl Running {
    fn start(cluster: &Cluster, args: &[&str], errors: PathBuf) -> Self {
        let mut command = thalweg();
        command.env("THALWEG_BROKER", cluster.addresses()).args(args);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        Self { child: command.stderr(File::create(&errors).unwrap()).spawn().unwrap(), errors }
    }

    /// Waits for the end of the command, which must be successful.
    pub fn end(&mut self) {
        let status = wait(&mut self.child);
        assert!(status.success(), "{status}: {}", std::fs::read_to_string(&self.errors).unwrap());
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // This fails if the process has already ended.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// The controller, which must lead partitions to have a batch in flight.
async fn leading_controller(admin: &Admin) -> usize {
    let controller = admin.describe_cluster().await.unwrap().controller;
    let partitions = in_sync(admin, "events").await.partitions;
    assert!(partitions.iter().any(|it| it.leader == controller), "{controller}: {partitions:?}");
    place(controller)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn commands_survive_killed_leaders() {
    let mut cluster = Cluster::start(&[]);
    let admin = cluster.client().admin();
    // A sole controller gets no leaderships.
    voters(&admin).await;
    cluster.run(&["topic", "create", "events", "--partitions", "6"]).good();
    in_sync(&admin, "events").await;

    let folder = tempfile::tempdir().unwrap();
    let start = |name, args: &[&str]| Running::start(&cluster, args, folder.path().join(name));
    let mut consume = start("consume", &["consume", "events", "--group", "readers", "--follow"]);
    let mut produce = start("produce", &["produce", "events", "--key-field", "key"]);
    let lines = Lines::read(consume.child.stdout.take().unwrap());
    let feed = Feed::start(produce.child.stdin.take().unwrap());

    let end = number("SECONDS").unwrap_or(SECONDS) * RATE;
    let mut random = Rng::with_seed(number("SEED").unwrap_or(1));
    for kill in 1..=KILLS {
        let due = end * kill / (KILLS + 1);
        until("lines are fed", || feed.count() >= due).await;
        let leader = match kill {
            1 => leading_controller(&admin).await,
            _ => leader(&admin, &["events"], &mut random).await,
        };
        cluster.strike_in_flight(Fault::Killed, leader).await;
        let fed = feed.count();
        until("lines arrive again", || lines.reach(fed)).await;
        say(&format!("killed broker {} with a batch in flight", leader + 1));
        cluster.mend(Fault::Killed, leader);
    }
    until("lines are fed", || feed.count() >= end).await;
    let count = feed.stop();
    produce.end();
    until("all lines arrive", || lines.reach(count)).await;
    kill_process(Pid::from_child(&consume.child), Signal::INT).unwrap();
    consume.end();
    assert_eq!(lines.finish(), (count, Vec::new()));
    say(&format!("{count} lines, each once and in order"));
    in_sync(&admin, "events").await;
    cluster.stop();
}
