//! The background work of the journal: creates and frees its files, and syncs its logs in place at
//! the pace that it asks for.
//!
//! Once a log is written back, that is, synced in its own file, the journal's copy of its tail is
//! no longer needed. *Maintenance* is the work on the journal's own files: a checkpoint, which
//! frees files, or growth by a new file. After each tick, old frames are erased, so that the
//! journal keeps no deleted records.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

use thalweg_runtime::{Clock, Monotonic, parallel_for_each};
use thalweg_safeguards::MutexExt;
use thalweg_storage::{JournalWork, LogDir, WriteBack};

/// The pause after work that was not possible, such as a new file on a full disk.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The interval at which the frames of the journal grow older.
const TICK: Duration = Duration::from_secs(10);

/// The write-backs of each thread between two checks of a journal that is about to be full.
const LOGS_PER_THREAD: usize = 4;

/// Wakes the thread of the write-back.
#[derive(Debug, Default)]
pub(super) struct WriteBackAlarm {
    state: Mutex<AlarmState>,
    wake: Condvar,
}

#[derive(Debug, Default)]
struct AlarmState {
    /// The work that the thread found before it began to wait.
    known: JournalWork,
    is_stopping: bool,
}

impl WriteBackAlarm {
    /// Wakes the thread if the journal has new work, or needs it much sooner.
    pub(super) fn check(&self, dir: &LogDir) {
        let mut state = self.state.locked();
        let work = dir.journal_work();
        let pause = |work: JournalWork| work.write_back_pause.unwrap_or(Duration::MAX);
        let is_new = (work.needs_maintenance && !state.known.needs_maintenance)
            || (work.needs_checkpoint && !state.known.needs_checkpoint)
            || (work.has_records && !state.known.has_records)
            || (work.has_awaited_frames && !state.known.has_awaited_frames);
        if is_new || pause(work) < pause(state.known) / 2 {
            state.known = work;
            self.wake.notify_one();
        }
    }

    pub(super) fn stop(&self) {
        self.state.locked().is_stopping = true;
        self.wake.notify_one();
    }

    /// Waits until work of `schedule` may be due. Returns false if the flusher is stopping.
    pub(super) fn wait(
        &self,
        dir: &LogDir,
        schedule: &mut WriteBackSchedule,
        clock: &dyn Clock,
    ) -> bool {
        let mut state = self.state.locked();
        state.known = dir.journal_work();
        let now = clock.now();
        let wait = schedule.next_due(state.known, now).map_or(Duration::MAX, |due| due.since(now));
        if !state.is_stopping && !wait.is_zero() {
            state = self.wake.wait_timeout(state, wait).unwrap_or_else(PoisonError::into_inner).0;
        }
        !state.is_stopping
    }
}

/// The times from which the next work counts.
#[derive(Debug, Default)]
pub(super) struct WriteBackSchedule {
    /// When the last write-back began, or the first log began to wait; `None` while no log waits.
    pause_began: Option<Monotonic>,
    checkpoint_not_before: Monotonic,
    growth_not_before: Monotonic,
    /// `None` while the journal has no records.
    next_tick: Option<Monotonic>,
    /// Whether more frames may be due for their erasure since the last tick.
    is_erasing: bool,
}

impl WriteBackSchedule {
    /// The earliest time for this maintenance. Checkpoints and growth each have their own: a
    /// journal that cannot grow depends on its checkpoints, so a refused file must not delay them.
    const fn maintenance_not_before(&mut self, work: JournalWork) -> &mut Monotonic {
        if work.needs_checkpoint {
            &mut self.checkpoint_not_before
        } else {
            &mut self.growth_not_before
        }
    }

    fn write_back_due(&mut self, work: JournalWork, now: Monotonic) -> Option<Monotonic> {
        self.pause_began = work.write_back_pause.map(|_| self.pause_began.unwrap_or(now));
        Some(self.pause_began?.plus(work.write_back_pause?))
    }

    fn tick_due(&mut self, work: JournalWork, now: Monotonic) -> Option<Monotonic> {
        self.next_tick = work.has_records.then(|| self.next_tick.unwrap_or_else(|| now.plus(TICK)));
        self.next_tick
    }

    fn next_due(&mut self, work: JournalWork, now: Monotonic) -> Option<Monotonic> {
        let maintenance = work.needs_maintenance.then_some(*self.maintenance_not_before(work));
        let is_due = self.is_erasing || work.has_awaited_frames;
        let erasure = if is_due { Some(now) } else { self.tick_due(work, now) };
        self.write_back_due(work, now).into_iter().chain(maintenance).chain(erasure).min()
    }

    /// Does the work that is due. Returns false if the directory has gone offline by it.
    pub(super) fn run_due(&mut self, dir: &LogDir, now: Monotonic, threads_max: usize) -> bool {
        if self.tick_due(dir.journal_work(), now).is_some_and(|due| now >= due) {
            dir.tick_journal();
            self.next_tick = Some(now.plus(TICK));
            self.is_erasing = true;
        }
        self.is_erasing |= dir.journal_work().has_awaited_frames;
        // One file at a time, so that urgent write-backs do not wait.
        if self.is_erasing && !dir.erase_old_frames() {
            self.is_erasing = false;
            if dir.is_offline() {
                return false;
            }
        }
        let work = dir.journal_work();
        let not_before = self.maintenance_not_before(work);
        if work.needs_maintenance && now >= *not_before && !dir.maintain_journal() {
            *not_before = now.plus(RETRY_AFTER);
            return !dir.is_offline();
        }
        if self.write_back_due(work, now).is_none_or(|due| now < due) {
            return true;
        }
        let is_urgent = work.write_back_pause == Some(Duration::ZERO);
        let logs = dir.write_backs(if is_urgent { threads_max * LOGS_PER_THREAD } else { 1 });
        self.pause_began = Some(if logs.is_empty() { now.plus(RETRY_AFTER) } else { now });
        parallel_for_each(&logs, threads_max, WriteBack::run).iter().all(Result::is_ok)
    }
}
