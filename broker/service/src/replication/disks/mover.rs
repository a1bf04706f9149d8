//! The thread that moves replicas between this broker's disks, one at a time.
//!
//! It copies a log in [passes](super::passes) while the log is in use. When little is left, the
//! assignment gets the copy for the switch.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::MetadataIndex;
use thalweg_config::BrokerConfig;
use thalweg_metrics::amount;
use thalweg_partition::{Directory, Partition, PartitionError};
use thalweg_protocol::DirectoryId;
use thalweg_runtime::{Clock, Monotonic};
use thalweg_storage::{CopyError, FutureLog};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::balancer::{DiskBalancer, DiskMove, DiskMoveReason};
use super::measure::{automatic, local_disks, orders, why_held};
use super::moves::{DiskMoveProgress, DiskMoves};
use super::passes::{AfterPass, Passes};
use crate::replication::usage::usable_bytes;

/// The pause between two looks at the disks.
const INTERVAL: Duration = Duration::from_secs(1);

/// The logs are measured at least this often, even if no free space and no metadata has changed.
const IDLE_INTERVAL: Duration = Duration::from_secs(30);

/// The pause between two looks at a state that changes soon.
const POLL: Duration = Duration::from_millis(10);

/// The rate of a move that only evens out, in bytes per second.
const EVENING_RATE: u64 = 50 << 20;

/// The longest wait for the old files of a replica to go.
const REMOVAL_WAIT_MAX: Duration = Duration::from_secs(30);

/// A copy that lacks little, for the assignment's switch.
#[derive(Debug)]
pub struct ReadyCopy {
    pub replica: Arc<Partition>,
    pub copy: FutureLog,
    /// Gets the reason if the switch fails. The copy's folder is left alone until this is dropped.
    pub failure: mpsc::Sender<String>,
}

pub struct DiskMover {
    pub moves: Arc<DiskMoves>,
    pub config: Arc<BrokerConfig>,
    pub clock: Arc<dyn Clock>,
    /// Leads to the assignment.
    pub copies: mpsc::Sender<ReadyCopy>,
    /// Runs the timers.
    pub runtime: Handle,
    pub stop: CancellationToken,
}

/// The move that the thread works on.
struct RunningMove<'a> {
    replica: Arc<Partition>,
    target: &'a Arc<Directory>,
    reason: DiskMoveReason,
    balancer: &'a mut DiskBalancer,
    last_review: Monotonic,
}

/// The metadata and the free space of each disk. While they stay the same, so does the decision.
type DiskState = (MetadataIndex, Vec<Option<u64>>);

/// Why a replica has not moved.
enum MoveError {
    /// The move is no longer wanted, or the broker stops.
    Stopped,
    Failed(String),
}

impl From<CopyError> for MoveError {
    fn from(error: CopyError) -> Self {
        match error {
            CopyError::Stopped => Self::Stopped,
            error => Self::Failed(error.to_string()),
        }
    }
}

impl DiskMover {
    /// Moves replicas until the broker stops. Blocks.
    pub fn run(self) {
        self.remove_unfinished_copies();
        if self.moves.dirs().count() == 1 {
            return;
        }
        let mut balancer = DiskBalancer::default();
        let mut idle: Option<(DiskState, Monotonic)> = None;
        while !self.stop.is_cancelled() {
            let state = self.disk_state();
            let now = self.clock.now();
            let is_unchanged = |(seen, time): &(DiskState, Monotonic)| {
                *seen == state && now.since(*time) < IDLE_INTERVAL
            };
            if idle.as_ref().is_some_and(is_unchanged) {
                let is_woken = self.wait_for_change();
                idle = idle.filter(|_| !is_woken);
                continue;
            }
            self.moves.remove_finished_orders();
            if let Some(chosen) = self.next_move(&mut balancer) {
                self.carry_out(chosen, &mut balancer);
                idle = None;
            } else {
                idle = (!self.wait_for_change()).then_some((state, now));
            }
        }
    }

    /// A copy from before this start cannot continue, because its source may have changed.
    fn remove_unfinished_copies(&self) {
        for dir in self.moves.dirs() {
            for partition in dir.folders().unwrap_or_default().futures {
                if let Err(error) = dir.remove_future(partition) {
                    tracing::warn!(%partition, %error, "cannot remove an unfinished copy");
                }
            }
        }
    }

    fn disk_state(&self) -> DiskState {
        let free = self.moves.dirs().map(|dir| usable_bytes(dir)).collect();
        (self.moves.metadata.image().index(), free)
    }

    fn next_move(&self, balancer: &mut DiskBalancer) -> Option<DiskMove> {
        let table = &self.moves.table;
        let image = self.moves.metadata.image();
        let is_serving = image.broker(table.me()).is_some_and(|it| !it.fenced && !it.stopping);
        if !is_serving {
            return None;
        }
        let now = self.clock.now();
        let failed = self.moves.recently_failed(now);
        let disks = local_disks(table, &image, |partition| !failed.contains(&partition));
        balancer.next_move(&disks, automatic(&image), now)
    }

    fn carry_out(&self, chosen: DiskMove, balancer: &mut DiskBalancer) {
        let DiskMove { partition, from, to, reason } = chosen;
        let table = &self.moves.table;
        let replica = table.get(partition).ok().filter(|it| it.dir().directory_id() == from);
        let Some((replica, target)) = replica.zip(self.directory(to)) else { return };
        let source = Arc::clone(replica.directory());
        let name = replica.to_string();
        let last_review = self.clock.now();
        let mut running = RunningMove { replica, target, reason, balancer, last_review };
        let moved = self.copy(&mut running).and_then(|copy| self.switch(running, copy));
        self.moves.set_running(None);
        target.metrics().disk_move_remaining_bytes.set(0);
        let from = source.dir().path().display();
        let to = target.dir().path().display();
        match moved {
            Ok(()) => {
                target.metrics().disk_moves.increment(1);
                tracing::info!(partition = name, %from, %to, reason = reason.name(), "moved a replica to another disk");
                self.wait_for_removal(&source);
            }
            // The assignment may still be busy with the copy. The next start removes it.
            Err(_) if self.stop.is_cancelled() => return,
            Err(MoveError::Stopped) => self.wait(INTERVAL / 10),
            Err(MoveError::Failed(error)) => {
                target.metrics().disk_move_failures.increment(1);
                let is_new = target.is_new_fault("move between disks", &error);
                thalweg_runtime::warn_or_debug!(is_new, partition = name, %from, %to, %error, "a replica stays on its disk; trying again in a minute");
                self.moves.note_failure(partition, error, self.clock.now());
            }
        }
        // After a failure, the next move of this replica or the next start tries again.
        drop(target.dir().remove_future(partition));
        target.dir().check_space();
    }

    /// Copies the log until little is missing, and the controller is known to answer.
    fn copy(&self, running: &mut RunningMove<'_>) -> Result<FutureLog, MoveError> {
        let mut copy = FutureLog::create(running.replica.reader(), running.target.dir())?;
        self.show(running, &copy, None);
        let mut passes = Passes::default();
        loop {
            let before_bytes = copy.missing_bytes();
            self.copy_pass(running, &mut copy, passes.is_throttled())?;
            // The log stays closed until the controller has answered.
            while !self.moves.table.has_current_settings() {
                self.show(running, &copy, Some("the controller does not answer"));
                self.wait(INTERVAL);
                self.copy_pass(running, &mut copy, false)?;
            }
            match passes.end_pass(before_bytes, copy.missing_bytes()) {
                AfterPass::CopyAgain => {}
                AfterPass::Switch => return Ok(copy),
                AfterPass::GiveUp => {
                    let reason = "its log grows as fast as it is copied; slow its producers down";
                    return Err(MoveError::Failed(reason.to_owned()));
                }
            }
        }
    }

    fn copy_pass(
        &self,
        running: &mut RunningMove<'_>,
        copy: &mut FutureLog,
        is_throttled: bool,
    ) -> Result<(), MoveError> {
        let copied_bytes = &running.target.metrics().disk_move_bytes;
        let mut left = copy.missing_bytes();
        while left > 0 {
            let began = self.clock.now();
            let Some(bytes) = copy.copy_piece()? else { break };
            copied_bytes.increment(bytes);
            left = left.saturating_sub(bytes).min(copy.missing_bytes());
            self.show(running, copy, None);
            if !self.pace(running, if is_throttled { bytes } else { 0 }, began) {
                return Err(MoveError::Stopped);
            }
        }
        copy.copy_side_files(&mut |bytes| {
            copied_bytes.increment(bytes);
            !self.stop.is_cancelled()
        })?;
        if self.is_wanted(running) { Ok(()) } else { Err(MoveError::Stopped) }
    }

    /// Waits until `bytes` have taken their time since `began`. Returns whether the move goes on.
    fn pace(&self, running: &mut RunningMove<'_>, bytes: u64, began: Monotonic) -> bool {
        while self.is_wanted(running) {
            // The rate may be raised during the wait.
            let micros = (bytes * 1_000_000).checked_div(self.rate(running.reason)).unwrap_or(0);
            let left = Duration::from_micros(micros).saturating_sub(self.clock.now().since(began));
            if left.is_zero() {
                return true;
            }
            self.wait(left.min(INTERVAL / 10));
        }
        false
    }

    /// In bytes per second; 0 means no limit.
    fn rate(&self, reason: DiskMoveReason) -> u64 {
        let image = self.moves.metadata.image();
        let settings = image.settings();
        let configured = self.config.replica_catch_up_bytes_per_second_max.get();
        let usual = settings.catch_up_rate().unwrap_or(configured);
        match reason {
            DiskMoveReason::Order => {
                settings.disk_move_rate(self.moves.table.me()).unwrap_or(usual)
            }
            DiskMoveReason::Evening if usual == 0 => EVENING_RATE,
            DiskMoveReason::Evening => usual.min(EVENING_RATE),
            DiskMoveReason::Drain | DiskMoveReason::Relief => usual,
        }
    }

    fn is_wanted(&self, running: &mut RunningMove<'_>) -> bool {
        let table = &self.moves.table;
        let replica = &running.replica;
        let target = running.target.dir();
        let image = self.moves.metadata.image();
        let ordered = orders(table).get(&replica.topic_partition()).copied();
        let has_reason = match running.reason {
            DiskMoveReason::Order => ordered == Some(target.directory_id()),
            DiskMoveReason::Drain => replica.dir().is_draining(),
            DiskMoveReason::Relief => true,
            DiskMoveReason::Evening => ordered.is_none(),
        };
        has_reason
            && automatic(&image).allows(running.reason)
            && !self.stop.is_cancelled()
            && !target.is_draining()
            && table
                .get(replica.topic_partition())
                .is_ok_and(|current| Arc::ptr_eq(&current, replica))
            && why_held(&image, table.me(), replica).is_none()
            && !self.gives_way(running)
    }

    /// Whether a slow move that only evens out holds up a move that matters.
    fn gives_way(&self, running: &mut RunningMove<'_>) -> bool {
        let now = self.clock.now();
        if running.reason != DiskMoveReason::Evening || now.since(running.last_review) < INTERVAL {
            return false;
        }
        running.last_review = now;
        self.next_move(running.balancer).is_some_and(|next| next.reason != DiskMoveReason::Evening)
    }

    fn show(&self, running: &RunningMove<'_>, copy: &FutureLog, waits_for: Option<&str>) {
        let RunningMove { replica, target, reason, .. } = running;
        let remaining_bytes = copy.missing_bytes();
        target.metrics().disk_move_remaining_bytes.set(amount(remaining_bytes));
        self.moves.set_running(Some(DiskMoveProgress {
            partition: replica.topic_partition(),
            from: Arc::clone(replica.dir()),
            to: Arc::clone(target.dir()),
            reason: *reason,
            total_bytes: replica.reader().bytes_on_disk().max(remaining_bytes),
            remaining_bytes,
            remaining_offsets: replica.reader().log_end().since(copy.copied_end()).max(0),
            waits_for: waits_for.map(str::to_owned),
        }));
    }

    /// Passes the copy to the assignment, and waits until the log is open again.
    fn switch(&self, running: RunningMove<'_>, copy: FutureLog) -> Result<(), MoveError> {
        let RunningMove { replica, target, .. } = running;
        let partition = replica.topic_partition();
        let (failure, mut failures) = mpsc::channel(1);
        let switched = async {
            self.copies.send(ReadyCopy { replica, copy, failure }).await.ok()?;
            let reason = failures.recv().await;
            while failures.recv().await.is_some() {}
            reason
        };
        let failure = self.runtime.block_on(self.stop.run_until_cancelled(switched));
        let failure = failure.ok_or(MoveError::Stopped)?;
        loop {
            match self.moves.table.get(partition) {
                Err(PartitionError::ChangesDisk { .. }) if !self.stop.is_cancelled() => {
                    self.wait(POLL);
                }
                Ok(replica) if Arc::ptr_eq(replica.directory(), target) => return Ok(()),
                _ => return Err(failure.map_or(MoveError::Stopped, MoveError::Failed)),
            }
        }
    }

    /// Until the old files are gone, the source would seem fuller than it is.
    fn wait_for_removal(&self, source: &Directory) {
        let dir = source.dir();
        let began = self.clock.now();
        while dir.folders().is_ok_and(|found| !found.deleted.is_empty())
            && self.clock.now().since(began) < REMOVAL_WAIT_MAX
            && !self.stop.is_cancelled()
        {
            self.wait(POLL);
        }
        dir.check_space();
    }

    fn directory(&self, id: DirectoryId) -> Option<&Arc<Directory>> {
        self.moves.table.directories().iter().find(|it| it.dir().directory_id() == id)
    }

    /// Waits for one interval. Returns true at once when an order or a drain changes.
    fn wait_for_change(&self) -> bool {
        let changed = async { tokio::time::timeout(INTERVAL, self.moves.changed.notified()).await };
        matches!(self.runtime.block_on(self.stop.run_until_cancelled(changed)), Some(Ok(())))
    }

    fn wait(&self, duration: Duration) {
        let sleep = async { tokio::time::sleep(duration).await };
        self.runtime.block_on(self.stop.run_until_cancelled(sleep));
    }
}
