//! The operator who erases, the rounds of the brokers' erasers, and the search of the disks.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use fastrand::Rng;
use thalweg_cluster::{ControllerRequest, MetadataIndex, NewErasure};
use thalweg_protocol::native::RangeToErase;
use thalweg_protocol::{LeaderEpoch, Offset, TopicPartition};
use thalweg_storage::fs::FileSystem;

use crate::client::ClientRole;
use crate::consumer::Consumer;
use crate::faults::Fault;
use crate::invariants::{CheckResult, ensure};
use crate::machine::index_of;
use crate::messages::Node;
use crate::producer::{Producer, Workload};
use crate::records::Record;
use crate::segments::folder;
use crate::tiering::choose_settings;
use crate::topic::TopicPlan;
use crate::totals::Occurrence;
use crate::world::{Event, World};

const PEOPLE: &str = "people";

/// No other producer has this id, so no other topic has the values of its records.
pub(super) const PRODUCER: i64 = 1_000_000;

/// The length of a value of eight bytes, as a record encodes it.
const VALUE_LENGTH: u8 = 16;

pub struct ErasureScenario {
    partition: TopicPartition,
    rng: Rng,
    /// False in a script, and after the phase of faults.
    has_operator: bool,
    /// The machines whose erasers a script has stopped.
    pub(super) stalled: BTreeSet<usize>,
    /// The number of the first order that has named each value.
    ordered: BTreeMap<u64, u64>,
    /// The last image that was checked, and the last order that had ended in it.
    seen: (MetadataIndex, u64),
}

impl World {
    /// Creates the topic whose records are erased, and returns its clients.
    pub fn begin_erasures(&mut self) -> Result<[ClientRole; 2], String> {
        let plan = self.topic.clone().unwrap();
        let plan = TopicPlan { partitions: 1, segment_bytes: 2_048, is_compacted: false, ..plan };
        let mut topic = plan.request(PEOPLE);
        if self.tiering.is_some() && self.planner.u8(..4) > 0 {
            let settings = choose_settings(false, &mut self.planner);
            topic.configs.extend(settings.iter().map(|(name, to)| ((*name).into(), (*to).into())));
        }
        let partition = self.add_topic(topic)?;
        self.erase_in(partition, true);
        let workload = Workload {
            pause_ms_max: 200,
            slow_after_records: 200,
            has_keys: false,
            jobs: None,
            ..plan.workload
        };
        Ok([
            ClientRole::Producer(Producer::new(partition, PRODUCER, workload)),
            ClientRole::Consumer(Consumer::new(partition, None)),
        ])
    }

    /// Runs the erasers from now on, and checks the orders of this partition.
    pub fn erase_in(&mut self, partition: TopicPartition, has_operator: bool) {
        self.erasures = Some(ErasureScenario {
            partition,
            rng: self.planner.fork(),
            has_operator,
            stalled: BTreeSet::new(),
            ordered: BTreeMap::new(),
            seen: (MetadataIndex::ZERO, 0),
        });
        self.add(self.now, Event::Erase);
    }

    pub fn end_erasures(&mut self) {
        if let Some(scenario) = &mut self.erasures {
            scenario.has_operator = false;
        }
    }

    /// Runs a round of the eraser on one machine, or lets the operator erase.
    pub fn erase(&mut self) -> CheckResult {
        let scenario = self.erasures.as_mut().unwrap();
        let partition = scenario.partition;
        let pause = Duration::from_millis(scenario.rng.u64(1..100));
        let index = scenario.rng.usize(..self.machines.len());
        let is_stalled = scenario.stalled.contains(&index);
        let orders = scenario.has_operator && scenario.rng.u8(..50) == 0;
        self.add(self.now + pause, Event::Erase);
        if orders {
            return self.erase_at_random();
        }
        let machine = &mut self.machines[index];
        if is_stalled
            || machine.paused_until > Some(self.now)
            || machine.blocked(self.now).is_some()
        {
            return Ok(());
        }
        machine.set_now(self.now);
        let Some(process) = &mut machine.process else { return Ok(()) };
        if process.erase() {
            self.history.log(Node::Broker(index), || "has erased records of a segment".to_owned());
            self.totals.note(Occurrence::ErasedSegment, 1);
            self.invariants.rewritten(index, &[partition]);
        }
        self.check_node(Node::Broker(index))
    }

    fn erase_at_random(&mut self) -> CheckResult {
        let scenario = self.erasures.as_mut().unwrap();
        let committed = self.invariants.committed(scenario.partition);
        let rng = &mut scenario.rng;
        // The newest records are still in the journal.
        let newest = &committed[committed.len().saturating_sub(4)..];
        let choices = if rng.bool() { newest } else { committed };
        let records: Vec<_> =
            (0..rng.u8(..5)).filter_map(|_| rng.choice(choices)).copied().collect();
        let has_epochs = rng.bool();
        self.order_erasure(&records, has_epochs).map(drop)
    }

    /// Orders the erasure of committed records, as the handler of their leader does. Returns
    /// whether the controller has accepted that.
    pub fn order_erasure(&mut self, records: &[Record], has_epochs: bool) -> Result<bool, String> {
        let partition = self.erasures.as_ref().unwrap().partition;
        let entry = self.invariants.image().partition(partition);
        let Some(index) = entry.filter(|it| it.leader.get() > 0).map(|it| index_of(it.leader))
        else {
            return Ok(false);
        };
        let Some(leader) = self.machines[index].partition(partition) else { return Ok(false) };
        let range = |record: &Record| RangeToErase {
            start: Offset::new(record.offset),
            end: Offset::new(record.offset + 1),
            leader_epoch: if has_epochs { record.epoch } else { LeaderEpoch::UNCHECKED },
        };
        let requested: Vec<_> = records.iter().map(range).collect();
        let Ok((ranges, leader_epoch)) = leader.ranges_to_erase(&requested) else {
            return Ok(false);
        };
        let log_start = leader.log_start();
        let logs =
            (0..self.machines.len()).filter_map(|it| self.invariants.observed(it, partition));
        let held = logs.flat_map(|log| log.records.iter().flatten());
        let all = self.invariants.committed(partition).iter().chain(held);
        // A position without a known epoch names the record of each history.
        let is_named = |it: &&Record| {
            let is_position = !has_epochs && it.offset < leader.reader().local_start().get();
            it.offset < log_start.get()
                || records
                    .iter()
                    .any(|named| named == *it || is_position && named.offset == it.offset)
        };
        let named: Vec<_> = all.filter(is_named).copied().collect();
        self.invariants.may_be_erased(partition, &named);
        let now = self.machines[index].wall(self.now);
        let order = NewErasure { partition, leader_epoch, ranges, log_start, now };
        self.request(&ControllerRequest::OrderErasure { order, validate_only: false })
    }

    /// Notes the records of a new order, and searches the disks if an order has ended.
    pub fn check_erasures(&mut self) -> CheckResult {
        let image = self.invariants.image();
        let scenario = self.erasures.as_mut().filter(|it| it.seen.0 != image.index());
        let Some(scenario) = scenario else { return Ok(()) };
        if let Some(order) = image.erasures().order(scenario.partition) {
            let committed = self.invariants.committed(scenario.partition).iter();
            for record in
                committed.filter(|it| order.offsets.names(Offset::new(it.offset), it.epoch))
            {
                scenario.ordered.entry(record.number).or_insert(order.number);
            }
        }
        let ended = image.erasures().ended(scenario.partition).last;
        if std::mem::replace(&mut scenario.seen, (image.index(), ended)).1 == ended {
            return Ok(());
        }
        self.totals.note(Occurrence::EndedErasure, 1);
        self.search_for_erased()
    }

    pub fn have_erasures_ended(&self) -> bool {
        self.invariants.image().erasures().orders().len() == 0
    }

    /// Checks that no replica and no object has a value of an order that has ended.
    pub fn search_for_erased(&self) -> CheckResult {
        let Some(ErasureScenario { partition, ordered, seen, .. }) = &self.erasures else {
            return Ok(());
        };
        let image = self.invariants.image();
        // A producer may have sent a lost record again, which is another record then.
        let has_loss =
            self.invariants.expected(*partition).is_some_and(|it| it.has_lost_at(usize::MAX));
        let has_old_disk = self.totals.missing_faults(&[Fault::OldDisk]).is_empty();
        if has_loss || has_old_disk || image.recovery() > 0 {
            return Ok(());
        }
        let gone = ordered.iter().filter(|(_, number)| **number <= seen.1);
        let gone: BTreeSet<u64> = gone.map(|(value, _)| *value).collect();
        for (key, bytes) in self.objects_of(*partition)? {
            check_bytes_lack(&key, &bytes, &gone)?;
        }
        for broker in image.partition(*partition).iter().flat_map(|entry| entry.brokers()) {
            let disk = &self.machines[index_of(broker)].disk;
            if disk.list(Path::new("/data")).is_err() {
                continue;
            }
            for folder in folder(disk, *partition).into_iter().chain(["/data/journal".into()]) {
                check_lacks(disk, &folder, &gone).map_err(|it| format!("broker {broker}: {it}"))?;
            }
        }
        Ok(())
    }
}

pub(super) fn check_lacks(
    disk: &dyn FileSystem,
    folder: &Path,
    values: &BTreeSet<u64>,
) -> CheckResult {
    let files = disk.list(folder).unwrap_or_default();
    for path in files.iter().filter(|path| path.extension().is_none_or(|it| it != "cut")) {
        let bytes = disk.read_small(path, usize::MAX).unwrap_or_default();
        check_bytes_lack(&path.to_string_lossy(), &bytes, values)?;
    }
    Ok(())
}

fn check_bytes_lack(name: &str, bytes: &[u8], values: &BTreeSet<u64>) -> CheckResult {
    let fields = bytes.windows(9).filter(|field| field[0] == VALUE_LENGTH);
    let mut found = fields.map(|field| u64::from_be_bytes(field[1..].try_into().unwrap()));
    let found = found.find(|value| values.contains(value));
    ensure(found.is_none(), || format!("{name} has the erased value {found:?}"))
}
