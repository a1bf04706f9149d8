//! Reads record batches, and waits until there are enough.

use std::sync::Arc;
use std::time::Duration;

use thalweg_protocol::{BrokerId, Isolation, LeaderEpoch, Offset, TopicPartition};
use tokio_util::sync::CancellationToken;

use super::in_pool::ITEMS_AT_ONCE;
use super::read_replica::{Location, Routing, route};
use super::superseded::refuse_doubted;
use super::{Call, Checked, Context, Failure, Guard, Operation, Services, Started, Verdict, Wait};
use crate::partition::{Fetched, Partition, PartitionError, ReadFrom, ReadRequest, Reader, Table};

/// The number of reads without records after which a fetch returns their last batches.
const EMPTIED_READS_MAX: usize = 1_000;

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) from: ReadFrom,
    pub(crate) isolation: Isolation,
    /// The consumer's rack.
    pub(crate) rack: Option<String>,
    /// Whether the client accepts a gap in place of batches that compaction has emptied.
    pub(crate) accepts_gaps: bool,
    pub(crate) wait_max: Duration,
    pub(crate) bytes_min: usize,
    pub(crate) bytes_max: usize,
    /// Whether to return a first batch that is larger than the limits. Otherwise a reader could never get past it.
    pub(crate) at_least_one: bool,
    pub(crate) items: Vec<Item>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Item {
    pub(crate) partition: TopicPartition,
    pub(crate) leader_epoch: LeaderEpoch,
    pub(crate) last_epoch: LeaderEpoch,
    pub(crate) offset: Offset,
    pub(crate) bytes_max: usize,
    /// The follower to which the consumer is sent. The handler sets it.
    pub(crate) preferred_replica: Option<BrokerId>,
}

/// The records of each partition, in the order of the request.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) items: Vec<(TopicPartition, Result<Fetched, Failure>)>,
}

/// One read of all partitions of a request.
struct Attempt {
    items: Vec<(TopicPartition, Result<Fetched, Failure>)>,
    bytes: usize,
    failed: bool,
}

/// Reads one partition. Returns `None` if the read would have to wait for the disk and must not.
type Reading = fn(&Partition, &ReadRequest) -> Result<Option<Fetched>, PartitionError>;

impl Call for Request {
    type Response = Response;
    const WAIT: Wait<Self> = Wait::Ordinary;

    /// A client needs the right to read even if it claims to be a replica.
    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Response> {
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
    fn begin(
        mut self,
        services: Arc<Services>,
        mut context: Context,
        _: Checked<Self>,
    ) -> Started<Response> {
        let bytes_max = services.config.limits.fetch_bytes_max.bytes();
        self.bytes_max = self.bytes_max.min(usize::try_from(bytes_max).unwrap_or(usize::MAX));
        self.wait_max = self.wait_max.min(context.timeout);
        if let Some(allowance) = context.fetch_allowance {
            self.limit_to(allowance);
        }
        self.apply_rack(&services, &context.listener);
        let attempt = self.is_short().then(|| now(&services.table, &self)).flatten();
        let early_end = context.early_end.take();
        if let Some(attempt) = attempt {
            if attempt.is_enough(&self) || self.wait_max.is_zero() {
                return Started::Ready(Ok(attempt.into_response()));
            }
            return Started::pending(async move {
                let attempt = wait(&services, &Arc::new(self), early_end).await;
                Ok(attempt.into_late_response(&services, &context))
            });
        }
        Started::pending(async move {
            let request = Arc::new(self);
            let attempt = read(&services, &request).await;
            let enough = attempt.is_enough(&request) || request.wait_max.is_zero();
            let attempt = if enough { attempt } else { wait(&services, &request, early_end).await };
            Ok(attempt.into_late_response(&services, &context))
        })
    }
}

impl Request {
    /// Applies a quota. The fetch must not wait for more bytes than it may read, and batches rarely fill a limit exactly.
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

    /// Whether a worker thread may read all partitions while other connections wait.
    fn is_short(&self) -> bool {
        self.items.len() <= ITEMS_AT_ONCE
    }
}

/// Reads all partitions, or returns `None` if that would have to wait for the disk.
fn now(table: &Table, request: &Request) -> Option<Attempt> {
    attempt(table, request, Partition::fetch_now)
}

/// Reads all partitions, or returns `None` if `reading` does for one of them.
fn attempt(table: &Table, request: &Request, reading: Reading) -> Option<Attempt> {
    let mut attempt =
        Attempt { items: Vec::with_capacity(request.items.len()), bytes: 0, failed: false };
    for item in &request.items {
        // A consumer that is sent to a follower gets no records, but its position is checked.
        let is_served = item.preferred_replica.is_none();
        let left = if is_served { request.bytes_max.saturating_sub(attempt.bytes) } else { 0 };
        let at_least_one = is_served && request.at_least_one && attempt.bytes == 0;
        let wanted = ReadRequest {
            from: request.from,
            isolation: request.isolation,
            leader_epoch: item.leader_epoch,
            last_epoch: item.last_epoch,
            offset: item.offset,
            bytes_max: item.bytes_max.min(left),
            at_least_one,
        };
        let outcome = table.ask(item.partition, |partition| {
            Ok(match reading(partition, &wanted)? {
                Some(first) if request.accepts_gaps => {
                    skip_emptied(partition, wanted, reading, first)
                }
                first => first,
            })
        });
        let outcome = outcome.transpose()?.map_err(Failure::from).and_then(|mut fetched| {
            // Committed records are valid whoever leads now, but later ones may be on another broker.
            if item.offset >= fetched.readable_end() {
                refuse_doubted(table, item.partition)?;
            }
            fetched.preferred_replica = item.preferred_replica;
            Ok(fetched)
        });
        match &outcome {
            Ok(fetched) => attempt.bytes += fetched.bytes(),
            Err(_) => attempt.failed = true,
        }
        attempt.items.push((item.partition, outcome));
    }
    Some(attempt)
}

/// Reads on while `fetched` has no records, or returns `None` if `reading` does. A read ends with its segment, and compaction
/// may empty many segments. librdkafka takes each response without records for a record that is too large, and reports an error
/// from the eleventh on.
fn skip_emptied(
    partition: &Partition,
    wanted: ReadRequest,
    reading: Reading,
    mut fetched: Fetched,
) -> Option<Fetched> {
    for _ in 0..EMPTIED_READS_MAX {
        let next = fetched.next_if_emptied().filter(|next| *next < fetched.readable_end());
        let Some(offset) = next else { break };
        let wanted = ReadRequest { offset, last_epoch: LeaderEpoch::UNCHECKED, ..wanted };
        // The client gets the error when it fetches from that offset.
        let Ok(further) = reading(partition, &wanted) else { break };
        fetched = further?;
    }
    Some(fetched)
}

/// Reads all partitions, in the read pool if that has to wait for the disk.
async fn read(services: &Services, request: &Arc<Request>) -> Attempt {
    if request.is_short()
        && let Some(attempt) = now(&services.table, request)
    {
        return attempt;
    }
    let (table, request) = (Arc::clone(&services.table), Arc::clone(request));
    let waiting: Reading = |partition, wanted| partition.fetch(wanted).map(Some);
    let read = move || {
        attempt(&table, &request, waiting).expect("a read that may block covers every partition")
    };
    services.reads.run(read).await
}

/// Reads again whenever records arrive, until there are enough, a partition fails, or the time is over.
async fn wait(
    services: &Services,
    request: &Arc<Request>,
    early_end: Option<CancellationToken>,
) -> Attempt {
    let found = |item: &Item| services.table.get(item.partition).ok();
    let reader = Reader::new(request.items.iter().filter_map(found).collect());
    let deadline = tokio::time::sleep(request.wait_max);
    tokio::pin!(deadline);
    // Without a token, this never ends.
    let early_end = early_end.unwrap_or_default();
    loop {
        // Sees records that arrived between the first read and the registration.
        let attempt = read(services, request).await;
        if attempt.is_enough(request) {
            return attempt;
        }
        tokio::select! {
            () = reader.changed() => {}
            () = &mut deadline => return attempt,
            () = early_end.cancelled() => return attempt,
            () = services.stop.cancelled() => return attempt,
        }
    }
}

impl Attempt {
    const fn is_enough(&self, request: &Request) -> bool {
        self.failed || self.bytes >= request.bytes_min
    }

    fn into_response(self) -> Response {
        Response { items: self.items }
    }

    /// Checks the rights again, because records may have arrived after a revocation.
    fn into_late_response(mut self, services: &Services, context: &Context) -> Response {
        if context.rights.is_restricted() {
            let view = Guard::new(services, context).view();
            for (at, result) in &mut self.items {
                if let Err(failure) = view.require_by_id(Operation::Read, at.topic) {
                    *result = Err(failure);
                }
            }
        }
        self.into_response()
    }
}
