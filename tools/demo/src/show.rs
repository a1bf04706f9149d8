//! The demo's output: a paragraph for each step, a table of seismic networks, and latencies.

use std::collections::BTreeMap;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;
use thalweg_client::{Offset, PartitionIndex};
use thalweg_command::table::Table;
use thalweg_operations::values;

use super::events::Earthquake;
use super::read::ConsumedEvent;

/// The events of one network.
#[derive(Debug)]
struct Network<'a> {
    partition: PartitionIndex,
    events: u64,
    strongest: Option<&'a Earthquake>,
    first: Offset,
    last: Offset,
}

/// The table of networks, the busiest first.
pub(super) fn networks(seen: &[ConsumedEvent], events: &[Earthquake]) -> Table {
    let mut networks: BTreeMap<&str, Network<'_>> = BTreeMap::new();
    for one in seen {
        let event = one.event_id.and_then(|id| events.get(id.index));
        let network = networks.entry(&one.key).or_insert(Network {
            partition: one.partition,
            events: 0,
            strongest: None,
            first: one.offset,
            last: one.offset,
        });
        network.events += 1;
        network.last = one.offset;
        let magnitude = |event: Option<&Earthquake>| event.and_then(|event| event.magnitude);
        if magnitude(event) > magnitude(network.strongest) {
            network.strongest = event;
        }
    }
    let mut rows: Vec<(&str, Network<'_>)> = networks.into_iter().collect();
    rows.sort_by_key(|(_, network)| std::cmp::Reverse(network.events));
    let mut table = Table::new(&["network", "#partition", "#events", "strongest", "#offsets"]);
    for (name, network) in rows {
        table.row([
            name.to_owned(),
            network.partition.to_string(),
            network.events.to_string(),
            network.strongest.map_or_default(strongest),
            format!("{} – {}", network.first, network.last),
        ]);
    }
    table
}

fn strongest(event: &Earthquake) -> String {
    const PLACE_CHARS_MAX: usize = 40;
    let place: String = event.place.chars().take(PLACE_CHARS_MAX).collect();
    format!("M {:.1}  {place}", event.magnitude.unwrap_or_default())
}

/// End-to-end latencies.
#[expect(clippy::struct_field_names, reason = "the unit is last in a name")]
#[derive(Clone, Copy, Debug, Serialize)]
#[cfg_attr(feature = "json-schema", derive(schemars::JsonSchema))]
pub(super) struct Latencies {
    pub(super) p50_us: u64,
    pub(super) p90_us: u64,
    pub(super) p99_us: u64,
    pub(super) max_us: u64,
}

impl Latencies {
    /// The latencies of these events; `None` without events.
    pub(super) fn of(seen: &[ConsumedEvent]) -> Option<Self> {
        // One minute is far above the demo's own deadline.
        let mut histogram = Histogram::<u64>::new_with_bounds(1, 60_000_000, 3).ok()?;
        for one in seen {
            histogram.saturating_record(one.latency_us);
        }
        (!histogram.is_empty()).then(|| Self {
            p50_us: histogram.value_at_quantile(0.5),
            p90_us: histogram.value_at_quantile(0.9),
            p99_us: histogram.value_at_quantile(0.99),
            max_us: histogram.max(),
        })
    }
}

impl std::fmt::Display for Latencies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let time = |us| values::time(Duration::from_micros(us));
        let Self { p50_us, p90_us, p99_us, max_us } = *self;
        write!(
            f,
            "p50 {}   p90 {}   p99 {}   max {}",
            time(p50_us),
            time(p90_us),
            time(p99_us),
            time(max_us)
        )
    }
}
