//! Reads the dead letters of a queue. Several queues may share a dead-letter topic, and anybody may
//! write to it.
//!
//! The headers of a letter name the queue and the job's position.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use futures_util::future::BoxFuture;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use thalweg_client::admin::{JobChange, JobOutcome, LetterRef};
use thalweg_client::{
    Admin, Client, ConsumeError, ConsumedRecord, Offset, PartitionIndex, PartitionRange, StartAt,
    TimestampMs,
};

use super::group::{identity, require};
use super::keys::JobKey;
use super::listing::checked_limit;
use super::partitions::JobPartition;
use super::position::JobPosition;
use crate::failure::Failure;
use crate::failure_kind::FailureKind;
use crate::groups::QueueSettings;
use crate::preview::Fingerprint;
use crate::read::{Gap, ReadRequest, Reason, RecordAddress};
use crate::values;

/// A broker ends a dead letter's error message with one of these notes if it could not copy the
/// job's key and value. Stored letters have no other sign of that, so the notes never change.
pub const NOT_COPIED: [&str; 3] = [
    "(the record is too large to copy)",
    "(the record is no longer in its topic)",
    "(the record is damaged)",
];

/// Marks a letter that a rescue has brought from another cluster. Its job may have run here, too.
pub const RESCUED_HEADER: &str = "__dlq.errors.rescued";

const REASON_CHARS_MAX: usize = 1_024;

/// The most offsets of a partition that a listing reads.
const REACH_MAX: i64 = 100_000;

/// The factor by which a listing reads further back if it has found too few letters.
const REACH_FACTOR: i64 = 8;

/// The time in which the leaders must say which of the listed letters were redriven.
const REDRIVEN_TIMEOUT: Duration = Duration::from_secs(3);

/// The most letters in one question to a leader.
const ASKED_MAX: usize = 1_000;

/// The headers of a dead letter.
#[derive(Debug)]
pub(super) struct Letter<'a> {
    pub(super) job: JobPosition,
    pub(super) attempts: u16,
    message: Cow<'a, str>,
    /// Whether the letter has the key and the value of its record.
    pub(super) has_copy: bool,
}

impl<'a> Letter<'a> {
    /// `None` for a record that is no letter of this queue. The last of repeated headers counts:
    /// earlier ones are copies.
    pub(super) fn parse(record: &'a ConsumedRecord, group: &str) -> Option<Self> {
        if record.headers.last("__dlq.errors.group")?? != group.as_bytes() {
            return None;
        }
        let job = JobPosition {
            topic: header(record, "__dlq.errors.topic")?,
            partition: header(record, "__dlq.errors.partition").filter(|index| *index >= 0)?,
            offset: header(record, "__dlq.errors.offset").filter(|offset| *offset >= 0)?,
        };
        let attempts = header(record, "__dlq.errors.delivery.count")?;
        let message = record.headers.last("__dlq.errors.message").flatten();
        let message = String::from_utf8_lossy(message.unwrap_or_default());
        let has_copy = (record.key.is_some() || record.value.is_some())
            && !NOT_COPIED.iter().any(|note| message.ends_with(note));
        Some(Self { job, attempts, message, has_copy })
    }
}

fn header<T: FromStr>(record: &ConsumedRecord, name: &str) -> Option<T> {
    str::from_utf8(record.headers.last(name)??).ok()?.parse().ok()
}

pub(super) fn place_of(record: &ConsumedRecord) -> RecordAddress {
    RecordAddress { partition: record.partition.get(), offset: record.offset.get() }
}

/// `None` if the queue drops its dead jobs.
pub async fn find_letter_topic(admin: &Admin, group: &str) -> Result<Option<String>, Failure> {
    let settings = QueueSettings::of(admin.group_settings(group).await?);
    Ok(settings.dead_letter_topic().map(|topic| topic.trim().to_owned()))
}

/// A warning for each visible queue whose dead-letter topic is among the `deleted` topics.
pub async fn letter_topic_warnings(admin: &Admin, deleted: &[String]) -> Vec<String> {
    // A coordinator that is down must not hold up a deletion.
    const SEARCH_MAX: Duration = Duration::from_secs(2);
    let mut warnings = Vec::new();
    let search = Box::pin(async {
        let Ok(listing) = admin.list_groups(&[]).await else { return };
        for queue in listing.queues() {
            if let Ok(Some(topic)) = find_letter_topic(admin, &queue).await
                && deleted.contains(&topic)
            {
                warnings.push(format!(
                    "warning: topic {topic} takes the dead letters of queue {queue}; without it, \
                     dead jobs stay unfinished, and hold up their keys",
                    queue = values::printable(&queue)
                ));
            }
        }
    });
    _ = tokio::time::timeout(SEARCH_MAX, search).await;
    warnings
}

pub(super) async fn letter_topic(admin: &Admin, group: &str) -> Result<String, Failure> {
    find_letter_topic(admin, group).await?.ok_or_else(|| {
        let text = format!("queue {group} has no dead-letter topic, so it keeps no dead letters");
        Failure::new(FailureKind::Conflict, text)
    })
}

/// Like [`identity`], and also changes if a position names another letter than before.
pub async fn letters_identity(admin: &Admin, group: &str) -> Result<Fingerprint, Failure> {
    let jobs = identity(admin, group).await?;
    let topic = letter_topic(admin, group).await?;
    Ok(Fingerprint::of(&(jobs, admin.describe_topic_metadata(&topic).await?.id)))
}

/// Visits the records of the range in their order. Returns the offsets that are damaged, or that
/// retention has just deleted.
pub(super) async fn scan(
    client: &Client,
    range: &PartitionRange,
    mut visit: impl FnMut(&ConsumedRecord) -> Result<(), Failure>,
) -> Result<Vec<Gap>, Failure> {
    let mut gaps = Vec::new();
    if range.offsets.is_empty() {
        return Ok(gaps);
    }
    let topic = range.topic.as_str();
    let mut consumer = ReadRequest::new(topic).builder(client).ranges([range]).build().await?;
    while let Some(record) = consumer.next().await {
        let (offsets, reason) = match record {
            Ok(record) => {
                visit(&record)?;
                tokio::task::coop::consume_budget().await;
                continue;
            }
            Err(ConsumeError::Corrupt { offset, next_good, .. }) => {
                let end = if next_good > offset { next_good } else { range.offsets.end };
                (offset..end, Reason::Damaged)
            }
            Err(ConsumeError::OffsetOutOfRange { offset, log_start, .. }) if offset < log_start => {
                (offset..log_start, Reason::Deleted)
            }
            Err(error) => return Err(error.into()),
        };
        consumer.seek(topic, range.partition, StartAt::Offset(offsets.end)).await?;
        gaps.push(Gap::new(range.partition, offsets, reason));
    }
    Ok(gaps)
}

/// The newest dead letters of a queue.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct LetterListing {
    pub group: String,
    pub dead_letter_topic: String,
    /// Newest first. A letter stays in its topic after a redrive.
    pub letters: Vec<ListedLetter>,
    /// Whether the topic may have older letters of the queue.
    pub has_older: bool,
    /// Sentences for people about what is left out.
    pub notes: Vec<String>,
}

/// A dead letter.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct ListedLetter {
    /// Its position in the dead-letter topic as a redrive takes it, such as `0/4`.
    pub letter: String,
    #[serde(skip)]
    pub place: RecordAddress,
    /// The time of the letter, in milliseconds since 1970.
    pub timestamp: i64,
    /// The position of its job, such as `mails:0/17`.
    pub job: String,
    #[serde(flatten)]
    pub position: JobPosition,
    #[serde(flatten)]
    pub key: JobKey,
    pub attempts: u16,
    /// The worker's reason, or the broker's; at most 1,024 characters.
    pub reason: String,
    /// Whether the letter has the key and the value of its record.
    pub has_copy: bool,
    /// Whether the queue remembers that a redrive has dealt with the letter. Null if the leader has
    /// not answered, or if the user may not redrive.
    pub redriven: Option<bool>,
}

/// Chooses the letters of a listing.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct LetterFilter {
    /// Only the letters whose reason contains this text, in upper or lower case.
    pub reason: Option<String>,
    /// The most letters to list; by default 100.
    #[schemars(range(min = 1, max = 10_000))]
    pub limit: Option<usize>,
}

/// Lists the newest letters that pass the filter.
pub fn list_letters<'a>(
    client: &'a Client,
    group: &'a str,
    filter: &'a LetterFilter,
) -> BoxFuture<'a, Result<LetterListing, Failure>> {
    Box::pin(async move {
        let limit = checked_limit(filter.limit)?;
        let admin = client.admin();
        require(&admin, group).await?;
        let topic = letter_topic(&admin, group).await?;
        let ranges = ReadRequest::new(&topic).ranges(client).await?;
        let reason = filter.reason.as_deref().unwrap_or_default().trim().to_lowercase();
        let mut newest = Newest { group, reason, limit, letters: Vec::new(), has_older: false };
        let mut gaps = Gap::in_ranges(&ranges);
        for range in &ranges {
            gaps.extend(newest.read(client, range).await?);
        }
        let Newest { mut letters, has_older, .. } = newest;
        let marking = Box::pin(mark_redriven(&admin, group, &topic, &mut letters));
        _ = tokio::time::timeout(REDRIVEN_TIMEOUT, marking).await;
        let mut notes = Gap::describe_all(&topic, &gaps);
        if has_older && letters.len() < limit {
            let offsets = values::grouped(REACH_MAX);
            notes.push(format!("only the last {offsets} offsets of each partition were read"));
        } else if has_older {
            notes.push("this leaves out older letters; a higher limit shows more".to_owned());
        }
        let group = group.to_owned();
        Ok(LetterListing { group, dead_letter_topic: topic, letters, has_older, notes })
    })
}

/// Asks the leaders of the jobs which letters were redriven. The question changes nothing.
async fn mark_redriven(admin: &Admin, group: &str, topic: &str, letters: &mut [ListedLetter]) {
    let Ok(topic) = admin.describe_topic_metadata(topic).await else { return };
    let mut by_source = BTreeMap::<JobPartition, Vec<&mut ListedLetter>>::new();
    for letter in letters {
        let topic = letter.position.topic.clone();
        let source = JobPartition { topic, partition: letter.position.partition };
        by_source.entry(source).or_default().push(letter);
    }
    for (source, mut letters) in by_source {
        for letters in letters.chunks_mut(ASKED_MAX) {
            let mut questions = Vec::new();
            for letter in &*letters {
                let partition = PartitionIndex::new(letter.place.partition);
                let offset = Offset::new(letter.place.offset);
                let time = TimestampMs::new(letter.timestamp);
                let reference = LetterRef::new(topic.id, partition, offset, time, letter.attempts);
                questions.push(JobChange::redrive(Offset::NONE, reference));
            }
            let outcomes = admin.change_jobs(group, &source.topic, source.index(), questions).await;
            for (letter, outcome) in letters.iter_mut().zip(outcomes.unwrap_or_default()) {
                letter.redriven = Some(outcome == JobOutcome::Repeated);
            }
        }
    }
}

struct Newest<'a> {
    group: &'a str,
    /// In lower case. Every reason contains the empty text.
    reason: String,
    limit: usize,
    letters: Vec<ListedLetter>,
    has_older: bool,
}

impl Newest<'_> {
    /// Reads backwards in growing windows, until the partition has given enough letters.
    async fn read(&mut self, client: &Client, range: &PartitionRange) -> Result<Vec<Gap>, Failure> {
        let floor = Offset::new(range.offsets.end.get() - REACH_MAX).max(range.offsets.start);
        let mut end = range.offsets.end;
        let mut reach = i64::try_from(self.limit).unwrap_or(REACH_MAX);
        let mut found = 0;
        let mut gaps = Vec::new();
        while end > floor && found < self.limit {
            let mut window = range.clone();
            window.stop_before(end);
            end = Offset::new(end.get() - reach).max(floor);
            window.start_at(end);
            let add = |record: &ConsumedRecord| {
                found += usize::from(self.add(record));
                Ok(())
            };
            gaps.extend(scan(client, &window, add).await?);
            reach *= REACH_FACTOR;
        }
        self.has_older |= end > range.offsets.start;
        self.keep_newest();
        Ok(gaps)
    }

    /// Returns whether the record is a letter of the queue with the wanted reason.
    fn add(&mut self, record: &ConsumedRecord) -> bool {
        let Some(letter) = Letter::parse(record, self.group) else { return false };
        if !letter.message.to_lowercase().contains(&self.reason) {
            return false;
        }
        let place = place_of(record);
        self.letters.push(ListedLetter {
            letter: place.to_string(),
            place,
            timestamp: record.timestamp.get(),
            job: letter.job.to_string(),
            position: letter.job,
            key: JobKey::of(record.key.as_deref()),
            attempts: letter.attempts,
            reason: letter.message.chars().take(REASON_CHARS_MAX).collect(),
            has_copy: letter.has_copy,
            redriven: None,
        });
        if self.letters.len() > 2 * self.limit {
            self.keep_newest();
        }
        true
    }

    fn keep_newest(&mut self) {
        self.letters.sort_by_key(|letter| Reverse((letter.timestamp, letter.place)));
        self.has_older |= self.letters.len() > self.limit;
        self.letters.truncate(self.limit);
    }
}
