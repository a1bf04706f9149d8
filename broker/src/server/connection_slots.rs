//! A bounded number of connection slots, in which a new connection replaces the oldest one. Otherwise silent connections
//! could occupy all slots until their deadlines.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use thalweg_storage::MutexExt;
use tokio::sync::Notify;

/// Slots for connections that have not proved useful yet, such as those before the end of their handshake.
#[derive(Debug)]
pub(crate) struct ConnectionSlots {
    max: usize,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The number of the next slot: a higher number is newer.
    next: u64,
    /// Notifies the connection in each slot that can be evicted.
    evictable: BTreeMap<u64, Arc<Notify>>,
    /// How many slots are protected from eviction.
    protected: usize,
}

impl ConnectionSlots {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { max, state: Mutex::default() })
    }

    /// Occupies a slot until it is dropped. Evicts the oldest connection when all slots are occupied.
    pub(crate) fn occupy(self: &Arc<Self>) -> Slot {
        let evicted = Arc::new(Notify::new());
        let number = Mutex::new(self.insert(&evicted));
        Slot { number, slots: Arc::clone(self), evicted }
    }

    /// Adds a connection as the newest and returns its number.
    fn insert(&self, evicted: &Arc<Notify>) -> u64 {
        let mut state = self.state.locked();
        let number = state.next;
        state.next += 1;
        state.evictable.insert(number, Arc::clone(evicted));
        if state.evictable.len() > self.max
            && let Some((_, oldest)) = state.evictable.pop_first()
        {
            oldest.notify_one();
        }
        number
    }
}

/// The slot of one connection.
#[derive(Debug)]
pub(crate) struct Slot {
    number: Mutex<u64>,
    slots: Arc<ConnectionSlots>,
    evicted: Arc<Notify>,
}

impl Slot {
    /// Waits until a newer connection needs the slot.
    pub(crate) async fn evicted(&self) {
        self.evicted.notified().await;
    }

    /// Protects the slot from eviction until the guard is dropped; then it counts as the newest. Does nothing when as many
    /// slots are protected as there are.
    pub(crate) fn protect(&self) -> SlotGuard<'_> {
        let number = *self.number.locked();
        let mut state = self.slots.state.locked();
        let is_protected =
            state.protected < self.slots.max && state.evictable.remove(&number).is_some();
        state.protected += usize::from(is_protected);
        SlotGuard { slot: is_protected.then_some(self) }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let number = *self.number.locked();
        self.slots.state.locked().evictable.remove(&number);
    }
}

/// Protects a slot from eviction.
#[derive(Debug)]
pub(crate) struct SlotGuard<'a> {
    /// `None` when the slot could not be protected, or its connection was evicted before.
    slot: Option<&'a Slot>,
}

impl Drop for SlotGuard<'_> {
    fn drop(&mut self) {
        if let Some(slot) = self.slot {
            let number = slot.slots.insert(&slot.evicted);
            slot.slots.state.locked().protected -= 1;
            *slot.number.locked() = number;
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    /// A thousand silent connections must not keep others out until their handshakes time out.
    #[tokio::test]
    async fn newest_connection_evicts_oldest() {
        let slots = ConnectionSlots::new(2);
        let (first, second) = (slots.occupy(), slots.occupy());
        assert!(first.evicted().now_or_never().is_none());
        let third = slots.occupy();
        assert!(first.evicted().now_or_never().is_some());
        drop((first, second));
        let _fourth = slots.occupy();
        assert!(third.evicted().now_or_never().is_none(), "the second slot is free again");
    }

    #[tokio::test]
    async fn protected_slot_is_newest_afterwards() {
        let slots = ConnectionSlots::new(2);
        let (first, second) = (slots.occupy(), slots.occupy());
        let guard = first.protect();
        let third = slots.occupy();
        assert!(second.evicted().now_or_never().is_none(), "a protected slot takes no room");
        drop(guard);
        assert!(first.evicted().now_or_never().is_none());
        assert!(second.evicted().now_or_never().is_some());
        drop((first.protect(), second));
        let _fourth = slots.occupy();
        assert!(third.evicted().now_or_never().is_some());
        assert!(first.evicted().now_or_never().is_none());
    }
}
