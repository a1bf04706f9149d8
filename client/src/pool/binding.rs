//! The cluster that a client uses: that of the first broker that it reaches. Brokers of another one
//! are refused, because their topics and leaders must not be mixed. Pure.
//!
//! - `Unbound -> Bound`: the first broker accepts a connection.
//! - `Bound -> Bound` to another cluster: the former one had a single broker, no connection to it
//!   is open, and another one answers. So a program keeps working when its only broker is replaced
//!   with an empty one.

use thalweg_protocol::ClusterId;

/// The cluster of one client.
#[derive(Debug)]
pub(super) struct Binding {
    /// [`ClusterId::NONE`] until a broker was reached.
    cluster: ClusterId,
    /// Whether the cluster has ever had more than one broker.
    has_several: bool,
}

impl Binding {
    pub(super) const fn new() -> Self {
        Self { cluster: ClusterId::NONE, has_several: false }
    }

    /// Notes the number of brokers in the metadata.
    pub(super) const fn note_brokers(&mut self, count: usize) {
        self.has_several |= count > 1;
    }

    /// Accepts a broker of cluster `found`, or returns the cluster that the client uses.
    /// `is_connected` says whether a connection to a cluster is open.
    pub(super) fn accept(
        &mut self,
        found: ClusterId,
        is_connected: impl FnOnce(ClusterId) -> bool,
    ) -> Result<(), ClusterId> {
        let own = self.cluster;
        if found == own || found == ClusterId::NONE {
            return Ok(());
        }
        if own != ClusterId::NONE {
            if self.has_several || is_connected(own) {
                return Err(own);
            }
            tracing::warn!(former = %own, cluster = %found, "the only broker was replaced by one of another cluster");
        }
        *self = Self { cluster: found, has_several: false };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_replaced_single_broker_is_followed() {
        let [one, other] = [1, 2].map(|number| ClusterId::from_bytes([number; 16]));
        let mut binding = Binding::new();
        assert_eq!(binding.accept(one, |_| panic!("there is none")), Ok(()));
        assert_eq!(binding.accept(one, |_| false), Ok(()));
        assert_eq!(binding.accept(other, |own| own == one), Err(one), "two clusters");
        assert_eq!(binding.accept(other, |_| false), Ok(()), "replaced");
        binding.note_brokers(2);
        binding.note_brokers(1);
        assert_eq!(binding.accept(one, |_| false), Err(other), "one broker of several is blank");
        assert_eq!(binding.accept(ClusterId::NONE, |_| false), Ok(()));
    }
}
