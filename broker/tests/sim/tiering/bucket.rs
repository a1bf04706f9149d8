//! One cluster's way to the simulated store. Scripts delay single writes in it, and the checks look
//! past its faults.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use futures_util::FutureExt;
use thalweg_tiering::{
    Condition, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, SimFaults, SimStore,
    Store, StoreError, StoreErrorKind, StoreFuture, StoreOperation,
};

#[derive(Clone, Debug)]
pub struct SimulatedBucket {
    pub store: SimStore,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    faults: SimFaults,
    outage: Option<StoreErrorKind>,
    /// The writes below this prefix time out, and wait for the script.
    held_prefix: Option<String>,
    held: Vec<(String, Bytes)>,
    /// While responses are lost: the requests whose first response was lost.
    unanswered: Option<BTreeSet<String>>,
    late_changes: u64,
}

impl SimulatedBucket {
    pub fn new(store: SimStore) -> Self {
        Self { store, state: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub fn set_faults(&self, faults: SimFaults) {
        self.state().faults = faults;
        self.store.set_faults(faults);
    }

    pub fn set_outage(&self, outage: Option<StoreErrorKind>) {
        self.state().outage = outage;
        self.store.set_outage(outage);
    }

    /// Runs requests of the checks, which meet no fault.
    pub fn inspect<T>(&self, requests: impl Future<Output = T>) -> T {
        self.store.set_faults(SimFaults::default());
        self.store.set_outage(None);
        let result = requests.now_or_never().unwrap();
        let state = self.state();
        self.store.set_faults(state.faults);
        self.store.set_outage(state.outage);
        result
    }

    /// A number that rises whenever an object may have changed.
    pub fn changes(&self) -> u64 {
        let counts = self.store.counts();
        counts.puts + counts.deletes + self.state().late_changes
    }

    /// Applies a write or a deletion that has timed out. Returns false if there is none.
    pub fn apply_late(&self) -> bool {
        let is_applied = self.store.apply_late();
        self.state().late_changes += u64::from(is_applied);
        is_applied
    }

    pub fn content(&self) -> BTreeMap<String, Bytes> {
        let objects = self.store.keys().into_iter();
        objects.filter_map(|key| self.store.object(&key).map(|bytes| (key, bytes))).collect()
    }

    pub fn hold_writes(&self, prefix: &str) {
        self.state().held_prefix = Some(prefix.to_owned());
    }

    pub fn holds_write(&self) -> bool {
        !self.state().held.is_empty()
    }

    /// Stops holding writes, and returns those that were held.
    pub fn take_held(&self) -> Vec<(String, Bytes)> {
        let mut state = self.state();
        state.held_prefix = None;
        std::mem::take(&mut state.held)
    }

    pub fn deliver(&self, writes: Vec<(String, Bytes)>) {
        for (key, bytes) in writes {
            self.store.set_object(&key, Some(bytes));
            self.state().late_changes += 1;
        }
    }

    /// From now on each write and each deletion takes effect, but times out until it is repeated.
    pub fn lose_responses(&self) {
        self.state().unanswered = Some(BTreeSet::new());
    }

    pub fn lost_responses(&self) -> usize {
        self.state().unanswered.as_ref().map_or(0, BTreeSet::len)
    }

    fn answer<T: 'static>(
        &self,
        operation: StoreOperation,
        key: &str,
        reply: StoreFuture<T>,
    ) -> StoreFuture<T> {
        let is_first = |known: &mut BTreeSet<String>| known.insert(format!("{operation:?} {key}"));
        // Each test of conditional writes has a new name, so its requests are never repeated.
        if is_test_object(key) || !self.state().unanswered.as_mut().is_some_and(is_first) {
            return reply;
        }
        let error = timed_out(operation, key);
        reply.map(|_| Err(error)).boxed()
    }
}

/// Whether the key belongs to a broker's test of conditional writes.
pub fn is_test_object(key: &str) -> bool {
    !key.contains('/')
}

fn timed_out(operation: StoreOperation, key: &str) -> StoreError {
    StoreError::new(operation, key, StoreErrorKind::TimedOut, "scripted")
}

impl Store for SimulatedBucket {
    fn put(&self, key: &str, bytes: Bytes, condition: Condition) -> StoreFuture<ObjectVersion> {
        if self.state().held_prefix.as_ref().is_some_and(|prefix| key.starts_with(prefix)) {
            self.state().held.push((key.to_owned(), bytes));
            return std::future::ready(Err(timed_out(StoreOperation::Put, key))).boxed();
        }
        self.answer(StoreOperation::Put, key, self.store.put(key, bytes, condition))
    }

    fn get(&self, key: &str, part: ObjectRange) -> StoreFuture<ObjectContent> {
        self.store.get(key, part)
    }

    fn list(&self, folder: &str) -> StoreFuture<ObjectListing> {
        self.store.list(folder)
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.answer(StoreOperation::Delete, key, self.store.delete(key))
    }
}
