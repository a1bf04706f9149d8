//! Three brokers are upgraded, downgraded and upgraded again, one at a time, while the producers,
//! consumers and the group of `chaos` run. Its checker judges all that they have seen. The copiers
//! of `chaos` run, too.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::Command;

use fastrand::Rng;
use thalweg_client::Admin;
use thalweg_harness::{number, program, run, say, thalweg, until};
use thalweg_test::history::Journal;

use super::{NEW_VERSION, OLD_VERSION, STATUS, TOO_OLD, UPGRADE, old_program, version};
use crate::cluster::brokers::{BROKERS, Cluster, in_sync, lead, place, voters};
use crate::cluster::chaos::copiers::Copiers;
use crate::cluster::chaos::readers::{Readers, read_everything};
use crate::cluster::chaos::verdict::HistoryJudge;
use crate::cluster::chaos::writers;
use crate::cluster::chaos::{ALL_TOPICS, TOPICS, create_topics};
use crate::load::Load;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Release {
    Old,
    New,
}

struct Rollout<'a> {
    cluster: &'a mut Cluster,
    admin: Admin,
    writers: &'a Load,
    old: PathBuf,
    /// The release of each broker.
    releases: [Release; BROKERS],
    /// The releases that have been the controller of brokers of the other release.
    controllers: BTreeSet<Release>,
    /// The number of topics that were created besides those of the load.
    topics: usize,
}

impl Rollout<'_> {
    /// Gives one broker after the other this release, and tests each mixed cluster on the way.
    async fn roll(&mut self, release: Release) {
        self.controllers.clear();
        for place in 0..BROKERS {
            self.cluster.stop_one(place);
            self.start(place, release).await;
            if self.releases != [release; BROKERS] {
                self.exercise().await;
            }
        }
        assert_eq!(self.controllers.len(), 2, "only {:?} was the controller", self.controllers);
    }

    async fn start(&mut self, place: usize, release: Release) {
        self.releases[place] = release;
        self.cluster.install(place, (release == Release::Old).then_some(self.old.as_path()));
        self.cluster.start_one(place);
        self.settle().await;
    }

    /// Waits until the cluster can spare a broker, and all partitions take writes.
    async fn settle(&self) {
        voters(&self.admin).await;
        for topic in TOPICS.into_iter().chain(["__consumer_offsets"]) {
            in_sync(&self.admin, topic).await;
        }
        self.writers.catches_up().await;
    }

    /// Kills all brokers, so that the releases elect leaders together. Then kills the broker whose
    /// release is in the minority, so that the other release has the controller. Then each release
    /// leads the other, and changes the metadata.
    async fn exercise(&mut self) {
        self.cluster.kill_all();
        self.cluster.start_together(&[0, 1, 2]);
        self.settle().await;
        let releases = self.releases;
        let is_single =
            |place: &usize| releases.iter().filter(|it| **it == releases[*place]).count() == 1;
        let single = (0..BROKERS).find(is_single).unwrap();
        self.cluster.kill(single);
        self.writers.catches_up().await;
        self.start(single, releases[single]).await;
        for place in [single, (single + 1) % BROKERS] {
            lead(&self.admin, &TOPICS, place).await;
            self.writers.catches_up().await;
            self.change_topics(place);
        }
        // A controller of the earlier release may answer that it knows no higher version.
        let upgrade = self.cluster.run(UPGRADE);
        let has_stayed = upgrade.code == 1 || upgrade.stdout.contains("already");
        assert!(has_stayed, "the version rose beside an old broker: {}", upgrade.stdout);
        let controller = place(self.admin.describe_cluster().await.unwrap().controller);
        self.controllers.insert(releases[controller]);
        say(&format!("brokers {releases:?}, controller {:?}", releases[controller]));
    }

    /// Changes the metadata through a broker, with the command line of the other release.
    fn change_topics(&mut self, place: usize) {
        self.topics += 1;
        let topic = format!("passing-{}", self.topics);
        let address = self.cluster.broker(place).address.clone();
        let commands: [&[&str]; 4] = [
            &["topic", "create", &topic, "-r", "2"],
            &["topic", "alter", &topic, "-p", "2", "-r", "3", "--config", "retention.ms=1d"],
            &["topic", "delete", &topic, "--yes"],
            &["cluster", "status"],
        ];
        for args in commands {
            let mut command = self.command_line_for(self.releases[place]);
            run(command.args(args).args(["--broker", &address, "--timeout", "1m"]), b"").good();
        }
    }

    fn command_line_for(&self, broker: Release) -> Command {
        if broker == Release::Old { thalweg() } else { program(&self.old) }
    }

    /// Moves the replicas of one broker away and back.
    async fn move_replicas(&self) {
        for brokers in ["2,3", "3,1,2"] {
            let args = ["cluster", "move", TOPICS[0], "--to", brokers, "--yes", "--wait"];
            self.cluster.run(&[&args[..], &["--timeout", "1m"]].concat()).good();
            self.writers.catches_up().await;
        }
        self.settle().await;
    }

    /// Raises the version. The earlier release then refuses to start, and leaves the broker's data
    /// usable.
    async fn raise(&mut self) {
        assert_eq!(version(self.cluster.run(STATUS)), OLD_VERSION);
        self.cluster.run(UPGRADE).good();
        for place in 0..BROKERS {
            let broker = self.cluster.broker(place);
            until("the version is raised", || version(broker.run(STATUS)) == NEW_VERSION).await;
            self.cluster.stop_one(place);
            self.cluster.install(place, Some(&self.old));
            run(&mut self.cluster.serve(place, "127.0.0.1:0"), b"").failed(1, &[TOO_OLD]);
            self.start(place, Release::New).await;
        }
        self.change_topics(0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the earlier release"]
async fn upgrade_and_downgrade_under_load() {
    let old = old_program();
    let mut cluster = Cluster::start_release(&old);
    let client = cluster.client();
    voters(&client.admin()).await;
    create_topics(&client).await;
    let journal = Journal::start(&ALL_TOPICS);
    let verdict = HistoryJudge::new(&journal, cluster.folder().join("history.txt"));
    let writers = writers::start([&client, &client], writers::PAUSE, &journal).await;
    let readers =
        Readers::start(&client, &journal, Rng::with_seed(number("SEED").unwrap_or(1))).await;
    let mut rollout = Rollout {
        cluster: &mut cluster,
        admin: client.admin(),
        writers: &writers,
        old,
        releases: [Release::Old; BROKERS],
        controllers: BTreeSet::new(),
        topics: 0,
    };
    rollout.settle().await;
    let copiers = Copiers::start(&client, &journal).await;
    for release in [Release::New, Release::Old, Release::New] {
        rollout.roll(release).await;
        journal.check_problems();
    }
    rollout.raise().await;
    rollout.move_replicas().await;

    say(&writers.finish().await.counts.to_string());
    readers.finish(&client).await;
    copiers.finish(&client).await;
    for place in 0..BROKERS {
        // Consumers read from leaders, so this compares the copies of all brokers.
        lead(&client.admin(), &ALL_TOPICS, place).await;
        read_everything(&client, &journal).await;
    }
    journal.check_problems();
    cluster.stop();
    assert_eq!(verdict.anomalies(), 0);
    for place in 0..BROKERS {
        let log = cluster.log(place);
        let is_unread =
            |line: &&str| ["cannot decode", TOO_OLD, "panicked"].iter().any(|it| line.contains(it));
        assert_eq!(
            log.lines().find(is_unread),
            None,
            "a broker could not read a message of the other release"
        );
    }
}
