//! `thalweg cluster move-disk`, `drain-disk` and `disk-moves`: move replicas between the disks of
//! one broker, and show such moves. The broker carries them out by itself.

use std::collections::BTreeSet;
use std::path::Path;

use clap::Args;
use clap_complete::ArgValueCandidates;
use serde::Serialize;
use thalweg_client::admin::{DiskDrain, DiskMove, DiskMoves};
use thalweg_client::{Admin, BrokerId, PartitionIndex};
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::cluster::{self, DiskOrder};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;

use super::watch::{Remaining, WaitLimit};
use crate::cluster::elect::partition;
use crate::complete;

/// The command that shows the moves.
pub(super) const LIST: &str = "thalweg cluster disk-moves";

/// Options of `thalweg cluster move-disk`.
#[derive(Debug, Args)]
#[command(
    after_help = "Each replica stays in use while it is copied. Interrupting the command does not \
    end the moves; to cancel one, move the replica to the folder that has it."
)]
pub(crate) struct MoveDiskArgs {
    /// The partitions, such as events:0; `thalweg cluster disks --partitions` lists them by disk
    #[arg(value_name = "TOPIC:PARTITION", required = true, value_parser = partition)]
    partitions: Vec<(String, i32)>,
    /// The broker whose replicas move
    #[arg(long, value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    on: i32,
    /// The folder that gets them, as in that broker's `data_dirs`
    #[arg(long, value_name = "FOLDER")]
    to: String,
    /// Start the moves, and do not wait for their end
    #[arg(long, conflicts_with = "wait_max")]
    no_wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg cluster drain-disk`.
#[derive(Debug, Args)]
#[command(
    after_help = "Interrupting the command does not end the drain; running it again shows the \
    progress again. Afterwards, take the folder out of data_dirs, and restart the broker."
)]
pub(crate) struct DrainDiskArgs {
    /// The broker
    #[arg(value_name = "BROKER", value_parser = clap::value_parser!(i32).range(0..), add = ArgValueCandidates::new(complete::brokers))]
    id: i32,
    /// The folder to empty, as in that broker's `data_dirs`
    #[arg(value_name = "FOLDER")]
    folder: String,
    /// End the drain, so that the folder may get replicas again
    #[arg(long, conflicts_with_all = ["no_wait", "wait_max"])]
    cancel: bool,
    /// Start the drain, and do not wait for its end
    #[arg(long, conflicts_with = "wait_max")]
    no_wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

/// Options of `thalweg cluster disk-moves`.
#[derive(Debug, Args)]
pub(crate) struct DiskMovesArgs {
    /// Wait until the listed moves and drains have ended
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    limit: WaitLimit,
    #[command(flatten)]
    connect: Connect,
}

/// The result of a change as JSON.
#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct DiskChange<'a> {
    broker: i32,
    folder: &'a str,
    /// `moved`, `moving`, `drained`, `draining` or `cancelled`.
    done: &'static str,
}

/// The moves between the disks of all brokers.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct DiskMoveList {
    moves: Vec<ListedDiskMove>,
    drains: Vec<ListedDiskDrain>,
    /// The brokers that have not answered.
    silent: Vec<i32>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct ListedDiskMove {
    broker: i32,
    topic: String,
    partition: i32,
    from: String,
    to: String,
    /// `order`, `drain`, `disk` or `balance`.
    reason: String,
    total_bytes: u64,
    remaining_bytes: u64,
    waits_for: Option<String>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
struct ListedDiskDrain {
    broker: i32,
    folder: String,
    replicas: u32,
    bytes: u64,
    waits_for: Option<String>,
}

impl MoveDiskArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let broker = BrokerId::new(self.on);
        let named = self.partitions.iter().map(|(topic, index)| (topic.clone(), *index));
        let named: Vec<_> =
            named.map(|(topic, index)| (topic, PartitionIndex::new(index))).collect();
        admin.move_to_disk(broker, &self.to, named.clone()).await?;
        let names = values::partitions(self.partitions.iter().map(|it| (it.0.as_str(), it.1)));
        let target = format!("{} on broker {broker}", self.to);
        let (done, line) = if self.no_wait {
            ("moving", format!("moving {names} into {target}; `{LIST}` shows the progress"))
        } else {
            let remaining = async || {
                let mut moves = admin.disk_moves_of(broker).await?.moves;
                moves.retain(|moving| named.contains(&(moving.topic.clone(), moving.partition)));
                Ok(remaining_of(&moves, &[]))
            };
            self.limit.poll(console, LIST, remaining).await?;
            self.check_arrived(&admin).await?;
            ("moved", format!("moved {names} into {target}"))
        };
        show_change(&DiskChange { broker: self.on, folder: &self.to, done }, &line, console)
    }

    /// A move also ends when it is cancelled, or when its target fails.
    async fn check_arrived(&self, admin: &Admin) -> Result<(), Failure> {
        let list = cluster::disks(admin, Some(self.on), DiskOrder::Size).await?;
        if let Some(warning) = list.warnings.first() {
            return Err(Failure::failed(format!("the moves have ended, but {warning}")));
        }
        let named = self.partitions.iter().map(|(topic, index)| (topic.as_str(), *index));
        let named: BTreeSet<_> = named.collect();
        let (target, others): (Vec<_>, Vec<_>) =
            list.disks.iter().partition(|disk| is_same_folder(&self.to, &disk.path));
        if target.iter().any(|disk| disk.state == "offline") {
            let hint = "`thalweg cluster check` names the cause";
            return Err(Failure::failed(format!("{} has failed", self.to)).with_hint(hint));
        }
        for disk in others {
            let replicas = disk.replicas().into_iter().map(|(topic, size)| (topic, size.partition));
            let stayed: Vec<_> = replicas.filter(|replica| named.contains(replica)).collect();
            if !stayed.is_empty() {
                let names = values::partitions(stayed);
                let path = values::printable(&disk.path);
                let cause = "another command, or the relief of a full disk, has undone the move";
                return Err(Failure::failed(format!("{path} has {names}: {cause}")));
            }
        }
        Ok(())
    }
}

impl DrainDiskArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        let broker = BrokerId::new(self.id);
        let disk = format!("{} on broker {broker}", self.folder);
        let (done, line) = if self.cancel {
            admin.cancel_disk_drain(broker, &self.folder).await?;
            ("cancelled", format!("{disk} is not draining, and may get replicas again"))
        } else if self.no_wait {
            admin.drain_disk(broker, &self.folder).await?;
            ("draining", format!("{disk} is draining; `{LIST}` shows the progress"))
        } else {
            admin.drain_disk(broker, &self.folder).await?;
            self.limit.poll(console, LIST, async || self.remaining(&admin, broker).await).await?;
            let hint = "take it out of data_dirs, and restart the broker";
            ("drained", format!("{disk} has no replicas; {hint}"))
        };
        show_change(&DiskChange { broker: self.id, folder: &self.folder, done }, &line, console)
    }

    async fn remaining(
        &self,
        admin: &Admin,
        broker: BrokerId,
    ) -> Result<Option<Remaining>, Failure> {
        let DiskMoves { mut moves, mut drains, .. } = admin.disk_moves_of(broker).await?;
        let is_named = |own: &str| is_same_folder(&self.folder, own);
        drains.retain(|drain| is_named(&drain.directory));
        if drains.is_empty() {
            let text = format!("somebody has cancelled the drain of {}", self.folder);
            return Err(Failure::failed(text));
        }
        moves.retain(|moving| is_named(&moving.from) && moving.reason == "drain");
        Ok(remaining_of(&moves, &drains))
    }
}

/// Whether `named` stands for the folder `own` of a broker, which also accepts the absolute form of
/// a relative path.
pub(super) fn is_same_folder(named: &str, own: &str) -> bool {
    Path::new(named).ends_with(own.trim_start_matches("./"))
}

fn show_change(change: &DiskChange<'_>, line: &str, console: &mut Console) -> Result<(), Failure> {
    if console.is_json() { console.json(change) } else { Ok(console.line(line)?) }
}

/// The work until the moves and drains have ended; `None` if they have.
pub(super) fn remaining_of(moves: &[DiskMove], drains: &[DiskDrain]) -> Option<Remaining> {
    let mut remaining = Remaining::default();
    for drain in drains {
        remaining.replicas += u64::from(drain.replicas);
        remaining.bytes = remaining.bytes.saturating_add(drain.bytes);
        remaining.waits_for = remaining.waits_for.or_else(|| drain.waits_for.clone());
    }
    for moving in moves {
        if drains.iter().any(|drain| drain.directory == moving.from) {
            let copied = moving.total_bytes.saturating_sub(moving.remaining_bytes);
            remaining.bytes = remaining.bytes.saturating_sub(copied);
        } else {
            remaining.replicas += 1;
            remaining.bytes = remaining.bytes.saturating_add(moving.remaining_bytes);
        }
        let named = |reason| format!("{}:{}: {reason}", moving.topic, moving.partition);
        remaining.waits_for = remaining.waits_for.or_else(|| moving.waits_for.as_ref().map(named));
    }
    (remaining.replicas > 0).then_some(remaining)
}

impl DiskMovesArgs {
    pub(in crate::cluster) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let admin = self.connect.client()?.admin();
        if self.wait {
            self.limit.poll(console, LIST, async || remaining_everywhere(&admin).await).await?;
        }
        let mut list = DiskMoveList::default();
        for (broker, found) in admin.disk_moves().await? {
            list.add(broker.get(), found);
        }
        if console.is_json() { console.json(&list) } else { list.show(console) }
    }
}

async fn remaining_everywhere(admin: &Admin) -> Result<Option<Remaining>, Failure> {
    let mut all: Option<Remaining> = None;
    for (broker, found) in admin.disk_moves().await? {
        let remaining = found.map_or_else(
            || {
                let waits_for = Some(format!("broker {broker} does not answer"));
                Some(Remaining { waits_for, ..Remaining::default() })
            },
            |found| remaining_of(&found.moves, &found.drains),
        );
        let Some(remaining) = remaining else { continue };
        let sum = all.get_or_insert_default();
        sum.replicas += remaining.replicas;
        sum.bytes = sum.bytes.saturating_add(remaining.bytes);
        sum.waits_for = sum.waits_for.take().or(remaining.waits_for);
    }
    Ok(all)
}

impl DiskMoveList {
    fn add(&mut self, broker: i32, found: Option<DiskMoves>) {
        let Some(found) = found else { return self.silent.push(broker) };
        self.moves.extend(found.moves.into_iter().map(|moving| ListedDiskMove {
            broker,
            topic: moving.topic,
            partition: moving.partition.get(),
            from: moving.from,
            to: moving.to,
            reason: moving.reason,
            total_bytes: moving.total_bytes,
            remaining_bytes: moving.remaining_bytes,
            waits_for: moving.waits_for,
        }));
        self.drains.extend(found.drains.into_iter().map(|drain| ListedDiskDrain {
            broker,
            folder: drain.directory,
            replicas: drain.replicas,
            bytes: drain.bytes,
            waits_for: drain.waits_for,
        }));
    }

    fn show(&self, console: &mut Console) -> Result<(), Failure> {
        if self.moves.is_empty() {
            console.note("no replica is moving between the disks of a broker");
        } else {
            console.table(&self.table())?;
        }
        for ListedDiskDrain { broker, folder, replicas, bytes, waits_for } in &self.drains {
            let left = format!("{}, {}", values::count(*replicas, "replica"), values::size(*bytes));
            let state = match waits_for {
                _ if *replicas == 0 => "is drained".to_owned(),
                Some(reason) => format!("is draining: {left} left; waiting: {reason}"),
                None => format!("is draining: {left} left"),
            };
            console.line(&values::printable(&format!("{folder} on broker {broker} {state}")))?;
        }
        if !self.silent.is_empty() {
            let brokers = values::brokers(&self.silent);
            console.note(&format!("no answer from {brokers}"));
        }
        Ok(())
    }

    fn table(&self) -> Table {
        let columns =
            ["#broker", "partition", "from", "to", "reason", "#size", "#left", "waits for"];
        let mut table = Table::new(&columns);
        for moving in &self.moves {
            table.row([
                moving.broker.to_string(),
                format!("{}:{}", moving.topic, moving.partition),
                moving.from.clone(),
                moving.to.clone(),
                moving.reason.clone(),
                values::size(moving.total_bytes),
                values::size(moving.remaining_bytes),
                moving.waits_for.clone().unwrap_or_default(),
            ]);
        }
        table
    }
}
