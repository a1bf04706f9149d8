//! Keeps the copy of the schema registry in the store current, on the leader of `_schemas`.

use std::sync::Arc;
use std::time::Duration;

use thalweg_foundation::MutexExt;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_remote::Objects;
use tokio::time::{Instant, timeout};

use super::options::TieringOptions;
use crate::base::run_blocking;
use crate::cluster::{CatalogName, Image};
use crate::coordinator::{Leadership, SchemaRegistry};
use crate::tiering::catalogs::find_ownership;
use crate::tiering::schemas::{may_store, schemas_confirmation, store_schemas};

/// The time for a new leader to load the registry. The load continues until the next attempt.
const LOAD_MAX: Duration = Duration::from_secs(10);

/// The state of the log whose copy was found in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Copied {
    partition: TopicPartition,
    epoch: LeaderEpoch,
    end: Offset,
    attachments: u32,
}

struct Copier<'a> {
    options: &'a TieringOptions,
    objects: &'a Objects,
    registry: &'a SchemaRegistry,
    copied: Option<Copied>,
    /// When the copy in the store is compared again, even if the registry has not changed.
    next_check: Instant,
}

/// Runs until it is cancelled.
pub(crate) async fn copy_schemas(options: TieringOptions, registry: Arc<SchemaRegistry>) {
    let Some(objects) = &options.objects else { return };
    let mut ticks = options.ticks();
    let mut copier = Copier {
        options: &options,
        objects,
        registry: &registry,
        copied: None,
        next_check: Instant::now(),
    };
    loop {
        let image = ticks.next().await;
        let mut error = None;
        if let Some((name, confirmation)) = schemas_confirmation(&options.table, &image) {
            let is_confirmed = image.tiering().claim().schemas_stored == Some(name);
            if is_confirmed && Instant::now() < copier.next_check {
                continue;
            }
            match copier.copy(&image, name).await {
                Ok(true) if !is_confirmed => options.submit(confirmation).await,
                Ok(true) => {}
                Ok(false) => {
                    tokio::time::sleep(options.config.tiering.interval_ms.duration()).await;
                }
                Err(reason) => error = Some(format!("the schemas cannot be stored: {reason}")),
            }
        }
        options.report.locked().schemas_error = error;
    }
}

impl Copier<'_> {
    /// Returns whether the store has all schemas now; false if the cluster does not own the store.
    async fn copy(&mut self, image: &Image, name: CatalogName) -> Result<bool, String> {
        let TieringOptions { table, config, metadata, .. } = self.options;
        let topic = image.stored_registry().ok_or("there is no registry")?;
        let at = topic.partition_ids().next().ok_or("_schemas has no partition")?;
        let partition = table.get(at).map_err(|error| error.to_string())?;
        let epoch = topic.partitions[0].leader_epoch;
        let state = timeout(LOAD_MAX, self.registry.state(Leadership { partition, epoch })).await;
        let state =
            state.map_err(|_| "the registry is not loaded yet")?.map_err(|it| it.to_string())?;
        let attachments = image.tiering().claim().attachments;
        let current = Some(Copied { partition: at, epoch, end: state.end(), attachments });
        if self.copied == current && Instant::now() < self.next_check {
            return Ok(true);
        }
        let store = &**self.objects.store();
        let found = find_ownership(store, &|| metadata.image()).await;
        if !may_store(image, found.map_err(|error| error.to_string())?.1) {
            return Ok(false);
        }
        let copy = run_blocking(move || state.to_copy()).await;
        store_schemas(store, name, copy).await.map_err(|error| error.to_string())?;
        self.copied = current;
        self.next_check = Instant::now() + config.tiering.sweep_delay_ms.duration();
        Ok(true)
    }
}
