//! Runs the stages of a rescue: its checks, the scan, the verdict, and the second pass, which
//! ends at the same offsets as the scan.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, Compression, DescribedTopic, Offset, TransactionalProducer};
use thalweg_config::{TopicConfig, TopicOverrides};
use thalweg_operations::schemas::{SchemaLog, SchemaRescue, is_registry_topic};
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::PartitionIndex;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_verdicts::Ruling;

use super::appender::Appender;
use super::coverage::{RescueBounds, RescueCoverage};
use super::facts::{Aftermath, Facts, RescueTarget};
use super::key_encodings::KeyEncodings;
use super::new_keys::NewKeys;
use super::readers::{Readers, Readership};
use super::scan::RescueScan;
use super::schemas::{UsedSchemas, import_command};
use super::selection::RescueSelection;
use super::sending::{ProducerOptions, open_producer};
use super::verdict::{judge, judge_aftermath};
use crate::audit::{find_hidden, refresh_findings, target_readers};
use crate::compare::{ComparedPartition, Logs};
use crate::exposure::Exposure;
use crate::inventory::{Inventory, InventoryAction, MIRRORS_TARGET, of_source};
use crate::promotions::PromotedTopic;
use crate::retry::with_retries;
use crate::source::{Boundary, Source, SourceTopic};
use crate::verify::read_schemas;

const GOING_BACK: &str = "has MirrorMaker's copies in the source, because the way back has begun; \
    a rescue would repeat them";

const FOREIGN_REGISTRY: &str =
    "belongs to another registry, whose versions a rescue would overwrite";

const IMPORT_INSTEAD: &str =
    "import the late schemas with that registry, and add --exclude _schemas to `verify`";

#[derive(Clone, Debug)]
pub struct RescueOptions {
    pub is_dry_run: bool,
    /// The codes and the options that accept findings.
    pub given: Vec<&'static str>,
    /// By partition, the source's offset below which the records count as handled.
    pub skips: BTreeMap<usize, Offset>,
}

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Rescued {
    pub topic: String,
    /// The partitions with offsets that only the source had.
    pub partitions: Vec<RescuedRange>,
    pub warnings: Vec<String>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub codes: BTreeSet<&'static str>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct RescuedRange {
    pub partition: i32,
    /// The first offset in the source, and the offset after the last.
    pub start: i64,
    pub end: i64,
    /// The committed records among them.
    pub records: u64,
}

struct Rescue<'a> {
    admin: &'a Admin,
    source: &'a Source,
    topic: &'a SourceTopic,
    /// The progress before this rescue.
    promoted: &'a PromotedTopic,
    ours: DescribedTopic,
    skips: BTreeMap<usize, Offset>,
    logs: Logs<'a>,
}

/// Passes the plan to `confirm` before it appends anything, except in a dry run.
pub fn rescue<'a>(
    admin: &'a Admin,
    source: &'a Source,
    name: &'a str,
    options: RescueOptions,
    confirm: &'a mut dyn FnMut(&Rescued) -> Result<(), Failure>,
) -> LocalBoxFuture<'a, Result<Rescued, Failure>> {
    Box::pin(rescue_topic(admin, source, name, options, confirm))
}

async fn rescue_topic(
    admin: &Admin,
    source: &Source,
    name: &str,
    RescueOptions { is_dry_run, given, skips }: RescueOptions,
    confirm: &mut dyn FnMut(&Rescued) -> Result<(), Failure>,
) -> Result<Rescued, Failure> {
    let mut producer = None;
    if !is_dry_run {
        producer = Some(open_producer(admin, name, first_options()).await?);
    }
    let mut inventory = Inventory::take(admin, source).await?;
    inventory.state.require_readable()?;
    if !is_dry_run {
        inventory.store_promotions(admin).await?;
    }
    let conflict = |cause| Failure::new(FailureKind::Conflict, format!("topic {name} {cause}"));
    if inventory.is_going_back(name) {
        return Err(conflict(GOING_BACK));
    }
    let promoted = inventory.promoted.get(name).filter(|_| inventory.has_promoted_topic(name));
    let promoted = promoted.ok_or_else(|| unpromoted(&inventory, name))?;
    let topic = inventory.sources.get(name).ok_or_else(|| conflict("is not in the source"))?;
    let ours = admin.describe_topic_metadata(name).await?;
    if ours.partitions.len() < topic.partitions.len() {
        return Err(conflict(
            "has more partitions in the source; add them with `thalweg topic alter`",
        ));
    }
    if name == SCHEMAS_TOPIC && !is_registry_topic(&ours) {
        return Err(conflict(FOREIGN_REGISTRY).with_hint(IMPORT_INSTEAD));
    }
    let read_bytes = AtomicU64::new(0);
    let logs = Logs::new(admin, source, &read_bytes);
    let mut rescue = Rescue { admin, source, topic, promoted, ours, skips, logs };
    rescue.check_request(&inventory)?;
    let (facts, encodings) = Box::pin(rescue.collect_facts(&inventory)).await?;
    let mut verdict = judge(&facts);
    if facts.partitions.iter().any(|found| found.coverage.taken > 0) {
        verdict.extend(Exposure::read(admin, source).await?.of_rescue());
    }
    let ruling = if is_dry_run { verdict.report() } else { verdict.rule(&given) };
    let Ruling { warnings, codes, .. } = unless_refused(name, ruling)?;
    let coverages = facts.partitions.iter().map(|found| (found.partition, &found.coverage));
    let partitions = coverages.filter_map(|(partition, coverage)| range_of(partition, coverage));
    let planned =
        Rescued { topic: name.to_owned(), partitions: partitions.collect(), warnings, codes };
    let Some(producer) = producer else { return Ok(planned) };
    confirm(&planned)?;
    let aftermath = Box::pin(rescue.act(&facts, encodings, producer)).await?;
    Ok(report(planned, &aftermath))
}

/// The options of the producer until the rescue has seen its records.
fn first_options() -> ProducerOptions {
    ProducerOptions::new(Compression::None, 0)
}

fn unless_refused(topic: &str, ruling: Ruling) -> Result<Ruling, Failure> {
    if ruling.refusals.is_empty() {
        return Ok(ruling);
    }
    let text = format!(
        "topic {topic} is not rescued:\n  {}",
        [ruling.refusals, ruling.warnings].concat().join("\n  ")
    );
    let hint = "--accept CODE accepts one code in brackets, and --force most of them; --skip-to \
        PARTITION/OFFSET leaves out the records that are processed, or that you have copied with \
        `thalweg consume` and `produce`";
    Err(Failure::new(FailureKind::Conflict, text).with_hint(hint).with_codes(ruling.codes))
}

fn range_of(partition: PartitionIndex, coverage: &RescueCoverage) -> Option<RescuedRange> {
    coverage.taken_offsets().map(|offsets| RescuedRange {
        partition: partition.get(),
        start: offsets.start.get(),
        end: offsets.end.get(),
        records: coverage.taken,
    })
}

/// The result of a rescue. Its warnings begin with those of the plan.
fn report(planned: Rescued, aftermath: &Aftermath) -> Rescued {
    let Rescued { topic, warnings, mut codes, .. } = planned;
    // The records are appended, so nothing is left to refuse.
    let ruling = judge_aftermath(&topic, aftermath).report();
    codes.extend(ruling.codes);
    let mut later = ruling.warnings;
    let known: HashSet<&String> = warnings.iter().collect();
    later.retain(|warning| !known.contains(warning));
    let coverages = aftermath.coverages.iter();
    let partitions = coverages.filter_map(|(partition, coverage)| range_of(*partition, coverage));
    Rescued { topic, partitions: partitions.collect(), warnings: [warnings, later].concat(), codes }
}

/// The refusal of a topic that is not promoted.
fn unpromoted(inventory: &Inventory, name: &str) -> Failure {
    let (cause, hint) = if matches!(inventory.action(name), InventoryAction::Follow(_)) {
        ("is still a mirror", "`thalweg migrate --once` copies its missing records")
    } else {
        (
            "is no promoted topic of this source",
            "if only the source has it, copy it with `thalweg migrate --once --topic NAME`, and \
             promote it",
        )
    };
    Failure::new(FailureKind::Conflict, format!("topic {name} {cause}")).with_hint(hint)
}

impl Rescue<'_> {
    /// Refuses the requests that no option can force.
    fn check_request(&self, inventory: &Inventory) -> Result<(), Failure> {
        let SourceTopic { name, partitions, .. } = self.topic;
        if inventory.mirrors_target(name) {
            let text = format!("topic {name} is not rescued: {MIRRORS_TARGET}");
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        match self.skips.last_key_value() {
            Some((index, _)) if *index >= partitions.len() => {
                Err(Failure::no_partition(name, index, partitions.len()))
            }
            _ => Ok(()),
        }
    }

    fn places(&self) -> Vec<ComparedPartition> {
        ComparedPartition::all(self.topic, self.ours.id).collect()
    }

    /// Runs the first pass. Also returns the encodings that must stay unmixed until the end.
    async fn collect_facts(
        &mut self,
        inventory: &Inventory,
    ) -> Result<(Facts, Option<KeyEncodings>), Failure> {
        let name = self.topic.name.as_str();
        let mut scan = Box::pin(self.begin_scan(inventory)).await?;
        for (index, mut place) in self.places().into_iter().enumerate() {
            let bounds = self.bounds(index, &place, None).await?;
            Box::pin(scan.read_partition(&mut self.logs, &mut place, bounds)).await?;
        }
        let places = self.places();
        let (mut facts, encodings) = Box::pin(scan.finish(&mut self.logs, name, places)).await?;
        facts.other_topic = inventory.replacement(name);
        facts.hidden = Box::pin(find_hidden(self.admin, self.source)).await?;
        let taken = facts.partitions.iter().find_map(|found| found.coverage.taken_offsets());
        if let Some(offsets) = taken.filter(|_| name == SCHEMAS_TOPIC) {
            let [there, here] = Box::pin(read_schemas(&mut self.logs, inventory)).await?;
            facts.import = Some(SchemaRescue::plan(&there, here, offsets.start));
        }
        Ok((facts, encodings))
    }

    /// Reads the readers and the schemas, with which the scan compares each late record.
    async fn begin_scan(&mut self, inventory: &Inventory) -> Result<RescueScan, Failure> {
        let name = self.topic.name.as_str();
        let source = self.source;
        let mut theirs = Ok(Vec::new());
        let mut schemas = Ok([SchemaLog::default(), SchemaLog::default()]);
        if name != SCHEMAS_TOPIC {
            theirs = with_retries(async || Readership::find_all(source, name).await).await;
            schemas = Box::pin(read_schemas(&mut self.logs, inventory)).await;
        }
        let mut ours = Vec::new();
        if !self.skips.is_empty() {
            ours = Box::pin(target_readers(self.admin, name)).await?;
        }
        let readers = Readers::new(theirs.map_err(Failure::into_text), ours);
        let target = target_of(&self.ours, self.topic);
        let encodings = schemas.as_ref().map_or_default(|both| KeyEncodings::new(both, name));
        let schemas = UsedSchemas::new(
            schemas.map_err(Failure::into_text),
            name,
            target.is_compacted,
            inventory.sources.contains_key(SCHEMAS_TOPIC),
            import_command(&inventory.action(SCHEMAS_TOPIC)),
        );
        let has_mirror_maker =
            inventory.sources.keys().any(|topic| topic.starts_with("mm2-offsets."));
        Ok(RescueScan::new(target, has_mirror_maker, readers, schemas, encodings))
    }

    /// The bounds of a pass. It ends at the source's last stable offset, or at `end_max`.
    async fn bounds(
        &self,
        index: usize,
        place: &ComparedPartition,
        end_max: Option<Offset>,
    ) -> Result<RescueBounds, Failure> {
        let asked = [(place.name.clone(), place.topic_partition.partition)];
        let stable = self.source.offsets(&asked, Boundary::LastStable).await.remove(0);
        let stable = stable.map_err(|error| of_source(&error))?;
        let end = end_max.map_or(stable, |end_max| stable.min(end_max));
        let log_end =
            self.source.leaders_ends(&asked).await.remove(0).map_err(|error| of_source(&error))?;
        let skipped_end = self.skips.get(&index).copied().unwrap_or(Offset::ZERO);
        if skipped_end > end {
            return Err(Failure::failed(format!(
                "{place}: --skip-to names offset {skipped_end}, but the source's committed records \
                 end at {end}"
            )));
        }
        Ok(RescueBounds {
            copied_end: self.promoted.copied.in_source(self.topic, index),
            copied_end_here: self.promoted.copied.get(index),
            handled_end: self.promoted.left_from(self.topic, index),
            skipped_end,
            end,
            log_end,
        })
    }

    /// Runs the second pass. A key in another encoding may lie in any partition, so the encodings
    /// are compared before and after the pass, instead of in each transaction.
    async fn act(
        &mut self,
        facts: &Facts,
        mut encodings: Option<KeyEncodings>,
        producer: TransactionalProducer,
    ) -> Result<Aftermath, Failure> {
        let Self { admin, source, topic, .. } = *self;
        if let Some(import) = &facts.import {
            Box::pin(import.write(admin)).await?;
        }
        if let Some(mixture) = Box::pin(self.find_new_mixture(facts, encodings.as_mut())).await? {
            let text = format!(
                "topic {} is not rescued: since the comparison, its keys have got several \
                 encodings: {mixture}",
                topic.name
            );
            let hint = "stop the topic's producers, and repeat the rescue";
            return Err(Failure::new(FailureKind::Conflict, text).with_hint(hint));
        }
        let promoted = self.promoted.clone();
        let options = first_options();
        let mut appender = Appender { admin, source, topic, promoted, producer, options };
        let is_compacted = facts.target.is_compacted;
        let mut coverages = Vec::new();
        let partitions = self.places().into_iter().zip(&facts.partitions);
        for (index, (mut place, found)) in partitions.enumerate() {
            let bounds = self.bounds(index, &place, Some(found.coverage.bounds.end)).await?;
            let logs = &mut self.logs;
            let selection =
                Box::pin(RescueSelection::open(logs, &mut place, bounds, is_compacted)).await?;
            let new_keys = NewKeys::since(found.compared_end);
            let coverage =
                Box::pin(appender.append_partition(logs, &mut place, selection, new_keys)).await?;
            coverages.push((found.partition, coverage));
        }
        let mixed_encodings = Box::pin(self.find_new_mixture(facts, encodings.as_mut())).await;
        let status_refreshed = Box::pin(refresh_findings(admin, source)).await;
        Ok(Aftermath {
            coverages,
            mixed_encodings: mixed_encodings.map_err(Failure::into_text),
            status_refreshed: status_refreshed.map_err(Failure::into_text),
        })
    }

    /// The names of the keys' encodings, if the records since the first pass have mixed them.
    async fn find_new_mixture(
        &mut self,
        facts: &Facts,
        encodings: Option<&mut KeyEncodings>,
    ) -> Result<Option<String>, Failure> {
        let Some(encodings) = encodings else { return Ok(None) };
        for (mut place, found) in self.places().into_iter().zip(&facts.partitions) {
            let Some(start) = found.compared_end else { continue };
            Box::pin(encodings.read_own_keys(&mut self.logs, &mut place, start)).await?;
        }
        Ok(encodings.mixture())
    }
}

fn target_of(ours: &DescribedTopic, theirs: &SourceTopic) -> RescueTarget {
    let entries = ours.configs.iter().map(|config| (config.key.clone(), config.value.clone()));
    let config = TopicConfig::resolve(&TopicOverrides::new(), &entries.collect());
    RescueTarget {
        is_compacted: config.cleanup_policy.compacts(),
        retention: config.retention_limits(),
        has_more_partitions: ours.partitions.len() > theirs.partitions.len(),
    }
}
