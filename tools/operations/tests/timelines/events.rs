//! The events of a timeline, and the recordings that `tools/support/interop/diagnoses.sh` makes.
//!
//! A line of a recording has the milliseconds since its start, a word, and values. The group reads
//! one topic.
//!
//! | line | meaning |
//! |---|---|
//! | `traffic SHAPE` | the writes from now on: `none` or `steady` |
//! | `end PARTITION OFFSET` | the new end of a log |
//! | `commit PARTITION OFFSET` | a commit, also of an unchanged offset |
//! | `group STATE KIND PROTOCOL_TYPE ASSIGNOR` | a dash stands for an empty text |
//! | `members NUMBER=PARTITION,… …` | all members, with their partitions |
//! | `delivery PARTITION` | a worker has begun a job |
//! | `jobs PARTITION READY LOCKED DELAYED WAITING FINISHED` | the counts of a queue |
//! | `stop` | the end |

use std::fs;
use std::path::Path;

pub(crate) const PARTITIONS: usize = 3;

#[derive(Clone, Debug)]
pub(crate) enum TimelineEvent {
    Traffic {
        is_steady: bool,
    },
    End {
        partition: usize,
        offset: i64,
    },
    Commit {
        partition: usize,
        offset: i64,
    },
    Group {
        is_stable: bool,
        kind: String,
        protocol_type: String,
    },
    Members(Vec<(u64, Vec<usize>)>),
    Delivery,
    Jobs {
        partition: usize,
        ready: u64,
        locked: u64,
        finished: i64,
    },
    /// The members send no more heartbeats.
    Silence,
    /// The members subscribe to a topic that does not exist.
    Misspelling,
    /// The records have timestamps from years ago.
    OldTimestamps,
    /// The commits are native and come from no member, like the resets of an operator.
    NativeCommits,
    NewCoordinator,
    Stop,
}

/// Events with their times in milliseconds, oldest first.
pub(crate) type Events = Vec<(i64, TimelineEvent)>;

pub(crate) fn read(file: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).unwrap()
}

pub(crate) fn recording(program: &str) -> Events {
    read(&format!("tests/timelines/recordings/{program}.txt")).lines().map(parse).collect()
}

fn parse(line: &str) -> (i64, TimelineEvent) {
    let words: Vec<&str> = line.split_whitespace().collect();
    let number = |index: usize| words[index].parse::<i64>().unwrap();
    let partition = || words[2].parse().unwrap();
    let event = match words[1] {
        "traffic" => TimelineEvent::Traffic { is_steady: words[2] == "steady" },
        "end" => TimelineEvent::End { partition: partition(), offset: number(3) },
        "commit" => TimelineEvent::Commit { partition: partition(), offset: number(3) },
        "group" => TimelineEvent::Group {
            is_stable: words[2] == "stable",
            kind: words[3].to_owned(),
            protocol_type: words[4].replace('-', ""),
        },
        "members" => TimelineEvent::Members(words[2..].iter().copied().map(member).collect()),
        "delivery" => TimelineEvent::Delivery,
        "jobs" => TimelineEvent::Jobs {
            partition: partition(),
            ready: number(3).unsigned_abs(),
            locked: number(4).unsigned_abs(),
            finished: number(7),
        },
        "stop" => TimelineEvent::Stop,
        other => panic!("unknown event {other}"),
    };
    (number(0), event)
}

fn member(word: &str) -> (u64, Vec<usize>) {
    let (number, owned) = word.split_once('=').unwrap();
    (number.parse().unwrap(), owned.split_terminator(',').map(|it| it.parse().unwrap()).collect())
}
