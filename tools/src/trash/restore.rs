//! `thalweg trash restore`.

use clap::Args;
use clap_complete::ArgValueCandidates;
use thalweg_client::Admin;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::signals::EndSignals;
use thalweg_operations::failure::Failure;
use thalweg_operations::trash::{self, RestoreNames, RestoredTopic, TrashEntry};
use thalweg_operations::{FailureKind, Warned, topics, values};

use super::merge::merge;
use crate::complete;

/// The number of topics in a row for which the cluster may be unavailable. Each costs a timeout.
const UNAVAILABLE_MAX: usize = 3;

/// Options of `thalweg trash restore`.
#[derive(Debug, Args)]
#[command(
    after_help = "If a newer topic has the name, choose --merge, --as or --displace. Before --merge, stop the consumers of the newer topic, and before --displace also its producers. With a pattern, the command restores all topics that it can, and fails if others remain."
)]
pub(crate) struct RestoreArgs {
    /// The topic's former name, or its id; 'payments.*' stands for all topics with this prefix
    #[arg(add = ArgValueCandidates::new(complete::trashed_topics))]
    topic: String,
    /// Append the records of a newer topic that has taken the name, and replace it. Stop its
    /// consumers first; producers and the workers of queues may go on
    #[arg(long, conflicts_with_all = ["name", "displace"])]
    merge: bool,
    /// Only check the merge, and say which groups would repeat records
    #[arg(long, requires = "merge", conflicts_with_all = ["name", "displace"])]
    dry_run: bool,
    /// Restore the topic under this other name
    #[arg(long = "as", value_name = "NAME")]
    name: Option<String>,
    /// Give this name to the newer topic that has taken the former name; it keeps its records
    #[arg(long, value_name = "NAME", conflicts_with = "name")]
    displace: Option<String>,
    /// Do not ask for confirmation; needed in scripts if a merge puts the newer records under
    /// settings that keep less
    #[arg(short, long, conflicts_with = "dry_run")]
    yes: bool,
    #[command(flatten)]
    connect: Connect,
}

impl RestoreArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let is_pattern = topics::is_pattern(&self.topic);
        if is_pattern && (self.name.is_some() || self.displace.is_some()) {
            return Err(Failure::usage("--as and --displace need one topic, not a pattern"));
        }
        let admin = self.connect.client()?.admin();
        let entries = self.select(&admin).await?;
        // An interrupted merge must let producers write and consumers join again.
        let mut signals = self.merge.then(EndSignals::watch).transpose()?;
        let mut rest = Vec::new();
        let mut unavailable = 0;
        for namesakes in entries.chunk_by(|first, second| first.topic == second.topic) {
            let name = &namesakes[0].topic;
            if unavailable == UNAVAILABLE_MAX
                || signals.as_ref().is_some_and(EndSignals::has_arrived)
            {
                rest.push(name.as_str());
                continue;
            }
            match self.restore(&admin, namesakes, signals.as_mut(), console).await {
                Ok(restored) => {
                    unavailable = 0;
                    print(console, name, &restored)?;
                }
                Err(failure) if !is_pattern => return Err(failure),
                Err(failure) => {
                    let is_unavailable = failure.kind() == FailureKind::Unavailable;
                    unavailable = if is_unavailable { unavailable + 1 } else { 0 };
                    console
                        .note(&format!("topic {name} stays in the trash: {}", failure.into_text()));
                    rest.push(name.as_str());
                }
            }
        }
        if rest.is_empty() {
            return Ok(());
        }
        let text = format!(
            "{} could not be restored: {}",
            values::count(rest.len(), "topic"),
            rest.join(", ")
        );
        Err(Failure::new(FailureKind::Conflict, text))
    }

    /// A merge may have finished just before its command was interrupted.
    async fn select(&self, admin: &Admin) -> Result<Vec<TrashEntry>, Failure> {
        let selected = trash::select(admin, &self.topic).await;
        let is_missing = selected.as_ref().is_err_and(|it| it.kind() == FailureKind::NotFound);
        if is_missing && self.merge && admin.describe_topic_metadata(&self.topic).await.is_ok() {
            let text = format!(
                "the trash has no topic {:?}: an earlier merge has finished, or the deleted topic was purged",
                self.topic
            );
            return Err(Failure::new(FailureKind::NotFound, text));
        }
        selected
    }

    /// Restores the deleted topic of one name. A merge has `signals`.
    async fn restore(
        &self,
        admin: &Admin,
        namesakes: &[TrashEntry],
        signals: Option<&mut EndSignals>,
        console: &Console,
    ) -> Result<Warned<RestoredTopic>, Failure> {
        trash::refuse_namesakes(namesakes)?;
        let entry = &namesakes[0];
        let mut result = RestoredTopic { dry_run: self.dry_run, ..RestoredTopic::of(entry) };
        match signals {
            Some(signals) if trash::is_taken(admin, &entry.topic).await => {
                let merged = merge(admin, entry, self.dry_run, self.yes, signals, console).await?;
                result.merged = Some(merged);
            }
            _ if self.dry_run => {}
            _ => {
                let names =
                    RestoreNames { name: self.name.clone(), displace: self.displace.clone() };
                return trash::restore(admin, entry, &names).await;
            }
        }
        Ok(Warned { result, warnings: Vec::new() })
    }
}

fn print(
    console: &mut Console,
    former: &str,
    restored: &Warned<RestoredTopic>,
) -> Result<(), Failure> {
    if console.is_json() {
        console.json(&restored.result)?;
    } else {
        print_lines(console, former, &restored.result)?;
    }
    console.flush()?;
    for warning in &restored.warnings {
        console.note(warning);
    }
    Ok(())
}

fn print_lines(
    console: &mut Console,
    former: &str,
    restored: &RestoredTopic,
) -> Result<(), Failure> {
    let RestoredTopic { topic, displaced, merged, dry_run, .. } = restored;
    let done = if *dry_run { "could restore" } else { "restored" };
    if let Some(merged) = merged {
        let records = values::count(merged.records, "record");
        console.line(&format!("{done} topic {topic}, with {records} of the newer topic"))?;
    } else if topic == former {
        console.line(&format!("{done} topic {topic}"))?;
    } else {
        console.line(&format!("{done} topic {former} as {topic}"))?;
    }
    if let Some(displaced) = displaced {
        console.line(&format!("renamed the newer topic {topic} to {displaced}"))?;
    }
    Ok(())
}
