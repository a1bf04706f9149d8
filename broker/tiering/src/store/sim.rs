//! A store in memory that fails, damages and delays requests, and applies some long after their
//! timeout.
//!
//! Equal seeds and equal requests give equal results. Unless the store hangs or has a delay, each
//! reply is ready at once and needs no runtime.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use thalweg_safeguards::MutexExt;

use super::error::{StoreError, StoreErrorKind, StoreOperation};
use super::interface::{
    Condition, Listed, ObjectContent, ObjectListing, ObjectRange, ObjectVersion, Store, StoreFuture,
};

/// The chance of each fault, in percent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimFaults {
    /// A request fails and has no effect.
    pub refused: u8,
    /// A write or deletion takes effect, but times out.
    pub unconfirmed: u8,
    /// A write or deletion times out, and takes effect at [`SimStore::apply_late`].
    pub late: u8,
    /// A response has a flipped bit.
    pub damaged: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimCounts {
    pub puts: u64,
    pub gets: u64,
    pub lists: u64,
    pub deletes: u64,
    pub faults: u64,
}

/// The way in which the store treats the condition of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SimConditions {
    Honoured,
    Ignored,
    Rejected,
}

/// Clones share their objects.
#[derive(Clone, Debug)]
pub struct SimStore {
    state: Arc<Mutex<State>>,
}

#[derive(Debug)]
struct State {
    objects: BTreeMap<String, (Bytes, ObjectVersion)>,
    writes: u64,
    random: fastrand::Rng,
    faults: SimFaults,
    conditions: SimConditions,
    outage: Option<StoreErrorKind>,
    /// `Some` while the store hangs.
    hanging: Option<Vec<Waker>>,
    delay: Duration,
    late: Vec<Change>,
    counts: SimCounts,
}

#[derive(Debug)]
struct Change {
    key: String,
    /// `None` deletes the object.
    bytes: Option<Bytes>,
    condition: Condition,
}

impl SimStore {
    pub fn new(seed: u64) -> Self {
        let state = State {
            objects: BTreeMap::new(),
            writes: 0,
            random: fastrand::Rng::with_seed(seed),
            faults: SimFaults::default(),
            conditions: SimConditions::Honoured,
            outage: None,
            hanging: None,
            delay: Duration::ZERO,
            late: Vec::new(),
            counts: SimCounts::default(),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    pub fn set_faults(&self, faults: SimFaults) {
        self.state.locked().faults = faults;
    }

    pub fn set_conditions(&self, conditions: SimConditions) {
        self.state.locked().conditions = conditions;
    }

    /// Lets every request fail with this cause.
    pub fn set_outage(&self, cause: Option<StoreErrorKind>) {
        self.state.locked().outage = cause;
    }

    /// Requests wait while the store hangs, and run afterwards.
    pub fn set_hanging(&self, hangs: bool) {
        let waiting = std::mem::replace(&mut self.state.locked().hanging, hangs.then(Vec::new));
        waiting.into_iter().flatten().for_each(Waker::wake);
    }

    /// Delays each request on Tokio's clock.
    pub fn set_delay(&self, delay: Duration) {
        self.state.locked().delay = delay;
    }

    /// Applies one of the late changes. Returns false if there is none.
    pub fn apply_late(&self) -> bool {
        let state = &mut *self.state.locked();
        let Some(index) = state.random.choice(0..state.late.len()) else { return false };
        let change = state.late.swap_remove(index);
        // The sender has stopped waiting for the outcome.
        drop(state.apply(change));
        true
    }

    pub fn keys(&self) -> Vec<String> {
        self.state.locked().objects.keys().cloned().collect()
    }

    pub fn object(&self, key: &str) -> Option<Bytes> {
        self.state.locked().objects.get(key).map(|(bytes, _)| bytes.clone())
    }

    /// Replaces or removes an object, without a request.
    pub fn set_object(&self, key: &str, bytes: Option<Bytes>) {
        let change = Change { key: key.to_owned(), bytes, condition: Condition::Always };
        self.state.locked().apply(change).expect("the change has no condition");
    }

    pub fn counts(&self) -> SimCounts {
        self.state.locked().counts
    }

    fn request<T>(
        &self,
        operation: StoreOperation,
        key: &str,
        run: impl FnOnce(&mut State, &str) -> Result<T, StoreErrorKind> + Send + 'static,
    ) -> StoreFuture<T> {
        let state = Arc::clone(&self.state);
        let key = key.to_owned();
        Box::pin(async move {
            let delay = state.locked().receive(operation);
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
            poll_fn(|context| match &mut state.locked().hanging {
                Some(waiting) => {
                    waiting.push(context.waker().clone());
                    Poll::Pending
                }
                None => Poll::Ready(()),
            })
            .await;
            let mut state = state.locked();
            let result = state.admit().and_then(|()| run(&mut state, &key));
            result.map_err(|cause| StoreError::new(operation, &key, cause, "simulated"))
        })
    }
}

impl State {
    /// Returns the delay of the request.
    fn receive(&mut self, operation: StoreOperation) -> Duration {
        *match operation {
            StoreOperation::Put => &mut self.counts.puts,
            StoreOperation::Get => &mut self.counts.gets,
            StoreOperation::List => &mut self.counts.lists,
            StoreOperation::Delete => &mut self.counts.deletes,
        } += 1;
        self.delay
    }

    fn admit(&mut self) -> Result<(), StoreErrorKind> {
        if let Some(cause) = self.outage {
            self.counts.faults += 1;
            return Err(cause);
        }
        if self.strikes(self.faults.refused) { Err(StoreErrorKind::Throttled) } else { Ok(()) }
    }

    fn strikes(&mut self, percent: u8) -> bool {
        let strikes = percent > 0 && self.random.u8(..100) < percent;
        self.counts.faults += u64::from(strikes);
        strikes
    }

    fn change(
        &mut self,
        key: &str,
        bytes: Option<Bytes>,
        condition: Condition,
    ) -> Result<ObjectVersion, StoreErrorKind> {
        let condition = match self.conditions {
            SimConditions::Rejected if condition != Condition::Always => {
                return Err(StoreErrorKind::Rejected);
            }
            SimConditions::Ignored => Condition::Always,
            _ => condition,
        };
        let change = Change { key: key.to_owned(), bytes, condition };
        if self.strikes(self.faults.late) {
            self.late.push(change);
            return Err(StoreErrorKind::TimedOut);
        }
        let version = self.apply(change)?;
        if self.strikes(self.faults.unconfirmed) {
            Err(StoreErrorKind::TimedOut)
        } else {
            Ok(version)
        }
    }

    fn apply(
        &mut self,
        Change { key, bytes, condition }: Change,
    ) -> Result<ObjectVersion, StoreErrorKind> {
        let current = self.objects.get(&key).map(|(_, version)| version);
        let holds = match &condition {
            Condition::Always => true,
            Condition::Absent => current.is_none(),
            Condition::Unchanged(expected) => current == Some(expected),
        };
        if !holds {
            return Err(StoreErrorKind::Conflict);
        }
        self.writes += 1;
        let version = ObjectVersion { tag: Some(self.writes.to_string()), generation: None };
        match bytes {
            Some(bytes) => self.objects.insert(key, (bytes, version.clone())),
            None => self.objects.remove(&key),
        };
        Ok(version)
    }

    fn get(&mut self, key: &str, part: &ObjectRange) -> Result<ObjectContent, StoreErrorKind> {
        let (object, version) = self.objects.get(key).cloned().ok_or(StoreErrorKind::Missing)?;
        let object_bytes = object.len() as u64;
        let range = part.within(object_bytes).ok_or(StoreErrorKind::Short)?;
        let index = |position| usize::try_from(position).expect("the object is in memory");
        let mut bytes = object.slice(index(range.start)..index(range.end));
        if !bytes.is_empty() && self.strikes(self.faults.damaged) {
            let mut damaged = bytes.to_vec();
            damaged[self.random.usize(..bytes.len())] ^= 1 << self.random.u8(..8);
            bytes = damaged.into();
        }
        Ok(ObjectContent { bytes, object_bytes, version })
    }

    fn list(&self, folder: &str) -> ObjectListing {
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        let mut listing = ObjectListing::default();
        for (key, (bytes, _)) in self.objects.range(prefix.clone()..) {
            let Some(name) = key.strip_prefix(&prefix) else { break };
            match name.split_once('/') {
                Some((folder, _)) => listing.folders.push(folder.to_owned()),
                None => listing
                    .objects
                    .push(Listed { name: name.to_owned(), bytes: bytes.len() as u64 }),
            }
        }
        listing.sorted()
    }
}

impl Store for SimStore {
    fn put(&self, key: &str, bytes: Bytes, condition: Condition) -> StoreFuture<ObjectVersion> {
        self.request(StoreOperation::Put, key, |state, key| {
            state.change(key, Some(bytes), condition)
        })
    }

    fn get(&self, key: &str, part: ObjectRange) -> StoreFuture<ObjectContent> {
        self.request(StoreOperation::Get, key, move |state, key| state.get(key, &part))
    }

    fn list(&self, folder: &str) -> StoreFuture<ObjectListing> {
        self.request(StoreOperation::List, folder, |state, folder| Ok(state.list(folder)))
    }

    fn delete(&self, key: &str) -> StoreFuture<()> {
        self.request(StoreOperation::Delete, key, |state, key| {
            state.change(key, None, Condition::Always).map(drop)
        })
    }
}
