//! Topics of very different sizes, which are written once and kept for ever. They make the disks
//! uneven, must survive each move, and are soon too idle to be the reason for a stop.

use super::fleet::Fleet;

/// Name, partitions, and records of 16 KiB.
const TOPICS: [(&str, u32, usize); 6] = [
    ("photos", 1, 320),
    ("scans", 2, 128),
    ("notes", 1, 8),
    ("drafts", 5, 0),
    // A message names the first few topics by their names, so these would be among them.
    ("abandoned", 2, 0),
    ("ancient", 2, 2),
];

/// The topics that have not been written in the week before this day.
pub fn idle_topics(day: u32) -> Vec<&'static str> {
    let idle = TOPICS.into_iter().filter(|(_, _, records)| *records == 0 || day > 7);
    idle.map(|(topic, ..)| topic).collect()
}

fn lines(topic: &str, records: usize) -> Vec<String> {
    (0..records).map(|number| format!("{topic} {number:03} {}", "-".repeat(16 << 10))).collect()
}

pub fn create(fleet: &mut Fleet) {
    for (topic, partitions, records) in TOPICS {
        let create = format!("topic create {topic} --partitions {partitions}");
        fleet.run(&format!("{create} --config retention.ms=-1")).good();
        let produce = ["produce", topic, "--compression", "none"];
        fleet.broker(1).run_with(&produce, lines(topic, records).join("\n").as_bytes()).good();
    }
}

/// Names each topic that does not have exactly its records.
pub fn differences(fleet: &Fleet) -> Vec<String> {
    let differ = |(topic, _, records): (&str, u32, usize)| {
        let read = fleet.run(&format!("consume {topic}")).stdout;
        let mut read: Vec<_> = read.lines().collect();
        read.sort_unstable();
        (read != lines(topic, records))
            .then(|| format!("{topic} has {} records, and not its {records} own", read.len()))
    };
    TOPICS.into_iter().filter_map(differ).collect()
}
