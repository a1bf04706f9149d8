//! Tiered storage on one broker: executes the steps of the product's planners, each after a random
//! delay, and runs retention.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_cluster::{Catalog, ControllerRequest, ErasedCopy, Image, Ownership};
use thalweg_partition::PartitionTable;
use thalweg_protocol::{BrokerId, LeaderEpoch, TopicPartition};
use thalweg_runtime::{Clock, Monotonic};
use thalweg_service::tiering::{
    BuildOrder, CatalogStep, CatalogWriter, ErasureContext, Led, LogStarts, Mended, Mending,
    RetentionFacts, SchemasConfirmation, StoreErasure, SweepScope, Sweeper, ThinningThread,
    UploadFacts, UploadStep, Uploads, led_partitions, newest_catalog, store_catalog,
};
use thalweg_tiering::{Chain, Objects};

use super::process::ProcessContext;
use super::submissions::{RequestPurpose, Submissions};
use crate::tiering::Timing;
use crate::totals::Occurrence;

const TICK: Duration = Duration::from_millis(100);
const RETENTION_INTERVAL: Duration = Duration::from_millis(300);

/// The time that most steps take at most.
const USUAL_STEP_MS_MAX: u64 = 20;

/// The parts of the process on which the driver works during one event.
pub struct Host<'a> {
    pub table: &'a PartitionTable,
    pub image: &'a Arc<Image>,
    pub submissions: &'a mut Submissions,
    /// `None` without `tiering.url`.
    pub objects: Option<&'a Objects>,
    pub now: Monotonic,
    pub clock: &'a dyn Clock,
}

impl Host<'_> {
    fn submit(&mut self, purpose: RequestPurpose, request: &ControllerRequest) {
        self.submissions.submit(purpose, request, self.image, self.now);
    }

    fn awaits(&self, purpose: &RequestPurpose) -> bool {
        self.submissions.is_under_way(|it| it == purpose)
    }
}

#[derive(Debug)]
enum Work {
    Upload(Box<UploadStep>),
    ReadOldest(Chain),
    Catalog(CatalogStep),
    Sweep(Arc<Catalog>),
    Mend(Box<Led>),
    Erase(TopicPartition),
    SweepForOrders,
}

#[derive(Debug)]
pub struct TieringDriver {
    timing: Timing,
    uploads: Uploads,
    starts: LogStarts,
    catalogs: CatalogWriter,
    sweeper: Sweeper,
    erasures: BTreeMap<TopicPartition, StoreErasure>,
    /// Each with the time at which it takes effect and ends.
    pending: Vec<(Monotonic, Work)>,
    next_tick: Monotonic,
    next_round: Monotonic,
}

/// The simulated store answers at once.
pub(super) fn at_once<T>(requests: impl Future<Output = T>) -> T {
    requests.now_or_never().unwrap()
}

impl TieringDriver {
    pub fn new(me: BrokerId, timing: Timing) -> Self {
        Self {
            timing,
            uploads: Uploads::new(timing.uploads),
            starts: LogStarts::default(),
            catalogs: CatalogWriter::new(me, timing.uploads.interval),
            sweeper: Sweeper::new(timing.sweeps),
            erasures: BTreeMap::new(),
            pending: Vec::new(),
            next_tick: Monotonic::ZERO,
            next_round: Monotonic::ZERO,
        }
    }

    /// Does all work that is due.
    pub fn run(&mut self, host: &mut Host<'_>, context: &mut ProcessContext<'_>) {
        let now = host.now;
        let due: Vec<_> = self.pending.extract_if(.., |(at, _)| *at <= now).collect();
        if due.is_empty() && now < self.next_tick {
            return;
        }
        for (_, work) in due {
            self.execute(work, host, context);
            self.check_invariants();
        }
        if now >= self.next_tick {
            self.next_tick = now.plus(TICK);
            self.observe(host, context);
            self.check_invariants();
        }
        for step in self.uploads.next(now, &mut || context.rng.u64(..)) {
            self.begin(Work::Upload(Box::new(step)), now, context);
        }
        self.uploads.check_invariants().unwrap();
        if host.objects.is_some() {
            self.control(host, context);
        }
    }

    fn check_invariants(&self) {
        self.uploads.check_invariants().unwrap();
        self.starts.check_invariants().unwrap();
        self.sweeper.check_invariants().unwrap();
    }

    fn begin(&mut self, work: Work, now: Monotonic, context: &mut ProcessContext<'_>) {
        let ms_max = self.timing.step_ms_max;
        let ms_max = if context.rng.u8(..20) == 0 { ms_max } else { ms_max.min(USUAL_STEP_MS_MAX) };
        self.pending.push((now.plus(Duration::from_millis(context.rng.u64(1..=ms_max))), work));
    }

    /// Shows the planners the partitions that this broker leads, and applies retention.
    fn observe(&mut self, host: &mut Host<'_>, context: &mut ProcessContext<'_>) {
        let mut led = led_partitions(host.table, host.image);
        self.uploads.observe(led.iter().filter_map(UploadFacts::of).collect(), host.now);
        self.starts.observe(&led);
        let is_round = host.now >= self.next_round;
        if is_round && host.objects.is_some() {
            self.begin_mending(&led, host, context);
            confirm_schemas(host);
        }
        if is_round {
            self.begin_erasures(&led, host, context);
        }
        led.retain(|led| is_round || self.starts.is_urgent(led));
        if !host.awaits(&RequestPurpose::Retention) {
            let mut facts: Vec<_> = led.iter().map(RetentionFacts::of).collect();
            facts.retain(|facts| facts.is_current(host.table));
            let round =
                self.starts.round(&facts, host.clock.expiry_time(), host.clock.trusted_time());
            for chain in round.reads {
                self.begin(Work::ReadOldest(chain), host.now, context);
            }
            if !round.raises.is_empty() {
                context.log(|| format!("raises {:?}", round.raises));
                let request = ControllerRequest::RaiseStarts { raises: round.raises };
                host.submit(RequestPurpose::Retention, &request);
            }
        }
        if is_round {
            self.next_round = host.now.plus(RETENTION_INTERVAL);
            trim_logs(host, context);
        }
    }

    fn begin_mending(&mut self, led: &[Led], host: &Host<'_>, context: &mut ProcessContext<'_>) {
        if self.pending.iter().any(|(_, work)| matches!(work, Work::Mend(_))) {
            return;
        }
        for led in led.iter().filter(|led| led.head.is_some_and(|head| head.suspicion.is_some())) {
            self.begin(Work::Mend(Box::new(led.clone())), host.now, context);
        }
    }

    /// Followers have no cache, so they only wait for their uploads from before the order.
    fn begin_erasures(&mut self, led: &[Led], host: &Host<'_>, context: &mut ProcessContext<'_>) {
        self.erasures.retain(|_, erasure| erasure.is_current(host.image));
        if self
            .pending
            .iter()
            .any(|(_, work)| matches!(work, Work::Erase(_) | Work::SweepForOrders))
        {
            return;
        }
        if self.catalogs.written().is_some() && SweepScope::ordered(host.image).next().is_some() {
            self.begin(Work::SweepForOrders, host.now, context);
        }
        let upload_epochs = self.uploads.oldest_epochs();
        for (topic_partition, order) in host.image.erasures().orders() {
            let Ok(partition) = host.table.get(topic_partition) else { continue };
            let entry = host.image.partition(topic_partition).unwrap();
            if upload_epochs.get(&topic_partition).is_some_and(|it| *it < entry.leader_epoch) {
                continue;
            }
            let leads = led.iter().any(|led| led.partition.topic_partition() == topic_partition);
            if leads && host.objects.is_some() {
                self.begin(Work::Erase(topic_partition), host.now, context);
            } else if entry.leader != host.table.me()
                && !partition.leads_in(LeaderEpoch::FIRST)
                && partition.erasure().settled_store() < order.number
            {
                partition.erasure().settle_store(order.number);
            }
        }
    }

    fn erase(
        &mut self,
        topic_partition: TopicPartition,
        host: &mut Host<'_>,
        context: &mut ProcessContext<'_>,
    ) {
        let image = host.image;
        let leads = image.partition(topic_partition).is_some_and(|it| it.leader == host.table.me());
        let is_awaited = image.awaited_copies(topic_partition).contains(&ErasedCopy::Store);
        let Some(partition) = host.table.get(topic_partition).ok().filter(|_| leads && is_awaited)
        else {
            return;
        };
        let begin = || StoreErasure::of(image, topic_partition).unwrap();
        let erasure = self.erasures.entry(topic_partition).or_insert_with(begin);
        let objects = host.objects.unwrap();
        let number = erasure.number();
        let settle = || {
            objects.forget(topic_partition);
            partition.erasure().settle_store(number);
        };
        let thread = ThinningThread::Current;
        let attempt =
            ErasureContext { objects, image: &|| Arc::clone(image), settle: &settle, thread };
        let result = at_once(erasure.attempt(&attempt));
        context.log(|| format!("erases {partition} in the store: {result:?}"));
        if let Ok(confirmation) = result {
            let request = ControllerRequest::ConfirmErasures { confirmations: vec![confirmation] };
            host.submit(RequestPurpose::Heads, &request);
        }
    }

    /// Begins the controller's next step for a catalog, and its next sweep.
    fn control(&mut self, host: &Host<'_>, context: &mut ProcessContext<'_>) {
        let is_writing = self.pending.iter().any(|(_, work)| matches!(work, Work::Catalog(_)));
        if !is_writing && !host.awaits(&RequestPurpose::Catalog) {
            let step =
                self.catalogs.next(host.image, host.now, host.clock.wall(), context.rng.u64(..));
            self.catalogs.check_invariants(host.image, host.now).unwrap();
            if let Some(step) = step {
                self.begin(Work::Catalog(step), host.now, context);
            }
        }
        if self.catalogs.written().is_none() {
            self.pending.retain(|(_, work)| !matches!(work, Work::Sweep(_)));
            self.sweeper = Sweeper::new(self.timing.sweeps);
        } else if !self.pending.iter().any(|(_, work)| matches!(work, Work::Sweep(_))) {
            let at = host.now.plus(self.timing.sweep_delay);
            self.pending
                .extend(self.catalogs.written().map(|it| (at, Work::Sweep(Arc::clone(it)))));
        }
    }

    fn execute(&mut self, work: Work, host: &mut Host<'_>, context: &mut ProcessContext<'_>) {
        match work {
            Work::Upload(step) => self.upload(*step, host, context),
            Work::ReadOldest(chain) => {
                let oldest = host.objects.and_then(|objects| at_once(objects.oldest(&chain)).ok());
                self.starts.list_read(&chain, oldest);
            }
            Work::Catalog(step) => self.write_catalog(step, host, context),
            Work::Sweep(catalog) => self.sweep(&catalog, SweepScope::All, host, context),
            Work::Mend(led) => self.mend(&led, host, context),
            Work::Erase(topic_partition) => self.erase(topic_partition, host, context),
            Work::SweepForOrders => {
                if let Some(catalog) = self.catalogs.written().cloned() {
                    self.sweep(&catalog, SweepScope::Orders, host, context);
                }
            }
        }
    }

    fn sweep(
        &mut self,
        catalog: &Catalog,
        scope: SweepScope,
        host: &mut Host<'_>,
        context: &mut ProcessContext<'_>,
    ) {
        let image = host.image;
        let now = host.clock.expiry_time();
        let swept = at_once(self.sweeper.sweep(
            host.objects.unwrap(),
            catalog,
            &|| Arc::clone(image),
            now,
            scope,
        ));
        context.log(|| format!("sweeps from {}: {swept:?}", catalog.label().name));
        context.totals.note(Occurrence::SweptObject, swept.deleted_objects);
        if let Some(report) = swept.report(image) {
            host.submit(RequestPurpose::Suspicions, &report);
        }
    }

    fn mend(&self, led: &Led, host: &mut Host<'_>, context: &mut ProcessContext<'_>) {
        let objects = host.objects.unwrap();
        let newest = at_once(newest_catalog(&**objects.store()));
        if !newest.is_ok_and(|newest| host.image.tiering().ownership(newest) == Ownership::Owner) {
            return;
        }
        let rebuild = |order: BuildOrder| std::future::ready(order.rebuild(&led.partition));
        let limits = self.timing.uploads.limits;
        let random = context.rng.u64(..);
        let stored = at_once(Mending { objects, led, limits, random, rebuild }.run());
        context.log(|| format!("mends {}: {stored:?}", led.partition));
        let partition = led.partition.topic_partition();
        let request = match stored {
            Ok(Mended::Wholly { .. }) => {
                let checked = vec![(partition, led.head.unwrap().suspicion.unwrap())];
                ControllerRequest::ClearSuspicions { checked }
            }
            Ok(Mended::AwaitsEpoch { .. }) => ControllerRequest::RestartUploads { partition },
            Err(_) => return,
        };
        host.submit(RequestPurpose::Suspicions, &request);
    }

    fn upload(&mut self, step: UploadStep, host: &mut Host<'_>, context: &mut ProcessContext<'_>) {
        let now = host.now;
        match step {
            UploadStep::ReadList(job, chain) => {
                let list = at_once(host.objects.unwrap().list_after(&chain));
                self.uploads.list_read(job, list.map_err(|it| it.to_string()), now);
            }
            UploadStep::Build(job, order) => {
                let partition = host.table.get(job.partition).map_err(|it| it.to_string());
                let built = partition.and_then(|partition| order.build(&partition));
                if let Err(problem) = &built {
                    context.log(|| format!("cannot build an object: {problem}"));
                }
                self.uploads.built(job, built, now);
            }
            UploadStep::Upload(job, built) => {
                let stored = at_once(host.objects.unwrap().writer().upload(&built));
                let stored = stored.map_err(|it| it.to_string());
                context.log(|| {
                    format!("uploads {}: {stored:?}", built.object.name.key(job.partition))
                });
                context.totals.note(Occurrence::UploadedObject, stored.is_ok().into());
                context.totals.note(Occurrence::FailedUpload, stored.is_err().into());
                self.uploads.stored(job, stored, now);
            }
            UploadStep::Check => {
                let newest =
                    host.objects.and_then(|it| at_once(newest_catalog(&**it.store())).ok());
                self.uploads.checked(newest.map(|it| host.image.tiering().ownership(it)), now);
            }
            UploadStep::Commit(extensions) => {
                context.log(|| format!("commits {extensions:?}"));
                host.submit(RequestPurpose::Heads, &ControllerRequest::ExtendHeads { extensions });
            }
        }
    }

    fn write_catalog(
        &mut self,
        step: CatalogStep,
        host: &mut Host<'_>,
        context: &mut ProcessContext<'_>,
    ) {
        let store = host.objects.unwrap().store();
        match step {
            CatalogStep::Check => {
                if let Ok(newest) = at_once(newest_catalog(&**store)) {
                    self.catalogs.checked(newest);
                }
            }
            CatalogStep::Submit(request) => host.submit(RequestPurpose::Catalog, &request),
            CatalogStep::Store(catalog) => {
                let name = catalog.label().name;
                let stored = at_once(store_catalog(&**store, name, catalog.encode()));
                context.log(|| format!("stores catalog {name}: {:?}", stored.as_ref().err()));
                if stored.is_ok() {
                    context.totals.note(Occurrence::StoredCatalog, 1);
                    self.catalogs.stored();
                }
            }
        }
    }
}

/// The simulated store gets no copy of the schemas, but catalogs wait for the confirmation.
fn confirm_schemas(host: &mut Host<'_>) {
    let is_awaited = host.image.catalog_awaits_schemas() && !host.awaits(&RequestPurpose::Schemas);
    if let Some(confirmation) =
        SchemasConfirmation::of(host.table, host.image).filter(|_| is_awaited)
    {
        host.submit(RequestPurpose::Schemas, &confirmation.request(None));
    }
}

/// Applies local retention. The checks do not know the records that it would delete in other
/// topics.
fn trim_logs(host: &Host<'_>, context: &mut ProcessContext<'_>) {
    for partition in host.table.online().iter().filter(|it| it.settings().tiering.is_some()) {
        let before = partition.reader().local_start();
        // Ignore the result: a failure changes the state of the directory.
        drop(partition.clean(host.clock));
        let local_start = partition.reader().local_start();
        if before < local_start {
            context.log(|| format!("{partition}: local start {local_start}"));
            context.totals.note(Occurrence::TrimmedLog, 1);
        }
    }
}
