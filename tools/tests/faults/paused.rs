//! Stops the broker with SIGSTOP under load and continues it with SIGCONT. No record may be lost.

use std::time::Duration;

use rustix::process::Signal;
use thalweg_harness::{Broker, number, runtime, say};

use super::clients::{client, create};
use crate::load::topic::Topic;

const TOPIC: &str = "paused";

/// How long the process stays stopped.
const PAUSE: Duration = Duration::from_millis(700);

/// The state of a process from `/proc`: `T` if it is stopped.
fn state(pid: u32) -> char {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let (_, rest) = stat.rsplit_once(") ").unwrap();
    rest.chars().next().unwrap()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn paused_broker_loses_nothing() {
    let temp = tempfile::tempdir().unwrap();
    let mut broker = Broker::start(&temp.path().join("data"));
    let runtime = runtime();
    let client = client(&broker);
    runtime.block_on(create(&client, TOPIC, 1, &[]));
    let pauses = 3 * number("N").unwrap_or(1);
    let mut topic = Topic::new(TOPIC);
    let load = runtime.block_on(topic.start_load(client.producer().linger(Duration::ZERO)));
    let mut seen = 0;
    for _ in 0..pauses {
        let before = broker.records(TOPIC);
        let wanted = f64::from(i32::try_from(before).unwrap() + 5);
        broker.metrics_until("records go in", |now| {
            now.sum("thalweg_produced_records_total", TOPIC) >= wanted
        });
        broker.signal(Signal::STOP);
        std::thread::sleep(PAUSE);
        seen += u64::from(state(broker.pid()) == 'T');
        broker.signal(Signal::CONT);
        assert!(broker.records(TOPIC) >= before);
    }
    runtime.block_on(load.finish());
    let stored = runtime.block_on(topic.check(&client));
    assert_eq!(seen, pauses, "vacuous: the process was not seen stopped");
    assert!(stored > 10, "vacuous: {stored} records");
    say(&format!("FAULTS paused: {pauses} times {PAUSE:?}, {stored} records, none lost"));
    assert_eq!(broker.stop(), 0);
}
