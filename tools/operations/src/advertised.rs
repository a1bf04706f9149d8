//! Recognises failures whose cause may be a wrong advertised address: the user's address works, and
//! the one that the cluster names does not.
//!
//! Errors carry an address only as text, and not its source, so the connections of the whole
//! process are watched here. That also shows whether a missing login may be the cause of a denial.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use thalweg_client::{Addresses, ClientBuilder, ConnectionEvent};

use crate::values::mentions;

/// The addresses that the cluster has named, each with whether a connection to it was ever opened.
static REACHED: Mutex<BTreeMap<String, bool>> = Mutex::new(BTreeMap::new());

static HAS_ANONYMOUS_CONNECTION: AtomicBool = AtomicBool::new(false);

/// A client that begins at the user's addresses, and whose connections to all others are watched.
pub fn watch(builder: ClientBuilder, bootstrap: &str) -> ClientBuilder {
    let given = bootstrap.into_addresses();
    builder.bootstrap(bootstrap).on_connection(move |event| {
        let (address, is_open) = match event {
            ConnectionEvent::Opened { address } => (address, true),
            ConnectionEvent::Failed { address, .. } => (address, false),
            ConnectionEvent::Anonymous { .. } => {
                HAS_ANONYMOUS_CONNECTION.store(true, Ordering::Relaxed);
                return;
            }
            _ => return,
        };
        if !given.contains(&address) {
            let mut reached = REACHED.lock().unwrap_or_else(PoisonError::into_inner);
            *reached.entry(address).or_default() |= is_open;
        }
    })
}

/// Whether a watched client has connected without a login, although the broker offers one.
pub(crate) fn has_anonymous_connection() -> bool {
    HAS_ANONYMOUS_CONNECTION.load(Ordering::Relaxed)
}

/// The address that an error of the client library names, if the cluster has advertised it, and it
/// was never reached.
pub(crate) fn unreached_address(message: &str) -> Option<String> {
    let reached = REACHED.lock().unwrap_or_else(PoisonError::into_inner);
    let mut unreached = reached.iter().filter(|(_, was_reached)| !**was_reached);
    let (address, _) = unreached.find(|(address, _)| mentions(message, address))?;
    Some(address.clone())
}

pub(crate) fn hint(address: &str) -> String {
    format!(
        "a broker advertises {address} as its address; if that broker runs, give it an address that this machine \
         reaches, with `?advertised=HOST:PORT` in its setting `listeners` (in Kafka's names: advertised.listeners)"
    )
}
