//! Measures how much clients that never read their responses slow down a producer.

use thalweg_harness::raw::BlockingConnection;

use crate::good::TARGET;
use crate::measure::{fill, fixture, in_turn};
use crate::stalled::{fetch, stuff};

const STALLED_READERS: usize = 1_000;

pub fn run() {
    let settings = [
        "limits.slow_reader_ms_max=10m",
        "limits.connections_per_address_max=2000",
        "log.level=error",
    ];
    let fixture = fixture(&settings);
    fill(&fixture, 8 << 20);
    let target =
        fixture.runtime.block_on(fixture.client.admin().describe_topic(TARGET)).unwrap().id;
    let asked = fetch(target, 1 << 20).repeat(100);
    let before_kib = fixture.broker.anonymous_kib().unwrap();
    let mut largest_kib = 0;
    let (without, with) = in_turn(&fixture, |_, measure| {
        let stalled = |_| {
            let mut raw = BlockingConnection::greeted(&fixture.broker.address).unwrap();
            stuff(&mut raw, &asked, asked.len()).unwrap();
            raw
        };
        let readers: Vec<BlockingConnection> = (0..STALLED_READERS).map(stalled).collect();
        measure();
        largest_kib = largest_kib.max(fixture.broker.anonymous_kib().unwrap());
        drop(readers);
        fixture.broker.metrics_until("the readers are disconnected", |now| {
            now.sum("thalweg_connections", "") < 20.0
        });
    });
    without.report("without stalled readers");
    with.report(&format!(
        "with {STALLED_READERS} stalled readers (memory {before_kib} to {largest_kib} KiB)"
    ));
}
