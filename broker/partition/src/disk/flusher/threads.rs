//! The flusher's threads, one for each lane. A round with many logs uses a few more threads, since the file system merges
//! commits that arrive together.

use std::io;
use std::sync::Arc;
use std::thread::JoinHandle;

use thalweg_base::metrics::SyncMetrics;
use thalweg_base::{Clock, Tasks, parallel_for_each};
use thalweg_storage::{LogDir, MutexExt};

use super::{Flusher, LaneOf, Shared, sync_one};

/// Minimum number of logs per additional thread: starting a thread costs about a tenth of a sync.
const LOGS_PER_THREAD_MIN: usize = 2;

/// The handle of the threads; [`Worker::stop`] ends them.
#[derive(Debug)]
pub struct Worker {
    flusher: Flusher,
    threads: Vec<JoinHandle<()>>,
}

impl Flusher {
    /// Starts the threads for `dir`. A round with many logs uses up to `threads_max` threads. A panic is reported to `tasks`
    /// and takes the directory offline, because no log in it would be synced again.
    pub fn start(
        dir: &Arc<LogDir>,
        threads_max: usize,
        clock: Arc<dyn Clock>,
        metrics: Arc<SyncMetrics>,
        tasks: &Tasks,
    ) -> io::Result<(Self, Worker)> {
        let shared = Shared::new(clock, metrics);
        let flusher = Self { shared: Arc::clone(&shared) };
        let mut worker = Worker { flusher: flusher.clone(), threads: Vec::new() };
        for (name, lane) in
            [("flusher", Shared::urgent as LaneOf), ("late-flusher", Shared::background)]
        {
            let (dir, shared) = (Arc::clone(dir), Arc::clone(&shared));
            let thread = tasks.spawn_thread(name, move || {
                let _watch = OfflineOnPanic { dir: &dir, shared: &shared };
                let lane = lane(&shared);
                while let Some(round) = lane.next_round(&*shared.clock) {
                    let threads = (round.len() / LOGS_PER_THREAD_MIN).clamp(1, threads_max.max(1));
                    parallel_for_each(&round, threads, |partition| {
                        // These threads need the guard, too, so that a sync that ends after a panic is not acknowledged.
                        let _watch = OfflineOnPanic { dir: &dir, shared: &shared };
                        shared.finish(lane, &dir, &**partition, &sync_one(&**partition));
                    });
                }
            });
            match thread {
                Ok(thread) => worker.threads.push(thread),
                Err(error) => {
                    worker.stop();
                    return Err(error);
                }
            }
        }
        Ok((flusher, worker))
    }
}

impl Worker {
    /// Syncs all unsynced bytes, then ends the threads.
    pub fn stop(self) {
        for lane in self.flusher.shared.lanes() {
            lane.state.locked().stopping = true;
            lane.wake.notify_all();
        }
        for thread in self.threads {
            // A panic was counted and logged already.
            drop(thread.join());
        }
    }
}

/// Takes the directory offline when the thread of a flusher panics.
struct OfflineOnPanic<'a> {
    dir: &'a LogDir,
    shared: &'a Shared,
}

impl Drop for OfflineOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.dir.fail("its flusher has panicked; restart the broker");
            self.shared.abandon();
        }
    }
}
