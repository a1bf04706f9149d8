//! The controller's work on the store: executes the steps of the [`CatalogWriter`], and starts the
//! sweeps.
//!
//! During the hold after a take-over, a sweep deletes no object. The two tasks share the last
//! written catalog through a channel; `None` there cancels the sweep.

use std::sync::Arc;
use std::time::Duration;

use thalweg_cluster::Catalog;
use thalweg_metrics::amount;
use thalweg_protocol::TopicId;
use thalweg_runtime::run_blocking;
use thalweg_safeguards::MutexExt;
use thalweg_tiering::Objects;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::options::TieringOptions;
use crate::tiering::catalogs::{CatalogStep, CatalogWriter, newest_catalog, store_catalog};
use crate::tiering::sweep::{Sweep, SweepOptions, SweepScope, Sweeper};
use crate::tiering::thinning::ThinningThread;

/// With hourly sweeps, each partition is listed once a day. That finds missing objects, and those
/// of failed uploads.
const LISTING_PERIOD: usize = 24;

/// The longest time between two looks for orders.
const ORDERS_TICK_MAX: Duration = Duration::from_secs(10);

const STALLED: &str =
    "the leader of _schemas has not stored the schemas of its records; see `thalweg cluster check`";

/// The last catalog that this broker has written, while it is the controller.
type Written = Option<Arc<Catalog>>;

/// Runs until it is cancelled.
pub(super) async fn write_catalogs(options: TieringOptions, written: watch::Sender<Written>) {
    let Some(objects) = &options.objects else { return };
    let interval = options.config.tiering.interval_ms.duration();
    let mut writer = CatalogWriter::new(options.table.me(), interval);
    let mut ticks = options.ticks();
    loop {
        ticks.next().await;
        loop {
            let time = options.clock.wall();
            let random = fastrand::u64(..);
            let step = writer.next(&options.metadata.image(), options.clock.now(), time, random);
            written.send_replace(writer.written().cloned());
            let Some(step) = step else { break };
            match step {
                // The uploader of this broker reports a failing store.
                CatalogStep::Check => {
                    if let Ok(newest) = newest_catalog(&**objects.store()).await {
                        writer.checked(newest);
                    }
                }
                CatalogStep::Submit(request) => options.submit(*request).await,
                CatalogStep::Store(catalog) => {
                    if store(&options, objects, catalog).await {
                        writer.stored();
                    }
                }
            }
        }
        let image = options.metadata.image();
        if image.controller() != options.table.me() {
            options.report.locked().catalog_error = None;
        } else if writer.is_stalled(&image, options.clock.now()) {
            report_catalog(&options, Some(STALLED.to_owned()));
        }
    }
}

/// Returns whether the store has confirmed the catalog.
async fn store(options: &TieringOptions, objects: &Objects, catalog: Arc<Catalog>) -> bool {
    let name = catalog.label().name;
    let bytes = run_blocking(move || catalog.encode()).await;
    let stored = store_catalog(&**objects.store(), name, bytes).await;
    report_catalog(options, stored.as_ref().err().map(ToString::to_string));
    stored.is_ok()
}

fn report_catalog(options: &TieringOptions, error: Option<String>) {
    let counter =
        if error.is_some() { &options.metrics.catalog_failures } else { &options.metrics.catalogs };
    counter.increment(1);
    let error = error.map(|error| {
        format!("the catalog cannot be stored, so no record leaves the disks: {error}")
    });
    let former = std::mem::replace(&mut options.report.locked().catalog_error, error.clone());
    if let (None, Some(error)) = (former, &error) {
        tracing::error!("{error}");
    }
}

/// Runs until it is cancelled. Each sweep works from the catalog that was the last when its delay
/// began.
pub(super) async fn sweep_store(options: TieringOptions, mut written: watch::Receiver<Written>) {
    let Some(objects) = &options.objects else { return };
    let hold = options.config.tiering.take_over_hold_ms.duration();
    let thread = ThinningThread::Blocking;
    let new_sweeper =
        || Sweeper::new(SweepOptions { hold, listing_period: LISTING_PERIOD, thread });
    let newest = written.clone();
    let mut sweeper = new_sweeper();
    loop {
        let last = written.wait_for(Option::is_some).await.ok().and_then(|last| last.clone());
        // `has_changed` fails once the task that writes the catalogs has ended.
        let Some(catalog) = last.filter(|_| written.has_changed().is_ok()) else { return };
        let delayed_sweep = async {
            // After an error, the sweep tries again and reports it.
            if let Ok(end) = sweeper.hold_end(&**objects.store(), catalog.label().name).await {
                options.report.locked().hold_end = end;
            }
            let due = Instant::now() + options.config.tiering.sweep_delay_ms.duration();
            sweep_for_orders(&options, objects, &mut sweeper, &newest, due).await;
            let now = options.clock.expiry_time();
            sweeper
                .sweep(objects, &catalog, &|| options.metadata.image(), now, SweepScope::All)
                .await
        };
        let withdrawn = async { drop(written.wait_for(Option::is_none).await) };
        let swept = tokio::select! {
            biased;
            () = withdrawn => None,
            swept = delayed_sweep => Some(swept),
        };
        if let Some(swept) = swept {
            report_sweep(&options, swept).await;
            continue;
        }
        sweeper = new_sweeper();
        // The next sweep shows these figures, possibly on another controller.
        options.metrics.missing_objects.set(0);
        options.metrics.unknown_folders.set(0);
        let mut report = options.report.locked();
        report.hold_end = None;
        report.sweep = None;
    }
}

/// Until the time `due`, sweeps what erasures wait for, from the newest catalog. The delay protects
/// only readers of older catalogs, and an erasure is worth more.
async fn sweep_for_orders(
    options: &TieringOptions,
    objects: &Objects,
    sweeper: &mut Sweeper,
    newest: &watch::Receiver<Written>,
    due: Instant,
) {
    let tick = options.config.tiering.interval_ms.duration().min(ORDERS_TICK_MAX);
    loop {
        sleep_until(due.min(Instant::now() + tick)).await;
        if Instant::now() >= due {
            return;
        }
        let image = || options.metadata.image();
        let Some(catalog) = newest.borrow().clone() else { continue };
        for scope in urgent_scopes(options, &catalog) {
            let now = options.clock.expiry_time();
            let swept = sweeper.sweep(objects, &catalog, &image, now, scope).await;
            count_changes(options, &swept);
            if let Some(report) = swept.report(&image()) {
                options.submit(report).await;
            }
            if let Some(problem) = &swept.problem {
                let is_new = options.is_new_fault("sweep", problem);
                thalweg_runtime::warn_or_debug!(
                    is_new,
                    problem,
                    "the sweep for an erasure is incomplete"
                );
            }
        }
    }
}

/// The orders, and the requested topics whose purge or end of tiering is in the catalog.
fn urgent_scopes(options: &TieringOptions, catalog: &Catalog) -> Vec<SweepScope> {
    let image = options.metadata.image();
    let saved = catalog.image();
    let is_saved = |id: &TopicId| match image.topic(*id) {
        Some(topic) => saved.topic(*id).is_some_and(|it| it.is_tiered() == topic.is_tiered()),
        None => saved.was_deleted(*id),
    };
    let mut report = options.report.locked();
    let topics = report.topics_to_sweep.extract_if(.., is_saved).map(SweepScope::Topic);
    let orders = SweepScope::ordered(&image).next().map(|_| SweepScope::Orders);
    orders.into_iter().chain(topics).collect()
}

fn count_changes(options: &TieringOptions, swept: &Sweep) {
    options.metrics.swept_objects.increment(swept.deleted_objects);
    options.metrics.rewritten_objects.increment(swept.rewritten_objects);
    options.metrics.rewritten_bytes.increment(swept.rewritten_bytes);
}

async fn report_sweep(options: &TieringOptions, swept: Sweep) {
    if let Some(report) = swept.report(&options.metadata.image()) {
        options.submit(report).await;
    }
    let metrics = &options.metrics;
    metrics.sweeps.increment(1);
    count_changes(options, &swept);
    metrics.missing_objects.set(amount(swept.missing_objects));
    metrics.unknown_folders.set(amount(swept.unknown_folders));
    if let Some(problem) = &swept.problem {
        metrics.sweep_failures.increment(1);
        tracing::warn!(problem, "the sweep of the store is incomplete");
    }
    if swept.missing_objects > 0 {
        tracing::error!(
            objects = swept.missing_objects,
            "objects are missing in the store; check the bucket's own expiry rules, and run `thalweg remote verify`"
        );
    }
    options.report.locked().sweep = Some((options.clock.wall(), swept));
}
