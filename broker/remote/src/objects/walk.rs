//! Walks through the objects of a partition in the order of their offsets. Loads only the lists that it needs.

use thalweg_protocol::{Offset, TimestampMs, TopicPartition};
use thalweg_storage::Head;
use thalweg_storage::object::{ListEntry, ObjectRef};

use super::error::RemoteError;
use super::loader::Loader;

/// The objects of a head: those from the log start to the end of the last object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chain {
    pub partition: TopicPartition,
    pub log_start: Offset,
    pub last: ObjectRef,
}

impl Chain {
    /// The objects of a head; `None` if it has none.
    pub fn of(partition: TopicPartition, head: &Head) -> Option<Self> {
        Some(Self { partition, log_start: head.log_start, last: head.last? })
    }

    pub(crate) fn contains(&self, offset: Offset) -> bool {
        (self.log_start..self.last.name.end).contains(&offset)
    }

    /// An entry for all objects. Only its offsets and its last object are known.
    pub(super) const fn root(&self) -> ListEntry {
        let largest_timestamp = TimestampMs::new(i64::MAX);
        ListEntry {
            level: u8::MAX,
            first: self.log_start,
            largest_timestamp,
            ..ListEntry::single(self.last)
        }
    }
}

pub(super) struct Walk<'a> {
    loader: &'a Loader,
    partition: TopicPartition,
    from: Offset,
    /// Objects with only older records are skipped.
    time: TimestampMs,
    /// Whether a damaged list is an error even if the names of the objects could replace the list.
    is_strict: bool,
    /// The entries that remain; the next entry is the last.
    pub(super) ahead: Vec<ListEntry>,
}

impl<'a> Walk<'a> {
    /// Begins with the object that contains `from`, or at the log start.
    pub(super) fn new(loader: &'a Loader, chain: &Chain, from: Offset) -> Self {
        let (from, time) = (from.max(chain.log_start), TimestampMs::new(i64::MIN));
        let ahead = chain.contains(from).then(|| chain.root()).into_iter().collect();
        Self { loader, partition: chain.partition, from, time, is_strict: false, ahead }
    }

    pub(super) fn since(self, time: TimestampMs) -> Self {
        Self { time, ..self }
    }

    pub(super) fn strict(self) -> Self {
        Self { is_strict: true, ..self }
    }

    pub(super) async fn next(&mut self) -> Result<Option<ObjectRef>, RemoteError> {
        while let Some(entry) = self.ahead.pop() {
            if entry.largest_timestamp < self.time {
                continue;
            }
            if entry.level == 0 {
                return Ok(Some(entry.last));
            }
            let parts = self.expand(&entry).await?;
            self.ahead.extend(parts.into_iter().rev());
        }
        Ok(None)
    }

    /// The entries of lower levels that a collapsed entry stands for, as far as the walk needs them.
    pub(super) async fn expand(&self, entry: &ListEntry) -> Result<Vec<ListEntry>, RemoteError> {
        let (from, last) = (self.from.max(entry.first), entry.last);
        if from >= last.name.first {
            return Ok(vec![ListEntry::single(last)]);
        }
        let damaged = |problem| {
            let key = last.name.key(self.partition);
            RemoteError::Damaged { key, offsets: from..last.name.first, problem }
        };
        let mut parts: Vec<_> = match self.loader.trailer(self.partition, last).await {
            Ok(trailer) => trailer.entries().collect(),
            Err(RemoteError::Damaged { problem, .. }) if !self.is_strict => {
                let before = self.loader.predecessor(self.partition, &last).await?;
                let list = before.ok_or_else(|| damaged(problem))?.list();
                list.entries().iter().copied().chain([ListEntry::single(last)]).collect()
            }
            Err(error) => return Err(error),
        };
        parts.retain(|part| part.end() > from);
        let is_complete = parts.first().is_some_and(|first| first.first <= from);
        if !is_complete || parts.iter().any(|part| part.level >= entry.level) {
            return Err(damaged("its list lacks earlier objects".to_owned()));
        }
        Ok(parts)
    }
}
