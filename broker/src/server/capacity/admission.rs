//! How many connections may be open, in total and from one address. The HTTP API counts its
//! requests in the same way.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex};

use thalweg_foundation::MutexExt;

/// Counts open connections and refuses those beyond the limits.
#[derive(Debug)]
pub(crate) struct Admission {
    connections_max: usize,
    connections_per_address_max: usize,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    total: usize,
    by_address: HashMap<IpAddr, usize>,
}

/// Why a connection was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refused {
    #[error("{0} connections are open, as many as connections_max allows")]
    Total(usize),
    #[error(
        "{0} connections are open from this address, as many as connections_per_address_max allows"
    )]
    Address(usize),
}

impl Refused {
    /// The setting that an operator has to raise for clients.
    pub(crate) const fn setting(self) -> &'static str {
        match self {
            Self::Total(_) => "limits.connections_max, or the limit on open files",
            Self::Address(_) => "limits.connections_per_address_max, or the limit on open files",
        }
    }

    /// The reason as a metric's label.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Total(_) => "connections_max",
            Self::Address(_) => "connections_per_address_max",
        }
    }
}

/// Counts one connection as open until it is dropped.
#[derive(Debug)]
pub(crate) struct Admitted {
    admission: Arc<Admission>,
    address: IpAddr,
}

impl Admission {
    pub(crate) fn new(connections_max: usize, connections_per_address_max: usize) -> Arc<Self> {
        Arc::new(Self { connections_max, connections_per_address_max, open: Mutex::default() })
    }

    pub(crate) const fn connections_max(&self) -> usize {
        self.connections_max
    }

    /// How many connections are open.
    pub(crate) fn open_connections(&self) -> usize {
        self.open.locked().total
    }

    /// Admits one more connection from `address`.
    pub(crate) fn admit(self: &Arc<Self>, address: IpAddr) -> Result<Admitted, Refused> {
        self.admit_within(address, self.connections_per_address_max)
    }

    /// The most connections that [`Self::lend`] gives away.
    pub(crate) const fn lent_max(&self) -> usize {
        self.connections_max / 2
    }

    /// Counts a connection of another port, which needs the descriptor of a connection.
    pub(crate) fn lend(self: &Arc<Self>) -> Result<Admitted, Refused> {
        self.admit_within(Ipv4Addr::UNSPECIFIED.into(), self.lent_max())
    }

    fn admit_within(self: &Arc<Self>, address: IpAddr, share: usize) -> Result<Admitted, Refused> {
        let mut open = self.open.locked();
        if open.total >= self.connections_max {
            return Err(Refused::Total(open.total));
        }
        let count = open.by_address.entry(address).or_default();
        if *count >= share {
            return Err(Refused::Address(*count));
        }
        *count += 1;
        open.total += 1;
        Ok(Admitted { admission: Arc::clone(self), address })
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        let mut open = self.admission.open.locked();
        open.total = open.total.saturating_sub(1);
        if let Some(count) = open.by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                open.by_address.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_in_total_and_by_address() {
        let admission = Admission::new(3, 2);
        let one: IpAddr = [127, 0, 0, 1].into();
        let two: IpAddr = [127, 0, 0, 2].into();
        let first = admission.admit(one).unwrap();
        let _second = admission.admit(one).unwrap();
        assert_eq!(admission.admit(one).unwrap_err(), Refused::Address(2));
        let _third = admission.admit(two).unwrap();
        assert_eq!(admission.admit(two).unwrap_err(), Refused::Total(3));
        drop(first);
        assert!(admission.admit(two).is_ok());
    }
}
