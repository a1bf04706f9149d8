//! Fixed schedules for deleted and erased records in the store.

use std::time::Duration;

use thalweg_cluster::{ControllerRequest, ErasedCopy};
use thalweg_harness::assert_caught;
use thalweg_safeguards::defects::Defect;
use thalweg_storage::object::CATALOG_FOLDER;
use thalweg_tiering::SimConditions;

use super::plan::Setting;
use super::scenario::Given;
use super::script::TRIMMED;
use crate::records::Record;
use crate::script::{A, B, Script, WHILE};

/// Long enough for an order that nothing delays.
const ORDER_TIME: Duration = Duration::from_secs(8);

const REMAINS: &str = "the store still has the record";

impl Script {
    fn erasing(settings: &[Setting]) -> Self {
        let mut script = Self::tiered(Self::setup(), settings);
        // No other bytes look like the values of this producer.
        script.world.clients[0].role = script.producer(1_000_000);
        script.world.erase_in(script.topic_partition, false);
        script
    }

    fn last_record(&self) -> Record {
        *self.world.invariants.committed(self.topic_partition).last().unwrap()
    }

    fn keys_with(&self, record: Record) -> Vec<String> {
        let mut content = self.bucket().content();
        // Without its length, the value also looks like the producer and sequence in a header.
        let field = [&[16][..], &record.number.to_be_bytes()].concat();
        content.retain(|_, bytes| bytes.windows(field.len()).any(|window| window == field));
        content.into_keys().collect()
    }

    fn order(&mut self, record: Record) {
        assert!(!self.keys_with(record).is_empty(), "vacuous: the store lacks the record");
        assert!(self.world.order_erasure(&[record], true).unwrap(), "the order was refused");
    }

    fn await_erasure(&mut self, record: Record) {
        self.run_until("the order ends", |script| script.world.have_erasures_ended());
        assert!(self.keys_with(record).is_empty(), "{REMAINS}");
    }

    fn assert_awaits_store(&mut self) {
        self.run_for(ORDER_TIME);
        let awaited = self.world.invariants.image().awaited_copies(self.topic_partition);
        assert!(awaited.contains(&ErasedCopy::Store), "{REMAINS}");
    }
}

#[test]
fn order_rewrites_only_the_objects_with_its_records() {
    let mut script = Script::erasing(&TRIMMED);
    script.save();
    script.save();
    let record = script.last_record();
    script.save();
    script.read_from_store(A);
    let named = script.keys_with(record);
    let mut before = script.bucket().content();
    script.order(record);
    script.elect(B);
    script.await_erasure(record);
    let after = script.bucket().content();
    before.retain(|key, bytes| !key.starts_with(CATALOG_FOLDER) && after.get(key) != Some(bytes));
    assert_eq!(Vec::from_iter(before.into_keys()), named);
    script.read_from_store(B);
    script.recover();
}

#[test]
fn uncommitted_object_delays_the_end_unless_defective() {
    assert_caught(&[(Defect::ConfirmStoreUnlisted, REMAINS)], |_| {
        let mut script = Script::erasing(&[]);
        script.hold_requests(|it| matches!(it, ControllerRequest::ExtendHeads { .. }));
        script.commit();
        script.await_held_message();
        // Without a catalog of the new epoch, the sweep keeps the object.
        script.bucket().hold_writes(CATALOG_FOLDER);
        let record = script.last_record();
        script.order(record);
        script.release();
        script.assert_awaits_store();
        script.bucket().take_held();
        script.await_erasure(record);
        script.recover();
    });
}

#[test]
fn missing_object_is_mended_without_the_erased_record() {
    let mut script = Script::erasing(&[]);
    script.save();
    let record = script.last_record();
    let key = script.keys_with(record).remove(0);
    script.order(record);
    script.world.tiering_scenario().checks.has_losses = true;
    script.bucket().store.set_object(&key, None);
    script.await_erasure(record);
    assert!(script.bucket().store.object(&key).is_some());
    script.world.tiering_scenario().checks.has_losses = false;
    script.recover();
}

#[test]
fn store_that_ignores_conditions_never_confirms() {
    let mut script = Script::erasing(&[]);
    script.bucket().store.set_conditions(SimConditions::Ignored);
    script.save();
    let record = script.last_record();
    script.order(record);
    script.assert_awaits_store();
    script.bucket().store.set_conditions(SimConditions::Honoured);
    script.await_erasure(record);
    script.recover();
}

#[test]
fn deleted_record_leaves_its_object_after_a_catalog() {
    let mut script = Script::erasing(&[]);
    script.world.give_store(A, Given::Nothing);
    script.commit();
    let deleted = script.last_record();
    let middle = script.committed_end();
    script.commit();
    script.run_for(WHILE);
    script.world.give_store(A, Given::Right);
    script.await_head("a catalog lists all records", |head| head.saved_end);
    assert_eq!(script.keys_with(deleted), script.keys_with(script.last_record()), "vacuous");
    script.bucket().hold_writes(CATALOG_FOLDER);
    script.delete_below(A, middle);
    script.await_sweep();
    assert_eq!(script.keys_with(deleted).len(), 1, "the newest catalog still lists the record");
    script.bucket().take_held();
    script.run_until("the record has left", |script| script.keys_with(deleted).is_empty());
    script.recover();
}
