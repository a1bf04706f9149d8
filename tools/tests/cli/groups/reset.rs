//! `thalweg group reset` sets offsets, also by the timestamps of records. Without `--execute` it
//! changes nothing. If a reset is refused, the message names the members that prevent it.

use thalweg_harness::Broker;
use thalweg_harness::ask::describe;
use thalweg_harness::member::MemberProcess;

use super::{EVENTS, broker, broker_with_earthquakes, committed};
use crate::cli::transcripts::play;

/// Noon of a day in the middle of the earthquakes.
const MOMENT: &str = "2018-02-04T12:00:00Z";
const MOMENT_MS: i64 = 1_517_745_600_000;

fn read_all(broker: &Broker, group: &str) -> Vec<[i64; 3]> {
    let read = broker.run(&["consume", "earthquakes", "--group", group, "--format", "%p %o %T"]);
    let numbers = |line: &str| -> [i64; 3] {
        let words: Vec<i64> = line.split(' ').map(|word| word.parse().unwrap()).collect();
        words.try_into().unwrap()
    };
    read.good().stdout.lines().map(numbers).collect()
}

fn reset(broker: &Broker, args: &[&str]) -> serde_json::Value {
    broker.run(&[&["group", "reset", "g", "--output", "json"][..], args].concat()).good().json()
}

#[test]
fn reset_to_a_time_rereads_later_records() {
    let (_folder, broker) = broker_with_earthquakes();
    let all = read_all(&broker, "g");
    assert_eq!(all.len(), EVENTS);
    let before = committed(&broker, "g");

    // The plan must match a count of the records, and must not change anything.
    let planned = reset(&broker, &["--to-time", MOMENT]);
    assert_eq!((&planned["executed"], committed(&broker, "g")), (&false.into(), before.clone()));
    for one in planned["partitions"].as_array().unwrap() {
        let partition = one["partition"].as_i64().unwrap();
        let since = |line: &&[i64; 3]| line[0] == partition && line[2] >= MOMENT_MS;
        let first = all.iter().filter(since).map(|line| line[1]).min();
        assert_eq!(one["after"].as_i64(), first.or(one["high_watermark"].as_i64()), "{one}");
        assert_eq!(one["before"].as_i64(), before[usize::try_from(partition).unwrap()]);
    }
    let told = broker.run(&["group", "reset", "g", "--to-time", MOMENT]).good();
    assert!(told.stderr.contains("nothing was changed: add --execute"), "{told:?}");

    let done = reset(&broker, &["--to-time", MOMENT, "--execute"]);
    assert_eq!((&done["executed"], &done["partitions"]), (&true.into(), &planned["partitions"]));
    let mut again = read_all(&broker, "g");
    let mut expected: Vec<[i64; 3]> = all.into_iter().filter(|line| line[2] >= MOMENT_MS).collect();
    again.sort_unstable();
    expected.sort_unstable();
    assert!(expected.len() > 100 && expected.len() < EVENTS);
    assert_eq!(again, expected, "exactly what happened since then");
}

#[test]
fn offsets_are_reset_in_every_way() {
    let (folder, broker) = broker_with_earthquakes();
    read_all(&broker, "g");
    let ends = committed(&broker, "g");
    let file = folder.path().join("before.csv");
    let file = file.to_str().unwrap();

    reset(&broker, &["--to-earliest", "--export", file, "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(0); 3]);
    let text = std::fs::read_to_string(file).unwrap();
    assert!(text.starts_with("topic,partition,offset\nearthquakes,0,"), "{text}");
    reset(&broker, &["--from-file", file, "--topic", "earthquakes:1", "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(0), ends[1], Some(0)]);
    // The word of other commands.
    reset(&broker, &["--from-file", file, "--yes"]);
    assert_eq!(committed(&broker, "g"), ends);

    reset(&broker, &["--shift-by", "-5", "--topic", "earthquakes:0,2", "--execute"]);
    let back = |end: Option<i64>| end.map(|end| end - 5);
    assert_eq!(committed(&broker, "g"), [back(ends[0]), ends[1], back(ends[2])]);
    reset(&broker, &["--to-offset", "3", "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(3); 3]);
    reset(&broker, &["--to-latest", "--execute"]);
    assert_eq!(committed(&broker, "g"), ends);
    // All earthquakes happened in 2018.
    reset(&broker, &["--by-duration", "365000d", "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(0); 3]);
    let beyond = reset(&broker, &["--to-offset", "99999"]);
    let one = &beyond["partitions"][0];
    assert_eq!(
        (one["after"].as_i64(), &one["note"]),
        (ends[0], &"99999 is beyond the log end".into())
    );

    let described = ["group", "describe", "g", "--export", "-"];
    let printed = broker.run(&described).good().stdout;
    assert_eq!(printed.lines().count(), 4, "{printed}");
    // A reset may also create a group, by committing its first offsets.
    let fresh =
        ["group", "reset", "new", "--topic", "earthquakes", "--to-offset", "7", "--execute"];
    broker.run(&fresh).good();
    assert_eq!(committed(&broker, "new"), [Some(7); 3]);
}

/// Regression: a repeated reset overwrote the file that undoes the first reset.
#[test]
fn repeated_reset_keeps_the_earlier_export() {
    let (folder, broker) = broker();
    broker.run(&["topic", "create", "jobs", "--partitions", "1"]).good();
    broker.run_with(&["produce", "jobs"], b"1\n2\n").good();
    broker.run(&["consume", "jobs", "--group", "g"]).good();
    let file = folder.path().join("before.csv").display().to_string();
    let reset_to = |offset: &str| {
        let options = ["--to-offset", offset, "--export", file.as_str(), "--execute"];
        broker.run(&[&["group", "reset", "g"][..], &options[..]].concat()).good().stderr
    };
    std::fs::write(&file, "").unwrap();
    assert!(!reset_to("1").contains("kept the earlier"), "the file was empty");
    assert!(reset_to("0").contains("before.csv.~1~"));
    assert!(reset_to("0").contains("before.csv.~2~"));
    assert!(!reset_to("0").contains("kept the earlier"), "the content is the same");
    for (suffix, offset) in [(".~1~", 2), (".~2~", 1), ("", 0)] {
        let text = std::fs::read_to_string(format!("{file}{suffix}")).unwrap();
        assert_eq!(text, format!("topic,partition,offset\njobs,0,{offset}\n"));
    }
}

#[test]
fn reset_with_active_members_is_refused() {
    let (_folder, broker) = broker_with_earthquakes();
    let mut member = MemberProcess::start(&broker, "earthquakes", "g", &[]);
    member.wait_for("all events", |said| said.out.len() == EVENTS);
    let id = member.id();
    let before = describe(&broker, "g")["partitions"].clone();
    let who = [&id[..8], "thalweg-cli"];
    let reset = ["group", "reset", "g", "--topic", "earthquakes", "--to-earliest"];
    let told = broker.run(&reset).good();
    assert!(told.stderr.contains("but not while the group has members"), "{told:?}");
    broker.run(&[&reset[..], &["--execute"]].concat()).failed(1, &who);
    let after = describe(&broker, "g")["partitions"].clone();
    for (one, other) in before.as_array().unwrap().iter().zip(after.as_array().unwrap()) {
        assert!(other["committed"].as_i64() >= one["committed"].as_i64(), "{one} {other}");
    }
    broker.run(&["group", "delete", "g"]).failed(1, &["has active members"]);
    broker.run(&["group", "delete", "g", "--yes"]).failed(1, &["has active members"]);
    let offsets = ["group", "delete-offsets", "g", "--topic", "earthquakes:0", "--yes"];
    broker.run(&offsets).failed(1, &["subscribed to topic earthquakes;"]);
    let listed = broker.run(&["group", "list", "--output", "json"]).good().json();
    assert_eq!((&listed[0]["group"], &listed[0]["members"]), (&"g".into(), &1.into()));

    assert_eq!(member.interrupt().code(), Some(0));
    assert_eq!(broker.run(&offsets).good().stdout, "deleted 1 offset of group g\n");
    let committed = committed(&broker, "g");
    assert_eq!((committed[0], committed[1].is_some()), (None, true), "the first one is forgotten");
    broker.run(&["group", "delete", "g"]).failed(2, &["--yes", "group g with its"]);
    broker.run(&["group", "delete", "g", "--yes"]).good();
    broker.run(&["group", "describe", "g"]).failed(1, &["there is no group"]);
    assert!(broker.run(&["group", "list"]).good().stderr.contains("there are no groups yet"));
}

#[test]
fn invalid_resets_are_explained() {
    let (_folder, broker) = broker();
    play(&broker, "group-refusals");
}

/// Regression: the offsets of a deleted topic, which are kept for a while, were exported without
/// its name and made every reset fail.
#[test]
fn offsets_of_deleted_topic_are_left_out() {
    let (folder, broker) = broker();
    for topic in ["new", "old"] {
        broker.run(&["topic", "create", topic]).good();
        broker.run_with(&["produce", topic], b"1\n2\n").good();
        broker.run(&["consume", topic, "--group", "g"]).good();
    }
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let both = path("both.csv");
    let one = path("one.csv");
    broker.run(&["group", "describe", "g", "--export", &both]).good();
    broker.run(&["topic", "delete", "old", "--yes"]).good();
    reset(&broker, &["--to-earliest", "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(0)]);
    broker.run(&["group", "describe", "g", "--export", &one]).good();
    assert_eq!(std::fs::read_to_string(&one).unwrap(), "topic,partition,offset\nnew,0,0\n");
    let told = broker.run(&["group", "reset", "g", "--from-file", &both, "--execute"]).good();
    assert!(told.stderr.contains("topic old does not exist"), "{told:?}");
    assert_eq!(committed(&broker, "g"), [Some(2)]);
}

/// Regression: partitions that were added while a group was down were missing, so their lag was
/// shown as 0.
#[test]
fn added_partitions_are_read_and_reset() {
    let (_folder, broker) = broker();
    broker.run(&["topic", "create", "jobs"]).good();
    broker.run_with(&["produce", "jobs"], b"1\n2\n").good();
    broker.run(&["consume", "jobs", "--group", "g"]).good();
    broker.run(&["topic", "alter", "jobs", "--partitions", "2"]).good();
    broker.run_with(&["produce", "jobs", "--partition", "1"], b"3\n4\n5\n").good();
    assert_eq!(describe(&broker, "g")["lag_records"], 3);
    reset(&broker, &["--to-latest", "--execute"]);
    assert_eq!(committed(&broker, "g"), [Some(2), Some(3)]);
    assert_eq!(describe(&broker, "g")["lag_records"], 0);
}

#[test]
fn invalid_timestamp_names_its_line() {
    let (_folder, broker) = broker();
    play(&broker, "invalid-timestamps");
}

#[test]
fn deleted_topic_is_left_out() {
    let (folder, broker) = broker_with_earthquakes();
    read_all(&broker, "g");
    broker.run(&["topic", "create", "old"]).good();
    broker.run_with(&["produce", "old"], b"one\n").good();
    broker.run(&["consume", "old", "--group", "g"]).good();
    broker.run(&["topic", "delete", "old", "--yes"]).good();
    assert_eq!(reset(&broker, &["--to-earliest"])["partitions"].as_array().unwrap().len(), 3);
    let file = folder.path().join("offsets.csv").display().to_string();
    broker.run(&["group", "describe", "g", "--export", &file]).good();
    assert_eq!(reset(&broker, &["--from-file", &file])["partitions"].as_array().unwrap().len(), 3);
}
