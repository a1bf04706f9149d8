//! Kills and pauses members of a consumer group and checks that the group misses no record.
//!
//! Six `thalweg consume --group` processes read numbered records from 24 partitions. At random, a
//! member gets SIGKILL, SIGSTOP for longer than its session timeout, or SIGINT, and a new member
//! replaces it. No record may be missing. A record may be read twice only if its first reader was
//! killed or paused before it had committed; such records are counted.
//!
//! `N` is the number of records (default 50,000). `SEED` varies which members are disturbed, how
//! and when. The test fails as vacuous if there was no kill, no pause, or no kill between reading
//! and committing.

use std::collections::BTreeMap;
use std::time::Duration;

use fastrand::Rng;
use rustix::process::Signal;
use tempfile::TempDir;
use thalweg_client::Client;
use thalweg_harness::ask::{describe, owners};
use thalweg_harness::member::{CapturedOutput, MemberProcess};
use thalweg_harness::{Broker, Turn, number, until_blocking};
use thalweg_test::history::{
    Action, Coverage, Journal, Overlap, Reader, RecordId, TopicPartition, assert_none,
    check_strictly, coverage,
};

use crate::load::{Load, Writer, WriterPace, partitions};

const TOPIC: &str = "numbered";
const GROUP: &str = "proof";
const MEMBERS: usize = 6;

/// The default number of records. The complete test uses 1,000,000.
const RECORDS: u64 = 50_000;

/// At most 17,000 records are sent per second, so 1,000,000 take about a minute.
const TICK: Duration = Duration::from_millis(10);
const RECORDS_PER_TICK_MAX: u32 = 170;

/// Short runs are slowed down to eight seconds, so that some pauses fit in.
const TICKS_MIN: u32 = 800;

/// A fault of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disturbance {
    /// SIGKILL.
    Kill,
    /// SIGSTOP until the group has removed the member, then SIGCONT. The member is killed once it
    /// has reported its removal.
    Pause,
    /// SIGINT: the member leaves properly, so no record may be read twice.
    Leave,
}

#[derive(Debug, Default)]
struct Counts {
    kills: u64,
    pauses: u64,
    leaves: u64,
    /// Members that lost their group or their broker without being disturbed, because the machine
    /// was too busy.
    stalls: u64,
}

/// Whether the member reported that it could not commit its last records: it was removed from the
/// group or got no response.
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

/// Adds the lines `partition offset value` of a member to the history.
fn add_lines(journal: &Journal, reader: Reader, lines: &[String]) {
    let mut partitions: BTreeMap<i32, Vec<(i64, RecordId)>> = BTreeMap::new();
    for line in lines {
        let words: Vec<&str> = line.split(' ').collect();
        let [partition, offset, value] = words[..] else { panic!("not a record: {line:?}") };
        let record = (offset.parse().unwrap(), RecordId::of(Some(value.as_bytes())));
        partitions.entry(partition.parse().unwrap()).or_default().push(record);
    }
    for (partition, records) in partitions {
        let partition = TopicPartition { topic: TOPIC, partition };
        let now = journal.now();
        // The lines do not show assignments, so each jump counts as a new assignment.
        for run in records.chunk_by(|one, next| one.0 + 1 == next.0) {
            journal.add(partition, now, Action::Begin { reader, offset: run[0].0 });
            journal.add(partition, now, Action::Poll { reader, records: run.to_vec() });
        }
    }
}

/// The running members, and the history of the ended ones.
struct Group<'a> {
    broker: &'a Broker,
    session_timeout: &'a str,
    random: Rng,
    members: Vec<(Reader, MemberProcess)>,
    journal: Journal,
    /// The number of lines that the ended members have printed.
    ended_lines: usize,
    /// The ended members that were killed or paused. The others have left the group properly.
    disturbed: Vec<Reader>,
    started: usize,
    counts: Counts,
}

impl<'a> Group<'a> {
    fn new(broker: &'a Broker, session_timeout: &'a str) -> Self {
        Self {
            broker,
            session_timeout,
            random: Rng::with_seed(number("SEED").unwrap_or(1)),
            members: Vec::new(),
            journal: Journal::start(&[TOPIC]),
            ended_lines: 0,
            disturbed: Vec::new(),
            started: 0,
            counts: Counts::default(),
        }
    }

    fn start(&mut self) {
        self.started += 1;
        let args = ["--session-timeout", self.session_timeout, "--format", "%p %o %v"];
        let member = MemberProcess::start(self.broker, TOPIC, GROUP, &args);
        member.id();
        self.members.push((self.journal.reader(Some(GROUP)), member));
    }

    /// Adds the output of a member that has ended to the history.
    fn store_output(&mut self, reader: Reader, member: &MemberProcess, was_disturbed: bool) {
        let output = member.output();
        add_lines(&self.journal, reader, &output.out);
        self.ended_lines += output.out.len();
        // If the machine stalls for longer than the session timeout, that has the same effect as a
        // pause.
        let was_put_out = !was_disturbed && failed_to_commit(&output);
        self.counts.stalls += u64::from(was_put_out);
        self.disturbed.extend((was_disturbed || was_put_out).then_some(reader));
    }

    fn lines(&self) -> usize {
        self.ended_lines + self.members.iter().map(|(_, it)| it.output().out.len()).sum::<usize>()
    }

    /// Records may be read twice only if one of their readers was killed or paused. A member that
    /// left properly has committed all that it printed.
    fn forbidden<'o>(&self, overlaps: &'o [Overlap]) -> Option<&'o Overlap> {
        overlaps.iter().find(|it| !it.readers.iter().any(|reader| self.disturbed.contains(reader)))
    }

    /// Kills, pauses or interrupts a random member, and starts a new one.
    fn disturb(&mut self, how: Disturbance) {
        let chosen = self.random.usize(..self.members.len());
        let (reader, mut member) = self.members.swap_remove(chosen);
        match how {
            Disturbance::Kill => {
                member.kill();
                self.counts.kills += 1;
            }
            Disturbance::Pause => {
                let id = member.id();
                member.signal(Signal::STOP);
                let broker = self.broker;
                until_blocking("a paused member is put out of the group", || {
                    !describe(broker, GROUP).to_string().contains(&id)
                });
                member.signal(Signal::CONT);
                // The member still believes that it owns its partitions. Its next commit is
                // rejected, and it reports that.
                member.wait_for("the report of its removal", was_removed);
                member.kill();
                self.counts.pauses += 1;
            }
            Disturbance::Leave => {
                assert_eq!(member.interrupt().code(), Some(0), "{:?}", member.output().err);
                self.counts.leaves += 1;
            }
        }
        self.store_output(reader, &member, how != Disturbance::Leave);
        self.start();
    }

    /// Disturbs members while records are published: first one kill and one pause, then as the seed
    /// determines.
    fn live_through(&mut self, load: &Load, records: u64) {
        self.settle(500);
        let any = [Disturbance::Kill, Disturbance::Kill, Disturbance::Pause, Disturbance::Leave];
        let mut first = [Disturbance::Kill, Disturbance::Pause].into_iter();
        loop {
            let how = match first.next() {
                Some(how) => how,
                None if has_published(load, records) => return,
                None => any[self.random.usize(..any.len())],
            };
            self.disturb(how);
            let more = self.random.usize(100..3_000);
            self.settle(more);
        }
    }

    /// Waits until all records are read and committed, then stops the members.
    fn end(&mut self, records: u64) {
        until_blocking("all is read and committed", || {
            let described = describe(self.broker, GROUP);
            let partitions = described["partitions"].as_array().unwrap().iter();
            let committed: u64 = partitions.filter_map(|it| it["committed"].as_u64()).sum();
            (committed == records).then_some(())
        });
        self.leave();
    }

    /// Interrupts all members, as a user would.
    fn leave(&mut self) {
        for (reader, mut member) in std::mem::take(&mut self.members) {
            assert_eq!(member.interrupt().code(), Some(0), "{:?}", member.output().err);
            self.store_output(reader, &member, false);
        }
    }

    /// Waits until every partition has an owner and this many more records were read.
    fn settle(&mut self, more: usize) {
        let wanted = self.lines() + more;
        until_blocking("every partition has an owner again", || {
            let described = describe(self.broker, GROUP);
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

/// Starts to publish this many records at a steady rate.
async fn start_load(broker: &Broker, journal: &Journal, records: u64) -> Load {
    let client = Client::builder().bootstrap(broker.address.as_str()).build().unwrap();
    let records_max = u32::try_from(records).unwrap();
    let per_tick = (records_max / TICKS_MIN).clamp(1, RECORDS_PER_TICK_MAX);
    let writer = Writer {
        pace: WriterPace::Steady { records: per_tick, interval: TICK },
        records_max,
        ..Writer::new(0, client.producer(), partitions(TOPIC, 0..24))
    };
    Load::start(journal, vec![writer]).await
}

fn has_published(load: &Load, records: u64) -> bool {
    load.progress.check_failure();
    load.acknowledged() == records
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs real processes"]
async fn killed_and_paused_members_miss_nothing() {
    let _turn = Turn::take();
    let records = number("N").unwrap_or(RECORDS);
    let folder = tempfile::tempdir().unwrap();
    let broker = broker(&folder, None);
    let mut group = Group::new(&broker, "2s");
    // Publishing starts when all members have joined, however long that takes.
    for _ in 0..MEMBERS {
        tokio::task::block_in_place(|| group.start());
    }
    let load = start_load(&broker, &group.journal, records).await;
    tokio::task::block_in_place(|| group.live_through(&load, records));
    assert_eq!(load.complete().await.counts.acknowledged, records);
    tokio::task::block_in_place(|| group.end(records));
    let history = group.journal.finish();
    let Coverage { records: read, repeated, overlaps, .. } = coverage(&history, GROUP);
    let longest = overlaps.iter().map(|it| it.offsets.end - it.offsets.start).max().unwrap_or(0);
    let started = group.started;
    let Counts { kills, pauses, leaves, stalls } = &group.counts;
    eprintln!(
        "{read} of {records} records read by {started} processes through {kills} kills, {pauses} pauses beyond the session, \
         {leaves} departures and {stalls} stalls of the machine: {repeated} read twice in {} overlaps, at most {longest} at once",
        overlaps.len()
    );
    assert_none(&check_strictly(&history));
    assert_eq!(group.forbidden(&overlaps), None, "read twice without a kill or a pause");
    assert_eq!(read as u64, records);
    assert!(*kills > 0 && *pauses > 0, "vacuous: {:?}", group.counts);
    let is_vacuous = repeated == 0 && records >= RECORDS;
    assert!(!is_vacuous, "vacuous: no kill between reading and committing");
    // Paused members may read records twice. At most half of the members may have been paused.
    assert!(stalls * 2 <= started as u64, "vacuous: {:?} of {started}", group.counts);
}

#[cfg(feature = "defects")]
#[test]
#[ignore = "slow: runs real processes"]
fn defect_assign_before_release() {
    let _turn = Turn::take();
    let defects = [("assign-before-release,ignore-second-owner", "read twice without a kill")];
    thalweg_harness::assert_caught(&defects, |defect| {
        thalweg_harness::runtime().block_on(join_busy_members(defect));
    });
}

#[cfg(feature = "defects")]
async fn join_busy_members(defect: Option<&str>) {
    let folder = tempfile::tempdir().unwrap();
    let broker = broker(&folder, defect);
    // The defect makes the old owner's commit fail, as a stall of the machine would. No stall ends
    // a session of this length, so a failed commit excuses no overlap here.
    let mut group = Group::new(&broker, "60s");
    // More records than the members can read, so that new members always join busy ones.
    let records = 20 * RECORDS;
    let load = start_load(&broker, &group.journal, records).await;
    tokio::task::block_in_place(|| {
        // Each new member takes over partitions from members that are reading them.
        for _ in 0..MEMBERS {
            group.start();
            let wanted = group.lines() + 2_000;
            until_blocking("some more is read", || {
                (group.lines() >= wanted || has_published(&load, records)).then_some(())
            });
        }
    });
    load.finish().await;
    tokio::task::block_in_place(|| group.leave());
    let overlaps = coverage(&group.journal.finish(), GROUP).overlaps;
    assert_eq!(overlaps.first(), None, "read twice without a kill or a pause: {:?}", group.counts);
}
