//! Collects the facts of an attach from the metadata, the disks and the store. Changes nothing.
//!
//! Reading blocks may take the first third of a request's time, and the searches end after the
//! second third. The last third is for the action.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use thalweg_cluster::{
    AttachOrder, Attachment, Catalog, CatalogName, Image, KnownCatalog, rule_on_attach,
};
use thalweg_config::AccessMode;
use thalweg_protocol::ErrorCode;
use thalweg_runtime::run_blocking;
use thalweg_safeguards::MutexExt;
use thalweg_storage::object::PendingMarker;
use thalweg_tiering::Objects;
use thalweg_verdicts::Verdict;
use thalweg_verdicts::table::attach::WRITABLE;
use tokio::time::{Instant, timeout_at};

use super::facts::{Adoption, Check, Facts, TopicChanges, Unfinished};
use super::schemas::check_schemas;
use super::verdict::unread_finding;
use crate::api::remote::store::{in_time, store_failed};
use crate::api::{Failure, Services};
use crate::tiering::{
    BlockCheck, Continued, HiddenRange, KeptRecords, OwnCopy, PartitionFacts, abandoned_ranges,
};

/// The partitions whose objects are read at a time.
const PARTITIONS_AT_ONCE: usize = 16;

pub(super) struct Collector<'a> {
    pub(super) services: &'a Services,
    pub(super) objects: &'a Objects,
    /// The codes and the options of the request that accept findings.
    pub(super) given: Vec<&'static str>,
    pub(super) validate_only: bool,
    pub(super) timeout: Duration,
    pub(super) began: Instant,
}

impl Collector<'_> {
    pub(super) async fn collect(
        &self,
        order: &AttachOrder,
        plan: Attachment,
    ) -> Result<Facts, Failure> {
        let image = self.services.metadata.image();
        let source = order.chosen.as_ref().or(order.newest.as_ref());
        let adopted = decode(source).filter(|_| plan.is_adopted);
        let continued = if let Some(catalog) = &adopted {
            Continued::all(catalog, &image)
        } else {
            let name = CatalogName { number: 0, random: 0 };
            let label = KnownCatalog { name, time: self.services.clock.wall() };
            Continued::all(&Catalog::of(&image, label), &image)
        };
        let mut facts = Facts {
            take_over: order.take_over,
            are_producers_stopped: WRITABLE.is_accepted(&self.given),
            plan,
            ..Facts::default()
        };
        let partitions = Box::pin(self.partitions(&continued, &image, facts.plan.is_adopted));
        facts.partitions = in_time(self.timeout, partitions).await?;
        if let Some(catalog) = &adopted {
            facts.adoption = Box::pin(self.adoption(catalog, &continued, &image)).await?;
        }
        if order.take_over
            && let Some(newest) = decode(order.newest.as_ref())
        {
            facts.abandoned = abandoned_ranges(&newest, &continued);
        }
        facts.listings = self.listings(&continued).await;
        Ok(facts)
    }

    async fn partitions(
        &self,
        continued: &[Continued],
        image: &Image,
        is_adopted: bool,
    ) -> Result<Vec<PartitionFacts>, Failure> {
        let mut copies = Vec::new();
        for partition in continued {
            copies.extend(OwnCopy::of(partition, image, &self.services.table, self.objects));
        }
        self.read_blocks(&mut copies).await?;
        let now = self.services.clock.wall();
        let mut checks = Vec::new();
        for copy in &copies {
            checks.push(copy.facts(is_adopted, now));
        }
        let mut checks = stream::iter(checks).buffered(PARTITIONS_AT_ONCE);
        let mut partitions = Vec::new();
        while let Some(facts) = checks.next().await {
            partitions.push(facts.map_err(|error| store_failed(&error))?);
        }
        Ok(partitions)
    }

    /// Continues the search for damaged blocks. If the blocks that are left refuse the attach, the
    /// request ends here, so that its repeats spend their time only on this search.
    async fn read_blocks(&self, copies: &mut [OwnCopy<'_>]) -> Result<(), Failure> {
        let report = &self.services.tiering;
        let mut unread_before = 0;
        let mut reads = Vec::new();
        for copy in &mut *copies {
            report.locked().block_checks.resume(&mut copy.blocks, self.began);
            unread_before += copy.blocks.unread_offsets();
            reads.push(copy.read_blocks(self.began + self.timeout / 3));
        }
        let results: Vec<_> =
            stream::iter(reads).buffer_unordered(PARTITIONS_AT_ONCE).collect().await;
        let checks: Vec<_> = copies.iter().map(|copy| copy.blocks.clone()).collect();
        let nears_end = report.locked().block_checks.save(&checks, Instant::now());
        if let Some(error) = results.into_iter().find_map(Result::err) {
            return Err(store_failed(&error));
        }
        let findings = copies.iter().filter_map(|copy| {
            unread_finding(
                &copy.continued.topic,
                copy.continued.topic_partition,
                &copy.blocks.unread(),
            )
        });
        let verdict: Verdict = findings.collect();
        let Err(refusal) = rule_on_attach(&verdict, &self.given) else { return Ok(()) };
        let mut failure = Failure::from(refusal);
        let unread: i64 = checks.iter().map(BlockCheck::unread_offsets).sum();
        if nears_end && unread < unread_before {
            // Clients repeat the request after this code.
            failure.code = ErrorCode::ChecksUnfinished;
        }
        Err(failure)
    }

    async fn adoption(
        &self,
        catalog: &Catalog,
        continued: &[Continued],
        image: &Image,
    ) -> Result<Adoption, Failure> {
        let store = &**self.objects.store();
        let schemas = in_time(self.timeout, check_schemas(self.services, store, catalog)).await?;
        let topics = TopicChanges::of(catalog, image, &self.services.defaults().topics());
        let kept = self.find_kept(catalog).await;
        let mut markers = Vec::new();
        // The markers matter only to the action.
        if !catalog.lists_markers() && !self.validate_only {
            markers = self.find_markers(continued).await;
        }
        let opens_records =
            catalog.is_protected() && self.services.config.access.mode() != AccessMode::Enforce;
        Ok(Adoption { topics, schemas, kept, markers, opens_records })
    }

    async fn find_kept(&self, catalog: &Catalog) -> KeptRecords {
        let image = self.services.metadata.image();
        let catalog = Box::new(catalog.clone());
        let table = Arc::clone(&self.services.table);
        run_blocking(move || KeptRecords::find(&image, catalog.image(), &table)).await
    }

    async fn find_markers(&self, continued: &[Continued]) -> Vec<Check<Vec<PendingMarker>>> {
        let objects = self.objects;
        let mut searches = Vec::new();
        for partition in continued {
            let Some(chain) = partition.chain() else { continue };
            let search = async move { objects.find_pending_markers(&chain).await };
            searches.push(check(partition, search, self.search_deadline()));
        }
        run_checks(searches).await
    }

    async fn listings(&self, continued: &[Continued]) -> Vec<Check<Vec<HiddenRange>>> {
        let now = self.services.clock.wall();
        let mut listings = Vec::new();
        for partition in continued {
            let listing = partition.stored_records(self.objects, now);
            listings.push(check(partition, listing, self.search_deadline()));
        }
        run_checks(listings).await
    }

    fn search_deadline(&self) -> Instant {
        self.began + self.timeout * 2 / 3
    }
}

fn decode(source: Option<&(CatalogName, Bytes)>) -> Option<Catalog> {
    source.and_then(|(name, bytes)| Catalog::decode(*name, bytes).ok())
}

/// After the deadline, the search sends no request to the store.
async fn check<T, E>(
    partition: &Continued,
    search: impl Future<Output = Result<T, E>>,
    deadline: Instant,
) -> Check<T> {
    let mut result = Err(Unfinished::TimedOut);
    if Instant::now() < deadline
        && let Ok(found) = timeout_at(deadline, Box::pin(search)).await
    {
        result = found.map_err(|_| Unfinished::Failed);
    }
    Check { topic: partition.topic.clone(), topic_partition: partition.topic_partition, result }
}

async fn run_checks<T>(checks: Vec<impl Future<Output = Check<T>>>) -> Vec<Check<T>> {
    let mut finished: Vec<_> =
        stream::iter(checks).buffer_unordered(PARTITIONS_AT_ONCE).collect().await;
    finished.sort_unstable_by_key(|check| check.topic_partition);
    finished
}
