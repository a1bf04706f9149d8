//! Executes the steps of [`Uploads`], and reports whether this broker can use the store.
//!
//! Each [update](mod@super::led_updates) brings the tiered partitions that this broker leads. The
//! cluster may upload their [backlogs](super::backlog_sizes) only while it knows the newest
//! catalog.

use std::time::Duration;

use thalweg_cluster::{ControllerRequest, Ownership, StoreProblem};
use thalweg_metrics::amount;
use thalweg_runtime::{FutureSet, run_blocking};
use thalweg_safeguards::MutexExt;
use thalweg_storage::object::{BuiltObject, ObjectList};
use thalweg_tiering::Objects;
use tokio::sync::watch;

use super::backlog_sizes::BacklogSizes;
use super::led_updates::next_led;
use super::options::TieringOptions;
use crate::tiering::catalogs::find_ownership;
use crate::tiering::led::Led;
use crate::tiering::report::StoreState;
use crate::tiering::uploads::{UploadFacts, UploadJob, UploadOptions, UploadStep, Uploads};

/// The time for the controller to respond before an unknown catalog is reported. The next check
/// tries again.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(1);

/// The result of a step.
enum Done {
    ListRead(UploadJob, Result<ObjectList, String>),
    Built(UploadJob, Box<Result<BuiltObject, String>>),
    Stored(UploadJob, Result<(), String>),
    Checked(Option<Ownership>),
    Submitted,
}

/// Runs until it is cancelled. Without a store, it only measures the backlog and reports that.
pub(super) async fn upload(options: TieringOptions, mut updates: watch::Receiver<Vec<Led>>) {
    let mut uploads = Uploads::new(UploadOptions::of(&options.config));
    let mut running = FutureSet::<Done>::default();
    let mut sizes = BacklogSizes::new(UploadFacts::of);
    options.metrics.upload_delay.set(options.config.tiering.upload_delay_ms.duration());
    loop {
        tokio::select! {
            led = next_led(&mut updates) => observe(&options, led, &mut sizes, &mut uploads).await,
            Some(done) = running.next() => {
                let now = options.clock.now();
                match done {
                    Done::ListRead(job, list) => uploads.list_read(job, list, now),
                    Done::Built(job, built) => uploads.built(job, *built, now),
                    Done::Stored(job, stored) => uploads.stored(job, stored, now),
                    Done::Checked(ownership) => uploads.checked(ownership, now),
                    Done::Submitted => {}
                }
            }
        }
        for step in uploads.next(options.clock.now(), &mut || fastrand::u64(..)) {
            running.push(execute(&options, step));
        }
    }
}

async fn observe(
    options: &TieringOptions,
    led: Vec<Led>,
    sizes: &mut BacklogSizes,
    uploads: &mut Uploads,
) {
    let image = options.metadata.image();
    let metrics = &options.metrics;
    let claim = image.tiering().claim();
    metrics.awaiting_topics.set(amount(claim.awaiting.len() as u64));
    let age_ms = claim.written.map_or(0, |catalog| options.clock.wall().since(catalog.time));
    metrics.catalog_age.set(amount(u64::try_from(age_ms / 1_000).unwrap_or(0)));
    let facts = sizes.facts(led).await;
    let now = options.clock.now();
    uploads.observe(facts, now);
    options.upload_metrics.show(uploads.governor());
    uploads.governor().report(&options.readiness);
    let backlogs = uploads.backlogs(now);
    metrics.backlog_bytes.set(amount(backlogs.values().map(|it| it.bytes).sum()));
    metrics.backlog_seconds.set(backlogs.values().map(|it| it.age).max().unwrap_or_default());
    let mut report = options.report.locked();
    report.backlogs = backlogs;
    report.upload_epochs = uploads.oldest_epochs();
}

async fn execute(options: &TieringOptions, step: UploadStep) -> Done {
    let objects = || options.objects.as_ref().expect("only the owner of a store gets this step");
    match step {
        UploadStep::ReadList(job, chain) => {
            Done::ListRead(job, objects().list_after(&chain).await.map_err(|it| it.to_string()))
        }
        UploadStep::Build(job, order) => {
            let partition = options.table.get(job.partition).map_err(|it| it.to_string());
            let build = move || partition.and_then(|partition| order.build(&partition));
            Done::Built(job, Box::new(run_blocking(build).await))
        }
        UploadStep::Upload(job, built) => {
            Done::Stored(job, store(options, objects(), &built).await)
        }
        UploadStep::Check => Done::Checked(check(options).await),
        UploadStep::Commit(extensions) => {
            options.submit(ControllerRequest::ExtendHeads { extensions }).await;
            Done::Submitted
        }
    }
}

async fn store(
    options: &TieringOptions,
    objects: &Objects,
    built: &BuiltObject,
) -> Result<(), String> {
    let metrics = &options.metrics;
    let name = built.object.name;
    if let Err(error) = objects.writer().upload(built).await {
        metrics.upload_failures.increment(1);
        let is_new = options.is_new_fault("upload", &error);
        thalweg_runtime::warn_or_debug!(is_new, %error, "an upload has failed; trying again");
        return Err(error.to_string());
    }
    metrics.uploaded_objects.increment(1);
    metrics.uploaded_bytes.increment(built.object.bytes);
    if built.object.is_lost() {
        metrics.lost_offsets.increment(name.end.since(name.first).unsigned_abs());
        tracing::warn!(partition = %built.partition, from = %name.first, to = %name.end, "no replica has these records: storing them as a lost range");
    }
    Ok(())
}

/// Finds out whether the store has the cluster's catalog; `None` if that is unknown.
async fn check(options: &TieringOptions) -> Option<Ownership> {
    let Some(objects) = &options.objects else {
        publish(options, StoreState::Unusable(StoreProblem::NotConfigured), None).await;
        return None;
    };
    let image = || options.metadata.image();
    let (newest, ownership) = match find_ownership(&**objects.store(), &image).await {
        Ok(found) => found,
        Err(error) => {
            let failing = StoreState::Unusable(StoreProblem::Failing);
            publish(options, failing, Some(error.to_string())).await;
            return None;
        }
    };
    options.report.locked().newest_catalog = newest;
    let state = match ownership {
        Ownership::Owner => StoreState::Ready,
        Ownership::Unused => StoreState::Starting,
        Ownership::Missing => StoreState::Unusable(StoreProblem::NoCatalog),
        Ownership::Foreign => StoreState::Unusable(StoreProblem::UnknownCatalog),
    };
    // A broker that is cut off does not know the catalogs that its own cluster has written
    // meanwhile.
    if ownership != Ownership::Foreign || reaches_controller(options).await {
        publish(options, state, None).await;
    }
    Some(ownership)
}

/// Tests the contact with the controller by repeating this broker's last report, which changes
/// nothing.
async fn reaches_controller(options: &TieringOptions) -> bool {
    let broker = options.table.me();
    let problem = options.metadata.image().tiering().problems().get(&broker).copied();
    let request = ControllerRequest::ReportStore { broker, problem };
    Box::pin(options.metadata.submit(request, CONTACT_TIMEOUT)).await.is_ok()
}

/// Shows the result of a check. A problem raises an alarm only after two checks in a row have found
/// it, because a single check may have used an outdated image.
async fn publish(options: &TieringOptions, state: StoreState, error: Option<String>) {
    let former = {
        let mut report = options.report.locked();
        report.check_error.clone_from(&error);
        std::mem::replace(&mut report.state, state)
    };
    if state.problem().is_some() && former != state {
        return;
    }
    let image = options.metadata.image();
    let broker = options.table.me();
    let problem = state.problem().filter(|_| image.tiered_topics().next().is_some());
    options.metrics.store_unusable.set(u8::from(problem.is_some()));
    options.metrics.unknown_catalog.set(u8::from(problem == Some(StoreProblem::UnknownCatalog)));
    if image.tiering().problems().get(&broker).copied() == problem {
        return;
    }
    if let Some(problem) = problem {
        tracing::error!(error, "this broker cannot upload: {problem}");
    } else {
        tracing::info!("this broker can upload again");
    }
    options.submit(ControllerRequest::ReportStore { broker, problem }).await;
}
