//! Reads the committed records of one partition here (`ours`) and in the source (`theirs`), and
//! compares them by content, because MirrorMaker's copies have other offsets.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::ops::Range;
use std::sync::atomic::AtomicU64;

use thalweg_client::{
    Admin, Client, ConsumedRecord, Consumer, Isolation, Offset, PartitionIndex, StartAt,
};
use thalweg_operations::Failure;

use crate::compare::{CommittedBatches, KEYS_MAX, Logs, Place, hash};
use crate::plan::{KeySlice, Side};
use crate::source::Source;

/// Limits the memory for the records in [`Matches::surplus`] to about 150 MiB.
const SURPLUS_MAX: usize = 4_000_000;

/// The search for differing keys of a partition ends with this many keys.
pub(super) const DIFFERING_MAX: usize = 10_000;

/// The hashes of a record. They leave out the timestamp, which the source may replace.
#[derive(Clone, Copy)]
struct Digest {
    offset: Offset,
    key: u64,
    /// Covers key and value.
    content: u64,
    is_tombstone: bool,
}

impl Digest {
    fn new(offset: Offset, key: Option<&[u8]>, value: Option<&[u8]>) -> Self {
        Self {
            offset,
            key: hash(&key),
            content: hash(&(key, value)),
            is_tombstone: value.is_none(),
        }
    }

    fn of(record: &ConsumedRecord) -> Self {
        Self::new(record.offset, record.key.as_deref(), record.value.as_deref())
    }
}

/// The result of looking up our records in the source, each behind its predecessor.
#[derive(Default)]
pub(super) struct Matches {
    pub(super) records: i64,
    pub(super) missing: i64,
    /// The number of records that the group has read, and the offset after the last one's copy.
    pub(super) read: i64,
    pub(super) position: Option<Offset>,
    /// The offsets and contents of the source's records that are no first copies.
    pub(super) surplus: Vec<(Offset, u64)>,
    /// The first offset for which `surplus` had no room.
    pub(super) overflow: Option<Offset>,
    /// Whether the source has removed records.
    pub(super) has_gaps: bool,
}

impl Matches {
    fn add_surplus(&mut self, digest: Digest) {
        if self.surplus.len() < SURPLUS_MAX {
            self.surplus.push((digest.offset, digest.content));
        } else {
            self.overflow.get_or_insert(digest.offset);
        }
    }
}

pub(super) struct BothLogs<'a> {
    pub(super) admin: &'a Admin,
    pub(super) source: &'a Source,
    pub(super) read_bytes: &'a AtomicU64,
    pub(super) topic: &'a str,
    pub(super) partition: PartitionIndex,
    /// `None` if the source lacks the partition.
    pub(super) place: Option<Place>,
    /// From the log start to the high watermark.
    pub(super) ours: Range<Offset>,
    pub(super) theirs: Range<Offset>,
    /// The first offset that was written here. Lower offsets are the same in both logs.
    pub(super) start: Offset,
    /// The offset from which MirrorMaker appends.
    pub(super) source_start: Offset,
}

impl BothLogs<'_> {
    async fn read_ours(&self, from: Offset) -> Result<Consumer, Failure> {
        let start = StartAt::Offset(from.max(self.ours.start));
        let consumer =
            Client::from(self.admin).consumer().assign([(self.topic, self.partition, start)]);
        let consumer = consumer
            .isolation(Isolation::ReadCommitted)
            .stop_before(StartAt::Offset(self.ours.end));
        Ok(Box::pin(consumer.build()).await?)
    }

    fn read_theirs(&self, from: Offset) -> SourceRecords<'_> {
        SourceRecords {
            logs: Logs::new(self.admin, self.source, self.read_bytes),
            place: self.place.clone(),
            batches: CommittedBatches::new(
                Side::Source,
                from.max(self.theirs.start)..self.theirs.end,
            ),
            unread: VecDeque::new(),
        }
    }

    /// Looks up the records since the promotion, for a group that has read those below `committed`.
    pub(super) async fn find_copies(&self, committed: Offset) -> Result<Matches, Failure> {
        let mut ours = self.read_ours(self.start).await?;
        let mut theirs = self.read_theirs(self.source_start);
        let mut found = Matches::default();
        'records: while let Some(record) = ours.next().await {
            let wanted = Digest::of(&record?);
            found.records += 1;
            found.read += i64::from(wanted.offset < committed);
            while let Some((digest, _)) = theirs.next().await? {
                if digest.content == wanted.content {
                    if wanted.offset < committed {
                        found.position = Some(digest.offset.next());
                    }
                    continue 'records;
                }
                found.add_surplus(digest);
            }
            found.missing += 1;
        }
        while let Some((digest, _)) = theirs.next().await? {
            found.add_surplus(digest);
        }
        found.has_gaps = theirs.batches.stored < self.theirs.end.since(self.source_start);
        Ok(found)
    }

    /// The offsets of the surplus records whose content is nowhere in our log.
    pub(super) async fn foreign(&self, surplus: &[(Offset, u64)]) -> Result<Vec<Offset>, Failure> {
        if surplus.is_empty() {
            return Ok(Vec::new());
        }
        let mut unknown: HashSet<u64> = surplus.iter().map(|(_, content)| *content).collect();
        let mut ours = self.read_ours(Offset::ZERO).await?;
        while !unknown.is_empty()
            && let Some(record) = ours.next().await
        {
            unknown.remove(&Digest::of(&record?).content);
        }
        let foreign = surplus.iter().filter(|(_, content)| unknown.contains(content));
        Ok(foreign.map(|(offset, _)| *offset).collect())
    }

    /// The number of keys whose last value since the promotion is not the source's, and of records
    /// without a key.
    pub(super) async fn missing_values(&self) -> Result<i64, Failure> {
        let mut missing = 0_usize;
        let mut slices = vec![KeySlice::default()];
        while let Some(slice) = slices.pop() {
            missing += self.missing_in(slice, &mut slices).await?;
        }
        Ok(i64::try_from(missing).unwrap_or(i64::MAX))
    }

    /// Leaves the keys that do not fit into memory in `rest`.
    async fn missing_in(
        &self,
        mut slice: KeySlice,
        rest: &mut Vec<KeySlice>,
    ) -> Result<usize, Failure> {
        let mut ours = self.read_ours(self.start).await?;
        // For each key, its last content here, and the number of records that count as missing.
        let mut keys: HashMap<u64, (u64, usize)> = HashMap::new();
        while let Some(record) = ours.next().await {
            let record = record?;
            let digest = Digest::of(&record);
            if !slice.contains(digest.key) {
                continue;
            }
            if record.key.is_some() {
                // A tombstone's copy may have expired; `differing_keys` finds a remaining value.
                keys.insert(digest.key, (digest.content, usize::from(!digest.is_tombstone)));
            } else {
                keys.entry(digest.key).or_default().1 += 1;
            }
            if keys.len() > KEYS_MAX {
                rest.push(slice.split_off());
                keys.retain(|key, _| slice.contains(*key));
            }
        }
        let mut theirs = self.read_theirs(self.source_start);
        while let Some((digest, key)) = theirs.next().await? {
            if key.is_some()
                && let Some((content, missing)) = keys.get_mut(&digest.key)
            {
                *missing = usize::from(*content != digest.content);
            }
        }
        Ok(keys.values().map(|(_, missing)| *missing).sum())
    }

    /// The keys whose last values differ. Reads both logs from their starts, because an expired
    /// tombstone leaves no trace except the value in the other log.
    pub(super) async fn differing_keys(&self, has_retention: bool) -> Result<Vec<String>, Failure> {
        let mut names = BTreeSet::new();
        let mut slices = vec![KeySlice::default()];
        while !slices.is_empty() && names.len() < DIFFERING_MAX {
            self.compare_next_slice(&mut slices, has_retention, &mut names).await?;
        }
        Ok(names.into_iter().collect())
    }

    /// Leaves the keys that do not fit into memory in `slices`.
    async fn compare_next_slice(
        &self,
        slices: &mut Vec<KeySlice>,
        has_retention: bool,
        names: &mut BTreeSet<String>,
    ) -> Result<(), Failure> {
        let Some(mut slice) = slices.pop() else { return Ok(()) };
        let mut last: HashMap<u64, [Option<Digest>; 2]> = HashMap::new();
        self.visit_keys(|side, digest, _| {
            if slice.contains(digest.key) {
                last.entry(digest.key).or_default()[side as usize] = Some(digest);
            }
            if last.len() > KEYS_MAX {
                slices.push(slice.split_off());
                last.retain(|key, _| slice.contains(*key));
            }
        })
        .await?;
        let value =
            |digest: Option<Digest>| digest.filter(|it| !it.is_tombstone).map(|it| it.content);
        // Offsets from the promotion on cannot be compared, so any deletion among them counts.
        let has_expired = |digest: Digest, log_start: Offset| {
            has_retention && digest.offset.min(self.start) < log_start
        };
        last.retain(|_, sides| {
            match (sides[Side::Source as usize], sides[Side::Mirror as usize]) {
                (Some(theirs), None) if has_expired(theirs, self.ours.start) => false,
                (None, Some(ours)) if has_expired(ours, self.theirs.start) => false,
                (theirs, ours) => value(theirs) != value(ours),
            }
        });
        if !last.is_empty() {
            self.visit_keys(|_, digest, key| {
                if names.len() < DIFFERING_MAX && last.remove(&digest.key).is_some() {
                    let text = String::from_utf8(key.to_vec());
                    names.insert(text.unwrap_or_else(|_| key.escape_ascii().to_string()));
                }
            })
            .await?;
        }
        Ok(())
    }

    async fn visit_keys(&self, mut visit: impl FnMut(Side, Digest, &[u8])) -> Result<(), Failure> {
        let mut ours = self.read_ours(Offset::ZERO).await?;
        while let Some(record) = ours.next().await {
            let record = record?;
            if let Some(key) = record.key.as_deref() {
                visit(Side::Mirror, Digest::of(&record), key);
            }
        }
        let mut theirs = self.read_theirs(Offset::ZERO);
        while let Some((digest, key)) = theirs.next().await? {
            if let Some(key) = key.as_deref() {
                visit(Side::Source, digest, key);
            }
        }
        Ok(())
    }
}

type DigestWithKey = (Digest, Option<Vec<u8>>);

/// The source's records, without markers and aborted records.
struct SourceRecords<'a> {
    logs: Logs<'a>,
    place: Option<Place>,
    batches: CommittedBatches,
    /// The rest of the current batch.
    unread: VecDeque<DigestWithKey>,
}

impl SourceRecords<'_> {
    async fn next(&mut self) -> Result<Option<DigestWithKey>, Failure> {
        while self.unread.is_empty() {
            let Some(place) = &mut self.place else { break };
            let Some(batch) = self.batches.next(&mut self.logs, place).await? else { break };
            let records = batch.records().map_err(Failure::from_error)?;
            for record in &records {
                let record = record.map_err(Failure::from_error)?;
                if record.offset >= self.batches.cursor.start {
                    let digest = Digest::new(record.offset, record.key, record.value);
                    self.unread.push_back((digest, record.key.map(<[u8]>::to_vec)));
                }
            }
        }
        Ok(self.unread.pop_front())
    }
}
