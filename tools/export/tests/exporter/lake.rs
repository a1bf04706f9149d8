//! A broker with a folder for tables, the exporter as a process, and a reader of its rows.

use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;

use arrow_array::Array;
use arrow_array::cast::AsArray;
use arrow_array::types::{Int32Type, Int64Type};
use rustix::process::Signal;
use tempfile::TempDir;
use thalweg_command::store::StoreArgs;
use thalweg_export::table::{CatalogOptions, Tables};
use thalweg_harness::{Broker, Ran, program, run, runtime, until_blocking, wait};
use thalweg_launcher::process::Process;

/// The fields of a row's `_record`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExportedRow {
    pub history: i32,
    pub partition: i32,
    pub offset: i64,
    pub key: Option<Vec<u8>>,
    pub text: Option<String>,
}

pub struct Lake {
    pub broker: Broker,
    pub folder: TempDir,
}

impl Lake {
    /// The broker has the topic `orders` with so many partitions.
    pub fn start(partitions: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let lake = Self { broker: Broker::start(&folder.path().join("data")), folder };
        lake.thalweg(&format!("topic create orders -p {partitions}"));
        lake
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Runs a command of `thalweg` that must succeed.
    pub fn thalweg(&self, words: &str) -> Ran {
        self.broker.run(&words.split(' ').collect::<Vec<_>>()).good()
    }

    /// Publishes a record for each number, whose key and value are its [`texts`].
    pub fn produce(&self, topic: &str, numbers: Range<u32>) {
        let lines = texts(numbers).into_iter().map(|text| format!("{text}:{text}\n"));
        let produce = ["produce", topic, "--key-separator", ":"];
        self.broker.run_with(&produce, lines.collect::<String>().as_bytes()).good();
    }

    pub fn export(&self, words: &str) -> Ran {
        run(&mut exporter(&self.broker, words, &self.path("lake")), b"")
    }

    /// Starts `run --follow`. `name` tells its log from others.
    pub fn follow(&self, name: &str, words: &str) -> Follower {
        let log = self.path(name);
        let file = File::create(&log).unwrap();
        let words = format!("run --follow --interval 50ms {words}");
        let mut command = exporter(&self.broker, &words, &self.path("lake"));
        command.stdout(file.try_clone().unwrap()).stderr(file);
        Follower { process: Process::spawn(&mut command).unwrap(), log }
    }

    pub fn rows(&self, topic: &str) -> Vec<ExportedRow> {
        rows_in(&self.path("lake"), topic)
    }

    /// The sorted texts of all rows.
    pub fn texts(&self, topic: &str) -> Vec<String> {
        let mut texts: Vec<_> = self.rows(topic).into_iter().filter_map(|row| row.text).collect();
        texts.sort();
        texts
    }

    pub fn await_texts(&self, topic: &str, numbers: Range<u32>) {
        let expected = texts(numbers);
        until_blocking("the table has the records", || {
            let found = self.texts(topic);
            if found == expected { Ok(()) } else { Err(found) }
        });
    }
}

pub struct Follower {
    pub process: Process,
    log: PathBuf,
}

impl Follower {
    /// Standard output and standard error so far.
    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub fn await_line(&self, text: &str) {
        until_blocking(&format!("the exporter prints {text:?}"), || {
            Some(self.log()).filter(|log| log.contains(text)).ok_or_else(|| self.log())
        });
    }

    /// Sends SIGTERM, and returns the exit code.
    pub fn stop(&mut self) -> Option<i32> {
        self.process.signal(Signal::TERM).unwrap();
        wait(&mut self.process).code()
    }
}

pub fn texts(numbers: Range<u32>) -> Vec<String> {
    numbers.map(|number| format!("record-{number:06}")).collect()
}

pub fn exporter(broker: &Broker, words: &str, lake: &Path) -> Command {
    let mut command = program(Path::new(env!("CARGO_BIN_EXE_thalweg-export")));
    command.env("THALWEG_BROKER", &broker.address).args(words.split_whitespace());
    command.arg("--to").arg(lake);
    command
}

/// Needs a runtime.
pub fn tables_in(lake: &Path) -> Tables {
    let url = format!("file://{}", lake.display());
    Tables::new(Some(&url), &StoreArgs::default(), &CatalogOptions::default()).unwrap()
}

pub fn rows_in(lake: &Path, topic: &str) -> Vec<ExportedRow> {
    if !lake.exists() {
        return Vec::new();
    }
    runtime().block_on(async { read_rows(&tables_in(lake), topic).await })
}

/// The sorted rows of a table, and none if it is missing.
pub async fn read_rows(tables: &Tables, topic: &str) -> Vec<ExportedRow> {
    let Some(table) = tables.open(topic).await.unwrap() else { return Vec::new() };
    let mut rows = Vec::new();
    for file in table.files().await.unwrap() {
        for batch in table.rows(&file).await.unwrap().map(Result::unwrap) {
            let field = |name| batch["_record"].as_struct().column_by_name(name).unwrap();
            let keys = field("key").as_binary::<i32>();
            let texts = field("text").as_string::<i32>();
            rows.extend((0..batch.num_rows()).map(|row| ExportedRow {
                history: field("history").as_primitive::<Int32Type>().value(row),
                partition: field("partition").as_primitive::<Int32Type>().value(row),
                offset: field("offset").as_primitive::<Int64Type>().value(row),
                key: keys.is_valid(row).then(|| keys.value(row).to_vec()),
                text: texts.is_valid(row).then(|| texts.value(row).to_owned()),
            }));
        }
    }
    rows.sort();
    rows
}
