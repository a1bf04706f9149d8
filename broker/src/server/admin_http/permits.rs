//! Limits the requests to the HTTP API and the console.
//!
//! A request gets its permit when its login succeeds, whichever route checks the login. Until then it has one of the
//! slots in which a newer request evicts an older one, so that callers without credentials keep nobody out.

use std::future::pending;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;
use tokio::sync::SetOnce;

use crate::server::capacity::admission::{Admission, Admitted, Refused};
use crate::server::capacity::connection_slots::ConnectionSlots;

/// Requests at a time, with those whose responses are still streamed. Further requests get the status 503.
const REQUESTS_MAX: usize = 256;

/// The share of one address. Generous, because all callers behind a proxy have its address.
const ADDRESS_REQUESTS_MAX: usize = 192;

/// The share of all callers whom a broker with users admits without a login.
const ANONYMOUS_REQUESTS_MAX: usize = 192;

/// Requests before their login. Their bodies are small.
const BEFORE_LOGIN_MAX: usize = 256;

/// The limits of one HTTP port.
pub(super) struct Permits {
    all: Arc<Admission>,
    anonymous: Arc<Admission>,
    before_login: Arc<ConnectionSlots>,
}

impl Permits {
    /// Local callers all have the same address, which therefore gets no smaller share.
    pub(super) fn new(is_local: bool) -> Arc<Self> {
        let share = if is_local { REQUESTS_MAX } else { ADDRESS_REQUESTS_MAX };
        Arc::new(Self {
            all: Admission::new(REQUESTS_MAX, share),
            anonymous: Admission::new(ANONYMOUS_REQUESTS_MAX, ANONYMOUS_REQUESTS_MAX),
            before_login: ConnectionSlots::new(BEFORE_LOGIN_MAX),
        })
    }

    pub(super) fn ticket(self: &Arc<Self>, address: IpAddr) -> Arc<Ticket> {
        let permits = Arc::clone(self);
        Arc::new(Ticket { permits, address, decision: SetOnce::new(), held: Mutex::default() })
    }
}

/// The way of one request to its permit.
pub(super) struct Ticket {
    permits: Arc<Permits>,
    address: IpAddr,
    /// Set by the first login. The error says which limit was reached.
    decision: SetOnce<Result<(), String>>,
    held: Mutex<Vec<Admitted>>,
}

impl Ticket {
    /// Takes the permit. A repeated call has the result of the first.
    pub(super) fn admit(&self, is_anonymous: bool) -> Result<(), String> {
        let mut held = self.held.locked();
        if let Some(decision) = self.decision.get() {
            return decision.clone();
        }
        let decision = self.acquire(is_anonymous).map(|permits| *held = permits);
        // The lock keeps out a second decision.
        drop(self.decision.set(decision.clone()));
        decision
    }

    fn acquire(&self, is_anonymous: bool) -> Result<Vec<Admitted>, String> {
        let address = self.address;
        let permit = self.permits.all.admit(address).map_err(|refused| match refused {
            Refused::Total(count) => in_flight(count, ""),
            Refused::Address(count) => in_flight(count, &format!(" from {address}")),
        })?;
        let share = is_anonymous.then(|| self.permits.anonymous.admit(address)).transpose();
        let share = share.map_err(|_| in_flight(ANONYMOUS_REQUESTS_MAX, " without a login"))?;
        Ok(share.into_iter().chain([permit]).collect())
    }

    /// Occupies a slot until the login. Ends, with the reason, only if a newer request needs that slot.
    pub(super) async fn evicted(&self) -> String {
        if self.decision.get().is_none() {
            let slot = self.permits.before_login.occupy(self.address);
            tokio::select! {
                biased;
                _ = self.decision.wait() => {}
                () = slot.evicted() => return in_flight(BEFORE_LOGIN_MAX, " before their login"),
            }
        }
        pending().await
    }

    /// Hands the permit over to the response. It is empty without a login.
    pub(super) fn finish(&self) -> Result<Vec<Admitted>, String> {
        self.decision.get().cloned().transpose()?;
        Ok(std::mem::take(&mut *self.held.locked()))
    }
}

fn in_flight(count: usize, which: &str) -> String {
    format!("{count} requests and streams{which} are in flight; try again")
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn only_requests_before_their_login_are_evicted() {
        let permits = Permits::new(true);
        let ticket = |_| permits.ticket([127, 0, 0, 1].into());
        let tickets: Vec<_> = (0..BEFORE_LOGIN_MAX + 2).map(ticket).collect();
        let mut waits: Vec<_> = tickets.iter().map(|it| Box::pin(it.evicted())).collect();
        assert!(waits[0].as_mut().now_or_never().is_none());
        tickets[0].admit(false).unwrap();
        let mut evicted = || -> Vec<_> {
            (0..waits.len()).filter(|it| waits[*it].as_mut().now_or_never().is_some()).collect()
        };
        assert_eq!([evicted(), evicted()], [vec![], vec![1]]);
        assert_eq!(tickets[0].finish().unwrap().len(), 1);
    }
}
