//! For random histories of two clusters, the attach refuses unless the user has accepted a finding
//! that names each lost or skipped record. It moves no group too far back, and is silent after an
//! ordinary restore. `SEED` and `N` choose the histories.
//!
//! Assumes that the store is intact if a disk's older copy has used a leader epoch again. Only the
//! checksums in the store reveal that.

use fastrand::Rng;
use thalweg_harness::histories;
use thalweg_verdicts::table::attach;
use thalweg_verdicts::{Finding, Subject};

use super::model::{AdoptionWorld, BucketOwner, TOPIC};
use crate::api::remote::attach::verdict::{Assessment, assess};
use crate::tiering::Standing;

thalweg_harness::totals!(lost, skipped, proven_starts, healthy, unread, dropped, conflicts);

/// The way in which the attaching cluster has come to differ from the owner of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Origin {
    OlderBackup,
    NewerBackup,
    Drill,
    FormerOwner,
    OlderDisk,
}

#[test]
fn attach_names_every_lost_or_skipped_record() {
    histories::run_all(2_000, run);
}

fn run(seed: u64, totals: &mut Totals) -> histories::GuaranteeResult {
    use Origin::{Drill, FormerOwner, NewerBackup, OlderBackup, OlderDisk};
    let mut rng = Rng::with_seed(seed);
    let origin = rng.choice([OlderBackup, NewerBackup, Drill, FormerOwner, OlderDisk]).unwrap();
    let mut world = random_world(origin, &mut rng);
    if origin != OlderDisk {
        harm_the_store(&mut world, &mut rng);
    }
    choose_the_broker(&mut world, &mut rng);
    let assessment = assess(&world.facts());
    let verdict = &assessment.verdict;
    totals.unread += u64::from(verdict.has(attach::UNREAD));
    totals.dropped += u64::from(verdict.has(attach::DROPPED));
    totals.conflicts += u64::from(verdict.has(attach::CONFLICT));
    check(&world, origin, &assessment, totals)
        .map_err(|wrong| format!("{wrong}\n{origin:?}: {world:?}\n{verdict:?}"))
}

fn check(
    world: &AdoptionWorld,
    origin: Origin,
    assessment: &Assessment,
    totals: &mut Totals,
) -> histories::GuaranteeResult {
    let findings = assessment.verdict.findings();
    for offset in 0..world.own.log_end() {
        let is_lost = world.loses(offset);
        let is_skipped = world.skips(offset);
        totals.lost += u64::from(is_lost);
        totals.skipped += u64::from(is_skipped);
        if (is_lost || is_skipped) && !findings.iter().any(|finding| guards(finding, offset)) {
            return Err(format!("no refusal names the lost or skipped offset {offset}"));
        }
    }
    for range in assessment.replaced.iter().filter(|range| range.is_proven) {
        totals.proven_starts += 1;
        if !world.differs_at(range.start.get()) {
            return Err(format!("groups would repeat offset {}", range.start));
        }
    }
    let is_healthy = origin == Origin::OlderBackup
        && world.missing_objects.is_empty()
        && world.damaged_offsets.is_empty()
        && world.own.head.log_start == world.owner.head.log_start
        && world.read_budget >= world.owner.log_end();
    totals.healthy += u64::from(is_healthy);
    if is_healthy && !findings.is_empty() {
        return Err("an ordinary restore has findings".to_owned());
    }
    Ok(())
}

/// A warning does not count, and neither does a finding about the whole partition.
fn guards(finding: &Finding, offset: i64) -> bool {
    finding.code.handling.refuses()
        && matches!(finding.subject, Subject::Records { .. })
        && finding.subject.names_record(TOPIC, 0, offset)
}

fn random_world(origin: Origin, rng: &mut Rng) -> AdoptionWorld {
    let mut original = BucketOwner::with_records(0);
    live(&mut original, true, rng);
    let mut other = match origin {
        Origin::Drill | Origin::FormerOwner => original.successor(),
        Origin::OlderBackup | Origin::NewerBackup | Origin::OlderDisk => original.copy(),
    };
    live(&mut original, true, rng);
    match origin {
        Origin::OlderBackup => AdoptionWorld::new(&other, &original, false),
        Origin::NewerBackup => AdoptionWorld::new(&original, &other, false),
        Origin::Drill | Origin::OlderDisk => {
            live(&mut other, false, rng);
            AdoptionWorld::new(&other, &original, true)
        }
        Origin::FormerOwner => {
            live(&mut other, true, rng);
            AdoptionWorld::new(&original, &other, true)
        }
    }
}

/// Lets a cluster write, upload, delete and elect for a while.
fn live(cluster: &mut BucketOwner, may_upload: bool, rng: &mut Rng) {
    for _ in 0..rng.u8(..16) {
        match rng.u8(..24) {
            0..10 => cluster.append(),
            10..14 if may_upload => {
                cluster.upload();
                cluster.write_catalog();
            }
            14..16 if may_upload => cluster.upload(),
            16..18 => {
                let expired_end = rng.i64(0..=cluster.log_end()).min(cluster.head.saved_end.get());
                cluster.local_start = cluster.local_start.max(expired_end);
            }
            18 => {
                let offset = rng.i64(cluster.head.log_start.get()..=cluster.log_end());
                cluster.delete_before(offset);
            }
            19..21 => cluster.epoch += 1,
            21 => cluster.has_transactions = true,
            _ => {}
        }
    }
}

fn harm_the_store(world: &mut AdoptionWorld, rng: &mut Rng) {
    let objects = world.owner.objects.iter().copied();
    world.missing_objects = objects.filter(|_| rng.u8(..12) == 0).collect();
    let offsets = 0..world.owner.head.remote_end.get();
    world.damaged_offsets = offsets.filter(|_| rng.u8(..20) == 0).collect();
}

fn choose_the_broker(world: &mut AdoptionWorld, rng: &mut Rng) {
    world.standing = match rng.u8(..5) {
        0 => None,
        1 => Some(Standing::Outside),
        2 => Some(Standing::InSync),
        _ => Some(Standing::Sole),
    };
    if world.standing == Some(Standing::Outside) {
        world.replica_end = rng.i64(world.own.local_start..=world.own.log_end());
    }
    if rng.u8(..4) == 0 {
        world.read_budget = rng.i64(0..4);
    }
}
