//! The ordinary events of a month. To add an event, write its function and its row in [`EVENTS`].
//!
//! An event begins at noon in a healthy cluster under traffic, lets at least one day pass, and
//! leaves the cluster healthy. All that it does is planned work, except between
//! [`Month::begin_fault`] and [`Month::end_fault`].

use fastrand::Rng;
use rustix::process::Signal;
use thalweg_harness::{runtime, until_blocking};

use super::alarms::Alarms;
use super::ballast::idle_topics;
use super::calendar::{DAY, HOUR};
use super::days::Month;
use super::fleet::{DISK_MEBIBYTES, FREE_MEBIBYTES_MIN, Fleet};
use super::flood::{FLOOD, Flood, logged_stops};
use super::retention::RETENTION;
use super::topics::{COMPACTED, PLAIN};
use crate::load::JOBS;
use crate::load::topic::delete_by_kafka;

#[derive(Clone, Copy)]
pub struct MonthEvent {
    pub name: &'static str,
    pub days: u32,
    brokers_min: usize,
    pub happen: fn(&mut Month),
}

const EVENTS: &[MonthEvent] = &[
    MonthEvent { name: "restart", days: 1, brokers_min: 1, happen: rolling_restart },
    MonthEvent { name: "new-disk", days: 1, brokers_min: 3, happen: new_disk },
    MonthEvent { name: "replacement", days: 2, brokers_min: 3, happen: replacement },
    MonthEvent { name: "weekend", days: 2, brokers_min: 1, happen: weekend },
    MonthEvent { name: "shorter-retention", days: 2, brokers_min: 1, happen: shorter_retention },
    MonthEvent { name: "former-topic", days: 1, brokers_min: 1, happen: former_topic },
    MonthEvent { name: "tidying", days: 1, brokers_min: 1, happen: tidying },
    MonthEvent { name: "wrong-deletion", days: 1, brokers_min: 1, happen: wrong_deletion },
    MonthEvent { name: "reboot", days: 1, brokers_min: 1, happen: reboot },
    MonthEvent { name: "crash", days: 1, brokers_min: 1, happen: crash },
    MonthEvent { name: "outage", days: 2, brokers_min: 3, happen: outage },
    MonthEvent { name: "pause", days: 1, brokers_min: 1, happen: pause },
    MonthEvent { name: "clock-step", days: 2, brokers_min: 1, happen: clock_step },
    MonthEvent { name: "wrong-clock", days: 1, brokers_min: 3, happen: wrong_clock },
    MonthEvent { name: "full-disks", days: 1, brokers_min: 1, happen: full_disks },
    MonthEvent { name: "flood", days: 1, brokers_min: 1, happen: flood },
    MonthEvent { name: "added-disk", days: 1, brokers_min: 1, happen: added_disk },
];

const CALM_DAY: MonthEvent =
    MonthEvent { name: "calm", days: 1, brokers_min: 1, happen: Month::pass_day };

const BROKER_DOWN: Alarms = Alarms {
    codes: "broker-down under-replicated voters-missing",
    alerts: "BrokerDown UnderReplicated VoterDown",
};

/// Each chosen event once, and calm days in between, in a random order.
pub fn schedule(
    brokers: usize,
    days: u32,
    names: Option<&str>,
    random: &mut Rng,
) -> Vec<MonthEvent> {
    let named = |name: &str| {
        let event = EVENTS.iter().find(|event| event.name == name);
        *event.unwrap_or_else(|| panic!("{} has no event {name:?}", file!()))
    };
    let mut events: Vec<_> =
        names.map_or_else(|| EVENTS.to_vec(), |names| names.split(',').map(named).collect());
    events.retain(|event| brokers >= event.brokers_min);
    let busy_days: u32 = events.iter().map(|event| event.days).sum();
    events.extend((busy_days..days).map(|_| CALM_DAY));
    random.shuffle(&mut events);
    events
}

fn rolling_restart(month: &mut Month) {
    let mut ids = month.fleet.ids();
    month.random.shuffle(&mut ids);
    for id in ids {
        month.fleet.stop(id);
        month.fleet.start(&[id]);
    }
    month.settle();
    month.pass_day();
}

fn new_disk(month: &mut Month) {
    let id = month.any_broker();
    month.fleet.stop(id);
    for disk in month.fleet.machine(id).disks() {
        std::fs::remove_dir_all(disk.path).unwrap();
    }
    month.fleet.start(&[id]);
    month.settle();
    month.note_copies();
    // Only a leader acts on the ages of its records.
    let elect = format!("cluster elect {PLAIN}:0 --leader {id}");
    until_blocking("the new replica leads", || month.fleet.run(&elect).code == 0);
    month.pass_day();
}

/// A broker is added, and the other broker of its rack is retired on the next day.
fn replacement(month: &mut Month) {
    let old = month.any_broker();
    let rack = month.fleet.machine(old).rack;
    let new = month.fleet.add_machine(rack, &month.calendar);
    month.fleet.start(&[new]);
    month.fleet.run("cluster moves --wait").good();
    month.note_copies();
    month.pass_day();
    month.fleet.retire(old);
    month.note_copies();
    month.pass_day();
}

/// Records and tombstones must also go while nothing is written.
fn weekend(month: &mut Month) {
    month.traffic.stop_producers();
    month.pass_day();
    month.pass_day();
    month.traffic.start_producers();
}

fn shorter_retention(month: &mut Month) {
    month.set_retention(2 * DAY);
    month.pass_day();
    month.pass_day();
    month.set_retention(RETENTION);
    month.settle();
}

/// A new version of the application keeps its group, but reads one topic less.
fn former_topic(month: &mut Month) {
    month.traffic.stop_consumers();
    month.traffic.subscription = &[PLAIN, COMPACTED];
    month.traffic.start_consumers();
    month.jobs_left = Some(month.day());
    month.pass_day();
}

/// A topic and a group are tried out, and deleted.
fn tidying(month: &mut Month) {
    month.run_logged("topic create scratch --partitions 2", "scratch");
    let id = month.any_broker();
    month.fleet.broker(id).run_with(&["produce", "scratch"], b"one\ntwo\n").good();
    month.fleet.run("consume scratch --group trial-run --from beginning").good();
    month.run_logged("topic alter scratch --partitions 6", "scratch");
    month.run_logged("group reset trial-run --to-earliest --execute", "trial-run");
    month.run_logged("group delete trial-run --yes", "trial-run");
    month.run_logged("topic delete-records scratch --before end --yes", "scratch");
    month.run_logged("topic delete scratch --yes", "scratch");
    assert!(month.fleet.run("trash list").good().stdout.contains("scratch"));
    month.pass_day();
    month.await_empty_trash();
}

/// One of Kafka's tools deletes the topics of the group and of the queue, and a broker crashes
/// before they are restored.
fn wrong_deletion(month: &mut Month) {
    let id = month.any_broker();
    // The producers of the month tolerate no error.
    month.traffic.stop_producers();
    month.begin_fault(Alarms::default());
    for topic in [PLAIN, JOBS] {
        runtime().block_on(delete_by_kafka(&month.fleet.broker(id).address, topic));
    }
    month.fleet.kill(id);
    month.fleet.start(&[id]);
    for topic in [PLAIN, JOBS] {
        month.run_logged(&format!("trash restore {topic}"), topic);
    }
    month.end_fault();
    month.traffic.start_producers();
    month.pass_day();
}

/// All machines shut down at once.
fn reboot(month: &mut Month) {
    month.begin_fault(Alarms::default());
    let ids = month.fleet.ids();
    for &id in &ids {
        month.fleet.broker(id).signal(Signal::TERM);
    }
    for &id in &ids {
        month.fleet.await_exit(id);
    }
    month.fleet.start(&ids);
    month.end_fault();
    month.pass_day();
}

/// A broker is killed, and started again at once.
fn crash(month: &mut Month) {
    let id = month.any_broker();
    month.begin_fault(Alarms::default());
    month.fleet.kill(id);
    month.fleet.start(&[id]);
    month.end_fault();
    month.pass_day();
}

/// A broker is killed, and stays down for a day.
fn outage(month: &mut Month) {
    let id = month.any_broker();
    month.begin_fault(BROKER_DOWN);
    month.fleet.kill(id);
    month.pass_day();
    month.fleet.start(&[id]);
    month.end_fault();
    month.note_copies();
    month.pass_day();
}

/// A virtual machine is suspended, until the other brokers or a client have given it up.
fn pause(month: &mut Month) {
    let id = month.any_broker();
    month.begin_fault(BROKER_DOWN);
    month.fleet.broker(id).signal(Signal::STOP);
    if month.fleet.ids().len() > 1 {
        month.settle();
    } else {
        let check = month.fleet.broker(id).run(&["cluster", "check", "--timeout", "2s"]);
        assert_ne!(check.code, 0, "{check:?}");
    }
    month.fleet.broker(id).signal(Signal::CONT);
    month.end_fault();
    month.pass_day();
}

/// A clock steps by two minutes. A single broker adopts the step after 24 hours; in a cluster, the
/// operator corrects the clock.
fn clock_step(month: &mut Month) {
    let id = month.any_broker();
    let seconds = if month.random.bool() { 120 } else { -120 };
    if month.fleet.ids().len() > 1 {
        let alarms = Alarms { codes: "clocks-differ expiry-delayed", alerts: "ClocksDiffer" };
        day_with_shifted_clock(month, id, seconds, alarms);
        month.fleet.machine(id).shim.shift_clock(0);
    } else {
        await_look_at_clock(month, id);
        day_with_shifted_clock(month, id, seconds, Alarms { codes: "expiry-delayed", alerts: "" });
    }
    month.end_fault();
    month.pass_day();
}

/// A quiet weekend can pass between two looks of a broker at its clock. A clock may drift by two
/// minutes in that time, so a step right after the weekend would count as drift.
fn await_look_at_clock(month: &mut Month, id: usize) {
    let an_hour_ago = month.calendar.timestamp().plus(-3_600_000);
    let machine = month.fleet.machine(id);
    until_blocking("the broker has seen the skipped time", || {
        machine.stored_time().is_some_and(|stored| stored >= an_hour_ago)
    });
}

/// A clock is a month ahead for a day.
fn wrong_clock(month: &mut Month) {
    let id = month.any_broker();
    let alarms =
        Alarms { codes: "clocks-differ expiry-paused", alerts: "ClocksDiffer ExpiryPaused" };
    // The round that lowers the stamps may follow the first skip after the correction.
    let now = month.calendar.now();
    month.retention.wrong_clock = now..now + DAY + 9 * HOUR;
    month.retention.compaction_held_up += DAY;
    day_with_shifted_clock(month, id, 30 * 24 * 3_600, alarms);
    month.fleet.machine(id).shim.shift_clock(0);
    month.end_fault();
}

fn day_with_shifted_clock(month: &mut Month, id: usize, seconds: i64, alarms: Alarms) {
    month.begin_fault(alarms);
    month.fleet.machine(id).shim.shift_clock(seconds);
    month.settle();
    month.pass_day();
}

/// All disks are full for a day. Consumers start meanwhile, and must finish their backlog.
fn full_disks(month: &mut Month) {
    month.traffic.stop_consumers();
    month.traffic.await_records();
    month.traffic.stop_producers();
    month.begin_fault(Alarms {
        codes: "broker-sick balancer-blocked? compaction-fails?",
        alerts: "DiskReadOnly NotReady BalancerBlocked? CompactionFailing?",
    });
    month.retention.compaction_held_up += DAY;
    month.fleet.machines().for_each(|(_, machine)| machine.set_disk_size(FREE_MEBIBYTES_MIN - 1));
    month.settle();
    month.traffic.start_consumers();
    month.pass_day();
    month.fleet.machines().for_each(|(_, machine)| machine.set_disk_size(DISK_MEBIBYTES));
    month.end_fault();
    month.traffic.start_producers();
}

/// A topic floods the disks until it is stopped, and resumes with a lower retention.
fn flood(month: &mut Month) {
    begin_flood(month);
    month.fleet.run(&format!("topic alter {FLOOD} --config retention.bytes=1MiB --yes")).good();
    end_flood(month);
}

/// The same, but each broker gets another disk, and the operator does nothing else.
fn added_disk(month: &mut Month) {
    begin_flood(month);
    // The cluster cannot spare another broker while one has a full disk.
    let mut ids = month.fleet.ids();
    ids.sort_by_cached_key(|id| month.fleet.machine(*id).disks().map(|it| it.used_percent()).max());
    for id in ids.into_iter().rev() {
        month.fleet.stop(id);
        month.fleet.machine(id).disk_count += 1;
        month.fleet.start(&[id]);
    }
    end_flood(month);
}

/// A disk that the cluster can spare may fill up, so the problems of a flood vary.
fn begin_flood(month: &mut Month) {
    let earlier_stops = logged_stops(&month.fleet).len();
    month.begin_fault(Alarms::default());
    Flood::until_stopped(&month.fleet);
    month.await_none("the stop", |fleet| {
        let is_logged = logged_stops(fleet).len() > earlier_stops;
        let unlogged = (!is_logged).then(|| "no broker has logged the stop".to_owned());
        unlogged.into_iter().chain(unnamed_flood(fleet)).collect()
    });
    let idle = idle_topics(month.day());
    month.await_none("the protected topics", |fleet| {
        let check = fleet.run("cluster check --output json").json();
        let problems = check["problems"].as_array().unwrap().iter();
        let stops = problems.filter(|it| it["code"] == "topic-stopped").map(ToString::to_string);
        stops.filter(|stop| idle.iter().any(|topic| stop.contains(topic))).collect()
    });
    month.traffic.await_records();
}

/// Describes the list of disks unless the flood is the first topic of the fullest disk.
fn unnamed_flood(fleet: &Fleet) -> Option<String> {
    let listed = fleet.run("cluster disks --sort growth --output json").good().json();
    let fullest = &listed["disks"][0];
    (fullest["parts"][0]["topic"] != FLOOD).then(|| format!("the flood is not named: {fullest}"))
}

fn end_flood(month: &mut Month) {
    Flood::await_resumption(&month.fleet);
    month.fleet.run(&format!("topic delete {FLOOD} --purge --yes")).good();
    month.fleet.run("cluster moves --wait").good();
    month.end_fault();
    month.note_copies();
    month.pass_day();
}
