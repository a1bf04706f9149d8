//! Attaches the store: continues the tiered topics from a *catalog*, the copy of their metadata in
//! the store, after a loss of metadata or in a new cluster.
//!
//! 1. A dry run at the controller returns the plan. The catalog is *adopted* if its lists of
//!    objects replace those of this cluster.
//! 2. The losses are collected: *replaced* records, at whose offsets the catalog has other records,
//!    and *hidden* records, which cannot be read afterwards. Losing this cluster's own records
//!    needs `discard_local`. So does deleting them before their blocks in the store were read,
//!    which may take several requests.
//! 3. For an adopted catalog, the schemas are restored. If it is too old to list the *pending
//!    markers*, those of transactions within which the objects end, the objects are searched.
//! 4. The controller carries the order out, unless the request is `validate_only`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use thalweg_foundation::MutexExt;
use thalweg_protocol::native::{
    AttachRemoteRequest, AttachRemoteResponse, HiddenRecords, ReplacedRecords,
};
use thalweg_storage::object::PendingMarker;
use thalweg_tiering::{Cause, Chain, Objects, Part, Store, StoreError};
use tokio::time::{Instant, timeout_at};

use super::attach_messages::{
    READERS_WARNING, SLOW_SEARCH, conflicts_in_words, gaps_in_words, hidden_in_words,
    kept_in_words, partitions_warning, settings_warnings, uncompared_warning, unread_refusal,
    unread_warning, writable_in_words,
};
use super::schemas::{Restoration, restore_schemas};
use super::store::{catalog_name, described, in_time, objects, store_failed};
use crate::api::audit::{AuditedChanges, Effect, Intent};
use crate::api::native_fields::{count, millis};
use crate::api::{Call, Checked, Failure, Guard, Permit, Services, Started, Verdict};
use crate::base::run_blocking;
use crate::cluster::request::AttachStore;
use crate::cluster::{
    AttachOrder, Attachment, Catalog, CatalogName, KnownCatalog, Refusal, ReplacedRange,
    WITNESSES_SINCE,
};
use crate::tiering::{
    BlockCheck, Continued, HiddenRange, Hiding, KeptRecords, OwnCopy, abandoned_ranges,
    newest_catalog,
};

/// The partitions whose objects are listed at a time.
const PARTITIONS_AT_ONCE: usize = 16;

/// The most ranges of missing objects that the response names for one partition.
const RANGES_MAX: usize = 100;

impl Call for AttachRemoteRequest {
    type Response = AttachRemoteResponse;

    fn rule(&mut self, guard: &Guard<'_>) -> Verdict<Self::Response> {
        guard.require_for_store()?;
        Ok(Permit::whole())
    }

    fn begin(self, Checked { services, context, .. }: Checked<Self>) -> Started<Self::Response> {
        Started::pending(async move {
            let Self { take_over, ignore_catalog, discard_local, validate_only, .. } = self;
            let timeout = context.timeout;
            let objects = objects(&services)?;
            let attach = Attach {
                services: &services,
                objects,
                validate_only,
                timeout,
                began: Instant::now(),
            };
            let order = in_time(timeout, read_order(&**objects.store(), &self)).await?;
            let source = order.chosen.as_ref().or(order.newest.as_ref());
            let detail = format!(
                "attach the store at catalog {} with take_over={take_over}, ignore_catalog={ignore_catalog}, \
                 discard_local={discard_local}",
                source.map_or_else(|| "none".to_owned(), |(name, _)| name.to_string()),
            );
            let mut audited =
                AuditedChanges::begin(&context, validate_only, [Intent::on_cluster(detail)]);
            let response = audited.check(attach.run(order).await)?;
            audited.conclude([Effect::stored_if(response.is_changed)]);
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

async fn read_order(
    store: &dyn Store,
    request: &AttachRemoteRequest,
) -> Result<AttachOrder, Failure> {
    let AttachRemoteRequest { take_over, ignore_catalog, discard_local, .. } = *request;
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
    match store.get(&name.key(), Part::All).await {
        Ok(content) => Ok((name, content.bytes)),
        Err(error) if error.cause == Cause::Missing => {
            let reason =
                format!("it has no catalog {name}; `thalweg remote catalogs` lists its catalogs");
            Err(Refusal::Attach { reason }.into())
        }
        Err(error) => Err(store_failed(&error)),
    }
}

/// The records that this cluster loses by an attachment.
struct Losses {
    replaced: Vec<ReplacedRecords>,
    hidden: Vec<HiddenRange>,
    /// Warnings about unchecked blocks and replicas, and about offsets at which reads will fail.
    risks: Vec<String>,
}

struct PartitionLosses {
    replaced: Option<ReplacedRange>,
    /// False if the start of `replaced` is an estimate.
    is_proven: bool,
    hidden: Vec<HiddenRange>,
    /// Records that should be replaced, but would stay. No option accepts that.
    conflict: Option<HiddenRange>,
    /// Whether a conflict may exist on other brokers, whose replicas cannot be compared.
    is_uncompared: bool,
}

struct Attach<'a> {
    services: &'a Services,
    objects: &'a Objects,
    validate_only: bool,
    timeout: Duration,
    began: Instant,
}

impl Attach<'_> {
    async fn run(&self, mut order: AttachOrder) -> Result<AttachRemoteResponse, Failure> {
        // The dry run accepts losses, so that `check_losses` can name them all in one refusal. The
        // controller knows only some of them.
        let discard_local = order.discard_local || !order.ignore_catalog;
        let lenient = AttachOrder { discard_local, ..order.clone() };
        let mut plan = self.ask_controller(lenient, true).await?;
        if !plan.is_changed {
            return Ok(response(&plan, Vec::new()));
        }
        let decode = |source: Option<&(CatalogName, Bytes)>| {
            source.and_then(|(name, bytes)| Catalog::decode(*name, bytes).ok())
        };
        let image = self.services.metadata.image();
        let now = self.services.clock.wall();
        let adopted =
            decode(order.chosen.as_ref().or(order.newest.as_ref())).filter(|_| plan.is_adopted);
        let own = || {
            Catalog::of(
                &image,
                KnownCatalog { name: CatalogName { number: 0, random: 0 }, time: now },
            )
        };
        let continued = Continued::all(&adopted.clone().unwrap_or_else(own), &image);
        let losses = Box::pin(self.check_losses(&order, &continued, &mut plan));
        let Losses { replaced, mut hidden, risks } = in_time(self.timeout, losses).await?;
        let mut restoration = Restoration::default();
        if let Some(catalog) = &adopted {
            let store = &**self.objects.store();
            let restore =
                restore_schemas(self.services, store, catalog, self.validate_only, self.timeout);
            restoration = in_time(self.timeout, restore).await?;
            let defaults = self.services.defaults().topics();
            restoration.warnings.extend(settings_warnings(catalog, &image, &defaults));
            restoration.warnings.extend(partitions_warning(catalog, &image));
            restoration
                .warnings
                .extend((!plan.replaced.is_empty()).then(|| READERS_WARNING.to_owned()));
            restoration.warnings.extend(kept_in_words(&self.find_kept(catalog).await));
            let keeps_markers = image.metadata_version() >= WITNESSES_SINCE;
            let is_needed = !(self.validate_only && keeps_markers);
            if catalog.image().metadata_version() < WITNESSES_SINCE && is_needed {
                let unread = self.add_pending_markers(&continued, &mut order).await?;
                restoration.warnings.extend(unread);
            }
            if !keeps_markers {
                restoration.warnings.extend(check_no_marker_is_dropped(&order)?);
            }
        }
        let Restoration { versions, mut warnings } = restoration;
        warnings.extend(risks);
        if let Some(newest) = decode(order.newest.as_ref()).filter(|_| order.take_over) {
            hidden.extend(abandoned_ranges(&newest, &continued));
            // The store keeps the objects of skipped topics.
            hidden.retain(|range| !plan.skipped.contains(&range.topic));
        }
        warnings.extend(self.add_stored_ranges(&continued, &mut hidden).await);
        // A cluster that only reads the store gives no object up.
        hidden.retain(|range| order.take_over || range.cause != Hiding::Abandoned);
        let hold = self.services.config.tiering.take_over_hold_ms.duration();
        let hold_ms = if order.take_over { millis(hold) } else { 0 };
        if !self.validate_only {
            plan = self.ask_controller(order, false).await?;
        }
        Ok(AttachRemoteResponse {
            replaced,
            restored_schemas: count(versions),
            hold_ms,
            warnings,
            ..response(&plan, hidden)
        })
    }

    /// Corrects the replaced ranges of the plan, and returns all losses. Refuses them together,
    /// unless the order accepts them.
    async fn check_losses(
        &self,
        order: &AttachOrder,
        continued: &[Continued],
        plan: &mut Attachment,
    ) -> Result<Losses, Failure> {
        let image = self.services.metadata.image();
        let mut copies = Vec::new();
        for partition in continued {
            copies.push(OwnCopy::of(partition, &image, &self.services.table, self.objects));
        }
        let unread_offsets = self.read_blocks(order, &mut copies).await?;
        let writable = writable_in_words(&plan.replaced);
        let mut planned: BTreeMap<_, _> = std::mem::take(&mut plan.replaced)
            .into_iter()
            .map(|range| ((range.topic.clone(), range.partition), range))
            .collect();
        let mut checks = Vec::new();
        for (partition, copy) in continued.iter().zip(&copies) {
            let estimate = planned.remove(&(partition.topic.clone(), partition.at.partition));
            checks.push(self.find_losses(partition, copy.as_ref(), estimate, plan.is_adopted));
        }
        let mut checks = stream::iter(checks).buffered(PARTITIONS_AT_ONCE);
        let mut hidden = Vec::new();
        let mut replaced = Vec::new();
        let mut conflicts = Vec::new();
        let mut uncompared = Vec::new();
        while let Some(found) = checks.next().await {
            let found = found.map_err(|error| store_failed(&error))?;
            replaced.extend(found.replaced.iter().map(|range| records_of(range, found.is_proven)));
            if found.is_uncompared {
                uncompared.extend(found.replaced.clone());
            }
            plan.replaced.extend(found.replaced);
            hidden.extend(found.hidden);
            conflicts.extend(found.conflict);
        }
        if let Some(reason) = conflicts_in_words(&conflicts) {
            return Err(Refusal::Attach { reason }.into());
        }
        replaced.extend(planned.values().map(|range| records_of(range, false)));
        plan.replaced.extend(planned.into_values());
        join_ranges(&mut hidden);
        let mut losses = plan.losses(order);
        losses.extend(hidden_in_words(&hidden));
        let gaps =
            continued.iter().filter_map(|partition| partition.gap(&image, &self.services.table));
        let gaps = gaps_in_words(&gaps.collect::<Vec<_>>()).filter(|_| plan.is_adopted);
        losses.extend(gaps.clone());
        if losses.is_empty() {
            losses.extend(writable);
        }
        if order.discard_local || losses.is_empty() {
            let risks = [gaps, unread_warning(unread_offsets), uncompared_warning(&uncompared)];
            let risks = risks.into_iter().flatten().collect();
            return Ok(Losses { replaced, hidden, risks });
        }
        Err(Refusal::Attach { reason: losses.join(". Also, ") }.into())
    }

    /// Continues the search for damaged blocks, and returns the number of offsets that are left.
    /// Refuses to leave any, unless the order accepts losses.
    async fn read_blocks(
        &self,
        order: &AttachOrder,
        copies: &mut [Option<OwnCopy<'_>>],
    ) -> Result<i64, Failure> {
        let report = &self.services.tiering;
        let mut unread_before = 0;
        let mut reads = Vec::new();
        for copy in copies.iter_mut().flatten() {
            report.locked().block_checks.resume(&mut copy.blocks, self.began);
            unread_before += copy.blocks.unread_offsets();
            reads.push(copy.read_blocks(self.began + self.timeout / 3));
        }
        let results: Vec<_> =
            stream::iter(reads).buffer_unordered(PARTITIONS_AT_ONCE).collect().await;
        let checks: Vec<_> = copies.iter().flatten().map(|copy| copy.blocks.clone()).collect();
        let nears_end = report.locked().block_checks.save(&checks, Instant::now());
        if let Some(error) = results.into_iter().find_map(Result::err) {
            return Err(store_failed(&error));
        }
        let unread: i64 = checks.iter().map(BlockCheck::unread_offsets).sum();
        if unread > 0 && !order.discard_local {
            return Err(unread_refusal(unread, nears_end && unread < unread_before));
        }
        Ok(unread)
    }

    async fn find_losses(
        &self,
        continued: &Continued,
        copy: Option<&OwnCopy<'_>>,
        mut replaced: Option<ReplacedRange>,
        is_adopted: bool,
    ) -> Result<PartitionLosses, StoreError> {
        let image = self.services.metadata.image();
        let table = &self.services.table;
        let mut hidden = Vec::new();
        if is_adopted {
            let now = self.services.clock.wall();
            hidden.extend(continued.own_records(&image, table, self.objects, now).await);
        }
        let Some(copy) = copy else {
            return Ok(PartitionLosses {
                replaced,
                is_proven: false,
                hidden,
                conflict: None,
                is_uncompared: false,
            });
        };
        hidden.extend(copy.dropped().await?);
        if is_adopted {
            let estimate = replaced.map(|range| range.start..range.end);
            replaced = copy.replaced(estimate).await?.map(|offsets| ReplacedRange {
                topic: continued.topic.clone(),
                partition: continued.at.partition,
                start: offsets.start,
                end: offsets.end,
            });
        }
        let is_proven = match &replaced {
            Some(range) => copy.is_replaced_at(range.start).await?,
            None => false,
        };
        let conflict = if replaced.is_some() { copy.conflict().await? } else { None };
        let is_uncompared = !copy.can_find_conflict();
        Ok(PartitionLosses { replaced, is_proven, hidden, conflict, is_uncompared })
    }

    async fn find_kept(&self, catalog: &Catalog) -> KeptRecords {
        let image = self.services.metadata.image();
        let catalog = Box::new(catalog.clone());
        let table = Arc::clone(&self.services.table);
        run_blocking(move || KeptRecords::find(&image, catalog.image(), &table)).await
    }

    /// The end of the searches in the store. Reading blocks may take the first third of the time,
    /// and the last third is for the controller.
    fn search_deadline(&self) -> Instant {
        self.began + self.timeout * 2 / 3
    }

    async fn ask_controller(
        &self,
        order: AttachOrder,
        validate_only: bool,
    ) -> Result<Attachment, Failure> {
        Ok(self
            .services
            .metadata
            .execute(AttachStore { order, validate_only }, self.timeout)
            .await?)
    }

    /// Adds the pending markers that the objects show to `order`. Returns a warning if the last
    /// objects of partitions cannot be read.
    async fn add_pending_markers(
        &self,
        continued: &[Continued],
        order: &mut AttachOrder,
    ) -> Result<Option<String>, Refusal> {
        let search =
            async |chain: Chain| (chain.partition, self.objects.find_pending_markers(&chain).await);
        let searches: Vec<_> = continued.iter().filter_map(Continued::chain).map(search).collect();
        let searches = stream::iter(searches).buffer_unordered(PARTITIONS_AT_ONCE);
        let found = timeout_at(self.search_deadline(), searches.collect::<Vec<_>>()).await;
        let found = found.map_err(|_| Refusal::Attach { reason: SLOW_SEARCH.to_owned() })?;
        let mut unread = 0;
        for (at, markers) in found {
            match markers {
                Ok(markers) if markers.is_empty() => {}
                Ok(markers) => order.pending_markers.push((at, markers)),
                Err(_) => unread += 1,
            }
        }
        Ok((unread > 0).then(|| {
            format!(
                "the last objects of {unread} of the partitions cannot be read, so the outcomes of their last transactions are \
                 unknown to later backups and standbys"
            )
        }))
    }

    /// Adds the records that have expired or are missing in the store to `hidden`. Returns a
    /// warning if the deadline leaves partitions out.
    async fn add_stored_ranges(
        &self,
        continued: &[Continued],
        hidden: &mut Vec<HiddenRange>,
    ) -> Option<String> {
        let now = self.services.clock.wall();
        let checks: Vec<_> =
            continued.iter().map(|partition| partition.stored_records(self.objects, now)).collect();
        let mut checks = stream::iter(checks).buffer_unordered(PARTITIONS_AT_ONCE);
        let mut unnamed = continued.len();
        while let Ok(Some(found)) = timeout_at(self.search_deadline(), checks.next()).await {
            let Ok(found) = found else { continue };
            unnamed -= usize::from(found.len() <= RANGES_MAX);
            hidden.extend(found.into_iter().take(RANGES_MAX));
        }
        (unnamed > 0).then(|| {
            format!(
                "the expired and missing records of {unnamed} of the partitions are not all named; allow a longer --timeout, or run \
                 `thalweg remote verify` afterwards"
            )
        })
    }
}

/// Below metadata version 6, the controller cannot keep pending markers. Returns a warning if some
/// may exist.
fn check_no_marker_is_dropped(order: &AttachOrder) -> Result<Option<String>, Refusal> {
    let remedy = "to keep their outcomes in later backups and standbys, run `thalweg cluster upgrade` before the attach";
    let mut markers = order.pending_markers.iter().flat_map(|(_, markers)| markers);
    if markers.any(|marker| *marker != PendingMarker::UNKNOWN_COMMITS) {
        let reason = format!("its objects end within transactions; {remedy}");
        return Err(Refusal::Attach { reason });
    }
    let may_exist = !order.pending_markers.is_empty();
    Ok(may_exist.then(|| format!("the objects may end within transactions; {remedy}")))
}

fn join_ranges(hidden: &mut Vec<HiddenRange>) {
    hidden.sort_by_key(|range| (range.topic.clone(), range.partition, range.offsets.start));
    // The newest catalog and the names of the objects may show the same range.
    hidden.dedup_by(|next, kept| {
        let is_same = (next.partition, next.cause) == (kept.partition, kept.cause);
        let overlaps = is_same && next.offsets.start <= kept.offsets.end;
        if overlaps {
            kept.offsets.end = kept.offsets.end.max(next.offsets.end);
        }
        overlaps
    });
}

fn records_of(range: &ReplacedRange, is_proven: bool) -> ReplacedRecords {
    ReplacedRecords {
        topic: range.topic.to_string(),
        partition: range.partition,
        start: range.start,
        end: range.end,
        is_proven,
    }
}

fn response(attachment: &Attachment, mut hidden: Vec<HiddenRange>) -> AttachRemoteResponse {
    join_ranges(&mut hidden);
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
