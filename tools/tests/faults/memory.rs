//! Runs the broker in a control group with less memory than the page cache would use. The broker
//! must keep working and must not be killed.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use thalweg_harness::{Broker, Turn, runtime, say};

use super::clients::{client, create};
use crate::load::topic::Topic;

const TOPIC: &str = "tight";

const VALUE_BYTES: usize = 3_900;

/// Less than the test writes.
const BYTES: u64 = 96 * 1024 * 1024;

/// A control group with a memory limit, which is removed on drop.
struct Group {
    path: PathBuf,
    limit_hits: &'static str,
}

impl Group {
    fn make() -> io::Result<Self> {
        let name = format!("thalweg-test-{}", std::process::id());
        let (root, limit, limit_hits) = if Path::new("/sys/fs/cgroup/cgroup.controllers").exists() {
            ("/sys/fs/cgroup", "memory.max", "memory.events")
        } else {
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.failcnt")
        };
        let group = Self { path: Path::new(root).join(name), limit_hits };
        fs::create_dir(&group.path)?;
        fs::write(group.path.join(limit), BYTES.to_string())?;
        Ok(group)
    }

    fn admit(&self, pid: u32) -> io::Result<()> {
        fs::write(self.path.join("cgroup.procs"), pid.to_string())
    }

    /// How often the limit was reached.
    fn hits(&self) -> u64 {
        let text = fs::read_to_string(self.path.join(self.limit_hits)).unwrap();
        let line = text.lines().find_map(|line| line.strip_prefix("max ")).unwrap_or(&text);
        line.trim().parse().unwrap()
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        drop(fs::remove_dir(&self.path));
    }
}

#[test]
#[ignore = "needs root"]
fn broker_works_with_little_memory() {
    let _turn = Turn::take();
    let group = Group::make().expect("root can create a control group");
    let temp = tempfile::tempdir().unwrap();
    let data = temp.path().join("data");
    let mut broker = Broker::start(&data);
    group.admit(broker.pid()).unwrap();
    let runtime = runtime();
    let mut topic = Topic::new(TOPIC);
    let client = client(&broker);
    runtime.block_on(create(&client, TOPIC, 1, &[]));
    for _ in 0..4 {
        runtime.block_on(topic.publish_many(&client, 0, 9_000, VALUE_BYTES));
    }
    let stored = runtime.block_on(topic.check(&client));
    assert!(broker.is_up(), "it was killed");
    assert!(group.hits() > 0, "vacuous: the limit was never met");
    say(&format!(
        "FAULTS memory: {} MiB allowed, {} MiB written and read, the limit was met {} times",
        BYTES >> 20,
        (stored * VALUE_BYTES) >> 20,
        group.hits()
    ));
    assert_eq!(broker.stop(), 0);
}
