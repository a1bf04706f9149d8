//! Blocks syncs, writes or reads while the test requires it.

use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use thalweg_storage::fs::sim::SimDisk;

use super::wait::DEADLINE;

/// Blocks a thread in the middle of a sync, or before a write or read, while it is closed. Opens
/// when it is dropped, so that a failing test leaves no blocked thread.
pub struct Gate(Arc<Shared>);

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    is_closed: bool,
    /// The number of syncs that arrived while the gate was closed, and the number of these that may
    /// continue.
    blocked: usize,
    released: usize,
}

impl Gate {
    /// Blocks only syncs on the thread with this name. Others, for example of checkpoints,
    /// continue.
    pub fn before(thread: &'static str, disk: &SimDisk) -> Self {
        let (gate, hook) = Self::for_thread(thread);
        disk.during_sync(hook);
        gate
    }

    /// Blocks reads that wait for a cold disk, on threads with this name.
    pub fn before_cold_reads(thread: &'static str, disk: &SimDisk) -> Self {
        let (gate, hook) = Self::for_thread(thread);
        disk.during_cold_read(hook);
        gate
    }

    /// Blocks all writes, like a frozen file system.
    pub fn before_writes(disk: &SimDisk) -> Self {
        let shared = Arc::new(Shared::default());
        let gate = Self(Arc::clone(&shared));
        disk.during_write(move || shared.pass());
        gate
    }

    /// Blocks the writes of the thread with this name.
    pub fn before_writes_of(thread: &'static str, disk: &SimDisk) -> Self {
        let (gate, hook) = Self::for_thread(thread);
        disk.during_write(hook);
        gate
    }

    /// A gate, and the hook at which it blocks the thread with this name.
    fn for_thread(thread: &'static str) -> (Self, impl Fn() + Send + Sync + 'static) {
        let shared = Arc::new(Shared::default());
        (Self(Arc::clone(&shared)), move || {
            if std::thread::current().name() == Some(thread) {
                shared.pass();
            }
        })
    }

    pub fn close(&self) {
        self.0.state().is_closed = true;
    }

    pub fn open(&self) {
        let mut state = self.0.state();
        state.is_closed = false;
        state.released = state.blocked;
        self.0.changed.notify_all();
    }

    /// Waits until a thread is blocked, mostly by its sync.
    pub fn wait_for_sync(&self) {
        let is_free = |state: &State| state.blocked == state.released;
        let blocked = !is_free(&self.0.wait_while(self.0.state(), is_free));
        assert!(blocked, "no sync has begun in time");
    }

    /// Lets the blocked sync continue. The next one is blocked again.
    pub fn release_sync(&self) {
        self.0.state().released += 1;
        self.0.changed.notify_all();
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.open();
    }
}

impl Shared {
    fn pass(&self) {
        let mut state = self.state();
        if state.is_closed {
            state.blocked += 1;
            let number = state.blocked;
            self.changed.notify_all();
            drop(self.wait_while(state, |state| state.released < number));
        }
    }

    fn wait_while<'a>(
        &self,
        state: MutexGuard<'a, State>,
        waits: impl Fn(&State) -> bool,
    ) -> MutexGuard<'a, State> {
        // Longer than the waits of the tests, so that a test reports its own timeout first.
        self.changed.wait_timeout_while(state, 2 * DEADLINE, |state| waits(state)).unwrap().0
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}
