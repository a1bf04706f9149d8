//! Fixed schedules of rare failures. Each one passes, and fails with the defects that it is meant
//! to reveal.
//!
//! Only a unit test plants `lead-with-other-outcome`. It needs the loss of a committed marker,
//! which the checks of transactions forbid. `upload-undecided` has a random history in
//! `defects::seeded`. Tests of `thalweg-tiering` plant `unconditional-upload` and
//! `stale-trailer-is-damage`.
//!
//! # The rules, each with its defect
//!
//! - `upload-uncommitted`: An object ends at or below the high watermark.
//! - `upload-undecided`: An object ends at or below the last stable offset.
//! - `reuse-object-names`: A name has the leader epoch and a random part.
//! - `commit-unstored`: Objects are committed only after the store has confirmed them.
//! - `skip-store-check`: A broker commits only while its store has the cluster's catalog.
//! - `discard-on-timeout`: An uploader destroys nothing, even if its commit seems to have failed.
//! - `extend-in-any-epoch`: A head is extended only in the current leader epoch.
//! - `extend-anywhere`: A head is extended only at its remote end.
//! - `raise-in-any-epoch`: A log start is raised only in the current leader epoch.
//! - `delete-before-raise`: The log start is committed before local records are deleted.
//! - `trim-unuploaded`: Local retention stops at the remote end.
//! - `trim-unsaved`: Local retention stops at the saved end.
//! - `lead-with-short-log`: A new leader whose log ends below the remote end starts over there.
//! - `lead-with-other-history`: So does an unclean leader whose last uploaded record has another
//!   epoch.
//! - `lead-with-other-outcome`: An unclean leader with transactions deletes its records below the
//!   remote end.
//! - `switch-off-in-same-epoch`: Switching tiering off starts a leader epoch.
//! - `begin-outdated-catalog`: A catalog is the image in which it was begun.
//! - `confirm-any-catalog`: Only the catalog that was begun last can be confirmed.
//! - `write-over-foreign-catalog`: No catalog is begun while the newest catalog in the store is
//!   unknown.
//! - `sweep-unwritten`: The sweep works from a written catalog.
//! - `sweep-pending`: The sweep spares the objects that the leader may still commit.
//! - `sweep-later-epochs`: The sweep spares all objects of later leader epochs.
//! - `elect-before-attach`: After a recovery, a tiered partition has no leader until the store is
//!   attached.
//! - `attach-keeps-heads`: Attaching adopts the heads of an unknown catalog.
//! - `attach-keeps-epochs`: Attaching raises the leader epochs above those of the catalog.
//! - `attach-with-next-number`: Taking a store over skips numbers of catalogs.
//! - `unconditional-upload`: A first write needs an absent object.
//! - `stale-trailer-is-damage`: A failed checksum first reloads the trailer.
//! - `confirm-store-unlisted`: The store confirms an erasure after a listing of the folder.

use thalweg_cluster::ControllerRequest;
use thalweg_harness::assert_caught;
use thalweg_safeguards::defects::Defect;
use thalweg_storage::object::{CATALOG_FOLDER, partition_folder};

use super::plan::ENABLE;
use super::scenario::Given;
use super::script::{MISSING, REPLICATED, TRIMMED, UNLISTED, assert_catches};
use crate::machine::broker_of;
use crate::messages::Message;
use crate::script::{A, B, C, REPLICAS, Script, WHILE};
use crate::setup::Setup;
use crate::totals::Occurrence;

const SAVED: &str = "below the saved end";

fn is_extension(request: &ControllerRequest) -> bool {
    matches!(request, ControllerRequest::ExtendHeads { .. })
}

#[test]
fn followers_lack_the_last_batch() {
    assert_catches(&[(Defect::UploadUncommitted, "but None is committed")], &TRIMMED, |script| {
        script.starve(B);
        script.starve(C);
        script.append_on(&[A]);
        script.run_for(2 * WHILE);
    });
}

#[test]
fn store_does_not_confirm_an_object() {
    assert_catches(&[(Defect::CommitUnstored, MISSING)], &TRIMMED, |script| {
        script.bucket().hold_writes(&partition_folder(script.topic_partition));
        script.commit();
        script.await_held_write();
        script.run_for(WHILE);
        script.bucket().take_held();
    });
}

#[test]
fn leader_has_the_wrong_folder() {
    assert_catches(&[(Defect::SkipStoreCheck, MISSING)], &TRIMMED, |script| {
        script.world.give_store(A, Given::Wrong);
        script.commit();
        script.run_for(2 * WHILE);
    });
}

#[test]
fn commit_waits_while_the_store_is_swept() {
    assert_catches(&[(Defect::SweepPending, MISSING)], &TRIMMED, |script| {
        script.hold_requests(is_extension);
        script.commit();
        script.await_held_message();
        script.await_sweep();
    });
}

#[test]
fn commit_arrives_in_the_next_epoch() {
    assert_catches(&[(Defect::ExtendInAnyEpoch, MISSING)], &TRIMMED, |script| {
        script.hold_requests(is_extension);
        script.commit();
        script.await_held_message();
        script.world.give_store(B, Given::Nothing);
        script.elect(B);
        script.await_sweep();
    });
}

#[test]
fn commit_arrives_after_a_deletion_in_its_object() {
    assert_catches(&[(Defect::ExtendAnywhere, MISSING)], &TRIMMED, |script| {
        script.world.give_store(A, Given::Nothing);
        script.commit();
        let middle = script.committed_end();
        script.commit();
        script.run_for(WHILE / 4);
        script.hold_requests(is_extension);
        script.world.give_store(A, Given::Right);
        script.await_held_message();
        script.world.give_store(A, Given::Nothing);
        script.delete_below(A, middle);
        script.await_sweep();
    });
}

#[test]
fn deletion_arrives_after_an_unclean_election() {
    assert_catches(&[(Defect::RaiseInAnyEpoch, "without a reason")], &REPLICATED, |script| {
        script.world.give_store(A, Given::Nothing);
        script.kill(C);
        script.commit();
        script.hold_requests(|it| matches!(it, ControllerRequest::RaiseStarts { .. }));
        script.delete_below(A, script.committed_end());
        script.await_held_message();
        elect_returning_replica(script);
    });
}

#[test]
fn store_does_not_confirm_a_catalog() {
    assert_catches(&[(Defect::TrimUnsaved, UNLISTED)], &TRIMMED, |script| {
        script.save();
        script.bucket().hold_writes(CATALOG_FOLDER);
        script.upload();
        script.await_held_write();
        script.await_sweep();
        script.bucket().take_held();
    });
}

#[test]
fn store_does_not_confirm_the_catalog_of_a_deletion() {
    assert_catches(&[(Defect::SweepUnwritten, MISSING)], &TRIMMED, |script| {
        script.save();
        script.run_for(WHILE);
        script.bucket().hold_writes(CATALOG_FOLDER);
        script.delete_below(A, script.committed_end());
        script.await_held_write();
        script.await_sweep();
        script.bucket().take_held();
    });
}

#[test]
fn head_grows_while_its_catalog_is_begun() {
    assert_catches(&[(Defect::BeginOutdatedCatalog, SAVED)], &TRIMMED, |script| {
        script.hold_requests(|it| matches!(it, ControllerRequest::BeginCatalog { .. }));
        script.upload();
        script.await_held_message();
        script.upload();
    });
}

#[test]
fn catalog_is_confirmed_after_the_next_is_begun() {
    assert_catches(&[(Defect::ConfirmAnyCatalog, SAVED)], &TRIMMED, |script| {
        script.hold_requests(|it| matches!(it, ControllerRequest::ConfirmCatalog { .. }));
        script.upload();
        script.await_held_message();
        script.upload();
        script.bucket().hold_writes(CATALOG_FOLDER);
        script.world.give_store(script.world.controller, Given::Right);
        script.run_until("a second catalog is begun", |script| script.claim().begun.len() == 2);
        script.release();
        script.bucket().take_held();
    });
}

#[test]
fn records_are_deleted_while_the_store_is_down() {
    assert_catches(&[(Defect::DeleteBeforeRaise, UNLISTED)], &[], |script| {
        script.world.give_store(A, Given::Nothing);
        script.commit();
        script.delete_below(A, script.committed_end());
        script.await_head("the log start has risen", |head| head.log_start);
    });
}

#[test]
fn tiering_is_switched_off() {
    assert_catches(
        &[(Defect::SwitchOffInSameEpoch, "a needless object stays")],
        &TRIMMED,
        |script| {
            script.save();
            assert_eq!(script.world.switch_tiering_off(), Ok(true));
        },
    );
}

/// The new objects have the offsets of those in the catalog from which the sweep works.
#[test]
fn tiering_is_switched_off_and_on_during_a_sweep() {
    assert_catches(&[(Defect::SweepLaterEpochs, MISSING)], &[], |script| {
        script.save();
        script.await_sweep();
        script.bucket().hold_writes(CATALOG_FOLDER);
        assert_eq!(script.world.switch_tiering_off(), Ok(true));
        script.configure(&[(ENABLE, "true")]);
        script.upload();
        script.await_sweep();
        script.bucket().take_held();
    });
}

/// Starts the broker on [`C`], and elects its replica before it has copied anything.
fn elect_returning_replica(script: &mut Script) {
    script.starve(C);
    script.start(C);
    script.kill(A);
    script.kill(B);
    script.elect_uncleanly(C);
}

/// Then only the store has the last records.
fn elect_replica_against_the_store(script: &mut Script) {
    script.await_head("a catalog lists all records", |head| head.saved_end);
    elect_returning_replica(script);
    assert_eq!(script.replica(C).reader().local_start(), script.head().remote_end);
    script.world.network.stop_holding();
    script.read_from_store(C);
}

#[test]
fn replica_that_is_behind_the_store_is_elected() {
    assert_catches(&[(Defect::LeadWithShortLog, "will use the offsets")], &REPLICATED, |script| {
        script.commit();
        script.kill(C);
        script.commit();
        elect_replica_against_the_store(script);
        script.world.totals.assert_occurred(&[Occurrence::StartAtRemoteEnd]);
    });
}

#[test]
fn replica_with_another_history_is_elected() {
    assert_catches(
        &[(Defect::LeadWithOtherHistory, "the store ends with")],
        &REPLICATED,
        |script| {
            script.elect(C);
            script.commit();
            script.starve(A);
            script.starve(B);
            script.append_on(&[C]);
            script.kill(C);
            script.world.network.stop_holding();
            // The next leader appends the same batch in its own epoch.
            script.await_acknowledgements();
            elect_replica_against_the_store(script);
        },
    );
}

#[test]
fn metadata_is_recovered_from_a_copy() {
    let defects = [
        (Defect::ElectBeforeAttach, "before the store is attached"),
        (Defect::AttachKeepsHeads, "the head is outdated"),
    ];
    assert_caught(&defects, |_| {
        let mut script =
            Script::tiered(Setup { has_quorum: Some(false), ..Script::setup() }, &TRIMMED);
        script.save();
        script.run_for(WHILE / 2);
        // No copy learns of the last object, or of its catalog.
        script.hold_from(script.world.controller, |it| matches!(it, Message::Reply(..)));
        script.save();
        let saved = script.head();
        script.world.destroy_controller();
        script.world.network.stop_holding();
        script.run_until("the replicas have reported their logs", |script| {
            script.world.replace_controller();
            let image = script.world.invariants.image();
            let is_live = |machine| image.broker(broker_of(machine)).is_some_and(|it| !it.fenced);
            image.recovery() > 0 && REPLICAS.into_iter().all(is_live)
        });
        assert!(script.head().remote_end < saved.remote_end, "vacuous: no entry is lost");
        script.world.attach(true).unwrap();
        assert_eq!(script.head().last, saved.last, "the head is outdated");
        script.recover();
        script.world.totals.assert_occurred(&[Occurrence::AdoptedCatalog]);
    });
}

#[test]
fn clock_ahead_expires_no_object() {
    let defects = [(Defect::ExpireByOwnClock, "deleted too early")];
    assert_catches(&defects, &[("retention.ms", "6000")], |script| {
        script.save();
        script.world.set_wrong_clock(A, 3_000_000);
        script.run_for(2 * WHILE);
        script.world.set_clock(A, 0);
        script.await_head("the objects expire in time", |head| head.log_start);
    });
}
