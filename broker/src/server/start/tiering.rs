//! Opens the store, and starts the tasks of tiered storage.

use std::sync::{Arc, Mutex};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use thalweg_config::Text;
use thalweg_runtime::BackgroundWork;
use thalweg_service::coordinator::SchemaRegistry;
use thalweg_service::tiering::{TieringOptions, TieringReport, tasks};
use thalweg_tiering::{Backend, Cache, OpenError, StoreClient, StoreOptions, StoreTimeouts};

use super::error::StartError;
use super::listening::Listening;
use super::parts::BrokerParts;
use super::supervision::supervised;

/// The store with its cache; `None` without `tiering.url`. Checks the settings and their files, and
/// sends no request: a broker starts while the store is down.
pub(super) fn open_store(listening: &Listening) -> Result<Option<Cache>, StartError> {
    let config = &listening.config.tiering;
    let text = |text: &Option<Text>| text.as_ref().map(|text| text.0.clone());
    let Some(url) = text(&config.url) else { return Ok(None) };
    let options = StoreOptions {
        url,
        endpoint: text(&config.endpoint),
        region: text(&config.region),
        ca_file: config.ca_file.clone(),
        credentials_file: config.credentials_file.clone(),
        cloud_identity: config.cloud_identity,
        allow_cleartext: config.allow_cleartext,
        bucket_in_host: config.bucket_in_host,
        encryption: text(&config.encryption),
        kms_key: text(&config.kms_key),
        proxy: text(&config.proxy),
        skips_syncs: listening.config.is_temporary,
    };
    let backend = Arc::new(Backend::open(&options).map_err(invalid)?);
    let files: Vec<_> = options.credentials_file.into_iter().chain(options.ca_file).collect();
    if !files.is_empty() {
        let backend = Arc::clone(&backend);
        let reload = move || backend.reload().map_err(invalid);
        listening.auth.reloader.watch("the credentials and CAs of the store", files, reload)?;
    }
    let metrics = Some(listening.metrics.store.clone());
    let client = StoreClient::start(backend, StoreTimeouts::default(), metrics)
        .map_err(StartError::Thread)?;
    Ok(Some(Cache::new(client, config.half_of_memory())))
}

fn invalid(OpenError { option, problem, switch }: OpenError) -> StartError {
    let switch = switch.map_or_default(|name| format!(" with tiering.{name}=true"));
    StartError::Store { option, problem: problem + &switch }
}

impl BrokerParts {
    /// Starts the tasks, and returns the report that they keep up to date.
    pub(super) fn tier(&self, registry: Arc<SchemaRegistry>) -> Arc<Mutex<TieringReport>> {
        let options = TieringOptions {
            config: Arc::clone(&self.listening.config),
            table: Arc::clone(&self.table),
            metadata: self.membership.metadata.clone(),
            objects: self.cache.as_ref().map(|cache| cache.objects().clone()),
            cache: self.cache.clone(),
            clock: Arc::clone(&self.listening.clock),
            metrics: Arc::clone(&self.listening.metrics.tiering),
            upload_metrics: self.listening.metrics.background(BackgroundWork::Uploads),
            readiness: self.listening.readiness.clone(),
            report: Arc::default(),
            fault_log: Arc::default(),
        };
        let supervisor = supervised(&self.listening.metrics);
        let tasks = tasks(&options, registry);
        // As parts of one task they take turns: none sees a half-done step of another.
        self.spawn_on_coordinator("tiering", async move {
            let mut running = FuturesUnordered::new();
            for (name, task) in tasks {
                running.push(supervisor.watch(name, task));
            }
            while running.next().await.is_some() {}
        });
        options.report
    }
}
