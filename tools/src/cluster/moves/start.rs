//! `thalweg cluster move`: moves replicas to the brokers that an operator names, cancels moves, or
//! unpins partitions.
//!
//! The controller validates all moves before any is started. A partition that was moved by hand is
//! pinned. A cancelled move is a move back, so its `to` equals its `from`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{ArgGroup, Args, ValueHint};
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::{DescribedMove, MovedPartition, PartitionMove};
use thalweg_client::{Admin, BrokerId, DescribedPartition, DescribedTopic};
use thalweg_command::confirm::{as_previewed, ask};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::{FuturePlacement, rack_warnings, racks_of};
use thalweg_operations::failure::Failure;
use thalweg_operations::topics::insync_replicas_min;
use thalweg_operations::{Fingerprint, Preview, values};

use super::folders::FolderOrder;
use super::plan_file::{self, EXAMPLE, Placement};
use super::watch::{Remaining, WaitLimit};
use crate::complete;

/// The most refusals that an error names; it counts the others.
const REFUSALS_MAX: usize = 10;

/// Options of `thalweg cluster move`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("action").args(["to", "cancel", "unpin"]),
    mut_arg("wait_max", |option| option.requires("wait")),
    after_help = format!("The former replicas are deleted once the new ones are in sync. A partition that was moved by hand is \
    pinned: the balancer moves it only to replace or drain a broker.\n\nA file:\n  {EXAMPLE}")
)]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(crate) struct MoveArgs {
    /// The partition, such as events:0, or a topic for all its partitions
    #[arg(
        value_name = "TOPIC[:PARTITION]",
        value_parser = subject,
        required_unless_present = "file",
        requires = "action",
        add = ArgValueCandidates::new(complete::topics)
    )]
    subject: Option<(String, Option<i32>)>,
    /// The brokers that are to have a replica, the preferred leader first, such as 4,2,3
    #[arg(long, value_name = "BROKERS", value_delimiter = ',', value_parser = broker)]
    to: Vec<BrokerId>,
    /// A JSON file with partitions and their brokers, as for kafka-reassign-partitions; - is
    /// standard input
    #[arg(long, value_hint = ValueHint::FilePath, conflicts_with_all = ["subject", "to"])]
    file: Option<PathBuf>,
    /// Return to the brokers that had the replicas before the move
    #[arg(long)]
    cancel: bool,
    /// Leave the placement to the balancer again
    #[arg(long)]
    unpin: bool,
    /// Only show what would change
    #[arg(long, visible_alias = "validate")]
    dry_run: bool,
    /// Wait until the moves have ended; fail if a move is cancelled or gets another target
    /// meanwhile
    #[arg(long, conflicts_with_all = ["dry_run", "unpin"])]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    /// Do not ask for confirmation; needed in scripts if a partition gets fewer replicas
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

fn subject(text: &str) -> Result<(String, Option<i32>), String> {
    let Some((topic, partition)) = text.rsplit_once(':') else {
        return Ok((text.to_owned(), None));
    };
    let partition = partition.parse().ok().filter(|number| *number >= 0);
    let partition = partition.ok_or("expected a topic, or a partition such as events:0")?;
    Ok((topic.to_owned(), Some(partition)))
}

fn broker(text: &str) -> Result<BrokerId, &'static str> {
    let id = text.trim().parse().ok().filter(|id| *id >= 0);
    id.map(BrokerId::new).ok_or("expected the numbers of brokers, such as 4,2,3")
}

/// The result as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct MoveReport<'a> {
    /// False with `--dry-run`.
    executed: bool,
    /// The partitions that change, with their brokers before and after the move.
    partitions: &'a [Change],
    /// The racks whose loss would stop writes after the move.
    warnings: &'a [String],
}

/// The effect on one partition.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct Change {
    topic: String,
    partition: i32,
    from: Vec<i32>,
    to: Vec<i32>,
    /// The size of the new replicas; `None` if the leader does not answer.
    copy_bytes: Option<u64>,
}

/// The moves that the controller has found possible.
struct MovePlan {
    topics: BTreeMap<String, DescribedTopic>,
    requests: Vec<PartitionMove>,
    changes: Vec<Change>,
    warnings: Vec<String>,
}

impl MovePlan {
    /// The effect that needs consent, if there is one.
    fn fewer_replicas(&self) -> Option<String> {
        let shrinking: Vec<_> =
            self.changes.iter().filter(|change| change.to.len() < change.from.len()).collect();
        (!shrinking.is_empty()).then(|| {
            let names = names(shrinking);
            format!("leaves fewer copies of {names}, and lowers the replication factor")
        })
    }

    fn confirm(&self, console: &Console) -> Result<(), Failure> {
        let question = self.fewer_replicas().map(|effect| format!("This {effect}. Go on?"));
        question.map_or(Ok(()), |question| ask(console, &question))
    }
}

impl Preview for MovePlan {
    fn fingerprint(&self) -> Fingerprint {
        let changes = self.changes.iter().map(|change| {
            let topic = self.topics.get(&change.topic).map(|topic| topic.id);
            (topic, change.partition, &change.from, &change.to)
        });
        Fingerprint::of(&changes.collect::<Vec<_>>())
    }
}

impl MoveArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let (placements, topics) = self.placements(&admin).await?;
        let mut plan = self.plan(&admin, &placements, topics, console).await?;
        let folders = FolderOrder::plan(&admin, &placements).await?;
        if let Some(effect) = plan.fewer_replicas() {
            if self.dry_run || self.yes {
                console.note(&format!("warning: this move {effect}"));
            } else {
                let again = || async {
                    let topics = by_name(admin.describe_topics().await?);
                    self.plan(&admin, &placements, topics, console).await
                };
                plan = as_previewed(console, plan, again, |it| it.confirm(console)).await?;
            }
        }
        let MovePlan { topics, requests, changes, warnings } = plan;
        if !self.dry_run {
            check_results(&admin.move_replicas(requests).await?, "all other changes were made")?;
        }
        if !console.is_json() && (folders.is_empty() || !changes.is_empty()) {
            self.show(&changes, console)?;
        }
        self.start_folder_moves(&folders, &admin, console).await?;
        if self.cancel && !self.dry_run {
            note_fixed_factors(&admin, &topics, &changes, console).await;
        }
        if self.wait {
            for order in &folders {
                order.wait(&admin, self.limit, console).await?;
            }
            self.wait_for(&placements, &admin, console).await?;
        }
        if console.is_json() {
            let executed = !self.dry_run;
            console.json(&MoveReport { executed, partitions: &changes, warnings: &warnings })?;
        }
        Ok(())
    }

    /// Checks all moves, so that none is started if one is impossible. Prints the warnings.
    async fn plan(
        &self,
        admin: &Admin,
        placements: &[Placement],
        topics: BTreeMap<String, DescribedTopic>,
        console: &Console,
    ) -> Result<MovePlan, Failure> {
        let requests: Vec<_> = placements.iter().map(|it| self.request(it)).collect();
        let validated = admin.validate_moves(requests.clone()).await?;
        check_results(&validated, "nothing was changed")?;
        let changed = placements.iter().zip(&validated).filter(|(_, result)| result.changed);
        let changes: Vec<_> = changed.map(|(it, _)| self.change(it, &topics)).collect();
        let warnings = self.rack_warnings(admin, &changes, &topics).await;
        for warning in &warnings {
            console.note(warning);
        }
        Ok(MovePlan { topics, requests, changes, warnings })
    }

    /// The partitions that the options name, and the descriptions of their topics by name.
    async fn placements(
        &self,
        admin: &Admin,
    ) -> Result<(Vec<Placement>, BTreeMap<String, DescribedTopic>), Failure> {
        let (placements, topics) = match (&self.file, &self.subject) {
            (Some(file), _) => {
                let mut placements = plan_file::read(file)?;
                if self.cancel || self.unpin {
                    for placement in &mut placements {
                        placement.folders.clear();
                    }
                }
                (placements, admin.describe_topics().await?)
            }
            (None, Some((name, partition))) => {
                let topic = admin.describe_topic(name).await?;
                let all = || topic.partitions.iter().map(|it| it.partition.get()).collect();
                let partitions: Vec<i32> = partition.map_or_else(all, |partition| vec![partition]);
                let placement = |partition| Placement {
                    topic: name.clone(),
                    partition,
                    brokers: self.to.clone(),
                    folders: Vec::new(),
                };
                (partitions.into_iter().map(placement).collect(), vec![topic])
            }
            (None, None) => return Err(Failure::usage("name a topic, a partition or --file")),
        };
        Ok((placements, by_name(topics)))
    }

    async fn start_folder_moves(
        &self,
        orders: &[FolderOrder],
        admin: &Admin,
        console: &mut Console,
    ) -> Result<(), Failure> {
        for order in orders {
            if !self.dry_run {
                order.start(admin).await?;
            }
            if !console.is_json() {
                let verb = if self.dry_run { "could move" } else { "moving" };
                console.line(&format!("{verb} {}", order.describe()))?;
            }
        }
        Ok(())
    }

    fn request(&self, placement: &Placement) -> PartitionMove {
        let Placement { topic, partition, brokers, .. } = placement;
        if self.cancel {
            PartitionMove::cancel(topic, *partition)
        } else if self.unpin {
            PartitionMove::unpin(topic, *partition)
        } else {
            PartitionMove::to(topic, *partition, brokers.iter().copied())
        }
    }

    fn change(&self, placement: &Placement, topics: &BTreeMap<String, DescribedTopic>) -> Change {
        let index = usize::try_from(placement.partition).ok();
        let described = topics.get(&placement.topic).and_then(|it| it.partitions.get(index?));
        let (from, target) = described.map_or_default(endpoints);
        let to = match (self.cancel, self.unpin) {
            (true, _) => from,
            (_, true) => target,
            _ => placement.brokers.as_slice(),
        };
        let copies = to.iter().filter(|broker| !from.contains(broker)).count();
        let log_bytes = described.and_then(|partition| u64::try_from(partition.log_bytes).ok());
        Change {
            topic: placement.topic.clone(),
            partition: placement.partition,
            from: values::broker_numbers(from),
            to: values::broker_numbers(to),
            copy_bytes: log_bytes.and_then(|bytes| bytes.checked_mul(u64::try_from(copies).ok()?)),
        }
    }

    /// A move needs no right to describe the cluster, so a failure only leaves the warnings out.
    async fn rack_warnings(
        &self,
        admin: &Admin,
        changes: &[Change],
        topics: &BTreeMap<String, DescribedTopic>,
    ) -> Vec<String> {
        if self.unpin || changes.is_empty() {
            return Vec::new();
        }
        let Ok(cluster) = admin.describe_cluster().await else { return Vec::new() };
        let minimums: BTreeMap<_, _> =
            topics.iter().map(|(name, topic)| (name, insync_replicas_min(topic))).collect();
        let placements = changes.iter().map(|change| FuturePlacement {
            partition: (&change.topic, change.partition),
            brokers: change.to.iter().copied().map(BrokerId::new).collect(),
            insync_replicas_min: minimums.get(&change.topic).copied().unwrap_or(1),
        });
        let placements: Vec<_> = placements.collect();
        rack_warnings(&racks_of(&cluster.brokers), "move", &placements)
    }

    fn show(&self, changes: &[Change], console: &mut Console) -> Result<(), Failure> {
        let names = names(changes);
        let count = values::count(changes.len(), "partition");
        let line = match (self.cancel, self.unpin, self.dry_run) {
            (true, _, _) if changes.is_empty() => "there is no move to cancel".to_owned(),
            _ if changes.is_empty() => "nothing to change".to_owned(),
            (true, _, true) => format!("could cancel the move of {names}"),
            (true, _, false) => format!("cancelled the move of {names}"),
            (_, true, true) => format!("could unpin {names}"),
            (_, true, false) => format!("unpinned {names}"),
            (false, false, dry_run) => {
                console.table(&table(changes))?;
                let bytes = values::size(changes.iter().filter_map(|it| it.copy_bytes).sum());
                match (dry_run, self.wait) {
                    (true, _) => format!("\ncould move {count}, with {bytes} to copy"),
                    (_, true) => format!("\nmoving {count}, with {bytes} to copy"),
                    _ => format!(
                        "\nmoving {count}, with {bytes} to copy; `thalweg cluster moves` shows the progress"
                    ),
                }
            }
        };
        Ok(console.line(&line)?)
    }

    async fn wait_for(
        &self,
        placements: &[Placement],
        admin: &Admin,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let targets: BTreeMap<_, _> = placements
            .iter()
            .map(|placement| ((placement.topic.as_str(), placement.partition), &placement.brokers))
            .collect();
        let is_own = |moving: &&DescribedMove| {
            let target = targets.get(&(moving.topic.as_str(), moving.partition.get()));
            target.is_some_and(|to| {
                if self.cancel { moving.to == moving.from } else { moving.to == **to }
            })
        };
        let watched = self.limit.watch(admin, console, |moves, _| {
            Ok(Some(Remaining::of(moves.moves.iter().filter(is_own))).filter(|it| it.replicas > 0))
        });
        watched.await?;
        if !self.cancel {
            let requests = placements.iter().map(|it| self.request(it)).collect();
            check_arrival(&admin.validate_moves(requests).await?)?;
        }
        if !console.is_json() {
            console.line("the moves have ended")?;
        }
        Ok(())
    }
}

fn by_name(topics: Vec<DescribedTopic>) -> BTreeMap<String, DescribedTopic> {
    topics.into_iter().map(|topic| (topic.name.clone(), topic)).collect()
}

/// The brokers of a partition before and after its current move. They are equal without a move.
fn endpoints(partition: &DescribedPartition) -> (&[BrokerId], &[BrokerId]) {
    match &partition.moving {
        Some(moving) => (&moving.from, &moving.to),
        None => (&partition.replicas, &partition.replicas),
    }
}

/// Fails with the refusals among the results, followed by the `consequence`.
fn check_results(results: &[MovedPartition], consequence: &str) -> Result<(), Failure> {
    let mut refusals = results.iter().filter_map(|result| {
        let error = result.error.as_ref()?;
        let MovedPartition { topic, partition, .. } = result;
        Some(if values::mentions(&error.message, topic.as_str()) {
            values::printable(&error.message)
        } else {
            values::printable(&format!("{topic}:{partition}: {error}"))
        })
    });
    let mut lines: Vec<String> = refusals.by_ref().take(REFUSALS_MAX).collect();
    if lines.is_empty() {
        return Ok(());
    }
    if let more @ 1.. = refusals.count() {
        lines.push(format!("and {more} more"));
    }
    lines.push(consequence.to_owned());
    Err(Failure::failed(lines.join("\n")))
}

/// Fails if a partition has not reached its target. `repeated` is the result of validating the same
/// moves again after their end: a move that would still change something has not arrived. This asks
/// the controller, because another broker could still describe the former placement.
fn check_arrival(repeated: &[MovedPartition]) -> Result<(), Failure> {
    let mut astray =
        repeated.iter().filter(|moved| moved.changed || moved.error.is_some()).peekable();
    if astray.peek().is_none() {
        return Ok(());
    }
    let names =
        values::partitions(astray.map(|moved| (moved.topic.as_str(), moved.partition.get())));
    Err(Failure::failed(format!("the move of {names} was cancelled, or got another target"))
        .with_hint("`thalweg topic describe TOPIC` shows where the replicas are"))
}

fn names<'a>(changes: impl IntoIterator<Item = &'a Change>) -> String {
    values::partitions(changes.into_iter().map(|change| (change.topic.as_str(), change.partition)))
}

fn table(changes: &[Change]) -> Table {
    let mut table = Table::new(&["partition", "from", "to", "#to copy"]);
    for change in changes {
        table.row([
            format!("{}:{}", change.topic, change.partition),
            values::brokers(&change.from),
            values::brokers(&change.to),
            change.copy_bytes.map_or_else(|| "-".to_owned(), values::size),
        ]);
    }
    table
}

/// Tells the user if cancelling a change of the replication factor has left a fixed factor. The
/// metadata does not keep whether the former factor was automatic, so only its number is restored.
async fn note_fixed_factors(
    admin: &Admin,
    before: &BTreeMap<String, DescribedTopic>,
    changes: &[Change],
    console: &Console,
) {
    let is_changed = |name: &str| changes.iter().any(|change| change.topic == name);
    for (name, former) in before.iter().filter(|(name, _)| is_changed(name)) {
        let factor = admin.describe_topic_metadata(name).await.ok().and_then(|topic| topic.factor);
        if let Some(factor) =
            factor.filter(|factor| !factor.is_automatic && Some(*factor) != former.factor)
        {
            console.note(&format!(
                "note: topic {name} has the fixed replication factor {} now; if its factor was automatic, \
                 `thalweg topic alter {topic} --replication-factor auto` restores that",
                factor.replicas,
                topic = name
            ));
        }
    }
}
