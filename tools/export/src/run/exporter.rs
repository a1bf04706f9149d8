//! Runs the rounds of one table, and decides whether a failure ends its export.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use thalweg_client::{
    Client, DescribedTopic, ErrorCode, Offset, PartitionIndex, PartitionRange, StartAt,
};
use thalweg_command::stderr::note;
use thalweg_operations::read::Gap;
use thalweg_operations::{Failure, FailureKind};
use thalweg_registry_client::Decoder;
use thalweg_safeguards::defects::{Defect, planted};
use thalweg_verdicts::Code;
use thalweg_verdicts::table::export;
use tokio::time::{Instant, sleep_until};

use super::logs::{first_positions, partition_logs, ranges_for_table, refusal};
use super::resources::{ExportEvent, ExportOptions, ExportResources};
use super::role::{ExporterRole, stalled_rounds_max};
use super::round::{ExportRound, RoundPurpose};
use super::transfer::{ExportedTable, RoundEnd};
use crate::columns::Columns;
use crate::maintenance::is_due;
use crate::positions::{ExportPosition, GapCause, Positions};
use crate::registry::{OFF, other_registry};
use crate::rows::SchemaSource;
use crate::table::{Commit, Tables};

/// After a failure, even a long interval waits no longer for the next round.
const RETRY_PAUSE_MAX: Duration = Duration::from_mins(1);

/// The pause after an unfinished round, so that repeated conflicts do not flood the store.
const UNFINISHED_PAUSE: Duration = Duration::from_millis(20);

#[derive(Clone, Debug)]
pub struct ExportJob {
    pub topic: String,
    /// The start of a new table, if the user has named one.
    pub from: Option<StartAt>,
    /// Whether a missing topic is no mistake of the user, although it has no table.
    pub awaits_topic: bool,
}

pub struct TableExporter {
    resources: Arc<ExportResources>,
    job: ExportJob,
    /// `None` until the table exists.
    exported: Option<ExportedTable>,
    role: ExporterRole,
    /// Whether this process has confirmed the history of every partition.
    is_checked: bool,
    /// The failure of the last round, if the exporter waits for its end.
    waits_for: Option<FailureKind>,
    /// The offsets at which a run ends that does not follow.
    ends: Option<BTreeMap<PartitionIndex, Offset>>,
    /// The offsets behind `ends` that open transactions hold back.
    held_back: Vec<Gap>,
}

impl TableExporter {
    /// Exports one topic. The result is the table's last event.
    pub fn run(resources: Arc<ExportResources>, job: ExportJob) -> BoxFuture<'static, ()> {
        let mut exporter = Self {
            resources,
            job,
            exported: None,
            role: ExporterRole::Active,
            is_checked: false,
            waits_for: None,
            ends: None,
            held_back: Vec::new(),
        };
        Box::pin(async move {
            let result = exporter.run_rounds().await;
            let topic = exporter.job.topic;
            exporter.resources.report(ExportEvent::Ended { topic, result }).await;
        })
    }

    async fn run_rounds(&mut self) -> Result<(), Failure> {
        let resources = Arc::clone(&self.resources);
        let ExportOptions { follow, interval, .. } = resources.options;
        loop {
            let began = Instant::now();
            let next_round = match self.round().await {
                Ok(RoundEnd::Unfinished) => Instant::now() + UNFINISHED_PAUSE,
                Ok(RoundEnd::Complete(damage)) if damage.is_empty() => {
                    if !follow {
                        return self.check_complete();
                    }
                    if self.waits_for.take().is_some() {
                        resources.note(format!("{}: the export goes on", self.job.topic)).await;
                    }
                    began + interval
                }
                Ok(RoundEnd::Complete(damage)) => {
                    self.wait_for(refusal(damage)).await?;
                    began + interval
                }
                Err(failure) => {
                    self.wait_for(failure).await?;
                    Instant::now() + interval.min(RETRY_PAUSE_MAX)
                }
            };
            if resources.stop.run_until_cancelled(sleep_until(next_round)).await.is_none() {
                let interrupted = Failure::failed("interrupted; the next run continues here");
                return if follow { Ok(()) } else { Err(interrupted) };
            }
        }
    }

    async fn round(&mut self) -> Result<RoundEnd, Failure> {
        let resources = Arc::clone(&self.resources);
        let Some(looked) = resources.stop.run_until_cancelled(self.look()).await else {
            return Ok(RoundEnd::Unfinished);
        };
        let (topic, ranges) = looked?;
        let positions = &self.exported().positions;
        let is_other_topic = positions.topic_id != topic.id.to_string();
        let is_behind = |range: &PartitionRange| {
            range.offsets.end.get() > positions.position(range.partition.get()).next
        };
        let is_behind = is_other_topic || ranges.iter().any(is_behind);
        let is_merge_due = is_due(&self.exported().table);
        let rounds_max = stalled_rounds_max(resources.options.interval, is_merge_due);
        self.take_role(self.role.in_round(is_behind, rounds_max)).await;
        if self.role != ExporterRole::Active {
            // The last writer may have been an erasure, which commits to no group.
            if !is_behind {
                self.exported().copy_to_group(&resources).await;
            }
            return Ok(RoundEnd::Complete(Vec::new()));
        }
        if (is_other_topic || !self.is_checked) && !self.check_history(&topic, &ranges).await? {
            return Ok(RoundEnd::Unfinished);
        }
        let purpose = RoundPurpose::Export { skips_damage: resources.options.skip_damaged };
        let positions = self.positions_for_rows(is_behind)?;
        self.read(&topic, &ranges, purpose, positions).await
    }

    /// The table's positions, with the subject and the registry that the user has named.
    fn positions_for_rows(&mut self, is_behind: bool) -> Result<Positions, Failure> {
        let mut positions = self.exported().positions.clone();
        let options = &self.resources.options;
        let given = options.value_schema.clone();
        positions.value_schema = given.or(positions.value_schema).filter(|it| it != OFF);
        if options.is_registry_chosen {
            positions.schema_registry.clone_from(&options.schema_registry);
        }
        let may_add_rows = is_behind || options.follow;
        if may_add_rows && positions.schema_registry != options.schema_registry {
            return Err(other_registry(positions.schema_registry.as_deref()));
        }
        Ok(positions)
    }

    /// Loads the table's newest version, and only then looks at the topic. So no round reads a
    /// record that was erased before that version.
    async fn look(&mut self) -> Result<(DescribedTopic, Vec<PartitionRange>), Failure> {
        let resources = Arc::clone(&self.resources);
        if let Some(exported) = &mut self.exported {
            // After a failure, the change may be a commit of this exporter.
            let is_overtaken = exported.refresh(&resources).await? && self.waits_for.is_none();
            if is_overtaken && resources.options.follow {
                self.take_role(ExporterRole::OVERTAKEN).await;
            }
        } else {
            let table = resources.tables.open_to_write(&self.job.topic).await?;
            self.exported = table.map(ExportedTable::new).transpose()?;
            if self.exported.is_some()
                && self.job.from.is_some()
                && resources.options.new_history.is_none()
            {
                let reason = "the table exists, so --from does not apply";
                resources.note(format!("note: {}: {reason}", self.job.topic)).await;
            }
        }
        let topic = resources.client.admin().describe_topic_metadata(&self.job.topic).await?;
        if self.exported.is_none() {
            let from = self.job.from.unwrap_or(StartAt::Earliest);
            self.exported = Some(create_table(&resources, &topic, from).await?);
        }
        let positions = &self.exported().positions;
        let mut ranges = ranges_for_table(&resources.client, &topic, positions).await?;
        if !resources.options.follow {
            self.limit_to_first_ends(&mut ranges).await?;
        }
        Ok((topic, ranges))
    }

    async fn limit_to_first_ends(&mut self, ranges: &mut [PartitionRange]) -> Result<(), Failure> {
        let Some(ends) = &self.ends else {
            let wait_max = self.resources.options.transaction_wait_max;
            self.resources.client.await_transactions(ranges, wait_max).await?;
            self.held_back = Gap::in_ranges(ranges);
            self.ends = Some(ranges.iter().map(|it| (it.partition, it.offsets.end)).collect());
            return Ok(());
        };
        for range in ranges {
            range.stop_before(ends.get(&range.partition).copied().unwrap_or(Offset::ZERO));
        }
        Ok(())
    }

    /// Confirms every partition before any row is added, and then stores the id of a mirror or of a
    /// restored topic, or begins a new history. Returns false if the round must begin again.
    async fn check_history(
        &mut self,
        topic: &DescribedTopic,
        ranges: &[PartitionRange],
    ) -> Result<bool, Failure> {
        let resources = Arc::clone(&self.resources);
        let new_start = resources.options.new_history.filter(|_| !self.is_checked);
        let stored = self.exported().positions.clone();
        let checked = self.read(topic, ranges, RoundPurpose::Check, stored.clone()).await;
        let (positions, event) = match checked {
            Ok(RoundEnd::Unfinished) => return Ok(false),
            Ok(RoundEnd::Complete(_)) => {
                let mut positions = stored.clone();
                positions.topic_id = topic.id.to_string();
                let event = "the topic has a new id, but the same records, so the table continues";
                (positions, event.to_owned())
            }
            Err(failure) => {
                let from = new_start.filter(|_| has_other_history(&failure)).ok_or(failure)?;
                let Some(positions) = self.next_history(topic, ranges, from).await? else {
                    return Ok(false);
                };
                let event = format!("new rows have the history {}", positions.history);
                (positions, event)
            }
        };
        if positions != stored {
            if self.exported().commit(&resources, None, &positions).await? == Commit::Conflict {
                return Ok(false);
            }
            resources.note(format!("note: {}: {event}", topic.name)).await;
        }
        if new_start.is_some() && positions.history == stored.history {
            let reason = "the table continues, so it needs no new history";
            resources.note(format!("note: {}: {reason}", topic.name)).await;
        }
        self.is_checked = true;
        Ok(true)
    }

    /// The first positions of a new history. Only the partitions that cannot continue begin at
    /// `from`. `None` if the round must begin again.
    async fn next_history(
        &mut self,
        topic: &DescribedTopic,
        ranges: &[PartitionRange],
        from: StartAt,
    ) -> Result<Option<Positions>, Failure> {
        let stored = self.exported().positions.clone();
        let mut positions =
            first_positions(&self.resources.client, topic, from).await?.after(&stored);
        for range in ranges {
            let partition = range.partition.get();
            let mut alone = stored.clone();
            alone.partitions.retain(|index, _| *index == partition);
            match self.read(topic, ranges, RoundPurpose::Check, alone).await {
                Ok(RoundEnd::Unfinished) => return Ok(None),
                Ok(RoundEnd::Complete(_)) => {
                    let kept = stored.position(partition);
                    positions
                        .partitions
                        .insert(partition, ExportPosition { start: kept.next, ..kept });
                }
                // Nothing shows which of the earlier offsets the table has, so all are a gap.
                Err(failure) if has_other_history(&failure) => {
                    let skipped = range.log.start.get()..positions.position(partition).next;
                    if !skipped.is_empty() {
                        let start = skipped.start;
                        positions
                            .partitions
                            .insert(partition, ExportPosition { start, next: start, last: None });
                        positions.add_gap(partition, skipped, GapCause::Skipped);
                    }
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(Some(positions))
    }

    async fn read(
        &mut self,
        topic: &DescribedTopic,
        ranges: &[PartitionRange],
        purpose: RoundPurpose,
        mut positions: Positions,
    ) -> Result<RoundEnd, Failure> {
        let resources = Arc::clone(&self.resources);
        let exported = self.exported();
        let is_check = purpose == RoundPurpose::Check;
        if planted(Defect::PositionsFromGroup) {
            positions_from_group(&resources, purpose, &mut positions).await;
        }
        let logs = partition_logs(&resources.client, topic, ranges, &positions, is_check).await?;
        let id = topic.id.to_string();
        let planned = ExportRound::plan(&topic.name, &id, purpose, positions, &logs);
        let (round, reads) = planned.map_err(|finding| refusal([finding]))?;
        if reads.is_empty() && *round.positions() == exported.positions && !is_check {
            // Otherwise the group of an idle topic would seem to be dead, and expire.
            exported.copy_to_group(&resources).await;
            return Ok(RoundEnd::Complete(Vec::new()));
        }
        let mut ranges = ranges.to_vec();
        ranges.retain_mut(|range| {
            let Some(offsets) = reads.get(&range.partition.get()) else { return false };
            range.start_at(Offset::new(offsets.start));
            range.stop_before(Offset::new(offsets.end));
            true
        });
        exported.transfer(&resources, topic, round, ranges).await
    }

    /// Returns the failure if it ends the export. Otherwise tells the user once.
    async fn wait_for(&mut self, failure: Failure) -> Result<(), Failure> {
        let resources = Arc::clone(&self.resources);
        let may_wait = resources.options.follow && !resources.stop.is_cancelled();
        if !may_wait || !self.may_pass(&failure).await {
            return Err(failure);
        }
        if self.waits_for.replace(failure.kind()) != Some(failure.kind()) {
            let topic = &self.job.topic;
            resources
                .note(format!("warning: {topic} waits: {}", failure.into_advised_text()))
                .await;
        }
        Ok(())
    }

    async fn may_pass(&mut self, failure: &Failure) -> bool {
        match failure.kind() {
            FailureKind::Refused(ErrorCode::UnknownTopic | ErrorCode::UnknownPartition) => {
                self.exported.is_some() || self.job.awaits_topic
            }
            _ if has_code(failure, export::OTHER_TOPIC) => self.may_topic_return().await,
            _ if has_code(failure, export::DAMAGED_LOG) => true,
            kind => kind.is_retriable() || kind == FailureKind::OutcomeUnknown,
        }
    }

    /// Whether the table's topic is in the trash, or has just been restored.
    async fn may_topic_return(&mut self) -> bool {
        let admin = self.resources.client.admin();
        let id = self.exported().positions.topic_id.clone();
        match admin.list_trash().await.map_err(Failure::from) {
            Ok(trash) if trash.iter().any(|topic| topic.id.to_string() == id) => return true,
            Err(failure) if failure.kind().is_retriable() => return true,
            _ => {}
        }
        let described = admin.describe_topic_metadata(&self.job.topic).await;
        described.ok().is_none_or(|topic| topic.id.to_string() == id)
    }

    async fn take_role(&mut self, role: ExporterRole) {
        let was_active = std::mem::replace(&mut self.role, role) == ExporterRole::Active;
        let event = match (was_active, role == ExporterRole::Active) {
            (true, false) => "another exporter writes the table, so this one stands by",
            (false, true) => "no other exporter writes the table, so this one takes over",
            _ => return,
        };
        self.resources.note(format!("{}: {event}", self.job.topic)).await;
    }

    fn check_complete(&self) -> Result<(), Failure> {
        if self.held_back.is_empty() {
            return Ok(());
        }
        let lines = Gap::describe_all(&self.job.topic, &self.held_back).join("\n");
        Err(Failure::new(FailureKind::Conflict, "some records are left for the next run")
            .with_postscript(lines))
    }

    fn exported(&mut self) -> &mut ExportedTable {
        self.exported.as_mut().expect("the round has looked at the table")
    }
}

/// The planted defect of that name.
async fn positions_from_group(
    resources: &ExportResources,
    purpose: RoundPurpose,
    positions: &mut Positions,
) {
    if purpose == RoundPurpose::Check {
        return;
    }
    let group = resources.options.group.as_deref().unwrap_or_default();
    for committed in resources.client.admin().group_offsets(group).await.unwrap_or_default() {
        let position = positions.partitions.entry(committed.partition.get()).or_default();
        position.next = committed.offset.get();
        position.last = None;
    }
}

async fn create_table(
    resources: &ExportResources,
    topic: &DescribedTopic,
    from: StartAt,
) -> Result<ExportedTable, Failure> {
    let value_schema = resources.options.value_schema.clone().filter(|it| it != OFF);
    // A misspelt subject must not stay in the table.
    SchemaSource::new(resources.decoder.clone(), value_schema.as_deref()).await?;
    let mut positions = first_positions(&resources.client, topic, from).await?;
    positions.value_schema = value_schema;
    positions.schema_registry.clone_from(&resources.options.schema_registry);
    let schema = Arc::unwrap_or_clone(Columns::new().schema());
    ExportedTable::new(
        resources.tables.create(&topic.name, schema, positions.to_properties()).await?,
    )
}

fn has_code(failure: &Failure, code: &Code) -> bool {
    failure.codes().contains(code.name)
}

fn has_other_history(failure: &Failure) -> bool {
    has_code(failure, export::OTHER_HISTORY) || has_code(failure, export::OTHER_TOPIC)
}

/// Brings an existing table to the present end of its topic. `schema_registry` is that of the
/// decoder. Returns the failure for a new gap, which no later run reports.
pub(crate) async fn catch_up(
    client: &Client,
    tables: &Tables,
    decoder: Decoder,
    schema_registry: Option<String>,
    topic: &str,
) -> Result<Option<Failure>, Failure> {
    let options = ExportOptions {
        schema_registry,
        interval: Duration::from_mins(1),
        transaction_wait_max: Duration::from_secs(10),
        is_for_erasure: true,
        ..ExportOptions::default()
    };
    let (resources, mut events) =
        ExportResources::new(client.clone(), tables.clone(), decoder, options);
    let job = ExportJob { topic: topic.to_owned(), from: None, awaits_topic: false };
    let listening = async {
        let mut loss = None;
        loop {
            match events.recv().await.expect("the last event has the result") {
                ExportEvent::Added(addition) => {
                    addition.warnings().iter().for_each(|it| note(it));
                    loss = loss.or_else(|| addition.loss());
                }
                ExportEvent::Note(line) => note(&line),
                ExportEvent::Ended { result, .. } => return result.map(|()| loss),
            }
        }
    };
    tokio::join!(TableExporter::run(resources, job), listening).1
}
