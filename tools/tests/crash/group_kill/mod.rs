//! Kills and pauses members of a consumer group and checks that the group misses no record.
//!
//! Six `thalweg consume --group` processes read hash-chained records from 24 partitions. At random, a member gets SIGKILL,
//! SIGSTOP for longer than its session timeout, or SIGINT, and a new member replaces it. No record may be missing. A record
//! may be read twice only if its first reader was killed or paused before it had committed; such records are counted.
//!
//! `N` is the number of records (default 50,000). `SEED` varies which members are disturbed, how and when. The test fails as
//! vacuous if there was no kill, no pause, or no kill between reading and committing.
#![allow(clippy::cast_precision_loss, clippy::cast_sign_loss, reason = "shares of a count")]

mod chain;
mod publishing;
mod tally;

use fastrand::Rng;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::ask::{describe, owners, until};
use crate::support::member::{CapturedOutput, Member};
use crate::support::{Broker, Turn, number};
use publishing::Publishing;
use tally::{Output, Read, judge};

pub const TOPIC: &str = "chained";
const MEMBERS: usize = 6;

/// The default number of records. The complete test uses 1,000,000.
const RECORDS: u64 = 50_000;

/// A fault of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disturbance {
    /// SIGKILL.
    Kill,
    /// SIGSTOP until the group has removed the member, then SIGCONT. The member is killed once it has reported its removal.
    Pause,
    /// SIGINT: the member leaves properly, so no record may be read twice.
    Leave,
}

#[derive(Debug, Default)]
struct Counts {
    kills: u64,
    pauses: u64,
    leaves: u64,
    /// Members that lost their group or their broker without being disturbed, because the machine was too busy.
    stalls: u64,
}

/// Whether the member reported that it could not commit its last records: it was removed from the group or got no response.
fn failed_to_commit(output: &CapturedOutput) -> bool {
    let is_so = |line: &String| {
        let was_refused = line.contains("; what was not committed is read again");
        line.starts_with("warning: ")
            && (was_refused || line.contains("the last commit was not acknowledged"))
    };
    output.err.iter().any(is_so)
}

/// Whether the member has reported its removal from the group.
fn was_removed(output: &CapturedOutput) -> bool {
    output.err.iter().any(|line| line.starts_with("warning: group proof: lost"))
}

/// The running members, and the output of the ended ones.
struct Group<'a> {
    broker: &'a Broker,
    random: Rng,
    members: Vec<(String, Member)>,
    outputs: Vec<Output>,
    started: usize,
    counts: Counts,
}

impl<'a> Group<'a> {
    fn new(broker: &'a Broker) -> Self {
        let random = Rng::with_seed(number("SEED").unwrap_or(1));
        let (members, outputs) = (Vec::new(), Vec::new());
        Self { broker, random, members, outputs, started: 0, counts: Counts::default() }
    }

    fn start(&mut self) {
        self.started += 1;
        let args = ["--session-timeout", "2s", "--format", "%p %o %v"];
        let member = Member::start(self.broker, TOPIC, "proof", &args);
        member.id();
        self.members.push((format!("member {}", self.started), member));
    }

    /// Stores the output of a member that has ended.
    fn store_output(&mut self, name: String, member: &Member, was_disturbed: bool) {
        let output = member.output();
        let read = output.out.iter().map(|line| Read::parse(line)).collect();
        // If the machine stalls for longer than the session timeout, that has the same effect as a pause.
        let was_put_out = !was_disturbed && failed_to_commit(&output);
        self.counts.stalls += u64::from(was_put_out);
        let was_disturbed = was_disturbed || was_put_out;
        self.outputs.push(Output { name, was_disturbed, read });
    }

    fn lines(&self) -> usize {
        let stored: usize = self.outputs.iter().map(|output| output.read.len()).sum();
        stored + self.members.iter().map(|(_, it)| it.output().out.len()).sum::<usize>()
    }

    /// Kills, pauses or interrupts a random member, and starts a new one.
    fn disturb(&mut self, how: Disturbance) {
        let chosen = self.random.usize(..self.members.len());
        let (name, mut member) = self.members.swap_remove(chosen);
        match how {
            Disturbance::Kill => {
                member.kill();
                self.counts.kills += 1;
            }
            Disturbance::Pause => {
                let id = member.id();
                member.signal(Signal::STOP);
                let broker = self.broker;
                until("a paused member is put out of the group", || {
                    (!describe(broker, "proof").to_string().contains(&id)).then_some(())
                });
                member.signal(Signal::CONT);
                // The member still believes that it owns its partitions. Its next commit is rejected, and it reports that.
                member.wait_for("the report of its removal", was_removed);
                member.kill();
                self.counts.pauses += 1;
            }
            Disturbance::Leave => {
                assert_eq!(member.interrupt().code(), Some(0), "{:?}", member.output().err);
                self.counts.leaves += 1;
            }
        }
        self.store_output(name, &member, how != Disturbance::Leave);
        self.start();
    }

    /// Disturbs members while records are published: first one kill and one pause, then as the seed determines. Publishing
    /// starts when all members have joined, however long that takes.
    fn live_through(&mut self, publishing: &Publishing) {
        for _ in 0..MEMBERS {
            self.start();
        }
        publishing.begin();
        self.settle(500);
        let any = [Disturbance::Kill, Disturbance::Kill, Disturbance::Pause, Disturbance::Leave];
        let mut first = [Disturbance::Kill, Disturbance::Pause].into_iter();
        loop {
            let how = match first.next() {
                Some(how) => how,
                None if publishing.is_finished() => return,
                None => any[self.random.usize(..any.len())],
            };
            self.disturb(how);
            let more = self.random.usize(100..3_000);
            self.settle(more);
        }
    }

    /// Waits until all records are read and committed, then stops the members.
    fn end(&mut self, records: u64) {
        until("all is read and committed", || {
            let described = describe(self.broker, "proof");
            let partitions = described["partitions"].as_array().unwrap().iter();
            let committed: u64 = partitions.filter_map(|it| it["committed"].as_u64()).sum();
            (committed == records).then_some(())
        });
        self.leave();
    }

    /// Interrupts all members, as a user would.
    fn leave(&mut self) {
        for (name, mut member) in std::mem::take(&mut self.members) {
            assert_eq!(member.interrupt().code(), Some(0), "{:?}", member.output().err);
            self.store_output(name, &member, false);
        }
    }

    /// Waits until every partition has an owner and this many more records were read.
    fn settle(&mut self, more: usize) {
        let wanted = self.lines() + more;
        until("every partition has an owner again", || {
            let described = describe(self.broker, "proof");
            let owned = owners(&described).iter().flatten().count();
            let is_over = self.lines() >= wanted || described["lag_records"] == 0;
            (described["state"] == "stable" && owned == 24 && is_over).then_some(())
        });
    }
}

/// Starts a broker and creates the topic.
fn broker(folder: &TempDir, defect: Option<&str>) -> Broker {
    let data = folder.path().join("data");
    let broker = match defect {
        Some(defect) => Broker::start_with_defect(&data, defect),
        None => Broker::start(&data),
    };
    broker.run(&["topic", "create", TOPIC, "-p", "24"]).good();
    broker
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_and_paused_members_miss_nothing() {
    let _turn = Turn::take();
    let records = number("N").unwrap_or(RECORDS);
    let folder = tempfile::tempdir().unwrap();
    let broker = broker(&folder, None);
    let mut group = Group::new(&broker);
    let publishing = Publishing::start(&broker.address, records).await;
    tokio::task::block_in_place(|| group.live_through(&publishing));
    let published = publishing.all().await;
    assert_eq!(published.values().sum::<u64>(), records);
    tokio::task::block_in_place(|| group.end(records));
    let verdict = judge(&group.outputs, &published);
    let (started, Counts { kills, pauses, leaves, stalls }) = (group.started, &group.counts);
    eprintln!(
        "{} records read by {started} processes through {kills} kills, {pauses} pauses beyond the session, {leaves} \
         departures and {stalls} stalls of the machine: {} missing, {} read twice in {} overlaps, at most {} at once",
        verdict.records,
        records - verdict.records,
        verdict.doubled,
        verdict.overlaps,
        verdict.doubled_at_once_max
    );
    let found = &verdict.found;
    assert!(found.is_empty(), "{:#?}", &found[..found.len().min(20)]);
    assert_eq!(verdict.records, records);
    assert!(*kills > 0 && *pauses > 0, "vacuous: {:?}", group.counts);
    let is_vacuous = verdict.doubled == 0 && records >= RECORDS;
    assert!(!is_vacuous, "vacuous: no kill between reading and committing");
    // Paused members may read records twice. At most half of the members may have been paused.
    assert!(stalls * 2 <= started as u64, "vacuous: {:?} of {started}", group.counts);
}

#[cfg(feature = "defects")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn assignment_before_release_is_detected() {
    let _turn = Turn::take();
    let folder = tempfile::tempdir().unwrap();
    let broker = broker(&folder, Some("assign-before-release"));
    let mut group = Group::new(&broker);
    // More records than the members can read, so that new members always join busy ones.
    let publishing = Publishing::start(&broker.address, 20 * RECORDS).await;
    publishing.begin();
    tokio::task::block_in_place(|| {
        // Each new member takes over partitions from members that are reading them.
        for _ in 0..MEMBERS {
            group.start();
            let wanted = group.lines() + 2_000;
            until("some more is read", || {
                describe(&broker, "proof");
                (group.lines() >= wanted || publishing.is_finished()).then_some(())
            });
        }
    });
    let published = publishing.end().await;
    tokio::task::block_in_place(|| group.leave());
    let found = judge(&group.outputs, &published).found;
    let shown = found.iter().find(|one| one.contains("both read"));
    eprintln!("assign-before-release is caught by: {shown:?}");
    assert!(shown.is_some(), "no record was read by two members: {:?}", found.first());
}
