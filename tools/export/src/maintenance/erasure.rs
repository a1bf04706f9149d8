//! Removes rows from a table, and then every file that may have had them.
//!
//! Each file is replaced in a commit of its own, so a conflict with a running exporter costs only
//! one upload. The last commit is made even if no row matches:
//!
//! - It expires all earlier snapshots, whose manifests have values as their bounds.
//! - It takes the number under which a killed exporter may have left files, so these are deleted.
//! - It makes the next commit of a running exporter fail, which then drops the rows that it holds.

use std::collections::{BTreeSet, HashMap};
use std::fmt;

use arrow_array::cast::AsArray;
use arrow_array::types::{Int32Type, Int64Type};
use arrow_array::{
    Array, BinaryArray, Int32Array, Int64Array, ListArray, RecordBatch, StringArray,
};
use arrow_buffer::ArrowNativeType;
use bytes::Bytes;
use iceberg::spec::{DataFile, Operation};
use serde::Serialize;
use thalweg_client::{ConfigError, ConsumedRecord, HeaderRef, Headers, Offset};
use thalweg_operations::clock::wall_clock;
use thalweg_operations::erase::PositionRange;
use thalweg_operations::failure::Failure;
use thalweg_operations::find::RecordMatcher;

use super::rewrite::{RewrittenFile, unreadable};
use super::sweep::{PreviousMetadata, snapshots, sweep};
use crate::columns::RECORD;
use crate::table::{Change, Commit, Table, TableFile, batches};

/// The property of a table with the time of its last erasure, in milliseconds.
pub const ERASED_AT: &str = "thalweg.erased-at";

/// The conflicts in a row after which an erasure ends.
const CONFLICTS_MAX: u32 = 100;

const SEARCHED_COLUMNS: &[&str] =
    &["_record.history", "_record.partition", "_record.offset", "_record.key", "_record.headers"];

/// The rows to erase.
#[derive(Debug)]
pub enum RowCondition {
    /// The matcher sees the key and the headers of a row, but no value.
    Matching(Box<RecordMatcher>),
    At {
        history: i32,
        positions: Vec<PositionRange>,
    },
}

/// Identifies a row in its table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct RowAddress {
    pub history: i32,
    pub partition: i32,
    pub offset: i64,
}

impl fmt::Display for RowAddress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.partition, self.offset)?;
        if self.history > 0 { write!(formatter, " of history {}", self.history) } else { Ok(()) }
    }
}

#[derive(Clone, Copy, Debug)]
struct MatchingRow {
    /// Its index in the file.
    index: usize,
    address: RowAddress,
}

/// Finds and erases the rows of one table. Files never change, so each is searched only once.
#[derive(Debug)]
pub struct RowEraser {
    condition: RowCondition,
    /// By the path of each searched manifest: its files that have matching rows.
    manifests: HashMap<String, Vec<TableFile>>,
    /// By the path of each searched data file.
    rows: HashMap<String, Vec<MatchingRow>>,
    conflicts: u32,
    /// The only rows that may be erased, if there is such a limit.
    confirmed: Option<BTreeSet<RowAddress>>,
    has_further_rows: bool,
}

impl RowEraser {
    pub fn new(condition: RowCondition) -> Self {
        Self {
            condition,
            manifests: HashMap::new(),
            rows: HashMap::new(),
            conflicts: 0,
            confirmed: None,
            has_further_rows: false,
        }
    }

    /// Keeps all rows but these, which are the result of the last search.
    pub fn limit_to(&mut self, rows: BTreeSet<RowAddress>) {
        self.confirmed = Some(rows);
    }

    /// Whether that limit has kept a matching row.
    pub const fn has_further_rows(&self) -> bool {
        self.has_further_rows
    }

    /// Whether a key that might match could not be decoded with its schema.
    pub fn has_undecoded_keys(&self) -> bool {
        matches!(&self.condition, RowCondition::Matching(matcher) if matcher.undecoded() > 0)
    }

    /// Changes nothing.
    pub async fn search(&mut self, table: &Table) -> Result<BTreeSet<RowAddress>, Failure> {
        let files = self.matching_files(table).await?;
        let rows = files.iter().flat_map(|file| &self.rows[file.data.file_path()]);
        Ok(rows.map(|row| row.address).collect())
    }

    /// Returns the erased rows. After an error, a repetition does the rest.
    pub async fn erase(&mut self, table: &mut Table) -> Result<BTreeSet<RowAddress>, Failure> {
        let mut erased = BTreeSet::new();
        loop {
            table.refresh().await?;
            let files = self.matching_files(table).await?;
            for file in &files {
                let rows = self.rows[file.data.file_path()].clone();
                self.replace(table, &file.data, &rows).await?;
                erased.extend(rows.iter().map(|row| row.address));
            }
            if files.is_empty() {
                let change = erasing_change(table);
                if self.commit(table, &change).await? {
                    sweep(table, PreviousMetadata::Deleted).await?;
                    return Ok(erased);
                }
            }
        }
    }

    /// Ends without a commit if an exporter has merged the file. The next search finds its rows.
    async fn replace(
        &mut self,
        table: &mut Table,
        source: &DataFile,
        rows: &[MatchingRow],
    ) -> Result<(), Failure> {
        let left_out = rows.iter().map(|row| row.index).collect();
        let rest = RewrittenFile::new(table, source.file_size_in_bytes())?;
        let rest = rest.copy(table, source, left_out).await?.finish().await?;
        loop {
            table.refresh().await?;
            let mut files = self.matching_files(table).await?;
            files.retain(|file| file.data.file_path() == source.file_path());
            if files.is_empty() {
                return Ok(());
            }
            let mut change = erasing_change(table);
            change.removed = files;
            if rest.rows > 0 {
                let describe = |path: String| {
                    self.rows.insert(path.clone(), Vec::new());
                    rest.data_file(path)
                };
                table.add_file(&mut change, rest.bytes.clone(), describe).await?;
            }
            if self.commit(table, &change).await? {
                return Ok(());
            }
        }
    }

    /// Returns false after a conflict.
    async fn commit(&mut self, table: &mut Table, change: &Change) -> Result<bool, Failure> {
        let is_done = table.commit(change).await? == Commit::Done;
        self.conflicts = if is_done { 0 } else { self.conflicts + 1 };
        if self.conflicts >= CONFLICTS_MAX {
            let cause = format!("an exporter has committed first, {CONFLICTS_MAX} times in a row");
            return Err(Failure::failed(cause).with_hint("stop it for the time of the erasure"));
        }
        Ok(is_done)
    }

    async fn matching_files(&mut self, table: &Table) -> Result<Vec<TableFile>, Failure> {
        let mut searched = std::mem::take(&mut self.manifests);
        for manifest in table.manifests().await? {
            let files = match searched.remove(&manifest.manifest_path) {
                Some(files) => files,
                None => self.keep_matching(table, table.files_of(&manifest).await?).await?,
            };
            self.manifests.insert(manifest.manifest_path, files);
        }
        Ok(self.manifests.values().flatten().cloned().collect())
    }

    async fn keep_matching(
        &mut self,
        table: &Table,
        mut files: Vec<TableFile>,
    ) -> Result<Vec<TableFile>, Failure> {
        for TableFile { data, .. } in &files {
            if !self.rows.contains_key(data.file_path()) {
                let mut rows = self.condition.search(table, data).await?;
                if let Some(confirmed) = &self.confirmed {
                    let matching = rows.len();
                    rows.retain(|row| confirmed.contains(&row.address));
                    self.has_further_rows |= rows.len() < matching;
                }
                self.rows.insert(data.file_path().to_owned(), rows);
            }
        }
        files.retain(|file| !self.rows[file.data.file_path()].is_empty());
        Ok(files)
    }
}

/// A change that expires all snapshots but the current one.
fn erasing_change(table: &Table) -> Change {
    let mut change = table.change(Operation::Overwrite);
    change.properties.insert(ERASED_AT.to_owned(), wall_clock().get().to_string());
    change.expired = snapshots(table).iter().map(|snapshot| snapshot.snapshot_id()).collect();
    change.expired.pop();
    change
}

impl RowCondition {
    async fn search(
        &mut self,
        table: &Table,
        file: &DataFile,
    ) -> Result<Vec<MatchingRow>, Failure> {
        let bytes = table.read(file.file_path()).await?;
        let batches = batches(bytes, Some(SEARCHED_COLUMNS));
        let mut record = ConsumedRecord::new(table.name()).map_err(ConfigError::from)?;
        let mut matching = Vec::new();
        let mut first = 0;
        for batch in batches.map_err(|error| unreadable(file, error))? {
            let batch = batch.map_err(|error| unreadable(file, error))?;
            let columns = SearchedColumns::of(&batch)
                .ok_or_else(|| unreadable(file, format!("it lacks a column of {RECORD}")))?;
            for row in 0..batch.num_rows() {
                let address = columns.address(row);
                let is_match = match self {
                    Self::Matching(matcher) => {
                        record.key = value(columns.key, row).map(Bytes::copy_from_slice);
                        record.headers = columns.headers(row);
                        matcher.matches(&record).await
                    }
                    Self::At { history, positions } => {
                        *history == address.history && positions.iter().any(|it| address.is_in(it))
                    }
                };
                if is_match {
                    matching.push(MatchingRow { index: first + row, address });
                }
            }
            first += batch.num_rows();
        }
        Ok(matching)
    }
}

impl RowAddress {
    fn is_in(self, range: &PositionRange) -> bool {
        range.partition == self.partition && range.offsets.contains(&Offset::new(self.offset))
    }
}

struct SearchedColumns<'a> {
    history: &'a Int32Array,
    partition: &'a Int32Array,
    offset: &'a Int64Array,
    key: &'a BinaryArray,
    headers: &'a ListArray,
    header_names: &'a StringArray,
    header_values: &'a BinaryArray,
}

impl<'a> SearchedColumns<'a> {
    fn of(batch: &'a RecordBatch) -> Option<Self> {
        let record = batch.column_by_name(RECORD)?.as_struct_opt()?;
        let headers = record.column_by_name("headers")?.as_list_opt::<i32>()?;
        let header = headers.values().as_struct_opt()?;
        Some(Self {
            history: record.column_by_name("history")?.as_primitive_opt::<Int32Type>()?,
            partition: record.column_by_name("partition")?.as_primitive_opt::<Int32Type>()?,
            offset: record.column_by_name("offset")?.as_primitive_opt::<Int64Type>()?,
            key: record.column_by_name("key")?.as_binary_opt()?,
            headers,
            header_names: header.column_by_name("key")?.as_string_opt()?,
            header_values: header.column_by_name("value")?.as_binary_opt()?,
        })
    }

    fn address(&self, row: usize) -> RowAddress {
        RowAddress {
            history: self.history.value(row),
            partition: self.partition.value(row),
            offset: self.offset.value(row),
        }
    }

    fn headers(&self, row: usize) -> Headers {
        let offsets = self.headers.offsets();
        let header = |index| HeaderRef {
            key: self.header_names.value(index).as_bytes(),
            value: value(self.header_values, index),
        };
        (offsets[row].as_usize()..offsets[row + 1].as_usize()).map(header).collect()
    }
}

fn value(column: &BinaryArray, row: usize) -> Option<&[u8]> {
    column.is_valid(row).then(|| column.value(row))
}
