//! The controller's work on the store: executes the steps of the [`CatalogWriter`], and starts the sweeps.

use std::sync::Arc;

use thalweg_foundation::MutexExt;
use thalweg_remote::{Condition, Objects};
use tokio::sync::watch;

use super::options::TieringOptions;
use crate::base::run_blocking;
use crate::cluster::Catalog;
use crate::metrics::amount;
use crate::tiering::catalogs::{CatalogStep, CatalogWriter, newest_catalog};
use crate::tiering::sweep::sweep;

/// The last catalog that this broker has written, while it is the controller.
type Written = Option<Arc<Catalog>>;

/// Runs until it is cancelled.
pub(crate) async fn write_catalogs(options: TieringOptions, written: watch::Sender<Written>) {
    let Some(objects) = &options.objects else { return };
    let interval = options.config.tiering.interval_ms.duration();
    let (mut writer, mut ticks) =
        (CatalogWriter::new(options.table.me(), interval), options.ticks());
    loop {
        ticks.next().await;
        loop {
            let label = (options.clock.wall(), fastrand::u64(..));
            let step = writer.next(&options.metadata.image(), options.clock.now(), label);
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
        if options.metadata.image().controller() != options.table.me() {
            options.report.locked().catalog_error = None;
        }
    }
}

/// Returns whether the store has confirmed the catalog.
async fn store(options: &TieringOptions, objects: &Objects, catalog: Arc<Catalog>) -> bool {
    let key = catalog.label().name.key();
    let bytes = run_blocking(move || catalog.encode()).await;
    let error = objects.store().put(&key, bytes, Condition::Always).await.err();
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
    error.is_none()
}

/// Runs until it is cancelled. Each sweep works from the catalog that was the last when its delay began.
pub(crate) async fn sweep_store(options: TieringOptions, mut written: watch::Receiver<Written>) {
    let (Some(objects), metrics) = (&options.objects, &options.metrics) else { return };
    loop {
        let last = written.wait_for(Option::is_some).await.ok().and_then(|last| last.clone());
        let Some(catalog) = last.filter(|_| written.has_changed().is_ok()) else { return };
        let delayed_sweep = async {
            tokio::time::sleep(options.config.tiering.sweep_delay_ms.duration()).await;
            sweep(objects, &catalog, &|| options.metadata.image()).await
        };
        let withdrawn = async { drop(written.wait_for(Option::is_none).await) };
        let swept = tokio::select! {
            biased;
            () = withdrawn => {
                // The next sweep shows these figures, possibly on another controller.
                metrics.missing_objects.set(0);
                metrics.unknown_folders.set(0);
                continue;
            }
            swept = delayed_sweep => swept,
        };
        metrics.sweeps.increment(1);
        metrics.swept_objects.increment(swept.deleted_objects);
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
}
