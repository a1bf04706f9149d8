//! Derives timelines from a recording: a reader with the recorded habits meets other traffic, or
//! behaves in another way. `table.txt` describes each kind of traffic and each behaviour.

use crate::events::{Events, PARTITIONS, TimelineEvent};

const MINUTE_S: i64 = 60;

/// The day of a schedule. It is shortened, but longer than any time in the rules.
const DAY_S: i64 = 120 * MINUTE_S;

/// The records that each partition has at the start, as in the recordings.
const OLD_RECORDS: i64 = 100;

const SESSION_S: i64 = 45;

/// The most records that a consumer takes from one partition before it turns to the next.
const FETCH_MAX: i64 = 50_000;

/// The way in which a recorded program joins and commits.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the habits are independent")]
struct Habits {
    /// The last description of its group.
    group: TimelineEvent,
    is_queue: bool,
    has_members: bool,
    interval_s: i64,
    /// Whether it commits offsets that have not changed.
    repeats: bool,
    /// Whether it has offsets before the first new record.
    commits_start: bool,
}

impl Habits {
    fn of(recording: &Events) -> Self {
        let times = |is_wanted: fn(&TimelineEvent) -> bool| -> Vec<i64> {
            recording.iter().filter(|(_, event)| is_wanted(event)).map(|(ms, _)| *ms).collect()
        };
        let commits = times(|it| matches!(it, TimelineEvent::Commit { .. }));
        let gaps = commits.windows(2).map(|pair| (pair[1] - pair[0] + 500) / 1_000);
        let mut gaps: Vec<i64> = gaps.filter(|gap| *gap > 0).collect();
        gaps.sort_unstable();
        let interval_s = gaps.get(gaps.len() / 2).copied().unwrap_or(1);
        let traffic_began = times(|it| matches!(it, TimelineEvent::Traffic { is_steady: true }))[0];
        let last_write = *times(|it| matches!(it, TimelineEvent::End { .. })).last().unwrap();
        let group =
            recording.iter().rfind(|(_, it)| matches!(it, TimelineEvent::Group { .. })).unwrap();
        Self {
            group: group.1.clone(),
            is_queue: !times(|it| matches!(it, TimelineEvent::Jobs { .. })).is_empty(),
            has_members: !times(|it| matches!(it, TimelineEvent::Members(all) if !all.is_empty()))
                .is_empty(),
            interval_s,
            repeats: commits.iter().any(|ms| *ms > last_write + (interval_s + 10) * 1_000),
            commits_start: commits.iter().any(|ms| *ms < traffic_began),
        }
    }
}

/// The time at which a behaviour sets in, or by which a coordinator can know it.
pub(crate) fn onset_s(behaviour: &str) -> i64 {
    match behaviour {
        "healthy" | "exports" | "never-commits" | "misspelt" | "crashes-at-once" => 0,
        "scheduled" | "schedule-ends" => 2 * DAY_S + MINUTE_S,
        "commits-rarely" => 32 * MINUTE_S,
        _ => 10 * MINUTE_S,
    }
}

/// The records that a partition gets in one second.
fn writes(traffic: &str, second: i64, partition: i64) -> i64 {
    let is_turn = |period: i64| second % period == 0 && second / period % 3 == partition;
    match traffic {
        "steady" | "old-timestamps" => is_turn(1).into(),
        "sparse" => is_turn(97).into(),
        "one-partition" => (partition == 0).into(),
        "bursty" if second % (7 * MINUTE_S) == 100 => 2_000,
        "nightly" if (300..310).contains(&(second % DAY_S)) => 13_000,
        "none" | "bursty" | "nightly" => 0,
        other => panic!("unknown traffic {other}"),
    }
}

/// The state of a program in one second.
#[derive(Clone, Copy, Debug)]
struct Conduct {
    /// The number of its process; `None` while none runs.
    process: Option<i64>,
    /// Whether the process is dead, and its session has not expired yet.
    is_dead: bool,
    /// The records that it can process.
    speed: i64,
    /// Whether it fails on the next record of the first partition.
    is_poisoned: bool,
    commits: bool,
}

fn conduct(behaviour: &str, second: i64) -> Conduct {
    let healthy =
        Conduct { process: Some(0), is_dead: false, speed: 200, is_poisoned: false, commits: true };
    let run = |period: i64, length: i64| (second % period < length).then_some(second / period);
    let since = second - onset_s(behaviour);
    match behaviour {
        "schedule-ends" if since >= 10 * MINUTE_S => Conduct { process: None, ..healthy },
        "scheduled" | "schedule-ends" => Conduct { process: run(DAY_S, 5 * MINUTE_S), ..healthy },
        _ if since < 0 => healthy,
        "healthy" | "exports" | "commits-rarely" | "new-coordinator" => healthy,
        "deployments" => Conduct { process: run(4 * MINUTE_S, 4 * MINUTE_S), ..healthy },
        "never-commits" | "misspelt" => Conduct { commits: false, ..healthy },
        "killed" | "replaced" if since < SESSION_S => Conduct { is_dead: true, ..healthy },
        "replaced" => Conduct { process: Some(1), ..healthy },
        "killed" | "stopped" | "export-dies" => Conduct { process: None, ..healthy },
        "outage" => Conduct { process: (since >= 4 * MINUTE_S).then_some(1), ..healthy },
        "poisoned" => Conduct { is_poisoned: true, ..healthy },
        "hangs" => Conduct { speed: 0, ..healthy },
        "crashes" => Conduct { process: run(MINUTE_S, 20), is_poisoned: true, ..healthy },
        "crashes-at-once" => Conduct { process: run(MINUTE_S, 20), commits: false, ..healthy },
        "slow" => Conduct { speed: (second % 5 < 3).into(), ..healthy },
        other => panic!("unknown behaviour {other}"),
    }
}

/// A program with its topic.
struct Reader {
    habits: Habits,
    ends: [i64; PARTITIONS],
    positions: [i64; PARTITIONS],
    committed: [Option<i64>; PARTITIONS],
    /// The partition that it is reading, and the end of the fetched records.
    fetched: (usize, i64),
}

impl Reader {
    fn read(&mut self, conduct: Conduct) {
        let mut left = conduct.speed;
        for _ in 0..=PARTITIONS {
            let (partition, end) = self.fetched;
            let is_blocked = conduct.is_poisoned && partition == 0;
            let count = if is_blocked { 0 } else { left.min(end - self.positions[partition]) };
            self.positions[partition] += count;
            left -= count;
            if left == 0 {
                return;
            }
            let next = (partition + 1) % PARTITIONS;
            self.fetched = (next, self.ends[next].min(self.positions[next] + FETCH_MAX));
        }
    }

    fn commit(&mut self, emit: &mut impl FnMut(TimelineEvent)) {
        for (partition, offset) in self.positions.into_iter().enumerate() {
            let is_due = match self.committed[partition] {
                Some(committed) => committed != offset || self.habits.repeats,
                None => offset > OLD_RECORDS || self.habits.commits_start,
            };
            if is_due {
                self.committed[partition] = Some(offset);
                emit(TimelineEvent::Commit { partition, offset });
            }
        }
    }

    /// Emits the changes since the logs had the `last` ends and positions.
    fn report(
        &self,
        (ends, positions): ([i64; PARTITIONS], [i64; PARTITIONS]),
        is_first: bool,
        emit: &mut impl FnMut(TimelineEvent),
    ) {
        for partition in 0..PARTITIONS {
            let offset = self.ends[partition];
            let finished = self.positions[partition];
            let has_grown = offset != ends[partition];
            let has_worked = finished != positions[partition];
            if has_grown {
                emit(TimelineEvent::End { partition, offset });
            }
            if self.habits.is_queue && has_worked {
                emit(TimelineEvent::Delivery);
            }
            if self.habits.is_queue && (has_grown || has_worked || is_first) {
                let ready = (offset - finished).unsigned_abs();
                emit(TimelineEvent::Jobs { partition, ready, locked: 0, finished });
            }
        }
    }

    fn members(&self, process: Option<i64>, is_misspelt: bool) -> TimelineEvent {
        let owns = !self.habits.is_queue && !is_misspelt;
        let member =
            |number: i64| (number.unsigned_abs(), (0..PARTITIONS).filter(|_| owns).collect());
        TimelineEvent::Members(
            process.filter(|_| self.habits.has_members).map(member).into_iter().collect(),
        )
    }
}

pub(crate) fn timeline(recording: &Events, traffic: &str, behaviour: &str) -> Events {
    let mut habits = Habits::of(recording);
    if behaviour == "commits-rarely" {
        habits.interval_s = 15 * MINUTE_S;
    }
    let start = [OLD_RECORDS; PARTITIONS];
    let committed = [None; PARTITIONS];
    let mut reader =
        Reader { habits, ends: start, positions: start, committed, fetched: (0, OLD_RECORDS) };
    let mut events = vec![(0, reader.habits.group.clone())];
    events.extend(
        (0..PARTITIONS).map(|partition| (0, TimelineEvent::End { partition, offset: OLD_RECORDS })),
    );
    events.extend((traffic == "old-timestamps").then_some((0, TimelineEvent::OldTimestamps)));
    events.extend((behaviour == "misspelt").then_some((0, TimelineEvent::Misspelling)));
    let is_export = ["exports", "export-dies"].contains(&behaviour);
    events.extend(is_export.then_some((0, TimelineEvent::NativeCommits)));
    let length_s = match behaviour {
        "schedule-ends" => 3 * DAY_S,
        "scheduled" => DAY_S + 10 * MINUTE_S,
        _ if traffic == "nightly" => DAY_S + 45 * MINUTE_S,
        _ => 35 * MINUTE_S,
    };
    let end_s = onset_s(behaviour) + length_s;
    let mut before: Option<Conduct> = None;
    let mut started_s = 0;
    for second in 0..end_s {
        let mut emit = |event| events.push((second * 1_000, event));
        let now = conduct(behaviour, second);
        if before.is_none_or(|before| before.process != now.process) {
            started_s = second;
            emit(reader.members(now.process, behaviour == "misspelt"));
        }
        if now.is_dead && before.is_some_and(|before| !before.is_dead) {
            emit(TimelineEvent::Silence);
        }
        if behaviour == "new-coordinator" && second == onset_s(behaviour) {
            emit(TimelineEvent::NewCoordinator);
        }
        before = Some(now);
        let last = (reader.ends, reader.positions);
        for (number, partition) in (0..).zip(0..PARTITIONS) {
            reader.ends[partition] += writes(traffic, second, number);
        }
        let is_alive = now.process.is_some() && !now.is_dead;
        if is_alive {
            reader.read(now);
        }
        reader.report(last, second == 0, &mut emit);
        let is_tick = (second - started_s + 1) % reader.habits.interval_s == 0;
        if is_alive && now.commits && is_tick && !reader.habits.is_queue {
            reader.commit(&mut emit);
        }
    }
    events.push((end_s * 1_000, TimelineEvent::Stop));
    events
}
