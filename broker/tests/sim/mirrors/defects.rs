//! A fixed schedule for each rule of migration. Each one passes, and fails with the defects that
//! leave its rules out.
//!
//! # The rules, each with its defect
//!
//! - `mirror-at-any-end`: An append is refused unless the log ends at the expected end.
//! - `write-to-mirror`: A mirror refuses our producers.
//! - `mirror-after-promotion`: A leader takes its epoch and the mirror's settings from one image.
//! - `ack-mirrored-early`: The response to an append waits for the commit.
//! - `skip-overlap`: A copier compares the mirror's last batch with the source.
//! - `skip-recheck`: It compares again after a refusal or a lost response.
//! - `ignore-source-election`: It compares again after an election in the source.
//! - `append-before-deleting`: A copier that was overtaken deletes all records, on all in-sync
//!   replicas, before it appends across the gap.
//! - `DeleteWithTooFew`, in the driver: A mirror acknowledges that deletion only with
//!   `min.insync.replicas`, so that no other replica can be elected.
//! - `gap-without-seal`: That gap begins with a seal.
//! - `seal-any-gap`: A gap gets a seal only if the log has no records.
//! - `delete-unconfirmed`: Before it deletes, a copier confirms that the topic is a mirror.
//! - `ConfirmWhileDeposed`, in the driver: A deposed leader confirms nothing.
//! - `DeleteUnnamed`, in the driver: A deletion names its offset.
//! - `skip-seal`: A promoted log gets a seal.
//! - `seal-before-aborts`: Open transactions are aborted before the seal.
//! - `seal-by-log`: The table of producers decides on the seal, because the log may be empty.
//! - `seal-again`: A later leader does not seal again.
//! - `enlist-mirror`: A coordinator enlists no mirror.
//! - `confirm-marker-on-mirror`: A mirror refuses a marker, and does not confirm it without a
//!   write.
//! - `read-source-offset-first`: A round reads our offset before that of the source.
//! - `copy-over-any-offset`: A copied commit is accepted only over the offset that the round has
//!   read.
//! - `copy-over-any-time`: That offset must still have the same commit time.
//! - `copy-over-own-commit`: That offset must be missing, or copied itself.
//! - `commit-before-output`: A round waits until the last stable offset has reached the source's
//!   end.
//! - `commit-beyond-mirror`: A copied commit does not exceed the mirror's high watermark.
//! - `promote-open-transaction`: `promote` waits for open transactions.
//! - `skip-equal-commit`: `promote` commits each offset again, even an equal one.
//! - `trust-late-copy`: A late copy of a compacted topic is `unverified`.
//! - `alter-drops-mirror`: No request that alters settings ends a mirror.
//!
//! The defects in the driver concern handlers that the simulator substitutes, so they test only the
//! checks. Tests outside the simulator catch the defects of these rules:
//!
//! - `copy-access-again`: A restarted copier copies no ACLs, unless it follows them and no topic is
//!   promoted.
//! - `trust-source-address`: Each connection to the source must show the source's cluster id.
//! - `trust-copied-horizon`: A copied delete horizon removes no tombstone.
//! - `look-up-foreign-epoch`: A leader epoch of the source ends at the log end.
//! - `ignore-full-mirror`: A copier pauses while too many bytes of a tiered mirror wait for their
//!   upload.

use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use thalweg_cluster::{ControllerRequest, TopicChange};
use thalweg_groups::Request;
use thalweg_migration::plan::{CopyStop, GroupCommit, PromotionBlocker, TargetRequest};
use thalweg_protocol::batch::Batch;
use thalweg_protocol::batch::control::Marker;
use thalweg_protocol::{Offset, ProducerId};
use thalweg_safeguards::defects::Defect;
use thalweg_service::replication::ReplicaAnswer;

use super::application::moved_consumer;
use super::copier::{commit, read_offsets};
use super::link::{CopiedCommit, Tasks};
use super::script::Policy::{Compact, Delete};
use super::script::{MirrorScript, OUR_ID, assert_catches};
use super::source::FIRST_KEY;
use super::source::SourceWriter::{Anonymous, Idempotent, Transactional};
use crate::defects::DriverDefect;
use crate::defects::Planted::{Driver, Product};
use crate::messages::{ClientRequest, Envelope, Message};
use crate::scenario::TOPIC;
use crate::script::{A, B, C, REPLICAS, Script, WHILE};
use crate::totals::Occurrence;
use crate::transactions::CallBody;

const MIXED: &str = "is not one history of the source";
const HANGING: &str = "a transaction stays open that has ended at the source";
const FORGOTTEN: &str = "a seal forgets a transaction whose records can be read";
const MISTAKEN: &str = "our producer is taken for that of the source";
/// Our first batch is taken for a duplicate of a batch of the source.
const UNSTORED: &str = "is acknowledged at None, but committed at None";
const DELETED: &str = "deletes records that the source had while it was a mirror";
const REPLACED: &str = "a copied commit replaces a newer one";
const LOST: &str = "a promotion without --force loses records";

/// Two transactional producers of the source.
const FIRST: ProducerId = ProducerId::new(10);
const SECOND: ProducerId = ProducerId::new(11);

fn is_append(request: &ClientRequest) -> bool {
    matches!(request, ClientRequest::Mirror { request: TargetRequest::Append { .. }, .. })
}

fn is_deletion(request: &ClientRequest) -> bool {
    matches!(request, ClientRequest::Mirror { request: TargetRequest::Delete { .. }, .. })
}

fn is_copied_commit(request: &ClientRequest) -> bool {
    let ClientRequest::Transaction(call) = request else { return false };
    matches!(call.body, CallBody::Shard(Request::CopyOffsets(_)))
}

fn is_read_of_offsets(request: &ClientRequest) -> bool {
    let ClientRequest::Transaction(call) = request else { return false };
    matches!(call.body, CallBody::Shard(Request::FetchOffsets(_)))
}

fn copy_of(envelope: &Envelope) -> Envelope {
    Envelope { message: envelope.message.clone(), ..*envelope }
}

/// Lets the copiers work, and then expects a divergence.
fn expect_divergence(script: &mut MirrorScript) {
    script.run_for(2 * WHILE);
    let stop = script.shared().stop;
    assert!(stop.is_some_and(CopyStop::is_divergence), "the copier has found {stop:?}");
}

#[test]
fn append_is_repeated_at_the_next_leader() {
    assert_catches(&[(Product(Defect::MirrorAtAnyEnd), MIXED)], Delete, |script| {
        script.write(Idempotent(OUR_ID), &[0, 1]);
        let (copier, append) = script.stall_at(is_append);
        script.deliver(append.iter().map(copy_of).collect());
        script.elect(B);
        script.write(Idempotent(OUR_ID), &[2]);
        script.copy_once();
        script.redirect(append, B);
        script.resume(copier);
        script.world.totals.assert_occurred(&[Occurrence::AppendAtOtherEnd]);
    });
}

/// A log without producers gets no seal, so it still ends at the expected end.
#[test]
fn append_arrives_after_the_promotion() {
    let defects = [(Product(Defect::MirrorAfterPromotion), "is copied after the promotion")];
    assert_catches(&defects, Delete, |script| {
        script.write(Anonymous, &[0]);
        script.copy_once();
        script.write(Anonymous, &[1]);
        let (copier, append) = script.stall_at(is_append);
        script.fail_over();
        script.deliver(append);
        script.resume(copier);
        script.world.totals.assert_occurred(&[Occurrence::AppendAfterPromotion]);
    });
}

#[test]
fn leader_is_lost_before_an_append_is_committed() {
    let defects = [(Product(Defect::AckMirroredEarly), "is acknowledged before its commit")];
    assert_catches(&defects, Delete, |script| {
        script.write(Anonymous, &[0]);
        let (copier, append) = script.stall_at(is_append);
        script.starve(B);
        script.starve(C);
        script.deliver(append);
        script.take_held();
        script.kill(A);
        script.resume(copier);
        script.catch_up();
    });
}

#[test]
fn source_elects_uncleanly_while_the_copier_is_down() {
    assert_catches(&[(Product(Defect::SkipOverlap), MIXED)], Delete, |script| {
        script.write(Anonymous, &[0, 1, 2]);
        script.copy_once();
        assert!(script.source().elect_uncleanly(1));
        script.write(Anonymous, &[2, 3]);
        script.start_copier();
        expect_divergence(script);
    });
}

#[test]
fn topic_is_created_again_without_an_id() {
    assert_catches(&[(Product(Defect::SkipOverlap), MIXED)], Delete, |script| {
        script.write(Anonymous, &[0, 1]);
        script.copy_once();
        assert!(script.source().recreate());
        script.write(Anonymous, &[0, 1, 2]);
        script.start_copier();
        expect_divergence(script);
    });
}

#[test]
fn source_elects_uncleanly_between_two_fetches() {
    assert_catches(&[(Product(Defect::IgnoreSourceElection), MIXED)], Delete, |script| {
        script.write(Anonymous, &[0, 1, 2]);
        script.start_copier();
        script.catch_up();
        script.run_for(WHILE);
        assert!(script.source().elect_uncleanly(1));
        script.write(Anonymous, &[2, 3]);
        expect_divergence(script);
    });
}

#[test]
fn late_append_brings_a_record_that_the_source_has_lost() {
    assert_catches(&[(Product(Defect::SkipRecheck), MIXED)], Delete, |script| {
        script.write(Anonymous, &[0]);
        script.copy_once();
        script.write(Anonymous, &[1]);
        let (first, append) = script.stall_at(is_append);
        script.kill_client(first);
        assert!(script.source().elect_uncleanly(1));
        script.start_copier();
        script.run_for(2 * WHILE);
        script.deliver(append);
        script.write(Anonymous, &[1, 2]);
        expect_divergence(script);
    });
}

/// The source's transaction has the producer id of ours, and outlasts two searches for orphans.
#[test]
fn our_clients_write_before_the_promotion() {
    let defects = [
        (Product(Defect::WriteToMirror), "a mirror has a batch of ours"),
        (Product(Defect::EnlistMirror), "it has enlisted a mirror"),
    ];
    assert_catches(&defects, Delete, |script| {
        let id = script.begin_transaction();
        script.write(Transactional(id), &[0]);
        script.copy_once();
        script.produce();
        script.run_for(3 * WHILE);
        script.end_transaction(id, Marker::Commit);
        script.promote();
        script.world.totals.assert_occurred(&[Occurrence::RefusedTransaction]);
    });
}

#[test]
fn marker_reaches_a_leader_that_missed_the_promotion() {
    let defects =
        [(Product(Defect::ConfirmMarkerOnMirror), "our committed transaction is visible 0")];
    assert_catches(&defects, Delete, |script| {
        let is_marker = |it: &Envelope| matches!(it.message.body(), Some(CallBody::Marker { .. }));
        script.depose(A);
        script.fail_over();
        script.hold(is_marker);
        script.begin_transaction();
        script.run_until("a marker is held", |it| it.world.network.held.iter().any(is_marker));
        let markers: Vec<_> =
            script.world.network.held.extract_if(.., |it| is_marker(it)).collect();
        script.redirect(markers, A);
        script.world.network.held.retain(|it| !is_marker(it));
    });
}

#[test]
fn our_producer_has_the_id_of_a_producer_of_the_source() {
    let defects = [
        (Product(Defect::SkipSeal), UNSTORED),
        (Product(Defect::SealAgain), "knows sequence None"),
    ];
    assert_catches(&defects, Delete, |script| {
        script.write(Idempotent(OUR_ID), &[0; 8]);
        script.promote();
        script.write_ours();
        script.elect(B);
        script.write_ours();
    });
}

#[test]
fn emptied_mirror_is_restarted_and_promoted() {
    assert_catches(&[(Product(Defect::SealByLog), UNSTORED)], Delete, |script| {
        script.write(Idempotent(OUR_ID), &[0; 8]);
        script.copy_once();
        script.empty_source();
        script.copy_once();
        script.run_for(WHILE);
        for machine in REPLICAS {
            script.kill(machine);
            script.start(machine);
            script.await_isr(&REPLICAS);
        }
        script.promote();
        script.write_ours();
    });
}

/// The failover aborts the transaction of the source's producer. The seal is compacted with the
/// batches around it.
#[test]
fn failover_aborts_the_producer_with_our_id() {
    let defects = [(Product(Defect::SkipSeal), MISTAKEN)];
    assert_catches(&defects, Compact, |script| {
        script.write(Transactional(OUR_ID), &[0, 1, 2, 3, 4, 5]);
        script.copy_once();
        script.fail_over();
        script.write_ours();
        while !script.world.totals.has_occurred(Occurrence::Compaction) {
            script.commit();
        }
        for machine in REPLICAS {
            script.kill(machine);
            script.start(machine);
            script.await_isr(&REPLICAS);
        }
        script.write_ours();
    });
}

#[test]
fn leader_dies_between_the_promotion_and_the_aborts() {
    assert_catches(&[(Product(Defect::SealBeforeAborts), FORGOTTEN)], Delete, |script| {
        script.write(Transactional(FIRST), &[0]);
        script.write(Transactional(SECOND), &[1]);
        script.copy_once();
        script.request_promotion(true);
        script.kill(A);
    });
}

#[test]
fn leader_dies_between_the_aborts_and_the_seal() {
    assert_catches(&[(Product(Defect::SealBeforeAborts), FORGOTTEN)], Delete, |script| {
        script.write(Transactional(FIRST), &[0]);
        script.copy_once();
        script.hold_from(A, |message| {
            let Message::Fetched(_, fetched) = message else { return false };
            let mut answers = fetched.answers.iter().map(|(_, answer)| answer);
            answers.any(|it| matches!(it, ReplicaAnswer::Records(it) if !it.records.is_empty()))
        });
        script.request_promotion(true);
        script.run_until("both followers wait", |script| script.world.network.held.len() >= 2);
        let mut held = std::mem::take(&mut script.world.network.held);
        held.iter_mut().for_each(keep_first_batch);
        script.deliver(held);
        assert_eq!([B, C].map(|it| script.log_end(it)), [2, 2], "vacuous: the abort is missing");
        script.world.network.stop_holding();
        script.kill(A);
    });
}

fn keep_first_batch(envelope: &mut Envelope) {
    let Message::Fetched(_, fetched) = &mut envelope.message else { return };
    for (_, answer) in &mut fetched.answers {
        if let ReplicaAnswer::Records(it) = answer {
            let first = Batch::decode(&it.records.to_bytes().unwrap()).unwrap();
            it.records = first.bytes().clone().into();
        }
    }
}

#[test]
fn all_settings_of_a_mirror_are_replaced() {
    assert_catches(&[(Product(Defect::AlterDropsMirror), "is no mirror")], Delete, |script| {
        let configs = vec![("min.insync.replicas".to_owned(), Some("2".to_owned()).into())];
        let name = TOPIC.to_owned();
        let change =
            TopicChange { name, configs, replaces_configs: true, ..TopicChange::default() };
        script.request(&ControllerRequest::AlterTopics {
            changes: vec![change],
            validate_only: false,
        });
        assert!(script.world.is_mirror(), "the topic is no mirror any more");
        script.write(Anonymous, &[0]);
        script.promote();
    });
}

/// The copier has caught up, so it sends nothing to the mirror, and does not learn of the
/// promotion.
fn follow_idle_source(script: &mut MirrorScript) {
    script.write(Anonymous, &[0, 1]);
    script.start_copier();
    script.catch_up();
    script.run_for(WHILE);
}

#[test]
fn source_is_emptied_after_the_promotion() {
    assert_catches(&[(Product(Defect::DeleteUnconfirmed), DELETED)], Delete, |script| {
        follow_idle_source(script);
        script.fail_over();
        script.run_for(WHILE);
        script.empty_source();
        script.run_for(2 * WHILE);
        script.world.totals.assert_occurred(&[Occurrence::AppendAfterPromotion]);
    });
}

#[test]
fn source_is_emptied_while_a_deposed_leader_runs() {
    assert_catches(&[(Driver(DriverDefect::ConfirmWhileDeposed), DELETED)], Delete, |script| {
        follow_idle_source(script);
        script.depose(A);
        script.fail_over();
        script.run_for(WHILE);
        script.empty_source();
        script.run_for(2 * WHILE);
    });
}

#[test]
fn deletion_arrives_after_the_promotion() {
    assert_catches(&[(Driver(DriverDefect::DeleteUnnamed), DELETED)], Delete, |script| {
        script.write(Anonymous, &[0, 1]);
        script.copy_once();
        script.empty_source();
        let (copier, deletion) = script.stall_at(is_deletion);
        script.kill_client(copier);
        script.fail_over();
        script.write_ours();
        script.deliver(deletion);
        assert_eq!(script.replica(A).log_start(), Offset::new(2));
    });
}

/// The mirror and the source have five records, and the group has this offset at the source.
fn begin_with_group(script: &mut MirrorScript, offset: i64) {
    script.write(Anonymous, &[0, 1, 2, 3, 4]);
    script.copy_once();
    script.commit_at_source(offset);
}

#[test]
fn copier_stalls_before_it_commits() {
    assert_catches(&[(Product(Defect::CopyOverAnyOffset), REPLACED)], Delete, |script| {
        begin_with_group(script, 2);
        let (_, commit) = script.stall_at(is_copied_commit);
        script.commit_at_source(4);
        script.promote();
        script.deliver(commit);
    });
}

#[test]
fn copier_stalls_between_its_reads() {
    assert_catches(&[(Product(Defect::ReadSourceOffsetFirst), REPLACED)], Delete, |script| {
        begin_with_group(script, 2);
        let (copier, read) = script.stall_at(is_read_of_offsets);
        script.commit_at_source(4);
        script.copy_once();
        script.deliver(read);
        script.resume(copier);
    });
}

#[test]
fn group_is_reset_to_the_copied_offset() {
    let defects = [
        (Product(Defect::CopyOverAnyTime), REPLACED),
        (Product(Defect::SkipEqualCommit), "has left the offset that the promotion gave it"),
    ];
    assert_catches(&defects, Delete, |script| {
        begin_with_group(script, 3);
        script.copy_once();
        script.commit_at_source(4);
        let (_, commit) = script.stall_at(is_copied_commit);
        script.commit_at_source(3);
        script.promote();
        script.deliver(commit);
    });
}

/// A copier sends no such commit, but the shard must not rely on that.
#[test]
fn copied_commit_names_that_of_a_moved_consumer() {
    let defects = [(Product(Defect::CopyOverOwnCommit), "replaces that of our consumer")];
    assert_catches(&defects, Delete, |script| {
        begin_with_group(script, 2);
        let link = script.world.link();
        script.world.start_tasks(moved_consumer(link, Offset::new(4), Duration::ZERO));
        script.start_copier();
        script.run_for(2 * WHILE);
        let link = script.world.link();
        let ours = Rc::clone(&link);
        let task = async move {
            let ((group, partition), own) = read_offsets(&ours).await.unwrap().pop_first().unwrap();
            let offset = Offset::new(2);
            let metadata = String::new();
            let replaces = Some(own);
            let commits = vec![GroupCommit { group, partition, offset, metadata, replaces }];
            commit(&ours, commits, CopiedCommit { read_at: ours.now(), output: Vec::new() }).await;
        };
        script.world.start_tasks(Tasks::new(link, vec![task.boxed_local()]));
        script.run_for(WHILE);
        script
            .world
            .totals
            .assert_occurred(&[Occurrence::MovedConsumer, Occurrence::RefusedCopyOfCommit]);
    });
}

#[test]
fn group_commits_while_its_output_is_undecided() {
    let defects = [(Product(Defect::CommitBeforeOutput), "would skip input whose output is lost")];
    assert_catches(&defects, Delete, |script| {
        script.write(Anonymous, &[0]);
        script.write(Transactional(FIRST), &[1]);
        script.commit_at_source(1);
        script.start_copier();
        script.run_for(2 * WHILE);
        script.end_transaction(FIRST, Marker::Commit);
        script.catch_up();
    });
}

#[test]
fn group_is_beyond_the_end_of_the_source() {
    let defects = [(Product(Defect::CommitBeyondMirror), "is beyond the copied records")];
    assert_catches(&defects, Delete, |script| {
        begin_with_group(script, 9);
        script.promote();
    });
}

#[test]
fn promotion_meets_an_open_transaction() {
    assert_catches(&[(Product(Defect::PromoteOpenTransaction), LOST)], Delete, |script| {
        script.write(Transactional(FIRST), &[0]);
        assert!(!script.try_to_promote());
        assert!(matches!(script.shared().blocker, Some(PromotionBlocker::OpenTransaction { .. })));
        script.end_transaction(FIRST, Marker::Commit);
        script.promote();
    });
}

/// The mirror has a verified copy. Then `ending` writes at the source, and that expires while no
/// copier runs.
fn miss_expired_records(script: &mut MirrorScript, ending: fn(&mut MirrorScript)) {
    script.shared().source.tombstone_retention = WHILE;
    script.write(Anonymous, &[1]);
    let copier = script.start_copier();
    script.run_until("the keys are compared", |Script { world, .. }| {
        world.totals.has_occurred(Occurrence::ComparedKeys)
    });
    script.kill_client(copier);
    ending(script);
    script.write(Anonymous, &[2]);
    script.run_for(2 * WHILE);
    script.source().compact(true);
}

fn expect_unverified(script: &mut MirrorScript) {
    assert!(!script.try_to_promote());
    assert_eq!(script.shared().blocker, Some(PromotionBlocker::Unverified));
}

#[test]
fn tombstone_expires_while_the_copier_is_down() {
    assert_catches(&[(Product(Defect::TrustLateCopy), LOST)], Compact, |script| {
        script.write(Anonymous, &[0]);
        miss_expired_records(script, |script| {
            script.source().write(Anonymous, &[(FIRST_KEY, false)], script.world.now);
        });
        expect_unverified(script);
    });
}

/// In the mirror, the producer's next marker commits the aborted record, too.
#[test]
fn marker_expires_while_the_copier_is_down() {
    assert_catches(&[(Product(Defect::TrustLateCopy), LOST)], Compact, |script| {
        script.write(Transactional(FIRST), &[0]);
        miss_expired_records(script, |script| script.end_transaction(FIRST, Marker::Abort));
        script.write(Transactional(FIRST), &[3]);
        script.end_transaction(FIRST, Marker::Commit);
        expect_unverified(script);
    });
}

#[test]
fn source_overtakes_two_open_transactions() {
    let defects = [
        (Product(Defect::GapWithoutSeal), HANGING),
        (Product(Defect::AppendBeforeDeleting), HANGING),
    ];
    assert_catches(&defects, Delete, |script| {
        script.write(Transactional(FIRST), &[0]);
        script.write(Transactional(SECOND), &[1]);
        script.copy_once();
        script.end_transaction(FIRST, Marker::Commit);
        script.empty_source();
        script.write(Transactional(SECOND), &[2]);
        script.end_transaction(SECOND, Marker::Abort);
        script.promote();
        assert_eq!(script.replica(A).log_start(), Offset::new(3));
        script.world.totals.assert_occurred(&[Occurrence::SealInGap]);
    });
}

/// The second copier finds the mirror empty, but only its leader has deleted the records.
#[test]
fn leader_is_lost_between_a_deletion_and_the_gap() {
    MirrorScript::run(Script::setup(), Delete, |script| {
        let is_held =
            |it: &Envelope| matches!(&it.message, Message::ClientRequest(_, it) if is_append(it));
        script.write(Transactional(FIRST), &[0]);
        script.copy_once();
        script.end_transaction(FIRST, Marker::Commit);
        script.empty_source();
        script.write(Anonymous, &[1]);
        let (first, deletion) = script.stall_at(is_deletion);
        script.kill_client(first);
        script.starve(B);
        script.starve(C);
        script.deliver(deletion);
        script.hold(is_held);
        script.start_copier();
        script.run_for(WHILE);
        let appends = script.take_held().into_iter().filter(is_held);
        script.kill(A);
        script.run_until("another broker leads", |it| {
            it.leader_of(it.topic_partition).is_some_and(|it| it != A)
        });
        script.run_for(WHILE / 4);
        let leader = script.leader_of(script.topic_partition).unwrap();
        script.redirect(appends, leader);
        script.catch_up();
    });
}

/// A replica that leaves an ISR below its minimum may still be elected, and does not get the
/// deletion.
#[test]
fn eligible_replica_is_elected_before_the_gap() {
    assert_catches(&[(Driver(DriverDefect::DeleteWithTooFew), HANGING)], Delete, |script| {
        let is_held =
            |it: &Envelope| matches!(&it.message, Message::ClientRequest(_, it) if is_append(it));
        script.write(Transactional(FIRST), &[0]);
        script.copy_once();
        script.end_transaction(FIRST, Marker::Commit);
        script.empty_source();
        script.write(Anonymous, &[1]);
        let (copier, deletion) = script.stall_at(is_deletion);
        script.kill(C);
        script.await_isr(&[A, B]);
        script.hold_from(B, |_| true);
        script.starve(B);
        script.await_isr(&[A]);
        script.deliver(deletion);
        script.hold(is_held);
        script.resume(copier);
        script.stall(copier);
        let appends = script.take_held().into_iter().filter(is_held);
        assert_eq!([A, B].map(|it| script.replica(it).log_start().get()), [1, 0], "vacuous");
        script.kill(A);
        script.start(C);
        script.await_isr(&[B, C]);
        script.run_for(WHILE / 4);
        let leader = script.leader_of(script.topic_partition).unwrap();
        script.redirect(appends, leader);
        script.resume(copier);
        script.catch_up();
        script.world.totals.assert_occurred(&[Occurrence::SealInGap]);
    });
}

#[test]
fn source_starts_inside_a_batch() {
    MirrorScript::run(Script::setup(), Delete, |script| {
        let changes = [(FIRST_KEY, true); 3];
        for start in [4, 10] {
            (0..2).for_each(|_| script.source().write(Anonymous, &changes, script.world.now));
            script.source().delete_below(start);
            script.copy_once();
            assert_eq!(script.replica(A).log_start(), Offset::new(start));
        }
        script.promote();
    });
}

/// The copy of that batch has no producer, so the mirror would refuse it as a part of a
/// transaction.
#[test]
fn source_starts_inside_an_empty_transactional_batch() {
    MirrorScript::run(Script::setup(), Compact, |script| {
        script.source().write(Transactional(FIRST), &[(FIRST_KEY, true); 3], script.world.now);
        script.end_transaction(FIRST, Marker::Abort);
        script.write(Anonymous, &[1]);
        script.source().compact(false);
        script.source().delete_below(1);
        let first = script.source().batches()[0].header;
        assert!(first.record_count == 0 && first.attributes.is_transactional(), "vacuous");
        assert_eq!([first.base_offset, first.next_offset()], [0, 3].map(Offset::new), "vacuous");
        script.copy_once();
        assert_eq!(script.replica(A).log_start(), Offset::new(1));
    });
}

/// A gap up to the source's log start would end inside the batch that follows.
#[test]
fn source_seems_empty_after_an_election() {
    MirrorScript::run(Script::setup(), Delete, |script| {
        script.source().write(Anonymous, &[(FIRST_KEY, true); 3], script.world.now);
        script.source().delete_below(1);
        script.source().elect();
        script.start_copier();
        script.run_until("the source seems to be empty", |Script { world, .. }| {
            world.totals.has_occurred(Occurrence::SeeminglyEmptySource)
        });
        script.run_for(WHILE);
        assert_eq!(script.replica(A).reader().log_end(), Offset::ZERO, "the gap is filled");
        script.source().raise_high_watermark();
        script.catch_up();
    });
}

#[test]
fn compaction_leaves_a_gap_within_a_transaction() {
    assert_catches(&[(Product(Defect::SealAnyGap), FORGOTTEN)], Compact, |script| {
        script.write(Transactional(FIRST), &[0]);
        script.copy_once();
        script.write(Anonymous, &[1, 1]);
        script.end_transaction(FIRST, Marker::Commit);
        script.source().compact(false);
        script.promote();
        script.world.totals.assert_occurred(&[Occurrence::CopiedGap]);
    });
}

/// The former leader returns with a gap at offsets where the promoted topic has records.
#[test]
fn our_records_replace_an_uncommitted_gap() {
    MirrorScript::run(Script::setup(), Compact, |script| {
        script.write(Anonymous, &[0]);
        script.copy_once();
        script.write(Anonymous, &[1; 5]);
        script.source().compact(false);
        let (copier, append) = script.stall_at(is_append);
        script.kill_client(copier);
        script.starve(B);
        script.starve(C);
        script.deliver(append);
        let copied = &script.world.invariants.observed(A, script.topic_partition).unwrap().records;
        assert!(copied[1..4].iter().all(Option::is_none), "vacuous: {copied:?}");
        script.kill(A);
        script.take_held();
        script.await_isr(&[B, C]);
        script.fail_over();
        script.write_ours();
        let mut in_gap = script.world.invariants.committed(script.topic_partition).iter().take(4);
        assert!(in_gap.any(|it| it.writer().is_some()), "vacuous: our record follows the gap");
        script.start(A);
        script.await_isr(&REPLICAS);
    });
}
