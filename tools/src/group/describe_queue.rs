//! `thalweg group describe` for a queue: its workers, its unfinished records by state, and its
//! settings.

use std::time::Duration;

use thalweg_client::admin::{DescribedGroup, GroupState};
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_operations::failure::Failure;
use thalweg_operations::groups::{self, Inspected, Names, QueueSettings, behind, subscribed};
use thalweg_operations::monitor::{Followed, QueueRecords};
use thalweg_operations::topics::Quantity;
use thalweg_operations::values::{self, printable};

/// A person would take Kafka's state `empty` for a queue without jobs.
pub(super) fn shown_state<'a>(state: &'a str, console: &Console) -> &'a str {
    let is_empty = state == groups::state(GroupState::Empty);
    if is_empty && console.is_terminal() { "no members" } else { state }
}

pub(super) fn print(inspected: &Inspected, console: &mut Console) -> Result<(), Failure> {
    let Inspected { group, diagnosed, settings, .. } = inspected;
    let name = printable(&group.group);
    let state = shown_state(groups::state(group.state), console);
    console.heading(&format!("group {name}   {state}   kind queue"))?;
    if let Some(Ok(settings)) = settings {
        print_settings(settings, console)?;
    }
    console.line("")?;
    if !group.members.is_empty() {
        console.table(&members(group))?;
        console.line("")?;
    }
    console.table(&partitions(&diagnosed.partitions))?;
    Ok(())
}

fn print_settings(settings: &QueueSettings, console: &mut Console) -> Result<(), Failure> {
    console.line(&match settings.dead_letter_topic() {
        Some(topic) if !settings.effective().writes_letters => format!(
            "dead jobs stay in the queue until `thalweg queue alter --dead-letter-topic {topic}` allows their letters"
        ),
        Some(topic) => format!("dead letters go to topic {}", printable(topic)),
        None => "dead records are dropped, because the queue has no dead-letter topic".to_owned(),
    })?;
    let effective = settings.effective();
    let attempts = values::attempts_max(effective.attempts_max);
    let lock = Quantity::Duration.print(values::ms(effective.lock_duration));
    console.line(&format!("attempts {attempts}   lock {lock}"))?;
    if settings.changed().next().is_some() {
        let mut table = Table::new(&["setting", "value"]);
        for setting in settings.changed() {
            table.row([setting.key.clone(), console.setting(&setting.key, &setting.value)]);
        }
        console.line("")?;
        console.table(&table)?;
    }
    Ok(())
}

fn members(group: &DescribedGroup) -> Table {
    let names = Names::of(group);
    let mut table = Table::new(&["member", "client", "host", "#last heartbeat", "subscribed"]);
    for member in &group.members {
        table.row([
            names.name(&member.member).to_owned(),
            member.client_name.clone(),
            member.host.clone(),
            format!("{} ago", values::age(Duration::from_millis(member.heartbeat_age_ms))),
            subscribed(&member.subscription),
        ]);
    }
    table
}

fn partitions(partitions: &[Followed]) -> Table {
    let mut table = Table::new(&[
        "topic",
        "#partition",
        "#?start",
        "#?end",
        "#ready",
        "#locked",
        "#delayed",
        "#waiting",
        "#unwritten",
        "#behind",
        "#oldest due",
        "~note",
    ]);
    let unknown = || "-".to_owned();
    let offset = |offset: Option<i64>| offset.map_or_else(unknown, |it| it.to_string());
    for partition in partitions {
        let topic = if partition.topic.is_empty() { "(deleted)" } else { &partition.topic };
        let place = [topic.to_owned(), partition.partition.to_string()];
        let offsets = [partition.committed, partition.high_watermark].map(offset);
        let counts = match partition.queue {
            Some(records) => records.counts().map(|count| count.to_string()),
            None => QueueRecords::STATES.map(|_| unknown()),
        };
        let due_ms = partition.queue_findings.and_then(|findings| findings.oldest_due_ms);
        let rest = [
            behind(partition.lag_ms.unwrap_or(-1)),
            behind(due_ms.unwrap_or(-1)),
            partition.note(),
        ];
        table.row(place.into_iter().chain(offsets).chain(counts).chain(rest));
    }
    table
}
