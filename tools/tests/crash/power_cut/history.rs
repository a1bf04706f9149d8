//! The test's own record of what was sent, acknowledged and read.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Mutex, MutexGuard};

use fastrand::Rng;
use thalweg_client::{ConsumedRecord, Delivered, Offset, PartitionIndex};
use tokio::sync::watch;

/// The number of keys per producer. Records with the same key keep their order.
const KEYS: u64 = 8;

/// Identifies a record. Its key and value are derived from this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id {
    pub producer: u64,
    pub number: u64,
}

impl Id {
    pub fn key(self) -> String {
        format!("{}-{}", self.producer, self.number % KEYS)
    }

    /// Random text of 100 B to 1.5 kB, which hardly compresses.
    pub fn value(self) -> String {
        let mut rng = Rng::with_seed(self.producer << 32 | self.number);
        let noise = (0..rng.usize(100..1500)).map(|_| rng.alphanumeric());
        format!("{}/{}/{}", self.producer, self.number, noise.collect::<String>())
    }

    /// Returns the id of a record, if its key and value are exactly those of the test.
    fn read_from(record: &ConsumedRecord) -> Option<Self> {
        let value = std::str::from_utf8(record.value.as_deref()?).ok()?;
        let mut parts = value.splitn(3, '/');
        let mut number = || parts.next()?.parse().ok();
        let id = Self { producer: number()?, number: number()? };
        let is_whole = value == id.value() && record.key.as_deref()? == id.key().as_bytes();
        is_whole.then_some(id)
    }
}

/// The position of a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RecordPosition {
    pub topic: &'static str,
    pub partition: PartitionIndex,
    pub offset: Offset,
}

#[derive(Default)]
struct Lists {
    /// Set when the power is cut. Later responses do not count.
    is_over: bool,
    sent_bytes: usize,
    /// Records sent to the topic `counting`.
    sent: u64,
    acknowledged_bytes: usize,
    acknowledged: BTreeMap<RecordPosition, Id>,
    seen: BTreeMap<RecordPosition, Id>,
}

/// The history of one cycle.
pub struct History {
    lists: Mutex<Lists>,
    /// The number of acknowledged records in the topic `counting`.
    acknowledged: watch::Sender<u64>,
    counting: &'static str,
}

impl History {
    /// `counting` is the topic that [`History::reaches`] waits for.
    pub fn new(counting: &'static str) -> Self {
        Self { lists: Mutex::default(), acknowledged: watch::Sender::new(0), counting }
    }

    fn lists(&self) -> MutexGuard<'_, Lists> {
        self.lists.lock().unwrap()
    }

    pub fn sending(&self, topic: &str, value: &str) {
        let mut lists = self.lists();
        lists.sent_bytes += value.len();
        lists.sent += u64::from(topic == self.counting);
    }

    /// The number of records sent to the topic `counting`.
    pub fn sent(&self) -> u64 {
        self.lists().sent
    }

    pub fn acknowledged(&self, topic: &'static str, id: Id, bytes: usize, at: Delivered) {
        let position = RecordPosition { topic, partition: at.partition, offset: at.offset };
        let mut lists = self.lists();
        if lists.is_over {
            return;
        }
        lists.acknowledged_bytes += bytes;
        let other = lists.acknowledged.insert(position.clone(), id);
        assert_eq!(
            other, None,
            "{position:?} was acknowledged for two records, one of them {id:?}"
        );
        drop(lists);
        if topic == self.counting {
            self.acknowledged.send_modify(|count| *count += 1);
        }
    }

    pub fn seen(&self, topic: &'static str, record: &ConsumedRecord) {
        let (position, id) = identify(topic, record);
        let mut lists = self.lists();
        if lists.is_over {
            return;
        }
        let other = lists.seen.insert(position.clone(), id);
        assert_eq!(other, None, "{position:?} was read twice");
    }

    /// Waits until the topic `counting` has acknowledged this number of records.
    pub async fn reaches(&self, count: u64) {
        let mut acknowledged = self.acknowledged.subscribe();
        acknowledged.wait_for(|reached| *reached >= count).await.unwrap();
    }

    /// Ends the history just before the power is cut. Returns the total size of the values in flight.
    ///
    /// Later responses do not count. Without power the broker could not send them, and the ioctl that shuts down the file
    /// system can make a concurrent `fdatasync` succeed although its data is lost. A plain loop of `pwrite` and `fdatasync`
    /// on four files showed this in 14 of 200 runs.
    pub fn end(&self) -> usize {
        let mut lists = self.lists();
        lists.is_over = true;
        lists.sent_bytes - lists.acknowledged_bytes
    }

    pub fn acknowledged_of(&self, topic: &str) -> usize {
        self.lists().acknowledged.keys().filter(|position| position.topic == topic).count()
    }

    pub fn seen_count(&self) -> usize {
        self.lists().seen.len()
    }

    /// Acknowledged records of a topic that are missing or changed.
    pub fn lost(
        &self,
        topic: &str,
        read: &BTreeMap<RecordPosition, Id>,
    ) -> Vec<(RecordPosition, Id)> {
        missing(&self.lists().acknowledged, topic, read)
    }

    /// Records that a consumer had read and that are now missing or changed.
    pub fn unseen(
        &self,
        topic: &str,
        read: &BTreeMap<RecordPosition, Id>,
    ) -> Vec<(RecordPosition, Id)> {
        missing(&self.lists().seen, topic, read)
    }
}

fn missing(
    expected: &BTreeMap<RecordPosition, Id>,
    topic: &str,
    read: &BTreeMap<RecordPosition, Id>,
) -> Vec<(RecordPosition, Id)> {
    let ours = expected.iter().filter(|(position, _)| position.topic == topic);
    let gone = ours.filter(|(position, id)| read.get(position) != Some(id));
    gone.map(|(position, id)| (position.clone(), *id)).collect()
}

/// The position and id of a record that was read. Panics if its content differs from what was sent.
pub fn identify(topic: &'static str, record: &ConsumedRecord) -> (RecordPosition, Id) {
    let position = RecordPosition { topic, partition: record.partition, offset: record.offset };
    let id = Id::read_from(record);
    (position.clone(), id.unwrap_or_else(|| panic!("{position:?} holds a record that nobody sent")))
}

/// Checks that each record is stored once, that offsets have no gaps, and that the records of each key are in order, with
/// none missing in between.
pub fn check_order(read: &BTreeMap<RecordPosition, Id>) {
    let mut ids = HashSet::new();
    let mut next_of_key: BTreeMap<(&str, String), u64> = BTreeMap::new();
    let mut next_of_partition: BTreeMap<(&str, PartitionIndex), Offset> = BTreeMap::new();
    for (position, id) in read {
        assert!(
            ids.insert((position.topic, *id)),
            "{id:?} is there twice, the second time at {position:?}"
        );
        let expected =
            next_of_partition.entry((position.topic, position.partition)).or_insert(Offset::ZERO);
        assert_eq!(position.offset, *expected, "a gap before {position:?}");
        *expected = position.offset.next();
        let next = next_of_key.entry((position.topic, id.key())).or_insert(id.number % KEYS);
        assert_eq!(id.number, *next, "out of order at {position:?}");
        *next += KEYS;
    }
}
