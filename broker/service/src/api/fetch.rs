//! Reads record batches, and waits until there are enough or no more fit into the response.

mod attempt;
mod session;

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerId, Isolation, LeaderEpoch, Offset, TopicPartition};
use tokio_util::sync::CancellationToken;

use self::attempt::FetchAttempt;
pub use self::session::{Resting, SessionFetch};
use thalweg_partition::{Fetched, ReadFrom};

use super::read_replica::{Location, Routing, route};
use super::standing_fetch::StandingFetch;
use super::{
    Authorized, Call, Checked, ClientMeter, Failure, Guard, Operation, Services, Started, Wait,
};

/// The time for which a fetch without records waits for a load from the store, even if it has asked
/// for less.
const LOAD_WAIT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub struct Request {
    pub from: ReadFrom,
    pub isolation: Isolation,
    /// The consumer's rack.
    pub rack: Option<String>,
    /// Whether the client accepts a gap in place of batches that have lost all their records.
    pub accepts_gaps: bool,
    /// Whether the client can read such batches. A client that cannot must accept gaps.
    pub accepts_empty_batches: bool,
    pub wait_max: Duration,
    pub bytes_min: usize,
    pub bytes_max: usize,
    /// Whether to return a first batch that is larger than the limits. Otherwise a reader could
    /// never get past it.
    pub at_least_one: bool,
    pub items: Vec<FetchItem>,
    pub session: Option<SessionFetch>,
}

#[derive(Clone, Copy, Debug)]
pub struct FetchItem {
    pub partition: TopicPartition,
    pub leader_epoch: LeaderEpoch,
    pub last_epoch: LeaderEpoch,
    pub offset: Offset,
    pub bytes_max: usize,
    /// Items with lower turns have the first claim on the bytes of the response, and among equal
    /// turns earlier items have. The partitions of a session have different turns.
    pub turn: u64,
    /// The follower to which the consumer is sent. The handler sets it.
    pub preferred_replica: Option<BrokerId>,
}

/// The records of each partition, in the order of the request. The woken partitions of its
/// [session](SessionFetch) follow.
#[derive(Debug)]
pub struct Response {
    pub items: Vec<(TopicPartition, Result<Fetched, Failure>)>,
    /// For the next fetch of the session.
    pub resting: Option<Box<Resting>>,
}

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::ForRecords;

    /// A client needs the right to read even if it claims to be a replica.
    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Response> {
        let permit = guard.partitions(
            Operation::Read,
            &mut self.items,
            |item| item.partition,
            |it: &mut Response| &mut it.items,
        );
        if permit.has_withheld() {
            // Like any other failure of a partition, a refusal ends the wait.
            self.wait_max = Duration::ZERO;
        }
        Ok(permit)
    }

    /// Reads the available records, and waits if they are fewer than the client wants.
    fn begin(mut self, Checked { services, mut context, .. }: Checked<Self>) -> Started<Response> {
        let bytes_max = services.config.limits.fetch_bytes_max.bytes();
        self.bytes_max = self.bytes_max.min(usize::try_from(bytes_max).unwrap_or(usize::MAX));
        self.wait_max = self.wait_max.min(context.timeout);
        if let Some(allowance) = context.fetch_allowance {
            self.limit_to(allowance);
        }
        self.apply_rack(&services, &context.listener);
        let mut attempt = self.attempt(&context.standing_fetch).with_cache(services.cache.clone());
        let is_read = attempt.update_now(&services.table, &self);
        if is_read && attempt.is_final(&self) {
            let response = attempt.into_response(&self, &context.standing_fetch);
            return Started::Ready(Ok(response.counted(&context.meter)));
        }
        Started::pending(async move {
            let request = Arc::new(self);
            if !is_read {
                attempt = read_in_pool(&services, &request, attempt).await;
            }
            let mut wait_max = request.wait_max;
            if attempt.awaits_load() {
                wait_max = wait_max.max(LOAD_WAIT.min(context.timeout / 2));
            }
            attempt = wait(&services, &request, attempt, wait_max, context.early_end.take()).await;
            Ok(attempt.into_late_response(&request, &services, &context).counted(&context.meter))
        })
    }
}

impl Response {
    fn counted(self, meter: &ClientMeter) -> Self {
        meter.read(self.items.iter().filter_map(|(partition, result)| {
            Some((partition.topic, result.as_ref().ok()?.bytes() as u64))
        }));
        self
    }
}

impl Request {
    /// Whether the fetch waits if there are no records.
    const fn waits(&self) -> bool {
        !self.wait_max.is_zero() && self.bytes_min > 0
    }

    fn attempt(&mut self, standing: &StandingFetch) -> FetchAttempt {
        let resumed = self.session.as_mut().and_then(SessionFetch::take_resumed);
        FetchAttempt::new(self, resumed.unwrap_or_else(|| standing.take()))
    }

    /// Applies a quota. The fetch must not wait for more bytes than it may read, and batches rarely
    /// fill a limit exactly.
    fn limit_to(&mut self, allowance: usize) {
        self.bytes_max = self.bytes_max.min(allowance);
        self.bytes_min = self.bytes_min.min(allowance.div_ceil(2));
        self.at_least_one = allowance > 0;
    }

    /// Lets followers serve a consumer in their rack.
    fn apply_rack(&mut self, services: &Services, listener: &str) {
        let (ReadFrom::Leader, Some(rack)) = (self.from, &self.rack) else { return };
        let positions = self.items.iter().map(|item| (item.partition, item.offset));
        match route(services, Location { rack, listener }, positions) {
            Routing::Leader => {}
            Routing::Local => self.from = ReadFrom::InSyncReplica,
            Routing::Redirect(redirects) => {
                for (place, broker) in redirects {
                    self.items[place].preferred_replica = Some(broker);
                    // The consumer cannot read this partition until it has the response.
                    self.wait_max = Duration::ZERO;
                }
            }
        }
    }
}

/// Updates the attempt on a thread that may wait for the disk.
async fn read_in_pool(
    services: &Services,
    request: &Arc<Request>,
    mut attempt: FetchAttempt,
) -> FetchAttempt {
    let table = Arc::clone(&services.table);
    let request = Arc::clone(request);
    let read = move || {
        attempt.update_blocking(&table, &request);
        attempt
    };
    services.reads.run(read).await
}

/// Reads again whenever records arrive, until there are enough, a partition fails, or the time is
/// over.
async fn wait(
    services: &Services,
    request: &Arc<Request>,
    mut attempt: FetchAttempt,
    wait_max: Duration,
    early_end: Option<CancellationToken>,
) -> FetchAttempt {
    let deadline = tokio::time::sleep(wait_max);
    tokio::pin!(deadline);
    // Without a token, this never ends.
    let early_end = early_end.unwrap_or_default();
    while !attempt.is_final(request) {
        // Also before the first wait: a read comes back empty if compaction has just replaced its
        // segment.
        if !attempt.update_now(&services.table, request) {
            attempt = read_in_pool(services, request, attempt).await;
        }
        if attempt.is_final(request) {
            break;
        }
        tokio::select! {
            () = attempt.changed() => {}
            () = &mut deadline => break,
            () = early_end.cancelled() => break,
            () = services.stop.cancelled() => break,
        }
    }
    attempt
}

#[cfg(any(test, feature = "testing"))]
impl Request {
    /// Handles the fetch without rights, racks or a timer. If the fetch has to wait, calls
    /// `meanwhile`, and reads again only if that has woken the fetch.
    pub fn read_around(
        mut self,
        table: &thalweg_partition::PartitionTable,
        standing: &StandingFetch,
        meanwhile: impl FnOnce(),
    ) -> Response {
        use futures_util::FutureExt;
        let mut attempt = self.attempt(standing);
        // An earlier wake-up must not stand in for a missing one.
        attempt.changed().now_or_never();
        attempt.update_blocking(table, &self);
        if !attempt.is_final(&self) {
            meanwhile();
            if attempt.changed().now_or_never().is_some() {
                attempt.update_blocking(table, &self);
            }
        }
        attempt.into_response(&self, standing)
    }
}
