//! The content of the awkward topics, and what a reader of committed records must get.

use std::collections::BTreeSet;

use thalweg_harness::schemas::{avro_bytes, framed};

/// The field `city` of every value. Some values have it only behind escapes, or only once they are
/// decoded.
pub const CITY: &str = "Zürich";

/// The schemas 1 and 2 of the cluster's registry, with their subjects.
pub const SCHEMAS: [(&str, &str); 2] = [
    (
        "schemas-value",
        r#"{"type": "record", "name": "Visit", "fields": [{"name": "city", "type": "string"}]}"#,
    ),
    ("schemas-key", r#""string""#),
];

/// The fate of an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetState {
    Plain,
    Committed,
    Aborted,
    Open,
    Marker,
    Compacted,
    Deleted,
    Erased,
    Damaged,
    Repaired,
}

#[derive(Clone, Debug)]
pub struct AwkwardEntry {
    pub state: OffsetState,
    /// The day of January 2024 that is its timestamp. A marker has the present time.
    pub day: i64,
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
    /// Whether a header names the value's schema, by its guid.
    pub has_guid: bool,
}

/// A topic with one partition, and an entry for each offset.
#[derive(Clone, Debug)]
pub struct AwkwardTopic {
    pub name: &'static str,
    pub entries: Vec<AwkwardEntry>,
}

/// The days from which and until which to read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Days {
    pub from: Option<i64>,
    pub until: Option<i64>,
}

/// A reason for leaving records out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Omission {
    Deleted,
    Damaged,
    OpenTransaction,
}

impl Omission {
    /// The reasons that a reader's words name.
    pub fn named_in(words: &str) -> BTreeSet<Self> {
        let words = words.to_lowercase().replace(['_', ' '], "");
        let marks = [
            ("deleted", Self::Deleted),
            ("damaged", Self::Damaged),
            ("corrupt", Self::Damaged),
            ("opentransaction", Self::OpenTransaction),
        ];
        marks.into_iter().filter(|(mark, _)| words.contains(mark)).map(|it| it.1).collect()
    }
}

pub const fn timestamp(day: i64) -> i64 {
    1_704_067_200_000 + (day - 1) * 86_400_000
}

/// The names of the topics contain no word of [`Omission::named_in`].
pub fn topics() -> Vec<AwkwardTopic> {
    use OffsetState::{
        Aborted, Committed, Compacted, Damaged, Deleted, Erased, Marker, Open, Plain, Repaired,
    };

    let mut compacted =
        topic("compacted", &[(Compacted, 1), (Compacted, 2), (Plain, 3), (Plain, 4), (Plain, 5)]);
    for (entry, key) in compacted.entries.iter_mut().zip("ababc".bytes()) {
        entry.key = vec![key];
    }
    compacted.entries[3].value = None;

    let mut schemas = topic("schemas", &[(Plain, 1), (Plain, 2), (Plain, 3)]);
    for entry in &mut schemas.entries {
        entry.key = framed(2, &avro_bytes(format!("key-{}", entry.day)));
        entry.value = Some(framed(1, &avro_bytes(CITY)));
    }
    schemas.entries[2].value = Some(avro_bytes(CITY));
    schemas.entries[2].has_guid = true;

    let mut bytes = topic("bytes", &[(Plain, 1), (Plain, 2), (Plain, 3)]);
    bytes.entries[0].value = Some(br#"{"city":"Z\u00fcrich"}"#.to_vec());
    bytes.entries[1].key = 1_000_000_000_000_i64.to_be_bytes().to_vec();
    let large = format!(r#"{{"padding":"{}","city":"{CITY}"}}"#, "x".repeat(900_000));
    bytes.entries[2].value = Some(large.into_bytes());

    let transactions = [
        (Committed, 1),
        (Marker, 0),
        (Aborted, 9),
        (Marker, 0),
        (Committed, 2),
        (Marker, 0),
        (Plain, 3),
        (Open, 4),
        (Plain, 3),
    ];
    vec![
        topic("ledger", &transactions),
        topic("times", &[(Plain, 1), (Plain, 3), (Plain, 1), (Plain, 4), (Plain, 2)]),
        topic("imported", &[(Plain, 9), (Plain, 1), (Plain, 2), (Plain, 9), (Plain, 3)]),
        topic("shortened", &[(Deleted, 1), (Deleted, 2), (Plain, 3), (Plain, 4)]),
        topic("erased", &[(Erased, 1), (Plain, 2), (Erased, 3), (Plain, 4), (Erased, 5)]),
        topic("broken", &[(Plain, 1), (Damaged, 2), (Plain, 3)]),
        topic("repaired", &[(Plain, 1), (Repaired, 2), (Plain, 3)]),
        compacted,
        schemas,
        bytes,
    ]
}

fn topic(name: &'static str, fates: &[(OffsetState, i64)]) -> AwkwardTopic {
    let entry = |(offset, &(state, day)): (usize, &(OffsetState, i64))| AwkwardEntry {
        state,
        day,
        key: format!("key-{day}").into_bytes(),
        value: Some(format!(r#"{{"city":"{CITY}","id":"{name}-{offset}"}}"#).into_bytes()),
        has_guid: false,
    };
    AwkwardTopic { name, entries: fates.iter().enumerate().map(entry).collect() }
}

impl AwkwardTopic {
    pub fn has(&self, state: OffsetState) -> bool {
        self.entries.iter().any(|entry| entry.state == state)
    }

    pub fn offsets_of(&self, state: OffsetState) -> Vec<i64> {
        (0..).zip(&self.entries).filter(|(_, it)| it.state == state).map(|it| it.0).collect()
    }

    /// The option with which a command waits only briefly for a transaction that never ends.
    pub fn short_wait(&self) -> &'static str {
        if self.has(OffsetState::Open) { " --timeout 2s" } else { "" }
    }

    pub fn entry(&self, offset: i64) -> &AwkwardEntry {
        &self.entries[usize::try_from(offset).unwrap()]
    }

    /// The topic in a restored backup, which aborts open transactions.
    pub fn restored(mut self) -> Self {
        for entry in self.entries.iter_mut().filter(|entry| entry.state == OffsetState::Open) {
            entry.state = OffsetState::Aborted;
        }
        self
    }

    /// The offsets that a reader gets, and the reasons why it does not get others. A range of days
    /// has exactly the records of these days, wherever they are.
    pub fn expected(&self, days: Days) -> (Vec<i64>, BTreeSet<Omission>) {
        let stable_end = self.offsets_of(OffsetState::Open).first().copied().unwrap_or(i64::MAX);
        let mut readable = [OffsetState::Plain, OffsetState::Committed, OffsetState::Repaired]
            .map(|it| self.offsets_of(it))
            .concat();
        readable.retain(|offset| *offset < stable_end);
        readable.sort_unstable();
        let range = days.from.unwrap_or(i64::MIN)..days.until.unwrap_or(i64::MAX);
        let mut held = (0..).zip(&self.entries).filter(|(offset, _)| *offset >= stable_end);
        let is_held = held.any(|(_, entry)| range.contains(&entry.day));
        let reaches_deleted = days.from.is_some_and(|day| self.entry(readable[0]).day >= day);
        let omissions = [
            (is_held, Omission::OpenTransaction),
            (self.has(OffsetState::Deleted) && reaches_deleted, Omission::Deleted),
            (self.has(OffsetState::Damaged), Omission::Damaged),
        ];
        readable.retain(|offset| range.contains(&self.entry(*offset).day));
        (readable, omissions.into_iter().filter(|it| it.0).map(|it| it.1).collect())
    }
}
