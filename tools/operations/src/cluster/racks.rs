//! Announces placements that would not survive the loss of a rack, before a command makes them.

use std::collections::BTreeMap;

use thalweg_client::BrokerId;
use thalweg_client::admin::DescribedBroker;
use thalweg_problems::Racks;

use crate::values;

/// The brokers that a partition will have.
#[derive(Clone, Debug)]
pub struct FuturePlacement<'a> {
    /// The topic and the number.
    pub partition: (&'a str, i32),
    pub brokers: Vec<BrokerId>,
    pub insync_replicas_min: usize,
}

pub fn racks_of(brokers: &[DescribedBroker]) -> Racks<'_> {
    Racks::new(brokers.iter().map(|broker| (broker.id, broker.rack.as_deref())))
}

/// One warning for each rack whose loss would stop writes after this `step`, such as `move`.
pub fn rack_warnings<'a>(
    racks: &Racks<'_>,
    step: &str,
    placements: impl IntoIterator<Item = &'a FuturePlacement<'a>>,
) -> Vec<String> {
    let mut stopped: BTreeMap<&str, Vec<(&str, i32)>> = BTreeMap::new();
    for FuturePlacement { partition, brokers, insync_replicas_min } in placements {
        for rack in racks.vital(brokers, brokers.len().min(*insync_replicas_min)) {
            stopped.entry(rack).or_default().push(*partition);
        }
    }
    let warnings = stopped.into_iter().map(|(rack, partitions)| {
        format!(
            "warning: after this {step}, the loss of rack {} would stop writes to {}: {}",
            values::printable(rack),
            values::count(partitions.len(), "partition"),
            values::partitions(partitions),
        )
    });
    warnings.collect()
}
