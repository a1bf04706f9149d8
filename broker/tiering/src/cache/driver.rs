//! Serves reads from cached [blocks](thalweg_storage::object), and runs the loads on the runtime of
//! the store.
//!
//! The `Ledger` accounts for the memory of the blocks, and `Misses` has the waiting readers. A
//! reader that finishes a block starts the read-ahead, which loads a run of consecutive blocks with
//! each request.
//!
//! A miss starts a task that finds the block, waits in line for memory and loads the block. The end
//! of a load wakes all readers that wait for an offset of its block, whichever task they have
//! started.

use std::future::poll_fn;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use thalweg_metrics::{StoreMetrics, amount};
use thalweg_protocol::{Isolation, LeaderEpoch, Offset, TimestampMs, TopicPartition};
use thalweg_runtime::Monotonic;
use thalweg_runtime::log_rate_limiter::LogRateLimiter;
use thalweg_safeguards::MutexExt;
use thalweg_safeguards::invariants::Violation;
use thalweg_storage::object::{Block, BlockEntry, BlockRead, Trailer, partition_folder};
use thalweg_storage::{EpochEnd, LogSlice, Read, ReadError, TimedOffset};
use tokio::time::{Instant, sleep};

use super::early_trailers::EarlyTrailers;
use super::epoch_ends::EpochEnds;
use super::ledger::{
    CHARGE_MIN, CacheAdmission, CacheUser, Ledger, Lookup, Position, REQUEST_BYTES_MAX,
    RequestAhead, Stage,
};
use super::misses::{Misses, POSITIONS_MAX};
use crate::checked::{Checked, Invariants};
use crate::objects::{Chain, Objects, RemoteError, check_range};
use crate::store::{ObjectRange, Store, StoreClient, StoreError, StoreErrorKind, StoreOperation};

/// Responses release their bytes without a notice, so the first load in line looks for memory at
/// this interval.
const MEMORY_POLL: Duration = Duration::from_millis(5);

/// The trailers get this fraction of the memory.
const TRAILERS_DIVISOR: usize = 8;

/// A run of blocks that one request reads ahead has at most this fraction of the memory.
const RUN_DIVISOR: u64 = 16;

/// The most trailers that are loaded ahead of one reader. A small object needs two requests in a
/// row.
const TRAILERS_AHEAD_MAX: u64 = 24;

#[derive(Clone, Copy, Debug)]
pub struct CacheRead {
    pub chain: Chain,
    /// The epoch of the leader that reads.
    pub leader_epoch: LeaderEpoch,
    pub read: BlockRead,
    pub purpose: CacheUser,
}

/// A reader's need for the block at a position.
#[derive(Clone, Copy, Debug)]
struct Demand {
    chain: Chain,
    position: Position,
    purpose: CacheUser,
}

impl Demand {
    const fn new(
        chain: Chain,
        leader_epoch: LeaderEpoch,
        offset: Offset,
        purpose: CacheUser,
    ) -> Self {
        let position = Position { partition: chain.partition, leader_epoch, offset };
        Self { chain, position, purpose }
    }
}

/// Cheap to clone.
#[derive(Clone, Debug)]
pub struct Cache {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    client: StoreClient,
    objects: Objects,
    early_trailers: EarlyTrailers,
    epoch_ends: EpochEnds,
    began: Instant,
    /// Readers repeat a read that has met damage.
    damage_log: LogRateLimiter,
    state: Checked<State>,
    run_bytes_max: u64,
    /// Held while a run is copied into its blocks, and so is in memory twice. The ledger leaves
    /// room for one run.
    copying: Mutex<()>,
    /// Held by the load that gets memory next. Tokio's mutex serves in order.
    line: tokio::sync::Mutex<()>,
    /// Queues may use only half of the memory. Their loads take this lock before `line`, so that
    /// they never hold up consumers when that half is full.
    queue_line: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct State {
    ledger: Ledger,
    misses: Misses,
}

impl Invariants for State {
    fn check_invariants(&self) -> Result<(), Violation> {
        self.ledger.check_invariants()?;
        self.misses.check_invariants()
    }
}

impl Cache {
    pub fn new(client: StoreClient, bytes_max: usize) -> Self {
        let trailer_bytes = bytes_max / TRAILERS_DIVISOR;
        let run_bytes_max = REQUEST_BYTES_MAX.min(bytes_max as u64 / RUN_DIVISOR);
        let ledger = Ledger::new((bytes_max - trailer_bytes) as u64 - run_bytes_max);
        let objects = Objects::new(Arc::new(client.clone()), trailer_bytes);
        let shared = Shared {
            early_trailers: EarlyTrailers::new(client.clone(), objects.clone()),
            epoch_ends: EpochEnds::new(client.clone(), objects.clone()),
            objects,
            client,
            run_bytes_max,
            copying: Mutex::default(),
            began: Instant::now(),
            damage_log: LogRateLimiter::default(),
            state: Checked::new(State { ledger, misses: Misses::default() }),
            line: tokio::sync::Mutex::default(),
            queue_line: tokio::sync::Mutex::default(),
        };
        Self { shared: Arc::new(shared) }
    }

    pub fn objects(&self) -> &Objects {
        &self.shared.objects
    }

    /// The memory of the blocks that are cached or being loaded.
    pub fn bytes(&self) -> u64 {
        self.shared.state.locked().ledger.bytes()
    }

    /// Drops the blocks and trailers of a partition whose objects are rewritten. A load that is
    /// under way is repeated.
    pub fn forget(&self, partition: TopicPartition) {
        self.objects().forget(partition);
        self.change_ledger(|ledger| ledger.forget(partition));
    }

    /// Drops the blocks with deleted records. `log_start` returns `None` for a partition without a
    /// head.
    pub fn forget_deleted(&self, log_start: &dyn Fn(TopicPartition) -> Option<Offset>) {
        self.change_ledger(|ledger| ledger.forget_deleted(log_start, self.shared.now()));
    }

    fn change_ledger(&self, change: impl FnOnce(&mut Ledger)) {
        let mut state = self.shared.state.locked();
        change(&mut state.ledger);
        self.shared.count(|metrics| metrics.cache_bytes.set(amount(state.ledger.bytes())));
    }

    /// Reads from one block. Returns `None` if the block has to be loaded; the load outlives the
    /// caller, and wakes `waker`.
    pub fn read(
        &self,
        request: &CacheRead,
        waker: &Waker,
    ) -> Result<Option<Read<LogSlice>>, ReadError> {
        let shared = &self.shared;
        let from = request.read.from;
        check_range(&request.chain, from)?;
        let demand = Demand::new(request.chain, request.leader_epoch, from, request.purpose);
        let block = shared.block_or_wait(&demand, waker).map_err(|it| it.into_read_error(from))?;
        let Some(block) = block else { return Ok(None) };
        shared.count(|metrics| metrics.cache_hits.increment(1));
        let read = block.read(&request.read);
        let next = read.as_ref().map_or(from, Read::next);
        let window = shared.state.locked().ledger.advance(demand.position, next, shared.now());
        if let Some(window) = window {
            shared.client.spawn(Arc::clone(shared).read_ahead(demand, next, window));
        }
        read.map(Some)
    }

    /// The largest leader epoch that is not above `wanted`, and its end, which must lie within the
    /// chain. The search outlives the caller, and wakes `waker`.
    pub fn poll_epoch_end(
        &self,
        chain: &Chain,
        leader_epoch: LeaderEpoch,
        wanted: LeaderEpoch,
        waker: &Waker,
    ) -> Poll<Result<EpochEnd, StoreError>> {
        self.shared.epoch_ends.poll(chain, leader_epoch, wanted, waker)
    }

    /// The largest timestamp in the block of `offset`. Never waits: the time is unknown until the
    /// trailer is loaded.
    pub fn time_at(&self, chain: &Chain, offset: Offset) -> Option<TimestampMs> {
        let trailer = self.shared.early_trailers.get_or_load(*chain, offset)?;
        Some(trailer.blocks_from(offset).first()?.largest_timestamp)
    }

    /// The first record with a timestamp of `time` or later; see [`Block::first_at_time`]. The
    /// caller sets the deadline.
    pub async fn offset_at_time(
        &self,
        chain: &Chain,
        leader_epoch: LeaderEpoch,
        time: TimestampMs,
        consumer: Option<Isolation>,
    ) -> Result<Option<TimedOffset>, ReadError> {
        let block_at = |offset| self.block_at(*chain, leader_epoch, offset);
        self.objects().offset_at_time(chain, time, consumer, block_at).await
    }

    /// The record with the largest timestamp, or the first of several. The caller sets the
    /// deadline.
    pub async fn max_timestamp(
        &self,
        chain: &Chain,
        leader_epoch: LeaderEpoch,
    ) -> Result<Option<TimedOffset>, ReadError> {
        let block_at = |offset| self.block_at(*chain, leader_epoch, offset);
        self.objects().max_timestamp(chain, block_at).await
    }

    /// Waits for a block. It then counts as read in part: a consumer often begins there, but other
    /// loads may evict it.
    async fn block_at(
        &self,
        chain: Chain,
        leader_epoch: LeaderEpoch,
        offset: Offset,
    ) -> Result<Arc<Block>, ReadError> {
        let shared = &self.shared;
        let demand = Demand::new(chain, leader_epoch, offset, CacheUser::Consumer);
        let loaded = poll_fn(|context| {
            shared
                .block_or_wait(&demand, context.waker())
                .transpose()
                .map_or(Poll::Pending, Poll::Ready)
        });
        let block = loaded.await.map_err(|error| error.into_read_error(offset))?;
        shared.state.locked().ledger.advance(demand.position, offset, shared.now());
        Ok(block)
    }
}

impl Shared {
    fn now(&self) -> Monotonic {
        Monotonic::new(self.began.elapsed())
    }

    fn count(&self, count: impl FnOnce(&StoreMetrics)) {
        if let Some(metrics) = self.client.metrics() {
            count(metrics);
        }
    }

    fn block_or_wait(
        self: &Arc<Self>,
        demand: &Demand,
        waker: &Waker,
    ) -> Result<Option<Arc<Block>>, RemoteError> {
        let position = demand.position;
        let mut state = self.state.locked();
        let is_loading = match state.ledger.look_up(position) {
            Lookup::Ready(block) => return Ok(Some(block)),
            Lookup::Loading => true,
            Lookup::Absent => false,
        };
        if let Some(error) = state.misses.error(position, self.now()) {
            return Err(error);
        }
        let is_new = !state.misses.is_waiting(position);
        if is_new && state.misses.is_full() {
            let key = partition_folder(position.partition);
            let detail = format!("{POSITIONS_MAX} reads are waiting");
            return Err(StoreError::new(
                StoreOperation::Get,
                &key,
                StoreErrorKind::TimedOut,
                detail,
            )
            .into());
        }
        let displaced = state.misses.wait(position, waker, self.now());
        drop(state);
        displaced.into_iter().for_each(Waker::wake);
        self.count(|metrics| metrics.cache_misses.increment(is_new.into()));
        if is_new && !is_loading {
            self.client.spawn(Arc::clone(self).serve(*demand));
        }
        Ok(None)
    }

    async fn serve(self: Arc<Self>, demand: Demand) {
        let position = demand.position;
        let only = position..position.at(position.offset.next());
        let trailer = match self.objects.find(&demand.chain, position.offset).await {
            Ok(trailer) => trailer,
            Err(error) => return self.fail(only, &error),
        };
        let Some(entry) = trailer.blocks_from(position.offset).first() else {
            return self.fail(only, &RemoteError::lost(&trailer));
        };
        if self.wait_for_memory(&demand, entry).await {
            self.finish(&demand, entry, self.objects.block(&trailer, entry).await);
        }
    }

    /// Returns false if another load serves the reader.
    async fn wait_for_memory(&self, demand: &Demand, entry: &BlockEntry) -> bool {
        let _queue_turn = match demand.purpose {
            CacheUser::Queue => Some(self.queue_line.lock().await),
            CacheUser::Consumer => None,
        };
        let mut turn = self.line.lock().await;
        loop {
            let claim = {
                let mut state = self.state.locked();
                if !state.misses.is_waiting(demand.position) {
                    return false;
                }
                state.ledger.claim(
                    demand.position,
                    entry,
                    demand.purpose,
                    Stage::Wanted,
                    self.now(),
                )
            };
            match claim {
                CacheAdmission::Granted => return true,
                CacheAdmission::Present => return false,
                CacheAdmission::Full => sleep(MEMORY_POLL).await,
                CacheAdmission::QueuesFull => {
                    drop(turn);
                    sleep(MEMORY_POLL).await;
                    turn = self.line.lock().await;
                }
            }
        }
    }

    /// Starts requests until `window` bytes from the offset `from` on are cached or being loaded.
    async fn read_ahead(self: Arc<Self>, demand: Demand, from: Offset, window: u64) {
        loop {
            let due = self.state.locked().ledger.next_ahead(demand.position.at(from), window);
            let due = due.filter(|request| demand.chain.contains(request.offset));
            let Some(RequestAhead { offset, bytes }) = due else {
                return;
            };
            // The reader will get the error when it arrives there.
            let Ok(trailer) = self.objects.find(&demand.chain, offset).await else { return };
            // Load the next trailers early, or the requests would pause at the end of each object.
            let object = trailer.object;
            let count = (window / object.batch_bytes.max(CHARGE_MIN)).clamp(1, TRAILERS_AHEAD_MAX);
            let count = if trailer.blocks.len() > 1 { 1 } else { count };
            for first in self.objects.uncached(&demand.chain, object.name.end, count).await {
                self.early_trailers.get_or_load(demand.chain, first);
            }
            let bytes = bytes.min(self.run_bytes_max);
            let run = self.claim_run(&demand, trailer.blocks_from(offset), bytes);
            if run.is_empty() {
                return;
            }
            self.client.spawn(Arc::clone(&self).load_run(demand, trailer, run));
        }
    }

    /// Claims the first blocks, for one request of about `bytes`. Takes no memory for which a load
    /// waits.
    fn claim_run(&self, demand: &Demand, entries: &[BlockEntry], bytes: u64) -> Vec<BlockEntry> {
        let is_queue_waiting =
            demand.purpose == CacheUser::Queue && self.queue_line.try_lock().is_err();
        let Ok(_turn) = self.line.try_lock() else { return Vec::new() };
        let Some(first) = entries.first().filter(|_| !is_queue_waiting) else { return Vec::new() };
        let mut state = self.state.locked();
        let now = self.now();
        let is_claimed = |entry: &&BlockEntry| {
            (*entry == first || entry.range.end - first.range.start <= bytes)
                && state.ledger.claim(demand.position, entry, demand.purpose, Stage::Ahead, now)
                    == CacheAdmission::Granted
        };
        entries.iter().take_while(is_claimed).cloned().collect()
    }

    async fn load_run(
        self: Arc<Self>,
        demand: Demand,
        trailer: Arc<Trailer>,
        run: Vec<BlockEntry>,
    ) {
        let mut blocks = match self.intact_blocks(&trailer, &run).await {
            Ok(blocks) => blocks.into_iter(),
            Err(error) => {
                for entry in &run {
                    self.finish(&demand, entry, Err(error.clone().into()));
                }
                return;
            }
        };
        for entry in &run {
            let block = match blocks.next().flatten() {
                Some(block) => Ok(block),
                None => self.objects.block(&trailer, entry).await,
            };
            self.finish(&demand, entry, block);
        }
    }

    /// Loads a run of several blocks with one request. The caller loads each block that the result
    /// lacks.
    async fn intact_blocks(
        &self,
        trailer: &Trailer,
        run: &[BlockEntry],
    ) -> Result<Vec<Option<Block>>, StoreError> {
        let [first, .., last] = run else { return Ok(Vec::new()) };
        let key = trailer.object.name.key(trailer.partition);
        let content = match self
            .client
            .get(&key, ObjectRange::Range(first.range.start..last.range.end))
            .await
        {
            Err(error)
                if matches!(error.cause, StoreErrorKind::Missing | StoreErrorKind::Short) =>
            {
                return Ok(Vec::new());
            }
            content => content?,
        };
        let _copying = self.copying.locked();
        let mut rest = content.bytes;
        let block = |entry: &BlockEntry| {
            let length = usize::try_from(entry.bytes()).unwrap_or(usize::MAX).min(rest.len());
            // Copy the bytes, so that a slow reader of one block does not hold the whole run.
            Block::new(trailer, entry, Bytes::copy_from_slice(&rest.split_to(length))).ok()
        };
        Ok(run.iter().map(block).collect())
    }

    fn finish(&self, demand: &Demand, entry: &BlockEntry, block: Result<Block, RemoteError>) {
        let position = demand.position;
        let now = self.now();
        let positions = position.at(entry.offsets.start)..position.at(entry.offsets.end);
        if let Err(error) = &block {
            self.report(position, error);
        } else if demand.purpose == CacheUser::Queue {
            self.count(|metrics| metrics.queue_read_bytes.increment(entry.bytes()));
        }
        let mut state = self.state.locked();
        let asked = state.misses.last_asked(positions.clone());
        let wakers = state.misses.resolve(positions.clone(), block.as_ref().err(), now);
        state.ledger.fill(positions.end, block.ok(), asked, now);
        self.count(|metrics| metrics.cache_bytes.set(amount(state.ledger.bytes())));
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
    }

    fn fail(&self, positions: Range<Position>, error: &RemoteError) {
        self.report(positions.start, error);
        let wakers = self.state.locked().misses.resolve(positions, Some(error), self.now());
        wakers.into_iter().for_each(Waker::wake);
    }

    fn report(&self, position: Position, error: &RemoteError) {
        self.objects.known_damage().note(position.partition, error);
        if matches!(error, RemoteError::Damaged { .. }) {
            self.count(|metrics| metrics.damaged_reads.increment(1));
            let is_new = self.damage_log.is_new(&error.to_string(), self.now());
            thalweg_runtime::error_or_debug!(is_new, "{error}");
        }
    }
}
