//! The list of the tasks of tiered storage, and the channels between them.

use std::sync::Arc;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;

use super::catalog_damage::recheck_catalog;
use super::confirmation::confirm_expired;
use super::controller::{sweep_store, write_catalogs};
use super::damage::recheck_damage;
use super::eraser::{drop_cached_records, erase_in_store};
use super::led_updates::send_led_updates;
use super::loss_search::search_losses;
use super::mender::mend_store;
use super::options::TieringOptions;
use super::retention::retain;
use super::schemas::{SchemaSource, copy_schemas};
use super::uploader::upload;

/// The tasks with their names. Each task runs until it is cancelled.
pub fn tasks(
    options: &TieringOptions,
    registry: Arc<dyn SchemaSource>,
) -> Vec<(&'static str, BoxFuture<'static, ()>)> {
    let (written, to_sweep) = watch::channel(None);
    let (led, updates) = watch::channel(Vec::new());
    let mut tasks = vec![
        ("updates of tiered partitions", send_led_updates(options.clone(), led).boxed()),
        ("uploads", upload(options.clone(), updates.clone()).boxed()),
        ("mending of the store", mend_store(options.clone(), updates.clone()).boxed()),
        ("erasure in the store", erase_in_store(options.clone(), updates.clone()).boxed()),
        ("cleaning of the store's cache", drop_cached_records(options.clone()).boxed()),
        ("checks for local retention", confirm_expired(options.clone(), updates.clone()).boxed()),
        ("checks of damaged objects", recheck_damage(options.clone()).boxed()),
        ("checks of the newest catalog", recheck_catalog(options.clone()).boxed()),
        ("search for lost ranges", search_losses(options.clone(), updates.clone()).boxed()),
        ("copies of the schemas", copy_schemas(options.clone(), registry).boxed()),
        ("remote retention", retain(options.clone(), updates).boxed()),
        ("catalogs", write_catalogs(options.clone(), written).boxed()),
    ];
    // The sweep deletes the objects that the metadata does not name, and lost changes of the
    // metadata may have named some.
    if !options.table.has_lost_metadata() {
        tasks.push(("sweep", sweep_store(options.clone(), to_sweep).boxed()));
    }
    tasks
}
