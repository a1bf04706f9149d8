//! Runs the two passes of a rescue over the partitions of a topic.
//!
//! A first pass only counts, and feeds a [`Survey`]. The second pass ends at the same offsets. For
//! `_schemas` it stores only the progress, after the registry has imported the late versions.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::AtomicU64;

use futures_util::future::LocalBoxFuture;
use schemars::JsonSchema;
use serde::Serialize;
use thalweg_client::{Admin, Compression, DescribedTopic, Offset, Record, TransactionalProducer};
use thalweg_operations::migration::{Change, MigrationState, STATE_TOPIC};
use thalweg_operations::schemas::{SchemaRescue, is_registry_topic};
use thalweg_operations::{Failure, FailureKind};
use thalweg_protocol::batch::Batch;
use thalweg_protocol::native::SCHEMAS_TOPIC;
use thalweg_protocol::{ProducerId, TopicId};

use super::new_keys::NewKeys;
use super::returned::ReturnSearch;
use super::sending::{ProducerOptions, TRANSACTION_BYTES, Volume, open_producer, send};
use super::survey::Survey;
use super::transactions::{Beginnings, Transactions, aborted_here, measure, read_transactions};
use crate::audit::{find_hidden, refresh_findings, target_readers};
use crate::compare::{Cursor, Logs, Place};
use crate::inventory::{Action, Inventory, MIRRORS_TARGET, of_source};
use crate::plan::Side;
use crate::promotions::PromotedTopic;
use crate::settings::has_policy;
use crate::source::{Boundary, Source, Topic};
use crate::verify::{find_divergence, read_schemas, require_copies, uncompared};

const GOING_BACK: &str = "has MirrorMaker's copies in the source, because the way back has begun; \
    a rescue would repeat them";

const FOREIGN_REGISTRY: &str = "belongs to another registry, whose versions a rescue would overwrite\n  \
    hint: import the late schemas with that registry, and add --exclude _schemas to `verify`";

#[derive(Clone, Debug)]
pub struct RescueOptions {
    pub is_dry_run: bool,
    /// Whether to go on despite the hazards that the first pass finds.
    pub is_forced: bool,
    /// By partition, the source's offset below which the records count as handled.
    pub skips: BTreeMap<usize, Offset>,
}

#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct Rescued {
    pub topic: String,
    /// The partitions with offsets that only the source had.
    pub partitions: Vec<RescuedRange>,
    pub warnings: Vec<String>,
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
    topic: &'a Topic,
    promoted: PromotedTopic,
    is_compacted: bool,
    logs: Logs<'a>,
    /// Only in the first pass, and not for `_schemas`.
    survey: Option<Survey>,
    /// The survey after the first pass, which still takes the encodings of new keys.
    finished_survey: Option<Box<Survey>>,
    returns: ReturnSearch<'a>,
    /// The offset at which the first pass has ended, by partition.
    ends: BTreeMap<usize, Offset>,
    /// The ends of a compacted topic here before the first pass has compared it, by partition.
    compared_ends: BTreeMap<usize, Offset>,
    /// Of the current partition, in the second pass.
    new_keys: NewKeys,
    /// `None` in the first pass.
    producer: Option<TransactionalProducer>,
    options: ProducerOptions,
    /// The offset from which the source has replaced copied records, in the current partition.
    divergence: Option<Offset>,
    skips: BTreeMap<usize, Offset>,
    /// The first pass's hazards, besides those of the survey.
    doubts: Vec<String>,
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
    RescueOptions { is_dry_run, is_forced, skips }: RescueOptions,
    confirm: &mut dyn FnMut(&Rescued) -> Result<(), Failure>,
) -> Result<Rescued, Failure> {
    let options = ProducerOptions::new(Compression::None, 0);
    let mut producer = None;
    if !is_dry_run {
        producer = Some(open_producer(admin, name, options).await?);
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
    let promoted = promoted.ok_or_else(|| conflict(unpromoted(&inventory, name)))?.clone();
    let topic = inventory.sources.get(name).ok_or_else(|| conflict("is not in the source"))?;
    let ours = admin.describe_topic_metadata(name).await?;
    if ours.partitions.len() < topic.partitions.len() {
        return Err(conflict(
            "has more partitions in the source; add them with `thalweg topic alter`",
        ));
    }
    if name == SCHEMAS_TOPIC && !is_registry_topic(&ours) {
        return Err(conflict(FOREIGN_REGISTRY));
    }
    let read_bytes = AtomicU64::new(0);
    let mut rescue = Rescue {
        admin,
        source,
        topic,
        promoted,
        is_compacted: has_policy(&ours, "compact"),
        logs: Logs::new(admin, source, &read_bytes),
        survey: None,
        finished_survey: None,
        returns: ReturnSearch::new(admin, &inventory, &ours),
        ends: BTreeMap::new(),
        compared_ends: BTreeMap::new(),
        new_keys: NewKeys::default(),
        producer: None,
        options,
        divergence: None,
        skips,
        doubts: Vec::new(),
    };
    let id = ours.id;
    let (mut planned, schemas) =
        Box::pin(rescue.plan(&inventory, ours, is_dry_run || is_forced)).await?;
    if is_dry_run {
        return Ok(planned);
    }
    confirm(&planned)?;
    if let Some(schemas) = &schemas {
        Box::pin(schemas.write(admin)).await?;
    }
    let mut rescued = Box::pin(rescue.execute(id, producer)).await?;
    rescued.warnings.retain(|warning| !planned.warnings.contains(warning));
    planned.warnings.append(&mut rescued.warnings);
    let refreshed = refresh_findings(admin, source).await;
    planned.warnings.extend(refreshed.err().map(Failure::into_text));
    Ok(Rescued { warnings: planned.warnings, ..rescued })
}

/// The cause for which a topic that is not promoted is refused, with the next step.
fn unpromoted(inventory: &Inventory, name: &str) -> &'static str {
    if matches!(inventory.action(name), Action::Follow(_)) {
        "is no promoted topic, but still a mirror\n  hint: `thalweg migrate --once` copies its \
         missing records"
    } else {
        "is no promoted topic of this source\n  hint: if only the source has it, copy it with \
         `thalweg migrate --once --topic NAME`, and promote it"
    }
}

impl Rescue<'_> {
    /// Runs the first pass. Accepted hazards become warnings.
    async fn plan(
        &mut self,
        inventory: &Inventory,
        ours: DescribedTopic,
        accepts_hazards: bool,
    ) -> Result<(Rescued, Option<SchemaRescue>), Failure> {
        self.check_request(inventory)?;
        let id = ours.id;
        if ours.name != SCHEMAS_TOPIC {
            let survey =
                Box::pin(Survey::begin(&mut self.logs, self.source, inventory, ours)).await;
            self.survey = Some(survey);
        }
        let mut planned = Box::pin(self.pass(id)).await?;
        let replacement = inventory.replacement(&planned.topic);
        let replacement = replacement.filter(|_| !planned.partitions.is_empty());
        let mut hazards: Vec<_> = replacement.map(str::to_owned).into_iter().collect();
        hazards.append(&mut self.doubts);
        hazards.extend(Box::pin(find_hidden(self.admin, self.source)).await?);
        let mut schemas = None;
        if let Some(mut survey) = self.survey.take() {
            for (index, mut place) in Place::all(self.topic, id).enumerate() {
                let start = self.promoted.copied.get(index);
                Box::pin(survey.read_own_keys(&mut self.logs, &mut place, start)).await?;
            }
            survey.finish(inventory, self.topic.partitions.len());
            hazards.append(&mut survey.hazards);
            planned.warnings.append(&mut survey.warnings);
            self.finished_survey = Some(Box::new(survey));
        } else if let Some(range) = planned.partitions.first() {
            let [there, here] = Box::pin(read_schemas(&mut self.logs, inventory)).await?;
            let mut import = SchemaRescue::plan(&there, here, Offset::new(range.start));
            hazards.append(&mut import.conflicts);
            planned.warnings.append(&mut import.additions);
            let limit =
                "only new versions are taken; repeat the source's late deletions and settings here";
            planned.warnings.push(limit.to_owned());
            schemas = Some(import);
        }
        let is_refused = !accepts_hazards && !hazards.is_empty();
        hazards.append(&mut planned.warnings);
        if is_refused {
            let text = format!(
                "topic {} is not rescued:\n  {}\n  hint: --force accepts this; --skip-to \
                 PARTITION/OFFSET leaves out the records that are processed, or that you have \
                 copied with `thalweg consume` and `produce`",
                planned.topic,
                hazards.join("\n  ")
            );
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        Ok((Rescued { warnings: hazards, ..planned }, schemas))
    }

    /// Runs the second pass. A key in another encoding may lie in any partition, so the encodings
    /// are compared before and after the pass, instead of in each transaction.
    async fn execute(
        &mut self,
        id: TopicId,
        producer: Option<TransactionalProducer>,
    ) -> Result<Rescued, Failure> {
        if let Some(mixture) = Box::pin(self.find_new_mixture(id)).await? {
            let text = format!(
                "topic {} is not rescued: since the comparison, its keys have got several \
                 encodings: {mixture}\n  hint: stop the topic's producers, and repeat the rescue",
                self.topic.name
            );
            return Err(Failure::new(FailureKind::Conflict, text));
        }
        self.producer = producer;
        let mut rescued = Box::pin(self.pass(id)).await?;
        match Box::pin(self.find_new_mixture(id)).await {
            Ok(None) => {}
            Ok(Some(mixture)) => rescued.warnings.push(format!(
                "deleted or replaced values may have come back, because the keys have got several \
                 encodings during the rescue: {mixture}; check the keys that were written meanwhile"
            )),
            Err(failure) => rescued.warnings.push(format!(
                "not compared: the encodings of the keys written during the rescue: {}",
                failure.into_text()
            )),
        }
        Ok(rescued)
    }

    /// The names of the keys' encodings, if the records since the first pass have mixed them.
    async fn find_new_mixture(&mut self, id: TopicId) -> Result<Option<String>, Failure> {
        let Some(survey) = &mut self.finished_survey else { return Ok(None) };
        if survey.encodings.mixture().is_some() {
            // The user has accepted this hazard with `--force`.
            return Ok(None);
        }
        for (index, mut place) in Place::all(self.topic, id).enumerate() {
            let Some(&start) = self.compared_ends.get(&index) else { continue };
            Box::pin(survey.read_own_keys(&mut self.logs, &mut place, start)).await?;
        }
        Ok(survey.encodings.mixture())
    }

    /// Refuses the requests that no option can force.
    fn check_request(&self, inventory: &Inventory) -> Result<(), Failure> {
        let Topic { name, partitions, .. } = self.topic;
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

    /// The offset below which no record is appended. The stored progress passes those records, too.
    fn skipped_end(&self, index: usize, place: &Place, end: Offset) -> Result<Offset, Failure> {
        let offset = self.skips.get(&index).copied().unwrap_or(Offset::ZERO);
        if offset <= end {
            return Ok(offset);
        }
        Err(Failure::failed(format!(
            "{place}: --skip-to names offset {offset}, but the source's committed records end at {end}"
        )))
    }

    /// Returns the warning about the `skipped` records. The first pass also checks their readers.
    async fn note_skip(
        &mut self,
        place: &Place,
        skipped: Range<Offset>,
    ) -> Result<String, Failure> {
        if let Some(survey) = &mut self.survey {
            let ours = Box::pin(target_readers(self.admin, &self.topic.name)).await?;
            survey.judge_skip(place, &skipped, ours);
        }
        Ok(format!("{place}: no rescue will take the records below {}", skipped.end))
    }

    /// In the first pass, compares the source's `late` records with those of the promoted topic.
    async fn compare_late(
        &mut self,
        index: usize,
        place: &mut Place,
        late: Range<Offset>,
    ) -> Result<(), Failure> {
        let Some(survey) = &mut self.survey else { return Ok(()) };
        let copied_end = self.promoted.copied.get(index);
        Box::pin(survey.end_partition(&mut self.logs, place, late.clone(), copied_end)).await?;
        let skipped_end = self.skipped_end(index, place, late.end)?;
        let taken = late.start.max(skipped_end)..late.end;
        match Box::pin(self.returns.hazard(&mut self.logs, place, taken)).await {
            Ok(hazard) => self.doubts.extend(hazard),
            Err(failure) if failure.kind().is_retriable() => return Err(failure),
            Err(failure) => self.doubts.push(uncompared(place, failure)),
        }
        Ok(())
    }

    async fn pass(&mut self, ours: TopicId) -> Result<Rescued, Failure> {
        let topic = self.topic;
        let mut rescued = Rescued { topic: topic.name.clone(), ..Rescued::default() };
        for (index, place) in Place::all(topic, ours).enumerate() {
            if let Some(end) = self.compared_ends.get(&index) {
                self.new_keys = NewKeys::since(*end);
            } else if self.is_compacted {
                let end = self.logs.end(Side::Mirror, &place).await?;
                self.compared_ends.insert(index, end);
            }
            Box::pin(self.partition(index, place, &mut rescued)).await?;
        }
        Ok(rescued)
    }

    /// Rescues one partition, up to the source's last stable offset.
    async fn partition(
        &mut self,
        index: usize,
        mut place: Place,
        rescued: &mut Rescued,
    ) -> Result<(), Failure> {
        let start = self.find_start(index, &mut place, rescued).await?;
        let asked = [(place.name.clone(), place.at.partition)];
        let stable = self.source.offsets(&asked, Boundary::LastStable).await.remove(0);
        let end = stable.map_err(|error| of_source(&error))?;
        let end = end.min(*self.ends.entry(index).or_insert(end));
        let high_watermark = self.logs.end(Side::Source, &place).await?;
        let log_end =
            self.source.leaders_ends(&asked).await.remove(0).map_err(|error| of_source(&error))?;
        if end < log_end {
            rescued.warnings.push(format!(
                "{place}: the source's records from offset {end} on are new, or not committed yet; repeat the rescue later"
            ));
        }
        let skipped_end = self.skipped_end(index, &place, end)?;
        if end <= start {
            return Ok(());
        }
        let Transactions { markers, mut spanning } =
            read_transactions(&mut self.logs, &mut place, start..high_watermark).await?;
        // An earlier rescue has already appended the beginnings of these transactions.
        if start > self.promoted.copied.in_source(self.topic, index) {
            spanning.clear();
        }
        let log_start = self.logs.start(Side::Source, &place).await?;
        let starts =
            aborted_here(&mut self.logs, &mut place, log_start..start, &mut spanning).await?;
        let first = starts.values().copied().min().unwrap_or(start);
        let mut beginnings =
            self.beginnings(&mut place, starts, first.max(log_start)..start).await?;
        rescued.warnings.extend(beginnings.warnings(&place));
        let mut cursor = Cursor::new(Side::Source, start, end);
        let mut deleted_end = log_start;
        let mut records = 0;
        let mut position = first;
        while position < end {
            let (mut batches, next) = self.next_batches(&mut place, &mut cursor).await?;
            batches.retain(|batch| markers.is_committed(&batch.header));
            if cursor.start > start {
                deleted_end = deleted_end.max(cursor.start);
            }
            // The log start may lie inside a batch.
            let offsets = position.max(deleted_end).max(skipped_end)..next;
            records += self.append(index, &mut place, &mut beginnings, &batches, offsets).await?;
            position = next;
        }
        self.compare_late(index, &mut place, start.max(deleted_end)..end).await?;
        if skipped_end > first {
            rescued.warnings.push(self.note_skip(&place, first..skipped_end).await?);
        }
        if beginnings.cursor.start > first {
            deleted_end = deleted_end.max(beginnings.cursor.start);
        }
        let last = deleted_end.plus(-1);
        let deleted = format!("{place}: the source has deleted records up to offset {last}");
        if deleted_end > first {
            rescued.warnings.push(deleted);
        } else if deleted_end > Offset::ZERO && !spanning.is_empty() {
            rescued.warnings.push(format!("{deleted}, so a transaction may lack its beginning"));
        }
        if log_start.max(skipped_end) < end {
            rescued.partitions.push(RescuedRange {
                partition: place.at.partition.get(),
                start: first.max(log_start).max(skipped_end).get(),
                end: end.get(),
                records,
            });
        }
        Ok(())
    }

    /// Reads the `copied` parts of the transactions with these `starts`.
    async fn beginnings(
        &mut self,
        place: &mut Place,
        starts: BTreeMap<ProducerId, Offset>,
        copied: Range<Offset>,
    ) -> Result<Beginnings, Failure> {
        let mut beginnings = measure(&mut self.logs, place, starts, copied).await?;
        if self.is_compacted {
            Box::pin(beginnings.find_superseded(&mut self.logs, place)).await?;
        }
        Ok(beginnings)
    }

    /// The offset from which only the source has the records of a partition.
    async fn find_start(
        &mut self,
        index: usize,
        place: &mut Place,
        rescued: &mut Rescued,
    ) -> Result<Offset, Failure> {
        self.divergence = None;
        let start = self.promoted.left_from(self.topic, index);
        if start > self.promoted.copied.in_source(self.topic, index) {
            return Ok(start);
        }
        let notes = if self.producer.is_none() { &mut self.doubts } else { &mut rescued.warnings };
        match Box::pin(find_divergence(&mut self.logs, place, start)).await {
            Ok(divergence) => self.divergence = divergence,
            Err(failure) if failure.kind().is_retriable() => return Err(failure),
            Err(failure) => notes.push(uncompared(place, failure)),
        }
        let Some(offset) = self.divergence else { return Ok(start) };
        notes.push(format!(
            "{place}: the logs differ from offset {offset} on, so the rescue begins there; \
             records that were committed in both histories arrive twice"
        ));
        if offset <= self.logs.start(Side::Mirror, place).await? {
            let checked = Box::pin(require_copies(&self.logs, place, offset)).await;
            notes.extend(checked.err().map(|failure| uncompared(place, failure)));
        }
        Ok(offset)
    }

    /// Takes the codec of the largest record, which may fit into the topic only if compressed,
    /// and a timeout that suffices for all batches.
    async fn adapt_producer(
        &mut self,
        mut volume: Volume,
        batches: &[Batch],
    ) -> Result<(), Failure> {
        if self.producer.is_none() {
            return Ok(());
        }
        for batch in batches {
            volume.include(batch);
        }
        let Volume { codec, bytes, .. } = volume;
        let options = ProducerOptions::new(codec.unwrap_or(self.options.compression), bytes);
        if options == self.options {
            return Ok(());
        }
        let name = &self.topic.name;
        self.producer = Some(open_producer(self.admin, name, options).await?);
        self.options = options;
        // Another rescue may have made progress before the new producer has fenced it.
        let state = MigrationState::read(self.admin).await?;
        let stored: Option<PromotedTopic> = state.get(self.source.cluster_id(), name);
        if stored.as_ref() == Some(&self.promoted) {
            return Ok(());
        }
        let text = format!("another command has worked on topic {name}; repeat the rescue");
        Err(Failure::new(FailureKind::Conflict, text))
    }

    /// The batches for one transaction, and the offset after them.
    async fn next_batches(
        &mut self,
        place: &mut Place,
        cursor: &mut Cursor,
    ) -> Result<(Vec<Batch>, Offset), Failure> {
        let mut batches = Vec::new();
        let mut bytes = 0;
        while let Some(batch) = self.logs.next(place, cursor).await? {
            let next = batch.header.next_offset();
            bytes += batch.bytes().len();
            if let Some(survey) = &mut self.survey {
                survey.count_stored(&batch);
            }
            batches.push(batch);
            if bytes >= TRANSACTION_BYTES {
                return Ok((batches, next.min(cursor.end)));
            }
        }
        Ok((batches, cursor.end))
    }

    /// Appends the records in `offsets`, and returns their number. The first call uses up the
    /// `beginnings`.
    async fn append(
        &mut self,
        index: usize,
        place: &mut Place,
        beginnings: &mut Beginnings,
        batches: &[Batch],
        offsets: Range<Offset>,
    ) -> Result<u64, Failure> {
        self.adapt_producer(std::mem::take(&mut beginnings.volume), batches).await?;
        let new_keys = &mut self.new_keys;
        Box::pin(new_keys.catch_up(&mut self.logs, place)).await?;
        let mut transaction = match &mut self.producer {
            Some(producer) => Some(producer.begin().await?),
            None => None,
        };
        let topic = &self.topic.name;
        let superseded = &beginnings.superseded;
        let mut count = 0;
        while let Some(batch) = self.logs.next(place, &mut beginnings.cursor).await? {
            if beginnings.contains(&batch.header) {
                let kept = offsets.start.max(beginnings.cursor.start)..offsets.end;
                if let Some(survey) = &mut self.survey {
                    survey.feed(place, &batch, &kept, superseded)?;
                }
                count +=
                    send(transaction.as_mut(), topic, index, &batch, &kept, superseded, new_keys)
                        .await?;
            }
        }
        for batch in batches {
            if let Some(survey) = &mut self.survey {
                survey.feed(place, batch, &offsets, superseded)?;
            }
            count +=
                send(transaction.as_mut(), topic, index, batch, &offsets, superseded, new_keys)
                    .await?;
        }
        let Some(mut transaction) = transaction else { return Ok(count) };
        // Readers of the state topic wait from its record until the commit, so keep that short.
        transaction.flush().await?;
        let checked = Box::pin(new_keys.check(&mut self.logs, place)).await;
        if let Err(failure) = checked {
            // Even after a failed abort, the transaction has no effect.
            _ = transaction.abort().await;
            return Err(failure);
        }
        if let Some(offset) = self.divergence {
            self.promoted.note_divergence(index, offset);
        }
        self.promoted.note_rescued(self.topic, index, offsets.end);
        let change = Change::set(self.source.cluster_id(), &self.topic.name, &self.promoted);
        let (key, value) = change.encode();
        let value = value.unwrap_or_default();
        transaction.send(Record::to(STATE_TOPIC).partition(0).key(&key).value(&value)).await?;
        transaction.commit().await?;
        Ok(count)
    }
}
