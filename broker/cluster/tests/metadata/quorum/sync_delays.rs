//! Makes the syncs of Raft's logs take simulated time.
//!
//! The syncs of the copies cannot: they run on Tokio's blocking threads, during which the simulated
//! time stands still.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use thalweg_protocol::BrokerId;
use thalweg_storage::fs::sim::SimDisk;

#[derive(Debug, Default)]
pub struct SyncDelays {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    now: Duration,
    delays: BTreeMap<BrokerId, Duration>,
    /// The number of syncs that were delayed.
    delayed: u64,
}

impl SyncDelays {
    /// Sets the time of a broker's syncs, also of a running one.
    pub fn set(self: &Arc<Self>, broker: BrokerId, disk: &SimDisk, delay: Duration) {
        self.state.lock().unwrap().delays.insert(broker, delay);
        self.changed.notify_all();
        let delays = Arc::clone(self);
        disk.during_sync(move || {
            if std::thread::current().name() == Some("raft-log") {
                delays.wait(broker);
            }
        });
    }

    pub fn advance(&self, now: Duration) {
        self.state.lock().unwrap().now = now;
        self.changed.notify_all();
    }

    pub fn delayed(&self) -> u64 {
        self.state.lock().unwrap().delayed
    }

    fn wait(&self, broker: BrokerId) {
        let mut state = self.state.lock().unwrap();
        state.delayed += u64::from(!state.delays[&broker].is_zero());
        let began = state.now;
        drop(self.changed.wait_while(state, |state| state.now < began + state.delays[&broker]));
    }
}
