//! `thalweg export erase`: finds rows in a table, asks, and removes them from all of its files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use bytes::Bytes;
use clap::{ArgGroup, Args};
use serde::Serialize;
use thalweg_client::{Client, StartAt};
use thalweg_command::confirm::ask;
use thalweg_command::console::Console;
use thalweg_command::registry::RegistryArgs;
use thalweg_operations::erase::PositionRange;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::{self, FindRequest, Finder, RecordMatcher, SearchKey};
use thalweg_operations::values::{self, count, printable, shell_word};
use thalweg_registry_client::Decoder;

use crate::destination::DestinationArgs;
use crate::maintenance::{RowAddress, RowCondition, RowEraser};
use crate::positions::Positions;
use crate::registry::{OFF, registry_name};
use crate::run::catch_up;
use crate::status::lag;
use crate::table::{Table, Tables};

const NO_MATCH: &str = "warning: no row matches, but only keys and headers were compared; to erase \
                        by a value, name the positions of its rows";

const NO_POSITION: &str = "warning: the table has no row at these positions";

/// Options of `thalweg export erase`.
#[derive(Debug, Args)]
#[command(
    group = ArgGroup::new("condition").required(true).multiple(true),
    override_usage = "thalweg export erase [OPTIONS] <TOPIC> --to <FOLDER|URL> <CONDITION|POSITION>...",
    after_help = "Erase the topic first, with `thalweg erase`. A row must meet all conditions. To erase by a value, query the table for the positions.\n\
    All earlier snapshots expire, even if no row matches, so running queries may fail.\n\
    The exit code is 0 only if the erasure is complete. The same command does the rest."
)]
pub(crate) struct EraseArgs {
    /// The topic of the table
    topic: String,

    /// Instead of conditions: a partition and its offsets, such as 2/4711 or 2/4711-4720
    #[arg(value_name = "POSITION", group = "condition", conflicts_with_all = ["key", "key_base64", "keys_file", "key_contains", "header"])]
    positions: Vec<PositionRange>,

    /// The history of those positions; needed once the table has had a new history
    #[arg(long, value_name = "NUMBER", requires = "positions", conflicts_with_all = ["key", "key_base64", "keys_file", "key_contains", "header"], value_parser = clap::value_parser!(i32).range(0..))]
    history: Option<i32>,

    /// The record has exactly this key
    #[arg(short, long, value_name = "TEXT", group = "condition", allow_negative_numbers = true)]
    key: Option<String>,

    /// The same for a binary key, in Base64
    #[arg(long, value_name = "BASE64", group = "condition", conflicts_with = "key", value_parser = find::key_base64)]
    key_base64: Option<Bytes>,

    /// The record has one of the keys in this file, which has a key in each line; - is standard
    /// input
    #[arg(long, value_name = "FILE", group = "condition", conflicts_with_all = ["key", "key_base64"])]
    keys_file: Option<PathBuf>,

    /// The key contains this text
    #[arg(long, value_name = "TEXT", group = "condition", conflicts_with_all = ["key", "key_base64", "keys_file"], allow_negative_numbers = true)]
    key_contains: Option<String>,

    /// The record has this header; may be repeated
    #[arg(long, value_name = "NAME=VALUE", group = "condition", value_parser = values::pair)]
    header: Vec<(String, String)>,

    /// Neither check nor export the topic first; for a topic that is gone or has another history
    #[arg(long)]
    without_topic: bool,

    /// Only search the table as it is, and show what would be erased
    #[arg(long)]
    dry_run: bool,

    /// Do not ask for confirmation; needed in scripts
    #[arg(short, long)]
    yes: bool,

    #[command(flatten)]
    destination: DestinationArgs,

    #[command(flatten)]
    registry: RegistryArgs,
}

#[derive(Serialize)]
struct ErasedRows<'a> {
    topic: &'a str,
    /// `complete`, `no-match`, `incomplete` or `dry-run`.
    result: &'static str,
    rows: usize,
    positions: &'a BTreeSet<RowAddress>,
}

impl EraseArgs {
    pub(crate) async fn run(self, client: &Client, console: &mut Console) -> Result<(), Failure> {
        let request = self.request(client)?;
        let tables = self.destination.open()?;
        let mut table = self.open(&tables).await?;
        let stored = Positions::of(&table)?;
        if stored.history > 0 && self.history.is_none() && !self.positions.is_empty() {
            return Err(Failure::usage(
                "the table has several histories, so positions need --history",
            )
            .with_hint("the column `_record.history` has the history of each row"));
        }
        let history = self.history.unwrap_or(stored.history);
        let mut loss = None;
        if !self.dry_run && !self.without_topic {
            if history == stored.history {
                self.check_topic(client, &request).await?;
            }
            // The options choose the registry for keys, and must not change how rows are written.
            let (decoder, registry) = match stored.schema_registry.as_deref() {
                None => (Decoder::of_cluster(client.admin()), None),
                Some(OFF) => (Decoder::default(), stored.schema_registry.clone()),
                Some(_) => (request.decoder.clone(), registry_name(&self.registry)),
            };
            let exported = catch_up(client, &tables, decoder, registry, &self.topic).await;
            loss = exported.map_err(topic_failure)?;
            table.refresh().await?;
        }
        let mut eraser = RowEraser::new(if self.positions.is_empty() {
            RowCondition::Matching(Box::new(RecordMatcher::new(&request).await))
        } else {
            RowCondition::At { history, positions: self.positions.clone() }
        });
        let mut rows = eraser.search(&table).await?;
        if !self.dry_run {
            self.confirm(&rows, console)?;
            eraser.limit_to(rows);
            rows = eraser.erase(&mut table).await.map_err(|failure| {
                failure.with_hint("the erasure is not complete, so repeat this command")
            })?;
        }
        let are_keys_decoded = !eraser.has_undecoded_keys() || self.registry.is_off();
        self.print(&rows, are_keys_decoded && !eraser.has_further_rows(), console)?;
        if rows.is_empty() {
            console.note(if self.positions.is_empty() { NO_MATCH } else { NO_POSITION });
        }
        if self.dry_run && !self.without_topic {
            note_lag(client, &table, console).await;
        }
        if eraser.has_further_rows() {
            return Err(Failure::failed("further matching rows have arrived since the search")
                .with_hint("repeat this command"));
        }
        if are_keys_decoded {
            return loss.map_or(Ok(()), Err);
        }
        Err(Failure::failed("some keys could not be decoded with their schema, so they may match")
            .with_hint("name their registry with `--schema-registry URL`")
            .with_hint("if no key has a schema, add `--schema-registry off`"))
    }

    fn request(&self, client: &Client) -> Result<FindRequest, Failure> {
        let listed = self.keys_file.as_deref().map(SearchKey::of_file).transpose()?;
        let binary = self.key_base64.clone().map(SearchKey::Bytes);
        let request = FindRequest {
            key: self.key.clone().map(SearchKey::Text).or(binary).or(listed),
            key_contains: self.key_contains.clone(),
            headers: self.header.clone(),
            hits_max: u64::MAX,
            bytes_max: u64::MAX,
            with_groups: false,
            decoder: self.registry.decoder(client)?,
            ..FindRequest::new(&self.topic)
        };
        if request.has_empty_condition() {
            return Err(Failure::usage("a condition is empty, so nothing was erased")
                .with_hint("a variable of the shell may be unset"));
        }
        Ok(request)
    }

    async fn open(&self, tables: &Tables) -> Result<Table, Failure> {
        if tables.is_foreign() {
            return Err(Failure::usage("the exporter only appends to the tables of a catalog")
                .with_hint("delete the rows with SQL, and expire the table's snapshots there"));
        }
        let table = tables.open(&self.topic).await?.ok_or_else(|| {
            Failure::failed(format!("{} has no table {}", tables.shown(), printable(&self.topic)))
        })?;
        if !self.dry_run {
            // Refuses a store on which a commit could replace that of an exporter.
            tables.open_to_write(&self.topic).await?;
        }
        Ok(table)
    }

    /// Refuses while the topic has a matching record, whose row `verify` would miss. So the checks
    /// of `thalweg erase` also protect the table from a wrong condition. That command leaves the
    /// tombstone of an erased key, which therefore does not count.
    async fn check_topic(&self, client: &Client, request: &FindRequest) -> Result<(), Failure> {
        let at = |range: &PositionRange| FindRequest {
            partition: Some(range.partition),
            from: StartAt::Offset(range.offsets.start),
            until: StartAt::Offset(range.offsets.end),
            ..request.clone()
        };
        let mut requests: Vec<_> = self.positions.iter().map(at).collect();
        if requests.is_empty() {
            requests.push(request.clone());
        }
        for request in &requests {
            let mut finder = Finder::start(client, request).await.map_err(topic_failure)?;
            while let Some(hits) = finder.next().await.map_err(topic_failure)? {
                let Some(hit) = hits.iter().find(|hit| hit.record.value.is_some()) else {
                    continue;
                };
                let cause = format!(
                    "nothing was erased, because topic {} still has a matching record at {}/{}",
                    printable(&self.topic),
                    hit.record.partition,
                    hit.record.offset
                );
                let topic = shell_word(&self.topic);
                let hint = format!("run `thalweg erase {topic}` with the same conditions first");
                return Err(Failure::failed(cause).with_hint(hint));
            }
        }
        Ok(())
    }

    fn confirm(&self, rows: &BTreeSet<RowAddress>, console: &Console) -> Result<(), Failure> {
        if self.yes {
            return Ok(());
        }
        let found = count(rows.len(), "matching row");
        console.note(&format!("Table {} has {found}{}.", printable(&self.topic), listed(rows)));
        let rows = count(rows.len(), "row");
        ask(console, &format!("Erase {rows} and all earlier snapshots, for good?"))
    }

    fn print(
        &self,
        rows: &BTreeSet<RowAddress>,
        is_complete: bool,
        console: &mut Console,
    ) -> Result<(), Failure> {
        let (result, words) = match (self.dry_run, is_complete) {
            (true, _) => ("dry-run", "dry run: would erase"),
            (false, true) if rows.is_empty() => ("no-match", "no match: erased"),
            (false, true) => ("complete", "complete: erased"),
            (false, false) => ("incomplete", "incomplete: erased"),
        };
        let topic = &self.topic;
        if console.is_json() {
            console.json(&ErasedRows { topic, result, rows: rows.len(), positions: rows })?;
        } else {
            let erased = count(rows.len(), "row");
            let topic = printable(topic);
            console.line(&format!("{words} {erased} of table {topic}{}", listed(rows)))?;
        }
        Ok(console.flush()?)
    }
}

/// A dry run exports nothing, so it misses the rows that the erasure adds first.
async fn note_lag(client: &Client, table: &Table, console: &Console) {
    let state = match lag(client, table).await {
        Ok(Some(0)) => return,
        Ok(Some(lag)) => format!("is {}", count(lag.unsigned_abs(), "offset")),
        Ok(None) | Err(_) => "may be".to_owned(),
    };
    console.note(&format!(
        "note: the table {state} behind its topic, so the erasure may find more rows"
    ));
}

/// The first positions, as the end of a sentence.
fn listed(rows: &BTreeSet<RowAddress>) -> String {
    if rows.is_empty() {
        return String::new();
    }
    format!(", at {}", values::names(rows.iter().map(ToString::to_string)))
}

fn topic_failure(failure: Failure) -> Failure {
    failure.with_hint(
        "nothing was erased; if the table cannot follow its topic any more, add `--without-topic`",
    )
}
