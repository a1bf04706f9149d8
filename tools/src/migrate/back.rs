//! `thalweg migrate back`: prints what Kafka's tools need for the way back to the source.
//!
//! To undo a migration, the records since the promotion must be copied back, and the groups need
//! their offsets in the source.

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use serde::Serialize;
use thalweg_command::connect::Connect;
use thalweg_command::console::Console;
use thalweg_command::table::Table;
use thalweg_migration::{NamePattern, Returned, Returning, WantedTopics, WayBack};
use thalweg_operations::failure::Failure;
use thalweg_operations::values;
use thalweg_verdicts::table::way_back;
use thalweg_verdicts::{Code, Ruling};

use super::options::SourceArgs;
use crate::accept::{Accept, HasCodes};

/// The name of this cluster in `config/way-back.properties`.
const ALIAS: &str = "thalweg";

const NO_TOPIC: &str = "no selected topic is promoted or written here, so nothing goes back";

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct TopicList<'a> {
    topics: Vec<&'a str>,
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    codes: BTreeSet<&'static str>,
}

#[derive(Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) struct PartitionList<'a, T> {
    partitions: &'a [T],
    /// The codes of the refusals and warnings; absent if there are none.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    codes: BTreeSet<&'static str>,
}

/// Options of `thalweg migrate back`.
#[derive(Debug, Args)]
#[command(
    after_help = "These commands change no topic and no group. MirrorMaker 2 copies the records; docs/migrate/way-back.md has the steps."
)]
pub(super) struct BackArgs {
    #[command(subcommand)]
    command: BackCommand,
}

#[derive(Debug, Subcommand)]
enum BackCommand {
    /// Print the line of MirrorMaker's settings that names the topics to take back
    Topics(Clusters),
    /// Print the records for MirrorMaker's topic of offsets, with which it starts at the promotion
    Starts(Clusters),
    /// Look up the records since the promotion in the source; the exit code is 1 if it lacks some
    Check(Clusters),
    /// Print the offsets of a group in the source, for `kafka-consumer-groups.sh --from-file`
    Group {
        /// The group, whose members must be stopped
        name: String,
        #[command(flatten)]
        clusters: Clusters,
    },
}

#[derive(Debug, Args)]
struct Clusters {
    /// Only topics whose whole name matches this regular expression; repeat the option for several
    #[arg(long = "topic", value_name = "PATTERN", value_parser = NamePattern::parse)]
    patterns: Vec<NamePattern>,
    /// Leave out topics whose whole name matches this regular expression; repeat the option for
    /// several
    #[arg(long = "exclude", value_name = "PATTERN", value_parser = NamePattern::parse)]
    excluded: Vec<NamePattern>,
    /// Go on although a login may not see everything, or groups may skip or repeat records
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    accept: Accept<Self>,
    #[command(flatten)]
    connect: Connect,
    #[command(flatten)]
    source: SourceArgs,
}

impl HasCodes for Clusters {
    const CODES: &'static [&'static Code] = way_back::ALL;
}

impl BackArgs {
    pub(super) async fn run(self, console: &mut Console) -> Result<(), Failure> {
        let (BackCommand::Topics(clusters)
        | BackCommand::Starts(clusters)
        | BackCommand::Check(clusters)
        | BackCommand::Group { clusters, .. }) = &self.command;
        let source = clusters.source.connect(clusters.connect.timeout, "").await?;
        let admin = clusters.connect.client()?.admin();
        let wanted = WantedTopics {
            names: Vec::new(),
            patterns: clusters.patterns.clone(),
            excluded: clusters.excluded.clone(),
        };
        let given = clusters.accept.with_options(&[("--force", clusters.force)]);
        let mut way_back = WayBack::new(&admin, &source, wanted, given).await?;
        let mut output = WarnedOutput { console, codes: BTreeSet::new() };
        output.warn(way_back.check_lists().await?);
        match &self.command {
            BackCommand::Topics(_) => print_topics(&way_back.partitions().await?, output),
            BackCommand::Starts(_) => print_starts(&mut way_back, output).await,
            BackCommand::Check(_) => check(&way_back, output).await,
            BackCommand::Group { name, .. } => print_group(&way_back, name, output).await,
        }
    }
}

/// The console, and the codes of the warnings that it has printed.
struct WarnedOutput<'a> {
    console: &'a mut Console,
    codes: BTreeSet<&'static str>,
}

impl WarnedOutput<'_> {
    fn warn(&mut self, ruling: Ruling) {
        for warning in ruling.warnings {
            self.console.note(&format!("warning: {warning}"));
        }
        self.codes.extend(ruling.codes);
    }
}

fn print_topics(partitions: &[Returning], mut output: WarnedOutput<'_>) -> Result<(), Failure> {
    let mut topics: Vec<_> = partitions.iter().map(|it| it.topic.as_str()).collect();
    topics.dedup();
    if topics.is_empty() {
        return Err(Failure::failed(NO_TOPIC));
    }
    let first_partitions = partitions.iter().filter(|it| it.partition == 0);
    for ruling in first_partitions.map(Returning::name_warning) {
        output.warn(ruling);
    }
    let WarnedOutput { console, codes } = output;
    if console.is_json() {
        return console.json(&TopicList { topics, codes });
    }
    Ok(console.line(&format!("topics = {}", topics.join(", ").replace('.', "[.]")))?)
}

async fn print_starts(
    way_back: &mut WayBack<'_>,
    mut output: WarnedOutput<'_>,
) -> Result<(), Failure> {
    let partitions = way_back.partitions().await?;
    output.warn(way_back.check_start(&partitions).await?);
    way_back.begin(&partitions).await?;
    let WarnedOutput { console, codes } = output;
    if console.is_json() {
        return console.json(&PartitionList { partitions: &partitions, codes });
    }
    for Returning { topic, partition, start, .. } in partitions.iter().filter(|it| it.start > 0) {
        // MirrorMaker compares the bytes of the key, and stores the offset of its last copied
        // record.
        let key = format!(
            r#"["MirrorSourceConnector",{{"cluster":"{ALIAS}","partition":{partition},"topic":"{topic}"}}]"#
        );
        console.line(&format!(r#"{key}|{{"offset":{}}}"#, start - 1))?;
    }
    Ok(())
}

async fn check(way_back: &WayBack<'_>, mut output: WarnedOutput<'_>) -> Result<(), Failure> {
    let partitions = way_back.partitions().await?;
    if partitions.is_empty() {
        output.console.note(&format!("warning: {NO_TOPIC}"));
    }
    let ruling = way_back.rule_on_topics(&partitions).await?;
    let mut refusals = ruling.refusals.clone();
    output.warn(ruling);
    let mut compared = Vec::new();
    for partition in partitions {
        compared.push(way_back.compare(partition).await?);
    }
    let WarnedOutput { console, codes } = output;
    if console.is_json() {
        console.json(&PartitionList { partitions: &compared, codes })?;
    } else {
        let mut table =
            Table::new(&["topic", "#partition", "#start", "#here", "#source", "#missing"]);
        for Returned { partition, records, source_records, missing, .. } in &compared {
            table.row([
                partition.topic.clone(),
                partition.partition.to_string(),
                partition.start.to_string(),
                values::grouped(*records),
                values::grouped(*source_records),
                values::grouped(*missing),
            ]);
        }
        console.table(&table)?;
    }
    console.flush()?;
    for warning in compared.iter().flat_map(|returned| &returned.warnings) {
        console.note(&format!("warning: {warning}"));
    }
    refusals.extend(compared.into_iter().find_map(|returned| returned.lack));
    if refusals.is_empty() { Ok(()) } else { Err(Failure::failed(refusals.join("\n  "))) }
}

async fn print_group(
    way_back: &WayBack<'_>,
    name: &str,
    mut output: WarnedOutput<'_>,
) -> Result<(), Failure> {
    let (positions, ruling) = way_back.positions(name).await?;
    output.warn(ruling);
    let WarnedOutput { console, codes } = output;
    if console.is_json() {
        return console.json(&PartitionList { partitions: &positions, codes });
    }
    for position in positions {
        console.line(&format!("{},{},{}", position.topic, position.partition, position.offset))?;
    }
    Ok(())
}
