//! Finds the broker whose place a blank one takes: the broker that had the same addresses.
//!
//! A machine that returns with an empty disk would otherwise become an additional broker, while its former self kept replicas and
//! a vote that nobody serves.

use std::sync::Arc;

use thalweg_protocol::BrokerId;

use super::recovery::predates_recovery;
use super::registration::Registration;
use crate::cluster::image::{Broker, Endpoint, Image};

/// The registered broker with exactly the addresses of a blank one, which has neither an id nor a known log directory. It may
/// still run.
///
/// A broker that was lost before a recovery has no successor. Its partitions wait for its logs until an operator removes it, which
/// is possible only while no process has its id.
pub(in crate::cluster) fn predecessor<'a>(
    image: &'a Image,
    asked: &Registration,
) -> Option<&'a Arc<Broker>> {
    let owns_directory =
        |known: &Arc<Broker>| asked.directories.iter().any(|it| known.directories.contains(&it.id));
    let has_id = asked.broker != BrokerId::NONE;
    if has_id || asked.endpoints.is_empty() || image.brokers().any(owns_directory) {
        return None;
    }
    let has_same_addresses = |known: &&Arc<Broker>| {
        includes(&known.endpoints, &asked.endpoints) && includes(&asked.endpoints, &known.endpoints)
    };
    let last = image.brokers().filter(has_same_addresses).max_by_key(|known| known.epoch);
    last.filter(|known| !predates_recovery(image, known))
}

fn includes(all: &[Endpoint], some: &[Endpoint]) -> bool {
    some.iter()
        .all(|one| all.iter().any(|other| (&one.host, one.port) == (&other.host, other.port)))
}
