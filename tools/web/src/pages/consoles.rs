//! The consoles of the brokers. Each page has their links, because a page whose own broker has
//! stopped cannot ask for them any more.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use thalweg_client::access::Operation;
use thalweg_operations::cluster;
use tokio::time::Instant;

use super::snapshot::Snapshot;
use crate::caller::Caller;
use crate::clock;
use crate::rights::AclResource;

/// A restart between two samples may have changed an address.
const AGE_MAX: Duration = Duration::from_mins(1);

/// The addresses that one caller knows.
#[derive(Default)]
struct KnownConsoles(Mutex<State>);

#[derive(Default)]
struct State {
    /// The time of the last request, and the brokers that answered then.
    asked: Option<(Instant, Vec<i32>)>,
    urls: BTreeMap<i32, String>,
}

impl KnownConsoles {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The known URLs of the brokers that answer, except for the `own` broker. Never waits: outdated
/// addresses are requested in the background, for the next update of the page.
pub(super) fn of_others(
    caller: &Caller,
    snapshot: &Snapshot,
    own: Option<i32>,
) -> Vec<(i32, String)> {
    let answering = snapshot.brokers().filter(|it| !it.is_gone).map(|it| it.broker);
    let others: Vec<i32> = answering.filter(|broker| Some(*broker) != own).collect();
    if others.is_empty() || !caller.has_right(Operation::DescribeConfigs, AclResource::Cluster) {
        return Vec::new();
    }
    let known = caller.cached::<KnownConsoles>();
    let mut state = known.state();
    let now = clock::now();
    if state.asked.as_ref().is_none_or(|(time, asked)| *asked != others || now >= *time + AGE_MAX) {
        state.asked = Some((now, others.clone()));
        let admin = caller.client().admin();
        let known = Arc::clone(&known);
        tokio::spawn(async move {
            if let Ok(urls) = cluster::consoles(&admin).await {
                known.state().urls.extend(urls);
            }
        });
    }
    let with_url = |broker| Some((broker, state.urls.get(&broker)?.clone()));
    others.into_iter().filter_map(with_url).collect()
}
