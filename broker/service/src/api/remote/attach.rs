//! Attaches the store: continues the tiered topics from a catalog, after a loss of metadata or in a
//! new cluster.
//!
//! 1. A dry run at the controller returns the plan. The catalog is *adopted* if its lists of
//!    objects replace those of this cluster.
//! 2. `collect` reads the facts from the disks and the store, which may take several requests.
//! 3. `verdict` turns them into findings, which refuse the attach or become its warnings.
//! 4. Unless the request is `validate_only`, the schemas are restored, and the controller carries
//!    the order out.

mod adoption;
mod collect;
mod facts;
mod schemas;
mod verdict;

use std::time::Duration;

use bytes::Bytes;
use thalweg_cluster::request::AttachStore;
use thalweg_cluster::{AttachOrder, Attachment, CatalogName, Refusal, rule_on_attach};
use thalweg_protocol::native::{AttachRemoteRequest, AttachRemoteResponse, HiddenRecords};
use thalweg_tiering::{ObjectRange, Store, StoreErrorKind};
use thalweg_verdicts::table::attach as codes;
use tokio::time::Instant;

use self::collect::Collector;
use self::schemas::restore_schemas;
use self::verdict::{Assessment, assess};
use super::store::{catalog_name, described, in_time, objects, store_failed};
use crate::api::audit::{AuditedChanges, AuditedEffect, Intent};
use crate::api::native_fields::{count, millis};
use crate::api::{Authorized, Call, Checked, Failure, Guard, Permit, Services, Started};
use crate::tiering::{HiddenRange, newest_catalog};

impl Call for AttachRemoteRequest {
    type Response = AttachRemoteResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Authorized<Self::Response> {
        guard.require_for_store()?;
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let Self {
                take_over, ignore_catalog, discard_local, accept_unread, validate_only, ..
            } = self;
            let timeout = context.timeout;
            let objects = objects(&services)?;
            let began = Instant::now();
            let given = given(&self);
            let order = in_time(timeout, read_order(&**objects.store(), &self, &given)).await?;
            let collector =
                Collector { services: &services, objects, given, validate_only, timeout, began };
            let source = order.chosen.as_ref().or(order.newest.as_ref());
            let detail = format!(
                "attach the store at catalog {} with take_over={take_over}, ignore_catalog={ignore_catalog}, \
                 discard_local={discard_local}, accept_unread={accept_unread}, accepted={:?}",
                source.map_or_else(|| "none".to_owned(), |(name, _)| name.to_string()),
                accepted_codes(&self).collect::<Vec<_>>(),
            );
            let mut audited =
                AuditedChanges::begin(&context, validate_only, [Intent::on_cluster(detail)]);
            let response = audited.check(attach(&collector, order).await)?;
            audited.conclude([AuditedEffect::stored_if(response.is_changed)]);
            if response.is_changed && !validate_only {
                tracing::warn!(
                    take_over,
                    partitions = response.partitions,
                    "attached the store on request"
                );
            }
            Ok(response)
        })
    }
}

fn accepted_codes(request: &AttachRemoteRequest) -> impl Iterator<Item = &'static str> {
    let names = codes::ALL.iter().map(|code| code.name);
    names.filter(|name| request.accepted.iter().any(|accepted| accepted == name))
}

/// The codes and the options of the request that accept findings.
fn given(request: &AttachRemoteRequest) -> Vec<&'static str> {
    let options = [
        request.discard_local.then_some(codes::DISCARD_LOCAL),
        request.accept_unread.then_some(codes::ACCEPT_UNREAD),
    ];
    accepted_codes(request).chain(options.into_iter().flatten()).collect()
}

/// The controller has one switch for the losses that it finds. With an adopted catalog, this
/// broker finds them, too, and has ruled on each before the controller acts.
fn discards_local(ignore_catalog: bool, given: &[&str]) -> bool {
    if ignore_catalog {
        return codes::IGNORED_STORE.is_accepted(given);
    }
    let losses = [codes::REPLACED, codes::WRITABLE, codes::DELETED_TOPIC];
    losses.iter().any(|code| code.is_accepted(given))
}

async fn read_order(
    store: &dyn Store,
    request: &AttachRemoteRequest,
    given: &[&str],
) -> Result<AttachOrder, Failure> {
    let AttachRemoteRequest { take_over, ignore_catalog, .. } = *request;
    let discard_local = discards_local(ignore_catalog, given);
    let mut order =
        AttachOrder { take_over, ignore_catalog, discard_local, ..AttachOrder::default() };
    let chosen = request.catalog.as_deref().map(catalog_name).transpose()?;
    let newest = newest_catalog(store).await.map_err(|error| store_failed(&error))?;
    if let Some(name) = newest {
        order.newest = Some(read_bytes(store, name).await?);
    }
    if let Some(name) = chosen.filter(|chosen| Some(*chosen) != newest) {
        order.chosen = Some(read_bytes(store, name).await?);
    }
    Ok(order)
}

async fn read_bytes(store: &dyn Store, name: CatalogName) -> Result<(CatalogName, Bytes), Failure> {
    match store.get(&name.key(), ObjectRange::All).await {
        Ok(content) => Ok((name, content.bytes)),
        Err(error) if error.cause == StoreErrorKind::Missing => {
            let reason =
                format!("it has no catalog {name}; `thalweg remote catalogs` lists its catalogs");
            Err(Refusal::Attach { reason }.into())
        }
        Err(error) => Err(store_failed(&error)),
    }
}

async fn attach(
    collector: &Collector<'_>,
    mut order: AttachOrder,
) -> Result<AttachRemoteResponse, Failure> {
    let Collector { services, validate_only, timeout, .. } = *collector;
    // The dry run accepts losses, so that one refusal can name them all. The controller knows only
    // some of them.
    let discard_local = order.discard_local || !order.ignore_catalog;
    let lenient = AttachOrder { discard_local, ..order.clone() };
    let plan = ask_controller(services, lenient, true, timeout).await?;
    if !plan.is_changed {
        return Ok(response(&plan, Vec::new()));
    }
    let facts = Box::pin(collector.collect(&order, plan)).await?;

    let Assessment { verdict, replaced, hidden } = assess(&facts);
    let warnings = rule_on_attach(&verdict, &collector.given)?;

    let hold = services.config.tiering.take_over_hold_ms.duration();
    let hold_ms = if order.take_over { millis(hold) } else { 0 };
    order.pending_markers = facts.adoption.pending_markers();
    let mut plan = facts.plan;
    let mut versions = facts.adoption.schemas.missing_versions;
    if !validate_only {
        if let Some(stored) = facts.adoption.schemas.restorable {
            versions = in_time(timeout, restore_schemas(services, stored, timeout)).await?;
        }
        plan = ask_controller(services, order, false, timeout).await?;
    }
    Ok(AttachRemoteResponse {
        replaced,
        restored_schemas: count(versions),
        hold_ms,
        warnings,
        ..response(&plan, hidden)
    })
}

async fn ask_controller(
    services: &Services,
    order: AttachOrder,
    validate_only: bool,
    timeout: Duration,
) -> Result<Attachment, Failure> {
    Ok(services.metadata.execute(AttachStore { order, validate_only }, timeout).await?)
}

fn response(attachment: &Attachment, hidden: Vec<HiddenRange>) -> AttachRemoteResponse {
    let hidden = hidden.into_iter().map(|range| HiddenRecords {
        topic: range.topic.to_string(),
        partition: range.partition.partition,
        start: range.offsets.start,
        end: range.offsets.end,
        cause: range.cause.code().to_owned(),
    });
    AttachRemoteResponse {
        catalog: attachment.catalog.map(described),
        is_changed: attachment.is_changed,
        is_adopted: attachment.is_adopted,
        partitions: attachment.partitions,
        created_topics: attachment.created.iter().map(ToString::to_string).collect(),
        skipped_topics: attachment.skipped.iter().map(ToString::to_string).collect(),
        replaced: Vec::new(),
        hidden: hidden.collect(),
        restored_schemas: 0,
        hold_ms: 0,
        warnings: Vec::new(),
    }
}

#[cfg(test)]
mod tests;
