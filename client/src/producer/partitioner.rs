//! Chooses a record's partition: the given one, the one of its key's hash, or the current sticky
//! one for records without a key.

use std::sync::atomic::{AtomicUsize, Ordering};

use thalweg_protocol::PartitionIndex;
use thalweg_protocol::murmur2::murmur2;

/// The partition of `key` among `count`: murmur2 without its sign bit, modulo `count`, as in
/// Kafka's clients.
pub(crate) fn of_key(key: &[u8], count: usize) -> usize {
    let hash = usize::try_from(murmur2(key) & 0x7fff_ffff).unwrap_or(0);
    hash.checked_rem(count).unwrap_or(0)
}

/// A partition's number as an index.
pub(crate) fn index(partition: PartitionIndex, count: usize) -> Option<usize> {
    usize::try_from(partition.get()).ok().filter(|index| *index < count)
}

/// The partition for records without a key. It changes with each batch, so that batches become
/// large and partitions are filled evenly.
#[derive(Debug, Default)]
pub(crate) struct Sticky {
    current: AtomicUsize,
}

impl Sticky {
    pub(crate) fn current(&self, count: usize) -> usize {
        let current = self.current.load(Ordering::Relaxed);
        if current < count { current } else { 0 }
    }

    /// Changes to the one of two random other partitions with the shorter backlog, so that records
    /// do not pile up for a slow or failed broker.
    pub(crate) fn switch(&self, count: usize, backlog: impl Fn(usize) -> usize) -> usize {
        let current = self.current(count);
        if count < 2 {
            return current;
        }
        let other = || (current + fastrand::usize(1..count)) % count;
        let one = other();
        let two = other();
        let next = if backlog(two) < backlog(one) { two } else { one };
        self.current.store(next, Ordering::Relaxed);
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_kafka_java_client() {
        // murmur2("foobar") = -790332482, without its sign bit 1357151166.
        assert_eq!(of_key(b"foobar", 3), 1_357_151_166 % 3);
        assert_eq!(of_key(b"21", 7), 1_173_551_340 % 7);
        assert_eq!(of_key(b"any", 1), 0);
    }

    #[test]
    fn sticky_switch_avoids_long_backlog() {
        let sticky = Sticky::default();
        let mut seen = [0; 4];
        for _ in 0..4000 {
            let before = sticky.current(4);
            let next = sticky.switch(4, |index| usize::from(index == 3) * 9);
            assert_ne!(next, before);
            assert_eq!(next, sticky.current(4));
            seen[next] += 1;
        }
        assert!(seen[..3].iter().all(|count| *count > 800), "{seen:?}");
        assert!(seen[3] < 800, "{seen:?}");
        assert_eq!(sticky.switch(1, |_| 0), 0);
    }
}
